//! Generates `docs/benchmarks.md`, its plots, and `docs/benchmarks/ensembles.md` from the records.

mod origin;
mod plot;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};

use crate::record::{Record, RecordStore};
use crate::row::Section;
use crate::rows;
use crate::subject::Subject::{Java, Null, Rookeeper};
use crate::summary::{self, Summary};
use crate::{gray, grid, published};

/// Writes the main page and its plots below `docs`. Returns the ids of the rows without records.
/// The page names those of its first table as not measured, and omits an incomplete grid.
///
/// # Errors
/// Returns an error, and writes nothing, if one of the page's tables would be empty.
pub fn write_main(docs: &Path, store: &RecordStore) -> Result<Vec<&'static str>> {
    let figures = published::TABLE.iter().flat_map(|it| it.metrics.iter().map(|key| (it.id, *key)));
    let (main, missing): (Vec<_>, Vec<_>) =
        summarize(figures, store)?.into_iter().partition(is_measured);
    let cloud = summarize_rows([published::CLOUD], store)?;
    ensure_measured(cloud.iter().chain(missing.iter().filter(|_| main.is_empty())))?;

    let missing = Vec::from_iter(per_row(&missing).map(|it| it.row));
    let mut table = summary::comparison_table(&main);
    if !missing.is_empty() {
        let titles = Vec::from_iter(missing.iter().map(|row| row.title)).join("; ");
        table += &format!("\nNot measured yet: {titles}.\n");
    }

    let mut cells = summarize_rows(grid::ids(), store)?;
    let mut missing = Vec::from_iter(missing.iter().map(|row| row.id));
    missing.extend(cells.iter().filter(|it| !is_measured(it)).map(|it| it.row.id));
    if !cells.iter().all(is_measured) {
        cells.clear();
    }

    let rows = per_row(&main).chain(per_row(&cloud));
    let mut records = Vec::from_iter(rows.flat_map(|it| named(it.row.title, it)));
    records.extend(cells.iter().flat_map(|it| named("The grid", it)));
    let page = include_str!("main.md")
        .replace("{table}", &table)
        .replace("{cloud}", &summary::table(Section::Cloud, &cloud))
        .replace("{grid}", &grid_section(&cells))
        .replace("{origin}", &origin::describe(&records))
        .replace("{flags}", &java_flags(&records));

    fs::create_dir_all(docs.join("benchmarks"))?;
    fs::write(docs.join("benchmarks/ratios.svg"), plot::ratios(per_row(&main))?)?;
    if !cells.is_empty() {
        fs::write(docs.join("benchmarks/grid.svg"), plot::grid(&cells)?)?;
    }
    fs::write(docs.join("benchmarks.md"), page)?;
    Ok(missing)
}

/// Returns the section on the grid, which is empty without cells.
fn grid_section(cells: &[Summary]) -> String {
    let Some(rounds) = cells.iter().map(Summary::rounds).min() else { return String::new() };

    let is_met = |it: &Summary| {
        !it.has_failed(Rookeeper) && it.ratio().is_some_and(|it| it.median >= grid::RATIO_MIN)
    };
    let missed = Vec::from_iter(cells.iter().filter(|it| !is_met(it)).cloned());

    let mut verdict = format!(
        "The vertical line is the target of {}×, which {} of {} cells reach. Rounds per cell: at least {rounds}.",
        grid::RATIO_MIN,
        cells.len() - missed.len(),
        cells.len(),
    );
    if !missed.is_empty() {
        verdict += &format!("\nThese cells do not:\n\n{}", summary::comparison_table(&missed));
    }
    include_str!("grid.md").replace("{verdict}", verdict.trim_end())
}

/// Writes the page on larger ensembles, isolation and gray failures below `docs`.
///
/// # Errors
/// Returns an error, and writes nothing, if the records lack a figure of the page.
pub fn write_ensembles(docs: &Path, store: &RecordStore) -> Result<()> {
    let leader = summarize_rows(published::leader_cost_ids(), store)?;
    let isolation = summarize_rows(published::ISOLATION.iter().copied(), store)?;
    ensure_measured(leader.iter().chain(&isolation))?;
    let (gray_tables, gray_records) = gray::recorded_tables(store)?;

    let mut records = Vec::from_iter(per_row(&leader).flat_map(|it| named("Larger ensembles", it)));
    records.extend(per_row(&isolation).flat_map(|it| named("Isolation", it)));
    records.extend(gray_records.iter().map(|it| ("Gray failures", *it)));

    let rounds =
        gray_records.chunk_by(|a, b| a.subject == b.subject).map(|it| it.len().to_string());
    let page = include_str!("ensembles.md")
        .replace("{origin}", &origin::describe(&records))
        .replace("{leader}", &summary::leader_cost_table(&leader))
        .replace("{isolation}", &summary::table(Section::Isolation, &isolation))
        .replace("{gray}", &gray_tables)
        .replace("{rounds}", &Vec::from_iter(BTreeSet::from_iter(rounds)).join(" or "));

    fs::create_dir_all(docs.join("benchmarks"))?;
    Ok(fs::write(docs.join("benchmarks/ensembles.md"), page)?)
}

/// Returns the flags that the JVMs of these records have run with, one per line.
fn java_flags(records: &[(&str, &Record)]) -> String {
    let of_java = records.iter().filter(|(_, record)| record.subject == Java);
    let sets = BTreeSet::from_iter(of_java.filter_map(|(_, record)| record.version.as_deref()));
    Vec::from_iter(sets.into_iter().map(|flags| flags.replace(' ', "\n"))).join("\n\n")
}

/// Returns the first summary of each row.
fn per_row(summaries: &[Summary]) -> impl Iterator<Item = &Summary> {
    summaries.chunk_by(|a, b| a.row.id == b.row.id).map(|row| &row[0])
}

fn named<'a>(name: &'a str, summary: &'a Summary) -> impl Iterator<Item = (&'a str, &'a Record)> {
    summary.records.iter().map(move |record| (name, record))
}

/// Summarizes figures, which are given as row id and metric key.
fn summarize<'a>(
    figures: impl Iterator<Item = (&'a str, &'a str)>,
    store: &RecordStore,
) -> Result<Vec<Summary>> {
    let summary = |(id, key)| {
        let row = rows::find(id)?;
        let mut summary = Summary::of(row, *row.metrics.iter().find(|it| it.key == key)?, store);
        // An interrupted run can leave a round that only Apache ZooKeeper has.
        let ours = summary.records.iter().filter(|it| it.subject == Rookeeper);
        let rounds = BTreeSet::from_iter(ours.map(|it| it.round));
        summary.records.retain(|it| rounds.contains(&it.round));
        summary.records.retain(|it| matches!(it.subject, Java | Rookeeper));
        Some(summary)
    };
    figures.map(|it| summary(it).with_context(|| format!("unknown figure {it:?}"))).collect()
}

/// Summarizes all metrics of these rows.
fn summarize_rows<'a>(
    ids: impl IntoIterator<Item = &'a str>,
    store: &RecordStore,
) -> Result<Vec<Summary>> {
    let rows = ids.into_iter().filter_map(rows::find);
    summarize(rows.flat_map(|row| row.metrics.iter().map(|it| (row.id, it.key))), store)
}

fn ensure_measured<'a>(summaries: impl Iterator<Item = &'a Summary>) -> Result<()> {
    let missing = BTreeSet::from_iter(summaries.filter(|it| !is_measured(it)).map(|it| it.row.id));
    ensure!(
        missing.is_empty(),
        "a page is unchanged, because these rows have no records: {}; run `cargo xtask bench --published`",
        Vec::from_iter(missing).join(" ")
    );
    Ok(())
}

/// Returns true if each server that the page shows has a result or a recorded failure.
fn is_measured(summary: &Summary) -> bool {
    let servers = summary.row.setup.subjects.iter().copied();
    let mut shown = servers.filter(|it| *it != Null);
    shown.all(|server| summary.median(server).is_some() || summary.has_failed(server))
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;
    use crate::gray::SCENARIOS;
    use crate::plan::Plan;
    use crate::subject::Subject;

    struct Docs {
        folder: TempDir,
        store: RecordStore,
    }

    impl Docs {
        /// Records the first rounds of `--published`, with Rookeeper's values 8 times Java's.
        fn after(rounds: u32) -> Self {
            let folder = tempfile::tempdir().unwrap();
            let store = RecordStore::open(folder.path().join("records.jsonl")).unwrap();
            let mut docs = Self { folder, store };
            let rows = published::ids().map(str::to_owned).collect();
            let plan = Plan { rows, is_for_page: true, ..Plan::default() };
            for step in plan.steps(&docs.store).unwrap().iter().filter(|it| it.round < rounds) {
                step.rows.iter().for_each(|row| docs.add(record(row.id, step.subject, step.round)));
            }
            docs.add_gray_failures(0, 9.0);
            docs
        }

        fn add(&mut self, record: Record) {
            self.store.add(record).unwrap();
        }

        fn add_gray_failures(&mut self, round: u32, value: f64) {
            for (id, subject) in SCENARIOS.iter().flat_map(|it| [(it.id, Java), (it.id, Rookeeper)])
            {
                let figures = [("reconnect_s".into(), value)].into();
                self.add(Record { subject, figures, ..Record::example(id, round, "abc") });
            }
        }

        /// Writes both pages, and returns them as one text.
        fn page(&self) -> Result<String> {
            let docs = self.folder.path();
            write_main(docs, &self.store)?;
            write_ensembles(docs, &self.store)?;

            let main = fs::read_to_string(docs.join("benchmarks.md"))?;
            Ok(main + &fs::read_to_string(docs.join("benchmarks/ensembles.md"))?)
        }

        fn assert_once(&self, texts: &[&str]) {
            let page = self.page().unwrap();
            for text in texts {
                assert_eq!(page.matches(text).count(), 1, "{text}\n{page}");
            }
        }
    }

    fn record(id: &str, subject: Subject, round: u32) -> Record {
        let value = if subject == Java { 100.0 } else { 800.0 };
        let metrics = rows::find(id).unwrap().metrics;
        let figures = metrics.iter().map(|it| (it.key.into(), value)).collect();
        let version = (subject == Java).then(|| "-Done -Dtwo".into());
        Record { subject, version, figures, ..Record::example(id, round, "abc") }
    }

    #[test]
    fn the_published_plan_fills_the_page() {
        Docs::after(3).assert_once(&[
            "| set 32×16 | throughput | 100/s | 800/s | **8.0×** | 3 |",
            "reconnect, TLS | server CPU time | 100 s | 800 s | 0.1× | 1 |\n| one event",
            "| zones, 1 ms | 100 sets/s at the leader, mean | 3 ms | 0.10 ms | 0.80 ms | **0.1×** | 3 |",
            "| 5 voters | 800 µs | 800 B | 800 µs | 800 B | 1 |",
            "```\n-Done\n-Dtwo\n```",
        ]);
    }

    #[test]
    fn the_grid_names_its_missed_cells_and_appears_only_when_complete() {
        let mut docs = Docs::after(3);
        docs.assert_once(&[
            "which 13 of 16 cells reach. Rounds per cell: at least 3.",
            "| regions, 2 ms, 500 kB, 10/s | mean latency | 0.10 ms | 0.80 ms | **0.1×** | 3 |",
        ]);
        let chart = fs::read_to_string(docs.folder.path().join("benchmarks/grid.svg")).unwrap();
        assert!(grid::ROWS.iter().all(|row| chart.contains(row.title)), "{chart}");

        docs.add(Record { commit: "123".into(), ..record("G5", Java, 0) });
        assert_eq!(write_main(docs.folder.path(), &docs.store).unwrap(), ["G5"]);
        assert!(!docs.page().unwrap().contains("grid"));
    }

    #[test]
    fn a_run_can_be_published_after_its_first_round_but_not_in_bold() {
        let mut docs = Docs::after(1);
        docs.add(Record { figures: [("ops_per_s".into(), 1.0)].into(), ..record("W3", Java, 1) });
        docs.assert_once(&["| set 32×16 | throughput | 100/s | 800/s | 8.0× | 1 |"]);
    }

    #[test]
    fn only_rows_with_a_disturbed_round_are_marked() {
        let mut docs = Docs::after(1);
        for id in ["R4", "Q5-7", "IS-gets"] {
            docs.add(Record { stolen: 0.11, ..record(id, Rookeeper, 1) });
        }
        docs.assert_once(&["| get 32×16 † |", "| 7 voters † |", "| get 4×1000 † |"]);
        let page = docs.page().unwrap();
        assert_eq!([" † |", "\n† The host"].map(|it| page.matches(it).count()), [3, 3]);
    }

    #[test]
    fn other_commits_and_machines_are_named_with_their_rows() {
        let mut docs = Docs::after(1);
        for subject in [Java, Rookeeper] {
            docs.add(Record { commit: "123".into(), ..record("W3", subject, 0) });
        }
        let mut failed =
            Record { failure: Some("no link".into()), ..Record::example("Q5-7", 0, "456") };
        failed.machine.cpu = "another one".into();
        docs.add(failed);
        docs.assert_once(&[
            "- \"set 32×16\": 123 (2026-01-31), on the same machine.",
            "- part of \"Larger ensembles\": 456 (2026-01-31), on another one, a system;",
            "| 7 voters | 800 µs | 800 B | failed | failed |",
        ]);
    }

    #[test]
    fn the_gray_failure_section_shows_the_newest_run_unless_it_failed() {
        let mut docs = Docs::after(1);
        docs.add_gray_failures(1, 9.0);
        docs.add_gray_failures(0, 1.0);
        docs.assert_once(&[
            "killed | time to reconnect and read | 1.00 / 1.00 |\n| leader",
            "row: 1.",
        ]);
        docs.add(Record {
            failure: Some("no leader".into()),
            ..Record::example("latch", 0, "abc")
        });
        assert!(docs.page().is_err());
    }

    #[test]
    fn a_row_without_records_is_named_or_leaves_its_page_unchanged() {
        // An interrupted run at a newer commit hides the older records of its row.
        let mut docs = Docs::after(1);
        docs.add(Record { commit: "123".into(), ..record("W3", Java, 0) });
        docs.assert_once(&["Not measured yet: set 32×16."]);

        let mut docs = Docs::after(1);
        docs.add(Record { commit: "123".into(), ..record("CL", Java, 0) });
        let error = docs.page().unwrap_err().to_string();
        assert!(error.contains("no records: CL;"), "{error}");
        assert_eq!(fs::read_dir(docs.folder.path()).unwrap().count(), 1);
    }
}
