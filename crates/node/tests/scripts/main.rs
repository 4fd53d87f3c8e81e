//! Golden tests of the server core: each `.txt` file in this folder is one test of the same name.
//!
//! An unindented line is a command (see `runner`), the indented lines below it are its expected
//! output, and `#` starts a comment. `BLESS=1 cargo test -p rookeeper-node --test scripts` rewrites
//! the expected output; review the diff before you commit it.
#![allow(clippy::unwrap_used, reason = "tests")]

#[path = "../core/command.rs"]
mod command;
#[path = "../core/reply.rs"]
mod reply;
mod runner;
#[expect(dead_code, reason = "some methods are only for the random runs")]
#[path = "../core/world.rs"]
mod world;

use std::fs;
use std::path::Path;
use std::process::ExitCode;

use libtest_mimic::{Arguments, Failed, Trial};

use crate::runner::ScriptRunner;

fn main() -> ExitCode {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/scripts");
    let mut scripts: Vec<_> = fs::read_dir(folder).unwrap().map(|it| it.unwrap().path()).collect();
    scripts.retain(|path| path.extension().is_none_or(|extension| extension != "rs"));
    scripts.sort();
    let trials = scripts.into_iter().map(|path| {
        let name = path.file_stem().unwrap().to_string_lossy().into_owned();
        Trial::test(name, move || check(&path))
    });
    libtest_mimic::run(&Arguments::from_args(), trials.collect()).exit_code()
}

fn check(path: &Path) -> Result<(), Failed> {
    let expected = fs::read_to_string(path)?;
    let actual = played(&expected);
    if actual == expected {
        return Ok(());
    }
    if std::env::var_os("BLESS").is_some() {
        return Ok(fs::write(path, actual)?);
    }
    let line = 1 + actual.lines().zip(expected.lines()).take_while(|(a, b)| a == b).count();
    let path = path.display();
    Err(format!("{path}:{line}: output differs; BLESS=1 accepts it. Actual:\n{actual}").into())
}

/// Runs the script, and returns it with the actual output in place of the expected output.
fn played(script: &str) -> String {
    let mut runner = ScriptRunner::new();
    let mut played = String::new();
    for line in script.lines().filter(|line| !line.starts_with(' ')) {
        played += &format!("{line}\n");
        if !line.is_empty() && !line.starts_with('#') {
            runner
                .run_line(line)
                .iter()
                .for_each(|output_line| played += &format!("    {output_line}\n"));
        }
    }
    played
}
