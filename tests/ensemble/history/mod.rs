//! History checks on real servers.
//!
//! The simulator's clients run while servers are killed, paused and partitioned. The simulator's
//! checkers then verify every reply and event against the servers' transaction log.

mod footprint;
mod members;
mod replacements;
mod soak;
mod socket_client;

use std::net::SocketAddr;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use std::{fs, thread};

use anyhow::{Result, anyhow, ensure};
use base::{Prng, Zxid};
use harness::client::Session;
use harness::load::{self, observed};
use harness::{Kind, Server, wait_until, workspace};
use sim::history::{History, SessionHistory};
use socket_client::{POLL_INTERVAL, SocketClient, Workload};
use storage::{FileName, LogReader, LogStep, RealDisk};

const CLIENTS: usize = 12;

/// Number of replies between two faults. Half of them are to writes.
pub(crate) const ANSWERS: usize = 2500;

/// A kill counts as under load only if it interrupts this many requests.
const INTERRUPTED_MIN: usize = 256;

const TIMEOUT: Duration = Duration::from_secs(60);

/// Runs ten kills by default. `ROOKEEPER_KILLS` overrides that.
#[test]
fn standalone_server_passes_history_checks_under_kills() -> Result<()> {
    let kills = std::env::var("ROOKEEPER_KILLS").map_or(Ok(10), |text| text.parse())?;
    let mut server = Server::temporary(Kind::under_test(), load::settings)?;
    let lives = run_clients(vec![server.addr()], &[Kind::under_test()], |workload| {
        let mut counted = 0;
        for _ in 0..10 * kills {
            server.kill9()?;
            server.restart()?;
            wait_until_all_served(workload)?;
            counted +=
                usize::from(workload.interrupted.swap(0, Ordering::Relaxed) >= INTERRUPTED_MIN);
            if counted == kills {
                return Ok(());
            }
        }
        Err(anyhow!("only {counted} kills were under load"))
    })?;
    let mut history = History { sessions: lives, is_standalone: true, ..read_history(&server)? };
    println!("{kills} kills under load: {} replies verified", check_history(&history)?);
    history.log.truncate(history.log.len() / 2);
    ensure!(check_history(&history).is_err(), "the checkers missed a lost write");
    Ok(())
}

/// Runs the clients while `inject_faults` executes, and returns their session histories.
fn run_clients(
    servers: Vec<SocketAddr>,
    kinds: &[Kind],
    inject_faults: impl FnOnce(&Workload) -> Result<()>,
) -> Result<Vec<SessionHistory>> {
    run_paced_clients(servers, kinds, POLL_INTERVAL, inject_faults)
}

/// Like [`run_clients`]. While the test does not wait for replies, a client pauses for `pace`
/// before each request.
fn run_paced_clients(
    servers: Vec<SocketAddr>,
    kinds: &[Kind],
    pace: Duration,
    inject_faults: impl FnOnce(&Workload) -> Result<()>,
) -> Result<Vec<SessionHistory>> {
    let mut prng = Prng::new(workspace::seed()?);
    let (answered, cut_off, served, is_over) = Default::default();
    let workload = Workload {
        servers,
        has_java: kinds.iter().any(|kind| matches!(kind, Kind::Java(_))),
        begun: Instant::now(),
        pace,
        answered,
        interrupted: cut_off,
        served,
        stop: is_over,
    };
    thread::scope(|scope| {
        let clients = (0..CLIENTS).map(|number| SocketClient::new(&workload, number, prng.bits()));
        let threads: Vec<_> = clients.map(|visitor| scope.spawn(|| visitor.run())).collect();
        let done = wait_until_all_served(&workload).and_then(|()| inject_faults(&workload));
        workload.stop.store(true, Ordering::Relaxed);
        let lives = threads.into_iter().flat_map(|it| it.join().expect("a client thread panicked"));
        done.map(|()| lives.collect())
    })
}

/// Waits until every client has received a reply, and then for `ANSWERS` more replies.
fn wait_until_all_served(workload: &Workload) -> Result<()> {
    workload.served.store(0, Ordering::Relaxed);
    wait_until("every client gets a reply", TIMEOUT, || {
        Ok(workload.served.load(Ordering::Relaxed) == (1 << CLIENTS) - 1)
    })?;
    wait_for_replies(workload)
}

/// Waits for `ANSWERS` more replies, to any clients.
fn wait_for_replies(workload: &Workload) -> Result<()> {
    workload.answered.store(0, Ordering::Relaxed);
    wait_until("requests are answered", TIMEOUT, || {
        Ok(workload.answered.load(Ordering::Relaxed) >= ANSWERS)
    })
}

fn check_history(history: &History) -> Result<usize> {
    sim::checkers::check(history).map_err(|violation| anyhow!("{violation}"))
}

/// Reads a server's tree and log at the same zxid. Retries if an expiring session changes them
/// meanwhile.
fn read_history(server: &Server) -> Result<History> {
    let mut session = Session::open(server.addr(), 60_000)?;
    let end = Instant::now() + TIMEOUT;
    loop {
        let before = session.ping()?.header.zxid;
        let tree = observed::read(server.addr());
        // The only transactions in between opened and closed the reader's session.
        if session.ping()?.header.zxid == before.next().next()
            && let Ok(tree) = tree
        {
            let tree =
                tree.into_iter().map(|(path, it)| (path, (it.data.unwrap_or_default(), it.stat)));
            let log = read_log(&server.files(), before)?;
            if log.last().is_some_and(|(zxid, _)| *zxid == before) {
                let log = log.into_iter().map(|(_, payload)| payload).collect();
                return Ok(History { tree: tree.collect(), log, ..History::default() });
            }
        }
        ensure!(Instant::now() < end, "the zxid keeps changing");
    }
}

/// Reads the log entries up to `upto`. A leader's log may lag its commits, because the followers
/// can form the quorum.
fn read_log(dir: &Path, upto: Zxid) -> Result<Vec<(Zxid, Vec<u8>)>> {
    let names = fs::read_dir(dir)?.filter_map(|it| FileName::parse(it.ok()?.file_name().to_str()?));
    let mut logs: Vec<FileName> = names.filter(|name| matches!(name, FileName::Log(_))).collect();
    logs.sort_by_key(|name| name.zxid());
    let mut entries = Vec::new();
    for name in logs {
        let mut reader = LogReader::open(&RealDisk, &dir.join(name.to_string()))?;
        while let LogStep::Entry(entry) = reader.step()? {
            let zxid = entry.zxid().filter(|zxid| *zxid <= upto);
            entries.extend(zxid.map(|zxid| (zxid, entry.payload.to_vec())));
        }
    }
    Ok(entries)
}
