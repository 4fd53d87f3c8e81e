//! Rookeeper's shell and Apache's produce the same output for the same input, each against its own
//! server.

use std::fs;
use std::io::Write;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use harness::workspace;
use harness::{Release, Server, java};

/// Every command, with its options and error cases.
const LINES: &str = include_str!("lines.txt");

/// Known differences: the input line, and the row of `docs/reference/compatibility.md` that
/// explains it.
const DIFFERENT: &[(&str, &str)] =
    &[("delete /dash 7", "C-034"), ("create /acl2 x world:anyone:rz", "C-253")];

/// Markers printed after each command, on stdout and on stderr, to delimit its output.
const END_OF_OUTPUT: &str = "printwatches is off";
const END_OF_ERRORS: &str = "Node does not exist: /end-of-errors";

/// The stdout and stderr of each input line.
type Outputs = Vec<(String, String)>;

fn run_lines(mut shell: Command, lines: &[&str]) -> Result<Outputs> {
    let streams = shell.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = streams.spawn()?;
    let mut script = String::from("printwatches off\n");
    for line in ["printwatches"].iter().chain(lines) {
        script += &format!("{line}\nprintwatches\ndelete /end-of-errors\n");
    }
    let mut input = child.stdin.take().context("stdin is not piped")?;
    // Write from a thread, because the shell produces output before it has read all input.
    let writer = std::thread::spawn(move || input.write_all(script.as_bytes()));
    let output = child.wait_with_output()?;
    writer.join().map_err(|_| anyhow::anyhow!("the input thread panicked"))??;
    let parts = |bytes: &[u8], end: &str| -> Vec<String> {
        let text = String::from_utf8_lossy(bytes).into_owned();
        let mut parts = vec![String::new()];
        for line in text.lines().filter(|line| !is_log(line)) {
            if line == end {
                parts.push(String::new());
            } else if let Some(part) = parts.last_mut() {
                *part += &normalize(line);
                *part += "\n";
            }
        }
        parts
    };
    let stdout = parts(&output.stdout, END_OF_OUTPUT);
    let stderr = parts(&output.stderr, END_OF_ERRORS);
    // The first command prints the marker itself.
    let stdout = stdout.into_iter().skip(2);
    let outputs: Outputs = stdout.zip(stderr.into_iter().skip(1)).take(lines.len()).collect();
    ensure!(outputs.len() == lines.len(), "{} answers: {outputs:#?}", outputs.len());
    Ok(outputs)
}

/// True for a line of Java's log, which shares the stream.
fn is_log(line: &str) -> bool {
    let is_time =
        line.get(..12).is_some_and(|time| time.as_bytes()[2] == b':' && time.as_bytes()[8] == b'.');
    is_time || line.starts_with("\tat ")
}

/// Removes values that vary between runs: times, ephemeral owners and the version.
fn normalize(line: &str) -> String {
    for key in ["ctime = ", "mtime = ", "ephemeralOwner = 0x1", "ZooKeeper CLI version: "] {
        if line.starts_with(key) {
            return key.to_owned();
        }
    }
    line.to_owned()
}

#[test]
fn output_matches_the_apache_shell() -> Result<()> {
    let lines: Vec<&str> = LINES.lines().filter(|line| !line.is_empty()).collect();
    let run = |shell: fn(&Server) -> Result<Command>| {
        let server = super::session::start()?;
        run_lines(shell(&server)?, &lines)
    };
    let theirs = run(theirs).context("Apache's")?;
    let ours = run(|server| Ok(super::session::our_shell(server).into())).context("ours")?;
    let mut differing = Vec::new();
    for (line, (theirs, ours)) in lines.iter().zip(theirs.iter().zip(&ours)) {
        let is_known = DIFFERENT.iter().any(|(known, _)| known == line);
        if (theirs == ours) == is_known {
            differing.push(format!("> {line}\ntheirs: {theirs:?}\nours:   {ours:?}"));
        }
    }
    ensure!(
        differing.is_empty(),
        "{} of {}:\n{}",
        differing.len(),
        lines.len(),
        differing.join("\n")
    );
    Ok(())
}

#[test]
fn ours_survives_an_invalid_version() -> Result<()> {
    check_survives("delete -v abc /a")
}

#[test]
fn ours_survives_invalid_base64() -> Result<()> {
    check_survives("set -b /a ???")
}

#[test]
fn ours_survives_an_invalid_redo_number() -> Result<()> {
    check_survives("redo x")
}

#[test]
fn ours_survives_a_relative_watch_path() -> Result<()> {
    check_survives("addWatch nopath")
}

/// Apache's shell exits with an exception on `line`. Rookeeper's reports the error and continues
/// (C-034).
fn check_survives(line: &str) -> Result<()> {
    let server = super::session::start()?;
    let lines = ["create /a one", line, "get /a"];
    let outputs = run_lines(super::session::our_shell(&server).into(), &lines)
        .with_context(|| line.to_owned())?;
    ensure!(!outputs[1].1.is_empty(), "{line}: no error was printed");
    ensure!(outputs[2].0 == "one\n", "{line}: {outputs:?}");
    let theirs = run_lines(theirs(&server)?, &lines);
    ensure!(theirs.is_err(), "{line}: Apache's shell did not exit: {theirs:?}");
    Ok(())
}

/// Apache's shell without JLine, so that it does not echo its input.
fn theirs(server: &Server) -> Result<Command> {
    let folder = workspace::cache().join("java").join(Release::V3_9.line());
    let jars = fs::read_dir(folder.join("lib"))?.map(|jar| Ok(jar?.path().display().to_string()));
    let jars = jars.collect::<Result<Vec<_>>>()?;
    let jars = jars.into_iter().filter(|jar| !jar.contains("jline")).collect::<Vec<_>>().join(":");
    let class_path = format!("{}:{jars}", folder.join("conf").display());
    let mut java = java(&class_path, "org.apache.zookeeper.ZooKeeperMain");
    java.args(["-server", &server.addr().to_string()]);
    Ok(java)
}
