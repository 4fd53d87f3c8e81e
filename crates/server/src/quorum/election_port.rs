//! The election port, on which members exchange votes. The counterpart of `QuorumCnxManager`.
//!
//! Each pair of servers keeps one connection: the one opened by the server with the greater id. The
//! other server connects only to identify itself, which requests a callback. Only the latest vote
//! is sent, and it is resent on each new connection.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use base::ServerId;
use bytes::{Buf, BytesMut};
use node::zab::{Input, Notification};
use node::{PeerInput, WrongProtocol, encode_notification};
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};
use wire::{
    ElectionGreeting, ElectionNotification, Frames, Limits, NOTIFICATION_BYTES_MAX, begin_frame,
    end_frame,
};

use super::auth::{PeerAuth, reject_unexpected_sasl};
use super::setup::{Endpoint, UNLISTED_MAX};
use crate::driver::Driver;
use crate::net::dialer::Host;
use crate::net::listener::accept_peers;
use crate::net::transport::Transport;
use crate::runtime::{Stage, closing};

/// Timeout for writing a vote.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);

/// How long sent data may remain unacknowledged before the connection is closed. After a long
/// outage TCP would retransmit only minutes later; a new connection delivers the vote at once.
const TCP_USER_TIMEOUT_MS: u32 = 10_000;

/// A callback request that arrives this soon after a connection was made predates that connection.
const CALLBACK_RACE_WINDOW: Duration = Duration::from_millis(100);

/// A connection that ends sooner doubles the backoff. A proxy in front of a dead member accepts
/// each connection and closes it.
const SHORT_LIVED: Duration = Duration::from_secs(1);

/// The first backoff. An exiting process still accepts connections for a moment, and the member
/// with the greater id redials within it.
const BACKOFF_MIN: Duration = Duration::from_millis(10);

/// The longest backoff. A new vote or an inbound connection from the member ends it early.
const BACKOFF_MAX: Duration = Duration::from_secs(10);

/// The minimum interval between votes sent to an unlisted server. If both servers are looking, each
/// answers every vote of the other: this one because it ignores them, that one to correct it.
const UNLISTED_VOTE_INTERVAL: Duration = Duration::from_millis(100);

/// Capacity of the queue of inbound connections for a peer's task.
const INBOUND_MAX: usize = 4;

type Votes = watch::Receiver<Option<Notification>>;

/// An inbound connection from a peer.
pub(super) enum Inbound {
    /// The peer has the greater id, so its connection is kept. Includes the bytes received after
    /// the handshake.
    Established(Transport, BytesMut),
    /// The peer has the smaller id, and asks this server to connect to it.
    CallbackRequest,
}

/// The state that the tasks of the election port share.
pub(super) struct ElectionPort {
    pub(super) auth: Rc<PeerAuth>,
    pub(super) driver: Arc<Driver>,
    pub(super) me: ServerId,
    pub(super) own_address: String,
    /// The ensemble configuration as text, sent with each vote.
    pub(super) config: node::zab::Membership,
    /// True if servers that no `server.N` line names are refused.
    pub(super) is_strict: bool,
    pub(super) connect_timeout: Duration,
    pub(super) stage: watch::Receiver<Stage>,
    /// The task of each peer, and whether a `server.N` line names the peer.
    pub(super) peers: RefCell<BTreeMap<ServerId, (mpsc::Sender<Inbound>, bool)>>,
}

impl ElectionPort {
    /// Starts a task for each member, and one that accepts connections.
    pub(super) fn start(
        self,
        listener: TcpListener,
        endpoints: &BTreeMap<ServerId, Endpoint>,
        votes: BTreeMap<ServerId, Votes>,
    ) {
        let port = Rc::new(self);
        for (peer, votes) in votes {
            if let Some(endpoint) = endpoints.get(&peer) {
                port.start_peer(peer, (endpoint.host.clone(), endpoint.election_port), votes, true);
            }
        }
        let (stage, tls) = (port.stage.clone(), port.driver.tls.peers.clone());
        let admit = move |transport| port.clone().admit(transport);
        tokio::task::spawn_local(accept_peers(listener, "election", stage, tls, admit));
    }

    fn start_peer(
        self: &Rc<Self>,
        peer: ServerId,
        (host, election_port): (Rc<Host>, u16),
        vote: Votes,
        is_listed: bool,
    ) {
        let (sender, inbound) = mpsc::channel(INBOUND_MAX);
        self.peers.borrow_mut().insert(peer, (sender, is_listed));
        let (port, mut stage) = (self.clone(), self.stage.clone());
        let (unreachable, backoff) = (None, Duration::ZERO);
        let mut link = ElectionLink {
            port,
            peer,
            is_listed,
            host,
            election_port,
            vote,
            inbound,
            unreachable,
            backoff,
        };
        tokio::task::spawn_local(async move {
            tokio::select! {
                // Send the last vote, which announces that this server abstains, before stopping.
                biased;
                () = link.run() => {}
                () = closing(&mut stage) => {}
            }
            link.port.peers.borrow_mut().remove(&peer);
            link.port.driver.links.iter().for_each(|links| links.remove_vote_receiver(peer));
        });
    }

    /// Reads the greeting of an inbound connection, and passes the connection to the task of the
    /// peer that opened it.
    async fn admit(self: Rc<Self>, transport: Transport) -> io::Result<()> {
        let (greeting, mut rest) = read_greeting(&transport).await?;
        self.auth.accept_after_greeting(&transport, &mut rest).await?;
        let initiator = greeting.server;
        if initiator == self.me {
            let reason = format!("its myid is {}, like this server's", initiator.0);
            return Err(io::Error::other(reason));
        }
        if !self.peers.borrow().contains_key(&initiator) {
            self.start_unlisted_peer(&greeting).map_err(io::Error::other)?;
        }
        let call = if initiator > self.me {
            Inbound::Established(transport, rest)
        } else {
            Inbound::CallbackRequest
        };
        if let Some((task, _)) = self.peers.borrow().get(&initiator) {
            // A full queue already holds a connection from this peer.
            let _ = task.try_send(call);
        }
        Ok(())
    }

    /// Starts a task for an unlisted server, so that it can find the leader and follow without a
    /// vote.
    fn start_unlisted_peer(self: &Rc<Self>, greeting: &ElectionGreeting) -> Result<(), String> {
        let id = greeting.server;
        let unlisted = self.peers.borrow().values().filter(|(_, is_listed)| !is_listed).count();
        if self.is_strict || unlisted >= UNLISTED_MAX {
            return Err(format!("there is no line server.{} here", id.0));
        }
        let address = greeting.addresses.first().and_then(|address| address.rsplit_once(':'));
        let address = address.and_then(|(host, port)| Some((host, port.parse().ok()?)));
        let (host, port) = address.ok_or("its greeting has no election address")?;
        let links = self.driver.links.as_ref().ok_or("this server is standalone")?;
        let host = Host::new(host, self.connect_timeout);
        self.start_peer(id, (host, port), links.add_vote_receiver(id), false);
        Ok(())
    }
}

/// Keeps a callback request open until the peer closes it. A Java peer still writes after the TLS
/// handshake, and would fail on a closed socket before it reads the greeting.
async fn linger(transport: Transport) {
    // Any outcome ends the wait.
    let _ = timeout(WRITE_TIMEOUT, transport.read_more(&mut BytesMut::new())).await;
}

async fn read_greeting(transport: &Transport) -> io::Result<(ElectionGreeting, BytesMut)> {
    let mut received = BytesMut::new();
    loop {
        if let Some((greeting, consumed)) =
            ElectionGreeting::read(&received).map_err(io::Error::other)?
        {
            return Ok((greeting, received.split_off(consumed)));
        }
        transport.read_more(&mut received).await?;
        if let Some(protocol) = WrongProtocol::detect(&received) {
            return Err(io::Error::other(protocol));
        }
    }
}

/// The exchange of votes with one peer.
struct ElectionLink {
    port: Rc<ElectionPort>,
    peer: ServerId,
    /// False if no `server.N` line names the peer. The exchange then ends with its connection.
    is_listed: bool,
    host: Rc<Host>,
    election_port: u16,
    vote: Votes,
    inbound: mpsc::Receiver<Inbound>,
    /// The last connect error that was logged.
    unreachable: Option<String>,
    /// The delay before the last redial.
    backoff: Duration,
}

type Connection = (Transport, BytesMut);

impl ElectionLink {
    async fn run(&mut self) {
        let mut connection = None;
        loop {
            connection = match connection {
                Some((transport, received)) => self.run_connection(transport, received).await,
                None => tokio::select! {
                    call = self.inbound.recv() => match call {
                        Some(call) => self.handle_inbound(call).await,
                        None => return,
                    },
                    changed = self.vote.changed() => match changed {
                        Ok(()) => self.connect().await,
                        Err(_) => return,
                    },
                },
            };
            if connection.is_none() && !self.is_listed {
                return;
            }
        }
    }

    async fn handle_inbound(&mut self, call: Inbound) -> Option<Connection> {
        let Inbound::Established(transport, received) = call else { return self.connect().await };
        // The name may resolve only now that the peer runs, and may fail later, so cache its
        // addresses.
        self.host.refresh();
        Some((transport, received))
    }

    /// Connects to the peer. The connection is kept if this server has the greater id; otherwise
    /// the peer connects back.
    async fn connect(&mut self) -> Option<Connection> {
        match self.try_connect().await {
            Ok(connection) => {
                if self.unreachable.take().is_some() {
                    tracing::info!(server = self.peer.0, "peer reachable again");
                }
                if self.port.me > self.peer {
                    return Some(connection);
                }
                if connection.0.tls().is_some() {
                    tokio::task::spawn_local(linger(connection.0));
                }
                None
            }
            Err(error) => {
                let why = error.to_string();
                if self.unreachable.as_ref() != Some(&why) {
                    let address = self.host.with_port(self.election_port);
                    tracing::warn!(server = self.peer.0, address, %error, "cannot connect to peer's election port");
                }
                self.unreachable = Some(why);
                self.submit(Input::Unreachable(self.peer));
                None
            }
        }
    }

    async fn try_connect(&self) -> io::Result<Connection> {
        let transport = self.host.connect(self.election_port, &self.port.driver.tls.peers).await?;
        let addresses = vec![self.port.own_address.clone()];
        let mut greeting = Vec::new();
        ElectionGreeting { server: self.port.me, addresses }.write(&mut greeting);
        transport.write_all(greeting).await?;
        let received = self.port.auth.initiate(&transport, self.host.name()).await?;
        Ok((transport, received))
    }

    fn submit(&self, input: Input<node::Entry>) {
        self.port.driver.submit([PeerInput::Zab(input).into()]);
    }

    /// Exchanges votes until the connection ends, then redials with backoff. Returns the next
    /// connection, if there is one.
    async fn run_connection(
        &mut self,
        transport: Transport,
        received: BytesMut,
    ) -> Option<Connection> {
        let started = Instant::now();
        match self.exchange(&transport, received).await {
            Ok(next) => return next,
            Err(error) if error.kind() == io::ErrorKind::Other => {
                tracing::warn!(server = self.peer.0, %error, "malformed election message");
            }
            // The peer is down or has reconnected.
            Err(_) => {}
        }
        if !self.is_listed {
            return None;
        }
        self.backoff = match started.elapsed() < SHORT_LIVED {
            true => (2 * self.backoff).clamp(BACKOFF_MIN, BACKOFF_MAX),
            false if self.port.me < self.peer => BACKOFF_MIN,
            false => Duration::ZERO,
        };
        let is_long = self.backoff > CALLBACK_RACE_WINDOW;
        if is_long {
            self.submit(Input::Unreachable(self.peer));
        }
        tokio::select! {
            biased;
            Some(call) = self.inbound.recv() => return self.handle_inbound(call).await,
            Ok(()) = self.vote.changed(), if is_long => {}
            () = sleep(self.backoff) => {}
        }
        // If the peer is down, the failed attempt keeps the election from waiting for it.
        self.connect().await
    }

    async fn exchange(
        &mut self,
        transport: &Transport,
        mut received: BytesMut,
    ) -> io::Result<Option<Connection>> {
        transport.set_user_timeout(TCP_USER_TIMEOUT_MS)?;
        // Resend the vote: the peer may have restarted or missed it.
        self.vote.mark_changed();
        let started = Instant::now();
        loop {
            self.receive_votes(&mut received)?;
            tokio::select! {
                biased;
                call = self.inbound.recv() => match call {
                    Some(call @ Inbound::Established(..)) => return Ok(self.handle_inbound(call).await),
                    // The peer has lost its end of this connection, unless its request predates the
                    // connection.
                    Some(Inbound::CallbackRequest) if started.elapsed() > CALLBACK_RACE_WINDOW => return Ok(self.connect().await),
                    Some(Inbound::CallbackRequest) => {}
                    None => return Ok(None),
                },
                changed = self.vote.changed() => {
                    changed.map_err(io::Error::other)?;
                    self.send_vote(transport).await?;
                    if !self.is_listed {
                        sleep(UNLISTED_VOTE_INTERVAL).await;
                    }
                }
                read = transport.read_more(&mut received) => read?,
            }
        }
    }

    async fn send_vote(&mut self, transport: &Transport) -> io::Result<()> {
        let Some(message) = *self.vote.borrow_and_update() else { return Ok(()) };
        let notification = encode_notification(message, &self.port.config);
        let mut frame = Vec::new();
        let start = begin_frame(&mut frame);
        notification.write(&mut frame);
        end_frame(&mut frame, start);
        timeout(WRITE_TIMEOUT, transport.write_all(frame)).await?
    }

    /// Decodes the complete notifications in `received` and submits them to the core.
    fn receive_votes(&self, received: &mut BytesMut) -> io::Result<()> {
        reject_unexpected_sasl(received)?;
        let mut frames = Frames::new(received, Limits::new(NOTIFICATION_BYTES_MAX, 0));
        let unreadable = |error| {
            WrongProtocol::detect(received)
                .map_or_else(|| io::Error::other(error), io::Error::other)
        };
        while let Some(payload) = frames.next_frame().map_err(unreadable)? {
            match ElectionNotification::read(payload) {
                Ok(message) => {
                    self.port
                        .driver
                        .submit([PeerInput::Notified(self.peer, Box::new(message)).into()]);
                }
                Err(error) => {
                    tracing::warn!(server = self.peer.0, %error, "election notification dropped");
                }
            }
        }
        received.advance(frames.consumed());
        Ok(())
    }
}
