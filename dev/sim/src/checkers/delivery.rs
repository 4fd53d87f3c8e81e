//! Checks delivered transactions against Zab's invariants I-1 to I-7 and I-10 (Ouyang et al.,
//! "Multi-Grained Specifications for Distributed System Model Checking and Verification", EuroSys
//! 2025, table 2).
//!
//! "Deliver" is the paper's word for apply. Transactions replayed at startup count as delivered
//! when the member starts serving.
//!
//! A transaction is identified by its zxid. `OnlineChecker` verifies that each zxid has only one
//! payload.

use std::collections::BTreeMap;

use base::Zxid;

use crate::checkers::Violation;
use crate::model::members::MemberList;

/// The state of an established epoch.
#[derive(Clone, Copy, Debug)]
struct Epoch {
    leader: usize,
    /// The last zxid of the epoch's initial history.
    initial: Zxid,
    /// The last zxid that the leader has broadcast. `delivered` is the last of these that any
    /// member has delivered.
    broadcast: Zxid,
    delivered: Zxid,
}

/// Tracks the established epochs and checks deliveries against them.
#[derive(Debug, Default)]
pub(crate) struct DeliveryChecker {
    epochs: BTreeMap<i64, Epoch>,
    /// The end of the history that came from a backup. It is unknown, and so unbounded, until the
    /// first leader serves.
    restored: Zxid,
    /// The servers that have saved each `currentEpoch`, with the end of their durable logs then.
    joined: BTreeMap<i64, BTreeMap<usize, Zxid>>,
}

fn epoch_of(zxid: Zxid) -> i64 {
    i64::from(zxid.epoch().0)
}

fn require(holds: bool, invariant: &str, what: impl FnOnce() -> String) -> Result<(), Violation> {
    let violation = || Violation::new("agreement", format!("{} ({invariant})", what()));
    holds.then_some(()).ok_or_else(violation)
}

impl DeliveryChecker {
    pub(crate) fn after_restore() -> DeliveryChecker {
        DeliveryChecker { restored: Zxid(i64::MAX), ..DeliveryChecker::default() }
    }

    /// Records that a member serves the snapshot of an online restore, which ends at `zxid`.
    pub(crate) fn on_restored(&mut self, zxid: Zxid) {
        self.restored = self.restored.max(zxid);
    }

    /// True if the transaction is from before a restore, and so was not seen being broadcast.
    pub(crate) fn is_restored(&self, zxid: Zxid) -> bool {
        zxid <= self.restored
    }

    /// True if a serving member has delivered the transaction.
    pub(crate) fn is_delivered(&self, zxid: Zxid) -> bool {
        self.is_restored(zxid)
            || self.epochs.get(&epoch_of(zxid)).is_some_and(|epoch| zxid <= epoch.delivered)
    }

    pub(crate) fn on_current_epoch_saved(&mut self, server: usize, epoch: i64, durable: Zxid) {
        self.joined.entry(epoch).or_default().insert(server, durable);
    }

    /// True if a quorum has begun a later epoch with a history that ends at this transaction. That
    /// commits it, even if the leader steps down before any member serves.
    pub(crate) fn ends_initial_history(&self, zxid: Zxid, members: &MemberList) -> bool {
        let mut later = self.joined.range(epoch_of(zxid) + 1..);
        later.any(|(_, ends)| members.is_quorum(|server| ends.get(&server) == Some(&zxid)))
    }

    /// The server that has proposed this transaction.
    pub(crate) fn leader_of(&self, zxid: Zxid) -> Option<usize> {
        self.epochs.get(&epoch_of(zxid)).map(|epoch| epoch.leader)
    }

    /// The newest epoch that was established.
    pub(crate) fn newest_epoch(&self) -> Option<i64> {
        self.epochs.keys().next_back().copied()
    }

    /// The last zxid of the initial history of this transaction's epoch.
    pub(crate) fn before_epoch_of(&self, zxid: Zxid) -> Zxid {
        self.epochs.get(&epoch_of(zxid)).map_or(Zxid::ZERO, |epoch| epoch.initial)
    }

    /// Checks a server that starts leading `epoch` with history up to `initial`.
    pub(crate) fn on_leader(
        &mut self,
        leader: usize,
        epoch: i64,
        initial: Zxid,
    ) -> Result<(), Violation> {
        if self.epochs.is_empty() {
            self.restored = self.restored.min(initial);
        }
        let new = Epoch { leader, initial, broadcast: Zxid::ZERO, delivered: Zxid::ZERO };
        let other = self.epochs.insert(epoch, new).map(|other| other.leader);
        require(other.is_none(), "I-1, primary uniqueness", || {
            format!("leads epoch {epoch}, as server {} did", other.unwrap_or(leader))
        })?;
        let restored = if epoch_of(self.restored) <= epoch { self.restored } else { Zxid::ZERO };
        let earlier =
            self.epochs.range(..epoch).map(|(_, it)| it.delivered).fold(restored, Zxid::max);
        require(earlier <= initial, "I-7, primary integrity", || {
            format!("leads epoch {epoch} with {initial}, but {earlier} was delivered")
        })?;
        if initial == Zxid::ZERO { Ok(()) } else { self.on_delivery(None, initial) }
    }

    /// Checks a learner that starts serving in `epoch` with history up to `last`.
    pub(crate) fn on_learner(&mut self, epoch: i64, last: Zxid) -> Result<(), Violation> {
        // The epoch may be unknown, if the leader failed just before it would have served.
        let is_consistent = |it: &Epoch| it.initial == last || epoch_of(last) == epoch;
        require(
            self.epochs.get(&epoch).is_none_or(is_consistent),
            "I-10, history consistency",
            || format!("serves in epoch {epoch} with {last}, which is not its leader's history"),
        )?;
        if last == Zxid::ZERO { Ok(()) } else { self.on_delivery(None, last) }
    }

    /// Records a logged transaction. It counts as broadcast if `server` leads its epoch.
    pub(crate) fn on_logged(&mut self, server: usize, zxid: Zxid) {
        if let Some(epoch) = self.epochs.get_mut(&epoch_of(zxid)).filter(|it| it.leader == server) {
            epoch.broadcast = epoch.broadcast.max(zxid);
        }
    }

    /// Checks the delivery of `zxid`. `before` is the transaction delivered just before it, if
    /// known.
    pub(crate) fn on_delivery(
        &mut self,
        before: Option<Zxid>,
        zxid: Zxid,
    ) -> Result<(), Violation> {
        if self.is_restored(zxid) {
            return Ok(());
        }
        let own = self.epochs.get_mut(&epoch_of(zxid)).filter(|epoch| zxid <= epoch.broadcast);
        require(own.is_some(), "I-2, integrity", || {
            format!("delivers {zxid}, which no leader broadcast")
        })?;
        if let Some(epoch) = own {
            epoch.delivered = epoch.delivered.max(zxid);
        }
        let later = self.epochs.range(epoch_of(zxid) + 1..).find(|(_, later)| later.initial < zxid);
        require(later.is_none(), "I-3, agreement", || {
            format!("delivers {zxid}, but epoch {} began without it", later.map_or(0, |it| *it.0))
        })?;
        let Some(before) = before else { return Ok(()) };
        let what = || format!("delivers {zxid} after {before}");
        require(epoch_of(before) <= epoch_of(zxid), "I-6, global primary order", what)?;
        match zxid.counter() {
            1 => require(before == self.before_epoch_of(zxid), "I-4, total order", what),
            _ => require(before.next() == zxid, "I-5, local primary order", what),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn zxid(epoch: i64, counter: i64) -> Zxid {
        Zxid(epoch << 32 | counter)
    }

    /// Server 0 has broadcast four transactions in epoch 1. Server 1 has started epoch 2 with three
    /// of them, and broadcast two.
    fn two_epochs() -> DeliveryChecker {
        let mut checker = DeliveryChecker::default();
        checker.on_leader(0, 1, Zxid::ZERO).unwrap();
        checker.on_logged(0, zxid(1, 4));
        checker.on_leader(1, 2, zxid(1, 3)).unwrap();
        checker.on_logged(1, zxid(2, 2));
        checker.on_logged(0, zxid(2, 3));
        checker
    }

    #[test]
    fn a_consistent_history_is_accepted() {
        let mut checker = two_epochs();
        checker.on_learner(2, zxid(1, 3)).unwrap();
        let all = [Zxid::ZERO, zxid(1, 1), zxid(1, 2), zxid(1, 3), zxid(2, 1), zxid(2, 2)];
        all.windows(2).for_each(|two| checker.on_delivery(Some(two[0]), two[1]).unwrap());
        checker.on_learner(2, zxid(2, 1)).unwrap();
        checker.on_leader(0, 3, zxid(2, 2)).unwrap();
    }

    #[test]
    fn each_invariant_rejects_a_violating_history() {
        let deliver = |before, zxid| two_epochs().on_delivery(Some(before), zxid);
        for (result, invariant) in [
            (two_epochs().on_leader(0, 2, zxid(1, 3)), "I-1,"),
            (deliver(zxid(2, 2), zxid(2, 3)), "I-2,"),
            (deliver(zxid(1, 3), zxid(1, 4)), "I-3,"),
            (deliver(zxid(1, 2), zxid(2, 1)), "I-4,"),
            (deliver(zxid(1, 1), zxid(1, 3)), "I-5,"),
            (deliver(zxid(2, 1), zxid(1, 3)), "I-6,"),
            (two_epochs().on_leader(0, 3, zxid(1, 2)), "I-7,"),
            (two_epochs().on_learner(2, zxid(1, 2)), "I-10,"),
        ] {
            let what = result.expect_err(invariant).what;
            assert!(what.contains(invariant), "{invariant} {what}");
        }
    }
}
