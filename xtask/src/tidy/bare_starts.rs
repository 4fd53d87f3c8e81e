//! Checks that tests start the binary through the harness's `Runner`, which clears the environment.

use std::path::Path;

use anyhow::Result;

use super::{SOURCES, files, text};

/// The folders of test code, by name. `portable` cannot use the harness, which needs Linux.
const CHECKED: &[&str] = &["dev", "tests"];
const EXEMPT: &[&str] = &["portable", "fixtures"];

/// What the argument of `Command::new` contains if it is the product, in lower case.
const NAMES: &[&str] = &["binary", "rookeeper"];

pub(super) fn check() -> Result<Vec<String>> {
    let mut problems = Vec::new();
    for folder in SOURCES {
        for file in files(folder, &["rs"])? {
            problems.extend(of_file(&file, &text(&file)?));
        }
    }
    Ok(problems)
}

fn of_file(file: &Path, source: &str) -> Vec<String> {
    let is_in = |folders: &[&str]| file.iter().any(|part| folders.iter().any(|it| part == *it));
    if !is_in(CHECKED) || is_in(EXEMPT) {
        return Vec::new();
    }

    let starts = source.match_indices("Command::new(").filter(|(offset, call)| {
        let program = source[offset + call.len()..].split(')').next().unwrap_or_default();
        NAMES.iter().any(|name| program.to_lowercase().contains(name))
    });
    let lines = starts.map(|(offset, _)| source[..offset].matches('\n').count() + 1);
    lines.map(|line| format!("{}:{line} starts the binary; use `Runner`", file.display())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_portable_tests_may_start_the_binary_themselves() {
        let count = |file, source: &str| of_file(Path::new(file), source).len();

        for program in
            ["workspace::binary()", "\n&self.binary", "env!(\"CARGO_BIN_EXE_rookeeper\")"]
        {
            let source = format!("Command::new({program})");
            assert_eq!(count("tests/server/main.rs", &source), 1, "{source}");
            assert_eq!(count("dev/measure/src/main.rs", &source), 1, "{source}");
            assert_eq!(count("tests/portable/main.rs", &source), 0, "{source}");
        }
        assert_eq!(count("tests/server/main.rs", "Command::new(\"cp\").arg(binary())"), 0);
    }
}
