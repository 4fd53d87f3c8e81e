//! The benchmark rows.

use std::time::Duration;

use crate::cloud_cases::ZONES;
use crate::row::HeavyClient::{CreateAndList, LargeGets, LargeSets, Multis};
use crate::row::Unit::{
    Bytes, Count, FewMicroseconds, Microseconds, Multiple, PerSecond, Seconds, Share,
};
use crate::row::{HeavyClient, Metric, Row, Setup, Shape, Traffic, Unit, Work};
use crate::setups::{
    CLICKHOUSE, CLOUD, CONSOLE, DEEP, FAILOVER, FAN_OUT, IDLE, ISOLATION, KAFKA, LISTED, MASTERS,
    MILLION, OBSERVERS, RECONNECT, RECONNECT_TLS, SCANNED, SLOW_DISK, SMALLEST_HEAP, SPARSE,
    STALE_READS, START_LARGE, START_SNAPSHOT, SUBTREES, TEN_KILOBYTES, THOUSAND, THREE, TLS,
    TWENTY_MILLION, VOTERS_3, VOTERS_5, VOTERS_7,
};
use crate::{cloud_cases, grid};

const fn traffic(mix: &'static str, connections: u32, outstanding: u32) -> Traffic {
    Traffic { mix, connections, outstanding, multi_size: 1000 }
}

const MISSED: &[Metric] = &[
    metric("worst", "missed by the worst pair", Share),
    metric("leader_follower", "missed at a follower after the leader", Share),
    metric("follower_leader", "missed at the leader after a follower", Share),
    metric("follower_follower", "missed at a follower after the other", Share),
];

const fn stale_reads(
    id: &'static str,
    title: &'static str,
    setup: &'static Setup,
    round_trip: Duration,
) -> Row {
    row(id, title, setup, Work::StaleReads(round_trip), MISSED)
}

const fn metric(key: &'static str, name: &'static str, unit: Unit) -> Metric {
    Metric { key, name, unit }
}

const THROUGHPUT: Metric = metric("ops_per_s", "throughput", PerSecond);
const P50: Metric = metric("p50_us", "p50 latency", Microseconds);
const P99: Metric = metric("p99_us", "p99 latency", Microseconds);
const P99_9: Metric = metric("p99_9_us", "p99.9 latency", Microseconds);
const MEMORY: Metric = metric("rss_bytes", "memory", Bytes);
const STARTUP: Metric = metric("start_s", "startup time", Seconds);
const PAUSE: Metric = metric("pause_s", "pause in writes", Seconds);

const LOAD: &[Metric] = &[THROUGHPUT, P50, P99, P99_9];
const SCAN: &[Metric] = &[
    metric("list_s", "time for one znode", Seconds),
    metric("list_bytes", "memory for one znode", Bytes),
];
/// The last four compare our shell with Apache's, which only one shape allows.
const SUBTREE_COMMANDS: &[Metric] = &[
    metric("get_s", "a get of each znode", Seconds),
    metric("set_s", "a set of each znode", Seconds),
    metric("ls", "`ls -R`, floors", Multiple),
    metric("shell_ls", "the shell's `ls -R`, floors", Multiple),
    metric("tree", "`tree`, floors", Multiple),
    metric("find", "`find`, floors", Multiple),
    metric("du", "`du`, floors", Multiple),
    metric("export", "`export`, floors", Multiple),
    metric("import", "`import`, floors", Multiple),
    metric("diff", "`diff`, floors", Multiple),
    metric("cp", "`cp`, floors", Multiple),
    metric("delete", "`delete -r`, floors", Multiple),
    metric("deleteall", "the shell's `deleteall`, floors", Multiple),
    metric("shell_ls_s", "the shell's `ls -R`", Seconds),
    metric("apache_ls_s", "Apache's `ls -R`", Seconds),
    metric("deleteall_s", "the shell's `deleteall`", Seconds),
    metric("apache_deleteall_s", "Apache's `deleteall`", Seconds),
];
const FLOORS: &[Metric] = SUBTREE_COMMANDS.split_at(SUBTREE_COMMANDS.len() - 4).0;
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
const RECONNECTED: &[Metric] = &[metric("server_cpu_s", "server CPU time", Seconds)];
const LEADER_COST: &[Metric] = &[
    metric("cpu_us_each", "leader CPU per write", FewMicroseconds),
    metric("bytes_each", "sent to learners per write", Bytes),
];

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

const fn isolation(id: &'static str, title: &'static str, heavy: HeavyClient) -> Row {
    row(id, title, &ISOLATION, Work::Isolation(heavy), LIGHT_CLIENT)
}

/// Returns all rows. Those with the same setup are adjacent.
pub fn all() -> impl Iterator<Item = &'static Row> {
    ROWS.iter().chain(grid::ROWS)
}

/// Returns the row with this id.
pub fn find(id: &str) -> Option<&'static Row> {
    all().find(|row| row.id == id)
}

/// The rows outside the grid. In a title, 32×16 means 32 connections with 16 requests in flight
/// each.
static ROWS: &[Row] = &[
    load("R4", "get 32×16", &MILLION, traffic(GET, 32, 16)),
    load("W1", "set 1×1", &MILLION, traffic(SET, 1, 1)),
    load("W2", "set 32×1", &MILLION, traffic(SET, 32, 1)),
    load("W3", "set 32×16", &MILLION, traffic(SET, 32, 16)),
    load("X1", "90% get 32×16", &MILLION, traffic(MIXED, 32, 16)),
    load("W5", "multi of 10 sets 32×4", &MILLION, MULTIS),
    load("W6", "create 32×16", &MILLION, CREATES),
    row(
        "M1",
        "1M znodes of 100 B",
        &SMALLEST_HEAP,
        Work::SmallestHeap(traffic(MIXED, 32, 16)),
        &[MEMORY],
    ),
    load("W2-1k-keys", "set 32×1, 1k znodes", &THOUSAND, traffic(SET, 32, 1)),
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
    row("M4-sparse", "1M watches on distinct znodes", &SPARSE, Work::Watches(1_000_000), PER_WATCH),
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
    row("C2", "10k clients with 100 watches reconnect", &RECONNECT, RECONNECTS, RECONNECTED),
    row(
        "C2-TLS",
        "10k clients with 100 watches reconnect, TLS",
        &RECONNECT_TLS,
        RECONNECTS,
        RECONNECTED,
    ),
    row(
        "T2-snapshot",
        "start from a snapshot of 1M znodes",
        &START_SNAPSHOT,
        Work::Start(1_000_000),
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
    load("W3-10KB", "set 32×16, 10 KiB values", &TEN_KILOBYTES, traffic(SET, 32, 16)),
    load("W2-2ms", "set 32×1, slow disk", &SLOW_DISK, traffic(SET, 32, 1)),
    load("W3-2ms", "set 32×16, slow disk", &SLOW_DISK, traffic(SET, 32, 16)),
    load("X1-2ms", "90% get 32×16, slow disk", &SLOW_DISK, traffic(MIXED, 32, 16)),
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
    load("R4-TLS", "get 32×16, TLS", &TLS, traffic(GET, 32, 16)),
    load("W3-TLS", "set 32×16, TLS", &TLS, traffic(SET, 32, 16)),
    row("H-1M", "a log of 1M sets", &SCANNED, Work::History(traffic(SET, 32, 64), 1_000_000), SCAN),
    row("ST", "1,000 directories", &SUBTREES, Work::Subtrees(Shape::Directories), SUBTREE_COMMANDS),
    row("ST-flat", "one directory", &SUBTREES, Work::Subtrees(Shape::Flat), FLOORS),
    row("ST-deep", "a tree like Kafka's", &SUBTREES, Work::Subtrees(Shape::Topics), FLOORS),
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
    deep("D-get", "get 10×1000, ensemble", GET),
    deep("D-95", "95% get 10×1000, ensemble", "get=95,set=5"),
    deep("D-50", "50% get 10×1000, ensemble", "get=50,set=50"),
    deep("D-create", "create 10×1000, ensemble", "create=100"),
    row("CL", "cloud disks, zones and regions", &CLOUD, Work::Cloud, &cloud_cases::METRICS),
    stale_reads("SR-zones", "reads after a write, zones", &STALE_READS, ZONES.round_trip),
    stale_reads("SR-zone", "reads after a write, one zone", &STALE_READS, Duration::ZERO),
    stale_reads("SR", "reads after a write, no delays", &THREE, Duration::ZERO),
    row(
        "E2",
        "idle ensemble",
        &THREE,
        Work::IdleCpu,
        &[metric("cpu_us_per_s", "CPU time per second", Microseconds)],
    ),
    row("F1", "leader killed", &FAILOVER, Work::Failover(7), &[PAUSE]),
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
    // This row is the first, so that it measures nothing that a heavy client has left behind.
    isolation("IS-alone", "none", HeavyClient::Idle),
    isolation("IS-gets", "get 4×1000", HeavyClient::Load(traffic(GET, 4, 1000))),
    isolation("IS-sets", "set 4×1000", HeavyClient::Load(traffic(SET, 4, 1000))),
    isolation("IS-count", "`getAllChildrenNumber` of 1M", HeavyClient::Count),
    isolation("IS-list", "create and list, 50k children, 4×40", CreateAndList(50_000)),
    isolation("IS-large-gets", "get of 900 KB", LargeGets(900_000)),
    isolation("IS-multi", "multi of 10k sets", Multis(10_000)),
    isolation("IS-large", "set of 900 KB", LargeSets(900_000)),
    row("N1-20M", "20M production-like znodes", &TWENTY_MILLION, Work::Memory, &[MEMORY]),
];

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn ids_are_unique() {
        let ids: HashSet<_> = all().map(|row| row.id).collect();
        assert_eq!(ids.len(), all().count());
    }

    #[test]
    fn rows_of_a_setup_are_adjacent() {
        let mut seen: Vec<&str> = Vec::new();
        for row in all() {
            if seen.last() != Some(&row.setup.name) {
                assert!(!seen.contains(&row.setup.name), "{}", row.id);
                seen.push(row.setup.name);
            }
        }
    }
}
