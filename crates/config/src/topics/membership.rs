//! The members of an ensemble. `crate::members` parses their lines.

use super::prelude::*;

topic! { "Ensemble membership";
    /// One line per member:
    /// `server.N=host:quorumPort:electionPort[:observer][;[clientHost:]clientPort]`.
    /// A [secure port](../operations/tls.md#secure-ports-in-server-lines) may follow.
    SERVERS: Raw = file("server.*").raw("address", "none");
    /// File that has the `server`, `group` and `weight` lines in place of `zoo.cfg`.
    DYNAMIC_FILE: Raw = file("dynamicConfigFile").raw("path", "none");
    /// Run standalone if at most one voter is listed. If false, one voter forms an ensemble.
    STANDALONE: Flag = file("standaloneEnabled").flag(true);
    /// This server's role. If the `server.N` line differs, that line wins and the server warns.
    PEER_TYPE: Raw = file("peerType").raw("participant, observer", "from the server line")
        .members();
    /// `group.G=1:2:3` puts voters in a group. A quorum is then a majority of the weight in a
    /// majority of the groups.
    GROUPS: Raw = file("group*").raw("server ids", "none").members();
    /// `weight.N=W` sets the weight of a voter within its group.
    WEIGHTS: Raw = file("weight*").raw("weight", "1").members();
    /// Give data and a vote [only to members](../operations/security.md#members-only). If false,
    /// any host can follow, or claim a member's id, as in Java.
    STRICT_MEMBERSHIP: Flag = property("rookeeper.strictMembership").flag(true).members();
    /// Replace a leader that is silent for this long, and keep clients connected meanwhile: see
    /// [failover](../operations/failover.md). At least 60; 0 on any voter turns this off.
    FAILOVER_TIMEOUT: Typed<u32> = property("rookeeper.failoverTimeout")
        .custom("milliseconds", 600, failover_timeout_ms).min(60).default_text("{}").members();
    /// Accept `reconfig` in an ensemble, and take over the members that the leader has. The server
    /// then [rewrites `zoo.cfg`](#files-that-the-server-writes). Set it alike on all members.
    RECONFIG: Flag = file("reconfigEnabled").flag(false);
    /// Allow [several addresses](../operations/topologies.md#several-addresses-per-member) in a
    /// `server.N` line.
    MULTI_ADDRESS: Flag = define("zookeeper.multiAddress.enabled").flag(false).members();
    /// Use version 2 of the election handshake. As in Java, several addresses still need the `-D`
    /// property.
    MULTI_ADDRESS_IN_FILE: Flag = file("multiAddress.enabled").flag(MULTI_ADDRESS.default)
        .default_text("the property").members();
    /// Overrides the `-D` property.
    CHECK_IN_FILE: Flag = file("multiAddress.reachabilityCheckEnabled").flag(CHECK.default)
        .default_text("the property").members();
    /// Apply the timeout below to members with several addresses. If false, it is 10 seconds, as
    /// for other members.
    CHECK: Flag = define("zookeeper.multiAddress.reachabilityCheckEnabled").flag(true).members();
    /// Time after which an election connection that acknowledges nothing is replaced by one to
    /// another address.
    CHECK_TIMEOUT: Number = define("zookeeper.multiAddress.reachabilityCheckTimeoutMs")
        .number("ms", 1000).min(1).members();
    /// Overrides the `-D` property.
    CHECK_TIMEOUT_IN_FILE: Number = file("multiAddress.reachabilityCheckTimeoutMs")
        .number("ms", CHECK_TIMEOUT.default).min(1).default_text("the property").members();
    /// Serve reads to read-only clients while there is no quorum. Also enables `isro`.
    READ_ONLY_MODE: Flag = define("readonlymode.enabled").flag(false);
}

/// The settings for members with several addresses.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct MultiAddress {
    /// `multiAddress.enabled`, as a key or a property: greet with protocol version 2.
    pub is_enabled: bool,
    /// The property alone, as in Java: a server line may have several addresses.
    pub allows_lines: bool,
    /// `reachabilityCheckTimeoutMs`: how long a vote may remain unacknowledged before another
    /// address is tried. `None` if `reachabilityCheckEnabled` is false.
    pub check_timeout_ms: Option<u32>,
}

impl MultiAddress {
    pub(crate) fn read(settings: &Settings) -> Self {
        let allows_lines = settings.get(&MULTI_ADDRESS);
        let is_enabled = settings.get_or(&MULTI_ADDRESS_IN_FILE, allows_lines);
        let checks = settings.get_or(&CHECK_IN_FILE, settings.get(&CHECK));
        let timeout_ms = settings.get_or(&CHECK_TIMEOUT_IN_FILE, settings.get(&CHECK_TIMEOUT));
        Self { is_enabled, allows_lines, check_timeout_ms: checks.then_some(timeout_ms) }
    }
}

fn failover_timeout_ms(key: &Number, settings: &Settings) -> u32 {
    let timeout = |text: &str| text.trim().parse().ok().filter(|ms| *ms == 0 || *ms >= key.min);
    let remedy = format!("0, or at least {} milliseconds", key.min);
    settings.parse(key, &remedy, timeout).unwrap_or(key.default)
}
