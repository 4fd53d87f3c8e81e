//! Saves an export without endangering an earlier one.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, fchown};
use std::path::Path;

/// Writes an export to `path`. An earlier file stays whole until the new one is durable, unless it
/// cannot be replaced, as a pipe or a mounted file cannot.
pub(crate) fn save(path: &Path, text: &str) -> io::Result<()> {
    // `/dev/stdout` and the like stand for an open descriptor, even if that is a regular file.
    let is_descriptor = ["/dev/stdout", "/dev/stderr", "/dev/fd", "/proc"];
    let is_descriptor = is_descriptor.iter().any(|it| path.starts_with(it));
    let is_regular = fs::metadata(path).map_or(!path.is_symlink(), |it| it.is_file());
    if is_regular && !is_descriptor {
        match replace(&fs::canonicalize(path).unwrap_or_else(|_| path.to_owned()), text) {
            Err(error) if is_irreplaceable(&error) => {}
            replaced => return replaced,
        }
    }
    let mut options = OpenOptions::new();
    writeln!(options.write(true).create(true).truncate(true).mode(0o600).open(path)?, "{text}")
}

fn is_irreplaceable(error: &io::Error) -> bool {
    use ErrorKind::{PermissionDenied, ReadOnlyFilesystem, ResourceBusy};
    matches!(error.kind(), PermissionDenied | ReadOnlyFilesystem | ResourceBusy)
}

fn replace(path: &Path, text: &str) -> io::Result<()> {
    let folder = path.parent().filter(|it| !it.as_os_str().is_empty()).unwrap_or(Path::new("."));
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
    writeln!(file.as_file_mut(), "{text}")?;
    file.as_file().sync_all()?;
    file.persist(path)?;
    match File::open(folder).and_then(|folder| folder.sync_all()) {
        // Some shared folders cannot fsync a directory.
        Err(error) if error.kind() == ErrorKind::InvalidInput => Ok(()),
        synced => synced,
    }
}
