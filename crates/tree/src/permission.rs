use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;
use core::cell::RefCell;

use wire::{Acl, ErrorCode, Id};

use crate::acl_table::AclList;
use crate::auth::Authenticator;

/// Longer lists are refused (C-037): each entry is looked at whenever somebody wants something of the node.
const ENTRIES_MAX: usize = 1000;

/// The names of a list may have so many bytes, of which most could come from a few `auth` entries: no request is longer, usually.
const NAMES_BYTES_MAX: usize = 1 << 20;

/// What a request has found out about long lists, so that one with thousands of parts compares them once.
#[derive(Debug, Default)]
pub struct AclCache(RefCell<BTreeMap<(usize, i32), (AclList, bool)>>);

impl AclCache {
    /// Comparisons that are repeated rather than remembered.
    const UNCACHED_MAX: usize = 256;

    /// As [`permits`], for the same schemes and identities each time.
    #[must_use]
    pub fn permits(
        &self,
        schemes: &Authenticator,
        acl: &AclList,
        required: i32,
        identities: &[Id<'_>],
    ) -> bool {
        if acl.len() * identities.len() <= AclCache::UNCACHED_MAX {
            return permits(schemes, acl, required, identities);
        }
        // The list is kept with the verdict: no other can have its address meanwhile.
        let key = (AclList::as_ptr(acl).addr(), required);
        let mut known = self.0.borrow_mut();
        let evaluate = || (acl.clone(), permits(schemes, acl, required, identities));
        known.entry(key).or_insert_with(evaluate).1
    }
}

/// Whether the holder of `identities` has any bit of `wanted` by the list. An empty list is open
/// to all; the super user needs no entry.
#[must_use]
pub fn permits(
    schemes: &Authenticator,
    acl: &[Acl<'_>],
    required: i32,
    identities: &[Id<'_>],
) -> bool {
    let grants = |entry: &Acl<'_>| {
        let (scheme, name) = (entry.id.scheme(), entry.id.name());
        let matches_id =
            |id: &Id<'_>| id.scheme() == scheme && schemes.matches(scheme, id.name(), name);
        entry.perms & required != 0
            && ((scheme == "world" && name == "anyone") || identities.iter().any(matches_id))
    };
    // Most are open to all: then the identities need not be looked at, which for thousands of watchers
    // at once means waiting for memory each time.
    acl.is_empty() || acl.iter().any(grants) || identities.iter().any(|id| id.scheme() == "super")
}

/// The list with which a node is created, from the one asked for: each entry once, `auth` replaced
/// by the identities of the asker (`PrepRequestProcessor.fixupACL`).
///
/// # Errors
/// [`ErrorCode::InvalidAcl`] when the list is empty or too long, or an entry names nobody.
pub(crate) fn effective_acl<'a>(
    schemes: &Authenticator,
    requested: Option<&[Acl<'a>]>,
    identities: &[Id<'static>],
) -> Result<Vec<Acl<'a>>, ErrorCode> {
    let requested = requested.unwrap_or_default();
    let (mut effective, mut names_bytes): (Vec<Acl<'a>>, usize) = (Vec::new(), 0);
    if requested.len() > ENTRIES_MAX {
        return Err(ErrorCode::InvalidAcl);
    }
    for (index, entry) in requested.iter().enumerate() {
        if requested[..index].contains(entry) {
            continue;
        }
        if entry.id.scheme() == "auth" {
            let own = identities.iter().filter(|id| schemes.is_authenticated(id.scheme()));
            let before = effective.len();
            effective.extend(own.map(|id| Acl { perms: entry.perms, id: id.clone() }));
            names_bytes += effective[before..].iter().map(|it| it.id.name().len()).sum::<usize>();
            let is_long = effective.len() > ENTRIES_MAX || names_bytes > NAMES_BYTES_MAX;
            if effective.len() == before || is_long {
                return Err(ErrorCode::InvalidAcl);
            }
        } else {
            validate_id(schemes, &entry.id)?;
            effective.push(entry.clone());
        }
    }
    if effective.is_empty() { Err(ErrorCode::InvalidAcl) } else { Ok(effective) }
}

/// Whether an entry may name this identity. Java trips over a missing name where a scheme looks at
/// it, and calls the request undecodable.
fn validate_id(schemes: &Authenticator, id: &Id<'_>) -> Result<(), ErrorCode> {
    let scheme = id.scheme();
    match id.id.as_deref() {
        None if scheme == "world" || schemes.supports(scheme) => Err(ErrorCode::MarshallingError),
        Some("anyone") if scheme == "world" => Ok(()),
        Some(name) if schemes.is_valid_id(scheme, name) => Ok(()),
        Some(_) | None => Err(ErrorCode::InvalidAcl),
    }
}

/// The list as shown to those who may not administer it: without the hashes of passwords.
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
    use crate::auth::DigestScheme;

    #[test]
    fn acl_size_is_limited() {
        let schemes = Authenticator { digest: Some(DigestScheme::default()) };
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
