//! PKCS12 stores, read with Java's rules for chains and for trust.

use p12_keystore::error::Error;
use p12_keystore::{CertificateBag, Pkcs12Archive};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::{CHAIN_MAX, KeyEntry, WRONG_PASSWORD};

fn open(bytes: &[u8], password: &str) -> Result<Pkcs12Archive, String> {
    Pkcs12Archive::from_pkcs12(bytes, password).map_err(|error| match error {
        Error::MacError(_) | Error::UnpadError | Error::Pkcs5Error(_) => WRONG_PASSWORD.into(),
        _ => format!(
            "unreadable as PKCS12 ({error}); write it again with keytool -importkeystore, or use PEM"
        ),
    })
}

fn der(bag: &CertificateBag) -> CertificateDer<'static> {
    bag.cert.as_der().to_vec().into()
}

pub(super) fn parse_keys(
    bytes: &[u8],
    password: &str,
) -> Result<Vec<Result<KeyEntry, String>>, String> {
    let archive = open(bytes, password)?;
    let entries = archive.keys.iter().map(|key| {
        let id = key.local_key_id.as_ref().map(|id| &id.0);
        let certificates = || archive.certs.iter();
        let by_id = certificates().find(|bag| id.is_some() && bag.local_key_id.as_ref() == id);
        let leaf = by_id.or_else(|| {
            certificates().find(|bag| !bag.trusted && bag.friendly_name == key.friendly_name)
        });
        let chain = std::iter::successors(leaf, |bag| find_issuer(&archive.certs, bag));
        let chain = chain.take(CHAIN_MAX).map(der).collect();
        Ok(KeyEntry { key: PrivateKeyDer::Pkcs8(key.key.as_der().to_vec().into()), chain })
    });
    Ok(entries.collect())
}

/// Finds the issuer by name. If a renewed CA appears twice, the signature decides.
fn find_issuer<'a>(bags: &'a [CertificateBag], of: &CertificateBag) -> Option<&'a CertificateBag> {
    let issuer = of.cert.issuer();
    let mut named = bags.iter().filter(|bag| bag.cert.subject() == issuer);
    let found = named.find(|bag| crate::verify::is_issued_by(of.cert.as_der(), bag.cert.as_der()));
    found.filter(|_| issuer != of.cert.subject())
}

/// As in Java, only certificates with keytool's trust attribute count.
pub(super) fn parse_trusted(
    bytes: &[u8],
    password: &str,
) -> Result<Vec<CertificateDer<'static>>, String> {
    Ok(open(bytes, password)?.certs.iter().filter(|bag| bag.trusted).map(der).collect())
}
