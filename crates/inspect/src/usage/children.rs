//! Reads the names of znodes from a server's files, in constant memory.
//!
//! The files are not replayed, so the names include those of deleted znodes, and a name recurs
//! for each time that it was created. Its zxid tells which of these is the znode that exists now.

use std::collections::HashSet;
use std::ops::ControlFlow;

use base::Zxid;
use storage::{DirectoryOptions, HistoryFiles, Layout, LogStop, RealDisk, Seen};
use wire::LogEntry;
use wire::path::split;

use super::files::{ATTEMPTS, describe_error};
use crate::Result;
use crate::history::{Depth, Operation, Selection, Subtree};

/// Receives the path of a parent, the name of its child, and the zxid that has created the child.
type Visit<'a> = &'a mut dyn FnMut(&str, &str, Zxid);

/// Visits each child that a znode has had since the newest snapshot. No path recurs with the same
/// zxid. The server may be running.
///
/// # Errors
/// Returns an error if a file is missing or damaged.
pub fn visit_children(dirs: &DirectoryOptions, visit: Visit<'_>) -> Result<()> {
    let layout = Layout::new(&dirs.data_dir, &dirs.data_log_dir);
    let files = HistoryFiles::list(&RealDisk, &layout).map_err(describe_error)?;
    let Some(snapshot) = files.snapshots.last() else {
        return Err(format!("{} has no complete snapshot", layout.snap_dir.display()));
    };

    // The log comes first. The caller may take long, and a purge spares only the open files.
    let mut input = files.open_snapshot(snapshot).map_err(describe_error)?;
    visit_log(&files, snapshot.zxid, visit)?;

    let mut see = |seen: Seen<'_>| {
        // A fuzzy snapshot also has some of the znodes that the log creates.
        if let Seen::Node { path, stat, .. } = seen
            && stat.czxid <= snapshot.zxid
            && let Some((parent, name)) = split(path)
        {
            visit(parent, name, stat.czxid);
        }
    };
    let read = storage::verify_snapshot_stream(&mut input, snapshot, &mut |_| {}, &mut see);
    read.map(drop).map_err(describe_error)
}

fn visit_log(files: &HistoryFiles<'_>, after: Zxid, visit: Visit<'_>) -> Result<()> {
    let mut last = after;
    let mut read_rest = || {
        let mut visited = Ok(());
        let stop = files.read_log(last, &mut |entry, _| {
            if entry.header.zxid > last {
                last = entry.header.zxid;
                visited = visit_creates(entry, visit);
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

fn visit_creates(entry: &LogEntry<'_>, visit: Visit<'_>) -> Result<()> {
    // A multi can create one path twice.
    let mut paths = HashSet::new();

    let selection = Selection { path: String::new(), depth: Depth::Node };
    Subtree::new(&selection, false).for_each_edit(entry, &mut |_, edit| {
        if edit.operation == Operation::Create
            && let Some((parent, name)) = split(edit.path)
            && paths.insert(edit.path.to_owned())
        {
            visit(parent, name, entry.header.zxid);
        }
        Ok(())
    })
}
