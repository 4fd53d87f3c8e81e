//! Applies committed transactions, triggers watches and sends replies.

use alloc::vec::Vec;

use base::{Now, Zxid};
use tree::{Change, ConnId, Outcome, Tree, Watches, permits};
use wire::{
    ErrorCode, EventType, Id, LogEntry, OpCode, Perms, ReplyHeader, TxnHeader, WatcherEvent, path,
    write_reply,
};

use super::{Connection, ServerCore};
use crate::gate::ReadGate;
use crate::pending::PendingBatch;
use crate::read::{ReadContext, ReadResult, read};
use crate::replica::{Replica, WatchLock};
use crate::reply::{error_of, write_outcome};
use crate::request_queue::{PendingRequest, RequestMeta};
use crate::sink::{Completion, Sink};

impl ServerCore {
    /// Applies the committed transactions, triggers watches and replies to clients. The caller must
    /// hold the replica's write lock.
    pub fn apply_committed<L: WatchLock>(
        &mut self,
        replica: &mut Replica<L>,
        now: Now,
        sink: &mut dyn Sink,
    ) {
        if self.member.is_some() {
            return self.run_apply_steps(replica, now, sink);
        }
        while let Some(PendingBatch { append, waiters: waiter }) = self.pending.take_committed() {
            self.apply_all(replica, append.payloads(), waiter.into_iter(), sink);
            self.finish_apply(append.position.zxid, sink);
        }
    }

    /// Applies entries in order. `waiter` yields the connection that waits for each, if any.
    pub(super) fn apply_all<'e, L: WatchLock>(
        &mut self,
        replica: &mut Replica<L>,
        entries: impl Iterator<Item = &'e [u8]> + Clone,
        waiter: impl Iterator<Item = Option<ConnId>>,
        sink: &mut dyn Sink,
    ) {
        let mut ahead = entries.clone();
        for (index, (entry, waiter)) in entries.zip(waiter).enumerate() {
            if index % Tree::PREFETCH_MAX == 0 {
                let next = ahead.by_ref().take(Tree::PREFETCH_MAX);
                replica.tree.prefetch(next.filter_map(LogEntry::leading_path));
            }
            self.apply(replica, entry, waiter, sink);
        }
    }

    /// Releases the state that was waiting for transactions up to `applied`.
    pub(super) fn finish_apply(&mut self, applied: Zxid, sink: &mut dyn Sink) {
        self.overlay.prune_applied(applied);
        self.closing.handle_applied(applied);
        self.finish_reconnects(applied, sink);
    }

    fn apply<L: WatchLock>(
        &mut self,
        replica: &mut Replica<L>,
        entry: &[u8],
        waiter: Option<ConnId>,
        sink: &mut dyn Sink,
    ) {
        let limits = replica.tree.options().limits;
        let entry = LogEntry::decode(entry, limits).expect("a prepared transaction decodes");
        let header = entry.header;
        let Replica { tree, watches } = replica;
        let watches = watches.get_mut();
        sink.on_commit(&header);
        let outcome = tree.apply(&header, &entry.txn, &mut |change| {
            sink.on_change(&change);
            self.trigger_watches(watches, &change, header.zxid, sink);
        });
        if let Some(digest) = entry.digest {
            let is_expected = digest.tree_digest.cast_unsigned() == tree.digest();
            assert!(
                is_expected || !self.has_prepared(header.zxid),
                "digest mismatch after applying transaction {}",
                header.zxid,
            );
            if let Some(member) = self.member.as_mut().filter(|_| !tree.options().digest_disabled)
                && let Some(is_first) = member.digests.record(header.zxid, is_expected)
            {
                sink.on_digest_mismatch(header.zxid, is_first);
            }
        }
        let waiter = waiter.or_else(|| self.find_waiter(&header));
        if header.op == OpCode::CloseSession.code() {
            self.handle_session_closed(header.session, waiter, watches, sink);
        }
        if let Some(conn) = waiter {
            self.reply_to_write(replica, conn, &header, &outcome, sink);
        }
    }

    /// Appends the event to the outbox of each watcher that has read permission.
    fn trigger_watches(
        &self,
        watches: &mut Watches,
        change: &Change<'_>,
        zxid: Zxid,
        sink: &mut dyn Sink,
    ) {
        if watches.is_empty() {
            return;
        }
        let rules = &self.settings.rules;
        watches.fire(change, |watchers, event: EventType, path, acl| {
            if watchers.is_empty() {
                return;
            }
            let permits = |identities: &[Id<'_>]| {
                rules.skip_acl || permits(&rules.schemes, acl, Perms::READ, identities)
            };
            // Most nodes are world-readable, which saves looking up each watcher's identities.
            let is_open = permits(&[]);
            let may_read = |conn: &ConnId| {
                let connection = || self.connections.get(conn);
                is_open || connection().is_some_and(|connection| permits(&connection.identities))
            };
            let notification = WatcherEvent::new(event, path);
            for conn in watchers.iter().copied().filter(may_read) {
                sink.append(conn, &mut |out| notification.write_framed(zxid, out));
            }
            sink.on_watches_fired(event, watchers.len());
        });
    }

    fn reply_to_write<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        conn: ConnId,
        header: &TxnHeader,
        outcome: &Outcome<'_>,
        sink: &mut dyn Sink,
    ) {
        let (zxid, session) = (header.zxid, header.session);
        if error_of(outcome) == ErrorCode::SessionMoved.code() {
            // The session has moved since. The xid alone does not tell which of its connections
            // sent this request, so close the connection instead of replying.
            self.close_connection(conn, sink);
            replica.watches.with(|watches| watches.remove_conn(conn));
            return;
        }
        let Some(connection) = self.connections.get_mut(&conn) else {
            return;
        };
        let Some(&RequestMeta { xid, op, bytes, received_ms }) = connection.requests.next_write()
        else {
            debug_assert!(false, "writes are answered in order");
            return;
        };
        connection.requests.pop(&mut self.queue_totals);
        let completion = Completion { xid, op, zxid, err: error_of(outcome), bytes, received_ms };
        if op == OpCode::CreateSession {
            // On an established connection this is the upgrade of a local session, which gets no
            // reply.
            if !connection.is_established {
                self.establish(conn, session, sink);
                sink.on_completed(conn, completion);
            }
        } else {
            append_reply(sink, conn, &connection.gate, &mut |out| {
                write_outcome(out, xid, zxid, outcome);
            });
            sink.on_completed(conn, completion);
        }
        if op == OpCode::CloseSession {
            self.close_connection(conn, sink);
            replica.watches.with(|watches| watches.remove_conn(conn));
            return;
        }
        self.drain_requests(replica, conn, sink);
    }

    /// Answers the requests at the front of the connection's queue, up to the next pending write or
    /// `sync`.
    pub(super) fn drain_requests<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        conn: ConnId,
        sink: &mut dyn Sink,
    ) {
        let connection = self.connections.get_mut(&conn);
        let Some(connection) = connection.filter(|it| it.requests.has_ready()) else { return };
        let context = ReadContext {
            acl_cache: None,
            conn,
            session: connection.session,
            identities: &connection.identities,
            schemes: &self.settings.rules.schemes,
            skip_acl: self.settings.rules.skip_acl,
            limits: self.settings.limits,
        };
        for index in 0.. {
            if index % Tree::PREFETCH_MAX == 0 {
                let next = connection.requests.ready_reads().take(Tree::PREFETCH_MAX);
                replica.tree.prefetch(next.filter_map(path::leading));
            }
            let Some(queued) = connection.requests.pop_ready(&mut self.queue_totals) else { break };
            let closed_session = matches!(queued, PendingRequest::CloseLocalSession(_))
                .then_some(connection.session);
            let mut zxid = replica.tree.last_zxid();
            let (meta, err) = match queued {
                PendingRequest::Write(_)
                | PendingRequest::Forwarded(_)
                | PendingRequest::Sync(..) => return,
                PendingRequest::Read(meta, body) => {
                    let mut bytes_read = None;
                    append_reply(sink, conn, &connection.gate, &mut |out| {
                        ReadResult { zxid, bytes_read } =
                            read(replica, &context, meta.xid, meta.op, &body, out);
                    });
                    bytes_read.into_iter().for_each(|bytes| sink.on_read(&body, bytes));
                    (meta, 0)
                }
                PendingRequest::Rejected(meta, code) => {
                    let err = code.code();
                    append_header(sink, conn, connection, ReplyHeader { xid: meta.xid, zxid, err });
                    (meta, err)
                }
                PendingRequest::CloseLocalSession(meta) => {
                    let header = ReplyHeader { xid: meta.xid, zxid, err: 0 };
                    append_header(sink, conn, connection, header);
                    (meta, 0)
                }
            };
            let RequestMeta { xid, op, bytes, received_ms } = meta;
            sink.on_completed(conn, Completion { xid, op, zxid, err, bytes, received_ms });
            if let Some(session) = closed_session {
                self.locals.remove(session);
                self.close_connection(conn, sink);
                return replica.watches.with(|watches| watches.remove_conn(conn));
            }
        }
    }
}

fn append_header(sink: &mut dyn Sink, conn: ConnId, connection: &Connection, header: ReplyHeader) {
    let mut write = |out: &mut Vec<u8>| write_reply(out, header, |_| {});
    append_reply(sink, conn, &connection.gate, &mut write);
}

/// Appends a reply and leaves the gate while the outbox is locked. The thread that sends the reply
/// may wake the connection's task, which must then see the updated gate: it is not woken again.
pub(super) fn append_reply(
    sink: &mut dyn Sink,
    conn: ConnId,
    gate: &ReadGate,
    write: &mut dyn FnMut(&mut Vec<u8>),
) {
    sink.append(conn, &mut |out| {
        write(out);
        gate.leave();
    });
}
