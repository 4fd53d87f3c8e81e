//! The rows that the benchmark's pages show.

use crate::grid;
use crate::record::RecordStore;
use crate::row::{Row, Section, Unit, Work};
use crate::rows;
use crate::summary::Summary;

/// The rounds of a row in which Rookeeper is behind. One round cannot tell a loss from noise.
pub const ROUNDS_WHEN_BEHIND: u32 = 3;

/// A row of the first table.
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
const RECONNECT: &[&str] = &["server_cpu_s"];

/// The first table, in the order in which it is shown and its setups are measured.
pub const TABLE: &[Entry] = &[
    entry("R4", THROUGHPUT, 3),
    entry("W3", WITH_P99, 3),
    entry("W6", THROUGHPUT, 3),
    entry("W5", THROUGHPUT, 3),
    entry("W1", THROUGHPUT, 3),
    entry("W3-10KB", THROUGHPUT, 1),
    entry("W3-2ms", THROUGHPUT, 3),
    entry("R4-TLS", THROUGHPUT, 1),
    entry("W3-TLS", THROUGHPUT, 1),
    entry("A-kafka", THROUGHPUT, 3),
    entry("A-clickhouse", THROUGHPUT, 3),
    entry("D-get", THROUGHPUT, 3),
    entry("D-95", THROUGHPUT, 3),
    entry("D-50", THROUGHPUT, 3),
    entry("D-create", THROUGHPUT, 3),
    entry("F1", &["pause_s"], 3),
    entry("E2", &["cpu_us_per_s"], 3),
    entry("C2", RECONNECT, 1),
    entry("C2-TLS", RECONNECT, 1),
    entry("H1", &["last_us"], 1),
    entry("T2-snapshot", &["start_s"], 1),
    entry("M1", &["rss_bytes"], 3),
    entry("M3", &["bytes_each"], 1),
    entry("M4-sparse", &["bytes_each"], 1),
];

/// The row behind the table for cloud disks, zones and regions.
pub const CLOUD: &str = "CL";

/// The rows of the isolation table.
pub const ISOLATION: &[&str] = &[
    "IS-alone",
    "IS-gets",
    "IS-sets",
    "IS-count",
    "IS-list",
    "IS-large-gets",
    "IS-multi",
    "IS-large",
];

/// Returns the number of rounds that `--published` measures of a row, given its results so far.
pub fn rounds(row: &'static Row, store: &RecordStore) -> u32 {
    let entry = TABLE.iter().find(|it| it.id == row.id);
    let planned = match entry {
        Some(entry) => entry.rounds,
        None if matches!(row.setup.section, Section::Cloud | Section::Grid) => row.setup.rounds,
        None => 1,
    };

    let is_shown = |key| entry.is_none_or(|it| it.metrics.contains(&key));
    let compared = row.metrics.iter().filter(|it| it.unit != Unit::Count && is_shown(it.key));
    let mut ratios = compared.filter_map(|metric| Summary::of(row, *metric, store).ratio());
    let is_behind = ratios.any(|ratio| ratio.min < 1.0);

    if is_behind { planned.max(ROUNDS_WHEN_BEHIND) } else { planned }
}

pub fn leader_cost_ids() -> impl Iterator<Item = &'static str> {
    rows::all().filter(|row| matches!(row.work, Work::LeaderCost(..))).map(|row| row.id)
}

/// Returns the ids of all rows of the pages, except for the gray failures.
pub fn ids() -> impl Iterator<Item = &'static str> {
    let main = TABLE.iter().map(|it| it.id).chain([CLOUD]).chain(grid::ids());
    main.chain(leader_cost_ids()).chain(ISOLATION.iter().copied())
}
