//! Which HTTP ports a server opens.

use std::net::TcpListener;

use anyhow::{Context, Result, ensure};
use harness::admin::{DEADLINE, address, command, connect, get, prometheus_lines, settings};
use harness::{ChildProcess, Kind, Runner, Server, ports, wait_until};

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
/// Returns the status of a request for a snapshot under a foreign host name.
fn status_under_other_name(process: &mut ChildProcess) -> Result<u16> {
    let line = process.wait_for_line("admin server is at http://127.0.0.1:")?;
    let address = line.split('/').find_map(|part| part.parse().ok()).context(line)?;
    let is_ready = || Ok(get(address, "/health/ready", "")?.status == 200);
    wait_until("the server is ready", DEADLINE, is_ready)?;
    for host in ["localhost:1", "127.0.0.1", "[::1]:8080"] {
        let reply = get(address, "/commands/ruok", &format!("Host: {host}\r\n"))?;
        ensure!(reply.status == 200, "{host}");
    }
    let headers = "Host: other.test\r\nAuthorization: ip\r\n";
    Ok(get(address, "/commands/snapshot", headers)?.status)
}

/// C-104
#[test]
fn a_server_without_a_file_and_a_local_ensemble_open_guarded_ports() -> Result<()> {
    let folder = tempfile::tempdir()?;
    for (property, status) in [
        ("admin.restore.enabled=false", 403),
        ("admin.serverPort=0", 200),
        ("rookeeper.adminCheckHost=false", 200),
    ] {
        let mut server = Runner::rookeeper();
        server.args(["server", &format!("-Dzookeeper.{property}"), "0"]);
        let mut server = ChildProcess::start(server.arg(folder.path().join("data")))?;
        ensure!(status_under_other_name(&mut server)? == status, "{property}");
    }

    let port = ports::free_with(2, &[707, 1707]).to_string();
    let mut ensemble = Runner::rookeeper();
    ensemble.args(["ensemble", "--servers", "2", "--port", &port, "--dir"]).arg(folder.path());
    let mut ensemble = ChildProcess::start(&mut ensemble)?;
    for _ in 0..2 {
        ensure!(status_under_other_name(&mut ensemble)? == 403);
    }
    Ok(())
}
