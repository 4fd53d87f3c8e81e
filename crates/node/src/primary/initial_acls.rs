//! Restricts the built-in znodes of a new tree to one user (`rookeeper.initialOwner`).
//!
//! The changes are ordinary transactions, because members that start from different trees cannot
//! join. They are the first of the primary's epoch, so no client's write precedes them.

use alloc::string::String;
use alloc::vec;

use base::{Now, SessionId, Zxid};
use tree::Tree;
use wire::{Acl, Id, Perms, SetAclRequest, WriteRequest};

use super::{Caller, Preparer};

/// The root is last: if a primary fails before that is committed, the next one sets the rest.
const PATHS: [&str; 3] = ["/zookeeper/quota", "/zookeeper", "/"];

impl Preparer {
    /// Does nothing once the root has had a child or another ACL, because clients may then depend
    /// on its ACL.
    pub(super) fn prepare_initial_acls(&mut self, tree: &Tree, now: Now, owner: &str) {
        let stat = |path: &str| tree.node(path).map(|node| node.stat_persisted());
        if !stat("/").is_some_and(|root| root.aversion == 0 && root.pzxid == Zxid::ZERO) {
            return;
        }

        for path in PATHS.into_iter().filter(|path| stat(path).is_some_and(|it| it.aversion == 0)) {
            let acl = vec![Acl { perms: Perms::ALL, id: Id::new("sasl", String::from(owner)) }];
            let request = SetAclRequest { path: path.into(), acl: Some(acl), version: 0 };
            let request = WriteRequest::SetAcl(request);
            self.prepare(tree, now, Caller::server(SessionId::NONE), &request);
        }
    }
}
