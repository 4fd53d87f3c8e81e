//! Answers the requests that need no transaction, once they are at the front of their queue.

use tree::ConnId;
use wire::path;

use super::{Context, ServerCore};
use crate::client::{
    ClientRequest, Connection, PendingRequest, ReadContext, SlowRequest, Totals, read,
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
    /// `sync`.
    pub(super) fn drain_requests(&mut self, cx: &mut Context<'_>, conn: ConnId) {
        let Some((connection, totals)) = self.connections.get_mut(conn) else { return };
        let zxid = cx.replica.tree.last_zxid();

        while let Some(front) = connection.requests.front() {
            match front {
                PendingRequest::Read(..) => {
                    answer_reads(cx, &self.settings, connection, totals);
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
                | PendingRequest::Sync(..) => return,
            }
            connection.requests.pop(totals);
        }
    }
}

/// Answers a run of the reads at the front of the queue, and removes them.
fn answer_reads(
    cx: &mut Context<'_>,
    settings: &Settings,
    connection: &mut Connection,
    totals: &mut Totals,
) {
    connection.requests.prefetch_reads(&cx.replica.tree);
    let mut answers = [Answer::default(); RUN_READS_MAX];
    let count = append_replies(cx, settings, connection, &mut answers);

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
}

/// Appends the replies to a run of reads, and returns their number.
fn append_replies(
    cx: &mut Context<'_>,
    settings: &Settings,
    connection: &Connection,
    answers: &mut [Answer],
) -> usize {
    let Connection { state, session, identities, requests, .. } = connection;
    let context = ReadContext::new(settings, state, *session, identities);

    let mut count = 0;
    cx.sink.append(state.id, &mut |out| {
        let end = out.len() + RUN_BYTES_MAX;
        for ((meta, body), answer) in requests.leading_reads().zip(answers.iter_mut()) {
            let before = out.len();
            answer.bytes_read = read(cx.replica, &context, meta.xid, meta.op, body, out);
            answer.reply_bytes = out.len() - before;

            count += 1;
            if out.len() >= end {
                break;
            }
        }

        // As in `Connection::append_reply`, this needs the outbox's lock.
        state.gate.leave_many(count);
    });
    count
}
