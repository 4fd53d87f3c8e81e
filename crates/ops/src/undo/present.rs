//! Reads the subtree that an undo changes.

use std::collections::{BTreeMap, BTreeSet};

use rookeeper_client::{Acl, Client, ReadError, Stat};
use tools::history::Znode;
use tools::{CommandError, CommandResult};

use super::{Past, ancestors, is_within};
use crate::subtree::{Subtree, error_of, for_each};
use crate::{PathContext, Progress};

/// A znode that an undo may write.
pub(super) struct Current {
    pub(super) data: Option<Vec<u8>>,
    pub(super) acl: Vec<Acl<'static>>,
    pub(super) stat: Stat,
}

impl Current {
    /// Whether the ACL is that of `past`. `None` if only digest hashes could tell, which a client
    /// without ADMIN permission does not get.
    pub(super) fn has_acl_of(&self, past: &Znode) -> Option<bool> {
        let is_masked = |now: &Acl<'_>, then: &Acl<'_>| {
            let user = now.id.name().strip_suffix('x').filter(|user| user.ends_with(':'));
            (now.perms, now.id.scheme(), then.id.scheme()) == (then.perms, "digest", "digest")
                && user.is_some_and(|user| then.id.name().starts_with(user))
        };
        let may_be_equal = self.acl.len() == past.acl.len()
            && self
                .acl
                .iter()
                .zip(&*past.acl)
                .all(|(now, then)| now == then || is_masked(now, then));
        let is_untouched =
            (self.stat.czxid, self.stat.aversion) == (past.stat.czxid, past.stat.aversion);
        (!may_be_equal || is_untouched || *self.acl == *past.acl).then_some(may_be_equal)
    }
}

/// The znodes of a subtree, by the client's path.
#[derive(Default)]
pub(super) struct Present {
    pub(super) znodes: BTreeMap<String, Current>,
    pub(super) ephemerals: BTreeSet<String>,
    /// Their descendants are unknown.
    pub(super) unreadable: BTreeSet<String>,
    /// The roots of the subtrees that were left out on request.
    pub(super) excluded: Vec<String>,
}

impl Present {
    pub(super) async fn read(client: &Client, past: &Past) -> CommandResult<Present> {
        let (root, mut present) = (&past.root, Present::default());
        if client.exists(root).await.for_path(root)?.is_none() {
            return check_creatable(client, past).await.map(|()| present);
        }
        let mut paths = Subtree::load(client, root).await?.readable_paths()?;
        paths.retain(|path| !past.chroot.is_reserved(path));
        let mut progress = Progress::new("reading", paths.len());
        let all = for_each(&mut progress, paths, error_of, |path| {
            let client = client.clone();
            async move {
                match tokio::try_join!(client.get(&path), client.acl(&path)) {
                    read @ (Ok(_) | Err(ReadError::NoNode | ReadError::NoAuth)) => Ok((path, read)),
                    Err(error) => Err(error).for_path(&path),
                }
            }
        });
        for read in all.await {
            match read? {
                (path, Ok((node, _))) if node.stat.ephemeral_owner != 0 => {
                    present.ephemerals.insert(path);
                }
                (path, Ok((node, (acl, Stat { aversion, .. })))) => {
                    let (data, stat) = ((!node.is_null).then_some(node.data), node.stat);
                    let stat = Stat { aversion, ..stat };
                    present.znodes.insert(path, Current { data, acl, stat });
                }
                (_, Err(ReadError::NoNode)) => {}
                (path, Err(_)) => {
                    present.unreadable.insert(path);
                }
            }
        }
        Ok(present)
    }

    pub(super) fn exclude(&mut self, roots: &[String]) {
        let stays = |path: &String| !roots.iter().any(|root| is_within(path, root));
        self.znodes.retain(|path, _| stays(path));
        self.unreadable.retain(stays);
        self.excluded = roots.to_vec();
    }

    /// True if the path is, or is below, a znode that an undo leaves alone.
    pub(super) fn is_blocked(&self, path: &str) -> bool {
        let is_blocked =
            |path: &str| self.ephemerals.contains(path) || self.unreadable.contains(path);
        is_blocked(path) || ancestors(path).any(is_blocked)
    }
}

/// Checks a root that does not exist.
async fn check_creatable(client: &Client, past: &Past) -> CommandResult {
    let Past { root, at, .. } = past;
    if past.znodes.is_empty() {
        return Ok(());
    }
    let mut missing = None;
    for ancestor in ancestors(root) {
        match client.exists(ancestor).await {
            Ok(None) => missing = Some(ancestor),
            // The write reports any error that matters.
            Ok(Some(_)) | Err(_) => break,
        }
    }
    missing.map_or(Ok(()), |missing| {
        Err(CommandError::new(format!(
            "{root} cannot return to {at}, because {missing} does not exist; undo or create that"
        )))
    })
}
