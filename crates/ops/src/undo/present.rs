//! Reads the subtree that an undo changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use base::Zxid;
use command::{CommandError, CommandResult};
use inspect::history::Znode;
use rookeeper_client::{Acl, Client, ReadError, Stat};

use super::path_map::PathMap;
use super::{Past, ancestors, is_within};
use crate::PathContext;
use crate::subtree::{SubtreeStream, child_names, counter_of};

/// The part of a stat that reveals a concurrent change.
#[derive(Clone, Copy)]
pub(super) struct Versions {
    pub(super) czxid: Zxid,
    pub(super) mzxid: Zxid,
    pub(super) version: i32,
    pub(super) aversion: i32,
}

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
    fn new(read: &ReadZnode, then: Option<&Znode>, previous: Option<&Current>) -> Current {
        // Most znodes have their old ACL, or that of their neighbor.
        let known = [then.map(|it| &it.acl), previous.map(|it| &it.acl)];
        let shared = known.into_iter().flatten().find(|acl| acl[..] == read.acl[..]);

        let Stat { czxid, mzxid, version, aversion, ctime, mtime, .. } = read.stat;
        Current {
            data_bytes: read.data.as_ref().map(Vec::len),
            has_past_data: then.is_some_and(|then| then.data == read.data),
            acl: shared.map_or_else(|| Arc::from(read.acl.as_slice()), Arc::clone),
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

        let has_reserved_child = past.chroot.is_reserved("/zookeeper");
        let read = move |client: Client, path: String| async move {
            let (found, mut names) = match find(&client, &path).await {
                Err(ReadError::NoNode) => (Found::Nothing, Vec::new()),
                Err(ReadError::NoAuth) => (Found::Unreadable, Vec::new()),
                found => found.for_path(&path)?,
            };
            if has_reserved_child && path == "/" {
                names.retain(|name| name != "zookeeper");
            }
            Ok((found, names))
        };

        let bytes_of = |found: &Found| match found {
            Found::Znode(znode) => znode.data.as_ref().map_or(0, Vec::len),
            Found::Ephemeral | Found::Unreadable | Found::Nothing => 0,
        };
        let mut stream = SubtreeStream::open(client, root, bytes_of, read).await?;

        let mut entries: Vec<(Arc<str>, Current)> = Vec::new();
        while let Some((path, found)) = stream.next().await? {
            match found {
                Found::Znode(znode) => {
                    let (path, then) = past.znodes.share(&path);
                    let previous = entries.last().map(|(_, previous)| previous);
                    let current = Current::new(&znode, then.map(Box::as_ref), previous);
                    if keeps_values && !current.has_past_data {
                        present.values.insert(Arc::clone(&path), znode.data.unwrap_or_default());
                    }
                    entries.push((path, current));
                }
                Found::Ephemeral => drop(present.ephemerals.insert(path)),
                Found::Unreadable => drop(present.unreadable.insert(path)),
                Found::Nothing => {}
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

/// A znode as the server has sent it.
struct ReadZnode {
    data: Option<Vec<u8>>,
    acl: Vec<Acl<'static>>,
    stat: Stat,
}

/// What an undo finds at a path.
enum Found {
    Znode(ReadZnode),
    Ephemeral,
    Unreadable,
    /// The znode was deleted after its parent was listed.
    Nothing,
}

/// Reads a znode, and the names of its children.
async fn find(client: &Client, path: &str) -> Result<(Found, Vec<String>), ReadError> {
    let (node, (acl, acl_stat)) = tokio::try_join!(client.get(path), client.acl(path))?;
    if node.stat.ephemeral_owner != 0 {
        return Ok((Found::Ephemeral, Vec::new()));
    }

    let names = match node.stat.num_children {
        0 => Vec::new(),
        _ => child_names(client, path).await?,
    };

    // Each version must be that of the value which was read with it.
    let stat = Stat { aversion: acl_stat.aversion, ..node.stat };
    let data = (!node.is_null).then_some(node.data);
    Ok((Found::Znode(ReadZnode { data, acl, stat }), names))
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
    let mut missing = None;
    for ancestor in ancestors(path) {
        match client.exists(ancestor).await {
            Ok(None) => missing = Some(ancestor),
            // The write reports any error that matters.
            Ok(Some(_)) | Err(_) => break,
        }
    }
    missing
}
