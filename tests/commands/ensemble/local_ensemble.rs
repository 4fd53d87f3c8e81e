//! `rookeeper ensemble` stops on a failed start, restarts members, and leaves no server behind.

use std::fs;
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::{ChildProcess, Runner, ports, wait_until};
use procfs::process::Process;
use rustix::process::{Pid, Signal, kill_process};

/// Limit on waiting for servers to start and form a quorum.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Distances from a client port to the quorum and election ports.
const OFFSETS: [u16; 2] = [707, 1707];

fn start(port: u16, dir: &Path) -> Result<ChildProcess> {
    let mut command = Runner::rookeeper();
    command.args(["ensemble", "--servers", "2", "--port", &port.to_string(), "--dir"]);
    ChildProcess::start(command.arg(dir))
}

fn wait_for_pid(ensemble: &mut ChildProcess, id: u8) -> Result<Pid> {
    let line = ensemble.wait_for_line(&format!("server {id} is process "))?;
    line.rsplit(' ').next().and_then(|pid| Pid::from_raw(pid.parse().ok()?)).context(line)
}

/// A zombie has an empty command line.
fn is_running(pid: Pid) -> bool {
    let line = Process::new(pid.as_raw_nonzero().get()).and_then(|process| process.cmdline());
    line.is_ok_and(|line| !line.is_empty())
}

#[test]
fn a_taken_port_stops_it_before_anything_starts() -> Result<()> {
    let (folder, port) = (tempfile::tempdir()?, ports::free_with(2, &OFFSETS));
    for taken in [port + 1, port + OFFSETS[0], port + OFFSETS[1]] {
        let _listener = TcpListener::bind((Ipv4Addr::LOCALHOST, taken))?;
        let (status, output) = start(port, folder.path())?.finish()?;
        ensure!(status.code() == Some(1) && output.contains(&format!("port {taken}")), "{output}");
        ensure!(fs::read_dir(folder.path())?.next().is_none(), "files were written");
    }
    Ok(())
}

#[test]
fn a_member_that_fails_to_start_stops_the_others() -> Result<()> {
    let folder = tempfile::tempdir()?;
    fs::create_dir_all(folder.path().join("server-2/data"))?;
    fs::write(folder.path().join("server-2/data/version-2"), "not a directory")?;
    let (status, output) = start(ports::free_with(2, &OFFSETS), folder.path())?.finish()?;
    ensure!(status.code() == Some(1) && output.contains("server 2 failed to start"), "{output}");
    ensure!(output.contains("server 1 exited"), "{output}");
    Ok(())
}

#[test]
fn members_restart_on_request_and_do_not_outlive_it() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut ensemble = start(ports::free_with(2, &OFFSETS), folder.path())?;
    kill_process(wait_for_pid(&mut ensemble, 2)?, Signal::KILL)?;
    ensemble.wait_for_line("type: start 2")?;
    ensemble.send_line("start 2")?;
    let second = wait_for_pid(&mut ensemble, 2)?;
    ensemble.wait_for_line("is server 2 (members: 1, 2)")?;
    ensemble.request("start 3", "no server 3")?;

    fs::write(folder.path().join("control"), "restart 1\n")?;
    let first = wait_for_pid(&mut ensemble, 1)?;
    ensemble.wait_for_line("is server 1 (members: 1, 2)")?;

    ensemble.signal(Signal::KILL)?;
    wait_until("the servers exit", TIMEOUT, || Ok(!is_running(first) && !is_running(second)))
}
