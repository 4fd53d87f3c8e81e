//! The `ip`, `digest`, `sasl` and `x509` schemes: which identities a client gets, and which ACL
//! entries they match.

use alloc::borrow::ToOwned;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::net::IpAddr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use sha1::Digest;
use subtle::ConstantTimeEq;
use wire::Id;

use crate::acl::distinguished_name;

/// The hash of the digest scheme (`zookeeper.DigestAuthenticationProvider.digestAlg`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(missing_docs, reason = "the variant names are self-explanatory")]
pub enum DigestAlgorithm {
    #[default]
    Sha1,
    Sha224,
    Sha256,
    Sha384,
    Sha512,
    Sha3_224,
    Sha3_256,
    Sha3_384,
    Sha3_512,
}

impl DigestAlgorithm {
    fn base64(self, bytes: &[u8]) -> String {
        match self {
            DigestAlgorithm::Sha1 => STANDARD.encode(sha1::Sha1::digest(bytes)),
            DigestAlgorithm::Sha224 => STANDARD.encode(sha2::Sha224::digest(bytes)),
            DigestAlgorithm::Sha256 => STANDARD.encode(sha2::Sha256::digest(bytes)),
            DigestAlgorithm::Sha384 => STANDARD.encode(sha2::Sha384::digest(bytes)),
            DigestAlgorithm::Sha512 => STANDARD.encode(sha2::Sha512::digest(bytes)),
            DigestAlgorithm::Sha3_224 => STANDARD.encode(sha3::Sha3_224::digest(bytes)),
            DigestAlgorithm::Sha3_256 => STANDARD.encode(sha3::Sha3_256::digest(bytes)),
            DigestAlgorithm::Sha3_384 => STANDARD.encode(sha3::Sha3_384::digest(bytes)),
            DigestAlgorithm::Sha3_512 => STANDARD.encode(sha3::Sha3_512::digest(bytes)),
        }
    }
}

/// The digest scheme: a user name and a password.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DigestScheme {
    /// How passwords are hashed.
    pub algorithm: DigestAlgorithm,
    /// The identity of the super user (`…superDigest`).
    pub super_digest: Option<String>,
}

impl DigestScheme {
    /// The identity of `user:password`: `user:BASE64(H(user:password))`.
    #[must_use]
    pub fn identity(&self, credentials: &str) -> String {
        let user = credentials.split(':').next().unwrap_or_default();
        format!("{user}:{}", self.algorithm.base64(credentials.as_bytes()))
    }
}

/// True if a digest id comes from credentials without a colon. Its user name is then the secret.
#[must_use]
pub fn is_bare_secret(id: &str) -> bool {
    use DigestAlgorithm::*;

    let Some((user, hash)) = id.split_once(':') else { return false };
    let algorithms: &[_] = match hash.len() {
        28 => &[Sha1],
        40 => &[Sha224, Sha3_224],
        44 => &[Sha256, Sha3_256],
        64 => &[Sha384, Sha3_384],
        88 => &[Sha512, Sha3_512],
        _ => &[],
    };
    algorithms.iter().any(|algorithm| algorithm.base64(user.as_bytes()) == hash)
}

/// The `sasl` scheme: the name that a SASL exchange has authenticated.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SaslScheme {
    /// The ACL id that every SASL user matches (`letAnySaslUserDoX`).
    pub any_user_id: Option<String>,
}

/// The `x509` scheme: the subject of a TLS client's certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct X509Scheme {
    /// The subject of the super user (`X509AuthenticationProvider.superUser`).
    pub super_user: Option<String>,
}

/// Authentication failed, and the connection is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid credentials or unsupported authentication scheme")]
pub struct AuthError;

/// The authentication schemes that this server supports.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Authenticator {
    /// The digest scheme, unless it is disabled.
    pub digest: Option<DigestScheme>,
    /// The `sasl` scheme, if its provider is registered.
    pub sasl: Option<SaslScheme>,
    /// The `x509` scheme, if its provider is registered.
    pub x509: Option<X509Scheme>,
    /// The SASL names that pass every ACL check (`superUser`, `superUser.*`). As in Java, they need
    /// no provider.
    pub sasl_super_users: Vec<String>,
}

impl Authenticator {
    /// The schemes of a server with the default configuration: `ip` and `digest`.
    #[must_use]
    pub fn built_in() -> Authenticator {
        Authenticator { digest: Some(DigestScheme::default()), ..Authenticator::default() }
    }

    /// Authenticates the credentials and adds the resulting identities to `identities`, without
    /// duplicates. `peer` is the client's address.
    ///
    /// # Errors
    /// Returns [`AuthError`] if the scheme is unsupported or the credentials are missing.
    pub fn authenticate(
        &self,
        scheme: &str,
        credentials: Option<&[u8]>,
        peer: IpAddr,
        identities: &mut Vec<Id<'static>>,
    ) -> Result<(), AuthError> {
        match (scheme, &self.digest) {
            ("ip", _) => add(identities, Id::new("ip", peer.to_string())),
            // The client acts for others, and gives up the rights of its address (C-181). The new
            // name matches no ACL, and keeps the address in the audit log.
            ("rookeeper-relay", _) => {
                identities.retain(|id| id.scheme() != "ip");
                identities.insert(0, Id::new("ip", alloc::format!("via-{peer}")));
            }
            ("digest", Some(digest)) => {
                let credentials = credentials.ok_or(AuthError)?;
                let id = digest.identity(&String::from_utf8_lossy(credentials));

                let super_digest = digest.super_digest.as_deref();
                if super_digest.is_some_and(|known| constant_time_eq(known, &id)) {
                    add(identities, Id::new("super", ""));
                }
                add(identities, Id::new("digest", id));
            }
            // The packet only confirms the certificate of the TLS handshake. Its content is ignored.
            ("x509", _) if identities.iter().any(|id| id.scheme() == "x509") => {}
            _ => return Err(AuthError),
        }

        Ok(())
    }

    /// Adds the identities of a client that a SASL exchange has authenticated as `name`.
    pub fn add_sasl_user(&self, name: &str, identities: &mut Vec<Id<'static>>) {
        add(identities, Id::new("sasl", name.to_owned()));
        if !name.is_empty() && self.sasl_super_users.iter().any(|user| user == name) {
            add(identities, Id::new("super", ""));
        }
    }

    /// Adds the identities of a client whose verified certificate has this subject.
    ///
    /// # Errors
    /// Returns [`AuthError`] if the `x509` provider is not registered.
    pub fn add_certificate(
        &self,
        subject: &str,
        identities: &mut Vec<Id<'static>>,
    ) -> Result<(), AuthError> {
        let x509 = self.x509.as_ref().ok_or(AuthError)?;
        if x509.super_user.as_deref() == Some(subject) {
            add(identities, Id::new("super", subject.to_owned()));
        }

        add(identities, Id::new("x509", subject.to_owned()));
        Ok(())
    }

    /// True if a client can satisfy an ACL entry of this scheme.
    #[must_use]
    pub fn can_match(&self, scheme: &str) -> bool {
        scheme == "world" || self.supports(scheme)
    }

    /// True if the scheme has an enabled provider.
    #[must_use]
    pub fn supports(&self, scheme: &str) -> bool {
        scheme == "ip" || self.is_authenticated(scheme)
    }

    /// True if `id` is well-formed for an ACL entry of `scheme`.
    #[must_use]
    pub fn is_valid_id(&self, scheme: &str, id: &str) -> bool {
        match scheme {
            "ip" => IpRange::parse(id).is_some(),
            "digest" => self.digest.is_some() && java_split_len(id) == 2,
            "sasl" => self.sasl.is_some() && is_kerberos_name(id),
            "x509" => self.x509.is_some() && distinguished_name::is_valid(id),
            _ => false,
        }
    }

    /// True if identities of `scheme` replace an `auth` entry of an ACL.
    pub(crate) fn is_authenticated(&self, scheme: &str) -> bool {
        match scheme {
            "digest" => self.digest.is_some(),
            "sasl" => self.sasl.is_some(),
            "x509" => self.x509.is_some(),
            _ => false,
        }
    }

    /// True if the identity `id` matches the ACL entry `pattern` under `scheme`.
    pub(crate) fn matches(&self, scheme: &str, id: &str, pattern: &str) -> bool {
        match scheme {
            "ip" => IpRange::parse(pattern).is_some_and(|range| range.contains(id)),
            "digest" => self.digest.is_some() && constant_time_eq(id, pattern),
            "sasl" => self.sasl.as_ref().is_some_and(|sasl| {
                id == pattern || id == "super" || sasl.any_user_id.as_deref() == Some(pattern)
            }),
            // The super user needs no rule here, because it also has the `super` identity.
            "x509" => self.x509.is_some() && id == pattern,
            _ => false,
        }
    }

    /// The part of an identity that is safe to show: the user name without the password hash.
    #[must_use]
    pub fn user_name(&self, id: &Id<'_>) -> String {
        match id.scheme() {
            "digest" => id.name().split(':').next().unwrap_or_default().to_owned(),
            scheme if self.supports(scheme) => id.name().to_owned(),
            _ => String::new(),
        }
    }
}

fn add(identities: &mut Vec<Id<'static>>, id: Id<'static>) {
    if !identities.contains(&id) {
        identities.push(id);
    }
}

/// Compares in constant time for equal lengths, to prevent timing attacks.
fn constant_time_eq(a: &str, b: &str) -> bool {
    a.as_bytes().ct_eq(b.as_bytes()).into()
}

/// The number of parts from Java's `split(":")`, which drops trailing empty parts.
fn java_split_len(id: &str) -> usize {
    id.trim_end_matches(':').split(':').count()
}

/// True for `primary[/instance]@REALM`, and for any text without `@`.
fn is_kerberos_name(id: &str) -> bool {
    id.split_once('@')
        .is_none_or(|(name, realm)| name.matches('/').count() <= 1 && !realm.contains(['/', '@']))
}

/// `address` or `address/bits`.
#[derive(Clone, Debug)]
pub struct IpRange {
    address: Vec<u8>,
    bits: usize,
}

impl IpRange {
    /// Parses `ADDRESS` or `ADDRESS/BITS`.
    #[must_use]
    pub fn parse(text: &str) -> Option<IpRange> {
        let (address, bits) = match text.split_once('/') {
            Some((address, bits)) => (address, Some(bits)),
            None => (text, None),
        };

        let address = octets(address)?;
        let bits_max = address.len() * 8;
        let bits = bits.map_or(Some(bits_max), |bits| bits.parse().ok())?;
        (bits <= bits_max).then_some(IpRange { address, bits })
    }

    /// True if the text is an address in this range.
    #[must_use]
    pub fn contains(&self, address: &str) -> bool {
        let Some(address) = octets(address) else {
            return false;
        };

        let same_bits = |(index, (a, b)): (usize, (&u8, &u8))| {
            let bits = self.bits.saturating_sub(index * 8).min(8);
            let mask = !u8::MAX.checked_shr(u32::try_from(bits).unwrap_or(8)).unwrap_or(0);
            a & mask == b & mask
        };

        address.len() == self.address.len()
            && self.address.iter().zip(&address).enumerate().all(same_bits)
    }
}

fn octets(text: &str) -> Option<Vec<u8>> {
    // Java reads each part as a number, so leading zeros are fine.
    let v4: Option<Vec<u8>> = text.split('.').map(|part| part.parse().ok()).collect();
    match v4 {
        Some(octets) if octets.len() == 4 => Some(octets),
        // Java accepts neither a scope id nor IPv4 embedded in IPv6. No client address has either
        // form.
        Some(_) | None if text.contains(['%', '.']) => None,
        Some(_) | None => {
            let v6: core::net::Ipv6Addr = text.parse().ok()?;
            Some(v6.octets().to_vec())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secured() -> Authenticator {
        Authenticator {
            digest: None,
            sasl: Some(SaslScheme { any_user_id: Some("anyone".into()) }),
            x509: Some(X509Scheme { super_user: Some("CN=root".into()) }),
            sasl_super_users: ["admin".into(), String::new()].into(),
        }
    }

    #[test]
    fn sasl_and_x509_need_their_providers() {
        for (server, is_active) in [(secured(), true), (Authenticator::built_in(), false)] {
            for id in [Id::new("sasl", "bob"), Id::new("x509", "CN=bob")] {
                let (scheme, name) = (id.scheme(), id.name());
                assert_eq!(server.is_valid_id(scheme, name), is_active);
                assert_eq!(server.matches(scheme, name, name), is_active);
                assert_eq!(server.is_authenticated(scheme), is_active);
                assert_eq!(server.user_name(&id), if is_active { name } else { "" });
            }
            assert_eq!(server.add_certificate("CN=bob", &mut Vec::new()).is_ok(), is_active);
        }
    }

    #[test]
    fn sasl_ids_are_kerberos_names() {
        for id in ["", "bob", "a/b/c", "bob@R", "zk/host@R", "@"] {
            assert!(secured().is_valid_id("sasl", id), "{id}");
        }
        for id in ["a/b/c@R", "a@R@S", "a@R/b"] {
            assert!(!secured().is_valid_id("sasl", id), "{id}");
        }
    }

    #[test]
    fn sasl_and_x509_ids_match_as_text() {
        for (scheme, id, pattern, matches) in [
            ("sasl", "bob", "bob@R", false),
            ("sasl", "super", "bob", true),
            ("sasl", "bob", "super", false),
            ("sasl", "bob", "anyone", true),
            ("sasl", "anyone", "bob", false),
            ("x509", "CN=a,O=b", "CN=a, O=b", false),
            ("x509", "super", "CN=a", false),
        ] {
            assert_eq!(secured().matches(scheme, id, pattern), matches, "{id} as {pattern}");
        }
    }

    #[test]
    fn only_configured_names_become_super_users() {
        let is_super = |ids: &[Id<'_>]| ids.iter().any(|id| id.scheme() == "super");
        for name in ["admin", "CN=root", "super", ""] {
            let (mut sasl, mut x509) = (Vec::new(), Vec::new());
            secured().add_sasl_user(name, &mut sasl);
            secured().add_certificate(name, &mut x509).unwrap();
            assert_eq!((is_super(&sasl), is_super(&x509)), (name == "admin", name == "CN=root"));
        }
    }

    #[test]
    fn an_auth_packet_cannot_claim_a_sasl_or_x509_identity() {
        let (server, peer, mut ids) = (secured(), IpAddr::from([127, 0, 0, 1]), Vec::new());
        assert_eq!(server.authenticate("sasl", Some(b"admin"), peer, &mut ids), Err(AuthError));
        assert_eq!(server.authenticate("x509", Some(b"CN=root"), peer, &mut ids), Err(AuthError));
        server.add_certificate("CN=bob", &mut ids).unwrap();
        assert_eq!(server.authenticate("x509", Some(b"CN=root"), peer, &mut ids), Ok(()));
        assert_eq!(ids, [Id::new("x509", "CN=bob")]);
    }

    #[test]
    fn digest_identities_match_java() {
        let digest = DigestScheme::default();
        assert_eq!(digest.identity("super:test"), "super:D/InIHSb7yEEbrWz8b9l71RjZJU=");
    }

    #[test]
    fn super_user_is_recognized_by_its_digest() {
        let digest = DigestScheme {
            super_digest: Some("super:D/InIHSb7yEEbrWz8b9l71RjZJU=".into()),
            ..DigestScheme::default()
        };
        let server = Authenticator { digest: Some(digest), ..Authenticator::default() };
        let peer = IpAddr::from([127, 0, 0, 1]);
        let mut ids = Vec::new();
        assert_eq!(server.authenticate("digest", Some(b"super:test"), peer, &mut ids), Ok(()));
        assert_eq!(ids[0], Id::new("super", ""));
        assert_eq!(server.authenticate("digest", Some(b"super:test"), peer, &mut ids), Ok(()));
        assert_eq!(ids.len(), 2);
        assert_eq!(server.authenticate("nonsense", None, peer, &mut ids), Err(AuthError));
    }

    #[test]
    fn ids_are_accepted_as_in_java() {
        let server = Authenticator::built_in();
        for (scheme, id, accepted) in [
            ("digest", "a:b", true),
            ("digest", ":b", true),
            ("digest", "a:", false),
            ("digest", "a:b:", true),
            ("digest", "a:b:c", false),
            ("ip", "10.0.0.1", true),
            ("ip", "10.0.0.0/8", true),
            ("ip", "10.0.0.0/33", false),
            ("ip", "::1/128", true),
            ("ip", "x", false),
            ("ip", "::ffff:127.0.0.1", false),
            ("ip", "::127.0.0.1", false),
            ("ip", "fe80::1%lo", false),
            ("ip", "::1%", false),
            ("ip", "fe80::1/64", true),
            ("world", "someone", false),
            ("sasl", "x", false),
        ] {
            assert_eq!(server.is_valid_id(scheme, id), accepted, "{scheme}:{id}");
        }
    }

    #[test]
    fn ip_range_matches_by_prefix() {
        let server = Authenticator::built_in();
        for (id, pattern, matches) in [
            ("10.1.2.3", "10.0.0.0/8", true),
            ("11.1.2.3", "10.0.0.0/8", false),
            ("10.1.2.3", "10.1.2.0/23", true),
            ("10.1.4.3", "10.1.2.0/23", false),
            ("10.1.4.3", "0.0.0.0/0", true),
            ("::1", "::1", true),
            ("::1", "127.0.0.1", false),
        ] {
            assert_eq!(server.matches("ip", id, pattern), matches, "{id} in {pattern}");
        }
    }
}
