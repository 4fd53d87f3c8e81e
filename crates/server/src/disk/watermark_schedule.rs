//! When the durability watermark is fsynced. That fsync delays the next write, so it gets only a
//! small share of the disk's time, however slow the disk is.

use std::time::Duration;

/// The shortest idle time before the fsync. The longest is `INTERVAL_MAX`.
const IDLE_DELAY: Duration = Duration::from_millis(100);

/// Under load, the watermark takes 1 part in this many of the time, but a fast disk fsyncs it at
/// least once per `INTERVAL_MAX`.
const TIME_DIVISOR: u32 = 200;
const INTERVAL_MAX: Duration = Duration::from_secs(1);

/// The interval lasts at least this many fsyncs of the log, up to `SLOW_DISK_WAIT_MAX`.
const SLOW_DISK_FSYNCS: u32 = 10;
const SLOW_DISK_WAIT_MAX: Duration = Duration::from_secs(30);

/// The durations of the last fsyncs.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct WatermarkSchedule {
    pub(super) log_fsync: Duration,
    pub(super) watermark_fsync: Duration,
}

impl WatermarkSchedule {
    /// For how long to wait for more work, if the watermark has been behind for `age`. `None` if its
    /// fsync is due at once.
    pub(super) fn idle_delay(self, age: Duration) -> Option<Duration> {
        let least = SLOW_DISK_WAIT_MAX.min(self.log_fsync * SLOW_DISK_FSYNCS);
        let interval = INTERVAL_MAX.min(self.watermark_fsync * TIME_DIVISOR).max(least);
        (age < interval).then(|| least.clamp(IDLE_DELAY, INTERVAL_MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn delay_ms(fsync_ms: u64, age_ms: u64) -> Option<u128> {
        let fsync = Duration::from_millis(fsync_ms);
        let schedule = WatermarkSchedule { log_fsync: fsync, watermark_fsync: fsync };
        schedule.idle_delay(Duration::from_millis(age_ms)).map(|delay| delay.as_millis())
    }

    #[test]
    fn a_fast_disk_fsyncs_the_watermark_within_a_second() {
        assert_eq!([delay_ms(1, 199), delay_ms(1, 200)], [Some(100), None]);
        assert_eq!([delay_ms(10, 999), delay_ms(10, 1000)], [Some(100), None]);
    }

    #[test]
    fn a_slow_disk_does_not_fsync_the_watermark_after_each_write() {
        assert_eq!([delay_ms(2000, 2000), delay_ms(2000, 20_000)], [Some(1000), None]);
    }
}
