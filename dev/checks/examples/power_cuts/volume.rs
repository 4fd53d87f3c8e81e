//! A file system on a loop device of its own, which can lose its power.

use std::env;
use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use rustix::ioctl::{Opcode, Setter, ioctl, opcode};
use tempfile::TempDir;

/// `XFS_IOC_GOINGDOWN`, which is also `EXT4_IOC_SHUTDOWN`.
const SHUTDOWN: Opcode = opcode::read::<u32>(b'X', 125);

/// The argument with which neither data nor the journal is flushed.
const NO_FLUSH: u32 = 2;

/// The image is sparse.
const IMAGE_BYTES: u64 = 2 << 30;

/// Set once this program runs in a mount namespace of its own.
const ISOLATED: &str = "ROOKEEPER_OWN_MOUNTS";

pub struct Volume {
    folder: TempDir,
    device: PathBuf,
}

/// Runs a command that must succeed, and returns its output.
pub fn run(command: &mut Command) -> Result<String> {
    let output = command.output().with_context(|| format!("cannot run {command:?}"))?;
    ensure!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

/// Restarts this program in a mount namespace of its own, unless it already has one.
///
/// A namespace that another program creates would copy a volume's mount. That copy would keep the
/// stopped file system alive, and the next `mount` would reuse it instead of replaying its journal.
pub fn isolate_mounts() -> Result<()> {
    if env::var_os(ISOLATED).is_some() {
        return Ok(());
    }

    let mut again = Command::new("unshare");
    again.arg("--mount").arg(env::current_exe()?).env(ISOLATED, "1");
    Err(again.exec()).context("cannot run unshare")
}

impl Volume {
    pub fn create(file_system: &str) -> Result<Volume> {
        let folder = tempfile::tempdir()?;
        let image = folder.path().join("image");
        File::create(&image)?.set_len(IMAGE_BYTES)?;
        run(Command::new(format!("mkfs.{file_system}")).arg("-q").arg(&image))?;

        let device = run(Command::new("losetup").args(["--find", "--show"]).arg(&image))?;
        let volume = Volume { folder, device: device.trim().into() };
        fs::create_dir(volume.path())?;
        volume.mount()?;
        Ok(volume)
    }

    /// The mount point.
    pub fn path(&self) -> PathBuf {
        self.outside().join("mounted")
    }

    /// A directory for files that must survive, such as the output of a server.
    pub fn outside(&self) -> &Path {
        self.folder.path()
    }

    fn mount(&self) -> Result<()> {
        run(Command::new("mount").arg(&self.device).arg(self.path())).map(drop)
    }

    /// Makes everything durable that a test has set up.
    pub fn sync(&self) -> Result<()> {
        Ok(rustix::fs::syncfs(File::open(self.path())?)?)
    }

    /// Stops the file system at once. What was not fsynced is lost.
    #[allow(unsafe_code, reason = "no library wraps this ioctl")]
    pub fn cut_power(&self) -> Result<()> {
        // If the mount were gone, this would stop the machine's own file system.
        let root = File::open(self.path())?;
        let is_on_device = root.metadata()?.dev() == self.device.metadata()?.rdev();
        ensure!(is_on_device, "{} is not on {}", self.path().display(), self.device.display());

        // SAFETY: the kernel reads one `u32` for this request, and writes nothing.
        Ok(unsafe { ioctl(&root, Setter::<SHUTDOWN, u32>::new(NO_FLUSH)) }?)
    }

    /// Mounts the file system again, which replays its journal. No process may still use it.
    pub fn restore_power(&self) -> Result<()> {
        run(Command::new("umount").arg(self.path()))?;
        self.mount()
    }
}

impl Drop for Volume {
    fn drop(&mut self) {
        let unmounted = run(Command::new("umount").arg(self.path()));
        let detached = run(Command::new("losetup").arg("--detach").arg(&self.device));
        if let Err(error) = unmounted.and(detached) {
            eprintln!("failed to remove the volume: {error:#}");
        }
    }
}
