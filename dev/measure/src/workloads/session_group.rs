//! A client process of [`super::session_failover`], which holds a group of sessions.
//!
//! The first phase opens the sessions. Each line on stdin starts another, in which every session
//! completes a `sync`. After each phase, the process prints its [`Losses`] as a line of JSON.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::ops::AddAssign;
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::bad_clients::raise_file_limit;
use harness::client::{NEW_SESSION, connect_request, encoded};
use serde::{Deserialize, Serialize};
use tokio::net::TcpSocket;
use tokio::sync::{Semaphore, watch};
use tokio::time::{sleep, timeout};
use wire::{ConnectResponse, OpCode, PathRequest, ReplyHeader};

use super::link::{ATTEMPT_TIMEOUT, Link, OPENING_MAX, PING_INTERVAL, RETRY_DELAY, request};

/// Six JVMs on two cores need over five minutes to open 80,000 sessions.
const PHASE_DEADLINE: Duration = Duration::from_secs(600);

/// The parameters of one client process.
#[derive(Serialize, Deserialize)]
pub(super) struct GroupSpec {
    /// The client addresses. The first is the leader's, which will be killed.
    pub(super) members: Vec<SocketAddr>,
    pub(super) source: Ipv4Addr,
    pub(super) sessions: usize,
}

/// The numbers of sessions that have lost a connection, and that have expired, since they opened.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct Losses {
    pub(super) disconnected: u32,
    pub(super) expired: u32,
}

impl AddAssign for Losses {
    fn add_assign(&mut self, other: Self) {
        self.disconnected += other.disconnected;
        self.expired += other.expired;
    }
}

/// Holds the sessions that the JSON in `spec` describes, until stdin is closed.
///
/// # Errors
/// Returns an error if a session is refused, a request fails or a phase exceeds its deadline.
pub fn run(spec: &str) -> Result<()> {
    let spec: GroupSpec = serde_json::from_str(spec)?;
    let sessions = spec.sessions;
    ensure!(raise_file_limit(sessions)? == sessions, "too few open files for {sessions} sessions");

    let (reports, received) = mpsc::channel();
    let group = Arc::new(Group {
        spec,
        opening: Semaphore::new(OPENING_MAX),
        phase: watch::Sender::new(()),
        reports,
    });

    // The sessions need a thread of their own, to ping while this one waits.
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    for index in 0..sessions {
        let group = Arc::clone(&group);
        runtime.spawn(async move {
            if let Err(error) = group.run_session(index).await {
                group.report(Err(error));
            }
        });
    }

    print_losses(&received, sessions)?;
    for line in io::stdin().lines() {
        line?;
        group.phase.send_replace(());
        print_losses(&received, sessions)?;
    }
    Ok(())
}

/// Waits until all sessions have completed the phase, and prints the sum of their reports.
fn print_losses(reports: &mpsc::Receiver<Result<Losses>>, sessions: usize) -> Result<()> {
    let deadline = Instant::now() + PHASE_DEADLINE;
    let mut total = Losses::default();
    for served in 0..sessions {
        let report = reports.recv_timeout(deadline.saturating_duration_since(Instant::now()));
        total += report.with_context(|| format!("only {served} of {sessions} were served"))??;
    }

    println!("{}", serde_json::to_string(&total)?);
    Ok(())
}

/// What the sessions of a process share.
struct Group {
    spec: GroupSpec,
    opening: Semaphore,
    /// Signals the start of a phase.
    phase: watch::Sender<()>,
    reports: mpsc::Sender<Result<Losses>>,
}

impl Group {
    async fn run_session(&self, index: usize) -> Result<()> {
        let mut phase = self.phase.subscribe();
        let mut session = self.open_session(index).await?;
        let root = encoded(&PathRequest { path: "/".into() });

        let mut xid = 0;
        loop {
            self.report(Ok(Losses {
                disconnected: session.was_disconnected.into(),
                expired: session.is_expired.into(),
            }));
            while timeout(PING_INTERVAL, phase.changed()).await.is_err() {
                session.call(ReplyHeader::PING_XID, OpCode::Ping, &[]).await?;
            }

            // A member could answer a read before it notices that its leader is gone.
            xid += 1;
            session.call(xid, OpCode::Sync, &root).await?;
        }
    }

    async fn open_session(&self, index: usize) -> Result<Session> {
        let members = &self.spec.members;
        let first = index % members.len();
        // The leader's sessions move evenly, so that no survivor runs out of open files.
        let survivor = match first {
            0 => 1 + (index / members.len()) % (members.len() - 1),
            _ => first,
        };

        let _permit = self.opening.acquire().await?;
        let mut link = connect(self.spec.source, members[first]).await?;
        let granted = link.handshake(&NEW_SESSION).await?.context("a session was refused")?;

        Ok(Session {
            source: self.spec.source,
            survivor: members[survivor],
            granted,
            link: Some(link),
            was_disconnected: false,
            is_expired: false,
        })
    }

    fn report(&self, losses: Result<Losses>) {
        // The receiver is gone only while the process exits.
        let _ = self.reports.send(losses);
    }
}

/// A session that reconnects until it expires.
struct Session {
    source: Ipv4Addr,
    /// The member to reconnect to.
    survivor: SocketAddr,
    granted: ConnectResponse,
    link: Option<Link>,
    was_disconnected: bool,
    is_expired: bool,
}

impl Session {
    /// Completes a request, unless the session has expired. Retries after a timeout or a lost
    /// connection, but not after a wrong reply.
    async fn call(&mut self, xid: i32, op: OpCode, body: &[u8]) -> Result<()> {
        let frame = request(xid, op, body);
        while !self.is_expired {
            let was_connected = self.link.is_some();
            let attempt = timeout(ATTEMPT_TIMEOUT, self.try_call(xid, &frame)).await;
            match attempt {
                Ok(Ok(true)) => break,
                Ok(Ok(false)) => self.is_expired = true,
                Ok(Err(error)) if !error.is::<io::Error>() => return Err(error),
                _ if was_connected => self.was_disconnected = true,
                _ => sleep(RETRY_DELAY).await,
            }
        }
        Ok(())
    }

    /// Returns false if the session has expired. An error or a cancellation closes the connection.
    async fn try_call(&mut self, xid: i32, frame: &[u8]) -> Result<bool> {
        if self.link.is_none() {
            let mut link = connect(self.source, self.survivor).await?;
            let resume = connect_request(self.granted.session, &self.granted.password);
            let is_resumed = link.handshake(&resume).await?.is_some();
            self.link = is_resumed.then_some(link);
        }
        let Some(mut link) = self.link.take() else { return Ok(false) };

        link.send(frame).await?;
        let is_alive = link.reply(xid).await?;
        self.link = Some(link);
        Ok(is_alive)
    }
}

async fn connect(source: Ipv4Addr, member: SocketAddr) -> Result<Link> {
    let socket = TcpSocket::new_v4()?;
    socket.bind(SocketAddr::from((source, 0)))?;
    Link::new(socket.connect(member).await?, None).await
}
