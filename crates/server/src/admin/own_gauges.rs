//! Reads Rookeeper's own gauges from the running server. Unlike ZooKeeper's, they also exist
//! without a quorum.

use base::ServerId;
use formats::finding::Kind;
use metrics::{Family, OwnMetric, Rates, Sample, approximate};
use node::ServerMode;
use storage::DiskSpace;

use super::status::StatusCollector;
use crate::driver::Driver;
use crate::driver::compactor::tree_bytes;

/// The number of busiest paths, and of busiest clients, that are exported.
const BUSIEST_EXPORTED: usize = 10;

const STATES: [&str; 7] =
    ["loading", "looking", "standalone", "leader", "follower", "observer", "read-only"];

/// `status` is `None` while the data is being loaded.
pub(super) fn own_gauges(status: Option<&StatusCollector>) -> Vec<Family> {
    let current = match status.map(StatusCollector::mode) {
        None => "loading".to_owned(),
        Some(None) => "looking".to_owned(),
        Some(Some(mode)) => mode.to_string(),
    };
    let states = STATES.map(|it| ([it.to_owned()], gauge(usize::from(it == current))));
    let mut families = vec![OwnMetric::ServerState.family(states)];

    if let Some(status) = status {
        families.push(findings(status));
        families.extend(replication(&status.driver));
        families.extend(memory(&status.driver));
        families.extend(disk_space(&status.driver));

        let now_ms = status.driver.clock.mono_ms();
        families.extend(status.services.limits.families(now_ms));
        let view = status.busiest(BUSIEST_EXPORTED, status.visibility(&[]));
        families.push(OwnMetric::BusiestPaths.family(by_kind(&view.paths)));
        families.push(OwnMetric::BusiestClients.family(by_kind(&view.clients)));
    }

    families
}

fn gauge(value: usize) -> Sample {
    Sample::Gauge(approximate(value as u64))
}

fn findings(status: &StatusCollector) -> Family {
    let findings = status.health.findings();
    OwnMetric::Finding.family(Kind::of_server().map(|kind| {
        let is_found = findings.iter().any(|finding| finding.is(kind));
        ([kind.id().to_owned(), kind.severity().name().to_owned()], gauge(is_found.into()))
    }))
}

fn by_kind(all: &[(impl ToString, Rates)]) -> impl Iterator<Item = ([String; 2], Sample)> {
    all.iter().flat_map(|(key, rates)| {
        [("read", rates.reads_per_second), ("write", rates.writes_per_second)]
            .map(|(kind, rate)| ([key.to_string(), kind.to_owned()], Sample::Gauge(rate)))
    })
}

fn replication(driver: &Driver) -> [Family; 4] {
    let links = driver.links.as_ref().map(|it| it.admitted()).unwrap_or_default();
    let state = driver.lock();
    let core = &state.engine.core;
    let now_ms = driver.clock.mono_ms();
    let epoch = core.visible_zxid(&driver.shared.replica.read().tree).epoch();

    let is_follower = |server: &ServerId| {
        core.mode() == ServerMode::Leading && core.synced_observers().all(|it| it != *server)
    };
    let followers = links.iter().map(|link| link.peer).filter(is_follower);
    let lags: Vec<_> = followers
        .filter_map(|it| {
            Some(([it.0.to_string()], state.quorum_metrics.followers.lag(it, now_ms)?))
        })
        .collect();
    drop(state);

    let txns = lags.iter().map(|(id, lag)| (id.clone(), Sample::Gauge(approximate(lag.txns))));
    let seconds =
        lags.iter().map(|(id, lag)| (id.clone(), Sample::Gauge(approximate(lag.age_ms) / 1000.0)));
    let unsent = links.iter().map(|link| ([link.peer.0.to_string()], gauge(link.unsent_bytes())));
    [
        OwnMetric::Epoch.family([([], Sample::Gauge(epoch.0.into()))]),
        OwnMetric::FollowerLagTransactions.family(txns),
        OwnMetric::FollowerLagSeconds.family(seconds),
        OwnMetric::PeerUnsentBytes.family(unsent),
    ]
}

fn disk_space(driver: &Driver) -> [Family; 2] {
    let spaces = driver.shared.directory.space();
    let series = |bytes: fn(DiskSpace) -> u64| {
        ["data", "log"].into_iter().zip(spaces).filter_map(move |(dir, space)| {
            Some(([dir.to_owned()], Sample::Gauge(approximate(bytes(space?)))))
        })
    };
    [
        OwnMetric::DiskFreeBytes.family(series(|space| space.free_bytes)),
        OwnMetric::DiskSizeBytes.family(series(|space| space.total_bytes)),
    ]
}

fn memory(driver: &Driver) -> [Family; 4] {
    let memory = &driver.memory;
    let shared = &driver.shared;
    let links = driver.links.iter().flat_map(|it| it.admitted());

    // One statement for each lock, so that none is held while the next is taken.
    let history = driver.lock().engine.core.history_bytes();
    let tree = tree_bytes(&shared.replica.read().tree);
    let uses = [
        ("tree", tree),
        ("history", history),
        ("requests_in_flight", shared.backpressure.load().bytes),
        ("partial_requests", memory.input.bytes()),
        ("client_output", memory.output.bytes()),
        ("peer_output", links.map(|link| link.unsent_bytes()).sum()),
    ];

    let used = memory.used_bytes();
    let known = uses.iter().map(|(_, bytes)| bytes).sum();
    let uses = uses.into_iter().chain(used.map(|used| ("other", used.saturating_sub(known))));

    [
        OwnMetric::MemoryBytes.family(uses.map(|(name, bytes)| ([name.to_owned()], gauge(bytes)))),
        OwnMetric::MemoryUsedBytes.family(used.map(|used| ([], gauge(used)))),
        OwnMetric::MemoryLimitBytes.family([([], gauge(memory.limit_bytes()))]),
        OwnMetric::MemoryShort.family([([], gauge(memory.is_short().into()))]),
    ]
}
