//! Predicts which peers the TLS name checks, revocation checks and protocol versions keep out.
//!
//! Other members are assumed to have this member's settings.

use std::net::IpAddr;

use formats::finding::{Finding, Kind};
use tls::rustls::version::TLS12;
use tls::{CertificateInfo, Context, NameCheck, NamePolicy, Purpose, Side};

/// The certificates that this server can present on `side`.
pub(super) fn leaves(context: &Context, side: Side) -> Vec<CertificateInfo> {
    context.key_chains(side).into_iter().filter_map(|chain| chain.into_iter().next()).collect()
}

/// The certificates of all trust stores, each once.
pub(super) fn trusted_certificates(context: &Context) -> Vec<CertificateInfo> {
    of_both_sides(|side| context.trusted_certificates(side))
}

fn of_both_sides<T: PartialEq>(of_side: impl Fn(Side) -> Vec<T>) -> Vec<T> {
    let mut all = of_side(Side::Server);
    let mut others = of_side(Side::Client);
    others.retain(|it| !all.contains(it));
    all.append(&mut others);
    all
}

/// `hosts` are those of this member's `server.N` line.
pub(super) fn predict(context: &Context, hosts: &[&str]) -> Vec<Finding> {
    let settings = context.settings();
    let chains = of_both_sides(|side| context.key_chains(side));
    let is_quorum = settings.purpose == Purpose::Quorum;
    let mut findings = Vec::new();
    let mut warnings = Vec::new();

    let is_wildcard = |host: &str| host.parse().is_ok_and(|it: IpAddr| it.is_unspecified());
    for host in hosts.iter().filter(|host| !is_wildcard(host)) {
        if is_quorum {
            findings.extend(check_member(context, host));
        } else if !leaves(context, Side::Server).iter().any(|leaf| leaf.matches_host(host)) {
            warnings.push(format!("no certificate names {host}, so peers that check it may fail"));
        }
    }

    let is_enforced = settings.checks_server_name() || settings.checks_client_name();
    if is_quorum && is_enforced && hosts.iter().any(|host| is_wildcard(host)) {
        let text = "members check names, but this server.N line has a wildcard address; make sure \
                    that the certificate has the name and address that the others use";
        warnings.push(text.into());
    }

    if !settings.versions().contains(&&TLS12) {
        let peers = if is_quorum { "Java 3.8 and 3.9.6 members" } else { "Java 3.8 clients" };
        warnings.push(format!("TLS 1.2 is off, but {peers} use it by default"));
    }

    let trusted = trusted_certificates(context);
    for ca in trusted.iter().filter(|ca| ca.has_name_constraints) {
        warnings.push(format!(
            "the name constraints of {} have no effect, because it is in the trust store",
            ca.subject
        ));
    }
    for ca in chains.iter().flatten().filter(|ca| ca.has_name_constraints && !trusted.contains(ca))
    {
        warnings.push(format!(
            "the name constraints of {} also apply to the common name of a peer without DNS names",
            ca.subject
        ));
    }

    // The certificate in the trust store, which ends a path, is not checked for revocation.
    let below_trusted = chains.iter().flat_map(|chain| {
        chain.iter().take_while(|it| !trusted.contains(it) && it.subject != it.issuer)
    });
    for certificate in below_trusted.filter(|_| settings.crl || settings.ocsp) {
        if !(certificate.has_crl_url || settings.ocsp && certificate.has_ocsp_url) {
            let source = if settings.ocsp { "CRL or OCSP responder" } else { "CRL" };
            warnings.push(format!(
                "{} names no {source}; the revocation check refuses a peer with such a certificate",
                certificate.subject
            ));
        }
    }

    findings.extend(warnings.iter().map(|text| Finding::of_message(Kind::SecuritySetting, text)));
    findings
}

/// Runs the checks of the members that dial `host`, and of those that it dials.
fn check_member(context: &Context, host: &str) -> Vec<Finding> {
    let settings = context.settings();
    if settings.server_names == NamePolicy::Ignore {
        return Vec::new();
    }

    let addresses = tls::resolve_host(host);
    let as_server = vec![NameCheck::of_server(settings, host, addresses.first().copied())];
    let as_client = addresses.iter().map(|&it| NameCheck::of_client(settings, it)).collect();
    // Many systems resolve their own name to a loopback address, which no other member sees.
    let is_source_known = !addresses.iter().any(IpAddr::is_loopback);

    let mut findings = Vec::new();
    for (side, policy, checks, direction, is_certain) in [
        (Side::Server, settings.server_names, as_server, "to", true),
        (Side::Client, settings.client_names, as_client, "from", is_source_known),
    ] {
        // Without FIPS mode, the result also depends on how the others resolve the host.
        let is_error = policy == NamePolicy::Enforce && is_certain && settings.fips_mode;
        let outcome = match policy {
            NamePolicy::Ignore => continue,
            NamePolicy::Warn => "are admitted with a warning, but Java 3.9.6 refuses them",
            NamePolicy::Enforce if is_error => "are refused",
            NamePolicy::Enforce => "may be refused",
        };

        let leaves = leaves(context, side);
        let results = checks.iter().flat_map(|check| leaves.iter().map(|leaf| check.verify(leaf)));
        let kind = if is_error { Kind::CertificateName } else { Kind::SecuritySetting };
        findings.push(match results.reduce(Result::or) {
            Some(Ok(())) => continue,
            Some(Err(cause)) => Finding::new(
                kind,
                format!(
                    "connections {direction} this member {outcome}, because of its certificate: \
                     {cause}"
                ),
                "issue one with its name and address, or set ssl.quorum.hostnameVerification=false on \
                 all members",
            ),
            None => Finding::unchecked(
                format!("the address in the certificate: {host} does not resolve"),
                "try again once it does",
            ),
        });
    }
    findings
}
