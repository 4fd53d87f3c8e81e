//! `rookeeper server --temporary`, and the fixture that the client's page shows.

mod fixture;

use std::io::{BufRead, BufReader};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Result, ensure};
use harness::library::recipes::{block_on, eventually, expect};
use harness::{ChildProcess, Runner, workspace};
use rookeeper_client::Client;
use rustix::process::Signal;

use self::fixture::TestServer;

#[test]
fn the_page_shows_this_fixture() {
    let page = include_str!("../../../docs/client.md");
    assert!(page.contains(include_str!("fixture.rs")));
}

#[test]
fn servers_are_separate_and_expire_ttl_znodes() -> Result<()> {
    let one = TestServer::start(workspace::binary())?;
    let other = TestServer::start(workspace::binary())?;
    ensure!(one.address.starts_with("127.0.0.1:"), "{}", one.address);

    block_on(async {
        Client::connect(&other.address).await?.create("/a", b"").await?;
        let client = Client::connect(&one.address).await?;
        client.create("/a", b"").ttl(Duration::from_millis(1)).await?;
        eventually("the expiry", async || Ok(client.exists("/a").await?.is_none())).await
    })
}

#[test]
fn a_non_blocking_input_does_not_end_the_server() -> Result<()> {
    let (input, open_end) = UnixStream::pair()?;
    input.set_nonblocking(true)?;
    let mut command = Runner::rookeeper();
    command.args(["server", "--temporary"]).stdin(OwnedFd::from(input)).stdout(Stdio::piped());
    let mut process = command.spawn()?;
    let mut address = String::new();
    BufReader::new(process.stdout.take().expect("it is piped")).read_line(&mut address)?;

    block_on(async {
        Client::connect(address.trim()).await?.create("/a", b"").await?;
        Ok(())
    })?;
    drop(open_end);
    expect("the exit code", &process.wait()?.code(), &Some(0))
}

#[test]
fn the_folder_is_removed_at_every_exit() -> Result<()> {
    for (arguments, signal, code) in [
        ("--temporary", None, 0),
        ("-Dzookeeper.admin.enableServer=true -Dzookeeper.admin.serverPort=0 --temporary", None, 0),
        ("-Dzookeeper.forceSync=no --temporary", Some(Signal::TERM), 143),
        ("--temporary zoo.cfg", None, 2),
    ] {
        let folder = tempfile::tempdir()?;
        let count_files = || folder.path().read_dir().map(Iterator::count);
        let mut command = Runner::rookeeper();
        command.arg("server").args(arguments.split(' ')).env("TMPDIR", folder.path());
        let mut server = ChildProcess::start(command.current_dir(folder.path()))?;

        if arguments.contains("admin") {
            server.wait_for_line("Started AdminServer on address ")?;
        }
        if code != 2 {
            server.wait_for_line("binding to port /127.0.0.1:")?;
            server.wait_for_line("PrepRequestProcessor (sid:0) started")?;
            server.wait_for_line("ZooKeeper audit is disabled.")?;
            expect("folders", &count_files()?, &1)?;
        }
        if let Some(signal) = signal {
            server.signal(signal)?;
            server.wait_for_line("shutting down")?;
        }

        let (status, output) = server.finish()?;
        expect(&output, &(status.code(), count_files()?), &(Some(code), 0))?;
    }
    Ok(())
}
