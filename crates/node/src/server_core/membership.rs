//! The core's ensemble logic: handles peer messages, and applies ZAB's effects to the tree and the
//! sessions.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::iter;
use core::mem;

use base::{Epoch, Mutant, Now, ServerId, Zxid, is_planted};
use tree::{ConnId, Overlay, SessionTracker, Tree};
use wire::{LogEntry, OpCode, Txn, TxnHeader};
use zab::{ElectionCause, Input, LeaderLostReason, Packet, PeerFault, QuorumConfig};

use super::closing::ClosingSessions;
use super::{ServerCore, track_all_sessions};
use crate::leader_state::{LeaderState, SyncWaiter};
use crate::learner_state::LearnerState;
use crate::member::{
    ApplyStep, DiskOp, LeaderStats, MemberEffect, PeerInput, QuorumMember, Reload, ReloadState,
    Role, ServerMode,
};
use crate::message::{Entry, PeerMessage};
use crate::pending::PendingTxns;
use crate::reaper::Reaper;
use crate::replica::{Replica, WatchLock};
use crate::request_queue::QueueTotals;
use crate::sink::Sink;

impl ServerCore {
    /// The last zxid in a member's log, durable or not; zero for a standalone server.
    #[must_use]
    pub fn last_logged_zxid(&self) -> Zxid {
        self.member.as_ref().map_or(Zxid::ZERO, |member| member.peer.history().last())
    }

    /// The server's current mode.
    #[must_use]
    pub fn mode(&self) -> ServerMode {
        self.member.as_ref().map_or(ServerMode::Standalone, QuorumMember::mode)
    }

    /// Leader statistics for monitoring; `None` unless this server leads.
    #[must_use]
    pub fn leader_stats(&self) -> Option<LeaderStats> {
        self.member.as_ref()?.leader_stats()
    }

    /// The non-voting learners that are synchronized with this leader.
    pub fn synced_non_voters(&self) -> impl Iterator<Item = ServerId> {
        self.member.iter().flat_map(|member| {
            let quorum = &member.peer.config().quorum;
            let synced = member.peer.learners().filter(|(_, is_synced)| *is_synced);
            synced.map(|(learner, _)| learner).filter(|learner| !quorum.is_voter(*learner))
        })
    }

    /// The leader that this server follows or observes.
    #[must_use]
    pub fn leader(&self) -> Option<ServerId> {
        self.member.as_ref()?.peer.followed_leader()
    }

    /// The number of voters in the ensemble; `None` on a standalone server.
    #[must_use]
    pub fn voters(&self) -> Option<usize> {
        self.member.as_ref().map(|member| member.peer.config().quorum.voters().count())
    }

    pub(super) fn role(&self) -> Option<&Role> {
        self.member.as_ref().map(|member| &member.role)
    }

    pub(super) fn leader_serves(&self) -> bool {
        self.member.as_ref().is_none_or(|member| member.leader_serves)
    }

    /// True if this server prepares transactions: it is standalone or the leader.
    pub(super) fn is_primary(&self) -> bool {
        matches!(self.role(), None | Some(Role::Leading(_)))
    }

    /// True if this server prepared the transaction itself, so that a digest mismatch is a bug.
    pub(super) fn has_prepared(&self, zxid: Zxid) -> bool {
        self.member.as_ref().is_none_or(|member| {
            matches!(member.role, Role::Leading(_))
                && member.peer.leading_epoch() == Some(zxid.epoch())
        })
    }

    /// The local connection that waits for this transaction, if any. The request may have come
    /// through another server.
    pub(super) fn find_waiter(&self, header: &TxnHeader) -> Option<ConnId> {
        self.member.as_ref()?;
        let conn = *self.by_session.get(&header.session)?;
        let meta = self.connections.get(&conn)?.requests.next_write()?;
        // Sessions also expire without a request, and a failed request has the error opcode. So
        // only session opcodes are compared.
        let of_session = |op: i32| {
            [OpCode::CreateSession, OpCode::CloseSession].into_iter().find(|it| it.code() == op)
        };
        let is_match =
            meta.xid == header.cxid && of_session(meta.op.code()) == of_session(header.op);
        is_match.then_some(conn)
    }

    /// Returns the next effect for an ensemble member. The shell must execute effects in order.
    #[must_use]
    pub fn poll_effect(&mut self, now: Now) -> Option<MemberEffect> {
        let member = self.member.as_mut()?;
        if let Some(batch) = self.pending.take_batch() {
            member.propose(now, &batch.append);
        }
        if matches!(&member.role, Role::Leading(leader_state) if leader_state.needs_ping()) {
            let ping_seq = member.confirm_leadership(now);
            if let (Role::Leading(leader_state), Some(ping_seq)) = (&mut member.role, ping_seq) {
                leader_state.record_ping(ping_seq);
            }
        }
        member.next_effect()
    }

    /// Handles an input from another server or from the disk.
    pub fn handle_peer_input<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        now: Now,
        peer_input: PeerInput,
        sink: &mut dyn Sink,
    ) {
        let Some(member) = &mut self.member else { return };
        match peer_input {
            PeerInput::Zab(input) => member.handle_zab_input(now, input),
            PeerInput::Message(from, message) => {
                self.handle_message(replica, now, from, message, sink)
            }
            PeerInput::SnapshotReceived(position, tree) => {
                member.handle_zab_input(now, Input::SnapshotReceived(position));
                if member.peer.history().position(position.zxid) == position {
                    member.staged_tree = Some(tree);
                    let own = member.unloaded.unwrap_or(replica.tree.last_zxid());
                    let is_resync = member.digests.is_resyncing();
                    member.push_disk_op(DiskOp::UseStaged { snapshot: position, own, is_resync });
                } else {
                    member.push_effect(MemberEffect::DropTree(tree));
                    member.push_disk_op(DiskOp::DiscardStaged(position));
                }
            }
            PeerInput::Reloaded(tree) => member.reload = Some(ReloadState::Done(tree)),
            PeerInput::Backpressure => self.report_touches(now, sink),
        }
    }

    fn handle_message<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        now: Now,
        from: ServerId,
        message: PeerMessage,
        sink: &mut dyn Sink,
    ) {
        match message {
            PeerMessage::Zab(packet) => {
                if matches!(packet, Packet::Ping(_)) {
                    self.collect_touches(now, sink);
                    self.request_resync(now);
                }
                let Some(member) = &mut self.member else { return };
                match check_packet(&replica.tree, member.peer.config(), &packet) {
                    PacketCheck::Valid => {
                        member.handle_zab_input(now, Input::Received(from, packet))
                    }
                    PacketCheck::Malformed => {
                        member.push_effect(MemberEffect::Disconnect(
                            from,
                            Some(PeerFault::InvalidProposal),
                        ));
                        member.handle_zab_input(now, Input::Disconnected(from));
                    }
                    PacketCheck::MembershipChanged => member.push_disk_op(DiskOp::Halt),
                }
            }
            PeerMessage::Pong(ping_seq, touched) => {
                if self.is_followed_by(from) {
                    self.touch_sessions(now, &touched);
                } else {
                    // A sync heartbeat is an empty PING on the wire.
                    self.handle_message(replica, now, from, PeerMessage::SyncHeartbeat, sink);
                }
                if let Some(member) = &mut self.member {
                    member.handle_zab_input(now, Input::Received(from, Packet::Pong(ping_seq)));
                }
            }
            PeerMessage::SyncHeartbeat => {
                if let Some(member) = &mut self.member {
                    member.handle_zab_input(now, Input::SnapshotSending(from));
                }
            }
            PeerMessage::Request(_) | PeerMessage::Revalidate(_) | PeerMessage::DigestReport(_)
                if !self.is_followed_by(from) => {}
            PeerMessage::DigestReport(report) => self.handle_digest_report(from, report),
            PeerMessage::DigestQuery => self.handle_digest_query(),
            PeerMessage::Resync => self.handle_resync(now, from),
            PeerMessage::Request(forwarded) => {
                self.handle_forwarded(&replica.tree, now, from, &forwarded)
            }
            PeerMessage::Revalidate(revalidation) => {
                self.revalidate(replica, now, from, revalidation, sink)
            }
            PeerMessage::Revalidated(session, is_valid) => {
                if let Some(Role::Learning(learner_state)) = self.role_mut() {
                    learner_state.record_validity(session, is_valid);
                }
            }
            PeerMessage::Synced => {
                if let Some(member) = &mut self.member {
                    member.queue_sync_reply();
                }
            }
        }
    }

    /// True if `server` is a synchronized learner of this one. No other server may forward requests
    /// or report sessions.
    fn is_followed_by(&self, server: ServerId) -> bool {
        self.member
            .as_ref()
            .is_some_and(|member| member.peer.learners().any(|it| it == (server, true)))
    }

    /// The highest zxid that clients can have seen here: the last applied zxid, or the start of the
    /// epoch.
    #[must_use]
    pub fn visible_zxid(&self, tree: &Tree) -> Zxid {
        let epoch_start = self.member.as_ref().map_or(Zxid::ZERO, |member| member.epoch_start);
        tree.last_zxid().max(epoch_start)
    }

    pub(super) fn role_mut(&mut self) -> Option<&mut Role> {
        self.member.as_mut().map(|member| &mut member.role)
    }

    // --- with the replica's write lock held

    pub(super) fn run_apply_steps<L: WatchLock>(
        &mut self,
        replica: &mut Replica<L>,
        now: Now,
        sink: &mut dyn Sink,
    ) {
        if matches!(self.role(), Some(Role::ReadOnly)) {
            // Leave read-only mode first: synchronization may roll back state that clients have
            // seen.
            self.close_connections(replica, sink);
            self.stop_serving(&replica.tree, now);
        }
        if let Some(member) = &mut self.member
            && let Some(ReloadState::Done(tree)) =
                member.reload.take_if(|reload| matches!(reload, ReloadState::Done(_)))
        {
            member.replace_tree(replica, now, tree);
        }
        // Apply consecutive commits as one batch.
        let mut committed = None;
        while let Some(step) = self.member.as_mut().and_then(QuorumMember::next_step) {
            if let ApplyStep::Commit(zxid) = step {
                committed = Some(zxid);
                continue;
            }
            self.apply_upto(replica, committed.take(), sink);
            self.run_apply_step(replica, now, step, sink);
        }
        self.apply_upto(replica, committed, sink);
        self.complete_syncs(replica, sink);
    }

    /// Applies committed transactions. A local `sync` is answered before any transaction that was
    /// prepared after it is applied.
    fn apply_upto<L: WatchLock>(
        &mut self,
        replica: &mut Replica<L>,
        committed: Option<Zxid>,
        sink: &mut dyn Sink,
    ) {
        let Some(upto) = committed else { return };
        let is_local = |waiter: &SyncWaiter| !matches!(waiter, SyncWaiter::Learner(_));
        while let Some(Role::Leading(leader_state)) = self.role_mut()
            && let Some((waiter, after)) = leader_state.pop_before(upto, is_local)
        {
            self.apply_entries(replica, after, sink);
            self.complete_sync(replica, waiter, sink);
        }
        self.apply_entries(replica, upto, sink);
    }

    fn apply_entries<L: WatchLock>(
        &mut self,
        replica: &mut Replica<L>,
        upto: Zxid,
        sink: &mut dyn Sink,
    ) {
        let Some(member) = &mut self.member else { return };
        let unapplied = member.peer.history().after(replica.tree.last_zxid());
        let entries: Vec<Entry> = unapplied
            .take_while(|(zxid, _)| *zxid <= upto)
            .map(|(_, entry)| entry.clone())
            .collect();
        let bytes: usize = entries.iter().map(Entry::len).sum();
        member.proposed_bytes = member.proposed_bytes.saturating_sub(bytes);
        self.apply_all(replica, entries.iter().map(|entry| &entry[..]), iter::repeat(None), sink);
        self.finish_apply(upto, sink);
        if let Some(member) = &mut self.member {
            member.peer.record_applied(upto, Entry::len);
        }
    }

    fn run_apply_step<L: WatchLock>(
        &mut self,
        replica: &mut Replica<L>,
        now: Now,
        step: ApplyStep,
        sink: &mut dyn Sink,
    ) {
        let Some(member) = &mut self.member else { return };
        match step {
            ApplyStep::SendSnapshot(to, since) => {
                member.push_effect(MemberEffect::SendSnapshot {
                    to,
                    since,
                    view: replica.tree.view(),
                });
            }
            ApplyStep::Truncate(to) => {
                let needs_reload =
                    replica.tree.last_zxid() > to.zxid && !is_planted(Mutant::CutTreeStays);
                if needs_reload {
                    member.unload_tree(replica);
                    member.reload = Some(ReloadState::InProgress);
                }
                let reload = if needs_reload { Reload::Required } else { Reload::NotRequired };
                member.push_disk_op(DiskOp::Truncate(to, reload));
            }
            ApplyStep::ReceiveSnapshot(position) => {
                // A member without a database has an empty tree, and no files to reload it from.
                if !member.peer.history().is_lost() {
                    member.unload_tree(replica);
                }
                member.push_effect(MemberEffect::ReceiveSnapshot(position));
            }
            ApplyStep::SaveCurrentEpoch(epoch) => match member.staged_tree.take() {
                Some(tree) => {
                    member.replace_tree(replica, now, tree);
                    member.digests.handle_snapshot_installed();
                    member.push_disk_op(DiskOp::InstallSnapshot(epoch));
                }
                None => member.push_disk_op(DiskOp::SaveCurrentEpoch(epoch)),
            },
            ApplyStep::Confirmed(ping_seq) => {
                if let Role::Leading(leader_state) = &mut member.role {
                    leader_state.record_confirmed(ping_seq);
                }
            }
            ApplyStep::Synced => self.handle_sync_reply(replica, now, sink),
            ApplyStep::Established(epoch) => self.start_serving(&replica.tree, now, epoch),
            ApplyStep::Looking(cause) => {
                if let Some(tree) = member.staged_tree.take() {
                    member.push_effect(MemberEffect::DropTree(tree));
                    member.push_disk_op(DiskOp::AbortStaged);
                }
                if let Some(ElectionCause::LeaderLost(LeaderLostReason::Ahead(leader))) = cause {
                    let own = member.peer.history().last();
                    member.push_disk_op(DiskOp::Quarantine { own, leader });
                }
                member.push_effect(MemberEffect::StartElection(cause));
                if member.unloaded.is_some() && cause != Some(ElectionCause::Shutdown) {
                    member.reload = Some(ReloadState::InProgress);
                    member.push_disk_op(DiskOp::Reload);
                }
                self.close_connections(replica, sink);
                self.stop_serving(&replica.tree, now);
            }
            ApplyStep::Commit(_) | ApplyStep::Other(_) => {}
        }
    }

    /// Starts serving clients in a newly established epoch.
    fn start_serving(&mut self, tree: &Tree, now: Now, epoch: Epoch) {
        let Some(member) = &mut self.member else { return };
        member.epoch_start = epoch.start_zxid();
        member.digests.handle_epoch_established();
        if let Some(next) = member.peer.next_zxid() {
            member.role = Role::Leading(LeaderState::new(member.epoch_start, now));
            self.overlay = Overlay::new(tree);
            self.pending = PendingTxns::new(Zxid(next.0 - 1));
            self.reaper = Reaper::new(&self.settings, now);
            self.tracker = track_all_sessions(tree, self.settings.tick_ms, now);
        } else if member.peer.followed_leader().is_some() {
            member.role =
                Role::Learning(LearnerState { touched_ms: now.mono_ms, ..LearnerState::default() });
        } else {
            // The role has already ended.
            return;
        }
        member.push_effect(MemberEffect::StartServing(member.mode(), epoch));
        if self.is_primary() {
            self.resume_closing(tree);
        }
    }

    fn close_connections<L: WatchLock>(&self, replica: &mut Replica<L>, sink: &mut dyn Sink) {
        for conn in self.connections.keys() {
            if !is_planted(Mutant::ClientsOutliveLeader) {
                sink.close(*conn);
            }
            replica.watches.get_mut().remove_conn(*conn);
        }
    }

    /// Drops all client state after the leader is lost. Pending requests get no reply, so their
    /// outcome is unknown to clients.
    pub(super) fn stop_serving(&mut self, tree: &Tree, now: Now) {
        let seed = tree.options().hash_seed;
        self.connections.clear();
        self.by_session.clear();
        self.queue_totals = QueueTotals::default();
        self.reconnects.clear();
        self.closing = ClosingSessions::default();
        self.overlay = Overlay::new(tree);
        self.pending = PendingTxns::new(tree.last_zxid());
        self.tracker = SessionTracker::new(self.settings.tick_ms, seed);
        self.locals = self.tracker.clone();
        if let Some(member) = &mut self.member {
            member.role = Role::Looking;
            member.looking_since_ms = now.mono_ms;
            member.proposed_bytes = 0;
        }
    }
}

impl QuorumMember {
    fn replace_tree<L>(&mut self, replica: &mut Replica<L>, now: Now, mut tree: Box<Tree>) {
        tree.set_config_node(&self.peer.config().to_text(), now.wall_ms);
        mem::swap(&mut replica.tree, &mut *tree);
        self.unloaded = None;
        self.push_effect(MemberEffect::DropTree(tree));
    }

    /// Frees the tree before its replacement is built, so that memory never holds two. The empty
    /// tree in its place has zxid 0, of which no snapshot is taken.
    fn unload_tree<L>(&mut self, replica: &mut Replica<L>) {
        let options = *replica.tree.options();
        // Views recognize their tree by its seed.
        let empty = Tree::new(tree::Options { hash_seed: !options.hash_seed, ..options });
        let old = mem::replace(&mut replica.tree, empty);
        self.unloaded = Some(old.last_zxid());
        self.push_effect(MemberEffect::DropTree(Box::new(old)));
    }
}

/// The result of validating a packet from another server.
enum PacketCheck {
    Valid,
    /// The packet carries a transaction that cannot be applied. Once logged, it could never be
    /// skipped.
    Malformed,
    /// The packet reconfigures the ensemble to a member list that differs from this server's.
    MembershipChanged,
}

fn check_packet(tree: &Tree, ensemble: &QuorumConfig, packet: &Packet<Entry>) -> PacketCheck {
    match packet {
        Packet::Proposal(zxid, entry) | Packet::Inform(zxid, entry) => {
            match LogEntry::decode(entry, tree.options().limits) {
                Ok(entry) if entry.header.zxid != *zxid => PacketCheck::Malformed,
                Ok(LogEntry { txn: Txn::Reconfig(config), .. })
                    if !ensemble.has_same_members(config.data.unwrap_or_default()) =>
                {
                    PacketCheck::MembershipChanged
                }
                Ok(_) => PacketCheck::Valid,
                Err(_) => PacketCheck::Malformed,
            }
        }
        Packet::LearnerInfo { .. }
        | Packet::AckEpoch { .. }
        | Packet::Ack(_)
        | Packet::Pong(_)
        | Packet::LeaderInfo(_)
        | Packet::Diff(_)
        | Packet::Trunc(_)
        | Packet::Snap(_)
        | Packet::Commit(_)
        | Packet::NewLeader(_)
        | Packet::UpToDate
        | Packet::Rejected(_)
        | Packet::Ping(_) => PacketCheck::Valid,
    }
}
