//! Sequence counters: which ones a copy keeps, and how it raises them (C-145).
//!
//! No request sets a counter. Every create advances its parent's counter and a delete does not, so
//! a copy creates and deletes an interim child as often as needed. Both are in one multi, so no
//! read sees the child and an interruption leaves none behind.

use std::collections::BTreeMap;
use std::iter::repeat_n;
use std::ops::Range;

use rookeeper_client::{Acl, Client, Create, Delete, MultiError, Perms};
use tools::CommandResult;

use super::walk::batch_length;
use super::znode::{Znodes, join};
use crate::Progress;
use crate::error::PathContext;

/// The most that one copy adds to all its counters together. Each step is a logged create and
/// delete.
pub(crate) const STEPS_MAX: u32 = 10_000_000;

/// The number of steps in one multi. Writes of other clients wait for it.
const STEPS_PER_MULTI: usize = 500;

const INTERIM_CHILD: &str = "/rookeeper-interim";

/// Unix times from 2008 to 2033. They have ten digits, as sequence numbers do.
const UNIX_TIMES: Range<u32> = 1_200_000_000..2_000_000_000;

/// The sequence counters that a copy keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Counters {
    /// Those of the parents that have a sequential child.
    Sequential,
    /// Those of all znodes.
    All,
    /// None.
    None,
}

impl Counters {
    /// Returns the counter to keep for a znode with this counter and these children, or 0.
    pub(super) fn select(self, counter: u32, children: &[String]) -> u32 {
        // The server cannot have assigned a number that the counter has not passed.
        let is_sequential = |child: &String| sequence_number(child).is_some_and(|it| it < counter);
        match self {
            Counters::All => counter,
            Counters::Sequential if children.iter().any(is_sequential) => counter,
            Counters::Sequential | Counters::None => 0,
        }
    }
}

/// Returns the ten digits at the end of a path, if a counter can have that value.
fn sequence_number(path: &str) -> Option<u32> {
    let digits = path.get(path.len().checked_sub(10)?..)?;
    let number: i32 = digits.parse().ok()?;
    digits.bytes().all(|digit| digit.is_ascii_digit()).then_some(number.cast_unsigned())
}

/// True if `number`, which ends `path`, is out of reach and is more likely a time or the end of a
/// longer id than a sequence number.
fn is_other_number(path: &str, number: u32) -> bool {
    let is_in_id = path[..path.len() - 10].ends_with(|last: char| last.is_ascii_hexdigit());
    number >= STEPS_MAX && (is_in_id || UNIX_TIMES.contains(&number))
}

/// What the children of one parent in a copied subtree say about its counter.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Children<'z> {
    pub(crate) count: u32,
    /// One more than the highest sequence number; 0 if there is none.
    pub(crate) above_highest: u32,
    /// A child whose ten final digits were not taken for a sequence number.
    pub(super) ignored: Option<&'z str>,
}

/// Summarizes the children of each parent, by the parent's relative path.
pub(crate) fn children_by_parent(znodes: &Znodes) -> BTreeMap<&str, Children<'_>> {
    let mut parents: BTreeMap<&str, Children<'_>> = BTreeMap::new();
    for path in znodes.keys() {
        let Some((parent, _)) = path.rsplit_once('/') else { continue };
        let children = parents.entry(parent).or_default();
        children.count += 1;
        match sequence_number(path) {
            Some(number) if is_other_number(path, number) => children.ignored = Some(path),
            Some(number) => children.above_highest = children.above_highest.max(number + 1),
            None => {}
        }
    }
    parents
}

/// True if a parent among `znodes` does not specify its counter.
pub fn lacks_counters(znodes: &Znodes) -> bool {
    let lacks_counter = |parent: &&str| znodes.get(*parent).is_some_and(|it| it.counter.is_none());
    children_by_parent(znodes).keys().any(lacks_counter)
}

/// Returns the path of the interim child of `parent`.
pub(super) fn interim_child(parent: &str) -> String {
    join(parent, INTERIM_CHILD)
}

/// Advances the counter of each parent by its number of steps.
pub(super) async fn raise(client: &Client, parents: &[(String, u32)]) -> CommandResult {
    // Servers since 3.8.4 and 3.9.2 send an event only to watchers that may read the znode.
    let unreadable = [Acl::world(Perms::DELETE)];
    let children: Vec<(String, usize)> =
        parents.iter().map(|(parent, steps)| (interim_child(parent), *steps as usize)).collect();
    let mut progress = Progress::new("raising counters", children.iter().map(|it| it.1).sum());
    let mut steps = children.iter().flat_map(|(child, steps)| repeat_n(child.as_str(), *steps));
    loop {
        let both = steps.clone().take(STEPS_PER_MULTI).flat_map(|child| [child, child]);
        let length = batch_length(both).div_ceil(2);
        let batch: Vec<&str> = steps.by_ref().take(length).collect();
        if batch.is_empty() {
            return Ok(());
        }
        let multi = batch.iter().fold(client.multi(), |multi, child| {
            multi.create(Create::new(child, b"").acl(&unreadable)).delete(Delete::new(child))
        });
        let raised = multi.await;
        let part = if let Err(MultiError::Part { part, .. }) = raised { part } else { 0 };
        raised.for_path(batch.get(part / 2).unwrap_or(&"")).map_err(|error| {
            error.with_line("a sequence counter could not be raised; --no-counters skips that")
        })?;
        progress.advance(batch.len(), 0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::subtree::NodeCopy;

    #[test]
    fn a_counter_follows_from_names_that_end_in_a_sequence_number() {
        for (child, above_highest, is_ignored) in [
            ("/queue-0000000003", 4, false),
            ("/0000000000", 1, false),
            ("/queue-1000000050000000007", 8, false),
            ("/é0000000001", 2, false),
            ("/item-0900000000", 900_000_001, false),
            ("/item-2147483647", 2_147_483_648, false),
            ("/item-2147483648", 0, false),
            ("/item-+000000001", 0, false),
            ("/item-000000001", 0, false),
            ("/éééééa", 0, false),
            ("/backup-1798248040", 0, true),
            ("/backup-20260127113054", 0, true),
            ("/0e1f6a52-77aa-4c1b-9d3e-ab0345678901", 0, true),
        ] {
            let znodes = Znodes::from([(child.to_owned(), NodeCopy::default())]);
            let children = children_by_parent(&znodes)[""];
            let found = (children.above_highest, children.ignored.is_some());
            assert_eq!(found, (above_highest, is_ignored), "{child}");
        }
    }

    #[test]
    fn only_a_number_below_the_counter_marks_a_sequential_parent() {
        let select = |name: &str| Counters::Sequential.select(7, &[name.to_owned()]);
        assert_eq!(["/n-0000000006", "/n-0000000007", "/plain"].map(select), [7, 0, 0]);
    }
}
