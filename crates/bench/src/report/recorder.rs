//! Latency and throughput recording during a phase.

use std::time::{Duration, Instant};

use hdrhistogram::Histogram;
use rustix::time::{ClockId, clock_gettime};

use crate::report::SecondStats;

/// Latencies are recorded up to ten minutes, with three significant digits.
const LATENCY_US_MAX: u64 = 600_000_000;

/// The progress of a run, reported once per second.
#[derive(Debug, Clone, Copy)]
pub struct ProgressUpdate {
    /// The current stage, such as `filling` or `measuring`.
    pub stage: &'static str,
    /// Time since the stage started.
    pub elapsed: Duration,
    /// Throughput during the last second.
    pub operations_per_second: u64,
    /// 99th percentile of the last second's latencies, in microseconds.
    pub p99_us: u64,
    /// Completed and total work of the stage, if known.
    pub progress: Option<(u64, u64)>,
}

/// A callback that receives each [`ProgressUpdate`] of a run.
pub type ProgressFn<'a> = &'a mut dyn FnMut(&ProgressUpdate);

pub(crate) fn new_histogram() -> Histogram<u64> {
    Histogram::new_with_max(LATENCY_US_MAX, 3).expect("bounds are constants")
}

pub(crate) fn in_us(latency: Duration) -> u64 {
    u64::try_from(latency.as_micros()).unwrap_or(u64::MAX)
}

/// Measurements between the warm-up and the end of a phase.
pub(crate) struct PhaseStats {
    /// Latencies, indexed by `Workload::kind`; `None` for a kind without records.
    pub(crate) by_kind: Vec<Option<Histogram<u64>>>,
    pub(crate) elapsed: Duration,
    pub(crate) timeline: Vec<SecondStats>,
    /// CPU time of this process during the measurement.
    pub(crate) cpu: Duration,
    /// Open-loop requests that were due but never sent.
    pub(crate) missed: u64,
}

/// Latencies of one kind of request, for the current second and for all earlier ones.
struct KindHistograms {
    current: Histogram<u64>,
    total: Histogram<u64>,
}

pub(crate) struct Recorder<'a> {
    begin: Instant,
    end: Option<Instant>,
    last: Instant,
    kinds: Vec<Option<KindHistograms>>,
    timeline: Vec<SecondStats>,
    /// End of the current second. During the warm-up, the start of the first second.
    next_second: Instant,
    is_warmed_up: bool,
    cpu_before: Duration,
    stage: &'static str,
    /// The number of operations of the stage; `u64::MAX` if it is not known.
    budget: u64,
    on_progress: ProgressFn<'a>,
}

impl<'a> Recorder<'a> {
    /// Records from `begin` until `end`, or until the last reply if there is no end.
    pub(crate) fn new(
        stage: &'static str,
        begin: Instant,
        end: Option<Instant>,
        on_progress: ProgressFn<'a>,
    ) -> Self {
        Self {
            begin,
            end,
            last: begin,
            kinds: Vec::new(),
            timeline: Vec::new(),
            next_second: begin,
            is_warmed_up: false,
            cpu_before: cpu(),
            stage,
            budget: u64::MAX,
            on_progress,
        }
    }

    pub(crate) fn with_budget(self, budget: u64) -> Self {
        Self { budget, ..self }
    }

    /// True once the time limit has passed.
    #[inline]
    pub(crate) fn is_over(&self, now: Instant) -> bool {
        self.end.is_some_and(|end| now >= end)
    }

    /// The next time at which [`tick`](Self::tick) has work to do.
    pub(crate) fn next_tick(&self) -> Instant {
        self.next_second
    }

    /// Records a reply received at `now`. In an open loop (`by_due`), every request that was due
    /// before the end counts, however late its reply: dropping late replies would hide the worst
    /// latencies.
    #[inline]
    pub(crate) fn record(&mut self, kind: usize, since: Instant, now: Instant, by_due: bool) {
        self.last = now;
        if now < self.begin || self.is_over(if by_due { since } else { now }) {
            return;
        }

        if self.kinds.len() <= kind {
            self.kinds.resize_with(kind + 1, || None);
        }
        let kind = self.kinds[kind].get_or_insert_with(|| KindHistograms {
            current: new_histogram(),
            total: new_histogram(),
        });
        kind.current.saturating_record(in_us(now - since));
    }

    /// Closes the seconds that have ended by `now`. Call it before the first record of each second.
    #[inline]
    pub(crate) fn tick(&mut self, now: Instant) {
        while now >= self.next_second && self.end.is_none_or(|end| self.next_second < end) {
            self.end_second();
        }
    }

    #[cold]
    fn end_second(&mut self) {
        self.next_second += Duration::from_secs(1);
        if !self.is_warmed_up {
            self.is_warmed_up = true;
            self.cpu_before = cpu();
            return;
        }

        let second = self.fold();
        let progress = match self.end {
            Some(end) => Some((second.second + 1, (end - self.begin).as_secs())),
            None if self.budget == u64::MAX => None,
            None => {
                let before: u64 = self.timeline.iter().map(|second| second.operations).sum();
                Some((before + second.operations, self.budget))
            }
        };

        (self.on_progress)(&ProgressUpdate {
            progress,
            stage: self.stage,
            elapsed: Duration::from_secs(second.second + 1),
            operations_per_second: second.operations,
            p99_us: second.p99_us,
        });
        self.timeline.push(second);
    }

    /// Merges the current second's latencies into the totals.
    fn fold(&mut self) -> SecondStats {
        let mut all = new_histogram();
        for kind in self.kinds.iter_mut().flatten().filter(|kind| !kind.current.is_empty()) {
            all.add(&kind.current).expect("equal bounds");
            kind.total.add(&kind.current).expect("equal bounds");
            kind.current.reset();
        }

        SecondStats {
            second: u64::try_from(self.timeline.len()).unwrap_or(u64::MAX),
            operations: all.len(),
            p99_us: all.value_at_quantile(0.99),
            max_us: all.max(),
        }
    }

    pub(crate) fn finish(mut self, missed: u64) -> PhaseStats {
        let rest = self.fold();
        if rest.operations > 0 {
            self.timeline.push(rest);
        }

        let end = self.end.unwrap_or(self.last);
        PhaseStats {
            by_kind: self.kinds.into_iter().map(|kind| kind.map(|kind| kind.total)).collect(),
            elapsed: end.saturating_duration_since(self.begin),
            timeline: self.timeline,
            cpu: cpu().saturating_sub(self.cpu_before),
            missed,
        }
    }
}

/// CPU time that this process has used.
fn cpu() -> Duration {
    let used = clock_gettime(ClockId::ProcessCPUTime);
    let seconds = u64::try_from(used.tv_sec).unwrap_or(0);
    Duration::from_secs(seconds) + Duration::from_nanos(u64::try_from(used.tv_nsec).unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    /// Records a reply with 1 ms latency at each time in `replies`, in milliseconds.
    fn measured(warm_up_ms: u64, end_ms: Option<u64>, replies: &[u64]) -> (PhaseStats, Vec<u64>) {
        let start = Instant::now();
        let mut reported = Vec::new();
        let mut on_progress = |update: &ProgressUpdate| reported.push(update.operations_per_second);
        let end = end_ms.map(|end_ms| start + ms(end_ms));
        let mut recorder =
            Recorder::new("measuring", start + ms(warm_up_ms), end, &mut on_progress);
        for at in replies {
            let now = start + ms(*at);
            recorder.tick(now);
            recorder.record(1, now - ms(1), now, false);
        }
        (recorder.finish(0), reported)
    }

    #[test]
    fn excludes_warm_up_and_replies_after_the_end() {
        let (measured, _) = measured(1000, Some(3000), &[10, 999, 1000, 2999, 3000, 3500]);
        assert_eq!(measured.by_kind[1].as_ref().unwrap().len(), 2);
        assert!(measured.by_kind[0].is_none());
        assert_eq!(measured.elapsed, ms(2000));
    }

    #[test]
    fn open_loop_counts_late_replies() {
        let start = Instant::now();
        let mut on_progress = |_: &ProgressUpdate| ();
        let end = Some(start + ms(1000));
        let mut recorder = Recorder::new("measuring", start, end, &mut on_progress);
        recorder.record(0, start + ms(999), start + ms(5000), true);
        recorder.record(0, start + ms(1000), start + ms(5000), true);
        let measured = recorder.finish(0);
        let latency_us = measured.by_kind[0].as_ref().unwrap();
        assert_eq!((latency_us.len(), latency_us.max() / 1_000_000), (1, 4));
    }

    #[test]
    fn timeline_includes_seconds_without_replies() {
        let (measured, reported) = measured(0, None, &[1, 500, 3100, 3200, 3300]);
        let counts: Vec<u64> = measured.timeline.iter().map(|second| second.operations).collect();
        assert_eq!(counts, [2, 0, 0, 3]);
        assert_eq!(reported, [2, 0, 0]);
        assert_eq!(measured.elapsed, ms(3300));
        assert_eq!(measured.by_kind[1].as_ref().unwrap().max(), 1000);
    }
}
