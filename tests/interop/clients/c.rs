//! Tests with Debian's C client, by driving its `cli_mt` shell interactively.

use std::process::Command;

use anyhow::{Result, ensure};
use harness::script::Target;
use harness::{ChildProcess, Conditions, Kind, Settings, Switch, TestBed, load, workspace};

/// Commands and the text that their output must contain, which is empty if the shell prints
/// nothing. `ZNONODE` is -101, `ZNOCHILDRENFOREPHEMERALS` -108, `ZNODEEXISTS` -110, `ZNOTEMPTY`
/// -111.
const SESSION: &[(&str, &str)] = &[
    ("create /c", "name = /c"),
    ("set /c world", "version=1"),
    ("get /c", "world"),
    // `get` has set a watch, so this reply arrives right behind an event.
    ("set /c world", "version=2"),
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
fn c_shell_runs_commands() -> Result<()> {
    for conditions in supported_conditions() {
        let bed = start(conditions)?;
        let mut shell = connect(&bed, &[])?;
        for (line, answer) in SESSION {
            match answer.is_empty() {
                true => shell.send_line(line)?,
                false => drop(shell.request(line, answer)?),
            }
        }

        shell.send_line("quit")?;
        let (status, output) = shell.finish()?;
        ensure!(status.success(), "{status}: {output}");
        ensure!(!output.contains("CONNECTING_STATE"), "the connection was lost:\n{output}");
    }
    Ok(())
}

#[test]
fn the_c_shell_runs_one_command() -> Result<()> {
    for conditions in supported_conditions() {
        let bed = start(conditions)?;
        let (_, output) = connect(&bed, &["-c", "ls /"])?.finish()?;
        ensure!(output.contains("/: rc = 0\n\tzookeeper\n"), "{output}");
    }
    Ok(())
}

#[test]
fn c_client_reconnects_to_its_session() -> Result<()> {
    supported_conditions().into_iter().try_for_each(|it| check_session_survives(start(it)?))
}

/// The client fails over when its server is killed.
#[test]
fn the_c_client_moves_to_another_server() -> Result<()> {
    supported_conditions().into_iter().try_for_each(|conditions| {
        check_session_survives(TestBed::for_failover(
            &Kind::under_test(),
            conditions,
            load::settings,
        )?)
    })
}

/// Checks that the client still has its ephemeral and its watch after its server is killed.
fn check_session_survives(mut bed: TestBed) -> Result<()> {
    let mut shell = connect(&bed, &[])?;
    shell.request("create +e /mine", "name = /mine")?;
    shell.request("wexists /later", "Error -101")?;

    bed.restart()?;
    shell.wait_for_line("state = CONNECTED_STATE")?;

    shell.request("create /later", "CREATED_EVENT state = CONNECTED_STATE for path /later")?;
    let owner = shell.request("get /mine", "ephemeralOwner")?;
    assert!(!owner.ends_with("= 0"), "{owner}");
    Ok(())
}

/// The run's conditions. The shell refuses TLS together with SASL, so it then runs with each.
fn supported_conditions() -> Vec<Conditions> {
    let conditions = Conditions::current();
    match conditions.has(Switch::Tls) && conditions.has(Switch::Sasl) {
        true => vec![conditions.without(&[Switch::Sasl]), conditions.without(&[Switch::Tls])],
        false => vec![conditions],
    }
}

fn start(conditions: Conditions) -> Result<TestBed> {
    TestBed::single(&Kind::under_test(), conditions, |folder| {
        Settings::new(folder).line("extendedTypesEnabled=true")
    })
}

/// Starts the shell and waits until it has a session.
fn connect(bed: &TestBed, args: &[&str]) -> Result<ChildProcess> {
    let credentials = bed.credentials.c_shell_arguments();
    // Debian's binary has neither TLS nor SASL.
    let (folder, program) = match credentials.is_empty() {
        true => (workspace::cache().join("deb"), "usr/lib/zookeeper/bin/cli_mt"),
        false => (workspace::cache().join("c-client"), "cli_mt"),
    };
    let libraries = folder.join("usr/lib/x86_64-linux-gnu");

    let mut command = Command::new(folder.join(program));
    command.env("SASL_PATH", libraries.join("sasl2")).env("LD_LIBRARY_PATH", libraries);
    command.args(["-h", &bed.connect_string()]).args(credentials).args(args);
    let mut shell = ChildProcess::start(&mut command)?;
    shell.wait_for_line("Got a new session id")?;
    Ok(shell)
}
