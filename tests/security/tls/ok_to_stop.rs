//! `cluster ok-to-stop` on an ensemble with TLS that is damaged in one way at a time.
//!
//! A yes is never followed by an outage, and a sound ensemble never gets a no.

use anyhow::{Context, Result, ensure};
use harness::ensemble::{Ensemble, Id};
use harness::slow_disk::{STALL_FILE, with_fsync_delay};
use harness::small_disk::SmallDisk;
use harness::{JAVA, Kind, Outcome, Runner, Settings, ours, wait_until};
use rustix::process::Signal;

use crate::security::tls::support::{DEADLINE, LOCALHOST, Pki};

/// Three members, each with its own key store `N.pem` and trust store `N.trust`.
pub(super) struct Members {
    pub(super) ensemble: Ensemble,
    pub(super) pki: Pki,
    log_disks: Vec<SmallDisk>,
}

impl Members {
    pub(super) fn start(kinds: &[Kind]) -> Result<Members> {
        Members::start_with(kinds, |_| String::new())
    }

    pub(super) fn start_with(kinds: &[Kind], lines: impl Fn(&Pki) -> String) -> Result<Members> {
        let pki = Pki::new()?;
        pki.issue("member", "ca", LOCALHOST)?;
        pki.self_sign("other-ca", "/CN=other-ca")?;
        pki.issue("foreign", "other-ca", LOCALHOST)?;
        pki.issue("server-only", "ca", &format!("{LOCALHOST}\nextendedKeyUsage=serverAuth"))?;
        pki.issue("misnamed", "ca", "subjectAltName=DNS:elsewhere.test")?;
        pki.run("for n in 1 2 3; do cp member.pem $n.pem; cp ca.crt $n.trust; done")?;

        let mount = |id| SmallDisk::mount(&pki.path(&format!("disk{id}")), 400);
        let log_disks: Vec<_> = (1..=3).map(mount).collect::<Result<_>>()?;
        let customize = |id: Id, settings: Settings| {
            let [keys, trust] = ["pem", "trust"].map(|end| pki.path(&format!("{id}.{end}")));
            let settings = settings
                .line("sslQuorum=true\nssl.quorum.hostnameVerification=true")
                .line(format!("ssl.quorum.keyStore.location={}", keys.display()))
                .line(format!("ssl.quorum.trustStore.location={}", trust.display()))
                .line("ssl.quorum.trustStore.type=PEM")
                .line(lines(&pki));

            let index = usize::from(id) - 1;
            if kinds[index] == JAVA {
                return settings;
            }
            let log_dir = format!("dataLogDir={}", log_disks[index].path().display());
            with_fsync_delay(settings.line(log_dir), 0)
        };

        let ensemble = Ensemble::of(kinds).customize(customize).start()?;
        Ok(Members { ensemble, pki, log_disks })
    }

    /// Replaces a store in one step.
    pub(super) fn install(&self, source: &str, store: &str) -> Result<()> {
        self.pki.run(&format!("cat {source} > next; mv next {store}"))
    }

    pub(super) fn run(&self, command: &str) -> Outcome {
        let servers = self.ensemble.connect_string();
        Runner::rookeeper().args(command.split(' ')).args(["--server", &servers]).run()
    }

    fn ask(&self, id: Id, timeout_s: u32) -> Outcome {
        self.run(&format!("cluster ok-to-stop {id} --timeout {timeout_s}"))
    }

    /// Stops a member, and checks that the others still accept writes.
    fn stop(&mut self, id: Id) -> Result<()> {
        if self.ensemble[id].is_running() {
            self.ensemble[id].kill9()?;
        }
        let others = &self.ensemble.ids_from(id)[1..];
        others.iter().try_for_each(|other| self.ensemble.wait_for_write(*other))
    }
}

/// Damages a follower, and in a second ensemble the leader. Only that member may then be stopped.
/// `cause` is part of each no. With `blocks_return`, the yes says that it may not come back.
fn check(
    cause: &str,
    blocks_return: bool,
    damage: impl Fn(&mut Members, Id) -> Result<()>,
) -> Result<()> {
    for rank in [1, 0] {
        let mut members = Members::start(&ours(3))?;
        let damaged = members.ensemble.leader_first()?[rank];
        damage(&mut members, damaged)?;

        let [next, last] = [members.ensemble.next(damaged), members.ensemble.previous(damaged)];
        if blocks_return {
            // No time passes before the question, so the servers must look at their files anew.
            members.ask(next, 30).expect_exit(1).expect_stdout(cause);
            members.ask(last, 30).expect_exit(1).expect_stdout(cause);
            members.ask(damaged, 30).expect_exit(0).expect_stdout("may not come back");
        } else {
            // During an election no member names the others, so the answer can be `unknown`.
            let answer = members.ask(next, 3);
            ensure!(matches!(answer.code, Some(1 | 125)), "{answer:?}");

            // The others may first have to elect a leader.
            let has_settled = || Ok(members.ask(damaged, 3).code == Some(0));
            wait_until("the damaged member may be stopped", 2 * DEADLINE, has_settled)?;
            members.ask(last, 3).expect_exit(1).expect_stdout(&format!("server {damaged} {cause}"));
        }

        members.stop(damaged).with_context(|| members.ensemble.logs())?;
    }
    Ok(())
}

#[test]
fn a_certificate_from_another_ca() -> Result<()> {
    check("[peer-tls]", true, |it, id| it.install("foreign.pem", &format!("{id}.pem")))
}

#[test]
fn a_certificate_for_servers_only() -> Result<()> {
    check("[peer-tls]", true, |it, id| it.install("server-only.pem", &format!("{id}.pem")))
}

#[test]
fn a_certificate_with_another_name() -> Result<()> {
    check("[peer-tls]", true, |it, id| it.install("misnamed.pem", &format!("{id}.pem")))
}

#[test]
fn a_trust_store_with_another_ca() -> Result<()> {
    check("[peer-tls]", true, |it, id| it.install("other-ca.crt", &format!("{id}.trust")))
}

#[test]
fn a_full_disk() -> Result<()> {
    check("[disk-full]", true, |it, id| it.log_disks[usize::from(id) - 1].fill(1 << 20))
}

#[test]
fn a_member_that_is_down() -> Result<()> {
    check("is down", false, |it, id| it.ensemble[id].kill9())
}

#[test]
fn a_member_that_is_paused() -> Result<()> {
    check("could not be asked", false, |it, id| it.ensemble[id].signal(Signal::STOP))
}

#[test]
fn a_member_whose_disk_is_behind() -> Result<()> {
    // It serves at first, and later leaves the ensemble, so the cause varies.
    check("", false, |it, id| Ok(std::fs::write(it.ensemble.folder(id).join(STALL_FILE), "")?))
}

#[test]
fn a_data_dir_whose_fsync_hangs_beside_a_sound_log_disk() -> Result<()> {
    let mut members = Members::start(&ours(3))?;
    let [leader, sound, stalled] = members.ensemble.leader_first()?[..] else { unreachable!() };

    // The name of the first log file is recorded in `dataDir`.
    members.ask(leader, 30).expect_exit(0);
    let data_dir = members.ensemble[stalled].data_dir().display().to_string();
    std::fs::write(members.ensemble.folder(stalled).join(STALL_FILE), data_dir)?;

    let cause = format!("server {stalled} does not complete an fsync");
    members.ask(leader, 3).expect_exit(1).expect_stdout(&cause);
    members.ask(stalled, 30).expect_exit(0);

    // The test of the disk has not blocked the member's log.
    members.ensemble[sound].kill9()?;
    members.ensemble.wait_for_write(stalled)
}

#[test]
fn a_stalled_disk_of_an_idle_ensemble_with_local_sessions() -> Result<()> {
    let members = Members::start_with(&ours(3), |_| "localSessionsEnabled=true".into())?;
    let [leader, _, stalled] = members.ensemble.leader_first()?[..] else { unreachable!() };
    members.ask(leader, 30).expect_exit(0);

    std::fs::write(members.ensemble.folder(stalled).join(STALL_FILE), "")?;

    members.ask(leader, 3).expect_exit(1).expect_stdout(&format!("server {stalled} "));
    Ok(())
}

#[test]
fn a_sound_ensemble_gets_a_yes_for_each_restart_under_load() -> Result<()> {
    let mut members = Members::start(&ours(3))?;

    // With `exec`, the process that the test kills is the shell, whose input then ends too.
    let script = r#"exec "$0" shell --server "$1" < <(while echo "set /load 1"; do :; done)"#;
    members.run("create /load").expect_exit(0);

    for id in members.ensemble.leader_first()?.into_iter().rev() {
        let writer = members.ensemble.addr(members.ensemble.next(id)).to_string();
        let mut load = Runner::script(script);
        let _load = load.arg(harness::workspace::binary()).arg(writer).start()?;

        for _ in 0..3 {
            members.ask(id, 30).expect_exit(0);
        }
        members.stop(id)?;
        members.ensemble[id].restart()?;
        members.ensemble.wait_until_ready()?;
    }
    Ok(())
}

#[test]
fn beside_java_only_the_stop_of_java_is_fully_checked() -> Result<()> {
    let mut members = Members::start(&[Kind::rookeeper(), Kind::rookeeper(), JAVA])?;

    members.ask(1, 30).expect_exit(3).expect_stdout("server 3: it runs Apache ZooKeeper");
    let answer = members.ask(3, 30).expect_exit(0);
    ensure!(answer.stdout.contains("would come back was not checked"), "{answer:?}");

    // An inquiry greets under an id with these first digits.
    ensure!(!members.ensemble[3].log().contains("92233720368547"), "Java was sent a rehearsal");

    members.stop(3)?;
    members.ask(1, 30).expect_exit(1);
    Ok(())
}
