//! The stores that ZooKeeper 3.10 has for one side of a handshake, on that release and on ours.

use std::io::{Read, Write};

use anyhow::{Context, Result, ensure};
use harness::ensemble::Ensemble;
use harness::{JAVA, Kind, Release, Server, Workspace, ports, wait_until};

use crate::security::tls::quorum::{respawn, settings};
use crate::security::tls::support::{DEADLINE, LOCALHOST, Pki, connect, wait_for_log, word};

const NEWEST: Kind = Kind::Java(Release::V3_10);

/// The shared CA `ca` stands for a public one. `inside` is from `private`, and `outside` from `ca`.
fn two_authorities() -> Result<Pki> {
    let pki = Pki::new()?;
    pki.self_sign("private", "/CN=private")?;
    pki.issue("inside", "private", &format!("{LOCALHOST}\nextendedKeyUsage=clientAuth"))?;
    pki.issue("outside", "ca", LOCALHOST)?;
    pki.issue("member", "ca", &format!("{LOCALHOST}\nextendedKeyUsage=serverAuth"))?;
    Ok(pki)
}

fn member_lines(pki: &Pki) -> String {
    format!(
        "sslQuorum=true ssl.quorum.client.keyStore.location={} \
         ssl.quorum.server.trustStore.location={} ssl.quorum.server.trustStore.type=PEM",
        pki.path("inside.pem").display(),
        pki.path("private.crt").display()
    )
}

#[test]
fn only_the_clients_of_the_servers_own_trust_store_get_in() -> Result<()> {
    let pki = two_authorities()?;
    let own = "ssl.server.trustStore.location=private.crt ssl.server.trustStore.type=PEM";

    // The shared store is not needed, and is not read.
    for shared in
        ["ssl.trustStore.type=PEM", "ssl.trustStore.location=", "ssl.trustStore.location=gone.pem"]
    {
        for kind in [NEWEST, Kind::rookeeper()] {
            let (settings, address) = pki.settings(&format!("{own} {shared}"))?;
            let server = Server::start(kind.clone(), &settings)?;
            let inside = pki.client("inside")?;

            let is_served = || Ok(word(&inside, address, "ruok").is_ok_and(|it| it == "imok"));
            wait_until("the private CA's client is served", DEADLINE, is_served)
                .with_context(|| format!("{kind}, {shared}: {}", server.log()))?;
            let answer = word(&pki.client("outside")?, address, "ruok");
            ensure!(answer.is_err(), "{kind}, {shared}: the public CA's client got {answer:?}");
        }
    }
    Ok(())
}

#[test]
fn the_trust_store_of_the_accepting_side_is_reloaded() -> Result<()> {
    let pki = two_authorities()?;
    pki.run("cp private.crt clients.crt")?;
    let (server, address) = pki.serve("ssl.server.trustStore.location=clients.crt")?;

    pki.run("cp ca.crt next; mv next clients.crt")?;
    wait_for_log(&server, "reloaded TLS store")?;

    ensure!(word(&pki.client("outside")?, address, "ruok")? == "imok");
    ensure!(word(&pki.client("inside")?, address, "ruok").is_err());
    Ok(())
}

/// The handshake of the admin port trusts the quorum's CA, which may be a public one.
#[test]
fn an_x509_login_at_the_admin_server_needs_the_trust_store_of_clients() -> Result<()> {
    let pki = two_authorities()?;
    pki.run("cat ca.crt private.crt > both.pem")?;
    let admin = "admin.enableServer=true admin.forceHttps=true admin.needClientAuth=true \
        admin.snapshot.enabled=true admin.serverAddress=127.0.0.1 ssl.quorum.trustStore.type=PEM \
        ssl.quorum.keyStore.location=server.pem ssl.quorum.trustStore.location=both.pem \
        serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory \
        ssl.trustStore.type=PEM";

    for (kind, store) in [
        (JAVA, "ssl.trustStore"),
        (Kind::rookeeper(), "ssl.trustStore"),
        (Kind::rookeeper(), "ssl.server.trustStore"),
    ] {
        let port = ports::free(1);
        let lines = format!("{admin} admin.serverPort={port} {store}.location=private.crt");
        let server = Server::start(kind.clone(), &pki.settings(&lines)?.0.with_http_libraries())?;

        for (client, expected) in [("outside", "401"), ("inside", "200")] {
            let mut stream = connect(&pki.client(client)?, ([127, 0, 0, 1], port).into())?;
            stream.write_all(
                b"GET /commands/snapshot HTTP/1.1\r\nHost: localhost\r\nAuthorization: x509\r\n\r\n",
            )?;
            let mut start = [0; "HTTP/1.1 200".len()];
            stream.read_exact(&mut start).with_context(|| server.log())?;

            let start = String::from_utf8_lossy(&start);
            ensure!(start.ends_with(expected), "{kind}, {store}, {client}: {start}");
        }
    }
    Ok(())
}

#[test]
fn doctor_checks_the_stores_that_a_reconfig_would_load() -> Result<()> {
    let (here, pki) = (Workspace::without_server(), two_authorities()?);
    let member = |id| {
        format!("server.{id}=127.0.0.1:{}:{};{}\n", ports::free(1), ports::free(1), ports::free(1))
    };
    let config = format!(
        "dataDir=.\ninitLimit=5\nsyncLimit=2\nreconfigEnabled=true\n{}{}",
        member(1),
        member(2)
    );
    here.write("myid", "1");
    let store = pki.path("member.pem").display().to_string();

    for (lines, expected) in [
        (format!("{store}\nssl.clientAuth=none"), "once a reconfig adds a secure port; trusted"),
        ("gone.pem\nssl.clientAuth=none".into(), "the port would stay closed: cannot use gone.pem"),
        (store, "a reconfig could not open a secure port"),
    ] {
        here.write("zoo.cfg", format!("{config}ssl.keyStore.location={lines}"));

        let report = here.stdout("rookeeper doctor zoo.cfg");

        ensure!(report.contains(expected), "no {expected:?} in\n{report}");
    }
    Ok(())
}

#[test]
fn members_with_a_certificate_for_each_side_form_a_quorum_with_java() -> Result<()> {
    let pki = two_authorities()?;
    let kinds = [Kind::rookeeper(), NEWEST, Kind::rookeeper()];
    let lines = member_lines(&pki);
    let mut ensemble = Ensemble::of(&kinds).settings(|it| settings(&pki, it, &lines)).start()?;

    // Each pair is a quorum, so each kind dials and accepts the other.
    for stopped in 1..=3 {
        ensemble[stopped].terminate()?;
        ensemble.wait_for_write(stopped % 3 + 1).with_context(|| ensemble.logs())?;
        ensemble[stopped].restart()?;
    }

    let outside = pki.path("outside.pem");
    respawn(
        &mut ensemble[3],
        &format!("ssl.quorum.client.keyStore.location={}", outside.display()),
    )?;
    wait_for_log(&ensemble[1], "does not lead to the trust store")?;
    ensure!(ensemble.mode(3).is_none(), "a member from the shared store's CA has joined");
    Ok(())
}

#[test]
fn the_advice_of_certs_adds_private_certificates_to_public_ones() -> Result<()> {
    let (here, pki) = (Workspace::without_server(), two_authorities()?);
    let advice = here.stdout("rookeeper certs --member localhost,127.0.0.1 --client app");
    let lines: Vec<_> =
        advice.lines().filter(|it| it.starts_with("#ssl.")).map(|it| &it[1..]).collect();
    let lines = lines.join(" ");

    let kinds = [Kind::rookeeper(), NEWEST];
    let mut ensemble = Ensemble::of(&kinds)
        .settings(|it| settings(&pki, it, &lines).line("sslQuorum=true"))
        .start()?;
    let (_server, address) = pki.serve(&lines)?;

    ensemble.wait_for_write(1)?;
    let store = here.folder.path().join("certs/client-app.pem");
    let app = pki.load(&format!(
        "client.keyStore.location={} trustStore.location=@ca.crt",
        store.display()
    ))?;
    ensure!(word(&app, address, "ruok")? == "imok");
    ensure!(word(&pki.client("outside")?, address, "ruok").is_err());
    Ok(())
}

#[test]
fn doctor_checks_the_certificate_of_each_side() -> Result<()> {
    let (here, pki) = (Workspace::without_server(), two_authorities()?);
    let lines = member_lines(&pki);
    let kinds = vec![Kind::rookeeper(); 2];
    let ensemble = Ensemble::of(&kinds).settings(|it| settings(&pki, it, &lines)).start()?;
    let config = ensemble[1].settings().folder.join("zoo.cfg");
    let doctor = |edit: &str, exit_code| {
        let script =
            format!("sed '{edit}' {} > zoo.cfg; rookeeper doctor --all zoo.cfg", config.display());
        here.run(&script, exit_code).stdout
    };

    let report = doctor("", 0);
    ensure!(
        report.contains("for dialing: CN=inside") && !report.contains("refuses this"),
        "{report}"
    );
    ensure!(
        report.contains("only ssl.quorum.server.trustStore decides who may connect"),
        "{report}"
    );
    ensure!(!report.contains("no effect"), "{report}");

    let report = doctor("/client.keyStore/d", 1);
    ensure!(report.contains("clientAuth in ssl.quorum.client.keyStore.location"), "{report}");

    let report = doctor("s/inside.pem/outside.pem/", 1);
    ensure!(report.contains("an election with server 2 would fail"), "{report}");
    ensure!(report.contains("a member with this trust store refuses this one"), "{report}");
    Ok(())
}
