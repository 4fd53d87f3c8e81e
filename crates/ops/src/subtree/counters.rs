//! Sequence counters: which ones a copy keeps, and how it raises them (C-145).
//!
//! Every create advances its parent's counter and a delete does not, so a copy creates and deletes
//! an interim child. Both are in one multi, so no read sees the child and an interruption leaves
//! none behind. On Rookeeper one such pair can jump to any counter (C-209). Elsewhere each pair is
//! a step of one.

use std::collections::BTreeMap;
use std::ops::{ControlFlow, Range};

use command::{CommandError, CommandResult};
use rookeeper_client::{Client, Create, ErrorCode, MultiError, Perms};
use wire::counter::{INTERIM_CHILD, request_data};

use super::batch::{Capacity, Failure, MULTIS_IN_FLIGHT, Write, send_all};
use super::znode::join;
use super::znodes::Znodes;
use crate::Progress;
use crate::error::PathContext;
use crate::pipeline::{error_of, for_each};

/// The most that one copy adds to all its counters in single steps. Each is a logged create and
/// delete.
pub(crate) const STEPS_MAX: u32 = 10_000_000;

/// So many single steps are about as quick as a jump, and need no ADMIN permission.
const QUICK_STEPS: u64 = 500;

/// The highest counter. The next create makes it negative.
const COUNTER_MAX: u32 = i32::MAX.cast_unsigned();

/// How the counter of one parent is raised.
#[derive(Clone, Debug)]
pub(crate) struct Raise {
    pub(crate) parent: String,
    /// The present counter; `None` if the parent has yet to be created.
    pub(crate) from: Option<u32>,
    pub(crate) steps: u32,
    /// The children that are created afterward, and advance the counter further.
    pub(crate) new_children: u32,
    /// True if one request takes all the steps.
    pub(crate) jumps: bool,
}

impl Raise {
    /// The permissions that it takes on the parent.
    pub(crate) fn perms(&self) -> i32 {
        Perms::CREATE | Perms::DELETE | if self.jumps { Perms::ADMIN } else { 0 }
    }

    /// The counter after the steps.
    pub(crate) fn to(&self) -> u32 {
        self.from.unwrap_or(0).saturating_add(self.steps)
    }
}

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
    /// Returns the counter to keep for a znode with this counter, if any. `lowest` is the
    /// [`lowest_number`] of its children.
    pub(super) fn select(self, counter: u32, lowest: Option<u32>) -> Option<u32> {
        match self {
            Counters::All => (counter > 0).then_some(counter),
            Counters::Sequential => {
                // The server cannot have assigned a number that the counter has not passed. Then
                // the 0 keeps a copy from deriving its counter from such a name.
                Some(if lowest? < counter { counter } else { 0 })
            }
            Counters::None => None,
        }
    }
}

/// Returns the ten digits at the end of a path, if a counter can have that value.
pub(crate) fn sequence_number(path: &str) -> Option<u32> {
    let digits = path.get(path.len().checked_sub(10)?..)?;
    let number: i32 = digits.parse().ok()?;
    digits.bytes().all(|digit| digit.is_ascii_digit()).then_some(number.cast_unsigned())
}

/// Returns the lowest of the sequence numbers that end `names`.
pub(super) fn lowest_number(names: &[String]) -> Option<u32> {
    names.iter().filter_map(|name| sequence_number(name)).min()
}

/// True if `number`, which ends `path`, is large and is more likely a time or the end of a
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

impl Children<'_> {
    /// Counts a child. Returns false if its ten final digits are not taken for a sequence number.
    fn add(&mut self, path: &str) -> bool {
        self.count += 1;
        match sequence_number(path) {
            Some(number) if is_other_number(path, number) => return false,
            Some(number) => self.above_highest = self.above_highest.max(number + 1),
            None => {}
        }
        true
    }
}

/// Summarizes the children of each parent, by the parent's relative path.
pub(crate) fn children_by_parent(znodes: &Znodes) -> BTreeMap<&str, Children<'_>> {
    let mut parents: BTreeMap<&str, Children<'_>> = BTreeMap::new();
    let mut paths =
        znodes.paths().filter_map(|path| Some((path.rsplit_once('/')?.0, path))).peekable();

    // Siblings are mostly neighbors, so each run of them takes one lookup.
    while let Some(&(parent, _)) = paths.peek() {
        let children = parents.entry(parent).or_default();
        while let Some((_, path)) = paths.next_if(|(next, _)| *next == parent) {
            if !children.add(path) {
                children.ignored = Some(path);
            }
        }
    }
    parents
}

/// True if a parent among `znodes` does not specify its counter.
pub fn lacks_counters(znodes: &Znodes) -> bool {
    let lacks_counter = |parent: &&str| znodes.get(parent).is_some_and(|it| it.counter.is_none());
    children_by_parent(znodes).keys().any(lacks_counter)
}

/// Returns the path of the interim child of `parent`.
pub(crate) fn interim_child(parent: &str) -> String {
    join(parent, INTERIM_CHILD)
}

/// Decides which counters jump, and fails if a counter is out of reach. It changes no znode.
pub(crate) async fn choose_jumps(client: &Client, mut all: Vec<&mut Raise>) -> CommandResult {
    if let Some(raise) = all.iter().find(|it| it.to().saturating_add(it.new_children) > COUNTER_MAX)
    {
        return Err(CommandError::new(format!(
            "the sequence counter of {} would overflow: the highest is {COUNTER_MAX}; nothing was \
             written\n--no-counters leaves the counters out",
            raise.parent
        )));
    }

    let single_steps = |all: &[&mut Raise]| -> u64 {
        all.iter().filter(|it| !it.jumps).map(|it| u64::from(it.steps)).sum()
    };

    let is_far = single_steps(&all) > QUICK_STEPS;
    // Only a leader that knows the request objects to its number.
    let is_supported = is_far
        && try_jump(client, &all[0].parent, u32::MAX).await? == Some(ErrorCode::BadArguments);
    if is_supported {
        let mut progress = Progress::new("checking counters", all.len());
        let raises = all.iter().map(|it| Raise::clone(it)).collect();
        let permitted = for_each(&mut progress, raises, error_of, |raise| {
            let client = client.clone();
            async move {
                Ok(raise.from.is_none() || try_jump(&client, &raise.parent, 0).await?.is_none())
            }
        });
        for (raise, is_permitted) in all.iter_mut().zip(permitted.await) {
            raise.jumps = is_permitted?;
        }
    }

    let total = single_steps(&all);
    let needed = if is_supported { "ADMIN permission on it" } else { "a Rookeeper leader" };
    match all.iter().filter(|it| !it.jumps).max_by_key(|it| it.steps) {
        Some(Raise { parent, steps, .. }) if total > u64::from(STEPS_MAX) => {
            Err(CommandError::new(format!(
                "the sequence counter of {parent} is too large to reach without {needed}: it takes \
                 {steps} creates and all counters {total}, but the limit is {STEPS_MAX}; nothing \
                 was written\nbackup and restore keep any counter; --no-counters leaves them out"
            )))
        }
        _ => Ok(()),
    }
}

/// Returns the error that a jump would get. Two contradictory checks roll it back.
async fn try_jump(client: &Client, parent: &str, to: u32) -> CommandResult<Option<ErrorCode>> {
    let child = interim_child(parent);
    let data = request_data(to);
    match client.multi().create(jump(&child, &data)).check(parent, 0).check(parent, 1).await {
        Err(MultiError::Part { part, code }) => Ok((part == 0).then_some(code)),
        tried => tried.for_path(parent).map(|_| None),
    }
}

/// The create of an interim child that jumps to the counter in `data`.
pub(crate) fn jump<'a>(child: &'a str, data: &'a str) -> Create<'a> {
    Create::new(child, data.as_bytes()).acl(&[])
}

/// Raises the counters, except those of the parents that have vanished and that `may_vanish` names.
pub(super) async fn raise(
    client: &Client,
    all: Vec<Raise>,
    may_vanish: impl Fn(&str) -> bool,
) -> CommandResult {
    let steps = all.iter().map(|it| if it.jumps { 1 } else { it.steps as usize });
    let mut progress = Progress::new("raising counters", steps.sum());
    let writes = Vec::from_iter(all.into_iter().map(Write::counter));

    let is_missing = |code| code == ErrorCode::NoNode;
    let mut first_error = None;
    let batches = Capacity::for_copy(client).batches(&writes);
    send_all(client, batches, MULTIS_IN_FLIGHT, is_missing, |count, mut failures| {
        progress.advance(count, 0);
        failures.retain(|it| {
            !(it.error.code.is_some_and(is_missing) && may_vanish(it.write.restored_path()))
        });
        let Some(Failure { error, .. }) = failures.into_iter().next() else {
            return ControlFlow::Continue(());
        };
        first_error.get_or_insert(explain(error));
        ControlFlow::Break(())
    })
    .await;
    first_error.map_or(Ok(()), Err)
}

fn explain(error: CommandError) -> CommandError {
    if error.code == Some(ErrorCode::InvalidAcl) {
        return error.with_line("the new leader cannot raise a sequence counter in one step");
    }
    error.with_line("a sequence counter could not be raised; --no-counters skips that")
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
            let znodes = Znodes::from(BTreeMap::from([(child.to_owned(), NodeCopy::default())]));
            let children = children_by_parent(&znodes)[""];
            let found = (children.above_highest, children.ignored.is_some());
            assert_eq!(found, (above_highest, is_ignored), "{child}");
        }
    }

    #[test]
    fn only_a_number_below_the_counter_marks_a_sequential_parent() {
        let select = |name: &str| Counters::Sequential.select(7, lowest_number(&[name.to_owned()]));
        assert_eq!(
            ["/n-0000000006", "/n-0000000007", "/plain"].map(select),
            [Some(7), Some(0), None]
        );
    }
}
