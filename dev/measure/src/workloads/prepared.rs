//! Prebuilt data directories for startup benchmarks. Both implementations get identical files.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use harness::workspace;
use harness::{Kind, Release, Server, Settings};

use super::tool::Tool;
use crate::row::TreeSpec;
use crate::subject::Subject;

/// Copies a snapshot of `count` znodes, without a log, into `data_dir`.
///
/// # Errors
/// Returns an error if the snapshot cannot be built or copied.
pub fn snapshot(count: u32, data_dir: &Path) -> Result<()> {
    copy(&snapshot_of(count)?, data_dir)
}

fn log_of(count: u32) -> Result<PathBuf> {
    cached_dir(&format!("log-{count}"), |folder| {
        let settings = Settings::new(folder).line("snapCount=1000000000");
        let mut server = Server::start(Kind::rookeeper(), &settings)?;
        let tool = Tool {
            address: server.addr(),
            secure: None,
            subject: Subject::Rookeeper,
            value_bytes: 100,
        };
        tool.fill(TreeSpec { keys: count, shape: "flat", value_bytes: Some(100) })?;
        server.terminate()?;
        Ok(())
    })
}

/// Builds the snapshot with Apache ZooKeeper, which writes one at every start.
fn snapshot_of(count: u32) -> Result<PathBuf> {
    let log = log_of(count)?;
    cached_dir(&format!("snapshot-{count}"), |folder| {
        let settings = Settings { jvm: vec!["-Xmx4g".into()], ..Settings::new(folder) };
        copy(&log, &settings.data_dir)?;
        Server::start(Kind::Java(Release::V3_9), &settings)?.terminate()?;
        let files = settings.data_dir.join("version-2");
        for file in fs::read_dir(&files)? {
            let file = file?;
            // `snapshot.0` is the empty tree from the server's first start.
            let name = file.file_name();
            if name == "snapshot.0" || !name.to_string_lossy().starts_with("snapshot.") {
                fs::remove_file(file.path())?;
            }
        }
        Ok(())
    })
}

/// Returns the cached data directory `name`, building it with `make` if needed. A partial build is
/// never used.
fn cached_dir(name: &str, make: impl FnOnce(&Path) -> Result<()>) -> Result<PathBuf> {
    let all = workspace::cache().join("bench").join("data");
    let folder = all.join(name);
    if !folder.is_dir() {
        let staging = all.join(format!("{name}.making"));
        if staging.exists() {
            fs::remove_dir_all(&staging)?;
        }
        fs::create_dir_all(&staging)?;
        make(&staging).with_context(|| format!("building {name}"))?;
        fs::rename(&staging, &folder)?;
    }
    Ok(folder.join("data"))
}

/// Copies a data directory and fsyncs the files. Rookeeper fsyncs the newest log at startup, and
/// would otherwise be timed for flushing the copy.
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
