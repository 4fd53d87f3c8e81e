//! The ACL that a znode has between the writes of a copy or an undo.
//!
//! No request sets data and an ACL together. So while a znode changes both, it has the [`common`]
//! part of its two ACLs: neither value is ever open to a client that its own ACL refuses.

use std::sync::Once;

use command::{CommandError, CommandResult};
use rookeeper_client::{Acl, Client, ErrorCode, Id, Perms};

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

/// What the server takes a client for.
pub(crate) struct OwnIdentity {
    client: Client,
    /// Empty before ZooKeeper 3.7, which lacks `whoAmI`.
    ids: Vec<Id<'static>>,
    random_login: Once,
}

impl OwnIdentity {
    pub(crate) async fn ask(client: &Client) -> CommandResult<OwnIdentity> {
        let ids = match client.who_am_i().await {
            Err(error) if error.code() == Some(ErrorCode::Unimplemented) => Vec::new(),
            ids => ids.for_path("")?,
        };
        Ok(OwnIdentity { client: client.clone(), ids, random_login: Once::new() })
    }

    pub(crate) fn into_ids(self) -> Vec<Id<'static>> {
        self.ids
    }

    /// Returns `acl` with what lets this client use `perms` and set the final ACL.
    ///
    /// Other clients may have the same address, so that stands only for data that all can read,
    /// where it lets a repetition finish. Otherwise an anonymous client gets a random password.
    pub(crate) fn extend(&self, acl: &Entries, perms: i32) -> CommandResult<Vec<Acl<'static>>> {
        let is_public = acl.iter().any(|it| *it == Acl::world(it.perms | Perms::READ));
        let own = match &self.ids[..] {
            // A local operator needs no entry, but an ACL must not be empty.
            ids if ids.iter().any(|id| id.scheme() == "local") => {
                acl.is_empty().then(|| Acl::world(0))
            }
            [address] if is_address(address) && is_public => {
                Some(Acl { perms: perms | Perms::ADMIN, id: address.clone() })
            }
            ids => {
                if ids.iter().all(|id| id.scheme() == "ip") {
                    self.log_in_randomly()?;
                }
                Some(Acl { perms: Perms::ALL, id: Id::new("auth", "") })
            }
        };
        Ok(acl.iter().cloned().chain(own).collect())
    }

    fn log_in_randomly(&self) -> CommandResult {
        let mut password = [0; 16];
        getrandom::fill(&mut password).map_err(CommandError::new)?;
        let credentials = format!("interim:{:032x}", u128::from_le_bytes(password));
        self.random_login.call_once(|| self.client.authenticate("digest", credentials.as_bytes()));
        Ok(())
    }
}

/// A console's sessions have an identity of the scheme `ip` that no ACL can name.
fn is_address(id: &Id<'_>) -> bool {
    id.scheme() == "ip" && id.name().parse::<std::net::IpAddr>().is_ok()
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
