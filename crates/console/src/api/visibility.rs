//! Decides what a tab may see of the history that the console reads from a server's files.
//!
//! A znode is hidden, with its descendants, if any of its ACLs since the start of the query would
//! keep the tab from reading its data or the hashes in that ACL. The ancestors of a query's
//! path count too, if the tab could not list them.

use std::collections::BTreeSet;

use inspect::history::{Cause, Change, Depth, Listing, Moment, Selection, Source};
use ops::Login;
use ops::undo::INTERIM_CHILD;
use rookeeper_client::Zxid;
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

    fn permits(&self, acl: &[Acl<'_>], shows_acl: bool) -> bool {
        let own = acl
            .iter()
            .filter(|it| **it == Acl::world(it.perms) || Some(&it.id) == self.login.as_ref());
        let perms = own.fold(0, |all, it| all | it.perms);

        let is_foreign =
            |it: &Acl<'_>| it.id.scheme() == "digest" && Some(&it.id) != self.login.as_ref();
        let shows_hash = shows_acl && acl.iter().any(is_foreign);
        acl.is_empty() || perms & Perms::READ != 0 && (!shows_hash || perms & Perms::ADMIN != 0)
    }

    fn hide(&mut self, path: &str) -> Result<(), String> {
        if self.hidden.insert(path.to_owned()) {
            let rest = self.free_bytes.checked_sub(PATH_BYTES + path.len());
            self.free_bytes = rest.ok_or("too many znodes are hidden; choose a smaller subtree")?;
        }
        Ok(())
    }

    /// Finds what is hidden in and above the subtree at `path`, from `since` on. Returns the last
    /// zxid that this covers.
    pub(super) fn read(
        &mut self,
        source: &Source,
        path: &str,
        since: Option<Moment>,
    ) -> Result<Zxid, String> {
        let end = self.read_selection(
            source,
            Selection { path: path.to_owned(), depth: Depth::Subtree },
            since,
        )?;
        for (at, _) in path.match_indices('/').filter(|_| path != "/") {
            let ancestor = Selection { path: path[..at.max(1)].to_owned(), depth: Depth::Node };
            self.read_selection(source, ancestor, since)?;
        }
        Ok(end)
    }

    /// Each change has the ACL before it, and the state at the end covers the znodes without one.
    fn read_selection(
        &mut self,
        source: &Source,
        selection: Selection,
        since: Option<Moment>,
    ) -> Result<Zxid, String> {
        let shows_acl = selection.depth == Depth::Subtree;
        let listing = Listing { selection, since, has_values: true };
        let summary =
            source.changes_within(&listing, self.free_bytes, &mut |_, _| {}, &mut |change| {
                self.follow(&change, shows_acl)
            })?;

        let end = Moment::Zxid(summary.to.zxid);
        let state =
            source.state_within(&listing.selection, end, self.free_bytes, &mut |_, _| {})?;
        for (path, znode) in state.znodes {
            if !self.permits(&znode.acl, shows_acl) {
                self.hide(&path)?;
            }
        }
        Ok(summary.to.zxid)
    }

    fn follow(&mut self, change: &Change, shows_acl: bool) -> Result<(), String> {
        // The child that raises a counter is unreadable only so that no watcher sees it.
        if change.cause == Cause::Multi && change.path.ends_with(INTERIM_CHILD) {
            return Ok(());
        }

        let mut acls = change.acls.iter().flatten().peekable();
        if acls.peek().is_some() && acls.all(|acl| self.permits(acl, shows_acl)) {
            Ok(())
        } else {
            self.hide(&change.path)
        }
    }

    pub(super) fn shows(&self, path: &str) -> bool {
        let ends = path.match_indices('/').map(|(at, _)| at.max(1)).chain([path.len()]);
        !ends.into_iter().any(|end| self.hidden.contains(&path[..end]))
    }

    /// True if all of a subtree is shown. An undo leaves `/zookeeper` out, so that does not count.
    pub(super) fn shows_subtree(&self, root: &str) -> bool {
        let prefix = format!("{}/", root.trim_end_matches('/'));
        let mut below =
            self.hidden.range(prefix.clone()..).take_while(|it| it.starts_with(&prefix));
        self.shows(root) && below.all(|path| path.split('/').nth(1) == Some("zookeeper"))
    }
}
