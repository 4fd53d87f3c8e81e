//! Checks the compatibility ledger: every cited id exists, and every id is cited.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::Result;

use super::{files, text};

/// The ledger's path from the root. Each entry is a table row that starts with its id.
const LEDGER: &str = "docs/reference/compatibility.md";

/// The folders that are searched for citations.
const CITING: &[&str] = &["crates", "dev", "tests"];

/// The extensions of the files that are searched.
const ENDS: &[&str] = &["rs", "java", "js", "toml"];

pub(super) fn check() -> Result<Vec<String>> {
    let Ok(ledger) = text(Path::new(LEDGER)) else {
        return Ok(vec![format!("{LEDGER} is missing")]);
    };
    let mut cited = BTreeMap::new();
    for folder in CITING {
        for file in files(folder, ENDS)? {
            for id in ids(&text(&file)?) {
                cited.entry(id).or_insert_with(|| file.display().to_string());
            }
        }
    }
    Ok(problems(&ledger, &cited))
}

fn problems(ledger: &str, cited: &BTreeMap<String, String>) -> Vec<String> {
    let mut problems = Vec::new();
    let mut entries = BTreeSet::new();
    for row in ledger.lines().filter_map(|line| line.strip_prefix("| C-")) {
        let id = format!("C-{}", row.split_whitespace().next().unwrap_or_default());
        if !entries.insert(id.clone()) {
            problems.push(format!("{LEDGER} has {id} twice"));
        }
    }
    let unknown = cited.iter().filter(|(id, _)| !entries.contains(*id));
    problems.extend(
        unknown.map(|(id, file)| format!("{file} cites {id}, which {LEDGER} does not have")),
    );
    let idle = entries.iter().filter(|id| !cited.contains_key(*id));
    problems.extend(idle.map(|id| format!("{LEDGER} has {id}, which neither code nor test cites")));
    problems
}

/// The ids that appear as whole words in a text: `C-`, a number, and an optional letter.
fn ids(text: &str) -> BTreeSet<String> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '-');
    words.filter(|word| is_id(word)).map(String::from).collect()
}

fn is_id(word: &str) -> bool {
    word.strip_prefix("C-").is_some_and(|number| {
        number.starts_with(|c: char| c.is_ascii_digit())
            && number.bytes().all(|b| b.is_ascii_digit() || b.is_ascii_lowercase())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEDGER: &str = "| id | behaviour |\n|---|---|\n| C-001 | one |\n| C-2b | two |\n";

    fn check(code: &str) -> Vec<String> {
        let cited = ids(code).into_iter().map(|id| (id, "x.rs".to_owned())).collect();
        problems(LEDGER, &cited)
    }

    #[test]
    fn ledger_and_code_agree() {
        assert!(check("// C-001, C-2b.").is_empty());
        assert_eq!(
            check("// C-001"),
            ["docs/reference/compatibility.md has C-2b, which neither code nor test cites"]
        );
        assert_eq!(
            check("(C-001) C-2b C-003"),
            ["x.rs cites C-003, which docs/reference/compatibility.md does not have"]
        );
        assert!(check("C-001 C-2b CRC-32 C-abc").is_empty());
    }
}
