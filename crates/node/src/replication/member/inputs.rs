//! Dispatches a member's inputs from other servers and from its disk. What concerns clients goes
//! back to the core, as a [`SessionMessage`].

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;

use base::{Capabilities, Now, ServerId, SessionId, mutant};
use tree::Tree;
use wire::{ElectionNotification, LeaseId, LeaseRequest, LogEntry, SessionTouch, Txn};
use zab::{Input, Packet, PeerFault, QuorumConfig, Retention};

use super::QuorumMember;
use crate::replication::message::{identity_input, notification_input, parse_config};
use crate::replication::{
    ApplyStep, DiskEvent, Effect, Entry, ForwardedRequest, PeerInput, PeerMessage, Role,
};

/// A [`PeerMessage`] about clients. All but `Revalidated` come from a synchronized learner.
pub(crate) enum SessionMessage {
    Request(ForwardedRequest),
    Revalidate(SessionTouch),
    Revalidated(SessionId, bool),
    Lease(LeaseId, LeaseRequest),
    /// The sessions in a ping reply.
    Active(Vec<SessionTouch>),
}

impl QuorumMember {
    pub(crate) fn handle_input(
        &mut self,
        role: &mut Role,
        tree: &Tree,
        now: Now,
        input: PeerInput,
    ) -> Option<(ServerId, SessionMessage)> {
        match input {
            PeerInput::Zab(Input::Connected(leader)) => {
                self.handle_connected(role, tree, now, leader)
            }
            PeerInput::Zab(input) => self.handle_zab_input(role, now, input),
            PeerInput::Notified(from, message) => {
                self.handle_notification(role, tree, now, from, &message);
            }
            PeerInput::Message(from, message) => {
                let message = self.handle_message(role, tree, now, from, message)?;
                return Some((from, message));
            }
            PeerInput::SnapshotReceived(position, received) => {
                self.handle_snapshot(role, now, position, received);
            }
            PeerInput::Backpressure => self.handle_zab_input(role, now, Input::Backpressure),
        }
        None
    }

    pub(crate) fn handle_disk_event(&mut self, role: &mut Role, now: Now, event: DiskEvent) {
        let input = match event {
            DiskEvent::AcceptedEpochSaved(epoch) => Input::AcceptedEpochSaved(epoch),
            DiskEvent::ProbeFailed => Input::ProbeFailed,
            DiskEvent::CurrentEpochSaved(epoch) => Input::CurrentEpochSaved(epoch),
            DiskEvent::IdentitySaved(id) => Input::IdentitySaved(id),
            DiskEvent::MembershipSaved => return self.activation.record_saved(),
            DiskEvent::Reloaded(tree) => return self.handle_reloaded(role, now, tree),
        };
        self.handle_zab_input(role, now, input);
    }

    fn handle_notification(
        &mut self,
        role: &mut Role,
        tree: &Tree,
        now: Now,
        from: ServerId,
        message: &ElectionNotification,
    ) {
        // Only ZooKeeper 3.4 sends its votes without a configuration.
        if message.config.is_none() && self.peer.config().contains(from) {
            self.on_3_4.insert(from);
        } else {
            self.on_3_4.remove(&from);
        }

        // The reply tells a returning member whether to trust this one's leader.
        self.peer.set_disputed(self.digests.is_disputing());

        // ZAB needs the sender's ensemble first, or it could count the vote of a foreign server.
        self.update_blank(tree);
        self.handle_zab_input(role, now, identity_input(from, message));
        self.handle_zab_input(role, now, notification_input(from, message));
    }

    fn handle_message(
        &mut self,
        role: &mut Role,
        tree: &Tree,
        now: Now,
        from: ServerId,
        message: PeerMessage,
    ) -> Option<SessionMessage> {
        match message {
            PeerMessage::Zab(Packet::LearnerInfo(info))
                if self.requires_secret() && !info.knows_secret() =>
            {
                self.keep_out(role, now, from)
            }
            PeerMessage::Zab(Packet::LearnerInfo(info)) => {
                self.handle_learner_info(role, tree, now, from, info)
            }
            // The notice may cover a write whose reply must follow that of the `sync`. Only COMMIT
            // keeps that order. A notice that precedes a `sync` covers no later write.
            PeerMessage::Zab(Packet::Logged(_)) if awaits_sync_reply(role) => {}
            PeerMessage::Zab(packet) => self.handle_packet(role, tree, now, from, packet),
            PeerMessage::Pong(ping_seq, touched) => {
                let is_synced = self.is_followed_by(from);
                if !is_synced {
                    // A sync heartbeat is an empty PING on the wire.
                    self.handle_zab_input(role, now, Input::SnapshotSending(from));
                }
                self.handle_zab_input(role, now, Input::Received(from, Packet::Pong(ping_seq)));
                return is_synced.then_some(SessionMessage::Active(touched));
            }
            PeerMessage::SyncHeartbeat => {
                self.handle_zab_input(role, now, Input::SnapshotSending(from))
            }

            // Only a synchronized learner of this server may send these.
            PeerMessage::Request(_)
            | PeerMessage::Revalidate(_)
            | PeerMessage::DigestReport(_)
            | PeerMessage::HandOver
            | PeerMessage::LeaseRequest(..)
                if !self.is_followed_by(from) => {}
            PeerMessage::Request(request) => return Some(SessionMessage::Request(request)),
            PeerMessage::Revalidate(touch) => return Some(SessionMessage::Revalidate(touch)),
            PeerMessage::Revalidated(session, is_valid) => {
                return Some(SessionMessage::Revalidated(session, is_valid));
            }
            PeerMessage::LeaseRequest(lease, request) => {
                return Some(SessionMessage::Lease(lease, request));
            }

            // These replies promise that earlier commits are visible, so they queue after those.
            PeerMessage::LeaseReply(lease, reply) => {
                self.queue_step(ApplyStep::LeaseReply(Box::new((lease, reply))))
            }
            PeerMessage::Synced => self.queue_step(ApplyStep::Synced),

            PeerMessage::DigestReport(report) => self.handle_digest_report(role, now, from, report),
            PeerMessage::HandOver => self.handle_zab_input(role, now, Input::HandOver),
            PeerMessage::HandOverRefused => {
                self.handle_zab_input(role, now, Input::HandOverRefused)
            }
            PeerMessage::DigestQuery => self.handle_digest_query(role),
            PeerMessage::Resync => self.handle_resync(role, now, from),

            PeerMessage::Secret(record) => self.handle_secret(role, now, *record),
            PeerMessage::SecretQuery => self.handle_secret_query(from),
            PeerMessage::SecretOffer(record) => self.handle_secret_offer(role, now, from, *record),
        }
        None
    }

    fn handle_packet(
        &mut self,
        role: &mut Role,
        tree: &Tree,
        now: Now,
        from: ServerId,
        packet: Packet<Entry>,
    ) {
        if matches!(packet, Packet::Ping(_)) {
            self.report_digest(role, now);
        } else if let Packet::LeaderInfo(_, announced) = packet
            && self.peer.followed_leader().is_none()
        {
            self.leader_capabilities = announced.intersection(Capabilities::SUPPORTED);
        } else if let Packet::Proposal(zxid, entry) = &packet
            && self.peer.syncs_with() == Some(from)
        {
            if !self.check_diff(role, Some(tree), now, Some((*zxid, entry))) {
                return;
            }
            self.record_synced_entry(role, now, entry.len());
        }

        match check_packet(tree, self, &packet) {
            PacketCheck::Valid => {}
            PacketCheck::Reconfig(next) => {
                self.handle_zab_input(role, now, Input::ReconfigProposed(from, next))
            }
            PacketCheck::Malformed => {
                self.push_effect(Effect::Disconnect(from, Some(PeerFault::InvalidProposal)));
                return self.handle_zab_input(role, now, Input::Disconnected(from));
            }
        }

        self.handle_zab_input(role, now, Input::Received(from, packet));
    }

    /// Counts a transaction of the current synchronization, and tells ZAB once those are more than
    /// its history should hold.
    fn record_synced_entry(&mut self, role: &mut Role, now: Now, entry_bytes: usize) {
        self.synced_entries += 1;
        self.synced_bytes += entry_bytes;

        let Retention { count, bytes } = self.peer.history().retention();
        let is_full = self.synced_entries > count || self.synced_bytes > bytes / 4;

        // A committed transaction could no longer be rejected.
        if is_full && !self.awaits_diff_check() {
            self.handle_zab_input(role, now, Input::HistoryFull);
        }
    }
}

fn awaits_sync_reply(role: &Role) -> bool {
    mutant!(NoticeOvertakesSync, return false);
    matches!(role, Role::Learning(learner) if !learner.syncs.is_empty())
}

/// The result of validating a packet from another server.
enum PacketCheck {
    Valid,
    /// The packet carries a transaction that cannot be applied. Once logged, it could never be
    /// skipped.
    Malformed,
    /// The packet carries a change of the configuration that this server must follow.
    Reconfig(Arc<QuorumConfig>),
}

fn check_packet(tree: &Tree, member: &QuorumMember, packet: &Packet<Entry>) -> PacketCheck {
    let (Packet::Proposal(zxid, entry)
    | Packet::Inform(zxid, entry)
    | Packet::InformAndActivate(zxid, _, entry)) = packet
    else {
        return PacketCheck::Valid;
    };

    match LogEntry::decode(entry, tree.options().limits) {
        Ok(entry) if entry.header.zxid != *zxid => PacketCheck::Malformed,
        Ok(LogEntry { txn: Txn::Reconfig(set), .. })
            if member.reconfig.is_some() && *zxid > member.peer.config().version =>
        {
            let next = set.data.and_then(parse_config).filter(|next| next.version == *zxid);
            next.map_or(PacketCheck::Malformed, PacketCheck::Reconfig)
        }
        Ok(_) => PacketCheck::Valid,
        Err(_) => PacketCheck::Malformed,
    }
}
