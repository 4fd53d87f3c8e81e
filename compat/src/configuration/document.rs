//! Generates sections of `docs/compat/configuration.md` from the code and the case table, so that
//! they stay accurate.

use std::fmt::Write as _;
use std::fs;
use std::path::PathBuf;

use crate::workspace;
use anyhow::{Context, Result};
use server::config::table::{KEYS, Key, Scope, Support};

use super::{Case, Table};

/// Returns the document's path.
pub fn path() -> PathBuf {
    workspace::root().join("docs/compat/configuration.md")
}

/// Returns the document with its generated sections updated.
pub fn render(document: &str, table: &Table) -> Result<String> {
    let document = replace(document, "keys", &keys())?;
    replace(&document, "differences", &differences(table))
}

/// Updates the generated sections of the document on disk.
pub fn save(table: &Table) -> Result<()> {
    let document = fs::read_to_string(path())?;
    Ok(fs::write(path(), render(&document, table)?)?)
}

/// Replaces the text between the marker comments of `part` with `generated`.
fn replace(document: &str, part: &str, generated: &str) -> Result<String> {
    let (begin, end) = (format!("<!-- {part} -->\n"), format!("<!-- end of {part} -->"));
    let (before, rest) = document.split_once(&begin).with_context(|| format!("no {begin}"))?;
    let (_, after) = rest.split_once(&end).with_context(|| format!("no {end}"))?;
    Ok(format!("{before}{begin}{generated}{end}{after}"))
}

fn keys() -> String {
    let mut rows = String::from("| key | given | here |\n|---|---|---|\n");
    for key in KEYS {
        let _ = writeln!(rows, "| `{}` | {} | {} |", key.name, key_scope(key), key_support(key));
    }
    rows
}

fn key_scope(key: &Key) -> &'static str {
    match key.scope {
        Scope::File(_) => "`zoo.cfg`",
        Scope::Property => "`zoo.cfg`, `-Dzookeeper.`",
        Scope::Define => "`-D` only",
    }
}

fn key_support(key: &Key) -> String {
    match key.support {
        Support::Implemented => "implemented".to_owned(),
        Support::Ensemble => "for members of an ensemble".to_owned(),
        Support::Client => "for clients and tools".to_owned(),
        Support::Ignored(reason) => format!("ignored: {reason}"),
        Support::Unsupported(reason) => format!("ignored with a warning: {reason}"),
        Support::Refused(reason) => format!("refused unless `false`: {reason}"),
    }
}

fn differences(table: &Table) -> String {
    let mut rows = String::from("| case | Apache ZooKeeper | here | why |\n|---|---|---|---|\n");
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
