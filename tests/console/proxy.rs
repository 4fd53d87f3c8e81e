//! Consoles behind nginx, and which visitors get the rights of `ip:127.0.0.1` (C-181).

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use harness::admin::{DEADLINE, connect, set_acl, start};
use harness::client::Session;
use harness::{ChildProcess, Kind, Server, ports, wait_until, workspace};
use serde_json::json;
use wire::{Acl, CreateMode, Id, Perms};

use crate::console::api::{Tab, start_embedded, start_separate};

const TOKEN: &str = "0123456789abcdef";

/// The usual settings of a proxy. The last one leaves no trace in a request.
const PROXIES: [&str; 4] = [
    "proxy_http_version 1.0;",
    "proxy_http_version 1.0; proxy_set_header Host $host;",
    "proxy_http_version 1.1; proxy_set_header Host $host; proxy_set_header X-Real-IP $remote_addr;",
    "proxy_http_version 1.1; proxy_set_header Host $http_host; proxy_set_header Connection '';",
];

/// A port of nginx, and the origin that a visitor must claim there.
type Site = (SocketAddr, String);

/// Starts nginx with a port for each of `PROXIES`.
fn start_nginx(folder: &Path, console: SocketAddr) -> Result<(ChildProcess, [Site; 4])> {
    let kinds = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
    let mut http = kinds.map(|kind| format!("{kind}_temp_path {kind};\n")).concat();
    let sites = PROXIES.map(|lines| {
        let address = SocketAddr::from(([127, 0, 0, 1], ports::free(1)));
        let location = format!("location / {{ proxy_pass http://{console}; {lines} }}");
        http += &format!("server {{ listen {address}; {location} }}\n");
        (address, if lines.contains("Host") { "localhost".into() } else { console.to_string() })
    });
    let main = "daemon off; master_process off; pid nginx.pid; events {}";
    std::fs::write(folder.join("nginx.conf"), format!("{main} http {{ access_log off; {http} }}"))?;
    let mut nginx = Command::new(workspace::cache().join("nginx/usr/sbin/nginx"));
    let nginx =
        ChildProcess::start(nginx.args(["-e", "stderr", "-c", "nginx.conf", "-p"]).arg(folder))?;
    wait_until("nginx listens", DEADLINE, || Ok(sites.iter().all(|it| connect(it.0).is_ok())))?;
    Ok((nginx, sites))
}

fn create_local_znode(server: &Server) -> Result<()> {
    let mut session = Session::open(server.addr(), 30_000)?;
    session.create("/local", b"secret", CreateMode::Persistent)?;
    let ranges = ["127.0.0.1", "127.0.0.0/8", "0.0.0.0/0"];
    let acl = ranges.map(|range| Acl { perms: Perms::ALL, id: Id::new("ip", range) });
    set_acl(&mut session, "/local", acl.into())
}

/// Checks the outcome of a read and of a write that only an `ip` ACL allows.
fn check_local_access(tab: &Tab, expected: &str) -> Result<()> {
    let create = json!({"path": "/local/a", "data": "", "acl": ["world:anyone:r"], "mode": "persistent", "isSequential": true});
    let outcomes =
        [tab.outcome("get", &json!({"path": "/local"}))?, tab.outcome("create", &create)?];
    ensure!(outcomes == [expected; 2], "{outcomes:?}");
    Ok(())
}

#[test]
fn an_embedded_console_lends_no_address() -> Result<()> {
    let (server, console) = start_embedded("audit.enable=true", None)?;
    create_local_znode(&server)?;
    let (_nginx, sites) = start_nginx(server.folder(), console)?;
    for (address, origin) in sites {
        let tab = Tab::new(address, &origin, "").open()?;
        ensure!(tab.outcome("get", &json!({"path": "/"}))? == "ok");
        check_local_access(&tab, "NoAuth")?;
    }
    server.wait_for_log("ip=via-127.0.0.1")
}

#[test]
fn an_embedded_console_with_a_token_serves_only_its_holders() -> Result<()> {
    let (server, console) = start_embedded("", Some(TOKEN))?;
    create_local_znode(&server)?;
    let (_nginx, sites) = start_nginx(server.folder(), console)?;
    for (address, origin) in &sites {
        ensure!(Tab::new(*address, origin, "").outcome("open", &json!({}))? == "Token");
        check_local_access(&Tab::new(*address, origin, TOKEN).open()?, "ok")?;
    }
    // A browser's origin has the proxy's port, which `$host` drops.
    Tab::new(sites[1].0, &sites[1].0.to_string(), TOKEN).open()?;
    ensure!(!server.log().contains(TOKEN));
    Ok(())
}

#[test]
fn a_separate_console_without_a_token_serves_and_warns_of_a_proxy() -> Result<()> {
    let (server, _) = start_embedded("", None)?;
    create_local_znode(&server)?;
    let (mut process, console) = start_separate(&server.addr().to_string())?;
    check_local_access(&Tab::new(console, "localhost", "").open()?, "ok")?;
    let (_nginx, sites) = start_nginx(server.folder(), console)?;
    for (address, origin) in &sites[..3] {
        check_local_access(&Tab::new(*address, origin, "").open()?, "ok")?;
    }
    process.wait_for_line("behind a proxy").map(drop)
}

#[test]
fn an_embedded_console_takes_an_empty_token_for_none() -> Result<()> {
    let (server, console) = start_embedded("", Some(""))?;
    create_local_znode(&server)?;
    check_local_access(&Tab::new(console, "localhost", "").open()?, "NoAuth")
}

#[test]
fn an_embedded_console_allows_host_names_only_with_a_token() -> Result<()> {
    let hosts = "rookeeper.consoleAllowHosts=a.example,b.example";
    let (server, console) = start_embedded(hosts, Some(TOKEN))?;
    let (_nginx, [_, (proxy, _), ..]) = start_nginx(server.folder(), console)?;
    Tab::new(proxy, "b.example", TOKEN).open()?;
    ensure!(Tab::new(proxy, "b.example", "").outcome("open", &json!({}))? == "Token");
    ensure!(Tab::new(proxy, "c.example", TOKEN).send("open", 2, "{}")?.status == 403);

    let server = start(Kind::rookeeper(), &format!("{hosts} rookeeper.consolePort=0"))?;
    server.wait_for_log("consoleAllowHosts needs an access token")
}
