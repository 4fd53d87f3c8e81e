//! Parses the `server.N` lines and decides between standalone and ensemble mode. Rejects the same
//! lines as ZooKeeper.

use super::error::ConfigError;
use super::number::is_true;
use super::settings::{Setting, Settings};

/// A line `server.N=host:port:port[:role][|...][;[host:]port]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// The `N`.
    pub id: i64,
    /// True for a participant, false for an observer.
    pub votes: bool,
    /// The peer address; the first one, if the line has several.
    pub address: PeerAddress,
    /// The client address, if the line has one.
    pub client: Option<ClientPart>,
    /// The source line, for messages.
    pub setting: Setting,
}

/// The address at which other members connect to a server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerAddress {
    /// A host name or IP address. IPv6 addresses are in brackets.
    pub host: String,
    /// The port on which the server accepts learners while it leads.
    pub quorum_port: u16,
    /// The port for leader election.
    pub election_port: u16,
}

/// The client host and port. Without a host, the server listens on all addresses.
pub type ClientPart = (Option<String>, u16);

const FORM: &str =
    "write host:quorumPort:electionPort[:participant|observer][;[clientHost:]clientPort]";

/// Parses all server lines in `entries`, and checks the group lines against them.
///
/// # Errors
/// [`ConfigError::Invalid`] for the first malformed line.
pub fn members(entries: &[Setting], multi_address: bool) -> Result<Vec<Member>, ConfigError> {
    let servers = entries.iter().filter(|setting| setting.key.starts_with("server."));
    let members = servers
        .map(|setting| Member::read(setting, multi_address))
        .collect::<Result<Vec<_>, _>>()?;
    for group in entries.iter().filter(|setting| setting.key.starts_with("group")) {
        check_group(group, &members)?;
    }
    Ok(members)
}

/// The mode that the server lines select.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// A standalone server.
    Standalone,
    /// A member of an ensemble.
    Ensemble,
}

/// Decides the mode as ZooKeeper does. An ensemble has several voters, or one with
/// `standaloneEnabled=false`.
///
/// # Errors
/// [`ConfigError::Invalid`] for combinations that ZooKeeper rejects.
pub fn mode(members: &[Member], settings: &Settings) -> Result<Mode, ConfigError> {
    let standalone_enabled = settings.flag_in_file("standaloneEnabled", true);
    let voters = members.iter().filter(|member| member.votes).count();
    let observer = members.iter().find(|member| !member.votes);
    match (voters, observer) {
        (0, _) if !standalone_enabled => Err(no_participant(settings)),
        (0, Some(observer)) => {
            Err(observer.setting.invalid("an observer needs participants; add at least two"))
        }
        (1, Some(observer)) if standalone_enabled => Err(observer
            .setting
            .invalid("one participant and observers need standaloneEnabled=false")),
        (0, None) => Ok(Mode::Standalone),
        (1, _) if standalone_enabled => Ok(Mode::Standalone),
        _ => Ok(Mode::Ensemble),
    }
}

/// Whether server lines may have several addresses. ZooKeeper reads only the system property.
#[must_use]
pub fn multi_address(settings: &Settings) -> bool {
    settings
        .property("zookeeper.multiAddress.enabled")
        .is_some_and(|setting| is_true(&setting.value))
}

fn no_participant(settings: &Settings) -> ConfigError {
    let remedy = "it needs at least one server line with a participant; add one, or write true";
    match settings.in_file("standaloneEnabled") {
        Some(setting) => setting.invalid(remedy),
        None => ConfigError::Missing {
            origin: settings.origin(),
            key: "server.1".into(),
            wanted: remedy.into(),
        },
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
        // Java's `split` drops trailing empty parts.
        let mut halves = setting.value.trim_end_matches(';').split(';');
        let servers = halves.next().unwrap_or_default();
        let client = halves.next();
        if halves.next().is_some() {
            return Err(setting.invalid(format!("there is more than one ';'; {FORM}")));
        }
        let (votes, address) = read_addresses(setting, servers, multi_address)?;
        let client = client.map(|part| read_client(setting, part)).transpose()?;
        Ok(Self { id, votes, address, client, setting: setting.clone() })
    }
}

/// Whether the server votes, and its first address.
fn read_addresses(
    setting: &Setting,
    servers: &str,
    multi_address: bool,
) -> Result<(bool, PeerAddress), ConfigError> {
    if servers.contains('|') && !multi_address {
        return Err(setting.invalid("several addresses need -Dzookeeper.multiAddress.enabled=true"));
    }
    let read = |address| read_address(setting, address);
    let addresses = servers.split('|').map(read).collect::<Result<Vec<_>, _>>()?;
    let votes = addresses.iter().all(|(votes, _)| *votes);
    let first = addresses.into_iter().next().ok_or_else(|| setting.invalid(FORM))?;
    Ok((votes, first.1))
}

fn read_address(setting: &Setting, address: &str) -> Result<(bool, PeerAddress), ConfigError> {
    let address = address.trim_end_matches(':');
    let (host, rest) = split_host(address).ok_or_else(|| setting.invalid(FORM))?;
    let (quorum, election, role) = match rest[..] {
        [quorum, election] => (quorum, election, None),
        [quorum, election, role] => (quorum, election, Some(role)),
        _ => return Err(setting.invalid(FORM)),
    };
    let (quorum_port, election_port) = (read_port(setting, quorum)?, read_port(setting, election)?);
    if quorum_port == election_port {
        return Err(setting.invalid("quorum port and election port must differ"));
    }
    let votes = match role.map(str::to_ascii_lowercase).as_deref() {
        None | Some("participant") => true,
        Some("observer") => false,
        Some(_) => return Err(setting.invalid("the role must be participant or observer")),
    };
    let host = if host.contains(':') { format!("[{host}]") } else { host.to_owned() };
    Ok((votes, PeerAddress { host, quorum_port, election_port }))
}

fn read_client(setting: &Setting, part: &str) -> Result<ClientPart, ConfigError> {
    if !part.contains(':') {
        return Ok((None, read_port(setting, part)?));
    }
    match split_host(part) {
        Some((host, ports)) if ports.len() == 1 => {
            Ok((Some(host.to_owned()), read_port(setting, ports[0])?))
        }
        _ => Err(setting.invalid(FORM)),
    }
}

/// Splits an address into its host (IPv6 in brackets) and the remaining colon-separated fields.
fn split_host(address: &str) -> Option<(&str, Vec<&str>)> {
    let (host, rest) = match address.strip_prefix('[') {
        Some(rest) => {
            let (host, rest) = rest.split_once(']')?;
            (host, rest.strip_prefix(':')?)
        }
        None => address.split_once(':')?,
    };
    Some((host, rest.split(':').collect()))
}

fn read_port(setting: &Setting, text: &str) -> Result<u16, ConfigError> {
    text.parse().map_err(|_| setting.invalid(format!("{text} is not a port; {FORM}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::origin::Origin;

    fn line(key: &str, value: &str) -> Setting {
        Setting { key: key.into(), value: value.into(), origin: Origin::CommandLine }
    }

    fn member(value: &str) -> Option<(bool, Option<ClientPart>)> {
        let members = members(&[line("server.3", value)], false).ok()?;
        Some((members[0].votes, members[0].client.clone()))
    }

    #[test]
    fn parses_every_form_of_server_line() {
        assert_eq!(member("h:1:2"), Some((true, None)));
        assert_eq!(member("h:1:2:OBSERVER"), Some((false, None)));
        assert_eq!(member("h:1:2;2181"), Some((true, Some((None, 2181)))));
        assert_eq!(member("h:1:2:;2181"), Some((true, Some((None, 2181)))));
        assert_eq!(member("h:1:2;"), Some((true, None)));
        assert_eq!(
            member("h:1:2:participant;c:2181"),
            Some((true, Some((Some("c".into()), 2181))))
        );
        assert_eq!(member("[::1]:1:2;[::]:2181"), Some((true, Some((Some("::".into()), 2181)))));
        for wrong in [
            "h",
            "h:1",
            "h:1:1",
            "h:1:x",
            "h:1:2:king",
            "h:1:2;3;4",
            "h:1:2|i:1:2",
            "h:1:2;a:b:c",
            "[::1:1:2",
        ] {
            assert_eq!(member(wrong), None, "{wrong}");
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
