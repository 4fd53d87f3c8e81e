//! Durations with a unit, as keys and command-line options take them.

use std::time::Duration;

use jiff::{Span, SpanRelativeTo};

/// Parses `500ms`, `1h30m` or `7d`. A day has 24 hours. Returns `None` for a negative duration, and
/// for months and years, whose length varies.
#[must_use]
pub fn parse_duration(text: &str) -> Option<Duration> {
    let span: Span = text.parse().ok()?;
    span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?.try_into().ok()
}
