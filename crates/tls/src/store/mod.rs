//! Key stores and trust stores. The format is recognized by content, whatever the file's name or
//! the `type` property says (C-061).

pub(crate) mod jks;
pub(crate) mod password;
pub(crate) mod pem;
pub(crate) mod pkcs12;

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;

use rustls::crypto::aws_lc_rs::sign::any_supported_type;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use x509_parser::prelude::{FromDer, SubjectPublicKeyInfo};

use self::password::Secret;
use crate::certificate::{self, CertificateInfo};
use crate::error::SUPPORTED_KEYS;

/// The size limit of a store, a password file or a CRL.
pub(crate) const FILE_BYTES_MAX: usize = 16 << 20;

/// The limit on certificates in a chain, as `jdk.tls.maxCertificateChainLength`.
pub(crate) const CHAIN_MAX: usize = 10;

const WRONG_PASSWORD: &str = "the password is wrong or the file is damaged; check the password";

/// A private key with its certificates, leaf first.
pub(crate) struct KeyEntry {
    key: PrivateKeyDer<'static>,
    chain: Vec<CertificateDer<'static>>,
}

/// A key that can be presented in a handshake.
#[derive(Debug)]
pub(crate) struct Identity {
    pub(crate) key: Arc<CertifiedKey>,
    /// The certificates of `key`, leaf first. Never empty.
    pub(crate) chain: Vec<CertificateInfo>,
}

/// Reads a regular file of limited size. Opening a pipe could block forever.
pub(crate) fn read_file(path: &Path) -> io::Result<Vec<u8>> {
    if !fs::metadata(path)?.is_file() {
        return Err(io::Error::other("not a regular file"));
    }
    let mut bytes = Vec::new();
    if File::open(path)?.take(FILE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes)? > FILE_BYTES_MAX {
        return Err(io::Error::other("larger than 16 MiB"));
    }
    Ok(bytes)
}

enum Format {
    Jks,
    Pkcs12,
    Pem,
}

fn detect_format(bytes: &[u8]) -> Result<Format, String> {
    match bytes {
        [0xfe, 0xed, 0xfe, 0xed, ..] => Ok(Format::Jks),
        [0xce, 0xce, 0xce, 0xce, ..] => {
            Err("JCEKS is not supported; convert it with keytool -importkeystore".into())
        }
        // The second byte is a long-form length, which tells it from text that starts with `0`.
        [0x30, 0x80..=0x84, ..] => Ok(Format::Pkcs12),
        _ => Ok(Format::Pem),
    }
}

/// Returns the usable keys of a key store: at least one.
pub(crate) fn parse_identities(bytes: &[u8], password: &str) -> Result<Vec<Identity>, String> {
    let entries = match detect_format(bytes)? {
        Format::Jks => jks::parse(bytes, password)?.keys,
        Format::Pkcs12 => pkcs12::parse_keys(bytes, &Secret::new(password))?,
        Format::Pem => vec![pem::parse_key(bytes, &Secret::new(password))],
    };

    let mut problem = "it has no private key; name the key store, not the trust store".to_owned();
    let mut identities = Vec::new();
    for entry in entries {
        match entry.and_then(load_identity) {
            Ok(identity) => identities.push(identity),
            Err(unusable) => problem = unusable,
        }
    }
    if identities.is_empty() { Err(problem) } else { Ok(identities) }
}

pub(crate) fn load_identity(entry: KeyEntry) -> Result<Identity, String> {
    let malformed = "a certificate of the key is missing or malformed; add the key's chain";
    let chain: Option<Vec<_>> = entry.chain.iter().map(|der| CertificateInfo::parse(der)).collect();
    let chain = chain.ok_or(malformed)?;
    let leaf = entry.chain.first().and_then(|der| certificate::parse(der)).ok_or(malformed)?;

    // C-062
    let key = any_supported_type(&entry.key)
        .map_err(|_| format!("the key's type or size is not supported; use {SUPPORTED_KEYS}"))?;
    let is_pair = key.public_key().is_some_and(|public| {
        SubjectPublicKeyInfo::from_der(&public).is_ok_and(|(_, public)| {
            public.subject_public_key.data == leaf.public_key().subject_public_key.data
        })
    });
    if !is_pair {
        return Err("the key does not match its certificate; put the key's own one first".into());
    }

    Ok(Identity { key: Arc::new(CertifiedKey::new(entry.chain, key)), chain })
}

/// Returns the certificates that a trust store trusts: at least one.
pub(crate) fn parse_trusted(
    bytes: &[u8],
    password: &str,
) -> Result<Vec<CertificateDer<'static>>, String> {
    let trusted = match detect_format(bytes)? {
        Format::Jks => jks::parse(bytes, password)?.trusted,
        Format::Pkcs12 => pkcs12::parse_trusted(bytes, &Secret::new(password))?,
        Format::Pem => pem::parse_certificates(bytes)?,
    };
    if trusted.is_empty() {
        return Err("it has no trusted certificate; \
                    add the CA with keytool -importcert, or use a PEM file"
            .into());
    }
    Ok(trusted)
}
