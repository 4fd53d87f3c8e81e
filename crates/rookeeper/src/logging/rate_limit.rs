//! Limits how often each log statement prints, so that no client or peer can flood the log.
//!
//! Each statement at INFO or above has a token bucket. The limit applies to all of them, because
//! any list of the statements that a client can trigger would go out of date. Only audit lines are
//! exempt.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use tracing::field::Field;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

use super::OWN_TARGET;

/// Lines that a statement may print at once. A start with many warnings stays below it.
const BURST: u32 = 100;

/// The time in which a statement earns one more line.
const REFILL: Duration = Duration::from_secs(1);

/// How long suppressed lines are counted before they are reported.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);

/// The buckets, by the name of the statement, which is its file and line.
pub(super) struct RateLimit(Mutex<BTreeMap<&'static str, Bucket>>);

struct Bucket {
    /// When the bucket is full again.
    full_at: Instant,
    suppressed: Option<Suppressed>,
}

struct Suppressed {
    since: Instant,
    count: u64,
    /// The message of the first one.
    example: String,
}

impl Bucket {
    fn take_token(&mut self, now: Instant) -> bool {
        let full_at = self.full_at.max(now) + REFILL;
        let has_token = full_at <= now + BURST * REFILL;
        if has_token {
            self.full_at = full_at;
        }
        has_token
    }
}

impl RateLimit {
    pub(super) const fn new() -> RateLimit {
        RateLimit(Mutex::new(BTreeMap::new()))
    }

    /// Logs the counts of suppressed lines: those that are due, or all.
    pub(super) fn report(&self, all: bool) {
        let is_due = |it: &mut Suppressed| all || it.since.elapsed() >= REPORT_INTERVAL;
        let mut buckets = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let due: Vec<_> =
            buckets.values_mut().filter_map(|it| it.suppressed.take_if(is_due)).collect();
        drop(buckets);
        for Suppressed { count, example, .. } in due {
            tracing::warn!(target: OWN_TARGET, count, example, "repeated log lines suppressed");
        }
    }
}

impl<S: Subscriber> Layer<S> for &'static RateLimit {
    fn event_enabled(&self, event: &Event<'_>, _: Context<'_, S>) -> bool {
        let statement = event.metadata();
        let is_exempt = [OWN_TARGET, server::AUDIT_TARGET].contains(&statement.target());
        if *statement.level() > Level::INFO || is_exempt {
            return true;
        }

        let now = Instant::now();
        let mut buckets = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let bucket =
            buckets.entry(statement.name()).or_insert(Bucket { full_at: now, suppressed: None });

        let has_token = bucket.take_token(now);
        if !has_token {
            let first = || Suppressed { since: now, count: 0, example: message(event) };
            bucket.suppressed.get_or_insert_with(first).count += 1;
        }
        has_token
    }
}

fn message(event: &Event<'_>) -> String {
    let mut text = String::new();
    event.record(&mut |field: &Field, value: &dyn std::fmt::Debug| {
        if field.name() == "message" {
            text = format!("{value:?}");
        }
    });
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_is_followed_by_one_line_a_second() {
        let start = Instant::now();
        let mut bucket = Bucket { full_at: start, suppressed: None };
        let mut printed =
            |seconds| (0..1000).filter(|_| bucket.take_token(start + seconds * REFILL)).count();
        assert_eq!([0, 3, 1000].map(&mut printed), [100, 3, 100]);
    }
}
