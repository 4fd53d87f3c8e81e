//! The servers and trees on which the benchmark rows run.

use crate::row::{Section, Setup, TreeSpec};
use crate::subject::Subject::{self, Etcd, Java, Null, Rookeeper};

const BOTH: &[Subject] = &[Java, Rookeeper];
const ALL: &[Subject] = &[Java, Rookeeper, Null];

const EMPTY: Setup = Setup {
    name: "an empty server",
    tree: None,
    lines: &[],
    heap: "4g",
    has_short_log: false,
    sync_delay_us: 0,
    uses_tls: false,
    members: 1,
    observers: 0,
    has_observer_masters: false,
    subjects: BOTH,
    rounds: 5,
    section: Section::Main,
    is_long: false,
};

const fn flat(keys: u32, value_bytes: u32) -> Option<TreeSpec> {
    Some(TreeSpec { keys, shape: "flat", value_bytes: Some(value_bytes) })
}

const fn production(keys: u32) -> Option<TreeSpec> {
    Some(TreeSpec { keys, shape: "production", value_bytes: None })
}

pub static MILLION: Setup =
    Setup { name: "1M znodes of 100 B", tree: flat(1_000_000, 100), subjects: ALL, ..EMPTY };
pub static SMALLEST_HEAP: Setup =
    Setup { name: "1M znodes of 100 B, the smallest heap", subjects: BOTH, rounds: 3, ..MILLION };
pub static THOUSAND: Setup = Setup { name: "1k znodes of 100 B", tree: flat(1000, 100), ..MILLION };
pub static PRODUCTION: Setup =
    Setup { name: "1M znodes of the production shape", tree: production(1_000_000), ..EMPTY };
pub static DIRECTORY: Setup =
    Setup { name: "100k children of one znode", tree: flat(100_000, 100), ..EMPTY };
pub static KILOBYTES: Setup =
    Setup { name: "100k znodes of 1 KB", tree: flat(100_000, 1024), subjects: ALL, ..EMPTY };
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
pub static MISSING: Setup = Setup { name: "watches on missing paths", ..EMPTY };
pub static SHARED: Setup = Setup { name: "shared watches", lines: LONG_QUEUE, ..EMPTY };
pub static FAN_OUT: Setup = Setup { name: "watchers", lines: LONG_QUEUE, subjects: ALL, ..EMPTY };
pub static BAD_CLIENTS: Setup = Setup { name: "misbehaving clients", lines: LONG_QUEUE, ..EMPTY };
pub static LOCK: Setup = Setup { name: "one lock", ..EMPTY };
pub static SERVICE: Setup = Setup { name: "one service", ..EMPTY };
pub static BURST: Setup = Setup { name: "a burst of sessions", subjects: ALL, ..EMPTY };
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
pub static SNAPSHOTS: Setup = Setup {
    name: "1M znodes, no automatic snapshots",
    tree: flat(1_000_000, 100),
    lines: &["snapCount=1000000000"],
    subjects: ALL,
    ..EMPTY
};
pub static START_EMPTY: Setup = Setup { name: "start of an empty server", ..EMPTY };
pub static START_SNAPSHOT: Setup = Setup { name: "start from a snapshot", ..EMPTY };
pub static START_LOG: Setup = Setup { name: "start from a log", ..EMPTY };
pub static START_LARGE: Setup = Setup {
    name: "starts from a small and a large snapshot",
    subjects: &[Rookeeper],
    rounds: 1,
    ..EMPTY
};
pub static SIZE: Setup = Setup { name: "installed files", rounds: 1, ..EMPTY };
pub static THREADS: Setup =
    Setup { name: "I/O threads", subjects: &[Rookeeper], rounds: 9, ..EMPTY };
pub static STEADY: Setup =
    Setup { name: "100k znodes of 100 B", tree: flat(100_000, 100), rounds: 1, ..EMPTY };

pub static KAFKA: Setup =
    Setup { name: "Kafka's metadata", section: Section::Applications, rounds: 3, ..EMPTY };
pub static CLICKHOUSE: Setup = Setup { name: "ClickHouse's metadata", ..KAFKA };

pub static BESIDE_ETCD: Setup = Setup {
    name: "1M keys of 100 B, beside etcd",
    tree: flat(1_000_000, 100),
    subjects: &[Java, Etcd, Rookeeper],
    section: Section::Etcd,
    rounds: 3,
    ..EMPTY
};

pub static TLS: Setup = Setup {
    name: "TLS, 100k znodes of 100 B",
    tree: flat(100_000, 100),
    uses_tls: true,
    section: Section::Tls,
    rounds: 3,
    ..EMPTY
};
pub static TLS_IDLE: Setup =
    Setup { name: "idle TLS sessions", tree: None, lines: LONG_QUEUE, ..TLS };

pub const QUERIED: Setup = Setup {
    name: "100k znodes of 10 B, for history",
    tree: flat(100_000, 10),
    // The digest of bench:bench.
    lines: &["DigestAuthenticationProvider.superDigest=bench:4886CvLdoHxFb52wcO5FIwJyJCU="],
    subjects: &[Rookeeper],
    rounds: 3,
    section: Section::History,
    ..EMPTY
};
pub const SHORT_LOG: Setup =
    Setup { name: "100k znodes of 10 B, a short log", lines: &["snapCount=1000000000"], ..QUERIED };
pub static LONG_LOG: Setup =
    Setup { name: "100k znodes of 10 B, a long log", rounds: 1, ..SHORT_LOG };

pub const OLD: Setup = Setup {
    name: "an old tree of 5M znodes",
    tree: Some(TreeSpec { keys: 5_000_000, shape: "old", value_bytes: Some(80) }),
    heap: "6g",
    rounds: 1,
    section: Section::OldTrees,
    ..EMPTY
};
pub static OLD_SLOW_DISK: Setup =
    Setup { name: "an old tree, 5 ms added to each fsync", sync_delay_us: 5000, ..OLD };
pub static OLD_THREE: Setup = Setup {
    name: "an old tree on three members",
    has_short_log: true,
    members: 3,
    lines: &["tickTime=2000", "initLimit=300", "syncLimit=150"],
    ..OLD
};
pub static REWRITTEN: Setup = Setup {
    name: "32k znodes of 10 KB in 512 MiB",
    tree: flat(32_000, 10_000),
    lines: &["rookeeper.memoryLimit=512m"],
    heap: "512m",
    ..OLD
};

pub static OPERATED: Setup = Setup {
    name: "1M znodes of 100 B, HTTP ports open",
    tree: flat(1_000_000, 100),
    subjects: &[Rookeeper],
    rounds: 3,
    section: Section::Operations,
    ..EMPTY
};

pub static CONSOLE: Setup = Setup {
    name: "100k children of one znode, with the web console",
    tree: flat(100_000, 100),
    subjects: &[Rookeeper],
    lines: &["rookeeper.consolePort=0"],
    ..EMPTY
};

pub static THREE: Setup = Setup {
    name: "three servers, 100k znodes of 100 B",
    tree: flat(100_000, 100),
    heap: "2g",
    has_short_log: true,
    members: 3,
    ..EMPTY
};
pub static DEEP: Setup = Setup {
    name: "three servers, 100k znodes of 64 B",
    tree: flat(100_000, 64),
    has_short_log: false,
    rounds: 3,
    ..THREE
};
pub static CLOUD: Setup = Setup {
    name: "three servers, slow disks and long links",
    tree: None,
    has_short_log: false,
    lines: &["rookeeper.memoryLimit=512m"],
    sync_delay_us: crate::cloud_cases::FSYNC_US,
    rounds: 3,
    section: Section::Cloud,
    ..THREE
};
pub static SIX: Setup = Setup {
    name: "six servers",
    has_short_log: true,
    lines: LONG_QUEUE,
    heap: "2g",
    members: 6,
    rounds: 1,
    ..EMPTY
};
pub static ISOLATION: Setup = Setup {
    name: "three servers, 1M znodes of 100 B, a light and a heavy client",
    tree: flat(1_000_000, 100),
    lines: &["maxSessionTimeout=120000"],
    members: 3,
    rounds: 3,
    section: Section::Isolation,
    ..EMPTY
};
pub static THREE_SHORT_EPOCHS: Setup = Setup {
    name: "three servers, 2,000 zxids per epoch",
    lines: &["testingonly.initialZxid=4294965295"],
    members: 3,
    subjects: &[Rookeeper],
    ..EMPTY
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

pub static THREE_WITH_MILLION: Setup = Setup {
    name: "three servers, 1M znodes of 100 B",
    has_short_log: true,
    tree: flat(1_000_000, 100),
    heap: "4g",
    members: 3,
    rounds: 3,
    ..EMPTY
};

pub static THREE_SLOW_DISKS: Setup = Setup {
    name: "three servers, 2 ms added to each fsync",
    tree: flat(100_000, 100),
    heap: "2g",
    has_short_log: true,
    members: 3,
    sync_delay_us: 2000,
    rounds: 3,
    ..EMPTY
};

pub static THREE_SLOW_WITH_MILLION: Setup = Setup {
    name: "three servers, 1M znodes of 100 B, 2 ms added to each fsync",
    sync_delay_us: 2000,
    ..THREE_WITH_MILLION
};

pub static SILENT_LEADER: Setup = Setup {
    name: "three new members, beside etcd",
    heap: "2g",
    members: 3,
    subjects: &[Java, Etcd, Rookeeper],
    rounds: 3,
    has_short_log: true,
    section: Section::Failover,
    ..EMPTY
};
pub static CURATOR: Setup =
    Setup { name: "three new members, Curator clients", subjects: BOTH, ..SILENT_LEADER };
pub static CURATOR_SILENT: Setup =
    Setup { name: "three new members, Curator clients, a silent leader", ..CURATOR };
pub static THREE_IDLE: Setup = Setup { name: "three idle members", rounds: 1, ..SILENT_LEADER };
pub static SATURATED: Setup = Setup {
    name: "three members, 1M znodes of 100 B, ten minutes",
    tree: flat(1_000_000, 100),
    subjects: &[Rookeeper],
    is_long: true,
    ..THREE_IDLE
};
pub static SLOW_LINKS: Setup = Setup {
    name: "three members behind a proxy, two minutes",
    tree: flat(10_000, 100),
    ..SATURATED
};

const fn growth(name: &'static str, keys: u32, subjects: &'static [Subject]) -> Setup {
    Setup { name, tree: production(keys), heap: "14g", subjects, rounds: 1, ..EMPTY }
}

pub static GROWTH_1K: Setup = Setup { rounds: 3, ..growth("1k znodes", 1000, BOTH) };
pub static GROWTH_100K: Setup = Setup { rounds: 3, ..growth("100k znodes", 100_000, BOTH) };
pub static GROWTH_1M: Setup = Setup { rounds: 3, ..growth("1M znodes", 1_000_000, BOTH) };
pub static GROWTH_10M: Setup = growth("10M znodes", 10_000_000, BOTH);
pub static GROWTH_20M: Setup = growth("20M znodes", 20_000_000, &[Rookeeper]);
