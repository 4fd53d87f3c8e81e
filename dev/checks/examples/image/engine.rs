//! Starts containers, and checks what they do.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::container::{Container, Image, Spec};
use harness::network::Network;
use harness::wait_until;
use tempfile::TempDir;

const DEADLINE: Duration = Duration::from_secs(60);

/// The exit code of a server after SIGTERM.
pub const TERMINATED: i32 = 143;

/// A network with a shared `/etc/hosts`, and a folder for volumes.
pub struct Engine<'a> {
    network: &'a Network,
    folder: TempDir,
}

impl<'a> Engine<'a> {
    pub fn new(network: &'a Network) -> Result<Self> {
        let engine = Engine { network, folder: tempfile::tempdir()? };
        engine.set_names(&[])?;
        Ok(engine)
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Returns a directory that only this user can write to.
    pub fn directory(&self, name: &str, uid: u32) -> Result<PathBuf> {
        let path = self.path(name);
        fs::create_dir_all(&path)?;
        chown(&path, Some(uid), Some(uid))?;
        fs::set_permissions(&path, Permissions::from_mode(0o755))?;
        Ok(path)
    }

    /// Makes exactly these names resolve, each to its host.
    pub fn set_names(&self, names: &[(&str, usize)]) -> Result<()> {
        let line = |&(name, host): &(&str, usize)| format!("{} {name}\n", Network::address(host));
        let lines: String = names.iter().map(line).collect();
        Ok(fs::write(self.path("hosts"), format!("127.0.0.1 localhost\n{lines}"))?)
    }

    pub fn run(&self, host: usize, spec: &Spec) -> Result<Container> {
        let spec = Spec { hosts_file: Some(self.path("hosts")), ..spec.clone() };
        Image::Current.run(self.network, host, &spec)
    }

    /// Starts a standalone server, and waits until it serves.
    pub fn serve(&self, spec: &Spec) -> Result<Container> {
        let mut container = self.run(0, spec)?;
        wait_until_ready(&mut container)?;
        Ok(container)
    }

    /// Checks that the entry point exits with `message`.
    pub fn expect_refusal(&self, spec: &Spec, message: &str) -> Result<()> {
        let mut container = self.run(0, spec)?;
        let (code, logs) = (container.wait()?, container.logs()?);
        ensure!(code == 2 && logs.contains(message), "exit code {code}: {logs}");
        Ok(())
    }
}

pub fn variables(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
    pairs.iter().map(|&(name, value)| (name.into(), value.into())).collect()
}

pub fn words(words: &[&str]) -> Option<Vec<String>> {
    Some(words.iter().map(|&word| word.into()).collect())
}

/// Waits until a shell line succeeds in the container.
pub fn wait_for(container: &mut Container, line: &str) -> Result<()> {
    wait_until(line, DEADLINE, || {
        ensure!(container.is_running()?, "the container has exited");
        Ok(container.exec(&["bash", "-c", line])?.code == 0)
    })
    .with_context(|| container.logs().unwrap_or_default())
}

pub fn wait_until_ready(container: &mut Container) -> Result<()> {
    wait_for(container, "/healthcheck.sh --ready")
}

/// Checks that a shell line succeeds in the container, and prints `expected`.
pub fn expect(container: &Container, line: &str, expected: &str) -> Result<()> {
    let exit = container.exec(&["bash", "-ec", &format!("exec 2>&1; {line}")])?;
    let logs = container.logs()?;
    ensure!(exit.code == 0 && exit.stdout.contains(expected), "{line}: {exit:?}\n{logs}");
    Ok(())
}

/// Checks that PID 1 is the server, with this uid and no capabilities.
pub fn expect_server(container: &Container, uid: u32) -> Result<()> {
    let uids = format!("Uid:\t{uid}\t{uid}\t{uid}\t{uid}\n");
    for line in ["Name:\trookeeper\n", &uids, "CapEff:\t0000000000000000\n"] {
        expect(container, "cat /proc/1/status", line)?;
    }
    Ok(())
}

/// Waits until the members serve, and checks that they have one leader and replicate `path`.
pub fn expect_ensemble(members: &mut [Container], path: &str) -> Result<()> {
    members.iter_mut().try_for_each(wait_until_ready)?;
    expect(&members[0], &format!("zkCli.sh create {path} replicated"), "Created")?;
    let mut leaders = 0;
    for member in members {
        expect(member, &format!("zkCli.sh sync {path}; zkCli.sh get {path}"), "replicated")?;
        leaders += member.exec(&["zkServer.sh", "status"])?.stdout.matches("Mode: leader").count();
    }
    ensure!(leaders == 1, "{leaders} leaders");
    Ok(())
}

pub fn stop(container: &mut Container) -> Result<()> {
    let code = container.stop()?;
    ensure!(code == TERMINATED, "exit code {code}: {}", container.logs()?);
    Ok(())
}
