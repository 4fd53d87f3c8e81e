//! Every key that a ZooKeeper server knows, and this server's support for it.
//!
//! `docs/compat/configuration.md` is generated from this table, and a test checks that the two
//! match.

use Kind::{Bool, Int, Long, Text};
use Support::{Client, Ensemble, Ignored, Implemented, Refused, Unsupported};

/// A configuration key and this server's support for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Key {
    /// The name in `zoo.cfg`, or after `-D` for a key that can be set only there. A trailing `*`
    /// matches any suffix.
    pub name: &'static str,
    /// Where the key can be set.
    pub scope: Scope,
    /// How this server treats the key.
    pub support: Support,
}

/// Where a key can be set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// In `zoo.cfg` only, where its value is checked.
    File(Kind),
    /// In `zoo.cfg`, or as `-Dzookeeper.<name>`. The file wins if both are set.
    Property,
    /// As `-D<name>` only.
    Define,
}

/// The type that a value in `zoo.cfg` must have for the server to start, as in ZooKeeper.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A 32-bit decimal integer.
    Int,
    /// A 64-bit decimal integer.
    Long,
    /// `true` or `false` in any case.
    Bool,
    /// Any text; it may be validated where it is used.
    Text,
}

/// How this server treats a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Support {
    /// Works as in ZooKeeper.
    Implemented,
    /// Works as in ZooKeeper, and applies only to ensemble members.
    Ensemble,
    /// Read by clients and tools, never by a server.
    Client,
    /// Has no effect, for the given reason. The server logs a note at startup.
    Ignored(&'static str),
    /// Has no effect, for the given reason, although it changes Java's behavior. The server logs a
    /// warning at startup, unless the value is a boolean that matches this server's behavior.
    Unsupported(&'static str),
    /// Any value but `false` prevents startup, for the given reason.
    Refused(&'static str),
}

/// Looks up a key by its name in `zoo.cfg`.
#[must_use]
pub fn find(name: &str) -> Option<&'static Key> {
    find_where(name, |key| key.scope != Scope::Define)
}

/// Looks up a key by the full name of a system property (`zookeeper.snapCount`, `jute.maxbuffer`).
#[must_use]
pub fn find_property(full_name: &str) -> Option<&'static Key> {
    find_where(full_name, |key| key.scope == Scope::Define).or_else(|| {
        let name = full_name.strip_prefix("zookeeper.")?;
        find_where(name, |key| key.scope == Scope::Property)
    })
}

fn find_where(name: &str, filter: impl Fn(&Key) -> bool) -> Option<&'static Key> {
    let exact = KEYS.iter().find(|key| key.name == name && filter(key));
    exact.or_else(|| KEYS.iter().find(|key| key.matches_pattern(name) && filter(key)))
}

impl Key {
    fn matches_pattern(&self, name: &str) -> bool {
        self.name.strip_suffix('*').is_some_and(|stem| name.starts_with(stem))
    }
}

const fn file(name: &'static str, kind: Kind, support: Support) -> Key {
    Key { name, scope: Scope::File(kind), support }
}

const fn property(name: &'static str, support: Support) -> Key {
    Key { name, scope: Scope::Property, support }
}

const fn define(name: &'static str, support: Support) -> Key {
    Key { name, scope: Scope::Define, support }
}

const NOT_FOR_ENSEMBLES: Support = Unsupported("this version does not implement it for ensembles");
const TLS: Support = Unsupported("this version has no TLS, no TLS port is opened");
const SASL: Support = Unsupported("this version has no SASL");
const ADMIN: Support = Unsupported("this version has no admin server, no HTTP port is opened");
const METRICS: Support =
    Unsupported("this version has no metrics port; the word mntr answers with all metrics");
const AUDIT: Support = Unsupported("this version writes no audit log");
const LOGS: Support = Ignored(
    "lines go to the file that --log-file names, or else to standard error; RUST_LOG chooses them",
);
const JAVA_INTERNAL: Support =
    Ignored("it tunes a part of the Java server that does not exist here");
const CACHE: Support =
    Ignored("replies are encoded as fast as a cache answers; long lists of children are kept");
const WATCHES: Support = Ignored("there is one watch manager, and it knows every kind of watch");
const JVM: Support = Ignored("there is no JVM that could pause");
const GROUP_COMMIT: Support = Ignored("group commit tunes its batch size and delay automatically");
const TESTS: Support = Ignored("it belongs to ZooKeeper's own tests");

/// All known keys, grouped by topic with the most common first.
pub const KEYS: &[Key] = &[
    // Keys that only zoo.cfg can set.
    file("dataDir", Text, Implemented),
    file("dataLogDir", Text, Implemented),
    file("tickTime", Int, Implemented),
    file("clientPort", Int, Implemented),
    file("clientPortAddress", Text, Implemented),
    file("clientPortListenBacklog", Int, Implemented),
    file("maxClientCnxns", Int, Implemented),
    file("minSessionTimeout", Int, Implemented),
    file("maxSessionTimeout", Int, Implemented),
    file("autopurge.snapRetainCount", Int, Implemented),
    file("autopurge.purgeInterval", Int, Implemented),
    file("standaloneEnabled", Bool, Implemented),
    file("server.*", Text, Implemented),
    file("dynamicConfigFile", Text, Implemented),
    file("group*", Text, Ensemble),
    file("weight*", Text, Ensemble),
    file("initLimit", Int, Ensemble),
    file("syncLimit", Int, Ensemble),
    file("connectToLearnerMasterLimit", Int, NOT_FOR_ENSEMBLES),
    file("peerType", Text, Ensemble),
    file("syncEnabled", Bool, NOT_FOR_ENSEMBLES),
    file("electionAlg", Int, Ensemble),
    file("quorumListenOnAllIPs", Bool, Ensemble),
    file("observerMasterPort", Int, NOT_FOR_ENSEMBLES),
    file("reconfigEnabled", Bool, Implemented),
    file("localSessionsEnabled", Bool, Ensemble),
    file("localSessionsUpgradingEnabled", Bool, Ensemble),
    file("quorum.cnxn.threads.size", Int, JAVA_INTERNAL),
    file("multiAddress.enabled", Bool, NOT_FOR_ENSEMBLES),
    file("multiAddress.reachabilityCheckEnabled", Bool, NOT_FOR_ENSEMBLES),
    file("multiAddress.reachabilityCheckTimeoutMs", Int, NOT_FOR_ENSEMBLES),
    file("oraclePath", Text, NOT_FOR_ENSEMBLES),
    file("secureClientPort", Int, TLS),
    file("secureClientPortAddress", Text, TLS),
    file("sslQuorum", Bool, Refused("this version has no TLS between servers")),
    file("portUnification", Bool, TLS),
    file("sslQuorumReloadCertFiles", Bool, TLS),
    file("quorum.auth.enableSasl", Bool, Refused("this version has no SASL between servers")),
    file(
        "quorum.auth.serverRequireSasl",
        Bool,
        Refused("this version has no SASL between servers"),
    ),
    file(
        "quorum.auth.learnerRequireSasl",
        Bool,
        Refused("this version has no SASL between servers"),
    ),
    file("quorum.auth.learner.saslLoginContext", Text, SASL),
    file("quorum.auth.server.saslLoginContext", Text, SASL),
    file("quorum.auth.kerberos.servicePrincipal", Text, SASL),
    file("jvm.pause.monitor", Bool, JVM),
    file("jvm.pause.sleep.time.ms", Long, JVM),
    file("jvm.pause.info-threshold.ms", Long, JVM),
    file("jvm.pause.warn-threshold.ms", Long, JVM),
    file("metricsProvider.className", Text, METRICS),
    file("metricsProvider.*", Text, METRICS),
    // Wire, sessions, request handling.
    define("jute.maxbuffer", Implemented),
    property("jute.maxbuffer.extrasize", Implemented),
    property("globalOutstandingLimit", Implemented),
    property("request_throttle_max_requests", Implemented),
    property(
        "request_throttle_stall_time",
        Ignored("throttled requests resume as soon as others complete"),
    ),
    property("request_throttle_drop_stale", Implemented),
    property(
        "request_throttler.shutdownTimeout",
        Ignored("at shutdown the server answers requests in flight and drops queued ones"),
    ),
    property("request_stale_latency_check", Implemented),
    property("request_stale_connection_check", Implemented),
    property("throttled_op_wait_time", Implemented),
    property("connection_throttle_tokens", Implemented),
    property("connection_throttle_fill_time", Implemented),
    property("connection_throttle_fill_count", Implemented),
    property("connection_throttle_freeze_time", Implemented),
    property("connection_throttle_drop_increase", Implemented),
    property("connection_throttle_drop_decrease", Implemented),
    property("connection_throttle_decrease_ratio", Implemented),
    property("connection_throttle_weight_enabled", Implemented),
    property("connection_throttle_global_session_weight", Implemented),
    property("connection_throttle_renew_session_weight", Implemented),
    property("connection_throttle_local_session_weight", Implemented),
    property("largeRequestMaxBytes", Implemented),
    property("largeRequestThreshold", Implemented),
    property("maxCnxns", Implemented),
    property("rookeeper.memoryLimit", Implemented),
    property("maxResponseCacheSize", CACHE),
    property("maxGetChildrenResponseCacheSize", CACHE),
    property("intBufferStartingSizeBytes", JAVA_INTERNAL),
    property("enableEagerACLCheck", NOT_FOR_ENSEMBLES),
    property("skipACL", Implemented),
    property("enforceQuota", Implemented),
    property("extendedTypesEnabled", Implemented),
    property("emulate353TTLNodes", Implemented),
    property("digest.enabled", Implemented),
    property("closeSessionTxn.enabled", Implemented),
    property("watchManagerName", WATCHES),
    property("watcherCleanThreshold", WATCHES),
    property("watcherCleanIntervalInSeconds", WATCHES),
    property("watcherCleanThreadsNum", WATCHES),
    property("maxInProcessingDeadWatchers", WATCHES),
    property("bitHashCacheSize", WATCHES),
    define("readonlymode.enabled", Implemented),
    define("znode.container.checkIntervalMs", Implemented),
    define("znode.container.maxPerMinute", Implemented),
    define("znode.container.maxNeverUsedIntervalMs", Implemented),
    property("pathStats.*", Unsupported("this version logs no statistics of paths")),
    property("messageTracker.Enabled", JAVA_INTERNAL),
    property("messageTracker.BufferSize", JAVA_INTERNAL),
    // Network.
    property(
        "serverCnxnFactory",
        Ignored("there is one kind of client connection, which needs no choice"),
    ),
    property("nio.sessionlessCnxnTimeout", Implemented),
    property("nio.numSelectorThreads", Implemented),
    property("nio.numWorkerThreads", JAVA_INTERNAL),
    property("nio.directBufferBytes", JAVA_INTERNAL),
    property("nio.shutdownTimeout", JAVA_INTERNAL),
    property("clientTcpKeepAlive", Implemented),
    property("tcpKeepAlive", Ignored("links between members always use TCP keepalive")),
    property("netty.advancedFlowControl.enabled", JAVA_INTERNAL),
    property("netty.server.outstandingHandshake.limit", TLS),
    property("netty.server.earlyDropSecureConnectionHandshakes", TLS),
    property("client.portUnification", TLS),
    property("client.certReload", TLS),
    define("leader.nodelay", NOT_FOR_ENSEMBLES),
    define("follower.nodelay", NOT_FOR_ENSEMBLES),
    // Pipeline and storage.
    property("commitProcessor.numWorkerThreads", JAVA_INTERNAL),
    property("commitProcessor.shutdownTimeout", JAVA_INTERNAL),
    property("commitProcessor.maxReadBatchSize", JAVA_INTERNAL),
    property("commitProcessor.maxCommitBatchSize", JAVA_INTERNAL),
    property("flushDelay", GROUP_COMMIT),
    property("maxWriteQueuePollTime", GROUP_COMMIT),
    property("maxBatchSize", GROUP_COMMIT),
    property("preAllocSize", Implemented),
    property("snapCount", Implemented),
    property("snapSizeLimitInKb", Implemented),
    property("txnLogSizeLimitInKb", Implemented),
    property("commitLogCount", Ensemble),
    property("snapshotSizeFactor", Ensemble),
    property("forceSync", Implemented),
    property("fsync.warningthresholdms", Implemented),
    define("fsync.warningthresholdms", Implemented),
    property("snapshot.compression.method", Implemented),
    property("snapshot.trust.empty", Implemented),
    property("serializeLastProcessedZxid.enabled", Implemented),
    property("datadir.autocreate", Implemented),
    property("db.autocreate", Implemented),
    // Quorum.
    property("leaderServes", Ensemble),
    property("cnxTimeout", Ensemble),
    property("rookeeper.strictMembership", Ensemble),
    property("quorumCnxnTimeoutMs", NOT_FOR_ENSEMBLES),
    property("electionPortBindRetry", Ensemble),
    property("fastleader.minNotificationInterval", NOT_FOR_ENSEMBLES),
    property("fastleader.maxNotificationInterval", NOT_FOR_ENSEMBLES),
    property("leader.maxConcurrentSnapSyncs", NOT_FOR_ENSEMBLES),
    property("leader.maxConcurrentDiffSyncs", NOT_FOR_ENSEMBLES),
    property("leader.maxTimeToWaitForEpoch", NOT_FOR_ENSEMBLES),
    property("leader.ackLoggingFrequency", JAVA_INTERNAL),
    property("leader.closeSocketAsync", JAVA_INTERNAL),
    define("leader.closeSocketAsync", JAVA_INTERNAL),
    property("learner.closeSocketAsync", JAVA_INTERNAL),
    define("learner.closeSocketAsync", JAVA_INTERNAL),
    property("learner.asyncSending", JAVA_INTERNAL),
    define("learner.asyncSending", JAVA_INTERNAL),
    property("leaderConnectDelayDuringRetryMs", NOT_FOR_ENSEMBLES),
    property("forceSnapshotSync", NOT_FOR_ENSEMBLES),
    property("follower.skipLearnerRequestToNextProcessor", JAVA_INTERNAL),
    property("forward_learner_requests_to_commit_processor_disabled", JAVA_INTERNAL),
    property("observer.syncEnabled", NOT_FOR_ENSEMBLES),
    property("observer.reconnectDelayMs", NOT_FOR_ENSEMBLES),
    property("observer.election.DelayMs", NOT_FOR_ENSEMBLES),
    property("observerMaster.sizeLimit", NOT_FOR_ENSEMBLES),
    property("multiAddress.enabled", NOT_FOR_ENSEMBLES),
    property("multiAddress.reachabilityCheckEnabled", NOT_FOR_ENSEMBLES),
    property("multiAddress.reachabilityCheckTimeoutMs", NOT_FOR_ENSEMBLES),
    property("kerberos.canonicalizeHostNames", SASL),
    property("test.allowDiscontinuousProposals", TESTS),
    property("testingonly.initialZxid", Ensemble),
    property("controllerPort", TESTS),
    define("zookeeper.clientPortAddress", TESTS),
    property("configuration", TESTS),
    // Authentication and TLS.
    property("authProvider.*", Implemented),
    property("DigestAuthenticationProvider.enabled", Implemented),
    property("DigestAuthenticationProvider.digestAlg", Implemented),
    property("DigestAuthenticationProvider.superDigest", Implemented),
    property("X509AuthenticationProvider.superUser", TLS),
    property("IPAuthenticationProvider.usexforwardedfor", ADMIN),
    property("SASLAuthenticationProvider.superPassword", SASL),
    property("superUser", SASL),
    property("superUser.*", SASL),
    property("letAnySaslUserDoX", SASL),
    property("ensembleAuthName", Implemented),
    property("allowSaslFailedClients", SASL),
    property(
        "sessionRequireClientSASLAuth",
        Refused("this version has no SASL, so clients would not be authenticated"),
    ),
    property(
        "enforce.auth.enabled",
        Refused("this version does not enforce authentication, so every client would be admitted"),
    ),
    property("enforce.auth.schemes", Ignored("it matters with enforce.auth.enabled only")),
    property("sasl.serverconfig", SASL),
    property("kerberos.removeHostFromPrincipal", SASL),
    property("kerberos.removeRealmFromPrincipal", SASL),
    property("kerberos.minReLoginTimeMs", SASL),
    property("requireKerberosConfig", SASL),
    property("security.auth_to_local", SASL),
    property("kinit", SASL),
    property("ssl.*", TLS),
    property("fips-mode", TLS),
    define("java.security.auth.login.config", SASL),
    define("sun.security.jgss.native", SASL),
    // Operations.
    property("4lw.commands.whitelist", Implemented),
    property("admin.*", ADMIN),
    property("audit.enable", AUDIT),
    property("audit.impl.class", AUDIT),
    property("jmx.log4j.disable", LOGS),
    property("jmx.log4j.mbean", LOGS),
    property("log.dir", LOGS),
    property("log.file", LOGS),
    property("root.logger", LOGS),
    property("console.threshold", LOGS),
    property("log.threshold", LOGS),
    // Client library and tools.
    property("sasl.client", Client),
    property("sasl.clientconfig", Client),
    property("sasl.client.username", Client),
    property("sasl.client.canonicalize.hostname", Client),
    property("server.principal", Client),
    property("server.realm", Client),
    property("clientCnxnSocket", Client),
    property("client.secure", Client),
    property("disableAutoWatchReset", Client),
    property("request.timeout", Client),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_unique() {
        for (index, key) in KEYS.iter().enumerate() {
            let duplicate = KEYS[index + 1..]
                .iter()
                .find(|other| other.name == key.name && other.scope == key.scope);
            assert_eq!(duplicate, None);
        }
    }

    #[test]
    fn exact_name_takes_precedence_over_pattern() {
        assert_eq!(
            find("metricsProvider.className").map(|key| key.name),
            Some("metricsProvider.className")
        );
        assert_eq!(find("metricsProvider.httpPort").map(|key| key.name), Some("metricsProvider.*"));
        assert_eq!(find("ssl.quorum.keyStore.password").map(|key| key.name), Some("ssl.*"));
        assert_eq!(find("ticktime"), None);
    }

    #[test]
    fn a_property_is_found_by_its_full_name() {
        assert_eq!(find_property("zookeeper.snapCount").map(|key| key.name), Some("snapCount"));
        assert_eq!(find_property("jute.maxbuffer").map(|key| key.name), Some("jute.maxbuffer"));
        assert_eq!(find_property("snapCount"), None);
        assert_eq!(find_property("zookeeper.tickTime"), None);
        assert_eq!(find("jute.maxbuffer"), None);
    }
}
