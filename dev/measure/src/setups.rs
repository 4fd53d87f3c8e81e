//! The servers and trees on which the benchmark rows run.

use crate::java;
use crate::row::{Section, Setup, TreeSpec};
use crate::subject::Subject::{self, Java, Null, Rookeeper};

const BOTH: &[Subject] = &[Java, Rookeeper];
const ALL: &[Subject] = &[Java, Rookeeper, Null];

const EMPTY: Setup = Setup {
    name: "an empty server",
    tree: None,
    lines: &[],
    heap: "4g",
    java_flags: &[],
    sync_delay_us: 0,
    uses_tls: false,
    members: 1,
    observers: 0,
    has_observer_masters: false,
    subjects: BOTH,
    rounds: 5,
    section: Section::Main,
    is_routed: false,
    has_light_rows: false,
};

const fn flat(keys: u32, value_bytes: u32) -> Option<TreeSpec> {
    Some(TreeSpec { keys, shape: "flat", value_bytes: Some(value_bytes) })
}

pub static MILLION: Setup =
    Setup { name: "1M znodes of 100 B", tree: flat(1_000_000, 100), subjects: ALL, ..EMPTY };
pub static SMALLEST_HEAP: Setup =
    Setup { name: "1M znodes of 100 B, the smallest heap", subjects: BOTH, rounds: 3, ..MILLION };
pub static THOUSAND: Setup = Setup { name: "1k znodes of 100 B", tree: flat(1000, 100), ..MILLION };
pub static TEN_KILOBYTES: Setup =
    Setup { name: "20k znodes of 10 KB", tree: flat(20_000, 10_240), subjects: ALL, ..EMPTY };
pub static SLOW_DISK: Setup = Setup {
    name: "100k znodes, 2 ms added to each fsync",
    tree: flat(100_000, 100),
    sync_delay_us: 2000,
    subjects: ALL,
    ..EMPTY
};
/// A long listen backlog for rows that do not measure connecting. With Java's default of 50,
/// connecting takes minutes.
const LONG_QUEUE: &[&str] = &["clientPortListenBacklog=4096"];
pub static IDLE: Setup = Setup { name: "idle sessions", lines: LONG_QUEUE, ..EMPTY };
pub static SPARSE: Setup = Setup { name: "sparse watches", ..EMPTY };
pub static FAN_OUT: Setup = Setup { name: "watchers", lines: LONG_QUEUE, subjects: ALL, ..EMPTY };
pub static RECONNECT: Setup =
    Setup { name: "reconnecting clients", lines: LONG_QUEUE, rounds: 3, ..EMPTY };
pub static RECONNECT_TLS: Setup =
    Setup { name: "reconnecting TLS clients", uses_tls: true, ..RECONNECT };
pub static LISTED: Setup = Setup {
    name: "50k children of one znode",
    tree: flat(50_000, 100),
    lines: &["snapCount=1000000000"],
    rounds: 3,
    ..EMPTY
};
pub static START_SNAPSHOT: Setup = Setup { name: "start from a snapshot", ..EMPTY };
pub static START_LARGE: Setup = Setup {
    name: "starts from a small and a large snapshot",
    subjects: &[Rookeeper],
    rounds: 1,
    ..EMPTY
};

pub static KAFKA: Setup =
    Setup { name: "Kafka's metadata", section: Section::Applications, rounds: 3, ..EMPTY };
pub static CLICKHOUSE: Setup = Setup { name: "ClickHouse's metadata", ..KAFKA };

pub static TLS: Setup = Setup {
    name: "TLS, 100k znodes of 100 B",
    tree: flat(100_000, 100),
    uses_tls: true,
    section: Section::Tls,
    rounds: 3,
    ..EMPTY
};

pub static SCANNED: Setup = Setup {
    name: "100k znodes of 10 B, for history",
    tree: flat(100_000, 10),
    lines: &["snapCount=1000000000"],
    subjects: &[Rookeeper],
    rounds: 3,
    ..EMPTY
};

pub static SUBTREES: Setup =
    Setup { name: "1M znodes of 100 B, beside a subtree", subjects: BOTH, rounds: 3, ..MILLION };

pub static CONSOLE: Setup = Setup {
    name: "100k children of one znode, with the web console",
    tree: flat(100_000, 100),
    subjects: &[Rookeeper],
    ..EMPTY
};

pub static THREE: Setup = Setup {
    name: "three servers, 100k znodes of 100 B",
    tree: flat(100_000, 100),
    heap: "2g",
    members: 3,
    ..EMPTY
};
/// No tree, because Apache ZooKeeper reads its log and writes a snapshot in each election.
pub static FAILOVER: Setup = Setup {
    name: "three servers without data",
    tree: None,
    java_flags: java::FAILOVER_FLAGS,
    ..THREE
};
pub static DEEP: Setup = Setup {
    name: "three servers, 100k znodes of 64 B",
    tree: flat(100_000, 64),
    rounds: 3,
    ..THREE
};
pub static CLOUD: Setup = Setup {
    name: "three servers, slow disks and long links",
    tree: None,
    lines: &["rookeeper.memoryLimit=512m"],
    sync_delay_us: crate::cloud_cases::FSYNC_US,
    rounds: 3,
    section: Section::Cloud,
    is_routed: true,
    has_light_rows: true,
    ..THREE
};
pub static STALE_READS: Setup =
    Setup { name: "three servers, 2 ms added to each fsync", section: Section::Main, ..CLOUD };
pub static ISOLATION: Setup = Setup {
    name: "three servers, 1M znodes of 100 B, a light and a heavy client",
    tree: flat(1_000_000, 100),
    lines: &["maxSessionTimeout=120000"],
    members: 3,
    rounds: 3,
    section: Section::Isolation,
    has_light_rows: true,
    ..EMPTY
};

pub static GRID_0_MS: Setup =
    Setup { name: "one server, for the grid", rounds: 3, section: Section::Grid, ..EMPTY };
pub static GRID_10_MS: Setup = Setup {
    name: "one server, 10 ms added to each fsync",
    sync_delay_us: 10_000,
    has_light_rows: true,
    ..GRID_0_MS
};
pub static GRID_30_MS: Setup =
    Setup { name: "one server, 30 ms added to each fsync", sync_delay_us: 30_000, ..GRID_10_MS };
pub static GRID_ENSEMBLE: Setup = Setup {
    name: "three servers, 2 ms added to each fsync, long links",
    lines: &[],
    section: Section::Grid,
    ..CLOUD
};

pub static VOTERS_3: Setup = Setup {
    name: "3 voters",
    tree: flat(10_000, 100),
    members: 3,
    subjects: &[Rookeeper],
    rounds: 3,
    ..EMPTY
};
pub static VOTERS_5: Setup = Setup { name: "5 voters", members: 5, ..VOTERS_3 };
pub static VOTERS_7: Setup = Setup { name: "7 voters", members: 7, ..VOTERS_3 };
pub static OBSERVERS: Setup =
    Setup { name: "3 voters, 20 observers", members: 23, observers: 20, ..VOTERS_3 };
pub static MASTERS: Setup = Setup {
    name: "3 voters, 20 observers, observer masters",
    has_observer_masters: true,
    ..OBSERVERS
};

pub static TWENTY_MILLION: Setup = Setup {
    name: "20M znodes",
    tree: Some(TreeSpec { keys: 20_000_000, shape: "production", value_bytes: None }),
    subjects: &[Rookeeper],
    rounds: 1,
    ..EMPTY
};
