//! The recipe commands ignore no option, escape stored text, and report what they wait for.

use anyhow::{Result, ensure};
use harness::library::recipes::{expect, start};
use harness::{ChildProcess, Runner, ports, workspace};

use crate::commands::recipes::subcommands::{HOLD, expect_output, run, spawn};

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

#[test]
fn an_option_without_effect_is_refused() -> Result<()> {
    let server = start()?;
    for (line, cause) in [
        ("queue put /q --delay 3600 x", "--kind delay"),
        ("queue put /q --priority 1 x", "--kind priority"),
        ("queue put /q --kind delay --id a x", "--kind id"),
        ("queue put /q --kind kazoo --priority 1000 x", "0 to 999"),
        ("queue put /q --acl world:anyone:cdrwx x", "scheme:id:cdrwa"),
        ("queue take /q --wait 0 --grace 1", "--grace"),
        ("elect /e --priority 1", "--priority"),
        ("elect /e --no-kill", "--no-kill"),
        ("lock /l --revoke --wait 5", "--wait"),
        ("name bind a --alias b --metadata k=v", "--metadata"),
        ("name bind --alias b", "NAME"),
        ("config set app a=1 --remove a", "both set and removed"),
    ] {
        let (output, code) = run(&server, &words(line))?;
        ensure!(code == Some(2) && output.contains(cause), "{line}: {code:?}: {output}");
    }
    ensure!(server.four_letter("srvr")?.contains("Zxid: 0x0\n"), "a refused command has connected");
    Ok(())
}

#[test]
fn a_consumer_of_the_wrong_kind_is_told_the_right_one() -> Result<()> {
    let server = start()?;
    for kind in ["priority", "delay", "id", "plain", "kazoo"] {
        expect_output(&server, &words(&format!("queue put /{kind} --kind {kind} x")), "")?;
        let (output, code) = run(&server, &words(&format!("queue take /{kind} --wait 0")))?;
        ensure!(code == Some(124) && output.ends_with(&format!("--kind {kind}")), "{output}");
    }
    spawn(&server, &words("queue take /plain"))?.wait_for_line("--kind plain").map(drop)
}

#[test]
fn config_apply_prints_what_changed() -> Result<()> {
    let server = start()?;
    let file = server.folder().join("app.yml").display().to_string();
    std::fs::write(&file, "\u{feff}db:\r\n  size: 2\r\n  hosts: [' a']\r\nsame: 1\r\n")?;
    expect_output(&server, &words("config set app db.size=1 same=1 old=x"), "")?;
    expect_output(&server, &["config", "apply", "app", &file], "+\tdb.hosts[0]\n~\tdb.size")?;
    expect_output(&server, &["config", "apply", "app", &file, "--prune"], "-\told")?;

    std::fs::write(&file, "")?;
    let (output, code) = run(&server, &["config", "apply", "app", &file, "--prune"])?;
    ensure!(code == Some(125) && output.contains("is empty"), "{code:?}: {output}");

    let printed = "db.hosts[0]=\\ a\ndb.size=2\nsame=1";
    expect_output(&server, &words("config get app"), printed)?;
    std::fs::write(&file, printed)?;
    expect_output(
        &server,
        &["config", "apply", "app", &file, "--prune", "--format", "properties"],
        "",
    )
}

const HOSTILE: &str = "a\n\tb\x1b[2J";
const ESCAPED: &str = r"a\n\tb\u{1b}[2J";

#[test]
fn stored_text_cannot_forge_a_row() -> Result<()> {
    let server = start()?;
    let binary = workspace::binary().display().to_string();
    let join =
        ["member", "join", "/g", HOSTILE, "--id", "m", "--", &binary, "member", "list", "/g"];
    expect_output(&server, &join, &format!("m\t{ESCAPED}"))?;
    let elect = ["elect", "/e", "--id", HOSTILE, "--", &binary, "elect", "/e"];
    expect_output(&server, &elect, &format!("leads\t{ESCAPED}"))?;
    expect_output(&server, &["name", "bind", "n", HOSTILE], "")?;
    expect_output(&server, &words("name resolve n"), ESCAPED)?;
    expect_output(&server, &["config", "set", "app", &format!("k={HOSTILE}")], "")?;
    expect_output(&server, &words("config get app"), r"k=a\n\tb\u001b[2J")?;

    expect_output(&server, &words("job assign /j first"), "")?;
    run(&server, &["job", "work", "/j", "--", "printf", "a\tb\x1b"])?;
    let (jobs, _) = run(&server, &words("job list /j"))?;
    ensure!(jobs.ends_with(r"a\tb\u{1b}"), "{jobs}");

    let mut instance =
        spawn(&server, &[&words("service register s h:1 --id i"), &HOLD[..]].concat())?;
    instance.wait_for_line("here")?;
    expect_output(&server, &["service", "status", "s", "i", HOSTILE], "")?;
    expect_output(&server, &words("service list s"), &format!("h:1\t{ESCAPED}\ti"))?;
    expect_output(&server, &words("service list --json"), r#"{"name":"s"}"#)
}

#[test]
fn a_value_is_escaped_on_a_terminal_and_unchanged_in_a_pipe() -> Result<()> {
    let server = start()?;
    expect_output(&server, &words("config set app k=\x1b[2J"), "")?;
    expect_output(&server, &words("queue put /q \x1b[2J \x1b[2J"), "")?;
    for line in ["config get app k", "queue take /q"] {
        expect_output(&server, &words(line), "\x1b[2J")?;
        let command =
            format!("{} {line} --server {}", workspace::binary().display(), server.addr());
        let mut terminal = Runner::new("script");
        ChildProcess::start(terminal.args(["-qec", &command, "/dev/null"]))?
            .wait_for_line(r"\u{1b}[2J")?;
    }
    Ok(())
}

#[test]
fn a_waiting_lock_names_the_holder() -> Result<()> {
    let server = start()?;
    let print_parent = ["--", "sh", "-c", "echo $PPID; exec cat"];
    for (holding, waiting) in [
        ("lock /plain", "lock /free --also /plain"),
        ("lock /shared --read", "lock /shared --write"),
        ("lock /pool --permits 1", "lock /pool --permits 1"),
    ] {
        let mut holder = spawn(&server, &[&words(holding), &print_parent[..]].concat())?;
        let holder_name = format!(":{} (session 0x", holder.wait_for_line("")?);
        let notice =
            spawn(&server, &words(&format!("{waiting} -- true")))?.wait_for_line("is held by")?;
        ensure!(notice.contains(&holder_name), "{notice}");
    }
    Ok(())
}

#[test]
fn a_lock_that_times_out_names_the_holder() -> Result<()> {
    let server = start()?;
    let mut holder = spawn(&server, &[&["lock", "/a"], &HOLD[..]].concat())?;
    holder.wait_for_line("here")?;
    let (output, code) = run(&server, &words("lock /a --wait 0 -- true"))?;
    ensure!(output.contains("/a is held by"), "{output}");
    expect("exit code", &code, &Some(124))
}

#[test]
fn a_failed_connection_is_reported_before_the_command_gives_up() -> Result<()> {
    let address = format!("127.0.0.1:{}", ports::free(1));
    let mut command = Runner::rookeeper();
    command.args(["barrier", "wait", "/b", "--wait", "1000", "--server", &address]);
    let notice = ChildProcess::start(&mut command)?.wait_for_line("cannot connect to")?;
    ensure!(notice.contains(&address), "{notice}");
    Ok(())
}

#[test]
fn refused_credentials_are_named() -> Result<()> {
    let server = start()?;
    let (output, code) = run(&server, &words("count /n --auth unknown:x"))?;
    ensure!(output.contains("rejected the credentials"), "{output}");
    expect("exit code", &code, &Some(125))
}

#[test]
fn json_that_cannot_be_written_is_a_failure() -> Result<()> {
    let server = start()?;
    let mut instance = spawn(&server, &[&words("service register s h:1"), &HOLD[..]].concat())?;
    instance.wait_for_line("here")?;
    let (reader, writer) = std::io::pipe()?;
    drop(reader);
    let mut list = Runner::rookeeper();
    list.args(["service", "list", "s", "--json", "--server", &server.addr().to_string()]);
    let status = list.stdout(writer).status()?;
    expect("exit code", &status.code(), &Some(141))
}

/// The output fits into the two pipes, so the command exits before any of it is read.
#[test]
fn a_slow_reader_gets_all_output_of_a_job() -> Result<()> {
    let server = start()?;
    expect_output(&server, &words("job assign /j first"), "")?;
    let script = r#""$0" job work /j --server "$1" -- seq 20000 | (sleep 3; tail -n 1)"#;
    let mut shell = Runner::new("sh");
    shell.args(["-c", script]).arg(workspace::binary()).arg(server.addr().to_string());
    expect("the last line", &String::from_utf8(shell.output()?.stdout)?.trim(), &"20000")
}

#[test]
fn an_item_that_is_set_aside_is_reported() -> Result<()> {
    let server = start()?;
    expect_output(&server, &words("queue put /q x"), "")?;
    run(&server, &words("queue take /q -- false"))?;
    let (output, code) = run(&server, &words("queue take /q --attempts 1 --wait 0"))?;
    ensure!(code == Some(124) && output.contains("to=/q-aside"), "{code:?}: {output}");
    Ok(())
}

#[test]
fn a_failed_reload_is_reported() -> Result<()> {
    let server = start()?;
    spawn(&server, &words("config watch app -- false"))?.wait_for_line("with code 1").map(drop)
}

#[test]
fn a_direct_command_names_a_missing_chroot() -> Result<()> {
    let server = start()?;
    for line in ["get /a", "ls /", "create -p /a/b x"] {
        let line = format!("{line} --server {}/absent", server.addr());
        let (output, code) = run(&server, &words(&line))?;
        ensure!(code == Some(1) && output.contains("chroot /absent"), "{line}: {code:?}: {output}");
    }
    Ok(())
}
