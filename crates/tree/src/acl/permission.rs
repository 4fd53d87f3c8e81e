//! ACL checks, and the validation of ACLs in requests.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;
use core::cell::RefCell;

use wire::{Acl, ErrorCode, Id, Perms};

use crate::acl::auth::Authenticator;
use crate::acl::table::AclList;

/// Longer lists are rejected, because every access to the node scans the list (C-037).
pub const ACL_ENTRIES_MAX: usize = 1000;

/// The maximum total length of the ids that `auth` entries expand to. This is about the usual limit
/// on a request.
const NAMES_BYTES_MAX: usize = 1 << 20;

/// Caches the results of checks against long ACLs for one request, so that a multi with thousands
/// of operations evaluates each ACL once.
#[derive(Debug, Default)]
pub struct AclCache(RefCell<BTreeMap<(usize, i32), (AclList, bool)>>);

impl AclCache {
    /// Checks with at most this many comparisons are not cached.
    const UNCACHED_MAX: usize = 16;

    /// True if a check is long enough to be cached.
    #[must_use]
    pub fn is_worthwhile(acl: &AclList, identities: &[Id<'_>]) -> bool {
        acl.len() * identities.len() > AclCache::UNCACHED_MAX
    }

    /// Like [`permits`], but cached. Every call must pass the same `schemes` and `identities`.
    #[must_use]
    pub fn permits(
        &self,
        schemes: &Authenticator,
        acl: &AclList,
        required: i32,
        identities: &[Id<'_>],
    ) -> bool {
        if !AclCache::is_worthwhile(acl, identities) {
            return permits(schemes, acl, required, identities);
        }

        // The cache holds a reference to the list, so no other list can get the same address.
        let key = (AclList::as_ptr(acl).addr(), required);
        let mut known = self.0.borrow_mut();
        let evaluate = || (acl.clone(), permits(schemes, acl, required, identities));
        known.entry(key).or_insert_with(evaluate).1
    }
}

/// True if `acl` grants any permission bit of `required` to one of `identities`. An empty list is
/// open to all, and the super user needs no entry.
#[must_use]
#[inline]
pub fn permits(
    schemes: &Authenticator,
    acl: &[Acl<'_>],
    required: i32,
    identities: &[Id<'_>],
) -> bool {
    let grants = |entry: &Acl<'_>| {
        let scheme = entry.id.scheme();
        let name = entry.id.name();
        let matches_id =
            |id: &Id<'_>| id.scheme() == scheme && schemes.matches(scheme, id.name(), name);
        entry.perms & required != 0 && (entry.id.is_anyone() || identities.iter().any(matches_id))
    };

    // Check for the super user last. Most ACLs are open, so the identities are never read, which
    // saves a cache miss for each of thousands of watchers.
    acl.is_empty() || acl.iter().any(grants) || identities.iter().any(|id| id.scheme() == "super")
}

/// True for the list that grants everything to everyone. Nearly every znode has it.
#[inline]
pub(crate) fn is_open(acl: &[Acl<'_>]) -> bool {
    matches!(acl, [Acl { perms: Perms::ALL, id }] if id.is_anyone())
}

/// Returns the ACL to store for a requested one: duplicates are removed, and `auth` is replaced by
/// the client's identities (`PrepRequestProcessor.fixupACL`).
///
/// # Errors
/// Returns [`ErrorCode::InvalidAcl`] if the list is empty or too long, or if an entry has no valid
/// id.
pub(crate) fn effective_acl<'a>(
    schemes: &Authenticator,
    requested: Option<&[Acl<'a>]>,
    identities: &[Id<'static>],
) -> Result<Vec<Acl<'a>>, ErrorCode> {
    let requested = requested.unwrap_or_default();
    if is_open(requested) {
        return Ok(Vec::from([Acl::world(Perms::ALL)]));
    }
    if requested.len() > ACL_ENTRIES_MAX {
        return Err(ErrorCode::InvalidAcl);
    }

    let mut effective: Vec<Acl<'a>> = Vec::new();
    let mut names_bytes = 0;
    for (index, entry) in requested.iter().enumerate() {
        if requested[..index].contains(entry) {
            continue;
        }

        if entry.id.scheme() == "auth" {
            let own = identities.iter().filter(|id| schemes.is_authenticated(id.scheme()));
            let before = effective.len();
            effective.extend(own.map(|id| Acl { perms: entry.perms, id: id.clone() }));
            let added = &effective[before..];

            // Each `auth` entry copies the identities, so a short request can make a huge list.
            names_bytes += added.iter().map(|entry| entry.id.name().len()).sum::<usize>();
            let is_too_long = effective.len() > ACL_ENTRIES_MAX || names_bytes > NAMES_BYTES_MAX;
            if added.is_empty() || is_too_long {
                return Err(ErrorCode::InvalidAcl);
            }
        } else {
            validate_id(schemes, &entry.id)?;
            effective.push(entry.clone());
        }
    }

    // An empty list would be open to all.
    if effective.is_empty() { Err(ErrorCode::InvalidAcl) } else { Ok(effective) }
}

/// Checks the id of an ACL entry. As in Java, a null id is a marshalling error for the schemes that
/// read it.
fn validate_id(schemes: &Authenticator, id: &Id<'_>) -> Result<(), ErrorCode> {
    let scheme = id.scheme();
    match id.id.as_deref() {
        None if scheme == "world" || schemes.supports(scheme) => Err(ErrorCode::MarshallingError),
        Some("anyone") if scheme == "world" => Ok(()),
        Some(name) if schemes.is_valid_id(scheme, name) => Ok(()),
        Some(_) | None => Err(ErrorCode::InvalidAcl),
    }
}

/// Hides the password hashes in an ACL, for clients without the ADMIN permission.
#[must_use]
pub fn mask_digests(acl: &[Acl<'static>]) -> Vec<Acl<'static>> {
    let masked = |entry: &Acl<'static>| {
        if entry.id.scheme() != "digest" {
            return entry.clone();
        }
        let user = entry.id.name().split(':').next().unwrap_or_default();
        Acl { perms: entry.perms, id: Id::new("digest", format!("{user}:x")) }
    };

    acl.iter().map(masked).collect()
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;

    #[test]
    fn acl_size_is_limited() {
        let schemes = Authenticator::built_in();
        let entries = |scheme: &'static str, name: &'static str, count: i32| -> Vec<Acl<'static>> {
            (0..count).map(|perms| Acl { perms, id: Id::new(scheme, name) }).collect()
        };
        let own = vec![Id::new("digest", "a:x"), Id::new("digest", "b:x")];
        let length = |requested: &[Acl<'static>]| {
            effective_acl(&schemes, Some(requested), &own).map(|effective| effective.len())
        };
        assert_eq!(length(&entries("world", "anyone", 1000)), Ok(1000));
        assert_eq!(length(&entries("world", "anyone", 1001)), Err(ErrorCode::InvalidAcl));
        assert_eq!(length(&entries("auth", "", 500)), Ok(1000));
        assert_eq!(length(&entries("auth", "", 501)), Err(ErrorCode::InvalidAcl));
        let long = [Id::new("digest", "x".repeat(60_000))];
        let requested = entries("auth", "", 18);
        assert_eq!(effective_acl(&schemes, Some(&requested), &long), Err(ErrorCode::InvalidAcl));
    }
}
