//! PEM stores, and the password-based encryption of PKCS#8 keys.

use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{BlockModeDecrypt, KeyIvInit};
use md5::{Digest, Md5};
use pkcs5::pbes2::Kdf;
use pkcs12::kdf::{Pkcs12KeyType, derive_key_utf8};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use x509_parser::pem::Pem;

use super::{KeyEntry, WRONG_PASSWORD};
use crate::der::Element;

const PBE_SHA1_3DES: &str = "1.2.840.113549.1.12.1.3";
const PBE_MD5_DES: &str = "1.2.840.113549.1.5.3";
const PBES2: &str = "1.2.840.113549.1.5.13";

/// Bounds the time that a damaged iteration count can take.
const ITERATIONS_MAX: u32 = 1_000_000;

const UNSUPPORTED: &str =
    "the key's encryption is not supported; encrypt it again with openssl pkcs8 -topk8";

fn parse_blocks(bytes: &[u8]) -> Result<Vec<Pem>, String> {
    // Java finds blocks after a byte order mark and in indented text.
    let text = String::from_utf8_lossy(bytes).replace('\u{feff}', "");
    // `cat` joins two blocks on one line if the first file has no final newline.
    let text = text.replace("----------BEGIN ", "-----\n-----BEGIN ");
    let text = text.lines().map(str::trim).collect::<Vec<_>>().join("\n");
    if text.contains("Proc-Type: 4,ENCRYPTED") {
        return Err(UNSUPPORTED.into());
    }
    let blocks: Result<Vec<_>, _> = Pem::iter_from_buffer(text.as_bytes()).collect();
    match blocks {
        Ok(blocks) if !blocks.is_empty() => Ok(blocks),
        Ok(_) => Err("it is not a JKS, PKCS12 or PEM file; check the path".into()),
        Err(error) => Err(format!("malformed PEM ({error}); write the file again")),
    }
}

fn certificates(blocks: &[Pem]) -> Vec<CertificateDer<'static>> {
    let blocks = blocks.iter().filter(|block| block.label.ends_with("CERTIFICATE"));
    blocks.map(|block| block.contents.clone().into()).collect()
}

pub(crate) fn parse_certificates(bytes: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    Ok(certificates(&parse_blocks(bytes)?))
}

/// Reads the first key and all certificates. More kinds of key work than in Java (C-061).
pub(super) fn parse_key(bytes: &[u8], password: &str) -> Result<KeyEntry, String> {
    let blocks = parse_blocks(bytes)?;
    let block = blocks.iter().find(|block| block.label.ends_with("PRIVATE KEY"));
    let block = block.ok_or("it has no private key; put the key and its chain in one file")?;
    let der = block.contents.clone();
    let key = match block.label.as_str() {
        "RSA PRIVATE KEY" => PrivateKeyDer::Pkcs1(der.into()),
        "EC PRIVATE KEY" => PrivateKeyDer::Sec1(der.into()),
        "ENCRYPTED PRIVATE KEY" => {
            let encrypted = EncryptedKey::parse(&der).ok_or(UNSUPPORTED)?;
            PrivateKeyDer::Pkcs8(encrypted.decrypt(password)?.into())
        }
        _ => PrivateKeyDer::Pkcs8(der.into()),
    };
    Ok(KeyEntry { key, chain: certificates(&blocks) })
}

/// PKCS#8's `EncryptedPrivateKeyInfo`.
pub(crate) struct EncryptedKey<'a> {
    pub(super) oid: String,
    algorithm: Element<'a>,
    parameters: Option<Element<'a>>,
    pub(super) data: &'a [u8],
}

impl<'a> EncryptedKey<'a> {
    pub(crate) fn parse(der: &'a [u8]) -> Option<Self> {
        let [algorithm, data] = Element::parse(der)?.fields()?[..] else { return None };
        let fields = algorithm.fields()?;
        let (oid, parameters) = (fields.first()?.oid()?, fields.get(1).copied());
        Some(Self { oid, algorithm, parameters, data: data.content })
    }

    fn decrypt(&self, password: &str) -> Result<Vec<u8>, &'static str> {
        let key = match self.oid.as_str() {
            PBES2 => self.decrypt_pbes2(password)?,
            PBE_SHA1_3DES => {
                let (salt, rounds) = self.salt_and_rounds()?;
                let derive = |kind, length| {
                    derive_key_utf8::<pkcs12_sha1::Sha1>(password, salt, kind, rounds, length)
                        .map_err(|_| WRONG_PASSWORD)
                };
                let key = derive(Pkcs12KeyType::EncryptionKey, 24)?;
                let iv = derive(Pkcs12KeyType::Iv, 8)?;
                let cipher = cbc::Decryptor::<des::TdesEde3>::new_from_slices(&key, &iv);
                cipher.map_err(|_| UNSUPPORTED)?.decrypt_padded_vec::<Pkcs7>(self.data).ok()
            }
            PBE_MD5_DES => {
                let (salt, rounds) = self.salt_and_rounds()?;
                let first = Md5::new().chain_update(password).chain_update(salt).finalize();
                let derived = (1..rounds).fold(first, |hash, _| Md5::digest(hash));
                let (key, iv) = derived.split_at(8);
                let cipher = cbc::Decryptor::<des::Des>::new_from_slices(key, iv);
                cipher.map_err(|_| UNSUPPORTED)?.decrypt_padded_vec::<Pkcs7>(self.data).ok()
            }
            _ => return Err(UNSUPPORTED),
        };
        // One wrong password in 256 yields valid padding.
        key.filter(|key| Element::parse(key).is_some()).ok_or(WRONG_PASSWORD)
    }

    fn decrypt_pbes2(&self, password: &str) -> Result<Option<Vec<u8>>, &'static str> {
        let scheme =
            pkcs5::EncryptionScheme::try_from(self.algorithm.raw).map_err(|_| UNSUPPORTED)?;
        match scheme.pbes2().map(|parameters| &parameters.kdf) {
            Some(Kdf::Pbkdf2(kdf)) if kdf.iteration_count <= ITERATIONS_MAX => {
                Ok(scheme.decrypt(password, self.data).ok())
            }
            _ => Err(UNSUPPORTED),
        }
    }

    fn salt_and_rounds(&self) -> Result<(&'a [u8], i32), &'static str> {
        let fields = self.parameters.and_then(Element::fields).unwrap_or_default();
        let [salt, rounds] = fields[..] else { return Err(UNSUPPORTED) };
        match rounds.decode::<u32>() {
            Some(rounds @ 1..=ITERATIONS_MAX) if !salt.content.is_empty() => {
                Ok((salt.content, rounds.cast_signed()))
            }
            _ => Err(UNSUPPORTED),
        }
    }
}
