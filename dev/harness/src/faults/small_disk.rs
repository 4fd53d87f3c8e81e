//! A small file system for disk-full tests.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use anyhow::{Result, ensure};

/// The name of the file that [`SmallDisk::fill`] creates.
const FILLER: &str = "filler";

/// A tmpfs of a few megabytes in a private mount namespace, which lives as long as a helper
/// process.
#[derive(Debug)]
pub struct SmallDisk {
    holder: Child,
    path: PathBuf,
}

impl SmallDisk {
    /// Creates `folder` and mounts a tmpfs of the given size on it.
    ///
    /// # Errors
    /// Returns an error if unprivileged mounts are unavailable.
    pub fn mount(folder: &Path, megabytes: u32) -> Result<SmallDisk> {
        SmallDisk::mount_with(folder, &format!("size={megabytes}m"))
    }

    /// Like [`SmallDisk::mount`], with the options of `mount`.
    ///
    /// # Errors
    /// Returns an error if unprivileged mounts are unavailable.
    pub fn mount_with(folder: &Path, options: &str) -> Result<SmallDisk> {
        fs::create_dir_all(folder)?;
        let mount = format!("mount -t tmpfs -o {options} tmpfs {}", folder.display());
        let script = format!("{mount} && echo ready; read line");
        let mut holder = Command::new("unshare");
        holder.args(["--mount", "--map-root-user", "sh", "-c", &script]);
        let mut holder = holder.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let mut line = String::new();
        if let Some(output) = &mut holder.stdout {
            BufReader::new(output).read_line(&mut line)?;
        }
        // Other processes reach the mount through the helper's root directory.
        let root = PathBuf::from(format!("/proc/{}/root", holder.id()));
        let disk = SmallDisk { path: root.join(folder.strip_prefix("/")?), holder };
        ensure!(line == "ready\n", "failed to mount the tmpfs");
        Ok(disk)
    }

    /// Returns the path of the file system's root.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns a command prefix that runs a server in the disk's namespace, where the disk is at the
    /// `folder` that it was mounted on. Java cannot use [`SmallDisk::path`].
    #[must_use]
    pub fn wrapper(&self) -> Vec<String> {
        let target = format!("--target={}", self.holder.id());
        ["nsenter", &target, "--user", "--mount", "--preserve-credentials"].map(String::from).into()
    }

    /// Fills the disk, leaving `free_bytes` free.
    ///
    /// # Errors
    /// Returns an error if a write fails for a reason other than a full disk.
    pub fn fill(&self, free_bytes: u64) -> Result<()> {
        let mut filler = File::create(self.path.join(FILLER))?;
        let filled = loop {
            if let Err(error) = filler.write_all(&[1; 4096]) {
                break error;
            }
        };
        ensure!(filled.kind() == ErrorKind::StorageFull, "{filled}");
        let length = filler.metadata()?.len();
        Ok(filler.set_len(length.saturating_sub(free_bytes))?)
    }

    /// Removes the filler file.
    ///
    /// # Errors
    /// Returns an error if the disk was not filled.
    pub fn free_space(&self) -> Result<()> {
        Ok(fs::remove_file(self.path.join(FILLER))?)
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.holder.kill();
        let _ = self.holder.wait();
    }
}
