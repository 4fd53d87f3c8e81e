//! The configuration of a simulated server.

use engine::{DiskSettings, EngineSettings};
use node::{Load, LoadLimits, RequestThrottle, SessionLimits, Settings, WindowLimits};
use storage::{LogOptions, RecoveryOptions};
use tree::{Authenticator, DigestScheme, ExtendedTypes, Rules, SaslScheme, X509Scheme};
use wire::Limits;

use super::sasl::{SUPER_USER, SaslPolicy};
use super::topology::Topology;
use crate::history::reconfig::OPERATOR_CREDENTIALS;

/// Interval between scans for expired containers and TTL nodes, in milliseconds.
pub(crate) const REAP_INTERVAL_MS: i64 = 2000;

/// Transactions between snapshots. Low, so that snapshots are frequent.
const SNAP_COUNT: u64 = 400;

/// Log entries that a member retains in memory for learners. Low, so that SNAP syncs happen.
const RETAINED_ENTRIES: usize = 100;

/// So small that a session uses up its share with a few znodes.
const RESERVE_BYTES: usize = 32 << 10;

/// Defers pipelined requests at the simulator's low rates.
const SMALL_WINDOW: WindowLimits = WindowLimits { light: 2, bulk_min: 2 };

/// How much load a simulated server accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Capacity {
    Unlimited,
    /// A slow disk soon causes backpressure, and pipelined requests are deferred.
    Small,
    /// A slow disk soon causes backpressure, and the request throttle holds and drops requests.
    Throttled,
}

/// `tickTime`, and `syncLimit` and `initLimit` as durations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Ticks {
    pub(crate) tick_ms: i64,
    pub(crate) sync_ms: i64,
    pub(crate) init_ms: i64,
}

impl Ticks {
    /// Short limits, so that a run has many timeouts.
    pub(crate) const SHORT: Ticks = Ticks { tick_ms: 1000, sync_ms: 3000, init_ms: 5000 };

    /// The values of ZooKeeper's `zoo_sample.cfg`.
    pub(crate) const USUAL: Ticks = Ticks { tick_ms: 2000, sync_ms: 10_000, init_ms: 20_000 };
}

/// The settings in which runs differ.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Profile {
    pub(crate) capacity: Capacity,
    /// True if members retain so little of the log that even a short absence takes a snapshot.
    pub(crate) has_short_history: bool,
    /// True if no DIFF is read from the log on disk.
    pub(crate) forces_snapshots: bool,
    /// `None` for a server without a SASL login and without the `sasl` and `x509` schemes.
    pub(crate) sasl: Option<SaslPolicy>,
    pub(crate) log_bytes_max: Option<u64>,
    pub(crate) has_autopurge: bool,
    /// `forceSync`.
    pub(crate) force_sync: bool,
    pub(crate) ticks: Ticks,
    /// `rookeeper.keeperExtensions`.
    pub(crate) has_keeper: bool,
    /// True if a limit or low memory may refuse requests.
    pub(crate) has_waits: bool,
    /// True if the server has a secret. Scripts have none, so that they can name sessions by id.
    pub(crate) has_secret: bool,
}

impl Profile {
    pub(crate) const DEFAULT: Profile = Profile {
        capacity: Capacity::Unlimited,
        has_short_history: false,
        forces_snapshots: false,
        sasl: None,
        log_bytes_max: None,
        has_autopurge: true,
        force_sync: true,
        ticks: Ticks::SHORT,
        has_keeper: false,
        has_waits: false,
        has_secret: false,
    };
}

pub(super) fn tree_options(hash_seed: u64) -> tree::Options {
    let types = ExtendedTypes { enabled: true, ..ExtendedTypes::default() };
    tree::Options { hash_seed, types, ..tree::Options::default() }
}

pub(super) fn settings(
    topology: Option<&Topology>,
    Profile {
        capacity,
        has_short_history,
        sasl,
        log_bytes_max,
        has_autopurge,
        force_sync,
        ticks,
        has_keeper,
        has_secret,
        ..
    }: Profile,
    hash_seed: u64,
) -> EngineSettings {
    let reconfig_enabled = topology.is_some_and(|topology| topology.mode.is_reconfigured());
    let super_digest =
        reconfig_enabled.then(|| DigestScheme::default().identity(OPERATOR_CREDENTIALS));
    let schemes = Authenticator {
        digest: Some(DigestScheme { super_digest, ..DigestScheme::default() }),
        sasl: sasl.map(|_| SaslScheme::default()),
        x509: sasl.map(|_| X509Scheme::default()),
        sasl_super_users: vec![SUPER_USER.into()],
    };
    let tick_ms = i32::try_from(ticks.tick_ms).expect("a tick is a few seconds");
    let max_requests = if capacity == Capacity::Throttled { 4 } else { 0 };
    let small = LoadLimits {
        soft: Load { requests: 8, bytes: 512 },
        hard_bytes: 1024,
        ..LoadLimits::UNLIMITED
    };
    EngineSettings {
        core: Settings {
            server_id: topology.map_or(1, |topology| topology.me.0.to_le_bytes()[0]),
            tick_ms: ticks.tick_ms,
            sessions: SessionLimits { timeout_ms_min: 2 * tick_ms, timeout_ms_max: 20 * tick_ms },
            rules: Rules { schemes, reconfig_enabled, ..Rules::default() },
            limits: Limits::default(),
            reap_interval_ms: REAP_INTERVAL_MS,
            reap_per_minute: 10_000,
            never_used_ms: 0,
            list_bytes_max: 1 << 30,
            list_cache_bytes: 1 << 20,
            reserve_bytes: RESERVE_BYTES,
            keeper_extensions: has_keeper,
            window: if capacity == Capacity::Small { SMALL_WINDOW } else { WindowLimits::DEFAULT },
            throttle: RequestThrottle { max_requests, ..RequestThrottle::default() },
            ensemble_names: None,
            auth_policy: sasl.map(SaslPolicy::auth_policy).unwrap_or_default(),
        },
        quorum: topology.map(|topology| topology.quorum_settings(ticks)),
        recovery: RecoveryOptions {
            tree: tree_options(hash_seed),
            is_member: topology.is_some(),
            tail_entries_max: topology
                .map_or(0, |_| if has_short_history { 2 } else { RETAINED_ENTRIES }),
            tail_bytes_max: 1 << 20,
            force_sync,
            purge_retain: has_autopurge.then_some(3),
            ..RecoveryOptions::default()
        },
        disk: DiskSettings {
            log: LogOptions { preallocate_bytes: 64 << 10, force_sync },
            log_bytes_max,
            snap_count: Some(SNAP_COUNT),
            snap_bytes_max: None,
        },
        load: if capacity == Capacity::Unlimited { LoadLimits::UNLIMITED } else { small },
        spare_secret: has_secret.then(|| wire::Secret::new([0, hash_seed.into()])),
    }
}
