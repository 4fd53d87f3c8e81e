//! Reads the variables, and records which of them had an effect. An empty variable is unset.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use formats::text::{decode_lossy, is_utf16};

use super::catalog::{self, Kind, Owner};
use super::context::Environment;
use crate::Result;
use crate::host::Host;

/// The variables that `zkServer.sh` and the health check read.
const READ_ELSEWHERE: [&str; 5] = [
    "ZOO_LOG_FILE",
    "ZOO_NOEXEC",
    "ZOO_START_TIMEOUT",
    "ZOO_DATADIR_AUTOCREATE_DISABLE",
    "ZOO_HC_TIMEOUT",
];

/// How the variables of ZooKeeper's images and start scripts begin.
const PREFIXES: [&str; 8] =
    ["ZOO_", "ZOOKEEPER_", "ZK_", "KAFKA_", "JMX", "MYID", "SERVER_ID", "SERVERS"];

pub(super) struct Variables<'a> {
    /// The environment without Kubernetes' service links.
    raw: BTreeMap<&'a str, &'a str>,
    /// The normalized values of the variables in the catalog.
    given: BTreeMap<&'a str, String>,
    /// The variables in the catalog whose value is invalid, with the reason.
    pub invalid: Vec<(&'a str, String)>,
    used: RefCell<BTreeSet<String>>,
}

impl<'a> Variables<'a> {
    pub(super) fn read(host: &dyn Host, environment: &'a Environment) -> Self {
        let raw = environment.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let raw: BTreeMap<_, _> = raw
            .filter(|(name, value)| catalog::is_key(name) && !value.is_empty())
            .filter(|(name, value)| !is_service_link(name, value))
            .collect();

        let mut given = BTreeMap::new();
        let mut invalid = Vec::new();
        for (&variable, &value) in &raw {
            let Some((name, kind)) = resolve(variable) else { continue };
            let value = match name == variable {
                true => Ok(value.to_owned()),
                false => read_value(host, variable, value, kind),
            };
            match value.and_then(|value| kind.normalize(name, &value)) {
                Ok(value) if given.get(name).is_some_and(|other| *other != value) => {
                    invalid.push((name, format!("{name} and {name}_FILE differ; set only one")));
                }
                Ok(value) => drop(given.insert(name, value)),
                Err(reason) => invalid.push((name, reason)),
            }
        }

        let used = RefCell::new(READ_ELSEWHERE.map(String::from).into());
        Variables { raw, given, invalid, used }
    }

    /// Returns a value without recording an effect.
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        match catalog::find(name) {
            Some(_) => self.given.get(name).map(String::as_str),
            None => self.raw.get(name).copied(),
        }
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.get(name).is_some()
    }

    /// Returns the first of the variables that is set.
    pub(super) fn first<'n>(&self, names: &[&'n str]) -> Option<&'n str> {
        names.iter().copied().find(|name| self.has(name))
    }

    /// Returns a value, and records that the variable needs no report.
    pub(super) fn take(&self, name: &str) -> Option<&str> {
        self.used.borrow_mut().insert(name.into());
        self.get(name)
    }

    pub(super) fn is_on(&self, name: &str) -> bool {
        self.take(name) == Some("true")
    }

    /// Takes a variable that `switch` needs.
    pub(super) fn require(&self, name: &str, switch: &str) -> Result<&str> {
        self.take(name).ok_or_else(|| format!("{switch} is on, so set {name}"))
    }

    /// The variables that are set and look meant for ZooKeeper.
    pub(super) fn names(&self) -> impl Iterator<Item = &'a str> {
        let others = self.raw.keys().filter(|name| {
            resolve(name).is_none() && PREFIXES.iter().any(|prefix| name.starts_with(prefix))
        });
        self.given.keys().chain(others).copied()
    }

    pub(super) fn unused(&self) -> Vec<&'a str> {
        self.names().filter(|name| !self.used.borrow().contains(*name)).collect()
    }

    /// Returns a variable that only the official image understands.
    pub(super) fn find_official(&self) -> Option<&'a str> {
        self.names().find(|&name| match name {
            "ZOO_SERVERS" => !self.has_bitnami_servers(),
            _ => catalog::find(name).is_some_and(|(owner, _)| owner == Owner::Official),
        })
    }

    pub(super) fn has_bitnami_servers(&self) -> bool {
        self.get("ZOO_SERVERS").is_some_and(|servers| !servers.contains('='))
    }

    /// Joins the values of the variables that are set.
    pub(super) fn join(&self, names: &[&str]) -> String {
        names.iter().filter_map(|name| self.get(name)).collect::<Vec<_>>().join(" ")
    }
}

/// Returns the variable of the catalog that `NAME` or `NAME_FILE` sets.
fn resolve(variable: &str) -> Option<(&str, Kind)> {
    let mut names = variable.strip_suffix("_FILE").into_iter().chain([variable]);
    names.find_map(|name| Some((name, catalog::find(name)?.1)))
}

/// Kubernetes sets these for each service, so one named `zookeeper-client` sets
/// `ZOOKEEPER_CLIENT_PORT`.
fn is_service_link(name: &str, value: &str) -> bool {
    let has_protocol = |protocol: &&str| {
        name.ends_with("_PORT") && value.starts_with(&format!("{}://", protocol.to_lowercase()))
            || name.split_once("_PORT_").is_some_and(|(_, it)| it.contains(&format!("_{protocol}")))
    };
    name.ends_with("_SERVICE_HOST")
        || name.contains("_SERVICE_PORT")
        || ["TCP", "UDP", "SCTP"].iter().any(has_protocol)
}

fn read_value(host: &dyn Host, variable: &str, path: &str, kind: Kind) -> Result<String> {
    let unreadable = || format!("{variable} names no file that uid {} can read", host.uid());
    let bytes = host.read(path).ok_or_else(unreadable)?;
    // A password keeps a byte order mark, because running members have read it so.
    let text = match kind == Kind::Text && !is_utf16(&bytes) {
        true => String::from_utf8_lossy(&bytes).into_owned(),
        false => decode_lossy(&bytes),
    };

    let text = text.trim_end_matches('\n');
    match text.strip_suffix('\r').unwrap_or(text) {
        "" => Err(format!("{variable} names an empty file")),
        text => Ok(text.into()),
    }
}
