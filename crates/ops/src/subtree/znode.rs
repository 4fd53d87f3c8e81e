//! The copy of a znode in memory.

use std::sync::Arc;

use command::{CommandError, CommandResult};
use rookeeper_client::{Acl, Perms, Stat};

use crate::permissions::is_masked;

/// An ACL that many znodes may have. The `Vec` keeps the pointer in each of them thin.
pub(super) type SharedAcl = Arc<Vec<Acl<'static>>>;

/// The data, ACL, version and sequence counter of a znode.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct NodeCopy {
    pub(crate) data: Option<Box<[u8]>>,
    /// `None` if unspecified: a new znode gets the open ACL, and an existing one keeps its ACL.
    pub(crate) acl: Option<SharedAcl>,
    pub(crate) version: i32,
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
        self.acl.as_ref().is_some_and(|acl| **acl != [Acl::world(Perms::ALL)])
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
