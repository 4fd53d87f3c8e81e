//! What members of an ensemble have said to each other, written down as it came, and told in words.
//!
//! A capture is text with a line for each piece that came on a connection: the time in milliseconds, the port, the connection's
//! number, who said it to whom, and the bytes.
//!
//! ```text
//! 12 quorum 3 2>1 0000000b0000000000000000
//! ```
//!
//! Whoever speaks first on a connection has called.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use base::Zxid;
use node::Said;
use node::zab::Packet;
use storage::receive_state;
use wire::{
    DecodeError, ElectionGreeting, ElectionNotification, Limits, LogEntry, OpCode, Packets, Txn,
};

/// Which port of the other server a connection is to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Plane {
    /// Where a leader is followed.
    Quorum,
    /// Where servers tell each other how they vote.
    Election,
}

/// Bytes that came together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Piece {
    /// When, in milliseconds since the capture began.
    pub at_ms: u64,
    /// On which port.
    pub plane: Plane,
    /// The connection's number.
    pub connection: u64,
    /// Who said it, by `myid`.
    pub from: i64,
    /// To whom.
    pub to: i64,
    /// What.
    pub bytes: Vec<u8>,
}

/// A line that is none of a capture.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a line is MS quorum|election CONNECTION FROM>TO BYTES, the last in hexadecimal digits")]
pub struct NoPiece;

impl fmt::Display for Piece {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plane = match self.plane {
            Plane::Quorum => "quorum",
            Plane::Election => "election",
        };
        let Piece { at_ms, connection, from, to, .. } = self;
        write!(f, "{at_ms} {plane} {connection} {from}>{to} ")?;
        self.bytes.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl FromStr for Piece {
    type Err = NoPiece;

    fn from_str(line: &str) -> Result<Piece, NoPiece> {
        let words: Vec<&str> = line.split_whitespace().collect();
        let [at_ms, plane, connection, way, digits] = words[..] else { return Err(NoPiece) };
        let plane = match plane {
            "quorum" => Plane::Quorum,
            "election" => Plane::Election,
            _ => return Err(NoPiece),
        };
        let (from, to) = way.split_once('>').ok_or(NoPiece)?;
        let byte = |pair: &[u8]| {
            let text = str::from_utf8(pair).ok().filter(|text| text.len() == 2)?;
            u8::from_str_radix(text, 16).ok()
        };
        let bytes: Option<Vec<u8>> = digits.as_bytes().chunks(2).map(byte).collect();
        Ok(Piece {
            at_ms: at_ms.parse().map_err(|_| NoPiece)?,
            plane,
            connection: connection.parse().map_err(|_| NoPiece)?,
            from: from.parse().map_err(|_| NoPiece)?,
            to: to.parse().map_err(|_| NoPiece)?,
            bytes: bytes.ok_or(NoPiece)?,
        })
    }
}

/// Something that was said.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Spoken {
    /// The first words of whoever calls on an election port.
    Greeting(ElectionGreeting),
    /// How a server votes.
    Vote(ElectionNotification),
    /// By a learner to its leader.
    OfLearner(Said),
    /// By a leader to a learner.
    OfLeader(Said),
    /// The whole state, of so many nodes.
    State(usize),
    /// What cannot be understood; nothing behind it on the connection is.
    Nonsense(String),
}

/// Something that was said, with the bytes that said it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// When its last byte came, in milliseconds since the capture began.
    pub at_ms: u64,
    /// On which port.
    pub plane: Plane,
    /// The connection's number.
    pub connection: u64,
    /// Who said it, by `myid`.
    pub from: i64,
    /// To whom.
    pub to: i64,
    /// What.
    pub spoken: Spoken,
    /// As it was written.
    pub bytes: Vec<u8>,
}

/// What one side said on a connection.
struct Stream<'p> {
    /// Its pieces, with their places in the capture.
    pieces: Vec<(usize, &'p Piece)>,
    has_called: bool,
}

/// What was said, in the order in which it was complete. What is cut off at the end of the capture is left out.
#[must_use]
pub fn messages(pieces: &[Piece]) -> Vec<Message> {
    let mut streams: BTreeMap<(u64, i64), Stream<'_>> = BTreeMap::new();
    let mut callers = BTreeMap::new();
    for (place, piece) in pieces.iter().enumerate() {
        let caller = *callers.entry(piece.connection).or_insert(piece.from);
        let stream = streams.entry((piece.connection, piece.from));
        let has_called = caller == piece.from;
        let stream = stream.or_insert_with(|| Stream { pieces: Vec::new(), has_called });
        stream.pieces.push((place, piece));
    }
    let mut all: Vec<(usize, Message)> = streams.values().flat_map(Stream::messages).collect();
    all.sort_by_key(|(place, _)| *place);
    all.into_iter().map(|(_, message)| message).collect()
}

impl Stream<'_> {
    /// Each with the place of the piece that made it whole.
    fn messages(&self) -> Vec<(usize, Message)> {
        let bytes: Vec<u8> =
            self.pieces.iter().flat_map(|(_, piece)| &piece.bytes).copied().collect();
        let mut ends = Vec::new();
        for (_, piece) in &self.pieces {
            ends.push(ends.last().copied().unwrap_or(0) + piece.bytes.len());
        }
        let mut messages = Vec::new();
        let (mut start, mut is_state_next) = (0, None);
        while let Some((spoken, length)) = self.next(&bytes[start..], start == 0, is_state_next) {
            let last = ends.partition_point(|end| *end < start + length);
            let Some((place, piece)) = self.pieces.get(last) else { break };
            is_state_next = match &spoken {
                Spoken::OfLeader(Said::Zab(Packet::Snap(zxid))) => Some(*zxid),
                _ => None,
            };
            let is_over = matches!(spoken, Spoken::Nonsense(_));
            let Piece { at_ms, plane, connection, from, to, .. } = **piece;
            let bytes = bytes[start..start + length].to_vec();
            messages.push((*place, Message { at_ms, plane, connection, from, to, spoken, bytes }));
            start += length;
            if is_over {
                break;
            }
        }
        messages
    }

    /// The next thing that is said, and how many bytes that takes; none if it is not whole.
    fn next(&self, bytes: &[u8], is_first: bool, state: Option<Zxid>) -> Option<(Spoken, usize)> {
        let plane = self.pieces.first()?.1.plane;
        let read = match (plane, state) {
            (_, Some(zxid)) => read_state(bytes, zxid),
            (Plane::Election, None) if is_first && self.has_called => ElectionGreeting::read(bytes)
                .map(|read| read.map(|(greeting, length)| (Spoken::Greeting(greeting), length))),
            (Plane::Election, None) => read_vote(bytes),
            (Plane::Quorum, None) => self.read_packet(bytes),
        };
        read.unwrap_or_else(|error| Some((Spoken::Nonsense(error.to_string()), bytes.len())))
    }

    fn read_packet(&self, bytes: &[u8]) -> Result<Option<(Spoken, usize)>, DecodeError> {
        let mut packets = Packets::new(bytes, Limits::default());
        let Some(packet) = packets.next_packet()? else { return Ok(None) };
        let spoken = match self.has_called {
            true => Spoken::OfLearner(Said::of_learner(&packet)?),
            false => Spoken::OfLeader(Said::of_leader(&packet)?),
        };
        Ok(Some((spoken, packets.consumed())))
    }
}

fn read_vote(bytes: &[u8]) -> Result<Option<(Spoken, usize)>, DecodeError> {
    let Some((length, rest)) = bytes.split_first_chunk() else { return Ok(None) };
    let length = i32::from_be_bytes(*length);
    let bytes = usize::try_from(length).map_err(|_| DecodeError::UnreasonableLength(length))?;
    let Some(payload) = rest.get(..bytes) else { return Ok(None) };
    Ok(Some((Spoken::Vote(ElectionNotification::read(payload)?), 4 + bytes)))
}

/// A state that is not whole is none: the capture ended meanwhile.
fn read_state(bytes: &[u8], zxid: Zxid) -> Result<Option<(Spoken, usize)>, DecodeError> {
    let received = receive_state(bytes, zxid, tree::Options::default());
    Ok(received
        .ok()
        .map(|(tree, rest)| (Spoken::State(tree.node_count()), bytes.len() - rest.len())))
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Message { at_ms, connection, from, to, .. } = self;
        write!(f, "{at_ms:>7} ms  #{connection:<3} {from} to {to}  {}", self.spoken)
    }
}

impl fmt::Display for Spoken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Spoken::Greeting(greeting) => {
                write!(f, "I am {}, at {}", greeting.server.0, greeting.addresses.join(", "))
            }
            Spoken::Vote(vote) => {
                let ElectionNotification { state, leader, peer_epoch, zxid, round, .. } = vote;
                let state = match state {
                    0 => "LOOKING",
                    1 => "FOLLOWING",
                    2 => "LEADING",
                    _ => "OBSERVING",
                };
                write!(
                    f,
                    "{state}, for {} of epoch {peer_epoch} at {zxid}, round {round}",
                    leader.0
                )
            }
            Spoken::OfLearner(said) | Spoken::OfLeader(said) => tell(said, f),
            Spoken::State(nodes) => write!(f, "the whole state, {nodes} nodes"),
            Spoken::Nonsense(why) => write!(f, "what cannot be understood: {why}"),
        }
    }
}

fn tell(said: &Said, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    match said {
        Said::Zab(packet) => tell_packet(packet, f),
        Said::Pong(_, touched) => write!(f, "PING, {} sessions were heard of", touched.len()),
        Said::Request(errand) => {
            write!(f, "REQUEST {} of {}, xid {}", name(errand.op), errand.session, errand.cxid)
        }
        Said::Revalidate(touch) => write!(f, "REVALIDATE {}?", touch.session),
        Said::Revalidated(session, is_valid) => write!(f, "REVALIDATE {session}: {is_valid}"),
        Said::Synced => write!(f, "SYNC"),
        Said::DigestReport(report) => match report.status {
            node::DigestStatus::Unknown => write!(f, "DIGESTREPORT, not compared"),
            node::DigestStatus::Matches(zxid) => write!(f, "DIGESTREPORT, equal at {zxid}"),
            node::DigestStatus::Differs(zxid) => write!(f, "DIGESTREPORT, differs since {zxid}"),
        },
        Said::DigestQuery => write!(f, "DIGESTQUERY"),
        Said::Resync => write!(f, "RESYNC"),
        Said::SyncHeartbeat => write!(f, "PING"),
    }
}

fn tell_packet(packet: &Packet<node::Entry>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    match packet {
        Packet::Info { accepted } => write!(f, "FOLLOWERINFO, epoch {accepted} is accepted"),
        Packet::NewEpoch(epoch) => write!(f, "LEADERINFO, epoch {epoch} begins"),
        Packet::Promise { current: Some(current), last } => {
            write!(f, "ACKEPOCH, of epoch {current} up to {last}")
        }
        Packet::Promise { current: None, last } => {
            write!(f, "ACKEPOCH, given before, up to {last}")
        }
        Packet::Diff(zxid) => write!(f, "DIFF up to {zxid}"),
        Packet::Trunc(zxid) => write!(f, "TRUNC to {zxid}"),
        Packet::Snap(zxid) => write!(f, "SNAP of {zxid}"),
        Packet::NewLeader(epoch) => write!(f, "NEWLEADER of epoch {epoch}"),
        Packet::Rejected(end) => write!(f, "REJECTED, ahead of {end}"),
        Packet::UpToDate => write!(f, "UPTODATE"),
        Packet::Proposal(zxid, entry) => write!(f, "PROPOSAL {zxid} {}", Told(entry)),
        Packet::Inform(zxid, entry) => write!(f, "INFORM {zxid} {}", Told(entry)),
        Packet::Ack(zxid) => write!(f, "ACK {zxid}"),
        Packet::Commit(zxid) => write!(f, "COMMIT {zxid}"),
        Packet::Ping(_) | Packet::Pong(_) => write!(f, "PING"),
    }
}

/// A transaction, by what it does.
struct Told<'e>(&'e [u8]);

impl fmt::Display for Told<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Ok(LogEntry { header, txn, .. }) = LogEntry::decode(self.0, Limits::default()) else {
            return write!(f, "(cannot be read)");
        };
        write!(f, "{} of {}", name(header.op), header.session)?;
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
