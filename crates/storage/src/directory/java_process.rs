//! Detects a running Java server that uses a data directory. Java takes no lock, so the evidence is
//! the pid file of `zkServer.sh`, files that are open for writing, and command lines. Files are
//! compared by inode, because a path may mean something else in that server's mount namespace.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use platform::file::FileId;
use platform::process::Process;

use super::DirectoryOptions;
use crate::error::Error;
use crate::layout::Layout;

/// Written by `zkServer.sh` into dataDir.
const PID_FILE: &str = "zookeeper_server.pid";
/// Appears in the command line of every Java server.
const JAVA_PACKAGE: &str = "org.apache.zookeeper.server.";
/// The most that is read of another server's configuration.
const CONFIG_BYTES_MAX: u64 = 1 << 20;

/// A running Java server.
#[derive(Clone, Copy, Debug)]
pub struct JavaProcess {
    /// The process id.
    pub pid: u32,
}

impl JavaProcess {
    /// Finds the server that uses the directories.
    #[must_use]
    pub fn find(options: &DirectoryOptions) -> Option<JavaProcess> {
        let dirs = existing_dirs(&Layout::new(&options.data_dir, &options.data_log_dir));
        let is_jvm = |pid| Process(pid).name() == "java";
        let users = other_pids().filter(|&pid| {
            uses_dirs(pid, &dirs) || is_jvm(pid) && Process(pid).is_writing_in(&dirs)
        });

        // A wrapper such as `sudo` has the same arguments, but not the same environment.
        let pid = users.chain(pid_in_file(options, &dirs)).min_by_key(|&pid| !is_jvm(pid))?;
        Some(JavaProcess { pid })
    }

    /// The arguments after the program's name.
    #[must_use]
    pub fn arguments(&self) -> Vec<String> {
        Process(self.pid).arguments().into_iter().skip(1).collect()
    }

    /// The environment with which the process was started.
    ///
    /// # Errors
    /// Returns an error if the process is another user's.
    pub fn environment(&self) -> io::Result<BTreeMap<String, String>> {
        Process(self.pid).environment()
    }

    /// The major version in the `release` file of its JDK. That is 1 up to Java 8.
    #[must_use]
    pub fn major_version(&self) -> Option<u32> {
        let program = Process(self.pid).program()?;
        let release = self.read_file(&program.parent()?.with_file_name("release")).ok()?;
        let release = String::from_utf8_lossy(&release);

        let version = release.lines().find_map(|line| line.strip_prefix("JAVA_VERSION=\""))?;
        version.split(|letter: char| !letter.is_ascii_digit()).next()?.parse().ok()
    }

    /// True if glibc has loaded no locale for the process, whichever its variables name.
    #[must_use]
    pub fn lacks_locale(&self) -> bool {
        Process(self.pid).lacks_locale()
    }

    /// Reads a configuration file at the path by which the process knows it.
    ///
    /// # Errors
    /// Returns an error if the file cannot be reached or read.
    pub fn read_file(&self, path: &Path) -> io::Result<Vec<u8>> {
        let unreachable = || io::Error::new(io::ErrorKind::NotFound, "missing, or another user's");
        let file = Process(self.pid).open(path).ok_or_else(unreachable)?;

        let mut bytes = Vec::new();
        file.take(CONFIG_BYTES_MAX).read_to_end(&mut bytes)?;
        Ok(bytes)
    }
}

/// Fails if a running Java server uses the directories. Processes that cannot be inspected, such as
/// another user's, are not detected.
pub(super) fn check_not_in_use(layout: &Layout, options: &DirectoryOptions) -> Result<(), Error> {
    let dirs = existing_dirs(layout);
    check_pid_file(options, &dirs)?;
    if dirs.is_empty() {
        return Ok(());
    }

    for pid in other_pids() {
        // A reader, such as a backup tool, is no reason to refuse the start.
        let evidence = if Process(pid).is_writing_in(&dirs) {
            "has files open in it"
        } else if uses_dirs(pid, &dirs) {
            "was started with it"
        } else {
            continue;
        };

        let path = layout.snap_dir.clone();
        let holder = format!("process {pid} ({}), which {evidence}", Process(pid).name());
        return Err(Error::InUse { path, holder });
    }
    Ok(())
}

/// True if the arguments or the configuration of a Java server name one of the directories.
pub(super) fn is_java_running_on(layout: &Layout) -> bool {
    let dirs = existing_dirs(layout);
    other_pids().any(|pid| uses_dirs(pid, &dirs))
}

fn existing_dirs(layout: &Layout) -> Vec<PathBuf> {
    layout.dirs().filter(|dir| dir.exists()).map(Path::to_owned).collect()
}

/// The running Java server that the pid file names.
fn pid_in_file(options: &DirectoryOptions, dirs: &[PathBuf]) -> Option<u32> {
    let pid = fs::read_to_string(options.data_dir.join(PID_FILE)).ok()?.trim().parse().ok()?;

    // The process id may have been reused, for example by a server with another directory. It may
    // also be this process's own, just written by a start script.
    let is_elsewhere = !data_dirs(pid).is_empty() && !uses_dirs(pid, dirs);
    let is_java_server =
        !own_pids().contains(&pid) && main_class(&Process(pid).arguments()).is_some();
    (is_java_server && !is_elsewhere).then_some(pid)
}

fn check_pid_file(options: &DirectoryOptions, dirs: &[PathBuf]) -> Result<(), Error> {
    let Some(pid) = pid_in_file(options, dirs) else { return Ok(()) };
    Err(Error::InUse {
        path: options.data_dir.clone(),
        holder: format!("a ZooKeeper server, process {pid} ({PID_FILE})"),
    })
}

/// This process and its ancestors. A start script's command line may look like a Java server's.
fn own_pids() -> Vec<u32> {
    let mut own_pids = vec![std::process::id()];
    while let Some(parent) = own_pids.last().and_then(|pid| Process(*pid).parent()) {
        own_pids.push(parent);
    }
    own_pids
}

/// All processes except this one and its ancestors.
fn other_pids() -> impl Iterator<Item = u32> {
    let own_pids = own_pids();
    Process::ids().filter(move |pid| !own_pids.contains(pid))
}

/// True if the process is a Java server whose arguments or configuration name one of `dirs`. An
/// idle server has no file open, so this is the only evidence of it.
fn uses_dirs(pid: u32, dirs: &[PathBuf]) -> bool {
    data_dirs(pid).iter().any(|data_dir| {
        let layout = Layout::new(data_dir, Path::new(""));
        let used = Process(pid).open(&layout.snap_dir).and_then(|dir| FileId::of(&dir).ok());
        let mut own = dirs.iter().filter_map(|dir| FileId::at(dir).ok());
        used.is_some_and(|used| own.any(|own| own == used))
    })
}

/// The data directories that a Java server's arguments or configuration name, as it sees them.
fn data_dirs(pid: u32) -> Vec<PathBuf> {
    let arguments = Process(pid).arguments();
    let Some(main) = main_class(&arguments) else {
        return Vec::new();
    };

    match &arguments[main + 1..] {
        [config] => configured_dirs(pid, Path::new(config)),
        [_port, data_dir, ..] => vec![PathBuf::from(data_dir)],
        [] => Vec::new(),
    }
}

/// `dataDir` and `dataLogDir` of a zoo.cfg. Only plain `key=value` lines are recognized.
fn configured_dirs(pid: u32, path: &Path) -> Vec<PathBuf> {
    // What cannot be read is no evidence.
    let bytes = JavaProcess { pid }.read_file(path).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);

    let value = |line: &str| {
        let (key, value) = line.split_once('=')?;
        let named = matches!(key.trim(), "dataDir" | "dataLogDir");
        named.then(|| PathBuf::from(value.trim()))
    };
    text.lines().filter_map(value).collect()
}

/// The position of a Java server's main class. `rookeeper server` accepts one too.
fn main_class(arguments: &[String]) -> Option<usize> {
    let main = arguments.iter().position(|argument| argument.starts_with(JAVA_PACKAGE))?;
    let is_rookeeper = arguments[..main].iter().any(|argument| argument == "server");
    (!is_rookeeper).then_some(main)
}
