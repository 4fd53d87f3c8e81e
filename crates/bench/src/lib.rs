//! The load generator behind `rookeeper bench`. It shares no client code with the system under
//! test.
//!
//! It speaks ZooKeeper's client protocol over its own sockets, from one thread, so the same command
//! also measures Apache ZooKeeper. It checks every reply (xid order, error code, non-decreasing
//! zxid, body format, and that a value read was written to that znode), so a server cannot be fast
//! by being wrong.
//!
//! - [`run()`] sends a [`Mix`] of operations to a tree of a [`TreeShape`], in a closed or open loop
//!   ([`Pace`]).
//! - [`run_application`] imitates Kafka's or ClickHouse's use of ZooKeeper.
//! - [`fill`] and [`clear()`] create and remove trees. `fill` is also the benchmark of `create`.
//! - [`fan_out()`], [`open_sessions`] and [`register_watches`] use many mostly idle sessions
//!   ([`SessionPool`]).
//! - [`NullServer`] does only the work that no server can avoid, and gives an upper bound for
//!   comparison.
//!
//! ```no_run
//! let load = bench::Load { connections: 32, outstanding: 16, ..bench::Load::default() };
//! let report = bench::run(&load)?;
//! println!("{}", report.table());
//! # Ok::<(), bench::BenchError>(())
//! ```
//!
//! # Modules
//! - `protocol/`: a minimal client.
//! - `workloads/`: the benchmarks. A `Phase` drives connections through a `Workload`.
//! - `workloads/application/`: the models of Kafka and ClickHouse.
//! - `report/`: records and formats the results.
//! - `null/`: the null server, which returns constants and fsyncs writes.

#![cfg(target_os = "linux")]

mod error;
mod mix;

mod protocol;
mod report;

mod null;
mod workloads;

pub use error::BenchError;
pub use mix::{Mix, Operation};
pub use null::{NullServer, NullSettings, NullStopper};
pub use protocol::security::ServerSecurity;
pub use protocol::target::{Target, parse_servers};
pub use report::recorder::{ProgressFn, ProgressUpdate};
pub use report::{Latency, Report, SecondStats};
pub use workloads::application::{Application, ApplicationLoad, run_application};
pub use workloads::clear::{ClearReport, clear};
pub use workloads::fan_out::{DeliveryTimes, FanOut, FanOutReport, fan_out};
pub use workloads::load::{Limit, Load};
pub use workloads::pace::Pace;
pub use workloads::run::{run, run_with_progress};
pub use workloads::session_pool::SessionPool;
pub use workloads::sessions::{Sessions, SessionsReport, open_sessions};
pub use workloads::subtree::{Fill, fill};
pub use workloads::tree::Keys;
pub use workloads::tree_shape::TreeShape;
pub use workloads::watches::{
    RegisteredWatches, WatchDistribution, Watches, WatchesReport, register_watches,
};
