//! Read consistency under kills: a read after a `sync` sees every acknowledged write, and each
//! client's reads are monotonic.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::client::Session;
use harness::ensemble::Ensemble;
use harness::{ours, wait_until};
use wire::CreateMode;

/// Number of kills. Two of every three hit the leader, and the third hits a follower.
const KILLS: usize = 9;

/// Correct reads required before each kill, and again before each restart.
const READS: usize = 300;

/// The znode that is written and read.
const PATH: &str = "/counted";

/// Time to wait for a reply before trying the next server.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// Delay before trying the next server.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// State shared by the writer and the readers.
#[derive(Default)]
struct Progress {
    /// The highest acknowledged version.
    version: AtomicI32,
    reads: AtomicUsize,
    stop: AtomicBool,
}

impl Progress {
    /// Waits for `READS` more correct reads.
    fn wait_for_reads(&self) -> Result<()> {
        let goal = self.reads.load(Ordering::SeqCst) + READS;
        wait_until("the readers make progress", 20 * REQUEST_TIMEOUT, || {
            ensure!(!self.stop.load(Ordering::SeqCst), "a reader saw a stale version");
            Ok(self.reads.load(Ordering::SeqCst) >= goal)
        })
    }

    /// Runs `work` in one session, moving from server to server, until `stop` is set or `work`
    /// fails. `work` returns as soon as a request gets no reply.
    fn run_client(
        &self,
        servers: &[SocketAddr],
        mut work: impl FnMut(&mut Session) -> Result<()>,
    ) -> Result<()> {
        let mut session = Session::open(servers[0], 60_000)?;
        for server in servers.iter().cycle() {
            if self.stop.load(Ordering::SeqCst) {
                break;
            }
            // The server may be down, or behind the client's last seen zxid.
            if let Ok(renewed) = session.reconnect(*server) {
                session = renewed;
                session.connection.set_timeout(REQUEST_TIMEOUT)?;
                work(&mut session).inspect_err(|_| self.stop.store(true, Ordering::SeqCst))?;
            }
            thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    fn write(&self, session: &mut Session) {
        while !self.stop.load(Ordering::SeqCst)
            && let Ok(stat) = session.set_data(PATH, b"")
        {
            self.version.fetch_max(stat.version, Ordering::SeqCst);
        }
    }

    /// Reads and checks versions until the connection is lost.
    fn read(&self, session: &mut Session, seen: &mut i32) -> Result<()> {
        while !self.stop.load(Ordering::SeqCst) {
            let acknowledged = self.version.load(Ordering::SeqCst);
            let synced = session.sync(PATH);
            let Ok(found) = synced.and_then(|()| session.exists(PATH, false)) else { break };
            let version = found.context("the znode is missing")?.version;
            ensure!(
                version >= acknowledged,
                "read {version} after {acknowledged} was acknowledged"
            );
            ensure!(version >= *seen, "read {version} after reading {seen}");
            *seen = version;
            self.reads.fetch_add(1, Ordering::SeqCst);
        }
        Ok(())
    }
}

#[test]
fn synced_reads_see_acknowledged_writes_through_kills() -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).start()?;
    Session::open(ensemble.addr(1), 30_000)?.create(PATH, b"", CreateMode::Persistent)?;
    let progress = Progress::default();
    let servers = [1, 2, 3].map(|first| ensemble.socket_addrs(&ensemble.ids_from(first)));
    thread::scope(|scope| {
        let (progress, at_first) = (&progress, &servers[0]);
        let write = |session: &mut Session| {
            progress.write(session);
            Ok(())
        };
        let mut clients = vec![scope.spawn(move || progress.run_client(at_first, write))];
        for servers in &servers {
            let mut seen = 0;
            let read = move |session: &mut Session| progress.read(session, &mut seen);
            clients.push(scope.spawn(move || progress.run_client(servers, read)));
        }
        let killed = kill(&mut ensemble, progress);
        progress.stop.store(true, Ordering::SeqCst);
        for client in clients {
            client.join().expect("no client panics")?;
        }
        killed.with_context(|| ensemble.logs())
    })
}

fn kill(ensemble: &mut Ensemble, progress: &Progress) -> Result<()> {
    for kill in 0..KILLS {
        progress.wait_for_reads()?;
        let leader = ensemble.leader()?;
        let victim = if kill % 3 == 2 { ensemble.next(leader) } else { leader };
        ensemble[victim].kill9()?;
        progress.wait_for_reads()?;
        ensemble[victim].respawn()?;
        ensemble.wait_until_ready()?;
    }
    Ok(())
}
