//! The benchmark rows, with their setups and goals.

use super::row::Goal::{AtLeast, AtMost, Near, OfNull, Times};
use super::row::Unit::{Bytes, Count, Microseconds, PerSecond, Reached, Seconds, Share};
use super::row::{
    FailoverCause, Goal, Metric, Row, Setup, StartData, Traffic, TreeSpec, Unit, WatchLayout, Work,
};
use super::subject::Subject::{self, Java, Null, Rookeeper};

const MIB: f64 = 1024.0 * 1024.0;
const BOTH: &[Subject] = &[Java, Rookeeper];
const ALL: &[Subject] = &[Java, Rookeeper, Null];
/// Number of operations over which CPU time is measured.
const CPU_OPERATIONS: u64 = 2_000_000;

const EMPTY: Setup = Setup {
    name: "an empty server",
    tree: None,
    lines: &[],
    heap: "4g",
    sync_delay_us: 0,
    members: 1,
    subjects: BOTH,
    rounds: 5,
};

const fn flat(keys: u32, value_bytes: u32) -> Option<TreeSpec> {
    Some(TreeSpec { keys, shape: "flat", value_bytes: Some(value_bytes) })
}

const fn production(keys: u32) -> Option<TreeSpec> {
    Some(TreeSpec { keys, shape: "production", value_bytes: None })
}

static MILLION: Setup =
    Setup { name: "1M znodes of 100 B", tree: flat(1_000_000, 100), subjects: ALL, ..EMPTY };
static PRODUCTION: Setup =
    Setup { name: "1M znodes of the production shape", tree: production(1_000_000), ..EMPTY };
static DIRECTORY: Setup = Setup { name: "a directory of 100k", tree: flat(100_000, 100), ..EMPTY };
static KILOBYTES: Setup =
    Setup { name: "100k znodes of 1 KB", tree: flat(100_000, 1024), subjects: ALL, ..EMPTY };
static TEN_KILOBYTES: Setup =
    Setup { name: "20k znodes of 10 KB", tree: flat(20_000, 10_240), subjects: ALL, ..EMPTY };
static SLOW_DISK: Setup = Setup {
    name: "a disk that takes 2 ms more to sync",
    tree: flat(100_000, 100),
    sync_delay_us: 2000,
    ..EMPTY
};
/// A long listen backlog for rows that do not measure connecting. With Java's default of 50,
/// connecting takes minutes.
const LONG_QUEUE: &[&str] = &["clientPortListenBacklog=4096"];
static IDLE: Setup = Setup { name: "idle sessions", lines: LONG_QUEUE, ..EMPTY };
static SPARSE: Setup = Setup { name: "sparse watches", ..EMPTY };
static MISSING: Setup = Setup { name: "watches of paths without a znode", ..EMPTY };
static SHARED: Setup = Setup { name: "shared watches", lines: LONG_QUEUE, ..EMPTY };
static FAN_OUT: Setup = Setup { name: "watchers", lines: LONG_QUEUE, subjects: ALL, ..EMPTY };
static BAD_CLIENTS: Setup = Setup { name: "strangers", lines: LONG_QUEUE, ..EMPTY };
static LOCK: Setup = Setup { name: "one lock", ..EMPTY };
static SERVICE: Setup = Setup { name: "one service", ..EMPTY };
static BURST: Setup = Setup { name: "a burst of sessions", subjects: ALL, ..EMPTY };
static SNAPSHOTS: Setup = Setup {
    name: "1M znodes, snapshots only when wanted",
    tree: flat(1_000_000, 100),
    lines: &["snapCount=1000000000"],
    subjects: ALL,
    ..EMPTY
};
static START_EMPTY: Setup = Setup { name: "start of an empty server", ..EMPTY };
static START_SNAPSHOT: Setup = Setup { name: "start from a snapshot", ..EMPTY };
static START_LOG: Setup = Setup { name: "start from a log", ..EMPTY };
static SIZE: Setup = Setup { name: "what is installed", rounds: 1, ..EMPTY };
static THREADS: Setup = Setup { name: "I/O threads", subjects: &[Rookeeper], rounds: 9, ..EMPTY };
static STEADY: Setup = Setup { name: "ten minutes", tree: flat(100_000, 100), rounds: 1, ..EMPTY };

static THREE: Setup = Setup {
    name: "three servers, 100k znodes of 100 B",
    tree: flat(100_000, 100),
    heap: "2g",
    members: 3,
    ..EMPTY
};
static THREE_SHORT_EPOCHS: Setup = Setup {
    name: "three servers, whose epochs have 2,000 zxids",
    lines: &["testingonly.initialZxid=4294965295"],
    members: 3,
    subjects: &[Rookeeper],
    ..EMPTY
};

/// More writes than either implementation keeps in memory. The count is fixed, so it does not
/// depend on a server's speed.
const MISSED_WRITES: u64 = 100_000;

static THREE_WITH_MILLION: Setup = Setup {
    name: "three servers, 1M znodes of 100 B",
    tree: flat(1_000_000, 100),
    heap: "4g",
    members: 3,
    rounds: 3,
    ..EMPTY
};

static THREE_SLOW_DISKS: Setup = Setup {
    name: "three servers, whose disks take 2 ms more to sync",
    tree: flat(100_000, 100),
    heap: "2g",
    members: 3,
    sync_delay_us: 2000,
    rounds: 3,
    ..EMPTY
};

static THREE_SLOW_WITH_MILLION: Setup = Setup {
    name: "three servers, 1M znodes of 100 B, whose disks take 2 ms more to sync",
    sync_delay_us: 2000,
    ..THREE_WITH_MILLION
};

const fn growth(name: &'static str, keys: u32, subjects: &'static [Subject]) -> Setup {
    Setup { name, tree: production(keys), heap: "14g", subjects, rounds: 1, ..EMPTY }
}

static GROWTH_1K: Setup = Setup { rounds: 3, ..growth("1k znodes", 1000, BOTH) };
static GROWTH_100K: Setup = Setup { rounds: 3, ..growth("100k znodes", 100_000, BOTH) };
static GROWTH_1M: Setup = Setup { rounds: 3, ..growth("1M znodes", 1_000_000, BOTH) };
static GROWTH_10M: Setup = growth("10M znodes", 10_000_000, BOTH);
static GROWTH_20M: Setup = growth("20M znodes", 20_000_000, &[Rookeeper]);

const fn traffic(mix: &'static str, connections: u32, outstanding: u32) -> Traffic {
    Traffic { mix, connections, outstanding, multi_size: 1000 }
}

const fn figure(
    key: &'static str,
    name: &'static str,
    unit: Unit,
    goals: &'static [Goal],
) -> Metric {
    Metric { key, name, unit, goals }
}

const fn speed(goals: &'static [Goal]) -> Metric {
    figure("ops_per_s", "throughput", PerSecond, goals)
}

const fn p50() -> Metric {
    figure("p50_us", "p50", Microseconds, &[])
}

const fn p99(goals: &'static [Goal]) -> Metric {
    figure("p99_us", "p99", Microseconds, goals)
}

const fn p99_9(goals: &'static [Goal]) -> Metric {
    figure("p99_9_us", "p99.9", Microseconds, goals)
}

const fn memory(goals: &'static [Goal]) -> Metric {
    figure("rss_bytes", "memory (RSS)", Bytes, goals)
}

const fn cpu(goals: &'static [Goal]) -> Metric {
    figure("cpu_s_per_million", "CPU seconds of the server per 1M", Seconds, goals)
}

const fn load(
    id: &'static str,
    title: &'static str,
    setup: &'static Setup,
    traffic: Traffic,
    figures: &'static [Metric],
) -> Row {
    Row { id, title, setup, work: Work::Load(traffic), metrics: figures }
}

const fn pause(goals: &'static [Goal]) -> Metric {
    figure("pause_s", "longest time without a write", Seconds, goals)
}

const fn back(goals: &'static [Goal]) -> Metric {
    figure("back_s", "until it is back", Seconds, goals)
}

/// Throughput and latencies, without goals.
const PLAIN: &[Metric] = &[speed(&[]), p50(), p99(&[]), p99_9(&[])];

/// The goals for three servers, regardless of disk speed.
const Q1: &[Metric] = &[speed(&[Times(4.0, 6.0)]), p50(), p99(&[]), p99_9(&[])];
const Q2: &[Metric] = &[speed(&[Times(2.3, 3.0)]), p50(), p99(&[]), p99_9(&[])];
const Q2_ALONE: &[Metric] = &[speed(&[Times(1.8, 2.5)]), p50(), p99(&[]), p99_9(&[])];
const Q3: &[Metric] = &[speed(&[Times(6.0, 9.0)]), p50(), p99(&[]), p99_9(&[])];
const F3: &[Metric] = &[
    back(&[AtMost(0.8)]),
    figure("alone_p99_us", "p99 at the leader before", Microseconds, &[]),
    figure("p99_us", "p99 meanwhile", Microseconds, &[]),
    figure("of_allowed", "of 1.25 times that and 2 ms", Share, &[AtMost(1.0)]),
];

const GROWN: &[Metric] = &[
    memory(&[]),
    figure("fill_per_s", "creates", PerSecond, &[]),
    figure("get_per_s", "get 32x16", PerSecond, &[]),
    figure("get_p99_us", "get 32x16, p99", Microseconds, &[]),
    figure("set_per_s", "set 32x16", PerSecond, &[]),
    figure("set_p99_us", "set 32x16, p99", Microseconds, &[]),
    figure("start_s", "start", Seconds, &[]),
];

/// The allowed slowdown with 200 times as many znodes.
const AS_100K: &[Goal] = &[Near("N1-100k", 0.4)];

const GROWN_20M: &[Metric] = &[
    memory(&[AtMost(4.5 * 1024.0 * MIB)]),
    figure("fill_per_s", "creates", PerSecond, &[]),
    figure("get_per_s", "get 32x16", PerSecond, AS_100K),
    figure("get_p99_us", "get 32x16, p99", Microseconds, AS_100K),
    figure("set_per_s", "set 32x16", PerSecond, AS_100K),
    figure("set_p99_us", "set 32x16, p99", Microseconds, AS_100K),
    figure("start_s", "start", Seconds, &[AtMost(12.0)]),
    figure("snapshot_of_disk", "rate of a snapshot to that of the disk", Reached, &[AtLeast(0.7)]),
];

/// All rows. Rows with the same setup must be adjacent.
pub static ROWS: &[Row] = &[
    Row {
        id: "W4",
        title: "create 1M 32x16",
        setup: &MILLION,
        work: Work::Fill,
        metrics: &[speed(&[Times(4.0, 8.0)]), p50(), p99(&[]), p99_9(&[AtMost(15_000.0)])],
    },
    Row {
        id: "M1",
        title: "memory of 1M znodes of 100 B",
        setup: &MILLION,
        work: Work::Fill,
        metrics: &[
            memory(&[AtMost(260.0 * MIB)]),
            figure("peak_of_rss", "peak with snapshots, of that", Share, &[AtMost(1.15)]),
        ],
    },
    load(
        "R1",
        "get 1x1",
        &MILLION,
        traffic("get=100", 1, 1),
        &[speed(&[Times(2.0, 2.4)]), p50(), p99(&[]), p99_9(&[])],
    ),
    load(
        "R2",
        "get 1x64",
        &MILLION,
        traffic("get=100", 1, 64),
        &[speed(&[Times(10.0, 20.0)]), p50(), p99(&[]), p99_9(&[])],
    ),
    load(
        "R3",
        "get 32x1",
        &MILLION,
        traffic("get=100", 32, 1),
        &[speed(&[Times(2.4, 2.9)]), p50(), p99(&[]), p99_9(&[])],
    ),
    load(
        "R4",
        "get 32x16",
        &MILLION,
        traffic("get=100", 32, 16),
        &[speed(&[Times(7.0, 11.0)]), p50(), p99(&[AtMost(2000.0)]), p99_9(&[])],
    ),
    load(
        "R5",
        "get 200x10",
        &MILLION,
        traffic("get=100", 200, 10),
        &[speed(&[Times(7.0, 11.0), OfNull(0.45)]), p50(), p99(&[]), p99_9(&[AtMost(10_000.0)])],
    ),
    load(
        "W1",
        "set 1x1",
        &MILLION,
        traffic("set=100", 1, 1),
        &[speed(&[Times(2.5, 3.2)]), p50(), p99(&[]), p99_9(&[])],
    ),
    load(
        "W2",
        "set 32x1",
        &MILLION,
        traffic("set=100", 32, 1),
        &[speed(&[Times(2.3, 3.0)]), p50(), p99(&[]), p99_9(&[])],
    ),
    load(
        "W3",
        "set 32x16",
        &MILLION,
        traffic("set=100", 32, 16),
        &[speed(&[Times(5.0, 9.0)]), p50(), p99(&[AtMost(5000.0)]), p99_9(&[])],
    ),
    load(
        "X1",
        "90 % get, 10 % set, 32x16",
        &MILLION,
        traffic("get=90,set=10", 32, 16),
        &[speed(&[Times(7.0, 11.0)]), p50(), p99(&[AtMost(4000.0)]), p99_9(&[])],
    ),
    load(
        "X2",
        "90 % get, 10 % set, 32x1",
        &MILLION,
        traffic("get=90,set=10", 32, 1),
        &[speed(&[Times(2.3, 2.8)]), p50(), p99(&[]), p99_9(&[])],
    ),
    Row {
        id: "E1-get",
        title: "CPU of 2M gets 32x16",
        setup: &MILLION,
        work: Work::Cpu(traffic("get=100", 32, 16), CPU_OPERATIONS),
        metrics: &[cpu(&[Times(5.0, 10.0)])],
    },
    Row {
        id: "E1-set",
        title: "CPU of 2M sets 32x16",
        setup: &MILLION,
        work: Work::Cpu(traffic("set=100", 32, 16), CPU_OPERATIONS),
        metrics: &[cpu(&[Times(5.0, 10.0)])],
    },
    Row {
        id: "M2",
        title: "memory of 1M znodes of the production shape",
        setup: &PRODUCTION,
        work: Work::Fill,
        metrics: &[memory(&[Times(6.0, 9.0)]), speed(&[])],
    },
    load("R4-production", "get 32x16", &PRODUCTION, traffic("get=100", 32, 16), PLAIN),
    Row {
        id: "L1-children",
        title: "getChildren2 of 100k, beside others",
        setup: &DIRECTORY,
        work: Work::Interference(traffic("children=100", 1, 1)),
        metrics: &[
            speed(&[Times(4.0, 8.0)]),
            p50(),
            figure("others_p99_us", "delay of others, p99", Microseconds, &[AtMost(5000.0)]),
        ],
    },
    Row {
        id: "L1-multi",
        title: "multi of 1,000 sets, beside others",
        setup: &DIRECTORY,
        work: Work::Interference(traffic("multi-set=100", 1, 1)),
        metrics: &[
            speed(&[Times(4.0, 8.0)]),
            p50(),
            figure("others_p99_us", "delay of others, p99", Microseconds, &[AtMost(5000.0)]),
        ],
    },
    Row {
        id: "M3",
        title: "18k idle sessions",
        setup: &IDLE,
        work: Work::IdleSessions(18_000),
        metrics: &[figure("bytes_each", "memory of each", Bytes, &[AtMost(2560.0)])],
    },
    Row {
        id: "M4-sparse",
        title: "1M watches, each on a znode of its own",
        setup: &SPARSE,
        work: Work::Watches(WatchLayout::Sparse(1_000_000)),
        metrics: &[figure("bytes_each", "memory of each", Bytes, &[AtMost(32.0)])],
    },
    Row {
        id: "M4-missing",
        title: "1M watches, each on a path without a znode",
        setup: &MISSING,
        work: Work::Watches(WatchLayout::Missing(1_000_000)),
        metrics: &[figure("bytes_each", "memory of each, with its path", Bytes, &[])],
    },
    Row {
        id: "M4-shared",
        title: "10k sessions watch each of 100 paths",
        setup: &SHARED,
        work: Work::Watches(WatchLayout::Shared { sessions: 10_000, paths: 100 }),
        metrics: &[figure("bytes_each", "memory of each watch", Bytes, &[AtMost(4.0)])],
    },
    Row {
        id: "H1",
        title: "one event to 10k watchers",
        setup: &FAN_OUT,
        work: Work::FanOut(10_000),
        metrics: &[
            figure("last_us", "until the last knows", Microseconds, &[AtMost(40_000.0)]),
            figure(
                "ping_late_us",
                "longest delay of a ping meanwhile",
                Microseconds,
                &[AtMost(5000.0)],
            ),
        ],
    },
    Row {
        id: "H2",
        title: "a quiet client while 10k strangers come",
        setup: &BAD_CLIENTS,
        work: Work::BadClients(10_000),
        metrics: &[
            figure("alone_p99_us", "p99 without them", Microseconds, &[]),
            p99(&[]),
            figure("of_allowed", "that, of 1.25 times the other and 2 ms", Share, &[AtMost(1.0)]),
        ],
    },
    Row {
        id: "H3",
        title: "1,000 wait for one lock: Curator's on Apache ZooKeeper, ours on ours",
        setup: &LOCK,
        work: Work::Waiters(1000),
        metrics: &[
            figure("handover_us", "from one to the next", Microseconds, &[]),
            figure("woken", "watches that a release fires", Count, &[AtMost(1.0)]),
        ],
    },
    Row {
        id: "H4",
        title: "10k instances of a service, followed by Curator's on Apache ZooKeeper, ours on ours",
        setup: &SERVICE,
        work: Work::Instances(10_000),
        metrics: &[
            figure("known_s", "until all are known", Seconds, &[]),
            figure("change_us", "until one that comes or goes is known", Microseconds, &[]),
            figure("woken", "watches that it fires", Count, &[]),
        ],
    },
    Row {
        id: "C1",
        title: "10k sessions in a burst",
        setup: &BURST,
        work: Work::Burst(10_000),
        metrics: &[
            figure("elapsed_s", "until all are open", Seconds, &[AtMost(0.8)]),
            figure("listen_drops", "connections dropped by the queue", Count, &[AtMost(0.0)]),
        ],
    },
    Row {
        id: "S1",
        title: "set 8x1 on 1M znodes while snapshots are taken",
        setup: &SNAPSHOTS,
        work: Work::Snapshots(traffic("set=100", 8, 1)),
        metrics: &[
            figure("loss", "throughput lost to snapshots", Share, &[AtMost(0.03)]),
            figure("quiet_max_us", "longest request without", Microseconds, &[]),
            figure("max_us", "longest request with", Microseconds, &[AtMost(5000.0)]),
            figure("quiet_p99_us", "p99 without", Microseconds, &[]),
            figure("p99_us", "p99 with", Microseconds, &[]),
        ],
    },
    Row {
        id: "T1",
        title: "start of an empty server",
        setup: &START_EMPTY,
        work: Work::Start(StartData::Nothing),
        metrics: &[
            figure("start_s", "until it serves", Seconds, &[AtMost(0.015)]),
            memory(&[AtMost(8.0 * MIB)]),
        ],
    },
    Row {
        id: "T2-snapshot",
        title: "start from a snapshot of 1M",
        setup: &START_SNAPSHOT,
        work: Work::Start(StartData::Snapshot(1_000_000)),
        metrics: &[figure("start_s", "until it serves", Seconds, &[AtMost(0.6)]), memory(&[])],
    },
    Row {
        id: "T2-log",
        title: "start from a log of 1M creates",
        setup: &START_LOG,
        work: Work::Start(StartData::Log(1_000_000)),
        metrics: &[figure("start_s", "until it serves", Seconds, &[AtMost(1.2)]), memory(&[])],
    },
    Row {
        id: "B1",
        title: "size, stripped; of Java's the jars without a JVM",
        setup: &SIZE,
        work: Work::Size,
        metrics: &[figure("installed_bytes", "size", Bytes, &[AtMost(8.0 * MIB)])],
    },
    load("R4-1KB", "get 32x16", &KILOBYTES, traffic("get=100", 32, 16), PLAIN),
    load("W3-1KB", "set 32x16", &KILOBYTES, traffic("set=100", 32, 16), PLAIN),
    load("R4-10KB", "get 32x16", &TEN_KILOBYTES, traffic("get=100", 32, 16), PLAIN),
    load("W3-10KB", "set 32x16", &TEN_KILOBYTES, traffic("set=100", 32, 16), PLAIN),
    load("W1-2ms", "set 1x1", &SLOW_DISK, traffic("set=100", 1, 1), PLAIN),
    load("W3-2ms", "set 32x16", &SLOW_DISK, traffic("set=100", 32, 16), PLAIN),
    load(
        "X1-2ms",
        "90 % get, 10 % set, 32x16",
        &SLOW_DISK,
        traffic("get=90,set=10", 32, 16),
        PLAIN,
    ),
    load("R4-2ms", "get 32x16", &SLOW_DISK, traffic("get=100", 32, 16), PLAIN),
    Row {
        id: "IO",
        title: "CPU of 2M gets 32x16 by I/O threads",
        setup: &THREADS,
        work: Work::CpuByThreads(traffic("get=100", 32, 16), CPU_OPERATIONS),
        metrics: &[
            figure("threads_1", "CPU seconds per 1M with 1", Seconds, &[]),
            figure("threads_2", "with 2", Seconds, &[]),
            figure("threads_4", "with 4", Seconds, &[]),
            figure("growth_2", "with 2, of that with 1", Share, &[AtMost(1.15)]),
            figure("growth_4", "with 4, of that with 1", Share, &[AtMost(1.15)]),
        ],
    },
    Row {
        id: "STEADY",
        title: "90 % get, 10 % set, 32x16 for ten minutes",
        setup: &STEADY,
        work: Work::Steady(traffic("get=90,set=10", 32, 16), 600),
        metrics: &[
            speed(&[]),
            p99(&[]),
            p99_9(&[]),
            figure(
                "last_to_first",
                "throughput of the last minute to that of the first",
                Reached,
                &[AtLeast(0.9)],
            ),
            figure(
                "memory_growth",
                "memory at the end to that after one minute",
                Share,
                &[AtMost(1.1)],
            ),
        ],
    },
    load("Q1-leader", "set 32x16 at the leader of three", &THREE, traffic("set=100", 32, 16), Q1),
    Row {
        id: "Q1-follower",
        title: "set 32x16 at a follower of three",
        setup: &THREE,
        work: Work::LoadOnFollower(traffic("set=100", 32, 16)),
        metrics: Q1,
    },
    load("Q2", "set 32x1 at the leader of three", &THREE, traffic("set=100", 32, 1), Q2),
    load("Q2-1x1", "set 1x1 at the leader of three", &THREE, traffic("set=100", 1, 1), Q2_ALONE),
    load(
        "Q3",
        "90 % get, 10 % set, 32x16 at the leader of three",
        &THREE,
        traffic("get=90,set=10", 32, 16),
        Q3,
    ),
    Row {
        id: "F1",
        title: "kill -9 of the leader of three",
        setup: &THREE,
        work: Work::Failover(FailoverCause::Killed),
        metrics: &[pause(&[AtMost(0.25)]), back(&[])],
    },
    Row {
        id: "F4",
        title: "SIGTERM of the leader of three",
        setup: &THREE,
        work: Work::Failover(FailoverCause::Terminated),
        metrics: &[pause(&[AtMost(0.15)]), back(&[])],
    },
    Row {
        id: "F4-all",
        title: "SIGTERM of all three, one after the other",
        setup: &THREE,
        work: Work::Failover(FailoverCause::RollingRestart),
        metrics: &[pause(&[AtMost(0.15)])],
    },
    Row {
        id: "F4-epoch",
        title: "the counter of zxids runs out",
        setup: &THREE_SHORT_EPOCHS,
        work: Work::Failover(FailoverCause::ZxidRollover),
        metrics: &[pause(&[AtMost(0.15)])],
    },
    Row {
        id: "F2",
        title: "kill -9 of the leader of three with 1M znodes",
        setup: &THREE_WITH_MILLION,
        work: Work::Failover(FailoverCause::Killed),
        metrics: &[pause(&[AtMost(0.3)]), back(&[AtMost(0.8)])],
    },
    Row {
        id: "F3-1k",
        title: "a killed follower of 1M znodes comes back, and has missed 1k writes",
        setup: &THREE_WITH_MILLION,
        work: Work::Rejoin(traffic("set=100", 32, 16), 1000),
        metrics: F3,
    },
    Row {
        id: "F3",
        title: "a killed follower of 1M znodes comes back, and has missed 100k writes",
        setup: &THREE_WITH_MILLION,
        work: Work::Rejoin(traffic("set=100", 32, 16), MISSED_WRITES),
        metrics: F3,
    },
    load(
        "Q1-2ms",
        "set 32x16 at the leader of three",
        &THREE_SLOW_DISKS,
        traffic("set=100", 32, 16),
        Q1,
    ),
    load(
        "Q2-2ms",
        "set 32x1 at the leader of three",
        &THREE_SLOW_DISKS,
        traffic("set=100", 32, 1),
        Q2,
    ),
    Row {
        id: "Q1-follower-2ms",
        title: "set 32x16 at a follower of three",
        setup: &THREE_SLOW_DISKS,
        work: Work::LoadOnFollower(traffic("set=100", 32, 16)),
        metrics: Q1,
    },
    load(
        "Q2-1x1-2ms",
        "set 1x1 at the leader of three",
        &THREE_SLOW_DISKS,
        traffic("set=100", 1, 1),
        Q2_ALONE,
    ),
    load(
        "Q3-2ms",
        "90 % get, 10 % set, 32x16 at the leader of three",
        &THREE_SLOW_DISKS,
        traffic("get=90,set=10", 32, 16),
        Q3,
    ),
    Row {
        id: "F1-2ms",
        title: "kill -9 of the leader of three",
        setup: &THREE_SLOW_DISKS,
        work: Work::Failover(FailoverCause::Killed),
        metrics: &[pause(&[AtMost(0.25)]), back(&[])],
    },
    Row {
        id: "F4-2ms",
        title: "SIGTERM of the leader of three",
        setup: &THREE_SLOW_DISKS,
        work: Work::Failover(FailoverCause::Terminated),
        metrics: &[pause(&[AtMost(0.15)]), back(&[])],
    },
    Row {
        id: "F4-all-2ms",
        title: "SIGTERM of all three, one after the other",
        setup: &THREE_SLOW_DISKS,
        work: Work::Failover(FailoverCause::RollingRestart),
        metrics: &[pause(&[AtMost(0.15)])],
    },
    Row {
        id: "F2-2ms",
        title: "kill -9 of the leader of three with 1M znodes",
        setup: &THREE_SLOW_WITH_MILLION,
        work: Work::Failover(FailoverCause::Killed),
        metrics: &[pause(&[AtMost(0.3)]), back(&[AtMost(0.8)])],
    },
    Row {
        id: "F3-2ms",
        title: "a killed follower of 1M znodes comes back, and has missed 100k writes",
        setup: &THREE_SLOW_WITH_MILLION,
        work: Work::Rejoin(traffic("set=100", 32, 16), MISSED_WRITES),
        metrics: F3,
    },
    Row {
        id: "N1-1k",
        title: "1k znodes, production shape",
        setup: &GROWTH_1K,
        work: Work::Growth,
        metrics: GROWN,
    },
    Row {
        id: "N1-100k",
        title: "100k znodes, production shape",
        setup: &GROWTH_100K,
        work: Work::Growth,
        metrics: GROWN,
    },
    Row {
        id: "N1-1M",
        title: "1M znodes, production shape",
        setup: &GROWTH_1M,
        work: Work::Growth,
        metrics: GROWN,
    },
    Row {
        id: "N1-10M",
        title: "10M znodes, production shape",
        setup: &GROWTH_10M,
        work: Work::Growth,
        metrics: GROWN,
    },
    Row {
        id: "N1-20M",
        title: "20M znodes, production shape",
        setup: &GROWTH_20M,
        work: Work::Growth,
        metrics: GROWN_20M,
    },
];

#[cfg(test)]
mod harness {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn ids_are_unique() {
        let ids: HashSet<_> = ROWS.iter().map(|row| row.id).collect();
        assert_eq!(ids.len(), ROWS.len());
    }

    #[test]
    fn rows_of_a_setup_are_adjacent() {
        let mut seen: Vec<&str> = Vec::new();
        for row in ROWS {
            if seen.last() != Some(&row.setup.name) {
                assert!(!seen.contains(&row.setup.name), "{}", row.id);
                seen.push(row.setup.name);
            }
        }
    }
}
