//! Runs containers of an [`Image`], with the defaults of Docker Engine.

use std::fs::{self, File};
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use super::image::Image;
use crate::faults::network::Network;
use crate::processes::process;
use crate::processes::wait::wait_until;

/// Time limit for a container to start or exit, and for a command in it.
const DEADLINE: Duration = Duration::from_secs(120);

/// Something that is mounted in a container, as an option of `podman run`.
#[derive(Clone, Debug)]
pub struct Mount(String);

impl Mount {
    /// A file or directory of this machine, with its owner and mode.
    pub fn bind(source: impl AsRef<Path>, target: &str) -> Mount {
        Mount(format!("--volume={}:{target}", source.as_ref().display()))
    }

    /// A read-only file or directory of this machine.
    pub fn bind_read_only(source: impl AsRef<Path>, target: &str) -> Mount {
        Mount::bind(source, &format!("{target}:ro"))
    }

    /// A volume of the engine. The path only makes its name unique.
    pub fn volume(name: impl AsRef<Path>, target: &str) -> Mount {
        Mount::bind(name_of(name.as_ref()), target)
    }

    /// An empty directory that every user can write to.
    #[must_use]
    pub fn tmpfs(target: &str) -> Mount {
        Mount(format!("--tmpfs={target}:mode=1777,notmpcopyup"))
    }
}

fn name_of(path: &Path) -> String {
    path.to_string_lossy().replace(|c: char| !c.is_ascii_alphanumeric(), "")
}

/// The options of a container.
#[derive(Clone, Debug)]
pub struct Spec {
    /// The uid and gid. The default is root, because the image names no user.
    pub user: Option<(u32, u32)>,
    /// Variables in addition to the image's.
    pub env: Vec<(String, String)>,
    /// Replaces the image's entry point, and drops its command.
    pub entrypoint: Option<Vec<String>>,
    /// Replaces the image's command.
    pub command: Option<Vec<String>>,
    /// Mounts, in any order.
    pub mounts: Vec<Mount>,
    /// The host name.
    pub hostname: String,
    /// The file for `/etc/hosts`. A container sees changes that are written in place.
    pub hosts_file: Option<PathBuf>,
    /// Whether each `VOLUME` of the image without a mount gets a new volume. The default is true.
    pub anonymous_volumes: bool,
    /// Whether the root filesystem is read-only. The default is true.
    pub read_only: bool,
    /// Further options of `podman run`.
    pub options: Vec<&'static str>,
}

impl Default for Spec {
    fn default() -> Spec {
        Spec {
            user: None,
            env: Vec::new(),
            entrypoint: None,
            command: None,
            mounts: Vec::new(),
            hostname: "container".into(),
            hosts_file: None,
            anonymous_volumes: true,
            read_only: true,
            options: Vec::new(),
        }
    }
}

impl Spec {
    fn to_options(&self) -> Result<Vec<String>> {
        let mut options = vec![
            format!("--hostname={}", self.hostname),
            format!("--read-only={}", self.read_only),
            format!("--image-volume={}", if self.anonymous_volumes { "bind" } else { "ignore" }),
        ];
        options.extend(self.user.map(|(uid, gid)| format!("--user={uid}:{gid}")));
        options.extend(self.env.iter().map(|(name, value)| format!("--env={name}={value}")));
        options.extend(self.mounts.iter().map(|mount| mount.0.clone()));
        options.extend(self.options.iter().map(|&option| option.into()));
        if let Some(words) = &self.entrypoint {
            options.push(format!("--entrypoint={}", serde_json::to_string(words)?));
        }
        if let Some(file) = &self.hosts_file {
            options.extend(["--no-hosts".into(), Mount::bind_read_only(file, "/etc/hosts").0]);
        }
        Ok(options)
    }
}

impl Image {
    /// Starts a container on a host of `network`. Several containers may share a host.
    pub fn run(self, network: &Network, host: usize, spec: &Spec) -> Result<Container> {
        let scratch = tempfile::tempdir()?;
        let (name, pid_file) = (name_of(scratch.path()), scratch.path().join("pid"));
        let log = File::create(scratch.path().join("log"))?;
        let mut podman = Command::new("env");
        podman.args(network.wrapper(host)).args(["podman", "run", "--rm", "--network=host"]);
        // Unlike Docker, Podman would add a writable `/tmp` and an account for the user.
        podman.args(["--read-only-tmpfs=false", "--passwd=false", "--name", &name, "--pidfile"]);
        podman.arg(&pid_file).args(spec.to_options()?).arg(self.name());
        podman.args(spec.command.iter().flatten());
        let parent = podman.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).spawn()?;
        let mut container = Container { parent, pid: None, name, scratch };
        wait_until("the container has started", DEADLINE, || {
            let is_running = container.is_running()?;
            let pid = fs::read_to_string(&pid_file).unwrap_or_default();
            container.pid = pid.trim().parse().ok().and_then(Pid::from_raw);
            ensure!(is_running || container.pid.is_some(), "setup failed: {}", container.logs()?);
            // The runtime writes the file before it executes the entry point.
            let program = fs::read_link(format!("/proc/{}/exe", pid.trim())).unwrap_or_default();
            Ok(container.pid.is_some() && !program.to_string_lossy().contains("crun"))
        })?;
        Ok(container)
    }
}

/// The result of a command in a container.
#[derive(Clone, Debug)]
pub struct Exit {
    /// The exit code, or 128 plus the number of a fatal signal.
    pub code: i32,
    /// Standard output.
    pub stdout: String,
    /// Standard error.
    pub stderr: String,
}

impl Exit {
    /// Runs a command to its end.
    pub fn of(command: &mut Command) -> Result<Exit> {
        Exit::within(command, DEADLINE)
    }

    /// Runs a command to its end, with a time limit of its own.
    pub fn within(command: &mut Command, deadline: Duration) -> Result<Exit> {
        let (stdout, stderr) = (tempfile::NamedTempFile::new()?, tempfile::NamedTempFile::new()?);
        command.stdin(Stdio::null()).stdout(stdout.reopen()?).stderr(stderr.reopen()?);
        let code = exit_code(process::run(command, deadline)?);
        Ok(Exit { code, stdout: fs::read_to_string(stdout)?, stderr: fs::read_to_string(stderr)? })
    }
}

/// A container, which is killed on drop.
#[derive(Debug)]
pub struct Container {
    /// `podman run`, which exits as the container does.
    parent: Child,
    /// The container's PID 1, as the engine numbers it.
    pid: Option<Pid>,
    name: String,
    scratch: TempDir,
}

impl Container {
    /// Runs a command in the container, with its user, environment and working directory.
    pub fn exec(&self, command: &[impl AsRef<str>]) -> Result<Exit> {
        let words = command.iter().map(AsRef::as_ref);
        Exit::of(Command::new("podman").args(["exec", &self.name]).args(words))
    }

    /// Runs the image's `HEALTHCHECK` once.
    pub fn is_healthy(&self) -> Result<bool> {
        Ok(Exit::of(Command::new("podman").args(["healthcheck", "run", &self.name]))?.code == 0)
    }

    /// Returns standard output and standard error so far.
    pub fn logs(&self) -> Result<String> {
        Ok(String::from_utf8_lossy(&fs::read(self.scratch.path().join("log"))?).into_owned())
    }

    /// Returns false once PID 1 has exited.
    pub fn is_running(&mut self) -> Result<bool> {
        Ok(self.parent.try_wait()?.is_none())
    }

    /// Sends a signal to PID 1.
    pub fn signal(&mut self, signal: Signal) -> Result<()> {
        ensure!(self.is_running()?, "the container has exited:\n{}", self.logs()?);
        Ok(kill_process(self.pid.context("the container has not started")?, signal)?)
    }

    /// Waits for PID 1, and returns its exit code, or 128 plus the number of a fatal signal.
    pub fn wait(&mut self) -> Result<i32> {
        wait_until("the container has exited", DEADLINE, || Ok(!self.is_running()?))
            .with_context(|| self.logs().unwrap_or_default())?;
        Ok(exit_code(self.parent.wait()?))
    }

    /// Sends SIGTERM, and returns the result of [`Container::wait`].
    pub fn stop(&mut self) -> Result<i32> {
        self.signal(Signal::TERM)?;
        self.wait()
    }
}

impl Drop for Container {
    fn drop(&mut self) {
        // The container may have exited already, or not have started.
        if self.signal(Signal::KILL).is_err() {
            let _ = self.parent.kill();
        }
        let _ = self.parent.wait();
    }
}

fn exit_code(status: ExitStatus) -> i32 {
    status.code().unwrap_or_else(|| 128 + status.signal().unwrap_or_default())
}
