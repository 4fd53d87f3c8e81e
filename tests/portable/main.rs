//! A developer's use of the binary. Unlike the other suites, this one runs on every system.

mod sandbox;

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use self::sandbox::{Sandbox, wait};

fn http_get(address: &str, path: &str) -> Result<String> {
    let (mut socket, mut response) = (TcpStream::connect(address)?, String::new());
    socket.set_read_timeout(Some(Duration::from_secs(60)))?;
    write!(socket, "GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n")?;
    socket.read_to_string(&mut response)?;
    ensure!(response.starts_with("HTTP/1.1 200"), "{response}");
    Ok(response)
}

fn wait_until_closed(address: &str) -> Result<()> {
    wait(|| TcpStream::connect(address).err().map(drop).context("the server still runs"))
}

#[test]
fn the_ready_file_names_the_ports_that_the_system_chose() -> Result<()> {
    let mut sandbox = Sandbox::new()?;
    let _server = sandbox.serve("0 data")?;
    sandbox.expect("status", "standalone")?;
    assert!(http_get(&sandbox.address("admin")?, "/commands/mntr")?.contains("znode_count"));
    assert!(http_get(&sandbox.address("console")?, "/")?.contains("<html"));
    Ok(())
}

#[test]
fn writes_survive_kills_and_purges() -> Result<()> {
    let mut sandbox = Sandbox::new()?;
    for round in 0..3 {
        let _server = sandbox.serve("-Dzookeeper.snapCount=10 0 data")?;
        let mut shell = sandbox.start("shell")?;
        (0..40)
            .try_for_each(|index| shell.type_line(&format!("create /名{round}-{index} 你好")))?;
        shell.finish(0, "-39")?;
        sandbox.expect(&format!("history /名{round}-39"), "127.0.0.1:")?;
        sandbox.expect("purge data -n 3", "")?;
        (0..=round).try_for_each(|it| sandbox.expect(&format!("get /名{it}-39"), "你好"))?;
    }
    Ok(())
}

#[test]
fn a_second_server_gets_neither_the_directory_nor_the_port() -> Result<()> {
    let mut sandbox = Sandbox::new()?;
    let _server = sandbox.serve("0 data")?;
    let (_, port) = sandbox.server.split_once(':').context("no port")?;
    let start = |operands: &str| {
        sandbox.start(&format!("server -Dzookeeper.admin.enableServer=false {operands}"))
    };
    start("0 data")?.finish(1, "is in use by")?;
    start(&format!("{port} other"))?.finish(1, "another process listens there")
}

#[test]
fn a_running_server_has_history_backups_and_exports() -> Result<()> {
    let mut sandbox = Sandbox::new()?;
    let server = sandbox.serve("0 data")?;
    sandbox.expect("create /app first", "/app")?;
    sandbox.expect("export /app app.json", "")?;
    sandbox.expect("set /app second", "")?;
    sandbox.expect("export /app app.json", "")?;
    assert!(fs::read_to_string(sandbox.path("app.json"))?.contains("second"));
    sandbox.expect("history /app", "rookeeper undo /app --before")?;
    sandbox.expect("undo /app --to now --yes", "Nothing to write")?;
    sandbox.expect("backup --data-dir data 备份.tar", "")?;
    drop(server);
    sandbox.expect("restore 备份.tar --data-dir restored", "")?;
    let _server = sandbox.serve("0 restored")?;
    sandbox.expect("get /app", "second")
}

#[test]
fn a_lock_passes_on_the_exit_code_and_its_command_dies_with_it() -> Result<()> {
    let mut sandbox = Sandbox::new()?;
    let _server = sandbox.serve("0 data")?;
    sandbox.start("lock /lock -- BINARY --no-such-option")?.finish(2, "--no-such-option")?;
    sandbox.start("lock /lock -- no-such-program")?.finish(127, "no-such-program")?;
    fs::remove_file(sandbox.path("ready"))?;
    let ports = "-Dzookeeper.admin.serverPort=0 -Dzookeeper.rookeeper.consolePort=0 0";
    let lock =
        sandbox.start(&format!("lock /lock -- BINARY server --ready-file ready {ports} inner"))?;
    lock.wait_for("serves clients")?;
    let inner = wait(|| sandbox.address("client"))?;
    drop(lock);
    wait_until_closed(&inner)
}

/// C-225
#[cfg(windows)]
#[test]
fn a_windows_path_is_used_as_typed() -> Result<()> {
    let sandbox = Sandbox::new()?;
    let dir = sandbox.path(r"users\temp\").display().to_string();
    fs::write(sandbox.path("zoo.cfg"), format!("dataDir={dir}\r\nclientPort=2181\r\n"))?;
    sandbox.expect("doctor zoo.cfg", &format!("data in {dir}"))?;
    sandbox.expect("doctor zoo.cfg", "the permissions of their folder")
}

/// On Linux, the suite `local_ensemble` covers this with reserved ports.
#[cfg(not(target_os = "linux"))]
#[test]
fn an_ensemble_survives_each_member_and_ends_with_its_supervisor() -> Result<()> {
    let is_free = |port: u16| std::net::TcpListener::bind(("127.0.0.1", port)).is_ok();
    let fits = |first: &u16| [0, 707, 1707].iter().all(|it| (first + it..).take(3).all(is_free));
    // macOS has its AirPlay receiver on 5000 and 7000, and lets a probe bind them all the same.
    let port = (20_000..23_000).find(fits).context("no free ports")?;
    let address = |id: u16| format!("127.0.0.1:{}", port + id - 1);
    let mut sandbox = Sandbox::new()?;
    let mut ensemble = sandbox.start(&format!("ensemble --port {port}"))?;
    ensemble.wait_for("is allowed from this machine")?;
    ensemble.wait_for(&format!("ready; clients connect to {}", address(1)))?;
    for id in 1..=3 {
        ensemble.type_line(&format!("kill {id}"))?;
        wait_until_closed(&address(id))?;
        sandbox.server = address(id % 3 + 1);
        sandbox.expect(&format!("create /{id} missed"), "")?;
        ensemble.type_line(&format!("start {id}"))?;
        sandbox.server = address(id);
        wait(|| sandbox.expect(&format!("get /{id}"), "missed"))?;
    }
    drop(ensemble);
    (1..=3).try_for_each(|id| wait_until_closed(&address(id)))
}
