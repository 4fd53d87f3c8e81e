//! Scans an archive of `rookeeper backup`. A result is complete only once the whole archive has
//! passed its checksums.

use std::io::{self, BufReader, Read};
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicU64, Ordering};

use storage::{FileName, LogStream, SnapshotFile};

use super::event::{Emit, Event, Summary};
use super::query::Query;
use super::scan::{Bounds, Scan};
use super::start::Start;
use crate::Result;
use crate::backup::archive::{ArchiveReader, DATA_PREFIX, Input, damaged};

/// The bytes between two reports of progress.
const PROGRESS_BYTES: u64 = 16 << 20;

/// Counts the bytes that are read through it.
struct Counted<'a>(Box<dyn Read + Send>, &'a AtomicU64);

impl Read for Counted<'_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let read = self.0.read(into)?;
        self.1.fetch_add(read as u64, Ordering::Relaxed);
        Ok(read)
    }
}

pub(super) fn scan(
    (input, total): Input,
    query: &Query,
    bytes_max: usize,
    emit: Emit<'_>,
) -> Result<Summary> {
    let read_bytes = &AtomicU64::new(0);
    let mut reported = 0;
    let mut poll_progress = || {
        let done = read_bytes.load(Ordering::Relaxed);
        let is_due = std::mem::replace(&mut reported, done / PROGRESS_BYTES) != reported;
        is_due.then(|| Event::Progress(done, total.unwrap_or(0).max(done)))
    };

    let (reader, manifest) =
        ArchiveReader::open(BufReader::new(Counted(input, read_bytes)), Box::new(|_| ()))?;
    // A snapshot holds only committed transactions.
    let committed = manifest.committed_zxid.map(|it| it.0.max(manifest.first_zxid.0));
    let bounds =
        Bounds { committed, current_ms: committed.map(|_| manifest.created_ms), bytes_max };

    let mut started = None;
    let mut flow = Ok(ControlFlow::Continue(()));
    reader.read_files(|name, input| {
        match (name.strip_prefix(DATA_PREFIX).and_then(FileName::parse), &mut started) {
            (Some(FileName::Snapshot(zxid, compression)), None) => {
                let file = SnapshotFile { path: name.into(), zxid, compression, bytes: 0 };
                let loaded = Start::read(input, &file, query, bytes_max, &mut |_| {
                    drop(poll_progress().map(&mut *emit))
                });
                started = Some((
                    Scan::new(query, bounds, loaded.map_err(damaged)?)?,
                    LogStream::after(zxid),
                ));
                Ok(())
            }
            (Some(FileName::Log(_)), Some((scan, log))) => {
                let read = log.read(input, &mut |entry| {
                    drop(poll_progress().map(&mut *emit));
                    flow = match std::mem::replace(&mut flow, Ok(ControlFlow::Break(()))) {
                        Ok(ControlFlow::Continue(())) => scan.handle(entry, emit),
                        ended => ended,
                    };
                });
                flow.clone().and(read.map_err(|error| damaged(format_args!("{name}: {error}"))))
            }
            _ => Err(damaged(format_args!("unexpected file {name}"))),
        }
    })?;

    let (scan, log) = started.ok_or_else(|| damaged("it has no snapshot"))?;
    if log.last() != manifest.last_zxid.0 {
        return Err(damaged(format_args!("its log ends at {}", log.last())));
    }
    if let Some(shortfall) = scan.find_shortfall() {
        let earliest = scan.start.exact_from;
        let coverage = manifest.coverage();
        return Err(format!(
            "{shortfall}; the earliest moment is {earliest}, and the archive has {coverage}"
        ));
    }

    let mut summary = scan.finish(emit)?;
    if committed.is_none() {
        summary.notes.push("the backup was not synced with the ensemble; it may end with writes that were never committed".to_owned());
    }
    Ok(summary)
}
