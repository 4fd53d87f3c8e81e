//! Revocation checks. As in Java, every certificate below the anchor is checked, OCSP comes before
//! CRLs, and a certificate whose status cannot be determined is refused.

use std::time::{Duration, Instant};

use x509_parser::prelude::{DistributionPointName, GeneralName, ParsedExtension, X509Certificate};

use super::crl_cache::CrlCache;
use super::{fetch, ocsp};
use crate::certificate::name_text;
use crate::der::oid_text;

/// The limit on all lookups for one path.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The limit on one lookup, so that a silent responder leaves time for the fallback.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(3);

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
pub(crate) struct RevocationChecker {
    uses_ocsp: bool,
    crls: CrlCache,
}

impl RevocationChecker {
    pub(crate) fn new(uses_ocsp: bool) -> Self {
        Self { uses_ocsp, crls: CrlCache::default() }
    }

    /// Checks a validated path, leaf first. Its own lookups end within [`TIMEOUT`].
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
            match reply.and_then(|reply| Ok(ocsp::read_status(&reply.bytes, query)?)) {
                Ok(status) => return Ok(status),
                Err(cause) => causes.push(format!("{url:?}: {cause}")),
            }
        }

        for url in crl_urls(query.subject) {
            let crl = self.crls.get(url, query.issuer, lookup_deadline());
            match crl.and_then(|crl| Ok(crl.status(url, query)?)) {
                Ok(status) => return Ok(status),
                Err(cause) => causes.push(format!("{url:?}: {cause}")),
            }
        }

        if causes.is_empty() {
            return Err("it names no source that the crl and ocsp settings allow".into());
        }
        Err(causes.join(", "))
    }
}

fn as_url<'a>(name: &GeneralName<'a>) -> Option<&'a str> {
    if let GeneralName::URI(url) = name { Some(url) } else { None }
}

pub(super) fn point_urls<'a>(point: Option<&DistributionPointName<'a>>) -> Vec<&'a str> {
    match point {
        Some(DistributionPointName::FullName(names)) => names.iter().filter_map(as_url).collect(),
        _ => Vec::new(),
    }
}

pub(crate) fn responder_urls<'a>(certificate: &X509Certificate<'a>) -> Vec<&'a str> {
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
pub(crate) fn crl_urls<'a>(certificate: &X509Certificate<'a>) -> Vec<&'a str> {
    let mut urls = Vec::new();
    for extension in certificate.extensions() {
        if let ParsedExtension::CRLDistributionPoints(points) = extension.parsed_extension() {
            let complete = points.points.iter().filter(|point| point.reasons.is_none());
            urls.extend(complete.flat_map(|point| point_urls(point.distribution_point.as_ref())));
        }
    }
    urls
}
