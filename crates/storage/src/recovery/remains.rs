//! What the files of a member still show after recovery has refused them.

use base::Zxid;

use super::scan::DirectoryScan;
use super::{Case, Finding};
use crate::directory::Layout;
use crate::disk::Disk;
use crate::error::Error;
use crate::log::Watermark;

/// The history that a member has had.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Remains {
    /// The highest zxid in the watermarks, the file names and the readable part of the log. It is
    /// the maximum if there are files, and no watermark shows where they end.
    pub durable: Zxid,
    /// The last transaction, if the files are a live copy and have no other fault.
    pub live_copy_end: Option<Zxid>,
    /// How far the files go if they are accepted as they are; [`Zxid::NONE`] if they cannot be.
    pub loadable: Zxid,
}

impl Remains {
    pub(super) fn read(
        disk: &dyn Disk,
        layout: &Layout,
        survey: &DirectoryScan,
        refusal: &Finding,
    ) -> Result<Remains, Error> {
        let loadable = find_loadable(survey, refusal);
        let synced = Watermark::read_with_origin(disk, &layout.log_dir)?;
        let has_files = !survey.logs.is_empty() || !survey.snapshots.is_empty();
        if has_files && synced.is_none_or(|it| Some(&it.0.log) < survey.logs.last()) {
            // The log disk may only be unmounted, or a damaged log may go on.
            return Ok(Remains { durable: Zxid(i64::MAX), live_copy_end: None, loadable });
        }
        let is_copy = refusal.case == Case::SyncedLost && synced.is_some_and(|it| it.1);
        let zxids = [
            synced.map(|it| it.0.last),
            Watermark::read(disk, &layout.snap_dir)?.map(|it| it.log),
            survey.snapshots.first().map(|it| it.file.zxid),
            survey.logs.last().copied(),
            refusal.zxid,
        ];
        let durable = zxids.into_iter().flatten().fold(Zxid::ZERO, Zxid::max);
        Ok(Remains { durable, live_copy_end: refusal.zxid.filter(|_| is_copy), loadable })
    }
}

/// Only a refusal that rests on the watermark or on the epochs ends when the files are accepted.
fn find_loadable(survey: &DirectoryScan, refusal: &Finding) -> Zxid {
    if !matches!(refusal.case, Case::SyncedLost | Case::LogAbsent | Case::OnlyEpochs) {
        return Zxid::NONE;
    }

    // An absent log is found before anything is read, so only the names are known.
    let snapshot = survey.snapshots.iter().find(|it| it.looks_valid).map(|it| it.file.zxid);
    let named = snapshot.max(survey.logs.last().copied());
    refusal.zxid.or(named).unwrap_or(Zxid::ZERO)
}
