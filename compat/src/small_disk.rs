//! A file system that is soon full.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use anyhow::{Result, ensure};

/// What [`SmallDisk::fill`] fills it with.
const FILLER: &str = "filler";

/// A file system of a few megabytes in a mount namespace of its own: it goes with the process that holds it.
#[derive(Debug)]
pub struct SmallDisk {
    holder: Child,
    path: PathBuf,
}

impl SmallDisk {
    /// Mounts one of so many megabytes over a new folder.
    ///
    /// # Errors
    /// When the system does not let this user have one.
    pub fn mount(folder: &Path, megabytes: u32) -> Result<SmallDisk> {
        fs::create_dir_all(folder)?;
        let mount = format!("mount -t tmpfs -o size={megabytes}m tmpfs {}", folder.display());
        let script = format!("{mount} && echo ready; read line");
        let mut holder = Command::new("unshare");
        holder.args(["--mount", "--map-root-user", "sh", "-c", &script]);
        let mut holder = holder.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let mut line = String::new();
        if let Some(output) = &mut holder.stdout {
            BufReader::new(output).read_line(&mut line)?;
        }
        // Others reach it by way of whoever sees it.
        let root = PathBuf::from(format!("/proc/{}/root", holder.id()));
        let disk = SmallDisk { path: root.join(folder.strip_prefix("/")?), holder };
        ensure!(line == "ready\n", "no small disk can be mounted");
        Ok(disk)
    }

    /// Where it is.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Leaves so many bytes of room.
    ///
    /// # Errors
    /// When it cannot be written to.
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

    /// Gives the room back.
    ///
    /// # Errors
    /// When it was not taken.
    pub fn free_space(&self) -> Result<()> {
        Ok(fs::remove_file(self.path.join(FILLER))?)
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // Gone already is good as well.
        let _ = self.holder.kill();
        let _ = self.holder.wait();
    }
}
