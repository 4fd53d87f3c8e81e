//! What a leader and its learners say to each other on the quorum port (`QuorumPacket`).

use alloc::vec::Vec;

use base::{ServerId, SessionId, Zxid};

use crate::acl::Id;
use crate::jute::{Buffer, DecodeError, Limits, Reader, Record};

records! {
    /// One packet. Nothing but its own fields tells where it ends.
    pub struct QuorumPacket<'a> {
        /// What it is, as a [`PacketKind`].
        pub kind: i32,
        /// A transaction, or the begin of an epoch.
        pub zxid: Zxid,
        /// What else there is to say.
        pub data: Buffer<'a>,
        /// What the client has proved to be on whose behalf it is sent.
        pub identities: Option<Vec<Id<'a>>>,
    }

    /// What a learner says of itself (in FOLLOWERINFO and OBSERVERINFO).
    #[derive(Copy)]
    pub struct LearnerInfo {
        /// Its id.
        pub server: ServerId,
        /// [`LearnerInfo::PROTOCOL`], or older.
        pub protocol: i32,
        /// The version of the configuration that it knows.
        pub config_version: i64,
    }

    /// A session that a learner has heard of since it was last asked (in the answer to PING).
    #[derive(Copy)]
    pub struct SessionTouch {
        /// The session.
        pub session: SessionId,
        /// Its timeout, in milliseconds.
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
        /// What a packet is.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[repr(i32)]
        pub enum PacketKind {
            $($(#[doc = $doc])* $name = $value,)*
        }

        impl PacketKind {
            /// The kind that `code` stands for.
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
    /// A client's request, passed on to the leader.
    Request = 1;
    /// A transaction, to be logged and acknowledged.
    Proposal = 2;
    /// The sender has logged everything up to there.
    Ack = 3;
    /// A transaction is decided.
    Commit = 4;
    /// Whether anybody is there, and the answer with the sessions that were heard.
    Ping = 5;
    /// Whether a session is alive, and the answer.
    Revalidate = 6;
    /// All that was proposed before a client's sync is committed.
    Sync = 7;
    /// A transaction that is decided, for an observer.
    Inform = 8;
    /// A new configuration is decided, for a follower.
    CommitAndActivate = 9;
    /// This was the history that the epoch begins with.
    NewLeader = 10;
    /// A follower introduces itself.
    FollowerInfo = 11;
    /// A learner may serve.
    UpToDate = 12;
    /// What follows continues the learner's log.
    Diff = 13;
    /// The learner's log is to be cut first.
    Trunc = 14;
    /// The whole state follows.
    Snap = 15;
    /// An observer introduces itself.
    ObserverInfo = 16;
    /// The epoch that is to begin.
    LeaderInfo = 17;
    /// The learner keeps to the new epoch.
    AckEpoch = 18;
    /// A new configuration is decided, for an observer.
    InformAndActivate = 19;
    /// Extension: the learner is ahead of the leader, and is not admitted.
    Rejected = 1001;
    /// Extension: whether the learner's digest matches the leader's.
    DigestReport = 1002;
    /// Extension: the leader asks for a digest report.
    DigestQuery = 1003;
    /// Extension: the learner may replace its tree with a snapshot.
    Resync = 1004;
}

/// Follows the data of FOLLOWERINFO, OBSERVERINFO and LEADERINFO if the sender knows the extension
/// packets, which no other server is ever sent. Apache ZooKeeper ignores these bytes (C-046).
pub const EXTENSIONS: &[u8] = b"RKPR\0\0\0\x01";

impl QuorumPacket<'_> {
    /// True if this is the first packet of a server that knows the extension packets.
    #[must_use]
    pub fn announces_extensions(&self) -> bool {
        let standard_len = match PacketKind::from_code(self.kind) {
            Some(PacketKind::FollowerInfo | PacketKind::ObserverInfo) => 20,
            Some(PacketKind::LeaderInfo) => 4,
            _ => return false,
        };
        let rest = self.data.and_then(|data| data.get(standard_len..));
        rest.is_some_and(|rest| rest.starts_with(EXTENSIONS))
    }
}

impl LearnerInfo {
    /// The protocol since ZooKeeper 3.4.
    pub const PROTOCOL: i32 = 0x10000;

    /// Reads it in any of its three ages.
    ///
    /// # Errors
    /// When it is shorter than a server's id.
    pub fn read_any(data: &[u8]) -> Result<LearnerInfo, DecodeError> {
        let mut input = Reader::new(data, Limits::default());
        let server = input.read()?;
        let (mut protocol, mut config_version) = (0, 0);
        if !input.rest().is_empty() {
            protocol = input.read()?;
        }
        if !input.rest().is_empty() {
            config_version = input.read()?;
        }
        Ok(LearnerInfo { server, protocol, config_version })
    }
}

/// Cuts a run of received bytes into packets, in place.
#[derive(Clone, Debug)]
pub struct Packets<'a> {
    rest: Reader<'a>,
    length: usize,
}

impl<'a> Packets<'a> {
    /// Packets at the front of `bytes`, with no field longer than the limits allow.
    #[must_use]
    pub fn new(bytes: &'a [u8], limits: Limits) -> Packets<'a> {
        Packets { rest: Reader::new(bytes, limits), length: bytes.len() }
    }

    /// How many bytes the packets returned so far took.
    #[must_use]
    pub fn consumed(&self) -> usize {
        self.length - self.rest.rest().len()
    }

    /// The next whole packet; none when more bytes must arrive first.
    ///
    /// # Errors
    /// When the bytes are no packet.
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
