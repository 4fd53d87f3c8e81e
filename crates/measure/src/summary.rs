//! Summarizes the rounds of a row.

use std::collections::BTreeMap;

use crate::record::{BASELINE, Record, RecordStore};
use crate::row::{Metric, Row, Section, Unit};
use crate::steal;
use crate::subject::Subject;

/// The minimum, median and maximum over several rounds.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Spread {
    /// The minimum.
    pub min: f64,
    /// The median. For an even count, this is the upper of the two middle values.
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
        Some(Self { min, median: sorted[sorted.len() / 2], max })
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
        self.values_of(subject, self.metric.key)
    }

    fn values_of(&self, subject: Subject, key: &str) -> BTreeMap<u32, f64> {
        let records = self.records.iter().filter(|record| record.subject == subject);
        records.filter_map(|it| Some((it.round, *it.figures.get(key)?))).collect()
    }

    /// Returns the subject's median over all rounds.
    pub fn median(&self, subject: Subject) -> Option<f64> {
        Some(Spread::of(&self.values(subject).into_values().collect::<Vec<_>>())?.median)
    }

    /// Returns Rookeeper's improvement factor over Apache ZooKeeper, computed per round.
    pub fn ratio(&self) -> Option<Spread> {
        let java = self.values(Subject::Java);
        let ratios = self.values(Subject::Rookeeper).into_iter().filter_map(|(round, ours)| {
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

    /// Formats the median and, if the rounds differ, the range.
    fn format_spread(&self, values: &BTreeMap<u32, f64>) -> String {
        let Some(spread) = Spread::of(&Vec::from_iter(values.values().copied())) else {
            return String::new();
        };
        let [min, median, max] =
            [spread.min, spread.median, spread.max].map(|it| format_value(it, self.metric.unit));
        if min == max { median } else { format!("{median} ({min}–{max})") }
    }

    /// Returns the values without and with the row's task, and the change within a round.
    fn overhead_cells(&self) -> Vec<String> {
        let with = self.values(Subject::Rookeeper);
        let without = self.values_of(Subject::Rookeeper, &format!("{BASELINE}{}", self.metric.key));
        let percent = |(round, it): (_, &f64)| Some((it / without.get(round)? - 1.0) * 100.0);
        let change = Spread::of(&Vec::from_iter(with.iter().filter_map(percent)))
            .map_or(String::new(), |Spread { min, median, max }| {
                format!("**{median:+.1}%** ({min:+.1} to {max:+.1})")
            });
        vec![self.format_spread(&without), self.format_spread(&with), change]
    }

    /// A count is summed, because a median would hide a write that one round has lost.
    fn cells_with_etcd(&self) -> Vec<String> {
        let is_count = self.metric.unit == Unit::Count;
        let cell = |subject| {
            let values = self.values(subject);
            let text = if is_count {
                format_value(values.values().sum(), Unit::Count)
            } else {
                self.format_spread(&values)
            };
            self.with_failures(subject, (!values.is_empty()).then_some(text))
        };
        let ratio = if is_count { String::new() } else { self.format_ratio() };
        vec![cell(Subject::Java), cell(Subject::Etcd), cell(Subject::Rookeeper), ratio]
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

    fn comparison_cells(&self) -> Vec<String> {
        let [java, ours, null] =
            [Subject::Java, Subject::Rookeeper, Subject::Null].map(|subject| {
                // A median would hide the sessions that expired in one round.
                let value = match self.metric.key {
                    "expired" => self.values(subject).into_values().reduce(f64::max),
                    _ => self.median(subject),
                };
                self.with_failures(subject, value.map(|it| format_value(it, self.metric.unit)))
            });
        vec![java, ours, self.format_ratio(), null]
    }

    fn format_ratio(&self) -> String {
        self.ratio().map_or(String::new(), |Spread { min, median, max }| {
            format!("**{median:.1}×** ({min:.1}–{max:.1})")
        })
    }

    fn title(&self) -> String {
        steal::marked(self.row.title, self.records.iter().map(|it| it.stolen))
    }

    fn table_row(&self, cells: &[String]) -> String {
        let (title, name) = (self.title(), self.metric.name);
        let rounds = self.values(Subject::Rookeeper).len();
        let commit = self.records.first().map_or("", |record| &record.commit);
        format!("| {title} | {name} | {} | {rounds} | {commit:.7} |\n", cells.join(" | "))
    }
}

/// Formats a Markdown table with the columns of `section`, and one row per summary.
pub fn table(section: Section, summaries: &[Summary]) -> String {
    type Cells = fn(&Summary) -> Vec<String>;
    let (columns, cells): (&[&str], Cells) = match section {
        Section::Main | Section::Applications | Section::Tls => {
            (&["Apache ZooKeeper", "Rookeeper", "ratio", "null server"], Summary::comparison_cells)
        }
        Section::GrayFailures => unreachable!("no setup belongs to this section"),
        Section::Isolation => return isolation_table(summaries),
        Section::History => (&["baseline", "history", "change"], Summary::overhead_cells),
        Section::Operations => (&["without", "with", "change"], Summary::overhead_cells),
        Section::Etcd | Section::Failover => {
            (&["Apache ZooKeeper", "etcd", "Rookeeper", "ratio"], Summary::cells_with_etcd)
        }
    };
    let (names, rules) = (columns.join(" | "), "--:|".repeat(columns.len()));
    let rows: String = summaries.iter().map(|it| it.table_row(&cells(it))).collect();
    steal::with_footnote(format!(
        "| workload | metric | {names} | rounds | commit |\n|---|---|{rules}--:|---|\n{rows}"
    ))
}

/// Formats a table with a column per metric, and both servers in each cell.
fn isolation_table(summaries: &[Summary]) -> String {
    let names = summaries.iter().take(1).flat_map(|it| it.row.metrics).map(|it| it.name);
    let names = Vec::from_iter(names);
    let rules = "--:|".repeat(names.len() + 1);
    let mut text = format!("| heavy client | {} | rounds |\n|---|{rules}\n", names.join(" | "));
    for row in summaries.chunk_by(|a, b| a.row.id == b.row.id) {
        let cells = Vec::from_iter(row.iter().map(Summary::isolation_cell)).join(" | ");
        let rounds = row[0].values(Subject::Rookeeper).len();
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
        Unit::Share | Unit::Attained => format!("{}%", digits(value * 100.0)),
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
