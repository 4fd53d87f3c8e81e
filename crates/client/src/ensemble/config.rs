//! The parsed text of `/zookeeper/config`.

use std::collections::BTreeMap;
use std::str::FromStr;

use super::{Member, ParseConfigError, Role};
use crate::operations::Node;

/// The configuration of an ensemble, as [`Client::config`](crate::Client::config) and
/// [`Client::reconfigure`](crate::Client::reconfigure) return it.
///
/// # Examples
/// ```no_run
/// use rookeeper_client::EnsembleConfig;
///
/// # async fn example(client: rookeeper_client::Client) -> Result<(), Box<dyn std::error::Error>> {
/// let config = EnsembleConfig::try_from(&client.config().await?)?;
/// if config.member(4).is_some() {
///     client.reconfigure().leaving("4").version(config.version).await?;
/// }
/// # Ok(()) }
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct EnsembleConfig {
    /// The zxid of the last change. It is 0 if the servers do not have `reconfigEnabled`.
    pub version: i64,
    /// The members, in the order of their ids. A standalone server has none.
    pub members: Vec<Member>,
    /// The member ids of each group. Empty unless the quorum is hierarchical.
    pub groups: BTreeMap<i64, Vec<i64>>,
    /// The weights of members in a hierarchical quorum. The default weight is 1.
    pub weights: BTreeMap<i64, i64>,
}

impl EnsembleConfig {
    /// Returns the member with this id.
    #[must_use]
    pub fn member(&self, id: i64) -> Option<&Member> {
        self.members.iter().find(|member| member.id == id)
    }

    /// Returns the members that vote.
    pub fn voters(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|member| member.role == Role::Participant)
    }

    /// Adds a line other than a member's. Returns `None` if a number is invalid.
    fn add_setting(&mut self, key: &str, value: &str) -> Option<()> {
        if key == "version" {
            self.version = u64::from_str_radix(value, 16).ok()?.cast_signed();
        } else if let Some(group) = key.strip_prefix("group.") {
            let ids = value.split(':').map(|id| id.parse().ok()).collect::<Option<_>>()?;
            self.groups.insert(group.parse().ok()?, ids);
        } else if let Some(id) = key.strip_prefix("weight.") {
            self.weights.insert(id.parse().ok()?, value.parse().ok()?);
        }
        Some(())
    }
}

impl FromStr for EnsembleConfig {
    type Err = ParseConfigError;

    /// Keys that later servers may add are skipped.
    fn from_str(text: &str) -> Result<EnsembleConfig, ParseConfigError> {
        let mut config = EnsembleConfig::default();
        for line in text.lines().map(str::trim).filter(|line| !line.is_empty()) {
            let invalid = |reason| ParseConfigError::new(line, reason);
            let (key, value) = line.split_once('=').ok_or_else(|| invalid("expected KEY=VALUE"))?;
            if key.starts_with("server.") {
                config.members.push(line.parse()?);
            } else {
                config.add_setting(key, value).ok_or_else(|| invalid("expected a number"))?;
            }
        }

        config.members.sort_by_key(|member| member.id);
        match config.members.windows(2).find(|pair| pair[0].id == pair[1].id) {
            Some(pair) => Err(ParseConfigError::new(&pair[1].to_string(), "the id appears twice")),
            None => Ok(config),
        }
    }
}

impl TryFrom<&Node> for EnsembleConfig {
    type Error = ParseConfigError;

    fn try_from(node: &Node) -> Result<EnsembleConfig, ParseConfigError> {
        String::from_utf8_lossy(&node.data).parse()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_are_sorted_and_the_version_is_hexadecimal() {
        let text = "server.9=a:1:2:observer\nserver.2=b:1:2\ngroup.1=2:9\nweight.2=3\nversion=1f";
        let config: EnsembleConfig = text.parse().unwrap();
        assert_eq!(config.members.iter().map(|it| it.id).collect::<Vec<_>>(), [2, 9]);
        assert_eq!(config.voters().count(), 1);
        assert_eq!((config.version, &config.groups[&1], config.weights[&2]), (31, &vec![2, 9], 3));
        assert_eq!("".parse(), Ok(EnsembleConfig::default()));
    }

    #[test]
    fn malformed_configurations_are_rejected() {
        for text in ["text", "version=x", "group.1=a", "server.1=a:1:2\nserver.1=b:1:2"] {
            assert!(text.parse::<EnsembleConfig>().is_err(), "{text}");
        }
    }
}
