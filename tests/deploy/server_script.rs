//! `zkServer.sh` and `doctor` report the true state, including failures.

use std::fs;

use anyhow::{Result, ensure};
use harness::{ChildProcess, Runner, ports};

use crate::deploy::archive::Installation;

impl Installation {
    /// Writes a configuration with the data directory `data` and a free client port.
    fn configure(&self, file: &str, lines: &str) -> Result<()> {
        let text = format!("dataDir=./data\nclientPort={}\n{lines}", ports::free(1));
        Ok(fs::write(self.path().join(file), text)?)
    }

    /// Configures server 1 of two.
    fn configure_member(&self, own_host: &str) -> Result<()> {
        let port = ports::free(4);
        let own = format!("server.1={own_host}:{port}:{}", port + 1);
        let other = format!("server.2=127.0.0.1:{}:{}", port + 2, port + 3);
        self.configure("conf/zoo.cfg", &format!("initLimit=5\nsyncLimit=2\n{own}\n{other}\n"))?;
        self.expect_output("mkdir data; echo 1 > data/myid", "")
    }

    fn expect_failure(&self, line: &str, expected: &[&str]) -> Result<()> {
        let (output, succeeds) = self.run(line)?;
        ensure!(!succeeds && expected.iter().all(|it| output.contains(it)), "{line}: {output}");
        Ok(())
    }
}

/// The member tries for two seconds to bind an address that is reserved for documentation.
#[test]
fn start_reports_a_late_failure() -> Result<()> {
    let installation = Installation::new()?;
    installation.configure_member("192.0.2.1")?;
    installation
        .expect_failure("bin/zkServer.sh start", &["FAILED TO START", "cannot listen on"])?;
    installation.expect_output("test ! -e data/zookeeper_server.pid", "")
}

#[test]
fn status_tells_a_missing_quorum_from_a_stopped_server() -> Result<()> {
    let installation = Installation::new()?;
    installation.configure_member("127.0.0.1")?;
    installation.expect_output("bin/zkServer.sh start", "STARTED")?;
    installation
        .expect_failure("bin/zkServer.sh status", &["It is probably not running.", "no quorum"])
}

#[test]
fn a_stale_pid_file_harms_no_other_program() -> Result<()> {
    let installation = Installation::new()?;
    installation.configure("conf/zoo.cfg", "")?;
    let mut bystander = ChildProcess::start(Runner::new("sh").args([
        "-c",
        "echo $$; cat; true",
        "rookeeper",
        "lock",
        "server",
    ]))?;
    let plant =
        format!("mkdir -p data; echo {} > data/zookeeper_server.pid", bystander.wait_for_line("")?);
    installation.expect_output(&plant, "")?;
    installation.expect_output("bin/zkServer.sh stop", "stale")?;
    bystander.request("alive", "alive")?;
    installation.expect_output(&plant, "")?;
    installation.expect_output("bin/zkServer.sh start", "STARTED")?;

    // The stale file of a second server names this one.
    installation.expect_output("sed 's/data$/other/' conf/zoo.cfg > conf/other.cfg", "")?;
    installation.expect_output("mkdir other; cp data/zookeeper_server.pid other", "")?;
    installation.expect_output("bin/zkServer.sh stop other.cfg", "stale")?;
    installation.expect_output("bin/zkServer.sh status", "Mode: standalone")
}

#[test]
fn on_macos_ps_identifies_the_server() -> Result<()> {
    let installation = Installation::new()?;
    installation.configure("conf/my 配置.cfg", "")?;
    let script = |command: &str| format!("OSTYPE=darwin bin/zkServer.sh {command} conf/my*.cfg");
    let mut bystander = ChildProcess::start(Runner::new("sh").args([
        "-c",
        "echo $$; cat; true",
        "rookeeper server zoo.cfg",
    ]))?;
    let pid = bystander.wait_for_line("")?;
    installation
        .expect_output(&format!("mkdir data; echo {pid} >data/zookeeper_server.pid"), "")?;
    installation.expect_output(&script("stop"), "stale")?;
    bystander.request("alive", "alive")?;
    installation.expect_output(&script("start"), "STARTED")?;
    installation.expect_failure(&script("start"), &["already running"])?;

    // The stale file of a second server names this one.
    installation.expect_output("echo dataDir=other > conf/other.cfg", "")?;
    installation.expect_output("mkdir other; cp data/zookeeper_server.pid other", "")?;
    installation.expect_output("OSTYPE=darwin bin/zkServer.sh stop other.cfg", "stale")?;

    installation.expect_output("mkdir broken; ln -s /bin/false broken/ps", "")?;
    let (output, succeeds) = installation.run(&format!("PATH=broken:$PATH {}", script("stop")))?;
    ensure!(!succeeds && output.contains("ps failed") && !output.contains("STOPPED"), "{output}");

    installation.expect_output(&script("status"), "Mode: standalone")?;
    installation.expect_output(&script("stop"), "STOPPED")?;
    installation.expect_failure(&script("status"), &["It is probably not running."])
}

#[test]
fn a_linux_installation_has_no_windows_scripts() -> Result<()> {
    Installation::new()?.expect_output("! ls bin/*.cmd", "")
}

#[test]
fn the_configuration_is_found_in_etc_zookeeper() -> Result<()> {
    let installation = Installation::new()?;
    installation.expect_output("mkdir -p etc/zookeeper", "")?;
    installation.configure("etc/zookeeper/zoo.cfg", "")?;
    installation.expect_output("bin/zkServer.sh print-cmd", "/etc/zookeeper/zoo.cfg")?;
    installation.configure("conf/zoo.cfg", "")?;
    installation.expect_output("bin/zkServer.sh print-cmd", "/conf/zoo.cfg")
}

#[test]
fn the_scripts_read_every_separator_and_line_ending() -> Result<()> {
    let installation = Installation::new()?;
    fs::write(installation.path().join("a.cfg"), "a: 1\r\nb 2\rc = 3\nab=4\nd=\\u0035\ne=\\u")?;
    let read = ". bin/zkEnv.sh; for key in a b c d; do setting $key a.cfg; done | xargs";
    installation.expect_output(read, "1 2 3 5\n")?;
    installation.expect_output(". bin/zkEnv.sh; setting d a.cfg --raw", "\\u0035\n")
}

#[test]
fn doctor_names_pitfalls() -> Result<()> {
    let installation = Installation::new()?;
    installation.configure("zoo.cfg", "dataLogDir=./log # fast disk\n")?;
    installation.expect_output(
        "bin/rookeeper doctor zoo.cfg",
        "line 3: dataLogDir=./log # fast disk: the comment",
    )
}

#[test]
fn scripts_around_the_server_find_what_they_look_for() -> Result<()> {
    let installation = Installation::new()?;
    installation.configure("conf/zoo.cfg", "rookeeper.logFormat=zookeeper\nmaxClientCnxns=1\n")?;
    installation.expect_output("bin/zkServer.sh version", "Apache ZooKeeper, version 3.9.")?;
    installation.expect_output("TZ=CST-8 bin/zkServer.sh start", "STARTED")?;
    installation.expect_output("cat /proc/$(cat data/*.pid)/cmdline", "QuorumPeerMain")?;
    installation.expect_output("! bin/rookeeper doctor conf/zoo.cfg | grep 'running Java'", "")?;
    let port = "/dev/tcp/127.0.0.1/$(sed -n s/clientPort=//p conf/zoo.cfg)";
    installation.expect_output(&format!("bash -c 'cat 3<{port} <{port}'"), "")?;
    installation.expect_output("bin/zkServer.sh stop && cmp logs/*.out logs/*.log", "STOPPED")?;
    installation
        .expect_output("cat logs/*.out", "Too many connections from /127.0.0.1 - max is 1")?;
    let layout = r"^[-0-9]{10} [:0-9]{8},[0-9]{3} \[myid:\] - [A-Z ]{5} \[.+:\w+@[0-9]+\] - ";
    installation.expect_output(&format!("! grep -vE '{layout}' logs/*.out"), "")?;
    let logged = r#"$(TZ=CST-8 date +%s -d "$(head -c 19 logs/*.out)")"#;
    installation.expect_output(&format!("test $((($(date +%s) - {logged}) / 3600)) = 0"), "")
}

#[test]
fn stop_does_not_wait_for_a_zombie() -> Result<()> {
    let installation = Installation::new()?;
    installation.configure("conf/zoo.cfg", "")?;

    // `cat` becomes the server's parent, and never waits for it.
    let line = "mkdir data; bin/zkServer.sh start-foreground > log 2>&1 &
        echo $! > data/zookeeper_server.pid; echo $!; exec cat";
    let mut parent =
        ChildProcess::start(Runner::new("sh").args(["-c", line]).current_dir(installation.path()))?;
    let pid = parent.wait_for_line("")?;
    installation.wait_for_output("bin/zkServer.sh status", "Mode: standalone")?;

    installation.expect_output("bin/zkServer.sh stop", "STOPPED")?;
    installation.expect_output(&format!("cat /proc/{pid}/status"), "zombie")?;
    installation.expect_output("bin/zkServer.sh start", "STARTED")
}

#[test]
fn environment_files_see_the_variables_of_apaches_scripts() -> Result<()> {
    let installation = Installation::new()?;
    let check = r#"[[ $ZOOKEEPER_PREFIX -ef . && $ZOOBIN -ef bin && $ZOOBINDIR -ef bin ]] &&
        echo "$confdir $ZOOCFGDIR $ZOOCFG""#;
    for file in ["conf/zookeeper-env.sh", "conf/java.env"] {
        fs::write(installation.path().join(file), check)?;
    }

    let expected = "conf conf \nconf conf conf/zoo.cfg\n";
    installation.expect_output("bin/zkServer.sh --config conf version", expected)
}

#[test]
fn scripts_use_their_own_directory_whatever_a_profile_exports() -> Result<()> {
    let installation = Installation::new()?;
    let environment = "echo \"in $(basename $ZOOBIN) and $(basename $ZOOBINDIR)\"";
    fs::write(installation.path().join("conf/java.env"), environment)?;

    let version = "mkdir -p old; ZOOBIN=$PWD/old ZOOBINDIR=$PWD/old bin/zkServer.sh version";
    installation.expect_output(version, "in bin and bin")
}

/// The server inherits a child through `exec`, which needs no namespace as process 1 would.
#[test]
fn the_server_reaps_children_that_it_did_not_start() -> Result<()> {
    let installation = Installation::new()?;
    let line = "sleep 60 & echo $!; exec bin/rookeeper server --temporary 2> log";
    let mut shell = Runner::new("sh");
    shell.args(["-c", line]).current_dir(installation.path()).env("TMPDIR", installation.path());
    let mut server = ChildProcess::start(&mut shell)?;
    let child = server.wait_for_line("")?;
    server.wait_for_line("127.0.0.1:")?;

    installation.expect_output(&format!("kill {child}"), "")?;
    installation.wait_for_output(&format!("test -e /proc/{child} || echo reaped"), "reaped")
}

#[test]
fn jps_and_ps_show_the_server_as_javas() -> Result<()> {
    let installation = Installation::new()?;
    installation.configure("conf/zoo.cfg", "")?;
    installation.expect_output("bin/zkServer.sh start", "STARTED")?;
    let pid = fs::read_to_string(installation.path().join("data/zookeeper_server.pid"))?;

    // Kafka's stop script uses this filter, and `pgrep` the name.
    installation.expect_output(&format!("ps ww {pid} | grep java | grep -i QuorumPeerMain"), "")?;
    installation.expect_output(&format!("cat /proc/{pid}/comm"), "rookeeper")?;
    installation.expect_output("jps", &format!("{pid} QuorumPeerMain\n"))?;
    installation.expect_failure(&format!("jstack {pid}"), &["does not support the attach"])?;

    installation.expect_output("bin/zkServer.sh stop", "STOPPED")?;
    installation.expect_output(&format!("! ls /tmp/hsperfdata_*/{pid}"), "")
}
