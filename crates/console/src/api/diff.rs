//! Finds the changes of an edit, and shortens those of the history.

use std::time::{Duration, Instant};

use serde_json::{Value, json};
use similar::algorithms::{Capture, Replace, myers};
use similar::{DiffOp, DiffTag};

use super::{Arguments, Reply, compute};
use crate::error::ApiError;

/// After this time a difference is still correct, but may not be the shortest.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(2);

/// The characters of all sequences of a request. `web/znode/align.js` has the same limit.
const ITEMS_MAX: usize = 400_000;

/// The changes in a reply. The rest of a sequence then counts as one change.
const CHANGES_MAX: usize = 5000;

/// The bytes on each side of a change that an abridged line keeps.
const CONTEXT_BYTES: usize = 80;

/// Compares each string of `before` with that of `after`. A change is the start and end of a range
/// of the first, and those of the range that replaces it. The page codes each line or word as one
/// character, so a request is small and holds no data.
pub(super) async fn compare(arguments: &Arguments) -> Reply {
    let before = arguments.list("before")?;
    let after = arguments.list("after")?;
    let items: usize = before.iter().chain(&after).map(|it| it.chars().count()).sum();
    if items > ITEMS_MAX || before.len() != after.len() {
        return Err(ApiError::invalid(format!("a diff takes pairs of up to {ITEMS_MAX} items")));
    }

    let pairs = before.into_iter().zip(after);
    let pairs: Vec<_> = pairs.map(|(old, new)| (old.to_owned(), new.to_owned())).collect();
    compute::on_thread(move || {
        let deadline = Instant::now() + SEARCH_TIMEOUT;
        let mut room = CHANGES_MAX;
        pairs.iter().map(|(old, new)| find_changes(old, new, deadline, &mut room)).collect()
    })
    .await
}

fn find_changes(old: &str, new: &str, deadline: Instant, room: &mut usize) -> Value {
    let [old, new] = [old, new].map(|text| text.chars().collect::<Vec<_>>());
    let mut hook = Replace::new(Capture::new());
    let Ok(()) =
        myers::diff_deadline(&mut hook, &old, 0..old.len(), &new, 0..new.len(), Some(deadline));

    let mut changes = Vec::new();
    let mut from = 0;
    let mut to = 0;
    for (tag, removed, added) in hook.into_inner().into_ops().iter().map(DiffOp::as_tag_tuple) {
        if tag != DiffTag::Equal {
            if *room == 0 {
                changes.push(json!([from, old.len(), to, new.len()]));
                break;
            }
            *room -= 1;
            changes.push(json!([from, from + removed.len(), to, to + added.len()]));
        }
        from += removed.len();
        to += added.len();
    }
    changes.into()
}

/// Leaves out the long start and end that a line of a unified diff shares with its replacement.
pub(super) fn abridge(diff: &str) -> String {
    let mut lines = diff.split_terminator('\n').peekable();
    let mut text = String::new();
    while let Some(line) = lines.next() {
        let Some(added) = lines.next_if(|next| line.starts_with('-') && next.starts_with('+'))
        else {
            text.extend([line, "\n"]);
            continue;
        };

        let old = &line.as_bytes()[1..];
        let new = &added.as_bytes()[1..];
        let head = old.iter().zip(new).take_while(|(one, other)| one == other).count();
        let ends = old[head..].iter().rev().zip(new[head..].iter().rev());
        let tail = ends.take_while(|(one, other)| one == other).count();

        for (sign, rest) in [line.split_at(1), added.split_at(1)] {
            let start = rest.floor_char_boundary(head.saturating_sub(CONTEXT_BYTES));
            let end = rest.floor_char_boundary(rest.len() - tail + CONTEXT_BYTES);
            let [before, after] =
                [start > 0, end < rest.len()].map(|is_cut| if is_cut { "…" } else { "" });
            text.extend([sign, before, &rest[start..end], after, "\n"]);
        }
    }
    text
}
