//! Makes sure that no ACL stops an undo partway.
//!
//! A znode gets an interim ACL if its old one would expose what it has now, or forbid the rest of
//! the undo. An ACL that the undo does not restore is never widened, so it must permit the writes.

use std::collections::{HashMap, HashSet};

use command::CommandResult;
use inspect::acl;
use rookeeper_client::{Client, Perms};
use tokio::sync::OnceCell;

use super::Plan;
use super::apply::AclWrite;
use super::present::Present;
use crate::interim_acl::{self, OwnIdentity};
use crate::paths::{ancestors, parent_of};
use crate::permissions::{self, Need, is_open};
use crate::subtree::batch::{Kind, Write};
use crate::subtree::counters::interim_child;
use crate::subtree::try_writes;

impl Plan {
    /// Fails if a present ACL refuses one of the writes.
    pub(super) async fn check_permissions(&self, client: &Client, now: &Present) -> CommandResult {
        let outside = self.writes.iter().map(Write::restored_path).min().and_then(parent_of);
        let is_restricted = |path: &str, perms| match now.znodes.get(path) {
            Some(znode) => !is_open(&znode.acl, perms),
            // Any other znode is one that the undo creates.
            None => Some(path) == outside,
        };

        let mut needs = HashMap::new();
        for (path, perms) in self.writes.iter().map(Write::needs) {
            if is_restricted(path, perms) {
                *needs.entry(path).or_insert(0) |= perms;
            }
        }
        // These ACLs are replaced first, by ones that permit the rest.
        needs.extend(self.first_acls.iter().map(|it| (&*it.path, Perms::ADMIN)));

        let needs = needs.into_iter().map(|(path, perms)| Need { path: path.to_owned(), perms });
        permissions::check(client, needs).await
    }

    /// The permissions that the writes take on the znodes that may get an interim ACL.
    fn needed_perms(&self) -> HashMap<String, i32> {
        let changed: HashSet<&str> = self.first_acls.iter().map(|it| &*it.path).collect();

        let mut needs = HashMap::new();
        for write in &self.writes {
            let (path, perms) = write.needs();
            let is_overwrite = matches!(write.kind, Kind::Set { seen: Some(_), .. });
            if !is_overwrite || changed.contains(path) {
                *needs.entry(path.to_owned()).or_insert(0) |= perms;
            }
        }
        needs
    }

    pub(super) async fn add_interim_acls(
        &mut self,
        client: &Client,
        now: &Present,
    ) -> CommandResult {
        let needs = self.needed_perms();

        // The root's parent is outside of the subtree, and exists.
        let outside =
            self.writes.first().and_then(|it| parent_of(&it.path)).unwrap_or("/").to_owned();
        let set = self
            .first_acls
            .iter_mut()
            .map(|it| (&it.path, &mut it.acl, it.version.wrapping_add(1)));
        let created = self.writes.iter_mut().filter_map(|Write { path, kind }| {
            if let Kind::Create { acl, .. } = kind { Some((&*path, acl, 0)) } else { None }
        });

        let own = OnceCell::new();
        let mut verdicts = HashMap::new();
        for (path, acl, version) in set.chain(created) {
            let perms = needs.get(&**path).copied().unwrap_or(0);
            // The names of children that are to be deleted are hidden like data.
            let replaced =
                now.znodes.get(path).filter(|_| perms & (Perms::WRITE | Perms::DELETE) != 0);
            let common = replaced.and_then(|it| interim_acl::common(&it.acl, acl));
            if common.is_none() && (perms == 0 || is_open(acl, perms)) {
                continue;
            }

            let key = (acl.iter().map(acl::text).collect::<Vec<_>>(), perms);
            if common.is_none() && !verdicts.contains_key(&key) {
                let mut above = std::iter::once(&**path).chain(ancestors(path));
                let base = above.find(|it| now.znodes.contains_key(it)).unwrap_or(&outside);
                // A trial can delete only a child that it has created.
                let perms = if perms & Perms::DELETE == 0 { perms } else { perms | Perms::CREATE };
                let verdict = try_writes(client, &interim_child(base), Some(acl), perms).await?;
                verdicts.insert(key.clone(), verdict);
            }
            if common.is_none() && verdicts[&key] {
                continue;
            }

            let own = own.get_or_try_init(|| OwnIdentity::ask(client)).await?;
            let interim = own.extend(common.as_deref().unwrap_or(acl), perms)?;
            if interim[..] == acl[..] {
                continue;
            }

            self.notes.push(interim_acl::notice(path));
            self.final_acls.push(AclWrite { path: path.clone(), acl: acl.clone(), version });
            *acl = interim.into();
        }
        Ok(())
    }
}
