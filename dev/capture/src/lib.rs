//! Parses and prints captures of the traffic between ensemble members.
//!
//! A capture is text with one line per chunk received on a connection: the time in milliseconds,
//! the port, the connection number, sender and receiver, and the bytes in hexadecimal.
//!
//! ```text
//! 12 quorum 3 2>1 0000000b0000000000000000
//! ```
//!
//! The side that sends first on a connection is taken to be its initiator.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use base::Zxid;
use node::PeerMessage;
use node::zab::Packet;
use storage::receive_snapshot;
use wire::{
    DecodeError, ElectionGreeting, ElectionNotification, Limits, LogEntry, OpCode, Packets, Txn,
};

/// The port that a connection was made to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Port {
    /// The quorum port, on which learners connect to the leader.
    Quorum,
    /// The election port, on which servers exchange votes.
    Election,
}

/// Bytes received in one read: one line of a capture.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chunk {
    /// Time of receipt, in milliseconds since the capture began.
    pub at_ms: u64,
    /// The port of the connection.
    pub port: Port,
    /// The connection number.
    pub connection: u64,
    /// The sender's `myid`.
    pub from: i64,
    /// The receiver's `myid`.
    pub to: i64,
    /// The raw bytes.
    pub bytes: Vec<u8>,
}

/// The error for a line that is not in the capture format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected MS quorum|election CONNECTION FROM>TO BYTES, with BYTES in hexadecimal")]
pub struct ParseChunkError;

impl fmt::Display for Chunk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let port = match self.port {
            Port::Quorum => "quorum",
            Port::Election => "election",
        };
        let Chunk { at_ms, connection, from, to, .. } = self;
        write!(f, "{at_ms} {port} {connection} {from}>{to} {}", hex::encode(&self.bytes))
    }
}

impl FromStr for Chunk {
    type Err = ParseChunkError;

    fn from_str(line: &str) -> Result<Chunk, ParseChunkError> {
        let words: Vec<&str> = line.split_whitespace().collect();
        let [at_ms, port, connection, direction, digits] = words[..] else {
            return Err(ParseChunkError);
        };

        let port = match port {
            "quorum" => Port::Quorum,
            "election" => Port::Election,
            _ => return Err(ParseChunkError),
        };
        let (from, to) = direction.split_once('>').ok_or(ParseChunkError)?;

        Ok(Chunk {
            at_ms: at_ms.parse().map_err(|_| ParseChunkError)?,
            port,
            connection: connection.parse().map_err(|_| ParseChunkError)?,
            from: from.parse().map_err(|_| ParseChunkError)?,
            to: to.parse().map_err(|_| ParseChunkError)?,
            bytes: hex::decode(digits).map_err(|_| ParseChunkError)?,
        })
    }
}

/// The decoded content of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MessageBody {
    /// The initiator's first message on an election connection.
    Handshake(ElectionGreeting),
    /// An election notification.
    Vote(ElectionNotification),
    /// A packet from a learner to the leader.
    FromLearner(PeerMessage),
    /// A packet from the leader to a learner.
    FromLeader(PeerMessage),
    /// A snapshot, with its number of znodes.
    Snapshot(usize),
    /// Bytes that cannot be decoded, with the reason. The rest of the stream is not decoded.
    Malformed(String),
}

/// A decoded message with its raw bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// Time at which the last byte arrived, in milliseconds since the capture began.
    pub at_ms: u64,
    /// The port of the connection.
    pub port: Port,
    /// The connection number.
    pub connection: u64,
    /// The sender's `myid`.
    pub from: i64,
    /// The receiver's `myid`.
    pub to: i64,
    /// The decoded content.
    pub body: MessageBody,
    /// The raw bytes.
    pub bytes: Vec<u8>,
}

/// One direction of a connection.
struct Stream<'p> {
    /// The chunks, each with its index in the capture.
    chunks: Vec<(usize, &'p Chunk)>,
    is_initiator: bool,
}

/// Decodes the messages of a capture, in order of completion. Messages that are incomplete at the
/// end of the capture are omitted.
#[must_use]
pub fn messages(chunks: &[Chunk]) -> Vec<Message> {
    let mut streams: BTreeMap<(u64, i64), Stream<'_>> = BTreeMap::new();
    let mut initiators = BTreeMap::new();
    for (index, chunk) in chunks.iter().enumerate() {
        let initiator = *initiators.entry(chunk.connection).or_insert(chunk.from);
        let stream = streams.entry((chunk.connection, chunk.from));
        let is_initiator = initiator == chunk.from;
        let stream = stream.or_insert_with(|| Stream { chunks: Vec::new(), is_initiator });
        stream.chunks.push((index, chunk));
    }

    let mut all: Vec<(usize, Message)> = streams.values().flat_map(Stream::messages).collect();
    all.sort_by_key(|(index, _)| *index);
    all.into_iter().map(|(_, message)| message).collect()
}

impl Stream<'_> {
    /// Returns each message with the index of the chunk that completed it.
    fn messages(&self) -> Vec<(usize, Message)> {
        let bytes: Vec<u8> =
            self.chunks.iter().flat_map(|(_, chunk)| &chunk.bytes).copied().collect();
        let mut ends = Vec::new();
        for (_, chunk) in &self.chunks {
            ends.push(ends.last().copied().unwrap_or(0) + chunk.bytes.len());
        }

        let mut messages = Vec::new();
        let mut start = 0;
        let mut pending_snapshot = None;
        while let Some((body, length)) = self.next(&bytes[start..], start == 0, pending_snapshot) {
            let last = ends.partition_point(|end| *end < start + length);
            let Some((index, chunk)) = self.chunks.get(last) else { break };

            pending_snapshot = match &body {
                MessageBody::FromLeader(PeerMessage::Zab(Packet::Snap(zxid))) => Some(*zxid),
                _ => None,
            };
            let is_over = matches!(body, MessageBody::Malformed(_));

            let Chunk { at_ms, port, connection, from, to, .. } = **chunk;
            let bytes = bytes[start..start + length].to_vec();
            messages.push((*index, Message { at_ms, port, connection, from, to, body, bytes }));

            start += length;
            if is_over {
                break;
            }
        }

        messages
    }

    /// Decodes the next message and returns it with its length, or `None` if it is incomplete.
    fn next(
        &self,
        bytes: &[u8],
        is_first: bool,
        state: Option<Zxid>,
    ) -> Option<(MessageBody, usize)> {
        let port = self.chunks.first()?.1.port;
        let read = match (port, state) {
            (_, Some(zxid)) => read_snapshot(bytes, zxid),
            (Port::Election, None) if is_first && self.is_initiator => {
                ElectionGreeting::read(bytes).map(|read| {
                    read.map(|(greeting, length)| (MessageBody::Handshake(greeting), length))
                })
            }
            (Port::Election, None) => read_vote(bytes),
            (Port::Quorum, None) => self.read_packet(bytes),
        };
        read.unwrap_or_else(|error| Some((MessageBody::Malformed(error.to_string()), bytes.len())))
    }

    fn read_packet(&self, bytes: &[u8]) -> Result<Option<(MessageBody, usize)>, DecodeError> {
        let mut packets = Packets::new(bytes, Limits::default());
        let Some(packet) = packets.next_packet()? else { return Ok(None) };
        let body = match self.is_initiator {
            true => MessageBody::FromLearner(PeerMessage::decode_from_learner(&packet)?),
            false => MessageBody::FromLeader(PeerMessage::decode_from_leader(&packet)?),
        };
        Ok(Some((body, packets.consumed())))
    }
}

fn read_vote(bytes: &[u8]) -> Result<Option<(MessageBody, usize)>, DecodeError> {
    let Some((length, rest)) = bytes.split_first_chunk() else { return Ok(None) };
    let length = i32::from_be_bytes(*length);
    let bytes = usize::try_from(length).map_err(|_| DecodeError::UnreasonableLength(length))?;
    let Some(payload) = rest.get(..bytes) else { return Ok(None) };
    Ok(Some((MessageBody::Vote(ElectionNotification::read(payload)?), 4 + bytes)))
}

/// Returns `None` for an incomplete snapshot, which means that the capture ended during the
/// transfer.
fn read_snapshot(bytes: &[u8], zxid: Zxid) -> Result<Option<(MessageBody, usize)>, DecodeError> {
    let received = receive_snapshot(bytes, zxid, tree::Options::default());
    Ok(received
        .ok()
        .map(|(tree, rest)| (MessageBody::Snapshot(tree.node_count()), bytes.len() - rest.len())))
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Message { at_ms, connection, from, to, .. } = self;
        write!(f, "{at_ms:>7} ms  #{connection:<3} {from} to {to}  {}", self.body)
    }
}

impl fmt::Display for MessageBody {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MessageBody::Handshake(greeting) => {
                write!(
                    f,
                    "HANDSHAKE server={} address={}",
                    greeting.server.0,
                    greeting.addresses.join(", ")
                )
            }
            MessageBody::Vote(vote) => {
                let ElectionNotification { state, leader, peer_epoch, zxid, round, .. } = vote;
                let state = match state {
                    0 => "LOOKING",
                    1 => "FOLLOWING",
                    2 => "LEADING",
                    4 => "SUSPECTING",
                    _ => "OBSERVING",
                };
                write!(
                    f,
                    "{state} leader={} epoch={peer_epoch} zxid={zxid} round={round}",
                    leader.0
                )
            }
            MessageBody::FromLearner(peer_message) | MessageBody::FromLeader(peer_message) => {
                fmt_peer_message(peer_message, f)
            }
            MessageBody::Snapshot(nodes) => write!(f, "snapshot znodes={nodes}"),
            MessageBody::Malformed(why) => write!(f, "malformed: {why}"),
        }
    }
}

fn fmt_peer_message(peer_message: &PeerMessage, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    match peer_message {
        PeerMessage::Zab(packet) => fmt_packet(packet, f),
        PeerMessage::Pong(_, touched) => {
            write!(f, "PING sessions={}", touched.len())
        }
        PeerMessage::Request(request) => {
            write!(
                f,
                "REQUEST {} session={} xid={}",
                name(request.op),
                request.session,
                request.cxid
            )
        }
        PeerMessage::Revalidate(touch) => write!(f, "REVALIDATE session={}", touch.session),
        PeerMessage::Revalidated(session, is_valid) => {
            write!(f, "REVALIDATE session={session} valid={is_valid}")
        }
        PeerMessage::LeaseRequest(lease, _) | PeerMessage::LeaseReply(lease, _) => {
            write!(f, "LEASE server={} number={}", lease.server.0, lease.number)
        }
        PeerMessage::Synced => write!(f, "SYNC"),
        PeerMessage::DigestReport(report) => match report.status {
            node::DigestStatus::Unknown => write!(f, "DIGESTREPORT, not compared"),
            node::DigestStatus::Matches(zxid) => write!(f, "DIGESTREPORT, equal at {zxid}"),
            node::DigestStatus::Differs(zxid) => write!(f, "DIGESTREPORT, differs since {zxid}"),
        },
        PeerMessage::DigestQuery => write!(f, "DIGESTQUERY"),
        PeerMessage::HandOver => write!(f, "HANDOVER"),
        PeerMessage::HandOverRefused => write!(f, "HANDOVER refused"),
        PeerMessage::Secret(_) | PeerMessage::SecretOffer(_) => write!(f, "SECRET"),
        PeerMessage::SecretQuery => write!(f, "SECRET asked"),
        PeerMessage::Resync => write!(f, "RESYNC"),
        PeerMessage::SyncHeartbeat => write!(f, "PING"),
    }
}

fn fmt_packet(packet: &Packet<node::Entry>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    match packet {
        Packet::LearnerInfo(info) => write!(f, "FOLLOWERINFO acceptedEpoch={}", info.accepted),
        Packet::LeaderInfo(epoch, _) => write!(f, "LEADERINFO epoch={epoch}"),
        Packet::AckEpoch { current: Some(current), last } => {
            write!(f, "ACKEPOCH currentEpoch={current} lastZxid={last}")
        }
        Packet::AckEpoch { current: None, last } => {
            write!(f, "ACKEPOCH (repeated) lastZxid={last}")
        }
        Packet::Diff(zxid) => write!(f, "DIFF {zxid}"),
        Packet::Trunc(zxid) => write!(f, "TRUNC {zxid}"),
        Packet::Snap(zxid) => write!(f, "SNAP {zxid}"),
        Packet::NewLeader(epoch, _) => write!(f, "NEWLEADER epoch={epoch}"),
        Packet::Rejected(end) => write!(f, "REJECTED, ahead of {end}"),
        Packet::Failover(timeout_ms) => write!(f, "FAILOVER timeout_ms={timeout_ms}"),
        Packet::Identity(report) => {
            write!(f, "IDENTITY {}", report.to_string().trim_end().replace('\n', " "))
        }
        Packet::TakeOver { after_stall } => write!(f, "TAKEOVER after_stall={after_stall}"),
        Packet::UpToDate => write!(f, "UPTODATE"),
        Packet::Proposal(zxid, entry) => write!(f, "PROPOSAL {zxid} {}", TxnSummary(entry)),
        Packet::Inform(zxid, entry) => write!(f, "INFORM {zxid} {}", TxnSummary(entry)),
        Packet::Ack(zxid) => write!(f, "ACK {zxid}"),
        Packet::Commit(zxid) => write!(f, "COMMIT {zxid}"),
        Packet::Logged(zxid) => write!(f, "LOGGED {zxid}"),
        Packet::CommitAndActivate(zxid, leader) => {
            write!(f, "COMMITANDACTIVATE {zxid} leader={}", leader.0)
        }
        Packet::InformAndActivate(zxid, leader, _) => {
            write!(f, "INFORMANDACTIVATE {zxid} leader={}", leader.0)
        }
        Packet::Ping(_) | Packet::Pong(_) => write!(f, "PING"),
    }
}

/// Displays a transaction's operation, session and path.
struct TxnSummary<'e>(&'e [u8]);

impl fmt::Display for TxnSummary<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Ok(LogEntry { header, txn, .. }) = LogEntry::decode(self.0, Limits::default()) else {
            return write!(f, "(malformed)");
        };
        write!(f, "{} session={}", name(header.op), header.session)?;
        match &txn {
            Txn::Create(create) | Txn::Create2(create) => write!(f, " {}", create.path),
            Txn::Delete(delete) | Txn::DeleteContainer(delete) => write!(f, " {}", delete.path),
            Txn::SetData(set) => write!(f, " {}", set.path),
            _ => Ok(()),
        }
    }
}

fn name(op: i32) -> String {
    OpCode::from_code(op).map_or_else(|| format!("op {op}"), |op| format!("{op:?}"))
}
