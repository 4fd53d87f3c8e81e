//! The checks of certificates and Kerberos logins that go beyond a server's startup.
//!
//! Unusable stores, JAAS files and keytabs stop the start, so the other sections report those.

use config::{Ensemble, OwnTicket, ServerConfig, ServerLogin};
use tls::{CertificateInfo, Context, Purpose, Settings, Side};

use super::tls_peers;

const DAY_SECS: i64 = 86_400;

/// A certificate that expires within so many days gets a warning.
const WARNING_DAYS: i64 = 30;

/// The lines of the security section.
#[derive(Default)]
pub(super) struct SecurityReport {
    pub(super) lines: Vec<String>,
    /// True if some clients or members would fail to connect.
    pub(super) has_errors: bool,
    pub(super) unchecked: Vec<String>,
}

impl SecurityReport {
    /// Reads the stores, and asks the KDC for the tickets that this member needs.
    pub(super) fn collect(config: &ServerConfig) -> Self {
        let mut report = Self::default();
        let ensemble = config.ensemble.as_ref();
        let own = ensemble.iter().flat_map(|ensemble| &ensemble.address.peers);
        let hosts: Vec<_> = own.map(|own| own.host.trim_matches(['[', ']'])).collect();

        if let Some(client) = &config.tls.client {
            report.check_tls("TLS for clients", &client.settings, &hosts);
        }
        if let Some(Ok(standby)) = &config.tls.standby {
            report.check_standby(&standby.settings, &hosts);
        }
        if let Some(login) = &config.access.sasl.login {
            report.lines.push(format!("SASL for clients: {}", login.mechanism()));
            report.check_own_ticket(&login.server, "clients");
        }

        if let Some(quorum) = &config.tls.quorum {
            report.check_tls("TLS between servers", &quorum.settings, &hosts);
            if quorum.is_unified {
                report.add(false, "plaintext is accepted too, until portUnification is false");
            }
        }
        if let Some(ensemble) = ensemble {
            report.check_quorum_sasl(ensemble);
        }
        report
    }

    fn add(&mut self, is_error: bool, text: &str) {
        self.has_errors |= is_error;
        self.lines.push(format!("  {} {text}", if is_error { "error:" } else { "!" }));
    }

    /// Checks the stores of a secure port that a reconfiguration may add. No start reads them, and
    /// no client depends on them yet, so their faults do not change the verdict.
    fn check_standby(&mut self, settings: &Settings, hosts: &[&str]) {
        const TITLE: &str = "TLS for clients, once a reconfig adds a secure port";
        if let Err(error) = Context::load(settings.clone()) {
            self.lines.push(TITLE.into());
            return self.add(false, &format!("the port would stay closed: {error}"));
        }

        let mut standby = Self::default();
        standby.check_tls(TITLE, settings, hosts);
        self.lines.append(&mut standby.lines);
    }

    fn check_tls(&mut self, title: &str, settings: &Settings, hosts: &[&str]) {
        let Ok(context) = Context::load(settings.clone()) else { return };
        let now = cli::ensemble::certs::now_secs().cast_signed();
        let trusted = tls_peers::trusted_certificates(&context);
        self.lines.push(format!("{title}; trusted certificates: {}", trusted.len()));
        if let Some(store) = &settings.server_trust_store {
            self.lines.push(format!("  only {} decides who may connect", store.key));
        }

        self.check_keys(&context.key_chains(Side::Server), "", now);
        if settings.client_key_store.is_some() {
            self.check_keys(&context.key_chains(Side::Client), "for dialing: ", now);
        }

        // The checks of the key stores have covered the certificates of their chains.
        let in_chains =
            [Side::Server, Side::Client].map(|side| context.key_chains(side)).concat().concat();
        for certificate in trusted.iter().filter(|it| !in_chains.contains(it)) {
            self.check_dates(certificate, now, false);
        }

        if !tls_peers::leaves(&context, Side::Server).iter().any(|leaf| leaf.allows_server) {
            self.add(true, "the key usage excludes a server; issue a certificate with serverAuth");
        }
        if settings.purpose == Purpose::Quorum {
            self.check_own_trust(&context);
        }

        for (is_error, text) in tls_peers::predict(&context, hosts, &mut self.unchecked) {
            self.add(is_error, &text);
        }
    }

    /// Lists the certificates of one key store, and checks their dates.
    fn check_keys(&mut self, chains: &[Vec<CertificateInfo>], label: &str, now: i64) {
        for leaf in chains.iter().filter_map(|chain| chain.first()) {
            let addresses = leaf.addresses.iter().map(ToString::to_string);
            let names: Vec<_> = leaf.dns_names.iter().cloned().chain(addresses).collect();
            let names = names.join(", ");
            let subject = &leaf.subject;
            let days = (leaf.not_after - now).max(0) / DAY_SECS;
            self.lines.push(format!("  {label}{subject}, names [{names}], {days} days left"));
        }

        let is_valid = |certificate: &CertificateInfo| certificate.is_valid_at(now);
        let has_valid_key = chains.iter().any(|chain| chain.iter().all(is_valid));
        for certificate in chains.iter().flatten() {
            self.check_dates(certificate, now, !has_valid_key);
        }
    }

    /// Asks whether a member with the same settings would accept this one, on both sides.
    fn check_own_trust(&mut self, context: &Context) {
        let as_server = context.check_own_trust(Side::Server);
        let Err(cause) = as_server.and(context.check_own_trust(Side::Client)) else { return };
        let text = format!("a member with this trust store refuses this one: {cause}");

        // A refusal alone is no error: each member may trust only the other members.
        let settings = context.settings();
        let dialing = tls_peers::leaves(context, Side::Client);
        if dialing.iter().any(|leaf| leaf.allows_client) {
            self.add(false, &text);
        } else if settings.client_key_store.is_some() {
            self.add(true, &format!("{text}; issue a certificate with clientAuth for dialing"));
        } else {
            let remedy =
                "name a certificate with clientAuth in ssl.quorum.client.keyStore.location";
            self.add(true, &format!("{text}; {remedy}"));
        }
    }

    fn check_dates(&mut self, certificate: &CertificateInfo, now: i64, is_needed: bool) {
        let subject = &certificate.subject;
        let days = (certificate.not_after - now) / DAY_SECS;
        if now < certificate.not_before {
            self.add(is_needed, &format!("{subject} is not valid yet; check the clock"));
        } else if now > certificate.not_after {
            self.add(is_needed, &format!("{subject} has expired; replace it"));
        } else if days < WARNING_DAYS {
            self.add(false, &format!("{subject} expires within {WARNING_DAYS} days; replace it"));
        }
    }

    /// A keytab that can be read may still lack the key with which the KDC encrypts tickets.
    fn check_own_ticket(&mut self, login: &ServerLogin, peers: &str) {
        match login.try_own_ticket() {
            None => {}
            Some(OwnTicket::Accepted) => {
                self.lines.push("  the keytab decrypts a new ticket from the KDC".into());
            }
            Some(OwnTicket::Refused(cause)) => {
                self.add(true, &format!("{peers} cannot log in: {cause}"));
            }
            Some(OwnTicket::Unavailable(cause)) => self.unchecked.push(format!(
                "whether the keytab decrypts the tickets of {peers}: no ticket for {cause}; \
                 log in with a client before you replace the next member"
            )),
        }
    }

    fn check_quorum_sasl(&mut self, ensemble: &Ensemble) {
        let Some(sasl) = &ensemble.sasl else { return };
        self.lines.push(format!("SASL between servers: {}", sasl.server.mechanism()));
        self.check_own_ticket(&sasl.server, "other members");
        if !sasl.is_required {
            self.add(false, "not required; any host can join until serverRequireSasl is true");
        }

        let Some(learner) = &sasl.learner else { return };
        let members = ensemble.membership.committed.addresses.iter();
        let others = members.filter(|(id, _)| **id != ensemble.me());
        for (id, peer) in others.flat_map(|(id, it)| it.peers.iter().map(|peer| (id.0, peer))) {
            let principal = sasl.principal_of(&peer.host);
            if let Err(error) = learner.renew(Some(&principal)) {
                self.add(true, &format!("no ticket for {principal} (server {id}): {error}"));
                if error.is_transient() {
                    break;
                }
            }
        }
    }
}
