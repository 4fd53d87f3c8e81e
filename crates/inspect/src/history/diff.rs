//! Shows a change as a unified diff.

use std::fmt::Write as _;
use std::time::{Duration, Instant};

use formats::escape::{escape_bytes, escape_field};
use similar::algorithms::{Capture, Replace, myers};
use similar::{DiffTag, group_diff_ops};

use super::change::{Change, Operation, Value};

const CONTEXT_LINES: usize = 3;
/// After this time a diff is still correct, but may not be the shortest.
const SEARCH_TIMEOUT: Duration = Duration::from_millis(200);
const OPEN_ACL: [&str; 1] = ["world:anyone:cdrwa"];

impl Change {
    /// The difference between the values of a listing that has them. Each line ends with a newline
    /// and starts with `@`, `+`, `-`, `\` or a space. Control characters are escaped.
    #[must_use]
    pub fn diff(&self) -> String {
        let mut text = String::new();
        if self.before.is_none() && self.operation != Operation::Create {
            text += "\\ the files do not have the old value\n";
        } else if self.before == self.after {
            text += "\\ unchanged\n";
        }

        let values = [self.before.as_ref(), self.after.as_ref()];
        let [old, new] = values.map(|value| value?.data.as_ref()?.0.as_deref());
        write_hunks(old.unwrap_or_default(), new.unwrap_or_default(), &mut text);

        let [old, new] = values.map(|value| self.shown_acl(value));
        if old != new {
            text += "@@ ACL @@\n";
            for entry in old.iter().filter(|entry| !new.contains(entry)) {
                let _ = writeln!(text, "-{}", escape_field(entry));
            }
            for entry in new {
                let sign = if old.contains(entry) { ' ' } else { '+' };
                let _ = writeln!(text, "{sign}{}", escape_field(entry));
            }
        }
        text
    }

    fn shown_acl<'v>(&self, value: Option<&'v Value>) -> &'v [String] {
        let acl = value.and_then(|it| it.acl.as_deref());
        acl.filter(|acl| self.operation == Operation::SetAcl || *acl != OPEN_ACL)
            .unwrap_or_default()
    }
}

/// Appends the difference between two values, in the form of [`Change::diff`].
pub fn write_hunks(old: &[u8], new: &[u8], text: &mut String) {
    // Most values have no final newline, so it is mentioned only if it changes.
    let has_other_end =
        !old.is_empty() && !new.is_empty() && old.ends_with(b"\n") != new.ends_with(b"\n");
    let [old, new] = [old, new].map(|data| {
        let lines = data.split_inclusive(|byte| *byte == b'\n');
        lines.map(|line| line.strip_suffix(b"\n").unwrap_or(line)).collect::<Vec<_>>()
    });

    let mut hook = Replace::new(Capture::new());
    let deadline = Instant::now() + SEARCH_TIMEOUT;
    let Ok(()) =
        myers::diff_deadline(&mut hook, &old, 0..old.len(), &new, 0..new.len(), Some(deadline));

    for hunk in group_diff_ops(hook.into_inner().into_ops(), CONTEXT_LINES) {
        let (Some(first), Some(last)) = (hunk.first(), hunk.last()) else { continue };
        let range = |start: usize, end: usize| {
            format!("{},{}", end.min(start + 1), end.saturating_sub(start))
        };
        let from = range(first.old_range().start, last.old_range().end);
        let _ = writeln!(
            text,
            "@@ -{from} +{} @@",
            range(first.new_range().start, last.new_range().end)
        );

        for (tag, removed, added) in hunk.iter().map(similar::DiffOp::as_tag_tuple) {
            if tag == DiffTag::Equal {
                write_lines(' ', &old[removed], text);
            } else {
                write_lines('-', &old[removed], text);
                write_lines('+', &new[added], text);
            }
        }
    }

    if has_other_end {
        *text += "\\ the final newline differs\n";
    }
}

fn write_lines(sign: char, lines: &[&[u8]], text: &mut String) {
    for line in lines {
        let _ = writeln!(text, "{sign}{}", escape_bytes(line));
    }
}
