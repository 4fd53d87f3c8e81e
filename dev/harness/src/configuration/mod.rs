//! A table of valid, unusual and invalid `zoo.cfg` files, with the outcome of each on Apache
//! ZooKeeper and on Rookeeper.
//!
//! `configuration/table.toml` has one row per case. A case's file, if any, is
//! `configuration/cases/NAME.cfg`. In both, `@DIR@` is a placeholder for the case's working
//! directory, and `@PORT@`, `@PORT2@` and `@PORT3@` for ports.

use std::fs::{self, File};
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use crate::processes::status::four_letter_word;
use crate::processes::workspace;
use anyhow::{Context, Result};
use config::{CommandLine, ConfigError, HostEnv, ServerConfig};
use serde::{Deserialize, Serialize};

use crate::processes::kind::Kind;
use crate::processes::ports;

/// How long to observe a server that neither serves nor exits.
const OBSERVE_TIMEOUT: Duration = Duration::from_secs(20);
/// How long Rookeeper may go without serving before it counts as waiting for a quorum. An election
/// takes a tenth of this.
const NOT_SERVING_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The directory of a case that is evaluated in memory.
const VIRTUAL_DIR: &str = "/case";

/// All cases.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Table {
    /// The cases, sorted by name.
    pub case: Vec<Case>,
}

impl Table {
    /// Reads the table.
    pub fn load() -> Result<Self> {
        let path = path();
        let text = fs::read_to_string(&path).with_context(|| path.display().to_string())?;
        Ok(toml::from_str(&text)?)
    }

    /// Writes the table.
    pub fn save(&self) -> Result<()> {
        Ok(fs::write(path(), toml::to_string_pretty(self)?)?)
    }
}

fn path() -> PathBuf {
    folder().join("table.toml")
}

fn folder() -> PathBuf {
    workspace::root().join("tests/configuration")
}

/// One configuration.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Case {
    /// The case's name, which is also the stem of its file name.
    pub name: String,
    /// The content of `myid`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub myid: Option<String>,
    /// The content of `zoo.cfg.dynamic`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dynamic: Option<String>,
    /// System properties, as `name=value`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub properties: Vec<String>,
    /// Command-line arguments. The default is the configuration file's path.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub words: Option<Vec<String>>,
    /// The outcome on Apache ZooKeeper 3.9 when the table was recorded.
    pub java: String,
    /// The outcome on Rookeeper, with the full error message if there is one.
    pub ours: String,
    /// The lines that Rookeeper logs about the configuration.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub says: Vec<String>,
    /// True if parsing succeeds, and the outcome in `ours` occurs only when sockets and directories
    /// are opened.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub at_start: bool,
    /// The reason why Rookeeper's outcome differs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
}

impl Case {
    /// Returns true if both servers start with the same values or exit with the same code.
    pub fn agrees(&self) -> bool {
        strip_message(&self.java) == strip_message(&self.ours)
    }

    fn words(&self, values: &Placeholders) -> Vec<String> {
        let words = self.words.clone().unwrap_or_else(|| vec!["@DIR@/zoo.cfg".to_owned()]);
        words.iter().map(|word| values.fill(word)).collect()
    }

    fn file(&self, values: &Placeholders) -> Result<Option<Vec<u8>>> {
        match fs::read(folder().join("cases").join(format!("{}.cfg", self.name))) {
            Ok(bytes) => Ok(Some(values.fill_bytes(&bytes))),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error.into()),
        }
    }
}

/// Removes the error message from an outcome, because the two servers word their messages
/// differently.
pub fn strip_message(outcome: &str) -> &str {
    match outcome.split_once(": ") {
        Some((format_exit, _)) if format_exit.starts_with("exits") => format_exit,
        _ => outcome,
    }
}

/// The values of the placeholders.
#[derive(Debug, Clone)]
struct Placeholders {
    folder: String,
    ports: [u16; 3],
}

impl Placeholders {
    fn placeholders(&self) -> [(&'static str, String); 4] {
        let [first, second, third] = self.ports.map(|port| port.to_string());
        [("@DIR@", self.folder.clone()), ("@PORT@", first), ("@PORT2@", second), ("@PORT3@", third)]
    }

    fn fill(&self, text: &str) -> String {
        self.placeholders()
            .iter()
            .fold(text.to_owned(), |text, (name, value)| text.replace(name, value))
    }

    fn unfill(&self, text: &str) -> String {
        self.placeholders()
            .iter()
            .fold(text.to_owned(), |text, (name, value)| text.replace(value, name))
    }

    /// Substitutes placeholders and preserves all other bytes: some cases are deliberately not
    /// UTF-8.
    fn fill_bytes(&self, bytes: &[u8]) -> Vec<u8> {
        let latin1: String = bytes.iter().map(|byte| char::from(*byte)).collect();
        self.fill(&latin1).chars().map(|c| u8::try_from(u32::from(c)).unwrap_or(b'?')).collect()
    }
}

/// Evaluates a case with Rookeeper's parser, without starting a server. Returns the outcome and the
/// log lines.
pub fn read(case: &Case) -> Result<(String, Vec<String>)> {
    let values = Placeholders { folder: VIRTUAL_DIR.to_owned(), ports: [12_181, 12_182, 12_183] };
    let properties = case.properties.iter().map(|property| format!("-D{property}"));
    let arguments: Vec<String> = properties.chain(case.words(&values)).collect();
    let memory = FakeHost {
        zoo_cfg: case.file(&values)?,
        myid: case.myid.clone(),
        dynamic: case.dynamic.as_deref().map(|text| values.fill(text)),
    };
    let outcome = CommandLine::read(&arguments, |_| None)
        .and_then(|line| ServerConfig::from_args(&line, &memory));
    Ok(match outcome {
        Ok(config) => {
            let notices = config.notices.iter().map(|notice| values.unfill(&notice.to_string()));
            // A member of a larger ensemble needs its peers before it serves.
            let waits =
                config.ensemble.as_ref().is_some_and(|ensemble| ensemble.member_count() > 1);
            let outcome = match waits {
                true => "waits for an ensemble".to_owned(),
                false => values.unfill(&format!("starts: {}", conf(&config))),
            };
            (outcome, notices.collect())
        }
        Err(error) => (values.unfill(&format_exit(&error)), Vec::new()),
    })
}

fn format_exit(error: &ConfigError) -> String {
    format!("exits {}: {error}", error.exit_code())
}

/// Formats the settings as `conf` does, without the directory sizes.
fn conf(config: &ServerConfig) -> String {
    format!(
        "clientPort={} dataDir={} dataLogDir={} tickTime={} maxClientCnxns={} minSessionTimeout={} \
         maxSessionTimeout={} clientPortListenBacklog={}",
        config.listen.port,
        config.dirs.data_dir.display(),
        config.dirs.data_log_dir.display(),
        config.sessions.tick_time_ms,
        config.limits.max_client_cnxns,
        config.sessions.min_session_timeout_ms,
        config.sessions.max_session_timeout_ms,
        config.listen.backlog.map_or(-1, i64::from),
    )
}

/// The in-memory files of a case, and a resolver that knows only `localhost`.
struct FakeHost {
    zoo_cfg: Option<Vec<u8>>,
    myid: Option<String>,
    dynamic: Option<String>,
}

impl HostEnv for FakeHost {
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        let path = self.working_dir().join(path);
        let name = path.strip_prefix(VIRTUAL_DIR).ok().and_then(Path::to_str);
        let content = match name {
            Some("data") => return Err(io::ErrorKind::IsADirectory.into()),
            Some("zoo.cfg") => self.zoo_cfg.clone(),
            Some("zoo.cfg.dynamic") => self.dynamic.clone().map(String::into_bytes),
            Some("data/myid") => self.myid.clone().map(String::into_bytes),
            _ => None,
        };
        content.ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    fn resolve(&self, host: &str) -> io::Result<IpAddr> {
        if host == "localhost" {
            Ok(Ipv4Addr::LOCALHOST.into())
        } else {
            Err(io::ErrorKind::NotFound.into())
        }
    }

    fn working_dir(&self) -> &Path {
        Path::new(VIRTUAL_DIR)
    }
}

/// Runs a real server on a case in a temporary directory and returns the outcome. A Java error is
/// reduced to its innermost exception.
pub fn run(kind: &Kind, case: &Case) -> Result<String> {
    let folder = tempfile::tempdir()?;
    let first = ports::free(3);
    let values = Placeholders {
        folder: folder.path().display().to_string(),
        ports: [first, first + 1, first + 2],
    };
    write(case, &values, folder.path())?;
    let log_path = folder.path().join("server.log");
    let mut child = spawn(kind, case, &values, folder.path(), &log_path)?;
    let timeout = match kind {
        Kind::Rookeeper(_) => NOT_SERVING_TIMEOUT,
        Kind::Java(_) => OBSERVE_TIMEOUT,
    };
    let outcome = observe(&mut child, values.ports[0], timeout);
    // The process may have exited already.
    let _ = child.kill();
    child.wait()?;
    let log = String::from_utf8_lossy(&fs::read(&log_path)?).into_owned();
    let text = match outcome? {
        RunOutcome::Serving(conf) => format!("starts: {}", summarize_conf(&conf)),
        RunOutcome::Exited(code) => format!("exits {code}: {}", root_cause(&log)),
        RunOutcome::WaitingForQuorum => "waits for an ensemble".to_owned(),
        RunOutcome::NoClientPort => "runs without a client port".to_owned(),
    };
    Ok(values.unfill(&text))
}

enum RunOutcome {
    Serving(String),
    Exited(i32),
    WaitingForQuorum,
    NoClientPort,
}

/// Polls a process for its outcome. A server that listens but does not serve for `timeout` is
/// waiting for a quorum.
fn observe(child: &mut Child, port: u16, timeout: Duration) -> Result<RunOutcome> {
    let end = Instant::now() + OBSERVE_TIMEOUT;
    let mut not_serving_since = None;
    while Instant::now() < end {
        if let Some(status) = child.try_wait()? {
            return Ok(RunOutcome::Exited(status.code().unwrap_or(-1)));
        }
        if ports::listens(child.id(), port)
            && let Ok(conf) = four_letter_word((Ipv4Addr::LOCALHOST, port).into(), "conf")
        {
            if conf.contains("tickTime=") {
                return Ok(RunOutcome::Serving(conf));
            }
            if not_serving_since.get_or_insert_with(Instant::now).elapsed() > timeout {
                return Ok(RunOutcome::WaitingForQuorum);
            }
        }
        thread::sleep(POLL_INTERVAL);
    }
    Ok(if ports::listens(child.id(), port) {
        RunOutcome::WaitingForQuorum
    } else {
        RunOutcome::NoClientPort
    })
}

fn write(case: &Case, values: &Placeholders, folder: &Path) -> Result<()> {
    fs::create_dir(folder.join("data"))?;
    if let Some(bytes) = case.file(values)? {
        fs::write(folder.join("zoo.cfg"), bytes)?;
    }
    if let Some(myid) = &case.myid {
        fs::write(folder.join("data/myid"), myid)?;
    }
    if let Some(dynamic) = &case.dynamic {
        fs::write(folder.join("zoo.cfg.dynamic"), values.fill(dynamic))?;
    }
    Ok(())
}

fn spawn(
    kind: &Kind,
    case: &Case,
    values: &Placeholders,
    folder: &Path,
    log: &Path,
) -> Result<Child> {
    let log = File::create(log)?;
    // `conf` must be whitelisted to read the values, and no case tests the admin server.
    let mut properties =
        ["zookeeper.4lw.commands.whitelist=*", "zookeeper.admin.enableServer=false"]
            .map(String::from)
            .to_vec();
    properties.extend(case.properties.iter().cloned());
    let jvm = ["-Xmx128m", "-XX:TieredStopAtLevel=1"].map(String::from);
    let words = case.words(values);
    let (first, rest) = words.split_first().context("a case has at least one word")?;
    let mut command = kind.command(Path::new(first), &properties, &jvm);
    command
        .args(rest)
        .current_dir(folder)
        .stdin(Stdio::null())
        .stdout(log.try_clone()?)
        .stderr(log);
    command.spawn().with_context(|| format!("failed to start {kind}"))
}

/// Joins the lines of `conf` that depend on the configuration into one line.
fn summarize_conf(conf: &str) -> String {
    const KEYS: [&str; 8] = [
        "clientPort",
        "dataDir",
        "dataLogDir",
        "tickTime",
        "maxClientCnxns",
        "minSessionTimeout",
        "maxSessionTimeout",
        "clientPortListenBacklog",
    ];
    let lines = conf
        .lines()
        .filter(|line| line.split_once('=').is_some_and(|(key, _)| KEYS.contains(&key)));
    lines.map(|line| line.trim_end_matches("/version-2")).collect::<Vec<_>>().join(" ")
}

/// Returns the last exception of a Java log without its package, or else the log's last line.
fn root_cause(log: &str) -> String {
    let exception = log.lines().rev().find_map(|line| {
        let line = line.strip_prefix("Caused by: ").unwrap_or(line);
        let class = line.split(':').next()?;
        let is_name = class.chars().all(|c| c.is_alphanumeric() || matches!(c, '.' | '$'));
        let start = class.rfind(['.', '$'])? + 1;
        (is_name && (class.ends_with("Exception") || class.ends_with("Error")))
            .then(|| line[start..].to_owned())
    });
    exception.unwrap_or_else(|| log.lines().next_back().unwrap_or_default().to_owned())
}
