//! PKCS12 stores (RFC 7292) in BER or DER, read with Java's rules for chains and for trust.

use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::password::Secret;
use super::password::Unreadable::{self, Malformed, Unsupported, WrongPassword};
use super::{CHAIN_MAX, KeyEntry, WRONG_PASSWORD};
use crate::certificate::{self, canonical_name};
use crate::der::Element;
use crate::verify::is_signed_by;

const DATA: &str = "1.2.840.113549.1.7.1";
const ENCRYPTED_DATA: &str = "1.2.840.113549.1.7.6";
const KEY_BAG: &str = "1.2.840.113549.1.12.10.1.1";
const ENCRYPTED_KEY_BAG: &str = "1.2.840.113549.1.12.10.1.2";
const CERTIFICATE_BAG: &str = "1.2.840.113549.1.12.10.1.3";
const FRIENDLY_NAME: &str = "1.2.840.113549.1.9.20";
const LOCAL_KEY_ID: &str = "1.2.840.113549.1.9.21";
const TRUSTED_KEY_USAGE: &str = "2.16.840.1.113894.746875.1.1";

/// A key or a certificate, with its attributes.
#[derive(Default)]
struct Bag {
    kind: String,
    value: Vec<u8>,
    name: Option<Vec<u8>>,
    key_id: Option<Vec<u8>>,
    is_trusted: bool,
}

fn describe(cause: Unreadable) -> String {
    let remedy = "write it again with keytool -importkeystore -deststoretype PKCS12, or use PEM";
    match cause {
        WrongPassword => WRONG_PASSWORD.into(),
        Unsupported => format!("its encryption or MAC is weak or not supported; {remedy}"),
        Malformed => format!("unreadable as PKCS12; {remedy}"),
    }
}

/// Runs `read` with the password. Some tools encode an empty one without its terminator.
fn with_password<T>(
    secret: &Secret<'_>,
    read: impl Fn(&Secret<'_>) -> Result<T, Unreadable>,
) -> Result<T, String> {
    let result = match read(secret) {
        Err(WrongPassword) if secret.text.is_empty() => {
            read(&Secret { wide: Vec::new(), ..*secret })
        }
        result => result,
    };
    result.map_err(describe)
}

fn read_bags(bytes: &[u8], secret: &Secret<'_>) -> Result<Vec<Bag>, Unreadable> {
    let fields = Element::parse_ber(bytes).and_then(Element::fields).ok_or(Malformed)?;
    let [version, content, ref mac @ ..] = fields[..] else { return Err(Malformed) };
    if version.content != [3] {
        return Err(Malformed);
    }

    let safes = read_content(content, secret)?;
    mac.first().map(|mac| secret.verify_mac(*mac, &safes)).transpose()?;

    let mut bags = Vec::new();
    for safe in Element::parse_ber(&safes).ok_or(Malformed)?.items() {
        let safe = read_content(safe.ok_or(Malformed)?, secret)?;
        for bag in Element::parse_ber(&safe).ok_or(Malformed)?.items() {
            bags.push(bag.and_then(parse_bag).ok_or(Malformed)?);
        }
    }
    Ok(bags)
}

/// Returns the plaintext of a `ContentInfo`.
fn read_content(info: Element<'_>, secret: &Secret<'_>) -> Result<Vec<u8>, Unreadable> {
    let (kind, content) = info.typed_value().ok_or(Malformed)?;
    let content = content.inner().ok_or(Malformed)?;
    match kind.as_str() {
        DATA => content.octets().ok_or(Malformed),
        ENCRYPTED_DATA => {
            let fields = content.items().nth(1).flatten().and_then(Element::fields);
            let [_, algorithm, data] = fields.ok_or(Malformed)?[..] else { return Err(Malformed) };
            secret.decrypt(algorithm, &data.octets().ok_or(Malformed)?)
        }
        _ => Err(Unsupported),
    }
}

fn parse_bag(bag: Element<'_>) -> Option<Bag> {
    let fields = bag.fields()?;
    let [kind, value, ref attributes @ ..] = fields[..] else { return None };
    let kind = kind.oid()?;
    let value = value.inner()?;
    let value = match kind.as_str() {
        CERTIFICATE_BAG => value.typed_value()?.1.inner()?.octets()?,
        _ => value.raw.to_vec(),
    };

    let mut bag = Bag { kind, value, ..Bag::default() };
    for attribute in attributes.iter().flat_map(|set| set.items()) {
        let (kind, values) = attribute?.typed_value()?;
        let first = || values.items().next()??.octets();
        match kind.as_str() {
            FRIENDLY_NAME => bag.name = first(),
            LOCAL_KEY_ID => bag.key_id = first(),
            // Java ignores which usages are listed, and Stackable lists none.
            TRUSTED_KEY_USAGE => bag.is_trusted = true,
            _ => {}
        }
    }
    Some(bag)
}

pub(crate) fn parse_keys(
    bytes: &[u8],
    secret: &Secret<'_>,
) -> Result<Vec<Result<KeyEntry, String>>, String> {
    let bags = with_password(secret, |secret| read_bags(bytes, secret))?;
    let certificates: Vec<_> = bags.iter().filter(|bag| bag.kind == CERTIFICATE_BAG).collect();
    let keys = bags.iter().filter(|bag| matches!(bag.kind.as_str(), KEY_BAG | ENCRYPTED_KEY_BAG));

    let entries = keys.map(|key| {
        let der = with_password(secret, |secret| match key.kind.as_str() {
            KEY_BAG => Ok(key.value.clone()),
            _ => secret.decrypt_key(Element::parse_ber(&key.value).ok_or(Malformed)?),
        })?;

        let leaf = certificates.iter().copied().min_by_key(|bag| {
            (key.key_id.is_none() || bag.key_id != key.key_id, bag.is_trusted, bag.name != key.name)
        });
        let chain = std::iter::successors(leaf, |bag| find_issuer(&certificates, bag));
        let chain = chain.take(CHAIN_MAX).map(|bag| bag.value.clone().into()).collect();
        Ok(KeyEntry { key: PrivateKeyDer::Pkcs8(der.into()), chain })
    });
    Ok(entries.collect())
}

/// Finds the issuer by name. If a renewed CA appears twice, the signature decides.
fn find_issuer<'a>(bags: &[&'a Bag], of: &Bag) -> Option<&'a Bag> {
    let subject = certificate::parse(&of.value)?;
    let name = canonical_name(subject.issuer());
    if name == canonical_name(subject.subject()) {
        return None;
    }
    let parsed = bags.iter().filter_map(|&bag| Some((bag, certificate::parse(&bag.value)?)));
    let named = parsed.filter(|(_, issuer)| canonical_name(issuer.subject()) == name);
    named.min_by_key(|(_, issuer)| !is_signed_by(&subject, issuer)).map(|(bag, _)| bag)
}

/// As in Java, only certificates with keytool's trust attribute count.
pub(super) fn parse_trusted(
    bytes: &[u8],
    secret: &Secret<'_>,
) -> Result<Vec<CertificateDer<'static>>, String> {
    let bags = with_password(secret, |secret| read_bags(bytes, secret))?.into_iter();
    let trusted = bags.filter(|bag| bag.kind == CERTIFICATE_BAG && bag.is_trusted);
    Ok(trusted.map(|bag| bag.value.into()).collect())
}
