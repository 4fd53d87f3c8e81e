//! Applies system properties to a [`ServerConfig`], for every form of the command line.

use storage::Compression;
use tree::DigestAlgorithm;

use super::audit::Audit;
use super::ensemble::{Ensemble, MultiAddress};
use super::error::ConfigError;
use super::http::Http;
use super::members::multi_address;
use super::pitfalls::check_whitelist;
use super::server_config::{
    Access, ConnectionThrottle, ConnectionWeights, Features, Limits, Listen, Reaper,
    RequestThrottle, Secret, ServerConfig, Snapshots, TxnLog,
};
use super::settings::Settings;
use super::whitelist::Whitelist;

impl ServerConfig {
    /// Applies every implemented property.
    ///
    /// # Errors
    /// [`ConfigError::Invalid`] for values that also stop ZooKeeper from starting.
    pub(crate) fn apply_properties(&mut self, settings: &mut Settings) -> Result<(), ConfigError> {
        self.dirs.autocreate = settings.flag("zookeeper.datadir.autocreate", true);
        self.listen.apply(settings);
        self.limits.apply(settings)?;
        apply_request_throttle(&mut self.request_throttle, settings);
        self.connection_throttle.apply(settings)?;
        self.memory_limit_bytes = memory_limit(settings)?;
        self.txn_log.apply(settings);
        self.snapshots.apply(settings);
        self.access.apply(settings)?;
        self.audit = Audit::from_settings(settings)?;
        self.http = Http::from_settings(settings, &self.listen)?;
        self.apply_tls(settings)?;
        self.apply_client_auth(settings)?;
        self.features.apply(settings);
        self.reaper.apply(settings);
        if let Some(ensemble) = &mut self.ensemble {
            ensemble.apply(settings);
            // Each follower forwards to the leader, so Java divides the limit among them (C-050).
            let members = &ensemble.membership.committed;
            if settings.property("zookeeper.globalOutstandingLimit").is_some()
                && members.is_voter(ensemble.me())
            {
                let followers = members.quorum.voters().count() - 1;
                let limit = &mut self.limits.global_outstanding_limit;
                *limit = (*limit / u32::try_from(followers.max(1)).unwrap_or(u32::MAX)).max(1);
            }
        }
        self.whitelist = whitelist(settings, self.features.read_only_mode);
        Ok(())
    }
}

impl Ensemble {
    fn apply(&mut self, settings: &mut Settings) {
        self.bind_attempts =
            settings.at_least(0, "zookeeper.electionPortBindRetry", self.bind_attempts);
        self.connect_timeout_ms =
            settings.at_least(1, "zookeeper.cnxTimeout", self.connect_timeout_ms);
        self.multi_address = MultiAddress::from_settings(settings);
        self.strict_membership = settings.flag("zookeeper.rookeeper.strictMembership", false);
        let timeout =
            |text: &str| text.trim().parse().ok().filter(|ms: &u32| *ms == 0 || *ms >= 60);
        let expected = "0, or at least 60 milliseconds";
        let timeout_ms = settings.read("zookeeper.rookeeper.failoverTimeout", expected, timeout);
        self.failover_timeout_ms = timeout_ms.or(self.failover_timeout_ms).filter(|ms| *ms > 0);
        self.leader_serves =
            settings.property("zookeeper.leaderServes").is_none_or(|setting| setting.value != "no");
        // Java starts the zxid counter at this value. Rookeeper treats a gap in zxids as lost data,
        // so it ends the epoch that much earlier instead.
        let initial_counter = settings.long("zookeeper.testingonly.initialZxid").map(u32::try_from);
        self.epoch_txns_max -= initial_counter.and_then(Result::ok).unwrap_or(0);
        self.commit_log_count =
            settings.at_least(500, "zookeeper.commitLogCount", self.commit_log_count);
        let factor = |text: &str| text.trim().parse::<f64>().ok().filter(|it| *it <= 1.0);
        let factor = settings.read("zookeeper.snapshotSizeFactor", "a number up to 1", factor);
        self.diff_limit_permille = factor.map_or(self.diff_limit_permille, to_permille);
    }
}

impl MultiAddress {
    /// A key in `zoo.cfg` takes precedence over its property.
    fn from_settings(settings: &mut Settings) -> Self {
        const TIMEOUT: &str = "multiAddress.reachabilityCheckTimeoutMs";
        let mut flag = |key: &str, default| {
            let default = settings.flag(&format!("zookeeper.{key}"), default);
            settings.flag_in_file(key, default)
        };
        let is_enabled = flag("multiAddress.enabled", false);
        let checks = flag("multiAddress.reachabilityCheckEnabled", true);
        let mut timeout_ms = settings.at_least(1, &format!("zookeeper.{TIMEOUT}"), 1000);
        if let Some((number, setting)) = settings.number_in_file(TIMEOUT) {
            timeout_ms = u32::try_from(number).unwrap_or(0).max(1);
            if number < 1 {
                settings.add_notice(setting.warning("1 is used, which is the minimum"));
            }
        }
        let allows_lines = multi_address(settings);
        Self { is_enabled, allows_lines, check_timeout_ms: checks.then_some(timeout_ms) }
    }
}

/// The server's own buffers do not fit in less.
const MEMORY_LIMIT_BYTES_MIN: usize = 32 << 20;

/// Parses a size in `-Xmx` syntax: bytes, or a number with k, m or g.
fn memory_limit(settings: &Settings) -> Result<Option<usize>, ConfigError> {
    let Some(setting) = settings.property("zookeeper.rookeeper.memoryLimit") else {
        return Ok(None);
    };
    let text = setting.value.trim().to_ascii_lowercase();
    let units = [("k", 1 << 10), ("m", 1 << 20), ("g", 1 << 30), ("", 1)];
    let bytes = units.into_iter().find_map(|(suffix, unit)| {
        text.strip_suffix(suffix)?.parse::<usize>().ok()?.checked_mul(unit)
    });
    let bytes = bytes.filter(|bytes| *bytes >= MEMORY_LIMIT_BYTES_MIN);
    bytes
        .map(Some)
        .ok_or_else(|| setting.invalid("write a size of at least 32m, such as 512m or 4g"))
}

/// Returns `None` for a negative factor. Rounds up, so that only 0 becomes 0.
fn to_permille(factor: f64) -> Option<u32> {
    #[expect(clippy::cast_possible_truncation, reason = "it is no more than 1")]
    let rounded = (factor * 1000.0).ceil() as i64;
    u32::try_from(rounded).ok().filter(|_| factor >= 0.0)
}

impl Listen {
    fn apply(&mut self, settings: &mut Settings) {
        self.tcp_keep_alive = settings.flag("zookeeper.clientTcpKeepAlive", self.tcp_keep_alive);
        self.sessionless_cnxn_timeout_ms = settings.at_least(
            1,
            "zookeeper.nio.sessionlessCnxnTimeout",
            self.sessionless_cnxn_timeout_ms,
        );
        const THREADS: &str = "zookeeper.nio.numSelectorThreads";
        if settings.number(THREADS).is_some() {
            self.io_threads = Some(settings.at_least(1, THREADS, 1));
        }
    }
}

impl Limits {
    /// With a smaller allowance, the server would reject records that it wrote itself.
    const EXTRA_BYTES_MIN: u32 = 1024;

    fn apply(&mut self, settings: &mut Settings) -> Result<(), ConfigError> {
        self.max_cnxns = settings.at_least(0, "zookeeper.maxCnxns", self.max_cnxns);
        self.jute_max_buffer_bytes =
            settings.number("jute.maxbuffer").map_or(Ok(self.jute_max_buffer_bytes), |number| {
                match (u32::try_from(number), settings.property("jute.maxbuffer")) {
                    (Err(_) | Ok(0), Some(setting)) => {
                        Err(setting.invalid("write a number of bytes above 0"))
                    }
                    (bytes, _) => Ok(bytes.unwrap_or(self.jute_max_buffer_bytes)),
                }
            })?;
        self.jute_max_buffer_extra_bytes = settings
            .at_least(0, "zookeeper.jute.maxbuffer.extrasize", self.jute_max_buffer_bytes)
            .max(Self::EXTRA_BYTES_MIN);
        self.global_outstanding_limit =
            settings.at_least(1, "zookeeper.globalOutstandingLimit", self.global_outstanding_limit);
        self.large_request_max_bytes =
            settings.at_least(0, "zookeeper.largeRequestMaxBytes", self.large_request_max_bytes);
        self.large_request_threshold_bytes =
            settings.above_zero("zookeeper.largeRequestThreshold", None);
        Ok(())
    }
}

fn apply_request_throttle(throttle: &mut RequestThrottle, settings: &mut Settings) {
    throttle.max_requests =
        settings.at_least(0, "zookeeper.request_throttle_max_requests", throttle.max_requests);
    throttle.drop_stale =
        settings.flag("zookeeper.request_throttle_drop_stale", throttle.drop_stale);
    throttle.stale_latency_check =
        settings.flag("zookeeper.request_stale_latency_check", throttle.stale_latency_check);
    throttle.stale_connection_check =
        settings.flag("zookeeper.request_stale_connection_check", throttle.stale_connection_check);
    throttle.throttled_op_wait_time_ms = settings.at_least(
        0,
        "zookeeper.throttled_op_wait_time",
        throttle.throttled_op_wait_time_ms,
    );
}

impl ConnectionThrottle {
    fn apply(&mut self, settings: &mut Settings) -> Result<(), ConfigError> {
        self.tokens = settings.at_least(0, "zookeeper.connection_throttle_tokens", self.tokens);
        self.fill_time_ms =
            settings.at_least(1, "zookeeper.connection_throttle_fill_time", self.fill_time_ms);
        self.fill_count =
            settings.at_least(1, "zookeeper.connection_throttle_fill_count", self.fill_count);
        self.freeze_time_ms =
            settings.above_zero("zookeeper.connection_throttle_freeze_time", None);
        self.drop_increase =
            fraction(settings, "zookeeper.connection_throttle_drop_increase", self.drop_increase)?;
        self.drop_decrease =
            fraction(settings, "zookeeper.connection_throttle_drop_decrease", self.drop_decrease)?;
        self.decrease_ratio = fraction(
            settings,
            "zookeeper.connection_throttle_decrease_ratio",
            self.decrease_ratio,
        )?;
        if settings.flag("zookeeper.connection_throttle_weight_enabled", false) {
            self.weights = Some(ConnectionWeights::from_settings(settings));
        }
        Ok(())
    }
}

impl ConnectionWeights {
    fn from_settings(settings: &mut Settings) -> Self {
        let Self { global_session, renew_session, local_session } = Self::default();
        let mut weight = |kind: &str, default| {
            settings.at_least(
                1,
                &format!("zookeeper.connection_throttle_{kind}_session_weight"),
                default,
            )
        };
        Self {
            global_session: weight("global", global_session),
            renew_session: weight("renew", renew_session),
            local_session: weight("local", local_session),
        }
    }
}

/// Parses a floating-point property. Unlike for integers, ZooKeeper fails on an invalid value.
fn fraction(settings: &Settings, name: &str, default: f64) -> Result<f64, ConfigError> {
    let Some(setting) = settings.property(name) else {
        return Ok(default);
    };
    let value = setting.value.parse::<f64>().ok().filter(|value| value.is_finite());
    value.ok_or_else(|| setting.invalid("write a decimal number such as 0.02"))
}

impl TxnLog {
    fn apply(&mut self, settings: &mut Settings) {
        let pre_alloc = settings
            .read("zookeeper.preAllocSize", "a number of KB", |text| text.parse::<i64>().ok());
        self.pre_alloc_kb =
            pre_alloc.map_or(self.pre_alloc_kb, |kb| u64::try_from(kb).unwrap_or(0));
        self.size_limit_kb = settings.long_above_zero("zookeeper.txnLogSizeLimitInKb", None);
        self.force_sync =
            settings.property("zookeeper.forceSync").is_none_or(|setting| setting.value != "no");
        self.fsync_warning_threshold_ms =
            fsync_warning_threshold_ms(settings).unwrap_or(self.fsync_warning_threshold_ms);
        self.warn(settings);
    }

    /// Warns if `forceSync` disables durability or is neither `yes` nor `no`.
    fn warn(self, settings: &mut Settings) {
        let Some(setting) = settings.property("zookeeper.forceSync") else {
            return;
        };
        let text = match setting.value.as_str() {
            "yes" => return,
            "no" => "acknowledged writes can be lost when the machine stops",
            _ => "read as yes, as ZooKeeper does; write yes or no",
        };
        settings.add_notice(setting.warning(text));
    }
}

/// The old name, without the `zookeeper.` prefix, works only with `-D`.
fn fsync_warning_threshold_ms(settings: &mut Settings) -> Option<u64> {
    let number = settings.long("zookeeper.fsync.warningthresholdms");
    let number = number.or_else(|| settings.long("fsync.warningthresholdms"))?;
    Some(u64::try_from(number).unwrap_or(0))
}

impl Snapshots {
    fn apply(&mut self, settings: &mut Settings) {
        self.snap_count = snap_count(settings).or(self.snap_count);
        self.size_limit_kb =
            settings.long_above_zero("zookeeper.snapSizeLimitInKb", self.size_limit_kb);
        self.compression = compression(settings);
        self.trust_empty = settings.flag("zookeeper.snapshot.trust.empty", self.trust_empty);
        self.serialize_last_processed_zxid = settings.flag(
            "zookeeper.serializeLastProcessedZxid.enabled",
            self.serialize_last_processed_zxid,
        );
        self.db_autocreate = settings.flag("zookeeper.db.autocreate", self.db_autocreate);
    }
}

/// The minimum is 2, because half of the count is randomized.
fn snap_count(settings: &mut Settings) -> Option<u32> {
    const NAME: &str = "zookeeper.snapCount";
    let count = settings.number(NAME)?;
    if count < 2
        && let Some(setting) = settings.property(NAME)
    {
        settings.add_notice(setting.warning("the minimum, 2, is used"));
    }
    Some(u32::try_from(count).unwrap_or(0).max(2))
}

fn compression(settings: &mut Settings) -> Compression {
    let Some(setting) = settings.property("zookeeper.snapshot.compression.method") else {
        return Compression::None;
    };
    match setting.value.to_ascii_lowercase().as_str() {
        "gz" => Compression::Gzip,
        "snappy" => Compression::Snappy,
        "" => Compression::None,
        _ => {
            settings
                .add_notice(setting.warning(
                    "snapshots are not compressed, as ZooKeeper does; write gz or snappy",
                ));
            Compression::None
        }
    }
}

impl Access {
    fn apply(&mut self, settings: &mut Settings) -> Result<(), ConfigError> {
        self.skip_acl = skip_acl(settings);
        self.digest_provider_enabled = settings
            .flag("zookeeper.DigestAuthenticationProvider.enabled", self.digest_provider_enabled);
        self.digest_alg = digest_alg(settings)?;
        let super_digest = settings.property("zookeeper.DigestAuthenticationProvider.superDigest");
        self.super_digest = super_digest.map(|setting| Secret::new(setting.value));
        self.apply_providers(settings);
        Ok(())
    }
}

fn skip_acl(settings: &mut Settings) -> bool {
    let Some(setting) = settings.property("zookeeper.skipACL") else {
        return false;
    };
    let text = match setting.value.as_str() {
        "no" => return false,
        "yes" => "ACL checks are disabled, so every client has full access",
        _ => "read as no, as ZooKeeper does; write yes or no",
    };
    settings.add_notice(setting.warning(text));
    setting.value == "yes"
}

/// Java accepts the names with or without the dash, in any case.
fn digest_alg(settings: &Settings) -> Result<DigestAlgorithm, ConfigError> {
    let Some(setting) = settings.property("zookeeper.DigestAuthenticationProvider.digestAlg")
    else {
        return Ok(DigestAlgorithm::default());
    };
    match setting.value.to_ascii_uppercase().replacen("SHA-", "SHA", 1).as_str() {
        "SHA" | "SHA1" => Ok(DigestAlgorithm::Sha1),
        "SHA224" => Ok(DigestAlgorithm::Sha224),
        "SHA256" => Ok(DigestAlgorithm::Sha256),
        "SHA384" => Ok(DigestAlgorithm::Sha384),
        "SHA512" => Ok(DigestAlgorithm::Sha512),
        "SHA3-224" => Ok(DigestAlgorithm::Sha3_224),
        "SHA3-256" => Ok(DigestAlgorithm::Sha3_256),
        "SHA3-384" => Ok(DigestAlgorithm::Sha3_384),
        "SHA3-512" => Ok(DigestAlgorithm::Sha3_512),
        _ => Err(setting.invalid("write SHA1, or SHA or SHA3 with -224, -256, -384 or -512")),
    }
}

impl Features {
    fn apply(&mut self, settings: &mut Settings) {
        self.digest = settings.flag("zookeeper.digest.enabled", self.digest);
        self.close_session_txn =
            settings.flag("zookeeper.closeSessionTxn.enabled", self.close_session_txn);
        self.extended_types = settings.flag("zookeeper.extendedTypesEnabled", self.extended_types);
        self.emulate_353_ttl_nodes =
            settings.flag("zookeeper.emulate353TTLNodes", self.emulate_353_ttl_nodes);
        self.enforce_quota = settings.flag("zookeeper.enforceQuota", self.enforce_quota);
        self.reconfig = settings.flag_in_file("reconfigEnabled", self.reconfig);
        self.read_only_mode = settings.flag("readonlymode.enabled", self.read_only_mode);
    }
}

impl Reaper {
    fn apply(&mut self, settings: &mut Settings) {
        self.check_interval_ms =
            settings.at_least(1, "znode.container.checkIntervalMs", self.check_interval_ms);
        self.max_per_minute =
            settings.at_least(1, "znode.container.maxPerMinute", self.max_per_minute);
        self.max_never_used_interval_ms =
            settings.long_above_zero("znode.container.maxNeverUsedIntervalMs", None);
    }
}

fn whitelist(settings: &mut Settings, read_only_mode: bool) -> Whitelist {
    let setting = settings.property("zookeeper.4lw.commands.whitelist");
    for warning in setting.iter().flat_map(check_whitelist) {
        settings.add_notice(warning);
    }
    Whitelist::parse(setting.as_ref().map(|setting| setting.value.as_str()), read_only_mode)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::origin::Origin;
    use crate::system::SystemProperties;
    use crate::word::Word;

    /// Applies a `zoo.cfg` and system properties to the default configuration.
    fn apply(text: &str, defined: &[(&str, &str)]) -> Result<ServerConfig, ConfigError> {
        let mut properties = SystemProperties::default();
        for (name, value) in defined {
            properties.set(*name, *value, Origin::CommandLine);
        }
        let mut settings = Settings::from_file(Path::new("zoo.cfg"), text.as_bytes(), properties)?;
        let mut config = ServerConfig::with_defaults(None, 2181, "/data".into());
        config.apply_properties(&mut settings)?;
        Ok(config)
    }

    #[test]
    fn no_settings_keep_the_defaults() {
        let config = apply("", &[]).expect("good");
        assert_eq!(config, ServerConfig::with_defaults(None, 2181, "/data".into()));
    }

    #[test]
    fn applies_log_and_snapshot_keys() {
        let config = apply(
            "snapCount=1\nsnapSizeLimitInKb=0x400\ntxnLogSizeLimitInKb=010\npreAllocSize=1024\nforceSync=no\n\
             snapshot.compression.method=GZ\nsnapshot.trust.empty=true",
            &[("fsync.warningthresholdms", "20")],
        )
        .expect("good");
        assert_eq!(
            (config.snapshots.snap_count, config.snapshots.size_limit_kb),
            (Some(2), Some(1_024))
        );
        assert_eq!((config.txn_log.size_limit_kb, config.txn_log.pre_alloc_kb), (Some(8), 1_024));
        assert_eq!(
            (config.txn_log.force_sync, config.txn_log.fsync_warning_threshold_ms),
            (false, 20)
        );
        assert_eq!(
            (config.snapshots.compression, config.snapshots.trust_empty),
            (Compression::Gzip, true)
        );
        let off = apply("snapSizeLimitInKb=0\nforceSync=false", &[]).expect("good");
        assert_eq!((off.snapshots.size_limit_kb, off.txn_log.force_sync), (None, true));
    }

    #[test]
    fn the_memory_limit_is_a_size_as_for_xmx() {
        let limit = |size: &str| {
            let config = apply(&format!("rookeeper.memoryLimit={size}"), &[]);
            config.map(|config| config.memory_limit_bytes).map_err(|error| error.to_string())
        };
        for (size, bytes) in
            [("2G", 2 << 30), ("512m", 512 << 20), ("65536k", 64 << 20), ("33554432", 32 << 20)]
        {
            assert_eq!(limit(size), Ok(Some(bytes)), "{size}");
        }
        for size in ["31m", "512", "", "lots", "1.5g", "-1g", "99999999999999g"] {
            assert!(limit(size).is_err_and(|error| error.contains("at least 32m")), "{size}");
        }
    }

    #[test]
    fn applies_jute_maxbuffer() {
        let limits = |define: &[(&str, &str)]| apply("", define).map(|config| config.limits);
        let both =
            |limits: Limits| (limits.jute_max_buffer_bytes, limits.jute_max_buffer_extra_bytes);
        assert_eq!(both(limits(&[]).expect("good")), (1_048_575, 1_048_575));
        assert_eq!(
            both(limits(&[("jute.maxbuffer", "0x400000")]).expect("good")),
            (4_194_304, 4_194_304)
        );
        assert_eq!(
            both(limits(&[("zookeeper.jute.maxbuffer.extrasize", "5")]).expect("good")),
            (1_048_575, 1_024)
        );
        assert_eq!(
            both(limits(&[("jute.maxbuffer", "4m")]).expect("good")),
            (1_048_575, 1_048_575)
        );
        assert!(limits(&[("jute.maxbuffer", "0")]).is_err());
    }

    #[test]
    fn zero_or_negative_disables_limits() {
        let limits = apply("maxCnxns=-1\nlargeRequestThreshold=0\nglobalOutstandingLimit=5", &[])
            .expect("good")
            .limits;
        assert_eq!((limits.max_cnxns, limits.large_request_threshold_bytes), (0, None));
        assert_eq!(limits.global_outstanding_limit, 5);
        let throttle =
            apply("connection_throttle_tokens=10\nconnection_throttle_freeze_time=-1", &[])
                .expect("good");
        assert_eq!(
            (throttle.connection_throttle.tokens, throttle.connection_throttle.freeze_time_ms),
            (10, None)
        );
    }

    #[test]
    fn connection_weights_count_only_when_enabled() {
        let setting = "connection_throttle_global_session_weight=9\n";
        assert_eq!(apply(setting, &[]).expect("good").connection_throttle.weights, None);
        let enabled = [("zookeeper.connection_throttle_weight_enabled", "true")];
        let weights = apply(setting, &enabled).expect("good").connection_throttle.weights;
        assert_eq!(
            weights,
            Some(ConnectionWeights { global_session: 9, ..ConnectionWeights::default() })
        );
    }

    #[test]
    fn applies_access_keys() {
        let config = apply(
            "skipACL=yes\nDigestAuthenticationProvider.digestAlg=sha256\n\
             DigestAuthenticationProvider.superDigest=super:abc=\nenforceQuota=TRUE",
            &[],
        )
        .expect("good");
        assert_eq!(
            (config.access.skip_acl, config.access.digest_alg),
            (true, DigestAlgorithm::Sha256)
        );
        assert_eq!(config.access.super_digest, Some(Secret::new("super:abc=")));
        assert!(config.features.enforce_quota);
        assert!(!format!("{config:?}").contains("abc"));
    }

    #[test]
    fn whitelist() {
        let allowed = |text: &str, defined: &[(&str, &str)]| {
            let whitelist = apply(text, defined).expect("good").whitelist;
            [Word::Srvr, Word::Ruok, Word::Isro, Word::Mntr].map(|word| whitelist.allows(word))
        };
        assert_eq!(allowed("", &[]), [true, false, false, false]);
        assert_eq!(allowed("4lw.commands.whitelist=*", &[]), [true; 4]);
        assert_eq!(allowed("4lw.commands.whitelist=ruok,*", &[]), [true; 4]);
        assert_eq!(allowed("4lw.commands.whitelist= ruok , mntr", &[]), [true, true, false, true]);
        assert_eq!(allowed("", &[("readonlymode.enabled", "true")]), [true, false, true, false]);
        assert_eq!(allowed("readonlymode.enabled=true", &[]), [true, false, false, false]);
    }

    #[test]
    fn reaper_is_configured_only_by_system_properties() {
        let defined =
            [("znode.container.checkIntervalMs", "100"), ("znode.container.maxPerMinute", "0")];
        let reaper = apply("znode.container.checkIntervalMs=7", &defined).expect("good").reaper;
        assert_eq!((reaper.check_interval_ms, reaper.max_per_minute), (100, 1));
        assert_eq!(reaper.max_never_used_interval_ms, None);
    }
}
