//! What a server and an ensemble print when they start at a terminal.

use std::process::Stdio;

use anyhow::{Result, ensure};
use harness::{Runner, ports};

use super::terminal::Terminal;

#[test]
fn a_server_without_a_file_ends_with_a_command_that_works() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let first = ports::free(1).to_string();
    let second = ports::free(1).to_string();

    let without_admin = "-Dzookeeper.admin.enableServer=false";
    for (arguments, has_java_lines) in [
        (["server", without_admin, "--port", &first], false),
        (["server", without_admin, &second, "data"], true),
    ] {
        let mut terminal = Terminal::run(&arguments, folder.path())?;
        let shown = terminal.send_and_expect("", "try: rookeeper ")?;
        ensure!(shown.contains("binding to port") == has_java_lines, "{shown}");
        ensure!(shown.contains("console  http://127.0.0.1:"), "{shown}");

        let example = terminal.send_and_expect("", "\n")?;
        Runner::rookeeper().args(example.split_whitespace()).run().expect_exit(0);
    }
    Ok(())
}

#[test]
fn a_script_at_a_terminal_still_gets_the_lines_of_java() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut command = Runner::rookeeper();
    command.args(["server", "--port", &ports::free(1).to_string()]).current_dir(folder.path());

    let mut terminal = Terminal::attach(|terminal| {
        Ok(command.stdin(Stdio::null()).stdout(terminal()?).stderr(terminal()?).spawn()?)
    })?;
    terminal.send_and_expect("", "binding to port")?;
    Ok(())
}

#[test]
fn an_ensemble_shows_its_logs_only_once_it_is_ready() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let port = ports::free_with(3, &[707, 1707]).to_string();
    let mut terminal = Terminal::run(&["ensemble", "--port", &port], folder.path())?;

    let shown = terminal.send_and_expect("", "ready; clients connect to")?;
    ensure!(!shown.contains(" INFO ") && !shown.contains("election port"), "{shown}");
    ensure!(shown.contains("console is at"), "{shown}");

    terminal.send_and_expect("", "try: rookeeper ")?;
    let example = terminal.send_and_expect("", "\n")?;
    Runner::rookeeper().args(example.split_whitespace()).run().expect_exit(0);

    std::fs::write(folder.path().join("rookeeper-ensemble/control"), "restart 1\n")?;
    terminal.send_and_expect("", " INFO ")?;
    Ok(())
}
