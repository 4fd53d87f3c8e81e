//! SASL between servers, beside Apache ZooKeeper.

use std::fs;
use std::io::{ErrorKind, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use base::ServerId;
use harness::ensemble::{Ensemble, Operator};
use harness::kdc::{Kdc, jaas_section};
use harness::load::{self, Load};
use harness::{JAVA, Kind, Runner, Server, Settings, ours, wait_until, workspace};
use wire::{ElectionGreeting, QuorumAuthPacket, QuorumAuthStatus};

/// The switches, in the order of the rolling upgrade.
const SWITCHES: [&str; 3] = ["enableSasl", "learnerRequireSasl", "serverRequireSasl"];

/// The principal of every member. The `server.N` lines name this host.
const MEMBER: &str = "zkquorum/127.0.0.1";

const DEADLINE: Duration = Duration::from_secs(60);

/// Writes that are acknowledged while a server is replaced.
const ACKNOWLEDGED: usize = 200;

fn digest_jaas(learner_password: &str) -> String {
    let module = "org.apache.zookeeper.server.auth.DigestLoginModule required";
    format!(
        "QuorumServer {{ {module} user_member=\"right-secret\"; }};\n\
         QuorumLearner {{ {module} username=\"member\" password=\"{learner_password}\"; }};\n"
    )
}

fn kerberos_jaas(keytab: &Path) -> String {
    jaas_section("QuorumServer", MEMBER, keytab) + &jaas_section("QuorumLearner", MEMBER, keytab)
}

/// Starts an ensemble with the first `steps` switches on. Each member has its own JAAS file.
fn start(
    kinds: &[Kind],
    folder: &Path,
    steps: usize,
    jaas: &str,
    kdc: Option<&Kdc>,
) -> Result<Ensemble> {
    for id in 1..=kinds.len() {
        fs::create_dir(folder.join(id.to_string()))?;
        fs::write(folder.join(format!("{id}/jaas.conf")), jaas)?;
    }
    let of_member = |folder: &Path| {
        let mut settings = load::settings(folder)
            .line("quorum.auth.kerberos.servicePrincipal=zkquorum/_HOST")
            .property(format!(
                "java.security.auth.login.config={}",
                folder.join("jaas.conf").display()
            ));
        settings.properties.extend(
            kdc.map(|kdc| format!("java.security.krb5.conf={}", kdc.krb5_conf().display())),
        );
        // Only Java needs `fips-mode=false` for DIGEST-MD5 (C-071). Its servers can lose znodes when
        // they load a snapshot that was written under load (known fault 24).
        settings.jvm.extend(
            ["-Dzookeeper.fips-mode=false", "-Dzookeeper.snapCount=1000000"].map(String::from),
        );
        with_switches(settings, steps)
    };
    Ensemble::of(kinds).folder(folder).settings(of_member).start()
}

fn with_switches(mut settings: Settings, steps: usize) -> Settings {
    settings.lines.retain(|line| !SWITCHES.iter().any(|key| line.contains(key)));
    settings.lines.extend(SWITCHES[..steps].iter().map(|key| format!("quorum.auth.{key}=true")));
    settings
}

/// Restarts the last member with other settings, and checks that the first one refuses it.
fn assert_refused(ensemble: &mut Ensemble, steps: usize, jaas: &str, cause: &str) -> Result<()> {
    fs::write(ensemble[3].settings().folder.join("jaas.conf"), jaas)?;
    ensemble[3].respawn_with(|it| with_switches(it, steps))?;
    ensemble[1].wait_for_log(&format!("refused on the election port: {cause}"))?;
    ensemble.wait_for_write(1)?;
    ensemble.wait_until_not_serving(&[3])
}

#[test]
fn a_java_ensemble_with_digest_md5_migrates_and_rolls_back_under_load() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let kinds = [JAVA; 3];
    let mut ensemble = start(&kinds, folder.path(), 3, &digest_jaas("right-secret"), None)?;
    let mut load = Load::new(ensemble.addr(1), 2, workspace::seed()?)?.led_by(&kinds);
    for kind in [Kind::under_test(), JAVA] {
        for member in ensemble.leader_first()?.into_iter().rev() {
            ensemble.terminate_under_load(member, &mut load, ACKNOWLEDGED)?;
            ensemble[member].restart_as(kind.clone())?;
            ensemble.assert_converged(&mut load)?;
        }
    }
    Ok(())
}

#[test]
fn java_and_rookeeper_lead_each_other_with_kerberos() -> Result<()> {
    let (folder, kdc) = (tempfile::tempdir()?, Kdc::start()?);
    let jaas = kerberos_jaas(&kdc.add_principal(MEMBER)?);
    // With two voters, each needs the other. Of equal histories, the greater id leads.
    let mut ensemble = start(&[JAVA, Kind::under_test()], folder.path(), 3, &jaas, Some(&kdc))?;
    ensure!(ensemble.leader()? == 2, "{}", ensemble.logs());
    ensemble.wait_for_write(1)?;
    ensemble.kill_all()?;
    for (server, kind) in ensemble.servers.values_mut().zip([Kind::under_test(), JAVA]) {
        *server = Server::spawn(kind, server.settings())?;
    }
    ensemble.wait_until_ready()?;
    ensure!(ensemble.leader()? == 2, "{}", ensemble.logs());
    ensemble.wait_for_write(1)
}

#[test]
fn kerberos_is_turned_on_one_member_at_a_time_and_the_gate_needs_no_kdc() -> Result<()> {
    let (folder, mut kdc) = (tempfile::tempdir()?, Kdc::start()?);
    let jaas = kerberos_jaas(&kdc.add_principal(MEMBER)?);
    let mut ensemble = start(&ours(3), folder.path(), 0, &jaas, Some(&kdc))?;
    for steps in 1..=3 {
        ensemble.rolling_restart(|it| with_switches(it, steps))?;
    }

    kdc.stop();
    let leader = ensemble.leader()?;
    ensemble.stop_if_ok(leader)
}

#[test]
fn doctor_says_that_it_has_not_tried_the_login_of_an_empty_member_with_kerberos() -> Result<()> {
    let (folder, kdc) = (tempfile::tempdir()?, Kdc::start()?);
    let jaas = kerberos_jaas(&kdc.add_principal(MEMBER)?);
    let mut ensemble = start(&ours(3), folder.path(), 3, &jaas, Some(&kdc))?;
    ensemble.wait_for_write(1)?;

    let flags = ensemble[1].settings().properties.iter().map(|it| format!("-D{it} "));
    let mut doctor = Runner::rookeeper();
    doctor.arg("doctor").arg(ensemble.folder(1).join("zoo.cfg"));
    doctor.env("SERVER_JVMFLAGS", flags.collect::<String>());
    let report = doctor.run();
    ensure!(report.code == Some(0) && !report.stdout.contains("may not authorize"), "{report:?}");

    ensemble[1].kill9()?;
    fs::remove_dir_all(ensemble[1].files())?;
    ensemble.wait_for_write(2)?;
    ensemble.wait_for_write(3)?;

    // Without its own server, `doctor` cannot guess the others' ports on this machine.
    let mut config = fs::read_to_string(ensemble.folder(1).join("zoo.cfg"))?;
    for id in [2, 3] {
        let [quorum, election] = ensemble.peer_addrs(id).map(|it| it.port());
        config += &format!("\nserver.{id}=127.0.0.1:{quorum}:{election};{}", ensemble.addr(id));
    }
    fs::write(ensemble.folder(1).join("zoo.cfg"), config)?;

    doctor.run().expect_exit(0).expect_stdout("may not authorize its Kerberos principal");
    Ok(())
}

#[test]
fn a_member_that_has_dropped_the_user_of_another_keeps_the_leader_from_stopping() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let jaas =
        digest_jaas("right-secret").replace("user_member", "user_old=\"right-secret\" user_member");
    let mut ensemble = start(&ours(3), folder.path(), 3, &jaas, None)?;
    let [leader, caller, callee] = ensemble.leader_first()?[..] else { unreachable!() };

    let as_old = jaas.replace("username=\"member", "username=\"old");
    for (id, jaas) in [(caller, as_old), (callee, digest_jaas("right-secret"))] {
        fs::write(ensemble.folder(id).join("jaas.conf"), jaas)?;
        ensemble[id].restart()?;
        ensemble.wait_for_write(id)?;
    }

    let operator = Operator { servers: ensemble.connect_string(), auth: None };
    operator.expect(&format!("ok-to-stop {leader} --timeout 30"), 1, "refused the credentials")?;
    ensemble.stop_if_ok(callee)
}

#[test]
fn the_switches_are_turned_on_one_member_at_a_time() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let kinds = ours(3);
    let mut ensemble = start(&kinds, folder.path(), 0, &digest_jaas("right-secret"), None)?;
    for steps in 1..=3 {
        ensemble.rolling_restart(|it| with_switches(it, steps))?;
    }
    Ok(())
}

/// The exchange never ends, so a callback that waits for it would never come.
#[test]
fn a_callback_does_not_wait_for_optional_sasl() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let ensemble = start(&ours(3), folder.path(), 1, &digest_jaas("right-secret"), None)?;
    let listener = TcpListener::bind("127.0.0.1:0")?;
    listener.set_nonblocking(true)?;

    // No line has this id, so only the request can make a member dial the listener.
    let mut request = Vec::new();
    let addresses = vec![listener.local_addr()?.to_string()];
    ElectionGreeting { server: ServerId(0), addresses }.write(&mut request);
    QuorumAuthPacket { status: QuorumAuthStatus::InProgress, token: Some(&[]) }.write(&mut request);
    let mut socket = TcpStream::connect(ensemble.peer_addrs(2)[1])?;
    socket.write_all(&request)?;

    wait_until("the member calls back", DEADLINE, || Ok(listener.accept().is_ok()))
}

#[test]
fn a_member_without_sasl_or_with_a_wrong_password_is_refused() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (kinds, jaas) = (ours(3), digest_jaas("right-secret"));
    let mut ensemble = start(&kinds, folder.path(), 3, &jaas, None)?;

    // Java with the smallest id only asks for a callback.
    let mut greeting = Vec::new();
    let addresses = vec![ensemble.peer_addrs(1)[1].to_string()];
    ElectionGreeting { server: ServerId(1), addresses }.write(&mut greeting);
    TcpStream::connect(ensemble.peer_addrs(2)[1])?.write_all(&greeting)?;
    ensemble[2].wait_for_log("it disconnected without authenticating")?;

    ensemble[1].respawn_with(|it| with_switches(it, 0))?;
    ensemble[3].wait_for_log("it did not authenticate")?;
    ensemble[1].respawn_with(|it| with_switches(it, 3))?;
    ensemble.wait_until_ready()?;
    assert_refused(&mut ensemble, 0, &jaas, "it did not authenticate")?;
    let cause = "SASL authentication failed: wrong password for user member";
    assert_refused(&mut ensemble, 3, &digest_jaas("wrong-secret"), cause)?;
    ensemble[3].wait_for_log("the peer refused the credentials")?;
    ensure!(ensemble.servers.values().all(|server| !server.log().contains("-secret")));

    // The quorum port: FOLLOWERINFO of server 3, then an exchange with an empty response.
    let leader = ensemble.leader()?;
    let info = [
        &11_i32.to_be_bytes()[..],
        &[0; 8],
        &[0, 0, 0, 20],
        &3_i64.to_be_bytes(),
        &[0, 1, 0, 0],
        &[0; 8],
        &[0xff; 4],
    ];
    let mut empty = Vec::new();
    QuorumAuthPacket { status: QuorumAuthStatus::InProgress, token: Some(&[]) }.write(&mut empty);
    for (sent, cause) in [
        (info.concat(), "it did not authenticate"),
        (empty.repeat(2), "SASL authentication failed"),
    ] {
        let mut socket = TcpStream::connect(ensemble.peer_addrs(leader)[0])?;
        socket.set_read_timeout(Some(DEADLINE))?;
        socket.write_all(&sent)?;
        let closed = socket.read_to_end(&mut Vec::new()).err().map(|error| error.kind());
        ensure!(matches!(closed, None | Some(ErrorKind::ConnectionReset)), "{closed:?}");
        ensemble[leader].wait_for_log(&format!("refused on the quorum port: {cause}"))?;
    }
    Ok(())
}

#[test]
fn a_member_that_keeps_trying_sasl_where_it_is_off_is_logged_once() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let kinds = ours(2);
    let mut ensemble = start(&kinds, folder.path(), 0, &digest_jaas("right-secret"), None)?;
    // Each start connects at least once, and logs the failure after the other member has seen it.
    for starts in 1..=2 {
        ensemble[2].respawn_with(|it| with_switches(it, 2))?;
        let failures = || ensemble[2].log().matches("may lack quorum.auth").count();
        wait_until("the failure is logged", DEADLINE, || Ok(failures() >= starts))?;
    }
    ensure!(ensemble[1].log().matches("it uses SASL").count() == 1, "{}", ensemble.logs());
    Ok(())
}

#[test]
fn a_principal_of_another_host_or_of_none_is_refused() -> Result<()> {
    let (folder, kdc) = (tempfile::tempdir()?, Kdc::start()?);
    let keytab = kdc.add_principal(MEMBER)?;
    let kinds = ours(3);
    let mut ensemble = start(&kinds, folder.path(), 3, &kerberos_jaas(&keytab), Some(&kdc))?;
    for name in ["zkquorum/elsewhere", "zkquorum"] {
        let jaas = jaas_section("QuorumServer", MEMBER, &keytab)
            + &jaas_section("QuorumLearner", name, &kdc.add_principal(name)?);
        let cause = format!(
            "SASL authentication failed: \"{name}@{}\" is not a principal of a host",
            harness::kdc::REALM
        );
        assert_refused(&mut ensemble, 3, &jaas, &cause)?;
    }
    Ok(())
}

#[test]
fn a_ticket_for_a_key_that_the_peer_has_dropped_is_replaced() -> Result<()> {
    let (folder, kdc) = (tempfile::tempdir()?, Kdc::start()?);
    let (keytab, learner) = (kdc.add_principal(MEMBER)?, "learner/127.0.0.1");
    let jaas = jaas_section("QuorumServer", MEMBER, &keytab)
        + &jaas_section("QuorumLearner", learner, &kdc.add_principal(learner)?);
    let mut ensemble = start(&ours(2), folder.path(), 3, &jaas, Some(&kdc))?;
    kdc.rotate_keys(MEMBER, &kdc.file("renewed.keytab"))?;
    fs::rename(kdc.file("renewed.keytab"), &keytab)?;
    // The other member keeps its ticket, and must connect with it.
    ensemble[1].respawn_with(|it| with_switches(it, 3))?;
    ensemble[2].wait_for_log("the peer refused the credentials")?;
    ensemble.wait_for_write(1)
}

/// C-070
#[test]
fn tickets_are_renewed_and_an_outage_of_the_kdc_is_survived() -> Result<()> {
    let (folder, mut kdc) = (tempfile::tempdir()?, Kdc::start()?);
    // Tickets last 3 seconds, and servers accept them for 2 more.
    fs::write(kdc.krb5_conf(), fs::read_to_string(kdc.krb5_conf())? + "clockskew = 2\n")?;
    let jaas = kerberos_jaas(&kdc.add_principal_with(MEMBER, &["-maxlife", "3s"])?);
    let kinds = ours(3);
    let mut ensemble = start(&kinds, folder.path(), 3, &jaas, Some(&kdc))?;

    // Without any new connection, each member renews until its first tickets are long expired.
    let issued = |kdc: &Kdc| {
        kdc.log().lines().filter(|it| it.contains("TGS_REQ") && it.contains("ISSUE")).count()
    };
    let before = issued(&kdc);
    wait_until("the tickets are renewed", DEADLINE, || Ok(issued(&kdc) >= before + 3 * 3))
        .with_context(|| kdc.log())?;
    let order = ensemble.leader_first()?;
    ensemble[order[0]].kill9()?;
    ensemble.wait_for_write(order[1])?;

    kdc.stop();
    ensemble[order[0]].respawn()?;
    ensemble[order[0]].wait_for_log("cannot get Kerberos tickets")?;
    kdc.resume()?;
    ensemble.wait_for_write(order[0])
}
