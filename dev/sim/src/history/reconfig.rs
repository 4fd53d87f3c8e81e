//! A `reconfig` request: its encoding, and the membership that it asks for.

use std::collections::BTreeMap;
use std::fmt;

use base::Zxid;
use wire::{ErrorCode, ReconfigRequest, Text};

use crate::model::members::{Member, MemberList};

/// The `digest` credentials of the super user, who may reconfigure.
pub(crate) const OPERATOR_CREDENTIALS: &str = "super:secret";

/// A request to change the membership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reconfig {
    /// The new membership.
    pub edit: Edit,
    /// The version that the membership must have, if the request is conditional.
    pub if_version: Option<Zxid>,
    /// True if the sender is the super user.
    pub is_authorized: bool,
}

/// How a request describes the new membership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Edit {
    /// By its difference from the old one.
    Incremental {
        /// The members that are added or changed, by server.
        joining: BTreeMap<usize, Member>,
        /// The servers that are removed.
        leaving: Vec<usize>,
    },
    /// As a whole list.
    Bulk(MemberList),
}

impl Edit {
    /// The incremental edit that turns the members of `old` into those of `new`.
    pub(crate) fn between(old: &MemberList, new: &MemberList) -> Edit {
        let mut joining = new.members.clone();
        joining.retain(|server, member| old.members.get(server) != Some(member));
        let leaving = old.members.keys().copied().filter(|it| !new.contains(*it)).collect();
        Edit::Incremental { joining, leaving }
    }
}

impl Reconfig {
    /// The membership that results if the request takes effect as transaction `zxid`, or the error
    /// that its arguments must get.
    pub(crate) fn apply(
        &self,
        current: &MemberList,
        voters_min: usize,
        zxid: Zxid,
    ) -> Result<MemberList, ErrorCode> {
        if self.if_version.is_some_and(|version| version != current.version) {
            return Err(ErrorCode::BadVersion);
        }
        let new = match &self.edit {
            // As in Java, a whole list without a voter does not parse.
            Edit::Bulk(new) if new.voters().next().is_none() => {
                return Err(ErrorCode::MarshallingError);
            }
            Edit::Bulk(new) => new.clone(),
            Edit::Incremental { .. } if !current.weights.is_empty() => {
                return Err(ErrorCode::BadArguments);
            }
            Edit::Incremental { joining, leaving } => {
                let mut new = current.clone();
                new.members.retain(|server, _| !leaving.contains(server));
                new.members.extend(joining);
                new
            }
        };
        if new.voters().count() < voters_min {
            return Err(ErrorCode::BadArguments);
        }
        Ok(MemberList { version: zxid, ..new })
    }

    pub(super) fn request(&self) -> ReconfigRequest<'static> {
        let join = |all: Vec<String>| (!all.is_empty()).then(|| Text::from(all.join(",")));
        let (joining_servers, leaving_servers, new_members) = match &self.edit {
            Edit::Bulk(new) => (None, None, join(new.lines())),
            Edit::Incremental { joining, leaving } => (
                join(joining.iter().map(|(server, member)| member.line(*server)).collect()),
                join(leaving.iter().map(|server| (server + 1).to_string()).collect()),
                None,
            ),
        };
        let config_id = self.if_version.map_or(-1, |version| version.0);
        ReconfigRequest { joining_servers, leaving_servers, new_members, config_id }
    }
}

impl fmt::Display for Reconfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.edit {
            Edit::Bulk(new) => write!(f, "reconfig to {new}")?,
            Edit::Incremental { joining, leaving } => {
                let joining = MemberList { members: joining.clone(), ..MemberList::default() };
                write!(f, "reconfig: remove {leaving:?}, add {joining}")?;
            }
        }
        if let Some(version) = self.if_version {
            write!(f, " if at {version}")?;
        }
        if self.is_authorized { Ok(()) } else { f.write_str(" without permission") }
    }
}
