//! Reads the table "Sharing a path" of `docs/recipes.md`.

use std::{fmt, fs};

use anyhow::{Context, Result, ensure};
use harness::workspace;

const HEADER: &str = "| layout | Rust | command | Curator | kazoo |";

/// The columns after the first.
const COLUMNS: [Column; 4] = [Column::Rust, Column::Command, Column::Curator, Column::Kazoo];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Column {
    Rust,
    Command,
    Curator,
    Kazoo,
}

pub struct Row {
    pub layout: String,
    pub entries: Vec<Entry>,
}

/// One name in the table.
#[derive(Debug, PartialEq, Eq)]
pub struct Entry {
    pub column: Column,
    /// The text between the backticks. A type with two sides has an entry for each, which ends in
    /// ` read` or ` write`.
    pub name: String,
    /// The first cell of the row.
    pub layout: String,
}

impl Entry {
    pub fn is_reader(&self) -> bool {
        self.name == "ReadLock" || self.name.ends_with("read")
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} `{}` ({})", self.column, self.name, self.layout)
    }
}

pub fn read() -> Result<Vec<Row>> {
    let page = fs::read_to_string(workspace::root().join("docs/recipes.md"))?;
    let (_, rest) = page.split_once(HEADER).context("the page has no table of shared paths")?;

    // The end of the header's line and the rule come first.
    rest.lines().skip(2).take_while(|line| line.starts_with('|')).map(parse_row).collect()
}

fn parse_row(line: &str) -> Result<Row> {
    let cells: Vec<&str> = line.split('|').map(str::trim).collect();
    ensure!(cells.len() == COLUMNS.len() + 3, "a row has the wrong number of cells: {line}");

    let layout = cells[1].to_owned();
    let mut entries = Vec::new();
    for (column, cell) in COLUMNS.into_iter().zip(&cells[2..]) {
        for name in cell.split('`').skip(1).step_by(2) {
            let sides: &[&str] =
                if name.ends_with("ReadWriteLock") { &[" read", " write"] } else { &[""] };
            let entry =
                |side| Entry { column, name: format!("{name}{side}"), layout: layout.clone() };
            entries.extend(sides.iter().map(entry));
        }
    }
    Ok(Row { layout, entries })
}
