//! Reads, saves and changes the ACLs of a tree that is in use.
//!
//! - `syntax`: parses `scheme:id:cdrwa`. `logins` knows what `auth` stands for.
//! - `saved`: reads the ACLs of a subtree, and the file that keeps them.
//! - `anonymous`: sums up what clients without a login may do.
//! - `plan`, `apply`: find the znodes whose ACL differs, and change them.

mod anonymous;
mod apply;
mod logins;
mod plan;
mod saved;
mod syntax;

use std::sync::Arc;

use rookeeper_client::{Acl, Perms};

pub use anonymous::{AnonymousAccess, AnonymousSubtree, Grants};
pub use apply::AclOutcome;
pub use plan::{AclGroup, AclPlan, AclSource, AclSummary};
pub use saved::{AclFile, AclReader, AclRecord};
pub use syntax::{
    is_well_formed, parse, parse_replacement, parse_strictly, parse_usable_entry, unusable_digest,
};

pub(crate) use syntax::parse_entry_strictly;

/// An ACL that many znodes may have.
type SharedAcl = Arc<Vec<Acl<'static>>>;

/// Servers treat a stored ACL without entries as the open one, but accept none in a request.
fn or_open(acl: Option<SharedAcl>) -> SharedAcl {
    acl.filter(|it| !it.is_empty()).unwrap_or_else(|| Arc::new(vec![Acl::world(Perms::ALL)]))
}
