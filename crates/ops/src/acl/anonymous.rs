//! What clients without a login may do, summed up by subtree.

use std::collections::{BTreeMap, HashMap};

use command::CommandResult;
use inspect::acl::letters;
use rookeeper_client::{Acl, Client};
use serde::Serialize;

use super::or_open;
use super::saved::walk_acls;
use crate::paths::parent_of;
use crate::subtree::{Entry, Found, PathSample};

/// The anonymous access to a whole subtree.
#[derive(Default, Serialize)]
pub struct AnonymousAccess {
    /// Its parts, each after the one that contains it.
    pub subtrees: Vec<AnonymousSubtree>,
    /// The znodes that this session may not read. Their descendants may still be open.
    pub unreadable: PathSample,
}

/// Siblings whose access differs in the same way from their parent's, with the descendants that
/// share it.
#[derive(Serialize)]
pub struct AnonymousSubtree {
    /// The path of the first of those siblings.
    pub path: String,
    /// The number of the others.
    pub siblings: u64,
    /// The number of all its znodes.
    pub znodes: u64,
    /// The permissions that need no login.
    #[serde(flatten)]
    pub grants: Grants,
}

/// Permissions as letters from `cdrwa`.
#[derive(Clone, PartialEq, Eq, Hash, Serialize)]
pub struct Grants {
    /// Those of every client.
    pub anyone: String,
    /// The further ones of each address or range.
    pub addresses: BTreeMap<String, String>,
}

impl Grants {
    fn of(acl: &[Acl<'_>]) -> Grants {
        let anyone = acl.iter().filter(|it| it.id.is_anyone()).fold(0, |all, it| all | it.perms);

        let mut addresses = BTreeMap::new();
        for entry in acl.iter().filter(|it| it.id.scheme() == "ip" && it.perms & !anyone != 0) {
            *addresses.entry(entry.id.name()).or_default() |= entry.perms & !anyone;
        }
        let addresses = addresses.into_iter().map(|(ip, perms)| (ip.to_owned(), letters(perms)));
        Grants { anyone: letters(anyone), addresses: addresses.collect() }
    }
}

/// A directory whose descendants may still come.
struct Directory {
    path: String,
    /// The index of its part.
    part: usize,
    /// The parts that its children begin.
    parts_below: HashMap<Grants, usize>,
}

impl AnonymousAccess {
    /// Reads a subtree. Fails if its root does not exist.
    pub async fn read(client: &Client, root: &str) -> CommandResult<AnonymousAccess> {
        let mut walk = walk_acls(client, root, true, false).await?;
        let mut access = AnonymousAccess::default();
        let mut open: Vec<Directory> = Vec::new();

        while let Some(Entry { path, found }) = walk.next().await? {
            let Found::Znode(znode) = found else { continue };

            // `/a-b` comes between `/a` and `/a/b`, so the parent need not be the last directory.
            while open.pop_if(|last| !path.starts_with(&last.path)).is_some() {}
            let parent = open.iter_mut().rfind(|it| Some(&*it.path) == parent_of(&path));

            let part = access.find_part(&path, Grants::of(&or_open(znode.acl)), parent);
            access.subtrees[part].znodes += 1;
            if znode.children > 0 {
                open.push(Directory { path, part, parts_below: HashMap::new() });
            }
        }
        Ok(AnonymousAccess { unreadable: walk.unreadable, ..access })
    }

    /// Returns the index of a znode's part, and adds that if it is new.
    fn find_part(&mut self, path: &str, grants: Grants, parent: Option<&mut Directory>) -> usize {
        let new = self.subtrees.len();
        if let Some(parent) = parent {
            if self.subtrees[parent.part].grants == grants {
                return parent.part;
            }
            if let Some(&part) = parent.parts_below.get(&grants) {
                self.subtrees[part].siblings += 1;
                return part;
            }
            parent.parts_below.insert(grants.clone(), new);
        }

        self.subtrees.push(AnonymousSubtree { path: path.into(), siblings: 0, znodes: 0, grants });
        new
    }
}
