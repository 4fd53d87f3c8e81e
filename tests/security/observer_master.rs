//! TLS and SASL on `observerMasterPort`.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use anyhow::Result;
use harness::ensemble::Ensemble;
use harness::{Kind, Release, load, ports};
use wire::{LearnerInfo, PacketKind, QuorumPacket, Record};

use crate::security::tls::support::{Pki, wait_for_log};

const JAAS: &str = r#"
    QuorumServer { org.apache.zookeeper.server.auth.DigestLoginModule required user_member="secret"; };
    QuorumLearner { org.apache.zookeeper.server.auth.DigestLoginModule required
        username="member" password="secret"; };
"#;

/// Starts two voters and an observer that require SASL. The first voter is the observer's master.
fn start(pki: &Pki, kinds: &[Kind], port: u16, lines: &str) -> Result<Ensemble> {
    pki.issue("member", "ca", "")?;
    fs::write(pki.path("jaas.conf"), JAAS)?;
    let settings = |folder: &_| {
        let mut settings = load::settings(folder)
            .line(format!("observerMasterPort={port}\n{lines}"))
            .line(format!("ssl.quorum.keyStore.location={}", pki.path("member.pem").display()))
            .line(format!("ssl.quorum.trustStore.location={}", pki.path("ca.crt").display()))
            .line("ssl.quorum.trustStore.type=PEM\nquorum.auth.enableSasl=true")
            .line("ssl.quorum.hostnameVerification=false")
            .line("quorum.auth.learnerRequireSasl=true\nquorum.auth.serverRequireSasl=true")
            .property(format!(
                "java.security.auth.login.config={}",
                pki.path("jaas.conf").display()
            ));
        settings.jvm.push("-Dzookeeper.fips-mode=false".into());
        settings
    };
    let mut ensemble = Ensemble::of(kinds).settings(settings).observers(1).start()?;
    ensemble.wait_for_write(3)?;
    assert_eq!(ensemble[1].metric("zk_synced_observers")?, 1);
    Ok(ensemble)
}

#[test]
fn a_java_observer_reaches_its_master_with_tls_and_sasl() -> Result<()> {
    let kinds = [Kind::rookeeper(), Kind::rookeeper(), Kind::Java(Release::V3_9)];
    start(&Pki::new()?, &kinds, ports::free(1), "sslQuorum=true").map(drop)
}

#[test]
fn an_observer_reaches_its_java_master_with_tls_and_sasl() -> Result<()> {
    let kinds = [Kind::Java(Release::V3_9), Kind::rookeeper(), Kind::rookeeper()];
    start(&Pki::new()?, &kinds, ports::free(1), "sslQuorum=true").map(drop)
}

#[test]
fn a_master_refuses_an_observer_without_sasl() -> Result<()> {
    let (pki, port) = (Pki::new()?, ports::free(1));
    let ensemble = start(&pki, &vec![Kind::rookeeper(); 3], port, "")?;
    let (mut data, mut packet) = (Vec::new(), Vec::new());
    LearnerInfo { server: base::ServerId(3), protocol: LearnerInfo::PROTOCOL, config_version: 0 }
        .write(&mut data);
    let (kind, zxid) = (PacketKind::ObserverInfo as i32, base::Zxid::ZERO);
    QuorumPacket { kind, zxid, data: Some(&data), identities: None }.write(&mut packet);
    let mut stream = TcpStream::connect(("127.0.0.1", port))?;
    stream.set_read_timeout(Some(Duration::from_secs(30)))?;
    stream.write_all(&packet)?;
    let mut reply = Vec::new();
    stream.read_to_end(&mut reply)?;
    assert!(!reply.starts_with(&(PacketKind::LeaderInfo as i32).to_be_bytes()), "{reply:?}");
    wait_for_log(&ensemble[1], "refused on the observer master port").map(drop)
}
