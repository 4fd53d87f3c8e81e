//! Checks that ARCHITECTURE.md is short and lists exactly the crates that exist.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::Result;

use super::{CRATE_FOLDERS, crates, text};

/// The file's path from the root.
const MAP: &str = "ARCHITECTURE.md";

/// The length limit, which keeps the overview readable.
const LINES_MAX: usize = 250;

pub(super) fn check() -> Result<Vec<String>> {
    let Ok(map) = text(Path::new(MAP)) else {
        return Ok(vec![format!("{MAP} is missing")]);
    };
    let mut problems = Vec::from_iter(excess_length(&map));
    for folder in CRATE_FOLDERS {
        problems.extend(differences(&map, folder, &crates(folder)?));
    }
    Ok(problems)
}

fn excess_length(map: &str) -> Option<String> {
    let lines = map.lines().count();
    (lines > LINES_MAX).then(|| format!("{MAP} has {lines} lines, more than {LINES_MAX}"))
}

fn differences(map: &str, folder: &str, crates: &[String]) -> Vec<String> {
    let named = named(map, folder);
    let exist: BTreeSet<&str> = crates.iter().map(String::as_str).collect();
    let missing =
        exist.difference(&named).map(|name| format!("{MAP} does not name `{folder}/{name}`"));
    let gone = named
        .difference(&exist)
        .map(|name| format!("{MAP} names `{folder}/{name}`, which does not exist"));
    missing.chain(gone).collect()
}

/// Every crate that the map names as `FOLDER/NAME`.
fn named<'a>(map: &'a str, folder: &str) -> BTreeSet<&'a str> {
    let prefix = format!("{folder}/");
    let after = map.split(&prefix).skip(1);
    let names =
        after.map(|rest| rest.split(|c: char| !c.is_ascii_lowercase()).next().unwrap_or_default());
    names.filter(|name| !name.is_empty()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_map_names_what_exists() {
        let crates = ["base", "wire"].map(String::from);
        let count = |map| differences(map, "crates", &crates).len();
        assert_eq!(count("`crates/base` then `crates/wire/src`: under crates/"), 0);
        assert_eq!(count("`crates/base`, `crates/zab`"), 2);
        assert_eq!(count("`crates/base`, `dev/wire`"), 1);
        assert!(excess_length(&"\n".repeat(LINES_MAX + 1)).is_some());
    }
}
