//! Reads the names of a directory's children from a server's files, in constant memory.
//!
//! The files are not replayed, so the names include those of deleted children, and a name recurs
//! for each time that it was created. Its zxid tells which of these is the znode that exists now.

use std::collections::HashSet;
use std::ops::ControlFlow;

use base::Zxid;
use storage::{DirectoryOptions, HistoryFiles, Layout, LogStop, RealDisk, Seen};
use wire::LogEntry;

use super::files::{ATTEMPTS, describe_error};
use crate::Result;
use crate::history::{Depth, Operation, Selection, Subtree};

/// Receives a name, and the zxid that has created it.
type Visit<'a> = &'a mut dyn FnMut(&str, Zxid);

/// Visits each child that `parent` has had since the newest snapshot. No pair of a name and a zxid
/// recurs. The server may be running.
///
/// # Errors
/// Returns an error if a file is missing or damaged.
pub fn visit_children(dirs: &DirectoryOptions, parent: &str, visit: Visit<'_>) -> Result<()> {
    let layout = Layout::new(&dirs.data_dir, &dirs.data_log_dir);
    let files = HistoryFiles::list(&RealDisk, &layout).map_err(describe_error)?;
    let Some(snapshot) = files.snapshots.last() else {
        return Err(format!("{} has no complete snapshot", layout.snap_dir.display()));
    };

    // The log comes first. The caller may take long, and a purge spares only the open files.
    let mut input = files.open_snapshot(snapshot).map_err(describe_error)?;
    visit_log(&files, snapshot.zxid, parent, visit)?;

    let mut see = |seen: Seen<'_>| {
        // A fuzzy snapshot also has some of the znodes that the log creates.
        if let Seen::Node { path, stat, .. } = seen
            && stat.czxid <= snapshot.zxid
            && let Some(name) = name_in(parent, path)
        {
            visit(name, stat.czxid);
        }
    };
    let read = storage::verify_snapshot_stream(&mut input, snapshot, &mut |_| {}, &mut see);
    read.map(drop).map_err(describe_error)
}

fn visit_log(files: &HistoryFiles<'_>, after: Zxid, parent: &str, visit: Visit<'_>) -> Result<()> {
    let mut last = after;
    let mut read_rest = || {
        let mut visited = Ok(());
        let stop = files.read_log(last, &mut |entry, _| {
            if entry.header.zxid > last {
                last = entry.header.zxid;
                visited = visit_creates(entry, parent, visit);
            }
            if visited.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });
        visited.map(|()| stop)
    };

    let mut stop = read_rest()?;
    for _ in 1..ATTEMPTS {
        if stop.is_err() {
            stop = read_rest()?;
        }
    }

    match stop.map_err(describe_error)? {
        LogStop::Gap(next) => Err(format!("the log does not lead to {}", next.path.display())),
        LogStop::End | LogStop::Stopped => Ok(()),
    }
}

fn visit_creates(entry: &LogEntry<'_>, parent: &str, visit: Visit<'_>) -> Result<()> {
    // A multi can create one name twice.
    let mut names = HashSet::new();

    let selection = Selection { path: String::new(), depth: Depth::Node };
    Subtree::new(&selection, false).for_each_edit(entry, &mut |_, edit| {
        if edit.operation == Operation::Create
            && let Some(name) = name_in(parent, edit.path)
            && names.insert(name.to_owned())
        {
            visit(name, entry.header.zxid);
        }
        Ok(())
    })
}

/// The last name of `path`, if that is a child of `parent`.
fn name_in<'p>(parent: &str, path: &'p str) -> Option<&'p str> {
    wire::path::split(path).filter(|(above, _)| *above == parent).map(|(_, name)| name)
}
