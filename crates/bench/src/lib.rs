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

mod blocking_session;
mod clear;
mod connection;
mod decoder;
mod encoder;
mod error;
mod fan_out;
mod frame;
mod load;
mod measure;
mod mix;
mod null;
mod pace;
mod phase;
mod random;
mod read_buffer;
mod report;
mod run;
mod session_pool;
mod sessions;
mod subtree;
mod target;
mod traffic;
mod tree;
mod tree_shape;
mod value;
mod watches;

pub use clear::{ClearReport, clear};
pub use error::BenchError;
pub use fan_out::{DeliveryTimes, FanOut, FanOutReport, fan_out};
pub use load::{Limit, Load};
pub use measure::{ProgressFn, ProgressUpdate};
pub use mix::{Mix, Operation};
pub use null::{NullServer, NullSettings, NullStopper};
pub use pace::Pace;
pub use report::{Latency, Report, SecondStats};
pub use run::{run, run_with_progress};
pub use session_pool::SessionPool;
pub use sessions::{Sessions, SessionsReport, open_sessions};
pub use subtree::{Fill, fill};
pub use target::{Target, parse_servers};
pub use tree::Keys;
pub use tree_shape::TreeShape;
pub use watches::{RegisteredWatches, WatchDistribution, Watches, WatchesReport, register_watches};
