//! The first step of recovery: lists and classifies the files in the data directories, and reads
//! the epoch files.

use std::io;
use std::path::{Path, PathBuf};

use base::{Zxid, mutant};

use super::Epochs;
use crate::disk::{Access, Disk, Entry};
use crate::epochs::EpochFile;
use crate::error::Error;
use crate::file_name::{
    ENSEMBLE_FILE, FileName, LOCK_FILE, QUARANTINE_FILE, RESTORING_FILE, SECRET_FILE,
    STANDALONE_FILE, UNFINISHED_PREFIX, WRITERS_FILE,
};
use crate::finding::{Case, Finding};
use crate::layout::Layout;
use crate::log::{LogReader, LogStep, WATERMARK_FILE, Watermark, needed_logs, parse_tail_name};
use crate::old_files::REPLACED_PREFIX;
use crate::snapshot::{Candidate, candidates};
use crate::staging::STAGED_PREFIX;

/// True if this `initialize` marker lifts the rule of witnesses.
pub(crate) fn is_empty_marker(disk: &dyn Disk, marker: &Path) -> bool {
    !disk.open(marker, Access::Read).and_then(|file| file.length()).is_ok_and(|bytes| bytes > 0)
}

/// The content of the data directories.
pub(super) struct DirectoryScan {
    /// Files with a snapshot's name, newest first.
    pub(super) snapshots: Vec<Candidate>,
    /// First zxids of the log files, ascending.
    pub(super) logs: Vec<Zxid>,
    /// Leftovers of earlier runs: partly written snapshots and staged files.
    pub(super) unfinished: Vec<PathBuf>,
    /// The `initialize` markers, with which an operator requests a new database.
    pub(super) markers: Vec<PathBuf>,
    pub(super) findings: Vec<Finding>,
}

impl DirectoryScan {
    pub(super) fn run(disk: &dyn Disk, layout: &Layout) -> Result<DirectoryScan, Error> {
        let mut scan = DirectoryScan {
            snapshots: candidates(disk, &layout.snap_dir)?,
            logs: crate::log::list_logs(disk, &layout.log_dir)?,
            unfinished: Vec::new(),
            markers: layout.find_initialize_markers(disk)?,
            findings: Vec::new(),
        };

        for dir in layout.dirs() {
            scan.scan_dir(disk, dir)?;
        }
        Ok(scan)
    }

    /// The log files that may hold transactions after `zxid`: the one that would hold the next
    /// transaction, and all later ones.
    pub(super) fn logs_from(&self, zxid: Zxid) -> &[Zxid] {
        needed_logs(&self.logs, zxid)
    }

    /// True if there is an `initialize` marker and no data.
    pub(super) fn is_initialize_requested(&self) -> bool {
        !self.markers.is_empty() && self.logs.is_empty() && self.snapshots.is_empty()
    }

    /// Fails if the log that was last started in a separate `dataLogDir` is missing, also if that
    /// key has since been removed. The replay checks the full watermark of a shared directory.
    /// `watermark` is the one beside the snapshots.
    pub(super) fn check_log_present(
        &self,
        layout: &Layout,
        watermark: Option<Watermark>,
    ) -> Result<(), Error> {
        let Some(watermark) = watermark else { return Ok(()) };

        let is_separate = layout.log_dir != layout.snap_dir || watermark.is_name_only();
        if is_separate && self.logs.last() < Some(&watermark.log) {
            return Err(new_finding(Case::LogAbsent, layout.log(watermark.log)).into());
        }
        Ok(())
    }

    pub(super) fn is_newest(&self, log: Zxid) -> bool {
        self.logs.last() == Some(&log)
    }

    /// True if the log shows that a transaction was ever written: it holds an entry, or a file name
    /// implies earlier ones.
    pub(super) fn has_history(&self, disk: &dyn Disk, layout: &Layout) -> Result<bool, Error> {
        match self.logs.as_slice() {
            [] => Ok(false),
            [first] if first.0 <= 1 => has_entry(disk, &layout.log(*first)),
            _ => Ok(true),
        }
    }

    fn scan_dir(&mut self, disk: &dyn Disk, dir: &Path) -> Result<(), Error> {
        for entry in disk.list(dir).map_err(Error::io("list", dir))? {
            let Some(case) = classify(&entry) else { continue };

            let path = dir.join(&entry.name);
            match case {
                Case::RestoreUnfinished => return Err(new_finding(case, path).into()),
                Case::Unfinished => self.unfinished.push(path.clone()),
                _ => {}
            }
            self.findings.push(new_finding(case, path));
        }
        Ok(())
    }

    /// Removes the unfinished files of earlier runs. Call this only once the server is sure to
    /// start.
    pub(super) fn remove_unfinished(&self, disk: &dyn Disk) -> Result<(), Error> {
        for path in &self.unfinished {
            match disk.remove(path) {
                // `doctor` runs beside a server, which may have finished the file since the scan.
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
                removed => removed.map_err(Error::io("remove", path))?,
            }
        }
        Ok(())
    }
}

/// The last of the ascending `logs` that hold no transaction, and that the watermark has never
/// named. With fsync, it names each log before its first entry.
pub(crate) fn find_unsynced_empty_logs<'l>(
    disk: &dyn Disk,
    layout: &Layout,
    logs: &'l [Zxid],
    watermark: Option<Watermark>,
) -> Result<&'l [Zxid], Error> {
    for (index, log) in logs.iter().enumerate().rev() {
        let is_synced = watermark.is_some_and(|watermark| watermark.log >= *log);
        if is_synced || has_entry(disk, &layout.log(*log))? {
            return Ok(&logs[index + 1..]);
        }
    }
    Ok(logs)
}

fn has_entry(disk: &dyn Disk, path: &Path) -> Result<bool, Error> {
    match LogReader::open(disk, path) {
        Err(Error::Refused(finding)) => Ok(!finding.case.is_empty_log()),
        Err(other) => Err(other),
        // A corrupt entry counts too: something was written there.
        Ok(mut reader) => Ok(!matches!(reader.step(), Ok(LogStep::End { .. }))),
    }
}

/// The case that a directory entry stands for, or `None` for one of a server's regular files.
fn classify(entry: &Entry) -> Option<Case> {
    match entry.name.strip_prefix(UNFINISHED_PREFIX) {
        None if entry.name == RESTORING_FILE => Some(Case::RestoreUnfinished),
        // A staged snapshot that was never installed.
        None if entry.is_file && entry.name.starts_with(STAGED_PREFIX) => Some(Case::Unfinished),
        Some(name) if entry.is_file && FileName::parse(name).is_some() => Some(Case::Unfinished),
        None if entry.is_file && entry.name.starts_with(REPLACED_PREFIX) => Some(Case::Replaced),
        _ if is_known(entry) => None,
        _ => Some(Case::ForeignName),
    }
}

fn is_known(entry: &Entry) -> bool {
    let ours = [
        LOCK_FILE,
        WATERMARK_FILE,
        QUARANTINE_FILE,
        ENSEMBLE_FILE,
        SECRET_FILE,
        STANDALONE_FILE,
        WRITERS_FILE,
        EpochFile::Accepted.name(),
        EpochFile::Current.name(),
    ];

    // The epoch files are written through these temporary names, as in Java.
    let name = entry.name.strip_suffix(".tmp").unwrap_or(&entry.name);
    let data = FileName::parse(&entry.name).or(FileName::parse_history(&entry.name));
    let is_tail = parse_tail_name(&entry.name).is_some();
    entry.is_file && (data.is_some() || is_tail || ours.contains(&name))
}

fn new_finding(case: Case, file: PathBuf) -> Finding {
    Finding { case, file, offset: None, zxid: None, detail: String::new() }
}

/// Reads the epoch files, which only ensemble members need. Never changes them.
pub(super) fn epochs(
    disk: &dyn Disk,
    layout: &Layout,
    last: Zxid,
) -> Result<(Epochs, Vec<Finding>), Error> {
    let mut findings = Vec::new();
    let mut read = |file: EpochFile| match file.read(disk, layout) {
        Err(e) if e.kind() == io::ErrorKind::InvalidData => {
            findings.push(new_finding(Case::EpochUnreadable, layout.snap_dir.join(file.name())));
            Ok(None)
        }
        read => read.map_err(Error::io("read", &layout.snap_dir.join(file.name()))),
    };
    let epochs =
        Epochs { accepted: read(EpochFile::Accepted)?, current: read(EpochFile::Current)? };

    // This is only a warning: a server that stops while it syncs with a leader can have logged
    // transactions of an epoch that `currentEpoch` does not show yet.
    if let Some(finding) = check_epoch_order(layout, epochs, last) {
        mutant!(OldCurrentEpochRefused, return Err(finding.into()));
        findings.push(finding);
    }
    Ok((epochs, findings))
}

fn check_epoch_order(layout: &Layout, epochs: Epochs, last: Zxid) -> Option<Finding> {
    let current = epochs.current?;
    let is_above_accepted = epochs.accepted.is_some_and(|accepted| current > accepted);
    let is_below_log = current < i64::from(last.epoch().0);
    if !is_above_accepted && !is_below_log {
        return None;
    }

    let path = layout.snap_dir.join(EpochFile::Current.name());
    let accepted = epochs.accepted.map_or_else(|| "missing".to_owned(), |epoch| epoch.to_string());
    let detail = format!("currentEpoch {current}, acceptedEpoch {accepted}");
    Some(Finding { zxid: Some(last), detail, ..new_finding(Case::EpochOrder, path) })
}
