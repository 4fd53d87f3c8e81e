//! Parses the text of a configuration, as members exchange it and as `reconfig` requests give it.

use alloc::collections::BTreeMap;
use core::fmt;

use base::{ServerId, Zxid};

use super::{MemberAddress, QuorumConfig};
use crate::quorum::{Quorum, WeightedVoter};

/// The longest configuration text, in bytes. Two of them fit in an election notification.
pub(super) const TEXT_BYTES_MAX: usize = 128 * 1024;

/// A leader's epoch must exceed that of the version, so the version must leave room for epochs.
const VERSION_MAX: i64 = 1 << 62;

/// Why a text is not a valid configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfigError {
    /// A line is not `server.N`, `group.N`, `weight.N` or `version` with a value.
    Key,
    /// An id, a weight or the version is not a valid number.
    Number,
    /// A server line has the wrong form.
    Address,
    /// A port is not a number.
    Port,
    /// A port is not in the range from 0 to 65535.
    PortRange,
    /// A server has one port for both the quorum and the election.
    EqualPorts,
    /// A role is unknown, or one line has both roles.
    Role,
    /// A voter is in no group or in several, or a group lists an unknown server.
    Groups,
    /// No server is a voter.
    NoVoters,
    /// The voters have no weight, so no set of them forms a quorum.
    NoWeight,
    /// The text exceeds the size limit.
    TooLong,
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.reason())
    }
}

impl ConfigError {
    pub(super) fn reason(self) -> &'static str {
        match self {
            ConfigError::Key => "only server.N, group.N, weight.N and version are allowed",
            ConfigError::Number => "an id, a weight or the version is not a valid number",
            ConfigError::Address => {
                "write host:quorumPort:electionPort[:participant|observer][;[clientHost:]clientPort]"
            }
            ConfigError::Port | ConfigError::PortRange => "a port must be a number up to 65535",
            ConfigError::EqualPorts => "quorum port and election port must differ",
            ConfigError::Role => "the role must be participant or observer",
            ConfigError::Groups => "each participant must be in exactly one group",
            ConfigError::NoVoters | ConfigError::NoWeight => {
                "there is no participant with a weight"
            }
            ConfigError::TooLong => "the configuration is longer than 128 KiB",
        }
    }
}

impl core::error::Error for ConfigError {}

impl QuorumConfig {
    /// Parses the form that [`QuorumConfig::to_text`] writes. Lines may come in any order, and the
    /// version is zero if the text has none.
    ///
    /// # Errors
    /// Returns an error if the text is malformed, or no quorum is possible.
    pub fn parse(text: &str) -> Result<QuorumConfig, ConfigError> {
        if text.len() > TEXT_BYTES_MAX {
            return Err(ConfigError::TooLong);
        }

        let mut members = BTreeMap::new();
        let mut version = Zxid::ZERO;
        let mut groups = BTreeMap::new();
        let mut weights = BTreeMap::new();

        let lines = text.lines().map(str::trim);
        for line in lines.filter(|line| !line.is_empty() && !line.starts_with(['#', '!'])) {
            let (key, value) = line.split_once('=').ok_or(ConfigError::Key)?;
            let key = key.trim();
            let value = value.trim();
            match key.split_once('.') {
                Some(("server", id)) => {
                    members.insert(ServerId(number(id)?), MemberAddress::parse(value)?);
                }
                Some(("group", id)) => {
                    groups.insert(number(id)?, value);
                }
                Some(("weight", id)) => {
                    weights.insert(ServerId(number(id)?), number(value)?);
                }
                None if key == "version" => version = parse_version(value)?,
                Some(_) | None => return Err(ConfigError::Key),
            }
        }

        let mut config = QuorumConfig { version, ..QuorumConfig::from_members(members) };
        if !groups.is_empty() {
            config.quorum = config.hierarchy(&groups, &weights)?;
        }

        if config.quorum.voters().next().is_none() {
            return Err(ConfigError::NoVoters);
        }
        if config.quorum.is_met(|_| true) { Ok(config) } else { Err(ConfigError::NoWeight) }
    }

    /// Returns the first line of `text` that is invalid whatever the other lines are.
    #[must_use]
    pub fn find_invalid_line(text: &str) -> Option<&str> {
        use ConfigError::{Groups, NoVoters};
        text.lines().find(|line| !matches!(Self::parse(line), Ok(_) | Err(Groups | NoVoters)))
    }

    /// Assigns this configuration's voters to groups. `groups` has the value of each group line.
    fn hierarchy(
        &self,
        groups: &BTreeMap<i64, &str>,
        weights: &BTreeMap<ServerId, u32>,
    ) -> Result<Quorum, ConfigError> {
        let mut voters = BTreeMap::new();
        for (&group, ids) in groups {
            for id in ids.split(':') {
                let server = ServerId(number(id)?);
                let voter = WeightedVoter { group, weight: *weights.get(&server).unwrap_or(&1) };
                if !self.contains(server) || voters.insert(server, voter).is_some() {
                    return Err(ConfigError::Groups);
                }
            }
        }

        // A group may list an observer, whose weight must not count.
        voters.retain(|server, _| self.is_voter(*server));
        if self.quorum.voters().all(|voter| voters.contains_key(&voter)) {
            Ok(Quorum::Hierarchical(voters))
        } else {
            Err(ConfigError::Groups)
        }
    }
}

pub(super) fn number<N: core::str::FromStr>(text: &str) -> Result<N, ConfigError> {
    text.trim().parse().map_err(|_| ConfigError::Number)
}

fn parse_version(hex: &str) -> Result<Zxid, ConfigError> {
    let version = i64::from_str_radix(hex, 16).ok().filter(|it| (0..VERSION_MAX).contains(it));
    version.map(Zxid).ok_or(ConfigError::Number)
}
