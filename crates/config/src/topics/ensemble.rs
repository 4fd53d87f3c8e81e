//! Election and replication.

use std::path::PathBuf;
use std::time::Duration;

use base::ServerId;
use node::LocalSessions;
use node::zab::{MemberAddress, Membership};

use super::membership::{FAILOVER_TIMEOUT, PEER_TYPE, STANDALONE, STRICT_MEMBERSHIP};
use super::prelude::*;
use super::{sessions::local_sessions, znodes::EXTENDED_TYPES};
use crate::{ConfigFiles, MultiAddress, QuorumSasl};

topic! { "Election and replication";
    /// Timeout for a learner to connect to the leader and synchronize.
    INIT_LIMIT: Int = file("initLimit").int("ticks", "required").members();
    /// Timeout for a packet between the leader and a synchronized learner.
    SYNC_LIMIT: Int = file("syncLimit").int("ticks", "required").members();
    /// Election algorithm; only 3 is valid.
    ELECTION_ALG: Number = file("electionAlg").number("number", 3).members();
    /// Timeout for each attempt to connect to another member.
    CNX_TIMEOUT: Number = property("cnxTimeout").number("ms", 5000).min(1).members();
    /// Bind the quorum and election ports on all addresses instead of the host in `server.N`.
    LISTEN_ON_ALL_IPS: Flag = file("quorumListenOnAllIPs").flag(false).members();
    /// Attempts to bind those ports, one per second, while the host's name or address is
    /// unavailable; 0 is unlimited.
    BIND_RETRY: Number = property("electionPortBindRetry").number("attempts", 3).members();
    /// Port on which followers [serve observers](../operations/topologies.md#observer-masters), and
    /// to which observers connect.
    OBSERVER_MASTER_PORT: Int = file("observerMasterPort").int("port", "none").members();
    /// File that authorizes one of two voters to [continue
    /// alone](../operations/topologies.md#two-voters-with-an-oracle) while it starts with `1`.
    ORACLE_PATH: Raw = file("oraclePath").raw("file", "none").members();
    /// Accept clients while this server leads.
    LEADER_SERVES: Text = property("leaderServes").text("yes, no", "yes").members();
    // Java keeps 500 and then reads its log; this default must cover a restart under load.
    /// Recent transactions kept in memory to synchronize learners by DIFF; at least 500.
    COMMIT_LOG_COUNT: Number = property("commitLogCount").number("transactions", 50_000).min(500)
        .members();
    // Appending a DIFF takes no longer than loading a snapshot of its size. Java's default is 0.33.
    /// A learner that lags further gets a DIFF from the log if that is at most this share of a
    /// snapshot's size; at most 1. A negative value never reads the log.
    SIZE_FACTOR: Typed<f64> = property("snapshotSizeFactor").custom("fraction", 1.0, size_factor)
        .members();
    /// End each epoch this many transactions early, to test zxid rollover.
    INITIAL_ZXID: LongLimit = property("testingonly.initialZxid").long_limit("transactions", 0)
        .members();
}

/// The highest server id allowed with extended types (`EphemeralType.validateServerId`).
const TYPED_ID_MAX: i64 = 254;

/// The membership, timeouts and replication settings of an ensemble.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ensemble {
    pub my_id: i64,
    /// The members at the start.
    pub membership: Membership,
    /// This server's addresses at the start.
    pub address: MemberAddress,
    /// The files that store the membership. `None` unless `reconfigEnabled` is set.
    pub files: Option<ConfigFiles>,
    /// `standaloneEnabled`. If set, a reconfiguration must leave at least two voters.
    pub standalone_enabled: bool,
    pub multi_address: MultiAddress,
    /// `initLimit`, in ticks: timeout for connecting to and syncing with a leader, and for each
    /// startup phase of a leader.
    pub init_limit: u32,
    /// `syncLimit`, in ticks: how long a leader and a learner wait for a packet from each other.
    pub sync_limit: u32,
    pub bind_attempts: u32,
    pub connect_timeout_ms: u32,
    pub commit_log_count: u32,
    /// `snapshotSizeFactor`. 0 leaves only the memory limit, and `None` never reads the log.
    pub diff_limit_permille: Option<u32>,
    /// Maximum transactions per epoch: the range of the zxid counter, unless
    /// `testingonly.initialZxid` lowers it for rollover tests.
    pub epoch_txns_max: u32,
    pub leader_serves: bool,
    /// `quorum.auth.*`. `None` unless `enableSasl` is set.
    pub sasl: Option<QuorumSasl>,
    pub local_sessions: LocalSessions,
    pub listen_on_all_ips: bool,
    pub strict_membership: bool,
    /// `None` turns fast failover off.
    pub failover_timeout_ms: Option<u32>,
    pub observer_master_port: Option<u16>,
    pub oracle_path: Option<PathBuf>,
}

impl Ensemble {
    /// Builds the ensemble configuration from the parsed server lines.
    ///
    /// # Errors
    /// [`ConfigError`] for missing or inconsistent settings, as in ZooKeeper.
    pub(crate) fn read(
        settings: &Settings,
        my_id: i64,
        address: MemberAddress,
        membership: Membership,
        files: Option<ConfigFiles>,
    ) -> Result<Ensemble, ConfigError> {
        if let Some(setting) = settings.enabled(&EXTENDED_TYPES).filter(|_| my_id > TYPED_ID_MAX) {
            return Err(setting.invalid(format!(
                "sessions of server {my_id} would be mistaken for TTL znode owners; give it a number up to {TYPED_ID_MAX}"
            )));
        }

        let limit = |key: &Int| {
            let setting = settings.get(key);
            let key = key.name;
            let (ticks, setting) = setting.ok_or_else(|| {
                settings.missing(key, &format!("members of an ensemble need it; write {key}=5"))
            })?;
            let above_zero = u32::try_from(ticks).ok().filter(|ticks| *ticks > 0);
            above_zero.ok_or_else(|| setting.invalid("write a number of ticks above 0"))
        };

        Ok(Ensemble {
            my_id,
            membership,
            address,
            files,
            standalone_enabled: settings.get(&STANDALONE),
            init_limit: limit(&INIT_LIMIT)?,
            sync_limit: limit(&SYNC_LIMIT)?,
            bind_attempts: settings.get(&BIND_RETRY),
            connect_timeout_ms: settings.get(&CNX_TIMEOUT),
            multi_address: MultiAddress::read(settings),
            strict_membership: settings.get(&STRICT_MEMBERSHIP),
            failover_timeout_ms: Some(settings.get(&FAILOVER_TIMEOUT)).filter(|ms| *ms > 0),
            leader_serves: settings.get(&LEADER_SERVES) != "no",
            // Java starts the zxid counter at this value. Rookeeper treats a gap in zxids as lost
            // data, so it ends the epoch that much earlier instead.
            epoch_txns_max: u32::MAX
                - settings.get(&INITIAL_ZXID).and_then(|it| u32::try_from(it).ok()).unwrap_or(0),
            commit_log_count: settings.get(&COMMIT_LOG_COUNT),
            diff_limit_permille: to_permille(settings.get(&SIZE_FACTOR)),
            sasl: QuorumSasl::read(settings)?,
            local_sessions: local_sessions(settings),
            listen_on_all_ips: settings.get(&LISTEN_ON_ALL_IPS),
            observer_master_port: observer_master_port(settings)?,
            oracle_path: settings.value(&ORACLE_PATH).map(PathBuf::from),
        })
    }

    /// The limit for each attempt to connect to another member.
    #[must_use]
    pub fn connect_timeout(&self) -> Duration {
        Duration::from_millis(self.connect_timeout_ms.into())
    }

    /// This server's id.
    #[must_use]
    pub fn me(&self) -> ServerId {
        ServerId(self.my_id)
    }

    /// The members in `zoo.cfg` and its dynamic files, even if the member's record has others.
    #[must_use]
    pub fn listed_membership(&self) -> &Membership {
        self.files.as_ref().map_or(&self.membership, |files| &files.stored)
    }

    /// The number of voters and observers in the committed configuration.
    #[must_use]
    pub fn member_count(&self) -> usize {
        self.membership.committed.addresses.len()
    }

    /// This server's id, and those of the voters and observers in the committed configuration.
    #[must_use]
    pub fn describe_ids(&self) -> String {
        let ids = self.membership.committed.addresses.keys().map(|id| id.0.to_string());
        format!("server {} (members: {})", self.my_id, ids.collect::<Vec<_>>().join(", "))
    }
}

/// As in Java, a number below 1 turns the port off.
fn observer_master_port(settings: &Settings) -> Result<Option<u16>, ConfigError> {
    let port = settings.get(&OBSERVER_MASTER_PORT).filter(|(port, _)| *port > 0);
    let check = |(port, setting): (i32, Setting)| {
        u16::try_from(port).map_err(|_| setting.invalid("write a port from 1 to 65535"))
    };
    port.map(check).transpose()
}

fn size_factor(key: &Typed<f64>, settings: &Settings) -> f64 {
    let factor = |text: &str| text.trim().parse::<f64>().ok().filter(|it| *it <= 1.0);
    settings.parse(key, "a number up to 1", factor).unwrap_or(key.default)
}

/// Returns `None` for a negative factor. Rounds up, so that only 0 becomes 0.
fn to_permille(factor: f64) -> Option<u32> {
    #[expect(clippy::cast_possible_truncation, reason = "it is no more than 1")]
    let rounded = (factor * 1000.0).ceil() as i64;
    u32::try_from(rounded).ok().filter(|_| factor >= 0.0)
}

/// Checks the ensemble keys that ZooKeeper validates on a standalone server too.
pub(crate) fn check_quorum_keys(settings: &Settings) -> Result<(), ConfigError> {
    if let Some(setting) = settings.find(&ELECTION_ALG)
        && settings.get(&ELECTION_ALG) != ELECTION_ALG.default
    {
        return Err(
            setting.invalid("there is only one election algorithm; write 3 or leave the key out")
        );
    }

    if let Some(setting) = settings.get(&PEER_TYPE)
        && !["participant", "observer"].iter().any(|role| setting.value.eq_ignore_ascii_case(role))
    {
        return Err(setting.invalid("write participant or observer"));
    }
    Ok(())
}
