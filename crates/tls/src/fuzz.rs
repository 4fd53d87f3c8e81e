//! Entry points for fuzzing the parsers of this crate. None may panic or hang on any input.

use rustls::pki_types::UnixTime;

use crate::certificate::{self, CertificateInfo, Side};
use crate::store::{self, pem::EncryptedKey};
use crate::verify::{self, path::TrustStore};

/// The entries of a JKS file, after its checksum.
pub fn jks(bytes: &[u8]) {
    let _ = store::jks::parse_entries(bytes, b"");
}

/// A PEM file, and an encrypted PKCS#8 key. No key is derived, which may take a second.
pub fn pem(bytes: &[u8]) {
    let _ = store::pem::parse_certificates(bytes);
    let _ = EncryptedKey::parse(bytes);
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

/// An OCSP response, bare or in an HTTP reply.
pub fn ocsp(bytes: &[u8]) {
    let _ = verify::ocsp::parse_response(verify::fetch::parse_reply(bytes).unwrap_or(bytes));
}
