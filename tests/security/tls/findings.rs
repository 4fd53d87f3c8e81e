//! What `status` and the log say of certificates that the open links do not notice.

use anyhow::{Result, ensure};
use harness::{JAVA, Kind, Runner, Settings, ours, wait_until};

use super::ok_to_stop::Members;
use crate::security::tls::support::{DEADLINE, LOCALHOST, Pki};

#[test]
fn a_bad_renewal_is_found_without_a_question_and_named_after_the_election() -> Result<()> {
    for store in ["foreign.pem", "server-only.pem"] {
        let mut members = Members::start(&ours(3))?;
        (1..=3).try_for_each(|id| members.install(store, &format!("{id}.pem")))?;

        (1..=3).try_for_each(|id| members.ensemble[id].wait_for_log("finding=peer-tls"))?;
        members.run("status --timeout 30").expect_exit(1).expect_stdout("degraded: 3 of 3");

        let order = members.ensemble.leader_first()?;
        members.ensemble[order[0]].kill9()?;
        members.ensemble.wait_until_not_serving(&order[1..])?;
        members.run("status --timeout 30").expect_exit(3).expect_stdout("[peer-tls]");

        (1..=3).try_for_each(|id| members.install("member.pem", &format!("{id}.pem")))?;
        members.ensemble[order[1]].wait_for_log("finding resolved finding=peer-tls")?;
        members.ensemble.wait_for_write(order[1])?;
    }
    Ok(())
}

#[test]
fn the_others_probe_back_a_certificate_that_is_only_for_accepting() -> Result<()> {
    let for_dialing = |pki: &Pki| {
        format!("ssl.quorum.client.keyStore.location={}", pki.path("member.pem").display())
    };
    let members = Members::start_with(&ours(3), for_dialing)?;
    members.run("status --timeout 30").expect_exit(0);

    members.install("foreign.pem", "1.pem")?;

    // The next regular probe is a minute away.
    let is_found = || Ok(members.ensemble[2].log().contains("would fail with server 1"));
    wait_until("server 2 has probed back", DEADLINE, is_found)
}

#[test]
fn a_member_that_starts_with_a_refused_certificate_names_the_cause() -> Result<()> {
    let mut members = Members::start(&ours(3))?;

    for id in [1, 3] {
        members.ensemble[id].terminate()?;
        members.install("foreign.pem", &format!("{id}.pem"))?;
        members.ensemble[id].respawn()?;

        members.ensemble[id].wait_for_log("would fail with server 2")?;
    }
    Ok(())
}

/// The steps are those of `docs/operations/tls.md`.
#[test]
fn the_rotation_of_a_ca_raises_no_alarm() -> Result<()> {
    let mut members = Members::start(&ours(3))?;

    for (source, end) in
        [("ca.crt other-ca.crt", "trust"), ("foreign.pem", "pem"), ("other-ca.crt", "trust")]
    {
        for id in 1..=3 {
            members.install(source, &format!("{id}.{end}"))?;
            members.run("status --timeout 30").expect_exit(0);
            members.run(&format!("cluster ok-to-stop {id} --timeout 30")).expect_exit(0);
        }
    }

    let logs: String = (1..=3).map(|id| members.ensemble[id].log()).collect();
    ensure!(
        !logs.contains("finding=peer-tls")
            && !logs.contains("finding=certificate")
            && !logs.contains("refused on"),
        "{logs}"
    );
    ensure!(logs.matches("state changed to LEADING").count() == 1, "{logs}");

    let order = members.ensemble.leader_first()?;
    members.ensemble[order[0]].kill9()?;
    members.ensemble.wait_for_write(order[1])
}

#[test]
fn beside_java_the_own_trust_store_stands_in() -> Result<()> {
    let members = Members::start(&[Kind::rookeeper(), JAVA, JAVA])?;
    let status = || members.run("status --timeout 30");

    let has_heard_both = || Ok(status().stdout.contains("connection to server 2 and server 3"));
    wait_until("the Java voters are known", DEADLINE, has_heard_both)?;
    status().expect_exit(0);

    members.install("foreign.pem", "1.pem")?;
    members.ensemble[1].wait_for_log("finding=certificate-untrusted")?;
    status().expect_exit(1);

    members.install("server-only.pem", "1.pem")?;
    members.ensemble[1].wait_for_log("finding=certificate-usage")
}

#[test]
fn the_store_of_a_client_port_is_checked_too() -> Result<()> {
    let pki = Pki::new()?;
    let (server, _) = pki.serve("")?;

    for (days, id, exit_code) in [(10, "certificate-expires", 0), (-1, "certificate-expired", 1)] {
        pki.sign("server", "ca", LOCALHOST, days)?;
        server.wait_for_log(&format!("finding={id}"))?;
        server.run(["status", "--timeout", "30"]).expect_exit(exit_code).expect_stdout(id);
    }

    pki.sign("server", "ca", LOCALHOST, 30)?;
    pki.run("rm ca.crt")?;
    server.wait_for_log("finding=store-unusable")
}

/// The steps are those of `docs/operations/tls.md`, for clients.
#[test]
fn the_gate_works_while_the_clients_move_to_tls() -> Result<()> {
    let mut members = Members::start(&ours(3))?;
    let [key, trust] =
        ["member.pem", "ca.crt"].map(|it| members.pki.path(it).display().to_string());
    let first = harness::ports::free(3);
    let secure = |id: u16| first + id - 1;

    for id in members.ensemble.leader_first()?.into_iter().rev() {
        members.ensemble.stop_if_ok(id)?;
        members.ensemble[id].respawn_with(|it| {
            it.line(format!("secureClientPort={}\nssl.keyStore.location={key}", secure(id)))
                .line(format!("ssl.trustStore.location={trust}"))
        })?;
        members.ensemble.wait_for_write(id)?;
    }

    let servers = [1, 2, 3].map(|id| format!("127.0.0.1:{}", secure(id))).join(",");
    let run = |words: &str| {
        let options = ["--server", &servers, "--key-store", &key, "--trust-store", &trust];
        Runner::rookeeper().args(words.split(' ')).args(options).run()
    };
    for id in members.ensemble.leader_first()?.into_iter().rev() {
        run(&format!("cluster ok-to-stop {id} --timeout 30")).expect_exit(0);
        members.ensemble[id].terminate()?;

        let file = members.ensemble.folder(id).join("zoo.cfg");
        let config = std::fs::read_to_string(&file)?;
        let kept = config.lines().filter(|line| !line.starts_with("clientPort"));
        std::fs::write(&file, kept.flat_map(|line| [line, "\n"]).collect::<String>())?;
        members.ensemble[id].respawn_with(|it| Settings { keeps_config: true, ..it })?;
        wait_until("all members serve", DEADLINE, || Ok(run("status").code == Some(0)))?;
    }

    members.run("status").expect_exit(125);
    Ok(())
}
