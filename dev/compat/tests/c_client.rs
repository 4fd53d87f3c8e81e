//! Tests with Debian's C client, by driving its `cli_mt` shell interactively.

use std::process::Command;

use anyhow::Result;
use compat::ensemble::Ensemble;
use compat::script::Target;
use compat::{ChildProcess, Kind, Server, Settings, ours, workspace};

/// Commands and the text that their output must contain, which is empty if the shell prints
/// nothing. `ZNONODE` is -101, `ZNOCHILDRENFOREPHEMERALS` -108, `ZNODEEXISTS` -110, `ZNOTEMPTY`
/// -111.
const SESSION: &[(&str, &str)] = &[
    ("create /c", "name = /c"),
    ("set /c world", "version=1"),
    ("get /c", "world"),
    ("create /c", "[/c]: rc = -110"),
    ("create /gone/c", "[/gone/c]: rc = -101"),
    ("create +s /c/k-", "name = /c/k-0000000000"),
    ("create +s /c/k-", "name = /c/k-0000000001"),
    ("ls /c", "k-0000000001"),
    ("delete /c", "/c: rc = -111"),
    ("create +e /e", "name = /e"),
    ("create /e/k", "[/e/k]: rc = -108"),
    ("create2 +es /es-", "name = /es-0000000002"),
    ("create +c /container", "name = /container"),
    ("create +t=60000 /ttl", "name = /ttl"),
    ("create2 /two", "ephemeralOwner = 0"),
    ("get /gone", "/gone: rc = -101"),
    ("sync /c", "[/c]: rc = 0"),
    ("aget /c", "world"),
    ("wexists /w", "Error -101 for /w"),
    ("create /w", "CREATED_EVENT state = CONNECTED_STATE for path /w"),
    ("wexists /w", ""),
    ("set /w x", "CHANGED_EVENT state = CONNECTED_STATE for path /w"),
    ("wexists /w", ""),
    ("delete /w", "DELETED_EVENT state = CONNECTED_STATE for path /w"),
    ("ls /c", "k-0000000000"),
    ("create /c/more", "CHILD_EVENT state = CONNECTED_STATE for path /c"),
    ("ls2 /c", "more"),
];

#[test]
fn c_shell_runs_commands() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(&folder);
    let mut shell = connect(&server.addr().to_string(), &[]).unwrap();
    for (line, answer) in SESSION {
        shell.send_line(line).unwrap();
        if !answer.is_empty() {
            shell
                .wait_for_line(answer)
                .unwrap_or_else(|error| panic!("command `{line}`: {error:#}"));
        }
    }
    shell.send_line("quit").unwrap();
    assert!(shell.finish().unwrap().0.success());
}

#[test]
fn the_c_shell_runs_one_command() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(&folder);
    let shell = connect(&server.addr().to_string(), &["-c", "ls /"]).unwrap();
    let (_, output) = shell.finish().unwrap();
    assert!(output.contains("/: rc = 0\n\tzookeeper\n"), "{output}");
}

#[test]
fn c_client_reconnects_to_its_session() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut server = start(&folder);
    check_session_survives(&server.addr().to_string(), |shell| {
        server.kill9()?;
        shell.wait_for_line("CONNECTING_STATE")?;
        server.restart()
    })
}

/// The client fails over when its server is killed.
#[test]
fn the_c_client_moves_to_another_server() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    check_session_survives(&ensemble.connect_string(), |_| ensemble.restart())
}

/// Checks that the client still has its ephemeral and its watch after `restart`.
fn check_session_survives(
    servers: &str,
    restart: impl FnOnce(&mut ChildProcess) -> Result<()>,
) -> Result<()> {
    let mut shell = connect(servers, &[])?;
    shell.request("create +e /mine", "name = /mine")?;
    shell.request("wexists /later", "Error -101")?;
    restart(&mut shell)?;
    shell.wait_for_line("state = CONNECTED_STATE")?;
    shell.request("create /later", "CREATED_EVENT state = CONNECTED_STATE for path /later")?;
    let owner = shell.request("get /mine", "ephemeralOwner")?;
    assert!(!owner.ends_with("= 0"), "{owner}");
    Ok(())
}

fn start(folder: &tempfile::TempDir) -> Server {
    let settings = Settings::new(folder.path()).line("extendedTypesEnabled=true");
    Server::start(Kind::under_test(), &settings).expect("the server starts")
}

/// Starts the shell and waits until it has a session.
fn connect(servers: &str, args: &[&str]) -> Result<ChildProcess> {
    let packages = workspace::cache().join("deb");
    let mut command = Command::new(packages.join("usr/lib/zookeeper/bin/cli_mt"));
    command.env("LD_LIBRARY_PATH", packages.join("usr/lib/x86_64-linux-gnu"));
    let mut shell = ChildProcess::start(command.args(["-h", servers]).args(args))?;
    shell.wait_for_line("Got a new session id")?;
    Ok(shell)
}
