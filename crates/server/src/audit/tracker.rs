//! Pairs the writes of this server's clients with the transactions that decide them.
//!
//! A failed transaction has no path, and no transaction has a user, so each request is kept until
//! it is applied. It is kept by session, because its connection may close first.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use base::SessionId;
use node::{ClientWrite, ForcedClose};
use tree::{Change, ChangeKind, Outcome, Tree};
use wire::admin::OPERATOR_CXID;
use wire::{CreateMode, LogEntry, OpCode, SubTxn, Txn, TxnHeader, WriteRequest};

use super::queue::RecordQueue;
use super::record::{Actor, Event, Record, Verdict};

const EPHEMERAL_DELETION: &str = "ephemeralZNodeDeletionOnSessionCloseOrExpire";

struct PendingWrite {
    xid: i32,
    is_keeper: bool,
    actor: Actor,
    event: Event,
    /// The operations of a multi; `None` for a check.
    parts: Vec<Option<Event>>,
    bytes: usize,
}

impl PendingWrite {
    fn of(write: &ClientWrite<'_>) -> Option<PendingWrite> {
        let event = match write.request {
            Some(request) => Event::of(request)?,
            None => Event::of_undecodable(write.op)?,
        };

        let parts: Vec<Option<Event>> = match write.request {
            Some(WriteRequest::Multi(parts)) => parts.iter().map(Event::of).collect(),
            _ => Vec::new(),
        };
        let bytes = parts.iter().map(|part| part.as_ref().unwrap_or(&event).bytes()).sum::<usize>();
        let bytes = bytes + event.bytes();

        let actor = Actor::Client(write.session, write.identities.clone());
        Some(PendingWrite {
            xid: write.xid,
            is_keeper: write.op.is_keeper(),
            actor,
            event,
            parts,
            bytes,
        })
    }

    /// Replaces the operations with the records of their transaction. One of Keeper's can change
    /// many znodes, or none (C-216).
    fn adopt_records(&mut self, records: &[SubTxn<'_>], tree: &Tree) {
        let requested = std::mem::take(&mut self.parts);
        let events = requested.iter().flatten().chain([&self.event]);
        let modes: BTreeMap<_, _> =
            events.filter_map(|it| it.znode.as_deref().zip(it.mode)).collect();
        let created = |path: &str| Event {
            mode: modes.get(path).copied(),
            ..Event::new("create", Some(path))
        };

        let event = |record: &SubTxn<'_>| match record.txn(tree.options().limits).ok()? {
            Txn::Create(it) | Txn::Create2(it) => Some(created(&it.path)),
            Txn::CreateContainer(it) => Some(created(&it.path)),
            Txn::CreateTtl(it) => Some(created(&it.path)),
            Txn::Delete(it) => Some(Event::new("delete", Some(&it.path))),
            Txn::SetData(it) => Some(Event::new("setData", Some(&it.path))),
            _ => None,
        };
        self.parts = records.iter().map(event).collect();
    }
}

/// The writes that wait for their transactions.
pub(crate) struct Tracker {
    queue: Arc<RecordQueue>,
    pending: BTreeMap<SessionId, VecDeque<PendingWrite>>,
    /// The operator who has asked to close each of these sessions.
    forced: BTreeMap<SessionId, Actor>,
    bytes: usize,
    bytes_max: usize,
    /// The session whose ephemerals the current transaction deletes.
    closing: Option<SessionId>,
}

impl Tracker {
    /// True if a record was recently dropped.
    pub(crate) fn has_overflowed(&self) -> bool {
        self.queue.has_overflowed()
    }

    pub(super) fn new(queue: Arc<RecordQueue>, bytes_max: usize) -> Tracker {
        Tracker {
            queue,
            pending: BTreeMap::new(),
            forced: BTreeMap::new(),
            bytes: 0,
            bytes_max,
            closing: None,
        }
    }

    /// Keeps a write that was prepared or forwarded. Without room, it is logged at once.
    pub(crate) fn handle_started(&mut self, write: &ClientWrite<'_>) {
        let Some(pending) = PendingWrite::of(write) else { return };
        if self.bytes >= self.bytes_max {
            return self.log_invoked(pending);
        }
        self.bytes += pending.bytes;
        self.pending.entry(write.session).or_default().push_back(pending);
    }

    /// Logs a write that this server has refused without a transaction.
    pub(crate) fn handle_rejected(&self, write: &ClientWrite<'_>) {
        if let Some(PendingWrite { actor, event, .. }) = PendingWrite::of(write) {
            self.queue.push(Record::new(actor, event, Verdict::Failure));
        }
    }

    /// Logs a request to close another session, or keeps it until that session has ended (C-196).
    pub(crate) fn handle_forced_close(&mut self, close: &ForcedClose<'_>) {
        let actor = Actor::Client(close.session, close.identities.clone());
        if close.is_local || close.result.is_err() {
            self.log_forced_close(actor, close.target, Verdict::of(close.result.is_ok()));
        } else if let Some(earlier) = self.forced.insert(close.target, actor) {
            self.log_forced_close(earlier, close.target, Verdict::Invoked);
        }
    }

    fn log_forced_close(&self, actor: Actor, target: SessionId, verdict: Verdict) {
        let event = Event { target: Some(target), ..Event::new("closeSession", None) };
        self.queue.push(Record::new(actor, event, verdict));
    }

    pub(crate) fn handle_applying(&mut self, entry: &LogEntry<'_>, tree: &Tree) {
        if let Txn::Multi(records) = &entry.txn
            && let Some(writes) = self.pending.get_mut(&entry.header.session)
            && let Some(write) = writes.iter_mut().find(|write| write.xid == entry.header.cxid)
            && write.is_keeper
        {
            write.adopt_records(records, tree);
        }

        self.closing = match &entry.txn {
            Txn::CloseSession(_) => Some(entry.header.session),
            // A session with very many ephemerals loses them in the server's own multis (C-051).
            Txn::Multi(parts) if entry.header.session == SessionId::NONE => {
                let path = parts.first().and_then(|part| wire::path::leading(part.data?));
                let node = path.and_then(|path| tree.node(std::str::from_utf8(path).ok()?));
                node.map(|node| SessionId(node.stat_persisted().ephemeral_owner))
            }
            _ => None,
        };
    }

    pub(crate) fn handle_change(&self, change: &Change<'_>) {
        if self.closing.is_some() && change.kind == ChangeKind::Deleted {
            let event = Event::new(EPHEMERAL_DELETION, Some(change.path));
            self.queue.push(Record::new(Actor::Server(self.closing), event, Verdict::Success));
        }
    }

    pub(crate) fn handle_applied(&mut self, header: &TxnHeader, outcome: &Outcome<'_>) {
        let is_closed = header.op == OpCode::CloseSession.code();
        if is_closed && let Some(actor) = self.forced.remove(&header.session) {
            let is_forced = header.cxid == OPERATOR_CXID;
            let verdict = if is_forced { Verdict::Success } else { Verdict::Invoked };
            self.log_forced_close(actor, header.session, verdict);
        }

        let Some(mut writes) = self.pending.remove(&header.session) else { return };
        let position = match outcome {
            Outcome::Session => None,
            _ => writes.iter().position(|write| write.xid == header.cxid),
        };

        // A session's writes are applied in order, so the skipped ones never will be.
        let count = if is_closed { writes.len() } else { position.map_or(0, |at| at + 1) };
        for (index, write) in writes.drain(..count).enumerate() {
            self.bytes -= write.bytes;
            match position == Some(index) {
                true => self.log_outcome(write, outcome),
                false => self.log_invoked(write),
            }
        }

        if !writes.is_empty() {
            self.pending.insert(header.session, writes);
        }
    }

    /// Logs all waiting writes as invoked. Once it has closed all connections, this server may
    /// never see their transactions: they can be discarded, or arrive within a snapshot (C-116).
    pub(crate) fn abandon_all(&mut self) {
        self.bytes = 0;
        for (target, actor) in std::mem::take(&mut self.forced) {
            self.log_forced_close(actor, target, Verdict::Invoked);
        }
        for write in std::mem::take(&mut self.pending).into_values().flatten() {
            self.log_invoked(write);
        }
    }

    fn log_invoked(&self, write: PendingWrite) {
        let PendingWrite { actor, event, parts, .. } = write;
        let whole = parts.is_empty().then_some(event);
        for event in whole.into_iter().chain(parts.into_iter().flatten()) {
            self.queue.push(Record::new(actor.clone(), event, Verdict::Invoked));
        }
    }

    fn log_outcome(&self, write: PendingWrite, outcome: &Outcome<'_>) {
        let PendingWrite { actor, event, parts, .. } = write;
        let is_failed = |outcome: &Outcome<'_>| matches!(outcome, Outcome::Failed(_));
        let Outcome::Multi(outcomes) = outcome else {
            let verdict = Verdict::of(!is_failed(outcome));
            return self.queue.push(Record::new(actor, with_result(event, outcome), verdict));
        };
        if outcomes.iter().any(is_failed) {
            return self.queue.push(Record::new(actor, event, Verdict::Failure));
        }

        for (part, outcome) in parts.into_iter().zip(outcomes) {
            let Some(mut event) = part else { continue };
            // Java looks the type up by the created path, and so finds none for a sequential znode.
            event.mode = event.mode.filter(|mode: &CreateMode| !mode.is_sequential());
            let record = Record::new(actor.clone(), with_result(event, outcome), Verdict::Success);
            self.queue.push(record);
        }
    }
}

/// Adds the path that only the result has.
fn with_result(event: Event, outcome: &Outcome<'_>) -> Event {
    match outcome {
        Outcome::Created { path, .. } => Event { znode: Some(path.to_string()), ..event },
        Outcome::Configured(..) => Event { znode: Some("/zookeeper/config".into()), ..event },
        _ => event,
    }
}

#[cfg(test)]
mod tests {
    use base::Zxid;
    use wire::{DeleteRequest, Id};

    use super::*;

    /// C-116
    #[test]
    fn a_write_without_a_transaction_is_logged_as_invoked() {
        let queue = Arc::new(RecordQueue::new(usize::MAX));
        let room_for_three = 3 * Event::new("delete", Some("/1")).bytes();
        let (mut tracker, session) = (Tracker::new(queue.clone(), room_for_three), SessionId(1));
        let identities: Arc<[Id<'static>]> = Arc::new([]);
        for (xid, path) in (1..).zip(["/1", "/2", "/3", "/4"]) {
            let request = WriteRequest::Delete(DeleteRequest { path: path.into(), version: -1 });
            let (op, request, identities) = (OpCode::Delete, Some(&request), &identities);
            tracker.handle_started(&ClientWrite { session, identities, xid, op, request });
        }
        let op = OpCode::Delete.code();
        let header = TxnHeader { session, cxid: 2, zxid: Zxid(1), time_ms: 0, op };
        tracker.handle_applied(&header, &Outcome::Deleted);
        tracker.abandon_all();
        let (records, _) = queue.take().unwrap();
        let show = |it: &Record| format!("{} {:?}", it.event.znode.as_ref().unwrap(), it.verdict);
        let shown: Vec<String> = records.iter().map(show).collect();
        assert_eq!(shown, ["/4 Invoked", "/1 Invoked", "/2 Success", "/3 Invoked"]);
    }
}
