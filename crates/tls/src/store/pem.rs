//! PEM stores.

use formats::text::decode_lossy;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use x509_parser::pem::Pem;

use super::password::{Secret, Unreadable};
use super::{KeyEntry, WRONG_PASSWORD};
use crate::der::Element;

/// The headers of a key with OpenSSL's traditional encryption.
const ENCRYPTION_HEADERS: [&str; 2] = ["Proc-Type: 4,ENCRYPTED", "DEK-Info:"];

const UNSUPPORTED: &str =
    "the key's encryption is weak or not supported; encrypt it again with openssl pkcs8 -topk8";

fn parse_blocks(bytes: &[u8]) -> Result<Vec<Pem>, String> {
    // `cat` joins two blocks on one line if the first file has no final newline. The byte order
    // mark of the second file is then between them.
    let text = decode_lossy(bytes).replace('\u{feff}', "");
    let text = text.replace("----------BEGIN ", "-----\n-----BEGIN ");
    // Java needs no line break between the markers and the content, and allows indentation.
    let text = text.replace("----- ", "-----\n").replace("-----END ", "\n-----END ");
    let is_header = |line: &str| ENCRYPTION_HEADERS.iter().any(|name| line.starts_with(name));
    let lines = text.split(['\r', '\n']).map(str::trim).filter(|line| !is_header(line));
    let text = lines.collect::<Vec<_>>().join("\n");

    let blocks: Result<Vec<_>, _> = Pem::iter_from_buffer(text.as_bytes()).collect();
    match blocks {
        Ok(blocks) if !blocks.is_empty() => Ok(blocks),
        Ok(_) => Err("it is not a JKS, PKCS12 or PEM file; check the path".into()),
        Err(error) => Err(format!("malformed PEM ({error}); write the file again")),
    }
}

fn certificates(blocks: &[Pem]) -> Vec<CertificateDer<'static>> {
    let blocks = blocks.iter().filter(|block| block.label.ends_with("CERTIFICATE"));
    // `openssl x509 -trustout` appends trust settings, which Java ignores.
    let strip = |der: &[u8]| Element::first(der).map_or(der, |first| first.raw).to_vec();
    blocks.map(|block| strip(&block.contents).into()).collect()
}

pub(crate) fn parse_certificates(bytes: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    Ok(certificates(&parse_blocks(bytes)?))
}

/// Reads the first key and all certificates. More kinds of key work than in Java (C-061).
pub(crate) fn parse_key(bytes: &[u8], secret: &Secret<'_>) -> Result<KeyEntry, String> {
    if decode_lossy(bytes).contains(ENCRYPTION_HEADERS[0]) {
        return Err(UNSUPPORTED.into());
    }

    let blocks = parse_blocks(bytes)?;
    let block = blocks.iter().find(|block| block.label.ends_with("PRIVATE KEY"));
    let block = block.ok_or("it has no private key; put the key and its chain in one file")?;

    let der = block.contents.clone();
    let key = match block.label.as_str() {
        "RSA PRIVATE KEY" => PrivateKeyDer::Pkcs1(der.into()),
        "EC PRIVATE KEY" => PrivateKeyDer::Sec1(der.into()),
        "ENCRYPTED PRIVATE KEY" => {
            match secret.decrypt_key(Element::parse_ber(&der).ok_or(UNSUPPORTED)?) {
                Ok(key) => PrivateKeyDer::Pkcs8(key.into()),
                Err(Unreadable::WrongPassword) => return Err(WRONG_PASSWORD.into()),
                Err(_) => return Err(UNSUPPORTED.into()),
            }
        }
        _ => PrivateKeyDer::Pkcs8(der.into()),
    };
    Ok(KeyEntry { key, chain: certificates(&blocks) })
}
