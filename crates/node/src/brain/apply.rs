//! What is decided is applied, told to those who watch, and answered.

use alloc::vec::Vec;

use base::{Now, Zxid};
use tree::{Change, ConnId, Outcome, Tree, Watches, permits};
use wire::{
    ErrorCode, EventType, Id, LogEntry, OpCode, Perms, ReplyHeader, TxnHeader, WatcherEvent, path,
    write_reply,
};

use super::{Brain, Connection};
use crate::flight::Group;
use crate::gate::ReadGate;
use crate::lane::{Ask, Queued};
use crate::read::{Answer, Asker, read};
use crate::replica::{Replica, WatchLock};
use crate::reply::{error_of, write_outcome};
use crate::sink::{Answered, Sink};

impl Brain {
    /// Applies what is committed, tells those who watch, and answers those who asked. Call it
    /// within the exclusive section.
    pub fn apply_committed<L: WatchLock>(
        &mut self,
        replica: &mut Replica<L>,
        now: Now,
        sink: &mut dyn Sink,
    ) {
        if self.member.is_some() {
            return self.take_steps(replica, now, sink);
        }
        while let Some(Group { append, asked }) = self.flight.take_committed() {
            self.apply_all(replica, append.payloads(), asked.into_iter(), sink);
            self.catch_up(append.ticket.zxid, sink);
        }
    }

    /// Applies entries in order; `asked` tells who waits for each.
    pub(super) fn apply_all<'e, L: WatchLock>(
        &mut self,
        replica: &mut Replica<L>,
        entries: impl Iterator<Item = &'e [u8]> + Clone,
        asked: impl Iterator<Item = Option<ConnId>>,
        sink: &mut dyn Sink,
    ) {
        let mut ahead = entries.clone();
        for (place, (entry, asked)) in entries.zip(asked).enumerate() {
            if place % Tree::WARM_MAX == 0 {
                let next = ahead.by_ref().take(Tree::WARM_MAX);
                replica.tree.warm(next.filter_map(LogEntry::leading_path));
            }
            self.apply(replica, entry, asked, sink);
        }
    }

    /// Everything up to there is applied.
    pub(super) fn catch_up(&mut self, applied: Zxid, sink: &mut dyn Sink) {
        self.overlay.caught_up(applied);
        self.closing.handle_applied(applied);
        self.renew_waiting(applied, sink);
    }

    fn apply<L: WatchLock>(
        &mut self,
        replica: &mut Replica<L>,
        entry: &[u8],
        asked: Option<ConnId>,
        sink: &mut dyn Sink,
    ) {
        let limits = replica.tree.options().limits;
        let entry = LogEntry::decode(entry, limits).expect("what was prepared can be read");
        let header = entry.header;
        let Replica { tree, watches } = replica;
        let watches = watches.get_mut();
        sink.committed(&header);
        let outcome = tree.apply(&header, &entry.txn, &mut |change| {
            sink.changed(&change);
            self.tell(watches, &change, header.zxid, sink);
        });
        if let Some(digest) = entry.digest {
            let is_expected = digest.tree_digest.cast_unsigned() == tree.digest();
            assert!(
                is_expected || !self.has_prepared(header.zxid),
                "the tree is not what transaction {} was prepared to make of it",
                header.zxid,
            );
            if let Some(member) = self.member.as_mut().filter(|_| !tree.options().digest_disabled)
                && let Some(is_first) = member.digests.record(header.zxid, is_expected)
            {
                sink.differs(header.zxid, is_first);
            }
        }
        let asked = asked.or_else(|| self.who_asked(&header));
        if header.op == OpCode::CloseSession.code() {
            self.session_ended(header.session, asked, watches, sink);
        }
        if let Some(conn) = asked {
            self.answer(replica, conn, &header, &outcome, sink);
        }
    }

    /// Appends the event to the outboxes of all who watch and may read.
    fn tell(&self, watches: &mut Watches, change: &Change<'_>, zxid: Zxid, sink: &mut dyn Sink) {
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
            // Most nodes are open to all: then nobody's identities are looked up.
            let is_open = permits(&[]);
            let may_read = |conn: &ConnId| {
                let connection = || self.connections.get(conn);
                is_open || connection().is_some_and(|connection| permits(&connection.identities))
            };
            let told = WatcherEvent::new(event, path);
            for conn in watchers.iter().copied().filter(may_read) {
                sink.append(conn, &mut |out| told.write_framed(zxid, out));
            }
            sink.fired(event, watchers.len());
        });
    }

    fn answer<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        conn: ConnId,
        header: &TxnHeader,
        outcome: &Outcome<'_>,
        sink: &mut dyn Sink,
    ) {
        let (zxid, session) = (header.zxid, header.session);
        if error_of(outcome) == ErrorCode::SessionMoved.code() {
            // Its client has spoken through another server since. Which of the two asked nobody can tell by the xid alone.
            self.end(conn, sink);
            replica.watches.with(|watches| watches.remove_conn(conn));
            return;
        }
        let Some(connection) = self.connections.get_mut(&conn) else {
            return;
        };
        let Some(&Ask { xid, op, bytes, received_ms }) = connection.lane.next_write() else {
            debug_assert!(false, "writes are answered in order");
            return;
        };
        connection.lane.pop(&mut self.backlog);
        let answered = Answered { xid, op, zxid, err: error_of(outcome), bytes, received_ms };
        if op == OpCode::CreateSession {
            // Who knows its session already has asked for something else, which made it known to all.
            if !connection.is_established {
                self.establish(conn, session, sink);
                sink.answered(conn, answered);
            }
        } else {
            append_answer(sink, conn, &connection.gate, &mut |out| {
                write_outcome(out, xid, zxid, outcome);
            });
            sink.answered(conn, answered);
        }
        if op == OpCode::CloseSession {
            self.end(conn, sink);
            replica.watches.with(|watches| watches.remove_conn(conn));
            return;
        }
        self.advance(replica, conn, sink);
    }

    /// Answers what stands in the lane before its next write.
    pub(super) fn advance<L: WatchLock>(
        &mut self,
        replica: &Replica<L>,
        conn: ConnId,
        sink: &mut dyn Sink,
    ) {
        let connection = self.connections.get_mut(&conn);
        let Some(connection) = connection.filter(|it| it.lane.has_answerable()) else { return };
        let asker = Asker {
            verdicts: None,
            conn,
            session: connection.session,
            identities: &connection.identities,
            schemes: &self.settings.rules.schemes,
            skip_acl: self.settings.rules.skip_acl,
            limits: self.settings.limits,
        };
        for place in 0.. {
            if place % Tree::WARM_MAX == 0 {
                let next = connection.lane.answerable_reads().take(Tree::WARM_MAX);
                replica.tree.warm(next.filter_map(path::leading));
            }
            let Some(queued) = connection.lane.pop_answerable(&mut self.backlog) else { break };
            let leaves = matches!(queued, Queued::Leave(_)).then_some(connection.session);
            let mut zxid = replica.tree.last_zxid();
            let (ask, err) = match queued {
                Queued::Write(_) | Queued::Passed(_) | Queued::Sync(..) => return,
                Queued::Read(ask, body) => {
                    let mut taken = None;
                    append_answer(sink, conn, &connection.gate, &mut |out| {
                        Answer { zxid, taken } = read(replica, &asker, ask.xid, ask.op, &body, out);
                    });
                    taken.into_iter().for_each(|bytes| sink.took(&body, bytes));
                    (ask, 0)
                }
                Queued::Refused(ask, code) => {
                    let err = code.code();
                    append_header(sink, conn, connection, ReplyHeader { xid: ask.xid, zxid, err });
                    (ask, err)
                }
                Queued::Leave(ask) => {
                    let header = ReplyHeader { xid: ask.xid, zxid, err: 0 };
                    append_header(sink, conn, connection, header);
                    (ask, 0)
                }
            };
            let Ask { xid, op, bytes, received_ms } = ask;
            sink.answered(conn, Answered { xid, op, zxid, err, bytes, received_ms });
            if let Some(session) = leaves {
                self.locals.remove(session);
                self.end(conn, sink);
                return replica.watches.with(|watches| watches.remove_conn(conn));
            }
        }
    }
}

fn append_header(sink: &mut dyn Sink, conn: ConnId, connection: &Connection, header: ReplyHeader) {
    let mut write = |out: &mut Vec<u8>| write_reply(out, header, |_| {});
    append_answer(sink, conn, &connection.gate, &mut write);
}

/// Appends an answer and leaves the gate with it, in one hold of the outbox. Whoever sends the answer
/// may wake a task that waited for it, and that task must find the gate left: nobody wakes it again.
pub(super) fn append_answer(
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
