//! OCSP requests and responses (RFC 6960).

use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use x509_parser::asn1_rs::Tag;
use x509_parser::prelude::{ASN1Time, FromDer};

use super::path::check_dates_and_extensions;
use super::revocation::{CLOCK_SKEW, Query, Status};
use super::signature;
use crate::certificate;
use crate::der::{BOOLEAN, EXPLICIT_0, EXPLICIT_1, Element, encode};

/// The `AlgorithmIdentifier` of SHA-1.
const SHA1: &[u8] = b"\x30\x09\x06\x05\x2b\x0e\x03\x02\x1a\x05\x00";
const BASIC_RESPONSE: &str = "1.3.6.1.5.5.7.48.1.1";

/// The identifier of the status `good`.
const GOOD: u8 = 0x80;

/// Bounds the signature checks for one response.
const DELEGATES_MAX: usize = 8;

struct Answer<'a> {
    /// The hashes of the issuer's name and key, and the serial number.
    id: [&'a [u8]; 3],
    /// `None` if the responder does not know the certificate.
    status: Option<Status>,
    this_update: i64,
    next_update: Option<i64>,
}

pub(crate) struct Response<'a> {
    signed: &'a [u8],
    algorithm: String,
    signature: &'a [u8],
    certificates: Vec<Element<'a>>,
    answers: Vec<Answer<'a>>,
}

fn certificate_id(query: &Query<'_>) -> [Vec<u8>; 3] {
    let sha1 = |bytes: &[u8]| digest(&SHA1_FOR_LEGACY_USE_ONLY, bytes).as_ref().to_vec();
    [
        sha1(query.subject.issuer().as_raw()),
        sha1(&query.issuer.public_key().subject_public_key.data),
        query.subject.raw_serial().to_vec(),
    ]
}

pub(super) fn encode_request(query: &Query<'_>) -> Vec<u8> {
    let [name, key, serial] = certificate_id(query);
    let hashes = [encode(Tag::OctetString, &name), encode(Tag::OctetString, &key)].concat();
    let fields = [SHA1, &hashes, &encode(Tag::Integer, &serial)].concat();
    // CertID, Request, requestList, TBSRequest and OCSPRequest are nested sequences.
    (0..5).fold(fields, |inner, _| encode(Tag::Sequence, &inner))
}

pub(super) fn read_status(reply: &[u8], query: &Query<'_>) -> Result<Status, &'static str> {
    let response = parse_response(reply).ok_or("malformed or unsuccessful OCSP response")?;
    if !is_authorized(&response, query) {
        return Err("the OCSP response is not signed by the issuer or its responder");
    }

    let id = certificate_id(query);
    let answer = response.answers.into_iter().find(|answer| id == answer.id);
    let answer = answer.ok_or("the OCSP response is about another certificate")?;

    let until = answer.next_update.unwrap_or(answer.this_update);
    if !(answer.this_update - CLOCK_SKEW..=until + CLOCK_SKEW).contains(&query.now) {
        return Err("the OCSP response is out of date");
    }
    answer.status.ok_or("the OCSP responder does not know the certificate")
}

/// Whether the issuer signed the response, or a responder that it certified for OCSP.
fn is_authorized(response: &Response<'_>, query: &Query<'_>) -> bool {
    let Response { signed, algorithm, signature, certificates, .. } = response;
    let delegates = certificates.iter().take(DELEGATES_MAX);
    signature::is_valid(query.issuer.public_key(), algorithm, signed, signature)
        || delegates.filter_map(|der| certificate::parse(der.raw)).any(|delegate| {
            let usage = delegate.extended_key_usage().ok().flatten();
            usage.is_some_and(|usage| usage.value.ocsp_signing)
                && check_dates_and_extensions(&delegate, query.now).is_ok()
                && signature::is_signed_by(&delegate, query.issuer)
                && signature::is_valid(delegate.public_key(), algorithm, signed, signature)
        })
}

pub(crate) fn parse_response(reply: &[u8]) -> Option<Response<'_>> {
    let [status, body] = Element::parse(reply)?.fields()?[..] else { return None };
    let [kind, basic] = body.inner()?.fields()?[..] else { return None };
    if status.content != [0] || kind.oid()? != BASIC_RESPONSE {
        return None;
    }

    let basic = basic.inner()?.fields()?;
    let [data, algorithm, signature, ref certificates @ ..] = basic[..] else { return None };
    let mut fields = data.fields()?;
    fields.retain(|field| field.identifier() != EXPLICIT_0);
    let [_responder, _produced_at, answers, ref optional @ ..] = fields[..] else { return None };
    refuse_critical_extensions(optional)?;

    Some(Response {
        signed: data.raw,
        algorithm: algorithm.first_oid()?,
        signature: signature.content.strip_prefix(&[0])?,
        certificates: match certificates.first() {
            Some(list) => list.inner()?.fields()?,
            None => Vec::new(),
        },
        answers: answers.fields()?.into_iter().map(parse_answer).collect::<Option<_>>()?,
    })
}

fn parse_answer(answer: Element<'_>) -> Option<Answer<'_>> {
    let fields = answer.fields()?;
    let [id, status, this_update, ref optional @ ..] = fields[..] else { return None };
    let [_algorithm, name, key, serial] = id.fields()?[..] else { return None };
    refuse_critical_extensions(optional)?;

    Some(Answer {
        id: [name.content, key.content, serial.content],
        status: match status.identifier() {
            GOOD => Some(Status::Good),
            EXPLICIT_1 => Some(Status::Revoked),
            _ => None,
        },
        this_update: parse_time(this_update)?,
        next_update: match optional.iter().find(|field| field.identifier() == EXPLICIT_0) {
            Some(time) => Some(parse_time(time.inner()?)?),
            None => None,
        },
    })
}

/// Returns `None` if the optional fields have a critical extension, since none is implemented.
fn refuse_critical_extensions(optional: &[Element<'_>]) -> Option<()> {
    for list in optional.iter().filter(|field| field.identifier() == EXPLICIT_1) {
        for extension in list.inner()?.fields()? {
            // The flag is optional, so this field may be the extension's value.
            let flag = *extension.fields()?.get(1)?;
            if flag.identifier() == BOOLEAN && flag.content != [0] {
                return None;
            }
        }
    }
    Some(())
}

fn parse_time(time: Element<'_>) -> Option<i64> {
    ASN1Time::from_der(time.raw).ok().map(|parsed| parsed.1.timestamp())
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::der::SEQUENCE;
    use crate::tests::element;

    /// A response with one answer. It and the answer have an extension, with these fields after the
    /// extension's identifier.
    pub(crate) fn response(extension_fields: &[u8]) -> Vec<u8> {
        let sequence = |fields: &[&[u8]]| element(SEQUENCE, &fields.concat());
        let extension = sequence(&[b"\x06\x02\x2a\x03", extension_fields]);
        let extensions = element(EXPLICIT_1, &sequence(&[&extension]));

        let time = encode(Tag::GeneralizedTime, b"20260101000000Z");
        let hash = encode(Tag::OctetString, &[1; 20]);
        let id = sequence(&[SHA1, &hash, &hash, b"\x02\x01\x07"]);
        let answer = sequence(&[&id, &[GOOD, 0], &time, &element(EXPLICIT_0, &time), &extensions]);

        let data = sequence(&[&element(0xa2, &hash), &time, &sequence(&[&answer]), &extensions]);
        let basic = encode(Tag::OctetString, &sequence(&[&data, SHA1, b"\x03\x02\0\x01"]));
        let body = sequence(&[b"\x06\x09\x2b\x06\x01\x05\x05\x07\x30\x01\x01", &basic]);
        sequence(&[b"\x0a\x01\0", &element(EXPLICIT_0, &body)])
    }

    #[test]
    fn an_extension_is_ignored_only_if_it_is_clearly_not_critical() {
        let cases: [(&str, &[u8], bool); 6] = [
            ("no flag", b"\x04\x01a", true),
            ("false", b"\x01\x01\x00\x04\x01a", true),
            ("true", b"\x01\x01\xff\x04\x01a", false),
            ("true in BER", b"\x01\x01\x01\x04\x01a", false),
            ("no flag, and an empty value", b"\x04\x00", true),
            ("an empty flag", b"\x01\x00\x04\x01a", false),
        ];

        for (name, fields, is_accepted) in cases {
            assert_eq!(parse_response(&response(fields)).is_some(), is_accepted, "{name}");
        }
    }
}
