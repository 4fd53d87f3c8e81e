//! Many clients with watches lose their connections, and resume their sessions at once.
//!
//! All clients run on one thread. That thread would limit a fast server, so the result is the
//! server's CPU time, and not the time until all are served.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, ensure};
use harness::bad_clients::raise_file_limit;
use harness::client::{NEW_SESSION, Session, connect_request, watch_body};
use harness::processes::status::Status;
use tokio::net::TcpStream;
use tokio::sync::{Barrier, Semaphore, SetOnce};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout, timeout_at};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;
use wire::{ConnectRequest, ConnectResponse, CreateMode, OpCode, ReplyHeader, SetWatchesRequest};

use super::Fixture;
use super::footprint::cpu_time;
use super::link::{ATTEMPT_TIMEOUT, Link, OPENING_MAX, RETRY_DELAY, request};
use super::report::figures;
use super::secure_port::SecurePort;
use crate::record::Measurements;

/// Time limit for the whole workload.
const DEADLINE: Duration = Duration::from_secs(420);
/// Time limit for the reconnects. An overloaded server may never finish a handshake in time.
const RECONNECT_DEADLINE: Duration = Duration::from_secs(90);

impl Fixture<'_> {
    /// A client that is not served costs the server less, so it fails the row. A cold JVM may lose
    /// some, because only the last run counts.
    pub(super) fn reconnect(&self, clients: u32, watches: u32) -> Result<Measurements> {
        let (cpu, unserved) =
            self.jvms().repeat_until_warm(|| self.reconnect_once(clients, watches))?;

        ensure!(unserved == 0, "{unserved} sessions expired or were not served in time");
        Ok(figures([("server_cpu_s", cpu.as_secs_f64())]))
    }

    /// Returns the server's CPU time, and the number of clients that it has not served.
    fn reconnect_once(&self, clients: u32, watches: u32) -> Result<(Duration, usize)> {
        let clients = usize::try_from(self.scale.count(clients))?;
        ensure!(raise_file_limit(clients)? == clients, "too few open files for {clients} clients");
        let crowd = Arc::new(Crowd {
            address: self.secure.as_ref().map_or(self.address(), |port| port.address),
            tls: self.secure.as_ref().map(SecurePort::connector).transpose()?,
            status_address: self.address(),
            requests: create_watched(self.address(), watches)?,
            opening: Semaphore::new(OPENING_MAX),
            barrier: Barrier::new(clients),
            server_pid: self.running.pid(),
            cpu_before: SetOnce::new(),
            cpu_after: SetOnce::new(),
            server_watches: OnceLock::new(),
        });

        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let finished = runtime
            .block_on(async { timeout(DEADLINE, Arc::clone(&crowd).run_all(clients)).await });
        let unserved = finished.context("some clients were not served")??;

        // Once sessions expire, more can do so between their last ping and the count.
        if unserved == 0 {
            let held = crowd.server_watches.get().context("no watch count")?;
            let held = *held.as_ref().map_err(|error| anyhow!("no watch count: {error:#}"))?;
            let expected = clients * usize::try_from(watches)?;
            ensure!(held >= expected, "the server holds {held} of {expected} watches");
        }

        let before = crowd.cpu_before.get().context("no CPU time before the reconnects")?;
        let after = crowd.cpu_after.get().context("no CPU time after the reconnects")?;
        Ok((after.saturating_sub(*before), unserved))
    }
}

/// Creates the znodes that all clients watch. Returns the frames of a `setWatches` and a get.
fn create_watched(address: SocketAddr, count: u32) -> Result<Vec<u8>> {
    let mut session = Session::open(address, NEW_SESSION.timeout_ms)?;
    let root = session.create("/watched-", b"", CreateMode::PersistentSequential)?;
    let mut watches = SetWatchesRequest::default();
    for _ in 0..count {
        let path = session.create(&format!("{root}/n-"), b"", CreateMode::PersistentSequential)?;
        watches.data.push(path.into());
    }
    watches.relative_zxid = session.last_zxid;
    session.close()?;
    let mut body = Vec::new();
    watches.write(OpCode::SetWatches, &mut body);
    let get = request(1, OpCode::GetData, &watch_body(&root, false));
    Ok([request(ReplyHeader::SET_WATCHES_XID, OpCode::SetWatches, &body), get].concat())
}

/// What the clients share.
struct Crowd {
    address: SocketAddr,
    tls: Option<(TlsConnector, ServerName<'static>)>,
    status_address: SocketAddr,
    /// What each client sends after its handshake.
    requests: Vec<u8>,
    opening: Semaphore,
    /// Separates the phases.
    barrier: Barrier,
    server_pid: u32,
    /// Read before the first disconnect.
    cpu_before: SetOnce<Duration>,
    /// Read after the last answer.
    cpu_after: SetOnce<Duration>,
    /// The server's count of watches at the end.
    server_watches: OnceLock<Result<usize>>,
}

impl Crowd {
    /// Returns the number of clients that were not served.
    async fn run_all(self: Arc<Self>, clients: usize) -> Result<usize> {
        let mut tasks = JoinSet::from_iter((0..clients).map(|_| Arc::clone(&self).run_client()));
        let mut unserved = 0;
        while let Some(is_served) = tasks.join_next().await {
            unserved += usize::from(!is_served??);
        }
        Ok(unserved)
    }

    /// Returns true if the client was served in time, and has kept its session.
    async fn run_client(self: Arc<Self>) -> Result<bool> {
        let permit = self.opening.acquire().await?;
        let (mut link, granted) = self.connect(&NEW_SESSION).await?.context("no session")?;
        drop(permit);
        link.ping_until(self.barrier.wait()).await?;
        self.read_cpu_once(&self.cpu_before)?;
        drop(link);
        self.barrier.wait().await;

        let resume = connect_request(granted.session, &granted.password);
        let deadline = (Instant::now() + RECONNECT_DEADLINE).into();
        let resumed =
            timeout_at(deadline, self.connect_with_retry(&resume)).await.ok().transpose()?;
        let mut link = resumed.flatten();
        let all_answered = async {
            self.barrier.wait().await;
            self.read_cpu_once(&self.cpu_after)
        };
        let (read, kept) =
            tokio::join!(all_answered, timeout_at(deadline, self.keep_alive(&mut link, &resume)));
        read.and(kept.unwrap_or(Ok(())))?;
        self.barrier.wait().await;
        self.server_watches
            .get_or_init(|| Status::mntr(self.status_address)?.get("zk_watch_count"));
        Ok(link.is_some())
    }

    fn read_cpu_once(&self, times: &SetOnce<Duration>) -> Result<()> {
        if !times.initialized() {
            times.set(cpu_time(self.server_pid)?)?;
        }
        Ok(())
    }

    /// Pings until all clients are answered. An overloaded server can still drop the connection, or
    /// expire the session, which leaves `None` in `link`.
    async fn keep_alive(&self, link: &mut Option<Link>, resume: &ConnectRequest<'_>) -> Result<()> {
        while let Some(open) = link
            && open.ping_until(self.cpu_after.wait()).await.is_err()
        {
            *link = self.connect_with_retry(resume).await?;
        }
        Ok(())
    }

    /// Retries after a timeout or a lost connection, but not after a wrong reply.
    async fn connect_with_retry(&self, request: &ConnectRequest<'_>) -> Result<Option<Link>> {
        loop {
            match timeout(ATTEMPT_TIMEOUT, self.connect(request)).await {
                Ok(Ok(resumed)) => return Ok(resumed.map(|(link, _)| link)),
                Ok(Err(error)) if !error.is::<std::io::Error>() => return Err(error),
                _ => sleep(RETRY_DELAY).await,
            }
        }
    }

    /// Connects, sets the watches and reads a znode. Returns `None` if the session has expired.
    async fn connect(
        &self,
        request: &ConnectRequest<'_>,
    ) -> Result<Option<(Link, ConnectResponse)>> {
        let socket = TcpStream::connect(self.address).await?;
        let mut link = Link::new(socket, self.tls.as_ref()).await?;
        let Some(response) = link.handshake(request).await? else { return Ok(None) };

        link.send(&self.requests).await?;
        let is_alive = link.reply(ReplyHeader::SET_WATCHES_XID).await? && link.reply(1).await?;
        Ok(is_alive.then_some((link, response)))
    }
}
