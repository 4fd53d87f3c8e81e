//! The tree of process tests in `tests/`, and the names that select a part of it.
//!
//! A suite is any folder or file of the tree. Its path, such as `server/disk/crash`, is also the
//! module of its tests in the programs `fast` and `slow`. A few subjects are programs of their own.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};

use crate::workspace::{files, root};

/// The package that the tree belongs to.
const PACKAGE: &str = "rookeeper";

/// The subjects that are programs of their own.
const OWN_PROGRAMS: [&str; 3] = ["build", "configuration", "portable"];

/// The program that a plain `cargo test` does not run, as a nextest filter.
pub(super) const SLOW_PROGRAM: &str = "binary_id(=rookeeper::slow)";

fn sources() -> Result<Vec<PathBuf>> {
    files(&["tests/*.rs", ":!tests/fast.rs", ":!tests/slow.rs"])
}

/// The suite of a source file. The root of a program or of a module stands for its folder.
fn suite_of(file: &Path) -> String {
    let path = file.with_extension("");
    let parts = path.iter().skip(1).map(|part| part.to_string_lossy());
    let parts = parts.filter(|part| !["main", "mod"].contains(&part.as_ref()));
    Vec::from_iter(parts).join("/")
}

/// The path of each suite.
pub(super) fn paths() -> Result<BTreeSet<String>> {
    let mut paths = BTreeSet::new();
    for file in sources()? {
        let suite = suite_of(&file);
        paths.extend(suite.match_indices('/').map(|(end, _)| suite[..end].to_owned()));
        paths.insert(suite);
    }
    Ok(paths)
}

/// Each name of a suite: its path, and every end of that path.
pub(super) fn names() -> Result<Vec<String>> {
    let mut names = BTreeSet::new();
    for path in paths()? {
        names.extend(path.match_indices('/').map(|(start, _)| path[start + 1..].to_owned()));
        names.insert(path);
    }
    Ok(names.into_iter().collect())
}

/// A nextest filter for the suite with this path, or else for all whose path ends with it.
pub(super) fn filter(name: &str) -> Result<String> {
    filter_among(&paths()?, name)
}

fn filter_among(paths: &BTreeSet<String>, name: &str) -> Result<String> {
    if paths.contains(name) {
        return Ok(filter_of_path(name));
    }

    let end = format!("/{name}");
    let matching = paths.iter().filter(|path| path.ends_with(&end));
    let filters: Vec<String> = matching.map(|path| filter_of_path(path)).collect();
    ensure!(!filters.is_empty(), "no folder or file in tests/ is named `{name}`");
    Ok(format!("({})", filters.join(" | ")))
}

fn filter_of_path(path: &str) -> String {
    let subject = path.split('/').next().unwrap_or(path);
    if OWN_PROGRAMS.contains(&subject) {
        return format!("binary_id(={PACKAGE}::{subject})");
    }

    let module = path.replace('/', "::");
    format!("(binary_id(/^{PACKAGE}::(fast|slow)$/) & test(/^{module}::/))")
}

/// The path of a test in the tree, from nextest's id of its program and its name.
pub(super) fn path_of(program: &str, name: &str) -> Option<String> {
    let program = program.strip_prefix(PACKAGE)?.strip_prefix("::")?;
    let path = name.replace("::", "/");
    Some(if OWN_PROGRAMS.contains(&program) { format!("{program}/{path}") } else { path })
}

/// Fails if a file has tests, but none of them is among `built`, which has programs and test names.
/// Neither the compiler nor Cargo reports a file that no program declares.
pub(super) fn ensure_all_built(built: &[(String, String)]) -> Result<()> {
    let tests: Vec<String> =
        built.iter().filter_map(|(program, name)| path_of(program, name)).collect();

    for file in sources()? {
        let start = format!("{}/", suite_of(&file));
        let has_tests = fs::read_to_string(root().join(&file))?.contains("#[test]");
        ensure!(
            !has_tests || tests.iter().any(|test| test.starts_with(&start)),
            "no program has the tests of {}; declare it in tests/fast.rs or tests/slow.rs",
            file.display()
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_selects_its_path_or_else_each_path_that_ends_with_it() {
        let paths = ["a", "a/b", "c", "c/a", "c/b", "c/ab"].map(String::from).into();
        let filter = |name| filter_among(&paths, name);

        assert_eq!(filter("a").unwrap(), "(binary_id(/^rookeeper::(fast|slow)$/) & test(/^a::/))");
        assert_eq!(filter("b").unwrap().matches("::b::/)").count(), 2);
        assert!(!filter("b").unwrap().contains("ab::"));
        assert!(filter("d").is_err());
    }

    #[test]
    fn a_file_that_no_program_has_is_reported() {
        let built = [("rookeeper::build".to_owned(), "a_test".to_owned())];

        let error = ensure_all_built(&built).unwrap_err().to_string();

        assert!(error.starts_with("no program has the tests of tests/commands/"), "{error}");
    }
}
