//! Tries the connections that a member would make with a configuration, before it starts with it.

use std::rc::Rc;

use base::ServerId;
use formats::finding::{Finding, Kind};
use sasl::Mechanism;
use tokio::sync::watch;
use tokio::task::LocalSet;
use wire::{InquiryAnswer, Responder};

use super::auth::PeerAuth;
use super::directory::Directory;
use super::inquiry::Inquirer;
use super::rehearsal::try_ports;
use crate::config::{Ensemble, ServerConfig};
use crate::driver::membership::MembershipView;
use crate::net::tls::ServerTls;
use crate::net::tls::peers::PeerTls;

const REMEDY: &str = "compare its server.N line, sslQuorum and quorum.auth.* with those of the \
    running members; TLS and SASL between servers take three rolling restarts each, as \
    docs/operations/tls.md and security.md say";

/// Finds the `peers` that the member could not join. This changes nothing on them.
pub async fn check_joining(config: &ServerConfig, peers: &[i64], has_data: bool) -> Vec<Finding> {
    // Unusable stores are a finding of the dry run.
    let (Some(ensemble), Ok(tls)) = (&config.ensemble, ServerTls::load(&config.tls)) else {
        return Vec::new();
    };

    // With Kerberos, the members refuse a new server's principal until they have its line.
    let has_kerberos = ensemble.sasl.iter().any(|it| it.server.mechanism() == Mechanism::Kerberos);
    if has_kerberos && !has_data && !peers.is_empty() {
        let subject = "the connections to the running members: this member has no data, so they \
            may not authorize its Kerberos principal yet";
        return vec![Finding::unchecked(subject, "run `doctor` again once it has joined")];
    }

    let view = MembershipView::at_start(ensemble);
    let auth = PeerAuth::new(ensemble);
    auth.set_members(ensemble.me(), &view);
    let (_, view) = watch::channel(view);
    let directory = Directory::new(view, ensemble.connect_timeout(), tls.peers.clone());
    let inquirer =
        Inquirer::new(Rc::new(directory), Rc::new(auth), ensemble.me(), ensemble.multi_address);

    let tasks = LocalSet::new();
    let mut findings = Vec::new();
    for &peer in peers {
        let cause = match tasks.run_until(try_ports(&inquirer, ServerId(peer), false)).await {
            Ok(InquiryAnswer::Process(it)) => {
                find_refusal(&it, ensemble, &tls.peers).map(String::from)
            }
            Ok(InquiryAnswer::Legacy) => None,
            Err(failure) => Some(failure.cause),
        };

        findings.extend(cause.map(|cause| {
            let problem = format!("an election with server {peer} would fail: {cause}");
            Finding { peer: Some(peer), ..Finding::new(Kind::RehearsalFailed, problem, REMEDY) }
        }));
    }
    findings
}

/// Why this member would refuse the connections that `peer` makes.
fn find_refusal(peer: &Responder, ensemble: &Ensemble, tls: &PeerTls) -> Option<&'static str> {
    let sasl = ensemble.sasl.as_ref();
    if !tls.accepts(peer.dials_tls) {
        Some(match peer.dials_tls {
            true => "it connects with TLS, which this member would refuse",
            false => "it connects in plaintext, which this member would refuse",
        })
    } else if peer.logs_in {
        sasl.is_none().then_some("it logs in with SASL, which this member would not accept")
    } else {
        let is_required = sasl.is_some_and(|it| it.is_required);
        is_required.then_some("it does not log in with SASL, which this member would require")
    }
}
