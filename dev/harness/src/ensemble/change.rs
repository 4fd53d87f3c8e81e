//! Sends `reconfig` requests with the raw client, and parses the configuration text.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use wire::{OpCode, ReconfigRequest, Stat};

use super::Id;
use crate::processes::client::{Session, encoded, reader};

/// The znode that holds the configuration.
pub const CONFIG_NODE: &str = "/zookeeper/config";

/// A `reconfig` request. The fields are sent as they are, so they may be malformed.
#[derive(Clone, Debug, Default)]
pub struct Change {
    /// Server lines to add or replace, joined by commas.
    pub joining: Option<String>,
    /// Ids to remove, joined by commas.
    pub leaving: Option<String>,
    /// The whole new list, joined by commas.
    pub members: Option<String>,
    /// The version that the configuration must have.
    pub version: Option<i64>,
}

impl Change {
    /// Adds members, or replaces those with the same ids.
    #[must_use]
    pub fn add(lines: &[String]) -> Change {
        Change { joining: Some(lines.join(",")), ..Change::default() }
    }

    /// Removes members.
    #[must_use]
    pub fn remove(ids: &[Id]) -> Change {
        let ids: Vec<String> = ids.iter().map(Id::to_string).collect();
        Change { leaving: Some(ids.join(",")), ..Change::default() }
    }

    /// Replaces the whole list.
    #[must_use]
    pub fn bulk(lines: &[String]) -> Change {
        Change { members: Some(lines.join(",")), ..Change::default() }
    }

    /// Also removes members.
    #[must_use]
    pub fn and_remove(self, ids: &[Id]) -> Change {
        Change { leaving: Change::remove(ids).leaving, ..self }
    }

    /// Makes the change conditional on the configuration's version.
    #[must_use]
    pub fn if_version(self, version: i64) -> Change {
        Change { version: Some(version), ..self }
    }

    /// Encodes the request's body.
    #[must_use]
    pub fn body(&self) -> Vec<u8> {
        encoded(&ReconfigRequest {
            joining_servers: self.joining.as_deref().map(Into::into),
            leaving_servers: self.leaving.as_deref().map(Into::into),
            new_members: self.members.as_deref().map(Into::into),
            config_id: self.version.unwrap_or(-1),
        })
    }

    /// Sends the request, and returns the new configuration and the stat of its znode.
    ///
    /// # Errors
    /// Returns the reply's [`wire::ErrorCode`], or another error if the server disconnects.
    pub fn send(&self, session: &mut Session) -> Result<(Config, Stat)> {
        let body = session.call(OpCode::Reconfig, &self.body())?.into_body()?;
        let mut input = reader(&body);
        let text: wire::Buffer<'_> = input.read()?;
        Ok((Config::parse(str::from_utf8(text.unwrap_or_default())?)?, input.read()?))
    }
}

/// A configuration. Servers print its lines in no fixed order, so they are sorted here.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Config {
    /// The whole `server.N=` line of each member.
    pub servers: BTreeMap<Id, String>,
    /// The `group` and `weight` lines.
    pub hierarchy: Vec<String>,
    /// The version, or 0 if the text has none.
    pub version: i64,
}

impl Config {
    /// Parses the text of the znode, of a reply or of a dynamic file.
    ///
    /// # Errors
    /// Returns an error if an id or the version is not a number.
    pub fn parse(text: &str) -> Result<Config> {
        let mut config = Config::default();
        for line in text.lines() {
            let malformed = || format!("malformed line {line:?}");
            let (key, value) = line.split_once('=').with_context(malformed)?;
            if key == "version" {
                config.version = i64::from_str_radix(value, 16).with_context(malformed)?;
            } else if let Some(id) = key.strip_prefix("server.") {
                config.servers.insert(id.parse().with_context(malformed)?, line.to_owned());
            } else {
                config.hierarchy.push(line.to_owned());
            }
        }
        config.hierarchy.sort();
        Ok(config)
    }

    /// Reads the configuration from the session's server.
    ///
    /// # Errors
    /// Returns an error if the read fails or the text is malformed.
    pub fn read(session: &mut Session) -> Result<Config> {
        let (text, _) = session.get_data(CONFIG_NODE, false)?;
        Config::parse(str::from_utf8(&text.unwrap_or_default())?)
    }

    /// Returns the ids of all members.
    #[must_use]
    pub fn ids(&self) -> Vec<Id> {
        self.servers.keys().copied().collect()
    }

    /// Returns the ids of the voters.
    #[must_use]
    pub fn voters(&self) -> Vec<Id> {
        let voters = self.servers.iter().filter(|(_, line)| !line.contains(":observer"));
        voters.map(|(id, _)| *id).collect()
    }

    /// Returns all lines but the version.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        self.servers.values().chain(&self.hierarchy).cloned().collect()
    }
}
