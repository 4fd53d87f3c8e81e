//! The identities of the command's own session, as ACL entries name them.
//!
//! No server tells a client its digest hash, or the algorithm. So a digest login has one form for
//! each algorithm, of which only the server's can match a session.

use command::CommandResult;
use rookeeper_client::{Acl, Client, Id};
use tree::DigestAlgorithm::{
    Sha1, Sha3_224, Sha3_256, Sha3_384, Sha3_512, Sha224, Sha256, Sha384, Sha512,
};
use tree::{Authenticator, DigestScheme, SaslScheme, X509Scheme};

use crate::Credentials;
use crate::interim_acl::OwnIdentity;

pub(super) struct Logins {
    /// The forms of each identity that an `auth` entry stands for.
    logins: Vec<Vec<Id<'static>>>,
    /// The address, and the mark of a superuser.
    others: Vec<Id<'static>>,
}

impl Logins {
    pub(super) async fn ask(client: &Client, auth: Option<&Credentials>) -> CommandResult<Logins> {
        Ok(Logins::new(OwnIdentity::ask(client).await?.into_ids(), auth))
    }

    fn new(reported: Vec<Id<'static>>, auth: Option<&Credentials>) -> Logins {
        let reported = reported.into_iter().filter(|id| id.scheme() != "digest");
        let (named, others): (Vec<_>, _) =
            reported.partition(|id| matches!(id.scheme(), "sasl" | "x509"));

        let digest = auth.filter(|it| it.scheme == "digest").map(|it| digest_forms(&it.id));
        Logins { logins: named.into_iter().map(|id| vec![id]).chain(digest).collect(), others }
    }

    pub(super) fn is_superuser(&self) -> bool {
        self.others.iter().any(|id| id.scheme() == "super")
    }

    /// Replaces each `auth` entry with all forms of the logins.
    pub(super) fn expand(&self, acl: &[Acl<'static>]) -> Vec<Acl<'static>> {
        let expand = |entry: &Acl<'static>| match is_auth(entry) {
            true => Vec::from_iter(self.logins.iter().flatten().map(|id| with_id(entry, id))),
            false => vec![entry.clone()],
        };
        acl.iter().flat_map(expand).collect()
    }

    /// True if a request for `wanted` would store the entries of `current`, in any order.
    pub(super) fn is_stored_as(&self, wanted: &[Acl<'static>], current: &[Acl<'static>]) -> bool {
        let is_stored = |entry: &Acl<'static>| {
            if !is_auth(entry) {
                return current.contains(entry);
            }
            let has_login = |forms: &Vec<Id<'static>>| {
                forms.iter().any(|id| current.contains(&with_id(entry, id)))
            };
            !self.logins.is_empty() && self.logins.iter().all(has_login)
        };

        let expanded = self.expand(wanted);
        wanted.iter().all(is_stored) && current.iter().all(|entry| expanded.contains(entry))
    }

    /// True if `acl` gives `perm` to this session, as far as a client can tell.
    pub(super) fn is_granted(&self, acl: &[Acl<'static>], perm: i32) -> bool {
        let schemes = Authenticator {
            sasl: Some(SaslScheme::default()),
            x509: Some(X509Scheme::default()),
            ..Authenticator::built_in()
        };
        let ids = Vec::from_iter(self.logins.iter().flatten().chain(&self.others).cloned());

        acl.iter().any(|entry| is_auth(entry) && entry.perms & perm != 0)
            || tree::permits(&schemes, acl, perm, &ids)
    }
}

pub(super) fn is_auth(entry: &Acl<'_>) -> bool {
    entry.id.scheme() == "auth"
}

fn with_id(entry: &Acl<'_>, id: &Id<'static>) -> Acl<'static> {
    Acl { perms: entry.perms, id: id.clone() }
}

fn digest_forms(credentials: &str) -> Vec<Id<'static>> {
    let algorithms = [Sha1, Sha224, Sha256, Sha384, Sha512, Sha3_224, Sha3_256, Sha3_384, Sha3_512];
    let form = |algorithm| {
        Id::new("digest", DigestScheme { algorithm, super_digest: None }.identity(credentials))
    };
    algorithms.map(form).into()
}

#[cfg(test)]
mod tests {
    use rookeeper_client::Perms;

    use super::*;

    const OWN: &str = "digest:super:D/InIHSb7yEEbrWz8b9l71RjZJU=";

    fn logins() -> Logins {
        let reported = [("ip", "10.0.0.7"), ("digest", "super"), ("sasl", "app")];
        let reported = reported.map(|(scheme, name)| Id::new(scheme, name));
        Logins::new(reported.into(), "digest:super:test".parse().ok().as_ref())
    }

    fn parse(text: &str) -> Vec<Acl<'static>> {
        crate::acl::parse(&text.replace("OWN", OWN), |_| ())
    }

    #[test]
    fn auth_is_stored_as_every_login() {
        for (wanted, current, is_stored) in [
            ("auth::r", "OWN:r,sasl:app:r", true),
            ("world:anyone:r,auth::a", "sasl:app:a,OWN:a,world:anyone:r", true),
            ("auth::r", "OWN:r", false),
            ("auth::r", "OWN:rw,sasl:app:rw", false),
            ("auth::r", "digest:super:x:r,sasl:app:r", false),
            ("auth::r", "OWN:r,sasl:app:r,world:anyone:r", false),
        ] {
            assert_eq!(
                logins().is_stored_as(&parse(wanted), &parse(current)),
                is_stored,
                "{current}"
            );
        }
    }

    #[test]
    fn a_grant_needs_the_permission_and_the_whole_identity() {
        for acl in ["auth::a", "OWN:a", "sasl:app:a", "ip:10.0.0.0/8:a", "world:anyone:a"] {
            assert!(logins().is_granted(&parse(acl), Perms::ADMIN), "{acl}");
        }
        for acl in ["auth::cdrw", "digest:super:x:a", "sasl:other:a", "ip:10.0.0.8:a"] {
            assert!(!logins().is_granted(&parse(acl), Perms::ADMIN), "{acl}");
        }
    }
}
