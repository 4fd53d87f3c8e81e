//! What operators can ask a running server. `status` collects the `views`. Four renderers show
//! them: `four_letter` as text, `commands` as JSON, `exporter` as Prometheus metrics, and `jmx` as
//! the series of the JMX exporter.

pub(crate) mod commands;
pub(crate) mod exporter;
pub mod four_letter;
pub(crate) mod jmx;

pub(crate) mod restore;
pub(crate) mod status;
pub(crate) mod status_reader;

mod environment;
pub(crate) mod history_start;
mod lanes;
mod listings;
mod own_gauges;
mod views;
