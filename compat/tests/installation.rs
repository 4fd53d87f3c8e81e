//! The first steps of any ZooKeeper guide, typed as they stand there, on what users unpack.

#[path = "installation/local_ensemble.rs"]
mod local_ensemble;
#[path = "installation/server_script.rs"]
mod server_script;

use std::fs;
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use compat::ports;
use compat::workspace;
use xtask::dist;

/// How long servers may take to find each other.
const PATIENCE: Duration = Duration::from_secs(30);

/// An unpacked archive, and whoever types there.
struct Installation {
    folder: tempfile::TempDir,
}

impl Installation {
    fn new() -> Result<Installation> {
        let folder = tempfile::tempdir()?;
        dist::lay_out(folder.path(), &workspace::binary())?;
        Ok(Installation { folder })
    }

    fn path(&self) -> &Path {
        self.folder.path()
    }

    /// What a line prints, on either stream, and whether it succeeds.
    fn try_typing(&self, line: &str) -> Result<(String, bool)> {
        let mut shell = Command::new("bash");
        let output =
            shell.args(["-c", &format!("{line} 2>&1")]).current_dir(self.path()).output()?;
        Ok((String::from_utf8_lossy(&output.stdout).into_owned(), output.status.success()))
    }

    fn types(&self, line: &str, expected: &str) -> Result<()> {
        let (said, succeeds) = self.try_typing(line)?;
        ensure!(succeeds && said.contains(expected), "{line}: {said}");
        Ok(())
    }

    fn types_until(&self, line: &str, expected: &str) -> Result<()> {
        let end = Instant::now() + PATIENCE;
        loop {
            let (said, _) = self.try_typing(line)?;
            if said.contains(expected) {
                return Ok(());
            }
            ensure!(Instant::now() < end, "{line}: {said}");
            thread::sleep(Duration::from_millis(50));
        }
    }
}

impl Drop for Installation {
    fn drop(&mut self) {
        // Whatever was started here and not stopped.
        let pids = "for pid in $(find . -name zookeeper_server.pid); do kill -9 $(cat $pid); done";
        let _ = self.try_typing(pids);
    }
}

#[test]
fn a_server_alone() -> Result<()> {
    let here = Installation::new()?;
    let port = ports::free(1);
    let set = |key: &str, value: &str| format!("sed -i 's|^{key}=.*|{key}={value}|' conf/zoo.cfg");
    here.types("cp conf/zoo_sample.cfg conf/zoo.cfg", "")?;
    here.types(&set("dataDir", "data"), "")?;
    here.types(&set("clientPort", &port.to_string()), "")?;
    here.types("bin/zkServer.sh version", "3.9")?;
    let (said, succeeds) = here.try_typing("bin/zkServer.sh status")?;
    ensure!(!succeeds && said.contains("Error contacting service."), "{said}");
    here.types("bin/zkServer.sh start", "Starting zookeeper ... STARTED")?;
    let (said, succeeds) = here.try_typing("bin/zkServer.sh start")?;
    ensure!(!succeeds && said.contains("already running as process"), "{said}");
    here.types_until("bin/zkServer.sh status", "Mode: standalone")?;
    let shell = format!("bin/zkCli.sh -server 127.0.0.1:{port}");
    here.types(&format!("{shell} create /first hello"), "Created /first")?;
    here.types(
        &format!("printf 'ls /\\nget /first\\nquit\\n' | {shell}"),
        "[first, zookeeper]\nhello",
    )?;
    here.types("ls logs", ".log\n")?;
    here.types("bin/zkServer.sh stop", "Stopping zookeeper ... STOPPED")?;
    here.types("bin/zkServer.sh stop", "no zookeeper to stop")?;
    let newest = "data/version-2/$(ls -t data/version-2 | grep log | head -n 1)";
    here.types(&format!("bin/zkTxnLogToolkit.sh {newest}"), "create2 /first,hello,")?;
    let snapshot = "data/version-2/$(ls -t data/version-2 | grep snapshot | head -n 1)";
    here.types(&format!("bin/zkSnapShotToolkit.sh {snapshot}"), "ZNode Details")?;
    here.types(&format!("bin/zkSnapshotRecursiveSummaryToolkit.sh {snapshot} / 1"), "children: ")?;
    here.types("bin/zkCleanup.sh -n 3", "")
}

#[test]
fn three_servers() -> Result<()> {
    let here = Installation::new()?;
    let first = ports::free(9);
    for number in 1..=3_u16 {
        let lines = [
            "tickTime=2000".to_owned(),
            format!("dataDir={}/zk{number}", here.path().display()),
            format!("clientPort={}", first + number - 1),
            "initLimit=5".to_owned(),
            "syncLimit=2".to_owned(),
        ];
        let server = |n: u16| format!("server.{n}=localhost:{}:{}", first + 2 + n, first + 5 + n);
        let lines = lines.into_iter().chain((1..=3).map(server)).collect::<Vec<_>>().join("\\n");
        here.types(&format!("printf '{lines}\\n' > conf/zoo{number}.cfg"), "")?;
        // Either way is in the guides.
        match number {
            1 => here.types(
                &format!("ZOOCFG=zoo1.cfg bin/zkServer-initialize.sh --myid={number}"),
                "Using myid of 1",
            )?,
            _ => here.types(&format!("mkdir zk{number}; echo {number} > zk{number}/myid"), "")?,
        }
    }
    for number in 1..=3 {
        here.types(&format!("bin/zkServer.sh start zoo{number}.cfg"), "STARTED")?;
    }
    let mode =
        "for n in 1 2 3; do bin/zkServer.sh status zoo$n.cfg; done | grep Mode | sort | xargs";
    here.types_until(mode, "Mode: follower Mode: follower Mode: leader")?;
    let shell = |n: u16| format!("bin/zkCli.sh -server localhost:{}", first + n - 1);
    here.types(&format!("{} create /shared 1", shell(1)), "Created /shared")?;
    here.types(&format!("printf 'sync /\\nget /shared\\n' | {}", shell(3)), "Sync is OK\n1")?;
    for number in 1..=3 {
        here.types(&format!("bin/zkServer.sh stop zoo{number}.cfg"), "STOPPED")?;
    }
    Ok(())
}

/// `docs/guide.md`: each command, and that it prints what stands behind it.
#[test]
fn the_guide_says_what_is() -> Result<()> {
    let here = Installation::new()?;
    let first = ports::free(9);
    let used = [2181_u16, 2182, 2183, 2888, 2889, 2890, 3888, 3889, 3890];
    // Somebody may be there already.
    let free = |text: &str| {
        used.iter().zip(first..).fold(text.to_owned(), |text, (port, free)| {
            text.replace(&port.to_string(), &free.to_string())
        })
    };
    here.types(&format!("sed -i s/2181/{first}/ conf/zoo_sample.cfg"), "")?;
    let shell = free("localhost:2181");
    here.types(&format!("sed -i 's|shell |shell -server {shell} |' bin/zkCli.sh"), "")?;
    let guide = fs::read_to_string(here.path().join("docs/guide.md"))?;
    let sessions = guide.split("```console\n").skip(1).filter_map(|rest| rest.split("```").next());
    let mut commands = 0;
    for command in sessions.flat_map(|session| session.split("$ ").skip(1).collect::<Vec<_>>()) {
        let (line, expected) = command.split_once('\n').unwrap_or((command, ""));
        let end = Instant::now() + PATIENCE;
        loop {
            let (said, _) = here.try_typing(&format!("{{ {}\n}}", free(line)))?;
            let missing = expected.lines().find(|line| !said.contains(&free(line)));
            // A server that starts says how it stands once it serves.
            let may_come = line.contains(" status") && Instant::now() < end;
            ensure!(missing.is_none() || may_come, "$ {line}\n{said}\n{missing:?} is not there");
            if missing.is_none() {
                break;
            }
        }
        commands += 1;
    }
    ensure!(commands > 30, "only {commands} commands");
    Ok(())
}
