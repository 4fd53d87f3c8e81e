//! Checks that code for one operating system stays in `crates/platform`.

use std::path::Path;

use anyhow::Result;

use super::{files, text};

/// The platform crate, what exists only on Linux, and the files that leave that out elsewhere.
const EXEMPT: &[&str] = &[
    "crates/platform",
    "crates/bench",
    "crates/image",
    "crates/rookeeper/src/allocator.rs",
    "crates/rookeeper/src/main.rs",
    "crates/rookeeper/src/reference.rs",
];

const INTERFACES: &[&str] =
    &["std::os::", "rustix::", "libc::", "::unix::", "::windows::", "\"/proc", "\"/sys/"];
const CONDITIONS: &[&str] = &["unix", "windows", "target_os", "target_family", "target_vendor"];

pub(super) fn check() -> Result<Vec<String>> {
    let mut problems = Vec::new();
    for file in files("crates", &["rs"])? {
        problems.extend(of_file(&file, &text(&file)?));
    }
    Ok(problems)
}

/// Reports the first such line outside tests.
fn of_file(file: &Path, source: &str) -> Option<String> {
    if EXEMPT.iter().any(|it| file.starts_with(it))
        || file.with_extension("").iter().any(|part| part == "tests")
    {
        return None;
    }
    // The attributes of the test module follow the last empty line before it.
    let before_tests = source.split_once("mod tests {").and_then(|it| it.0.rsplit_once("\n\n"));
    let is_specific = |line: &str| {
        let has = |words: &[&str]| words.iter().any(|word| line.contains(word));
        has(INTERFACES)
            || has(&["cfg_select!"])
            || has(&["cfg(", "cfg!(", "cfg_attr("]) && has(CONDITIONS)
    };
    let line = before_tests.map_or(source, |it| it.0).lines().position(is_specific)? + 1;
    Some(format!("{}:{line} depends on the system; move it to crates/platform", file.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_tests_and_the_platform_crate_may_name_a_system() {
        let is_found = |file, source: &str| of_file(Path::new(file), source).is_some();
        for line in ["#[cfg(not(windows))]", "use std::os::unix;", "read(\"/proc/1\")"] {
            assert!(is_found("crates/cli/src/a.rs", &format!("{line}\n\nmod tests {{")), "{line}");
            assert!(!is_found("crates/cli/src/a.rs", &format!("\n\n{line}\nmod tests {{\n{line}")));
            assert!(!is_found("crates/platform/src/a.rs", line));
        }
    }
}
