//! Decides what a tab may see of the history that the console reads from a server's files.
//!
//! A znode is hidden, with its descendants, if any of its ACLs since the start of the query would
//! keep the tab from reading its data or the hashes in that ACL.

use std::collections::BTreeSet;

use inspect::history::{Change, Listing, Moment, Selection, Source};
use ops::Login;
use rookeeper_client::{Acl, Id, Perms};
use tree::DigestScheme;

/// An estimate of the memory for a hidden znode, beside its path.
const PATH_BYTES: usize = 64;

/// Why an undo is refused to a tab.
pub(super) const IS_HIDDEN: &str =
    "an ACL hides a part of this subtree's history from you; sign in, or use rookeeper undo";

/// A tab, and the znodes that are known to be hidden from it.
#[derive(Clone)]
pub(super) struct Visibility {
    login: Option<Id<'static>>,
    hidden: BTreeSet<String>,
    free_bytes: usize,
}

impl Visibility {
    pub(super) fn new(login: &Login, free_bytes: usize) -> Visibility {
        let login = match login {
            Login::Auth(it) => Some(Id::new("digest", DigestScheme::default().identity(&it.id))),
            Login::Anonymous | Login::Sasl(_) => None,
        };
        Visibility { login, hidden: BTreeSet::new(), free_bytes }
    }

    fn permits(&self, acl: &[Acl<'_>]) -> bool {
        let own = acl
            .iter()
            .filter(|it| **it == Acl::world(it.perms) || Some(&it.id) == self.login.as_ref());
        let perms = own.fold(0, |all, it| all | it.perms);
        let has_hash =
            acl.iter().any(|it| it.id.scheme() == "digest" && Some(&it.id) != self.login.as_ref());
        acl.is_empty() || perms & Perms::READ != 0 && (!has_hash || perms & Perms::ADMIN != 0)
    }

    fn hide(&mut self, path: &str) -> Result<(), String> {
        if self.hidden.insert(path.to_owned()) {
            let rest = self.free_bytes.checked_sub(PATH_BYTES + path.len());
            self.free_bytes = rest.ok_or("too many znodes are hidden; choose a smaller subtree")?;
        }
        Ok(())
    }

    /// Takes in a change of a listing with values.
    pub(super) fn follow(&mut self, change: &Change) -> Result<(), String> {
        let mut acls = change.acls.iter().flatten().peekable();
        if acls.peek().is_some() && acls.all(|acl| self.permits(acl)) {
            Ok(())
        } else {
            self.hide(&change.path)
        }
    }

    /// Takes in the ACLs at a moment, which covers the znodes that have no change.
    pub(super) fn read_state(
        &mut self,
        source: &Source,
        selection: &Selection,
        at: Moment,
    ) -> Result<(), String> {
        for (path, znode) in
            source.state_within(selection, at, self.free_bytes, &mut |_, _| {})?.znodes
        {
            if !self.permits(&znode.acl) {
                self.hide(&path)?;
            }
        }
        Ok(())
    }

    pub(super) fn shows(&self, path: &str) -> bool {
        let ends = path.match_indices('/').map(|(at, _)| at.max(1)).chain([path.len()]);
        !ends.into_iter().any(|end| self.hidden.contains(&path[..end]))
    }

    /// Fails if a part of the subtree was hidden at the moment, or has been since.
    pub(super) fn check_undo(
        mut self,
        source: &Source,
        selection: Selection,
        to: Moment,
    ) -> Result<(), String> {
        self.read_state(source, &selection, to)?;
        let listing = Listing { selection, since: Some(to), has_values: true };
        source.changes_within(&listing, self.free_bytes, &mut |_, _| {}, &mut |it| {
            self.follow(&it)
        })?;

        // An undo leaves `/zookeeper` out.
        if self.hidden.iter().all(|path| path.split('/').nth(1) == Some("zookeeper")) {
            return Ok(());
        }
        Err(IS_HIDDEN.into())
    }
}
