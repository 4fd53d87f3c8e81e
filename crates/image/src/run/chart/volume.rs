//! The files on a pod's data volume. One that cannot be read is an error, and never counts as absent.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

use platform::file::{replace, sync_dir};
use storage::{Layout, RealDisk};

use super::pod::{self, at};
use crate::founding::{Source, Volume};
use crate::run::variable;
use crate::zoo_cfg::ZooCfg;
use crate::{Result, parent};

/// The data directory.
pub(super) const MEMBER: &str = "/data/member";
pub(super) const CONFIG: &str = "/data/member/zoo.cfg";
pub(super) const FOUNDERS: &str = "/data/member/founders";
/// Names the source of a restore.
pub(super) const RESTORED: &str = "/data/member/restored";
/// A founder's data directory, until it is complete.
pub(super) const NEW: &str = "/data/new";
const STALE: &str = "/data/stale";

pub(super) fn if_exists<T>(path: &str, result: io::Result<T>) -> Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => at(path, result).map(Some),
    }
}

pub(super) fn read_optional(path: &str) -> Result<Option<String>> {
    let bytes = if_exists(path, fs::read(path))?;
    Ok(bytes.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
}

pub(super) fn server_lines(text: &str) -> String {
    text.lines().filter(|line| line.starts_with("server.")).flat_map(|line| [line, "\n"]).collect()
}

pub(super) fn read() -> Result<Volume> {
    let config = read_optional(CONFIG)?;
    let keys = ZooCfg::parse(config.as_deref().unwrap_or_default().as_bytes());
    let (source, text) = match (keys.get("dynamicConfigFile"), read_optional(FOUNDERS)?, config) {
        (Some(path), ..) => (Source::Dynamic(path.into()), read_optional(path)?),
        (None, Some(founders), _) => (Source::Founders, Some(founders)),
        (None, None, Some(config)) => (Source::Guest, Some(config)),
        (None, None, None) => (Source::Nothing, None),
    };

    let epoch = read_optional(&format!("{MEMBER}/version-2/currentEpoch"))?;
    let is_restored = source == Source::Founders && pod::read(RESTORED).is_ok();
    let identity = Layout::new(MEMBER.as_ref(), MEMBER.as_ref()).read_ensemble_file(&RealDisk);
    Ok(Volume {
        source,
        lines: server_lines(&text.unwrap_or_default()),
        has_history: is_restored || epoch.is_some_and(|it| it.trim() != "0"),
        identity: identity.map_err(|it| it.to_string())?.and_then(|text| text.parse().ok()),
    })
}

/// Replaces a file durably, unless it has these settings already: the volume may be full.
pub(super) fn write(path: &str, text: &str) -> io::Result<()> {
    if fs::read(path).is_ok_and(|old| ZooCfg::parse(&old) == ZooCfg::parse(text.as_bytes())) {
        return Ok(());
    }
    fs::create_dir_all(parent(path))?;
    replace(path.as_ref(), 0o666, text.as_bytes())?;
    sync_dir("/data".as_ref())
}

fn rename(from: &str, to: &str) -> io::Result<()> {
    fs::rename(from, to)?;
    [parent(to), "/data"].iter().try_for_each(|dir| sync_dir(dir.as_ref()))
}

pub(super) fn remove_dir(dir: &str) -> Result {
    if_exists(dir, fs::remove_dir_all(dir)).map(drop)
}

pub(super) fn set_aside() -> Result {
    remove_dir(STALE)?;
    at(MEMBER, rename(MEMBER, STALE))
}

/// The `dataLogDir`, if the logs have a volume of their own.
pub(super) fn log_dir() -> Option<String> {
    variable("CHART_LOG_DIR")
}

/// Moves logs away that belong to an earlier data directory. No server has run on one that has no
/// `zoo.cfg` yet.
pub(super) fn set_old_logs_aside() -> Result {
    let Some(dir) = log_dir() else { return Ok(()) };
    if read_optional(CONFIG)?.is_some() || if_exists(&dir, fs::metadata(&dir))?.is_none() {
        return Ok(());
    }
    let stale = format!("{}/stale", parent(&dir));
    remove_dir(&stale)?;
    at(&dir, rename(&dir, &stale))
}

/// Makes [`NEW`] the data directory of a founder.
pub(super) fn found(lines: &str) -> Result {
    at(NEW, write(&format!("{NEW}/founders"), lines))?;
    if read()?.has_history {
        set_aside()?
    } else {
        remove_dir(MEMBER)?
    }
    finish_founding()
}

/// Completes a [`found`] that has removed the old directory, and otherwise takes it back.
pub(super) fn finish_founding() -> Result {
    match Path::new(NEW).join("founders").exists() && !Path::new(MEMBER).exists() {
        true => at(NEW, rename(NEW, MEMBER)),
        false => remove_dir(NEW),
    }
}
