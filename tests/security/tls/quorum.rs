//! TLS on the quorum and election ports.

use std::net::TcpStream;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use harness::client::Session;
use harness::ensemble::Ensemble;
use harness::load::{self, Load};
use harness::{Kind, Release, Runner, Server, Settings, workspace};
use wire::CreateMode;

use crate::security::tls::support::{LOCALHOST, Pki, wait_for_log, word};

/// Writes that are acknowledged before each server is replaced.
const ACKNOWLEDGED: usize = 100;

pub(crate) fn settings(pki: &Pki, folder: &Path, lines: &str) -> Settings {
    let mut settings = load::settings(folder)
        .line(format!("ssl.quorum.keyStore.location={}", pki.path("member.pem").display()))
        .line(format!("ssl.quorum.trustStore.location={}", pki.path("ca.crt").display()))
        .line("ssl.quorum.trustStore.type=PEM");
    settings.lines.extend(lines.split_whitespace().map(String::from));
    // Apache's servers can lose znodes when they load a snapshot that was written under load.
    settings.jvm.push("-Dzookeeper.snapCount=1000000".into());
    settings
}

fn start(pki: &Pki, kinds: &[Kind], lines: &str) -> Result<Ensemble> {
    Ensemble::of(kinds).settings(|folder| settings(pki, folder, lines)).start()
}

/// Restarts a member with further lines, without waiting for it.
pub(crate) fn respawn(server: &mut Server, lines: &str) -> Result<()> {
    server.terminate()?;
    server.respawn_with(|it| lines.split_whitespace().fold(it, Settings::line))
}

#[test]
fn tls_quorum_of_java_is_migrated_and_back_under_load() -> Result<()> {
    let pki = Pki::new()?;
    pki.issue("member", "ca", LOCALHOST)?;
    let kinds = vec![Kind::Java(Release::V3_9); 3];
    let mut ensemble = start(&pki, &kinds, "sslQuorum=true")?;
    let mut load = Load::new(ensemble.addr(1), 2, workspace::seed()?)?.led_by(&kinds);
    for kind in [Kind::rookeeper(), Kind::Java(Release::V3_9)] {
        for member in ensemble.leader_first()?.into_iter().rev() {
            ensemble.terminate_under_load(member, &mut load, ACKNOWLEDGED)?;
            ensemble[member].restart_as(kind.clone()).with_context(|| ensemble.logs())?;
            ensemble.assert_converged(&mut load)?;
        }
    }
    Ok(())
}

#[test]
fn tls_quorum_is_turned_on_in_three_rolling_restarts() -> Result<()> {
    let pki = Pki::new()?;
    pki.issue("member", "ca", LOCALHOST)?;
    let kinds = vec![Kind::rookeeper(); 3];
    let mut ensemble = start(&pki, &kinds, "fips-mode=false")?;
    for step in ["portUnification=true", "sslQuorum=true", "portUnification=false"] {
        // `doctor` accepts this round, but not the last one ahead of its time.
        let config = std::fs::read_to_string(ensemble.folder(1).join("zoo.cfg"))?;
        let doctor = |lines: &str| {
            let next = ensemble.folder(1).join("next.cfg");
            std::fs::write(&next, format!("{config}\n{lines}\n"))?;
            anyhow::Ok(Runner::rookeeper().arg("doctor").arg(next).run())
        };
        doctor(step)?.expect_exit(0);
        if step != "portUnification=false" {
            let report = doctor("sslQuorum=true\nportUnification=false")?;
            report.expect_exit(1).expect_stdout("could not join the running members");
        }

        ensemble.rolling_restart(|it| it.line(step)).context(step)?;
    }
    ensure!(ensemble[1].metric("zk_rookeeper_quorum_cert_expiry_seconds")? > 86_400);

    // A snapshot that is larger than the socket's buffers.
    let (leader, empty) = (ensemble.leader()?, ensemble.leader_first()?[1]);
    let mut session = Session::open(ensemble.addr(leader), 30_000)?;
    for n in 0..20 {
        session.create(&format!("/large{n}"), &vec![n; 500_000], CreateMode::Persistent)?;
    }
    ensemble[empty].terminate()?;
    std::fs::remove_dir_all(ensemble[empty].files())?;
    ensemble[empty].restart()?;
    ensure!(ensemble[empty].metric("zk_approximate_data_size")? > 10_000_000);
    Ok(())
}

#[test]
fn doctor_finds_that_only_this_member_of_a_java_ensemble_would_use_tls() -> Result<()> {
    let pki = Pki::new()?;
    pki.issue("member", "ca", LOCALHOST)?;
    let ensemble = start(&pki, &[Kind::rookeeper(), harness::JAVA, harness::JAVA], "")?;
    let config = std::fs::read_to_string(ensemble.folder(1).join("zoo.cfg"))?;
    let next = ensemble.folder(1).join("next.cfg");
    std::fs::write(&next, config + "\nsslQuorum=true\n")?;

    let report = Runner::rookeeper().arg("doctor").arg(next).run();

    report.expect_exit(1).expect_stdout("an election with server 3 would fail");
    Ok(())
}

#[test]
fn tls_quorum_refuses_members_without_the_right_certificate() -> Result<()> {
    let pki = Pki::new()?;
    pki.issue("member", "ca", LOCALHOST)?;
    pki.issue("misnamed", "ca", "subjectAltName=DNS:elsewhere.test")?;
    pki.issue("one-way", "ca", &format!("{LOCALHOST}\nextendedKeyUsage=serverAuth"))?;
    pki.self_sign("stranger", "/CN=localhost")?;
    let lines = "sslQuorum=true fips-mode=false ssl.quorum.allowReverseDnsLookup=false";
    let kinds = vec![Kind::rookeeper(); 3];
    let mut ensemble = start(&pki, &kinds, lines)?;
    let store = |name: &str| format!("ssl.quorum.keyStore.location={}", pki.path(name).display());
    for (lines, cause) in [
        (store("misnamed.pem"), "not for 127.0.0.1"),
        (store("one-way.pem"), "its usage excludes clients"),
        (store("stranger.pem"), "does not lead to the trust store"),
        ("sslQuorum=false".to_owned(), "it does not speak TLS"),
    ] {
        respawn(&mut ensemble[3], &lines)?;
        wait_for_log(&ensemble[1], cause)?;
        ensemble.wait_for_write(1)?;
        ensure!(ensemble.mode(3).is_none(), "it has joined although {cause}");
    }
    // The quorum port checks by itself.
    let [quorum_port, _] = ensemble.peer_addrs(1);
    ensure!(word(&pki.client("misnamed")?, quorum_port, "ruok").is_err());
    wait_for_log(&ensemble[1], "refused on the quorum port: TLS handshake failed").map(drop)
}

/// C-170
#[test]
fn tls_quorum_dials_no_misnamed_member_by_default() -> Result<()> {
    let pki = Pki::new()?;
    pki.issue("member", "ca", LOCALHOST)?;
    pki.issue("misnamed", "ca", "subjectAltName=DNS:elsewhere.test")?;
    let mut ensemble = start(&pki, &vec![Kind::rookeeper(); 3], "sslQuorum=true")?;
    let warning = "accepted a connection whose certificate names another host";
    ensure!(!ensemble.logs().contains(warning));

    // Server 1 has the lowest id, so it hears of a leader only from members that dial it.
    let store = format!("ssl.quorum.keyStore.location={}", pki.path("misnamed.pem").display());
    respawn(&mut ensemble[1], &store)?;
    wait_for_log(&ensemble[3], "refused: it is for")?;
    ensemble.wait_for_write(3)?;
    ensure!(ensemble.mode(1).is_none(), "the misnamed member has joined");
    ensure!(wait_for_log(&ensemble[3], warning)? == 1, "{}", ensemble.logs());

    for member in 1..=3 {
        respawn(&mut ensemble[member], "ssl.quorum.hostnameVerification=false")?;
    }
    ensemble.wait_for_write(1)
}

/// Server 3 would win each election among equal histories, and no member could connect to it.
#[test]
fn tls_quorum_elects_no_misnamed_member() -> Result<()> {
    let pki = Pki::new()?;
    pki.issue("member", "ca", LOCALHOST)?;
    pki.issue("misnamed", "ca", "subjectAltName=DNS:elsewhere.test")?;
    let mut ensemble = start(&pki, &vec![Kind::rookeeper(); 3], "sslQuorum=true")?;
    ensemble.kill(&[1, 2])?;

    let store = format!("ssl.quorum.keyStore.location={}", pki.path("misnamed.pem").display());
    respawn(&mut ensemble[3], &store)?;
    ensemble.respawn(&[1, 2])?;

    wait_for_log(&ensemble[1], "refused on the election port: certificate")?;
    ensemble.wait_for_write(1)
}

/// With TLS 1.3, a member learns of the refusal only after its own handshake has ended.
#[test]
fn tls_quorum_a_member_logs_that_its_certificate_is_refused() -> Result<()> {
    let pki = Pki::new()?;
    pki.issue("member", "ca", LOCALHOST)?;
    pki.issue("one-way", "ca", &format!("{LOCALHOST}\nextendedKeyUsage=serverAuth"))?;
    let mut ensemble = start(&pki, &vec![Kind::rookeeper(); 3], "sslQuorum=true")?;
    // The member in the middle asks server 3 for a callback, and keeps its connection to server 1.
    let store = format!("ssl.quorum.keyStore.location={}", pki.path("one-way.pem").display());
    respawn(&mut ensemble[2], &store)?;
    for peer in [1, 3] {
        let line =
            format!("TLS failed on the election port server={peer} error=received fatal alert");
        ensure!(wait_for_log(&ensemble[2], &line)? == 1, "{}", ensemble.logs());
    }
    Ok(())
}

#[test]
fn tls_quorum_logs_a_repeated_failure_and_a_flood_once() -> Result<()> {
    let pki = Pki::new()?;
    pki.issue("member", "ca", LOCALHOST)?;
    pki.self_sign("stranger", "/CN=stranger")?;
    let ensemble = start(&pki, &vec![Kind::rookeeper(); 2], "sslQuorum=true")?;
    let leader = ensemble.leader()?;
    let (server, [quorum_port, _]) = (&ensemble[leader], ensemble.peer_addrs(leader));
    for _ in 0..3 {
        ensure!(word(&pki.client("stranger")?, quorum_port, "ruok").is_err());
    }
    let connect = |_| TcpStream::connect(quorum_port);
    let _idle = (0..80).map(connect).collect::<Result<Vec<_>, _>>()?;
    ensure!(word(&pki.load("trustStore.location=@ca.crt")?, quorum_port, "ruok").is_err());
    wait_for_log(server, "sent no certificate")?;
    for line in ["does not lead to the trust store", "too many handshakes on the quorum port"] {
        ensure!(wait_for_log(server, line)? == 1, "{}", server.log());
    }
    Ok(())
}

#[test]
fn tls_quorum_carries_sasl_and_reloads_its_stores() -> Result<()> {
    let pki = Pki::new()?;
    pki.issue("member", "ca", LOCALHOST)?;
    pki.self_sign("renewed", "/CN=stranger")?;
    let module = "org.apache.zookeeper.server.auth.DigestLoginModule required";
    let jaas = format!(
        "QuorumServer {{ {module} user_a=b; }}; QuorumLearner {{ {module} username=a password=b; }};"
    );
    std::fs::write(pki.path("jaas.conf"), jaas)?;
    let lines = "sslQuorum=true quorum.auth.enableSasl=true quorum.auth.learnerRequireSasl=true \
                 quorum.auth.serverRequireSasl=true";
    let login = format!("java.security.auth.login.config={}", pki.path("jaas.conf").display());
    let of_member = |folder: &Path| settings(&pki, folder, lines).property(&login);
    let mut ensemble = Ensemble::of(&vec![Kind::rookeeper(); 3]).settings(of_member).start()?;
    let store = format!("ssl.quorum.keyStore.location={}", pki.path("renewed.pem").display());
    respawn(&mut ensemble[3], &store)?;
    wait_for_log(&ensemble[1], "does not lead to the trust store")?;
    pki.run("cp member.pem next; mv next renewed.pem")?;
    ensemble.wait_for_write(3).with_context(|| ensemble.logs())
}
