//! What all client commands have in common: `--config`, and a session that outlasts a pager.

use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::process::{Child, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::client::Session;
use harness::{Workspace, http};
use serde_json::{Value, json};
use wire::CreateMode;

const TIMEOUT: Duration = Duration::from_secs(60);

/// A member on which only a superuser can read `/app`.
fn locked_member() -> Workspace {
    let here = Workspace::with(|settings| {
        settings.write_myid(1).unwrap();
        harness::release::single_member(settings)
    });
    here.stdout("rookeeper create /app secret --auth digest:ann:p --acl auth::cdrwa");
    here
}

#[test]
fn each_kind_of_command_reaches_the_configured_server_as_its_superuser() {
    let here = locked_member();
    for (command, expected) in [
        ("get /app", "secret"),
        ("export /app", "secret"),
        ("count /app/number 7", "7"),
        ("find /app", "/app/number"),
        ("4lw srvr", "Mode: leader"),
        ("status", "healthy"),
        ("cluster list", "leader"),
    ] {
        let script = format!("ROOKEEPER_SERVER=$CLOSED rookeeper {command} --config zoo.cfg");
        let output = here.stdout(&script);
        assert!(output.contains(expected), "{command}: {output}");
    }

    here.expect("rookeeper get /app", 1, "permission");
    here.expect("rookeeper get /app --config absent.cfg", 2, "absent.cfg");
    here.expect("rookeeper get /app --config zoo.cfg --server $CLOSED", 2, "exclude each other");
}

#[test]
fn status_names_the_members_of_a_stopped_server() {
    let here = Workspace::without_server();
    let port = || harness::ports::free(1);
    let member = |id| format!("server.{id}=127.0.0.1:{}:{};127.0.0.1:{}\n", port(), port(), port());
    let members: String = (1..=3).map(member).collect();
    here.write("zoo.cfg", format!("dataDir=.\ninitLimit=5\nsyncLimit=2\n{members}"));
    here.write("myid", "1");

    let report = here.run("rookeeper status --config zoo.cfg", 125).stdout;
    assert!(report.contains("0 of 3 serving"), "{report}");
}

#[test]
fn the_padding_of_a_password_is_not_taken_for_a_separator() {
    let output = Workspace::without_server().run("rookeeper config set app password:c2/V0==", 2);
    assert!(!output.stderr.contains("V0"), "{}", output.stderr);
}

#[test]
fn a_relative_data_dir_is_found_from_the_directory_of_the_configuration() {
    let here = locked_member();
    here.stdout("mkdir conf; sed 's|^dataDir=.*|dataDir=data|' zoo.cfg > conf/zoo.cfg");

    for command in ["get /app", "history /app", "limits"] {
        here.stdout(&format!("cd conf; rookeeper {command} --config zoo.cfg"));
    }
}

#[test]
fn an_operators_console_needs_its_token_and_shows_history_and_sessions() -> Result<()> {
    let here = locked_member();
    let mut command = here.command("exec rookeeper console --config zoo.cfg --listen 127.0.0.1:0");
    let mut console = command.stdout(Stdio::piped()).spawn()?;

    let checked = check_console(&mut console);
    console.kill()?;
    console.wait()?;
    checked
}

fn check_console(console: &mut Child) -> Result<()> {
    let mut line = String::new();
    BufReader::new(console.stdout.as_mut().context("no stdout")?).read_line(&mut line)?;
    let url = line.trim().trim_start_matches("console is at http://");
    let (address, token) = url.split_once("/#token=").with_context(|| line.clone())?;
    let address: SocketAddr = address.parse()?;

    let call = |operation: &str, headers: &str, body: Value| {
        let line = format!("POST /api/{operation}");
        let headers = format!("Host: localhost\r\nOrigin: http://localhost\r\n{headers}");
        http::send(address, &line, &headers, body.to_string().as_bytes(), TIMEOUT)?.json()
    };
    ensure!(call("open", "", json!({}))?["failure"].is_string());

    let mut headers = format!("Authorization: Bearer {token}\r\n");
    let opened = call("open", &headers, json!({}))?;
    headers += &format!("X-Rookeeper-Tab: {}\r\n", opened["tab"].as_str().context("no tab")?);

    let history = call("history", &headers, json!({ "path": "/app" }))?.to_string();
    ensure!(history.contains("secret") && !history.contains("failure"), "{history}");
    let sessions =
        call("sessions", &headers, json!({ "sort": "watches", "filter": "", "also": [] }))?;
    ensure!(sessions["isDenied"] == false && sessions["total"] != 0, "{sessions}");
    Ok(())
}

#[test]
fn no_session_expires_while_output_waits_for_a_pager() -> Result<()> {
    let here = Workspace::new();
    let mut session = Session::open(here.address.parse()?, 40_000)?;
    // One line with this name does not fit in a pipe.
    let long = format!("/group/{}", "x".repeat(100_000));
    session.create("/group", b"", CreateMode::Persistent)?;
    session.create(&long, b"", CreateMode::Persistent)?;
    session.close()?;
    here.write("watch.zk", format!("stat -w {long}\nset {long} x\nls /\nquit\n"));

    here.stdout(
        "page() { rookeeper \"$@\" --timeout 4 < watch.zk | { sleep 9; grep -c xxxx; }; }
         page ls /group & first=$!
         page member list /group & second=$!
         page shell; wait $first; wait $second",
    );

    let server = here.server.as_ref().context("no server")?;
    assert_eq!(server.metric("zk_stale_sessions_expired")?, 0);
    Ok(())
}
