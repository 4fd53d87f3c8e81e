//! Checks the sources: file length, ignored tests, the form of mutants, and `no_std` in the core.

use std::path::Path;

use anyhow::Result;

use super::{SOURCES, crates, files, text};

/// A longer file should be split by topic.
const LINES_MAX: usize = 1000;

/// The crates that do no I/O and read no clock. `no_std` enforces this.
const PURE: &[&str] = &["base", "formats", "wire", "tree", "node", "zab", "session"];

/// The folders whose code may ask for a mutant directly, as tests may. Others use `base::mutant!`.
const MAY_QUERY_MUTANTS: &[&str] = &["crates/base", "xtask"];

pub(super) fn check() -> Result<Vec<String>> {
    let mut problems = impure()?;
    for folder in SOURCES {
        for file in files(folder, &["rs"])? {
            let source = text(&file)?;
            problems.extend(of_file(&file, &source));
            if !MAY_QUERY_MUTANTS.iter().any(|folder| file.starts_with(folder)) {
                problems.extend(mutant_query(&file, &source));
            }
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

/// Reports the first use of `is_planted` outside tests.
fn mutant_query(file: &Path, source: &str) -> Option<String> {
    let is_test = file.with_extension("").iter().any(|part| part == "tests");
    let product = source.split("#[cfg(test)]\nmod tests {").next().filter(|_| !is_test)?;
    let line = product.lines().position(|line| line.contains("is_planted"))? + 1;
    Some(format!("{}:{line} uses is_planted; write a `mutant!` statement", file.display()))
}

/// Reports the pure crates that are not `no_std`.
fn impure() -> Result<Vec<String>> {
    let mut problems = Vec::new();
    for name in crates("crates")?.iter().filter(|name| PURE.contains(&name.as_str())) {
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

    #[test]
    fn only_tests_may_query_mutants() {
        let query = |file, source| mutant_query(Path::new(file), source);
        let problem = "x.rs:2 uses is_planted; write a `mutant!` statement";
        assert_eq!(query("x.rs", "#[cfg(test)]\nmod tests; is_planted(M)").unwrap(), problem);
        assert_eq!(query("x.rs", "#[cfg(test)]\nmod tests { is_planted(M) }"), None);
        assert_eq!(query("x/tests.rs", "is_planted(M)"), None);
    }
}
