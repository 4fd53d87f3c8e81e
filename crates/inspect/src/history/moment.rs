//! Moments as users type them, and as messages show them.

use std::fmt;
use std::str::FromStr;
use std::sync::LazyLock;

use base::Zxid;
use jiff::civil::{Date, DateTime, Time};
use jiff::fmt::temporal::{DateTimeParser, Pieces, PiecesOffset};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Span, Timestamp, Zoned};
use serde::{Deserialize, Serialize};
use wire::TxnHeader;

use super::json;
use crate::Result;
use crate::backup::archive::parse_zxid;

static ZONE: LazyLock<TimeZone> = LazyLock::new(TimeZone::system);

const EXPECTED: &str = "expected a zxid such as 0x30000002a, a time such as \"2026-03-01 14:30\" \
                        or 2026-03-01T14:30:00Z, or an age such as 10m";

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
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        let lower = text.to_ascii_lowercase();
        // A `Point` prints its time after its zxid.
        if let Ok(zxid) = parse_zxid(lower.split(" (").next().unwrap_or_default()) {
            return Ok(Moment::Zxid(zxid));
        }
        let time = parse_absolute(&text, now.time_zone()).or_else(|| parse_age(&lower, now));
        Ok(Moment::Time(time.map_or_else(|| parse_civil(&text, now), Ok)?.as_millisecond()))
    }
}

fn parse_absolute(text: &str, local: &TimeZone) -> Option<Timestamp> {
    if let Some(seconds) = text.strip_prefix('@') {
        return Timestamp::UNIX_EPOCH
            .checked_add(format!("PT{seconds}S").parse::<SignedDuration>().ok()?)
            .ok();
    }

    // RFC 2822 reads CST as a zone of the United States, and any name that it lacks as UTC.
    let has_offset = text.split(" (").next()?.rsplit(' ').next()?.starts_with(['+', '-']);
    let zoned = text
        .parse::<Zoned>()
        .ok()
        .or_else(|| jiff::fmt::rfc2822::parse(text).ok().filter(|_| has_offset));

    // Go prints the zone's name after the offset.
    let named = text
        .rsplit_once(' ')
        .filter(|(_, name)| name.len() > 2 && name.bytes().all(|it| it.is_ascii_uppercase()));
    let attached = named.map_or(text, |(time, _)| time).replace(" +", "+").replace(" -", "-");
    let name = named.map(|(_, name)| name);
    zoned.map(|it| it.timestamp()).or_else(|| parse_with_offset(&attached, name, local))
}

/// Parses a time with an offset, unless a zone in brackets or the zone's `name` contradicts the
/// offset. A name whose offset is not known here is ignored.
fn parse_with_offset(text: &str, name: Option<&str>, local: &TimeZone) -> Option<Timestamp> {
    let time = text.parse().ok()?;
    let pieces = Pieces::parse(text).ok()?;
    let zone = match name {
        None => pieces.to_time_zone().ok().flatten(),
        Some("UTC" | "GMT") => Some(TimeZone::UTC),
        Some(_) if matches!(pieces.offset(), Some(PiecesOffset::Zulu)) => return None,
        // Zones with different offsets share these.
        Some("CST" | "CDT" | "IST" | "PST") => None,
        Some(name) => (local.to_offset_info(time).abbreviation() == name).then(|| local.clone()),
    };
    zone.is_none_or(|it| pieces.to_numeric_offset() == Some(it.to_offset(time))).then_some(time)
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

/// Parses a date, a time of day or both, with an optional name of a zone.
fn parse_civil(text: &str, now: &Zoned) -> Result<Timestamp> {
    let mut words: Vec<&str> = text.split(' ').collect();
    let is_half_day = |word: &str| ["am", "pm"].iter().any(|it| word.eq_ignore_ascii_case(it));
    let clock = words.iter().rposition(|word| {
        word.contains(':') && word.starts_with(|it: char| it.is_ascii_digit()) || is_half_day(word)
    });
    let is_name = |index: &usize| {
        words.get(*index).is_some_and(|it| it.starts_with(|it: char| !it.is_ascii_digit()))
    };
    let name = clock.map(|index| index + 1).filter(is_name).map(|index| words.remove(index));

    // Abbreviations such as CST are ambiguous, so only those of the local zone count.
    let named = name.and_then(|name| match name.to_ascii_uppercase().as_str() {
        "UTC" | "UT" | "GMT" | "Z" => Some(TimeZone::UTC),
        // Many zones have an offset such as +03 as their abbreviation.
        _ if name.starts_with(['+', '-']) => DateTimeParser::new().parse_time_zone(name).ok(),
        _ => TimeZone::get(name).ok().filter(|_| name.contains('/')),
    });
    let abbreviation = name.filter(|_| named.is_none());
    let zone = named.unwrap_or_else(|| now.time_zone().clone());

    let today = zone.to_datetime(now.timestamp()).date();
    let civil = parse_date_time(&words.join(" "), today).ok_or(EXPECTED)?;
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
    let mut times = [candidates.earlier(), candidates.later()].into_iter().flatten();
    let found = times.find(|it| {
        zone.to_datetime(*it) == civil
            && zone.to_offset_info(*it).abbreviation().eq_ignore_ascii_case(name)
    });
    found.ok_or_else(|| format!("{name} is not the local time zone; use an offset, such as +01:00"))
}

fn parse_date_time(text: &str, today: Date) -> Option<DateTime> {
    // The forms of Java's `Date`, which `stat` prints, of date(1), of `txnlog` and `purge`, and of
    // RFC 2822. Syslog's has no year.
    let forms = [
        "%a %b %d %H:%M:%S %Y",
        "%a %b %d %I:%M:%S %p %Y",
        "%a %d %b %Y %I:%M:%S %p",
        "%m/%d/%y, %I:%M:%S %p",
        "%b %d, %Y, %I:%M:%S %p",
        "%a, %d %b %Y %H:%M:%S",
        "%a, %d %b %Y %H:%M",
        "%d %b %Y %H:%M:%S",
        "%d %b %Y %H:%M",
    ];

    let syslog =
        || DateTime::strptime("%Y %b %d %H:%M:%S", format!("{} {text}", today.year())).ok();
    if let Some(civil) =
        forms.iter().find_map(|it| DateTime::strptime(it, text).ok()).or_else(syslog)
    {
        return Some(civil);
    }

    let text = text.to_ascii_lowercase().replace('/', "-").replace(',', ".");
    let text = text.replace(" am", "am").replace(" pm", "pm");
    let separator = if text.starts_with("today") || text.contains("yesterday") || text.contains(' ')
    {
        ' '
    } else {
        't'
    };
    let (day, clock) = match text.split_once(separator) {
        Some(both) => both,
        None if text.contains(':') => ("today", text.as_str()),
        None => (text.as_str(), "0:00"),
    };

    let date = match day {
        "today" => today,
        "yesterday" => today.yesterday().ok()?,
        _ if day.find('-') == Some(4) => Date::strptime("%Y-%m-%d", day).ok()?,
        _ => return None,
    };
    let forms = ["%H:%M:%S%.f", "%H:%M", "%I:%M:%S%p", "%I:%M%p"];
    Some(date.to_datetime(forms.iter().find_map(|it| Time::strptime(it, clock).ok())?))
}

/// Parses a time that means the same on every machine and at every call, to milliseconds.
pub(crate) fn parse_fixed_time(text: &str) -> Option<i64> {
    let elsewhere = Timestamp::UNIX_EPOCH.to_zoned(TimeZone::fixed(jiff::tz::Offset::MIN));
    match (text.parse(), Moment::parse(text, &elsewhere)) {
        (Ok(Moment::Time(ms)), Ok(Moment::Time(other))) => (ms == other).then_some(ms),
        // The abbreviation of the local zone, which another zone refuses.
        (Ok(Moment::Time(ms)), Err(_)) => Some(ms),
        _ => None,
    }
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
            "2026/12/26 14:00:00",
            "2026-12-26T14:00",
            "2026-12-26T13:00:00Z",
            "2026-12-26 13:00 UTC",
            "2026-12-26 08:00:00 -0500",
            "2026-12-26 14:00 CET",
            "2026-12-26 14:00 cet",
            "Sat Dec 26 14:00:00 CET 2026",
            "Sat, 26 Dec 2026 13:00:00 GMT",
            "26 Dec 2026 14:00 CET",
            "Sat, 26 Dec 2026 21:00:00 +0800",
            "Sat Dec 26 16:00:00 +03 2026",
            "12/26/26, 2:00:00\u{202f}PM CET",
            "12/26/26, 6:45:00 PM +0545",
            "Dec 26, 2026, 2:00:00 PM",
            "20261226T130000Z",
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
            "90m",
            "-1h30m",
            "1.5h",
            "90 minutes ago",
            &format!("@{}", ms / 1000),
            &show_time(ms),
        ] {
            assert_eq!(parse(text), Ok(Moment::Time(ms)), "{text}");
        }
        assert_eq!(parse("yesterday 15:30").unwrap(), parse("1d").unwrap());
        assert_eq!(parse("2026-12-26").unwrap(), parse("0:00").unwrap());
        assert_eq!([parse("0X1F"), parse("31")].map(Result::unwrap), [Moment::Zxid(Zxid(31)); 2]);
    }

    #[test]
    fn an_offset_and_a_zone_must_agree() {
        for zones in ["Z CET", "Z EST", " +0000 CET", " +0100 UTC", "+01:00 GMT", "+01:00[UTC]"] {
            assert!(parse(&format!("2026-12-26 14:00{zones}")).is_err(), "{zones}");
        }
        for zones in ["Z UTC", " +0100 CET", " -0500 EST", "Z[+01:00]", "+01:00[No/Zone]"] {
            assert!(parse(&format!("2026-12-26 14:00{zones}")).is_ok(), "{zones}");
        }
        let chicago = Timestamp::UNIX_EPOCH.to_zoned(TimeZone::posix("CST6").unwrap());
        assert!(Moment::parse("2026-12-26 14:00 +0800 CST", &chicago).is_ok());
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
