//! A read-only view of the container.

use std::io::{self, ErrorKind};
use std::time::SystemTime;

/// What is known of a file or directory, after links are followed.
#[derive(Clone, Copy)]
pub(crate) struct Metadata {
    pub owner: u32,
    pub modified: SystemTime,
    /// The device and the inode.
    pub identity: (u64, u64),
}

/// The owner of the volumes of a replaced image.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct User {
    pub uid: u32,
    pub gid: u32,
}

impl User {
    pub(crate) const ZOOKEEPER: User = User { uid: 1000, gid: 1000 };
    pub(crate) const BITNAMI: User = User { uid: 1001, gid: 0 };
}

/// A way for root to become another user.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Switch {
    /// With `CAP_SETUID` and `CAP_SETGID`.
    Capabilities,
    /// Through a set-user-ID program that only root can reach. This needs no capability.
    SetuidProgram,
}

/// The files and privileges of this process. Tests supply a fake.
pub(crate) trait Host {
    fn uid(&self) -> u32;
    fn metadata(&self, path: &str) -> Option<Metadata>;
    fn is_link(&self, path: &str) -> bool;
    fn read(&self, path: &str) -> Option<Vec<u8>>;
    /// Returns the names in a directory, sorted.
    fn list(&self, dir: &str) -> io::Result<Vec<String>>;
    /// True if this user can write to the directory, or can create it.
    fn can_write(&self, dir: &str) -> bool;
    fn can_remove(&self, file: &str) -> bool;
    fn mount_points(&self) -> Vec<String>;
    fn find_switch(&self, user: User) -> Option<Switch>;

    fn exists(&self, path: &str) -> bool {
        self.metadata(path).is_some()
    }

    fn read_text(&self, path: &str) -> Option<String> {
        self.read(path).map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
    }

    /// True if both paths exist, and name one file.
    fn is_same(&self, a: &str, b: &str) -> bool {
        self.metadata(a).zip(self.metadata(b)).is_some_and(|(a, b)| a.identity == b.identity)
    }

    /// True if a name in `dir/version-2` has the prefix, or may have: a directory that cannot be
    /// listed must not pass for an empty one.
    fn has_files(&self, dir: &str, prefix: &str) -> bool {
        match self.list(&format!("{dir}/version-2")) {
            Ok(names) => names.iter().any(|name| name.starts_with(prefix)),
            Err(it) if matches!(it.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => false,
            Err(_) => self.exists(dir),
        }
    }

    fn has_data(&self, dir: &str) -> bool {
        self.has_files(dir, "")
    }

    fn has_logs(&self, dir: &str) -> bool {
        self.has_files(dir, "log.")
    }

    /// Returns the digits of `myid`, unless the file is missing or empty.
    fn read_myid(&self, data_dir: &str) -> Option<String> {
        let text = self.read_text(&format!("{data_dir}/myid")).filter(|it| !it.is_empty())?;
        Some(text.chars().filter(char::is_ascii_digit).collect())
    }
}
