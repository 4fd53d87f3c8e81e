//! Builds a tree from the sessions, ACLs and nodes of a snapshot.
//!
//! Parents must come before their children. Depth-first order is the fast path: it needs no
//! lookups, so the index is built in bulk at the end.

use alloc::string::String;
use alloc::vec::Vec;

use base::{SessionId, Zxid, mutant};
use foldhash::quality::FixedState;
use hashbrown::HashMap;
use wire::{Acl, StatPersisted};

use crate::acl::table::AclId;
use crate::state::digest::NodeDigest;
use crate::state::options::Options;
use crate::state::quota;
use crate::state::tree::{NewNode, Tree};
use crate::store::NodeId;
use crate::store::index::IndexBuilder;

/// Why the loaded nodes do not form a tree.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum LoadError {
    /// A node without a parent.
    #[error("node {path} comes before its parent")]
    NoParent {
        /// The node's path.
        path: String,
    },
    /// Two nodes have the same path.
    #[error("duplicate node {path}")]
    Duplicate {
        /// The path.
        path: String,
    },
}

/// An ACL that denies access to everyone but the super user.
#[must_use]
pub fn deny_all_acl() -> [Acl<'static>; 1] {
    [Acl::world(0)]
}

/// The last loaded node and its ancestors. Snapshots are written depth first, so the next node's
/// parent is among them.
#[derive(Default)]
struct AncestorStack {
    path: String,
    /// The nodes from the top down, each with the length of its path.
    nodes: Vec<(usize, NodeId)>,
}

impl AncestorStack {
    /// Pops up to the node at `path` and returns it. Clears the stack if that node is not on it.
    fn climb_to(&mut self, path: &str) -> Option<NodeId> {
        while self.nodes.pop_if(|(len, _)| *len > path.len()).is_some() {}

        let top = self.nodes.last().filter(|(len, _)| self.path.get(..*len) == Some(path));
        let found = top.map(|(_, id)| *id);
        if found.is_none() {
            self.nodes.clear();
        }
        found
    }

    /// Pushes a child of the node on top.
    fn descend_to(&mut self, path: &str, id: NodeId) {
        self.path.clear();
        self.path.push_str(path);
        self.nodes.push((path.len(), id));
    }
}

/// Builds a tree from a snapshot.
pub struct Loader {
    tree: Tree,
    ancestors: AncestorStack,
    /// Collects all nodes for bulk indexing, until a parent has to be looked up by path.
    index_builder: Option<IndexBuilder>,
    /// The lists by snapshot id. The loader holds one reference to each.
    acls: HashMap<i64, AclId, FixedState>,
    missing_acls: Vec<String>,
}

impl Loader {
    /// Starts with a tree that has only a root.
    #[must_use]
    pub fn new(options: Options) -> Loader {
        let hasher = FixedState::with_seed(options.hash_seed);
        Loader {
            tree: Tree::root_only(options),
            ancestors: AncestorStack::default(),
            index_builder: Some(IndexBuilder::new()),
            acls: HashMap::with_hasher(hasher),
            missing_acls: Vec::new(),
        }
    }

    /// Adds a session with its timeout in milliseconds.
    pub fn session(&mut self, session: SessionId, timeout_ms: i32) {
        self.tree.sessions.insert(session, timeout_ms);
    }

    /// Adds an ACL under its snapshot id.
    pub fn acl(&mut self, id: i64, list: &[Acl<'static>]) {
        let list = self.tree.acls.acquire(Some(list));
        if let Some(before) = self.acls.insert(id, list) {
            self.tree.acls.release(before);
        }
    }

    /// Adds a node. `digest` must be its [`NodeDigest::of`]. The root has the empty path, and every
    /// other node must come after its parent.
    ///
    /// A node with an unknown ACL id gets [`deny_all_acl`]. Java writes the ACLs before the nodes
    /// while transactions continue, so a missing ACL is in the log that follows (ZOOKEEPER-4846,
    /// C-024).
    ///
    /// # Errors
    /// Returns an error if the parent is missing, or if a duplicate path is detected.
    pub fn node(
        &mut self,
        path: &str,
        data: Option<&[u8]>,
        acl_id: i64,
        stat: StatPersisted,
        digest: NodeDigest,
    ) -> Result<(), LoadError> {
        self.tree.record_counter(path, stat.cversion);
        if path.is_empty() {
            let acl = self.acl_of(path, acl_id);
            self.tree.store.set_acl(NodeId::ROOT, acl);
            self.tree.update_data(NodeId::ROOT, "", data, |root| *root = stat);
            return Ok(());
        }

        let no_parent = || LoadError::NoParent { path: path.into() };
        let (parent, name) = wire::path::split(path).ok_or_else(no_parent)?;
        let parent = self.find_parent(parent)?.ok_or_else(no_parent)?;

        let acl = self.acl_of(path, acl_id);
        let digest = if self.tree.options.digest_disabled { NodeDigest::default() } else { digest };
        let new_node = NewNode { path, name, data, acl, stat, digest };
        let id = self.tree.insert_unindexed(parent, &new_node);

        self.index_node(id, path)?;
        self.ancestors.descend_to(path, id);
        Ok(())
    }

    /// Adds a node to the index, or to its builder, which finds duplicates only when it builds.
    fn index_node(&mut self, id: NodeId, path: &str) -> Result<(), LoadError> {
        let store = &mut self.tree.store;
        if let Some(index_builder) = &mut self.index_builder {
            store.add_to_builder(id, path, index_builder);
            return Ok(());
        }

        let lookup = store.lookup(path);
        if lookup.node.is_some() {
            return Err(LoadError::Duplicate { path: path.into() });
        }
        store.index(id, lookup);
        Ok(())
    }

    fn find_parent(&mut self, path: &str) -> Result<Option<NodeId>, LoadError> {
        match self.ancestors.climb_to(path) {
            Some(parent) => Ok(Some(parent)),
            None if path == "/" => Ok(Some(NodeId::ROOT)),
            None => {
                // The order is not depth first, so only a lookup by path can find the parent.
                self.build_index()?;
                Ok(self.tree.store.find_parent(path))
            }
        }
    }

    fn build_index(&mut self) -> Result<(), LoadError> {
        let Some(index_builder) = self.index_builder.take() else { return Ok(()) };
        self.tree.store.build_index(index_builder).map_err(|path| LoadError::Duplicate { path })
    }

    /// Adds a reference to the list with the snapshot id `number`.
    fn acl_of(&mut self, path: &str, number: i64) -> AclId {
        let acls = &mut self.tree.acls;
        match (number, self.acls.get(&number)) {
            (_, Some(id)) => {
                // Without a reference for each node, a list in use would be freed (ZOOKEEPER-3306).
                mutant!(AclUsesUncounted, return *id);
                acls.add_ref(*id)
            }
            (-1, None) => AclId::OPEN,
            (_, None) => {
                self.missing_acls.push(path.into());
                acls.acquire(Some(&deny_all_acl()))
            }
        }
    }

    /// The paths of the nodes so far whose ACL id is unknown.
    #[must_use]
    pub fn missing_acls(&self) -> &[String] {
        &self.missing_acls
    }

    /// Returns the tree as of the transaction `last_zxid`, with quota usage recounted.
    ///
    /// # Errors
    /// Returns an error if two nodes have the same path.
    pub fn finish(mut self, last_zxid: Zxid) -> Result<Tree, LoadError> {
        self.build_index()?;
        self.tree.last_zxid = last_zxid;

        // Without the loader's references, the lists that no node uses are freed.
        for (_, list) in self.acls.drain() {
            self.tree.acls.release(list);
        }

        for (quota_path, name) in self.quota_nodes() {
            match name {
                quota::LIMITS => self.tree.limited.insert(&quota_path),
                _ => self.tree.recount_quota(&quota_path),
            }
        }

        Ok(self.tree)
    }

    /// The paths that have a limits or stats node, each with the name of that node.
    fn quota_nodes(&self) -> Vec<(String, &'static str)> {
        let store = &self.tree.store;
        let Some(top) = store.find(quota::ROOT) else {
            return Vec::new();
        };

        let mut found = Vec::new();
        for id in store.subtree(top).skip(1) {
            let name = [quota::LIMITS, quota::STATS]
                .into_iter()
                .find(|name| store.node(id).name() == *name);
            let parent = store.path(store.node(id).links().parent);
            if let (Some(name), Some(quota_path)) = (name, quota::limited_path(&parent)) {
                found.push((quota_path.into(), name));
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn load(paths: &[&str]) -> Result<Tree, LoadError> {
        let mut loader = Loader::new(Options::default());
        for path in paths {
            let (data, stat) = (Some(path.as_bytes()), StatPersisted::default());
            loader.node(path, data, -1, stat, NodeDigest::of(path, data, &stat))?;
        }
        loader.finish(Zxid::ZERO)
    }

    #[test]
    fn loads_any_order_with_parents_first() {
        let depth_first = ["/a", "/a/x", "/a/x/1", "/a/y", "/ab", "/ab/x", "/b", "/b/x", "/b/x/1"];
        let breadth_first =
            ["/a", "/ab", "/b", "/a/x", "/b/x", "/a/y", "/ab/x", "/a/x/1", "/b/x/1"];
        for order in [depth_first, breadth_first] {
            let tree = load(&order).unwrap();
            for path in order {
                assert_eq!(tree.node(path).unwrap().data(), Some(path.as_bytes()));
            }
        }
    }

    #[test]
    fn rejects_orphans_and_duplicates() {
        let refused = |paths: &[&str]| load(paths).err();
        assert_eq!(refused(&["/a", "/b/x"]), Some(LoadError::NoParent { path: "/b/x".into() }));
        let twice = Some(LoadError::Duplicate { path: "/a/x".into() });
        assert_eq!(refused(&["/a", "/a/x", "/a/x"]), twice);
        assert_eq!(refused(&["/a", "/a/x", "/b", "/a/x", "/a/x/1"]), twice);
    }
}
