//! Under root, a command acts as the owner of a data directory. The server can then use the files
//! that the command writes, and a check meets the permissions that the server will meet.

use std::fs::{self, DirEntry, Metadata};
use std::path::Path;

use command::Suggestion;
use platform::file::owner;
use platform::host::{effective_uid, name_of_user};
use storage::{FileName, LOCK_FILE, Layout};

/// Under root, makes the whole process the owner of a server's directories, for good. A missing
/// directory counts as its parent's. Returns a line with the `chown` if the process stays root, or
/// if the owner is only that of a parent.
///
/// # Errors
/// Returns an error if the working directory is gone, or if the change of user fails halfway.
pub fn become_owner(data_dir: &Path, data_log_dir: &Path) -> Result<Option<String>, String> {
    if platform::IS_WINDOWS || effective_uid() != 0 {
        return Ok(None);
    }

    let absolute = |dir: &Path| std::path::absolute(dir).map_err(|error| error.to_string());
    let data_dir = absolute(data_dir)?;
    let data_log_dir = absolute(data_log_dir)?;
    let advise = |problem: &str, uid: u32| Some(advice(problem, uid, &data_dir, &data_log_dir));

    let layout = Layout::new(&data_dir, &data_log_dir);
    let found = nearest_existing(&layout.snap_dir).zip(nearest_existing(&layout.log_dir));
    let Some(((snap_dir, snapshots), (log_dir, logs))) = found else { return Ok(None) };
    let uid = owner(&snapshots);

    // A server may run as root on another user's volume, whose owner cannot write its files.
    if uid == 0 || owner(&logs) == 0 || has_run_as_root(&layout) {
        let volume_owner = data_dir.metadata().map_or(0, |it| owner(&it));
        return Ok(advise("acting as root, who owns the data or a part of it", volume_owner));
    }

    // Seen from the host, a container's volume is below a directory that only root can enter.
    let can_reach = || snap_dir.exists() && log_dir.exists();
    let name = name_of_user(uid);
    let has_switched = platform::process::become_owner_of(&snapshots, can_reach)
        .map_err(|error| format!("cannot become {name}, who owns the data: {error}"))?;

    Ok(if !has_switched {
        advise(&format!("acting as root, since this process cannot reach the data as {name}"), uid)
    } else if !data_dir.exists() {
        advise(&format!("acting as {name}, who owns {}", snap_dir.display()), 0)
    } else {
        None
    })
}

fn nearest_existing(path: &Path) -> Option<(&Path, Metadata)> {
    path.ancestors().find_map(|it| Some((it, it.metadata().ok()?)))
}

/// True if root owns a lock file or a log. Apache ZooKeeper leaves only the latter.
fn has_run_as_root(layout: &Layout) -> bool {
    let is_lock_or_log = |entry: &DirEntry| {
        let name = entry.file_name();
        let name = name.to_string_lossy();
        name == LOCK_FILE || matches!(FileName::parse(&name), Some(FileName::Log(_)))
    };

    let listings = [&layout.snap_dir, &layout.log_dir].into_iter().flat_map(fs::read_dir);
    let mut files = listings.flatten().flatten().filter(is_lock_or_log);
    files.any(|entry| entry.metadata().is_ok_and(|it| owner(&it) == 0))
}

/// `uid` is the server's likely user, or 0 if nothing points to one.
fn advice(problem: &str, uid: u32, data_dir: &Path, data_log_dir: &Path) -> String {
    let mut dirs = vec![data_dir, data_log_dir];
    dirs.dedup();

    let user = if uid == 0 { "USER".to_owned() } else { name_of_user(uid) };
    let chown = Suggestion::new("chown -R").arg(user).args(dirs.into_iter().map(Path::display));
    format!("note: {problem}; if the server runs as another user, run: {chown}")
}
