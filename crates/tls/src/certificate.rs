//! What a certificate says: its subject in Java's text form, its names and its validity.

use std::net::IpAddr;

use x509_parser::asn1_rs::{Any, Class, Tag};
use x509_parser::nom::Parser;
use x509_parser::prelude::{
    FromDer, GeneralName, X509Certificate, X509CertificateParser, X509Name,
};

use crate::der::{Element, oid_text};
use crate::verify::{names, revocation};

/// The attribute types that `X500Principal.getName()` writes as keywords.
const KEYWORDS: [(&str, &str); 9] = [
    ("2.5.4.3", "CN"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "STREET"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("0.9.2342.19200300.100.1.1", "UID"),
    ("0.9.2342.19200300.100.1.25", "DC"),
];

/// The usages for server-gated cryptography, which Java accepts in place of `serverAuth`.
const SERVER_GATED: [&str; 2] = ["1.3.6.1.4.1.311.10.3.3", "2.16.840.1.113730.4.1"];

/// The facts about a certificate that operators and name checks need.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateInfo {
    /// The subject as Java writes it, which is the id in the `x509` scheme.
    pub subject: String,
    /// The issuer, in the same form.
    pub issuer: String,
    /// The start of the validity, in seconds since 1970.
    pub not_before: i64,
    /// The end of the validity, in seconds since 1970.
    pub not_after: i64,
    /// The most specific common name of the subject.
    pub common_name: Option<String>,
    /// The DNS entries among the subject alternative names.
    pub dns_names: Vec<String>,
    /// The IP entries among the subject alternative names.
    pub addresses: Vec<IpAddr>,
    /// Whether the key usages allow a TLS server.
    pub allows_server: bool,
    /// Whether the key usages allow a TLS client.
    pub allows_client: bool,
    /// Whether it limits the names that it may certify.
    pub has_name_constraints: bool,
    /// Whether it names a CRL that covers all reasons.
    pub has_crl_url: bool,
    /// Whether it names an OCSP responder.
    pub has_ocsp_url: bool,
}

impl CertificateInfo {
    /// Parses a DER certificate. Returns `None` if it is malformed.
    pub fn parse(der: &[u8]) -> Option<Self> {
        Self::of(&parse(der)?)
    }

    pub(crate) fn of(certificate: &X509Certificate<'_>) -> Option<Self> {
        let mut info = Self {
            subject: name_text(certificate.subject().as_raw())?,
            issuer: name_text(certificate.issuer().as_raw())?,
            not_before: certificate.validity().not_before.timestamp(),
            not_after: certificate.validity().not_after.timestamp(),
            common_name: common_name(certificate),
            has_name_constraints: !matches!(certificate.name_constraints(), Ok(None)),
            has_crl_url: !revocation::crl_urls(certificate).is_empty(),
            has_ocsp_url: !revocation::responder_urls(certificate).is_empty(),
            dns_names: Vec::new(),
            addresses: Vec::new(),
            allows_server: allows(certificate, Side::Server),
            allows_client: allows(certificate, Side::Client),
        };

        let alternatives = certificate.subject_alternative_name().ok()?;
        for name in alternatives.iter().flat_map(|names| &names.value.general_names) {
            match *name {
                GeneralName::DNSName(name) => info.dns_names.push(name.into()),
                GeneralName::IPAddress(bytes) => {
                    let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
                    let address = v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from));
                    info.addresses.push(address.ok()?.to_canonical());
                }
                GeneralName::Invalid(..) => return None,
                _ => {}
            }
        }
        Some(info)
    }

    /// Whether the certificate is for `host`, a name or an address, by ZooKeeper's rule.
    pub fn matches_host(&self, host: &str) -> bool {
        names::matches_zookeeper(self, host)
    }

    /// Whether the certificate is valid at a time in seconds since 1970.
    pub fn is_valid_at(&self, now: i64) -> bool {
        (self.not_before..=self.not_after).contains(&now)
    }
}

/// Returns the subject of the peer's certificate after a handshake, if it sent one.
pub fn peer_subject(connection: &rustls::CommonState) -> Option<String> {
    name_text(
        parse_without_extensions(connection.peer_certificates()?.first()?)?.subject().as_raw(),
    )
}

/// The role of a certificate's owner in a handshake.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    /// It accepts the connection.
    Server,
    /// It opens the connection.
    Client,
}

pub(crate) fn parse(der: &[u8]) -> Option<X509Certificate<'_>> {
    X509Certificate::from_der(der).ok().filter(|(rest, _)| rest.is_empty()).map(|parsed| parsed.1)
}

/// Like [`parse`], but faster, for the names and the key of a certificate that has been verified.
pub(crate) fn parse_without_extensions(der: &[u8]) -> Option<X509Certificate<'_>> {
    let mut parser = X509CertificateParser::new().with_deep_parse_extensions(false);
    let (rest, certificate) = parser.parse(der).ok()?;
    rest.is_empty().then_some(certificate)
}

/// Whether the usage extensions allow `side`. An absent extension allows everything.
fn allows(certificate: &X509Certificate<'_>, side: Side) -> bool {
    let (Ok(basic), Ok(extended)) = (certificate.key_usage(), certificate.extended_key_usage())
    else {
        return false;
    };

    let pick = |server, client| if side == Side::Server { server } else { client };
    let netscape =
        certificate.extensions().iter().all(|extension| match extension.parsed_extension() {
            x509_parser::extensions::ParsedExtension::NSCertType(kind) => {
                pick(kind.ssl_server(), kind.ssl_client())
            }
            _ => true,
        });

    netscape
        && basic.is_none_or(|usage| usage.value.digital_signature())
        && extended.is_none_or(|usage| {
            let is_gated =
                usage.value.other.iter().any(|oid| SERVER_GATED.contains(&&*oid_text(oid)));
            usage.value.any || pick(usage.value.server_auth || is_gated, usage.value.client_auth)
        })
}

/// The most specific common name of the subject.
pub(crate) fn common_name(certificate: &X509Certificate<'_>) -> Option<String> {
    decode_string(certificate.subject().iter_common_name().last()?.attr_value())
}

pub(crate) fn is_self_issued(certificate: &X509Certificate<'_>) -> bool {
    canonical_name(certificate.subject()) == canonical_name(certificate.issuer())
}

/// A form in which names that differ only in case, spacing or string type are equal.
pub(crate) fn canonical_name(name: &X509Name<'_>) -> String {
    canonical_parts(name.as_raw())
        .map_or_else(|| hex::encode(name.as_raw()), |parts| parts.join(","))
}

/// The parts of a DER name in the form of [`canonical_name`], the most general one first.
pub(crate) fn canonical_parts(der: &[u8]) -> Option<Vec<String>> {
    let attribute_text = |attribute: Element<'_>| {
        let (oid, value) = attribute.typed_value()?;
        let Some(text) = decode_string(&value.decode()?) else {
            return Some(format!("{oid}=#{}", hex::encode(value.raw)));
        };
        let words: Vec<_> = text.split_whitespace().collect();
        Some(format!("{oid}={}", escape(&words.join(" ").to_lowercase())))
    };

    let part_text = |part: Element<'_>| {
        let attributes = part.fields()?.into_iter().map(attribute_text);
        let mut attributes = attributes.collect::<Option<Vec<_>>>()?;
        attributes.sort();
        Some(attributes.join("+"))
    };

    Element::parse(der)?.fields()?.into_iter().map(part_text).collect()
}

/// Writes a DER name as `X500Principal.getName()` does.
pub(crate) fn name_text(der: &[u8]) -> Option<String> {
    let part_text = |part: &Element<'_>| {
        let attributes: Option<Vec<_>> = part.fields()?.into_iter().map(attribute_text).collect();
        Some(attributes?.join("+"))
    };
    let parts: Option<Vec<_>> =
        Element::parse(der)?.fields()?.iter().rev().map(part_text).collect();
    Some(parts?.join(","))
}

fn attribute_text(attribute: Element<'_>) -> Option<String> {
    let [oid, value] = attribute.fields()?[..] else { return None };
    let oid = oid.oid()?;
    let Some((_, keyword)) = KEYWORDS.iter().find(|(known, _)| *known == oid) else {
        return Some(format!("{oid}=#{}", hex::encode(value.raw)));
    };
    Some(match decode_string(&value.decode()?) {
        Some(text) => format!("{keyword}={}", escape(&text)),
        None => format!("{keyword}=#{}", hex::encode(value.raw)),
    })
}

/// Returns `None` for a value that is no valid string, so that distinct values never get one text.
fn decode_string(value: &Any<'_>) -> Option<String> {
    let bytes = value.data;
    match value.tag() {
        _ if value.class() != Class::Universal => None,
        Tag::Utf8String | Tag::PrintableString | Tag::Ia5String | Tag::GeneralString => {
            String::from_utf8(bytes.to_vec()).ok()
        }
        Tag::TeletexString => Some(bytes.iter().copied().map(char::from).collect()),
        Tag::BmpString => {
            let (pairs, rest) = bytes.as_chunks::<2>();
            let units: Vec<_> = pairs.iter().copied().map(u16::from_be_bytes).collect();
            String::from_utf16(&units).ok().filter(|_| rest.is_empty())
        }
        _ => None,
    }
}

fn escape(value: &str) -> String {
    let blanks = [' ', '\r'];
    let inner =
        value.len() - value.trim_start_matches(blanks).len()..value.trim_end_matches(blanks).len();

    let mut text = String::new();
    for (at, character) in value.char_indices() {
        if character == '\0' {
            text.push_str("\\00");
            continue;
        }
        if !inner.contains(&at) || ",=+<>#;\"\\".contains(character) {
            text.push('\\');
        }
        text.push(character);
    }
    text
}
