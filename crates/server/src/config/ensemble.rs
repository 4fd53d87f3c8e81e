//! The ensemble configuration, from the `server.N` lines and related keys.

use std::collections::BTreeMap;
use std::net::Ipv6Addr;
use std::time::Duration;

use base::ServerId;
use node::LocalSessions;
use node::zab::{MemberAddress, Quorum, QuorumConfig, WeightedVoter};

use super::error::ConfigError;
use super::members::{ClientPart, Member, PeerAddress};
use super::number::is_true;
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
    /// All members, by id.
    pub servers: BTreeMap<i64, Peer>,
    /// The voters' groups and weights (`group.G`, `weight.N`). `None` means a simple majority.
    pub groups: Option<BTreeMap<i64, GroupWeight>>,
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
}

/// One member of the ensemble, possibly this server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer {
    /// The member's host, quorum port and election port.
    pub address: PeerAddress,
    /// True for a participant, false for an observer.
    pub votes: bool,
    /// The client address, if the server line has one.
    pub client: Option<ClientPart>,
}

/// A voter's group and weight in a hierarchical quorum.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GroupWeight {
    /// The group id.
    pub group: i64,
    /// The voter's weight within the group.
    pub weight: u32,
}

impl Ensemble {
    /// Builds the ensemble configuration from the parsed server lines.
    ///
    /// # Errors
    /// [`ConfigError`] for missing or inconsistent settings, as in ZooKeeper.
    pub fn read(
        settings: &Settings,
        members: &[Member],
        my_id: Option<i64>,
        entries: &[Setting],
    ) -> Result<Ensemble, ConfigError> {
        let Some(my_id) = my_id else {
            let remedy =
                "write N, the number of this server's line server.N, into the file myid in dataDir";
            return Err(settings.missing("myid", remedy));
        };
        let servers: BTreeMap<i64, Peer> = members
            .iter()
            .map(|member| {
                let Member { id, votes, address, client, .. } = member;
                let (address, client) = (address.clone(), client.clone());
                (*id, Peer { address, votes: *votes, client })
            })
            .collect();
        if !servers.contains_key(&my_id) {
            let remedy =
                format!("myid says {my_id}, and there is no such line; add it, or change myid");
            return Err(settings.missing(&format!("server.{my_id}"), &remedy));
        }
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
            groups: groups(entries, members)?,
            servers,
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
            local_sessions: local_sessions(settings),
            listen_on_all_ips: settings.flag_in_file("quorumListenOnAllIPs", false),
        })
    }

    /// The limit for each attempt to connect to another member.
    #[must_use]
    pub fn connect_timeout(&self) -> Duration {
        Duration::from_millis(self.connect_timeout_ms.into())
    }

    /// The membership, as the core holds and publishes it.
    #[must_use]
    pub fn quorum_config(&self) -> QuorumConfig {
        let ids = |votes: bool| {
            let servers = self.servers.iter().filter(|(_, peer)| peer.votes == votes);
            servers.map(|(id, _)| ServerId(*id)).collect()
        };
        let quorum = match &self.groups {
            None => Quorum::Majority(ids(true)),
            Some(shares) => {
                let voters = shares.iter().map(|(id, share)| {
                    (ServerId(*id), WeightedVoter { group: share.group, weight: share.weight })
                });
                Quorum::Hierarchical(voters.collect())
            }
        };
        let addresses = self.servers.iter().map(|(id, server)| {
            let PeerAddress { host, quorum_port, election_port } = &server.address;
            let (quorum_port, election_port) = (*quorum_port, *election_port);
            let peer = node::zab::PeerAddress { host: java_host(host), quorum_port, election_port };
            let client = server.client.as_ref().map(|(host, port)| node::zab::ClientAddress {
                host: java_host(host.as_deref().unwrap_or("0.0.0.0")),
                port: *port,
            });
            (ServerId(*id), MemberAddress { peers: vec![peer], client })
        });
        QuorumConfig { addresses: addresses.collect(), ..QuorumConfig::new(quorum, ids(false)) }
    }
}

/// A host as Java writes it: an IPv6 address has brackets and all eight groups, and an IPv4-mapped
/// one is written as IPv4.
fn java_host(host: &str) -> String {
    let bare = host.trim_start_matches('[').trim_end_matches(']');
    let (address, scope) = bare.split_at(bare.find('%').unwrap_or(bare.len()));
    let Ok(ip) = address.parse::<Ipv6Addr>() else { return host.to_owned() };
    let groups = ip.segments().map(|group| format!("{group:x}")).join(":");
    ip.to_ipv4_mapped().map_or_else(|| format!("[{groups}{scope}]"), |ip| ip.to_string())
}

fn local_sessions(settings: &Settings) -> LocalSessions {
    let is_on = |key: &str| settings.flag_in_file(key, false);
    match (is_on("localSessionsEnabled"), is_on("localSessionsUpgradingEnabled")) {
        (false, _) => LocalSessions::Disabled,
        (true, false) => LocalSessions::Enabled,
        (true, true) => LocalSessions::Upgradable,
    }
}

/// Every voter's group and weight, if there are groups.
fn groups(
    entries: &[Setting],
    members: &[Member],
) -> Result<Option<BTreeMap<i64, GroupWeight>>, ConfigError> {
    let mut weights = BTreeMap::new();
    for setting in entries.iter().filter(|setting| setting.key.starts_with("group.")) {
        let group = number(setting, "group.")?;
        for id in setting.value.split(':').filter_map(|id| id.parse().ok()) {
            if weights.insert(id, GroupWeight { group, weight: 1 }).is_some() {
                return Err(setting.invalid(format!("server {id} is in another group already")));
            }
        }
    }
    if weights.is_empty() {
        return Ok(None);
    }
    for setting in entries.iter().filter(|setting| setting.key.starts_with("weight.")) {
        let weight = setting
            .value
            .parse()
            .map_err(|_| setting.invalid("write a whole number, 0 or more"))?;
        if let Some(group_weight) = weights.get_mut(&number(setting, "weight.")?) {
            group_weight.weight = weight;
        }
    }
    if let Some(ungrouped) =
        members.iter().find(|member| member.votes && !weights.contains_key(&member.id))
    {
        return Err(ungrouped.setting.invalid("there are groups, and this participant is in none"));
    }
    weights.retain(|id, _| members.iter().any(|member| member.id == *id && member.votes));
    Ok(Some(weights))
}

fn number(setting: &Setting, prefix: &str) -> Result<i64, ConfigError> {
    let number = setting.key.strip_prefix(prefix).and_then(|number| number.parse().ok());
    number.ok_or_else(|| setting.invalid(format!("the key must be {prefix}N with a number N")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_are_written_as_java_writes_them() {
        for (setting, written) in [
            ("::1", "[0:0:0:0:0:0:0:1]"),
            ("[2001:DB8::00a]", "[2001:db8:0:0:0:0:0:a]"),
            ("fe80::1%eth0", "[fe80:0:0:0:0:0:0:1%eth0]"),
            ("[::ffff:10.0.0.1]", "10.0.0.1"),
            ("zoo1", "zoo1"),
        ] {
            assert_eq!(java_host(setting), written);
        }
    }
}
