//! The value parsers of time options. A bare number is seconds.
//!
//! An option is declared as
//! `#[arg(long, value_name = "SECONDS", value_parser = duration::parse)] wait: Option<Duration>`.

use std::time::Duration;

const EXPECTED: &str = "expected seconds, or a duration such as 500ms, 30s, 5m or 2h";

/// Parses `30`, `0.5`, `500ms`, `5m` or `1h30m`. A day has 24 hours.
pub fn parse(text: &str) -> Result<Duration, &'static str> {
    // A float would round the largest whole numbers up, and then reject them.
    if let Ok(seconds) = text.parse() {
        return Ok(Duration::from_secs(seconds));
    }
    if let Ok(seconds) = text.parse() {
        return Duration::try_from_secs_f64(seconds).map_err(|_| EXPECTED);
    }

    config::parse_duration(text).ok_or(EXPECTED)
}

/// Like [`parse`], for a timeout or an interval: at least a millisecond, and short enough to be
/// added to a point in time.
pub fn parse_positive(text: &str) -> Result<Duration, &'static str> {
    let duration = parse(text)?;
    if duration < Duration::from_millis(1) {
        return Err("expected at least 1ms");
    }
    Ok(duration.min(Duration::from_secs(u32::MAX.into())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bare_number_is_seconds() {
        for (text, ms) in [("0", 0), ("5", 5000), ("0.5", 500), ("5s", 5000), ("250ms", 250)] {
            assert_eq!(parse(text), Ok(Duration::from_millis(ms)), "{text}");
        }
        for (text, seconds) in [("2m", 120), ("1h30m", 5400), ("1.5h", 5400), ("7d", 604_800)] {
            assert_eq!(parse(text), Ok(Duration::from_secs(seconds)), "{text}");
        }
        assert_eq!(parse(&u64::MAX.to_string()), Ok(Duration::from_secs(u64::MAX)));
    }

    #[test]
    fn a_duration_has_a_fixed_length_and_is_not_negative() {
        for text in ["", "s", "-1", "-5s", "5s ago", "1 month", "5x", "nan", "inf"] {
            assert_eq!(parse(text), Err(EXPECTED), "{text}");
        }
        assert!(parse_positive("0").is_err() && parse_positive("1us").is_err());
    }
}
