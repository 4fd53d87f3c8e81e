//! A server without operands, and `rookeeper ensemble`, serve only their machine (C-249).
//!
//! Each test has a network of its own, in which all listening sockets are those of its servers.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use anyhow::{Result, ensure};
use harness::network::Network;
use harness::{ChildProcess, Release, Workspace, ports, workspace};
use procfs::net::TcpState;

/// The address of the servers' machine, as host 0 reaches it.
const OUTSIDE: &str = "10.0.0.1";

fn isolated(test: impl FnOnce(&Network) -> Result<()>) -> Result<()> {
    Network::run_isolated(1, |network| {
        Workspace::without_server().stdout("ip link set lo up");
        test(network)
    })
}

fn listeners() -> Result<BTreeSet<SocketAddr>> {
    let sockets = procfs::net::tcp()?.into_iter().chain(procfs::net::tcp6()?);
    let listening = sockets.filter(|it| it.state == TcpState::Listen).map(|it| it.local_address);
    Ok(listening.map(|it| SocketAddr::new(it.ip().to_canonical(), it.port())).collect())
}

/// Checks that no socket reaches beyond loopback, and that both loopback addresses serve `ports`.
fn check_confined(here: &Workspace, ports: &[u16]) -> Result<()> {
    let open = listeners()?;
    ensure!(open.iter().all(|it| it.ip().is_loopback()), "{open:?}");

    for ip in [IpAddr::from(Ipv4Addr::LOCALHOST), Ipv6Addr::LOCALHOST.into()] {
        for port in ports {
            here.stdout(&format!("rookeeper ls / --server '{}'", SocketAddr::new(ip, *port)));
        }
    }
    Ok(())
}

fn list_from_outside(network: &Network, here: &Workspace, port: u16) {
    let host = network.wrapper(0).join(" ");
    here.stdout(&format!("{host} rookeeper ls / --server {OUTSIDE}:{port}"));
}

fn start_server(here: &Workspace, arguments: &str) -> Result<ChildProcess> {
    let mut server = here.command(&format!("exec rookeeper server {arguments} 2>&1")).start()?;
    server.wait_for_line("binding to port")?;
    Ok(server)
}

fn start_ensemble(here: &Workspace, arguments: &str) -> Result<ChildProcess> {
    let mut ensemble = here.command(&format!("exec rookeeper ensemble {arguments}")).start()?;
    ensemble.wait_for_line("ready; clients connect to")?;
    Ok(ensemble)
}

#[test]
fn a_server_without_operands_listens_on_loopback() -> Result<()> {
    isolated(|_| {
        let here = Workspace::without_server();
        let (port, exporter) = (ports::free(1), ports::free(1));
        here.write("rules.yml", "");
        let agent = format!("-javaagent:jmx_prometheus_javaagent.jar={exporter}:rules.yml");

        let _server = start_server(&here, &format!("--port {port} {agent}"))?;
        ensure!(listeners()?.iter().any(|it| it.port() == exporter), "no exporter");
        check_confined(&here, &[port])
    })
}

#[test]
fn a_machine_without_ipv6_has_one_loopback_address() -> Result<()> {
    isolated(|_| {
        let (here, port) = (Workspace::without_server(), ports::free(1));
        here.stdout("ip address delete ::1/128 dev lo");

        let _server = start_server(&here, &format!("--port {port}"))?;
        here.stdout(&format!("rookeeper ls / --server 127.0.0.1:{port}"));
        check_confined(&here, &[])
    })
}

#[test]
fn listen_or_operands_admit_other_machines() -> Result<()> {
    isolated(|network| {
        for form in ["--listen 0.0.0.0 --port PORT", "--port PORT --listen OUTSIDE", "PORT data"] {
            let (here, port) = (Workspace::without_server(), ports::free(1));
            let arguments = form.replace("PORT", &port.to_string()).replace("OUTSIDE", OUTSIDE);
            let _server = start_server(&here, &arguments)?;
            list_from_outside(network, &here, port);
            here.stdout(&format!("rookeeper ls / --server localhost:{port}"));
        }
        Ok(())
    })
}

#[test]
fn listen_is_refused_where_it_cannot_hold() -> Result<()> {
    isolated(|_| {
        let here = Workspace::without_server();
        for (arguments, message) in [
            ("server --listen 127.0.0.1 0 data", "is for a server without operands"),
            ("server --listen 0.0.0.0 --temporary", "takes no --listen"),
            ("server --listen 0.0.0.0:2181", "without a port"),
            ("server --listen 10.9.9.9", "no network interface has that address"),
            ("ensemble --listen 10.9.9.9", "no network interface has that address"),
            ("ensemble --listen 10.0.0.1 --java apache", "write --listen 0.0.0.0"),
        ] {
            here.expect(&format!("rookeeper {arguments} >&2"), 2, message);
        }
        Ok(())
    })
}

#[test]
fn an_ensemble_listens_on_loopback_also_after_a_reconfig() -> Result<()> {
    isolated(|_| {
        let mut here = Workspace::without_server();
        let port = ports::free_with(4, &[707, 1707]);
        here.address = format!("127.0.0.1:{port}");
        let mut ensemble = start_ensemble(&here, &format!("--port {port}"))?;
        check_confined(&here, &[port, port + 1, port + 2])?;

        // The line names no address for its new client port.
        let line = format!("server.2=127.0.0.1:{}:{};{}", port + 708, port + 1708, port + 3);
        here.stdout(&format!("rookeeper shell reconfig -add '{line}'"));
        ensemble.wait_for_line("closed a former address")?;
        check_confined(&here, &[port + 3])
    })
}

#[test]
fn the_java_member_of_an_ensemble_listens_on_loopback() -> Result<()> {
    isolated(|_| {
        let (here, port) = (Workspace::without_server(), ports::free_with(2, &[707, 1707]));
        let java = workspace::cache().join("java").join(Release::V3_9.line());
        let arguments = format!("--servers 2 --port {port} --java '{}'", java.display());

        let _ensemble = start_ensemble(&here, &arguments)?;
        here.stdout(&format!("rookeeper ls / --server 127.0.0.1:{}", port + 1));
        check_confined(&here, &[port])
    })
}

#[test]
fn listen_opens_only_the_client_ports_of_an_ensemble() -> Result<()> {
    isolated(|network| {
        let (here, port) = (Workspace::without_server(), ports::free_with(2, &[707, 1707]));
        let arguments = format!("--servers 2 --port {port} --listen {OUTSIDE}");
        let _ensemble = start_ensemble(&here, &arguments)?;
        list_from_outside(network, &here, port + 1);

        let exposed = listeners()?.into_iter().filter(|it| !it.ip().is_loopback());
        assert_eq!(Vec::from_iter(exposed.map(|it| it.port())), [port, port + 1]);
        Ok(())
    })
}
