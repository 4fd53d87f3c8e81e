//! Selects the znodes that one session has deleted, as other clients have left them.
//!
//! A recursive delete takes time, and may be repeated. A znode that another client has created or
//! set meanwhile differs from the moment of the undo, and that write must not be lost.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use base::SessionId;
use inspect::history::{Change, Operation, Znode};
use tree::Owner;
use wire::StatPersisted;
use wire::counter::INTERIM_CHILD;

use super::past::PastZnodes;
use crate::acl::parse_entry_strictly;
use crate::paths::{ancestors, is_within, parent_of};

/// Limits an undo to the znodes that one session has deleted, and their ancestors.
pub struct DeletedBy {
    /// The session.
    pub session: SessionId,
    /// The client's path of the subtree in which its deletes count.
    pub root: String,
}

/// A znode that was written after the moment.
struct Newer {
    znode: Znode,
    /// True if the session itself has created it. Its delete then only reverts that.
    is_own: bool,
}

/// Follows the changes after the moment.
#[derive(Default)]
pub(super) struct DeletedZnodes {
    /// The znodes that still exist, and the ancestors of deleted ones.
    newer: HashMap<Arc<str>, Newer>,
    deleted: HashSet<Arc<str>>,
    /// The deleted znodes that the moment lacks, or has in another state.
    changed: HashMap<Arc<str>, Znode>,
    ancestors: HashSet<Arc<str>>,
}

impl DeletedZnodes {
    /// Takes in a change with values, whose path for the client is `path`.
    pub(super) fn follow(
        &mut self,
        by: &DeletedBy,
        change: Change,
        path: &str,
        past: &PastZnodes,
    ) -> Result<(), String> {
        if let Some((counter, parent)) = change.parent_counter.zip(parent_of(path)) {
            let newer = self.newer.get_mut(parent).map(|it| &mut it.znode);
            for znode in newer.into_iter().chain(self.changed.get_mut(parent)) {
                znode.stat.cversion = znode.stat.cversion.max(counter);
            }
        }

        if change.is_ephemeral || path.ends_with(INTERIM_CHILD) {
            return Ok(());
        }

        let is_own = change.session == by.session;
        let (path, then) = past.share(path);
        match change.operation {
            Operation::Create => {
                self.newer.insert(path, Newer { znode: created(change)?, is_own });
            }
            Operation::SetData | Operation::SetAcl if !is_own => {
                let known = self.newer.remove(&path).map(|it| it.znode);
                if let Some(znode) = known.or_else(|| then.map(|it| Znode::clone(it))) {
                    self.newer.insert(path, Newer { znode: with_value(znode, change)?, is_own });
                }
            }
            Operation::Delete if is_own && is_within(&path, &by.root) => {
                self.select(path, then.is_some(), past)
            }
            Operation::Delete if !self.ancestors.contains(&path) => drop(self.newer.remove(&path)),
            Operation::SetData | Operation::SetAcl | Operation::Delete | Operation::Reconfig => {}
        }
        Ok(())
    }

    fn select(&mut self, path: Arc<str>, has_existed: bool, past: &PastZnodes) {
        let is_needed = !has_existed && self.ancestors.contains(&path);
        match self.newer.remove(&path).filter(|it| !it.is_own || is_needed) {
            Some(newer) => self.replace(&path, newer.znode),
            None if has_existed => {}
            None => return,
        }

        for ancestor in ancestors(&path) {
            if self.ancestors.contains(ancestor) {
                break;
            }
            self.ancestors.insert(past.share(ancestor).0);
        }
        self.deleted.insert(path);
    }

    /// A parent that a client has created again without data must not displace the lost znode.
    fn replace(&mut self, path: &Arc<str>, mut znode: Znode) {
        if self.deleted.contains(path) && znode.data.as_ref().is_none_or(Vec::is_empty) {
            return;
        }

        let counter = self.changed.get(path).map_or(0, |it| it.stat.cversion);
        znode.stat.cversion = znode.stat.cversion.max(counter);
        self.changed.insert(Arc::clone(path), znode);
    }

    /// Puts the newer states into `past`. Returns the paths to restore.
    pub(super) fn finish(mut self, past: &mut PastZnodes) -> HashSet<Arc<str>> {
        let is_only_ancestor = |it: &str| self.ancestors.contains(it) && !self.deleted.contains(it);
        let ancestors = self.newer.into_iter().filter(|(path, _)| is_only_ancestor(path));
        self.changed.extend(ancestors.map(|(path, newer)| (path, newer.znode)));

        let mut added = Vec::new();
        for (path, mut znode) in self.changed {
            match past.get_mut(&path) {
                Some(then) => {
                    // The old stamps still show that the servers are those of the history.
                    let cversion = znode.stat.cversion.max(then.stat.cversion);
                    znode.stat = StatPersisted {
                        cversion,
                        ephemeral_owner: znode.stat.ephemeral_owner,
                        ..then.stat
                    };
                    **then = znode;
                }
                None => added.push((path, Box::new(znode))),
            }
        }
        past.extend(added);

        self.deleted.extend(self.ancestors.into_iter().filter(|path| past.contains_key(path)));
        self.deleted
    }
}

fn created(change: Change) -> Result<Znode, String> {
    let owner = match (change.is_container, change.ttl_ms) {
        (true, _) => Owner::Container,
        (false, Some(ttl_ms)) => Owner::Ttl(ttl_ms),
        (false, None) => Owner::Persistent,
    };
    let stat = StatPersisted {
        czxid: change.zxid,
        ctime: change.time_ms,
        ephemeral_owner: owner.write(),
        ..StatPersisted::default()
    };
    with_value(Znode { data: None, acl: Arc::default(), stat }, change)
}

fn with_value(mut znode: Znode, change: Change) -> Result<Znode, String> {
    let value =
        change.after.ok_or_else(|| format!("the new value of {} is unknown", change.path))?;
    if let Some(data) = value.data {
        znode.data = data.0;
    }
    if let Some(acl) = value.acl {
        znode.acl =
            acl.iter().map(|entry| parse_entry_strictly(entry)).collect::<Result<_, _>>()?;
    }
    Ok(znode)
}
