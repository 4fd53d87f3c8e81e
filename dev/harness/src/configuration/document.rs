//! Generates the differences from Java in `docs/reference/configuration.md` from the case table.

use std::fmt::Write as _;
use std::fs;
use std::path::PathBuf;

use crate::processes::workspace;
use anyhow::{Context, Result};

use super::{Case, Table};

/// Returns the document's path.
pub fn path() -> PathBuf {
    workspace::root().join("docs/reference/configuration.md")
}

/// Returns the document with its generated sections updated.
pub fn render(document: &str, table: &Table) -> Result<String> {
    replace(document, "differences", &differences(table))
}

/// Updates the generated sections of the document on disk.
pub fn save(table: &Table) -> Result<()> {
    let document = fs::read_to_string(path())?;
    Ok(fs::write(path(), render(&document, table)?)?)
}

/// Replaces the text between the marker comments of `part` with `generated`.
pub fn replace(document: &str, part: &str, generated: &str) -> Result<String> {
    let (begin, end) = (format!("<!-- {part} -->\n"), format!("<!-- end of {part} -->"));
    let (before, rest) = document.split_once(&begin).with_context(|| format!("no {begin}"))?;
    let (_, after) = rest.split_once(&end).with_context(|| format!("no {end}"))?;
    Ok(format!("{before}{begin}{generated}{end}{after}"))
}

fn differences(table: &Table) -> String {
    let mut rows =
        String::from("| case | Apache ZooKeeper | Rookeeper | reason |\n|---|---|---|---|\n");
    for case in table.case.iter().filter(|case| !case.agrees()) {
        let why = case.why.as_deref().unwrap_or_default();
        let (java, ours) = (outcome(&case.java, case), outcome(&case.ours, case));
        let _ = writeln!(rows, "| {} | {java} | {ours} | {why} |", case.name);
    }
    rows
}

/// Formats an outcome without values or messages, except for values in which the servers differ.
fn outcome(text: &str, case: &Case) -> String {
    let both_start = case.java.starts_with("starts") && case.ours.starts_with("starts");
    let short = text.split_once(": ").map_or(text, |(short, _)| short);
    if !both_start {
        return short.to_owned();
    }
    let other = if text == case.java { &case.ours } else { &case.java };
    let own = text.split(' ').filter(|word| !other.split(' ').any(|theirs| theirs == *word));
    format!("{short}: `{}`", own.collect::<Vec<_>>().join(" "))
}
