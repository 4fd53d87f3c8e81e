//! Reads the subtree that an undo changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use command::{CommandError, CommandResult};
use inspect::history::Znode;
use rookeeper_client::{Acl, Client, Stat};

use super::Past;
use super::path_map::PathMap;
use crate::PathContext;
use crate::paths::{ancestors, is_within};
use crate::subtree::batch::{Versions, missing_ancestors};
use crate::subtree::{self, Detail, Entry, Found, Rules, Walk, counter_of};

/// A znode that an undo may write. Its data is compared as it arrives, and is not kept.
pub(super) struct Current {
    /// `None` for null data.
    pub(super) data_bytes: Option<usize>,
    pub(super) has_past_data: bool,
    pub(super) acl: Arc<[Acl<'static>]>,
    pub(super) stat: Versions,
    pub(super) ctime: i64,
    pub(super) mtime: i64,
    pub(super) counter: u32,
}

impl Current {
    fn new(read: &subtree::Znode, then: Option<&Znode>, previous: Option<&Current>) -> Current {
        // Most znodes have their old ACL, or that of their neighbor.
        let known = [then.map(|it| &it.acl), previous.map(|it| &it.acl)];
        let acl = read.acl.as_deref().map_or(&[][..], Vec::as_slice);
        let shared = known.into_iter().flatten().find(|known| known[..] == *acl);

        let Stat { czxid, mzxid, version, aversion, ctime, mtime, .. } = read.stat;
        Current {
            data_bytes: read.data.as_ref().map(Vec::len),
            has_past_data: then.is_some_and(|then| then.data == read.data),
            acl: shared.map_or_else(|| Arc::from(acl), Arc::clone),
            stat: Versions { czxid, mzxid, version, aversion },
            ctime,
            mtime,
            counter: counter_of(&read.stat),
        }
    }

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
    pub(super) znodes: PathMap<Current>,
    /// On request, the data that differs from the past.
    pub(super) values: BTreeMap<Arc<str>, Vec<u8>>,
    pub(super) ephemerals: BTreeSet<String>,
    /// Their descendants are unknown.
    pub(super) unreadable: BTreeSet<String>,
    /// The roots of the subtrees that were left out on request.
    pub(super) excluded: Vec<String>,
}

impl Present {
    pub(super) async fn read(
        client: &Client,
        past: &Past,
        keeps_values: bool,
    ) -> CommandResult<Present> {
        let root = &past.root;
        let mut present = Present::default();
        if client.exists(root).await.for_path(root)?.is_none() {
            return check_creatable(client, past).await.map(|()| present);
        }

        let skips_reserved = past.chroot.is_reserved("/zookeeper");
        let rules = Rules { skips_reserved, ..Rules::new(Detail::PersistentData) };
        let mut walk = Walk::start(client, &[root], rules);

        let mut entries: Vec<(Arc<str>, Current)> = Vec::new();
        while let Some(Entry { path, found }) = walk.next().await? {
            match found {
                Found::Znode(znode) if znode.stat.ephemeral_owner != 0 => {
                    present.ephemerals.insert(path);
                }
                Found::Znode(znode) => {
                    let (path, then) = past.znodes.share(&path);
                    let previous = entries.last().map(|(_, previous)| previous);
                    let current = Current::new(&znode, then.map(Box::as_ref), previous);
                    if keeps_values && !current.has_past_data {
                        present.values.insert(Arc::clone(&path), znode.data.unwrap_or_default());
                    }
                    entries.push((path, current));
                }
                Found::Unreadable | Found::Name => drop(present.unreadable.insert(path)),
            }
        }

        present.znodes = PathMap::new(entries);
        Ok(present)
    }

    pub(super) fn exclude(&mut self, roots: &[String]) {
        let stays = |path: &str| !roots.iter().any(|root| is_within(path, root));
        self.znodes.retain(stays);
        self.unreadable.retain(|path| stays(path));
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

    topmost_missing(client, root).await.map_or(Ok(()), |missing| {
        Err(CommandError::new(format!(
            "{root} cannot return to {at}, because {missing} does not exist; undo or create that"
        )))
    })
}

/// The highest ancestor of `path` that does not exist.
pub async fn topmost_missing<'p>(client: &Client, path: &'p str) -> Option<&'p str> {
    missing_ancestors(client, path).await.first().copied()
}
