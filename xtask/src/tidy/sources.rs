//! Checks the sources: file length, no ignored tests, and `no_std` in the core crates.

use std::path::Path;

use anyhow::Result;

use super::{SOURCES, crates, files, text};

/// A longer file should be split by topic.
const LINES_MAX: usize = 1000;

/// The crates that do no I/O and read no clock. `no_std` enforces this.
const PURE: &[&str] = &["base", "wire", "tree", "node", "zab", "session"];

pub(super) fn check() -> Result<Vec<String>> {
    let mut problems = impure()?;
    for folder in SOURCES {
        for file in files(folder, &["rs"])? {
            problems.extend(of_file(&file, &text(&file)?));
        }
    }
    Ok(problems)
}

fn of_file(file: &Path, source: &str) -> Vec<String> {
    let lines = source.lines().count();
    let long = (lines > LINES_MAX)
        .then(|| format!("{} has {lines} lines, more than {LINES_MAX}", file.display()));
    let numbered = source.lines().enumerate();
    let ignored = numbered.filter(|(_, line)| line.trim_start().starts_with("#[ignore"));
    let ignored = ignored.map(|(n, _)| format!("{}:{} ignores a test", file.display(), n + 1));
    long.into_iter().chain(ignored).collect()
}

/// Reports the pure crates that are not `no_std`.
fn impure() -> Result<Vec<String>> {
    let mut problems = Vec::new();
    for name in crates()?.iter().filter(|name| PURE.contains(&name.as_str())) {
        let root = Path::new("crates").join(name).join("src/lib.rs");
        if !text(&root)?.lines().any(|line| line == "#![no_std]") {
            problems.push(format!("{} is not #![no_std]", root.display()));
        }
    }
    Ok(problems)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_files_and_ignored_tests_are_found() {
        let file = Path::new("x.rs");
        assert!(of_file(file, "fn x() {}\n").is_empty());
        assert_eq!(of_file(file, "    #[ignore = \"slow\"]\n"), ["x.rs:1 ignores a test"]);
        assert_eq!(of_file(file, &"\n".repeat(LINES_MAX + 1)).len(), 1);
    }
}
