//! Entry points for fuzzing the parsers of this crate. None may panic or hang on any input.

use rustls::pki_types::{CertificateDer, UnixTime};

use crate::certificate::{self, CertificateInfo, Side};
use crate::der::Element;
use crate::store::{self, password::Secret};
use crate::verify::crl::{Crl, UnverifiedCrl};
use crate::verify::revocation::Query;
use crate::verify::{self, path::TrustStore};

/// The entries of a JKS file, after its checksum.
pub fn jks(bytes: &[u8]) {
    let _ = store::jks::parse_entries(bytes, b"");
}

/// The certificates of a PEM file.
pub fn pem(bytes: &[u8]) {
    let _ = store::pem::parse_certificates(bytes);
}

/// A certificate, or a distinguished name.
pub fn certificate(bytes: &[u8]) {
    let _ = certificate::name_text(bytes);
    if let Some(info) = CertificateInfo::parse(bytes) {
        let _ = info.matches_host("zk1.example.test");
    }
    let chain = [bytes.into()];
    let _ = TrustStore::default().build_path(bytes, &chain, Side::Client, UnixTime::now());
}

/// An OCSP response.
pub fn ocsp(bytes: &[u8]) {
    let _ = verify::ocsp::parse_response(bytes);
}

/// The empty password, with few enough iterations for a fuzzer.
fn secret() -> Secret<'static> {
    Secret { rounds_max: 4, ..Secret::new("") }
}

/// A PKCS12 store with the empty password. Returns whether it has a usable key.
pub fn pkcs12(bytes: &[u8]) -> bool {
    let entries = store::pkcs12::parse_keys(bytes, &secret()).unwrap_or_default();
    entries.into_iter().any(|entry| entry.and_then(store::load_identity).is_ok())
}

/// A PEM key, encrypted with the empty password. Returns whether it decrypts.
pub fn encrypted_pem(bytes: &[u8]) -> bool {
    store::pem::parse_key(bytes, &secret()).map(store::load_identity).is_ok()
}

/// A CRL of the certificate `issuer`. Returns whether its signature is valid.
pub fn crl(bytes: &[u8], issuer: &[u8]) -> bool {
    let Some(issuer) = certificate::parse(issuer) else { return false };
    // A fuzzer cannot sign, so the code after the signature check is also called directly.
    if let Some(crl) = UnverifiedCrl::split(bytes).and_then(UnverifiedCrl::index) {
        let now = UnixTime::now().as_secs().cast_signed();
        let _ = crl.status("file:/crl", &Query { subject: &issuer, issuer: &issuer, now });
    }
    Crl::parse(bytes, &issuer).is_ok()
}

/// Concatenated certificates, leaf first. Returns the signed part of the leaf if it has a valid
/// path to the certificate `trusted`.
pub fn path(mut bytes: &[u8], trusted: &[u8]) -> Option<Vec<u8>> {
    let next = || bytes.split_off(..Element::first(bytes)?.raw.len()).map(CertificateDer::from);
    let chain: Vec<_> = std::iter::from_fn(next).take(store::CHAIN_MAX + 1).collect();
    // A fuzzer cannot sign, so the code after the signature checks is also called directly.
    let parsed: Vec<_> = chain.iter().filter_map(|der| certificate::parse(der)).collect();
    let _ = (verify::constraints::check(&parsed), verify::policies::check(&parsed));
    let (leaf, rest) = chain.split_first()?;
    let store = TrustStore::new(vec![trusted.to_vec().into()]).ok()?;
    match &store.build_path(leaf, rest, Side::Client, UnixTime::now()).ok()?[..] {
        [leaf, _, ..] => Some(leaf.tbs_certificate.as_ref().to_vec()),
        _ => None,
    }
}
