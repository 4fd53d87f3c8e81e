//! A certificate revocation list, reduced to eight bytes per revoked certificate.

use std::hash::{BuildHasher, RandomState};

use formats::text::decode_lossy;
use rustls::pki_types::CertificateRevocationListDer;
use rustls::pki_types::pem::PemObject;
use x509_parser::asn1_rs::Tag;
use x509_parser::prelude::{CertificateRevocationList, FromDer, ParsedExtension, X509Certificate};

use super::revocation::{CLOCK_SKEW, Query, Status, point_urls};
use super::signature;
use crate::certificate::canonical_name;
use crate::der::{Element, SEQUENCE, encode, oid_text};

/// The size limit of a CRL without its entries.
const HEADER_BYTES_MAX: usize = 16 << 10;

const MALFORMED: &str = "malformed CRL";

#[derive(Debug)]
pub(crate) struct Crl {
    /// The CRL without its entries, which x509-parser would expand to several times their size.
    header: Vec<u8>,
    /// Sorted, keyed hashes of the serial numbers. A collision could only refuse a certificate, and
    /// its probability is below 2^-44.
    serials: Vec<u64>,
    hasher: RandomState,
}

/// The parts of a CRL whose signature is not yet checked.
pub(crate) struct UnverifiedCrl<'a> {
    header: Vec<u8>,
    signed: &'a [u8],
    entries: Option<Element<'a>>,
}

impl<'a> UnverifiedCrl<'a> {
    pub(crate) fn split(der: &'a [u8]) -> Option<Self> {
        let [list, algorithm, signature] = Element::first(der)?.fields()?[..] else { return None };
        let mut fields = list.fields()?;
        // The algorithm and the issuer are the first two sequences.
        let at = (0..fields.len()).filter(|&at| fields[at].identifier() == SEQUENCE).nth(2);
        let entries = at.map(|at| fields.remove(at));
        if der.len() - entries.map_or(0, |entries| entries.raw.len()) > HEADER_BYTES_MAX {
            return None;
        }
        let rest: Vec<_> = fields.iter().map(|field| field.raw).collect();
        let parts = [&encode(Tag::Sequence, &rest.concat()), algorithm.raw, signature.raw];
        Some(Self { header: encode(Tag::Sequence, &parts.concat()), signed: list.raw, entries })
    }

    fn verify(&self, issuer: &X509Certificate<'_>) -> Result<(), &'static str> {
        let (_, crl) = CertificateRevocationList::from_der(&self.header).map_err(|_| MALFORMED)?;
        let oid = oid_text(&crl.signature_algorithm.algorithm);
        let is_valid = canonical_name(crl.issuer()) == canonical_name(issuer.subject())
            && issuer.key_usage().is_ok_and(|usage| usage.is_none_or(|it| it.value.crl_sign()))
            && signature::is_valid(
                issuer.public_key(),
                &oid,
                self.signed,
                &crl.signature_value.data,
            );
        is_valid.then_some(()).ok_or("the CRL is not signed by the certificate's issuer")
    }

    pub(crate) fn index(self) -> Option<Crl> {
        let mut crl = Crl { header: self.header, serials: Vec::new(), hasher: RandomState::new() };
        for entry in self.entries.into_iter().flat_map(Element::items) {
            // A serial number and a date take this much, so the index is smaller than the list.
            let entry = entry.filter(|entry| entry.content.len() >= 16)?;
            crl.serials.push(crl.hash(Element::first(entry.content)?.content));
        }
        crl.serials.sort_unstable();
        crl.serials.shrink_to_fit();
        Some(crl)
    }
}

impl Crl {
    /// Reads a CRL in DER or PEM, and checks that `issuer` signed it.
    pub(crate) fn parse(bytes: &[u8], issuer: &X509Certificate<'_>) -> Result<Self, &'static str> {
        let der = match bytes.first() {
            Some(&SEQUENCE) => bytes.into(),
            _ => CertificateRevocationListDer::from_pem_slice(decode_lossy(bytes).as_bytes())
                .map_err(|_| MALFORMED)?,
        };
        let parts = UnverifiedCrl::split(&der).ok_or(MALFORMED)?;
        parts.verify(issuer)?;
        parts.index().ok_or(MALFORMED)
    }

    pub(super) fn size_bytes(&self) -> usize {
        self.header.len() + size_of_val(&self.serials[..])
    }

    fn hash(&self, serial: &[u8]) -> u64 {
        let padding = serial.iter().take_while(|&&byte| byte == 0).count();
        self.hasher.hash_one(&serial[padding..])
    }

    /// Looks a certificate up. `url` is where the CRL was fetched.
    pub(crate) fn status(&self, url: &str, query: &Query<'_>) -> Result<Status, &'static str> {
        let (_, crl) = CertificateRevocationList::from_der(&self.header).map_err(|_| MALFORMED)?;
        let Query { subject, now, .. } = *query;
        if crl.last_update().timestamp() > now + CLOCK_SKEW
            || crl.next_update().is_none_or(|next| next.timestamp() < now - CLOCK_SKEW)
        {
            return Err("the CRL is out of date");
        }

        let covers = crl.extensions().iter().all(|extension| match extension.parsed_extension() {
            ParsedExtension::IssuingDistributionPoint(scope) => {
                let point = scope.distribution_point.as_ref();
                let is_for_others = match subject.is_ca() {
                    true => scope.only_contains_user_certs,
                    false => scope.only_contains_ca_certs,
                };
                let urls = point_urls(point);
                (point.is_none() || urls.contains(&url))
                    && !(is_for_others || scope.indirect_crl || scope.only_contains_attribute_certs)
                    && scope.only_some_reasons.is_none()
            }
            _ => !extension.critical,
        });
        if !covers {
            return Err("the CRL is partial, indirect or a delta");
        }

        let is_listed = self.serials.binary_search(&self.hash(subject.raw_serial())).is_ok();
        Ok(if is_listed { Status::Revoked } else { Status::Good })
    }
}
