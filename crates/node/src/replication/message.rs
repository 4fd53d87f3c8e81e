//! The messages between a leader and its learners, and their encoding on the quorum port.
//!
//! ZAB's own messages are [`Packet`]s. Forwarded requests, session revalidation and digest reports
//! share the same links.

use alloc::boxed::Box;
use alloc::string::ToString;
use alloc::sync::Arc;
use alloc::vec::Vec;

use base::{Capabilities, Epoch, ServerId, SessionId, Zxid};
use bytes::Bytes;
use wire::{
    DecodeError, EXTENSIONS, ElectionNotification, FAST_FAILOVER, LEARNER_DATA, LearnerData,
    LearnerInfo, LeaseId, LeaseReply, LeaseRequest, Limits, LogEntry, NOTICES, PacketKind,
    QuorumPacket, Reader, Record, SecretRecord, SessionTouch, Txn,
};
use zab::{
    IdentityReport, Membership, Notification, Packet, QuorumConfig, State, TreeCheck, TreeDigest,
    Vote,
};

use super::digests::{DigestReport, DigestStatus};
use super::forwarded::ForwardedRequest;

/// A serialized transaction, as it is replicated and logged.
pub type Entry = Bytes;

/// A decoded message of the quorum port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeerMessage {
    /// A ZAB packet, in either direction.
    Zab(Packet<Entry>),
    /// PING, learner to leader. Answers the ping with this sequence number, and lists the sessions
    /// that were active since the last reply. Number 0 confirms nothing.
    Pong(zab::PingSeq, Vec<SessionTouch>),
    /// REQUEST, learner to leader. A forwarded write or `sync`. The result of a write comes back as
    /// a transaction.
    Request(ForwardedRequest),
    /// REVALIDATE, learner to leader. A client has reconnected to the learner with this session and
    /// timeout.
    Revalidate(SessionTouch),
    /// REVALIDATE, leader to learner. True if the session is alive; the learner then owns it.
    Revalidated(SessionId, bool),
    /// SYNC, leader to learner. Answers the oldest pending `sync`: every transaction committed
    /// before that request has been sent on this link.
    Synced,
    /// Learner to leader: how their digests compare.
    DigestReport(DigestReport),
    /// Leader to learner: send a digest report.
    DigestQuery,
    /// Leader to learner: the trees differ, so the learner takes a snapshot and keeps its files. A
    /// learner that serves is told so once a quorum has the leader's digest.
    Resync,
    /// Follower to leader: hand over, because the follower restores a snapshot.
    HandOver,
    /// Leader to follower: the leader does not hand over, because the ensemble has a Java member.
    /// It has the packet type of the request.
    HandOverRefused,
    /// Learner to leader, once the leader has turned fast failover on.
    LeaseRequest(LeaseId, LeaseRequest),
    /// Leader to learner, for a lease of the learner or of one of its observers.
    LeaseReply(LeaseId, LeaseReply),
    /// Learner to leader: the sync is still in progress. It is sent as an empty PING, which a Java
    /// leader would mistake for the acknowledgement of NEWLEADER (C-052).
    SyncHeartbeat,
    /// Leader to learner: the ensemble's secret, before NEWLEADER and at each change.
    Secret(Box<SecretRecord>),
    /// Leader to learner, before LEADERINFO: the leader has no secret.
    SecretQuery,
    /// Learner to leader: the answer to [`PeerMessage::SecretQuery`], if the learner has a secret.
    SecretOffer(Box<SecretRecord>),
}

fn write(out: &mut Vec<u8>, kind: PacketKind, zxid: Zxid, data: Option<&[u8]>) {
    QuorumPacket { kind: kind as i32, zxid, data, identities: None }.write(out);
}

impl PeerMessage {
    /// True if it may be sent only to a server that has announced [`EXTENSIONS`].
    #[must_use]
    pub fn is_extension(&self) -> bool {
        matches!(
            self,
            PeerMessage::Zab(Packet::Rejected(_))
                | PeerMessage::DigestReport(_)
                | PeerMessage::DigestQuery
                | PeerMessage::Resync
                | PeerMessage::HandOver
                | PeerMessage::HandOverRefused
                | PeerMessage::SyncHeartbeat
        )
    }

    /// Appends the encoded message to `out`, with `me` as the sender.
    pub fn write(&self, me: ServerId, out: &mut Vec<u8>) {
        match self {
            PeerMessage::Zab(packet) => write_packet(packet, me, out),
            PeerMessage::Pong(ping_seq, touched) => write_pong(*ping_seq, touched, out),
            PeerMessage::SyncHeartbeat => write_pong(0, &[], out),

            PeerMessage::Request(request) => request.write(out),
            PeerMessage::Revalidate(revalidation) => {
                let mut data = Vec::with_capacity(12);
                revalidation.write(&mut data);
                write(out, PacketKind::Revalidate, Zxid::NONE, Some(&data));
            }
            PeerMessage::Revalidated(session, is_valid) => {
                let mut data = Vec::with_capacity(9);
                session.write(&mut data);
                is_valid.write(&mut data);
                write(out, PacketKind::Revalidate, Zxid::NONE, Some(&data));
            }
            PeerMessage::Synced => write(out, PacketKind::Sync, Zxid::ZERO, None),

            PeerMessage::DigestReport(report) => write_digest_report(*report, out),
            PeerMessage::DigestQuery => write(out, PacketKind::DigestQuery, Zxid::NONE, None),
            PeerMessage::HandOver | PeerMessage::HandOverRefused => {
                write(out, PacketKind::HandOver, Zxid::NONE, None);
            }
            PeerMessage::LeaseRequest(lease, request) => write_lease(*lease, request, out),
            PeerMessage::LeaseReply(lease, reply) => write_lease(*lease, reply, out),
            PeerMessage::Resync => write(out, PacketKind::Resync, Zxid::NONE, None),

            PeerMessage::Secret(record) | PeerMessage::SecretOffer(record) => {
                write(out, PacketKind::Secret, Zxid::NONE, Some(record.to_text().as_bytes()));
            }
            PeerMessage::SecretQuery => write(out, PacketKind::Secret, Zxid::NONE, None),
        }
    }

    /// Appends what [`PeerMessage::write`] would for the PROPOSAL of an entry.
    #[inline]
    pub fn write_proposal(zxid: Zxid, entry: &[u8], out: &mut Vec<u8>) {
        write(out, PacketKind::Proposal, zxid, Some(entry));
    }

    /// Decodes a message from a learner.
    ///
    /// # Errors
    /// Returns an error if the packet is malformed, or of a type that learners do not send.
    pub fn decode_from_learner(packet: &QuorumPacket<'_>) -> Result<PeerMessage, DecodeError> {
        let zxid = packet.zxid;
        let mut data = Reader::new(packet.data.unwrap_or_default(), Limits::default());

        Ok(match kind(packet)? {
            PacketKind::FollowerInfo | PacketKind::ObserverInfo => {
                PeerMessage::Zab(Packet::LearnerInfo(read_learner_info(packet)?))
            }
            PacketKind::Identity => read_identity(packet)?,
            PacketKind::AckEpoch => {
                // -1 means that the learner had already accepted the epoch.
                let current = u32::try_from(data.read::<i32>()?).ok().map(Epoch);
                PeerMessage::Zab(Packet::AckEpoch { current, last: zxid })
            }
            PacketKind::Ack => PeerMessage::Zab(Packet::Ack(zxid)),
            PacketKind::Ping => {
                let mut touched = Vec::new();
                while !data.rest().is_empty() {
                    touched.push(data.read()?);
                }
                PeerMessage::Pong(zxid.0, touched)
            }
            PacketKind::Revalidate => PeerMessage::Revalidate(data.read()?),
            PacketKind::Request => PeerMessage::Request(ForwardedRequest::decode(packet, None)?),
            PacketKind::DigestReport => PeerMessage::DigestReport(read_digest_report(zxid, data)?),
            PacketKind::HandOver => PeerMessage::HandOver,
            PacketKind::Lease => PeerMessage::LeaseRequest(data.read()?, data.read()?),
            PacketKind::Secret => PeerMessage::SecretOffer(read_secret(packet)?),

            PacketKind::Proposal
            | PacketKind::Failover
            | PacketKind::TakeOver
            | PacketKind::Commit
            | PacketKind::Logged
            | PacketKind::DigestQuery
            | PacketKind::Resync
            | PacketKind::Sync
            | PacketKind::Inform
            | PacketKind::CommitAndActivate
            | PacketKind::NewLeader
            | PacketKind::UpToDate
            | PacketKind::Diff
            | PacketKind::Trunc
            | PacketKind::Snap
            | PacketKind::LeaderInfo
            | PacketKind::Rejected
            | PacketKind::InformAndActivate => return Err(unexpected(packet)),
        })
    }

    /// Decodes a message from a leader. Transactions are copied, because they are long-lived and
    /// must not pin the receive buffer.
    ///
    /// # Errors
    /// Returns an error if the packet is malformed, or of a type that leaders do not send.
    pub fn decode_from_leader(packet: &QuorumPacket<'_>) -> Result<PeerMessage, DecodeError> {
        let zxid = packet.zxid;
        let data = packet.data.unwrap_or_default();

        Ok(match kind(packet)? {
            PacketKind::LeaderInfo => {
                PeerMessage::Zab(Packet::LeaderInfo(zxid.epoch(), packet.capabilities()))
            }
            PacketKind::Diff => PeerMessage::Zab(Packet::Diff(zxid)),
            PacketKind::Trunc => PeerMessage::Zab(Packet::Trunc(zxid)),
            PacketKind::Snap => PeerMessage::Zab(Packet::Snap(zxid)),
            PacketKind::Proposal => {
                PeerMessage::Zab(Packet::Proposal(zxid, Bytes::copy_from_slice(data)))
            }
            PacketKind::Commit => PeerMessage::Zab(Packet::Commit(zxid)),
            PacketKind::Logged => PeerMessage::Zab(Packet::Logged(zxid)),
            PacketKind::CommitAndActivate => {
                PeerMessage::Zab(Packet::CommitAndActivate(zxid, split_successor(packet)?.0))
            }
            PacketKind::Inform => {
                PeerMessage::Zab(Packet::Inform(zxid, Bytes::copy_from_slice(data)))
            }
            PacketKind::InformAndActivate => {
                let (successor, txn) = split_successor(packet)?;
                let txn = Bytes::copy_from_slice(txn);
                PeerMessage::Zab(Packet::InformAndActivate(zxid, successor, txn))
            }
            PacketKind::NewLeader => {
                PeerMessage::Zab(Packet::NewLeader(zxid.epoch(), parse_config(data)))
            }
            PacketKind::UpToDate => PeerMessage::Zab(Packet::UpToDate),
            PacketKind::Ping => PeerMessage::Zab(Packet::Ping(zxid.0)),
            PacketKind::Rejected => PeerMessage::Zab(Packet::Rejected(zxid)),
            PacketKind::Identity => read_identity(packet)?,

            PacketKind::Secret if packet.data.is_none() => PeerMessage::SecretQuery,
            PacketKind::Secret => PeerMessage::Secret(read_secret(packet)?),
            PacketKind::DigestQuery => PeerMessage::DigestQuery,
            PacketKind::Resync => PeerMessage::Resync,
            PacketKind::HandOver => PeerMessage::HandOverRefused,
            PacketKind::Sync => PeerMessage::Synced,
            PacketKind::Revalidate => {
                let mut data = Reader::new(data, Limits::default());
                PeerMessage::Revalidated(data.read()?, data.read()?)
            }
            PacketKind::Failover => {
                let status = zab::FailoverStatus::from_bits(zxid.0);
                PeerMessage::Zab(Packet::Failover(status.ok_or_else(|| unexpected(packet))?))
            }
            PacketKind::TakeOver => PeerMessage::Zab(Packet::TakeOver { after_stall: zxid.0 == 1 }),
            PacketKind::Lease => {
                let mut data = Reader::new(data, Limits::default());
                PeerMessage::LeaseReply(data.read()?, data.read()?)
            }

            PacketKind::Request
            | PacketKind::Ack
            | PacketKind::FollowerInfo
            | PacketKind::ObserverInfo
            | PacketKind::DigestReport
            | PacketKind::AckEpoch => return Err(unexpected(packet)),
        })
    }
}

fn read_learner_info(packet: &QuorumPacket<'_>) -> Result<zab::LearnerInfo, DecodeError> {
    let info = LearnerInfo::read_any(packet.data.unwrap_or_default())?;
    let data = packet.learner_data()?;
    let tree = data.as_ref().filter(|data| data.zxid != Zxid::NONE);

    Ok(zab::LearnerInfo {
        accepted: packet.zxid.epoch(),
        is_observer: packet.kind == PacketKind::ObserverInfo as i32,
        config_version: Zxid(info.config_version),
        supports_failover: packet.announces_fast_failover(),
        takes_notices: packet.announces_notices(),
        identity: data.as_ref().and_then(|data| parse_identity(data.identity?)),
        tree: tree.map(|data| TreeDigest { zxid: data.zxid, digest: data.digest.cast_unsigned() }),
        check: TreeCheck::Unknown,
    })
}

fn read_digest_report(zxid: Zxid, mut data: Reader<'_>) -> Result<DigestReport, DecodeError> {
    let status = match (zxid, data.read()?) {
        (Zxid::NONE, _) => DigestStatus::Unknown,
        (_, true) => DigestStatus::Matches(zxid),
        (_, false) => DigestStatus::Differs(zxid),
    };
    let requests_resync = data.read()?;
    let offset = data.read::<i64>()?.cast_unsigned();
    Ok(DigestReport { status, offset, requests_resync })
}

fn read_identity(packet: &QuorumPacket<'_>) -> Result<PeerMessage, DecodeError> {
    let report = packet.data.and_then(parse_identity).ok_or_else(|| unexpected(packet))?;
    Ok(PeerMessage::Zab(Packet::Identity(report)))
}

fn read_secret(packet: &QuorumPacket<'_>) -> Result<Box<SecretRecord>, DecodeError> {
    let text = packet.data.and_then(|data| core::str::from_utf8(data).ok());
    text.and_then(SecretRecord::parse).map(Box::new).ok_or_else(|| unexpected(packet))
}

fn parse_identity(text: &[u8]) -> Option<Arc<IdentityReport>> {
    core::str::from_utf8(text).ok()?.parse().ok().map(Arc::new)
}

/// Splits the data of COMMITANDACTIVATE or INFORMANDACTIVATE into the next leader and the rest.
fn split_successor<'a>(packet: &QuorumPacket<'a>) -> Result<(ServerId, &'a [u8]), DecodeError> {
    let split = packet.data.and_then(<[u8]>::split_first_chunk);
    let (id, rest) = split.ok_or_else(|| unexpected(packet))?;
    Ok((ServerId(i64::from_be_bytes(*id)), rest))
}

/// Parses a configuration from another server. Old servers send none.
pub(crate) fn parse_config(text: &[u8]) -> Option<Arc<QuorumConfig>> {
    QuorumConfig::parse(core::str::from_utf8(text).ok()?).ok().map(Arc::new)
}

/// True for a logged reconfig with a secure port in a server line. ZooKeeper 3.9 cannot parse it,
/// and fails every DIFF that has it, even if a later change has undone it.
#[must_use]
pub fn lists_secure_port(entry: &[u8]) -> bool {
    let entry = LogEntry::decode(entry, Limits::default());
    let Ok(LogEntry { txn: Txn::Reconfig(set), .. }) = entry else { return false };

    set.data.and_then(parse_config).is_some_and(|config| config.has_secure_port())
}

/// The input that precedes a notification's own.
pub(crate) fn identity_input(from: ServerId, message: &ElectionNotification) -> zab::Input<Entry> {
    let report = message.identity.as_deref().and_then(|text| parse_identity(text.as_bytes()));
    zab::Input::Identified(from, report)
}

/// Converts a notification from the election port into ZAB's input.
pub(crate) fn notification_input(
    from: ServerId,
    message: &ElectionNotification,
) -> zab::Input<Entry> {
    let parse = |text: Option<&str>| parse_config(text?.as_bytes());
    let notification = decode_notification(message);
    let Some(committed) = parse(message.config.as_deref()) else {
        return zab::Input::Notified(from, notification);
    };

    let pending = parse(message.pending_config.as_deref());
    zab::Input::NotifiedWithConfig(from, notification, Membership { committed, pending })
}

/// Converts a notification from the election port into ZAB's form, without its configurations.
#[must_use]
pub fn decode_notification(message: &ElectionNotification) -> Notification {
    let state = match message.state {
        0 => State::Looking,
        1 => State::Following,
        2 => State::Leading,
        4 => State::Suspecting,
        _ => State::Observing,
    };

    let epoch = Epoch::clamped(message.peer_epoch);
    let vote = Vote { epoch, zxid: message.zxid, leader: message.leader };
    Notification { state, vote, round: message.round }
}

/// Converts a notification into the election port's form, with the sender's membership and
/// identity.
#[must_use]
pub fn encode_notification(
    notification: Notification,
    membership: &Membership,
    identity: Option<&IdentityReport>,
) -> ElectionNotification {
    let Notification { state, vote, round } = notification;

    // A Java observer's empty vote has the minimum in every field.
    let peer_epoch = if vote == Vote::NONE { i64::MIN } else { vote.epoch.into() };
    let Vote { leader, zxid, .. } = vote;

    ElectionNotification {
        state: state as i32,
        leader,
        zxid,
        round,
        peer_epoch,
        config: Some(membership.committed.to_text()),
        pending_config: membership.pending.as_deref().map(QuorumConfig::to_text),
        identity: identity.map(ToString::to_string),
        pass: None,
    }
}

fn kind(packet: &QuorumPacket<'_>) -> Result<PacketKind, DecodeError> {
    PacketKind::from_code(packet.kind).ok_or_else(|| unexpected(packet))
}

fn unexpected(packet: &QuorumPacket<'_>) -> DecodeError {
    DecodeError::Unknown { what: "packet between servers", value: packet.kind }
}

fn write_packet(packet: &Packet<Entry>, me: ServerId, out: &mut Vec<u8>) {
    match packet {
        Packet::LearnerInfo(info) => write_learner_info(info, me, out),
        Packet::Identity(report) => {
            write(out, PacketKind::Identity, Zxid::NONE, Some(report.to_string().as_bytes()));
        }
        Packet::AckEpoch { current, last } => {
            let current = current.and_then(|epoch| i32::try_from(epoch.0).ok()).unwrap_or(-1);
            write(out, PacketKind::AckEpoch, *last, Some(&current.to_be_bytes()));
        }
        Packet::Ack(zxid) => write(out, PacketKind::Ack, *zxid, None),
        Packet::Pong(ping_seq) => write_pong(*ping_seq, &[], out),

        Packet::LeaderInfo(epoch, capabilities) => {
            let mut data = [&LearnerInfo::PROTOCOL.to_be_bytes(), EXTENSIONS].concat();
            if *capabilities != Capabilities::NONE {
                data.extend(capabilities.0.to_be_bytes());
            }
            write(out, PacketKind::LeaderInfo, epoch.start_zxid(), Some(&data));
        }
        Packet::Diff(zxid) => write(out, PacketKind::Diff, *zxid, None),
        Packet::Trunc(zxid) => write(out, PacketKind::Trunc, *zxid, None),
        Packet::Snap(zxid) => write(out, PacketKind::Snap, *zxid, None),
        Packet::Proposal(zxid, entry) => PeerMessage::write_proposal(*zxid, entry, out),
        Packet::Commit(zxid) => write(out, PacketKind::Commit, *zxid, None),
        Packet::Logged(zxid) => write(out, PacketKind::Logged, *zxid, None),
        Packet::Inform(zxid, entry) => write(out, PacketKind::Inform, *zxid, Some(entry)),
        Packet::CommitAndActivate(zxid, successor) => {
            write(out, PacketKind::CommitAndActivate, *zxid, Some(&successor.0.to_be_bytes()));
        }
        Packet::InformAndActivate(zxid, successor, entry) => {
            let data = [&successor.0.to_be_bytes()[..], entry].concat();
            write(out, PacketKind::InformAndActivate, *zxid, Some(&data));
        }
        Packet::NewLeader(epoch, config) => {
            let text = config.as_deref().map(QuorumConfig::to_text);
            let data = text.as_ref().map(|text| text.as_bytes());
            write(out, PacketKind::NewLeader, epoch.start_zxid(), data);
        }
        Packet::UpToDate => write(out, PacketKind::UpToDate, Zxid::NONE, None),
        Packet::Rejected(end) => write(out, PacketKind::Rejected, *end, None),
        Packet::Failover(status) => write(out, PacketKind::Failover, Zxid(status.to_bits()), None),
        Packet::TakeOver { after_stall } => {
            write(out, PacketKind::TakeOver, Zxid((*after_stall).into()), None)
        }
        Packet::Ping(ping_seq) => write(out, PacketKind::Ping, Zxid(*ping_seq), None),
    }
}

fn write_learner_info(info: &zab::LearnerInfo, me: ServerId, out: &mut Vec<u8>) {
    let protocol = LearnerInfo::PROTOCOL;
    let config_version = info.config_version.0;
    let mut data = Vec::new();
    LearnerInfo { server: me, protocol, config_version }.write(&mut data);
    data.extend_from_slice(EXTENSIONS);

    if info.identity.is_some() || info.tree.is_some() {
        let text = info.identity.as_deref().map(ToString::to_string);
        let TreeDigest { zxid, digest } =
            info.tree.unwrap_or(TreeDigest { zxid: Zxid::NONE, digest: 0 });
        let identity = text.as_deref().map(str::as_bytes);
        data.extend_from_slice(LEARNER_DATA);
        LearnerData { identity, zxid, digest: digest.cast_signed() }.write(&mut data);
    }
    if info.supports_failover {
        data.extend_from_slice(FAST_FAILOVER);
    }
    if info.takes_notices {
        data.extend_from_slice(NOTICES);
    }

    let kind = if info.is_observer { PacketKind::ObserverInfo } else { PacketKind::FollowerInfo };
    write(out, kind, info.accepted.start_zxid(), Some(&data));
}

fn write_lease<'a>(lease: LeaseId, message: &impl Record<'a>, out: &mut Vec<u8>) {
    let mut data = Vec::new();
    lease.write(&mut data);
    message.write(&mut data);
    write(out, PacketKind::Lease, Zxid::NONE, Some(&data));
}

fn write_digest_report(report: DigestReport, out: &mut Vec<u8>) {
    let (zxid, matches) = match report.status {
        DigestStatus::Unknown => (Zxid::NONE, false),
        DigestStatus::Matches(zxid) => (zxid, true),
        DigestStatus::Differs(zxid) => (zxid, false),
    };

    let mut data = [matches, report.requests_resync].map(u8::from).to_vec();
    data.extend(report.offset.to_be_bytes());
    write(out, PacketKind::DigestReport, zxid, Some(&data));
}

/// Always writes the data field, because Java leaders read it without a null check.
fn write_pong(ping_seq: zab::PingSeq, touched: &[SessionTouch], out: &mut Vec<u8>) {
    let mut data = Vec::with_capacity(12 * touched.len());
    for touch in touched {
        touch.write(&mut data);
    }
    write(out, PacketKind::Ping, Zxid(ping_seq), Some(&data));
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::vec;
    use wire::{Id, Packets};

    const ME: ServerId = ServerId(3);
    const LEASE: LeaseId = LeaseId { server: ME, process: 4, number: 5 };
    const IDENTITY: &[u8] = b"id=00000000000000a1\ncommitted=true\njoined=1,3\ndata=true";
    const CONFIG: &[u8] = b"server.1=a:1:2\nversion=5";

    const SECRET: SecretRecord =
        SecretRecord { secret: wire::Secret::new([1, 2]), passwords: wire::Passwords::Java };

    fn round_trip(
        message: &PeerMessage,
        read: impl Fn(&QuorumPacket<'_>) -> Result<PeerMessage, DecodeError>,
    ) -> PeerMessage {
        let mut out = Vec::new();
        message.write(ME, &mut out);
        let mut packets = Packets::new(&out, Limits::default());
        let packet = packets.next_packet().unwrap().unwrap();
        assert_eq!(packets.consumed(), out.len());
        read(&packet).unwrap()
    }

    #[test]
    fn learner_messages_round_trip() {
        let request = ForwardedRequest {
            session: SessionId(7),
            cxid: 5,
            op: 1,
            body: Bytes::from_static(b"body"),
            identities: [Id::new("ip", "10.0.0.1")].into(),
        };
        for message in [
            PeerMessage::Zab(Packet::LearnerInfo(zab::LearnerInfo {
                accepted: Epoch(4),
                is_observer: true,
                config_version: Zxid(5),
                supports_failover: true,
                takes_notices: true,
                identity: parse_identity(IDENTITY),
                tree: Some(TreeDigest { zxid: Zxid(7), digest: u64::MAX }),
                check: TreeCheck::Unknown,
            })),
            PeerMessage::Zab(Packet::LearnerInfo(zab::LearnerInfo::follower(Epoch(4)))),
            PeerMessage::Zab(Packet::LearnerInfo(zab::LearnerInfo {
                takes_notices: true,
                ..zab::LearnerInfo::follower(Epoch(4))
            })),
            PeerMessage::Zab(Packet::Identity(parse_identity(IDENTITY).unwrap())),
            PeerMessage::Zab(Packet::AckEpoch { current: Some(Epoch(3)), last: Zxid(3 << 32 | 9) }),
            PeerMessage::Zab(Packet::AckEpoch { current: None, last: Zxid::ZERO }),
            PeerMessage::Zab(Packet::Ack(Epoch(5).start_zxid())),
            PeerMessage::Pong(8, vec![SessionTouch { session: SessionId(1), timeout_ms: 4000 }]),
            PeerMessage::Pong(9, vec![]),
            PeerMessage::Request(request),
            PeerMessage::HandOver,
            PeerMessage::SecretOffer(Box::new(SECRET)),
            PeerMessage::LeaseRequest(
                LEASE,
                LeaseRequest::Release { session: SessionId(2), idle_ms: 40 },
            ),
            PeerMessage::DigestReport(DigestReport {
                status: DigestStatus::Unknown,
                offset: 0,
                requests_resync: false,
            }),
            PeerMessage::DigestReport(DigestReport {
                status: DigestStatus::Differs(Zxid(4)),
                offset: u64::MAX,
                requests_resync: true,
            }),
            PeerMessage::Revalidate(SessionTouch { session: SessionId(2), timeout_ms: 6000 }),
        ] {
            assert_eq!(round_trip(&message, PeerMessage::decode_from_learner), message);
        }
    }

    #[test]
    fn leader_messages_round_trip() {
        let (zxid, entry) = (Zxid(5 << 32 | 1), Bytes::from_static(b"entry"));
        for message in [
            PeerMessage::Zab(Packet::LeaderInfo(Epoch(6), Capabilities::NONE)),
            PeerMessage::Zab(Packet::LeaderInfo(Epoch(6), Capabilities(1 << 63 | 1))),
            PeerMessage::Zab(Packet::Diff(zxid)),
            PeerMessage::Zab(Packet::Trunc(zxid)),
            PeerMessage::Zab(Packet::Snap(zxid)),
            PeerMessage::Zab(Packet::Proposal(zxid, entry.clone())),
            PeerMessage::Zab(Packet::Commit(zxid)),
            PeerMessage::Zab(Packet::Logged(zxid)),
            PeerMessage::Zab(Packet::Inform(zxid, entry.clone())),
            PeerMessage::Zab(Packet::CommitAndActivate(zxid, ME)),
            PeerMessage::Zab(Packet::InformAndActivate(zxid, ME, entry)),
            PeerMessage::Zab(Packet::NewLeader(Epoch(6), None)),
            PeerMessage::Zab(Packet::NewLeader(Epoch(6), parse_config(CONFIG))),
            PeerMessage::Zab(Packet::UpToDate),
            PeerMessage::Zab(Packet::Ping(3)),
            PeerMessage::Zab(Packet::Rejected(zxid)),
            PeerMessage::Revalidated(SessionId(2), true),
            PeerMessage::Zab(Packet::Failover(zab::FailoverStatus {
                timeout_ms: 600,
                backoff_ms: 500,
                is_isolated: true,
                skipped_epochs: u8::MAX,
            })),
            PeerMessage::Zab(Packet::Identity(Arc::default())),
            PeerMessage::Zab(Packet::TakeOver { after_stall: true }),
            PeerMessage::LeaseReply(LEASE, LeaseReply::Granted { accepted: vec![SessionId(2)] }),
            PeerMessage::Synced,
            PeerMessage::DigestQuery,
            PeerMessage::Resync,
            PeerMessage::HandOverRefused,
            PeerMessage::Secret(Box::new(SECRET)),
            PeerMessage::SecretQuery,
        ] {
            assert_eq!(round_trip(&message, PeerMessage::decode_from_leader), message);
        }
    }

    #[test]
    fn a_learner_with_version_1_of_fast_failover_counts_as_one_without() {
        let mut data = [&[0; 20], EXTENSIONS, b"FAIL\0\0\0\x01", LEARNER_DATA].concat();
        LearnerData { identity: Some(IDENTITY), zxid: Zxid::NONE, digest: 0 }.write(&mut data);
        let kind = PacketKind::FollowerInfo as i32;
        let packet = QuorumPacket { kind, zxid: Zxid::ZERO, data: Some(&data), identities: None };
        let info = read_learner_info(&packet).unwrap();
        assert_eq!((info.supports_failover, info.identity), (false, parse_identity(IDENTITY)));
    }

    #[test]
    fn an_observers_empty_vote_is_encoded_as_in_java() {
        let notification = Notification { state: State::Looking, vote: Vote::NONE, round: 1 };
        let membership = Membership { committed: parse_config(CONFIG).unwrap(), pending: None };
        let message = encode_notification(notification, &membership, None);
        assert_eq!((message.peer_epoch, decode_notification(&message)), (i64::MIN, notification));
    }

    #[test]
    fn leader_message_from_a_learner_is_rejected() {
        let mut out = Vec::new();
        PeerMessage::Zab(Packet::UpToDate).write(ME, &mut out);
        let packet = Packets::new(&out, Limits::default()).next_packet().unwrap().unwrap();
        assert!(PeerMessage::decode_from_learner(&packet).is_err());
    }
}
