//! Writes an archive, from a data directory or from a downloaded snapshot.

use std::io::{self, BufReader, BufWriter, IsTerminal, Seek, Write};
use std::path::PathBuf;
use std::time::SystemTime;

use super::archive::{
    ArchiveReader, ArchiveWriter, DATA_PREFIX, FORMAT, HexZxid, Manifest, Members, Synced,
};
use crate::{Observer, Result};
use platform::file::{NewFile, parent};
use storage::BackupFiles;

use super::source::Source;
use super::write_back::WriteBack;

const BUFFER_BYTES: usize = 256 << 10;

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
    /// When the backup began, which is before the `sync`.
    pub began: SystemTime,
    /// How far the ensemble has committed.
    pub synced: Option<Synced>,
    /// True to give way to a running server. The calling thread keeps its low priority afterwards.
    pub is_background: bool,
    /// The version of this program.
    pub version: &'a str,
}

/// Writes the archive, and reports what it covers.
///
/// # Errors
/// Returns an error if the source is damaged or lags, or if the output fails. No file is left.
pub fn backup(backup: &Backup<'_>, observer: &dyn Observer) -> Result<()> {
    let began = jiff::Timestamp::try_from(backup.began).map_err(|error| error.to_string())?;
    let spool_dir = backup.output.check()?;
    if backup.is_background {
        platform::process::lower_thread_priority();
    }

    let synced = backup.synced.as_ref();
    let (selected, origin) =
        backup.source.read(synced, &spool_dir, backup.is_background, observer)?;
    observer.notice(&format!("source: {origin}"));

    let range = selected.range;
    // A served snapshot holds only applied transactions, and a standalone server commits its log.
    let is_committed =
        !selected.is_member || origin.members.as_ref().is_some_and(Members::is_standalone);
    let committed = if is_committed { Some(range.last) } else { synced.map(|it| it.zxid) };
    let manifest = Manifest {
        format: FORMAT,
        created_ms: began.as_millisecond(),
        created_by: format!("rookeeper {}", backup.version),
        source: origin.place,
        host: origin.host,
        members: origin.members,
        ensemble: backup.source.read_ensemble_file()?,
        epoch: selected.epoch.0,
        first_zxid: HexZxid(range.first),
        last_zxid: HexZxid(range.last),
        committed_zxid: committed.map(HexZxid),
        first_time_ms: range.times_ms.map(|(first, _)| first),
        last_time_ms: range.times_ms.map(|(_, last)| last),
    };

    let name = backup.output.write(&manifest, selected, backup.is_background, observer)?;
    manifest.caveats(range.last).iter().for_each(|caveat| observer.notice(caveat));
    observer.notice(&format!("wrote {name}: {}", manifest.coverage()));
    if let Output::File { path, .. } = &backup.output
        && path.extension().is_some_and(|it| it == "gz" || it == "tgz")
    {
        observer.notice("note: the archive is not compressed; for that, pipe `backup -` into gzip");
    }
    Ok(())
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
    fn write(
        &self,
        manifest: &Manifest,
        selected: BackupFiles,
        is_background: bool,
        observer: &dyn Observer,
    ) -> Result<String> {
        let Output::File { path, overwrite } = self else {
            // `Stdout` itself would flush at every newline byte.
            let out = platform::terminal::duplicate(&io::stdout());
            out.and_then(|out| {
                write_archive(WriteBack::new(&out, is_background), manifest, selected, observer)
            })
            .map_err(|error| format!("cannot write to standard output: {error}"))?;
            return Ok("the archive".into());
        };

        let failed = |error: io::Error| format!("cannot write {}: {error}", path.display());
        // Only the owner can read the file, which holds all data and the ACLs' password hashes.
        let new = NewFile::create(path, 0o600).map_err(failed)?;
        let mut file = new.file();
        write_archive(WriteBack::new(file, is_background), manifest, selected, observer)
            .map_err(failed)?;
        file.sync_all().map_err(failed)?;

        let bytes = file.metadata().map_err(failed)?.len();
        file.rewind().map_err(failed)?;
        let written = BufReader::with_capacity(BUFFER_BYTES, file);
        let (reader, _) = ArchiveReader::open(written, observer.begin("verifying", Some(bytes)))?;
        reader.read_files(|_, _| Ok(()))?;

        new.publish(*overwrite).map_err(failed)?;
        Ok(format!("{} ({bytes} bytes)", path.display()))
    }
}

fn write_archive(
    out: impl Write,
    manifest: &Manifest,
    selected: BackupFiles,
    observer: &dyn Observer,
) -> io::Result<()> {
    let bytes = selected.files.iter().map(|it| it.bytes()).sum();
    let out = BufWriter::with_capacity(BUFFER_BYTES, out);
    let mut writer = ArchiveWriter::new(out, manifest, observer.begin("writing", Some(bytes)))?;
    for file in selected.files {
        let name = format!("{DATA_PREFIX}{}", file.name);
        let bytes = file.bytes();
        writer.append(&name, bytes, BufReader::with_capacity(BUFFER_BYTES, file))?;
    }
    writer.finish()
}
