//! Starts, kills and restarts a Rookeeper or Apache ZooKeeper server process.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Child, ExitStatus};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use devtools::conditions::Conditions;
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};
use tempfile::TempDir;

use crate::processes::kind::{Kind, Release, SHORT_RUN, class_path};
use crate::processes::runner::{Outcome, Runner};
use crate::processes::status::{Status, WORD_DEADLINE, four_letter_word, send_word};
use crate::processes::usage::Usage;
use crate::processes::wait::{wait_for, wait_until};
use crate::processes::{ports, secret_file, server_conditions};

/// Time limit for a server to start serving, including log replay.
const START_DEADLINE: Duration = Duration::from_secs(60);
/// Apache ZooKeeper needs a minute to start with 5M znodes.
const JAVA_START_DEADLINE: Duration = Duration::from_secs(120);
/// Since 3.9.4, an Apache server that loses its leader under load occasionally exits with this
/// message. It reloads its log while the last transaction is still being applied, and mistakes that
/// for a gap.
const KNOWN_JAVA_CRASH: &str = "Committed proposal cached out of order";
/// Time limit for a shutdown.
const STOP_DEADLINE: Duration = Duration::from_secs(30);
/// Time limit for an expected log message.
const LOG_DEADLINE: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(10);
const PROBE: Probe = Probe { interval: POLL_INTERVAL, timeout: WORD_DEADLINE };
/// The probe of timed starts. The timeout of an unanswered probe would count as startup time.
const FAST_PROBE: Probe =
    Probe { interval: Duration::from_micros(500), timeout: Duration::from_millis(100) };
/// Number of ports to try if other processes bind them first.
const ATTEMPTS: usize = 5;

/// A server's `myid`.
pub type Id = u16;

/// How a starting server is polled with `srvr`.
#[derive(Clone, Copy)]
struct Probe {
    interval: Duration,
    timeout: Duration,
}

/// The configuration and environment of a server process.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The directory for the configuration file, the process's output and, by default, the data.
    pub folder: PathBuf,
    /// `dataDir`.
    pub data_dir: PathBuf,
    /// The address of the client port.
    pub host: Ipv4Addr,
    /// The client port. `None` picks a free one.
    pub port: Option<u16>,
    /// Lines of the configuration file besides `dataDir`, `clientPort` and `clientPortAddress`.
    pub lines: Vec<String>,
    /// System properties, as `key=value`.
    pub properties: Vec<String>,
    /// Environment variables of the process.
    pub env: Vec<(String, String)>,
    /// JVM flags, passed after the properties. Ignored for Rookeeper.
    pub jvm: Vec<String>,
    /// A command prefix for the server. It must exec the server so that signals reach it, as
    /// `strace -D` does.
    pub wrapper: Vec<String>,
    /// If true, the server starts from the `zoo.cfg` that is already in `folder`. Otherwise each
    /// start writes that file from these settings.
    pub keeps_config: bool,
    /// If true, data without a secret begins with Java's session passwords, as after `rookeeper
    /// cluster passwords java`. Other kinds of servers can then take its place at any time.
    pub has_java_passwords: bool,
}

impl Settings {
    /// Returns settings with the configuration and `data` under `folder`, all four-letter words
    /// enabled, no connection limit and no admin server.
    pub fn new(folder: impl Into<PathBuf>) -> Self {
        let folder = folder.into();
        let lines = [
            "tickTime=2000",
            "maxClientCnxns=0",
            "admin.enableServer=false",
            "4lw.commands.whitelist=*",
        ];
        Self {
            data_dir: folder.join("data"),
            folder,
            host: Ipv4Addr::LOCALHOST,
            port: None,
            lines: lines.map(String::from).into(),
            properties: Vec::new(),
            env: Vec::new(),
            jvm: ["-Xmx512m", "-XX:+UseSerialGC", SHORT_RUN].map(String::from).into(),
            wrapper: Vec::new(),
            keeps_config: false,
            has_java_passwords: false,
        }
    }

    /// Sets `dataDir`.
    #[must_use]
    pub fn data_dir(mut self, folder: impl Into<PathBuf>) -> Self {
        self.data_dir = folder.into();
        self
    }

    /// Adds a line to the configuration file; a later line for a key wins.
    #[must_use]
    pub fn line(mut self, line: impl Into<String>) -> Self {
        self.lines.push(line.into());
        self
    }

    /// Adds the libraries that ZooKeeper 3.9 needs for its HTTP ports.
    #[must_use]
    pub fn with_http_libraries(mut self) -> Self {
        // The last class path wins.
        let classes = format!("{}:{}", Release::V3_9.class_path(), class_path("http"));
        self.jvm.extend(["-cp".to_owned(), classes]);
        self
    }

    /// Adds a system property `key=value`.
    #[must_use]
    pub fn property(mut self, property: impl Into<String>) -> Self {
        self.properties.push(property.into());
        self
    }

    /// Adds the conditions that a client does not see. A line for the same key overrides one.
    ///
    /// # Panics
    /// Panics if the limits file cannot be written.
    #[must_use]
    pub fn under(mut self, conditions: Conditions) -> Self {
        let properties = server_conditions::properties(conditions, &self.folder);
        self.properties.extend(properties.expect("the limits file can be written"));
        self
    }

    /// Sets the number of I/O threads that the run's conditions have, if any.
    #[must_use]
    pub fn with_varied_threads(mut self) -> Self {
        self.properties.extend(server_conditions::threads_property(Conditions::current()));
        self
    }

    /// Sets [`Settings::has_java_passwords`].
    #[must_use]
    pub fn with_java_passwords(self) -> Self {
        Self { has_java_passwords: true, ..self }
    }

    /// Creates `dataDir`, with the file `myid`.
    pub fn write_myid(&self, id: Id) -> Result<()> {
        fs::create_dir_all(&self.data_dir)?;
        Ok(fs::write(self.data_dir.join("myid"), format!("{id}\n"))?)
    }
}

/// The result of a failed start.
#[derive(Clone, Debug)]
pub struct StartFailure {
    /// The exit code, or `None` if a signal killed the process.
    pub code: Option<i32>,
    /// The process's complete output.
    pub log: String,
}

/// A running server, which is killed on drop.
#[derive(Debug)]
pub struct Server {
    kind: Kind,
    settings: Settings,
    port: u16,
    child: Child,
    /// The folder of a [temporary](Server::temporary) server.
    own_folder: Option<TempDir>,
}

impl Server {
    /// Starts a server in a new folder, which is deleted with it. `settings` gets that folder.
    pub fn temporary(kind: Kind, settings: impl FnOnce(&Path) -> Settings) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let mut server = Self::start(kind, &settings(folder.path()))?;
        server.own_folder = Some(folder);
        Ok(server)
    }

    /// Starts a [temporary](Server::temporary) server with the [usual settings](Settings::new).
    pub fn plain(kind: Kind) -> Result<Self> {
        Self::temporary(kind, |folder| Settings::new(folder))
    }

    /// Starts a server and waits until it serves and owns its client port.
    pub fn start(kind: Kind, settings: &Settings) -> Result<Self> {
        fs::create_dir_all(&settings.folder)?;
        let mut outcome = None;
        for _ in 0..ATTEMPTS {
            let port = settings.port.unwrap_or_else(|| ports::free(1));
            match Self::start_on(&kind, settings, port) {
                Err(error) if settings.port.is_none() && is_port_in_use(&error) => {
                    outcome = Some(error)
                }
                outcome => return outcome,
            }
        }
        Err(outcome.context("no attempt was made")?)
    }

    /// Starts a server, and also returns the time until it served.
    pub fn start_timed(kind: Kind, settings: &Settings) -> Result<(Self, Duration)> {
        fs::create_dir_all(&settings.folder)?;
        let port = settings.port.unwrap_or_else(|| ports::free(1));
        let begun = Instant::now();
        let mut server = Self::launch(&kind, settings, port)?;
        let answered = server.wait_until_serving(FAST_PROBE)?;
        Ok((server, answered - begun))
    }

    /// Starts a server without waiting for it. An ensemble member serves only once it has a leader.
    pub fn spawn(kind: Kind, settings: &Settings) -> Result<Self> {
        fs::create_dir_all(&settings.folder)?;
        let port = settings.port.unwrap_or_else(|| ports::free(1));
        Self::launch(&kind, settings, port)
    }

    /// Kills the server if it is running, and starts it again without waiting.
    pub fn respawn(&mut self) -> Result<()> {
        self.respawn_with(|settings| settings)
    }

    /// Like [`Server::respawn`], with changed settings.
    pub fn respawn_with(&mut self, change: impl FnOnce(Settings) -> Settings) -> Result<()> {
        self.kill9()?;
        self.replace(Self::launch(&self.kind, &change(self.settings.clone()), self.port)?);
        Ok(())
    }

    /// Restarts an Apache ZooKeeper server that exited with `KNOWN_JAVA_CRASH`, as a supervisor
    /// would.
    pub fn restart_after_known_crash(&mut self) -> Result<()> {
        let has_ended = matches!(self.kind, Kind::Java(_)) && !self.is_running();
        if has_ended && self.log_tail().contains(KNOWN_JAVA_CRASH) {
            println!("{} crashed on a known bug; restarting it", self.kind);
            self.respawn()?;
        }
        Ok(())
    }

    /// Waits until the server serves clients.
    pub fn wait_until_ready(&mut self) -> Result<()> {
        self.wait_until_serving(PROBE).map(|_| ())
    }

    /// Kills the server if it is running, starts it on the same port and data, and waits until it
    /// serves.
    pub fn restart(&mut self) -> Result<()> {
        self.kill9()?;
        // Replace `self` only on success, so that a failed start leaves a usable handle.
        self.replace(Self::start_on(&self.kind, &self.settings, self.port)?);
        Ok(())
    }

    /// Restarts the server and kills it after `after`, usually before it serves.
    pub fn restart_and_kill(&mut self, after: Duration) -> Result<()> {
        self.respawn()?;
        thread::sleep(after);
        self.kill9()
    }

    /// Restarts the server as another kind, on the same port and data.
    pub fn restart_as(&mut self, kind: Kind) -> Result<()> {
        self.kind = kind;
        self.restart()
    }

    /// Sends SIGKILL and waits for the process to exit. Does nothing if it has exited already.
    pub fn kill9(&mut self) -> Result<()> {
        self.child.kill()?;
        self.child.wait()?;
        Ok(())
    }

    /// Sends SIGTERM and waits for the process to exit.
    pub fn terminate(&mut self) -> Result<ExitStatus> {
        self.signal(Signal::TERM)?;
        self.wait(STOP_DEADLINE)
    }

    /// Sends a signal to the running server. For SIGSTOP, also waits until the process has stopped,
    /// because its threads may run on briefly.
    pub fn signal(&mut self, signal: Signal) -> Result<()> {
        ensure!(self.child.try_wait()?.is_none(), "{} has exited", self.kind);
        let pid = Pid::from_child(&self.child);
        kill_process(pid, signal)?;
        if signal == Signal::STOP {
            let stopped_or_ended = WaitIdOptions::STOPPED | WaitIdOptions::EXITED;
            waitid(WaitId::Pid(pid), stopped_or_ended | WaitIdOptions::NOWAIT)?;
        }
        Ok(())
    }

    /// Waits up to `deadline` for the process to exit.
    pub fn wait(&mut self, deadline: Duration) -> Result<ExitStatus> {
        wait_for(&format!("{} exits", self.kind), deadline, || Ok(self.child.try_wait()?))
            .with_context(|| self.log_tail())
    }

    /// Returns true if the process has not exited.
    pub fn is_running(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(None))
    }

    /// The address that clients connect to.
    pub fn addr(&self) -> SocketAddr {
        (self.settings.host, self.port).into()
    }

    /// Returns the process id.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Returns the process's CPU and memory usage.
    pub fn usage(&self) -> Result<Usage> {
        Usage::of(self.pid())
    }

    /// Checks the peak of the server's memory, without the binary's pages, which can be reclaimed.
    pub fn check_peak(&self, mib_max: u64) -> Result<()> {
        let status = procfs::process::Process::new(self.pid().cast_signed())?.status()?;
        let peak_mib = (status.vmhwm.context("VmHWM")? - status.rssfile.context("RssFile")?) >> 10;
        ensure!(peak_mib < mib_max, "the peak is {peak_mib} MiB; the limit is {mib_max} MiB");
        Ok(())
    }

    /// Returns the number of open file descriptors.
    pub fn open_files(&self) -> Result<usize> {
        Ok(procfs::process::Process::new(self.pid().cast_signed())?.fd_count()?)
    }

    /// Returns the server's settings.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Returns the server's implementation.
    pub fn kind(&self) -> &Kind {
        &self.kind
    }

    /// The folder of `zoo.cfg` and the log.
    pub fn folder(&self) -> &Path {
        &self.settings.folder
    }

    /// `rookeeper ARGUMENTS`, with this server in `ROOKEEPER_SERVER`.
    pub fn command(&self, arguments: impl IntoIterator<Item: AsRef<OsStr>>) -> Runner {
        let mut runner = Runner::rookeeper();
        runner.args(arguments).env("ROOKEEPER_SERVER", self.addr().to_string());
        runner
    }

    /// Runs a [command](Server::command) to its end.
    #[track_caller]
    pub fn run(&self, arguments: impl IntoIterator<Item: AsRef<OsStr>>) -> Outcome {
        self.command(arguments).run()
    }

    /// `dataDir`.
    pub fn data_dir(&self) -> &Path {
        &self.settings.data_dir
    }

    /// The `version-2` directory in `dataDir`.
    pub fn files(&self) -> PathBuf {
        self.settings.data_dir.join("version-2")
    }

    /// Returns the file that receives the process's output. Each start appends to it.
    pub fn log_path(&self) -> PathBuf {
        log_path(&self.settings)
    }

    /// Returns the process's complete output.
    pub fn log(&self) -> String {
        fs::read(self.log_path())
            .map_or_else(|error| error.to_string(), |log| String::from_utf8_lossy(&log).into())
    }

    /// Returns the tail of [`Server::log`], for error messages.
    pub fn log_tail(&self) -> String {
        tail(&self.settings)
    }

    /// Waits until the process's output contains `pattern`.
    pub fn wait_for_log(&self, pattern: &str) -> Result<()> {
        let what = format!("the log contains {pattern:?}");
        wait_until(&what, LOG_DEADLINE, || Ok(self.log().contains(pattern)))
            .with_context(|| self.log_tail())
    }

    /// Waits until a transaction log in `dataDir` contains `text`, committed or not.
    pub fn wait_for_txn(&self, text: &str) -> Result<()> {
        let has_text = |bytes: Vec<u8>| bytes.windows(text.len()).any(|it| it == text.as_bytes());
        let is_logged = || {
            let files = fs::read_dir(self.files())?.flatten();
            let mut logs = files.filter(|it| it.file_name().to_string_lossy().starts_with("log."));
            Ok(logs.any(|log| fs::read(log.path()).is_ok_and(has_text)))
        };
        wait_until(&format!("{text} is logged"), LOG_DEADLINE, is_logged)
            .with_context(|| self.log_tail())
    }

    /// Returns the reply to `srvr`.
    pub fn status(&self) -> Result<Status> {
        Status::srvr(self.addr())
    }

    /// Returns a number of `mntr`, such as `zk_learners`.
    pub fn metric(&self, name: &str) -> Result<i64> {
        Status::mntr(self.addr())?.get(name)
    }

    /// Sends a four-letter word and returns the reply.
    pub fn four_letter(&self, word: &str) -> Result<String> {
        four_letter_word(self.addr(), word)
    }

    /// Starts a server that must fail to start, and waits for it to exit.
    pub fn start_expecting_failure(kind: &Kind, settings: &Settings) -> Result<StartFailure> {
        let mut server = Self::spawn(kind.clone(), settings)?;
        let status = server.wait(STOP_DEADLINE)?;
        Ok(StartFailure { code: status.code(), log: server.log() })
    }

    /// Continues as `next`, which inherits the folder.
    fn replace(&mut self, mut next: Self) {
        next.own_folder = self.own_folder.take();
        *self = next;
    }

    fn start_on(kind: &Kind, settings: &Settings, port: u16) -> Result<Self> {
        let mut server = Self::launch(kind, settings, port)?;
        server.wait_until_serving(PROBE)?;
        Ok(server)
    }

    fn launch(kind: &Kind, settings: &Settings, port: u16) -> Result<Self> {
        let config = write_config(settings, port)?;
        if settings.has_java_passwords && matches!(kind, Kind::Rookeeper(_)) {
            secret_file::write_if_missing(&settings.data_dir)?;
        }
        let log = File::options().create(true).append(true).open(log_path(settings))?;
        let mut command = kind.command(&config, &settings.properties, &settings.jvm);
        if let Some((wrapper, args)) = settings.wrapper.split_first() {
            let mut wrapped = Runner::new(wrapper);
            wrapped.args(args).arg(command.get_program()).args(command.get_args());
            wrapped.envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
            command = wrapped;
        }
        command
            .envs(settings.env.iter().map(|(key, value)| (key, value)))
            .current_dir(&settings.folder);
        command.stdout(log.try_clone()?).stderr(log);
        let child = command.spawn().with_context(|| format!("failed to start {kind}"))?;
        Ok(Self { kind: kind.clone(), settings: settings.clone(), port, child, own_folder: None })
    }

    /// Waits until the server serves, and returns the time of the first reply that showed it.
    fn wait_until_serving(&mut self, probe: Probe) -> Result<Instant> {
        let is_java = matches!(self.kind, Kind::Java(_));
        let deadline = if is_java { JAVA_START_DEADLINE } else { START_DEADLINE };

        let end = Instant::now() + deadline;
        while Instant::now() < end {
            self.restart_after_known_crash()?;
            if let Some(status) = self.child.try_wait()? {
                bail!("{} exited during startup with {status}\n{}", self.kind, self.log_tail());
            }
            let answer = send_word(self.addr(), "srvr", probe.timeout);
            if answer.is_ok_and(|answer| Status(answer).mode().is_some()) {
                let answered = Instant::now();
                // Finding the port's owner takes many milliseconds, so the time is taken first.
                if ports::listens(self.pid(), self.port) || ports::is_under_wine(self.pid()) {
                    return Ok(answered);
                }
            }
            thread::sleep(probe.interval);
        }
        bail!("{} is not serving after {} s\n{}", self.kind, deadline.as_secs(), self.log_tail())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.kill9();
    }
}

/// Writes `zoo.cfg`, unless the settings keep the existing file, and returns its path.
fn write_config(settings: &Settings, port: u16) -> Result<PathBuf> {
    let path = settings.folder.join("zoo.cfg");
    if settings.keeps_config {
        return Ok(path);
    }
    let (data, host) = (settings.data_dir.display(), settings.host);
    let mut text = format!("dataDir={data}\nclientPort={port}\nclientPortAddress={host}\n");
    for line in &settings.lines {
        text += line;
        text += "\n";
    }
    fs::write(&path, text)?;
    Ok(path)
}

fn log_path(settings: &Settings) -> PathBuf {
    settings.folder.join("server.log")
}

fn tail(settings: &Settings) -> String {
    const LINES: usize = 40;
    let log = fs::read(log_path(settings)).unwrap_or_default();
    let log = String::from_utf8_lossy(&log);
    let lines: Vec<&str> = log.lines().collect();
    lines[lines.len().saturating_sub(LINES)..].join("\n")
}

/// Returns true if a start failed because the port is in use, by Java's or the system's message.
fn is_port_in_use(error: &anyhow::Error) -> bool {
    let message = error.to_string();
    ["Address already in use", "BindException"].iter().any(|words| message.contains(words))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Release;

    #[test]
    fn a_server_survives_its_restarts() {
        let mut server = Server::plain(Kind::Java(Release::V3_9)).unwrap();
        assert_eq!(server.four_letter("ruok").unwrap(), "imok");
        let first = server.pid();
        server.kill9().unwrap();
        assert!(!server.is_running());
        server.restart_as(Kind::Java(Release::V3_8)).unwrap();
        assert_ne!(server.pid(), first);
        assert!(server.four_letter("srvr").unwrap().contains("Zookeeper version: 3.8."));
        // The JVM exits with 128 + SIGTERM.
        assert_eq!(server.terminate().unwrap().code(), Some(143));

        let folder = server.folder().to_owned();
        assert!(folder.exists());
        drop(server);
        assert!(!folder.exists());
    }

    #[test]
    fn failed_start_reports_the_log() {
        let folder = tempfile::tempdir().unwrap();
        let settings = Settings::new(folder.path()).line("tickTime=often");
        let error = Server::start(Kind::Java(Release::V3_9), &settings).unwrap_err().to_string();
        assert!(error.contains("exited during startup") && error.contains("often"), "{error}");
    }
}
