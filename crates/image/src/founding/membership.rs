//! Tells ensembles apart by their members, while one of them has no id.

use std::collections::BTreeSet;
use std::fmt;

use base::ServerId;
use zab::Quorum;

/// A configuration that a server has activated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Membership {
    version: u64,
    ids: BTreeSet<u64>,
}

pub(crate) fn server_ids(lines: &str) -> BTreeSet<u64> {
    let id = |line: &str| line.strip_prefix("server.")?.split_once('=')?.0.parse().ok();
    lines.lines().filter_map(id).collect()
}

/// True if the `voters` for which `agrees` holds are a quorum. The chart sets no weights.
pub(crate) fn is_majority(voters: &BTreeSet<u64>, agrees: impl Fn(u64) -> bool) -> bool {
    let voters = voters.iter().map(|id| ServerId(id.cast_signed())).collect();
    Quorum::Majority(voters).is_met(|id| agrees(id.0.cast_unsigned()))
}

impl Membership {
    /// The name of a dynamic file ends with its version.
    pub(super) fn of_file(path: &str, lines: &str) -> Option<Membership> {
        Membership::new(path.rsplit_once('.')?.1, server_ids(lines))
    }

    pub(super) fn parse(text: &str) -> Option<Membership> {
        let (version, ids) = text.strip_suffix(']')?.split_once('[')?;
        Membership::new(version, ids.split(',').map(|id| id.parse().ok()).collect::<Option<_>>()?)
    }

    fn new(version: &str, ids: BTreeSet<u64>) -> Option<Membership> {
        let version = u64::from_str_radix(version, 16).ok()?;
        (version > 0 && !ids.is_empty()).then_some(Membership { version, ids })
    }

    /// A version is a zxid, so one ensemble has only one configuration for it.
    pub(super) fn contradicts(&self, other: &Membership) -> bool {
        self.version == other.version && self.ids != other.ids
    }

    pub(super) fn is_quorum(&self, servers: impl Iterator<Item = u8>) -> bool {
        let servers = BTreeSet::from_iter(servers.map(u64::from));
        is_majority(&self.ids, |id| servers.contains(&id))
    }
}

impl fmt::Display for Membership {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ids = Vec::from_iter(self.ids.iter().map(u64::to_string));
        write!(f, "{:x}[{}]", self.version, ids.join(","))
    }
}
