//! Runs the first steps of a typical ZooKeeper guide, unchanged, on an unpacked release archive.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use devtools::installation::lay_out;
use harness::{Runner, ports, retry, workspace};

/// Limit on waiting for servers to start and form a quorum.
pub const TIMEOUT: Duration = Duration::from_secs(30);

/// An unpacked archive in which tests run shell commands.
pub struct Installation {
    pub folder: tempfile::TempDir,
}

impl Installation {
    pub fn new() -> Result<Installation> {
        let folder = tempfile::tempdir()?;
        lay_out(folder.path(), &workspace::binary())?;
        Ok(Installation { folder })
    }

    pub fn path(&self) -> &Path {
        self.folder.path()
    }

    /// Runs a shell line. Returns its combined stdout and stderr, and whether it succeeded.
    pub fn run(&self, line: &str) -> Result<(String, bool)> {
        let mut shell = Runner::new("bash");
        let output =
            shell.args(["-c", &format!("{line} 2>&1")]).current_dir(self.path()).output()?;
        Ok((String::from_utf8_lossy(&output.stdout).into_owned(), output.status.success()))
    }

    pub fn expect_output(&self, line: &str, expected: &str) -> Result<()> {
        let (printed, succeeds) = self.run(line)?;
        ensure!(succeeds && printed.contains(expected), "{line}: {printed}");
        Ok(())
    }

    pub fn wait_for_output(&self, line: &str, expected: &str) -> Result<()> {
        retry(&format!("{line} prints {expected}"), TIMEOUT, || {
            let (printed, _) = self.run(line)?;
            ensure!(printed.contains(expected), "{printed}");
            Ok(())
        })
    }
}

impl Drop for Installation {
    fn drop(&mut self) {
        // Kill the servers that the test left running.
        let pids = "for pid in $(find . -name zookeeper_server.pid); do kill -9 $(cat $pid); done";
        let _ = self.run(pids);
    }
}

#[test]
fn standalone_server() -> Result<()> {
    let installation = Installation::new()?;
    let port = ports::free(1);
    let set = |key: &str, value: &str| format!("sed -i 's|^{key}=.*|{key}={value}|' conf/zoo.cfg");
    installation.expect_output("cp conf/zoo_sample.cfg conf/zoo.cfg", "")?;
    installation.expect_output(&set("dataDir", "data"), "")?;
    installation.expect_output(&set("clientPort", &port.to_string()), "")?;
    installation.expect_output("bin/zkServer.sh version", "3.9")?;
    let (printed, succeeds) = installation.run("bin/zkServer.sh status")?;
    ensure!(!succeeds && printed.contains("Error contacting service."), "{printed}");
    installation.expect_output("bin/zkServer.sh start", "Starting zookeeper ... STARTED")?;
    let (printed, succeeds) = installation.run("bin/zkServer.sh start")?;
    ensure!(!succeeds && printed.contains("already running as process"), "{printed}");
    installation.wait_for_output("bin/zkServer.sh status", "Mode: standalone")?;
    let shell = format!("bin/zkCli.sh -server 127.0.0.1:{port}");
    installation.expect_output(&format!("{shell} create /first hello"), "Created /first")?;
    installation.expect_output(
        &format!("printf 'ls /\\nget /first\\nquit\\n' | {shell}"),
        "[first, zookeeper]\nhello",
    )?;
    installation.expect_output("ls logs", ".log\n")?;
    installation.expect_output("bin/zkServer.sh stop", "Stopping zookeeper ... STOPPED")?;
    installation.expect_output("bin/zkServer.sh stop", "no zookeeper to stop")?;
    let newest = "data/version-2/$(ls -t data/version-2 | grep log | head -n 1)";
    installation
        .expect_output(&format!("bin/zkTxnLogToolkit.sh {newest}"), "create /first,hello,")?;
    let snapshot = "data/version-2/$(ls -t data/version-2 | grep snapshot | head -n 1)";
    installation.expect_output(&format!("bin/zkSnapShotToolkit.sh {snapshot}"), "ZNode Details")?;
    installation.expect_output(
        &format!("bin/zkSnapshotRecursiveSummaryToolkit.sh {snapshot} / 1"),
        "children: ",
    )?;
    installation.expect_output("bin/zkCleanup.sh -n 3", "")
}

#[test]
fn three_servers() -> Result<()> {
    let installation = Installation::new()?;
    let first = ports::free(9);
    for number in 1..=3_u16 {
        let lines = [
            "tickTime=2000".to_owned(),
            format!("dataDir={}/zk{number}", installation.path().display()),
            format!("clientPort={}", first + number - 1),
            "initLimit=5".to_owned(),
            "syncLimit=2".to_owned(),
        ];
        let server = |n: u16| format!("server.{n}=localhost:{}:{}", first + 2 + n, first + 5 + n);
        let lines = lines.into_iter().chain((1..=3).map(server)).collect::<Vec<_>>().join("\\n");
        installation.expect_output(&format!("printf '{lines}\\n' > conf/zoo{number}.cfg"), "")?;
        // Guides use both ways to write `myid`.
        match number {
            1 => installation.expect_output(
                &format!("ZOOCFG=zoo1.cfg bin/zkServer-initialize.sh --myid={number}"),
                "Using myid of 1",
            )?,
            _ => installation
                .expect_output(&format!("mkdir zk{number}; echo {number} > zk{number}/myid"), "")?,
        }
    }
    for number in 1..=3 {
        installation.expect_output(&format!("bin/zkServer.sh start zoo{number}.cfg"), "STARTED")?;
    }
    let mode =
        "for n in 1 2 3; do bin/zkServer.sh status zoo$n.cfg; done | grep Mode | sort | xargs";
    installation.wait_for_output(mode, "Mode: follower Mode: follower Mode: leader")?;
    let shell = |n: u16| format!("bin/zkCli.sh -server localhost:{}", first + n - 1);
    installation.expect_output(&format!("{} create /shared 1", shell(1)), "Created /shared")?;
    installation.expect_output(
        &format!("printf 'sync /\\nget /shared\\n' | {}", shell(3)),
        "Sync is OK\n1",
    )?;
    for number in 1..=3 {
        installation.expect_output(&format!("bin/zkServer.sh stop zoo{number}.cfg"), "STOPPED")?;
    }
    Ok(())
}

/// Installers edit Apache's sample by line number, and search it for a key before they add one.
#[test]
fn the_sample_has_each_key_once_and_on_apaches_line() -> Result<()> {
    let sample = fs::read_to_string(Installation::new()?.path().join("conf/zoo_sample.cfg"))?;
    let lines_with = |word: &str| -> Vec<usize> {
        let lines = (1..).zip(sample.lines());
        lines.filter(|(_, line)| line.contains(word)).map(|(number, _)| number).collect()
    };

    for (word, line) in [
        ("tickTime", 2),
        ("initLimit", 5),
        ("syncLimit", 8),
        ("dataDir", 12),
        ("clientPort", 14),
        ("#maxClientCnxns", 17),
        ("#autopurge.snapRetainCount", 25),
        ("#autopurge.purgeInterval", 28),
        ("#metricsProvider.className", 33),
        ("#metricsProvider.httpHost", 34),
        ("#metricsProvider.httpPort", 35),
        ("#metricsProvider.exportJvmInfo", 36),
    ] {
        assert_eq!(lines_with(word), [line], "{word}");
    }
    assert!(lines_with("server").is_empty());
    Ok(())
}
