//! The rows that the benchmark page shows.

use crate::row::{Row, Section, Work};
use crate::rows::ROWS;

/// A row of the page's first table.
pub struct Entry {
    pub id: &'static str,
    /// The keys of the metrics that the table shows.
    pub metrics: &'static [&'static str],
    rounds: u32,
}

const fn entry(id: &'static str, metrics: &'static [&'static str], rounds: u32) -> Entry {
    Entry { id, metrics, rounds }
}

const THROUGHPUT: &[&str] = &["ops_per_s"];
const WITH_P99: &[&str] = &["ops_per_s", "p99_us"];
const RECONNECT: &[&str] = &["served_s", "server_cpu_s", "expired"];

/// The first table, in the order in which it is shown and its setups are measured.
pub const TABLE: &[Entry] = &[
    entry("R4", THROUGHPUT, 3),
    entry("W3", WITH_P99, 3),
    entry("W2", THROUGHPUT, 3),
    entry("W1", THROUGHPUT, 3),
    entry("W5", THROUGHPUT, 3),
    entry("W3-10KB", THROUGHPUT, 3),
    entry("R4-TLS", THROUGHPUT, 3),
    entry("W3-TLS", THROUGHPUT, 3),
    entry("A-clickhouse", WITH_P99, 3),
    entry("A-kafka", WITH_P99, 3),
    entry("L2", &["changed_us", "unchanged_us"], 3),
    entry("C2", RECONNECT, 3),
    entry("C2-TLS", RECONNECT, 1),
    entry("W3-2ms", THROUGHPUT, 3),
    entry("Q1-leader", THROUGHPUT, 3),
    entry("D-get", WITH_P99, 1),
    entry("D-95", WITH_P99, 1),
    entry("D-50", WITH_P99, 1),
    entry("D-create", WITH_P99, 1),
    entry("F1", &["pause_s"], 3),
    entry("F5", &["served_s", "dropped", "expired", "peak_bytes"], 1),
    entry("H1", &["last_us"], 1),
    entry("T2-snapshot", &["start_s"], 1),
    entry("M1", &["rss_bytes"], 3),
    entry("M3", &["bytes_each"], 1),
    entry("M4-sparse", &["bytes_each"], 1),
];

/// Returns true if the page shows the null server beside this row.
pub fn has_null_server(row: &Row) -> bool {
    ["W5", "W3-10KB"].contains(&row.id)
}

/// Returns the number of rounds that `--published` measures of a row.
pub fn rounds(row: &Row) -> u32 {
    TABLE.iter().find(|it| it.id == row.id).map_or(1, |it| it.rounds)
}

pub fn leader_cost_rows() -> impl Iterator<Item = &'static Row> {
    ROWS.iter().filter(|row| matches!(row.work, Work::LeaderCost(..)))
}

pub fn rows_of(section: Section) -> impl Iterator<Item = &'static Row> {
    ROWS.iter().filter(move |row| row.setup.section == section)
}

/// Returns the ids of all rows of the page, except for the gray failures.
pub fn ids() -> impl Iterator<Item = &'static str> {
    let sections = [Section::Isolation, Section::OldTrees].into_iter().flat_map(rows_of);
    let others = leader_cost_rows().chain(sections).map(|row| row.id);
    TABLE.iter().map(|it| it.id).chain(others)
}
