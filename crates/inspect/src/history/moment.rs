//! Moments as users type them, and as messages show them.
//!
//! A time is in ISO 8601, or in a form that one of our commands prints, so that it can be pasted.

use std::fmt;
use std::str::FromStr;
use std::sync::LazyLock;

use base::Zxid;
use jiff::civil::DateTime;
use jiff::fmt::temporal::{DateTimeParser, Pieces};
use jiff::tz::TimeZone;
use jiff::{Span, Timestamp, Zoned};
use serde::{Deserialize, Serialize};
use wire::TxnHeader;

use super::json;
use crate::Result;
use crate::backup::archive::parse_zxid;

static ZONE: LazyLock<TimeZone> = LazyLock::new(TimeZone::system);

const EXPECTED: &str = "expected a zxid such as 0x30000002a, a time such as \"2026-03-01 14:30\" \
                        or 2026-03-01T14:30:00Z, or an age such as 10m";

/// The forms beside ISO 8601, without their zone.
const OTHER_FORMS: [&str; 5] = [
    // People leave out the leading zeros that ISO 8601 demands.
    "%Y-%m-%d %H:%M",
    "%Y-%m-%d %H:%M:%S",
    // `stat`, `txnlog` and `purge` print these, as Java does.
    "%a %b %d %H:%M:%S %Y",
    "%m/%d/%y, %I:%M:%S %p",
    "%b %d, %Y, %I:%M:%S %p",
];

/// A place in the history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// A transaction. The state at it includes its changes.
    Zxid(Zxid),
    /// Milliseconds since 1970. The state at it precedes the first transaction with a later time.
    Time(i64),
}

impl Moment {
    /// Whether this moment is before, at or after a transaction.
    pub(super) fn compare(self, header: &TxnHeader) -> std::cmp::Ordering {
        match self {
            Moment::Zxid(zxid) => zxid.cmp(&header.zxid),
            Moment::Time(ms) => ms.cmp(&header.time_ms),
        }
    }

    /// Parses a moment. An age counts from `now`, whose zone applies unless the text has one.
    fn parse(text: &str, now: &Zoned) -> Result<Moment> {
        let lower = text.trim().to_ascii_lowercase();
        // A `Point` prints its time after its zxid.
        if let Ok(zxid) = parse_zxid(lower.split(" (").next().unwrap_or_default()) {
            return Ok(Moment::Zxid(zxid));
        }

        let time = match parse_age(&lower, now).or_else(|| parse_instant(text)) {
            Some(time) => time,
            None => parse_civil(text, now.time_zone())?,
        };
        Ok(Moment::Time(time.as_millisecond()))
    }
}

/// Parses a time that means the same on every machine and at every call, to milliseconds.
pub(crate) fn parse_fixed_time(text: &str) -> Option<i64> {
    let has_zone = split_zone(text).1.is_some();
    let time = if has_zone { parse_civil(text, &ZONE).ok() } else { parse_instant(text) };
    time.map(Timestamp::as_millisecond)
}

fn parse_age(text: &str, now: &Zoned) -> Option<Timestamp> {
    // jiff would take 14:30:00 for a duration.
    let age: Span = match text {
        "now" => Span::new(),
        _ if text.contains([':', '+']) => return None,
        _ => text.parse().ok()?,
    };
    now.checked_sub(age.abs()).ok().map(|it| it.timestamp())
}

/// Parses RFC 3339, which may end with a zone in brackets.
fn parse_instant(text: &str) -> Option<Timestamp> {
    let text = text.trim();
    // `Timestamp` would ignore a zone that contradicts the offset.
    match text.contains('[') {
        true => text.parse::<Zoned>().ok().map(|it| it.timestamp()),
        false => text.parse().ok(),
    }
}

/// Parses a date and a time of day. They are `local`, unless a word after them names a zone.
fn parse_civil(text: &str, local: &TimeZone) -> Result<Timestamp> {
    let (date_time, name) = split_zone(text);
    let civil = parse_date_time(&date_time).ok_or(EXPECTED)?;

    let named = name.and_then(find_zone);
    let abbreviation = name.filter(|_| named.is_none());
    let zone = named.as_ref().unwrap_or(local);
    if zone.is_unknown() && std::env::var_os("TZ").is_some() {
        return Err(
            "TZ names no known time zone; correct it, or add an offset, such as +01:00".into()
        );
    }

    let candidates = zone.to_ambiguous_timestamp(civil);
    let Some(name) = abbreviation else {
        let advice = "that time is repeated or skipped in its zone; add an offset, such as +01:00";
        return candidates.unambiguous().map_err(|_| advice.to_owned());
    };

    // Abbreviations such as CST are ambiguous, so only those of the local zone count.
    let mut times = [candidates.earlier(), candidates.later()].into_iter().flatten();
    let found = times.find(|it| {
        zone.to_datetime(*it) == civil
            && zone.to_offset_info(*it).abbreviation().eq_ignore_ascii_case(name)
    });
    found.ok_or_else(|| format!("{name} is not the local time zone; use an offset, such as +01:00"))
}

/// Takes out the word that names a zone. It follows the time of day, but `stat` puts the year last.
fn split_zone(text: &str) -> (String, Option<&str>) {
    let mut words: Vec<&str> = text.split_whitespace().collect();
    let is_name = |word: &str| {
        !word.starts_with(|it: char| it.is_ascii_digit())
            && !["AM", "PM"].iter().any(|it| word.eq_ignore_ascii_case(it))
    };

    let clock = words.iter().position(|word| word.contains(':')).unwrap_or(words.len());
    let index = (clock + 1..words.len()).find(|index| is_name(words[*index]));
    let name = index.map(|index| words.remove(index));
    (words.join(" "), name)
}

/// The zone of an offset, of UTC or of a name such as `Europe/Berlin`.
fn find_zone(name: &str) -> Option<TimeZone> {
    match name.to_ascii_uppercase().as_str() {
        "UTC" | "GMT" | "Z" => Some(TimeZone::UTC),
        // The database also has some abbreviations, such as EST.
        _ if name.contains('/') || name.starts_with(['+', '-']) => {
            DateTimeParser::new().parse_time_zone(name).ok()
        }
        _ => None,
    }
}

fn parse_date_time(text: &str) -> Option<DateTime> {
    let Ok(pieces) = Pieces::parse(text) else {
        return OTHER_FORMS.iter().find_map(|form| DateTime::strptime(form, text).ok());
    };

    // `DateTime` would ignore an offset or a zone.
    let is_civil = pieces.offset().is_none() && pieces.time_zone_annotation().is_none();
    is_civil.then(|| pieces.date().to_datetime(pieces.time().unwrap_or_default()))
}

impl FromStr for Moment {
    type Err = String;

    fn from_str(text: &str) -> Result<Moment> {
        Moment::parse(text, &Timestamp::now().to_zoned(ZONE.clone()))
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Moment::Zxid(zxid) => write!(f, "{zxid}"),
            Moment::Time(ms) => f.write_str(&show_time(*ms)),
        }
    }
}

/// A transaction or a snapshot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Point {
    /// Its zxid.
    #[serde(with = "json::hex")]
    pub zxid: Zxid,
    /// Its time in milliseconds since 1970. A snapshot may have none.
    pub time_ms: Option<i64>,
}

impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.time_ms {
            Some(ms) => write!(f, "{} ({})", self.zxid, show_time(ms)),
            None => write!(f, "{}", self.zxid),
        }
    }
}

/// Formats a time in the local zone, in a form that [`Moment`] parses.
#[must_use]
pub fn show_time(ms: i64) -> String {
    match Timestamp::from_millisecond(ms) {
        Ok(time) => format!("{:.3}", time.display_with_offset(ZONE.to_offset(time))),
        Err(_) => format!("{ms} ms"),
    }
}

/// The name of the local time zone.
#[must_use]
pub fn zone_name() -> String {
    let current = ZONE.to_offset_info(Timestamp::now());
    ZONE.iana_name().unwrap_or(current.abbreviation()).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Moment> {
        let zone = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
        Moment::parse(text, &"2026-12-26T14:30:00Z".parse::<Timestamp>().unwrap().to_zoned(zone))
    }

    #[test]
    fn the_usual_spellings_name_the_same_time() {
        let ms = "2026-12-26T13:00:00Z".parse::<Timestamp>().unwrap().as_millisecond();
        for text in [
            "2026-12-26 14:00",
            " 2026-12-26\t14:00:00,000\r",
            "2026-12-26T14:00",
            "2026-12-26T13:00:00Z",
            "2026-12-26 13:00 UTC",
            "2026-12-26 8:00 -05:00",
            "2026-12-26 08:00:00 -0500",
            "2026-12-26 21:00 Asia/Shanghai",
            "2026-12-26 14:00 CET",
            "2026-12-26 14:00 cet",
            "Sat Dec 26 14:00:00 CET 2026",
            "Sat Dec 26 16:00:00 +03 2026",
            "12/26/26, 2:00:00\u{202f}PM CET",
            "12/26/26, 6:45:00 PM +0545",
            "Dec 26, 2026, 2:00:00 PM",
            "20261226T130000Z",
            "90m",
            "-1h30m",
            "1.5h",
            "90 minutes ago",
            &show_time(ms),
        ] {
            assert_eq!(parse(text), Ok(Moment::Time(ms)), "{text}");
        }
        assert_eq!(parse("2026-12-26").unwrap(), parse("2026-12-26 00:00").unwrap());
        assert_eq!([parse("0X1F"), parse("31")].map(Result::unwrap), [Moment::Zxid(Zxid(31)); 2]);
    }

    #[test]
    fn another_spelling_is_refused_with_examples() {
        for text in [
            "2026/12/26 14:00:00",
            "Sat, 26 Dec 2026 13:00:00 GMT",
            "26 Dec 2026 14:00 CET",
            "Sat, 26 Dec 2026 21:00:00 +0800",
            "15:00 +02:00",
            "14:00",
            "14:00:00",
            "today 14:00",
            "2026-12-26 2:00 PM",
            "2:00pm",
            "Sat Dec 26 01:00:00 PM UTC 2026",
            "Sat 26 Dec 2026 02:00:00 PM CET",
            "2026-12-26 13:00:00 +0000 UTC",
            "Dec 26 14:00:00",
            "@1798290000.0",
            "yesterday 15:30",
        ] {
            assert_eq!(parse(text), Err(EXPECTED.to_owned()), "{text}");
        }
    }

    #[test]
    fn an_offset_and_a_zone_must_agree() {
        for zones in ["Z CET", "Z EST", " +0000 CET", " +0100 UTC", "+01:00 GMT", "+01:00[UTC]"] {
            assert!(parse(&format!("2026-12-26 14:00{zones}")).is_err(), "{zones}");
        }
        for zones in ["Z[+01:00]", "+01:00[Europe/Berlin]"] {
            assert!(parse(&format!("2026-12-26 14:00{zones}")).is_ok(), "{zones}");
        }
    }

    #[test]
    fn a_fixed_time_needs_a_zone() {
        for text in ["1970-01-01T00:00:01Z", "1970-01-01 01:00:01 +01:00"] {
            assert_eq!(parse_fixed_time(text), Some(1000), "{text}");
        }
        for text in ["1970-01-01 00:00:01", "1970-01-01", "10m", "now", "0x1"] {
            assert_eq!(parse_fixed_time(text), None, "{text}");
        }
    }

    #[test]
    fn a_doubtful_moment_is_refused() {
        for text in [
            "",
            "0x",
            "+10m",
            "25:00",
            "2026-02-30",
            "01/02/03",
            "2026-10-25 02:30",
            "2026-03-29 02:30",
            "2026-12-26 14:00 CST",
            "2026-12-26 14:00 PM",
            "2026-12-26T14:00[No/Zone]",
            "26 Dec 2026 14:00 CST",
            "26 Dec 2026 14:00 JST",
            "26 Dec 2026 14:00 A",
            "2026-12-26 14:00 UTC+8",
            "99999y",
        ] {
            assert!(parse(text).is_err(), "{text}");
        }
        assert_eq!(parse("2026-10-25 02:30 CET").unwrap(), parse("2026-10-25 01:30Z").unwrap());
    }
}
