//! Measures a cell of the grid.

use std::net::SocketAddr;
use std::thread;
use std::time::Duration;

use anyhow::Result;

use super::Fixture;
use super::cloud::IDLE_TIME;
use super::report::{figures, load_figures, number};
use super::tool::{RunLength, Tool};
use crate::grid::{Cell, Pace};
use crate::record::Measurements;
use crate::row::{Traffic, TreeSpec};

/// Few znodes, so that a cell of large values leaves no large tree to the next one.
const KEYS: u32 = 20;

/// Even the smallest scale must span several commits between regions.
const MEASURED_MIN: Duration = Duration::from_secs(1);

/// The size of the values with which an open loop warms up.
const WARM_UP_VALUE_BYTES: u32 = 100;

impl Fixture<'_> {
    pub(super) fn grid_cell(&self, cell: &Cell) -> Result<Measurements> {
        self.set_round_trip(cell.round_trip);

        let found = match cell.pace {
            Pace::Closed { connections, outstanding } => {
                let path = self.fill_grid_tree(cell.value_bytes)?;
                let sets = Traffic { mix: "set=100", connections, outstanding, multi_size: 1 };
                self.jvms().repeat_until_warm(|| self.closed_loop(&path, &sets))?
            }
            Pace::Open { per_second } => {
                // A run with large values opens TCP's window between the members for the next one.
                // Only a JVM is repeated, so only its load would no longer begin suddenly.
                let small = self.fill_grid_tree(WARM_UP_VALUE_BYTES)?;
                self.jvms().repeat_until_warm(|| self.sudden_open_loop(&small, per_second))?;

                self.sudden_open_loop(&self.fill_grid_tree(cell.value_bytes)?, per_second)?
            }
        };

        self.running.ensure_same_leader()?;
        Ok(found)
    }

    fn fill_grid_tree(&self, value_bytes: u32) -> Result<String> {
        self.fill(TreeSpec { keys: KEYS, shape: "flat", value_bytes: Some(value_bytes) })
    }

    /// Spreads the connections over all members.
    fn closed_loop(&self, path: &str, traffic: &Traffic) -> Result<Measurements> {
        self.settle()?;

        let measured = self.scale.measured.max(MEASURED_MIN);
        let length = RunLength::Time { measured, warm_up: self.scale.warm_up / 3 };

        let servers = self.running.connect_string();
        load_figures(&self.tool().spread_load(&servers, traffic, length, Some(path))?)
    }

    fn sudden_open_loop(&self, path: &str, per_second: u32) -> Result<Measurements> {
        self.settle()?;
        thread::sleep(IDLE_TIME / self.scale.divisor);

        let tool = Tool { address: self.follower_or_only_server(), ..self.tool() };
        let report =
            tool.open_loop(path, "set=100", per_second, self.scale.measured.max(MEASURED_MIN))?;
        Ok(figures([("mean_us", number(&report, &["latency_us", "mean"])?)]))
    }

    fn follower_or_only_server(&self) -> SocketAddr {
        self.running.addresses().get(1).copied().unwrap_or_else(|| self.address())
    }
}
