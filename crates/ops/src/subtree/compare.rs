//! The comparison of subtrees.

use std::collections::BTreeSet;

use command::CommandResult;

use super::read::{Skipped, SubtreeReader};
use super::{NodeCopy, Znodes};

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

/// Returns the relative paths at which two subtrees differ, and how.
#[must_use]
pub fn differences<'a>(
    left: &'a Znodes,
    right: &'a Znodes,
    compares_counters: bool,
) -> Vec<(&'a str, Difference)> {
    let all: BTreeSet<&str> = left.paths().chain(right.paths()).collect();
    let how = |path| compare([left.get(path), right.get(path)], compares_counters);
    all.into_iter().filter_map(|path| Some((path, how(path)?))).collect()
}

/// Like [`differences`], but reads both subtrees side by side and holds neither. `report` also gets
/// the two counters. Returns what each side has left out.
pub async fn stream_differences(
    [mut left, mut right]: [SubtreeReader; 2],
    compares_counters: bool,
    mut report: impl FnMut(&str, Difference, [u32; 2]),
) -> CommandResult<[Skipped; 2]> {
    let mut next = [left.next().await?, right.next().await?];
    while let Some(path) = next.iter().flatten().map(|(path, _)| path).min().cloned() {
        let sides =
            next.each_ref().map(|side| side.as_ref().filter(|it| it.0 == path).map(|it| &it.1));
        if let Some(how) = compare(sides, compares_counters) {
            report(&path, how, sides.map(|side| side.and_then(|it| it.counter).unwrap_or(0)));
        }

        for (side, reader) in next.iter_mut().zip([&mut left, &mut right]) {
            if side.as_ref().is_some_and(|it| it.0 == path) {
                *side = reader.next().await?;
            }
        }
    }
    Ok([left.finish(), right.finish()])
}
