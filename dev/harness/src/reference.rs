//! Keeps the generated sections of the pages in `docs/reference` current.

use std::fs;

use anyhow::{Context, Result, ensure};

use crate::processes::workspace;

/// Checks that the marked sections of a page have the given text, or writes it if `BLESS` is set.
///
/// `test` is the argument list of `cargo test` that runs the caller, for the error message.
pub fn check_sections(name: &str, sections: &[(&str, String)], test: &str) -> Result<()> {
    let path = workspace::root().join(format!("docs/reference/{name}.md"));
    let current = fs::read_to_string(&path).with_context(|| path.display().to_string())?;

    let mut expected = current.clone();
    for (marker, text) in sections {
        expected = replace_section(&expected, marker, text)?;
    }

    if std::env::var_os("BLESS").is_some() {
        return Ok(fs::write(&path, expected)?);
    }
    ensure!(current == expected, "{} is stale; run: BLESS=1 cargo test {test}", path.display());
    Ok(())
}

/// Replaces the text between the two comments that `marker` names.
fn replace_section(page: &str, marker: &str, text: &str) -> Result<String> {
    let begin = format!("<!-- {marker} -->\n");
    let end = format!("<!-- end of {marker} -->");
    let (before, rest) = page.split_once(&begin).with_context(|| format!("no {begin}"))?;
    let (_, after) = rest.split_once(&end).with_context(|| format!("no {end}"))?;
    Ok(format!("{before}{begin}{text}{end}{after}"))
}
