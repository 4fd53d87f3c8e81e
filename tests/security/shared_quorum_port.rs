//! TLS and SASL on a quorum port that several members share (C-239).

use std::fs;
use std::path::Path;

use anyhow::Result;
use harness::ensemble::Ensemble;
use harness::ours;

use crate::security::tls::quorum;
use crate::security::tls::support::{LOCALHOST, Pki};

const JAAS: &str = r#"
    QuorumServer { org.apache.zookeeper.server.auth.DigestLoginModule required user_m="secret"; };
    QuorumLearner {
        org.apache.zookeeper.server.auth.DigestLoginModule required username="m" password="secret";
    };"#;

const LINES: &str = "sslQuorum=true quorum.auth.enableSasl=true \
    quorum.auth.learnerRequireSasl=true quorum.auth.serverRequireSasl=true";

#[test]
fn members_with_tls_and_sasl_share_a_quorum_port() -> Result<()> {
    let pki = Pki::new()?;
    pki.issue("member", "ca", LOCALHOST)?;
    fs::write(pki.path("jaas.conf"), JAAS)?;
    let jaas = format!("java.security.auth.login.config={}", pki.path("jaas.conf").display());
    let settings = |folder: &Path| quorum::settings(&pki, folder, LINES).property(&jaas);
    let mut ensemble = Ensemble::of(&ours(3)).settings(settings).shared_quorum_port().start()?;

    let ids = ensemble.leader_first()?;
    ensemble.kill(&ids[..1])?;
    ids[1..].iter().try_for_each(|id| ensemble.wait_for_write(*id))
}
