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
use super::shell::{MOUNT_PROC_AND_DEV, PATH, quote, quote_path};
use crate::faults::network::Network;
use crate::harness::process;
use crate::harness::wait::wait_until;

/// Time limit for a container to start or exit, and for a command in it.
const DEADLINE: Duration = Duration::from_secs(60);

/// The capabilities that Docker Engine gives to root, except for devices and raw sockets.
const ROOT_CAPABILITIES: &str =
    "-all,+chown,+dac_override,+fowner,+fsetid,+kill,+setgid,+setuid,+setpcap,+net_bind_service";

/// Something that is mounted in a container. The mount point is created if the image has none.
#[derive(Clone, Debug)]
pub struct Mount {
    source: Source,
    target: String,
}

#[derive(Clone, Debug)]
enum Source {
    Bind { path: PathBuf, is_writable: bool },
    Volume(PathBuf),
    Tmpfs,
}

impl Mount {
    /// A file or directory of this machine, with its owner and mode.
    pub fn bind(source: impl Into<PathBuf>, target: &str) -> Mount {
        let source = Source::Bind { path: source.into(), is_writable: true };
        Mount { source, target: target.into() }
    }

    /// A read-only file or directory of this machine.
    pub fn bind_read_only(source: impl Into<PathBuf>, target: &str) -> Mount {
        let source = Source::Bind { path: source.into(), is_writable: false };
        Mount { source, target: target.into() }
    }

    /// A Docker volume: a missing or empty directory gets the image's files, owner and mode.
    pub fn volume(directory: impl Into<PathBuf>, target: &str) -> Mount {
        Mount { source: Source::Volume(directory.into()), target: target.into() }
    }

    /// An empty directory that every user can write to.
    pub fn tmpfs(target: &str) -> Mount {
        Mount { source: Source::Tmpfs, target: target.into() }
    }

    fn script(&self) -> String {
        let mount = match &self.source {
            Source::Bind { path, is_writable } => format!(
                r#"source={}
                   if [ -d "$source" ]; then mkdir -p "$target"
                   elif [ ! -e "$target" ]; then mkdir -p "${{target%/*}}"; touch "$target"; fi
                   mount --bind -o {} "$source" "$target""#,
                quote_path(path),
                if *is_writable { "rw" } else { "ro" }
            ),
            Source::Volume(path) => format!(
                r#"source={}; mkdir -p "$source" "$target"
                   [ -n "$(ls -A "$source")" ] || cp -a "$target/." "$source"
                   mount --bind "$source" "$target""#,
                quote_path(path)
            ),
            Source::Tmpfs => r#"mkdir -p "$target"; mount -t tmpfs tmpfs "$target""#.into(),
        };
        format!("target=$root{}\n{mount}\n", quote(&self.target))
    }
}

/// The options of a container.
#[derive(Clone, Debug)]
pub struct Spec {
    /// The uid and gid. The default is root, because the image names no user.
    pub user: Option<(u32, u32)>,
    /// Supplementary groups.
    pub groups: Vec<u32>,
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
}

impl Default for Spec {
    fn default() -> Spec {
        Spec {
            user: None,
            groups: Vec::new(),
            env: Vec::new(),
            entrypoint: None,
            command: None,
            mounts: Vec::new(),
            hostname: "container".into(),
            hosts_file: None,
            anonymous_volumes: true,
            read_only: true,
        }
    }
}

impl Image {
    /// Starts a container on a host of `network`. Several containers may share a host.
    pub fn run(&self, network: &Network, host: usize, spec: &Spec) -> Result<Container> {
        let scratch = tempfile::tempdir()?;
        let hosts = format!("127.0.0.1 localhost\n{} {}\n", Network::address(host), spec.hostname);
        fs::write(scratch.path().join("hosts"), hosts)?;
        let launcher = self.launcher(spec);
        let entrypoint = spec.entrypoint.as_ref().unwrap_or(&self.entrypoint);
        let command = spec.command.as_ref().or(spec.entrypoint.is_none().then_some(&self.command));
        let log = File::create(scratch.path().join("log"))?;
        let mut unshare = Command::new("env");
        unshare.env("PATH", PATH).args(network.wrapper(host));
        unshare.args(["unshare", "--mount", "--propagation=private", "--pid", "--uts", "--ipc"]);
        unshare.args(["--fork", "--kill-child", "bash", "-euc"]);
        unshare.args([&self.setup_script(spec, scratch.path()), "setup"]);
        unshare.args(&launcher).args(entrypoint).args(command.into_iter().flatten());
        let parent = unshare.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).spawn()?;
        let healthcheck = self.healthcheck.clone();
        let mut container = Container { parent, pid: None, launcher, healthcheck, scratch };
        wait_until("the container has started", DEADLINE, || {
            let is_running = container.is_running()?;
            let pid = fs::read_to_string(container.scratch.path().join("pid")).unwrap_or_default();
            container.pid = pid.trim().parse().ok().and_then(Pid::from_raw);
            ensure!(is_running || container.pid.is_some(), "setup failed: {}", container.logs()?);
            Ok(container.pid.is_some())
        })?;
        Ok(container)
    }

    /// Returns the script that enters the root filesystem, writes its own pid as this machine sees
    /// it, and executes its arguments.
    fn setup_script(&self, spec: &Spec, scratch: &Path) -> String {
        let mut mounts = spec.mounts.clone();
        let hosts = spec.hosts_file.clone().unwrap_or_else(|| scratch.join("hosts"));
        mounts.push(Mount::bind_read_only(hosts, "/etc/hosts"));
        mounts.push(Mount::bind_read_only("/dev/null", "/etc/resolv.conf"));
        for (index, path) in self.volumes.iter().enumerate() {
            if spec.anonymous_volumes && !mounts.iter().any(|mount| mount.target == *path) {
                mounts.push(Mount::volume(scratch.join(format!("volume{index}")), path));
            }
        }
        mounts.sort_by(|a, b| a.target.cmp(&b.target));
        let mounts: String = mounts.iter().map(Mount::script).collect();
        let (scratch, hostname) = (quote_path(scratch), quote(&spec.hostname));
        let (mount_root, mode) = (self.mount_script(), if spec.read_only { "ro" } else { "rw" });
        format!(
            r#"umask 022; scratch={scratch}; root=$scratch/root
               read -r pid _ < /proc/self/stat; exec 3> "$scratch/pid"
               ip link set lo up; hostname {hostname}
               {mount_root}{MOUNT_PROC_AND_DEV}{mounts}
               mount -o remount,bind,{mode} "$root"
               cd "$root"; pivot_root . mnt; hash -r; umount --lazy /mnt
               echo "$pid" >&3; exec "$@" 3>&-"#
        )
    }

    /// Returns the command prefix that sets the user, the environment and the working directory.
    fn launcher(&self, spec: &Spec) -> Vec<String> {
        let (uid, gid) = spec.user.unwrap_or_default();
        let groups: Vec<_> = [gid].iter().chain(&spec.groups).map(u32::to_string).collect();
        let (capabilities, home) =
            if uid == 0 { (ROOT_CAPABILITIES, "/root") } else { ("-all", "/") };
        let prefix = format!(
            "setpriv --reuid={uid} --regid={gid} --groups={} --bounding-set={capabilities} \
             --no-new-privs --pdeathsig=KILL env -i -C {} HOME={home} HOSTNAME={}",
            groups.join(","),
            self.workdir,
            spec.hostname
        );
        let env = self.env.iter().chain(spec.env.iter().map(|(name, value)| (name, value)));
        let env = env.map(|(name, value)| format!("{name}={value}"));
        prefix.split(' ').map(String::from).chain(env).collect()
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

/// A container, which is killed on drop.
#[derive(Debug)]
pub struct Container {
    /// `unshare`, which exits as its child does.
    parent: Child,
    /// The container's PID 1, as this machine numbers it.
    pid: Option<Pid>,
    launcher: Vec<String>,
    healthcheck: Vec<String>,
    scratch: TempDir,
}

impl Container {
    /// Runs a command in the container, with its user, environment and working directory.
    pub fn exec(&self, command: &[impl AsRef<str>]) -> Result<Exit> {
        let pid = self.pid.context("the container has not started")?.as_raw_nonzero();
        let (stdout, stderr) = (tempfile::NamedTempFile::new()?, tempfile::NamedTempFile::new()?);
        let mut nsenter = Command::new("nsenter");
        nsenter.env("PATH", PATH).arg(format!("--target={pid}"));
        nsenter.args(["--mount", "--pid", "--uts", "--ipc", "--net"]).args(&self.launcher);
        nsenter.args(command.iter().map(AsRef::as_ref));
        nsenter.stdin(Stdio::null()).stdout(stdout.reopen()?).stderr(stderr.reopen()?);
        let code = exit_code(process::run(&mut nsenter, DEADLINE)?);
        Ok(Exit { code, stdout: fs::read_to_string(stdout)?, stderr: fs::read_to_string(stderr)? })
    }

    /// Runs the image's `HEALTHCHECK` once.
    pub fn is_healthy(&self) -> Result<bool> {
        Ok(self.exec(&self.healthcheck)?.code == 0)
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
