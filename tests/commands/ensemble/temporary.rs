//! `rookeeper ensemble --temporary`, driven as the fixture of an application's tests does.

use std::fs;
use std::io::Read;
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::client::Session;
use harness::{ChildProcess, Status, Workspace, wait_until};
use rustix::process::Signal;

/// Limit on waiting for the end of processes.
const TIMEOUT: Duration = Duration::from_secs(30);

struct Fixture {
    here: Workspace,
    /// Its lines are those of stdout only.
    process: ChildProcess,
    servers: Vec<SocketAddr>,
}

impl Fixture {
    fn start(arguments: &str) -> Result<Fixture> {
        let mut here = Workspace::without_server();
        let script = format!(
            "mkdir tmp; TMPDIR=$PWD/tmp exec rookeeper ensemble --temporary {arguments} 2> log"
        );
        let mut process = here.command(&script).start()?;

        here.address = process.wait_for_line("").with_context(|| here.stdout("cat log"))?;
        let servers = here.address.split(',').map(str::parse).collect::<Result<_, _>>()?;
        Ok(Fixture { here, process, servers })
    }

    /// Sends a command that must succeed, and returns the id in its reply.
    fn request(&mut self, command: &str) -> Result<usize> {
        let reply = self.process.request(command, "")?;
        let words = Vec::from_iter(reply.split(' '));
        ensure!(words[0] == "ok" && command.starts_with(words[1]), "{command}: {reply}");
        Ok(words[2].parse()?)
    }

    fn expect_error(&mut self, command: &str, reason: &str) -> Result<()> {
        let reply = self.process.request(command, "")?;
        ensure!(reply.starts_with("error: ") && reply.contains(reason), "{command}: {reply}");
        Ok(())
    }

    fn mode(&self, id: usize) -> Result<String> {
        Status::srvr(self.servers[id - 1])?.mode().context("it does not serve")
    }
}

/// A paused server would still accept connections.
fn has_left_nothing(here: &Workspace, servers: &[SocketAddr]) -> bool {
    here.stdout("ls tmp").is_empty() && servers.iter().all(|it| TcpStream::connect(it).is_err())
}

#[test]
fn each_reply_comes_when_the_command_has_taken_effect() -> Result<()> {
    let mut ensemble = Fixture::start("--port 0")?;
    let hung = ensemble.request("pause leader")?;

    let mut connection = TcpStream::connect(ensemble.servers[hung - 1])?;
    std::io::Write::write_all(&mut connection, b"ruok")?;
    let next = ensemble.request("leader")?;
    ensure!(next != hung && ensemble.mode(next)? == "leader");
    connection.set_nonblocking(true)?;
    ensure!(connection.read(&mut [0]).is_err(), "the paused server has answered");

    ensure!(ensemble.request("resume leader")? == hung);
    ensure!(ensemble.mode(hung)? == "follower");

    let killed = ensemble.request("kill leader")?;
    ensure!(TcpStream::connect(ensemble.servers[killed - 1]).is_err());
    ensure!(ensemble.request("start leader")? == killed);
    ensemble.mode(killed)?;

    let restarted = ensemble.request("restart leader")?;
    ensemble.mode(restarted)?;

    let Fixture { here, process, servers } = ensemble;
    ensure!(process.finish()?.0.success() && has_left_nothing(&here, &servers));
    Ok(())
}

#[test]
fn a_command_that_cannot_work_gets_an_error_in_its_turn() -> Result<()> {
    let mut ensemble = Fixture::start("")?;
    ensemble.expect_error("freeze 1", "unknown command")?;
    ensemble.expect_error("pause 4", "no server 4")?;
    ensemble.expect_error("resume 1", "is not paused")?;
    ensemble.expect_error("resume leader", "name an id")?;
    ensemble.expect_error("start 1", "already running")?;

    ensemble.request("pause 1")?;
    ensemble.expect_error("pause 1", "is paused")?;
    ensemble.request("stop 1")?;
    ensemble.expect_error("pause 1", "is not running")?;

    // Without a quorum, no command waits for one.
    ensemble.request("kill 2")?;
    ensemble.request("kill 3")?;
    ensemble.request("start 1")?;
    ensemble.expect_error("pause leader", "too many voters are down")?;
    ensemble.request("start 2")?;
    ensemble.mode(2)?;

    ensure!(ensemble.process.finish()?.0.code() == Some(1));
    Ok(())
}

#[test]
fn no_end_leaves_a_paused_server_or_the_folder() -> Result<()> {
    for signal in [None, Some(Signal::TERM), Some(Signal::KILL)] {
        let mut ensemble = Fixture::start("--servers 2")?;
        ensemble.request("pause 1")?;
        let Fixture { here, process, servers } = ensemble;
        ensure!(!here.stdout("ls tmp").is_empty());

        match signal {
            Some(signal) => process.signal(signal)?,
            None => drop(process.finish()?),
        }
        wait_until("the servers and the folder are gone", TIMEOUT, || {
            Ok(has_left_nothing(&here, &servers))
        })?;
    }
    Ok(())
}

#[test]
fn settings_reach_all_servers_and_the_ready_file_names_them() -> Result<()> {
    let mut ensemble = Fixture::start("--servers 1 --observers 1 tickTime=150 --ready-file ready")?;
    for server in &ensemble.servers {
        let conf = ensemble.here.stdout(&format!("rookeeper 4lw conf --server {server}"));
        ensure!(conf.contains("tickTime=150\n") && conf.contains("maxClientCnxns=0\n"), "{conf}");
    }
    ensemble.here.stdout("rookeeper create --ttl 1h /a");

    let ready = ensemble.here.stdout("cat ready");
    let (client, control) = ready.trim().split_once("\ncontrol=").context(ready.clone())?;
    ensure!(client == format!("client={}", ensemble.here.address), "{ready}");
    fs::write(control, "stop 2\n")?;
    ensemble.process.wait_for_line("ok stop 2 ").map(drop)
}

#[test]
fn a_lasting_ensemble_takes_free_ports_and_a_ready_file() -> Result<()> {
    let here = Workspace::without_server();
    let script = "ROOKEEPER_READY_FILE=ready exec rookeeper ensemble --servers 2 --port 0";
    let mut ensemble = here.command(script).start()?;
    ensemble.wait_for_line("ready; clients connect to")?;

    here.stdout(". ./ready; test -p $control -a -n $console; rookeeper create /a --server $client");
    ensemble.request("pause leader", "ok pause ")?;
    ensemble.signal(Signal::TERM)?;
    let (status, output) = ensemble.finish()?;
    ensure!(status.success() && output.matches("exited: exit status").count() == 2, "{output}");
    here.stdout("test ! -e ready");
    Ok(())
}

#[test]
fn a_temporary_server_takes_settings() -> Result<()> {
    let here = Workspace::without_server();
    let script =
        "exec rookeeper server --temporary --port 0 tickTime=150 --ready-file ready 2> log";
    let mut server = here.command(script).start()?;
    let address = server.wait_for_line("")?;

    ensure!(here.stdout("cat ready") == format!("client={address}\n"));
    let session = Session::open(address.parse()?, 60_000)?;
    ensure!(session.timeout_ms == 20 * 150);
    Ok(())
}

#[test]
fn a_mistake_in_the_arguments_starts_nothing() {
    let here = Workspace::without_server();
    for (arguments, problem) in [
        ("ticktime=100", "did you mean tickTime?"),
        ("tickTime=fast", "write a whole number"),
        ("tickTime=100 minSessionTimeout=5000", "must not be above"),
        ("cnxTimeout=soon", "write a number"),
        ("initLimit=0", "above 0"),
        ("clientPort=2181", "chooses the port"),
        ("admin.serverPort=1", "chooses the ports"),
        ("jute.maxbuffer=5", "SERVER_JVMFLAGS"),
        ("--port 2181", "takes no --port"),
        ("--dir here", "cannot be used with"),
        ("--listen 0.0.0.0", "cannot be used with"),
    ] {
        here.expect(&format!("rookeeper ensemble --temporary {arguments}"), 2, problem);
    }
}

#[test]
fn the_readme_tries_a_hung_leader_in_one_line() {
    let find =
        |page: &'static str| page.lines().find(|line| line.contains("pause leader")).unwrap();
    let line = find(include_str!("../../../README.md"));
    assert_eq!(line, find(include_str!("../../../README.zh-CN.md")));

    let output = Workspace::without_server().stdout(&line.replace("target/debug/", ""));
    let replies = Vec::from_iter(output.lines().skip(1).map(|it| Vec::from_iter(it.split(' '))));
    assert_eq!([&replies[0][..2], &replies[1][..2]], [["ok", "pause"], ["ok", "leader"]]);
    assert_ne!(replies[0][2], replies[1][2]);
}
