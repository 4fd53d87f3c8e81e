//! What the files of a member still show after recovery has refused them.

use base::Zxid;

use super::scan::DirectoryScan;
use crate::disk::Disk;
use crate::error::Error;
use crate::finding::{Case, Finding};
use crate::layout::Layout;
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
        scan: &DirectoryScan,
        refusal: &Finding,
    ) -> Result<Remains, Error> {
        // Such files are an intact beginning of the history, as a live copy is.
        if let Some(last) = refusal.zxid.filter(|_| refusal.case == Case::UnsyncedMember) {
            return Ok(Remains { durable: last.next(), live_copy_end: Some(last), loadable: last });
        }

        let loadable = find_loadable(scan, refusal);
        let found = Watermark::read_with_origin(disk, &layout.log_dir)?;
        let watermark = found.map(|(watermark, _)| watermark);

        let has_files = !scan.logs.is_empty() || !scan.snapshots.is_empty();
        let is_end_unknown =
            watermark.is_none_or(|watermark| Some(&watermark.log) < scan.logs.last());
        if has_files && is_end_unknown {
            // The log disk may only be unmounted, or a damaged log may go on.
            return Ok(Remains { durable: Zxid(i64::MAX), live_copy_end: None, loadable });
        }

        let zxids = [
            watermark.map(|watermark| watermark.last),
            Watermark::read(disk, &layout.snap_dir)?.map(|watermark| watermark.log),
            scan.snapshots.first().map(|newest| newest.file.zxid),
            scan.logs.last().copied(),
            refusal.zxid,
        ];
        let durable = zxids.into_iter().flatten().fold(Zxid::ZERO, Zxid::max);

        let is_copy = refusal.case == Case::SyncedLost && found.is_some_and(|(_, is_copy)| is_copy);
        Ok(Remains { durable, live_copy_end: refusal.zxid.filter(|_| is_copy), loadable })
    }
}

/// Only a refusal that rests on the watermark or on the epochs ends when the files are accepted.
fn find_loadable(scan: &DirectoryScan, refusal: &Finding) -> Zxid {
    if !matches!(refusal.case, Case::SyncedLost | Case::LogAbsent | Case::OnlyEpochs) {
        return Zxid::NONE;
    }

    // An absent log is found before anything is read, so only the names are known.
    let snapshot = scan.snapshots.iter().find(|candidate| !candidate.is_invalid());
    let named = snapshot.map(|snapshot| snapshot.file.zxid).max(scan.logs.last().copied());
    refusal.zxid.or(named).unwrap_or(Zxid::ZERO)
}
