//! Rookeeper's shell on a terminal: completion, history and line editing.

use std::fs;
use std::io::Write;

use anyhow::{Result, ensure};
use harness::client::Session;
use harness::{Server, wait_until};
use rustix::process::{Pid, Signal, kill_process};
use wire::CreateMode;

use crate::commands::common::terminal::{TIMEOUT, Terminal};

/// Starts the shell and waits for its first prompt.
fn open(server: &Server) -> Result<Terminal> {
    let address = server.addr().to_string();
    let mut terminal = Terminal::run(&["shell", "-server", &address], server.folder())?;
    terminal.send_and_expect("", "(CONNECTED) 0] ")?;
    Ok(terminal)
}

#[test]
fn completion_and_history_work() -> Result<()> {
    let server = super::session::start()?;
    let mut terminal = open(&server)?;
    terminal.send_and_expect("printwatches off\r", "1] ")?;
    terminal.send_and_expect("crea\t/first-of-all hello\r", "Created /first-of-all")?;
    terminal.send_and_expect("", "2] ")?;
    terminal.send_and_expect("get /fir\t\r", "hello")?;
    terminal.send_and_expect("", "3] ")?;
    // Recall the second-to-last line and change its end.
    terminal.send_and_expect(
        "\x1b[A\x1b[A\x7f\x7f\x7f\x7f\x7fagain\r",
        "Node already exists: /first-of-all",
    )?;
    terminal.send_and_expect("", "4] ")?;
    let shown = terminal.send_and_expect("lss /\r", "Command not found: lss")?;
    ensure!(!shown.contains("setquota"), "the usage buries the hint: {shown}");
    terminal.send_and_expect("", "Did you mean `ls`?")?;
    terminal.send_and_expect("", "5] ")?;
    // Ctrl-C cancels the line, and Ctrl-D exits the shell.
    terminal.send_and_expect("get \x03", "5] ")?;
    terminal.keyboard.write_all(b"\x04")?;
    wait_until("the shell exits", TIMEOUT, || Ok(terminal.process.try_wait()?.is_some()))?;
    let status = terminal.process.wait()?;
    ensure!(status.code() == Some(127), "{status}: the last command was not found");
    let history = std::fs::read_to_string(server.folder().join(".rookeeper_history"))?;
    ensure!(history.contains("get /first-of-all"), "{history}");
    Ok(())
}

#[test]
fn watch_event_preserves_the_input_line() -> Result<()> {
    let server = super::session::start()?;
    let mut others = Session::open(server.addr(), 30_000)?;
    others.create("/app", b"one", CreateMode::Persistent)?;
    let mut terminal = open(&server)?;
    terminal.send_and_expect("get -w /app\r", "1] ")?;
    // Move the cursor before the last letter.
    terminal.send_and_expect("set /app thre\x1b[D", "thre")?;
    others.set_data("/app", b"two")?;
    terminal.send_and_expect("", "type:NodeDataChanged path:/app")?;
    terminal.send_and_expect("", "set /app thr")?;
    terminal.send_and_expect("e\r", "2] ")?;
    ensure!(
        others.get_data("/app", false)?.0.as_deref() == Some(b"three"),
        "the shell sent the wrong line"
    );
    Ok(())
}

#[test]
fn stored_control_characters_are_escaped() -> Result<()> {
    let server = super::session::start()?;
    let mut others = Session::open(server.addr(), 30_000)?;
    others.create("/app", b"a\x1b]0;title\x07\nb", CreateMode::Persistent)?;
    let address = server.addr().to_string();
    let log = server.data_dir().join("version-2/log.1").display().to_string();
    let lines = "a\\u{1b}]0;title\\u{7}\r\nb";
    for (arguments, expected) in [
        (&["shell", "--server", &address, "get", "/app"][..], lines),
        (&["get", "--server", &address, "/app"], lines),
        (&["txnlog", &log], r"/app,a\u{1b}]0;title\u{7}\nb,"),
    ] {
        Terminal::run(arguments, server.folder())?.send_and_expect("", expected)?;
    }
    Ok(())
}

#[test]
fn watch_and_edit_commands_work() -> Result<()> {
    let server = super::session::start()?;
    let mut others = Session::open(server.addr(), 30_000)?;
    others.create("/app", b"one", CreateMode::Persistent)?;
    let mut terminal = open(&server)?;
    terminal
        .send_and_expect("watch /app\r", "watching all changes under /app; press Ctrl-C to stop")?;
    others.create("/app/db", b"", CreateMode::Persistent)?;
    terminal.send_and_expect("", "Created /app/db")?;
    others.set_data("/app", b"two")?;
    terminal.send_and_expect("", "DataChanged /app")?;
    // This is not the shell's controlling terminal, so Ctrl-C would not signal it.
    kill_process(Pid::from_child(&terminal.process), Signal::INT)?;
    terminal.send_and_expect("", "1] ")?;
    // A script replaces the editor.
    let editor = server.folder().join("editor");
    fs::write(&editor, "printf ', three' >> $1")?;
    terminal.send_and_expect("edit /app\r", "2] ")?;
    ensure!(
        others.get_data("/app", false)?.0.as_deref() == Some(b"two, three"),
        "the edit was not saved"
    );
    // Another client writes while the editor is open.
    fs::write(&editor, "printf mine > $1; echo typing; read line")?;
    terminal.send_and_expect("edit /app\r", "typing")?;
    others.set_data("/app", b"four")?;
    terminal.send_and_expect("\r", "your edits are saved in")?;
    terminal.send_and_expect("", "version No is not valid : /app")?;
    ensure!(
        others.get_data("/app", false)?.0.as_deref() == Some(b"four"),
        "the concurrent write was lost"
    );
    Ok(())
}

#[test]
fn each_pasted_line_runs() -> Result<()> {
    let server = super::session::start()?;
    let mut others = Session::open(server.addr(), 30_000)?;

    // The lines exceed the editor's buffer and the terminal's.
    for (parent, start, end) in [("/plain", "", ""), ("/bracketed", "\x1b[200~", "\x1b[201~")] {
        let lines: String = (1..=300).map(|n| format!("create {parent}/{n} é\r")).collect();
        let mut terminal = open(&server)?;
        terminal.send_and_expect(&format!("{start}create {parent}\r{lines}{end}"), " 301] ")?;
        ensure!(others.children(parent, false)?.len() == 300, "{parent}");
    }
    Ok(())
}

#[test]
fn a_pasted_tab_completes_nothing() -> Result<()> {
    let server = super::session::start()?;
    let mut terminal = open(&server)?;
    terminal.send_and_expect("\x1b[200~\tcreate /tab\tvalue\r\x1b[201~", "Created /tab\r")?;

    // After the paste, the key completes again.
    terminal.send_and_expect("", "1] ")?;
    terminal.send_and_expect("get /ta\t\r", "value")?;
    Ok(())
}

#[test]
fn a_command_in_the_arguments_prints_only_apaches_text() -> Result<()> {
    let server = super::session::start()?;
    Session::open(server.addr(), 30_000)?.create("/app", b"", CreateMode::Persistent)?;
    let address = server.addr().to_string();
    let screen = |command, path| -> Result<String> {
        let terminal =
            Terminal::run(&["shell", "-server", &address, command, path], server.folder())?;
        let pieces = std::iter::from_fn(|| terminal.screen.recv_timeout(TIMEOUT).ok());
        Ok(String::from_utf8(pieces.flatten().collect())?)
    };

    let failure = screen("stat", "/none")?;
    ensure!(failure.contains("\nNode does not exist: /none\r\n"), "{failure:?}");
    let success = screen("deleteall", "/app")?;
    ensure!(!success.contains("/app"), "{success:?}");
    Ok(())
}
