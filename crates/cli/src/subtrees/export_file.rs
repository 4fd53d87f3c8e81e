//! The files of an export: its spool, and its target, where an earlier export is never endangered.

use std::io::{self, Write};
use std::path::Path;

use platform::file::{self, is_regular, parent};
use tempfile::SpooledTempFile;

pub(crate) type Export = ops::subtree::export::Export<SpooledTempFile>;

/// A smaller export needs no temporary file.
const IN_MEMORY_BYTES: usize = 8 << 20;

/// Starts an export. It is spooled beside its target, or else in the directory for temporary files,
/// or in memory if neither can be written.
pub(crate) fn begin(target: Option<&Path>) -> Export {
    let beside = target.filter(|path| is_regular(path)).map(|path| parent(path).to_owned());
    let mut folders = beside.into_iter().chain([std::env::temp_dir()]);
    let spool = match folders.find(|folder| tempfile::tempfile_in(folder).is_ok()) {
        Some(folder) => SpooledTempFile::new_in(IN_MEMORY_BYTES, folder),
        None => SpooledTempFile::new(usize::MAX),
    };
    Export::new(spool)
}

/// Prints an export on stdout.
pub(crate) fn print(export: &mut Export) -> io::Result<()> {
    struct Output;
    impl Write for Output {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            command::write_output(bytes);
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }
    export.write_to(&mut Output)
}

/// Writes an export to `path`. It may contain secrets, so only the owner may read a new file.
pub(crate) fn save(path: &Path, export: &mut Export) -> io::Result<()> {
    file::save(path, 0o600, |mut file| export.write_to(&mut file))
}
