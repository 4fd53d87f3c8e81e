//! Checks from a system call trace that a server acknowledges nothing before it is durable.
//!
//! `kill -9` cannot show this, because data that was written but not fsynced survives it. So each
//! outgoing frame is compared with the last zxid that was fsynced when the send call began.

use std::collections::{BTreeMap, HashMap};

use anyhow::{Context, Result};
use base::{SessionId, Zxid};
use wire::{Limits, OpCode, PacketKind, Packets};

use crate::faults::strace::{Call, Event};

/// The strace filter for the system calls that the checker needs.
pub const CALLS: &str = "trace=fsync,fdatasync,write,pwrite64,writev,sendto,sendmsg";

/// Length of a log file's header, in bytes.
const LOG_HEADER_LEN: usize = 16;
/// Length of the checksum and length fields before each entry's payload.
const FRAME_LEN: usize = 12;
/// The byte that terminates a log entry.
const END_OF_RECORD: u8 = 0x42;
/// Offsets of the zxid and the type in a transaction header.
const ZXID_AT: usize = 12;
const TYPE_AT: usize = 28;
/// Bytes of a frame that are inspected: the length prefix and the start of the payload.
const HEAD_LEN: usize = 4 + 16;
/// A larger length prefix means that the bytes are the text reply to a four-letter word.
const FRAME_LEN_MAX: usize = 0x0100_0000;

/// The party that relies on the traced server's durability.
#[derive(Clone, Copy, Debug, Default)]
pub enum AckRecipient {
    /// The clients of a standalone server.
    #[default]
    Clients,
    /// The leader of a follower. The follower's clients rely on a quorum, which need not include
    /// it.
    Leader,
}

/// The result of checking a trace.
#[derive(Clone, Debug, Default)]
pub struct TraceReport {
    /// Number of replies, events and handshake responses sent, or of proposal ACKs.
    pub frames: usize,
    /// Number of log fsyncs.
    pub syncs: usize,
    /// Number of log entries written.
    pub entries: usize,
    /// Descriptions of the frames that were sent before their transaction was durable.
    pub early: Vec<String>,
}

/// Checks the trace of a server that started with an empty data directory.
///
/// # Errors
/// Returns an error if the trace is malformed.
pub fn check(events: Vec<Event>, recipient: AckRecipient) -> Result<TraceReport> {
    let mut checker = TraceChecker { recipient, ..TraceChecker::default() };
    for event in events {
        match event {
            Event::Started(thread, call) => checker.on_call_start(thread, call),
            Event::Ended(thread, result) => checker.on_call_end(thread, result)?,
        }
    }
    checker.findings.entries = checker.logs.values().map(|log| log.entries.len()).sum();
    Ok(checker.findings)
}

/// A system call that has started and not yet returned.
#[derive(Debug)]
struct PendingCall {
    call: Call,
    /// The last durable zxid when the call started.
    durable: Zxid,
    /// Number of entries in the call's log file when the call started.
    entries: usize,
}

#[derive(Debug, Default)]
struct TraceChecker {
    recipient: AckRecipient,
    /// Log files, keyed by the zxid in their names.
    logs: BTreeMap<i64, Log>,
    connections: HashMap<String, Connection>,
    sessions: HashMap<SessionId, Zxid>,
    pending_calls: HashMap<u32, PendingCall>,
    findings: TraceReport,
}

impl TraceChecker {
    fn on_call_start(&mut self, thread: u32, call: Call) {
        let entries = self.log(&call).map_or(0, |log| log.entries.len());
        let durable = self.durable();
        self.pending_calls.insert(thread, PendingCall { call, durable, entries });
    }

    fn on_call_end(&mut self, thread: u32, result: i64) -> Result<()> {
        let Some(PendingCall { call, durable, entries }) = self.pending_calls.remove(&thread)
        else {
            return Ok(());
        };
        let Ok(result) = usize::try_from(result) else { return Ok(()) };
        if call.target.starts_with("socket:") {
            self.on_send(&call.target, &call.bytes[..result], durable)
        } else if let Some(log) = self.log(&call) {
            if call.name.ends_with("sync") {
                log.synced = log.synced.max(entries);
                self.findings.syncs += 1;
                return Ok(());
            }
            let offset = call.args.rsplit_once(", ").context("pwrite without an offset")?.1;
            let offset = offset.split(')').next().unwrap_or_default().trim().parse()?;
            let opened = log.write(offset, &call.bytes[..result]);
            self.sessions.extend(opened);
            Ok(())
        } else {
            Ok(())
        }
    }

    /// Returns the log file that `call` operates on, if any.
    fn log(&mut self, call: &Call) -> Option<&mut Log> {
        let name = call.target.rsplit_once("/log.")?.1;
        let first = i64::from_str_radix(name, 16).ok()?;
        Some(self.logs.entry(first).or_default())
    }

    /// Returns the highest zxid up to which every entry has been fsynced.
    fn durable(&self) -> Zxid {
        let mut durable = Zxid::ZERO;
        for log in self.logs.values() {
            if let Some(&last) = log.entries[..log.synced].last() {
                durable = last;
            }
            if log.synced < log.entries.len() {
                break;
            }
        }
        durable
    }

    fn on_send(&mut self, socket: &str, bytes: &[u8], durable: Zxid) -> Result<()> {
        let connection = self.connections.entry(socket.to_owned()).or_default();
        connection.unread.extend_from_slice(bytes);
        let next = match self.recipient {
            AckRecipient::Clients => Connection::next_header,
            AckRecipient::Leader => Connection::next_ack,
        };
        while let Some(head) = next(connection)? {
            self.findings.frames += 1;
            let (what, zxid) = match head {
                FrameHeader::Session(id) => (format!("{id:?}"), self.sessions.get(&id).copied()),
                FrameHeader::Reply { xid, zxid } => (format!("reply {xid}"), Some(zxid)),
                FrameHeader::Ack(zxid) => ("an ACK".to_owned(), Some(zxid)),
            };
            if zxid.is_none_or(|zxid| zxid > durable) {
                let early =
                    format!("{socket}: sent {what} for {zxid:?}, durable up to {durable:?}");
                self.findings.early.push(early);
            }
        }
        Ok(())
    }
}

/// A log file, reconstructed from the traced writes.
#[derive(Debug, Default)]
struct Log {
    bytes: Vec<u8>,
    /// Offset of the next entry.
    end: usize,
    /// The zxids of the entries.
    entries: Vec<Zxid>,
    /// Number of entries that existed at the start of the last successful fsync.
    synced: usize,
}

impl Log {
    /// Applies a write. Returns the sessions that the new entries create.
    fn write(&mut self, offset: usize, bytes: &[u8]) -> Vec<(SessionId, Zxid)> {
        let end = offset + bytes.len();
        self.bytes.resize(self.bytes.len().max(end), 0);
        self.bytes[offset..end].copy_from_slice(bytes);
        self.end = self.end.max(LOG_HEADER_LEN);
        let mut opened = Vec::new();
        while let Some((payload, zxid)) = self.next_entry() {
            if read_i32(payload, TYPE_AT) == OpCode::CreateSession.code() {
                opened.push((SessionId(read_i64(payload, 0)), zxid));
            }
            self.end += FRAME_LEN + payload.len() + 1;
            self.entries.push(zxid);
        }
        opened
    }

    fn next_entry(&self) -> Option<(&[u8], Zxid)> {
        let rest = self.bytes.get(self.end..)?;
        let length = usize::try_from(read_i32(rest.get(..FRAME_LEN)?, 8)).ok()?;
        let (payload, trailer) = rest[FRAME_LEN..].split_at_checked(length)?;
        let whole = length > TYPE_AT && trailer.first() == Some(&END_OF_RECORD);
        whole.then(|| (payload, Zxid(read_i64(payload, ZXID_AT))))
    }
}

/// The outgoing byte stream to a client or peer.
#[derive(Debug, Default)]
struct Connection {
    unread: Vec<u8>,
    /// Bytes left to skip in a frame whose header has been read.
    pending: usize,
    is_open: bool,
    is_text: bool,
}

/// The decoded start of an outgoing frame.
enum FrameHeader {
    /// A handshake response.
    Session(SessionId),
    Reply {
        xid: i32,
        zxid: Zxid,
    },
    Ack(Zxid),
}

impl Connection {
    /// Returns the next proposal ACK. Only the link to the leader, which starts with FOLLOWERINFO,
    /// carries them.
    fn next_ack(&mut self) -> Result<Option<FrameHeader>> {
        self.is_open |= self.unread.starts_with(&(PacketKind::FollowerInfo as i32).to_be_bytes());
        let (mut packets, mut ack) = (Packets::new(&self.unread, Limits::default()), None);
        while self.is_open
            && ack.is_none()
            && let Some(packet) = packets.next_packet()?
        {
            let is_of_proposal = packet.kind == PacketKind::Ack as i32 && packet.zxid.counter() > 0;
            ack = is_of_proposal.then_some(FrameHeader::Ack(packet.zxid));
        }
        self.unread.drain(..packets.consumed());
        Ok(ack)
    }

    fn next_header(&mut self) -> Result<Option<FrameHeader>> {
        let passed = self.pending.min(self.unread.len());
        self.unread.drain(..passed);
        self.pending -= passed;
        if self.is_text || self.unread.len() < HEAD_LEN {
            return Ok(None);
        }
        let length = usize::try_from(read_i32(&self.unread, 0)).context("a negative length")?;
        if length > FRAME_LEN_MAX {
            self.is_text = true;
            return Ok(None);
        }
        self.pending = 4 + length;
        let head = if self.is_open {
            FrameHeader::Reply {
                xid: read_i32(&self.unread, 4),
                zxid: Zxid(read_i64(&self.unread, 8)),
            }
        } else {
            FrameHeader::Session(SessionId(read_i64(&self.unread, 12)))
        };
        self.is_open = true;
        Ok(Some(head))
    }
}

fn read_i32(bytes: &[u8], at: usize) -> i32 {
    i32::from_be_bytes(array(bytes, at))
}

fn read_i64(bytes: &[u8], at: usize) -> i64 {
    i64::from_be_bytes(array(bytes, at))
}

/// # Panics
/// Panics if `bytes` is too short. Callers check the length first.
fn array<const N: usize>(bytes: &[u8], at: usize) -> [u8; N] {
    bytes[at..at + N].try_into().expect("a slice as long as the array")
}
