//! The sections after the main table. Each can be measured and published by itself.

use std::collections::BTreeSet;

use anyhow::Result;

use super::{ensure_measured, fill, hardware, summarize};
use crate::gray::{self, SCENARIOS};
use crate::record::RecordStore;
use crate::row::{Row, Section};
use crate::rows::ROWS;
use crate::summary::Summary;

/// The sections in the order of the page, with their templates. A template starts with its heading.
const TEMPLATES: &[(Section, &str)] = &[
    (Section::Applications, include_str!("applications.md")),
    (Section::Etcd, include_str!("etcd.md")),
    (Section::Tls, include_str!("tls.md")),
    (Section::Operations, include_str!("operations.md")),
    (Section::History, include_str!("history.md")),
    (Section::Isolation, include_str!("isolation.md")),
    (Section::Failover, include_str!("failover.md")),
    (Section::GrayFailures, include_str!("gray-failures.md")),
];

/// The figures of the TLS section. The other sections show all metrics of their rows.
const TLS: &[(&str, &str)] = &[
    ("R4-TLS", "ops_per_s"),
    ("R4-TLS", "p99_us"),
    ("W3-TLS", "ops_per_s"),
    ("W3-TLS", "p99_us"),
    ("M3-TLS", "bytes_each"),
];

/// Splits a page into its main part and its sections.
pub(super) fn split(page: &str) -> (&str, Vec<(Section, &str)>) {
    let (mut main, mut sections) = (page, Vec::new());
    for &(section, template) in TEMPLATES.iter().rev() {
        let heading = format!("\n{}\n", template.lines().next().unwrap_or_default());
        if let Some(start) = main.find(&heading) {
            sections.push((section, &main[start..]));
            main = &main[..start];
        }
    }
    (main, sections)
}

/// Returns the text after the main part. The sections `rewritten` come from the records, and the
/// others from `old_page`.
///
/// # Errors
/// Returns an error if the records lack a figure of a rewritten section.
pub(super) fn render(old_page: &str, rewritten: &[Section], store: &RecordStore) -> Result<String> {
    let (_, old_sections) = split(old_page);
    let mut text = String::new();
    for &(section, template) in TEMPLATES {
        let old = old_sections.iter().find(|it| it.0 == section).map_or("", |it| it.1);
        if !rewritten.contains(&section) {
            text += old;
        } else if section == Section::GrayFailures {
            text += &format!("\n{}", fill_gray_failures(template, store)?);
        } else {
            let summaries = summaries(section, old, store)?;
            ensure_measured(&summaries)?;
            text += &format!("\n{}", fill(template, section, &summaries));
        }
    }
    Ok(text)
}

fn fill_gray_failures(template: &str, store: &RecordStore) -> Result<String> {
    let (tables, records) = gray::recorded_tables(store)?;
    let rounds = records.chunk_by(|a, b| a.subject == b.subject).map(|it| it.len().to_string());
    let rounds = Vec::from_iter(BTreeSet::from_iter(rounds)).join(" or ");
    let text = template.replace("{table}", &tables).replace("{rounds}", &rounds);
    Ok(text.replace("{hardware}", &hardware(records)))
}

/// Returns the sections that are on `old_page` or have records.
pub(super) fn present(old_page: &str, store: &RecordStore) -> Vec<Section> {
    let recorded = ROWS.iter().filter(|row| !store.newest(row.id).is_empty());
    let published = split(old_page).1.into_iter().map(|(section, _)| section);
    let has_gray = SCENARIOS.iter().any(|it| !store.newest(it.id).is_empty());
    let gray = has_gray.then_some(Section::GrayFailures);
    published.chain(recorded.map(|row| row.setup.section)).chain(gray).collect()
}

/// Returns the ids of the rows in the sections that are [`present`].
pub(super) fn rows(old_page: &str, store: &RecordStore) -> Result<Vec<&'static str>> {
    let mut ids = Vec::new();
    for section in present(old_page, store) {
        ids.extend(summaries(section, old_page, store)?.iter().map(|it| it.row.id));
    }
    Ok(ids)
}

/// A long row is included if it has records or is in `old_text`.
fn summaries(section: Section, old_text: &str, store: &RecordStore) -> Result<Vec<Summary>> {
    if section == Section::Tls {
        return summarize(TLS.iter().copied(), store);
    }
    let is_shown = |row: &&Row| {
        !row.setup.is_long || old_text.contains(row.title) || !store.newest(row.id).is_empty()
    };
    let rows = ROWS.iter().filter(|row| row.setup.section == section).filter(is_shown);
    summarize(rows.flat_map(|row| row.metrics.iter().map(|it| (row.id, it.key))), store)
}
