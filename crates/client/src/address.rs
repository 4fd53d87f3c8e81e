//! Parsing of connect strings.

use std::fmt;

use formats::connect_string::{SRV_PREFIX, split_chroot};
use session::Chroot;
use wire::path::PathError;

const DEFAULT_PORT: u16 = 2181;

/// The address of a server. The host name is resolved again for each connection attempt.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Server {
    /// The host name or IP address.
    pub host: String,
    /// The client port.
    pub port: u16,
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.host.contains(':') {
            true => write!(f, "[{}]:{}", self.host, self.port),
            false => write!(f, "{}:{}", self.host, self.port),
        }
    }
}

/// An error from parsing a connect string.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum AddressError {
    /// A host is missing.
    #[error("missing host; expected host:port[,host:port...][/chroot]")]
    NoHost,
    /// The text after the colon is not a valid port.
    #[error("invalid port {0:?}")]
    Port(String),
    /// The chroot suffix is not a valid path.
    #[error("invalid chroot path {path:?}: {reason}")]
    Path {
        /// The invalid path.
        path: String,
        /// Why the path is invalid.
        reason: PathError,
    },
    /// A new server list names another chroot than the session has.
    #[error("the chroot of a session cannot change")]
    ChrootChanged,
    /// The text after `dns-srv://` is not one DNS name.
    #[error("invalid name {0:?}; expected dns-srv://name[/chroot], with one name and no port")]
    SrvName(String),
    /// The name after `dns-srv://` has no SRV record with a host and a port.
    #[error("no SRV records found for {0}")]
    NoSrvRecords(String),
    /// The SRV records could not be looked up. A later attempt may succeed.
    #[error("the SRV lookup of {name} failed: {reason}")]
    #[non_exhaustive]
    SrvLookup {
        /// The name after `dns-srv://`.
        name: String,
        /// Why the lookup failed.
        reason: String,
    },
}

/// Where the servers of a connect string come from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Source {
    /// The string lists them. There is at least one.
    Listed(Vec<Server>),
    /// They are the targets of this name's SRV records.
    Srv(String),
}

/// Parses `host:port,host:port/chroot` or `dns-srv://name/chroot`.
pub(crate) fn parse(text: &str) -> Result<(Source, Chroot), AddressError> {
    let (servers, path) = split_chroot(text);
    let chroot = match path {
        "" => Chroot::default(),
        path => Chroot::new(path)
            .map_err(|reason| AddressError::Path { path: path.to_owned(), reason })?,
    };

    let source = match servers.trim().strip_prefix(SRV_PREFIX) {
        Some(name) if name.is_empty() || name.contains([',', ':', ' ']) => {
            return Err(AddressError::SrvName(name.to_owned()));
        }
        Some(name) => Source::Srv(name.to_owned()),
        None => Source::Listed(parse_list(servers)?),
    };
    Ok((source, chroot))
}

/// Parses `host:port,host:port`. An IPv6 address needs brackets if a port follows.
pub(crate) fn parse_list(text: &str) -> Result<Vec<Server>, AddressError> {
    // Like the Java client, ignore empty entries.
    let servers = text.split(',').map(str::trim).filter(|server| !server.is_empty());
    let servers: Vec<Server> = servers.map(parse_server).collect::<Result<_, _>>()?;
    if servers.is_empty() { Err(AddressError::NoHost) } else { Ok(servers) }
}

fn parse_server(text: &str) -> Result<Server, AddressError> {
    let (host, port) = match text.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        Some((host, "")) => (host, None),
        Some((host, rest)) => (host, Some(rest.strip_prefix(':').unwrap_or(rest))),
        // More than one colon: an IPv6 address without a port.
        None if text.matches(':').count() > 1 => (text, None),
        None => text.split_once(':').map_or((text, None), |(host, port)| (host, Some(port))),
    };
    if host.is_empty() {
        return Err(AddressError::NoHost);
    }

    let number = |port: &str| port.parse().map_err(|_| AddressError::Port(port.to_owned()));
    let port = port.map_or(Ok(DEFAULT_PORT), number)?;
    Ok(Server { host: host.to_owned(), port })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn normalize(text: &str) -> Result<String, AddressError> {
        let (source, chroot) = parse(text)?;
        let servers = match source {
            Source::Listed(servers) => servers.iter().map(ToString::to_string).collect(),
            Source::Srv(name) => vec![format!("SRV {name}")],
        };
        Ok(format!("{} {}", servers.join(" "), chroot.to_server("/")))
    }

    #[test]
    fn parses_connect_strings() {
        for (text, expected) in [
            ("a", "a:2181 /"),
            ("a:1, b:2", "a:1 b:2 /"),
            ("10.0.0.1:1,b/x/y", "10.0.0.1:1 b:2181 /x/y"),
            ("a/", "a:2181 /"),
            ("a:1,, b:2,", "a:1 b:2 /"),
            ("[::1]:7,::2,[::3]", "[::1]:7 [::2]:2181 [::3]:2181 /"),
            ("dns-srv://_zk._tcp.a", "SRV _zk._tcp.a /"),
            ("dns-srv://a./x/y", "SRV a. /x/y"),
        ] {
            assert_eq!(normalize(text).as_deref(), Ok(expected), "{text}");
        }
        for empty in ["", " ", ",", "/a", "a,:1"] {
            assert_eq!(normalize(empty), Err(AddressError::NoHost), "{empty}");
        }
        for name in ["", "a:1", "a,b"] {
            let error = AddressError::SrvName(name.into());
            assert_eq!(normalize(&format!("dns-srv://{name}/x")), Err(error));
        }
        assert_eq!(normalize("a:x"), Err(AddressError::Port("x".into())));
        assert!(matches!(normalize("a/b/"), Err(AddressError::Path { .. })));
    }
}
