//! The keys that have no effect.

use crate::key::Kind::{self, Bool, Int, Long, Text};
use crate::key::Support::{self, Client, Ignored, Unsupported};
use crate::key::{Key, Scope, Upgrade};

const fn file(name: &'static str, kind: Kind, support: Support) -> Key {
    Key::new(name, Scope::File(kind), support)
}

const fn property(name: &'static str, support: Support) -> Key {
    Key::new(name, Scope::Property, support)
}

const fn define(name: &'static str, support: Support) -> Key {
    Key::new(name, Scope::Define, support)
}

const NOT_FOR_ENSEMBLES: Support = Unsupported("this ensemble feature is not implemented");
const TICKETS: Support = Ignored("tickets are requested from the keytab when they are needed");
const LOGS: Support = Ignored("use --log-file and RUST_LOG to configure logging");
const JAVA_INTERNAL: Support = Ignored("it tunes internals of the Java server");
const CACHE: Support =
    Ignored("there is no response cache; long child lists are cached automatically");
const WATCHES: Support = Ignored("there is one watch manager, which supports all watch types");
const JVM: Support = Ignored("there is no JVM");
const GROUP_COMMIT: Support = Ignored("group commit tunes its batch size and delay automatically");
const TESTS: Support = Ignored("only ZooKeeper's own tests use it");

pub const CANONICALIZE_HOSTS: Key = property(
    "kerberos.canonicalizeHostNames",
    Unsupported("hosts are compared as the server.N lines write them"),
);
const KEEP_ALIVE: Upgrade =
    Upgrade::NewEffect("links between members use keepalive, whatever the value", |it| {
        it.ensemble.is_some()
    });

pub const INACTIVE: &[Key] = &[
    // Keys that only zoo.cfg can set.
    file("connectToLearnerMasterLimit", Int, NOT_FOR_ENSEMBLES),
    file("syncEnabled", Bool, NOT_FOR_ENSEMBLES),
    file("quorum.cnxn.threads.size", Int, JAVA_INTERNAL),
    file("jvm.pause.monitor", Bool, JVM),
    file("jvm.pause.sleep.time.ms", Long, JVM),
    file("jvm.pause.info-threshold.ms", Long, JVM),
    file("jvm.pause.warn-threshold.ms", Long, JVM),
    file("metricsProvider.numWorkerThreads", Text, JAVA_INTERNAL),
    file("metricsProvider.maxQueueSize", Text, JAVA_INTERNAL),
    file("metricsProvider.workerShutdownTimeoutMs", Text, JAVA_INTERNAL),
    file(
        "metricsProvider.*",
        Text,
        Unsupported("the Prometheus endpoint has only the keys of ZooKeeper 3.9, and no TLS"),
    ),
    // Wire, sessions, request handling.
    property(
        "request_throttle_stall_time",
        Ignored("throttled requests resume as soon as others complete"),
    ),
    property(
        "request_throttler.shutdownTimeout",
        Ignored("at shutdown the server answers requests in flight and drops queued ones"),
    ),
    property("maxResponseCacheSize", CACHE),
    property("maxGetChildrenResponseCacheSize", CACHE),
    property("intBufferStartingSizeBytes", JAVA_INTERNAL),
    property("enableEagerACLCheck", NOT_FOR_ENSEMBLES),
    property("watchManagerName", WATCHES),
    property("watcherCleanThreshold", WATCHES),
    property("watcherCleanIntervalInSeconds", WATCHES),
    property("watcherCleanThreadsNum", WATCHES),
    property("maxInProcessingDeadWatchers", WATCHES),
    property("bitHashCacheSize", WATCHES),
    property("pathStats.*", Unsupported("path statistics are not implemented")),
    property("messageTracker.Enabled", JAVA_INTERNAL),
    property("messageTracker.BufferSize", JAVA_INTERNAL),
    // Network.
    property("serverCnxnFactory", Ignored("there is only one connection implementation")),
    property("nio.numWorkerThreads", JAVA_INTERNAL),
    property("nio.directBufferBytes", JAVA_INTERNAL),
    property("nio.shutdownTimeout", JAVA_INTERNAL),
    Key {
        upgrade: Some(KEEP_ALIVE),
        ..property("tcpKeepAlive", Ignored("links between members always use TCP keepalive"))
    },
    property("netty.advancedFlowControl.enabled", JAVA_INTERNAL),
    property("netty.server.earlyDropSecureConnectionHandshakes", JAVA_INTERNAL),
    property("client.certReload", Ignored("the stores of the client ports are always reloaded")),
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
    // Quorum.
    property("quorumCnxnTimeoutMs", NOT_FOR_ENSEMBLES),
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
    property(
        "observerMaster.sizeLimit",
        Unsupported("an observer master keeps no cache of its own; see commitLogCount"),
    ),
    CANONICALIZE_HOSTS,
    property("test.allowDiscontinuousProposals", TESTS),
    property("controllerPort", TESTS),
    define("zookeeper.clientPortAddress", TESTS),
    property("configuration", TESTS),
    // Authentication and TLS.
    property(
        "IPAuthenticationProvider.usexforwardedfor",
        Unsupported("the admin server trusts only the address of the socket"),
    ),
    property("kerberos.minReLoginTimeMs", TICKETS),
    property("kinit", TICKETS),
    define(
        "sun.security.jgss.native",
        Ignored("Kerberos is built in, so no system library is loaded"),
    ),
    // Operations.
    property("admin.httpVersion", Ignored("the admin server speaks HTTP/1.0 and HTTP/1.1")),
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
