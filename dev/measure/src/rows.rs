//! The benchmark rows.

use crate::cloud_cases;
use crate::row::HeavyClient::{CreateAndList, Disconnect, LargeSets, ListWatches, Multis};
use crate::row::Placement::{Apart, Follower, Leader};
use crate::row::Unit::{
    Attained, Bytes, Count, FewMicroseconds, Microseconds, PerSecond, Seconds, Share,
};
use crate::row::{
    FailoverCause, HeavyClient, LeaderFault, Metric, OldTreeWork, Placement, Row, Setup, StartData,
    Task, Traffic, Trial, Unit, WatchLayout, Work,
};
use crate::setups::{
    BAD_CLIENTS, BESIDE_ETCD, BURST, CLICKHOUSE, CLOUD, CONSOLE, CURATOR, CURATOR_SILENT, DEEP,
    DIRECTORY, FAN_OUT, GROWTH_1K, GROWTH_1M, GROWTH_10M, GROWTH_20M, GROWTH_100K, IDLE, ISOLATION,
    KAFKA, KILOBYTES, LISTED, LOCK, LONG_LOG, MASTERS, MILLION, MISSING, OBSERVERS, OLD,
    OLD_SLOW_DISK, OLD_THREE, OPERATED, PRODUCTION, QUERIED, RECONNECT, RECONNECT_TLS, REWRITTEN,
    SATURATED, SERVICE, SHARED, SHORT_LOG, SILENT_LEADER, SIX, SIZE, SLOW_DISK, SLOW_LINKS,
    SMALLEST_HEAP, SNAPSHOTS, SPARSE, START_EMPTY, START_LARGE, START_LOG, START_SNAPSHOT, STEADY,
    TEN_KILOBYTES, THOUSAND, THREADS, THREE, THREE_IDLE, THREE_SHORT_EPOCHS, THREE_SLOW_DISKS,
    THREE_SLOW_WITH_MILLION, THREE_WITH_MILLION, TLS, TLS_IDLE, VOTERS_3, VOTERS_5, VOTERS_7,
};

/// Number of operations over which CPU time is measured.
const CPU_OPERATIONS: u64 = 2_000_000;

const fn traffic(mix: &'static str, connections: u32, outstanding: u32) -> Traffic {
    Traffic { mix, connections, outstanding, multi_size: 1000 }
}

const fn metric(key: &'static str, name: &'static str, unit: Unit) -> Metric {
    Metric { key, name, unit }
}

const THROUGHPUT: Metric = metric("ops_per_s", "throughput", PerSecond);
const P50: Metric = metric("p50_us", "p50 latency", Microseconds);
const P99: Metric = metric("p99_us", "p99 latency", Microseconds);
const P99_9: Metric = metric("p99_9_us", "p99.9 latency", Microseconds);
const BASELINE_P99: Metric = metric("baseline_p99_us", "undisturbed p99 latency", Microseconds);
const CPU_TIME: Metric = metric("cpu_s_per_million", "CPU time per 1M operations", Seconds);
const MEMORY: Metric = metric("rss_bytes", "memory", Bytes);
const STARTUP: Metric = metric("start_s", "startup time", Seconds);
const PAUSE: Metric = metric("pause_s", "pause in writes", Seconds);
const REJOIN: Metric = metric("back_s", "time to rejoin", Seconds);

const LOAD: &[Metric] = &[THROUGHPUT, P50, P99, P99_9];
const LOAD_AND_CPU: &[Metric] =
    &[THROUGHPUT, P99, metric("cpu_us_each", "server CPU per request", FewMicroseconds)];
const CPU: &[Metric] = &[CPU_TIME];
const SCRAPE: &[Metric] = &[THROUGHPUT, CPU_TIME];
const BACKUP: &[Metric] = &[
    THROUGHPUT,
    CPU_TIME,
    metric("peak_bytes", "peak memory", Bytes),
    metric("task_s", "time per backup", Seconds),
];
const SCAN: &[Metric] = &[
    metric("list_s", "time for one znode", Seconds),
    metric("export_s", "time for an export", Seconds),
    metric("list_bytes", "memory for one znode", Bytes),
    metric("export_bytes", "memory for an export", Bytes),
];
const QUERY: &[Metric] = &[THROUGHPUT, metric("task_s", "time per query", Seconds)];
const INTERFERENCE: &[Metric] =
    &[THROUGHPUT, P50, metric("others_p99_us", "p99 latency of another client", Microseconds)];
const PER_SESSION: &[Metric] = &[metric("bytes_each", "memory per session", Bytes)];
const PER_WATCH: &[Metric] = &[metric("bytes_each", "memory per watch", Bytes)];
const ELECTIONS: Metric = metric("elections", "elections", Count);
const LIGHT_CLIENT: &[Metric] = &[
    metric("get_p99_us", "get, p99", Microseconds),
    metric("get_max_us", "get, longest", Microseconds),
    metric("set_p99_us", "set, p99", Microseconds),
    metric("set_max_us", "set, longest", Microseconds),
    metric("ops_per_s", "heavy requests", PerSecond),
    ELECTIONS,
];
const NOTICED: &[Metric] = &[
    PAUSE,
    metric("connection_losses", "ConnectionLoss", Count),
    metric("suspensions", "SUSPENDED", Count),
    metric("other_errors", "other errors", Count),
    metric("lost", "lost writes", Count),
    metric("doubled", "doubled writes", Count),
];
const RECONNECTED: &[Metric] = &[
    metric("served_s", "time to serve all", Seconds),
    metric("server_cpu_s", "server CPU time", Seconds),
    metric("client_cpu_s", "client CPU time", Seconds),
    metric("expired", "expired sessions, worst round", Count),
];
const LEADER_COST: &[Metric] = &[
    metric("cpu_us_each", "leader CPU per write", FewMicroseconds),
    metric("bytes_each", "sent to learners per write", Bytes),
];
const CATCH_UP: &[Metric] = &[REJOIN, BASELINE_P99, P99];
const GROWTH_AND_SNAPSHOT: &[Metric] = &[
    MEMORY,
    metric("fill_per_s", "create throughput", PerSecond),
    metric("get_per_s", "get throughput", PerSecond),
    metric("get_p99_us", "get p99 latency", Microseconds),
    metric("set_per_s", "set throughput", PerSecond),
    metric("set_p99_us", "set p99 latency", Microseconds),
    STARTUP,
    metric("snapshot_s", "snapshot time", Seconds),
];
/// The snapshot time is measured only for Rookeeper, which logs it.
const GROWTH: &[Metric] = GROWTH_AND_SNAPSHOT.split_at(GROWTH_AND_SNAPSHOT.len() - 1).0;

const WALKS: &[Metric] = &[
    metric("list_us", "server CPU per listing of 500", FewMicroseconds),
    metric("snapshot_cpu_s", "server CPU per snapshot", Seconds),
];

/// More writes than either implementation keeps in memory. The count is fixed, so it does not
/// depend on a server's speed.
const MISSED_WRITES: u64 = 100_000;

const GET: &str = "get=100";
const SET: &str = "set=100";
const MIXED: &str = "get=90,set=10";
/// A load of creates runs on a warm JVM, unlike a fill.
const CREATES: Traffic = traffic("create=100", 32, 16);
const MULTIS: Traffic = Traffic { multi_size: 10, ..traffic("multi-set=100", 32, 4) };
const RECONNECTS: Work = Work::Reconnect { clients: 10_000, watches: 100 };
const BATCHED: Work = Work::LeaderCost(traffic(SET, 32, 16), 200_000);
const UNBATCHED: Work = Work::LeaderCost(traffic(SET, 1, 1), 4000);

const fn row(
    id: &'static str,
    title: &'static str,
    setup: &'static Setup,
    work: Work,
    metrics: &'static [Metric],
) -> Row {
    Row { id, title, setup, work, metrics }
}

const fn load(
    id: &'static str,
    title: &'static str,
    setup: &'static Setup,
    traffic: Traffic,
) -> Row {
    row(id, title, setup, Work::Load(traffic), LOAD)
}

const fn deep(id: &'static str, title: &'static str, mix: &'static str) -> Row {
    row(id, title, &DEEP, Work::DeepLoad(traffic(mix, 10, 1000)), &[THROUGHPUT, P99])
}

const fn beside_etcd(id: &'static str, title: &'static str, traffic: Traffic) -> Row {
    row(id, title, &BESIDE_ETCD, Work::LoadWithCpu(traffic), LOAD_AND_CPU)
}

const fn overhead(id: &'static str, title: &'static str, mix: &'static str, task: Task) -> Row {
    let metrics = if matches!(task, Task::Scrape) { SCRAPE } else { BACKUP };
    row(id, title, &OPERATED, Work::Overhead(traffic(mix, 32, 16), task), metrics)
}

const fn curator(
    id: &'static str,
    title: &'static str,
    setup: &'static Setup,
    fault: LeaderFault,
) -> Row {
    row(id, title, setup, Work::Trial(Trial::Curator(fault)), NOTICED)
}

const fn isolation(
    id: &'static str,
    title: &'static str,
    heavy: HeavyClient,
    at: Placement,
) -> Row {
    row(id, title, &ISOLATION, Work::Isolation(heavy, at), LIGHT_CLIENT)
}

/// All rows. Rows with the same setup must be adjacent. In a title, 32×16 means 32 connections with
/// 16 requests in flight each.
pub static ROWS: &[Row] = &[
    row("W4", "fill 32×16", &MILLION, Work::Fill, LOAD),
    row(
        "M1-fill",
        "fill 1M znodes of 100 B",
        &MILLION,
        Work::Fill,
        &[MEMORY, metric("peak_of_rss", "peak memory relative to final", Share)],
    ),
    load("R1", "get 1×1", &MILLION, traffic(GET, 1, 1)),
    load("R2", "get 1×64", &MILLION, traffic(GET, 1, 64)),
    load("R3", "get 32×1", &MILLION, traffic(GET, 32, 1)),
    load("R4", "get 32×16", &MILLION, traffic(GET, 32, 16)),
    load("R5", "get 200×10", &MILLION, traffic(GET, 200, 10)),
    load("W1", "set 1×1", &MILLION, traffic(SET, 1, 1)),
    load("W2", "set 32×1", &MILLION, traffic(SET, 32, 1)),
    load("W3", "set 32×16", &MILLION, traffic(SET, 32, 16)),
    load("X1", "90% get 32×16", &MILLION, traffic(MIXED, 32, 16)),
    load("X2", "90% get 32×1", &MILLION, traffic(MIXED, 32, 1)),
    row("E1-get", "2M gets 32×16", &MILLION, Work::Cpu(traffic(GET, 32, 16), CPU_OPERATIONS), CPU),
    row("E1-set", "2M sets 32×16", &MILLION, Work::Cpu(traffic(SET, 32, 16), CPU_OPERATIONS), CPU),
    load("W5", "multi of 10 sets 32×4", &MILLION, MULTIS),
    load("W6", "create 32×16", &MILLION, CREATES),
    row(
        "M1",
        "1M znodes of 100 B",
        &SMALLEST_HEAP,
        Work::SmallestHeap(traffic(MIXED, 32, 16)),
        &[MEMORY],
    ),
    load("R4-1k-keys", "get 32×16, 1k znodes", &THOUSAND, traffic(GET, 32, 16)),
    load("W2-1k-keys", "set 32×1, 1k znodes", &THOUSAND, traffic(SET, 32, 1)),
    load("W3-1k-keys", "set 32×16, 1k znodes", &THOUSAND, traffic(SET, 32, 16)),
    load("X1-1k-keys", "90% get 32×16, 1k znodes", &THOUSAND, traffic(MIXED, 32, 16)),
    load("W5-1k-keys", "multi of 10 sets 32×4, 1k znodes", &THOUSAND, MULTIS),
    load("W6-1k-keys", "create 32×16, 1k znodes", &THOUSAND, CREATES),
    row("M2", "fill 1M production-like znodes", &PRODUCTION, Work::Fill, &[MEMORY, THROUGHPUT]),
    load("R4-production", "get 32×16, production-like znodes", &PRODUCTION, traffic(GET, 32, 16)),
    row(
        "L1-children",
        "list 100k children",
        &DIRECTORY,
        Work::Interference(traffic("children=100", 1, 1)),
        INTERFERENCE,
    ),
    row(
        "L1-multi",
        "multi of 1,000 sets",
        &DIRECTORY,
        Work::Interference(traffic("multi-set=100", 1, 1)),
        INTERFERENCE,
    ),
    row(
        "L2",
        "create, then list 50k children",
        &LISTED,
        Work::CreateAndList(2000),
        &[
            metric("changed_to_unchanged", "server CPU relative to an unchanged list", Share),
            metric("changed_us", "server CPU per create and list", FewMicroseconds),
            metric("unchanged_us", "server CPU per unchanged list", FewMicroseconds),
        ],
    ),
    row("M3", "18k idle sessions", &IDLE, Work::IdleSessions(18_000), PER_SESSION),
    row(
        "M4-sparse",
        "1M watches on distinct znodes",
        &SPARSE,
        Work::Watches(WatchLayout::Sparse(1_000_000)),
        PER_WATCH,
    ),
    row(
        "M4-missing",
        "1M watches on missing paths",
        &MISSING,
        Work::Watches(WatchLayout::Missing(1_000_000)),
        PER_WATCH,
    ),
    row(
        "M4-shared",
        "10k sessions watch the same 100 paths",
        &SHARED,
        Work::Watches(WatchLayout::Shared { sessions: 10_000, paths: 100 }),
        PER_WATCH,
    ),
    row(
        "H1",
        "one event to 10k watchers",
        &FAN_OUT,
        Work::FanOut(10_000),
        &[
            metric("last_us", "time to notify all", Microseconds),
            metric("ping_late_us", "maximum ping latency", Microseconds),
        ],
    ),
    row(
        "H2",
        "low-rate client among 10k misbehaving ones",
        &BAD_CLIENTS,
        Work::BadClients(10_000),
        &[BASELINE_P99, P99],
    ),
    row(
        "H3",
        "1,000 waiters for one lock",
        &LOCK,
        Work::Waiters(1000),
        &[
            metric("handover_us", "handover time", Microseconds),
            metric("woken", "watch events per release", Count),
        ],
    ),
    row(
        "H4",
        "watch a service with 10k instances",
        &SERVICE,
        Work::Instances(10_000),
        &[
            metric("known_s", "initial load time", Seconds),
            metric("change_us", "time to see a change", Microseconds),
            metric("woken", "watch events per change", Count),
        ],
    ),
    row(
        "C1",
        "burst of 10k new sessions",
        &BURST,
        Work::Burst(10_000),
        &[
            metric("elapsed_s", "time to open all", Seconds),
            metric("listen_drops", "listen queue drops", Count),
        ],
    ),
    row("C2", "10k clients with 100 watches reconnect", &RECONNECT, RECONNECTS, RECONNECTED),
    row(
        "C2-TLS",
        "10k clients with 100 watches reconnect, TLS",
        &RECONNECT_TLS,
        RECONNECTS,
        RECONNECTED,
    ),
    row(
        "S1",
        "set 8×1 during snapshots",
        &SNAPSHOTS,
        Work::Snapshots(traffic(SET, 8, 1)),
        &[
            metric("loss", "throughput loss", Share),
            metric("quiet_max_us", "undisturbed maximum latency", Microseconds),
            metric("max_us", "maximum latency", Microseconds),
            metric("quiet_p99_us", "undisturbed p99 latency", Microseconds),
            P99,
        ],
    ),
    row(
        "T1",
        "start without data",
        &START_EMPTY,
        Work::Start(StartData::Nothing),
        &[STARTUP, MEMORY],
    ),
    row(
        "T2-snapshot",
        "start from a snapshot of 1M znodes",
        &START_SNAPSHOT,
        Work::Start(StartData::Snapshot(1_000_000)),
        &[STARTUP, MEMORY],
    ),
    row(
        "T2-log",
        "start from a log of 1M creates",
        &START_LOG,
        Work::Start(StartData::Log(1_000_000)),
        &[STARTUP, MEMORY],
    ),
    row(
        "T3",
        "start from a snapshot of 20M znodes, and of 1M",
        &START_LARGE,
        Work::StartPerZnode { small: 1_000_000, large: 20_000_000 },
        &[
            metric("large_to_small", "time per znode, 20M relative to 1M", Share),
            metric("small_s", "startup time, 1M", Seconds),
            metric("large_s", "startup time, 20M", Seconds),
        ],
    ),
    row(
        "B1",
        "stripped binary, or jars without a JVM",
        &SIZE,
        Work::Size,
        &[metric("installed_bytes", "size", Bytes)],
    ),
    load("R4-1KB", "get 32×16, 1 KiB values", &KILOBYTES, traffic(GET, 32, 16)),
    load("W3-1KB", "set 32×16, 1 KiB values", &KILOBYTES, traffic(SET, 32, 16)),
    load("R4-10KB", "get 32×16, 10 KiB values", &TEN_KILOBYTES, traffic(GET, 32, 16)),
    load("W3-10KB", "set 32×16, 10 KiB values", &TEN_KILOBYTES, traffic(SET, 32, 16)),
    load("W1-2ms", "set 1×1, slow disk", &SLOW_DISK, traffic(SET, 1, 1)),
    load("W2-2ms", "set 32×1, slow disk", &SLOW_DISK, traffic(SET, 32, 1)),
    load("W3-2ms", "set 32×16, slow disk", &SLOW_DISK, traffic(SET, 32, 16)),
    load("X1-2ms", "90% get 32×16, slow disk", &SLOW_DISK, traffic(MIXED, 32, 16)),
    load("R4-2ms", "get 32×16, slow disk", &SLOW_DISK, traffic(GET, 32, 16)),
    row(
        "IO",
        "2M gets 32×16 by I/O threads",
        &THREADS,
        Work::CpuByThreads(traffic(GET, 32, 16), CPU_OPERATIONS),
        &[
            metric("threads_1", "CPU time per 1M, 1 thread", Seconds),
            metric("threads_2", "CPU time per 1M, 2 threads", Seconds),
            metric("threads_4", "CPU time per 1M, 4 threads", Seconds),
        ],
    ),
    row(
        "STEADY",
        "90% get 32×16, ten minutes",
        &STEADY,
        Work::Steady(traffic(MIXED, 32, 16), 600),
        &[
            THROUGHPUT,
            P99,
            P99_9,
            metric("last_to_first", "throughput, last minute relative to first", Attained),
            metric("memory_growth", "memory, end relative to first minute", Share),
        ],
    ),
    row(
        "A-kafka",
        "Kafka-style metadata 32×4",
        &KAFKA,
        Work::Application { name: "kafka", size: ("--partitions", 100_000) },
        &[THROUGHPUT, P99],
    ),
    row(
        "A-clickhouse",
        "ClickHouse-style inserts 32×4",
        &CLICKHOUSE,
        Work::Application { name: "clickhouse", size: ("--parts", 2000) },
        &[THROUGHPUT, P99],
    ),
    beside_etcd("R3-etcd", "get 32×1", traffic(GET, 32, 1)),
    beside_etcd("R4-etcd", "get 32×16", traffic(GET, 32, 16)),
    beside_etcd("W2-etcd", "set 32×1", traffic(SET, 32, 1)),
    beside_etcd("W3-etcd", "set 32×16", traffic(SET, 32, 16)),
    load("R4-TLS", "get 32×16, TLS", &TLS, traffic(GET, 32, 16)),
    load("W3-TLS", "set 32×16, TLS", &TLS, traffic(SET, 32, 16)),
    row("M3-TLS", "1k idle TLS sessions", &TLS_IDLE, Work::IdleSessions(1000), PER_SESSION),
    overhead("R4-scrape", "get 32×16, a scrape every second", GET, Task::Scrape),
    overhead("W3-scrape", "set 32×16, a scrape every second", SET, Task::Scrape),
    overhead("W3-backup", "set 32×16, `backup --data-dir`", SET, Task::BackupOfFiles),
    overhead("W3-backup-url", "set 32×16, `backup --url`", SET, Task::BackupByHttp),
    row(
        "H-1M",
        "a log of 1M sets",
        &SHORT_LOG,
        Work::History(traffic(SET, 32, 64), 1_000_000),
        SCAN,
    ),
    row(
        "H-10M",
        "a log of 10M sets",
        &LONG_LOG,
        Work::History(traffic(SET, 32, 64), 10_000_000),
        SCAN,
    ),
    row(
        "W3-history",
        "set 32×16, `history --data-dir`",
        &QUERIED,
        Work::Overhead(traffic(SET, 32, 16), Task::HistoryOfFiles),
        QUERY,
    ),
    row(
        "W3-history-url",
        "set 32×16, `history --url`",
        &QUERIED,
        Work::Overhead(traffic(SET, 32, 16), Task::HistoryByHttp),
        QUERY,
    ),
    row(
        "UI-open",
        "console on 100k children",
        &CONSOLE,
        Work::ConsoleDirectory,
        &[
            metric("open_s", "time to open", Seconds),
            metric("frame_p99_s", "p99 frame time while scrolling", Seconds),
        ],
    ),
    row(
        "UI-cost",
        "get 32×16, an open console",
        &CONSOLE,
        Work::Overhead(traffic(GET, 32, 16), Task::Console),
        &[THROUGHPUT, metric("kept", "throughput relative to a closed console", Attained)],
    ),
    deep("D-get", "get 10×1000, ensemble", GET),
    deep("D-95", "95% get 10×1000, ensemble", "get=95,set=5"),
    deep("D-50", "50% get 10×1000, ensemble", "get=50,set=50"),
    deep("D-create", "create 10×1000, ensemble", "create=100"),
    row(
        "CL",
        "cloud disks, zones and regions",
        &CLOUD,
        Work::Trial(Trial::Cloud),
        &cloud_cases::METRICS,
    ),
    row(
        "F5",
        "leader killed, 80k sessions",
        &SIX,
        Work::SessionFailover(80_000),
        &[
            metric("served_s", "time to serve all", Seconds),
            metric("dropped", "disconnected sessions", Count),
            metric("expired", "expired sessions, worst round", Count),
            metric("peak_bytes", "peak memory, largest member", Bytes),
        ],
    ),
    load("Q1-leader", "set 32×16, ensemble", &THREE, traffic(SET, 32, 16)),
    row(
        "Q1-follower",
        "set 32×16 via a follower",
        &THREE,
        Work::LoadOnFollower(traffic(SET, 32, 16)),
        LOAD,
    ),
    load("Q2", "set 32×1, ensemble", &THREE, traffic(SET, 32, 1)),
    load("Q2-1x1", "set 1×1, ensemble", &THREE, traffic(SET, 1, 1)),
    load("Q3", "90% get 32×16, ensemble", &THREE, traffic(MIXED, 32, 16)),
    row(
        "E2",
        "idle ensemble",
        &THREE,
        Work::IdleCpu,
        &[metric("cpu_us_per_s", "CPU time per second", Microseconds)],
    ),
    row("F1", "leader killed", &THREE, Work::Failover(FailoverCause::Killed), &[PAUSE, REJOIN]),
    row(
        "F4",
        "leader shut down",
        &THREE,
        Work::Failover(FailoverCause::Terminated),
        &[PAUSE, REJOIN],
    ),
    row(
        "F4-all",
        "rolling restart",
        &THREE,
        Work::Failover(FailoverCause::RollingRestart),
        &[PAUSE],
    ),
    row(
        "F4-epoch",
        "zxid rollover",
        &THREE_SHORT_EPOCHS,
        Work::Failover(FailoverCause::ZxidRollover),
        &[PAUSE],
    ),
    row(
        "F2",
        "leader killed, 1M znodes",
        &THREE_WITH_MILLION,
        Work::Failover(FailoverCause::Killed),
        &[PAUSE, REJOIN],
    ),
    row(
        "F3-1k",
        "follower lags 1k writes, 1M znodes",
        &THREE_WITH_MILLION,
        Work::Rejoin(traffic(SET, 32, 16), 1000),
        CATCH_UP,
    ),
    row(
        "F3",
        "follower lags 100k writes, 1M znodes",
        &THREE_WITH_MILLION,
        Work::Rejoin(traffic(SET, 32, 16), MISSED_WRITES),
        CATCH_UP,
    ),
    load("Q1-2ms", "set 32×16, ensemble, slow disks", &THREE_SLOW_DISKS, traffic(SET, 32, 16)),
    load("Q2-2ms", "set 32×1, ensemble, slow disks", &THREE_SLOW_DISKS, traffic(SET, 32, 1)),
    row(
        "Q1-follower-2ms",
        "set 32×16 via a follower, slow disks",
        &THREE_SLOW_DISKS,
        Work::LoadOnFollower(traffic(SET, 32, 16)),
        LOAD,
    ),
    load("Q2-1x1-2ms", "set 1×1, ensemble, slow disks", &THREE_SLOW_DISKS, traffic(SET, 1, 1)),
    load(
        "Q3-2ms",
        "90% get 32×16, ensemble, slow disks",
        &THREE_SLOW_DISKS,
        traffic(MIXED, 32, 16),
    ),
    row(
        "F1-2ms",
        "leader killed, slow disks",
        &THREE_SLOW_DISKS,
        Work::Failover(FailoverCause::Killed),
        &[PAUSE, REJOIN],
    ),
    row(
        "F4-2ms",
        "leader shut down, slow disks",
        &THREE_SLOW_DISKS,
        Work::Failover(FailoverCause::Terminated),
        &[PAUSE, REJOIN],
    ),
    row(
        "F4-all-2ms",
        "rolling restart, slow disks",
        &THREE_SLOW_DISKS,
        Work::Failover(FailoverCause::RollingRestart),
        &[PAUSE],
    ),
    row(
        "F2-2ms",
        "leader killed, 1M znodes, slow disks",
        &THREE_SLOW_WITH_MILLION,
        Work::Failover(FailoverCause::Killed),
        &[PAUSE, REJOIN],
    ),
    row(
        "F3-2ms",
        "follower lags 100k writes, 1M znodes, slow disks",
        &THREE_SLOW_WITH_MILLION,
        Work::Rejoin(traffic(SET, 32, 16), MISSED_WRITES),
        CATCH_UP,
    ),
    row("Q4-3", "set 32×16, 3 voters", &VOTERS_3, BATCHED, LEADER_COST),
    row("Q5-3", "set 1×1, 3 voters", &VOTERS_3, UNBATCHED, LEADER_COST),
    row("Q4-5", "set 32×16, 5 voters", &VOTERS_5, BATCHED, LEADER_COST),
    row("Q5-5", "set 1×1, 5 voters", &VOTERS_5, UNBATCHED, LEADER_COST),
    row("Q4-7", "set 32×16, 7 voters", &VOTERS_7, BATCHED, LEADER_COST),
    row("Q5-7", "set 1×1, 7 voters", &VOTERS_7, UNBATCHED, LEADER_COST),
    row("Q4-observers", "set 32×16, 3 voters, 20 observers", &OBSERVERS, BATCHED, LEADER_COST),
    row("Q5-observers", "set 1×1, 3 voters, 20 observers", &OBSERVERS, UNBATCHED, LEADER_COST),
    row(
        "Q4-masters",
        "set 32×16, 3 voters, 20 observers, observer masters",
        &MASTERS,
        BATCHED,
        LEADER_COST,
    ),
    row(
        "Q5-masters",
        "set 1×1, 3 voters, 20 observers, observer masters",
        &MASTERS,
        UNBATCHED,
        LEADER_COST,
    ),
    row("FO-paused", "leader paused", &SILENT_LEADER, Work::Trial(Trial::PauseLeader), &[PAUSE]),
    row(
        "FO-dropped",
        "leader's packets dropped",
        &SILENT_LEADER,
        Work::Trial(Trial::DropPackets),
        &[PAUSE],
    ),
    curator("FO-curator-kill", "Curator, leader killed", &CURATOR, LeaderFault::Killed),
    curator("FO-curator-term", "Curator, leader shut down", &CURATOR, LeaderFault::Terminated),
    curator("FO-curator-pause", "Curator, leader paused", &CURATOR_SILENT, LeaderFault::Paused),
    row(
        "FO-idle",
        "idle ensemble",
        &THREE_IDLE,
        Work::Trial(Trial::Idle),
        &[metric("cpu_share", "share of a core, busiest member", Share)],
    ),
    row(
        "FO-load",
        "set 32×16 on 1M znodes for ten minutes",
        &SATURATED,
        Work::Trial(Trial::Saturate(traffic(SET, 32, 16), 600)),
        &[ELECTIONS, metric("snapshots", "snapshots of all members", Count), THROUGHPUT],
    ),
    row(
        "FO-slow-links",
        "100 ms round trip: a minute idle, a minute of set 32×16",
        &SLOW_LINKS,
        Work::Trial(Trial::SlowLinks {
            traffic: traffic(SET, 32, 16),
            round_trip_ms: 100,
            seconds: 120,
        }),
        &[ELECTIONS, THROUGHPUT],
    ),
    isolation("IS-gets", "get 4×1000", HeavyClient::Load(traffic(GET, 4, 1000)), Leader),
    isolation("IS-sets", "set 4×1000", HeavyClient::Load(traffic(SET, 4, 1000)), Leader),
    isolation("IS-count", "`getAllChildrenNumber` of 1M", HeavyClient::Count, Leader),
    isolation("IS-list", "create and list, 50k children, 4×40", CreateAndList(50_000), Leader),
    isolation("IS-herd", "list 50k children, 60×1", HeavyClient::List(50_000, 60), Leader),
    isolation("IS-multi", "multi of 10k sets", Multis(10_000), Leader),
    isolation("IS-multi-follower", "the same, both on a follower", Multis(10_000), Follower),
    isolation("IS-multi-apart", "the same, through a follower", Multis(10_000), Apart),
    isolation("IS-large", "set of 900 KB", LargeSets(900_000), Leader),
    isolation("IS-disconnect", "one disconnect with 1M watches", Disconnect, Leader),
    isolation("IS-wchp", "one `wchp` with 1M watches", ListWatches, Leader),
    isolation("IS-alone", "none", HeavyClient::Idle, Leader),
    row(
        "OT-memory",
        "grown and churned",
        &OLD,
        Work::Fill,
        &[metric("rss_bytes", "resident memory", Bytes)],
    ),
    row("OT-walks", "listings and a snapshot", &OLD, Work::OldTree(OldTreeWork::Walks), WALKS),
    row(
        "OT-export",
        "`export` of 1M znodes",
        &OLD,
        Work::OldTree(OldTreeWork::Export),
        &[
            metric("task_s", "time", Seconds),
            metric("peak_bytes", "the command's peak memory", Bytes),
        ],
    ),
    row(
        "OT-kafka",
        "Kafka-style metadata 32×4",
        &OLD,
        Work::Application { name: "kafka", size: ("--partitions", 100_000) },
        &[THROUGHPUT, P99],
    ),
    row(
        "OT-clickhouse",
        "ClickHouse-style inserts 32×4",
        &OLD,
        Work::Application { name: "clickhouse", size: ("--parts", 2000) },
        &[THROUGHPUT, P99],
    ),
    row(
        "OT-reloaded",
        "listings and a snapshot, after a restart",
        &OLD,
        Work::OldTree(OldTreeWork::WalksAfterRestart),
        WALKS,
    ),
    row(
        "OT-snapshot",
        "5 ms per fsync",
        &OLD_SLOW_DISK,
        Work::OldTree(OldTreeWork::SnapshotBesideWrites),
        &[
            metric("idle_s", "snapshot alone", Seconds),
            metric("busy_s", "snapshot beside 100 writes/s", Seconds),
            metric("p99_us", "p99 of those writes", Microseconds),
            metric("backup_s", "`backup --url` beside them", Seconds),
        ],
    ),
    row(
        "OT-refused",
        "305 MiB rewritten in 512 MiB",
        &REWRITTEN,
        Work::OldTree(OldTreeWork::RefusedWrites),
        &[metric("refused", "lock creates refused during snapshots", Count)],
    ),
    row(
        "OT-isolation",
        "create and list 50k children, 4×40",
        &OLD_THREE,
        Work::Isolation(CreateAndList(50_000), Leader),
        // Apache ZooKeeper answers too few of these gets for a percentile.
        &[metric("get_max_us", "longest get of a light client", Microseconds), THROUGHPUT],
    ),
    row(
        "OT-missed",
        "a member misses 150 MB",
        &OLD_THREE,
        Work::OldTree(OldTreeWork::MissedWrites),
        &[
            metric("join_s", "time from its start", Seconds),
            metric("snapshots", "snapshots sent", Count),
        ],
    ),
    row(
        "OT-failover",
        "leader killed",
        &OLD_THREE,
        Work::Failover(FailoverCause::Killed),
        &[PAUSE, REJOIN],
    ),
    row(
        "OT-join",
        "a new member; 10 MB/s link, 7 MB/s of writes",
        &OLD_THREE,
        Work::OldTree(OldTreeWork::SlowJoin),
        &[
            metric("join_s", "time until it is current", Seconds),
            metric("leader_bytes", "the leader's peak memory", Bytes),
            metric("peak_bytes", "its peak memory", Bytes),
        ],
    ),
    row("N1-1k", "1k production-like znodes", &GROWTH_1K, Work::Growth, GROWTH),
    row("N1-100k", "100k production-like znodes", &GROWTH_100K, Work::Growth, GROWTH),
    row("N1-1M", "1M production-like znodes", &GROWTH_1M, Work::Growth, GROWTH),
    row("N1-10M", "10M production-like znodes", &GROWTH_10M, Work::Growth, GROWTH),
    row("N1-20M", "20M production-like znodes", &GROWTH_20M, Work::Growth, GROWTH_AND_SNAPSHOT),
];

#[cfg(test)]
mod tests {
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
