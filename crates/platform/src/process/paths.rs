//! Resolves a path as another process sees it. In another mount namespace, such as a container's,
//! the same path may be another file, and another path the same file.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

pub(super) fn open_as(pid: u32, path: &Path) -> Option<File> {
    let start = if path.is_absolute() { "root" } else { "cwd" };
    let start = PathBuf::from(format!("/proc/{pid}/{start}"));
    if fs::metadata(&start).is_err() {
        // Another user's process. Its mount table is public.
        let table = |pid: &str| fs::read_to_string(format!("/proc/{pid}/mountinfo")).ok();
        let real = path.canonicalize().ok().filter(|_| path.is_absolute())?;
        let tables = table(&pid.to_string()).zip(table("self"));
        let is_shared = tables.is_none_or(|(its, own)| locate(&its, &real) == locate(&own, &real));
        return is_shared.then(|| open(&real).ok())?;
    }

    if path.is_absolute() {
        match open_in_root(&start, path) {
            // An old kernel, a system call filter, or a path through `/proc`.
            Err(error) if error.kind() != io::ErrorKind::NotFound => {}
            opened => return opened.ok(),
        }
    }

    open(&start.join(path.strip_prefix("/").unwrap_or(path))).ok()
}

/// The flags for a file of unknown type. Opening a pipe must not block.
const FLAGS: rustix::fs::OFlags = rustix::fs::OFlags::NONBLOCK.union(rustix::fs::OFlags::CLOEXEC);

fn open(path: &Path) -> io::Result<File> {
    Ok(rustix::fs::open(path, FLAGS, rustix::fs::Mode::empty())?.into())
}

/// Opens `path` below `root`, where absolute symbolic links start too.
fn open_in_root(root: &Path, path: &Path) -> io::Result<File> {
    use rustix::fs::{Mode, ResolveFlags, openat2};
    Ok(openat2(open(root)?, path, FLAGS, Mode::empty(), ResolveFlags::IN_ROOT)?.into())
}

/// The device and the path within it at which a mount table (`mountinfo`) places `path`.
fn locate<'t>(table: &'t str, path: &Path) -> Option<(&'t str, PathBuf)> {
    let mounts = table.lines().filter_map(|line| {
        let mut fields = line.split(' ').skip(2);
        let device = fields.next()?;
        let root = fields.next()?;
        let point = fields.next()?;
        let [root, point] = [root, point].map(|it| PathBuf::from(it.replace("\\040", " ")));
        let place = root.join(path.strip_prefix(&point).ok()?);
        Some((point.components().count(), device, place))
    });
    // Of the mounts at one point, the last is on top.
    mounts.max_by_key(|(depth, ..)| *depth).map(|(_, device, place)| (device, place))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mount_tables_tell_a_shared_directory_from_a_private_one() {
        let host = "20 1 8:1 / / rw - ext4 /dev/sda1 rw\n";
        let hardened =
            format!("{host}21 20 8:1 /var/my\\040zk /var/my\\040zk rw - ext4 /dev/sda1 rw");
        let container = "30 1 0:44 / / rw - overlay o rw\n31 30 8:1 /volumes/a /var rw - ext4 d rw";
        let covered = format!("{host}21 20 0:50 / / rw - tmpfs tmpfs rw");
        let place = |table| locate(table, Path::new("/var/my zk/data"));
        assert_eq!(place(host), Some(("8:1", "/var/my zk/data".into())));
        assert_eq!(place(&hardened), place(host));
        assert_eq!(place(container), Some(("8:1", "/volumes/a/my zk/data".into())));
        assert_ne!(place(&covered), place(host));
    }
}
