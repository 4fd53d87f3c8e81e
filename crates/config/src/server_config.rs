//! The complete configuration, with one small struct per concern.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::PathBuf;

use crate::settings::{Setting, Settings};
use crate::topics::{admin, console, limits, prometheus, request_throttle, sessions};
use crate::{
    Access, Admin, Audit, ConfigError, ConnectionThrottle, Dirs, Ensemble, Features, History,
    JmxExporter, Limits, Listen, LogFormat, Notice, Prometheus, Purge, Reaper, RequestThrottle,
    Sessions, Snapshots, Tls, TxnLog, UnknownProtection, WebConsole, Whitelist,
};

/// The complete configuration of a server.
#[derive(Debug, Clone, PartialEq)]
#[expect(missing_docs, reason = "the type of a field describes it")]
pub struct ServerConfig {
    pub listen: Listen,
    /// The ensemble; `None` for a standalone server.
    pub ensemble: Option<Ensemble>,
    pub sessions: Sessions,
    pub limits: Limits,
    /// `rookeeper.memoryLimit`: the memory limit of the process, unless the system's limit is
    /// lower.
    pub memory_limit_bytes: Option<usize>,
    /// `rookeeper.limitsFile`. See [`LimitsPlace`](crate::LimitsPlace) for the default.
    pub limits_file: Option<PathBuf>,
    pub request_throttle: RequestThrottle,
    pub connection_throttle: ConnectionThrottle,
    pub dirs: Dirs,
    pub txn_log: TxnLog,
    pub snapshots: Snapshots,
    pub purge: Purge,
    pub history: History,
    pub access: Access,
    /// The audit log; `None` if it is disabled.
    pub audit: Option<Audit>,
    pub log_format: LogFormat,
    pub tls: Tls,
    pub features: Features,
    pub reaper: Reaper,
    pub whitelist: Whitelist,
    pub http: Http,
    /// Messages to log at startup: ignored keys, suspicious values and their replacements.
    pub notices: Vec<Notice>,
    /// One line for each default in use that differs from that of ZooKeeper 3.10.
    pub newer_defaults: Vec<String>,
    /// The unknown keys that look like a protection.
    pub unknown_protections: Vec<UnknownProtection>,
    /// The flags in `KAFKA_OPTS` and the like whose protection this server would lack.
    pub unread_protections: Vec<String>,
}

/// The HTTP ports. All are closed by default.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Http {
    /// The admin server, if it is on.
    pub admin: Option<Admin>,
    /// The Prometheus endpoint, if it is on.
    pub prometheus: Option<Prometheus>,
    /// The web console, if it is on. The binary runs it.
    pub console: Option<WebConsole>,
    /// The port of the JMX exporter's agent, if a JVM flag names it.
    pub jmx_exporter: Option<JmxExporter>,
}

impl ServerConfig {
    /// Returns the default configuration with the given address, and `data_dir` for both snapshots
    /// and logs.
    #[must_use]
    pub fn with_defaults(ip: Option<IpAddr>, port: u16, data_dir: PathBuf) -> Self {
        let config = Self::standalone(&Settings::default(), ip, port, data_dir, None);
        let mut config = Self { http: Http::default(), ..config.expect("the defaults are valid") };
        config.access.policy.loopback_access = node::SessionAccess::None;
        config
    }

    /// Narrows the client ports and the JMX exporter's port to `ips`, unless they have an address
    /// of their own. The exporter has one socket, so it prefers one beyond loopback.
    pub fn confine_to(&mut self, ips: Vec<IpAddr>) {
        if let Some(exporter) = self.http.jmx_exporter.as_mut().filter(|it| it.host.is_none()) {
            let ip = ips.iter().find(|ip| !ip.is_loopback()).or(ips.first());
            exporter.host = ip.map(IpAddr::to_string);
        }
        self.listen.confined_to = ips;
    }

    /// Checks that the server may start. Commands that only use its files need not ask.
    ///
    /// # Errors
    /// [`ConfigError::UnreadProtections`].
    pub fn check_protections(&self) -> Result<(), ConfigError> {
        match self.unread_protections.is_empty() {
            true => Ok(()),
            false => Err(ConfigError::UnreadProtections(self.unread_protections.clone())),
        }
    }

    /// The TCP ports on which the server listens, in one role or another.
    #[must_use]
    pub fn ports(&self) -> BTreeSet<u16> {
        let Http { admin, prometheus, console, jmx_exporter } = &self.http;
        let single = [
            self.listen.has_plain_port.then_some(self.listen.port),
            self.listen.secure.map(|secure| secure.port),
            self.ensemble.as_ref().and_then(|ensemble| ensemble.observer_master_port),
            admin.as_ref().map(|admin| admin.port),
            prometheus.as_ref().map(|prometheus| prometheus.port),
            prometheus.as_ref().and_then(|prometheus| prometheus.plain_port),
            console.as_ref().map(|console| console.port),
            jmx_exporter.as_ref().map(|exporter| exporter.port),
        ];

        let peers = self.ensemble.iter().flat_map(|ensemble| &ensemble.address.peers);
        let of_peers = peers.flat_map(|peer| [peer.quorum_port, peer.election_port]);

        // Port 0 lets the system choose.
        single.into_iter().flatten().chain(of_peers).filter(|port| *port != 0).collect()
    }

    /// Builds the configuration of a server whose address, directory and tick are not in a file.
    pub(crate) fn standalone(
        settings: &Settings,
        ip: Option<IpAddr>,
        port: u16,
        data_dir: PathBuf,
        tick: Option<(i32, Setting)>,
    ) -> Result<Self, ConfigError> {
        let dirs = Dirs::at(data_dir, settings);
        let sessions = sessions::read(settings, tick)?;
        Self::read(settings, dirs, sessions, Listen::read(settings, ip, port), None)
    }

    /// Reads the topics that every form of the command line has in common.
    pub(crate) fn read(
        settings: &Settings,
        dirs: Dirs,
        sessions: Sessions,
        mut listen: Listen,
        ensemble: Option<Ensemble>,
    ) -> Result<Self, ConfigError> {
        // Warnings appear in the order in which their keys are read.
        let limits = Limits::read(settings, ensemble.as_ref())?;
        let request_throttle = request_throttle::read(settings);
        let connection_throttle = ConnectionThrottle::read(settings)?;
        let memory_limit_bytes = limits::memory_limit(settings)?;
        let txn_log = TxnLog::read(settings);
        let snapshots = Snapshots::read(settings);
        let audit = Audit::read(settings)?;

        let admin = admin::is_on(settings).then(|| admin::read(settings, &listen)).transpose()?;
        let prometheus = prometheus::read(settings)?;
        let console = console::read(settings, &listen)?;

        let tls = Tls::read(settings, &mut listen, ensemble.as_ref(), admin.as_ref())?;
        let tls = Tls { metrics: prometheus::read_tls(settings, prometheus.as_ref())?, ..tls };
        let access = Access::read(settings, tls.has_x509_scheme)?;
        let features = Features::read(settings);

        Ok(Self {
            limits,
            request_throttle,
            connection_throttle,
            memory_limit_bytes,
            limits_file: limits::limits_file(settings),
            txn_log,
            snapshots,
            purge: Purge::read(settings)?,
            history: History::read(settings)?,
            access,
            audit,
            log_format: LogFormat::read(settings)?,
            reaper: Reaper::read(settings),
            whitelist: Whitelist::read(settings, features.read_only_mode),
            http: Http { admin, prometheus, console, jmx_exporter: None },
            listen,
            ensemble,
            sessions,
            dirs,
            tls,
            features,
            notices: Vec::new(),
            newer_defaults: Vec::new(),
            unknown_protections: Vec::new(),
            unread_protections: Vec::new(),
        })
    }
}

#[cfg(test)]
mod tests {
    use storage::Compression;
    use tree::DigestAlgorithm;

    use super::*;
    use crate::topics::prometheus::PROMETHEUS;
    use crate::{ConnectionWeights, Secret, Word, fixtures};

    /// Applies a `zoo.cfg` and system properties to the default configuration.
    fn apply(text: &str, defined: &[(&str, &str)]) -> Result<ServerConfig, ConfigError> {
        let settings = fixtures::settings(text, defined)?;
        ServerConfig::standalone(&settings, None, 2181, "/data".into(), None)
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

    fn read(text: &str) -> Result<Http, String> {
        apply(text, &[]).map(|config| config.http).map_err(|error| error.to_string())
    }

    fn without_file(port: u16) -> Http {
        let settings = Settings::default();
        ServerConfig::standalone(&settings, None, port, "/data".into(), None).unwrap().http
    }

    fn address(http: Http) -> Option<String> {
        http.admin.map(|admin| format!("{}:{}", admin.host, admin.port))
    }

    /// C-104
    #[test]
    fn a_file_opens_the_admin_port_only_with_an_admin_key() {
        for (text, expect) in [
            ("", None),
            ("admin.enableServer=false\nadmin.serverPort=9", None),
            ("admin.enableServer=true", Some("0.0.0.0:8080")),
            ("admin.serverPort=9", Some("0.0.0.0:9")),
            ("admin.enableServer=no\nadmin.serverPort=9", None),
            ("admin.enableServer=OFF", None),
            ("admin.enableServer=0", None),
            ("admin.enableServer=false # not needed", None),
            ("admin.enableServer=\"false\"", None),
            ("admin.enableServer=yes", Some("0.0.0.0:8080")),
        ] {
            assert_eq!(address(read(text).unwrap()).as_deref(), expect, "{text}");
        }
    }

    #[test]
    fn an_admin_port_that_opens_without_the_switch_is_a_warning() {
        let warnings = |lines: &str| {
            let text = format!("dataDir=/data\nclientPort=2181\n{lines}");
            let notices = fixtures::config(1, &text, "").unwrap().notices;
            let warnings = notices.into_iter().filter(|it| it.severity == crate::Severity::Warning);
            warnings.map(|it| it.text).collect::<Vec<_>>()
        };

        for (line, cause) in [
            ("admin.serverPort=9", "line 3: admin.serverPort opens the admin port on 0.0.0.0:9"),
            ("admin.snapshot.enabled=false", "line 3: admin.snapshot.enabled opens the admin port"),
            ("admin.enableServer=yes", "line 3: admin.enableServer opens the admin port"),
        ] {
            let [warning] = &warnings(line)[..] else { panic!("{line}: {:?}", warnings(line)) };
            assert!(
                warning.contains(cause) && warning.contains("admin.enableServer=true"),
                "{warning}"
            );
        }
        for lines in ["", "admin.enableServer=TRUE\nadmin.serverPort=9", "admin.enableServer=false"]
        {
            assert_eq!(warnings(lines), [""; 0], "{lines}");
        }
    }

    #[test]
    fn without_a_file_the_admin_port_is_on_loopback() {
        for (port, expect) in [(2181, "127.0.0.1:8080"), (2182, "127.0.0.1:0")] {
            assert_eq!(address(without_file(port)).unwrap(), expect);
        }
    }

    /// C-124
    #[test]
    fn a_file_opens_the_console_only_with_its_key() {
        let port = |http: Http| http.console.map(|console| console.port);
        assert_eq!(port(read("rookeeper.consoleReadOnly=true").unwrap()), None);
        assert_eq!(port(read("rookeeper.consolePort=off").unwrap()), None);
        assert_eq!(port(read("rookeeper.consolePort=9").unwrap()), Some(9));
        assert_eq!(port(without_file(2181)), Some(8180));
    }

    #[test]
    fn invalid_values_are_refused() {
        for (text, remedy) in [
            ("admin.serverPort=80000", "write a port"),
            ("rookeeper.consolePort=on", "or off"),
            ("rookeeper.consoleReadOnly=yes", "write true or false"),
            ("rookeeper.consoleAllowHosts=a,b:80", "without a scheme or port"),
            ("admin.commandURL=commands", "write a path"),
            ("admin.commandURL=/a\"b", "write a path"),
            ("admin.forceHttps=yes", "write true or false"),
            ("admin.needClientAuth=true", "set admin.forceHttps=true"),
            (
                &format!("metricsProvider.className={PROMETHEUS}\nmetricsProvider.httpPort=x"),
                "port",
            ),
        ] {
            assert!(read(text).unwrap_err().contains(remedy), "{text}");
        }
    }
}
