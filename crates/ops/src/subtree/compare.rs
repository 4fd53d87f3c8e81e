//! The comparison of subtrees.

use std::collections::BTreeSet;

use command::CommandResult;

use super::read::{Skipped, SubtreeReader};
use super::{NodeCopy, Znodes};
use crate::paths::is_within;

/// How two subtrees differ at one path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Difference {
    /// Only the left side has the znode.
    OnlyLeft,
    /// Only the right side has the znode.
    OnlyRight,
    /// The data or the ACL differs.
    Content,
    /// Only the sequence counter differs.
    Counter,
}

impl Difference {
    /// The name in JSON.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Difference::OnlyLeft => "left",
            Difference::OnlyRight => "right",
            Difference::Content => "other",
            Difference::Counter => "counter",
        }
    }
}

/// An unspecified ACL equals any.
fn compare(sides: [Option<&NodeCopy>; 2], compares_counters: bool) -> Option<Difference> {
    let is_equal = |one: &NodeCopy, other: &NodeCopy| {
        one.data == other.data && (one.acl == other.acl || one.acl.is_none() || other.acl.is_none())
    };
    match sides {
        [Some(one), Some(other)] if !is_equal(one, other) => Some(Difference::Content),
        [Some(one), Some(other)] => {
            (compares_counters && one.counter != other.counter).then_some(Difference::Counter)
        }
        [Some(_), None] => Some(Difference::OnlyLeft),
        [None, _] => Some(Difference::OnlyRight),
    }
}

/// Returns the relative paths at which two subtrees differ apart from their counters, and how.
#[must_use]
pub fn differences<'a>(left: &'a Znodes, right: &'a Znodes) -> Vec<(&'a str, Difference)> {
    let all: BTreeSet<&str> = left.paths().chain(right.paths()).collect();
    let how = |path| compare([left.get(path), right.get(path)], false);
    all.into_iter().filter_map(|path| Some((path, how(path)?))).collect()
}

/// Like [`differences`], but reads both subtrees side by side and holds neither. `report` also gets
/// the two counters. Returns what each side has left out.
///
/// Nothing is reported at or below a znode that is unreadable on either side.
pub async fn stream_differences(
    [mut left, mut right]: [SubtreeReader; 2],
    compares_counters: bool,
    mut report: impl FnMut(&str, Difference, [u32; 2]),
) -> CommandResult<[Skipped; 2]> {
    let mut unknown: Vec<String> = Vec::new();
    let mut next = [left.next_or_unreadable().await?, right.next_or_unreadable().await?];
    while let Some(path) = next.iter().flatten().map(|(path, _)| path).min() {
        let found = next.each_ref().map(|side| side.as_ref().filter(|it| it.0 == *path));
        let sides = found.map(|side| side.and_then(|(_, copy)| copy.as_ref()));

        unknown.retain(|directory| path.starts_with(directory));
        if found.iter().flatten().any(|(_, copy)| copy.is_none()) {
            unknown.push(path.clone());
        } else if let Some(how) = compare(sides, compares_counters)
            && !unknown.iter().any(|directory| is_within(path, directory))
        {
            report(path, how, sides.map(|side| side.and_then(|it| it.counter).unwrap_or(0)));
        }

        let is_used = found.map(|side| side.is_some());
        for ((side, reader), is_used) in next.iter_mut().zip([&mut left, &mut right]).zip(is_used) {
            if is_used {
                *side = reader.next_or_unreadable().await?;
            }
        }
    }
    Ok([left.finish(), right.finish()])
}
