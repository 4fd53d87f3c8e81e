//! What a leader and its learners say to each other, and how that is written on the quorum port.
//!
//! The agreement itself is `zab`'s ([`Packet`]); clients' requests and sessions travel on the same links.

use alloc::vec::Vec;

use base::{ServerId, SessionId, Zxid};
use bytes::Bytes;
use wire::{
    DecodeError, EXTENSIONS, ElectionNotification, Id, LearnerInfo, Limits, OpCode, PacketKind,
    QuorumPacket, Reader, Record, SessionTouch,
};
use zab::{Notification, Packet, State, Vote};

use crate::digests::{DigestReport, DigestStatus};

/// A transaction as all servers of an ensemble pass it on: an entry of the log.
pub type Entry = Bytes;

/// Who a server is, as it introduces itself to a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Introduction {
    /// Its id.
    pub server: ServerId,
    /// Whether it votes.
    pub votes: bool,
}

/// A request that a learner passes on to its leader, for a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Errand {
    /// The client's session.
    pub session: SessionId,
    /// The request's xid.
    pub cxid: i32,
    /// What it asks for, as an [`OpCode`].
    pub op: i32,
    /// Its body.
    pub body: Bytes,
    /// What the client has proved to be.
    pub identities: Vec<Id<'static>>,
}

/// One thing that is said.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Said {
    /// Part of the agreement.
    Zab(Packet<Entry>),
    /// The answer to a leader's question, with the sessions that were heard of since the last one.
    Pong(zab::Question, Vec<SessionTouch>),
    /// A client asks for something that the leader decides.
    Request(Errand),
    /// Whether a session is alive that comes to a learner; its client wants this timeout.
    Revalidate(SessionTouch),
    /// The answer to that.
    Revalidated(SessionId, bool),
    /// All that was decided before a sync was asked for has been passed on (the oldest that is not answered).
    Synced,
    /// Learner to leader: how their digests compare.
    DigestReport(DigestReport),
    /// Leader to learner: send a digest report.
    DigestQuery,
    /// Leader to learner: a quorum has the leader's digest, so the learner may take a snapshot.
    Resync,
    /// Learner to leader: the sync is still in progress. It is sent as an empty PING, which a Java
    /// leader would mistake for the acknowledgement of NEWLEADER (C-052).
    SyncHeartbeat,
}

/// Epochs stand for the transaction before their first.
fn begin(epoch: i64) -> Zxid {
    Zxid(epoch << 32)
}

fn epoch(zxid: Zxid) -> i64 {
    zxid.0 >> 32
}

fn write(out: &mut Vec<u8>, kind: PacketKind, zxid: Zxid, data: Option<&[u8]>) {
    QuorumPacket { kind: kind as i32, zxid, data, identities: None }.write(out);
}

impl Said {
    /// True if it may be sent only to a server that has announced [`EXTENSIONS`].
    #[must_use]
    pub fn is_extension(&self) -> bool {
        matches!(
            self,
            Said::Zab(Packet::Rejected(_))
                | Said::DigestReport(_)
                | Said::DigestQuery
                | Said::Resync
                | Said::SyncHeartbeat
        )
    }

    /// Appends it to `out`, as said by `me`.
    pub fn write(&self, me: Introduction, out: &mut Vec<u8>) {
        match self {
            Said::Zab(packet) => write_packet(packet, me, out),
            Said::Pong(question, touched) => write_pong(*question, touched, out),
            Said::SyncHeartbeat => write_pong(0, &[], out),
            Said::Request(errand) => {
                let mut data = Vec::with_capacity(16 + errand.body.len());
                errand.session.write(&mut data);
                errand.cxid.write(&mut data);
                errand.op.write(&mut data);
                data.extend_from_slice(&errand.body);
                QuorumPacket {
                    kind: PacketKind::Request as i32,
                    zxid: Zxid::NONE,
                    data: Some(&data),
                    identities: Some(errand.identities.clone()).filter(|all| !all.is_empty()),
                }
                .write(out);
            }
            Said::Revalidate(wanted) => {
                let mut data = Vec::with_capacity(12);
                wanted.write(&mut data);
                write(out, PacketKind::Revalidate, Zxid::NONE, Some(&data));
            }
            Said::Revalidated(session, is_valid) => {
                let mut data = Vec::with_capacity(9);
                session.write(&mut data);
                is_valid.write(&mut data);
                write(out, PacketKind::Revalidate, Zxid::NONE, Some(&data));
            }
            Said::Synced => write(out, PacketKind::Sync, Zxid::ZERO, None),
            Said::DigestReport(report) => write_digest_report(*report, out),
            Said::DigestQuery => write(out, PacketKind::DigestQuery, Zxid::NONE, None),
            Said::Resync => write(out, PacketKind::Resync, Zxid::NONE, None),
        }
    }

    /// Reads what a learner says.
    ///
    /// # Errors
    /// When no learner says so.
    pub fn of_learner(packet: &QuorumPacket<'_>) -> Result<Said, DecodeError> {
        let zxid = packet.zxid;
        let mut data = Reader::new(packet.data.unwrap_or_default(), Limits::default());
        Ok(match kind(packet)? {
            PacketKind::FollowerInfo | PacketKind::ObserverInfo => {
                Said::Zab(Packet::Info { accepted: epoch(zxid) })
            }
            PacketKind::AckEpoch => {
                let current = Some(i64::from(data.read::<i32>()?)).filter(|epoch| *epoch >= 0);
                Said::Zab(Packet::Promise { current, last: zxid })
            }
            PacketKind::Ack => Said::Zab(Packet::Ack(zxid)),
            PacketKind::Ping => {
                let mut touched = Vec::new();
                while !data.rest().is_empty() {
                    touched.push(data.read()?);
                }
                Said::Pong(zxid.0, touched)
            }
            PacketKind::Revalidate => Said::Revalidate(data.read()?),
            PacketKind::Request => Said::Request(Errand {
                session: data.read()?,
                cxid: data.read()?,
                op: data.read()?,
                body: Bytes::copy_from_slice(data.rest()),
                identities: owned(packet.identities.as_deref().unwrap_or_default()),
            }),
            PacketKind::DigestReport => {
                let status = match (zxid, data.read()?) {
                    (Zxid::NONE, _) => DigestStatus::Unknown,
                    (_, true) => DigestStatus::Matches(zxid),
                    (_, false) => DigestStatus::Differs(zxid),
                };
                Said::DigestReport(DigestReport { status, requests_resync: data.read()? })
            }
            PacketKind::Proposal
            | PacketKind::Commit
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

    /// Reads what a leader says. Transactions are kept for long, and are copied: they must not keep the buffer that they came in.
    ///
    /// # Errors
    /// When no leader says so.
    pub fn of_leader(packet: &QuorumPacket<'_>) -> Result<Said, DecodeError> {
        let zxid = packet.zxid;
        let data = packet.data.unwrap_or_default();
        Ok(match kind(packet)? {
            PacketKind::LeaderInfo => Said::Zab(Packet::NewEpoch(epoch(zxid))),
            PacketKind::Diff => Said::Zab(Packet::Diff(zxid)),
            PacketKind::Trunc => Said::Zab(Packet::Trunc(zxid)),
            PacketKind::Snap => Said::Zab(Packet::Snap(zxid)),
            PacketKind::Proposal => Said::Zab(Packet::Proposal(zxid, Bytes::copy_from_slice(data))),
            // A new configuration counts from now on: as a transaction it has been judged before.
            PacketKind::Commit | PacketKind::CommitAndActivate => Said::Zab(Packet::Commit(zxid)),
            PacketKind::Inform => Said::Zab(Packet::Inform(zxid, Bytes::copy_from_slice(data))),
            PacketKind::InformAndActivate => {
                // The leader that it names comes first.
                let txn = data.get(8..).ok_or_else(|| unexpected(packet))?;
                Said::Zab(Packet::Inform(zxid, Bytes::copy_from_slice(txn)))
            }
            PacketKind::NewLeader => Said::Zab(Packet::NewLeader(epoch(zxid))),
            PacketKind::UpToDate => Said::Zab(Packet::UpToDate),
            PacketKind::Ping => Said::Zab(Packet::Ping(zxid.0)),
            PacketKind::Rejected => Said::Zab(Packet::Rejected(zxid)),
            PacketKind::DigestQuery => Said::DigestQuery,
            PacketKind::Resync => Said::Resync,
            PacketKind::Sync => Said::Synced,
            PacketKind::Revalidate => {
                let mut data = Reader::new(data, Limits::default());
                Said::Revalidated(data.read()?, data.read()?)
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

/// What another server says on the election port.
#[must_use]
pub fn notification(said: &ElectionNotification) -> Notification {
    let state = match said.state {
        0 => State::Looking,
        1 => State::Following,
        2 => State::Leading,
        _ => State::Observing,
    };
    let vote = Vote { epoch: said.peer_epoch, zxid: said.zxid, leader: said.leader };
    Notification { state, vote, round: said.round }
}

fn kind(packet: &QuorumPacket<'_>) -> Result<PacketKind, DecodeError> {
    PacketKind::from_code(packet.kind).ok_or_else(|| unexpected(packet))
}

fn unexpected(packet: &QuorumPacket<'_>) -> DecodeError {
    DecodeError::Unknown { what: "packet between servers", value: packet.kind }
}

fn owned(identities: &[Id<'_>]) -> Vec<Id<'static>> {
    identities.iter().cloned().map(Id::into_owned).collect()
}

fn write_packet(packet: &Packet<Entry>, me: Introduction, out: &mut Vec<u8>) {
    match packet {
        Packet::Info { accepted } => {
            let info = LearnerInfo {
                server: me.server,
                protocol: LearnerInfo::PROTOCOL,
                config_version: 0,
            };
            let mut data = Vec::with_capacity(20);
            info.write(&mut data);
            data.extend_from_slice(EXTENSIONS);
            let kind = if me.votes { PacketKind::FollowerInfo } else { PacketKind::ObserverInfo };
            write(out, kind, begin(*accepted), Some(&data));
        }
        Packet::Promise { current, last } => {
            let current = current.and_then(|epoch| i32::try_from(epoch).ok()).unwrap_or(-1);
            write(out, PacketKind::AckEpoch, *last, Some(&current.to_be_bytes()));
        }
        Packet::Ack(zxid) => write(out, PacketKind::Ack, *zxid, None),
        Packet::Pong(question) => write_pong(*question, &[], out),
        Packet::NewEpoch(epoch) => {
            let data = [&LearnerInfo::PROTOCOL.to_be_bytes(), EXTENSIONS].concat();
            write(out, PacketKind::LeaderInfo, begin(*epoch), Some(&data));
        }
        Packet::Diff(zxid) => write(out, PacketKind::Diff, *zxid, None),
        Packet::Trunc(zxid) => write(out, PacketKind::Trunc, *zxid, None),
        Packet::Snap(zxid) => write(out, PacketKind::Snap, *zxid, None),
        Packet::Proposal(zxid, entry) => write(out, PacketKind::Proposal, *zxid, Some(entry)),
        Packet::Commit(zxid) => write(out, PacketKind::Commit, *zxid, None),
        Packet::Inform(zxid, entry) => write(out, PacketKind::Inform, *zxid, Some(entry)),
        Packet::NewLeader(epoch) => write(out, PacketKind::NewLeader, begin(*epoch), None),
        Packet::UpToDate => write(out, PacketKind::UpToDate, Zxid::NONE, None),
        Packet::Rejected(end) => write(out, PacketKind::Rejected, *end, None),
        Packet::Ping(question) => write(out, PacketKind::Ping, Zxid(*question), None),
    }
}

fn write_digest_report(report: DigestReport, out: &mut Vec<u8>) {
    let (zxid, matches) = match report.status {
        DigestStatus::Unknown => (Zxid::NONE, false),
        DigestStatus::Matches(zxid) => (zxid, true),
        DigestStatus::Differs(zxid) => (zxid, false),
    };
    let data = [matches, report.requests_resync].map(u8::from);
    write(out, PacketKind::DigestReport, zxid, Some(&data));
}

/// Java's leaders read the sessions without looking whether there are any data.
fn write_pong(question: zab::Question, touched: &[SessionTouch], out: &mut Vec<u8>) {
    let mut data = Vec::with_capacity(12 * touched.len());
    touched.iter().for_each(|touch| touch.write(&mut data));
    write(out, PacketKind::Ping, Zxid(question), Some(&data));
}

impl Errand {
    /// The request for a new session.
    pub(crate) fn new_session(session: SessionId, timeout_ms: i32) -> Errand {
        let body = Bytes::copy_from_slice(&timeout_ms.to_be_bytes());
        let op = OpCode::CreateSession.code();
        Errand { session, cxid: 0, op, body, identities: Vec::new() }
    }

    /// A sync that no client has asked for.
    pub(crate) fn sync(session: SessionId) -> Errand {
        let body = Bytes::from_static(b"\0\0\0\x01/");
        Errand { session, cxid: 0, op: OpCode::Sync.code(), body, identities: Vec::new() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::vec;
    use wire::Packets;

    const ME: Introduction = Introduction { server: ServerId(3), votes: true };

    fn reread(said: &Said, read: impl Fn(&QuorumPacket<'_>) -> Result<Said, DecodeError>) -> Said {
        let mut out = Vec::new();
        said.write(ME, &mut out);
        let mut packets = Packets::new(&out, Limits::default());
        let packet = packets.next_packet().unwrap().unwrap();
        assert_eq!(packets.consumed(), out.len());
        read(&packet).unwrap()
    }

    #[test]
    fn what_learners_say_is_understood() {
        let errand = Errand {
            session: SessionId(7),
            cxid: 5,
            op: 1,
            body: Bytes::from_static(b"body"),
            identities: vec![Id::new("ip", "10.0.0.1")],
        };
        for said in [
            Said::Zab(Packet::Info { accepted: 4 }),
            Said::Zab(Packet::Promise { current: Some(3), last: Zxid(3 << 32 | 9) }),
            Said::Zab(Packet::Promise { current: None, last: Zxid::ZERO }),
            Said::Zab(Packet::Ack(Zxid(5 << 32))),
            Said::Pong(8, vec![SessionTouch { session: SessionId(1), timeout_ms: 4000 }]),
            Said::Pong(9, vec![]),
            Said::Request(errand),
            Said::DigestReport(DigestReport {
                status: DigestStatus::Unknown,
                requests_resync: false,
            }),
            Said::DigestReport(DigestReport {
                status: DigestStatus::Differs(Zxid(4)),
                requests_resync: true,
            }),
            Said::Revalidate(SessionTouch { session: SessionId(2), timeout_ms: 6000 }),
        ] {
            assert_eq!(reread(&said, Said::of_learner), said);
        }
    }

    #[test]
    fn what_leaders_say_is_understood() {
        let (zxid, entry) = (Zxid(5 << 32 | 1), Bytes::from_static(b"entry"));
        for said in [
            Said::Zab(Packet::NewEpoch(6)),
            Said::Zab(Packet::Diff(zxid)),
            Said::Zab(Packet::Trunc(zxid)),
            Said::Zab(Packet::Snap(zxid)),
            Said::Zab(Packet::Proposal(zxid, entry.clone())),
            Said::Zab(Packet::Commit(zxid)),
            Said::Zab(Packet::Inform(zxid, entry)),
            Said::Zab(Packet::NewLeader(6)),
            Said::Zab(Packet::UpToDate),
            Said::Zab(Packet::Ping(3)),
            Said::Zab(Packet::Rejected(zxid)),
            Said::Revalidated(SessionId(2), true),
            Said::Synced,
            Said::DigestQuery,
            Said::Resync,
        ] {
            assert_eq!(reread(&said, Said::of_leader), said);
        }
    }

    #[test]
    fn nobody_says_what_is_the_others_to_say() {
        let mut out = Vec::new();
        Said::Zab(Packet::UpToDate).write(ME, &mut out);
        let packet = Packets::new(&out, Limits::default()).next_packet().unwrap().unwrap();
        assert!(Said::of_learner(&packet).is_err());
    }
}
