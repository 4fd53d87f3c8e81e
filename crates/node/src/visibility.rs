//! Cuts the paths in reports, so that a report names no znode that its reader could not find with
//! `getChildren` (C-248).

use alloc::format;
use alloc::string::String;

use base::Zxid;
use tree::{AclList, Authenticator, Tree, permits};
use wire::{Id, Perms};

use crate::settings::Settings;

/// What the reader of a report may see of a path.
#[derive(Clone, Copy)]
pub struct Visibility<'v> {
    schemes: &'v Authenticator,
    identities: &'v [Id<'static>],
    scope: Scope,
}

#[derive(Clone, Copy)]
enum Scope {
    /// No ACL applies to the reader.
    All,
    /// The ACLs decide.
    Listable,
    /// The client port would not serve the reader.
    Nothing,
}

impl<'v> Visibility<'v> {
    /// For a reader with these identities. An anonymous one has none.
    #[must_use]
    pub fn new(settings: &'v Settings, identities: &'v [Id<'static>]) -> Visibility<'v> {
        let is_superuser = identities.iter().any(|id| id.scheme() == "super");
        let is_served = settings.auth_policy.is_satisfied_by(identities);
        let scope = if is_superuser || is_served && settings.rules.skip_acl {
            Scope::All
        } else if is_served {
            Scope::Listable
        } else {
            Scope::Nothing
        };
        Visibility { schemes: &settings.rules.schemes, identities, scope }
    }

    /// Returns `DIRECTORY/*` for the first directory of `path` that the reader cannot list, or
    /// `None` if the reader may see the whole path. A missing directory cannot be listed, because
    /// it may have had an ACL.
    #[must_use]
    pub fn cut(&self, tree: &Tree, path: &str) -> Option<String> {
        let can_list = |acl: &AclList| permits(self.schemes, acl, Perms::READ, self.identities);
        let directory = match self.scope {
            _ if path == "/" => return None,
            Scope::All => return None,
            // A tree without a transaction may stand in for the real one during a sync.
            Scope::Listable if tree.last_zxid() > Zxid::ZERO => {
                tree.first_closed_ancestor(path, can_list)?
            }
            Scope::Listable | Scope::Nothing => "",
        };
        Some(format!("{directory}/*"))
    }

    /// Returns `path`, or what [`Visibility::cut`] leaves of it.
    #[must_use]
    pub fn show(&self, tree: &Tree, path: String) -> String {
        self.cut(tree, &path).unwrap_or(path)
    }
}

#[cfg(test)]
mod tests {
    use tree::{Loader, NodeDigest, Options};
    use wire::{Acl, StatPersisted};

    use super::*;

    #[test]
    fn a_path_ends_at_the_first_directory_that_cannot_be_listed() {
        let mut loader = Loader::new(Options::default());
        loader.acl(1, &[Acl::world(Perms::ALL - Perms::READ)]);
        for (path, acl) in [("/a", -1), ("/a/b", 1), ("/a/b/c", -1), ("/a/b/c/d", 1)] {
            loader.node(path, None, acl, StatPersisted::default(), NodeDigest::default()).unwrap();
        }
        let tree = loader.finish(Zxid(1)).unwrap();

        let schemes = Authenticator::built_in();
        let visibility = Visibility { schemes: &schemes, identities: &[], scope: Scope::Listable };
        for (path, expected) in [
            ("/", "/"),
            ("/a/b", "/a/b"),
            ("/a/missing", "/a/missing"),
            ("/a/missing/x/y", "/a/missing/*"),
            ("/a/b/c", "/a/b/*"),
            ("/a/b/c/d/e", "/a/b/*"),
            ("/a/b/missing/x", "/a/b/*"),
            ("/a/b//c", "/a/b/*"),
            ("//a/b/c", "//a/*"),
        ] {
            assert_eq!(visibility.show(&tree, path.into()), expected);
        }

        assert_eq!(visibility.show(&Tree::new(Options::default()), "/a".into()), "/*");
    }
}
