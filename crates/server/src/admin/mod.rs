//! What operators can ask a running server. `status` collects the `views`. Three renderers show
//! them: `four_letter` as text, `commands` as JSON, and `exporter` as Prometheus metrics.

pub(crate) mod commands;
pub(crate) mod exporter;
pub mod four_letter;

pub(crate) mod restore;
pub(crate) mod status;

mod environment;
pub(crate) mod history_start;
mod lanes;
mod listings;
mod own_gauges;
mod views;
