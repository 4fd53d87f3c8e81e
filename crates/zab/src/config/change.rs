//! Computes the configuration that a `reconfig` request asks for. The checks run in ZooKeeper's
//! order, so clients get the same error codes.

use alloc::collections::{BTreeMap, BTreeSet};

use base::{ServerId, Zxid};

use self::ReconfigError::{BadArguments, Undecodable};
use super::parse::{ConfigError, TEXT_BYTES_MAX, number};
use super::{MemberAddress, QuorumConfig};
use crate::quorum::Quorum;

/// The limits on the configurations that a request may ask for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReconfigRules {
    /// The minimum number of voters: 2 with `standaloneEnabled`, otherwise 1.
    pub voters_min: usize,
    /// Whether a member may have several addresses (`multiAddress.enabled`).
    pub allows_multi_address: bool,
}

/// A request to change the configuration. Each text is a comma-separated list.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ConfigChange<'a> {
    /// Server lines to add, or to put in the place of members with the same id.
    pub joining: &'a str,
    /// The ids of the servers to remove.
    pub leaving: &'a str,
    /// The lines of a whole configuration. They override `joining` and `leaving`.
    pub members: Option<&'a str>,
    /// The version that the current configuration must have.
    pub expected_version: Option<Zxid>,
}

impl ConfigChange<'_> {
    /// The servers for which the request has a well-formed line, whether or not it is valid.
    #[must_use]
    pub fn named_servers(&self) -> BTreeMap<ServerId, MemberAddress> {
        match self.members {
            Some(members) => parse_list(members).map(|list| list.addresses).unwrap_or_default(),
            None if self.joining.len() > TEXT_BYTES_MAX => BTreeMap::new(),
            None => {
                let lines = entries(self.joining).filter_map(|line| parse_joiner(line).ok());
                lines.map(|(server, address, _)| (server, address)).collect()
            }
        }
    }
}

/// Why a leader refuses to change the configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReconfigError {
    /// An earlier change is not committed yet.
    InProgress,
    /// The configuration does not have the expected version.
    BadVersion,
    /// A number is invalid, or a whole list has no voter. Java reports these as undecodable.
    Undecodable(&'static str),
    /// The request is malformed, or its result is not a valid configuration.
    BadArguments(&'static str),
    /// The leader and its synchronized followers are no quorum of the new configuration.
    NoQuorum,
}

impl ReconfigError {
    /// The cause, for the log.
    #[must_use]
    pub fn reason(self) -> &'static str {
        match self {
            ReconfigError::InProgress => "an earlier change is not committed yet",
            ReconfigError::BadVersion => "the configuration does not have the expected version",
            ReconfigError::NoQuorum => {
                "no quorum of the new configuration is connected and in sync"
            }
            Undecodable(reason) | BadArguments(reason) => reason,
        }
    }
}

impl From<ConfigError> for ReconfigError {
    fn from(error: ConfigError) -> ReconfigError {
        use ConfigError::{NoVoters, NoWeight, Number, PortRange};
        if error == NoWeight {
            return ReconfigError::NoQuorum;
        }

        let is_undecodable = matches!(error, Number | PortRange | NoVoters);
        if is_undecodable { Undecodable(error.reason()) } else { BadArguments(error.reason()) }
    }
}

impl QuorumConfig {
    /// Returns the configuration after a change, which gets this version.
    pub(crate) fn changed(
        &self,
        change: &ConfigChange<'_>,
        rules: ReconfigRules,
        version: Zxid,
    ) -> Result<QuorumConfig, ReconfigError> {
        if change.expected_version.is_some_and(|expected| expected != self.version) {
            return Err(ReconfigError::BadVersion);
        }

        let next = match change.members {
            Some(members) => parse_list(members)?,
            None => self.changed_incrementally(change)?,
        };
        let next = QuorumConfig { version, ..next };

        next.check_rules(rules)?;
        Ok(next)
    }

    fn check_rules(&self, rules: ReconfigRules) -> Result<(), ReconfigError> {
        let voters = self.quorum.voters().count();
        if voters == 0 {
            return Err(BadArguments(ConfigError::NoVoters.reason()));
        }
        if voters < rules.voters_min {
            return Err(BadArguments("a single participant needs standaloneEnabled=false"));
        }

        let has_multi_address = self.addresses.values().any(|address| address.peers.len() > 1);
        if has_multi_address && !rules.allows_multi_address {
            return Err(BadArguments("several addresses for one server need multiAddress.enabled"));
        }

        // The other members get the configuration as text, and could not parse a longer one.
        if self.to_text().len() > TEXT_BYTES_MAX {
            return Err(ConfigError::TooLong.into());
        }
        Ok(())
    }

    fn changed_incrementally(
        &self,
        change: &ConfigChange<'_>,
    ) -> Result<QuorumConfig, ReconfigError> {
        if matches!(self.quorum, Quorum::Hierarchical(_)) {
            return Err(BadArguments(
                "a configuration with groups can only be replaced as a whole",
            ));
        }
        if change.joining.len() > TEXT_BYTES_MAX {
            return Err(ConfigError::TooLong.into());
        }

        let member = |(id, address): (&ServerId, &MemberAddress)| {
            (*id, (address.clone(), self.observers.contains(id)))
        };
        let mut members: BTreeMap<_, _> = self.addresses.iter().map(member).collect();
        for leaving in entries(change.leaving) {
            members.remove(&ServerId(number(leaving)?));
        }

        let mut joiners = BTreeSet::new();
        for line in entries(change.joining) {
            let (server, address, is_observer) = parse_joiner(line)?;
            if !address.has_client_port() {
                return Err(BadArguments("a joining server needs a client port"));
            }
            members.insert(server, (address, is_observer));
            joiners.insert(server);
        }

        let next = QuorumConfig::from_members(members);
        if next.shares_port(&joiners) {
            return Err(BadArguments("a joining server has the host and port of another member"));
        }
        Ok(next)
    }

    /// True if one of the joiners has the same host and port as another member.
    fn shares_port(&self, joiners: &BTreeSet<ServerId>) -> bool {
        let mut owners = BTreeMap::new();
        self.addresses.iter().any(|(server, address)| {
            address.exclusive_ports().any(|port| {
                let owner = *owners.entry(port).or_insert(server);
                owner != server && (joiners.contains(owner) || joiners.contains(server))
            })
        })
    }
}

fn parse_list(members: &str) -> Result<QuorumConfig, ConfigError> {
    QuorumConfig::parse(&members.replace(',', "\n"))
}

/// Parses `server.N=ADDRESS`. The flag is true for an observer.
fn parse_joiner(line: &str) -> Result<(ServerId, MemberAddress, bool), ReconfigError> {
    let (key, value) = line.split_once('=').ok_or(BadArguments("write server.N=ADDRESS"))?;
    let server = ServerId(number(key.rsplit('.').next().unwrap_or(key))?);

    let (address, is_observer) = MemberAddress::parse(value)?;
    Ok((server, address, is_observer))
}

fn entries(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|entry| !entry.is_empty())
}
