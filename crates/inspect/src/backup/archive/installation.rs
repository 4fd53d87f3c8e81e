//! Describes the installation that an archive comes from or goes to, and compares two (C-142).

use std::fmt;
use std::path::Path;

use formats::escape::escape_field;
use serde::{Deserialize, Serialize};

/// The members of an ensemble, each as `server.N=host:port:port`. A standalone server has none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Members(Vec<String>);

impl Members {
    /// Reads the server lines of a configuration, without their roles and client addresses.
    #[must_use]
    pub fn parse(config: &str) -> Members {
        let lines = config.lines().filter(|line| line.starts_with("server."));
        let peers = lines.filter_map(|line| line.split(';').next());
        let mut lines: Vec<String> = peers
            .map(|it| it.trim_end_matches(":participant").trim_end_matches(":observer").to_owned())
            .collect();
        lines.sort_unstable();
        Members(lines)
    }

    /// The server lines.
    #[must_use]
    pub fn to_lines(&self) -> String {
        self.0.join("\n")
    }

    /// True if no member is listed.
    pub fn is_standalone(&self) -> bool {
        self.0.is_empty()
    }

    fn entries(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().filter_map(|line| line.split_once('='))
    }

    /// True if both name one member with the same id and address. Lists of one ensemble do, even
    /// across a reconfiguration.
    pub fn overlaps(&self, other: &Members) -> bool {
        self.entries().any(|it| !is_wildcard(it.1) && other.entries().any(|theirs| theirs == it))
    }

    /// True if both name the same members. A server may list itself with a wildcard address.
    fn matches(&self, other: &Members) -> bool {
        let is_listed = |(id, ours): (&str, &str)| {
            let is_same = |theirs| ours == theirs || is_wildcard(ours) || is_wildcard(theirs);
            other.entries().any(|(key, theirs)| key == id && is_same(theirs))
        };
        self.0.len() == other.0.len() && self.entries().all(is_listed)
    }
}

fn is_wildcard(address: &str) -> bool {
    ["0.0.0.0:", "[::]:", "[0:0:0:0:0:0:0:0]:"].iter().any(|host| address.starts_with(host))
}

impl fmt::Display for Members {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.is_standalone() {
            true => f.write_str("none (standalone)"),
            false => f.write_str(&escape_field(&self.0.join(", "))),
        }
    }
}

/// Where a server keeps its data, as far as that is known.
pub struct Installation {
    /// The name of the server's machine.
    pub host: Option<String>,
    /// The data directory, or the AdminServer's URL.
    pub place: String,
    /// The members of its ensemble.
    pub members: Option<Members>,
}

impl Installation {
    /// A data directory on this host.
    pub fn local(data_dir: &Path, members: Option<Members>) -> Installation {
        let host = platform::host::name();
        let place = platform::file::resolve(data_dir).unwrap_or_else(|_| data_dir.to_owned());
        Installation { host: Some(host), place: place.display().to_string(), members }
    }

    fn is_url(&self) -> bool {
        self.place.starts_with("http://") || self.place.starts_with("https://")
    }

    /// The ways in which `target` differs from this source. One archive is restored on all members
    /// of an ensemble, so host and directory count only where no member list identifies both.
    pub fn differences(&self, target: &Installation) -> Vec<String> {
        if let (Some(ours), Some(theirs)) = (&self.members, &target.members) {
            if !ours.matches(theirs) {
                return vec![format!("its members are {ours}, not {theirs}")];
            }
            if !ours.is_standalone() {
                return Vec::new();
            }
        }

        // The host of a URL is one of many names, and its path is no directory.
        if self.is_url() {
            return Vec::new();
        }

        let hosts = self.host.as_ref().zip(target.host.as_ref());
        let pairs = [("host", hosts), ("directory", Some((&self.place, &target.place)))];
        let describe = |(what, pair): (&str, Option<(&String, &String)>)| {
            let (ours, theirs) = pair.filter(|(ours, theirs)| ours != theirs)?;
            Some(format!("its {what} is {}, not {}", escape_field(ours), escape_field(theirs)))
        };
        pairs.into_iter().filter_map(describe).collect()
    }
}

impl fmt::Display for Installation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let host = escape_field(self.host.as_deref().unwrap_or("unknown"));
        let kind = if self.is_url() { "AdminServer" } else { "directory" };
        let members = self.members.as_ref().map_or_else(|| "unknown".into(), Members::to_string);
        write!(f, "host {host}; {kind} {}; members {members}", escape_field(&self.place))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const AB: &str = "server.1=a:1:2:participant;0.0.0.0:2181\nserver.2=b:1:2:observer\nversion=0";

    fn at(host: &str, place: &str, members: Option<&str>) -> Installation {
        let (host, place) = (Some(host.to_owned()), place.to_owned());
        Installation { host, place, members: members.map(Members::parse) }
    }

    #[test]
    fn members_identify_an_ensemble_and_the_place_identifies_the_rest() {
        let (member, alone) = (at("a", "/d", Some(AB)), at("a", "/d", Some("")));
        let listed = "its members are server.1=a:1:2, server.2=b:1:2, not";
        for (source, target, expected) in [
            (&member, at("b", "/e", Some("server.2=0.0.0.0:1:2\nserver.1=a:1:2")), String::new()),
            (&member, at("a", "/d", Some("server.1=x:1:2")), format!("{listed} server.1=x:1:2")),
            (&member, at("a", "/d", Some("")), format!("{listed} none (standalone)")),
            (&member, at("b", "/d", None), "its host is a, not b".into()),
            (&alone, at("a", "/d", Some("")), String::new()),
            (&alone, at("a", "/e", Some("")), "its directory is /d, not /e".into()),
        ] {
            assert_eq!(source.differences(&target).join("; "), expected);
        }
    }

    #[test]
    fn a_wildcard_address_is_no_common_member() {
        let list = |other: &str| Members::parse(&format!("server.1=0.0.0.0:1:2\nserver.2={other}"));
        assert!(list("b:1:2").overlaps(&Members::parse(AB)));
        assert!(!list("b:1:2").overlaps(&list("c:1:2")));
    }
}
