//! Packets between a leader and its learners on the quorum port (`QuorumPacket`).

use alloc::vec::Vec;

use base::{Capabilities, ServerId, SessionId, Zxid};

use crate::acl::Id;
use crate::frame::{begin_frame, end_frame};
use crate::jute::{Buffer, DecodeError, Limits, Reader, Record, write_len};

records! {
    /// A quorum packet. It has no length prefix, so its end is found only by decoding it.
    pub struct QuorumPacket<'a> {
        /// The packet type, as a [`PacketKind`].
        pub kind: i32,
        /// A transaction's zxid, or an epoch with counter 0.
        pub zxid: Zxid,
        /// The payload, which depends on the type.
        pub data: Buffer<'a>,
        /// The authenticated identities of the client whose request is forwarded.
        pub identities: Option<Vec<Id<'a>>>,
    }

    /// The payload of FOLLOWERINFO and OBSERVERINFO, which identifies the learner.
    #[derive(Copy)]
    pub struct LearnerInfo {
        /// The learner's id.
        pub server: ServerId,
        /// [`LearnerInfo::PROTOCOL`], or older.
        pub protocol: i32,
        /// The version of the learner's configuration.
        pub config_version: i64,
    }

    /// What FOLLOWERINFO and OBSERVERINFO say about the learner's data, after [`LEARNER_DATA`].
    pub struct LearnerData<'a> {
        /// The learner's ensemble id, as text.
        pub identity: Buffer<'a>,
        /// The last zxid in the learner's tree, or -1 if the tree need not be checked.
        pub zxid: Zxid,
        /// The digest of that tree.
        pub digest: i64,
    }

    /// A session that was active on a learner since the previous PING. Sent in the reply to PING.
    #[derive(Copy, Hash)]
    pub struct SessionTouch {
        /// The session id.
        pub session: SessionId,
        /// The session timeout, in milliseconds.
        pub timeout_ms: i32,
    }
}

impl Record<'_> for ServerId {
    fn read(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(ServerId(input.read()?))
    }

    fn write(&self, out: &mut Vec<u8>) {
        self.0.write(out);
    }
}

macro_rules! kinds {
    ($($(#[doc = $doc:literal])* $name:ident = $value:literal;)*) => {
        /// The type of a quorum packet.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[repr(i32)]
        pub enum PacketKind {
            $($(#[doc = $doc])* $name = $value,)*
        }

        impl PacketKind {
            /// Returns the type with this number, if there is one.
            #[must_use]
            pub const fn from_code(code: i32) -> Option<PacketKind> {
                match code {
                    $($value => Some(PacketKind::$name),)*
                    _ => None,
                }
            }
        }
    };
}

kinds! {
    /// REQUEST, learner to leader: a forwarded client request.
    Request = 1;
    /// PROPOSAL, leader to follower: a transaction to log and acknowledge. It may not be committed
    /// yet.
    Proposal = 2;
    /// ACK, learner to leader: the sender's log is durable up to the zxid. With counter 0, it
    /// acknowledges NEWLEADER.
    Ack = 3;
    /// COMMIT, leader to follower: the transaction is durable on a quorum and may be applied.
    Commit = 4;
    /// PING: the leader's heartbeat. The learner replies with a PING that lists its active
    /// sessions.
    Ping = 5;
    /// REVALIDATE: a learner asks whether a reconnecting session is valid. The leader replies with
    /// the same type.
    Revalidate = 6;
    /// SYNC, leader to learner: everything proposed before a client's `sync` is committed.
    Sync = 7;
    /// INFORM, leader to observer: a committed transaction.
    Inform = 8;
    /// COMMITANDACTIVATE, leader to follower: a reconfiguration is committed.
    CommitAndActivate = 9;
    /// NEWLEADER, leader to learner: the epoch's initial history is complete. The learner
    /// acknowledges once it is durable.
    NewLeader = 10;
    /// FOLLOWERINFO, follower to leader: the first packet, with the follower's id and
    /// `acceptedEpoch`.
    FollowerInfo = 11;
    /// UPTODATE, leader to learner: a quorum has acknowledged NEWLEADER, so the learner may serve
    /// clients.
    UpToDate = 12;
    /// DIFF, leader to learner: the following transactions continue the learner's log.
    Diff = 13;
    /// TRUNC, leader to learner: the learner must first truncate its log to the zxid.
    Trunc = 14;
    /// SNAP, leader to learner: a snapshot follows, and replaces the learner's tree.
    Snap = 15;
    /// OBSERVERINFO, observer to leader: the first packet, with the observer's id and
    /// `acceptedEpoch`.
    ObserverInfo = 16;
    /// LEADERINFO, leader to learner: the proposed new epoch.
    LeaderInfo = 17;
    /// ACKEPOCH, learner to leader: the learner has accepted the epoch and will reject older ones.
    /// Carries its `currentEpoch` and last zxid.
    AckEpoch = 18;
    /// INFORMANDACTIVATE, leader to observer: a committed reconfiguration.
    InformAndActivate = 19;
    /// Extension, leader to learner: the learner is ahead of the leader, and is not admitted.
    Rejected = 1001;
    /// Extension, learner to leader: whether the learner's digest matches the leader's.
    DigestReport = 1002;
    /// Extension, leader to learner: requests a digest report.
    DigestQuery = 1003;
    /// Extension, leader to learner: the learner may replace its tree with a snapshot.
    Resync = 1004;
    /// Extension, follower to leader: asks the leader to hand over, for a restore.
    HandOver = 1005;
    /// Fast failover, leader to learner: the timeout, in place of the zxid.
    Failover = 1006;
    /// Fast failover, leader to follower: the follower is the leader's successor.
    TakeOver = 1007;
    /// Extension, either direction: the sender's ensemble id, as text.
    Identity = 1010;
    /// Fast failover, either direction: a [`LeaseId`](crate::LeaseId), and a request or a reply.
    /// The types 1008 and 1009 belong to version 1 of fast failover.
    Lease = 1011;
    /// Extension, either direction: a [`SecretRecord`](crate::SecretRecord), as text. Without data,
    /// the leader asks for the learner's.
    Secret = 1012;
    /// Extension, leader to follower: the leader's log is durable up to the zxid, and the two are a
    /// quorum. The types 1013 and 1014 belong to admission.
    Logged = 1015;
}

/// Appended to the data of FOLLOWERINFO, OBSERVERINFO and LEADERINFO if the sender supports the
/// extension packets. Those are sent only to such servers. Apache ZooKeeper ignores these bytes
/// (C-046).
pub const EXTENSIONS: &[u8] = b"RKPR\0\0\0\x01";

/// Is in FOLLOWERINFO and OBSERVERINFO if the learner takes part in fast failover. It follows any
/// [`LearnerData`], so that servers with version 1 still find that.
pub const FAST_FAILOVER: &[u8] = b"FAIL\0\0\0\x03";

/// Ends FOLLOWERINFO if the learner takes [`PacketKind::Logged`].
pub const NOTICES: &[u8] = b"LOGD\0\0\0\x01";

/// Follows [`EXTENSIONS`] on servers that have a lease per session. It is skipped.
const FAST_FAILOVER_V1: &[u8] = b"FAIL\0\0\0\x01";

/// Follows [`EXTENSIONS`] in FOLLOWERINFO and OBSERVERINFO, and precedes a [`LearnerData`].
pub const LEARNER_DATA: &[u8] = b"DATA\0\0\0\x01";

impl QuorumPacket<'_> {
    /// Appends a REQUEST, whose data is written in place.
    pub fn write_request(
        out: &mut Vec<u8>,
        identities: &[Id<'_>],
        write_data: impl FnOnce(&mut Vec<u8>),
    ) {
        (PacketKind::Request as i32).write(out);
        Zxid::NONE.write(out);

        // A buffer has the same length prefix as a frame.
        let data = begin_frame(out);
        write_data(out);
        end_frame(out, data);

        if identities.is_empty() {
            return None::<Vec<Id<'_>>>.write(out);
        }
        write_len(identities.len(), out);
        identities.iter().for_each(|identity| identity.write(out));
    }

    /// True if this is the first packet of a server that supports the extension packets.
    #[must_use]
    pub fn announces_extensions(&self) -> bool {
        self.announced().is_some()
    }

    /// True if this is the first packet of a learner that takes part in fast failover.
    #[must_use]
    pub fn announces_fast_failover(&self) -> bool {
        self.split_learner_data().is_ok_and(|(_, rest)| rest.starts_with(FAST_FAILOVER))
    }

    /// True if this is the first packet of a learner that takes [`PacketKind::Logged`].
    #[must_use]
    pub fn announces_notices(&self) -> bool {
        self.split_learner_data().is_ok_and(|(_, rest)| {
            rest.strip_prefix(FAST_FAILOVER).unwrap_or(rest).starts_with(NOTICES)
        })
    }

    /// The capabilities in LEADERINFO: 64 bits after [`EXTENSIONS`], unless there are none.
    #[must_use]
    pub fn capabilities(&self) -> Capabilities {
        let bits = self.announced().and_then(<[u8]>::first_chunk);
        bits.map_or(Capabilities::NONE, |bits| Capabilities(u64::from_be_bytes(*bits)))
    }

    /// What the first packet of a learner says about its data, if it says anything.
    ///
    /// # Errors
    /// Returns an error if the record is incomplete.
    pub fn learner_data(&self) -> Result<Option<LearnerData<'_>>, DecodeError> {
        Ok(self.split_learner_data()?.0)
    }

    /// The [`LearnerData`], and the bytes after it.
    fn split_learner_data(&self) -> Result<(Option<LearnerData<'_>>, &[u8]), DecodeError> {
        let rest = self.announced().unwrap_or_default();
        let rest = rest.strip_prefix(FAST_FAILOVER_V1).unwrap_or(rest);
        let Some(record) = rest.strip_prefix(LEARNER_DATA) else { return Ok((None, rest)) };
        let mut input = Reader::new(record, Limits::default());
        Ok((Some(input.read()?), input.rest()))
    }

    /// The bytes after [`EXTENSIONS`], if the packet has those.
    fn announced(&self) -> Option<&[u8]> {
        let standard_len = match PacketKind::from_code(self.kind) {
            Some(PacketKind::FollowerInfo | PacketKind::ObserverInfo) => 20,
            Some(PacketKind::LeaderInfo) => 4,
            _ => return None,
        };
        self.data?.get(standard_len..)?.strip_prefix(EXTENSIONS)
    }
}

impl LearnerInfo {
    /// The protocol since ZooKeeper 3.4.
    pub const PROTOCOL: i32 = 0x10000;

    /// Reads any of the record's three versions.
    ///
    /// # Errors
    /// Returns an error if the data ends inside a field.
    pub fn read_any(data: &[u8]) -> Result<LearnerInfo, DecodeError> {
        let mut input = Reader::new(data, Limits::default());
        let server = input.read()?;
        let mut protocol = 0;
        let mut config_version = 0;
        if !input.rest().is_empty() {
            protocol = input.read()?;
        }
        if !input.rest().is_empty() {
            config_version = input.read()?;
        }
        Ok(LearnerInfo { server, protocol, config_version })
    }
}

/// Splits received bytes into quorum packets, without copying.
#[derive(Clone, Debug)]
pub struct Packets<'a> {
    rest: Reader<'a>,
    length: usize,
}

impl<'a> Packets<'a> {
    /// Creates a reader of the packets in `bytes` that enforces the field size limit.
    #[must_use]
    pub fn new(bytes: &'a [u8], limits: Limits) -> Packets<'a> {
        Packets { rest: Reader::new(bytes, limits), length: bytes.len() }
    }

    /// The total size of the packets returned so far.
    #[must_use]
    pub fn consumed(&self) -> usize {
        self.length - self.rest.rest().len()
    }

    /// Returns the next packet, or `None` if it is incomplete.
    ///
    /// # Errors
    /// Returns an error if the packet is malformed.
    pub fn next_packet(&mut self) -> Result<Option<QuorumPacket<'a>>, DecodeError> {
        let mut input = self.rest.clone();
        match input.read() {
            Ok(packet) => {
                self.rest = input;
                Ok(Some(packet))
            }
            Err(DecodeError::Truncated { .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;

    #[test]
    fn packets_are_split_at_their_boundaries() {
        let packets = [
            QuorumPacket { kind: 11, zxid: Zxid(5 << 32), data: Some(b"info"), identities: None },
            QuorumPacket { kind: 12, zxid: Zxid(-1), data: None, identities: None },
            QuorumPacket {
                kind: 1,
                zxid: Zxid(-1),
                data: Some(b""),
                identities: Some(vec![Id::new("ip", "10.0.0.1")]),
            },
        ];
        let mut bytes = Vec::new();
        let ends: Vec<usize> = packets
            .iter()
            .map(|packet| {
                packet.write(&mut bytes);
                bytes.len()
            })
            .collect();
        for end in 0..=bytes.len() {
            let mut cut = Packets::new(&bytes[..end], Limits::default());
            let whole = ends.iter().filter(|packet_end| **packet_end <= end).count();
            for packet in &packets[..whole] {
                assert_eq!(cut.next_packet(), Ok(Some(packet.clone())));
            }
            assert_eq!(cut.next_packet(), Ok(None), "{end} bytes");
            assert_eq!(cut.consumed(), whole.checked_sub(1).map_or(0, |last| ends[last]));
        }
    }

    #[test]
    fn all_learner_info_versions_are_decoded() {
        let info = LearnerInfo { server: ServerId(3), protocol: 0x10000, config_version: 9 };
        let mut bytes = Vec::new();
        info.write(&mut bytes);
        assert_eq!(bytes.len(), 20);
        assert_eq!(LearnerInfo::read_any(&bytes), Ok(info));
        let without_config = LearnerInfo { config_version: 0, ..info };
        assert_eq!(LearnerInfo::read_any(&bytes[..12]), Ok(without_config));
        let oldest = LearnerInfo { protocol: 0, ..without_config };
        assert_eq!(LearnerInfo::read_any(&bytes[..8]), Ok(oldest));
        assert!(LearnerInfo::read_any(&bytes[..7]).is_err());
    }
}
