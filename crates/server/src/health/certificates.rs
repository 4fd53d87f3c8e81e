//! The dates and usages of certificates, and stores that cannot be loaded.

use formats::finding::{Finding, Kind};
use jiff::Timestamp;
use tls::{CertificateInfo, ClientAuth, Context, Purpose, Side};

/// A certificate that expires within so many days is a note. The alert rule
/// `RookeeperCertificateExpires` has the same threshold.
const WARNING_DAYS: i64 = 14;

/// Bounds the report, since a trust store can be a system's whole bundle.
const TRUSTED_FINDINGS_MAX: usize = 3;

/// Checks the stores of several ports at `now`, in seconds since 1970. Ports can share a store.
pub fn check_all<'c>(contexts: impl Iterator<Item = &'c Context>, now: i64) -> Vec<Finding> {
    let mut findings = Vec::new();
    for finding in contexts.flat_map(|context| check(context, now)) {
        if !findings.contains(&finding) {
            findings.push(finding);
        }
    }
    findings
}

fn check(context: &Context, now: i64) -> Vec<Finding> {
    let settings = context.settings();
    let mut findings = Vec::new();
    let mut in_chains = Vec::new();

    for side in [Side::Server, Side::Client] {
        let chains = context.key_chains(side);
        let Some(store) = settings.key_store_of(side) else { continue };

        // A store may keep an old key beside the one in use.
        let has_valid_key = chains.iter().any(|chain| chain.iter().all(|it| it.is_valid_at(now)));
        let kind = if has_valid_key { Kind::CertificateExpires } else { Kind::CertificateExpired };
        let check = |certificate| check_dates(certificate, &store.key, kind, now);
        findings.extend(chains.iter().flatten().filter_map(check));
        in_chains.extend(chains.into_iter().flatten());
    }

    for side in [Side::Server, Side::Client] {
        let Some(store) = settings.trust_store_of(side) else { continue };
        let trusted = context.trusted_certificates(side);
        let others = trusted.iter().filter(|it| !in_chains.contains(it));
        let check = |it| check_dates(it, &store.key, Kind::CertificateExpires, now);
        findings.extend(others.filter_map(check).take(TRUSTED_FINDINGS_MAX));
    }

    findings.extend(check_serving_usage(context));
    findings.extend(context.reload_failures().iter().map(|error| {
        let remedy = "the previous content stays in use, but the next start would fail";
        Finding::new(Kind::StoreUnusable, error.to_string(), remedy)
    }));
    findings
}

/// `if_invalid` is the kind for a certificate that is not valid at `now`.
fn check_dates(
    certificate: &CertificateInfo,
    store: &str,
    if_invalid: Kind,
    now: i64,
) -> Option<Finding> {
    let date = |seconds| Timestamp::from_second(seconds).unwrap_or_default();
    let CertificateInfo { subject, not_before, not_after, .. } = certificate;

    let (kind, state, remedy) = if now < *not_before {
        (if_invalid, format!("is not valid before {}", date(*not_before)), "check the clock")
    } else if now > *not_after {
        (if_invalid, format!("has expired at {}", date(*not_after)), "replace it")
    } else if not_after - now < WARNING_DAYS * 86_400 {
        let state = format!("expires within {WARNING_DAYS} days, at {}", date(*not_after));
        (Kind::CertificateExpires, state, "replace it")
    } else {
        return None;
    };
    Some(Finding::new(kind, format!("the certificate {subject} {state}, in {store}"), remedy))
}

/// True if the store for `side` has keys, and none of them may be used there.
fn is_excluded(context: &Context, side: Side) -> bool {
    let chains = context.key_chains(side);
    let allows = |leaf: &CertificateInfo| match side {
        Side::Server => leaf.allows_server,
        Side::Client => leaf.allows_client,
    };
    !chains.is_empty() && !chains.iter().filter_map(|chain| chain.first()).any(allows)
}

fn check_serving_usage(context: &Context) -> Option<Finding> {
    let store = context.settings().key_store_of(Side::Server)?;
    let problem = format!("the key usage excludes a server, in {}", store.key);
    let remedy = "issue a certificate with serverAuth";
    is_excluded(context, Side::Server)
        .then(|| Finding::new(Kind::CertificateUsage, problem, remedy))
}

/// Checks that a member has a certificate with which it may dial the others.
#[must_use]
pub fn check_dialing_usage(context: &Context) -> Option<Finding> {
    let settings = context.settings();
    let is_asked = settings.purpose == Purpose::Quorum && settings.client_auth != ClientAuth::None;

    let problem = "the key usage excludes a client, so the other members refuse this one's calls";
    let remedy = match settings.client_key_store {
        Some(_) => "issue a certificate with clientAuth for dialing",
        None => "name a certificate with clientAuth in ssl.quorum.client.keyStore.location",
    };
    let finding = || Finding::new(Kind::CertificateUsage, problem, remedy);
    (is_asked && is_excluded(context, Side::Client)).then(finding)
}

/// Why a member with the same settings would refuse this one, on either side.
#[must_use]
pub fn find_own_refusal(context: &Context) -> Option<String> {
    let is_asked = context.settings().client_auth != ClientAuth::None;
    let as_client = || context.check_own_trust(Side::Client).err().filter(|_| is_asked);
    context.check_own_trust(Side::Server).err().or_else(as_client)
}
