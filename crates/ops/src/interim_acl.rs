//! The ACL that a znode has between the writes of a copy or an undo.
//!
//! No request sets data and an ACL together. So while a znode changes both, it has the [`common`]
//! part of its two ACLs: neither value is ever open to a client that its own ACL refuses.

use rookeeper_client::{Acl, Client, ErrorCode, Id, Perms};
use tools::CommandResult;

use crate::PathContext;

type Entries = [Acl<'static>];

/// The permissions that `acl` is certain to give to every client with this identity.
fn granted(acl: &Entries, id: &Id<'_>) -> i32 {
    let matching = acl.iter().filter(|it| it.id == *id || **it == Acl::world(it.perms));
    matching.fold(if acl.is_empty() { Perms::ALL } else { 0 }, |all, it| all | it.perms)
}

/// What both ACLs grant, or `None` if that is all of `new`.
pub(crate) fn common(old: &Entries, new: &Entries) -> Option<Vec<Acl<'static>>> {
    if new.iter().all(|it| it.perms & !granted(old, &it.id) == 0) {
        return None;
    }
    let mut entries: Vec<Acl<'static>> = Vec::new();
    for Acl { id, .. } in new.iter().chain(old) {
        let entry = Acl { perms: granted(old, id) & granted(new, id), id: id.clone() };
        if entry.perms != 0 && !entries.contains(&entry) {
            entries.push(entry);
        }
    }
    Some(entries)
}

/// What the server takes this client for.
pub(crate) enum OwnIdentity {
    Authenticated,
    /// A local operator, who needs no entry.
    Superuser,
    /// Other clients may have the same address.
    Address(Id<'static>),
    /// Servers before 3.7 lack `whoAmI`.
    Unknown,
}

impl OwnIdentity {
    pub(crate) async fn ask(client: &Client) -> CommandResult<OwnIdentity> {
        let ids = match client.who_am_i().await {
            Err(error) if error.code() == Some(ErrorCode::Unimplemented) => Vec::new(),
            ids => ids.for_path("")?,
        };
        Ok(if ids.iter().any(|id| id.scheme() == "local") {
            OwnIdentity::Superuser
        } else if ids.iter().any(|id| id.scheme() != "ip") {
            OwnIdentity::Authenticated
        } else {
            ids.into_iter().next().map_or(OwnIdentity::Unknown, OwnIdentity::Address)
        })
    }

    /// The entries that let this client use `perms` and set the final ACL. `old` is the ACL that it
    /// is about to replace with a [`common`] one, or else empty.
    pub(crate) fn entries(&self, perms: i32, old: &Entries) -> Vec<Acl<'static>> {
        let shared = |id: &Id<'static>| Acl { perms: perms | Perms::ADMIN, id: id.clone() };
        match self {
            OwnIdentity::Authenticated => vec![Acl { perms: Perms::ALL, id: Id::new("auth", "") }],
            // An ACL must not be empty.
            OwnIdentity::Superuser => Vec::from_iter((!old.is_empty()).then(|| Acl::world(0))),
            OwnIdentity::Address(id) => vec![shared(id)],
            OwnIdentity::Unknown => old
                .iter()
                .filter(|it| it.perms & Perms::ADMIN != 0)
                .map(|it| shared(&it.id))
                .collect(),
        }
    }
}

pub(crate) fn notice(path: &str) -> String {
    format!("{path} gets an interim ACL, which lets this client finish")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_common_part_grants_nothing_that_either_acl_refuses() {
        let parse = |text| crate::acl::parse(text, |_| ());
        for (old, new, expected) in [
            ("world:anyone:cdrwa", "sasl:a:rw", None),
            ("sasl:a:rwa", "world:anyone:cdrwa", Some("sasl:a:rwa")),
            ("sasl:a:rwa", "sasl:b:r", Some("")),
            ("sasl:a:rwa,world:anyone:r", "sasl:b:rw,sasl:a:w", Some("sasl:b:r,sasl:a:w")),
        ] {
            assert_eq!(common(&parse(old), &parse(new)), expected.map(parse), "{old} to {new}");
        }
    }
}
