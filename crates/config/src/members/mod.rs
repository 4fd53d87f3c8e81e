//! Parses the `server.N` lines and decides between standalone and ensemble mode. Rejects the same
//! lines as ZooKeeper.

pub mod dynamic;
mod myid;
pub mod record;
pub mod role;
pub mod running;

use std::collections::BTreeMap;
use std::net::IpAddr;

use base::ServerId;
use node::zab::{self, MemberAddress, PeerAddress, Quorum, QuorumConfig, WeightedVoter};

use self::dynamic::MemberLines;
use crate::ConfigError;
use crate::settings::{Setting, Settings};
use crate::topics::membership::{GROUPS, SERVERS, STANDALONE};

/// A line `server.N=host:port:port[:role][|...][;[client][;secure]]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// The `N`.
    pub id: i64,
    /// True for a participant, false for an observer.
    pub votes: bool,
    /// The addresses for members and clients.
    pub address: MemberAddress,
    /// The source line, for messages.
    pub setting: Setting,
}

const FORM: zab::ConfigError = zab::ConfigError::Address;

/// Parses all server lines in `entries`, and checks the group lines against them.
///
/// # Errors
/// [`ConfigError::Invalid`] for the first malformed line.
pub fn members(entries: &[Setting], multi_address: bool) -> Result<Vec<Member>, ConfigError> {
    let servers = entries.iter().filter(|setting| SERVERS.matches_pattern(&setting.key));
    let members = servers
        .map(|setting| Member::read(setting, multi_address))
        .collect::<Result<Vec<_>, _>>()?;
    for group in entries.iter().filter(|setting| GROUPS.matches_pattern(&setting.key)) {
        check_group(group, &members)?;
    }
    Ok(members)
}

/// Decides as ZooKeeper does. An ensemble has several voters, or one with
/// `standaloneEnabled=false`.
///
/// # Errors
/// [`ConfigError::Invalid`] for combinations that ZooKeeper rejects.
pub fn is_ensemble(members: &[Member], settings: &Settings) -> Result<bool, ConfigError> {
    let standalone_enabled = settings.get(&STANDALONE);
    let voters = members.iter().filter(|member| member.votes).count();
    let observer = members.iter().find(|member| !member.votes);
    if let Some(it) = settings.find(&STANDALONE).filter(|_| voters == 0 && !standalone_enabled) {
        let remedy = "it needs at least one server line with a participant; add one, or write true";
        return Err(it.invalid(remedy));
    }

    match (voters, observer) {
        (0, Some(observer)) => {
            Err(observer.setting.invalid("an observer needs participants; add at least two"))
        }
        (1, Some(observer)) if standalone_enabled => Err(observer
            .setting
            .invalid("one participant and observers need standaloneEnabled=false")),
        _ => Ok(voters > 1 || !standalone_enabled),
    }
}

fn check_group(group: &Setting, members: &[Member]) -> Result<(), ConfigError> {
    for id in group.value.split(':') {
        let id: i64 =
            id.parse().map_err(|_| group.invalid("write server ids with colons between them"))?;
        if !members.iter().any(|member| member.id == id) {
            return Err(group.invalid(format!("there is no line server.{id}")));
        }
    }
    Ok(())
}

impl Member {
    fn read(setting: &Setting, multi_address: bool) -> Result<Self, ConfigError> {
        let id = setting.key.trim_start_matches("server.");
        let id =
            id.parse().map_err(|_| setting.invalid("the key must be server.N with a number N"))?;
        if setting.value.contains('|') && !multi_address {
            let remedy = "several addresses need -Dzookeeper.multiAddress.enabled=true";
            return Err(setting.invalid(remedy));
        }
        let (address, is_observer) = MemberAddress::parse(&setting.value)
            .map_err(|error| setting.invalid(describe_error(error, &setting.value)))?;
        Ok(Self { id, votes: !is_observer, address, setting: setting.clone() })
    }

    /// True if an address for other members is `0.0.0.0` or `::`.
    #[must_use]
    pub fn has_wildcard_host(&self) -> bool {
        self.address.peers.iter().any(is_wildcard)
    }
}

fn is_wildcard(peer: &PeerAddress) -> bool {
    peer.host.trim_matches(['[', ']']).parse().is_ok_and(|ip: IpAddr| ip.is_unspecified())
}

fn describe_error(error: zab::ConfigError, value: &str) -> String {
    match error {
        zab::ConfigError::EqualPorts | zab::ConfigError::Role => error.to_string(),
        zab::ConfigError::Port => format!("{} is not a port; {FORM}", find_bad_port(value)),
        _ if value.trim_end_matches(';').matches(';').count() > 2 => {
            format!("there are more than two ';'; {FORM}")
        }
        _ => FORM.to_string(),
    }
}

/// The first field of a line that is in the place of a port and is none.
fn find_bad_port(value: &str) -> &str {
    let fields = value.split(['|', ';']).filter(|it| !it.is_empty()).flat_map(|address| {
        let address = address.rsplit(']').next().unwrap_or(address);
        address.split(':').skip(usize::from(address.contains(':'))).take(2)
    });
    fields.into_iter().find(|field| field.parse::<u16>().is_err()).unwrap_or(value)
}

/// Builds the configuration of `members`, which are the server lines among `lines`.
pub(crate) fn quorum_config(
    members: &[Member],
    lines: &MemberLines,
) -> Result<QuorumConfig, ConfigError> {
    let ids = |votes| members.iter().filter(move |it| it.votes == votes).map(|it| ServerId(it.id));
    let quorum = groups(&lines.entries, members)?
        .map_or_else(|| Quorum::Majority(ids(true).collect()), Quorum::Hierarchical);
    Ok(QuorumConfig {
        version: lines.version,
        addresses: members.iter().map(|it| (ServerId(it.id), it.address.clone())).collect(),
        ..QuorumConfig::new(quorum, ids(false).collect())
    })
}

/// Every voter's group and weight, if there are groups.
fn groups(
    entries: &[Setting],
    members: &[Member],
) -> Result<Option<BTreeMap<ServerId, WeightedVoter>>, ConfigError> {
    let mut weights = BTreeMap::new();
    for setting in entries.iter().filter(|setting| setting.key.starts_with("group.")) {
        let group = number(setting, "group.")?;
        for id in setting.value.split(':').filter_map(|id| id.parse().ok()) {
            if weights.insert(ServerId(id), WeightedVoter { group, weight: 1 }).is_some() {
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
        if let Some(voter) = weights.get_mut(&ServerId(number(setting, "weight.")?)) {
            voter.weight = weight;
        }
    }

    if let Some(ungrouped) =
        members.iter().find(|member| member.votes && !weights.contains_key(&ServerId(member.id)))
    {
        return Err(ungrouped.setting.invalid("there are groups, and this participant is in none"));
    }

    weights.retain(|id, _| members.iter().any(|member| member.id == id.0 && member.votes));
    Ok(Some(weights))
}

fn number(setting: &Setting, prefix: &str) -> Result<i64, ConfigError> {
    let number = setting.key.strip_prefix(prefix).and_then(|number| number.parse().ok());
    number.ok_or_else(|| setting.invalid(format!("the key must be {prefix}N with a number N")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::origin::Origin;

    fn line(key: &str, value: &str) -> Setting {
        Setting { key: key.into(), value: value.into(), origin: Origin::CommandLine }
    }

    #[test]
    fn a_malformed_line_gets_its_remedy() {
        let form = &*FORM.to_string();
        for (value, remedy) in [
            ("h", form),
            ("h:1", form),
            ("h:1:1", "must differ"),
            ("h:1:x", ": x is not a port"),
            ("[::1]:1:2:observer;[::]:y", ": y is not a port"),
            ("h:1:2;z", ": z is not a port"),
            ("h:1:2:king", "participant or observer"),
            ("h:1:2;;z", ": z is not a port"),
            ("h:1:2;3;4;5", "more than two ';'"),
            ("h:1:2|i:1:2", "multiAddress.enabled"),
            ("h:1:2;a:b:c", form),
            ("[::1:1:2", form),
        ] {
            let error = members(&[line("server.3", value)], false).unwrap_err().to_string();
            assert!(error.contains(remedy), "{error}");
        }
    }

    #[test]
    fn groups_name_servers_that_exist() {
        let servers = [line("server.1", "h:1:2"), line("group.1", "1")];
        assert!(members(&servers, false).is_ok());
        assert!(members(&[line("group.1", "1:2")], false).is_err());
    }

    #[test]
    fn several_addresses_need_the_property() {
        assert!(members(&[line("server.1", "h:1:2|i:1:2")], true).is_ok());
    }
}
