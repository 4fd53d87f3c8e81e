//! The checks of certificates and Kerberos logins that go beyond a server's startup.
//!
//! Unusable stores, JAAS files and keytabs stop the start, so the other checks report those.

use config::{Ensemble, OwnTicket, ServerConfig, ServerLogin};
use formats::finding::{Finding, Kind, Severity};
use server::health::certificates::{self, check_dialing_usage, find_own_refusal};
use tls::{Context, Purpose, Settings, Side};

use super::report::Check;
use super::tls_peers;

const DAY_SECS: i64 = 86_400;

/// Reads the stores, and asks the KDC for the tickets that this member needs.
pub(super) fn check(config: &ServerConfig) -> Check {
    let mut check = Check::new("security", "security");
    check_stores(config, &mut check);

    if let Some(login) = &config.access.sasl.login {
        check.fact(format!("SASL for clients: {}", login.mechanism()));
        check_own_ticket(&login.server, "clients", &mut check);
    }
    if let Some(ensemble) = &config.ensemble {
        check_quorum_sasl(ensemble, &mut check);
    }
    check
}

fn now_secs() -> i64 {
    jiff::Timestamp::now().as_second()
}

fn check_stores(config: &ServerConfig, check: &mut Check) {
    let own = config.ensemble.iter().flat_map(|ensemble| &ensemble.address.peers);
    let hosts: Vec<_> = own.map(|own| own.host.trim_matches(['[', ']'])).collect();

    let tls = &config.tls;
    let load = |settings: &Settings| Context::load(settings.clone()).ok();
    let client = tls.client.as_ref().and_then(|it| load(&it.settings));
    let quorum = tls.quorum.as_ref().and_then(|it| load(&it.settings));
    let of_http = [&tls.admin, &tls.admin_login, &tls.metrics].into_iter().flatten();
    let of_http: Vec<_> = of_http.filter_map(load).collect();

    let all = client.iter().chain(&quorum).chain(&of_http);
    check.findings.extend(certificates::check_all(all, now_secs()));

    if let Some(context) = &client {
        check_port("TLS for clients", context, &hosts, check);
    }
    if let Some(Ok(standby)) = &tls.standby {
        check_standby(&standby.settings, &hosts, check);
    }
    if let Some(context) = &quorum {
        check_port("TLS between servers", context, &hosts, check);
    }
    if tls.quorum.as_ref().is_some_and(|it| it.is_unified) {
        let problem = "plaintext is accepted between servers too";
        let remedy = "set portUnification=false once all members use TLS";
        check.findings.push(Finding::new(Kind::SecuritySetting, problem, remedy));
    }
}

/// Checks the stores of a secure port that a reconfiguration may add. No start reads them, and no
/// client depends on them yet, so their faults do not change the verdict.
fn check_standby(settings: &Settings, hosts: &[&str], check: &mut Check) {
    const TITLE: &str = "TLS for clients, once a reconfig adds a secure port";
    let first = check.findings.len();

    match Context::load(settings.clone()) {
        Ok(context) => {
            check.findings.extend(certificates::check_all([&context].into_iter(), now_secs()));
            check_port(TITLE, &context, hosts, check);
        }
        Err(error) => {
            let text = format!("{TITLE}: the port would stay closed: {error}");
            check.findings.push(Finding::of_message(Kind::SecuritySetting, &text));
        }
    }

    for finding in &mut check.findings[first..] {
        finding.severity = finding.severity.max(Severity::Note);
    }
}

/// Lists the certificates of one port, and predicts which peers it keeps out.
fn check_port(title: &str, context: &Context, hosts: &[&str], check: &mut Check) {
    let settings = context.settings();
    let trusted = tls_peers::trusted_certificates(context);
    check.fact(format!("{title}; trusted certificates: {}", trusted.len()));
    if let Some(store) = &settings.server_trust_store {
        check.fact(format!("  only {} decides who may connect", store.key));
    }

    list_keys(context, Side::Server, "", check);
    if settings.client_key_store.is_some() {
        list_keys(context, Side::Client, "for dialing: ", check);
    }

    if settings.purpose == Purpose::Quorum {
        check.findings.extend(check_dialing_usage(context).or_else(|| check_own_trust(context)));
    }
    check.findings.extend(tls_peers::predict(context, hosts));
}

fn list_keys(context: &Context, side: Side, label: &str, check: &mut Check) {
    for leaf in tls_peers::leaves(context, side) {
        let addresses = leaf.addresses.iter().map(ToString::to_string);
        let names: Vec<_> = leaf.dns_names.iter().cloned().chain(addresses).collect();
        let days = (leaf.not_after - now_secs()).max(0) / DAY_SECS;
        check.fact(format!(
            "  {label}{}, names [{}], {days} days left",
            leaf.subject,
            names.join(", ")
        ));
    }
}

/// A refusal alone is no error, because each member may trust only the other members.
fn check_own_trust(context: &Context) -> Option<Finding> {
    let problem =
        format!("a member with this trust store refuses this one: {}", find_own_refusal(context)?);
    Some(Finding::new(Kind::SecuritySetting, problem, "make sure that the other members trust it"))
}

/// A keytab that can be read may still lack the key with which the KDC encrypts tickets.
fn check_own_ticket(login: &ServerLogin, peers: &str, check: &mut Check) {
    match login.try_own_ticket() {
        None => {}
        Some(OwnTicket::Accepted) => check.fact("  the keytab decrypts a new ticket from the KDC"),
        Some(OwnTicket::Refused(cause)) => {
            let text = format!("{peers} cannot log in: {cause}");
            check.findings.push(Finding::of_message(Kind::KerberosLogin, &text));
        }
        Some(OwnTicket::Unavailable(cause)) => check.findings.push(Finding::unchecked(
            format!("whether the keytab decrypts the tickets of {peers}: no ticket for {cause}"),
            "log in with a client before you replace the next member",
        )),
    }
}

fn check_quorum_sasl(ensemble: &Ensemble, check: &mut Check) {
    let Some(sasl) = &ensemble.sasl else { return };
    check.fact(format!("SASL between servers: {}", sasl.server.mechanism()));
    check_own_ticket(&sasl.server, "other members", check);
    if !sasl.is_required {
        let problem = "SASL between servers is not required, so any host can join";
        let remedy = "set quorum.auth.serverRequireSasl=true once all members use it";
        check.findings.push(Finding::new(Kind::SecuritySetting, problem, remedy));
    }

    let Some(learner) = &sasl.learner else { return };
    let members = ensemble.membership.committed.addresses.iter();
    let others = members.filter(|(id, _)| **id != ensemble.me());
    for (id, peer) in others.flat_map(|(id, it)| it.peers.iter().map(|peer| (id.0, peer))) {
        let principal = sasl.principal_of(&peer.host);
        if let Err(error) = learner.renew(Some(&principal)) {
            let text = format!("no ticket for {principal} (server {id}): {error}");
            check.findings.push(Finding::of_message(Kind::KerberosLogin, &text));
            if error.is_transient() {
                break;
            }
        }
    }
}
