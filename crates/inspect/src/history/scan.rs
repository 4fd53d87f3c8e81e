//! Answers a query from a snapshot and the transactions after it, and decides what they cover.

use std::ops::ControlFlow;

use base::Zxid;
use tree::Owner;
use wire::LogEntry;

use super::change::{Change, Operation};
use super::event::{Emit, Event, Summary};
use super::moment::{Moment, Point};
use super::query::{Listing, Query};
use super::start::{Lookahead, Start};
use super::subtree::{Subtree, check_memory};
use crate::Result;

/// The limits of a scan.
#[derive(Clone, Copy)]
pub(super) struct Bounds {
    /// The last transaction that counts, if not all do.
    pub(super) committed: Option<Zxid>,
    /// The time until which no transaction followed the last one, if that is known.
    pub(super) current_ms: Option<i64>,
    pub(super) bytes_max: usize,
}

/// Transactions that the files lack.
struct Gap {
    /// `None` before the oldest snapshot.
    after: Option<Point>,
    /// The next transaction, or until that is read, the snapshot.
    until: Point,
}

pub(super) struct Scan<'q> {
    query: &'q Query,
    bounds: Bounds,
    pub(super) start: Start,
    subtree: Subtree<'q>,
    /// The last applied transaction, and the tree's digest after it.
    pub(super) at: Point,
    digest: Option<u64>,
    /// The last transaction that was read. It is after `at` once the scan has passed its end.
    pub(super) read: Point,
    /// The first transaction of a listing.
    from: Option<Point>,
    gaps: Vec<Gap>,
    lookahead: Lookahead,
    /// True if a transaction after the moment of a state was read.
    has_passed: bool,
}

impl<'q> Scan<'q> {
    pub(super) fn new(
        query: &'q Query,
        bounds: Bounds,
        (start, subtree): (Start, Subtree<'q>),
    ) -> Result<Scan<'q>> {
        let mut scan = Scan {
            query,
            bounds,
            start,
            subtree,
            at: start.point,
            digest: start.digest,
            read: start.point,
            from: None,
            gaps: Vec::new(),
            lookahead: Lookahead::default(),
            has_passed: false,
        };

        if query.moment().is_some() && !start.is_initial() {
            scan.record_gap(None);
        }
        scan.check_memory().map(|()| scan)
    }

    /// Continues at a snapshot that the log does not lead to.
    pub(super) fn resume(
        &mut self,
        load: impl FnOnce() -> Result<(Start, Subtree<'q>)>,
    ) -> Result<()> {
        self.subtree = Subtree::new(self.query.selection(), false);
        (self.start, self.subtree) = load()?;

        let start = self.start;
        let last = self.at;
        // Java names a snapshot after the start of an epoch, which is no transaction.
        let is_equal = start.is_initial() && last.zxid.counter() == 0
            || start.digest.is_some() && start.digest == self.digest;
        self.at = start.point;
        self.read = start.point;
        self.digest = start.digest;
        if is_equal && start.point.zxid.counter() == 0 && start.changed <= last.zxid {
            self.at.time_ms = last.time_ms;
        } else {
            self.record_gap(Some(last));
        }
        self.check_memory()
    }

    fn record_gap(&mut self, after: Option<Point>) {
        let Point { zxid, time_ms } = self.at;
        let is_earlier = self.query.moment().is_some_and(|since| match since {
            Moment::Zxid(since) => zxid < since || zxid == since && zxid.counter() == 0,
            Moment::Time(since) => time_ms.is_some_and(|it| it < since),
        });
        if !is_earlier {
            self.gaps.push(Gap { after, until: Point { zxid: zxid.next(), time_ms: None } });
        }
    }

    fn check_memory(&self) -> Result<()> {
        check_memory(self.subtree.bytes, self.bounds.bytes_max)
    }

    /// True if the transactions from `zxid` on are no part of the result.
    pub(super) fn ends_before(&self, zxid: Zxid) -> bool {
        self.has_passed
            || self.bounds.committed.is_some_and(|committed| committed < zxid)
            || matches!(self.query, Query::State(_, Moment::Zxid(wanted)) if *wanted < zxid)
    }

    /// Takes the next entry of the log. Breaks once no further one is needed.
    pub(super) fn handle(
        &mut self,
        entry: &LogEntry<'_>,
        emit: Emit<'_>,
    ) -> Result<ControlFlow<()>> {
        let header = &entry.header;
        let point = Point { zxid: header.zxid, time_ms: Some(header.time_ms) };
        if point.zxid <= self.read.zxid {
            if point.zxid == self.at.zxid {
                self.at = point;
            }
            return Ok(ControlFlow::Continue(()));
        }
        self.read = point;

        let mut looks_ahead = false;
        if let Query::State(_, moment) = self.query {
            self.has_passed |= moment.compare(header).is_lt();
            looks_ahead = self.start.has_open_end();
        }
        if !self.ends_before(point.zxid) {
            self.apply(entry, point, emit)?;
        } else if looks_ahead
            && self.lookahead.is_shown(&mut self.subtree, self.query.selection(), entry)?
        {
            self.start.exact_from = self.start.exact_from.max(point.zxid);
        }

        let is_done = !looks_ahead && self.ends_before(point.zxid.next());
        Ok(if is_done { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
    }

    fn apply(&mut self, entry: &LogEntry<'_>, point: Point, emit: Emit<'_>) -> Result<()> {
        let header = &entry.header;
        if let Some(gap) = self.gaps.last_mut().filter(|gap| gap.until.time_ms.is_none()) {
            gap.until = point;
        }

        if let (Query::Changes(Listing { since, .. }), None) = (self.query, self.from) {
            let order = since.map(|since| since.compare(header));
            self.gaps.retain(|_| order.is_none_or(|it| it.is_lt()));
            self.from = order.is_none_or(|it| it.is_le()).then_some(point);
        }

        let selection = self.query.selection();
        let has_values = self.query.needs_values();
        let is_listed = self.from.is_some();
        let is_fuzzy = point.zxid <= self.start.exact_from;
        self.subtree.for_each_edit(entry, &mut |subtree, edit| {
            if !is_listed || !selection.contains(edit.path) {
                subtree.apply(header, edit);
                return Ok(());
            }

            let acl = |subtree: &Subtree<'_>| Some(subtree.znodes.get(edit.path)?.acl.clone());
            let before =
                has_values.then(|| subtree.old_value(edit, header.zxid, is_fuzzy)).flatten();
            let owner = |subtree: &Subtree<'_>| Some(subtree.znodes.get(edit.path)?.owner());
            let old_owner = owner(subtree);
            let old_acl = before.as_ref().and_then(|_| acl(subtree));

            subtree.apply(header, edit);
            let new_owner = owner(subtree);
            let created = new_owner.filter(|_| edit.operation == Operation::Create);
            emit(Event::Change(Change {
                zxid: header.zxid,
                time_ms: header.time_ms,
                session: header.session,
                cxid: header.cxid,
                operation: edit.operation,
                cause: edit.cause,
                path: edit.path.to_owned(),
                is_ephemeral: [old_owner, new_owner]
                    .iter()
                    .any(|it| matches!(it, Some(Owner::Session(_)))),
                is_container: created == Some(Owner::Container),
                ttl_ms: if let Some(Owner::Ttl(ttl_ms)) = created { Some(ttl_ms) } else { None },
                parent_counter: (edit.operation == Operation::Create && edit.version != -1)
                    .then_some(edit.version),
                before,
                after: has_values.then(|| edit.new_value()).flatten(),
                acls: [old_acl, acl(subtree)],
            }))
        })?;

        self.at = point;
        self.digest = entry.digest.map(|it| it.tree_digest.cast_unsigned());
        self.check_memory()
    }

    /// True if the state has parts of later transactions.
    pub(super) fn is_fuzzy(&self) -> bool {
        matches!(self.query, Query::State(..)) && self.at.zxid < self.start.exact_from
    }

    /// Explains why the state is not that of its moment, if it is not.
    pub(super) fn find_shortfall(&self) -> Option<String> {
        let &Query::State(_, moment) = self.query else { return None };
        let Scan { at, has_passed, bounds, .. } = *self;
        let (is_early, is_reached) = match moment {
            Moment::Zxid(zxid) => {
                let is_known = has_passed || bounds.committed == Some(zxid);
                (zxid < at.zxid, zxid == at.zxid || zxid.counter() == 0 && is_known)
            }
            Moment::Time(ms) => (
                at.time_ms.is_none_or(|it| ms < it),
                has_passed || Some(ms) <= bounds.current_ms.max(at.time_ms),
            ),
        };

        let reason = match self.gaps.last().and_then(|gap| gap.after) {
            Some(after) if is_early => format!(": it has a gap between {after} and {at}"),
            _ if is_early => String::new(),
            _ if self.is_fuzzy() => format!(
                ": the fuzzy snapshot before it is exact only from {}",
                self.start.exact_from
            ),
            _ if is_reached => return None,
            _ if has_passed => format!(": there is no such transaction; the one before it is {at}"),
            _ => format!(": the last transaction that it has before then is {at}"),
        };
        Some(format!("the history does not cover {moment}{reason}"))
    }

    /// Emits the znodes of a state, which must have no shortfall.
    pub(super) fn finish(self, emit: Emit<'_>) -> Result<Summary> {
        let to = self.at;
        let mut summary = Summary { from: self.from.unwrap_or(to), to, ..Summary::default() };
        let Query::Changes(Listing { since, .. }) = *self.query else {
            for (path, znode) in self.subtree.znodes {
                emit(Event::Znode(path.into(), *znode))?;
            }
            return Ok(summary);
        };

        summary.missing.extend(self.gaps.iter().map(|Gap { after, until }| match after {
            Some(after) if after.zxid.epoch() < until.zxid.epoch() => format!(
                "the history has a gap between {after} and {until}, and the last changes before it \
                 may never have been committed; ask another member"
            ),
            Some(after) => format!("the history has a gap between {after} and {until}"),
            None => {
                format!("the history does not go back that far; the earliest moment is {until}")
            }
        }));

        let is_late = |since: &Moment| match *since {
            Moment::Zxid(zxid) => {
                zxid > to.zxid.max(self.bounds.committed.unwrap_or_default()).next()
            }
            Moment::Time(ms) => self.from.is_none() && Some(ms) > self.bounds.current_ms,
        };
        summary.missing.extend(
            since
                .filter(is_late)
                .map(|it| format!("the history does not cover {it}; it ends at {to}")),
        );
        Ok(summary)
    }
}

#[cfg(test)]
mod tests {
    use base::SessionId;
    use wire::{DeleteTxn, SetAclTxn, StatPersisted, Txn, TxnHeader};

    use super::*;

    #[test]
    fn a_snapshot_without_a_digest_is_fuzzy_if_it_shows_a_later_delete_or_acl() {
        let delete = |path: &'static str| Txn::Delete(DeleteTxn { path: path.into() });
        let set_acl = |version| Txn::SetAcl(SetAclTxn { path: "/a".into(), acl: None, version });
        let query = Query::decode("path=/a&depth=subtree&at=0x5").unwrap();
        for (txn, is_fuzzy) in [
            (delete("/a/b"), true),
            (delete("/a"), false),
            (delete("/b"), false),
            (set_acl(1), true),
            (set_acl(2), false),
        ] {
            let mut subtree = Subtree::new(query.selection(), true);
            subtree.insert("/a", None, None, StatPersisted { aversion: 1, ..Default::default() });
            let start = Start { point: Point { zxid: Zxid(5), time_ms: None }, ..Start::default() };
            let bounds = Bounds { committed: None, current_ms: None, bytes_max: usize::MAX };
            let mut scan = Scan::new(&query, bounds, (start, subtree)).unwrap();
            let header = TxnHeader {
                session: SessionId(1),
                cxid: 1,
                zxid: Zxid(6),
                time_ms: 0,
                op: txn.op().code(),
            };
            let entry = LogEntry { header, txn, digest: None };
            assert!(scan.handle(&entry, &mut |_| Ok(())).unwrap().is_continue());
            assert_eq!(scan.find_shortfall().is_some(), is_fuzzy, "{entry:?}");
        }
    }
}
