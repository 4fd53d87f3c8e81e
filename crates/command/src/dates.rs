//! Formats timestamps in the local time zone, most of them as Java does.

use jiff::Timestamp;
use jiff::tz::TimeZone;

/// Formats like `Date.toString`: `Fri Dec 18 17:15:31 UTC 2026`.
#[must_use]
pub fn plain(ms: i64) -> String {
    format(ms, "%a %b %d %H:%M:%S %Z %Y")
}

/// Formats with Java's short date and long time styles: `12/18/26, 5:15:31 PM UTC`.
#[must_use]
pub fn short(ms: i64) -> String {
    format(ms, "%-m/%-d/%y, %-I:%M:%S %p %Z")
}

/// Formats with Java's medium date and time styles: `Dec 18, 2026, 5:15:31 PM`.
#[must_use]
pub fn medium(ms: i64) -> String {
    format(ms, "%b %-d, %Y, %-I:%M:%S %p")
}

/// Formats the time of day, for lines that follow each other closely: `17:15:31.042`.
#[must_use]
pub fn time_of_day(ms: i64) -> String {
    format(ms, "%H:%M:%S%.3f")
}

fn format(ms: i64, pattern: &str) -> String {
    let timestamp = Timestamp::from_millisecond(ms).unwrap_or_default();
    timestamp.to_zoned(TimeZone::system()).strftime(pattern).to_string()
}
