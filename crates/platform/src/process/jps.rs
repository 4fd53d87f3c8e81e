//! Lists this process in the output of `jps`.
//!
//! The JDK's tools find a JVM by its file of performance counters, `hsperfdata_USER/PID` in the
//! temporary directory. The file of a killed process is removed by the user's next JVM, such as
//! `jps` itself.

use std::fs::{self, File, TryLockError};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use crate::host;

/// The magic number, big-endian order, format 2.0, and the flag that the counters are ready.
const SIGNATURE: [u8; 8] = [0xca, 0xfe, 0xc0, 0xc0, 0, 2, 0, 1];
/// A counter's type (bytes), flags (none), unit (string) and variability (constant).
const CONSTANT_STRING: [u8; 4] = [b'B', 0, 5, 1];
const FILE_HEADER_BYTES: usize = 32;
const COUNTER_HEADER_BYTES: usize = 20;
/// The tools accept only whole pages, which have up to 64 KiB.
const FILE_BYTES: u64 = 64 << 10;

/// This process's entry in `jps`. Dropping it removes the entry.
pub struct JpsEntry {
    path: PathBuf,
    /// Its lock protects the entry from JVMs that share the directory but see other process ids.
    file: File,
}

impl JpsEntry {
    /// Lists this process with `command`: a main class and its arguments.
    ///
    /// # Errors
    /// Returns an error on Windows, and if the directory is read-only or open to other users.
    pub fn create(command: &str) -> io::Result<JpsEntry> {
        let user = host::user_name().ok_or(io::ErrorKind::NotFound)?;
        JpsEntry::create_in(&host::java_temp_dir().join(format!("hsperfdata_{user}")), command)
    }

    fn create_in(dir: &Path, command: &str) -> io::Result<JpsEntry> {
        create_own_dir(dir)?;

        // An existing file is stale, unless a process with this id in another container locks it.
        let path = dir.join(std::process::id().to_string());
        if let Ok(existing) = File::open(&path) {
            if matches!(existing.try_lock(), Err(TryLockError::WouldBlock)) {
                return Err(io::ErrorKind::AlreadyExists.into());
            }
            fs::remove_file(&path)?;
        }

        // If other users could read the file, their `jps` would list this process too.
        let mut options = File::options();
        options.write(true).create_new(true);
        #[cfg(unix)]
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        let mut entry = JpsEntry { file: options.open(&path)?, path };

        // A starting JVM locks each file for a moment. The entry also works without the lock.
        let _ = entry.file.try_lock();
        entry.file.write_all(&encode_file(command))?;
        entry.file.set_len(FILE_BYTES)?;
        Ok(entry)
    }
}

impl Drop for JpsEntry {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path);
    }
}

/// Any user can create the name first, so this refuses a link and a directory that others control.
#[cfg(unix)]
fn create_own_dir(dir: &Path) -> io::Result<()> {
    use std::os::unix::fs::{DirBuilderExt, MetadataExt};

    if let Err(error) = fs::DirBuilder::new().mode(0o755).create(dir)
        && error.kind() != io::ErrorKind::AlreadyExists
    {
        return Err(error);
    }

    let found = fs::symlink_metadata(dir)?;
    let is_shared = found.uid() != host::effective_uid() || found.mode() & 0o022 != 0;
    if is_shared || !found.is_dir() {
        return Err(io::ErrorKind::PermissionDenied.into());
    }
    Ok(())
}

/// On Windows, the tools read named shared memory instead of the file.
#[cfg(windows)]
fn create_own_dir(_dir: &Path) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

fn encode_file(command: &str) -> Vec<u8> {
    let counters = [
        encode_counter("sun.rt.javaCommand", command),
        // The first digit says that no tool can attach, so `jcmd` and `jstack` send no signal.
        encode_counter("sun.rt.jvmCapabilities", &"0".repeat(64)),
        encode_counter("java.rt.vmArgs", ""),
        encode_counter("java.rt.vmFlags", ""),
        encode_counter("java.property.java.vm.name", "Rookeeper"),
        encode_counter("java.property.java.vm.version", "0"),
    ];
    let body = counters.concat();

    let mut bytes = SIGNATURE.to_vec();
    bytes.extend(encode_size(FILE_HEADER_BYTES + body.len()));
    // The bytes that did not fit, and the time of the last change.
    bytes.extend([0_u8; 12]);
    bytes.extend(encode_size(FILE_HEADER_BYTES));
    bytes.extend(encode_size(counters.len()));
    bytes.extend(body);
    bytes
}

fn encode_counter(name: &str, value: &str) -> Vec<u8> {
    // Both strings end with a zero, and are padded to align what follows.
    let value_offset = (COUNTER_HEADER_BYTES + name.len() + 1).next_multiple_of(8);
    let value_bytes = (value.len() + 1).next_multiple_of(8);
    let total_bytes = value_offset + value_bytes;

    let mut bytes = [total_bytes, COUNTER_HEADER_BYTES, value_bytes].map(encode_size).concat();
    bytes.extend(CONSTANT_STRING);
    bytes.extend(encode_size(value_offset));

    bytes.extend(name.as_bytes());
    bytes.resize(value_offset, 0);
    bytes.extend(value.as_bytes());
    bytes.resize(total_bytes, 0);
    bytes
}

fn encode_size(size: usize) -> [u8; 4] {
    u32::try_from(size).unwrap_or(u32::MAX).to_be_bytes()
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use std::os::unix::fs::{PermissionsExt, symlink};

    use super::*;

    #[test]
    fn an_entry_replaces_a_stale_file_but_not_a_locked_one() {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path().join("own");
        let path = dir.join(std::process::id().to_string());
        create_own_dir(&dir).unwrap();
        fs::write(&path, "stale").unwrap();

        let entry = JpsEntry::create_in(&dir, "First").unwrap();
        assert!(JpsEntry::create_in(&dir, "Second").is_err());
        assert!(fs::read(&path).unwrap().starts_with(&encode_file("First")));

        drop(entry);
        assert!(!path.exists());
    }

    #[test]
    fn a_linked_or_shared_directory_gets_no_entry() {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path().join("own");
        let link = temp.path().join("link");
        create_own_dir(&dir).unwrap();
        symlink(&dir, &link).unwrap();
        assert!(JpsEntry::create_in(&link, "Main").is_err());

        fs::set_permissions(&dir, fs::Permissions::from_mode(0o777)).unwrap();
        assert!(JpsEntry::create_in(&dir, "Main").is_err());
    }
}
