//! Java's JKS format.

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::digest::{Context, SHA1_FOR_LEGACY_USE_ONLY, SHA1_OUTPUT_LEN};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::{KeyEntry, WRONG_PASSWORD};
use crate::der::Element;

const KEY_ENTRY: u32 = 1;
const CERTIFICATE_ENTRY: u32 = 2;

/// The OID of Sun's key protection algorithm.
const KEY_PROTECTOR: &str = "1.3.6.1.4.1.42.2.17.1.1";

#[derive(Default)]
pub(crate) struct Entries {
    pub(super) keys: Vec<Result<KeyEntry, String>>,
    pub(super) trusted: Vec<CertificateDer<'static>>,
}

pub(super) fn parse(bytes: &[u8], password: &str) -> Result<Entries, String> {
    let password: Vec<u8> = password.encode_utf16().flat_map(u16::to_be_bytes).collect();
    let (body, sum) = bytes.split_last_chunk::<SHA1_OUTPUT_LEN>().ok_or(WRONG_PASSWORD)?;
    verify_slices_are_equal(&sha1(&[&password, b"Mighty Aphrodite", body]), sum)
        .map_err(|_| WRONG_PASSWORD)?;
    parse_entries(body, &password).ok_or_else(|| "malformed JKS file; create it again".into())
}

/// Parses the file without its checksum. `password` is in UTF-16BE.
pub(crate) fn parse_entries(body: &[u8], password: &[u8]) -> Option<Entries> {
    let mut reader = Reader(body);
    let _magic = reader.int()?;
    let version = reader.int()?;
    let count = reader.int()?;
    if !matches!(version, 1 | 2) {
        return None;
    }

    let mut entries = Entries::default();
    for _ in 0..count {
        let tag = reader.int()?;
        let _alias = reader.text()?;
        let _time = reader.take(8)?;
        match tag {
            KEY_ENTRY => {
                let protected = reader.bytes()?;
                let chain = (0..reader.int()?).map(|_| reader.certificate(version));
                let chain = chain.collect::<Option<Vec<_>>>()?;
                let key = decrypt_key(protected, password).ok_or_else(|| {
                    "the key's password differs from the store's; \
                     change it with keytool -keypasswd"
                        .to_owned()
                });
                entries.keys.push(key.map(|key| KeyEntry { key, chain }));
            }
            CERTIFICATE_ENTRY => entries.trusted.push(reader.certificate(version)?),
            _ => return None,
        }
    }
    Some(entries)
}

fn decrypt_key(protected: &[u8], password: &[u8]) -> Option<PrivateKeyDer<'static>> {
    let [algorithm, data] = Element::parse(protected)?.fields()?[..] else { return None };
    algorithm.first_oid().filter(|oid| oid == KEY_PROTECTOR)?;
    let (salt, rest) = data.content.split_first_chunk::<SHA1_OUTPUT_LEN>()?;
    let (encrypted, sum) = rest.split_last_chunk::<SHA1_OUTPUT_LEN>()?;

    let mut block = salt.to_vec();
    let mut key = Vec::with_capacity(encrypted.len());
    for chunk in encrypted.chunks(SHA1_OUTPUT_LEN) {
        block = sha1(&[password, &block]);
        key.extend(chunk.iter().zip(&block).map(|(byte, mask)| byte ^ mask));
    }

    verify_slices_are_equal(&sha1(&[password, &key]), sum).ok()?;
    Some(PrivateKeyDer::Pkcs8(key.into()))
}

fn sha1(parts: &[&[u8]]) -> Vec<u8> {
    let mut context = Context::new(&SHA1_FOR_LEGACY_USE_ONLY);
    for part in parts {
        context.update(part);
    }
    context.finish().as_ref().to_vec()
}

struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        self.0.split_off(..length)
    }

    fn int(&mut self) -> Option<u32> {
        Some(u32::from_be_bytes(self.take(4)?.try_into().ok()?))
    }

    fn text(&mut self) -> Option<&'a [u8]> {
        let length = u16::from_be_bytes(self.take(2)?.try_into().ok()?);
        self.take(length.into())
    }

    fn bytes(&mut self) -> Option<&'a [u8]> {
        let length = self.int()?.try_into().ok()?;
        self.take(length)
    }

    fn certificate(&mut self, version: u32) -> Option<CertificateDer<'static>> {
        if version > 1 {
            // Java knows the type by both names, and cert-manager writes the second.
            self.text()
                .filter(|kind| matches!(&kind.to_ascii_uppercase()[..], b"X.509" | b"X509"))?;
        }
        Some(self.bytes()?.to_vec().into())
    }
}
