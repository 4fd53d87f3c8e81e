//! Shared folders that cannot fsync a directory (C-132), and containers that use the same paths.

use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};
use harness::client::Session;
use harness::strace::traced;
use harness::{JAVA, Kind, Server, Settings};

use crate::server::data_directory::support::{Written, settings};

on_both!(runs_where_a_directory_cannot_be_fsynced, starts_beside_a_container_with_the_same_paths);

/// Makes each fsync of a directory of the server fail.
fn failing_directory_fsync(folder: &Path, error: &str) -> Result<Settings> {
    let folder = folder.canonicalize()?;
    let paths = ["", "/data", "/data/version-2"].map(|it| format!("-P{}{it}", folder.display()));
    let fault = format!("--inject=fsync:error={error}");
    let mut arguments = vec!["-qq", "--seccomp-bpf", "-o", "/dev/null", "--trace=fsync", &fault];
    arguments.extend(paths.iter().map(String::as_str));
    Ok(traced(settings(&folder).line("snapCount=10"), &arguments))
}

fn runs_where_a_directory_cannot_be_fsynced(kind: &Kind) -> Result<()> {
    let (folder, mut written) = (tempfile::tempdir()?, Written::default());
    let settings = failing_directory_fsync(folder.path(), "EINVAL")?;
    let mut server = Server::start(kind.clone(), &settings)?;
    written.add(server.addr(), 30, 10)?;
    let (log, warnings) = (server.log(), usize::from(matches!(kind, Kind::Rookeeper(_))));
    assert_eq!(log.matches("cannot fsync a directory").count(), warnings, "{log}");
    ensure!(!log.contains("snapshot failed"), "{log}");
    server.restart()?;
    written.check(&server)
}

#[test]
fn another_error_of_that_fsync_stops_the_start() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let settings = failing_directory_fsync(folder.path(), "EIO")?;
    let failure = Server::start_expecting_failure(&Kind::rookeeper(), &settings)?;
    ensure!(failure.log.contains("Input/output error"), "{}", failure.log);
    Ok(())
}

/// Starts Java in a mount namespace in which its `dataDir` is the directory `volume`.
fn start_container(folder: &Path, data_dir: &Path, volume: &Path) -> Result<Server> {
    [data_dir, volume].into_iter().try_for_each(fs::create_dir_all)?;
    let mount = format!("mount --bind {} {} && exec \"$@\"", volume.display(), data_dir.display());
    let mut settings = settings(folder).data_dir(data_dir);
    let wrapper = ["unshare", "--mount", "--map-root-user", "sh", "-c", &mount, "sh"];
    settings.wrapper = wrapper.map(String::from).into();
    Server::start(JAVA, &settings)
}

fn starts_beside_a_container_with_the_same_paths(kind: &Kind) -> Result<()> {
    let (folder, mut written) = (tempfile::tempdir()?, Written::default());
    let [inside, outside, data, volume] =
        ["inside", "outside", "data", "volume"].map(|name| folder.path().join(name));
    let container = start_container(&inside, &data, &volume)?;
    // From now on it has `data/version-2/log.1` open, as the other server will.
    Written::default().add(container.addr(), 1, 10)?;
    let mut server = Server::start(kind.clone(), &settings(&outside).data_dir(&data))?;
    written.add(server.addr(), 5, 10)?;
    server.restart()?;
    written.check(&server)
}

#[test]
fn volume_of_a_java_container_is_in_use_under_any_path() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let [inside, data, volume] = ["inside", "data", "volume"].map(|name| folder.path().join(name));
    let container = start_container(&inside, &data, &volume)?;
    for evidence in ["was started with it", "has files open in it"] {
        let settings = settings(&folder.path().join(evidence)).data_dir(&volume);
        let failure = Server::start_expecting_failure(&Kind::rookeeper(), &settings)?;
        ensure!(failure.log.contains(evidence), "{}", failure.log);
        Session::open(container.addr(), 30_000)?.close()?;
    }
    Ok(())
}
