//! Turns the tree of a backup into the first state of a new history.

use alloc::vec::Vec;

use base::{SessionId, Zxid};
use wire::{OpCode, Txn, TxnHeader};

use crate::state::owner::{TTL_MS_MAX, is_ttl_owner};
use crate::state::tree::Tree;

impl Tree {
    /// Removes all sessions and ephemeral znodes, and makes `zxid` the last zxid. Choose it above
    /// every zxid in the tree: it becomes the `pzxid` of the parents of the removed znodes.
    ///
    /// Equal trees give equal results. Container and TTL znodes stay, whatever the tree's options.
    pub fn restart_without_sessions(&mut self, zxid: Zxid) {
        // A tree without extended types takes the owner of a TTL znode for a session (C-033).
        let is_ttl = |owner: SessionId| is_ttl_owner(owner) || owner.0 & !TTL_MS_MAX == i64::MIN;
        let owners = self.ephemeral_owners().filter(|owner| !is_ttl(*owner));
        let sessions: Vec<SessionId> = self.sessions().map(|(id, _)| id).chain(owners).collect();
        base::mutant!(RestoreKeepsSessions, let sessions = Vec::new());

        for session in sessions {
            let op = OpCode::CloseSession.code();
            let header = TxnHeader { session, cxid: 0, zxid, time_ms: 0, op };
            self.apply(&header, &Txn::CloseSession(None), &mut |_| {});
        }

        self.last_zxid = zxid;
        self.digest_log.clear();
    }
}

#[cfg(test)]
mod tests {
    use wire::StatPersisted;

    use super::*;
    use crate::{Loader, NodeDigest, Options, Owner};

    #[test]
    fn only_sessions_and_ephemerals_are_removed() {
        let nodes = [
            ("/a", 0, true),
            ("/a/ephemeral", 7, false),
            ("/a/orphan", 8, false),
            ("/container", Owner::Container.write(), true),
            ("/ttl", Owner::Ttl(1000).write(), true),
            ("/ttl-353", i64::MIN + 1000, true),
        ];
        let mut loader = Loader::new(Options::default());
        loader.session(SessionId(7), 1000);
        loader.session(SessionId(9), 1000);
        for (path, ephemeral_owner, _) in nodes {
            let stat = StatPersisted { ephemeral_owner, ..StatPersisted::default() };
            loader.node(path, None, -1, stat, NodeDigest::of(path, None, &stat)).unwrap();
        }
        let (mut tree, zxid) = (loader.finish(Zxid(5)).unwrap(), Zxid(3 << 32));
        tree.restart_without_sessions(zxid);
        for (path, _, stays) in nodes {
            assert_eq!(tree.node(path).is_some(), stays, "{path}");
        }
        assert_eq!((tree.last_zxid(), tree.sessions().count()), (zxid, 0));
        assert_eq!(tree.node("/a").unwrap().stat().pzxid, zxid);
        assert_eq!(tree.digest_log().count(), 0);
    }
}
