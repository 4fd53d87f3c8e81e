//! The checks that admit only members follow the membership.

use std::fs;

use anyhow::Result;
use harness::ensemble::Operator;
use harness::ensemble::{Change, Ensemble, TIMEOUT};
use harness::kdc::{Kdc, jaas_section};
use harness::{Kind, Settings, wait_until};

/// Starts server 3 on another host than 1 and 2, which log `refusal` until it is added.
fn is_admitted_once_added(
    mut ensemble: Ensemble,
    refusal: &str,
    add: fn(&mut Ensemble, &[String]) -> Result<()>,
) -> Result<()> {
    let line = ensemble.voter(3).replacen("127.0.0.1", "127.0.0.2", 1);
    let lines = [ensemble.config(1)?.lines(), vec![line]].concat();
    ensemble.launch(3, &Kind::rookeeper(), &lines)?;
    let leader = ensemble.leader()?;
    wait_until(refusal, TIMEOUT, || Ok(ensemble[leader].log().contains(refusal)))?;
    assert_eq!(ensemble.mode(3), None);
    add(&mut ensemble, &lines[2..])?;
    let config = ensemble.config(1)?;
    assert_eq!(config.voters(), [1, 2, 3]);
    ensemble.wait_until_active(&[1, 2, 3], &config)?;
    ensemble.kill(&[2])?;
    ensemble.wait_until_active(&[1, 3], &config)
}

#[test]
fn strict_membership_admits_an_added_server() -> Result<()> {
    // Server 3 calls from 127.0.0.1, which must not be a member's address.
    let mut ensemble = Ensemble::dynamic(&[]).start()?;
    let lines = [1, 2].map(|id| ensemble.voter(id).replacen("127.0.0.1", "127.0.0.3", 1));
    [1, 2].iter().try_for_each(|id| ensemble.launch(*id, &Kind::rookeeper(), &lines))?;

    is_admitted_once_added(ensemble, "no member has a line server.3", |ensemble, lines| {
        ensemble.reconfig(1, &Change::add(lines)).map(drop)
    })
}

#[test]
fn kerberos_authorizes_the_host_of_an_added_server() -> Result<()> {
    let kdc = Kdc::start()?;
    let mut jaas_files = Vec::new();
    for host in ["127.0.0.1", "127.0.0.2"] {
        let (name, file) = (format!("zkquorum/{host}"), kdc.file(&format!("{host}.jaas")));
        let keytab = kdc.add_principal(&name)?;
        let sections = ["QuorumServer", "QuorumLearner"].map(|it| jaas_section(it, &name, &keytab));
        fs::write(&file, sections.concat())?;
        jaas_files.push(file);
    }
    let (kinds, krb5_conf) = ([Kind::rookeeper(), Kind::rookeeper()], kdc.krb5_conf());
    let customize = |id, settings: Settings| {
        let jaas = jaas_files[usize::from(id == 3)].display();
        settings
            .line("quorum.auth.enableSasl=true")
            .line("quorum.auth.learnerRequireSasl=true")
            .line("quorum.auth.serverRequireSasl=true")
            .line("quorum.auth.kerberos.servicePrincipal=zkquorum/_HOST")
            .property(format!("java.security.auth.login.config={jaas}"))
            .property(format!("java.security.krb5.conf={}", krb5_conf.display()))
    };
    let ensemble = Ensemble::dynamic(&kinds).customize(customize).start()?;
    let refusal = "is not a principal of a host in the server.N lines";
    is_admitted_once_added(ensemble, refusal, |ensemble, lines| {
        let words = format!("add --via-observer {}", lines[0]);
        Operator::new(ensemble.addrs(&[1])).expect(&words, 0, "is now a voter").map(drop)
    })
}
