//! Data directories written by a release, shared by their recorder and the tests that open them.

pub mod effects;
mod records;
pub mod tree;

use std::fs;
use std::net::SocketAddr;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};

use crate::ensemble::Ensemble;
use crate::processes::client::Session;
use crate::processes::runner::Runner;
use crate::{Kind, Server, Settings, ports};
pub use records::Records;
use tree::Tree;

/// Credentials of the superuser, who can read every znode of a fixture.
pub const SUPERUSER: &str = "super:test";

/// The line of `zoo.cfg` that admits [`SUPERUSER`].
pub const SUPERUSER_LINE: &str =
    "DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=";

/// Session timeout long enough that no session expires during a recording or a test.
pub const SESSION_TIMEOUT_MS: i32 = 600_000;

/// Roots of two equal subtrees: one written before a snapshot, the other after it.
pub const ROOTS: [&str; 2] = ["/snap", "/log"];

/// Stands for a member's folder in its recorded configuration files.
pub const FOLDER: &str = "@FOLDER@";

/// The `expected.json` of a fixture: what the release itself served from the directory.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Expected {
    /// Epoch of the first write after opening the directory; 0 for a standalone server.
    pub epoch: i64,
    /// Every znode.
    pub tree: Tree,
}

impl Expected {
    /// Name of the file in a fixture's folder.
    pub const FILE: &str = "expected.json";

    /// Reads the file of the fixture in `folder`.
    pub fn read(folder: &Path) -> Result<Self> {
        let path = folder.join(Self::FILE);
        let text = fs::read_to_string(&path).with_context(|| path.display().to_string())?;
        Ok(serde_json::from_str(&text)?)
    }

    /// Writes the file of the fixture in `folder`.
    pub fn write(&self, folder: &Path) -> Result<()> {
        Ok(fs::write(folder.join(Self::FILE), serde_json::to_string_pretty(self)? + "\n")?)
    }
}

/// Settings for a server that keeps its files small and changes no znode on its own.
pub fn settings(folder: &Path) -> Settings {
    Settings::new(folder)
        .line(format!("maxSessionTimeout={SESSION_TIMEOUT_MS}"))
        .line("preAllocSize=1")
        .line("extendedTypesEnabled=true")
        .line("enforceQuota=true")
        .line(SUPERUSER_LINE)
        .property("znode.container.checkIntervalMs=100000000")
}

/// Makes `settings` those of server 1 in an ensemble of one, on free ports.
pub fn single_member(mut settings: Settings) -> Settings {
    let port = ports::free(3);
    settings.port = Some(port);
    settings.line("initLimit=10").line("syncLimit=5").line("standaloneEnabled=false").line(format!(
        "server.1=127.0.0.1:{}:{}",
        port + 1,
        port + 2
    ))
}

/// Copies `fixture` to `folder` and starts a server on the copy.
///
/// A member's directory runs as an ensemble of one, so that no peer can supply missing data.
pub fn open(kind: &Kind, fixture: &Path, folder: &Path) -> Result<Server> {
    copy_dir(fixture, folder)?;
    let mut settings = settings(folder);
    if folder.join("txnlog").exists() {
        settings = settings.line(format!("dataLogDir={}", folder.join("txnlog").display()));
    }
    if settings.data_dir.join("myid").exists() {
        settings = single_member(settings);
    }
    Server::start(kind.clone(), &settings)
}

/// Returns an ensemble without servers, for small files and znodes that do not change on their own.
pub fn dynamic_ensemble() -> Result<Ensemble> {
    let customize = |_, settings: Settings| {
        settings
            .line("preAllocSize=1")
            .line("snapCount=48")
            .line("extendedTypesEnabled=true")
            .property("znode.container.checkIntervalMs=100000000")
    };
    Ensemble::dynamic(&[]).customize(customize).start()
}

/// Restores `archive` with `binary`, as a fixture in `folder` for [`open`].
pub fn restore(binary: &Path, archive: &Path, folder: &Path) -> Result<()> {
    let mut command = Runner::new(binary);
    let output =
        command.args(["restore", "--data-dir"]).arg(folder.join("data")).arg(archive).output()?;
    ensure!(output.status.success(), "restore failed: {}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

/// Opens a session as the superuser.
pub fn superuser_session(address: SocketAddr) -> Result<Session> {
    let mut session = Session::open(address, SESSION_TIMEOUT_MS)?;
    session.auth_digest(SUPERUSER)?;
    Ok(session)
}

/// Copies a directory recursively.
pub fn copy_dir(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from).with_context(|| from.display().to_string())? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy_dir(&entry.path(), &target)?;
        } else {
            // Not `fs::copy`: the copy must be writable even if the checkout is read-only.
            fs::write(target, fs::read(entry.path())?)?;
        }
    }
    Ok(())
}

/// Returns the sorted names of the entries of a directory.
pub fn file_names(dir: &Path) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(dir).with_context(|| dir.display().to_string())? {
        names.push(entry?.file_name().to_string_lossy().into_owned());
    }
    names.sort();
    Ok(names)
}
