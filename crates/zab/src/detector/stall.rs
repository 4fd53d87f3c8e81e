//! Whether a server whose [disk](super::disk) has stalled should step aside. That helps only if the
//! others' disks are better, so each way of stepping aside is limited.
//!
//! For example, all three disks take a second per fsync. The first elected server yields, and
//! abstains. The second finds no quorum that has not abstained, so it waits for its disk and leads.

use alloc::collections::BTreeMap;

use base::{ServerId, mutant};

use crate::timing::Timing;

/// The shortest wait that counts as a stall under fast failover, in milliseconds.
const STALL_MS_MIN: i64 = 500;

/// After a hand-over because of a disk stall, neither server starts another for this long.
const HAND_OVER_BACKOFF_MS: i64 = 30_000;

/// The wait that counts as a stall. It ends before the failover timeout, so that a disk which hangs
/// on a leader's last proposal is known before the pre-vote.
pub(crate) fn stall_threshold_ms(has_failover: bool, timing: &Timing) -> i64 {
    let limit_ms = timing.sync_ms.min(timing.init_ms).max(1);
    mutant!(StallUnnoticed, return limit_ms);

    let failover_ms = timing.failover_ms.filter(|_| has_failover);
    failover_ms.map_or(limit_ms, |ms| (ms - ms / 6).max(STALL_MS_MIN).min(limit_ms))
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct StallPolicy {
    /// When each voter has last abstained.
    abstentions: BTreeMap<ServerId, i64>,
    /// When this server has last yielded an election, if it has not served since.
    yielded_at_ms: Option<i64>,
    /// Before this time, a short stall starts no hand-over.
    backoff_until_ms: i64,
}

impl StallPolicy {
    pub(crate) fn record_abstention(&mut self, voter: ServerId, now_ms: i64) {
        self.abstentions.insert(voter, now_ms);
    }

    pub(super) fn forget(&mut self, voter: ServerId) {
        self.abstentions.remove(&voter);
    }

    /// True if the voter has abstained within `initLimit`.
    pub(crate) fn has_abstained(&self, voter: ServerId, now_ms: i64, timing: &Timing) -> bool {
        self.abstentions.get(&voter).is_some_and(|at_ms| *at_ms >= now_ms - timing.init_ms)
    }

    /// Returns true if an elected server may yield now: once per `initLimit` without a leader.
    pub(crate) fn try_yield(&mut self, now_ms: i64, timing: &Timing) -> bool {
        let may_yield = self.yielded_at_ms < Some(now_ms - timing.init_ms);
        if may_yield {
            self.yielded_at_ms = Some(now_ms);
        }
        may_yield
    }

    pub(super) fn record_served(&mut self) {
        self.yielded_at_ms = None;
    }

    /// Records that this server hands over or takes over because of a stall.
    pub(crate) fn record_hand_over(&mut self, now_ms: i64) {
        self.backoff_until_ms = now_ms + HAND_OVER_BACKOFF_MS;
    }

    pub(crate) fn may_hand_over(&self, stalled_ms: i64, now_ms: i64, timing: &Timing) -> bool {
        now_ms >= self.backoff_until_ms || stalled_ms >= timing.sync_ms
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::FAST;

    #[test]
    fn a_second_hand_over_needs_a_long_stall_or_a_quiet_time() {
        let mut policy = StallPolicy::default();
        policy.record_hand_over(0);
        for (stalled_ms, now_ms, expected) in
            [(1000, 29_999, false), (1000, 30_000, true), (FAST.sync_ms, 20_000, true)]
        {
            assert_eq!(policy.may_hand_over(stalled_ms, now_ms, &FAST), expected, "at {now_ms}");
        }
    }

    #[test]
    fn a_server_yields_once_per_init_limit() {
        let mut policy = StallPolicy::default();
        let yields = [0, FAST.init_ms, FAST.init_ms + 1].map(|ms| policy.try_yield(ms, &FAST));
        assert_eq!(yields, [true, false, true]);
    }
}
