//! The tests by which znodes are selected, with the numbers of find(1).

use rookeeper_client::Stat;

use crate::subtree::Member;
use crate::subtree::{matches_glob, matches_pattern};

const MINUTE_MS: i64 = 60_000;
const DAY_MS: i64 = 24 * 60 * MINUTE_MS;
const AGE_UNITS: [(char, i64); 5] =
    [('s', 1000), ('m', MINUTE_MS), ('h', 60 * MINUTE_MS), ('d', DAY_MS), ('w', 7 * DAY_MS)];
const SIZE_UNITS: [(char, i64); 4] = [('c', 1), ('k', 1 << 10), ('K', 1 << 10), ('M', 1 << 20)];

/// The values that a test accepts. The default accepts all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Range {
    /// The lowest value.
    pub from: Option<i64>,
    /// The first value that is too high.
    pub below: Option<i64>,
}

impl Range {
    /// Accepts only 0.
    pub const ZERO: Range = Range { from: None, below: Some(1) };

    /// Parses `+N` for more, `-N` for less, or `N`.
    pub fn parse_count(text: &str) -> Result<Range, &'static str> {
        Range::parse(text, 1, &[]).ok_or("expected +N for more, -N for fewer, or N")
    }

    /// Parses a size into bytes. As in find(1), a size is rounded up to the unit, so `-1k` takes
    /// only empty data.
    pub fn parse_size(text: &str) -> Result<Range, &'static str> {
        let expected = "expected a size such as +100k, -500 or 0";
        let range = Range::parse(text, 1, &SIZE_UNITS).ok_or(expected)?;
        if text.starts_with('+') {
            return Ok(range);
        }

        let unit = SIZE_UNITS.iter().find(|(name, _)| text.ends_with(*name)).map_or(1, |it| it.1);
        let round = |bound: i64| bound - (unit - 1);
        Ok(Range { from: range.from.map(round), below: range.below.map(round) })
    }

    /// Parses an age in days or with a unit, into milliseconds.
    pub fn parse_days(text: &str) -> Result<Range, &'static str> {
        Range::parse(text, DAY_MS, &AGE_UNITS)
            .ok_or("expected an age such as +7d for older, or -10m for younger; the units are s, m, h, d and w")
    }

    /// Parses an age in minutes, into milliseconds.
    pub fn parse_minutes(text: &str) -> Result<Range, &'static str> {
        Range::parse(&format!("{text}m"), MINUTE_MS, &AGE_UNITS)
            .ok_or("expected minutes, such as +30 for older, or -5 for younger")
    }

    fn parse(text: &str, default_unit: i64, units: &[(char, i64)]) -> Option<Range> {
        let number = text.strip_prefix(['+', '-']).unwrap_or(text);
        let named =
            units.iter().find_map(|(name, unit)| Some((number.strip_suffix(*name)?, *unit)));
        let (digits, unit) = named.unwrap_or((number, default_unit));
        if !digits.bytes().all(|it| it.is_ascii_digit()) {
            return None;
        }

        let value = digits.parse::<i64>().ok()?.checked_mul(unit)?;
        let next = value.checked_add(unit)?;
        Some(match text.chars().next()? {
            '+' if named.is_some() => Range { from: Some(value + 1), below: None },
            // find(1) drops the fraction of a day, so its +7 means eight days or more.
            '+' => Range { from: Some(next), below: None },
            '-' => Range { from: None, below: Some(value) },
            _ => Range { from: Some(value).filter(|it| *it > 0), below: Some(next) },
        })
    }

    /// Accepts what both accept.
    #[must_use]
    pub fn and(self, other: Range) -> Range {
        let below = self.below.into_iter().chain(other.below).min();
        Range { from: self.from.max(other.from), below }
    }

    pub(super) fn contains(self, value: impl Into<i64>) -> bool {
        let value = value.into();
        self.from.is_none_or(|it| value >= it) && self.below.is_none_or(|it| value < it)
    }
}

/// The types that a client can tell apart. Container and TTL znodes look persistent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ZnodeType {
    /// Not ephemeral.
    Persistent,
    /// Owned by a session.
    Ephemeral,
    /// It has, or once had, a child.
    Directory,
    /// It has never had a child.
    File,
}

/// A znode is selected if it passes all of these tests. The default selects all.
#[derive(Clone, Debug, Default)]
pub struct Filter {
    /// A glob, or else any part of the name.
    pub pattern: Option<String>,
    /// A glob for the whole name.
    pub name: Option<String>,
    /// The levels below the start of the search.
    pub depth: Range,
    /// The time since the last change of the znode or of its child list.
    pub age_ms: Range,
    /// The length of the data.
    pub data_bytes: Range,
    /// The number of children.
    pub children: Range,
    /// The type.
    pub kind: Option<ZnodeType>,
    /// True to take each topmost znode that passes the tests of name and depth with its whole
    /// subtree. The age then is that of the subtree's last change, and no other test applies.
    pub takes_subtrees: bool,
    /// Set if the search runs on the machine of the server that it is connected to.
    pub member: Option<Member>,
    /// The search fails if the names of the matches take more memory than this.
    pub name_bytes_max: Option<usize>,
}

impl Filter {
    /// Applies all tests but that of the age. Without a stat, only tests of the path can pass.
    pub(super) fn accepts(&self, name: &str, depth: i64, stat: Option<&Stat>) -> bool {
        stat.map_or(!self.needs_stat(), |stat| self.accepts_stat(stat))
            && self.accepts_place(name, depth)
    }

    /// The root of the subtree with which `path` is taken, in a search of `start`.
    pub(super) fn find_subtree<'p>(&self, start: &str, path: &'p str) -> Option<&'p str> {
        let mut end = start.trim_end_matches('/').len();
        let names = path[end..].split('/').skip(1).filter(|name| !name.is_empty());
        for (name, depth) in names.zip(1..) {
            end += 1 + name.len();
            if self.accepts_place(name, depth) {
                return Some(&path[..end]);
            }
        }
        None
    }

    fn accepts_place(&self, name: &str, depth: i64) -> bool {
        self.depth.contains(depth)
            && self.pattern.as_ref().is_none_or(|it| matches_pattern(name, it))
            && self.name.as_ref().is_none_or(|it| matches_glob(name, it))
    }

    fn needs_stat(&self) -> bool {
        self.kind.is_some()
            || [self.age_ms, self.data_bytes, self.children] != [Range::default(); 3]
    }

    fn accepts_stat(&self, stat: &Stat) -> bool {
        let is_directory = stat.num_children > 0 || stat.cversion != 0;
        let has_type = match self.kind {
            None => true,
            Some(ZnodeType::Persistent) => stat.ephemeral_owner == 0,
            Some(ZnodeType::Ephemeral) => stat.ephemeral_owner != 0,
            Some(ZnodeType::Directory) => is_directory,
            Some(ZnodeType::File) => !is_directory,
        };

        has_type
            && self.data_bytes.contains(stat.data_length)
            && self.children.contains(stat.num_children)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_are_read_as_find_reads_them() {
        for (text, from, below) in [
            ("+7", Some(8 * DAY_MS), None),
            ("+7d", Some(7 * DAY_MS + 1), None),
            ("-90s", None, Some(90_000)),
            ("2", Some(2 * DAY_MS), Some(3 * DAY_MS)),
            ("0", None, Some(DAY_MS)),
        ] {
            assert_eq!(Range::parse_days(text), Ok(Range { from, below }), "{text}");
        }

        for text in ["", "+", "+-1", "++1", "+1.5", "+1M", "+d", "+999999999999999"] {
            assert!(Range::parse_days(text).is_err(), "{text}");
        }
    }
}
