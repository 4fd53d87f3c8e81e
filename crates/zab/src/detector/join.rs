//! Detects an elected leader that falls silent before this server has joined its epoch. The quorum
//! link is idle while either side waits for its disk, so the learner asks on the election link.
//!
//! For example, server 2 wins an election and is paused. Its learners ask it every 300 ms, and leave
//! it after 1.2 s instead of after `initLimit`.
//!
//! The watch runs for `syncLimit` after the server has served with fast failover, since ZooKeeper
//! may have had no election in that time. A longer synchronization is too costly to give up.

use crate::timing::Timing;

/// The leader is left after this many half timeouts of silence, plus one per failed attempt.
const SILENT_TICKS_MAX: u32 = 3;

/// What a joining learner does about its leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum JoinVerdict {
    Wait,
    Ask,
    Leave,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Timer {
    due_ms: i64,
    interval_ms: i64,
    /// The number of times that the timer has fired since the leader was last heard.
    ticks: u32,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct JoinWatch {
    /// Joins are watched for `syncLimit` from this time.
    from_ms: Option<i64>,
    timer: Option<Timer>,
}

impl JoinWatch {
    pub(super) fn record_served(&mut self, now_ms: i64) {
        self.from_ms = Some(now_ms);
    }

    /// Records a packet or a notification from the leader.
    pub(crate) fn record_heard(&mut self) {
        if let Some(timer) = &mut self.timer {
            timer.ticks = 0;
        }
    }

    /// Starts or stops the timer. `timeout_ms` is `None` unless this server joins a leader.
    pub(crate) fn update(&mut self, timeout_ms: Option<i64>, now_ms: i64, timing: &Timing) {
        let has_served_recently = self.from_ms > Some(now_ms - timing.sync_ms);
        let Some(timeout_ms) = timeout_ms.filter(|_| has_served_recently) else {
            self.timer = None;
            return;
        };

        let interval_ms = (timeout_ms / 2).max(1);
        self.timer.get_or_insert(Timer { due_ms: now_ms + interval_ms, interval_ms, ticks: 0 });
    }

    pub(super) fn due_ms(&self) -> Option<i64> {
        self.timer.map(|timer| timer.due_ms)
    }

    /// Runs the timer. `has_other_quorum` tells whether another leader could be elected.
    pub(crate) fn tick(
        &mut self,
        now_ms: i64,
        failures: u32,
        has_other_quorum: bool,
    ) -> JoinVerdict {
        let Some(timer) = self.timer.as_mut().filter(|it| it.due_ms <= now_ms) else {
            return JoinVerdict::Wait;
        };
        timer.due_ms = now_ms + timer.interval_ms;
        timer.ticks += 1;

        let is_silent = timer.ticks > SILENT_TICKS_MAX + failures;
        if is_silent && has_other_quorum { JoinVerdict::Leave } else { JoinVerdict::Ask }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::FAST;

    #[test]
    fn a_silent_leader_is_left_only_soon_after_serving_and_for_another_quorum() {
        for (served_ms, failures, has_other_quorum, expected_ms) in [
            (0, 0, true, Some(1200)),
            (0, 2, true, Some(1800)),
            (0, 0, false, None),
            (-FAST.sync_ms, 0, true, None),
        ] {
            let mut watch = JoinWatch::default();
            watch.record_served(served_ms);
            let left_ms = (0..FAST.init_ms).step_by(100).find(|&now_ms| {
                watch.update(Some(600), now_ms, &FAST);
                watch.tick(now_ms, failures, has_other_quorum) == JoinVerdict::Leave
            });
            assert_eq!(left_ms, expected_ms, "{served_ms}, {failures}, {has_other_quorum}");
        }
    }
}
