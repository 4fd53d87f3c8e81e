//! Writes and checks data, and treats files as an operator's scripts do.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use base::Zxid;
use harness::client::Session;
use harness::{Server, Settings, process};
use storage::FileName;
use wire::CreateMode;

/// A generous time limit for a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// Settings with small log files, and otherwise the defaults for snapshots (C-028).
pub fn settings(folder: &Path) -> Settings {
    Settings::new(folder).property("zookeeper.preAllocSize=64")
}

/// Like [`settings`], with the log in `folder/logs`.
pub fn with_log_dir(folder: &Path) -> Settings {
    settings(folder).line(format!("dataLogDir={}", folder.join("logs").display()))
}

/// The `version-2` directories of the snapshots and of the logs.
pub fn dirs(server: &Server) -> [PathBuf; 2] {
    let log_dir = server.settings().lines.iter().find_map(|it| it.strip_prefix("dataLogDir="));
    [server.data_dir(), log_dir.map_or(server.data_dir(), Path::new)].map(|it| it.join("version-2"))
}

/// The files whose names start with `prefix`, oldest first.
pub fn files(dir: &Path, prefix: &str) -> Result<Vec<(Zxid, PathBuf)>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir)? {
        let (name, path) = entry.map(|it| (it.file_name().display().to_string(), it.path()))?;
        let parsed = FileName::parse(&name).filter(|_| name.starts_with(prefix));
        found.extend(parsed.map(|name| (name.zxid(), path)));
    }
    found.sort();
    Ok(found)
}

/// Runs a shell script with these paths as `$1` and so on.
pub fn sh(script: &str, paths: &[&Path]) -> Result<()> {
    process::run_quiet(Command::new("sh").args(["-ec", script, "sh"]).args(paths), TIMEOUT)
}

/// The znodes `/n0`, `/n1` and so on that a test has created.
#[derive(Clone, Copy, Debug, Default)]
pub struct Written {
    pub count: usize,
    /// The zxid of the last one.
    pub zxid: Zxid,
}

impl Written {
    /// Creates `count` more znodes of `bytes` each.
    pub fn add(&mut self, server: SocketAddr, count: usize, bytes: usize) -> Result<()> {
        let mut session = Session::open(server, 30_000)?;
        for _ in 0..count {
            session.create(
                &format!("/n{}", self.count),
                &vec![7; bytes],
                CreateMode::Persistent,
            )?;
            (self.count, self.zxid) = (self.count + 1, session.last_zxid);
        }
        session.close()
    }

    /// Checks that a server has all of them.
    pub fn check(&self, server: &Server) -> Result<()> {
        let found = count_written(server)?;
        ensure!(found >= self.count, "{found} of {} znodes\n{}", self.count, server.log_tail());
        Ok(())
    }
}

/// The number of znodes from `/n0` on, which must have no gap.
pub fn count_written(server: &Server) -> Result<usize> {
    let mut session = Session::open(server.addr(), 30_000)?;
    let names = session.children("/", false)?;
    session.close()?;
    let mut numbers: Vec<usize> =
        names.iter().filter_map(|name| name.strip_prefix('n')?.parse().ok()).collect();
    numbers.sort_unstable();
    let is_whole = numbers.iter().copied().eq(0..numbers.len());
    ensure!(is_whole, "znodes are missing among {numbers:?}\n{}", server.log_tail());
    Ok(numbers.len())
}
