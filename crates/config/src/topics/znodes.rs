//! Optional features of the tree, and the removal of containers and TTL znodes.

use super::membership::{READ_ONLY_MODE, RECONFIG};
use super::prelude::*;

topic! { "Znodes and transactions";
    /// Allow TTL znodes. Server ids must then be at most 254.
    /// `rookeeper server` without operands sets it.
    EXTENDED_TYPES: Flag = property("extendedTypesEnabled").flag(false);
    /// Encode the owner of a TTL znode as ZooKeeper 3.5.3 did.
    EMULATE_353_TTL: Flag = property("emulate353TTLNodes").flag(false);
    /// Interval between scans for empty containers and expired TTL znodes.
    CHECK_INTERVAL: Number = define("znode.container.checkIntervalMs").number("ms", 60_000).min(1);
    /// Limit on the deletions of containers and TTL znodes per minute.
    MAX_PER_MINUTE: Number = define("znode.container.maxPerMinute").number("znodes", 10_000).min(1);
    /// Age at which a container that never had children is deleted; 0 is never.
    NEVER_USED_INTERVAL: LongLimit = define("znode.container.maxNeverUsedIntervalMs")
        .long_limit("ms", 0);
    /// Reject writes that exceed a hard quota.
    ENFORCE_QUOTA: Flag = property("enforceQuota").flag(false);
    /// Maintain the tree digest, write it to the log and check it.
    DIGEST: Flag = property("digest.enabled").flag(true);
    /// List a session's ephemeral znodes in its `closeSession` transaction.
    CLOSE_SESSION_TXN: Flag = property("closeSessionTxn.enabled").flag(true);
    /// Serve [ClickHouse Keeper's extensions](../internals/keeper-extensions.md) of the client protocol.
    KEEPER_EXTENSIONS: Flag = property("rookeeper.keeperExtensions").flag(false);
}

/// Feature flags for the tree and its transactions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Features {
    pub digest: bool,
    pub close_session_txn: bool,
    pub extended_types: bool,
    pub emulate_353_ttl_nodes: bool,
    pub enforce_quota: bool,
    /// `reconfigEnabled`: an ensemble accepts `reconfig`. A standalone server always rejects it.
    pub reconfig: bool,
    pub read_only_mode: bool,
    pub keeper_extensions: bool,
}

impl Features {
    pub(crate) fn read(settings: &Settings) -> Self {
        Self {
            digest: settings.get(&DIGEST),
            close_session_txn: settings.get(&CLOSE_SESSION_TXN),
            extended_types: settings.get(&EXTENDED_TYPES),
            emulate_353_ttl_nodes: settings.get(&EMULATE_353_TTL),
            enforce_quota: settings.get(&ENFORCE_QUOTA),
            reconfig: settings.get(&RECONFIG),
            read_only_mode: settings.get(&READ_ONLY_MODE),
            keeper_extensions: settings.get(&KEEPER_EXTENSIONS),
        }
    }
}

/// The reaper of containers and TTL nodes (`znode.container.*`, by `-D` only).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reaper {
    pub check_interval_ms: u32,
    pub max_per_minute: u32,
    /// `None` means never.
    pub max_never_used_interval_ms: Option<u64>,
}

impl Reaper {
    pub(crate) fn read(settings: &Settings) -> Self {
        Self {
            check_interval_ms: settings.get(&CHECK_INTERVAL),
            max_per_minute: settings.get(&MAX_PER_MINUTE),
            max_never_used_interval_ms: settings.get(&NEVER_USED_INTERVAL),
        }
    }
}
