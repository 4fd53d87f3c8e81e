//! Authenticates the `Authorization` header, and checks the identity against the ACL of `/`.

use std::net::IpAddr;

use httpd::header::HOST;
use node::AuthPolicy;
use tree::{Authenticator, permits};
use wire::{Acl, Id, Perms};

use super::reply::Refusal;
use crate::http::{Request, StatusCode};

/// What an identity needs in order to run a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
    /// All permissions on `/`. Where a scheme is enforced, an identity of another scheme needs
    /// `NamedRoot`, because the client port would not serve it (C-180).
    Root,
    /// All permissions on `/` through entries that name the identity, or the superuser. Neither
    /// `world:anyone` nor `skipACL` grants it (C-108).
    NamedRoot,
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

/// For the fuzzer: true if a server that enforces SASL would grant the request a snapshot.
#[must_use]
pub fn fuzz_admission(request: &Request) -> bool {
    let policy = AuthPolicy { required_schemes: vec!["sasl".into()], ..AuthPolicy::default() };
    let authorizer = Authorizer { schemes: Authenticator::built_in(), skip_acl: false, policy };
    has_known_host(request)
        && authorizer.check(request, Access::Root, &[Acl::world(Perms::ALL)]).is_ok()
}

impl Authorizer {
    pub(super) fn check(
        &self,
        request: &Request,
        access: Access,
        root_acl: &[Acl<'static>],
    ) -> Result<(), Refusal> {
        let unauthorized = |error: &str| Refusal::new(StatusCode::UNAUTHORIZED, error);
        let header = request.head.headers.get("authorization");
        let header = header.ok_or_else(|| unauthorized("Auth info is missing for the command"))?;
        let header = String::from_utf8_lossy(header.as_bytes());

        let identities = self.authenticate(&header, request.peer.ip(), request.subject.as_deref());
        let identities = identities.ok_or_else(|| unauthorized("Not authenticated"))?;
        if self.is_granted(&identities, access, root_acl) {
            return Ok(());
        }

        let mut error = "Not authorized".to_owned();
        if !self.policy.is_satisfied_by(&identities) {
            error += "; the server enforces another scheme, so use the superuser, or name this \
                      identity in the ACL of /";
        }
        Err(Refusal::new(StatusCode::FORBIDDEN, error))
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

    /// Each permission is checked separately, because `permits` accepts any one (CVE-2025-58457).
    fn is_granted(&self, identities: &[Id<'static>], access: Access, acl: &[Acl<'static>]) -> bool {
        let grants_all = |acl: &[Acl<'static>]| {
            [Perms::READ, Perms::WRITE, Perms::CREATE, Perms::DELETE, Perms::ADMIN]
                .into_iter()
                .all(|permission| permits(&self.schemes, acl, permission, identities))
        };
        match access {
            Access::Root if self.policy.is_satisfied_by(identities) => {
                self.skip_acl || grants_all(acl)
            }
            Access::Root | Access::NamedRoot => {
                let named = acl.iter().filter(|entry| entry.id.scheme() != "world").cloned();
                // An empty list would be open to all.
                grants_all(&named.chain([Acl::world(0)]).collect::<Vec<_>>())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tree::DigestScheme;

    use super::*;

    /// C-108
    #[test]
    fn restore_needs_a_named_identity_and_all_permissions() {
        let id = |login| DigestScheme::default().identity(login);
        let digest = DigestScheme { super_digest: Some(id("super:s")), ..DigestScheme::default() };
        let schemes = Authenticator { digest: Some(digest), ..Authenticator::default() };
        let authorizer = Authorizer { schemes, skip_acl: false, policy: AuthPolicy::default() };
        let grants = |header: &str, acl: &[Acl<'static>]| {
            let identities = authorizer.authenticate(header, [127, 0, 0, 1].into(), None).unwrap();
            [Access::Root, Access::NamedRoot].map(|it| authorizer.is_granted(&identities, it, acl))
        };
        let entry = |perms| Acl { perms, id: Id::new("digest", id("a:b")) };
        assert_eq!(grants("digest a:b", &[Acl::world(Perms::ALL)]), [true, false]);
        assert_eq!(grants("digest a:b", &[]), [true, false]);
        assert_eq!(grants("digest super:s", &[Acl::world(Perms::READ)]), [true, true]);
        assert_eq!(grants("digest a:b", &[entry(Perms::ALL)]), [true, true]);
        assert_eq!(grants("digest a:c", &[entry(Perms::ALL)]), [false, false]);
        assert_eq!(grants("digest a:b", &[entry(Perms::ALL - Perms::ADMIN)]), [false, false]);
    }
}
