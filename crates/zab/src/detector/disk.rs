//! The health of the local disk, for every role: how long work has waited without any completion.
//!
//! The wait is sampled, and a long gap between two samples counts only in part. So a pause of the
//! process is not blamed on the disk.
//!
//! For example, the process is paused for five seconds during an fsync. That adds 200 ms to the
//! wait, and a stall takes 500 ms.
//!
//! An idle disk shows no stall, and an election waits for epoch files. So before its first
//! pre-vote, a voter *probes* its disk: it saves `acceptedEpoch` again, unchanged.

/// The number of samples within the threshold, while the disk has work.
const SAMPLES: i64 = 5;

/// The longest time between two samples, which keeps a lowered threshold accurate.
const INTERVAL_MS_MAX: i64 = 200;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct DiskMonitor {
    /// The writes of epoch files that are in flight.
    epoch_writes: u32,
    /// `None` while the disk is idle.
    wait: Option<Wait>,
    probe: Probe,
    /// See [`Peer::set_log_behind`](crate::Peer::set_log_behind).
    pub(crate) is_behind: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Probe {
    /// There is no current result, or an operation was slow.
    #[default]
    Needed,
    Started,
    Failed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Wait {
    length_ms: i64,
    sampled_at_ms: i64,
    threshold_ms: i64,
}

impl Wait {
    fn interval_ms(self) -> i64 {
        (self.threshold_ms / SAMPLES).clamp(1, INTERVAL_MS_MAX)
    }
}

impl DiskMonitor {
    pub(crate) fn begin_epoch_write(&mut self) {
        self.epoch_writes += 1;
    }

    pub(crate) fn end_epoch_write(&mut self) {
        self.epoch_writes = self.epoch_writes.saturating_sub(1);
    }

    /// True if the disk has work: an epoch file, or else the log.
    pub(crate) fn is_busy(&self, has_appends: bool) -> bool {
        has_appends || self.epoch_writes > 0
    }

    /// Starts to time the disk's work. It has stalled once that takes `threshold_ms`.
    pub(crate) fn start(&mut self, now_ms: i64, threshold_ms: i64) {
        self.wait = Some(Wait { length_ms: 0, sampled_at_ms: now_ms, threshold_ms });
    }

    /// Has the current wait count as a stall after this time at the latest.
    pub(crate) fn lower_threshold(&mut self, threshold_ms: i64) {
        if let Some(wait) = &mut self.wait {
            wait.threshold_ms = wait.threshold_ms.min(threshold_ms);
        }
    }

    pub(crate) fn sample(&mut self, now_ms: i64) {
        if let Some(wait) = self.wait.as_mut().filter(|wait| wait.sampled_at_ms < now_ms) {
            // A longer gap is a pause of the process, in which a completion could not be seen.
            wait.length_ms += (now_ms - wait.sampled_at_ms).min(2 * wait.interval_ms());
            wait.sampled_at_ms = now_ms;
        }
    }

    /// Ends the wait. If it has taken half the threshold, the disk counts as slow: an
    /// election waits for four epoch files in turn.
    pub(crate) fn stop(&mut self, now_ms: i64) {
        self.sample(now_ms);
        let was_slow = self.wait.take().is_some_and(|wait| 2 * wait.length_ms >= wait.threshold_ms);
        if was_slow {
            self.forget_probe();
        }
    }

    /// When the next sample is due; `None` while no work is being timed.
    pub(crate) fn due_ms(&self) -> Option<i64> {
        self.wait.map(|wait| wait.sampled_at_ms + wait.interval_ms())
    }

    /// The length of the wait, if it has reached the threshold.
    pub(crate) fn stalled_ms(&self) -> Option<i64> {
        self.wait.filter(|wait| wait.length_ms >= wait.threshold_ms).map(|wait| wait.length_ms)
    }

    pub(crate) fn is_stalled(&self) -> bool {
        self.stalled_ms().is_some()
    }

    /// Returns true if an epoch file must be written now, to find out whether the disk is fast.
    pub(crate) fn start_probe(&mut self) -> bool {
        let is_due = self.probe == Probe::Needed && self.epoch_writes == 0 && !self.is_stalled();
        if is_due {
            self.probe = Probe::Started;
            self.epoch_writes = 1;
        }
        is_due
    }

    pub(crate) fn fail_probe(&mut self) {
        self.end_epoch_write();
        self.probe = Probe::Failed;
    }

    pub(crate) fn forget_probe(&mut self) {
        self.probe = Probe::Needed;
    }

    /// True if the probe has completed, and neither it nor a later operation was slow.
    pub(crate) fn is_fast(&self) -> bool {
        self.probe == Probe::Started && self.epoch_writes == 0 && !self.is_stalled()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_time_that_the_process_has_lived_through_makes_a_stall() {
        for (samples_ms, expected_ms) in [
            (&[100, 200, 300, 400][..], None),
            (&[100, 200, 300, 400, 500], Some(500)),
            (&[100, 5100], None),
            (&[100, 5100, 5200, 5300], Some(500)),
        ] {
            let mut disk = DiskMonitor::default();
            disk.start(0, 500);
            samples_ms.iter().for_each(|now_ms| disk.sample(*now_ms));
            assert_eq!(disk.stalled_ms(), expected_ms, "{samples_ms:?}");
        }
    }
}
