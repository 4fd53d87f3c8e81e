//! Writes an archive, from a data directory or from a downloaded snapshot.

use std::fs::File;
use std::io::{self, BufReader, BufWriter, IsTerminal, Write};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use base::Zxid;
use storage::{BackupFiles, BackupStart, DirectoryOptions, Layout, QUARANTINE_FILE, RealDisk};
use tempfile::NamedTempFile;

use super::Result;
use super::archive::{ArchiveReader, ArchiveWriter, DATA_PREFIX};
use super::download::Download;
use super::manifest::{FORMAT, HexZxid, Manifest};
use super::pacer::{Paced, Pacer};
use crate::progress::Progress;
use crate::terminal::eprint_line;

/// How long a member's log may take to reach the synced zxid, and the pause between two looks.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(30);
const CATCH_UP_PAUSE: Duration = Duration::from_millis(200);

const BUFFER_BYTES: usize = 256 << 10;

/// The name prefix of temporary files.
const UNFINISHED: &str = ".rookeeper-backup.";

/// Where the data comes from.
pub enum Source<'a> {
    /// A server's directories.
    Directory(DirectoryOptions, BackupStart),
    /// The `snapshot` command of an AdminServer.
    Server(Download<'a>),
}

/// Where the archive goes.
pub enum Output {
    /// Standard output.
    Stdout,
    /// A new file.
    File {
        /// Its path.
        path: PathBuf,
        /// Whether an existing file is replaced.
        overwrite: bool,
    },
}

/// The description of a backup.
pub struct Backup<'a> {
    /// Where the data comes from.
    pub source: Source<'a>,
    /// Where the archive goes.
    pub output: Output,
    /// A committed zxid that the archive must reach.
    pub synced: Option<Zxid>,
    /// True if the server is known to be standalone, so that its log is the whole history.
    pub is_standalone: bool,
    /// True to leave most of the CPU and the disk to a running server.
    pub is_paced: bool,
    /// The version of this program.
    pub version: &'a str,
}

/// Writes the archive, and reports on stderr what it covers.
///
/// # Errors
/// Returns an error if the source is damaged or lags, or if the output fails. No file is left.
pub fn backup(backup: &Backup<'_>) -> Result<()> {
    let created_ms = jiff::Timestamp::now().as_millisecond();
    let spool_dir = backup.output.check()?;
    let pacer = &Pacer::new(backup.is_paced);
    let (source, selected) = match &backup.source {
        Source::Directory(dirs, start) => (
            dirs.data_dir.display().to_string(),
            read_directory(dirs, *start, backup.synced, pacer)?,
        ),
        Source::Server(download) => {
            (download.url.to_string(), read_server(download, &spool_dir, backup.synced, pacer)?)
        }
    };
    let range = selected.range;
    // A served snapshot holds only applied transactions, and a standalone server commits its log.
    let is_committed = backup.is_standalone || !selected.is_member;
    let committed = if is_committed { Some(range.last) } else { backup.synced };
    let manifest = Manifest {
        format: FORMAT,
        created_ms,
        created_by: format!("rookeeper {}", backup.version),
        source,
        epoch: selected.epoch.0,
        first_zxid: HexZxid(range.first),
        last_zxid: HexZxid(range.last),
        committed_zxid: committed.map(HexZxid),
        first_time_ms: range.times_ms.map(|(first, _)| first),
        last_time_ms: range.times_ms.map(|(_, last)| last),
    };
    let name = backup.output.write(&manifest, selected, pacer)?;
    manifest.caveats(range.last).iter().for_each(|caveat| eprint_line(caveat));
    eprint_line(&format!("wrote {name}: {}", manifest.coverage()));
    Ok(())
}

/// True if the files hold `synced`. The start of an epoch names no transaction.
fn reaches(selected: &BackupFiles, synced: Zxid) -> bool {
    selected.range.last >= synced || synced.counter() == 0 && selected.epoch >= synced.epoch()
}

fn select(layout: &Layout, start: BackupStart, pacer: &Pacer) -> Result<BackupFiles> {
    let (mut progress, mut read, mut shown) = (Progress::message(), 0, None);
    let selected = BackupFiles::select(&RealDisk, layout, start, &mut |bytes| {
        pacer.pause();
        read += bytes;
        if shown.replace(read >> 20) != Some(read >> 20) {
            progress.set_label(format!("verifying the files: {} MiB", read >> 20));
        }
    });
    selected.map_err(|error| error.to_string())
}

fn read_directory(
    dirs: &DirectoryOptions,
    start: BackupStart,
    synced: Option<Zxid>,
    pacer: &Pacer,
) -> Result<BackupFiles> {
    let layout = Layout::new(&dirs.data_dir, &dirs.data_log_dir);
    eprint_line(&format!("reading {}", dirs.data_dir.display()));
    if layout.snap_dir.join(QUARANTINE_FILE).exists() {
        eprint_line("warning: this member is quarantined; its history is not the ensemble's");
    }
    let deadline = Instant::now() + CATCH_UP_TIMEOUT;
    loop {
        let selected = select(&layout, start, pacer)?;
        match synced.filter(|synced| !reaches(&selected, *synced)) {
            None => {
                if !selected.has_log {
                    eprint_line(&format!(
                        "warning: {} has no transaction log; check dataLogDir",
                        layout.log_dir.display()
                    ));
                }
                return Ok(selected);
            }
            // A member can apply a transaction before it has logged it.
            Some(_) if Instant::now() < deadline => std::thread::sleep(CATCH_UP_PAUSE),
            Some(synced) => {
                return Err(format!(
                    "the log ends at {}, but the ensemble has committed {synced}; \
                     check dataLogDir and --server, or back up another member",
                    selected.range.last
                ));
            }
        }
    }
}

fn read_server(
    download: &Download<'_>,
    dir: &Path,
    synced: Option<Zxid>,
    pacer: &Pacer,
) -> Result<BackupFiles> {
    let cannot_spool = |error| format!("cannot create a folder in {}: {error}", dir.display());
    // The selected files stay open, and so outlive this folder.
    let spool =
        tempfile::Builder::new().prefix(UNFINISHED).tempdir_in(dir).map_err(cannot_spool)?;
    let layout = Layout::new(spool.path(), spool.path());
    let mut private = std::fs::DirBuilder::new();
    std::os::unix::fs::DirBuilderExt::mode(&mut private, 0o700);
    private.create(&layout.snap_dir).map_err(cannot_spool)?;
    eprint_line(&format!("downloading a snapshot from {}", download.url));
    download.save_in(&layout.snap_dir).map_err(|error| format!("{}: {error}", download.url))?;
    let selected = select(&layout, BackupStart::Newest, pacer)
        .map_err(|error| format!("{} sent a damaged snapshot: {error}", download.url))?;
    match synced.filter(|synced| !reaches(&selected, *synced)) {
        None => Ok(selected),
        Some(synced) => Err(format!(
            "the snapshot ends at {}, but the ensemble has committed {synced}; \
             name the same member in --server and in the URL",
            selected.range.last
        )),
    }
}

impl Output {
    /// Fails early if the output is unusable. Returns the folder for temporary files.
    fn check(&self) -> Result<PathBuf> {
        match self {
            Output::Stdout if io::stdout().is_terminal() => {
                Err("standard output is a terminal; redirect it, or name a file".into())
            }
            Output::Stdout => Ok(std::env::temp_dir()),
            Output::File { path, overwrite } => match path.symlink_metadata() {
                Ok(found) if !found.is_file() => {
                    Err(format!("{} is not a regular file; use - for a stream", path.display()))
                }
                Ok(_) if !overwrite => {
                    Err(format!("{} exists; replace it with --overwrite", path.display()))
                }
                _ => Ok(parent(path).to_owned()),
            },
        }
    }

    /// Writes the archive, and returns its name for messages.
    fn write(&self, manifest: &Manifest, selected: BackupFiles, pacer: &Pacer) -> Result<String> {
        let Output::File { path, overwrite } = self else {
            // `Stdout` itself would flush at every newline byte.
            let out = io::stdout().as_fd().try_clone_to_owned().map(File::from);
            out.and_then(|out| write_archive(out, manifest, selected, pacer))
                .map_err(|error| format!("cannot write to standard output: {error}"))?;
            return Ok("the archive".into());
        };
        let failed = |error: io::Error| format!("cannot write {}: {error}", path.display());
        // Only the owner can read the file, which holds all data and the ACLs' password hashes.
        let file = NamedTempFile::with_prefix_in(UNFINISHED, parent(path)).map_err(failed)?;
        write_archive(Paced(file.as_file(), pacer), manifest, selected, pacer).map_err(failed)?;
        file.as_file().sync_all().map_err(failed)?;
        let bytes = file.as_file().metadata().map_err(failed)?.len();
        let written =
            BufReader::with_capacity(BUFFER_BYTES, Paced(file.reopen().map_err(failed)?, pacer));
        let (reader, _) = ArchiveReader::open(written, Progress::bytes("verifying", bytes))?;
        reader.read_files(|_, _| Ok(()))?;
        let named = if *overwrite { file.persist(path) } else { file.persist_noclobber(path) };
        named.map_err(|error| failed(error.error))?;
        File::open(parent(path)).and_then(|dir| dir.sync_all()).map_err(failed)?;
        Ok(format!("{} ({bytes} bytes)", path.display()))
    }
}

fn parent(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

fn write_archive(
    out: impl Write,
    manifest: &Manifest,
    selected: BackupFiles,
    pacer: &Pacer,
) -> io::Result<()> {
    let progress = Progress::bytes("writing", selected.files.iter().map(|it| it.bytes()).sum());
    let out = BufWriter::with_capacity(BUFFER_BYTES, out);
    let mut writer = ArchiveWriter::new(out, manifest, progress)?;
    for file in selected.files {
        let (name, bytes) = (format!("{DATA_PREFIX}{}", file.name), file.bytes());
        writer.append(&name, bytes, BufReader::with_capacity(BUFFER_BYTES, Paced(file, pacer)))?;
    }
    writer.finish()
}
