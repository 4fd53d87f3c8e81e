//! The keys that have no effect, by reason.

use super::prelude::*;
use crate::key::Kind::{Bool, Int, Long};
use crate::key::Support::{Client, Ignored, Unsupported};

macro_rules! by_reason {
    ($($support:expr => $($key:expr),+;)+) => { &[$($(Key { support: $support, ..$key }),+),+] };
}

/// A switch for something that this server always does. The other switches are always off.
const fn always_on(key: Key) -> Key {
    Key { default_value: &true, ..key }
}

pub const CANONICALIZE_HOSTS: Key = property("kerberos.canonicalizeHostNames");
pub const OTHER_METRICS_KEYS: Key = file("metricsProvider.*");
pub const REQUIRE_SCHEME: Key = property("requireClientAuthScheme");

pub const INACTIVE: &[Key] = by_reason! {
    Unsupported("this ensemble feature is not implemented") =>
        file("connectToLearnerMasterLimit").kind(Int), always_on(file("syncEnabled").kind(Bool)),
        property("enableEagerACLCheck"), always_on(define("leader.nodelay")),
        always_on(define("follower.nodelay")), property("quorumCnxnTimeoutMs"),
        property("fastleader.minNotificationInterval"),
        property("fastleader.maxNotificationInterval"), property("leader.maxConcurrentSnapSyncs"),
        property("leader.maxConcurrentDiffSyncs"), property("leader.maxTimeToWaitForEpoch"),
        property("leaderConnectDelayDuringRetryMs"), property("forceSnapshotSync"),
        always_on(property("observer.syncEnabled")), property("observer.reconnectDelayMs"),
        property("observer.election.DelayMs");
    Ignored("it tunes internals of the Java server") =>
        file("quorum.cnxn.threads.size").kind(Int), file("metricsProvider.numWorkerThreads"),
        file("metricsProvider.maxQueueSize"), file("metricsProvider.workerShutdownTimeoutMs"),
        file("metricsProvider.httpVersion"),
        file("metricsProvider.prometheusMetricsSummaryRotateIntervalSeconds"),
        property("intBufferStartingSizeBytes"), property("messageTracker.Enabled"),
        property("messageTracker.BufferSize"), property("nio.numWorkerThreads"),
        property("nio.directBufferBytes"), property("nio.shutdownTimeout"),
        property("netty.advancedFlowControl.enabled"),
        property("netty.server.earlyDropSecureConnectionHandshakes"),
        property("commitProcessor.numWorkerThreads"), property("commitProcessor.shutdownTimeout"),
        property("commitProcessor.maxReadBatchSize"),
        property("commitProcessor.maxCommitBatchSize"), property("leader.ackLoggingFrequency"),
        property("leader.closeSocketAsync"), define("leader.closeSocketAsync"),
        property("learner.closeSocketAsync"), define("learner.closeSocketAsync"),
        property("learner.asyncSending"), define("learner.asyncSending"),
        property("follower.skipLearnerRequestToNextProcessor"),
        property("forward_learner_requests_to_commit_processor_disabled");
    Ignored("there is no JVM") =>
        file("jvm.pause.monitor").kind(Bool), file("jvm.pause.sleep.time.ms").kind(Long),
        file("jvm.pause.info-threshold.ms").kind(Long),
        file("jvm.pause.warn-threshold.ms").kind(Long);
    Unsupported("the Prometheus endpoint has no such key") => OTHER_METRICS_KEYS;
    Ignored("throttled requests resume as soon as others complete") =>
        property("request_throttle_stall_time");
    Ignored("at shutdown the server answers requests in flight and drops queued ones") =>
        property("request_throttler.shutdownTimeout");
    Ignored("there is no response cache; long child lists are cached automatically") =>
        property("maxResponseCacheSize"), property("maxGetChildrenResponseCacheSize");
    Ignored("there is one watch manager, which supports all watch types") =>
        property("watchManagerName"), property("watcherCleanThreshold"),
        property("watcherCleanIntervalInSeconds"), property("watcherCleanThreadsNum"),
        property("maxInProcessingDeadWatchers"), property("bitHashCacheSize");
    Unsupported("path statistics are not implemented") => property("pathStats.*");
    Ignored("there is only one connection implementation") => property("serverCnxnFactory");
    Ignored("links between members always use TCP keepalive") => property("tcpKeepAlive");
    Ignored("the stores of the client ports are always reloaded") => property("client.certReload");
    Ignored("group commit tunes its batch size and delay automatically") =>
        property("flushDelay"), property("maxWriteQueuePollTime"), property("maxBatchSize");
    Unsupported("an observer master keeps no cache of its own; see commitLogCount") =>
        property("observerMaster.sizeLimit");
    Unsupported("hosts are compared as the server.N lines write them") => CANONICALIZE_HOSTS;
    Ignored("many guides have it, but Apache ZooKeeper does not read it either") =>
        REQUIRE_SCHEME, property("jaasLoginRenew");
    Ignored("only ZooKeeper's own tests use it") =>
        property("test.allowDiscontinuousProposals"), property("controllerPort"),
        define("zookeeper.clientPortAddress"), property("configuration");
    Unsupported("the admin server trusts only the address of the socket") =>
        property("IPAuthenticationProvider.usexforwardedfor");
    Ignored("tickets are requested from the keytab when they are needed") =>
        property("kerberos.minReLoginTimeMs"), property("kerberos.shutdownTimeoutMs"),
        property("kinit");
    Ignored("Kerberos is built in, so no system library is loaded") =>
        define("sun.security.jgss.native");
    Ignored("the admin server speaks HTTP/1.0 and HTTP/1.1") => property("admin.httpVersion");
    Ignored("use --log-file and RUST_LOG to configure logging") =>
        property("jmx.log4j.disable"), property("jmx.log4j.mbean"), property("log.dir"),
        property("log.file"), property("root.logger"), property("console.threshold"),
        property("log.threshold");
    Client =>
        property("sasl.client"), property("sasl.clientconfig"), property("sasl.client.username"),
        property("sasl.client.canonicalize.hostname"), property("server.principal"),
        property("server.realm"), property("clientCnxnSocket"), property("client.secure"),
        property("disableAutoWatchReset"), property("request.timeout"),
        property("sasl.client.allowReverseDnsLookup"), property("shuffleDnsResponse"),
        property("hostProvider.dnsSrvRefreshIntervalSeconds"),
        property("ssl.client.keyStore.*").only(super::tls::is_known);
};
