//! Pairs the requests of a connection with their replies, while a trace runs.
//!
//! The core answers each request exactly once and in order, unless the connection closes. So a
//! reply belongs to the oldest request here, or to one from before the trace.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use base::SessionId;
use bytes::Bytes;
use wire::{
    ErrorCode, EventType, Id, Limits, MultiResult, OpCode, Reader, ReplyHeader, Text, WatcherEvent,
    read_results,
};

use super::traffic::sent_frames;

/// What a trace needs to know of a connection.
#[derive(Debug, Default)]
pub(crate) struct Tap {
    /// Its identities as of its latest request, with their hashes.
    pub(crate) identities: Arc<[Id<'static>]>,
    /// The session that its handshake has asked to resume.
    pub(crate) resumed: SessionId,
    /// Why the server closes it. Set only while a trace runs.
    pub(crate) close_cause: Option<Box<CloseCause>>,
    /// Its requests in the core, oldest first.
    pub(crate) pending: VecDeque<PendingRequest>,
}

/// Why the server closes a connection.
#[derive(Debug)]
pub(crate) struct CloseCause {
    /// `None` if nothing has gone wrong.
    pub(crate) error: Option<ErrorCode>,
    pub(crate) text: String,
}

/// A request that waits for its reply.
#[derive(Debug)]
pub(crate) struct PendingRequest {
    pub(crate) xid: i32,
    pub(crate) op: OpCode,
    pub(crate) body: Bytes,
    pub(crate) received: Instant,
    /// A later authentication does not apply to it.
    pub(crate) identities: Arc<[Id<'static>]>,
}

/// What a trace shows of a reply.
#[derive(Debug, Default)]
pub(crate) struct Reply {
    /// The code in the header, or that of a multi's failed operation.
    pub(crate) error: i32,
    /// The index of that operation.
    pub(crate) failed_part: Option<usize>,
    /// The path that a single create has got.
    pub(crate) created: Option<String>,
    /// The size on the wire; 0 if the connection has closed first.
    pub(crate) bytes: usize,
    pub(crate) latency: Duration,
}

impl Reply {
    /// Reads the last frame of `output`, which answers `op`.
    pub(crate) fn of_last_frame(op: OpCode, output: &[u8], received: Instant) -> Option<Reply> {
        let (payload, len) = sent_frames(output).last()?;
        let mut input = own_output(payload);
        let header = input.read().ok()?;
        Some(Reply::read(op, header, input, len, received))
    }

    fn read(
        op: OpCode,
        header: ReplyHeader,
        mut body: Reader<'_>,
        len: u32,
        received: Instant,
    ) -> Reply {
        use OpCode::{Create, Create2, CreateContainer, CreateTtl};

        let bytes = size_of::<u32>() + len as usize;
        let mut reply =
            Reply { error: header.err, bytes, latency: received.elapsed(), ..Reply::default() };
        if header.err != 0 {
            return reply;
        }

        if matches!(op, Create | Create2 | CreateContainer | CreateTtl) {
            reply.created = body.read::<Text<'_>>().ok().map(String::from);
        } else if op.is_multi() && body.rest().starts_with(&OpCode::Error.code().to_be_bytes()) {
            // A failed multi has only errors, and those before the cause are 0.
            let results = read_results(&mut body).unwrap_or_default();
            let cause = results.iter().enumerate().find_map(|(index, result)| match result {
                MultiResult::Error(code) if *code != 0 => Some((index, *code)),
                _ => None,
            });
            reply.failed_part = cause.map(|(index, _)| index);
            reply.error = cause.map_or(0, |(_, code)| code);
        }
        reply
    }
}

/// A frame of output, as far as a trace shows it.
pub(crate) enum Output {
    Reply(PendingRequest, Reply),
    Event(EventType, String),
}

impl Tap {
    /// Reads the frames that the core has just appended, and removes the requests that they answer.
    pub(crate) fn read(&mut self, output: &[u8]) -> impl Iterator<Item = Output> {
        sent_frames(output).filter_map(|(payload, len)| {
            let mut input = own_output(payload);
            let header: ReplyHeader = input.read().ok()?;
            if header.xid == ReplyHeader::NOTIFICATION_XID {
                let WatcherEvent { event_type, path, .. } = input.read().ok()?;
                return Some(Output::Event(EventType::from_code(event_type)?, path.into()));
            }

            let request = self.pending.pop_front_if(|it| it.xid == header.xid)?;
            let reply = Reply::read(request.op, header, input, len, request.received);
            Some(Output::Reply(request, reply))
        })
    }
}

/// A reader of the server's own output, which needs no limits.
fn own_output(payload: &[u8]) -> Reader<'_> {
    Reader::new(payload, Limits::new(u32::MAX, 0))
}
