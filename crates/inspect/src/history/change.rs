//! A past znode, and a change of one.

use std::sync::Arc;

use base::{SessionId, Zxid};
use serde::{Deserialize, Serialize};
use tree::{ExtendedTypes, Owner};
use wire::{Acl, StatPersisted};

use super::json;

/// A znode as it was.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Znode {
    /// Its data; `None` is null data.
    #[serde(with = "json::data")]
    pub data: Option<Vec<u8>>,
    /// Its ACL.
    #[serde(with = "json::acl")]
    pub acl: Arc<[Acl<'static>]>,
    /// Its metadata, whose `cversion` is the sequence counter.
    #[serde(with = "json::Stat")]
    pub stat: StatPersisted,
}

impl Znode {
    /// What determined its lifetime.
    #[must_use]
    pub fn owner(&self) -> Owner {
        // The sessions of member 255 have the top byte of a TTL.
        let enabled = tree::is_ttl_owner(SessionId(self.stat.ephemeral_owner));
        Owner::read(self.stat.ephemeral_owner, ExtendedTypes { enabled, emulate_353: false })
    }
}

/// What a change did.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Operation {
    /// It created the znode.
    Create,
    /// It set the data.
    SetData,
    /// It set the ACL.
    SetAcl,
    /// It deleted the znode.
    Delete,
    /// It changed the members in `/zookeeper/config`.
    Reconfig,
}

impl Operation {
    /// Its name in listings and in JSON.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Operation::Create => "create",
            Operation::SetData => "setData",
            Operation::SetAcl => "setAcl",
            Operation::Delete => "delete",
            Operation::Reconfig => "reconfig",
        }
    }
}

/// Why a change happened.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Cause {
    /// A client asked for only this change.
    Request,
    /// It is part of a client's multi.
    Multi,
    /// The session of an ephemeral was closed, or has expired.
    SessionEnd,
    /// The server removed an empty container or an expired TTL znode.
    Cleanup,
}

/// The data of a znode; `None` is null data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Data(#[serde(with = "json::data")] pub Option<Vec<u8>>);

/// The parts of a znode that a change concerns.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Value {
    /// The data, unless only the ACL was set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub data: Option<Data>,
    /// The ACL's entries as `scheme:id:cdrwa`, unless only the data was set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub acl: Option<Vec<String>>,
}

impl Value {
    pub(super) fn new(operation: Operation, data: Option<&[u8]>, acl: &[Acl<'_>]) -> Value {
        let has_acl = !matches!(operation, Operation::SetData | Operation::Reconfig);
        Value {
            data: (operation != Operation::SetAcl).then(|| Data(data.map(<[u8]>::to_vec))),
            acl: has_acl.then(|| acl.iter().map(crate::acl::text).collect()),
        }
    }
}

/// One change of one znode. Those of one transaction share its zxid.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The transaction.
    #[serde(with = "json::hex")]
    pub zxid: Zxid,
    /// The leader's time, in milliseconds since 1970.
    pub time_ms: i64,
    /// The session; 0 for the server's own cleanup.
    #[serde(with = "json::hex")]
    pub session: SessionId,
    /// The number of the session's request.
    pub cxid: i32,
    /// What it did.
    pub operation: Operation,
    /// Why it happened.
    pub cause: Cause,
    /// The znode.
    pub path: String,
    /// True if the znode is ephemeral.
    #[serde(default, rename = "ephemeral", skip_serializing_if = "std::ops::Not::not")]
    pub is_ephemeral: bool,
    /// True for the create of a container.
    #[serde(default, rename = "container", skip_serializing_if = "std::ops::Not::not")]
    pub is_container: bool,
    /// For the create of a TTL znode, its time to live.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ttl_ms: Option<i64>,
    /// For a create, the parent's sequence counter after it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parent_counter: Option<i32>,
    /// The old value, if values were requested. A create has none, and a fuzzy snapshot may hide it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub before: Option<Value>,
    /// The new value, if values were requested. A delete has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after: Option<Value>,
    /// The znode's ACL before and after the change, as far as a local scan with values knows them.
    #[serde(skip)]
    pub acls: [Option<Arc<[Acl<'static>]>>; 2],
}
