//! Certification paths, by the rules of Java's PKIX validator.
//!
//! webpki alone does not do: it refuses version 1 and `CA:TRUE` leaves, has no directly trusted
//! leaves, ignores key usage, and refuses most kinds of name constraint.

use rustls::DistinguishedName;
use rustls::pki_types::{CertificateDer, UnixTime};
use x509_parser::prelude::{ParsedExtension, X509Certificate, X509Version};

use super::signature::{describe_mismatch, is_signed_by};
use super::{constraints, policies};
use crate::certificate::{self, CertificateInfo, Side, canonical_name, is_self_issued};
use crate::der::oid_text;
use crate::store::CHAIN_MAX;

/// Bounds the work that a chain with many equal names can cause.
const SIGNATURE_CHECKS_MAX: usize = 32;

/// Above this size no issuer names are sent, because peers limit handshake messages to 32 KiB.
const HINT_BYTES_MAX: usize = 24 << 10;

#[derive(Debug)]
struct Anchor {
    der: CertificateDer<'static>,
    name: String,
    info: CertificateInfo,
}

/// The trusted certificates.
#[derive(Debug, Default)]
pub(crate) struct TrustStore {
    anchors: Vec<Anchor>,
    hints: Vec<DistinguishedName>,
}

impl TrustStore {
    pub(crate) fn new(certificates: Vec<CertificateDer<'static>>) -> Result<Self, String> {
        let mut store = Self::default();
        for der in certificates {
            let parsed = certificate::parse(&der).zip(CertificateInfo::parse(&der));
            let (parsed, info) = parsed.ok_or("it has a malformed certificate; remove that one")?;
            let name = canonical_name(parsed.subject());
            store.hints.push(parsed.subject().as_raw().to_vec().into());
            store.anchors.push(Anchor { der, name, info });
        }

        if store.hints.iter().map(|hint| hint.as_ref().len() + 2).sum::<usize>() > HINT_BYTES_MAX {
            store.hints.clear();
        }
        Ok(store)
    }

    /// The issuer names that a client is told to choose its certificate by.
    pub(crate) fn hints(&self) -> &[DistinguishedName] {
        &self.hints
    }

    pub(crate) fn certificates(&self) -> impl Iterator<Item = &CertificateInfo> {
        self.anchors.iter().map(|anchor| &anchor.info)
    }

    /// Returns a valid path from `leaf` to a trusted certificate, with both ends.
    pub(crate) fn build_path<'a>(
        &'a self,
        leaf: &'a [u8],
        intermediates: &'a [CertificateDer<'a>],
        side: Side,
        now: UnixTime,
    ) -> Result<Vec<X509Certificate<'a>>, String> {
        let parsed = certificate::parse(leaf).ok_or("it is malformed")?;
        let info = CertificateInfo::of(&parsed).ok_or("it is malformed")?;
        self.build_path_from(parsed, &info, intermediates, side, now)
    }

    /// Like [`TrustStore::build_path`], for a leaf that is already parsed.
    pub(super) fn build_path_from<'a>(
        &'a self,
        parsed: X509Certificate<'a>,
        info: &CertificateInfo,
        intermediates: &'a [CertificateDer<'a>],
        side: Side,
        now: UnixTime,
    ) -> Result<Vec<X509Certificate<'a>>, String> {
        let seconds = now.as_secs().cast_signed();
        // A certificate that is itself trusted needs no path. Java ignores its dates too (C-067).
        if self.anchors.iter().any(|anchor| *anchor.der == *parsed.as_raw()) {
            check_dates(&parsed, seconds).map_err(|problem| format!("it {problem}"))?;
            return Ok(vec![parsed]);
        }

        if intermediates.len() >= CHAIN_MAX {
            return Err(format!("its chain has more than {CHAIN_MAX} certificates"));
        }
        check_dates_and_extensions(&parsed, seconds).map_err(|problem| format!("it {problem}"))?;
        match side {
            Side::Server if !info.allows_server => return Err("its usage excludes servers".into()),
            Side::Client if !info.allows_client => return Err("its usage excludes clients".into()),
            _ => {}
        }

        let mut search = Search {
            anchors: &self.anchors,
            intermediates: intermediates.iter().filter_map(|der| certificate::parse(der)).collect(),
            now: seconds,
            violation: None,
            checks_left: SIGNATURE_CHECKS_MAX,
            problem: format!("its issuer {:?} does not lead to the trust store", info.issuer),
        };
        let mut path = vec![parsed];
        if !search.extend(&mut path) {
            return Err(search.violation.unwrap_or(search.problem));
        }
        Ok(path)
    }
}

/// A depth-first search for a path.
struct Search<'a> {
    anchors: &'a [Anchor],
    intermediates: Vec<X509Certificate<'a>>,
    now: i64,
    checks_left: usize,
    /// Why the last candidate failed.
    problem: String,
    /// The constraint that a complete path failed, which says more than `problem`.
    violation: Option<String>,
}

impl<'a> Search<'a> {
    /// Extends `path` up to an anchor, or leaves it as it was and returns false.
    fn extend(&mut self, path: &mut Vec<X509Certificate<'a>>) -> bool {
        let Some(name) = path.last().map(|last| canonical_name(last.issuer())) else {
            return false;
        };

        let anchors = self.anchors.iter().filter(|anchor| anchor.name == name);
        for anchor in anchors.filter_map(|anchor| certificate::parse(&anchor.der)) {
            if self.accepts(path, &anchor, true) && self.meets_constraints(path) {
                path.push(anchor);
                return true;
            }
        }

        for index in 0..self.intermediates.len() {
            let issuer = self.intermediates[index].clone();
            let is_candidate = canonical_name(issuer.subject()) == name
                && path.iter().all(|used| used.as_raw() != issuer.as_raw());
            if is_candidate && self.accepts(path, &issuer, false) {
                path.push(issuer);
                if self.extend(path) {
                    return true;
                }
                path.pop();
            }
        }

        false
    }

    fn meets_constraints(&mut self, path: &[X509Certificate<'a>]) -> bool {
        let checked = constraints::check(path).and_then(|()| policies::check(path));
        checked.map_err(|problem| self.violation = Some(problem)).is_ok()
    }

    fn accepts(
        &mut self,
        path: &[X509Certificate<'a>],
        issuer: &X509Certificate<'a>,
        is_anchor: bool,
    ) -> bool {
        let Some(checks_left) = self.checks_left.checked_sub(1) else { return false };
        self.checks_left = checks_left;
        let Err(problem) = check_issuer(path, issuer, is_anchor, self.now) else { return true };
        let name = certificate::name_text(issuer.subject().as_raw()).unwrap_or_default();
        self.problem = format!("the issuer {name:?} {problem}");
        false
    }
}

/// Checks that `issuer` signed the last certificate of `path`, and was allowed to.
fn check_issuer(
    path: &[X509Certificate<'_>],
    issuer: &X509Certificate<'_>,
    is_anchor: bool,
    now: i64,
) -> Result<(), String> {
    let subject = path.last().expect("a path starts with its leaf");
    if !is_signed_by(subject, issuer) {
        return Err(describe_mismatch(subject, issuer));
    }
    if is_anchor && issuer.version() == X509Version::V1 {
        return Ok(());
    }

    let constraints = issuer.basic_constraints().ok().flatten().map(|found| found.value);
    let Some(constraints) = constraints.filter(|constraints| constraints.ca) else {
        return Err("is not a CA".into());
    };
    if !issuer.key_usage().is_ok_and(|usage| usage.is_none_or(|usage| usage.value.key_cert_sign()))
    {
        return Err("may not sign certificates".into());
    }

    // Java takes only the name and the key from an anchor.
    if is_anchor {
        return Ok(());
    }

    let below = path.iter().skip(1).filter(|ca| !is_self_issued(ca));
    if constraints.path_len_constraint.is_some_and(|limit| below.count() > limit as usize) {
        return Err("allows fewer CAs below it".into());
    }
    check_dates_and_extensions(issuer, now)
}

fn check_dates(certificate: &X509Certificate<'_>, now: i64) -> Result<(), String> {
    let validity = certificate.validity();
    if now > validity.not_after.timestamp() {
        return Err(format!("expired on {}", validity.not_after));
    }
    if now < validity.not_before.timestamp() {
        return Err(format!("is not valid before {}", validity.not_before));
    }
    Ok(())
}

pub(super) fn check_dates_and_extensions(
    certificate: &X509Certificate<'_>,
    now: i64,
) -> Result<(), String> {
    check_dates(certificate, now)?;

    for extension in certificate.extensions() {
        let is_understood = match extension.parsed_extension() {
            ParsedExtension::PolicyConstraints(_)
            | ParsedExtension::BasicConstraints(_)
            | ParsedExtension::KeyUsage(_)
            | ParsedExtension::ExtendedKeyUsage(_)
            | ParsedExtension::NSCertType(_)
            | ParsedExtension::SubjectAlternativeName(_)
            | ParsedExtension::NameConstraints(_)
            | ParsedExtension::CertificatePolicies(_)
            | ParsedExtension::PolicyMappings(_)
            | ParsedExtension::InhibitAnyPolicy(_) => true,
            _ => !extension.critical,
        };
        if !is_understood {
            return Err(format!("has the unsupported extension {}", oid_text(&extension.oid)));
        }
    }
    Ok(())
}
