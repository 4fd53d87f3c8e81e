//! Reads the sizes of znodes from a snapshot, a data directory or a backup.

use std::fs::File;
use std::io::{BufReader, Read};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use base::Zxid;
use storage::{
    Compression, DirectoryOptions, FileName, HistoryFiles, Layout, LogStream, RealDisk, Seen,
    SnapshotFile,
};
use wire::StatPersisted;

use crate::applications::{Applications, Recognizer};
use crate::backup::archive::{ArchiveReader, DATA_PREFIX, damaged};
use crate::history::{Depth, Selection};
use crate::usage::{LogChanges, Totals, Usage, ZnodeSize};
use crate::{Observer, Result, Silent};

/// A read can overlap an append or a purge. Damage shows in every attempt.
pub(super) const ATTEMPTS: usize = 3;

type Visit<'a> = &'a mut dyn FnMut(&str, ZnodeSize);

/// Files that hold a tree.
pub enum Files {
    /// One snapshot.
    Snapshot(PathBuf),
    /// A server's newest snapshot, and the log after it.
    Directory(DirectoryOptions),
    /// An archive of `rookeeper backup`.
    Archive(PathBuf),
}

/// The result of reading [`Files`].
pub struct FilesSummary {
    /// The sums of the whole subtree.
    pub total: Usage,
    /// The applications in the whole tree.
    pub applications: Applications,
    /// The last transaction that they include, unless a snapshot's name does not tell.
    pub zxid: Option<Zxid>,
}

impl Files {
    /// Adds up the subtree at `root`, and passes each subtree below it to `each`.
    ///
    /// # Errors
    /// Returns an error if a file is missing or damaged, or if `root` does not exist.
    pub fn measure(
        &self,
        root: &str,
        observer: &dyn Observer,
        each: impl FnMut(Usage),
    ) -> Result<FilesSummary> {
        let mut totals = Totals::new(each);
        let selection = Selection { path: root.to_owned(), depth: Depth::Subtree };

        // The znodes that reveal an application can lie outside the subtree.
        let mut recognizer = Recognizer::default();
        let visit = &mut |path: &str, size| {
            recognizer.observe(path);
            if selection.contains(path) {
                totals.add(path, Some(size));
            }
        };
        let zxid = match self {
            Files::Snapshot(path) => visit_snapshot_file(path, visit, observer),
            Files::Directory(dirs) => visit_directory(dirs, visit, observer),
            Files::Archive(path) => visit_archive(path, visit, observer),
        }?;

        let total = totals.finish().ok_or_else(|| format!("Node does not exist: {root}"))?;
        let applications = recognizer.finish();
        Ok(FilesSummary { total, applications, zxid: (zxid >= Zxid::ZERO).then_some(zxid) })
    }
}

/// Describes a snapshot file. Its zxid is -1 if the name has none.
pub fn identify_snapshot(file: &Path) -> Result<SnapshotFile> {
    let path = file.display();
    if !file.exists() {
        return Err(format!("File '{path}' does not exist."));
    }
    if file.is_dir() {
        return Err(format!("'{path}' is a directory. it must be a file."));
    }

    let name = file.file_name().unwrap_or_default().to_string_lossy();
    // A copy may have any name. Its extension still identifies the compression.
    let (zxid, compression) = match FileName::parse(&name) {
        Some(FileName::Snapshot(zxid, compression)) => (zxid, compression),
        _ if name.ends_with(".gz") => (Zxid(-1), Compression::Gzip),
        _ if name.ends_with(".snappy") => (Zxid(-1), Compression::Snappy),
        _ => (Zxid(-1), Compression::None),
    };

    let bytes = file.metadata().map_or(0, |metadata| metadata.len());
    Ok(SnapshotFile { path: file.to_owned(), zxid, compression, bytes })
}

/// Begins a step whose reader reports positions instead of increments.
fn track_position(observer: &dyn Observer, label: &'static str, bytes: u64) -> impl FnMut(u64) {
    let mut advance = observer.begin(label, Some(bytes));
    let mut reached = 0;
    move |position: u64| {
        advance(position.saturating_sub(reached));
        reached = reached.max(position);
    }
}

fn visit_snapshot(
    input: &mut (dyn Read + Send),
    file: &SnapshotFile,
    changes: &LogChanges,
    visit: Visit<'_>,
    observer: &dyn Observer,
) -> Result<()> {
    let mut progress = track_position(observer, "reading the snapshot", file.bytes);
    let mut see = |seen: Seen<'_>| {
        if let Seen::Node { path, data, stat, .. } = seen {
            changes.visit_stored(if path.is_empty() { "/" } else { path }, stat, data, visit);
        }
    };
    storage::verify_snapshot_stream(input, file, &mut progress, &mut see)
        .map(drop)
        .map_err(describe_error)
}

fn visit_snapshot_file(path: &Path, visit: Visit<'_>, observer: &dyn Observer) -> Result<Zxid> {
    let file = identify_snapshot(path)?;
    let mut input =
        File::open(path).map_err(|error| format!("cannot open {}: {error}", path.display()))?;

    visit_snapshot(&mut input, &file, &LogChanges::new(file.zxid), visit, observer)?;
    Ok(file.zxid)
}

fn visit_directory(
    dirs: &DirectoryOptions,
    visit: Visit<'_>,
    observer: &dyn Observer,
) -> Result<Zxid> {
    let layout = Layout::new(&dirs.data_dir, &dirs.data_log_dir);
    if !layout.snap_dir.exists() && dirs.data_dir.ends_with("version-2") {
        return Err("name the directory that contains version-2, as dataDir does".to_owned());
    }

    let mut read = read_log(&layout, observer);
    for _ in 1..ATTEMPTS {
        read = read.or_else(|_| read_log(&layout, observer));
    }
    let (files, changes) = read?;

    if let Some(file) = files.snapshots.last() {
        let mut input = files.open_snapshot(file).map_err(describe_error)?;
        visit_snapshot(&mut input, file, &changes, visit, observer)?;
    } else {
        for path in ["/", "/zookeeper", "/zookeeper/quota"] {
            changes.visit_stored(path, &StatPersisted::default(), None, visit);
        }
    }
    Ok(changes.last)
}

/// Lists a directory, and reads the log after its newest snapshot.
fn read_log<'a>(
    layout: &'a Layout,
    observer: &dyn Observer,
) -> Result<(HistoryFiles<'a>, LogChanges)> {
    let files = HistoryFiles::list(&RealDisk, layout).map_err(describe_error)?;
    let start = match files.snapshots.last() {
        Some(snapshot) if files.logs.is_empty() => {
            return Err(format!(
                "{} has no transaction log; pass --data-log-dir, or --snapshot {}",
                layout.log_dir.display(),
                snapshot.path.display()
            ));
        }
        Some(snapshot) => snapshot.zxid,
        // ZooKeeper 3.4 writes no snapshot of the empty tree.
        None if files.logs.first() == Some(&Zxid(1)) => Zxid::ZERO,
        None => return Err(format!("{} has no complete snapshot", layout.snap_dir.display())),
    };

    let mut changes = LogChanges::new(start);
    let mut progress = track_position(observer, "reading the log", files.log_bytes(start));
    let mut recorded = Ok(());
    let read = files.read_log(start, &mut |entry, position| {
        progress(position);
        recorded = changes.record(entry);
        if recorded.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    });
    recorded.and(read.map_err(describe_error))?;
    Ok((files, changes))
}

/// Reads the archive twice, because its log is needed first and is stored last.
fn visit_archive(path: &Path, visit: Visit<'_>, observer: &dyn Observer) -> Result<Zxid> {
    if path.as_os_str() == "-" || path.metadata().is_ok_and(|it| !it.is_file()) {
        return Err("the archive is read twice, so it must be a regular file".to_owned());
    }

    let mut started = None;
    read_archive(path, observer, |name, parsed, input| match (parsed, &mut started) {
        (Some(FileName::Snapshot(zxid, _)), None) => {
            started = Some((LogChanges::new(zxid), LogStream::after(zxid)));
            Ok(())
        }
        (Some(FileName::Log(_)), Some((changes, log))) => {
            let mut recorded = Ok(());
            let read = log.read(input, &mut |entry| {
                if recorded.is_ok() {
                    recorded = changes.record(entry);
                }
            });
            recorded.and(read.map_err(|error| damaged(format_args!("{name}: {error}"))))
        }
        _ => Err(damaged(format_args!("unexpected file {name}"))),
    })?;
    let (changes, _) = started.ok_or_else(|| damaged("it has no snapshot"))?;

    read_archive(path, observer, |name, parsed, input| {
        let Some(FileName::Snapshot(zxid, compression)) = parsed else { return Ok(()) };
        let file = SnapshotFile { path: name.into(), zxid, compression, bytes: 0 };
        // The archive's reader reports the progress.
        visit_snapshot(input, &file, &changes, visit, &Silent)
    })?;
    Ok(changes.last)
}

fn read_archive(
    path: &Path,
    observer: &dyn Observer,
    mut consume: impl FnMut(&str, Option<FileName>, &mut (dyn Read + Send)) -> Result<()>,
) -> Result<()> {
    let (input, bytes) = crate::backup::archive::open(Some(path))?;
    let (reader, _) = ArchiveReader::open(BufReader::new(input), observer.begin("reading", bytes))?;
    reader.read_files(|name, input| {
        consume(name, name.strip_prefix(DATA_PREFIX).and_then(FileName::parse), input)
    })
}

/// Leaves out the remedies of `storage`, which are about starting a server.
pub(super) fn describe_error(error: storage::Error) -> String {
    match error {
        storage::Error::Refused(it) if !it.detail.is_empty() => {
            format!("{} is damaged or incomplete: {}", it.file.display(), it.detail)
        }
        other => crate::history::describe_error(other),
    }
}
