//! A client with the Java client's timeouts, which keeps its session across servers.
//!
//! With a session timeout `T` and `n` servers, it pings after `T/3` without sending, leaves a server
//! after `2T/3` without receiving, and waits `T/n` for a handshake. It logs to standard error.

use std::net::SocketAddr;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::client::{Connection, Frame, NEW_SESSION, Session, connect_request};
use wire::{ConnectRequest, OpCode, ReplyHeader, RequestHeader};

use super::timeline::log;

/// The Java client's backoff is random, up to a second, which would hide the servers' differences.
const BACKOFF: Duration = Duration::from_millis(100);

pub struct Client {
    name: String,
    /// The first server is the current one.
    servers: Vec<SocketAddr>,
    session: Session,
    is_connected: bool,
    is_expired: bool,
    /// Established connections that the server closed or that timed out.
    pub dropped: u32,
    /// Sessions that a server reported as expired.
    pub expired: u32,
}

impl Client {
    /// Opens a session at `servers[first]`.
    pub fn open(role: &str, servers: &[SocketAddr], first: usize, timeout_ms: i32) -> Result<Self> {
        Ok(Self {
            name: format!("{role} {first}"),
            servers: [&servers[first..], &servers[..first]].concat(),
            session: Session::open(servers[first], timeout_ms)?,
            is_connected: true,
            is_expired: false,
            dropped: 0,
            expired: 0,
        })
    }

    /// Repeats a request until a server replies. Returns `None` if none does before `end`.
    pub fn call(&mut self, op: OpCode, body: &[u8], end: Instant) -> Option<Frame> {
        while Instant::now() < end {
            match self.attempt(op, body, end) {
                Ok(reply) => return Some(reply),
                Err(_) if Instant::now() >= end => break,
                Err(error) => log(&format!("{} at {}: {error}", self.name, self.servers[0])),
            }
            self.dropped += u32::from(self.is_connected);
            self.disconnect();
            thread::sleep(BACKOFF);
        }
        None
    }

    /// Closes the connection. The next request goes to the next server.
    pub fn disconnect(&mut self) {
        self.session.connection.shutdown();
        self.is_connected = false;
        self.servers.rotate_left(1);
    }

    fn attempt(&mut self, op: OpCode, body: &[u8], end: Instant) -> Result<Frame> {
        let timeout = Duration::from_millis(self.session.timeout_ms.try_into()?);
        if !self.is_connected {
            self.connect(timeout / u32::try_from(self.servers.len())?)?;
        }
        let xid = self.session.queue(op, body);
        let connection = &mut self.session.connection;
        connection.flush()?;
        let mut next_ping = Instant::now() + timeout / 3;
        loop {
            let deadline = end.min(Instant::now() + timeout * 2 / 3);
            let frame = receive(connection, &mut next_ping, timeout / 3, deadline)?;
            let frame = frame.context("read timeout")?;
            if frame.header.xid == xid {
                self.session.last_zxid = self.session.last_zxid.max(frame.header.zxid);
                return Ok(frame);
            }
        }
    }

    fn connect(&mut self, timeout: Duration) -> Result<()> {
        let session = &mut self.session;
        let resume = connect_request(session.id, &session.password);
        let request = ConnectRequest {
            last_zxid_seen: session.last_zxid,
            timeout_ms: session.timeout_ms,
            ..if self.is_expired { NEW_SESSION } else { resume }
        };
        session.connection = Connection::open(self.servers[0])?;
        session.connection.set_timeout(timeout)?;
        let response = session.connection.handshake(&request)?.context("handshake refused")?;
        self.is_expired = response.timeout_ms <= 0;
        self.expired += u32::from(self.is_expired);
        ensure!(!self.is_expired, "session expired");
        (session.id, session.password) = (response.session, response.password);
        self.is_connected = true;
        log(&format!("{} at {}: connected", self.name, self.servers[0]));
        Ok(())
    }
}

/// Waits for a frame, and sends the pings that are due meanwhile. Returns `None` at `deadline`.
pub fn receive(
    connection: &mut Connection,
    next_ping: &mut Instant,
    ping_interval: Duration,
    deadline: Instant,
) -> Result<Option<Frame>> {
    while !connection.wait_for_input(deadline.min(*next_ping))? {
        if Instant::now() >= deadline {
            return Ok(None);
        }
        connection
            .queue(RequestHeader { xid: ReplyHeader::PING_XID, op: OpCode::Ping.code() }, &[]);
        connection.flush()?;
        *next_ping = Instant::now() + ping_interval;
    }
    connection.next_frame()?.context("the server disconnected").map(Some)
}
