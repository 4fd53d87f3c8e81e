//! Every key that a ZooKeeper server knows, and this server's support for it.
//!
//! The tables of `docs/reference/configuration.md` are generated from this file.

use Kind::{Bool, Int, Long, Text};
use Support::{Client, Ensemble, Ignored, Implemented, Unsupported};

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
    /// Has an effect.
    Implemented(Usage),
    /// Has an effect on ensemble members only.
    Ensemble(Usage),
    /// Read by clients and tools, never by a server.
    Client,
    /// Has no effect, for the given reason. The server logs a note at startup.
    Ignored(&'static str),
    /// Has no effect, for the given reason, although it changes Java's behavior. The server logs a
    /// warning at startup, unless the value is a boolean that matches this server's behavior.
    Unsupported(&'static str),
}

/// The documentation of a key that has an effect, in Markdown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Usage {
    /// The unit or form of the value.
    pub unit: &'static str,
    /// The default. A test checks that a value in backticks is equivalent to omitting the key.
    pub default: &'static str,
    /// What the key does.
    pub meaning: &'static str,
}

/// Returns all known keys.
pub fn all() -> impl Iterator<Item = &'static Key> {
    TOPICS.iter().flat_map(|(_, keys)| *keys).chain(INACTIVE)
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
    let exact = all().find(|key| key.name == name && filter(key));
    exact.or_else(|| all().find(|key| key.matches_pattern(name) && filter(key)))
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

const fn any(unit: &'static str, default: &'static str, meaning: &'static str) -> Support {
    Implemented(Usage { unit, default, meaning })
}

const fn member(unit: &'static str, default: &'static str, meaning: &'static str) -> Support {
    Ensemble(Usage { unit, default, meaning })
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

/// The keys that have an effect, by topic.
#[rustfmt::skip]
pub const TOPICS: &[(&str, &[Key])] = &[
    ("Directories", &[
        file("dataDir", Text, any("path", "required", "Directory for snapshots and `myid`. Data files are in its subdirectory `version-2`.")),
        file("dataLogDir", Text, any("path", "same as dataDir", "Directory for transaction logs.")),
        property("datadir.autocreate", any("boolean", "`true`", "Create missing data directories.")),
        property("db.autocreate", any("boolean", "`true`", "Treat an empty data directory as a new database. If false, that needs a file named `initialize` in `dataDir`.")),
    ]),
    ("Client connections", &[
        file("clientPort", Int, any("port", "required", "Port for clients. It can be omitted if this server's `server.N` line has one, or if `secureClientPort` is set.")),
        file("clientPortAddress", Text, any("host", "all addresses (`0.0.0.0`)", "Address to bind. The default includes IPv6.")),
        file("clientPortListenBacklog", Int, any("connections", "4096 (`-1`)", "Listen backlog of the client port. The kernel caps it at `net.core.somaxconn`.")),
        file("maxClientCnxns", Int, any("connections", "`60`", "Limit per client IP address; 0 is unlimited. With `rookeeper server PORT DATADIR`, the default is 0.")),
        property("maxCnxns", any("connections", "`0`", "Limit for the whole server; 0 is unlimited.")),
        property("clientTcpKeepAlive", any("boolean", "`false`", "Enable TCP keepalive on client sockets.")),
        property("nio.sessionlessCnxnTimeout", any("ms", "`10000`", "Close a connection that has not completed its handshake after this time.")),
        property("nio.numSelectorThreads", any("threads", "half the cores, from 1 to 8", "Number of I/O threads.")),
        property("4lw.commands.whitelist", any("list", "`srvr`", "Enabled [four-letter words](four-letter-words.md), separated by commas; `*` enables all. `srvr` is always enabled.")),
    ]),
    ("Sessions", &[
        file("tickTime", Int, any("ms", "`3000`", "Base unit for session timeouts, `initLimit` and `syncLimit`.")),
        file("minSessionTimeout", Int, any("ms", "2 ticks (`6000`)", "Shortest session timeout that the server grants.")),
        file("maxSessionTimeout", Int, any("ms", "20 ticks (`60000`)", "Longest session timeout that the server grants.")),
        file("localSessionsEnabled", Bool, member("boolean", "`false`", "Keep a new session on its server only, without a transaction. A local session cannot create ephemeral znodes.")),
        file("localSessionsUpgradingEnabled", Bool, member("boolean", "`false`", "Make a local session global when it creates an ephemeral znode.")),
    ]),
    ("Memory and request limits", &[
        property("rookeeper.memoryLimit", any("bytes, or k, m, g", "the system's limit", "[Memory limit](limits.md#memory) of the process, at least 32m. A lower limit of the system still applies.")),
        define("jute.maxbuffer", any("bytes", "`1048575`", "Largest request that the server accepts. Use the same value on all servers.")),
        property("jute.maxbuffer.extrasize", any("bytes", "same as jute.maxbuffer (`1048575`)", "How far a record from disk or from a peer may exceed `jute.maxbuffer`; at least 1024.")),
        property("globalOutstandingLimit", any("requests", "`1000`", "Requests in flight before backpressure starts. On a voter, a value that you set is divided by the number of followers.")),
        property("largeRequestThreshold", any("bytes", "`-1`", "Size above which a request counts as large; 0 or less disables the check.")),
        property("largeRequestMaxBytes", any("bytes", "`104857600`", "Total size of large requests in flight. A request that would exceed it closes its connection.")),
    ]),
    ("Request throttling", &[
        property("request_throttle_max_requests", any("requests", "`0`", "Requests that are processed at once, while the others wait; 0 is unlimited.")),
        property("request_throttle_drop_stale", any("boolean", "`true`", "Drop stale requests, if `request_throttle_max_requests` is set.")),
        property("request_stale_connection_check", any("boolean", "`true`", "A request is stale once its connection has closed.")),
        property("request_stale_latency_check", any("boolean", "`false`", "A request is stale once it has waited longer than its session timeout.")),
        property("throttled_op_wait_time", any("ms", "`0`", "Fail a request with THROTTLEDOP if it has waited longer than this; 0 disables the check.")),
    ]),
    ("Connection throttling", &[
        property("connection_throttle_tokens", any("tokens", "`0`", "Size of the token bucket for handshakes; 0 disables the throttle.")),
        property("connection_throttle_fill_time", any("ms", "`1`", "Interval between refills of the bucket.")),
        property("connection_throttle_fill_count", any("tokens", "`1`", "Tokens per refill.")),
        property("connection_throttle_freeze_time", any("ms", "`-1`", "Minimum time between changes of the drop probability; 0 or less disables random drops.")),
        property("connection_throttle_drop_increase", any("fraction", "`0.02`", "Added to the drop probability when the bucket is empty.")),
        property("connection_throttle_drop_decrease", any("fraction", "`0.002`", "Subtracted from the drop probability when the bucket is nearly full.")),
        property("connection_throttle_decrease_ratio", any("fraction", "`0`", "The bucket is nearly full when at most this share of its tokens is missing.")),
        property("connection_throttle_weight_enabled", any("boolean", "`false`", "Charge the three weights below instead of one token per handshake.")),
        property("connection_throttle_global_session_weight", any("tokens", "`3`", "Cost of a new global session.")),
        property("connection_throttle_renew_session_weight", any("tokens", "`2`", "Cost of a reconnect.")),
        property("connection_throttle_local_session_weight", any("tokens", "`1`", "Cost of a new local session.")),
    ]),
    ("Transaction log", &[
        property("forceSync", any("yes, no", "`yes`", "Fsync the log before acknowledging a write. With `no`, a power loss can lose acknowledged writes.")),
        property("fsync.warningthresholdms", any("ms", "`1000`", "Log a warning for an fsync that takes longer.")),
        define("fsync.warningthresholdms", any("ms", "`1000`", "The old name of that key, without the prefix. The new name takes precedence.")),
        property("preAllocSize", any("KiB", "`65536`", "Step in which a log file is preallocated; 0 disables preallocation.")),
        property("txnLogSizeLimitInKb", any("KiB", "`-1`", "Start a new log file above this size, once a snapshot allows it (C-130); 0 or less is unlimited.")),
    ]),
    ("Snapshots and purging", &[
        property("snapCount", any("transactions", "100000, or more for a large tree", "Take a snapshot after a random count between half of this and all of it; at least 2. If unset, the log must also have grown in proportion to the last snapshot.")),
        property("snapSizeLimitInKb", any("KiB", "`4194304`", "Also take a snapshot after the log has grown by a random size between half of this and all of it; 0 or less disables that.")),
        property("snapshot.compression.method", any("gz, snappy", "none", "Compression of new snapshots. All formats are always readable.")),
        property("snapshot.trust.empty", any("boolean", "`false`", "Start from logs without a snapshot, as ZooKeeper 3.4 can leave them.")),
        property("serializeLastProcessedZxid.enabled", any("boolean", "`true`", "Write the last zxid at the end of a snapshot.")),
        file("autopurge.purgeInterval", Int, any("hours", "`0`", "Interval between purges of old snapshots and logs; 0 disables purging. With `rookeeper server` and no operands, it is 24.")),
        file("autopurge.snapRetainCount", Int, any("snapshots", "`3`", "Snapshots that a purge keeps, with the logs that they need; at least 3.")),
    ]),
    ("Znodes and transactions", &[
        property("extendedTypesEnabled", any("boolean", "`false`", "Allow TTL znodes. Server ids must then be at most 254.")),
        property("emulate353TTLNodes", any("boolean", "`false`", "Encode the owner of a TTL znode as ZooKeeper 3.5.3 did.")),
        define("znode.container.checkIntervalMs", any("ms", "`60000`", "Interval between scans for empty containers and expired TTL znodes.")),
        define("znode.container.maxPerMinute", any("znodes", "`10000`", "Limit on the deletions of containers and TTL znodes per minute.")),
        define("znode.container.maxNeverUsedIntervalMs", any("ms", "`0`", "Age at which a container that never had children is deleted; 0 is never.")),
        property("enforceQuota", any("boolean", "`false`", "Reject writes that exceed a hard quota.")),
        property("digest.enabled", any("boolean", "`true`", "Maintain the tree digest, write it to the log and check it.")),
        property("closeSessionTxn.enabled", any("boolean", "`true`", "List a session's ephemeral znodes in its `closeSession` transaction.")),
    ]),
    ("Authentication", &[
        property("skipACL", any("yes, no", "`no`", "Skip all ACL checks.")),
        property("DigestAuthenticationProvider.enabled", any("boolean", "`true`", "Enable the `digest` scheme.")),
        property("DigestAuthenticationProvider.digestAlg", any("algorithm", "`SHA1`", "Hash of digest ids: SHA1, or SHA or SHA3 with -224, -256, -384 or -512.")),
        property("DigestAuthenticationProvider.superDigest", any("user:hash", "none", "Digest id of the superuser, who passes every ACL check.")),
        property("authProvider.*", any("class name", "none", "Enable Apache's SASL, X509, digest, IP or ensemble provider. Any other class gets a warning.")),
        property("ensembleAuthName", any("list", "none", "Names of this ensemble, separated by commas. A client that sends another name with the `ensemble` scheme is disconnected.")),
        property("enforce.auth.enabled", any("boolean", "`false`", "Serve only clients that have authenticated with one of `enforce.auth.schemes`.")),
        property("enforce.auth.schemes", any("list", "none", "Schemes for `enforce.auth.enabled`, separated by commas. Each needs a provider.")),
    ]),
    ("SASL for clients", &[
        define("java.security.auth.login.config", any("path", "none", "JAAS file. [SASL](../operations/security.md#sasl-for-clients) is on if it has the server's section.")),
        property("sasl.serverconfig", any("name", "`Server`", "The server's section in the JAAS file.")),
        property("sessionRequireClientSASLAuth", any("boolean", "`false`", "Serve only clients that have authenticated with SASL. This overrides `enforce.auth.*`.")),
        property("allowSaslFailedClients", any("boolean", "`false`", "Keep a client connected, without an identity, if its exchange fails. It has no effect if `sasl` is enforced.")),
        property("superUser", any("id", "none", "SASL user that passes every ACL check.")),
        property("superUser.*", any("id", "none", "Another such user; the suffix is arbitrary.")),
        property("SASLAuthenticationProvider.superPassword", any("password", "none", "Replaces the password of `user_super` in the JAAS file.")),
        property("letAnySaslUserDoX", any("id", "none", "Every SASL user matches the `sasl` ACL entries that have this id.")),
        define("java.security.krb5.conf", any("path", "/etc/krb5.conf", "Kerberos configuration.")),
        property("requireKerberosConfig", any("boolean", "`false`", "Stop the start if the Kerberos configuration has no default realm.")),
        property("security.auth_to_local", any("rules", "`DEFAULT`", "Rules that map a Kerberos principal to a short name.")),
        property("kerberos.removeHostFromPrincipal", any("boolean", "`false`", "Leave the host out of a client's id.")),
        property("kerberos.removeRealmFromPrincipal", any("boolean", "`false`", "Leave the realm out of a client's id.")),
    ]),
    ("Audit log", &[
        property("audit.enable", any("boolean", "`false`", "Log each write of this server's clients in the [audit log](../operations/audit.md).")),
        property("audit.impl.class", any("class", "Java's own logger", "With the audit log enabled, any class but Java's own logger stops the start.")),
        property("rookeeper.audit.file", any("path", "the server's log", "A separate file for the audit lines.")),
    ]),
    ("TLS", &[
        file("secureClientPort", Int, any("port", "none", "Port for clients that serves only [TLS](../operations/tls.md).")),
        file("secureClientPortAddress", Text, any("host", "all addresses", "Address to bind for `secureClientPort`.")),
        property("client.portUnification", any("boolean", "`false`", "Serve both TLS and plaintext on `clientPort`.")),
        file("sslQuorum", Bool, member("boolean", "`false`", "Use TLS on the quorum and election ports.")),
        file("portUnification", Bool, member("boolean", "`false`", "Accept both TLS and plaintext on those ports, for a [rolling switch](../operations/tls.md#between-servers).")),
        file("sslQuorumReloadCertFiles", Bool, member("boolean", "`true`", "Reload the stores of those ports when they change.")),
        property("ssl.*", any("various", "none", "Stores, protocols and checks: `ssl.NAME` for clients, `ssl.quorum.NAME` between servers. [TLS](../operations/tls.md#settings) lists the names.")),
        property("fips-mode", any("boolean", "`true`", "Selects the [rule for names](../operations/tls.md#names) in certificates, as in Java. It does not select FIPS cryptography.")),
        property("X509AuthenticationProvider.superUser", any("subject", "none", "Certificate subject of the superuser, who passes every ACL check.")),
        property("netty.server.outstandingHandshake.limit", any("handshakes", "`1000`", "Limit on TLS handshakes with clients in progress. Further connections are closed.")),
    ]),
    ("Admin server", &[
        property("admin.enableServer", any("boolean", "true if another admin key is set, or there is no file", "Run the [admin server](admin-server.md).")),
        property("admin.serverAddress", any("host", "`0.0.0.0`; 127.0.0.1 without a file", "Address to bind.")),
        property("admin.serverPort", any("port", "`8080`", "Port to bind; 0 lets the system choose, which is the default with `rookeeper server PORT DATADIR` unless PORT is 2181.")),
        property("admin.commandURL", any("path", "`/commands`", "Prefix of the commands' URLs.")),
        property("admin.idleTimeout", any("ms", "`30000`", "Close a connection that sends no request, or makes no progress, for this long.")),
        property("admin.forceHttps", any("boolean", "`false`", "Serve only HTTPS, with the `ssl.quorum.*` stores.")),
        property("admin.portUnification", any("boolean", "`false`", "Serve both HTTP and HTTPS.")),
        property("admin.needClientAuth", any("boolean", "`false`", "Require a trusted certificate from HTTPS clients.")),
        property("admin.snapshot.enabled", any("boolean", "`true`", "Enable the `snapshot` command.")),
        property("admin.restore.enabled", any("boolean", "`true`", "Enable the `restore` command.")),
        property("admin.rateLimiterIntervalInMS", any("ms", "`300000`", "Minimum time between two `restore` commands. For `snapshot` it is a thousandth of that, as in Java.")),
        property("rookeeper.adminCheckHost", any("boolean", "true without a file, unless an address, a port or HTTPS is set", "Refuse requests whose `Host` is neither `localhost` nor an IP address, which stops DNS rebinding.")),
        property("rookeeper.restoreMaxBytes", any("bytes", "16 GiB (`17179869184`)", "Limit on the body of `restore`. Half of the free space in `dataDir` is a limit too.")),
    ]),
    ("Web console", &[
        property("rookeeper.consolePort", any("port, or `off`", "`off`; `8180` without a file", "Serve the [web console](../console.md) on this port of 127.0.0.1. 0 lets the system choose, which is the default with `rookeeper server PORT DATADIR` unless PORT is 2181.")),
        property("rookeeper.consoleAllowHosts", any("comma-separated names", "none", "Host names of a reverse proxy under which browsers reach the console. It then needs `ROOKEEPER_CONSOLE_TOKEN`.")),
        property("rookeeper.consoleReadOnly", any("boolean", "`false`", "The console refuses every write.")),
    ]),
    ("Prometheus endpoint", &[
        file("metricsProvider.className", Text, any("class name", "none", "`org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider` opens the [endpoint](../operations/monitoring.md#prometheus).")),
        file("metricsProvider.httpHost", Text, any("host", "`0.0.0.0`", "Address to bind.")),
        file("metricsProvider.httpPort", Text, any("port", "`7000`", "Port to bind.")),
        file("metricsProvider.exportJvmInfo", Text, any("boolean", "`true`", "Export the `process_*` metrics. There are no `jvm_*` metrics.")),
    ]),
    ("Ensemble membership", &[
        file("server.*", Text, any("address", "none", "One line per member: `server.N=host:quorumPort:electionPort[:observer][;[clientHost:]clientPort]`.")),
        file("dynamicConfigFile", Text, any("path", "none", "File that has the `server`, `group` and `weight` lines in place of `zoo.cfg`.")),
        file("standaloneEnabled", Bool, any("boolean", "`true`", "Run standalone if at most one voter is listed. If false, one voter forms an ensemble.")),
        file("peerType", Text, member("participant, observer", "from the server line", "This server's role. If the `server.N` line differs, that line wins and the server warns.")),
        file("group*", Text, member("server ids", "none", "`group.G=1:2:3` puts voters in a group. A quorum is then a majority of the weight in a majority of the groups.")),
        file("weight*", Text, member("weight", "1", "`weight.N=W` sets the weight of a voter within its group.")),
        property("rookeeper.strictMembership", member("boolean", "`false`", "Refuse servers that no `server.N` line lists. If false, they can follow without a vote.")),
        property("rookeeper.failoverTimeout", member("milliseconds", "600", "Replace a leader that is silent for this long, and keep clients connected meanwhile: see [failover](../operations/failover.md). At least 60; 0 on any voter turns this off.")),
        file("reconfigEnabled", Bool, any("boolean", "`false`", "Accept `reconfig` in an ensemble, and take over the members that the leader has. The server then [rewrites `zoo.cfg`](#files-that-the-server-writes). Set it alike on all members.")),
        define("zookeeper.multiAddress.enabled", member("boolean", "`false`", "Allow [several addresses](../operations/deployment.md#several-addresses-per-member) in a `server.N` line.")),
        file("multiAddress.enabled", Bool, member("boolean", "the property", "Use version 2 of the election handshake. As in Java, several addresses still need the `-D` property.")),
        file("multiAddress.reachabilityCheckEnabled", Bool, member("boolean", "the property", "Overrides the `-D` property.")),
        define("zookeeper.multiAddress.reachabilityCheckEnabled", member("boolean", "`true`", "Apply the timeout below to members with several addresses. If false, it is 10 seconds, as for other members.")),
        define("zookeeper.multiAddress.reachabilityCheckTimeoutMs", member("ms", "`1000`", "Time after which an election connection that acknowledges nothing is replaced by one to another address.")),
        file("multiAddress.reachabilityCheckTimeoutMs", Int, member("ms", "the property", "Overrides the `-D` property.")),
        define("readonlymode.enabled", any("boolean", "`false`", "Serve reads to read-only clients while there is no quorum. Also enables `isro`.")),
    ]),
    ("Election and replication", &[
        file("initLimit", Int, member("ticks", "required", "Timeout for a learner to connect to the leader and synchronize.")),
        file("syncLimit", Int, member("ticks", "required", "Timeout for a packet between the leader and a synchronized learner.")),
        file("electionAlg", Int, member("number", "`3`", "Election algorithm; only 3 is valid.")),
        property("cnxTimeout", member("ms", "`5000`", "Timeout for each attempt to connect to another member.")),
        file("quorumListenOnAllIPs", Bool, member("boolean", "`false`", "Bind the quorum and election ports on all addresses instead of the host in `server.N`.")),
        property("electionPortBindRetry", member("attempts", "`3`", "Attempts to bind those ports, one per second, while the host's name or address is unavailable; 0 is unlimited.")),
        file("observerMasterPort", Int, member("port", "none", "Port on which followers [serve observers](../operations/observer-masters.md), and to which observers connect.")),
        file("oraclePath", Text, member("file", "none", "File that authorizes one of two voters to [continue alone](../operations/oracle.md) while it starts with `1`.")),
        property("leaderServes", member("yes, no", "`yes`", "Accept clients while this server leads.")),
        property("commitLogCount", member("transactions", "`50000`", "Recent transactions kept in memory to synchronize learners by DIFF; at least 500.")),
        property("snapshotSizeFactor", member("fraction", "`1`", "A learner that lags further gets a DIFF from the log if that is at most this share of a snapshot's size; at most 1. A negative value never reads the log.")),
        property("testingonly.initialZxid", member("transactions", "`0`", "End each epoch this many transactions early, to test zxid rollover.")),
    ]),
    ("SASL between servers", &[
        file("quorum.auth.enableSasl", Bool, member("boolean", "`false`", "Answer members that [authenticate](../operations/security.md#sasl-between-servers). The JAAS file needs both sections below.")),
        file("quorum.auth.learnerRequireSasl", Bool, member("boolean", "`false`", "Authenticate each connection to another member. It needs `enableSasl`.")),
        file("quorum.auth.serverRequireSasl", Bool, member("boolean", "`false`", "Refuse members that do not authenticate. It needs `learnerRequireSasl`.")),
        file("quorum.auth.server.saslLoginContext", Text, member("name", "`QuorumServer`", "JAAS section for connections from other members.")),
        file("quorum.auth.learner.saslLoginContext", Text, member("name", "`QuorumLearner`", "JAAS section for connections to other members.")),
        file("quorum.auth.kerberos.servicePrincipal", Text, member("principal", "`zkquorum/localhost`", "Principal of the other members. `_HOST` stands for the host in a member's `server.N` line.")),
        define("java.security.krb5.realm", any("realm", "none", "Default realm, instead of that of krb5.conf. It needs `java.security.krb5.kdc`.")),
        define("java.security.krb5.kdc", any("hosts", "none", "KDCs of that realm, separated by colons. They are tried before those of krb5.conf.")),
    ]),
];

/// The keys that have no effect.
const INACTIVE: &[Key] = &[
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
    property("tcpKeepAlive", Ignored("links between members always use TCP keepalive")),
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
    property(
        "kerberos.canonicalizeHostNames",
        Unsupported("hosts are compared as the server.N lines write them"),
    ),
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{CommandLine, ServerConfig, SystemEnv};

    #[test]
    fn documented_defaults_are_the_real_ones() {
        // With two voters, `globalOutstandingLimit` is divided by one.
        const ENSEMBLE: &str = "initLimit=5\nsyncLimit=2\nserver.1=a:1:2\nserver.2=b:1:2";
        const PROMETHEUS: &str = "metricsProvider.className=\
            org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider";
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("myid"), "1").unwrap();
        let read = |lines: &str, flags: &str| {
            let file = dir.path().join("zoo.cfg");
            let text = format!("dataDir={}\nclientPort=2181\n{lines}", dir.path().display());
            std::fs::write(&file, text).unwrap();
            let line = CommandLine::read(&[], |name| (name == "JVMFLAGS").then(|| flags.into()));
            let env = SystemEnv::current().unwrap();
            let mut config = ServerConfig::from_file(&file, &line.unwrap(), &env).unwrap();
            config.http.admin.iter_mut().for_each(|admin| admin.disclosed = Default::default());
            ServerConfig { upgrade_notes: Vec::new(), ..config }
        };
        for Key { name, scope, support } in all() {
            let (usage, base) = match support {
                Implemented(usage) if name.ends_with("_session_weight") => {
                    (usage, "connection_throttle_weight_enabled=true")
                }
                Implemented(usage) if name.starts_with("admin.") || name.contains("restore") => {
                    (usage, "admin.enableServer=true")
                }
                Implemented(usage) if name.starts_with("metricsProvider.") => (usage, PROMETHEUS),
                Implemented(usage) => (usage, ""),
                Ensemble(usage) if *name == "localSessionsUpgradingEnabled" => {
                    (usage, &*format!("{ENSEMBLE}\nlocalSessionsEnabled=true"))
                }
                Ensemble(usage) => (usage, ENSEMBLE),
                _ => continue,
            };
            let Some(value) = usage.default.split('`').nth(1) else { continue };
            let explicit = match scope {
                Scope::Define => read(base, &format!("-D{name}={value}")),
                _ => read(&format!("{base}\n{name}={value}"), ""),
            };
            assert_eq!(explicit, read(base, ""), "{name}={value}");
        }
    }

    #[test]
    fn keys_are_unique() {
        for (index, key) in all().enumerate() {
            let duplicate = all()
                .skip(index + 1)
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
        assert_eq!(find("metricsProvider.other").map(|key| key.name), Some("metricsProvider.*"));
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
