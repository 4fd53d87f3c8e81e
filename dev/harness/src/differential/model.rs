//! The generator's approximate model of the tree, used to pick existing znodes.
//!
//! The model is updated from replies. If it is wrong, requests merely fail more often.

use std::collections::{BTreeMap, BTreeSet};

use wire::{
    CreateRequest, Limits, MultiResult, OpCode, SetAclRequest, Stat, Text, WriteRequest, path,
    read_results,
};

use super::sampler::Sampler;
use super::step::Request;
use crate::processes::client::reader;

/// Znodes with quotas. They are left out of the model so that they are rarely deleted.
const QUOTA_ROOTS: [&str; 3] = ["/q", "/q/n", "/q/b"];

/// The known znodes.
#[derive(Debug, Default)]
pub struct Model {
    nodes: BTreeMap<String, Node>,
    restricted: BTreeSet<String>,
    ephemerals: BTreeSet<String>,
}

/// A znode's last known state.
#[derive(Clone, Copy, Debug, Default)]
pub struct Node {
    /// The data version.
    pub version: i32,
    /// The ACL version.
    pub aversion: i32,
    /// The slot whose session owns the znode, if it is ephemeral.
    pub owner: Option<usize>,
}

impl Model {
    /// Returns the number of known znodes.
    #[must_use]
    pub fn size(&self) -> usize {
        self.nodes.len()
    }

    /// Returns a znode's state, or the default if it is unknown.
    #[must_use]
    pub fn node(&self, path: &str) -> Node {
        self.nodes.get(path).copied().unwrap_or_default()
    }

    /// Picks a random znode.
    pub fn any(&self, draw: &mut Sampler) -> Option<&str> {
        let n = draw.below(self.nodes.len());
        self.nodes.keys().nth(n).map(String::as_str)
    }

    /// Picks a random znode whose ACL restricts some client.
    pub fn restricted(&self, draw: &mut Sampler) -> Option<&str> {
        let n = draw.below(self.restricted.len());
        self.restricted.iter().nth(n).map(String::as_str)
    }

    /// Picks a random ephemeral znode.
    pub fn ephemeral(&self, draw: &mut Sampler) -> Option<&str> {
        let n = draw.below(self.ephemerals.len());
        self.ephemerals.iter().nth(n).map(String::as_str)
    }

    /// Picks a random znode without children.
    pub fn leaf(&self, draw: &mut Sampler) -> Option<&str> {
        let mut leaf = self.any(draw)?;
        while let Some(child) = self.first_below(leaf) {
            leaf = child;
        }
        Some(leaf)
    }

    /// Picks a random znode with children.
    pub fn parent(&self, draw: &mut Sampler) -> Option<&str> {
        let (parent, _) = path::split(self.any(draw)?)?;
        self.nodes.get_key_value(parent).map(|(path, _)| path.as_str())
    }

    fn first_below(&self, node: &str) -> Option<&str> {
        let below = format!("{node}/");
        let (path, _) = self.nodes.range(below.clone()..).next()?;
        path.starts_with(&below).then_some(path)
    }

    /// Updates the model from a successful reply.
    pub fn learn(&mut self, slot: usize, request: &Request, reply: &[u8]) {
        let Some(op) = request.known_op().filter(|op| op.is_write()) else {
            return;
        };
        let Ok(write) = WriteRequest::decode(op, &request.body, Limits::default()) else {
            return;
        };
        match write {
            WriteRequest::Multi(ops) => self.learn_multi(slot, &ops, reply),
            WriteRequest::CloseSession => self.forget_session(slot),
            WriteRequest::Create(create) => {
                if let Ok(path) = reader(reply).read::<Text<'_>>() {
                    self.learn_create(slot, &create, &path);
                }
            }
            WriteRequest::Delete(delete) => self.forget(&delete.path),
            WriteRequest::SetData(set) => self.learn_stat(&set.path, reader(reply).read().ok()),
            WriteRequest::SetAcl(set) => {
                self.learn_acl(&set);
                self.learn_stat(&set.path, reader(reply).read().ok());
            }
            WriteRequest::Check(_)
            | WriteRequest::Reconfig(_)
            | WriteRequest::Keeper(_)
            | WriteRequest::DeleteContainer(_) => {}
        }
    }

    fn learn_multi(&mut self, slot: usize, ops: &[WriteRequest<'_>], reply: &[u8]) {
        let Ok(results) = read_results(&mut reader(reply)) else {
            return;
        };
        for (op, result) in ops.iter().zip(&results) {
            match (op, result) {
                (_, MultiResult::Error(_)) => return,
                (
                    WriteRequest::Create(create),
                    MultiResult::Create(path) | MultiResult::Create2(path, _),
                ) => self.learn_create(slot, create, path),
                (WriteRequest::Delete(delete), _) => self.forget(&delete.path),
                (WriteRequest::SetData(set), MultiResult::SetData(stat)) => {
                    self.learn_stat(&set.path, Some(*stat));
                }
                _ => {}
            }
        }
    }

    fn learn_create(&mut self, slot: usize, create: &CreateRequest<'_>, path: &str) {
        if QUOTA_ROOTS.contains(&path) || path.starts_with("/zookeeper/") {
            return;
        }
        let by_flag = matches!(create.op, OpCode::Create | OpCode::Create2);
        let owner = (by_flag && matches!(create.flags, 1 | 3)).then_some(slot);
        if owner.is_some() {
            self.ephemerals.insert(path.into());
        }
        if !is_open(create.acl.as_deref()) {
            self.restricted.insert(path.into());
        }
        let node = Node { owner, ..Node::default() };
        self.nodes.insert(path.into(), node);
    }

    fn learn_stat(&mut self, path: &str, stat: Option<Stat>) {
        if let (Some(node), Some(stat)) = (self.nodes.get_mut(path), stat) {
            node.version = stat.version;
            node.aversion = stat.aversion;
        }
    }

    fn learn_acl(&mut self, set: &SetAclRequest<'_>) {
        if is_open(set.acl.as_deref()) {
            self.restricted.remove(&*set.path);
        } else if self.nodes.contains_key(&*set.path) {
            self.restricted.insert(set.path.to_string());
        }
    }

    fn forget(&mut self, path: &str) {
        self.nodes.remove(path);
        self.restricted.remove(path);
        self.ephemerals.remove(path);
    }

    fn forget_session(&mut self, slot: usize) {
        let owned = |path: &&String| self.node(path).owner == Some(slot);
        let gone: Vec<String> = self.ephemerals.iter().filter(owned).cloned().collect();
        gone.iter().for_each(|path| self.forget(path));
    }
}

fn is_open(acl: Option<&[wire::Acl<'_>]>) -> bool {
    acl.is_some_and(|list| {
        list.iter().any(|entry| entry.id.scheme() == "world" && entry.perms == wire::Perms::ALL)
    })
}
