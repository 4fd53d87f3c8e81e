//! The digest that another server's transactions would give a tree, without applying them.
//!
//! The tree cannot roll back, so this is how a learner checks transactions that it may yet reject.
//! The overlay is exact only in what the digest covers: paths, data and stats.

use base::Zxid;
use wire::{ErrorCode, LogEntry, OpCode, Txn, TxnHeader};

use super::apply::{Creation, count_child};
use super::overlay::{Overlay, PendingNode};
use super::prepare::parent_of;
use crate::state::tree::Tree;

/// The digest of a tree after transactions that it has not applied yet.
pub struct DigestForecast {
    overlay: Overlay,
    last: Zxid,
    is_portable: bool,
}

impl DigestForecast {
    /// Starts at the present state of `tree`.
    #[must_use]
    pub fn new(tree: &Tree) -> DigestForecast {
        DigestForecast {
            overlay: Overlay::new(tree),
            last: tree.last_zxid(),
            is_portable: tree.has_portable_digest(),
        }
    }

    /// The last transaction that the forecast includes.
    #[must_use]
    pub fn last_zxid(&self) -> Zxid {
        self.last
    }

    /// The digest after that transaction.
    #[must_use]
    pub fn digest(&self) -> u64 {
        self.overlay.digest()
    }

    /// What [`Tree::has_portable_digest`] will return after that transaction.
    #[must_use]
    pub fn is_portable(&self) -> bool {
        self.is_portable
    }

    /// Includes the next transaction. `tree` may have applied the earlier ones meanwhile.
    pub fn add(&mut self, tree: &Tree, entry: &LogEntry<'_>) {
        self.overlay.prune_applied(tree.last_zxid());
        self.last = entry.header.zxid;

        // An operation that does not fit the tree changes nothing, which the digest then shows.
        let _ = self.add_txn(tree, &entry.header, &entry.txn);
    }

    fn add_txn(&mut self, tree: &Tree, header: &TxnHeader, txn: &Txn<'_>) -> Result<(), ErrorCode> {
        match txn {
            Txn::Create(create) | Txn::Create2(create) => {
                self.create(tree, header, &Creation::node(create, header.session, false))
            }
            Txn::CreateContainer(create) => self.create(tree, header, &Creation::container(create)),
            Txn::CreateTtl(create) => self.create(tree, header, &Creation::with_ttl(create)),
            Txn::Delete(delete) | Txn::DeleteContainer(delete) => self.delete(tree, &delete.path),
            Txn::SetData(set) => self.update(tree, &set.path, |node| {
                let prefix = tree.digest_prefix(&set.path, set.data);
                node.set_data(prefix, set.version, header.zxid, header.time_ms);
            }),
            Txn::SetAcl(set) => self.update(tree, &set.path, |node| {
                node.update_stat(|stat| stat.aversion = set.version)
            }),
            Txn::CloseSession(_) => {
                let paths = self.overlay.ephemerals(tree, header.session);
                paths.iter().try_for_each(|path| self.delete(tree, path))
            }
            Txn::Multi(parts) if parts.iter().any(|part| part.op == OpCode::Error.code()) => Ok(()),
            Txn::Multi(parts) => {
                let mut txns = parts.iter().filter_map(|part| part.txn(tree.options().limits).ok());
                txns.try_for_each(|txn| self.add_txn(tree, header, &txn))
            }
            // The digest does not cover `/zookeeper/config`.
            Txn::Reconfig(_) | Txn::Check(_) | Txn::CreateSession(_) | Txn::Error(_) => Ok(()),
        }
    }

    fn create(
        &mut self,
        tree: &Tree,
        header: &TxnHeader,
        creation: &Creation<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let path = creation.path;
        if self.overlay.node(tree, path).is_ok() {
            return Err(ErrorCode::NodeExists);
        }

        let parent_path = parent_of(path)?;
        let mut parent = self.overlay.node(tree, parent_path)?;
        parent.update_stat(|stat| count_child(stat, creation.parent_cversion, header.zxid));

        let prefix = tree.digest_prefix(path, creation.data);
        let node = PendingNode::new(creation.stat(header), parent.acl.clone(), prefix, 0);

        self.overlay.change(tree, parent_path, header.zxid, parent);
        self.overlay.change(tree, path, header.zxid, node);
        self.is_portable &= path.is_ascii();
        Ok(())
    }

    fn delete(&mut self, tree: &Tree, path: &str) -> Result<(), ErrorCode> {
        let zxid = self.last;
        self.update(tree, parent_of(path)?, |parent| parent.update_stat(|stat| stat.pzxid = zxid))?;
        self.update(tree, path, |node| node.exists = false)
    }

    fn update(
        &mut self,
        tree: &Tree,
        path: &str,
        change: impl FnOnce(&mut PendingNode),
    ) -> Result<(), ErrorCode> {
        let mut node = self.overlay.node(tree, path)?;
        change(&mut node);
        self.overlay.change(tree, path, self.last, node);
        Ok(())
    }
}
