//! Authenticates the `Authorization` header, and decides what its identity may do.
//!
//! The ACL of `/` grants nothing, because any client can rewrite it on a new tree (C-247).

use std::net::IpAddr;

use httpd::header::HOST;
use node::AuthPolicy;
use tree::{Authenticator, permits};
use wire::{Acl, Id, Perms};

use super::reply::Refusal;
use crate::http::{Request, StatusCode};

const SUPERUSER: &str = "the superuser, whom DigestAuthenticationProvider.superDigest sets";

/// What an identity needs in order to run a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
    /// The right to read every znode. The command itself checks the ACLs of what it sends.
    ReadAll,
    Superuser,
}

pub(crate) struct Authorizer {
    pub(crate) schemes: Authenticator,
    pub(crate) skip_acl: bool,
    pub(crate) policy: AuthPolicy,
}

/// False if a web page may have sent the request by DNS rebinding (C-104). A browser always sends
/// `Host`.
pub(super) fn has_known_host(request: &Request) -> bool {
    let mut hosts = request.head.headers.get_all(HOST).iter();
    hosts.all(|host| host.to_str().is_ok_and(|host| httpd::is_known_host(host, &[])))
}

/// For the fuzzer: true if a server that enforces SASL would grant the request a snapshot of a tree
/// that is open to all.
#[must_use]
pub fn fuzz_admission(request: &Request) -> bool {
    let policy = AuthPolicy { required_schemes: vec!["sasl".into()], ..AuthPolicy::default() };
    let authorizer = Authorizer { schemes: Authenticator::built_in(), skip_acl: false, policy };
    has_known_host(request) && authorizer.check(request, Access::ReadAll).is_ok()
}

/// The refusal of a snapshot that has an ACL which [`Authorizer::may_read`] denies.
pub(super) fn refuse_snapshot() -> Refusal {
    forbid(&format!(
        "a snapshot needs the right to read every znode and the password hashes in its ACL, or \
         {SUPERUSER}"
    ))
}

fn forbid(reason: &str) -> Refusal {
    Refusal::new(StatusCode::FORBIDDEN, format!("Not authorized; {reason}"))
}

fn is_superuser(identities: &[Id<'_>]) -> bool {
    identities.iter().any(|id| id.scheme() == "super")
}

impl Authorizer {
    /// Succeeds if the request may start a command.
    pub(super) fn check(&self, request: &Request, access: Access) -> Result<(), Refusal> {
        let identities = self.identify(request)?;
        match access {
            _ if is_superuser(&identities) => Ok(()),
            Access::Superuser => Err(forbid(&format!("the command needs {SUPERUSER}"))),
            Access::ReadAll if self.policy.is_satisfied_by(&identities) => Ok(()),
            // The client port would serve this identity nothing (C-180).
            Access::ReadAll => Err(forbid(&format!(
                "a snapshot needs a login of the scheme that the server enforces, or {SUPERUSER}"
            ))),
        }
    }

    /// True if no ACL can keep these identities from a znode.
    pub(super) fn skips_acls(&self, identities: &[Id<'_>]) -> bool {
        self.skip_acl || is_superuser(identities)
    }

    /// True if the client port would show these identities all that a snapshot has of a znode with
    /// this ACL. `getACL` hides the password hashes from a client without ADMIN.
    pub(super) fn may_read(&self, identities: &[Id<'_>], acl: &[Acl<'_>]) -> bool {
        // Each permission is checked separately, because `permits` accepts any one
        // (CVE-2025-58457).
        let has = |permission| permits(&self.schemes, acl, permission, identities);
        let is_foreign_hash =
            |entry: &Acl<'_>| entry.id.scheme() == "digest" && !identities.contains(&entry.id);
        has(Perms::READ) && (has(Perms::ADMIN) || !acl.iter().any(is_foreign_hash))
    }

    /// The texts of these refusals are Java's.
    pub(super) fn identify(&self, request: &Request) -> Result<Vec<Id<'static>>, Refusal> {
        let unauthorized = |error: &str| Refusal::new(StatusCode::UNAUTHORIZED, error);
        let header = request.head.headers.get("authorization");
        let header = header.ok_or_else(|| unauthorized("Auth info is missing for the command"))?;
        let header = String::from_utf8_lossy(header.as_bytes());

        let identities = self.authenticate(&header, request.peer.ip(), request.subject.as_deref());
        identities.ok_or_else(|| unauthorized("Not authenticated"))
    }

    /// `ip` stands for the socket's address, whatever a header claims (CVE-2024-51504).
    fn authenticate(
        &self,
        header: &str,
        peer: IpAddr,
        subject: Option<&str>,
    ) -> Option<Vec<Id<'static>>> {
        let mut identities = Vec::new();
        match header.split(' ').collect::<Vec<_>>()[..] {
            ["x509"] | ["x509", _] => self.schemes.add_certificate(subject?, &mut identities),
            [scheme] => self.schemes.authenticate(scheme, None, peer, &mut identities),
            [scheme, data] => {
                self.schemes.authenticate(scheme, Some(data.as_bytes()), peer, &mut identities)
            }
            _ => return None,
        }
        .ok()?;
        Some(identities)
    }
}

#[cfg(test)]
mod tests {
    use tree::DigestScheme;

    use super::*;

    /// C-247
    #[test]
    fn reading_a_znode_includes_the_hashes_of_other_users() {
        let schemes = Authenticator::built_in();
        let authorizer = Authorizer { schemes, skip_acl: false, policy: AuthPolicy::default() };
        let id = |login| Id::new("digest", DigestScheme::default().identity(login));
        let entry = |login, perms| Acl { perms, id: id(login) };

        for (acl, expected) in [
            (vec![], true),
            (vec![Acl::world(Perms::READ)], true),
            (vec![Acl::world(Perms::ALL - Perms::READ)], false),
            (vec![entry("a:b", Perms::READ)], true),
            (vec![entry("a:c", Perms::ALL)], false),
            (vec![entry("c:d", Perms::ALL), Acl::world(Perms::READ)], false),
            (vec![entry("c:d", Perms::ALL), entry("a:b", Perms::ADMIN)], false),
            (vec![entry("c:d", Perms::ALL), entry("a:b", Perms::READ | Perms::ADMIN)], true),
        ] {
            assert_eq!(authorizer.may_read(&[id("a:b")], &acl), expected, "{acl:?}");
        }
    }
}
