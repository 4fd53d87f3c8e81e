//! Declarative definitions of benchmark rows.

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
    /// True if the JVM keeps its default `snapCount`. A long log speeds up its writes, but it reads
    /// that log in each election.
    pub has_short_log: bool,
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
    /// True if the section's flag skips the rows.
    pub is_long: bool,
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
    ///
    /// Its one row is a [`Trial`].
    Cloud,
    /// Gets and sets beside etcd.
    ///
    /// Each of its rows is a [`Work::LoadWithCpu`].
    Etcd,
    /// Loads over TLS.
    Tls,
    /// The cost of monitoring and backups. Its servers open their HTTP ports.
    Operations,
    /// The speed, memory and cost of `rookeeper history`.
    History,
    /// A light client beside a heavy one.
    Isolation,
    /// Large trees that have grown interleaved and been churned.
    OldTrees,
    /// Leader faults, beside etcd.
    ///
    /// Each of its rows is a [`Trial`].
    Failover,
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
    /// `flat`, `deep` or `production`; or `old`, which this program grows itself.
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
    /// Reports the performance of the setup's fill, and the memory use after it.
    Fill,
    /// A load on the setup's tree.
    Load(Traffic),
    /// A load on the setup's tree, with the server's CPU time per request. It also runs on etcd.
    LoadWithCpu(Traffic),
    /// An application's load, with the tool's default connections and outstanding requests.
    Application {
        /// The subcommand of `rookeeper bench`.
        name: &'static str,
        /// The option that sets the size of the metadata, and its value.
        size: (&'static str, u32),
    },
    /// A load sent through a follower.
    LoadOnFollower(Traffic),
    /// A load that is spread over all members.
    DeepLoad(Traffic),
    /// Measures the memory after a load, with the smallest heap that keeps a JVM fast.
    SmallestHeap(Traffic),
    /// Measures the CPU time of all members without clients.
    IdleCpu,
    /// The leader is killed while this many sessions are spread over all members.
    SessionFailover(u32),
    /// The leader stops and later rejoins.
    Failover(FailoverCause),
    /// A killed follower rejoins after missing this many operations, while a low-rate client
    /// measures the leader's latency.
    Rejoin(Traffic, u64),
    /// Measures how much a load delays a low-rate client.
    Interference(Traffic),
    /// Measures the server's CPU time for this many operations.
    Cpu(Traffic, u64),
    /// Measures CPU time with different numbers of I/O threads, each on a new server.
    CpuByThreads(Traffic, u64),
    /// Runs a load for this many seconds, and compares throughput and memory at the start and the
    /// end.
    Steady(Traffic, u32),
    /// Measures the memory per session for this many idle sessions.
    IdleSessions(u32),
    /// Measures the memory per watch.
    Watches(WatchLayout),
    /// Changes one znode that this many sessions watch.
    FanOut(u32),
    /// Measures a low-rate client's latency before and while this many misbehaving clients connect.
    BadClients(u32),
    /// Opens this many sessions at once.
    Burst(u32),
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
    /// Compares a load with and without continuous snapshots.
    Snapshots(Traffic),
    /// Measures the time from process start until the server serves.
    Start(StartData),
    /// Compares the startup time per znode from snapshots of two production-like trees.
    StartPerZnode {
        /// The number of znodes in the smaller tree.
        small: u32,
        /// The number of znodes in the larger tree.
        large: u32,
    },
    /// Measures the installed size: the stripped binary, or the jars without a JVM.
    Size,
    /// This many clients wait for one lock: Curator's on Apache ZooKeeper, Rookeeper's recipe on
    /// Rookeeper.
    Waiters(u32),
    /// Watches a service with this many instances: with Curator on Apache ZooKeeper, with
    /// Rookeeper's recipe on Rookeeper.
    Instances(u32),
    /// Measures memory, throughput, startup and snapshot time at the setup's tree size.
    Growth,
    /// Opens and scrolls the setup's tree in the web console.
    ConsoleDirectory,
    /// Compares a load with and without a task.
    Overhead(Traffic, Task),
    /// Scans and replays a log of this many operations.
    History(Traffic, u64),
    /// A workload that starts its own ensemble.
    Trial(Trial),
    /// Measures a light client's latency beside a heavy client.
    Isolation(HeavyClient, Placement),
    /// A workload of the section on old trees.
    OldTree(OldTreeWork),
}

/// What is measured on an old tree.
#[derive(Debug, Clone, Copy)]
pub enum OldTreeWork {
    /// The CPU time of listings in random order, and of a snapshot.
    Walks,
    /// [`OldTreeWork::Walks`] after a restart.
    WalksAfterRestart,
    /// The time and memory of `rookeeper export` of a fifth of the tree.
    Export,
    /// A snapshot alone, and then a snapshot and a backup beside 100 small writes per second.
    SnapshotBesideWrites,
    /// The lock creates that are refused during snapshots, while large values are rewritten.
    RefusedWrites,
    /// A follower rejoins after it has missed 150 MB of writes.
    MissedWrites,
    /// An empty member joins over 10 MB/s, during 7 MB/s of writes.
    SlowJoin,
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
    /// Listings of a directory with this many children, from this many connections.
    List(u32, usize),
    /// Multis of this many sets.
    Multis(u32),
    /// Sets of this many bytes.
    LargeSets(u32),
    /// Watches the setup's tree, and sends `wchp`.
    ListWatches,
    /// Watches the setup's tree, and disconnects.
    Disconnect,
}

/// The members that the two clients of the isolation section use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Placement {
    /// Both use the leader.
    Leader,
    /// Both use the same follower.
    Follower,
    /// The heavy client uses a follower, and the light one the leader.
    Apart,
}

/// A workload that starts its own ensemble.
#[derive(Debug, Clone, Copy)]
pub enum Trial {
    /// Measures the latencies of [`crate::cloud_cases`].
    Cloud,
    /// Measures the pause in writes after the leader gets SIGSTOP.
    PauseLeader,
    /// Measures the pause in writes after all packets between the leader and its peers are dropped.
    DropPackets,
    /// Counts what Curator clients at the followers notice of a fault.
    Curator(LeaderFault),
    /// Measures the CPU use without clients.
    Idle,
    /// Counts the elections during a load of this many seconds.
    Saturate(Traffic, u32),
    /// Counts the elections over delayed links, which are idle for the first half of the time.
    SlowLinks {
        /// The load of the second half.
        traffic: Traffic,
        /// The round-trip time that a proxy adds between members.
        round_trip_ms: u64,
        /// The whole duration.
        seconds: u32,
    },
}

/// What happens to the leader under a Curator load.
#[derive(Debug, Clone, Copy)]
pub enum LeaderFault {
    /// SIGKILL.
    Killed,
    /// SIGTERM.
    Terminated,
    /// SIGSTOP.
    Paused,
}

/// An operator's task that runs beside a load.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Task {
    /// A Prometheus scrape every second.
    Scrape,
    /// `rookeeper backup` from the server's data directory.
    BackupOfFiles,
    /// `rookeeper backup` from the admin server.
    BackupByHttp,
    /// `rookeeper history` on the server's data directory.
    HistoryOfFiles,
    /// `rookeeper history` on the admin server.
    HistoryByHttp,
    /// The requests of the web console's pages every second, to the server's own console.
    Console,
}

/// The event that triggers a failover.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FailoverCause {
    /// SIGKILL.
    Killed,
    /// SIGTERM.
    Terminated,
    /// SIGTERM to each member in turn, leader first, once the previous one is back.
    RollingRestart,
    /// The epoch's zxid counter is exhausted.
    ZxidRollover,
}

/// The distribution of watches over sessions and paths.
#[derive(Debug, Clone, Copy)]
pub enum WatchLayout {
    /// One session watches this many distinct znodes.
    Sparse(u32),
    /// One session watches this many nonexistent paths, which the server must also store.
    Missing(u32),
    /// Every session watches every path.
    Shared {
        /// Number of sessions.
        sessions: u32,
        /// Number of paths.
        paths: u32,
    },
}

/// The content of the data directory at startup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StartData {
    /// An empty directory.
    Nothing,
    /// A snapshot of this many znodes.
    Snapshot(u32),
    /// A log of this many creates, and no snapshot.
    Log(u32),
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
    /// A fraction of the achievable value, shown as a percentage; more is better.
    Attained,
}

impl Unit {
    /// Whether more is better.
    pub fn more_is_better(self) -> bool {
        matches!(self, Self::PerSecond | Self::Attained)
    }
}
