//! Summarizes the rounds of a row.

use std::collections::BTreeMap;

use crate::cloud_cases::CASES;
use crate::record::{Record, RecordStore};
use crate::row::{Metric, Row, Section, Unit};
use crate::steal;
use crate::subject::Subject;

/// A ratio from fewer rounds gives only the order of magnitude, and is not set in bold.
const BOLD_ROUNDS_MIN: usize = 3;

/// The minimum, median and maximum over several rounds.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Spread {
    /// The minimum.
    pub min: f64,
    /// The median. For an even count, this is the mean of the two middle values.
    pub median: f64,
    /// The maximum.
    pub max: f64,
}

impl Spread {
    /// Returns the spread of `values`, or `None` if there are none.
    pub fn of(values: &[f64]) -> Option<Self> {
        let mut sorted = values.to_vec();
        sorted.sort_by(f64::total_cmp);
        let (&min, &max) = (sorted.first()?, sorted.last()?);
        let median = sorted[(sorted.len() - 1) / 2].midpoint(sorted[sorted.len() / 2]);
        Some(Self { min, median, max })
    }
}

/// One metric of a row, for all subjects.
#[derive(Debug, Clone)]
pub struct Summary {
    pub row: &'static Row,
    pub metric: Metric,
    /// The records of the row's newest run.
    pub records: Vec<Record>,
}

impl Summary {
    pub fn of(row: &'static Row, metric: Metric, store: &RecordStore) -> Self {
        Self { row, metric, records: store.newest(row.id).into_iter().cloned().collect() }
    }

    /// Returns the subject's value in each round that did not fail.
    fn values(&self, subject: Subject) -> BTreeMap<u32, f64> {
        let records = self.records.iter().filter(|record| record.subject == subject);
        records.filter_map(|it| Some((it.round, *it.figures.get(self.metric.key)?))).collect()
    }

    /// Returns the subject's median over all rounds.
    pub fn median(&self, subject: Subject) -> Option<f64> {
        Some(Spread::of(&self.values(subject).into_values().collect::<Vec<_>>())?.median)
    }

    /// Returns Rookeeper's improvement factor over Apache ZooKeeper, computed per round.
    pub fn ratio(&self) -> Option<Spread> {
        self.ratio_of(Subject::Rookeeper)
    }

    fn ratio_of(&self, subject: Subject) -> Option<Spread> {
        let java = self.values(Subject::Java);
        let ratios = self.values(subject).into_iter().filter_map(|(round, ours)| {
            let java = java.get(&round)?;
            Some(if self.metric.unit.more_is_better() { ours / java } else { java / ours })
        });
        // A ratio with a zero or negative value is meaningless.
        Spread::of(&ratios.filter(|it| it.is_finite() && *it > 0.0).collect::<Vec<_>>())
    }

    /// Returns true if the subject failed in any round.
    pub fn has_failed(&self, subject: Subject) -> bool {
        self.records.iter().any(|it| it.subject == subject && it.failure.is_some())
    }

    /// Elections are summed, and the longest wait is that of all rounds.
    fn isolation_cell(&self) -> String {
        let cells = [Subject::Java, Subject::Rookeeper].map(|subject| {
            let values = self.values(subject).into_values();
            let value = match self.metric.unit {
                Unit::Count => values.reduce(|sum, it| sum + it),
                _ if self.metric.key.ends_with("_max_us") => values.reduce(f64::max),
                _ => self.median(subject),
            };
            let text = value.map(|it| format_value(it, self.metric.unit));
            self.with_failures(subject, text.map(|it| it.replace(" ms", "").replace("/s", "")))
        });
        cells.join(" / ")
    }

    fn with_failures(&self, subject: Subject, value: Option<String>) -> String {
        match (value, self.has_failed(subject)) {
            (Some(value), false) => value,
            (Some(value), true) => value + ", some rounds failed",
            (None, true) => "failed".into(),
            (None, false) => String::new(),
        }
    }

    fn cell(&self, subject: Subject) -> String {
        let text = self.median(subject).map(|it| format_value(it, self.metric.unit));
        self.with_failures(subject, text)
    }

    fn comparison_cells(&self) -> Vec<String> {
        let [java, ours, null] =
            [Subject::Java, Subject::Rookeeper, Subject::Null].map(|it| self.cell(it));
        vec![java, ours, self.format_ratio(Subject::Rookeeper), null]
    }

    fn format_ratio(&self, subject: Subject) -> String {
        let Some(ratio) = self.ratio_of(subject) else { return String::new() };
        let [min, median, max] = [ratio.min, ratio.median, ratio.max].map(|it| format!("{it:.1}"));
        let range = if min == max { String::new() } else { format!(" ({min}–{max})") };
        let rounds = self.values(subject).len().min(self.values(Subject::Java).len());
        let bold = if rounds >= BOLD_ROUNDS_MIN { "**" } else { "" };
        format!("{bold}{median}×{bold}{range}")
    }

    /// Returns the row's title, with a mark if a round was disturbed.
    pub fn title(&self) -> String {
        steal::marked(self.row.title, self.records.iter().map(|it| it.stolen))
    }

    /// Returns the number of rounds in which Rookeeper has a value.
    pub fn rounds(&self) -> usize {
        self.values(Subject::Rookeeper).len()
    }
}

type Cells = fn(&Summary) -> Vec<String>;

/// Formats a Markdown table with the columns of `section`, and one row per summary.
pub fn table(section: Section, summaries: &[Summary]) -> String {
    match section {
        Section::Main | Section::Applications | Section::Tls => {
            let columns = ["Apache ZooKeeper", "Rookeeper", "ratio", "null server"];
            format_table(&columns, Summary::comparison_cells, summaries)
        }
        Section::Grid => comparison_table(summaries),
        Section::Cloud => cloud_table(summaries),
        Section::Isolation => isolation_table(summaries),
        Section::GrayFailures => unreachable!("no setup belongs to this section"),
    }
}

/// Formats a table of both servers and their ratio.
pub fn comparison_table(summaries: &[Summary]) -> String {
    let cells = |it: &Summary| it.comparison_cells()[..3].to_vec();
    format_table(&["Apache ZooKeeper", "Rookeeper", "ratio"], cells, summaries)
}

/// Formats a table of both releases of Apache ZooKeeper. A ratio above 1 favors the newer one.
pub fn releases_table(summaries: &[Summary]) -> String {
    let mut text =
        String::from("| workload | metric | 3.9 | 3.10 | ratio |\n|---|---|--:|--:|--:|\n");

    for it in summaries {
        let cells = [
            it.cell(Subject::Java),
            it.cell(Subject::NewestJava),
            it.format_ratio(Subject::NewestJava),
        ];
        text += &format!("| {} | {} | {} |\n", it.title(), it.metric.name, cells.join(" | "));
    }
    steal::with_footnote(text)
}

/// Formats the cases of the cloud section, each beside its floor.
fn cloud_table(summaries: &[Summary]) -> String {
    let mut text = String::from(
        "| members in | load | floor | Apache ZooKeeper | Rookeeper | ratio | rounds |\n\
         |---|---|--:|--:|--:|--:|--:|\n",
    );

    let mut last_place = "";
    for (case, it) in CASES.iter().zip(summaries) {
        let is_new = std::mem::replace(&mut last_place, case.place.name) != case.place.name;
        let stolen = it.records.iter().map(|record| record.stolen);
        let place = if is_new { steal::marked(last_place, stolen) } else { String::new() };

        let floor = case.floor().map_or(String::new(), |floor| format!("{} ms", floor.as_millis()));
        let cells = it.comparison_cells()[..3].join(" | ");
        text +=
            &format!("| {place} | {} | {floor} | {cells} | {} |\n", it.metric.name, it.rounds());
    }
    steal::with_footnote(text)
}

fn format_table(columns: &[&str], cells: Cells, summaries: &[Summary]) -> String {
    let (names, rules) = (columns.join(" | "), "--:|".repeat(columns.len()));
    let mut text = format!("| workload | metric | {names} | rounds |\n|---|---|{rules}--:|\n");
    let rows = summaries.chunk_by(|a, b| a.row.id == b.row.id);
    for (index, it) in rows.flat_map(|row| row.iter().enumerate()) {
        let title = if index == 0 { it.title() } else { String::new() };
        let (name, cells) = (it.metric.name, cells(it).join(" | "));
        text += &format!("| {title} | {name} | {cells} | {} |\n", it.rounds());
    }
    steal::with_footnote(text)
}

/// Formats a line per ensemble, from both metrics of its batched and its unbatched row.
pub fn leader_cost_table(summaries: &[Summary]) -> String {
    let mut text = String::from(
        "| ensemble | CPU, 32×16 | sent, 32×16 | CPU, 1×1 | sent, 1×1 | rounds |\n\
         |---|--:|--:|--:|--:|--:|\n",
    );
    for line in summaries.chunk_by(|a, b| a.row.setup == b.row.setup) {
        let stolen = line.iter().flat_map(|it| &it.records).map(|it| it.stolen);
        let title = steal::marked(line[0].row.setup.name, stolen);
        let cells = Vec::from_iter(line.iter().map(|it| it.cell(Subject::Rookeeper))).join(" | ");
        text += &format!("| {title} | {cells} | {} |\n", line[0].rounds());
    }
    steal::with_footnote(text)
}

/// Formats a table with a column per metric, and both servers in each cell.
fn isolation_table(summaries: &[Summary]) -> String {
    let names = summaries.iter().take(1).flat_map(|it| it.row.metrics).map(|it| it.name);
    let names = Vec::from_iter(names);
    let rules = "--:|".repeat(names.len() + 1);
    let mut text = format!("| heavy client | {} | rounds |\n|---|{rules}\n", names.join(" | "));
    for row in summaries.chunk_by(|a, b| a.row.id == b.row.id) {
        let cells = Vec::from_iter(row.iter().map(Summary::isolation_cell)).join(" | ");
        let rounds = row[0].rounds();
        text += &format!("| {} | {cells} | {rounds} |\n", row[0].title());
    }
    steal::with_footnote(text)
}

/// Formats a value for display.
pub fn format_value(value: f64, unit: Unit) -> String {
    match unit {
        Unit::PerSecond => grouped(value) + "/s",
        Unit::Microseconds => format!("{} ms", digits(value / 1000.0)),
        Unit::FewMicroseconds => format!("{} µs", digits(value)),
        Unit::Seconds if value < 1.0 => format!("{} ms", digits(value * 1000.0)),
        Unit::Seconds => format!("{} s", digits(value)),
        Unit::Bytes if value < 10_000.0 => format!("{} B", digits(value)),
        Unit::Bytes if value < 1024.0 * 1024.0 => format!("{} KiB", digits(value / 1024.0)),
        Unit::Bytes => format!("{} MiB", digits(value / 1024.0 / 1024.0)),
        Unit::Count => grouped(value),
        Unit::Multiple => digits(value),
        Unit::Share => format!("{}%", digits(value * 100.0)),
    }
}

/// Formats a value with about three significant digits.
fn digits(value: f64) -> String {
    match value.abs() {
        size if size >= 100.0 => format!("{value:.0}"),
        size if size >= 10.0 => format!("{value:.1}"),
        _ => format!("{value:.2}"),
    }
}

/// Formats a whole number with thousands separators.
fn grouped(value: f64) -> String {
    let plain = format!("{value:.0}");
    let mut text = String::new();
    for (index, digit) in plain.chars().enumerate() {
        if index > 0 && (plain.len() - index).is_multiple_of(3) && digit.is_ascii_digit() {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_spread_has_its_median() {
        let spread = Spread::of(&[3.0, 1.0, 2.0, 9.0, 4.0]).unwrap();
        assert_eq!((spread.min, spread.median, spread.max), (1.0, 3.0, 9.0));
        assert_eq!(Spread::of(&[3.0, 1.0]).unwrap().median, 2.0);
        assert_eq!(Spread::of(&[]), None);
    }

    #[test]
    fn values_are_formatted_in_a_suitable_unit() {
        let formatted = [
            format_value(1_234_567.4, Unit::PerSecond),
            format_value(123.0, Unit::PerSecond),
            format_value(1850.0, Unit::Microseconds),
            format_value(0.0124, Unit::Seconds),
            format_value(3.25, Unit::Seconds),
            format_value(31.5, Unit::Bytes),
            format_value(200.0 * 1024.0 * 1024.0, Unit::Bytes),
            format_value(1.126, Unit::Share),
        ];
        let expected =
            ["1,234,567/s", "123/s", "1.85 ms", "12.4 ms", "3.25 s", "31.5 B", "200 MiB", "113%"];
        assert_eq!(formatted, expected);
    }
}
