//! Derives the settings of each component from the configuration.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicI32, AtomicI64};

use engine::{DiskSettings, EngineSettings};
use node::{Load, LoadLimits, LocalSessions, SessionLimits, Settings};
use storage::{LogOptions, RecoveryOptions, SnapshotOptions};
use tree::{Authenticator, DigestScheme, ExtendedTypes, Rules, X509Scheme};

use crate::admin::four_letter::{self, Environment};
use crate::admin::history_start::HistoryStartCache;
use crate::admin::status::{StatusCollector, quorum_conf};
use crate::client::connection::ConnectionContext;
use crate::config::ServerConfig;
use crate::driver::Driver;
use crate::health::Health;
use crate::memory::MemoryBudget;
use crate::net::client_limits::ClientLimits;
use crate::net::log_limits::IntervalLimiter;
use crate::net::services::Services;
use crate::net::throttle::{ConnectKind, ConnectionThrottle};
use crate::net::tls::ServerTls;
use crate::quorum::quorum_settings;
use crate::runtime::random_seed;
use crate::version::full_version;

/// The server id in the session ids of a standalone server.
const STANDALONE_ID: u8 = 1;

pub(super) fn schemes(config: &ServerConfig) -> Authenticator {
    let access = &config.access;
    let super_digest = access.super_digest.as_ref().map(|digest| digest.reveal().to_owned());
    let digest = DigestScheme { algorithm: access.digest_alg, super_digest };
    Authenticator {
        digest: access.digest_provider_enabled.then_some(digest),
        sasl: access.sasl.scheme.clone(),
        x509: config.tls.has_x509_scheme.then(|| x509_scheme(config)),
        sasl_super_users: access.sasl.super_users.clone(),
    }
}

fn x509_scheme(config: &ServerConfig) -> X509Scheme {
    X509Scheme { super_user: config.tls.x509_super_user.clone() }
}

/// The schemes of the client ports. They are fixed at the start, so they include `x509` if a
/// reconfiguration can open a secure port (C-241).
fn client_schemes(config: &ServerConfig) -> Authenticator {
    let mut schemes = schemes(config);
    if matches!(config.tls.standby, Some(Ok(_))) {
        schemes.x509 = Some(x509_scheme(config));
    }
    schemes
}

fn core_settings(config: &ServerConfig) -> Settings {
    let clamp = |ms: u32| i32::try_from(ms).unwrap_or(i32::MAX);
    let limits = wire::Limits::new(
        config.limits.jute_max_buffer_bytes,
        config.limits.jute_max_buffer_extra_bytes,
    );

    Settings {
        server_id: config.ensemble.as_ref().map_or(STANDALONE_ID, |ensemble| {
            // As in Java, session ids contain only the lowest byte of the server id.
            ensemble.my_id.to_le_bytes()[0]
        }),
        tick_ms: config.sessions.tick_time_ms.into(),
        sessions: SessionLimits {
            timeout_ms_min: clamp(config.sessions.min_session_timeout_ms),
            timeout_ms_max: clamp(config.sessions.max_session_timeout_ms),
        },
        rules: Rules {
            schemes: client_schemes(config),
            skip_acl: config.access.skip_acl,
            enforce_quota: config.features.enforce_quota,
            close_session_without_paths: !config.features.close_session_txn,
            reconfig_enabled: config.features.reconfig,
            entry_bytes_max: limits.field_bytes_max as usize,
            old_entry_bytes_max: Some(limits.old_field_bytes_max()),
            multi_read_ops_max: config.limits.multi_read_ops_max,
            multi_read_bytes_max: config.limits.multi_read_bytes_max,
        },
        limits,
        list_bytes_max: MemoryBudget::LIST_REPLY.bytes(),
        list_cache_bytes: MemoryBudget::CHILD_LISTS.bytes(),
        reserve_bytes: MemoryBudget::LOCK_RESERVE.bytes(),
        window: node::WindowLimits::DEFAULT,
        reap_interval_ms: config.reaper.check_interval_ms.into(),
        reap_per_minute: config.reaper.max_per_minute.into(),
        never_used_ms: config
            .reaper
            .max_never_used_interval_ms
            .map_or(0, |ms| i64::try_from(ms).unwrap_or(i64::MAX)),
        throttle: config.request_throttle,
        ensemble_names: config.access.ensemble_names.clone(),
        auth_policy: config.access.policy.clone(),
        keeper_extensions: config.features.keeper_extensions,
    }
}

pub(super) fn recovery_options(config: &ServerConfig) -> RecoveryOptions {
    let features = &config.features;
    let tree = tree::Options {
        hash_seed: random_seed(),
        digest_disabled: !features.digest,
        types: ExtendedTypes {
            enabled: features.extended_types,
            emulate_353: features.emulate_353_ttl_nodes,
        },
        // Logged transactions were accepted once, so no size limit applies to them.
        limits: wire::Limits::new(i32::MAX.cast_unsigned(), 0),
    };

    RecoveryOptions {
        tree,
        snapshot: SnapshotOptions {
            compression: config.snapshots.compression,
            digest: features.digest,
            last_zxid: config.snapshots.serialize_last_processed_zxid,
        },
        trust_empty: config.snapshots.trust_empty,
        db_autocreate: config.snapshots.db_autocreate,
        tail_bytes_max: MemoryBudget::HISTORY.bytes(),
        tail_entries_max: config.ensemble.as_ref().map_or(0, |e| e.commit_log_count as usize),
        force_sync: config.txn_log.force_sync,
        accepts_live_copy: false,
        is_member: config.ensemble.is_some(),
        is_running: false,
        purge_retain: config.purge.interval.map(|_| config.purge.snap_retain_count as usize),
        purge_history: config.history.retention_at(crate::clock::wall_ms()),
    }
}

pub(super) fn engine_settings(config: &ServerConfig) -> EngineSettings {
    let log = &config.txn_log;
    let limits = &config.limits;
    let bytes = |kb: u64| kb.saturating_mul(1024);

    EngineSettings {
        core: core_settings(config),
        quorum: config.ensemble.as_ref().map(|ensemble| quorum_settings(ensemble, config)),
        recovery: recovery_options(config),
        disk: DiskSettings {
            log: LogOptions {
                preallocate_bytes: bytes(log.pre_alloc_kb),
                force_sync: log.force_sync,
            },
            log_bytes_max: log.size_limit_kb.map(bytes),
            snap_count: config.snapshots.snap_count.map(u64::from),
            snap_bytes_max: config.snapshots.size_limit_kb.map(bytes),
        },
        load: LoadLimits {
            soft: Load {
                requests: limits.global_outstanding_limit as usize,
                bytes: MemoryBudget::IN_FLIGHT_SOFT.bytes(),
            },
            hard_bytes: MemoryBudget::IN_FLIGHT_HARD.bytes(),
            large_threshold: limits.large_request_threshold_bytes.map(|bytes| bytes as usize),
            large_bytes: limits.large_request_max_bytes as usize,
        },
        spare_secret: None,
    }
}

pub(super) fn connection_context(
    config: &ServerConfig,
    driver: &Arc<Driver>,
    tls: ServerTls,
    limits: Arc<ClientLimits>,
    settings: Settings,
    address: SocketAddr,
) -> ConnectionContext {
    let version_2 = |dir: &std::path::Path| dir.join("version-2");
    let conf = four_letter::ConfView {
        client_port: if config.listen.has_plain_port { address.port().into() } else { -1 },
        secure_client_port: config.listen.secure.map_or(-1, |secure| secure.port.into()),
        data_dir: version_2(&config.dirs.data_dir),
        data_log_dir: version_2(&config.dirs.data_log_dir),
        sizes: four_letter::DirsView { data_dir_bytes: 0, log_dir_bytes: 0 },
        tick_time_ms: config.sessions.tick_time_ms.into(),
        max_client_cnxns: config.limits.max_client_cnxns.into(),
        min_session_timeout_ms: config.sessions.min_session_timeout_ms.into(),
        max_session_timeout_ms: config.sessions.max_session_timeout_ms.into(),
        client_port_listen_backlog: config.listen.backlog.map_or(-1, i64::from),
        server_id: config.ensemble.as_ref().map_or(0, |ensemble| ensemble.my_id),
        quorum: config.ensemble.as_ref().zip(driver.links.as_ref()).and_then(
            |(ensemble, links)| {
                quorum_conf(links.me, &links.view(), (ensemble.init_limit, ensemble.sync_limit))
            },
        ),
    };

    let throttle = ConnectionThrottle::new(config.connection_throttle, driver.clock.mono_ms());
    let throttle = throttle.into();
    let busiest = driver.busiest.clone();
    let settings = Arc::new(settings);
    let services = Arc::new(Services {
        settings: settings.clone(),
        tls,
        limits,
        throttle,
        busiest,
        auth_failed: 0.into(),
        large_lists: IntervalLimiter::default(),
        refused_lists: IntervalLimiter::default(),
    });

    ConnectionContext {
        driver: driver.clone(),
        services: services.clone(),
        new_session: match config.ensemble.as_ref().map(|it| it.local_sessions) {
            None | Some(LocalSessions::Disabled) => ConnectKind::New,
            Some(_) => ConnectKind::NewLocal,
        },
        settings,
        sasl: config.access.sasl.login.as_ref().map(|login| login.server.clone()),
        status: Arc::new(StatusCollector {
            driver: driver.clone(),
            health: Arc::new(Health::new(config, driver.clone(), services.clone())),
            services,
            whitelist: config.whitelist,
            client_port: AtomicI32::new(conf.client_port),
            secure_client_port: AtomicI32::new(conf.secure_client_port),
            conf,
            environment: Environment::of_process(full_version()),
            client_ip: config.listen.ips_for(config.listen.ip)[0],
            idle_bucket_ms: i64::from(config.listen.sessionless_cnxn_timeout_ms).max(1),
            trace_mask: AtomicI64::new(four_letter::TRACE_MASK),
            history_start: HistoryStartCache::default(),
        }),
    }
}
