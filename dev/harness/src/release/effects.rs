//! Checks that the files which a release has written beside the tree still have their effect.
//!
//! Each check takes a binary and the release's fixture folder. The recorder runs them with the
//! release's own binary, so a fixture that shows nothing is never saved unnoticed.

use std::fs;
use std::path::Path;
use std::process::Output;

use anyhow::{Context, Result, ensure};
use wire::ErrorCode;

use super::{
    Expected, FOLDER, SESSION_TIMEOUT_MS, copy_dir, file_names, open, settings, single_member, tree,
};
use crate::processes::client::Session;
use crate::processes::runner::Runner;
use crate::{Kind, Server, Settings, ports};

/// The fixture with `limits.conf` and `rookeeper.limits`, whose rule denies [`DENIED_USER`].
pub const LIMITS: &str = "data/standalone_with_limits";

/// The digest user that the rule of [`LIMITS`] denies.
pub const DENIED_USER: &str = "retired";

/// The fixture of a member that has given up acknowledged writes.
pub const GIVEN_UP: &str = "data/member_with_lost_writes";

/// The fixture of a quarantined member.
pub const QUARANTINED: &str = "quarantined";

/// The fixture of a member whose dynamic file has a secure port.
pub const SECURE_PORT: &str = "dynamic_secure";

/// Stand for the client, quorum, election and secure ports in the files of [`SECURE_PORT`].
pub const PORTS: [&str; 4] = ["@CLIENT@", "@QUORUM@", "@ELECTION@", "@SECURE@"];

/// Runs each check.
pub fn check_all(binary: &Path, release: &Path) -> Result<()> {
    check_limits(binary, release).context(LIMITS)?;
    check_given_up(binary, release).context(GIVEN_UP)?;
    check_quarantine(binary, release).context(QUARANTINED)?;
    check_secure_port(binary, release).context(SECURE_PORT)
}

/// The rule applies from `limits.conf`, and from the server's copy once that file is invalid.
fn check_limits(binary: &Path, release: &Path) -> Result<()> {
    for (name, text) in [("rookeeper.limits", ""), ("limits.conf", "no such=limit")] {
        let (fixture, folder) = (tempfile::tempdir()?, tempfile::tempdir()?);
        copy_dir(&release.join(LIMITS), fixture.path())?;
        fs::write(fixture.path().join("data").join(name), text)?;
        let server = open(&Kind::Rookeeper(binary.into()), fixture.path(), folder.path())?;

        let mut session = Session::open(server.addr(), SESSION_TIMEOUT_MS)?;
        session.get_data("/", false)?;
        session.auth_digest(&format!("{DENIED_USER}:secret"))?;
        let refusal = session.get_data("/", false).err().and_then(|it| it.downcast().ok());
        ensure!(refusal == Some(ErrorCode::NoAuth), "without {name}, a read returned {refusal:?}");
    }
    Ok(())
}

/// `status` reports the loss until the operator removes the copy.
fn check_given_up(binary: &Path, release: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut server = open(&Kind::Rookeeper(binary.into()), &release.join(GIVEN_UP), folder.path())?;
    let verdict = |server: &Server| {
        let output = run(binary, "status --json --server", server.addr().to_string())?;
        let status: serde_json::Value = serde_json::from_slice(&output.stdout)?;
        anyhow::Ok(status["health"].clone())
    };
    let with_copy = verdict(&server)?;
    ensure!(with_copy == "degraded", "with the copy, the member is {with_copy}");

    server.terminate()?;
    for name in file_names(&server.files())?.iter().filter(|it| it.starts_with("replaced.")) {
        fs::remove_file(server.files().join(name))?;
    }
    server.restart()?;
    let without_copy = verdict(&server)?;
    ensure!(without_copy == "healthy", "without the copy, the member is {without_copy}");
    Ok(())
}

/// The member stays out, and serves its whole tree after `recover keep-history`.
fn check_quarantine(binary: &Path, release: &Path) -> Result<()> {
    let fixture = release.join(QUARANTINED);
    let folder = tempfile::tempdir()?;
    copy_dir(&fixture, folder.path())?;
    let member = single_member(settings(folder.path()));
    let mut server = Server::spawn(Kind::Rookeeper(binary.into()), &member)?;
    server.wait_for_log("quarantined")?;
    server.kill9()?;

    let output = run(binary, "recover keep-history", folder.path().join("zoo.cfg"))?;
    ensure!(output.status.success(), "keep-history failed: {output:?}");
    server.restart()?;
    tree::ensure_equal(&Expected::read(&fixture)?.tree, &tree::read(server.addr())?)
}

/// The port that only the dynamic file names serves TLS.
fn check_secure_port(binary: &Path, release: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    copy_dir(&release.join(SECURE_PORT), folder.path())?;
    create_certificates(binary, folder.path())?;

    let first = ports::free(4);
    for name in file_names(folder.path())?.iter().filter(|it| it.starts_with("zoo.cfg")) {
        let path = folder.path().join(name);
        let mut text = fs::read_to_string(&path)?.replace(FOLDER, &folder.path().to_string_lossy());
        for (port, placeholder) in (first..).zip(PORTS) {
            text = text.replace(placeholder, &port.to_string());
        }
        fs::write(path, text)?;
    }
    let member = Settings { port: Some(first), keeps_config: true, ..Settings::new(folder.path()) };
    let _server = Server::start(Kind::Rookeeper(binary.into()), &member)?;

    let mut get = Runner::new(binary);
    get.args(["get", "/zookeeper/config", "--server", &format!("127.0.0.1:{}", first + 3)]);
    get.args(["--trust-store", "certs/ca.pem", "--key-store", "certs/client-app.pem"]);
    let output = get.current_dir(folder.path()).output()?;
    ensure!(output.status.success(), "no read over TLS: {output:?}");
    Ok(())
}

/// Creates `certs` in a member's folder. No fixture has certificates, because they would expire.
pub fn create_certificates(binary: &Path, folder: &Path) -> Result<()> {
    let arguments = "certs --member 127.0.0.1,localhost --client app --dir";
    let output = run(binary, arguments, folder.join("certs"))?;
    ensure!(output.status.success(), "certs failed: {output:?}");
    Ok(())
}

fn run(binary: &Path, words: &str, last: impl AsRef<std::ffi::OsStr>) -> Result<Output> {
    Runner::new(binary).args(words.split(' ')).arg(last).output()
}
