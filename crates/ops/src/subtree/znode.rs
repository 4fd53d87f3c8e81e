//! The copy of a znode in memory.

use std::sync::Arc;

use command::{CommandError, CommandResult};
use rookeeper_client::{Acl, Lifetime, Perms, Stat};

use crate::permissions::is_masked;

/// An ACL that many znodes may have. The `Vec` keeps the pointer in each of them thin.
pub(super) type SharedAcl = Arc<Vec<Acl<'static>>>;

/// Tells whether a znode is still as it was read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Revision {
    pub(crate) version: i32,
    /// Differs for another ACL, and for another znode at the same path. It is short because a copy
    /// holds one for each znode.
    stamp: u32,
}

impl Revision {
    pub(super) fn of(stat: &Stat) -> Revision {
        let others = stat.czxid.epoch().0.rotate_right(8)
            ^ stat.aversion.cast_unsigned().reverse_bits().rotate_right(8);
        Revision { version: stat.version, stamp: stat.czxid.counter() ^ others }
    }
}

/// The data, ACL, type and sequence counter of a znode.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct NodeCopy {
    pub(crate) data: Option<Box<[u8]>>,
    /// `None` if unspecified: a new znode gets the open ACL, and an existing one keeps its ACL.
    pub(crate) acl: Option<SharedAcl>,
    /// Set only for a container or a TTL znode. The box keeps all other znodes small.
    pub(crate) lifetime: Option<Box<Lifetime>>,
    /// The znode that was read.
    pub revision: Revision,
    /// The lowest number that the copy may give its next sequential child. `None` if unspecified:
    /// the counter then follows from the names of the children.
    pub counter: Option<u32>,
}

impl NodeCopy {
    /// The entries of the ACL; none if that is unspecified.
    pub(super) fn acl_entries(&self) -> &[Acl<'static>] {
        self.acl.as_deref().map_or(&[], Vec::as_slice)
    }

    /// True if an ACL is specified and is not the open ACL.
    pub(crate) fn has_restricted_acl(&self) -> bool {
        self.acl.as_ref().is_some_and(|acl| is_restricted(acl))
    }

    /// The type that a move gives the znode.
    pub(super) fn lifetime(&self) -> Lifetime {
        self.lifetime.as_deref().copied().unwrap_or(Lifetime::Persistent)
    }

    /// Checks that the ACL can be copied.
    ///
    /// # Errors
    /// Returns an error if the server masked a digest hash, as it does without ADMIN permission.
    pub(crate) fn check_acl_not_masked(&self, path: &str) -> CommandResult {
        if self.acl_entries().iter().any(is_masked) {
            let why = "cannot copy the ACL; reading its digest hashes requires ADMIN permission";
            return Err(CommandError::new(format!("{path}: {why}")));
        }
        Ok(())
    }
}

/// Returns the number of a znode's next sequential child, which is the number of children that were
/// ever created. The `cversion` that clients see counts both creates and deletes.
pub(crate) fn counter_of(stat: &Stat) -> u32 {
    stat.cversion.wrapping_add(stat.num_children).cast_unsigned() / 2
}

/// Returns the full path of the znode at the relative path `below`.
pub(super) fn join(root: &str, below: &str) -> String {
    if below.is_empty() { root.to_owned() } else { [root.trim_end_matches('/'), below].concat() }
}

/// True for any ACL but the open one.
pub(crate) fn is_restricted(acl: &[Acl<'_>]) -> bool {
    *acl != [Acl::world(Perms::ALL)]
}
