//! What becomes of the files that a snapshot replaces, and the names under which they are kept.
//!
//! ```text
//! replaced.NAME, replaced.2.NAME   a copy that only an operator removes
//! replaced.unserved-after.ZXID     empty; such a copy has writes that the ensemble lacks
//! replaced.routine-N.NAME          routine copy number N; only the oldest and the newest stay
//! history.NAME                     an earlier part of the current history
//! ```

use std::io;
use std::path::{Path, PathBuf};

use base::Zxid;

use crate::disk::Disk;
use crate::error::Error;
use crate::file_name::HISTORY_PREFIX;

/// The name prefix of old files that are kept after a leader's snapshot has replaced them.
pub(crate) const REPLACED_PREFIX: &str = "replaced.";

const ROUTINE_PREFIX: &str = "replaced.routine-";

/// Operators select the data files with `replaced.[sl]*`, which must not match this.
const LOSS_PREFIX: &str = "replaced.unserved-after.";

/// What happens to the files that an installed snapshot replaces.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OldFiles {
    /// They are removed.
    #[default]
    Removed,
    /// They are kept for inspection, because they are corrupt or may hold transactions that no
    /// other server has.
    Kept,
    /// They are kept, and marked as holding transactions after this zxid that the ensemble lacks.
    LostAfter(Zxid),
    /// They are kept as the routine copy with this number.
    Routine(u64),
    /// They are kept as `history.*` until a purge. They must end before the snapshot.
    History,
}

impl OldFiles {
    /// The word in the journal of an installation that every release reads.
    pub(crate) const fn as_str(self) -> &'static str {
        match self {
            OldFiles::Removed | OldFiles::History => "removed",
            OldFiles::Kept | OldFiles::LostAfter(_) | OldFiles::Routine(_) => "kept",
        }
    }

    pub(crate) fn parse(word: &str) -> Option<OldFiles> {
        [OldFiles::Removed, OldFiles::Kept].into_iter().find(|old| old.as_str() == word)
    }

    /// The last word of that journal.
    pub(crate) fn detail(self) -> Option<String> {
        match self {
            OldFiles::Removed | OldFiles::Kept => None,
            OldFiles::LostAfter(after) => Some(format!("lost-{}", after.0)),
            OldFiles::Routine(number) => Some(format!("routine-{number}")),
            OldFiles::History => Some("history".to_owned()),
        }
    }

    pub(crate) fn parse_detail(word: &str) -> Option<OldFiles> {
        match word.split_once('-') {
            Some(("lost", after)) => after.parse().ok().map(Zxid).map(OldFiles::LostAfter),
            Some(("routine", number)) => number.parse().ok().map(OldFiles::Routine),
            _ => (word == "history").then_some(OldFiles::History),
        }
    }

    /// Removes the file `name`, or renames it. `names` lists all files in `dir`.
    pub(crate) fn dispose(
        self,
        disk: &dyn Disk,
        dir: &Path,
        name: &str,
        names: &[String],
    ) -> Result<(), Error> {
        let path = dir.join(name);
        let kept = match self {
            OldFiles::Removed => return remove_if_exists(disk, &path),
            OldFiles::Kept | OldFiles::LostAfter(_) => find_unused_name(name, names),
            OldFiles::Routine(number) => format!("{ROUTINE_PREFIX}{number}.{name}"),
            OldFiles::History => format!("{HISTORY_PREFIX}{name}"),
        };

        match disk.rename(&path, &dir.join(kept)) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(()),
            kept => kept.map_err(Error::io("rename", &path)),
        }
    }
}

/// A name under which the file `name` overwrites none that was kept earlier.
pub(crate) fn find_unused_name(name: &str, names: &[String]) -> String {
    let mut kept = format!("{REPLACED_PREFIX}{name}");
    let mut number = 1;
    while names.contains(&kept) {
        number += 1;
        kept = format!("{REPLACED_PREFIX}{number}.{name}");
    }
    kept
}

pub(crate) fn loss_marker(dir: &Path, after: Zxid) -> PathBuf {
    dir.join(format!("{LOSS_PREFIX}{:x}", after.0))
}

/// Records durably that the kept files have transactions after this zxid that the ensemble lacks.
pub(crate) fn mark_loss(disk: &dyn Disk, dir: &Path, after: Zxid) -> Result<(), Error> {
    let path = loss_marker(dir, after);
    disk.create(&path).map_err(Error::io("create", &path))?;
    disk.sync_dir(dir).map_err(Error::io("sync", dir))
}

/// What a `replaced.*` file is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Replaced {
    /// Part of a copy that only an operator removes.
    Kept,
    /// Part of the routine copy with this number.
    Routine(u64),
    /// The file of [`mark_loss`].
    LossMarker(Zxid),
}

impl Replaced {
    pub(crate) fn parse(name: &str) -> Option<Replaced> {
        let number = || name.strip_prefix(ROUTINE_PREFIX)?.split_once('.')?.0.parse().ok();
        let after = || i64::from_str_radix(name.strip_prefix(LOSS_PREFIX)?, 16).ok().map(Zxid);

        let marked = number().map(Replaced::Routine).or(after().map(Replaced::LossMarker));
        marked.or(name.starts_with(REPLACED_PREFIX).then_some(Replaced::Kept))
    }

    pub(crate) fn routine_number(self) -> Option<u64> {
        if let Replaced::Routine(number) = self { Some(number) } else { None }
    }

    pub(crate) fn lost_after(self) -> Option<Zxid> {
        if let Replaced::LossMarker(after) = self { Some(after) } else { None }
    }
}

/// Removes a file, and succeeds if it is already gone.
pub(crate) fn remove_if_exists(disk: &dyn Disk, path: &Path) -> Result<(), Error> {
    match disk.remove(path) {
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed.map_err(Error::io("remove", path)),
    }
}
