//! Checks that tests start the binary through the harness's `Runner`, which clears the environment.

use std::path::Path;

use anyhow::Result;

use super::{SOURCES, files, text};

/// The folders of test code, by name.
const CHECKED: &[&str] = &["dev", "tests"];

/// `portable` cannot use the harness, which needs Linux.
const EXEMPT: &str = "tests/portable";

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
    let is_checked = file.iter().any(|part| CHECKED.iter().any(|folder| part == *folder));
    if !is_checked || file.starts_with(EXEMPT) {
        return Vec::new();
    }

    let starts = source.match_indices("Command::new(").filter(|(offset, call)| {
        let program = first_argument(&source[offset + call.len()..]);

        // A variable stands for the value of its last `let`.
        let binding = format!("let {} = ", program.trim().trim_start_matches('&'));
        let value = source[..*offset].rsplit_once(&binding).and_then(|it| it.1.split(';').next());

        let text = value.unwrap_or(program).to_lowercase();
        NAMES.iter().any(|name| text.contains(name))
    });
    let lines = starts.map(|(offset, _)| source[..offset].matches('\n').count() + 1);
    lines.map(|line| format!("{}:{line} starts the binary; use `Runner`", file.display())).collect()
}

/// The text up to the parenthesis that closes the call.
fn first_argument(rest: &str) -> &str {
    let mut depth = 0;
    let end = rest.find(|character| {
        depth += i32::from(character == '(') - i32::from(character == ')');
        depth < 0
    });
    &rest[..end.unwrap_or(rest.len())]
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
            assert_eq!(count("tests/server/start.rs", &source), 1, "{source}");
            assert_eq!(count("dev/measure/src/main.rs", &source), 1, "{source}");
            assert_eq!(count("tests/portable/main.rs", &source), 0, "{source}");
        }
        for source in [
            "let program = workspace::binary();\nCommand::new(&program)",
            "Command::new(workspace::target().join(\"release/rookeeper\"))",
        ] {
            assert_eq!(count("tests/server/fixtures/start.rs", source), 1, "{source}");
        }
        assert_eq!(count("tests/server/start.rs", "Command::new(\"cp\").arg(binary())"), 0);
    }
}
