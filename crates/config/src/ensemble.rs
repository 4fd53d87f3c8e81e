//! The ensemble configuration, from the `server.N` lines and related keys.

use std::path::PathBuf;
use std::time::Duration;

use base::ServerId;
use node::LocalSessions;
use node::zab::{MemberAddress, Membership};

use super::dynamic::ConfigFiles;
use super::error::ConfigError;
use formats::number::is_true;
use super::quorum_sasl::QuorumSasl;
use super::settings::{Setting, Settings};

/// Default `commitLogCount`. Java keeps 500 and then reads its log; this default must cover a
/// restart under load.
const COMMIT_LOG_COUNT: u32 = 50_000;

/// Default `snapshotSizeFactor`, in thousandths. Appending a DIFF to the log takes no longer than
/// loading a snapshot of the same size. Java's default is 330.
const DIFF_LIMIT_PERMILLE: u32 = 1000;

/// The highest server id allowed with extended types (`EphemeralType.validateServerId`).
const TYPED_ID_MAX: i64 = 254;

/// The membership, timeouts and replication settings of an ensemble.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ensemble {
    /// `myid`.
    pub my_id: i64,
    /// The members at the start.
    pub membership: Membership,
    /// This server's addresses at the start.
    pub address: MemberAddress,
    /// The files that store the membership. `None` unless `reconfigEnabled` is set.
    pub files: Option<ConfigFiles>,
    /// `standaloneEnabled`. If set, a reconfiguration must leave at least two voters.
    pub standalone_enabled: bool,
    /// `multiAddress.*`.
    pub multi_address: MultiAddress,
    /// `initLimit`, in ticks: timeout for connecting to and syncing with a leader, and for each
    /// startup phase of a leader.
    pub init_limit: u32,
    /// `syncLimit`, in ticks: how long a leader and a learner wait for a packet from each other.
    pub sync_limit: u32,
    /// `electionPortBindRetry`: attempts to bind the peer ports, one per second, while this
    /// member's name or address is not yet available. 0 means unlimited.
    pub bind_attempts: u32,
    /// `cnxTimeout`: timeout for connecting to another member.
    pub connect_timeout_ms: u32,
    /// `commitLogCount`: number of recent transactions kept in memory for rejoining members.
    pub commit_log_count: u32,
    /// `snapshotSizeFactor`, in thousandths. A learner that lags beyond the in-memory history gets
    /// a DIFF from the log if the DIFF is at most this fraction of a snapshot. 0 leaves only the
    /// memory limit, and `None` never reads the log.
    pub diff_limit_permille: Option<u32>,
    /// Maximum transactions per epoch: the range of the zxid counter, unless
    /// `testingonly.initialZxid` lowers it for rollover tests.
    pub epoch_txns_max: u32,
    /// `leaderServes`: whether clients may connect to this server while it leads.
    pub leader_serves: bool,
    /// `quorum.auth.*`. `None` unless `enableSasl` is set.
    pub sasl: Option<QuorumSasl>,
    /// `localSessionsEnabled` and `localSessionsUpgradingEnabled`: whether new sessions are local.
    pub local_sessions: LocalSessions,
    /// `quorumListenOnAllIPs`: bind the quorum and election ports on all addresses.
    pub listen_on_all_ips: bool,
    /// `rookeeper.strictMembership`: refuse servers that no `server.N` line names, instead of
    /// letting them follow without a vote.
    pub strict_membership: bool,
    /// `rookeeper.failoverTimeout`; `None` turns fast failover off.
    pub failover_timeout_ms: Option<u32>,
    /// `observerMasterPort`: where followers serve observers.
    pub observer_master_port: Option<u16>,
    /// `oraclePath`: the file that may authorize this server to go on without the other voter.
    pub oracle_path: Option<PathBuf>,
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

impl Ensemble {
    /// Builds the ensemble configuration from the parsed server lines.
    ///
    /// # Errors
    /// [`ConfigError`] for missing or inconsistent settings, as in ZooKeeper.
    pub fn read(
        settings: &Settings,
        my_id: i64,
        address: MemberAddress,
        membership: Membership,
        files: Option<ConfigFiles>,
    ) -> Result<Ensemble, ConfigError> {
        let types = settings.property("zookeeper.extendedTypesEnabled");
        if let Some(setting) = types.filter(|it| is_true(&it.value) && my_id > TYPED_ID_MAX) {
            return Err(setting.invalid(format!(
                "sessions of server {my_id} would be mistaken for TTL znode owners; give it a number up to {TYPED_ID_MAX}"
            )));
        }
        let limit = |key: &str| {
            let setting = settings.number_in_file(key);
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
            standalone_enabled: settings.flag_in_file("standaloneEnabled", true),
            multi_address: MultiAddress::default(),
            init_limit: limit("initLimit")?,
            sync_limit: limit("syncLimit")?,
            bind_attempts: 3,
            connect_timeout_ms: 5_000,
            commit_log_count: COMMIT_LOG_COUNT,
            diff_limit_permille: Some(DIFF_LIMIT_PERMILLE),
            epoch_txns_max: u32::MAX,
            leader_serves: true,
            sasl: QuorumSasl::read(settings)?,
            strict_membership: false,
            failover_timeout_ms: Some(600),
            local_sessions: local_sessions(settings),
            listen_on_all_ips: settings.flag_in_file("quorumListenOnAllIPs", false),
            observer_master_port: observer_master_port(settings)?,
            oracle_path: settings.in_file("oraclePath").map(|setting| setting.value.into()),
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
    let port = settings.number_in_file("observerMasterPort").filter(|(port, _)| *port > 0);
    let check = |(port, setting): (i32, Setting)| {
        u16::try_from(port).map_err(|_| setting.invalid("write a port from 1 to 65535"))
    };
    port.map(check).transpose()
}

fn local_sessions(settings: &Settings) -> LocalSessions {
    let is_on = |key: &str| settings.flag_in_file(key, false);
    match (is_on("localSessionsEnabled"), is_on("localSessionsUpgradingEnabled")) {
        (false, _) => LocalSessions::Disabled,
        (true, false) => LocalSessions::Enabled,
        (true, true) => LocalSessions::Upgradable,
    }
}
