//! A soak test: three members with TLS and 512 MiB each, under Curator's locks, watches and short
//! sessions, with a kill or a pause each minute.
//!
//! One member is never killed, so that a leak adds up there. The simulator's clients run beside
//! Curator, on the plaintext ports, and their history is checked at the end.

use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use base::Zxid;
use harness::client::Session;
use harness::ensemble::{Ensemble, Id, TIMEOUT};
use harness::test_bed::Credentials;
use harness::{Conditions, ForeignClient, Kind, Server, Settings, TestBed, release, retry};
use rustix::process::Signal;
use sim::history::History;
use wire::{ErrorCode, Limits, LogEntry};

use crate::ensemble::history::footprint::{self, Footprint};
use crate::ensemble::history::socket_client::Workload;
use crate::ensemble::history::{
    check_history, read_history, read_log, run_paced_clients, wait_for_replies,
    wait_until_all_served,
};

/// The member that is never killed.
const SURVIVOR: Id = 1;

const MEMORY_LIMIT_MIB: u64 = 512;

/// Longer than Curator's sessions here, so that those of the paused member can expire.
const PAUSE: Duration = Duration::from_secs(6);

/// The pause between two requests of a simulator client, except around a fault. The whole history
/// must fit into memory.
const PACE: Duration = Duration::from_millis(50);

const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);

/// Runs a kill and a pause without waiting between them, unless `ROOKEEPER_MINUTES` is set.
#[test]
fn three_members_soak_under_kills_and_pauses() -> Result<()> {
    let (faults, period) = match std::env::var("ROOKEEPER_MINUTES") {
        Ok(minutes) => (minutes.parse()?, Duration::from_secs(60)),
        Err(_) => (2, Duration::ZERO),
    };

    let tls: Conditions = "tls".parse()?;
    let peers = Credentials::create(tls)?;
    let mut bed = TestBed::for_failover(&Kind::rookeeper(), tls, |it| settings(it, &peers))?;
    let endpoint = bed.endpoint();
    let mut curator = ForeignClient::in_java("curator", "Soak", &endpoint, peers.folder())?;

    let ensemble = &mut bed.ensemble;
    let addresses = ensemble.socket_addrs(&ensemble.ids());
    let mut log = CommittedLog::default();
    let mut peaks = Vec::new();
    let sessions = run_paced_clients(addresses, &[Kind::rookeeper()], PACE, |workload| {
        for number in 0..faults {
            let end = Instant::now() + period;
            let fault = inject_fault(ensemble, workload, number)?;
            curator.call("progress")?;
            log.catch_up(ensemble)?;
            let znodes = prune_tree(&ensemble[SURVIVOR])?;

            let peak = watch_until(&ensemble[SURVIVOR], end)?;
            println!("{}: {fault}; server {SURVIVOR} has {znodes} znodes, {peak}", number + 1);
            peaks.push(peak);
            log.catch_up(ensemble)?;
        }
        Ok(())
    });
    let sessions = sessions.with_context(|| ensemble.logs())?;
    println!("Curator: {}", curator.call("finish")?);

    let history = History { sessions, ..log.complete(ensemble)? };
    let replies = check_history(&history)?;
    println!("{faults} faults: {} transactions, {replies} replies verified", history.log.len());
    ensemble.assert_same_tree(&ensemble.ids())?;

    ensemble.servers.values().try_for_each(|server| server.check_peak(MEMORY_LIMIT_MIB))?;
    println!("{}", footprint::check_level(&peaks)?);
    Ok(())
}

/// Snapshots and purges are frequent, so that the disk use reaches its level within minutes.
fn settings(folder: &Path, peers: &Credentials) -> Settings {
    let file = |name: &str| peers.folder().join(name).display().to_string();
    Settings::new(folder)
        .line(format!("rookeeper.memoryLimit={MEMORY_LIMIT_MIB}m"))
        .line(release::SUPERUSER_LINE)
        .line("extendedTypesEnabled=true")
        .line("snapCount=40000")
        .line("autopurge.purgeInterval=1m")
        .line("sslQuorum=true")
        .line(format!("ssl.quorum.keyStore.location={}", file("member-127.0.0.1.pem")))
        .line(format!("ssl.quorum.trustStore.location={}", file("ca.pem")))
}

/// Injects a fault under full load, and waits until all members serve again. Returns what it did.
///
/// Kills and pauses alternate, and so do pairs of them between the leader and a follower. A pause
/// of [`SURVIVOR`] is what takes the leadership from it.
fn inject_fault(ensemble: &mut Ensemble, workload: &Workload, number: usize) -> Result<String> {
    let is_kill = number.is_multiple_of(2);
    let leader = ensemble.leader()?;
    let mut victim = if number % 4 < 2 { leader } else { ensemble.next(leader) };
    if is_kill && victim == SURVIVOR {
        victim = ensemble.next(victim);
    }
    let other = ensemble.next(victim);

    wait_for_replies(workload)?;
    if is_kill {
        ensemble.kill(&[victim])?;
        ensemble.wait_for_write(other)?;
        wait_for_replies(workload)?;
        ensemble.respawn(&[victim])?;
    } else {
        ensemble[victim].signal(Signal::STOP)?;
        thread::sleep(PAUSE);
        ensemble.wait_for_write(other)?;
        ensemble[victim].signal(Signal::CONT)?;
    }

    // A resumed leader reports its old role for a moment, but completes no write until it follows.
    ensemble.wait_for_write(victim)?;
    wait_until_all_served(workload)?;

    let action = if is_kill { "killed" } else { "paused" };
    let role = if victim == leader { "leader" } else { "follower" };
    Ok(format!("{action} {role} {victim}"))
}

/// Deletes the sequential znodes of the simulator's clients, which would add a thousand to the tree
/// each minute, and so hide a leak. Returns the number of znodes that remain.
fn prune_tree(server: &Server) -> Result<i64> {
    // The clients also change ACLs.
    let mut session = release::superuser_session(server.addr())?;
    let mut parents = session.children("/", false)?;
    parents.retain(|name| name != "soak" && name != "zookeeper");
    let mut paths = Vec::from_iter(parents.iter().map(|name| format!("/{name}")));

    while let Some(path) = paths.pop() {
        let outcome = if path.ends_with(|it: char| it.is_ascii_digit()) {
            session.delete(&path)
        } else {
            let children = session.children(&path, false);
            children.map(|names| paths.extend(names.iter().map(|name| format!("{path}/{name}"))))
        };

        // The clients delete znodes too.
        if let Err(error) = outcome
            && error.downcast_ref() != Some(&ErrorCode::NoNode)
        {
            return Err(error.context(path));
        }
    }

    session.close()?;
    server.metric("zk_znode_count")
}

/// Samples a server until `end`, and returns the peak of each resource.
fn watch_until(server: &Server, end: Instant) -> Result<Footprint> {
    let mut peak = Footprint::of(server)?;
    while Instant::now() + SAMPLE_INTERVAL < end {
        thread::sleep(SAMPLE_INTERVAL);
        peak = peak.max(Footprint::of(server)?);
    }
    Ok(peak)
}

/// Every committed transaction. The members purge their logs, so it is collected as the test runs.
#[derive(Default)]
struct CommittedLog {
    payloads: Vec<Vec<u8>>,
    last: Zxid,
}

impl CommittedLog {
    /// Adds what the leader has committed. Only a learner's log can have a gap, from a snapshot.
    fn catch_up(&mut self, ensemble: &Ensemble) -> Result<()> {
        let leader = &ensemble[ensemble.leader()?];
        let mut session = Session::open(leader.addr(), 60_000)?;
        let committed = session.ping()?.header.zxid;
        session.close()?;
        self.append(leader, committed)
    }

    /// Returns the final tree together with the whole log that leads to it.
    fn complete(mut self, ensemble: &Ensemble) -> Result<History> {
        let leader = &ensemble[ensemble.leader()?];
        let history = despite_purges(|| read_history(leader))?;
        let last = history.log.last().context("the log is empty")?;

        self.append(leader, LogEntry::decode(last, Limits::default())?.header.zxid)?;
        Ok(History { log: self.payloads, ..history })
    }

    fn append(&mut self, server: &Server, upto: Zxid) -> Result<()> {
        for (zxid, payload) in despite_purges(|| read_log(&server.files(), upto))? {
            if zxid > self.last {
                ensure!(zxid.follows(self.last), "the log has a gap from {} to {zxid}", self.last);
                self.payloads.push(payload);
                self.last = zxid;
            }
        }
        Ok(())
    }
}

/// Repeats a read of a running server's files, because a purge can remove one that was listed.
fn despite_purges<T>(read: impl FnMut() -> Result<T>) -> Result<T> {
    retry("the log can be read", TIMEOUT, read)
}
