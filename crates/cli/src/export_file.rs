//! The files of an export: its spool, and its target, where an earlier export is never endangered.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, fchown};
use std::path::Path;

use ops::subtree::Counters;
use tempfile::SpooledTempFile;

pub(crate) type Export = ops::subtree::export::Export<SpooledTempFile>;

/// A smaller export needs no temporary file.
const IN_MEMORY_BYTES: usize = 8 << 20;

/// Starts an export. It is spooled beside its target, or else in the directory for temporary files,
/// or in memory if neither can be written.
pub(crate) fn begin(target: Option<&Path>, counters: Counters) -> Export {
    let beside = target.filter(|path| is_regular(path)).map(|path| folder_of(path).to_owned());
    let mut folders = beside.into_iter().chain([std::env::temp_dir()]);
    let spool = match folders.find(|folder| tempfile::tempfile_in(folder).is_ok()) {
        Some(folder) => SpooledTempFile::new_in(IN_MEMORY_BYTES, folder),
        None => SpooledTempFile::new(usize::MAX),
    };
    Export::new(spool, counters)
}

/// Prints an export on stdout.
pub(crate) fn print(export: &mut Export) -> io::Result<()> {
    struct Output;
    impl Write for Output {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            tools::write_output(bytes);
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }
    export.write_to(&mut Output)
}

fn is_regular(path: &Path) -> bool {
    // `/dev/stdout` and the like stand for an open descriptor, even if that is a regular file.
    let descriptors = ["/dev/stdout", "/dev/stderr", "/dev/fd", "/proc"];
    !descriptors.iter().any(|it| path.starts_with(it))
        && fs::metadata(path).map_or(!path.is_symlink(), |it| it.is_file())
}

fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|it| !it.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Writes an export to `path`. An earlier file stays whole until the new one is durable, unless it
/// cannot be replaced, as a pipe or a mounted file cannot.
pub(crate) fn save(path: &Path, export: &mut Export) -> io::Result<()> {
    if is_regular(path) {
        match replace(&fs::canonicalize(path).unwrap_or_else(|_| path.to_owned()), export) {
            Err(error) if is_irreplaceable(&error) => {}
            replaced => return replaced,
        }
    }
    let mut options = OpenOptions::new();
    export.write_to(&mut options.write(true).create(true).truncate(true).mode(0o600).open(path)?)
}

fn is_irreplaceable(error: &io::Error) -> bool {
    use ErrorKind::{PermissionDenied, ReadOnlyFilesystem, ResourceBusy};
    matches!(error.kind(), PermissionDenied | ReadOnlyFilesystem | ResourceBusy)
}

fn replace(path: &Path, export: &mut Export) -> io::Result<()> {
    let folder = folder_of(path);
    // An export may contain secrets. Only the owner may read a temporary file.
    let mut file = tempfile::Builder::new().prefix(".export-").tempfile_in(folder)?;
    match OpenOptions::new().write(true).open(path).and_then(|earlier| earlier.metadata()) {
        Ok(earlier) => {
            fchown(file.as_file(), Some(earlier.uid()), Some(earlier.gid()))?;
            file.as_file().set_permissions(earlier.permissions())?;
        }
        Err(error) if error.kind() == ErrorKind::NotFound => {}
        Err(error) => return Err(error),
    }
    export.write_to(file.as_file_mut())?;
    file.as_file().sync_all()?;
    file.persist(path)?;
    match File::open(folder).and_then(|folder| folder.sync_all()) {
        // Some shared folders cannot fsync a directory.
        Err(error) if error.kind() == ErrorKind::InvalidInput => Ok(()),
        synced => synced,
    }
}
