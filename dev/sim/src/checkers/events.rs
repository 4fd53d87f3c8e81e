//! Checks watch notifications.
//!
//! A one-shot watch fires once, at the first change, and before any reply that reflects that
//! change. A persistent watch fires at every change.

use std::collections::{BTreeMap, BTreeSet};

use session::{Outcome, RequestId, State, WatchEvent};
use wire::{ErrorCode, EventType, WatchedKind};

use super::Violation;
use super::model::Change;
use crate::history::keeper::KeeperOperation;
use crate::history::operation::Operation;
use crate::history::{History, SessionEvent, SessionHistory};

/// The kind of a one-shot watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Table {
    Data,
    Children,
}

type WatchTarget<'c> = (Table, &'c str);

/// The changes of each watch target, in zxid order.
type Changes<'c> = BTreeMap<WatchTarget<'c>, Vec<(i64, EventType)>>;

/// The watch targets that a change triggers.
fn targets(kind: EventType, path: &str) -> impl Iterator<Item = WatchTarget<'_>> {
    let tables: &[Table] = match kind {
        EventType::NodeCreated | EventType::NodeDataChanged => &[Table::Data],
        EventType::NodeChildrenChanged => &[Table::Children],
        EventType::NodeDeleted => &[Table::Data, Table::Children],
    };
    tables.iter().map(move |table| (*table, path))
}

pub(super) fn check(history: &History, changes: &[Change]) -> Result<(), Violation> {
    let mut by_target = Changes::new();
    for Change { zxid, kind, path } in changes {
        for target in targets(*kind, path) {
            by_target.entry(target).or_default().push((*zxid, *kind));
        }
    }
    history.sessions.iter().try_for_each(|session_history| {
        WatchChecker::new(&by_target, changes).check_session(session_history)
    })
}

/// When a watch must fire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Due {
    /// At the change with this zxid, or never if `None`.
    At(Option<i64>),
    /// The node was absent when the connection was lost. It may have been created and deleted
    /// since.
    Unknown,
}

/// Tracks and checks the watches of one session.
struct WatchChecker<'c> {
    changes: &'c Changes<'c>,
    watched: BTreeMap<WatchTarget<'c>, (Due, bool)>,
    /// The entries of `watched` that must fire, ordered by zxid.
    due: BTreeSet<(i64, WatchTarget<'c>)>,
    /// True if some watches may be `Due::Unknown`.
    has_unknown_due: bool,
    /// The latest change that was notified on a reconnect. The next reply must not be older.
    caught_up: i64,
    persistent: PersistentWatches<'c>,
}

/// The persistent watches of one session.
struct PersistentWatches<'c> {
    /// All changes in the log, in zxid order.
    changes: &'c [Change],
    /// The number of changes that replies have reflected so far.
    observed: usize,
    /// Maps (path, is recursive) to the zxid at which the watch was set.
    watches: BTreeMap<(&'c str, bool), i64>,
    /// Changes that were notified but that no reply has reflected yet.
    notified: Vec<Change>,
    /// True after a reconnect. Changes made while the client was disconnected are not notified.
    was_disconnected: bool,
}

impl PersistentWatches<'_> {
    fn is_watched(&self, change: &Change) -> bool {
        let Change { zxid, kind, path } = change;
        self.watches.iter().any(|((top, recursive), since)| {
            let is_there = path == top
                || (*recursive && path.strip_prefix(top).is_some_and(|rest| rest.starts_with('/')));
            let is_selected = !recursive || *kind != EventType::NodeChildrenChanged;
            is_there && is_selected && zxid > since
        })
    }

    /// Handles a reply at `zxid`: each watched change up to it must have been notified exactly
    /// once.
    fn on_reply(&mut self, zxid: i64) -> Result<(), Violation> {
        let before = self.observed;
        self.observed += self.changes[before..].partition_point(|change| change.zxid <= zxid);
        let was_disconnected = std::mem::take(&mut self.was_disconnected);
        if self.watches.is_empty() {
            // These were notified before the last watch was removed.
            self.notified.retain(|delivered| delivered.zxid > zxid);
            return Ok(());
        }
        for change in &self.changes[before..self.observed] {
            let delivered = self.notified.iter().position(|delivered| delivered == change);
            match delivered {
                Some(index) => drop(self.notified.swap_remove(index)),
                None if self.is_watched(change) && !was_disconnected => {
                    let what = format!("no event for {change:?} before a reply at {zxid:#x}");
                    return Err(Violation::new("events", what));
                }
                None => {}
            }
        }
        match self.notified.iter().find(|delivered| delivered.zxid <= zxid) {
            Some(delivered) => {
                Err(Violation::new("events", format!("duplicate event {delivered:?}")))
            }
            None => Ok(()),
        }
    }
}

impl<'c> WatchChecker<'c> {
    fn new(by_target: &'c Changes<'c>, changes: &'c [Change]) -> WatchChecker<'c> {
        let persistent = PersistentWatches {
            changes,
            observed: 0,
            watches: BTreeMap::new(),
            notified: Vec::new(),
            was_disconnected: false,
        };
        WatchChecker {
            changes: by_target,
            watched: BTreeMap::new(),
            due: BTreeSet::new(),
            has_unknown_due: false,
            caught_up: 0,
            persistent,
        }
    }

    fn check_session(mut self, session_history: &'c SessionHistory) -> Result<(), Violation> {
        let mut pending: BTreeMap<RequestId, &Operation> = BTreeMap::new();
        for (_, fact) in &session_history.events {
            match fact {
                SessionEvent::Requested(request_id, operation) => {
                    pending.insert(*request_id, operation);
                }
                SessionEvent::Completed(request_id, Outcome::Answered(reply)) => {
                    self.on_reply(reply.zxid.0)?;
                    if let Some(operation) = pending.remove(request_id) {
                        self.watch(operation, reply.zxid.0, reply.err);
                    }
                }
                SessionEvent::Completed(request_id, outcome) => {
                    let operation =
                        pending.remove(request_id).filter(|_| *outcome == Outcome::ConnectionLost);
                    // The server drops the watch with the connection, and the client does not set
                    // it again.
                    if let Some(operation @ Operation::RemoveWatches { .. }) = operation {
                        self.watch(operation, 0, 0);
                    }
                }
                SessionEvent::WatchFired(event) => self.on_notification(event)?,
                SessionEvent::StateChanged(State::Connected(_)) => self.on_reconnect(),
                SessionEvent::StateChanged(_) => {}
            }
        }
        Ok(())
    }

    /// Handles a reply at `zxid`: each watch that is due by then must have fired.
    fn on_reply(&mut self, zxid: i64) -> Result<(), Violation> {
        self.persistent.on_reply(zxid)?;
        self.resolve_absent_nodes(zxid)?;
        let caught_up = std::mem::take(&mut self.caught_up);
        if caught_up > zxid {
            let what = format!("the event for {caught_up:#x} is delivered at {zxid:#x}");
            return Err(Violation::new("events", what));
        }
        match self.due.first() {
            Some((due, target)) if *due <= zxid => {
                let what = format!(
                    "{target:?} changed at {due:#x}, but a reply at {zxid:#x} precedes the event"
                );
                Err(Violation::new("events", what))
            }
            _ => Ok(()),
        }
    }

    /// Resolves the watches on absent nodes after a reconnect. If the node exists at `zxid`, the
    /// watch must have fired. Otherwise it is due at the next change.
    fn resolve_absent_nodes(&mut self, zxid: i64) -> Result<(), Violation> {
        if !std::mem::take(&mut self.has_unknown_due) {
            return Ok(());
        }
        for (target, (due, _)) in &mut self.watched {
            if *due != Due::Unknown {
                continue;
            }
            let changes = self.changes.get(target).map_or(&[][..], Vec::as_slice);
            let (before, after) = changes.split_at(changes.partition_point(|(at, _)| *at <= zxid));
            if before.last().is_some_and(|(_, kind)| *kind != EventType::NodeDeleted) {
                let what = format!("{target:?} exists at {zxid:#x}, but its watch did not fire");
                return Err(Violation::new("events", what));
            }
            let next = after.first().map(|(at, _)| *at);
            *due = Due::At(next);
            self.due.extend(next.map(|next| (next, *target)));
        }
        Ok(())
    }

    fn watch(&mut self, operation: &'c Operation, zxid: i64, err: i32) {
        let is_absent = err == ErrorCode::NoNode.code();
        let target = match operation {
            Operation::Exists { path, watch: true } if err == 0 || is_absent => (Table::Data, path),
            Operation::GetData { path, watch: true } if err == 0 => (Table::Data, path),
            Operation::GetChildren { path, watch: true } if err == 0 => (Table::Children, path),
            Operation::Keeper(operation) if err == 0 => match &**operation {
                KeeperOperation::List { path, watch: true, .. } => (Table::Children, path),
                _ => return,
            },
            Operation::AddWatch { path, recursive } if err == 0 => {
                self.persistent.watches.entry((path, *recursive)).or_insert(zxid);
                return;
            }
            Operation::RemoveWatches { path, kind } if err == 0 => return self.remove(path, *kind),
            _ => return,
        };
        let target = (target.0, target.1.as_str());
        let changes = self.changes.get(&target).map_or(&[][..], Vec::as_slice);
        let next = changes.partition_point(|(change, _)| *change <= zxid);
        let due = changes.get(next).map(|(change, _)| *change);
        self.forget(&target);
        self.due.extend(due.map(|due| (due, target)));
        self.watched.insert(target, (Due::At(due), is_absent));
    }

    fn remove(&mut self, path: &'c str, kind: WatchedKind) {
        let is_selected = |it| kind == it || kind == WatchedKind::Any;
        for (table, it) in
            [(Table::Data, WatchedKind::Data), (Table::Children, WatchedKind::Children)]
        {
            if is_selected(it) {
                self.forget(&(table, path));
            }
        }
        for (recursive, it) in
            [(false, WatchedKind::Persistent), (true, WatchedKind::PersistentRecursive)]
        {
            if is_selected(it) {
                self.persistent.watches.remove(&(path, recursive));
            }
        }
    }

    fn forget(&mut self, target: &WatchTarget<'c>) -> Option<Due> {
        let (due, _) = self.watched.remove(target)?;
        if let Due::At(Some(at)) = due {
            self.due.remove(&(at, *target));
        }
        Some(due)
    }

    fn on_notification(&mut self, event: &'c WatchEvent) -> Result<(), Violation> {
        let WatchEvent { kind, path, zxid } = event;
        let violation = |what: &str| {
            Err(Violation::new("events", format!("{kind:?} {path} at {zxid}: {what}")))
        };
        let dues: Vec<Due> = targets(*kind, path).filter_map(|it| self.forget(&it)).collect();
        let change = Change { zxid: zxid.0, kind: *kind, path: path.clone() };
        let is_persistent = if zxid.0 > 0 {
            self.persistent.is_watched(&change)
        } else {
            // A one-shot watch restored on a reconnect may deliver an event to a persistent watch.
            self.persistent.is_watched(&Change { zxid: i64::MAX, ..change.clone() })
        };
        if dues.is_empty() && !is_persistent {
            return violation("no watch is set");
        }
        if is_persistent && zxid.0 > 0 {
            self.persistent.notified.push(change);
        }
        let is_late = |due: &Due| *due != Due::Unknown && *due != Due::At(Some(zxid.0));
        match zxid.0 {
            // Sent on a reconnect, so the client must have missed a change.
            -1 if dues.contains(&Due::At(None)) => violation("the znode did not change"),
            -1 if *kind == EventType::NodeDeleted && dues == [Due::Unknown] && !is_persistent => {
                violation("the znode did not exist")
            }
            -1 => {
                let due = dues.iter().filter_map(|due| match due {
                    Due::At(at) => *at,
                    Due::Unknown => None,
                });
                self.caught_up = due.fold(self.caught_up, i64::max);
                Ok(())
            }
            _ if dues.iter().any(is_late) => violation("the watch missed an earlier change"),
            _ => Ok(()),
        }
    }

    fn on_reconnect(&mut self) {
        self.persistent.was_disconnected = true;
        let absent = self.watched.iter().filter(|(_, (_, is_absent))| *is_absent);
        self.has_unknown_due = true;
        let absent: Vec<WatchTarget<'c>> = absent.map(|(target, _)| *target).collect();
        for target in absent {
            self.forget(&target);
            self.watched.insert(target, (Due::Unknown, true));
        }
    }
}
