//! Golden tests: each `.txt` file in a folder is one test of the same name.
//!
//! An unindented line is a command, the indented lines below it are its expected output, and `#`
//! starts a comment. With `BLESS=1`, the expected output is rewritten; review the diff before you
//! commit it.

use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::process::ExitCode;

use libtest_mimic::{Arguments, Failed, Trial};

/// Runs the commands of one script.
pub trait Runner: Default {
    /// Runs one line, and returns its output. Panics if the line is invalid.
    fn run_line(&mut self, line: &str) -> Vec<String>;
}

/// Runs the scripts in `tests/scripts` of the package in this folder.
pub fn main<R: Runner>(package: &str) -> ExitCode {
    main_with::<R>(package, Vec::new())
}

/// Like [`main`], with further tests.
pub fn main_with<R: Runner>(package: &str, others: Vec<Trial>) -> ExitCode {
    let folder = Path::new(package).join("tests/scripts");
    let mut scripts: Vec<_> = fs::read_dir(folder).unwrap().map(|it| it.unwrap().path()).collect();
    scripts.retain(|path| path.extension().is_none_or(|extension| extension != "rs"));
    scripts.sort();
    let check: fn(&Path) -> Result<(), Failed> = check::<R>;
    let trials = scripts.into_iter().map(|path| {
        let name = path.file_stem().unwrap().to_string_lossy().into_owned();
        Trial::test(name, move || check(&path))
    });
    libtest_mimic::run(&Arguments::from_args(), trials.chain(others).collect()).exit_code()
}

fn check<R: Runner>(path: &Path) -> Result<(), Failed> {
    let expected = fs::read_to_string(path)?;
    let actual = played::<R>(&expected)?;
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
fn played<R: Runner>(script: &str) -> Result<String, Failed> {
    let mut runner = R::default();
    let mut played = String::new();
    for line in script.lines().filter(|line| !line.starts_with(' ')) {
        played += &format!("{line}\n");
        if !line.is_empty() && !line.starts_with('#') {
            let output = catch_unwind(AssertUnwindSafe(|| runner.run_line(line)));
            for output_line in output.map_err(|_| format!("the last line panics:\n{played}"))? {
                played += &format!("    {output_line}\n");
            }
        }
    }
    Ok(played)
}
