//! Revocation checks. As in Java, every certificate below the anchor is checked, OCSP comes before
//! CRLs, and a certificate whose status cannot be determined is refused.

use std::collections::HashMap;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use x509_parser::prelude::{
    CertificateRevocationList, DistributionPointName, FromDer, GeneralName, ParsedExtension,
    X509Certificate,
};

use super::{fetch, ocsp, signature};
use crate::certificate::{canonical_name, name_text};
use crate::der::oid_text;
use crate::store::read_file;

/// The limit on all lookups for one path.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The limit on one lookup, so that a silent responder leaves time for the fallback.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(3);

/// How long a downloaded CRL is reused, as in Java.
const CRL_CACHE_TIME: Duration = Duration::from_secs(30);
const CRL_CACHE_ENTRIES: usize = 16;

/// The clock difference that Java tolerates in CRLs and OCSP responses, in seconds.
pub(super) const CLOCK_SKEW: i64 = 15 * 60;

const OCSP_ACCESS: &str = "1.3.6.1.5.5.7.48.1";

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Status {
    Good,
    Revoked,
}

/// A certificate whose status is sought.
pub(crate) struct Query<'a> {
    pub(crate) subject: &'a X509Certificate<'a>,
    pub(crate) issuer: &'a X509Certificate<'a>,
    pub(crate) now: i64,
}

#[derive(Debug)]
struct CachedCrl {
    fetched: Instant,
    bytes: Arc<[u8]>,
}

#[derive(Debug)]
pub(crate) struct RevocationChecker {
    uses_ocsp: bool,
    crls: Mutex<HashMap<String, CachedCrl>>,
}

impl RevocationChecker {
    pub(crate) fn new(uses_ocsp: bool) -> Self {
        Self { uses_ocsp, crls: Mutex::default() }
    }

    /// Checks a validated path, leaf first. Blocks for at most [`TIMEOUT`].
    pub(super) fn check(&self, path: &[X509Certificate<'_>], now: i64) -> Result<(), String> {
        let deadline = Instant::now() + TIMEOUT;
        for (subject, issuer) in path.iter().zip(path.iter().skip(1)).rev() {
            let name = name_text(subject.subject().as_raw()).unwrap_or_default();
            match self.find_status(&Query { subject, issuer, now }, deadline) {
                Ok(Status::Good) => {}
                Ok(Status::Revoked) => return Err(format!("{name:?} is revoked")),
                Err(cause) => {
                    return Err(format!("the revocation status of {name:?} is unknown: {cause}"));
                }
            }
        }
        Ok(())
    }

    fn find_status(&self, query: &Query<'_>, deadline: Instant) -> Result<Status, String> {
        let lookup_deadline = || deadline.min(Instant::now() + LOOKUP_TIMEOUT);
        let mut causes = Vec::new();
        for url in responder_urls(query.subject).into_iter().filter(|_| self.uses_ocsp) {
            let reply = fetch::http(url, Some(&ocsp::encode_request(query)), lookup_deadline());
            let reply = reply.map_err(|error| error.to_string());
            match reply.and_then(|reply| Ok(ocsp::read_status(&reply, query)?)) {
                Ok(status) => return Ok(status),
                Err(cause) => causes.push(format!("{url:?}: {cause}")),
            }
        }
        for url in crl_urls(query.subject) {
            let crl = self.fetch_crl(url, lookup_deadline()).map_err(|error| error.to_string());
            match crl.and_then(|crl| Ok(read_crl_status(&crl, url, query)?)) {
                Ok(status) => return Ok(status),
                Err(cause) => causes.push(format!("{url:?}: {cause}")),
            }
        }
        if causes.is_empty() {
            return Err("it names no source that the crl and ocsp settings allow".into());
        }
        Err(causes.join(", "))
    }

    fn fetch_crl(&self, url: &str, deadline: Instant) -> io::Result<Arc<[u8]>> {
        if let Some(path) = url.strip_prefix("file:") {
            let path = PathBuf::from(path.strip_prefix("//").unwrap_or(path));
            return Ok(fetch::run_until(deadline, move || read_file(&path))?.into());
        }
        let cache = || self.crls.lock().unwrap_or_else(PoisonError::into_inner);
        cache().retain(|_, crl| crl.fetched.elapsed() < CRL_CACHE_TIME);
        if let Some(crl) = cache().get(url) {
            return Ok(crl.bytes.clone());
        }
        let bytes: Arc<[u8]> = fetch::http(url, None, deadline)?.into();
        let mut cache = cache();
        if cache.len() < CRL_CACHE_ENTRIES {
            cache.insert(url.into(), CachedCrl { fetched: Instant::now(), bytes: bytes.clone() });
        }
        Ok(bytes)
    }
}

fn as_url<'a>(name: &GeneralName<'a>) -> Option<&'a str> {
    if let GeneralName::URI(url) = name { Some(url) } else { None }
}

fn point_urls<'a>(point: Option<&DistributionPointName<'a>>) -> Vec<&'a str> {
    match point {
        Some(DistributionPointName::FullName(names)) => names.iter().filter_map(as_url).collect(),
        _ => Vec::new(),
    }
}

fn responder_urls<'a>(certificate: &X509Certificate<'a>) -> Vec<&'a str> {
    let mut urls = Vec::new();
    for extension in certificate.extensions() {
        if let ParsedExtension::AuthorityInfoAccess(access) = extension.parsed_extension() {
            let ocsp = access.iter().filter(|at| oid_text(&at.access_method) == OCSP_ACCESS);
            urls.extend(ocsp.filter_map(|at| as_url(&at.access_location)));
        }
    }
    urls
}

/// The distribution points that cover all reasons.
fn crl_urls<'a>(certificate: &X509Certificate<'a>) -> Vec<&'a str> {
    let mut urls = Vec::new();
    for extension in certificate.extensions() {
        if let ParsedExtension::CRLDistributionPoints(points) = extension.parsed_extension() {
            let complete = points.points.iter().filter(|point| point.reasons.is_none());
            urls.extend(complete.flat_map(|point| point_urls(point.distribution_point.as_ref())));
        }
    }
    urls
}

/// Reads a CRL in DER or PEM that was fetched from `url`.
fn read_crl_status(bytes: &[u8], url: &str, query: &Query<'_>) -> Result<Status, &'static str> {
    let pem = (bytes.first() != Some(&0x30)).then(|| x509_parser::pem::parse_x509_pem(bytes).ok());
    let der = pem.as_ref().and_then(Option::as_ref).map_or(bytes, |(_, pem)| &pem.contents);
    let (_, crl) = CertificateRevocationList::from_der(der).map_err(|_| "malformed CRL")?;
    let Query { subject, issuer, now } = *query;
    let oid = oid_text(&crl.signature_algorithm.algorithm);
    let (message, signed) = (crl.tbs_cert_list.as_ref(), &crl.signature_value.data);
    if canonical_name(crl.issuer()) != canonical_name(issuer.subject())
        || !issuer.key_usage().is_ok_and(|usage| usage.is_none_or(|usage| usage.value.crl_sign()))
        || !signature::is_valid(issuer.public_key(), &oid, message, signed)
    {
        return Err("the CRL is not signed by the certificate's issuer");
    }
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
    let is_listed = crl.iter_revoked_certificates().any(|entry| *entry.serial() == subject.serial);
    Ok(if is_listed { Status::Revoked } else { Status::Good })
}
