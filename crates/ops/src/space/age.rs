//! Decides whether a znode's last change is older than a cutoff.
//!
//! A change of the children leaves a zxid (`pzxid`), but no time. Zxids and times rise together, so
//! the change is old if any znode was created or set with that zxid or a later one, and yet before
//! the cutoff.

use rookeeper_client::{Stat, Zxid};

/// The zxid of the last change of a znode or of its child list.
pub(super) fn last_change(stat: &Stat) -> Zxid {
    stat.mzxid.max(stat.pzxid)
}

/// On which side of a cutoff a change lies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Age {
    Old,
    Young,
    InDoubt,
}

/// A time, and the zxids that are known to lie around it.
#[derive(Clone)]
pub(super) struct Cutoff {
    pub(super) time_ms: i64,
    now_ms: i64,
    /// The highest zxid with a time up to the cutoff.
    pub(super) last_old: Zxid,
    /// The lowest zxid with a later time.
    first_young: Zxid,
}

impl Cutoff {
    pub(super) fn new(now_ms: i64, age_ms: i64) -> Cutoff {
        let time_ms = now_ms.saturating_sub(age_ms);
        Cutoff { time_ms, now_ms, last_old: Zxid::ZERO, first_young: Zxid(i64::MAX) }
    }

    /// Learns the times of a znode's two dated zxids.
    pub(super) fn observe(&mut self, stat: &Stat) {
        for (zxid, time_ms) in [(stat.czxid, stat.ctime), (stat.mzxid, stat.mtime)] {
            if time_ms <= self.time_ms {
                self.last_old = self.last_old.max(zxid);
            } else if time_ms <= self.now_ms {
                // One time in the future must not put all later changes in doubt, maybe for years.
                self.first_young = self.first_young.min(zxid);
            }
        }
    }

    pub(super) fn age_of(&self, zxid: Zxid) -> Age {
        match (zxid <= self.last_old, zxid >= self.first_young) {
            (true, false) => Age::Old,
            (false, true) => Age::Young,
            // Both hold if a leader's clock was behind that of an earlier one.
            _ => Age::InDoubt,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The ages of the zxids 10, 20 and 30, with the cutoff at 500 and the present at 1000.
    fn ages(dated: &[(i64, i64)]) -> [Age; 3] {
        let mut cutoff = Cutoff::new(1000, 500);
        for &(zxid, mtime) in dated {
            cutoff.observe(&Stat { mzxid: Zxid(zxid), mtime, ..Stat::default() });
        }
        [10, 20, 30].map(|zxid| cutoff.age_of(Zxid(zxid)))
    }

    #[test]
    fn a_change_between_an_old_and_a_young_one_is_in_doubt() {
        assert_eq!(ages(&[(10, 500), (30, 501)]), [Age::Old, Age::InDoubt, Age::Young]);
    }

    #[test]
    fn a_clock_that_went_back_makes_nothing_old() {
        assert_eq!(ages(&[(15, 900), (30, 1)]), [Age::Old, Age::InDoubt, Age::InDoubt]);
    }

    #[test]
    fn a_time_in_the_future_dates_nothing() {
        assert_eq!(ages(&[(5, 9000), (30, 400)]), [Age::Old; 3]);
    }
}
