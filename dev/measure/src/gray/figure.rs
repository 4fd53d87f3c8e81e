//! The figures of a trial, and their form in the records.

use std::time::{Duration, Instant};

use crate::record::Measurements;
use crate::row::Metric;
use crate::row::Unit::{self, Count, Seconds};

const fn metric(key: &'static str, name: &'static str, unit: Unit) -> Metric {
    Metric { key, name, unit }
}

pub const NO_WRITES: Metric = metric("no_writes_s", "no writes", Seconds);
pub const WRITE_GAP: Metric = metric("write_gap_s", "write gap", Seconds);
pub const READ_GAP: Metric = metric("read_gap_s", "read gap", Seconds);
pub const DROPPED: Metric = metric("dropped", "dropped connections", Count);
pub const EXPIRED: Metric = metric("expired", "expired sessions", Count);
pub const ELECTIONS: Metric = metric("elections", "elections", Count);
/// The metrics of every scenario.
pub const COMMON: &[Metric] = &[NO_WRITES, WRITE_GAP, READ_GAP, DROPPED, EXPIRED, ELECTIONS];

pub const LOCK_FREE: Metric = metric("lock_free_s", "time until the lock is free", Seconds);
pub const OVERLAP: Metric = metric("overlap_s", "time with two latch holders", Seconds);
pub const TAKEOVER: Metric = metric("takeover_s", "time until the latch moves", Seconds);
pub const EVENT_DELAY: Metric = metric("event_delay_s", "delay of a watch event", Seconds);
pub const RECONNECT: Metric = metric("reconnect_s", "time to reconnect and read", Seconds);
/// The metrics of the probes.
pub const SPECIFIC: &[Metric] = &[LOCK_FREE, OVERLAP, TAKEOVER, EVENT_DELAY, RECONNECT];

/// The prefix of a metric's key if its value is a lower bound.
const AT_LEAST: &str = "at_least/";

/// A shorter gap at the end of a window is the normal wait between two requests.
const OPEN_GAP_MIN: Duration = Duration::from_secs(1);

/// A count, or a time in seconds.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct Figure {
    pub value: f64,
    /// True if the window ended before the wait did.
    pub is_lower_bound: bool,
}

impl Figure {
    pub fn exact(value: f64) -> Self {
        Self { value, is_lower_bound: false }
    }

    /// Returns the largest of `figures`, or zero if there is none.
    pub fn worst(figures: impl IntoIterator<Item = Self>) -> Self {
        figures.into_iter().max_by(|a, b| a.value.total_cmp(&b.value)).unwrap_or_default()
    }

    pub fn to_entry(self, metric: Metric) -> (String, f64) {
        let prefix = if self.is_lower_bound { AT_LEAST } else { "" };
        (format!("{prefix}{}", metric.key), self.value)
    }

    pub fn find(figures: &Measurements, metric: Metric) -> Option<Self> {
        let bound = figures.get(&format!("{AT_LEAST}{}", metric.key));
        let value = *bound.or(figures.get(metric.key))?;
        Some(Self { value, is_lower_bound: bound.is_some() })
    }
}

/// The measured time of a trial.
#[derive(Debug, Clone, Copy)]
pub struct Window {
    pub start: Instant,
    pub end: Instant,
}

impl Window {
    pub fn at_ms(self, offset_ms: u64) -> Instant {
        self.start + Duration::from_millis(offset_ms)
    }

    /// Returns the time from `since` to `event`, or to the end if the event did not occur.
    pub fn time_until(self, since: Instant, event: Option<Instant>) -> Figure {
        let value = event.unwrap_or(self.end).saturating_duration_since(since).as_secs_f64();
        Figure { value, is_lower_bound: event.is_none() }
    }

    /// Returns the longest part of the window without any of `events`.
    pub fn longest_gap<'a>(self, events: impl IntoIterator<Item = &'a Instant>) -> Figure {
        let mut times = vec![self.start];
        times.extend(events.into_iter().filter(|it| (self.start..self.end).contains(*it)));
        times.sort_unstable();
        let last = times[times.len() - 1];
        let tail = self.time_until(last, (self.end - last < OPEN_GAP_MIN).then_some(self.end));
        Figure::worst(times.windows(2).map(|it| self.time_until(it[0], Some(it[1]))).chain([tail]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn gap(events_s: &[u64]) -> (f64, bool) {
        let now = Instant::now();
        let at = |seconds: &u64| now + Duration::from_secs(*seconds);
        let window = Window { start: at(&10), end: at(&20) };
        let gap = window.longest_gap(&Vec::from_iter(events_s.iter().map(at)));
        (gap.value, gap.is_lower_bound)
    }

    #[test]
    fn a_gap_counts_only_within_the_window() {
        assert_eq!(gap(&[0, 18, 12, 40]), (6.0, false));
        assert_eq!(gap(&[0, 17]), (7.0, false));
    }

    #[test]
    fn a_gap_that_outlasts_the_window_is_a_lower_bound() {
        assert_eq!(gap(&[11, 25]), (9.0, true));
        assert_eq!(gap(&[]), (10.0, true));
    }
}
