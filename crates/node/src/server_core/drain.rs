//! Answers the requests that need no transaction, once they are at the front of their queue.
//!
//! A reply can be longer than its reservation, if another client has changed the znode meanwhile.
//! So reads are *deferred* while their connection's outbox is at its share.
//!
//! # Invariant
//! A queue with a write has no deferred read, so a read never sees its session's later write.

use tree::ConnId;
use wire::path;

use super::{Context, ServerCore};
use crate::client::{
    ClientRequest, Connection, PendingRequest, ReadContext, ReplyTail, SlowRequest, Totals, read,
};
use crate::settings::Settings;

/// The most reads that share one hold of the outbox's lock.
const RUN_READS_MAX: usize = 16;

/// A run of reads ends at this many bytes, because the limits on output apply between two runs.
const RUN_BYTES_MAX: usize = 4 << 10;

/// What the statistics need to know of an answered read.
#[derive(Clone, Copy, Default)]
struct Answer {
    /// As returned by [`read`].
    bytes_read: Option<usize>,
    reply_bytes: usize,
}

impl ServerCore {
    /// Queues a read, and answers it unless an earlier request is pending.
    pub(super) fn start_read(&mut self, cx: &mut Context<'_>, request: ClientRequest) {
        let Some((connection, totals)) = self.connections.get_mut(request.conn) else { return };
        connection.requests.push(PendingRequest::Read(request.meta, request.body), totals);

        if connection.requests.has_ready() {
            self.drain_requests(cx, request.conn);
        }
    }

    /// Answers the requests at the front of the connection's queue, up to the next pending write or
    /// `sync`, or until the outbox is at its share.
    pub(super) fn drain_requests(&mut self, cx: &mut Context<'_>, conn: ConnId) {
        self.drain(cx, conn, false);
    }

    /// Answers the deferred reads, however full the outbox is.
    #[cold]
    pub(super) fn answer_deferred_reads(&mut self, cx: &mut Context<'_>, conn: ConnId) {
        self.drain(cx, conn, true);
    }

    pub(super) fn handle_outbox_drained(&mut self, cx: &mut Context<'_>, conn: ConnId) {
        if let Some(connection) = self.connections.get(conn) {
            connection.state.end_resuming();
            self.drain_requests(cx, conn);
        }
    }

    fn drain(&mut self, cx: &mut Context<'_>, conn: ConnId, mut is_forced: bool) {
        let Some((connection, totals)) = self.connections.get_mut(conn) else { return };
        let zxid = cx.replica.tree.last_zxid();

        while let Some(front) = connection.requests.front() {
            match front {
                PendingRequest::Read(..) => {
                    let has_room = answer_reads(cx, &self.settings, connection, totals, is_forced);
                    if !has_room && !connection.requests.has_write() {
                        return defer_reads(cx, connection, totals);
                    }
                    is_forced |= !has_room;
                    continue;
                }
                PendingRequest::Rejected(meta, code) => {
                    connection.reply_with_header(cx.sink, *meta, zxid, code.code());
                }
                PendingRequest::Answered(meta, body) => {
                    connection.reply_with_body(cx.sink, *meta, zxid, body);
                }
                PendingRequest::CloseLocalSession(meta) => {
                    connection.reply_with_header(cx.sink, *meta, zxid, 0);
                    connection.requests.pop(totals);
                    return self.close_connection(cx, conn);
                }
                PendingRequest::Write(..)
                | PendingRequest::Forwarded(..)
                | PendingRequest::Held(..)
                | PendingRequest::Sync(..) => break,
            }
            connection.requests.pop(totals);
        }

        connection.state.set_deferred_reads(false);
    }
}

/// Leaves the requests in their queue until the connection's task reports room in the outbox.
#[cold]
fn defer_reads(cx: &mut Context<'_>, connection: &mut Connection, totals: &mut Totals) {
    connection.requests.defer(totals);
    connection.state.set_deferred_reads(true);

    // A flush wakes the task, which may otherwise wait only for input.
    cx.sink.flush(connection.state.id);
}

/// Answers a run of the reads at the front of the queue, and removes them. Returns false if the
/// outbox has no room.
fn answer_reads(
    cx: &mut Context<'_>,
    settings: &Settings,
    connection: &mut Connection,
    totals: &mut Totals,
    is_forced: bool,
) -> bool {
    connection.requests.prefetch_reads(&cx.replica.tree);
    let mut answers = [Answer::default(); RUN_READS_MAX];
    let Some(count) = append_replies(cx, settings, connection, is_forced, &mut answers) else {
        return false;
    };

    // A closed outbox takes no reply, and the read must still leave the queue.
    for answer in &answers[..count.max(1)] {
        let Some(PendingRequest::Read(meta, body)) = connection.requests.pop(totals) else {
            unreachable!("only the leading reads are answered");
        };

        connection.output.record_reply(answer.reply_bytes);
        if let Some(bytes) = answer.bytes_read {
            cx.sink.on_read(&body, bytes);
        }
        connection.complete(cx.sink, meta, cx.replica.tree.last_zxid(), 0);

        if let Some(slow) = SlowRequest::check(&meta, answer.reply_bytes, settings, cx.now) {
            let path = path::first_of(meta.op, &body);
            cx.sink.on_slow_request(connection.state.id, &SlowRequest { path, ..slow });
        }
    }
    true
}

/// Appends the replies to a run of reads, and returns their number; `None` if there is no room.
fn append_replies(
    cx: &mut Context<'_>,
    settings: &Settings,
    connection: &Connection,
    is_forced: bool,
    answers: &mut [Answer],
) -> Option<usize> {
    let Connection { state, session, identities, requests, .. } = connection;
    let context = ReadContext::new(settings, state, *session, identities);

    let mut count = 0;
    let has_room = cx.sink.append_reads(state.id, is_forced, &mut |out| {
        let end = out.len() + RUN_BYTES_MAX;
        let mut tail = None;
        for ((meta, body), answer) in requests.leading_reads().zip(answers.iter_mut()) {
            let before = out.len();
            answer.bytes_read =
                read(cx.replica, &context, (meta.xid, meta.op, body), out, &mut tail);
            answer.reply_bytes =
                out.len() - before + tail.as_ref().map_or(0, ReplyTail::wire_bytes);

            count += 1;
            if out.len() >= end || tail.is_some() {
                break;
            }
        }

        // As in `Connection::append_reply`, this needs the outbox's lock.
        state.gate.leave_many(count);
        tail
    });
    has_room.then_some(count)
}
