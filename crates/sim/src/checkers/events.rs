//! A watch fires once, at the first change, and before any answer that shows it; one that stays fires at each.

use std::collections::{BTreeMap, BTreeSet};

use session::{Outcome, State, Ticket, WatchEvent};
use wire::{ErrorCode, EventType, WatchedKind};

use super::Violation;
use super::model::Change;
use crate::ask::Ask;
use crate::history::{Fact, History, Life};

/// What a watch is on: a node itself, or its children.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Table {
    Data,
    Children,
}

type Subject<'c> = (Table, &'c str);

/// The changes of each subject, in order.
type Changes<'c> = BTreeMap<Subject<'c>, Vec<(i64, EventType)>>;

/// The subjects that a change concerns.
fn subjects(kind: EventType, path: &str) -> impl Iterator<Item = Subject<'_>> {
    let tables: &[Table] = match kind {
        EventType::NodeCreated | EventType::NodeDataChanged => &[Table::Data],
        EventType::NodeChildrenChanged => &[Table::Children],
        EventType::NodeDeleted => &[Table::Data, Table::Children],
    };
    tables.iter().map(move |table| (*table, path))
}

pub(super) fn check(history: &History, changes: &[Change]) -> Result<(), Violation> {
    let mut by_subject = Changes::new();
    for Change { zxid, kind, path } in changes {
        for subject in subjects(*kind, path) {
            by_subject.entry(subject).or_default().push((*zxid, *kind));
        }
    }
    history.lives.iter().try_for_each(|life| Watcher::new(&by_subject, changes).follow(life))
}

/// When a watch must fire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Due {
    /// At this change; never if there is none.
    At(Option<i64>),
    /// The node was absent when the connection was lost: it may have come and gone meanwhile.
    Perhaps,
}

/// One session's watches.
struct Watcher<'c> {
    changes: &'c Changes<'c>,
    watched: BTreeMap<Subject<'c>, (Due, bool)>,
    /// The same by when they are due.
    due: BTreeSet<(i64, Subject<'c>)>,
    /// Whether some may be due and may be not.
    is_unsure: bool,
    /// The latest change that was told after a reconnect: the next answer must not be older.
    caught_up: i64,
    staying: Staying<'c>,
}

/// The watches of a session that stay.
struct Staying<'c> {
    /// All changes.
    changes: &'c [Change],
    /// How many of them were shown.
    shown: usize,
    /// The node, whether all below it is watched too, and since which transaction.
    watches: BTreeMap<(&'c str, bool), i64>,
    /// What was told of changes that are not shown yet.
    told: Vec<Change>,
    /// Whether there was a time without a server: what happened then is not told.
    was_away: bool,
}

impl Staying<'_> {
    fn is_watched(&self, change: &Change) -> bool {
        let Change { zxid, kind, path } = change;
        self.watches.iter().any(|((top, below), since)| {
            let is_there = path == top
                || (*below && path.strip_prefix(top).is_some_and(|rest| rest.starts_with('/')));
            let is_meant = !below || *kind != EventType::NodeChildrenChanged;
            is_there && is_meant && zxid > since
        })
    }

    /// An answer shows a state: each change up to it was told, and once.
    fn saw(&mut self, zxid: i64) -> Result<(), Violation> {
        let before = self.shown;
        self.shown += self.changes[before..].partition_point(|change| change.zxid <= zxid);
        let was_away = std::mem::take(&mut self.was_away);
        if self.watches.is_empty() {
            // Told before the last one ended.
            self.told.retain(|told| told.zxid > zxid);
            return Ok(());
        }
        for change in &self.changes[before..self.shown] {
            let told = self.told.iter().position(|told| told == change);
            match told {
                Some(place) => drop(self.told.swap_remove(place)),
                None if self.is_watched(change) && !was_away => {
                    let what = format!("{change:?} is not told, and {zxid:#x} is shown");
                    return Err(Violation::new("events", what));
                }
                None => {}
            }
        }
        match self.told.iter().find(|told| told.zxid <= zxid) {
            Some(told) => Err(Violation::new("events", format!("{told:?} is told too often"))),
            None => Ok(()),
        }
    }
}

impl<'c> Watcher<'c> {
    fn new(by_subject: &'c Changes<'c>, changes: &'c [Change]) -> Watcher<'c> {
        let staying = Staying {
            changes,
            shown: 0,
            watches: BTreeMap::new(),
            told: Vec::new(),
            was_away: false,
        };
        Watcher {
            changes: by_subject,
            watched: BTreeMap::new(),
            due: BTreeSet::new(),
            is_unsure: false,
            caught_up: 0,
            staying,
        }
    }

    fn follow(mut self, life: &'c Life) -> Result<(), Violation> {
        let mut asked: BTreeMap<Ticket, &Ask> = BTreeMap::new();
        for (_, fact) in &life.facts {
            match fact {
                Fact::Asked(ticket, ask) => {
                    asked.insert(*ticket, ask);
                }
                Fact::Done(ticket, Outcome::Answered(reply)) => {
                    self.saw(reply.zxid.0)?;
                    if let Some(ask) = asked.remove(ticket) {
                        self.watch(ask, reply.zxid.0, reply.err);
                    }
                }
                Fact::Done(ticket, outcome) => {
                    let ask = asked.remove(ticket).filter(|_| *outcome == Outcome::ConnectionLost);
                    // The server has forgotten it with the connection, and is not told of it again.
                    if let Some(ask @ Ask::RemoveWatches { .. }) = ask {
                        self.watch(ask, 0, 0);
                    }
                }
                Fact::Fired(event) => self.fired(event)?,
                Fact::Changed(State::Connected(_)) => self.reconnected(),
                Fact::Changed(_) => {}
            }
        }
        Ok(())
    }

    /// An answer shows a state: what is due by then must have been told.
    fn saw(&mut self, zxid: i64) -> Result<(), Violation> {
        self.staying.saw(zxid)?;
        self.look_for_absent(zxid)?;
        let caught_up = std::mem::take(&mut self.caught_up);
        if caught_up > zxid {
            let what = format!("a change of {caught_up:#x} is told at {zxid:#x}");
            return Err(Violation::new("events", what));
        }
        match self.due.first() {
            Some((due, subject)) if *due <= zxid => {
                let what = format!("{subject:?} changed at {due:#x}, and {zxid:#x} is shown first");
                Err(Violation::new("events", what))
            }
            _ => Ok(()),
        }
    }

    /// Whoever waits for a node, and was away, has heard by now if it is there: then the wait goes on as before.
    fn look_for_absent(&mut self, zxid: i64) -> Result<(), Violation> {
        if !std::mem::take(&mut self.is_unsure) {
            return Ok(());
        }
        for (subject, (due, _)) in &mut self.watched {
            if *due != Due::Perhaps {
                continue;
            }
            let changes = self.changes.get(subject).map_or(&[][..], Vec::as_slice);
            let (before, after) = changes.split_at(changes.partition_point(|(at, _)| *at <= zxid));
            if before.last().is_some_and(|(_, kind)| *kind != EventType::NodeDeleted) {
                let what = format!("{subject:?} is there at {zxid:#x}, and nobody is told");
                return Err(Violation::new("events", what));
            }
            let next = after.first().map(|(at, _)| *at);
            *due = Due::At(next);
            self.due.extend(next.map(|next| (next, *subject)));
        }
        Ok(())
    }

    fn watch(&mut self, ask: &'c Ask, zxid: i64, err: i32) {
        let is_absent = err == ErrorCode::NoNode.code();
        let subject = match ask {
            Ask::Exists { path, watch: true } if err == 0 || is_absent => (Table::Data, path),
            Ask::GetData { path, watch: true } if err == 0 => (Table::Data, path),
            Ask::GetChildren { path, watch: true } if err == 0 => (Table::Children, path),
            Ask::AddWatch { path, below } if err == 0 => {
                self.staying.watches.entry((path, *below)).or_insert(zxid);
                return;
            }
            Ask::RemoveWatches { path, kind } if err == 0 => return self.remove(path, *kind),
            _ => return,
        };
        let subject = (subject.0, subject.1.as_str());
        let changes = self.changes.get(&subject).map_or(&[][..], Vec::as_slice);
        let next = changes.partition_point(|(change, _)| *change <= zxid);
        let due = changes.get(next).map(|(change, _)| *change);
        self.forget(&subject);
        self.due.extend(due.map(|due| (due, subject)));
        self.watched.insert(subject, (Due::At(due), is_absent));
    }

    fn remove(&mut self, path: &'c str, kind: WatchedKind) {
        let is_meant = |it| kind == it || kind == WatchedKind::Any;
        for (table, it) in
            [(Table::Data, WatchedKind::Data), (Table::Children, WatchedKind::Children)]
        {
            if is_meant(it) {
                self.forget(&(table, path));
            }
        }
        for (below, it) in
            [(false, WatchedKind::Persistent), (true, WatchedKind::PersistentRecursive)]
        {
            if is_meant(it) {
                self.staying.watches.remove(&(path, below));
            }
        }
    }

    fn forget(&mut self, subject: &Subject<'c>) -> Option<Due> {
        let (due, _) = self.watched.remove(subject)?;
        if let Due::At(Some(at)) = due {
            self.due.remove(&(at, *subject));
        }
        Some(due)
    }

    fn fired(&mut self, event: &'c WatchEvent) -> Result<(), Violation> {
        let WatchEvent { kind, path, zxid } = event;
        let wrong = |what: &str| {
            Err(Violation::new("events", format!("{kind:?} {path} at {zxid}: {what}")))
        };
        let dues: Vec<Due> = subjects(*kind, path).filter_map(|it| self.forget(&it)).collect();
        let change = Change { zxid: zxid.0, kind: *kind, path: path.clone() };
        let stays = if zxid.0 > 0 {
            self.staying.is_watched(&change)
        } else {
            // A watch that ends may tell on behalf of one that stays.
            self.staying.is_watched(&Change { zxid: i64::MAX, ..change.clone() })
        };
        if dues.is_empty() && !stays {
            return wrong("nobody watches that");
        }
        if stays && zxid.0 > 0 {
            self.staying.told.push(change);
        }
        let is_late = |due: &Due| *due != Due::Perhaps && *due != Due::At(Some(zxid.0));
        match zxid.0 {
            // Told after a reconnect: some change was missed.
            -1 if dues.contains(&Due::At(None)) => wrong("nothing has changed"),
            -1 if *kind == EventType::NodeDeleted && dues == [Due::Perhaps] && !stays => {
                wrong("it was not there")
            }
            -1 => {
                let due = dues.iter().filter_map(|due| match due {
                    Due::At(at) => *at,
                    Due::Perhaps => None,
                });
                self.caught_up = due.fold(self.caught_up, i64::max);
                Ok(())
            }
            _ if dues.iter().any(is_late) => wrong("that was not the first change"),
            _ => Ok(()),
        }
    }

    fn reconnected(&mut self) {
        self.staying.was_away = true;
        let absent = self.watched.iter().filter(|(_, (_, is_absent))| *is_absent);
        self.is_unsure = true;
        let absent: Vec<Subject<'c>> = absent.map(|(subject, _)| *subject).collect();
        for subject in absent {
            self.forget(&subject);
            self.watched.insert(subject, (Due::Perhaps, true));
        }
    }
}
