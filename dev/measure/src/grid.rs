//! The cells of the grid: sets of each size, on each disk and link, in each shape of load.
//!
//! A JVM's warm-up takes most of the time, so the cells share four setups. Within a setup the links
//! only get shorter, and an open loop comes first, so that no closed loop prepares a server for it.

use std::time::Duration;

use crate::cloud_cases::{REGIONS, ZONES};
use crate::row::{Metric, Row, Setup, Unit, Work};
use crate::setups::{GRID_0_MS, GRID_10_MS, GRID_30_MS, GRID_ENSEMBLE};

/// The ratio to Apache ZooKeeper that each cell has to reach.
pub const RATIO_MIN: f64 = 0.9;

/// A load of sets, and the links that it runs on.
#[derive(Debug, Clone, Copy)]
pub struct Cell {
    /// The size of each value.
    pub value_bytes: u32,
    /// When the requests are sent.
    pub pace: Pace,
    /// The time that is added to a round trip between two members.
    pub round_trip: Duration,
}

/// When the requests of a cell are sent.
#[derive(Debug, Clone, Copy)]
pub enum Pace {
    /// Each reply triggers the next request.
    Closed { connections: u32, outstanding: u32 },
    /// One session begins a fixed schedule, after a pause.
    Open { per_second: u32 },
}

const THROUGHPUT: Metric = Metric { key: "ops_per_s", name: "throughput", unit: Unit::PerSecond };
const MEAN: Metric = Metric { key: "mean_us", name: "mean latency", unit: Unit::Microseconds };

/// The servers of a cell, and the round trip between them.
type Site = (&'static Setup, Duration);

const FSYNC_0: Site = (&GRID_0_MS, Duration::ZERO);
const FSYNC_10: Site = (&GRID_10_MS, Duration::ZERO);
const FSYNC_30: Site = (&GRID_30_MS, Duration::ZERO);
const IN_REGIONS: Site = (&GRID_ENSEMBLE, REGIONS.round_trip);
const IN_ZONES: Site = (&GRID_ENSEMBLE, ZONES.round_trip);

const fn closed(connections: u32, outstanding: u32) -> Pace {
    Pace::Closed { connections, outstanding }
}

const fn open(per_second: u32) -> Pace {
    Pace::Open { per_second }
}

const fn cell(
    id: &'static str,
    title: &'static str,
    site: Site,
    value_bytes: u32,
    pace: Pace,
) -> Row {
    let (setup, round_trip) = site;
    let metrics: &[Metric] = match pace {
        Pace::Closed { .. } => &[THROUGHPUT],
        Pace::Open { .. } => &[MEAN],
    };
    Row { id, title, setup, work: Work::Grid(Cell { value_bytes, pace, round_trip }), metrics }
}

/// The loads between members stay small, because this program delays each of their packets, and
/// would otherwise limit both servers alike.
pub static ROWS: &[Row] = &[
    cell("G1", "one server, 0 ms, 100 B, 200×1", FSYNC_0, 100, closed(200, 1)),
    cell("G2", "one server, 0 ms, 10 kB, 4×100", FSYNC_0, 10_000, closed(4, 100)),
    cell("G3", "one server, 0 ms, 500 kB, 32×1", FSYNC_0, 500_000, closed(32, 1)),
    cell("G4", "one server, 10 ms, 100 B, 200×1", FSYNC_10, 100, closed(200, 1)),
    cell("G5", "one server, 10 ms, 10 kB, 4×100", FSYNC_10, 10_000, closed(4, 100)),
    cell("G6", "one server, 10 ms, 500 kB, 4×8", FSYNC_10, 500_000, closed(4, 8)),
    cell("G7", "one server, 30 ms, 500 kB, 40/s", FSYNC_30, 500_000, open(40)),
    cell("G8", "one server, 30 ms, 100 B, 4×1000", FSYNC_30, 100, closed(4, 1000)),
    cell("G9", "one server, 30 ms, 10 kB, 4×100", FSYNC_30, 10_000, closed(4, 100)),
    cell("G10", "one server, 30 ms, 10 kB, 200×1", FSYNC_30, 10_000, closed(200, 1)),
    cell("G11", "regions, 2 ms, 500 kB, 10/s", IN_REGIONS, 500_000, open(10)),
    cell("G12", "regions, 2 ms, 100 B, 200×1", IN_REGIONS, 100, closed(200, 1)),
    cell("G13", "regions, 2 ms, 10 kB, 4×25", IN_REGIONS, 10_000, closed(4, 25)),
    cell("G14", "zones, 2 ms, 10 kB, 500/s", IN_ZONES, 10_000, open(500)),
    cell("G15", "zones, 2 ms, 100 B, 32×1", IN_ZONES, 100, closed(32, 1)),
    cell("G16", "zones, 2 ms, 100 B, 4×100", IN_ZONES, 100, closed(4, 100)),
];

/// Returns the ids of all cells.
pub fn ids() -> impl Iterator<Item = &'static str> {
    ROWS.iter().map(|row| row.id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_title_says_what_its_cell_runs() {
        for row in ROWS {
            let Work::Grid(cell) = row.work else { panic!("{} is not a cell", row.id) };

            let place = match (row.setup.members, cell.round_trip.as_millis()) {
                (1, 0) => "one server",
                (3, 1) => "zones",
                (3, 40) => "regions",
                other => panic!("{} runs on {other:?}", row.id),
            };
            let fsync_ms = row.setup.sync_delay_us / 1000;
            let size = format!("{} B", cell.value_bytes).replace("000 B", " kB");
            let pace = match cell.pace {
                Pace::Closed { connections, outstanding } => format!("{connections}×{outstanding}"),
                Pace::Open { per_second } => format!("{per_second}/s"),
            };

            assert_eq!(row.title, format!("{place}, {fsync_ms} ms, {size}, {pace}"));
        }
    }
}
