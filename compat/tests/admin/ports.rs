//! Which HTTP ports a server opens.

use std::net::TcpListener;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use compat::{ChildProcess, Kind, Server, ports, wait_until, workspace};

use crate::support::{DEADLINE, address, command, connect, prometheus_lines, send, settings};

/// C-107
#[test]
fn a_busy_port_gets_a_warning_and_is_opened_once_it_is_free() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let first = ports::free(2);
    let taken =
        [TcpListener::bind(("127.0.0.1", first))?, TcpListener::bind(("127.0.0.1", first + 1))?];
    let lines = format!("admin.serverPort={first} metricsProvider.httpPort={}", first + 1);
    let settings = settings(folder.path(), &format!("{} {lines}", prometheus_lines()));
    let mut server = Server::start(Kind::rookeeper(), &settings)?;
    server.wait_for_log("cannot open the port of the admin server")?;
    server.wait_for_log("cannot open the port of the Prometheus endpoint")?;
    drop(taken);
    let metrics = address(&server, "metricsProvider.httpPort")?;
    let are_open = || Ok(command(&server, "ruok").is_ok() && connect(metrics).is_ok());
    wait_until("both ports are open", DEADLINE, are_open)?;
    let _idle = connect(metrics)?;
    ensure!(server.terminate()?.code() == Some(143));
    Ok(())
}

/// Waits for the next admin address in the output, and then until that server is ready.
fn wait_until_ready(process: &mut ChildProcess) -> Result<()> {
    let line = process.wait_for_line("admin server is at http://127.0.0.1:")?;
    let address = line.split('/').find_map(|part| part.parse().ok()).context(line)?;
    let is_ready = || Ok(send(connect(address)?, "GET /health/ready", "", b"")?.status == 200);
    wait_until("the server is ready", DEADLINE, is_ready)
}

/// C-104
#[test]
fn a_server_without_a_file_and_a_local_ensemble_print_their_addresses() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut server = Command::new(workspace::binary());
    server.args(["server", "0"]).arg(folder.path().join("data"));
    wait_until_ready(&mut ChildProcess::start(&mut server)?)?;

    let port = ports::free_with(2, &[707, 1707]).to_string();
    let mut ensemble = Command::new(workspace::binary());
    ensemble.args(["ensemble", "--servers", "2", "--port", &port, "--dir"]).arg(folder.path());
    let mut ensemble = ChildProcess::start(&mut ensemble)?;
    (0..2).try_for_each(|_| wait_until_ready(&mut ensemble))
}
