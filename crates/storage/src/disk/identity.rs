//! Tells a file from its copies.

use std::fs::File;
use std::time::UNIX_EPOCH;

use platform::file::FileId;

/// What a file keeps through writes, renames, `chown` and remounts, and a copy does not. The device
/// number is left out, because it changes when a volume is attached again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileIdentity {
    /// The inode number.
    pub inode: u64,
    /// The creation time in nanoseconds since 1970, or 0 if the file system does not record it.
    pub birth_ns: u64,
}

impl FileIdentity {
    pub(super) fn of(file: &File) -> Option<FileIdentity> {
        let metadata = file.metadata().ok()?;

        // Windows passes a creation time on to the next file of that name, and Wine invents one.
        let birth = metadata.created().ok().filter(|_| !platform::IS_WINDOWS);
        let birth = birth.and_then(|time| time.duration_since(UNIX_EPOCH).ok());
        let birth_ns = birth.and_then(|since| u64::try_from(since.as_nanos()).ok());

        Some(FileIdentity { inode: FileId::of(file).ok()?.inode, birth_ns: birth_ns.unwrap_or(0) })
    }

    /// True if this is another file than `original`. The creation time decides where both have one:
    /// inode numbers are reused, and some file systems renumber them at each mount.
    pub(crate) fn differs_from(self, original: FileIdentity) -> bool {
        if self.birth_ns == 0 || original.birth_ns == 0 {
            return self.inode != original.inode;
        }
        self.birth_ns != original.birth_ns
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn creation_time_outranks_the_inode_number() {
        let file = |inode, birth_ns| FileIdentity { inode, birth_ns };
        assert!(file(1, 9).differs_from(file(1, 8)), "a reused inode");
        assert!(!file(2, 8).differs_from(file(1, 8)), "a renumbered inode");
        assert!(file(2, 0).differs_from(file(1, 8)) && !file(1, 8).differs_from(file(1, 0)));
    }
}
