//! Whether the other voters would accept this member at the next election.
//!
//! Open links survive a bad certificate, so only a new handshake shows the truth. A rehearsal
//! skips Apache ZooKeeper and release 0.4.0. For them, this member's own trust store stands in.

use formats::finding::{Finding, Kind};
use formats::rehearsal::Outcome;
use tokio::sync::watch;

use super::certificates::{check_dialing_usage, find_own_refusal};
use crate::driver::links::PeerLinks;
use crate::net::tls::peers::PeerTls;

const REMEDY: &str = "each member needs a certificate from a CA that all members trust, with \
    serverAuth, clientAuth, and its name and address; the log of the member that refuses has the \
    cause";

/// What this member's trust store says of its own certificate.
pub(super) struct OwnTrust {
    reloads: Option<watch::Receiver<()>>,
    /// True once it has accepted one. Otherwise each member may trust only the other members.
    has_accepted: bool,
    finding: Option<Finding>,
}

impl OwnTrust {
    pub(super) fn new(tls: &PeerTls) -> OwnTrust {
        let mut reloads = tls.dialing().map(|endpoint| endpoint.subscribe_reloads());
        reloads.iter_mut().for_each(watch::Receiver::mark_changed);
        OwnTrust { reloads, has_accepted: false, finding: None }
    }

    /// Verifies the certificate again if a store has been reloaded.
    pub(super) fn update(&mut self, tls: &PeerTls) {
        let Some((endpoint, reloads)) = tls.dialing().zip(self.reloads.as_mut()) else { return };
        if !reloads.borrow_and_update().has_changed() {
            return;
        }

        let refusal = find_own_refusal(&endpoint.context);
        self.has_accepted |= refusal.is_none();

        let untrusted = refusal.filter(|_| self.has_accepted).map(|cause| {
            let problem = format!("its own trust store refuses its new certificate: {cause}");
            Finding::new(Kind::CertificateUntrusted, problem, REMEDY)
        });
        self.finding = check_dialing_usage(&endpoint.context).or(untrusted);
    }
}

pub(super) fn check(links: &PeerLinks, tls: &PeerTls, own_trust: &OwnTrust) -> Vec<Finding> {
    let mut findings = Vec::new();
    if tls.dialing().is_none() {
        return findings;
    }

    let view = links.view();
    let mut skipped = Vec::new();
    for (peer, result) in links.rehearsals.of_peers().into_iter().filter(|it| view.is_voter(it.0)) {
        if let Some(cause) = result.tls_refusal {
            let problem = format!(
                "the next election would fail with server {}, as a new connection does: {cause}",
                peer.0
            );
            let finding = Finding::new(Kind::PeerTls, problem, REMEDY);
            findings.push(Finding { peer: Some(peer.0), ..finding });
        } else if result.outcome == Outcome::Skipped {
            skipped.push(format!("server {}", peer.0));
        }
    }

    if !skipped.is_empty() {
        let subject = format!(
            "a new TLS connection to {}; Apache ZooKeeper and older releases are not probed, so \
             the certificate was checked only against this member's trust store",
            skipped.join(" and ")
        );
        findings.push(Finding::unchecked(subject, ""));
        findings.extend(own_trust.finding.clone());
    }
    findings
}
