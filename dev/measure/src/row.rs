//! Declarative definitions of benchmark rows.

use std::time::Duration;

use crate::grid::Cell;
use crate::subject::Subject;

/// A benchmark row: a workload and its metrics.
#[derive(Debug)]
pub struct Row {
    /// The id used on the command line and in the records.
    pub id: &'static str,
    /// A short description.
    pub title: &'static str,
    /// The server configuration and initial tree.
    pub setup: &'static Setup,
    /// The workload.
    pub work: Work,
    /// The metrics to report.
    pub metrics: &'static [Metric],
}

/// A freshly started server with its initial tree. Rows with the same setup share the server.
#[derive(Debug, PartialEq)]
pub struct Setup {
    /// The name shown in progress output.
    pub name: &'static str,
    /// The initial tree.
    pub tree: Option<TreeSpec>,
    /// Lines of `zoo.cfg`, for both kinds of server.
    pub lines: &'static [&'static str],
    /// The JVM's heap, in `-Xmx` syntax.
    pub heap: &'static str,
    /// Flags of the JVM, in addition to the baseline's.
    pub java_flags: &'static [&'static str],
    /// Delay injected into each fsync and fdatasync, in microseconds.
    pub sync_delay_us: u32,
    /// True if the load uses TLS, with a certificate on both sides. Only for a standalone server.
    pub uses_tls: bool,
    /// Number of servers. One means standalone.
    pub members: usize,
    /// How many of the members are observers.
    pub observers: u16,
    /// True if the followers serve the observers (`observerMasterPort`).
    pub has_observer_masters: bool,
    /// The servers to measure, in order.
    pub subjects: &'static [Subject],
    /// The default number of rounds.
    pub rounds: u32,
    /// The group of the setup's rows.
    pub section: Section,
    /// True if the members have a network of their own, which can delay their packets.
    pub is_routed: bool,
    /// True if a JVM gets a general load after its start, because a row is too light to warm it.
    pub has_light_rows: bool,
}

/// A group of rows that share the columns of a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Section {
    /// All other rows.
    #[value(skip)]
    Main,
    /// Loads that imitate Kafka and ClickHouse.
    Applications,
    /// Latencies with cloud disks, between zones and between regions.
    Cloud,
    /// Sets of each size, on each disk and link, in each shape of load.
    Grid,
    /// Loads over TLS.
    Tls,
    /// A light client beside a heavy one.
    Isolation,
    /// Partial faults.
    ///
    /// Its rows are the scenarios of [`crate::gray`].
    GrayFailures,
}

impl Setup {
    /// Returns the size of each value in bytes, or 100 if the tree does not fix it.
    pub fn value_bytes(&self) -> u32 {
        self.tree.and_then(|tree| tree.value_bytes).unwrap_or(100)
    }
}

/// The parameters of `rookeeper bench fill`.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct TreeSpec {
    /// Number of znodes.
    pub keys: u32,
    /// `flat`, `deep` or `production`.
    pub shape: &'static str,
    /// Size of each value in bytes. `None` lets the shape decide.
    pub value_bytes: Option<u32>,
}

/// The parameters of a sustained load.
#[derive(Debug, Clone, Copy)]
pub struct Traffic {
    /// The operations and their weights, in `--mix` syntax.
    pub mix: &'static str,
    /// Number of connections.
    pub connections: u32,
    /// Requests in flight per connection.
    pub outstanding: u32,
    /// Operations per multi.
    pub multi_size: u32,
}

/// The workload of a row.
#[derive(Debug, Clone, Copy)]
pub enum Work {
    /// Measures the resident memory with the setup's tree.
    Memory,
    /// A load on the setup's tree.
    Load(Traffic),
    /// An application's load, with the tool's default connections and outstanding requests.
    Application {
        /// The subcommand of `rookeeper bench`.
        name: &'static str,
        /// The option that sets the size of the metadata, and its value.
        size: (&'static str, u32),
    },
    /// A load that is spread over all members.
    DeepLoad(Traffic),
    /// Measures the memory after a load, with the smallest heap that keeps a JVM fast.
    SmallestHeap(Traffic),
    /// Measures the CPU time of all members without clients.
    IdleCpu,
    /// Measures the pause in writes after the leader is killed, over this many kills.
    Failover(u32),
    /// Measures the memory per session for this many idle sessions.
    IdleSessions(u32),
    /// Measures the memory per watch, while one session watches this many znodes.
    Watches(u32),
    /// Changes one znode that this many sessions watch.
    FanOut(u32),
    /// Clients lose their connections, and all resume their sessions and watches at once.
    Reconnect {
        /// Number of clients.
        clients: u32,
        /// Number of znodes, which every client watches.
        watches: u32,
    },
    /// Measures the leader's CPU time and the bytes that it sends to learners for this many writes.
    LeaderCost(Traffic, u64),
    /// Compares the CPU time of this many listings with and without a create before each.
    CreateAndList(u32),
    /// Measures the time until a new process serves, from a snapshot of this many znodes.
    Start(u32),
    /// Compares the startup time per znode from snapshots of two production-like trees.
    StartPerZnode {
        /// The number of znodes in the smaller tree.
        small: u32,
        /// The number of znodes in the larger tree.
        large: u32,
    },
    /// Opens and scrolls the setup's tree in the web console.
    ConsoleDirectory,
    /// Scans a log of this many operations.
    History(Traffic, u64),
    /// Times the commands for subtrees on a million znodes.
    Subtrees(Shape),
    /// Measures the latencies of [`crate::cloud_cases`].
    Cloud,
    /// Measures how often a read misses a write at another member, with this round trip added.
    StaleReads(Duration),
    /// Measures a cell of the grid.
    Grid(Cell),
    /// Measures a light client's latency beside a heavy client.
    Isolation(HeavyClient),
}

/// The shape of a subtree.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shape {
    /// Directories of a thousand znodes.
    Directories,
    /// One directory.
    Flat,
    /// Kafka's topics, in which every other znode is a directory.
    Topics,
}

/// What the heavy client of the isolation section does.
#[derive(Debug, Clone, Copy)]
pub enum HeavyClient {
    /// Nothing.
    Idle,
    /// Small requests, from `rookeeper bench`.
    Load(Traffic),
    /// `getAllChildrenNumber` of the setup's tree.
    Count,
    /// Creates in, and listings of, a directory with this many children.
    CreateAndList(u32),
    /// Multis of this many sets.
    Multis(u32),
    /// Gets of this many bytes.
    LargeGets(u32),
    /// Sets of this many bytes.
    LargeSets(u32),
}

/// A reported metric of a row.
#[derive(Debug, Clone, Copy)]
pub struct Metric {
    /// The key in the records.
    pub key: &'static str,
    /// A short display name.
    pub name: &'static str,
    /// The unit, which also determines whether more is better.
    pub unit: Unit,
}

/// The unit of a metric.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unit {
    /// Per second; more is better.
    PerSecond,
    /// Microseconds, shown as milliseconds; less is better.
    Microseconds,
    /// Microseconds, shown as such; less is better.
    FewMicroseconds,
    /// Seconds; less is better.
    Seconds,
    /// Bytes, shown in a suitable unit; less is better.
    Bytes,
    /// A plain number; less is better.
    Count,
    /// A fraction, shown as a percentage; less is better.
    Share,
    /// A multiple of a baseline; less is better.
    Multiple,
}

impl Unit {
    /// Whether more is better.
    pub fn more_is_better(self) -> bool {
        self == Self::PerSecond
    }
}
