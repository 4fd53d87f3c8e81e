//! Data directories to start on. Both kinds of server get the same bytes.

use std::fs;
use std::path::{Path, PathBuf};

use crate::workspace;
use anyhow::{Context, Result};

use super::row::TreeSpec;
use super::subject::Subject;
use super::tool::Tool;
use crate::{Kind, Release, Server, Settings};

/// Puts a log of `count` creates into `data_dir`, and no snapshot.
///
/// # Errors
/// When it cannot be made.
pub fn log(count: u32, data_dir: &Path) -> Result<()> {
    copy(&log_of(count)?, data_dir)
}

/// Puts a snapshot of `count` znodes into `data_dir`, and no log.
///
/// # Errors
/// When it cannot be made.
pub fn snapshot(count: u32, data_dir: &Path) -> Result<()> {
    copy(&snapshot_of(count)?, data_dir)
}

fn log_of(count: u32) -> Result<PathBuf> {
    cached_dir(&format!("log-{count}"), |folder| {
        let settings = Settings::new(folder).line("snapCount=1000000000");
        let mut server = Server::start(Kind::rookeeper(), &settings)?;
        let tool = Tool { address: server.addr(), subject: Subject::Rookeeper, value_bytes: 100 };
        tool.fill(TreeSpec { keys: count, shape: "flat", value_bytes: Some(100) })?;
        server.terminate()?;
        Ok(())
    })
}

/// Apache ZooKeeper writes one whenever it starts.
fn snapshot_of(count: u32) -> Result<PathBuf> {
    let log = log_of(count)?;
    cached_dir(&format!("snapshot-{count}"), |folder| {
        let settings = Settings { jvm: vec!["-Xmx4g".into()], ..Settings::new(folder) };
        copy(&log, &settings.data_dir)?;
        Server::start(Kind::Java(Release::V3_9), &settings)?.terminate()?;
        let files = settings.data_dir.join("version-2");
        for file in fs::read_dir(&files)? {
            let file = file?;
            // What a server that never had a snapshot wrote at its first start is `snapshot.0`.
            let name = file.file_name();
            if name == "snapshot.0" || !name.to_string_lossy().starts_with("snapshot.") {
                fs::remove_file(file.path())?;
            }
        }
        Ok(())
    })
}

/// The data directory `name`, which `make` makes in a folder if it is not there; half of one is never taken for it.
fn cached_dir(name: &str, make: impl FnOnce(&Path) -> Result<()>) -> Result<PathBuf> {
    let all = workspace::cache().join("bench").join("data");
    let folder = all.join(name);
    if !folder.is_dir() {
        let staging = all.join(format!("{name}.making"));
        if staging.exists() {
            fs::remove_dir_all(&staging)?;
        }
        fs::create_dir_all(&staging)?;
        make(&staging).with_context(|| format!("making {name}"))?;
        fs::rename(&staging, &folder)?;
    }
    Ok(folder.join("data"))
}

/// Copies a data directory. It is on the disk then, as what a server finds at its start is: ours syncs the newest log again,
/// and would be timed for the copy.
fn copy(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy(&entry.path(), &target)?;
        } else {
            fs::copy(entry.path(), &target)?;
            fs::File::open(target)?.sync_all()?;
        }
    }
    Ok(())
}
