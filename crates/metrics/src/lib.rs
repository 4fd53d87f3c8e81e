//! The metrics registry, with ZooKeeper's metric names.
//!
//! ```text
//! thread ── Recorder ──► its own cells ─┐
//! thread ── Recorder ──► its own cells ─┼─► Snapshot ──► mntr, Prometheus
//! GaugeValues (read from the server) ───┘
//! ```
//!
//! Metrics are sharded per thread. An increment costs about a nanosecond and a sample a few.
//! Neither touches a cache line that another core writes, so the cost per request does not grow
//! with the number of threads. What costs more, such as a clock reading, is done per batch or for
//! the requests that a `Sampler` picks.
//!
//! What the server calls for each request is `#[inline]`, so that it is also inlined without LTO.
//!
//! # Modules
//! - `names`, `own_names`, `op_counts`, `gauges`: ZooKeeper's metrics and Rookeeper's own.
//! - `registry`, `recorder`, `cells`, `own_cells`, `histogram`: the recording.
//! - `sampler`, `busiest`: the sampled requests, and their busiest paths and clients.
//! - `snapshot`, `window`, `value`, `decimal`: the sums over all threads, as `mntr` shows them.
//! - `export`, `family`, `text_format`: the Prometheus page.
//! - `jmx/`: the rules of the JMX exporter.

mod busiest;
mod cells;
mod decimal;
mod export;
mod family;
mod gauges;
mod histogram;
pub mod jmx;
mod names;
mod op_counts;
mod own_cells;
mod own_names;
mod recorder;
mod registry;
mod sampler;
mod snapshot;
mod text_format;
mod value;
mod window;

pub use busiest::{Busiest, BusiestView, Rates, SampledRequest};
pub use decimal::{JavaDouble, approximate, average};
pub use export::{gauge, process_families, resident_bytes};
pub use family::{Family, LABEL_BYTES_MAX, SERIES_MAX, Sample};
pub use gauges::{
    ConnectionGauges, FileDescriptors, GAUGES, GaugeValues, LeaderGauges, NamespaceQuota,
    QuorumGauges, SessionGauges, TreeGauges,
};
pub use names::{Counter, CounterSet, Summary, SummarySet, namespace};
pub use op_counts::OpCount;
pub use own_names::{Operation, OwnMetric, Refusal};
pub use recorder::{Recorder, SET_KEYS_MAX};
pub use registry::Metrics;
pub use sampler::Sampler;
pub use snapshot::{Sampled, ServerStats, Snapshot};
pub use text_format::render_text;
pub use value::{Entry, Value};
pub use window::{Distributions, QuantileWindow};

#[cfg(test)]
mod tests;
