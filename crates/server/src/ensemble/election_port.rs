//! The election port: how members tell each other whom they vote for.
//!
//! Of two servers the one with the greater id keeps the connections that it has opened. The other one calls, says who it is, and is
//! called back. (`QuorumCnxManager`)

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use base::ServerId;
use node::zab::{Input, Notification};
use node::{News, notification};
use rustix::net::sockopt::set_tcp_user_timeout;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};
use wire::{
    ElectionGreeting, ElectionNotification, Frames, Limits, NOTIFICATION_BYTES_MAX, begin_frame,
    end_frame,
};

use super::dialer::{Host, configure};
use super::setup::{Endpoint, UNLISTED_MAX};
use super::strangers::{Strangers, has_left};
use crate::foreign::Foreign;
use crate::hub::Hub;
use crate::inbox::Message;
use crate::server::Stage;

/// How long a caller may take to say so.
const GREETING_MS: u64 = 5_000;

/// How long what was said may stay without a sign that it has come. After an outage of minutes the system would try again minutes later
/// only; on a new connection it is said at once.
const UNANSWERED_MS: u32 = 10_000;

/// A callback request this soon after a connection was made is older than that connection.
const CROSSING: Duration = Duration::from_millis(100);

/// A connection that ends sooner doubles the backoff. A proxy in front of a dead member accepts
/// each connection and closes it.
const SHORT_LIVED: Duration = Duration::from_secs(1);

/// The first backoff. A process that ends still accepts connections for a moment, and the member
/// with the greater id dials again within it.
const BACKOFF_MIN: Duration = Duration::from_millis(10);

/// The longest backoff. A new vote or a call from the member ends it early.
const BACKOFF_MAX: Duration = Duration::from_secs(10);

/// The shortest time between two votes for an unlisted server. If both servers are looking, each
/// answers every vote of the other: this one because it ignores them, that one to correct it.
const UNLISTED_VOTE_INTERVAL: Duration = Duration::from_millis(100);

/// Calls that wait for a peer's task.
const CALLS_MAX: usize = 4;

type Votes = watch::Receiver<Option<Notification>>;

/// A member calls.
pub(super) enum Call {
    /// On a connection that is to be kept; with what it has said behind its greeting.
    Kept(TcpStream, Vec<u8>),
    /// It wants to be called.
    Back,
}

/// What the tasks of the election port share.
pub(super) struct ElectionPort {
    pub(super) hub: Arc<Hub>,
    pub(super) me: ServerId,
    pub(super) own_address: String,
    /// The ensemble as text.
    pub(super) config: String,
    /// True if servers that no `server.N` line names are refused.
    pub(super) is_strict: bool,
    pub(super) connect_timeout: Duration,
    pub(super) stage: watch::Receiver<Stage>,
    /// The task of each peer, and whether a `server.N` line names the peer.
    pub(super) peers: RefCell<BTreeMap<ServerId, (mpsc::Sender<Call>, bool)>>,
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
        tokio::task::spawn_local(port.accept(listener));
    }

    fn start_peer(
        self: &Rc<Self>,
        peer: ServerId,
        (host, election_port): (Rc<Host>, u16),
        vote: Votes,
        is_listed: bool,
    ) {
        let (sender, calls) = mpsc::channel(CALLS_MAX);
        self.peers.borrow_mut().insert(peer, (sender, is_listed));
        let (port, mut stage) = (self.clone(), self.stage.clone());
        let (unreachable, backoff) = (None, Duration::ZERO);
        let mut talk =
            Talk { port, peer, is_listed, host, election_port, vote, calls, unreachable, backoff };
        tokio::task::spawn_local(async move {
            tokio::select! {
                // The last vote, which says that this server abstains, goes out before the end.
                biased;
                () = talk.run() => {}
                _ = stage.wait_for(|stage| *stage >= Stage::Closing) => {}
            }
            talk.port.peers.borrow_mut().remove(&peer);
            talk.port.hub.links.iter().for_each(|links| links.remove_vote_receiver(peer));
        });
    }

    async fn accept(self: Rc<Self>, listener: TcpListener) {
        let (mut strangers, mut stage) = (Strangers::default(), self.stage.clone());
        loop {
            let accepted = tokio::select! {
                accepted = listener.accept() => accepted,
                _ = stage.wait_for(|stage| *stage >= Stage::Closing) => return,
            };
            let Ok((mut socket, from)) = accepted else {
                sleep(CROSSING).await;
                continue;
            };
            let port = self.clone();
            strangers.admit(&tokio::task::spawn_local(async move {
                let limit = Duration::from_millis(GREETING_MS);
                let admitted = match timeout(limit, greet(&mut socket)).await {
                    Ok(Ok((greeting, rest))) => port.admit(&greeting, socket, rest),
                    Ok(Err(error)) if has_left(&error) => Ok(()),
                    Ok(Err(error)) => Err(error.to_string()),
                    Err(_) => Err("it says nothing".to_owned()),
                };
                if let Err(reason) = admitted {
                    tracing::warn!(%from, "refused on the election port: {reason}");
                }
            }));
        }
    }

    /// Hands a connection to the task of the server that has opened it.
    fn admit(
        self: &Rc<Self>,
        greeting: &ElectionGreeting,
        socket: TcpStream,
        rest: Vec<u8>,
    ) -> Result<(), String> {
        let caller = greeting.server;
        if caller == self.me {
            return Err(format!("its myid is {}, like this server's", caller.0));
        }
        if !self.peers.borrow().contains_key(&caller) {
            self.start_unlisted_peer(greeting)?;
        }
        let call = if caller > self.me { Call::Kept(socket, rest) } else { Call::Back };
        if let Some((task, _)) = self.peers.borrow().get(&caller) {
            // A full queue already holds a call from this server.
            let _ = task.try_send(call);
        }
        Ok(())
    }

    /// A new server is told who leads, so that it can follow without a vote.
    fn start_unlisted_peer(self: &Rc<Self>, greeting: &ElectionGreeting) -> Result<(), String> {
        let id = greeting.server;
        let unlisted = self.peers.borrow().values().filter(|(_, is_listed)| !is_listed).count();
        if self.is_strict || unlisted >= UNLISTED_MAX {
            return Err(format!("there is no line server.{} here", id.0));
        }
        let address = greeting.addresses.first().and_then(|address| address.rsplit_once(':'));
        let address = address.and_then(|(host, port)| Some((host, port.parse().ok()?)));
        let (host, port) = address.ok_or("its greeting has no election address")?;
        let links = self.hub.links.as_ref().ok_or("this server is standalone")?;
        let host = Host::new(host, self.connect_timeout);
        self.start_peer(id, (host, port), links.add_vote_receiver(id), false);
        Ok(())
    }
}

async fn greet(socket: &mut TcpStream) -> io::Result<(ElectionGreeting, Vec<u8>)> {
    let mut received = Vec::new();
    loop {
        if let Some((greeting, consumed)) =
            ElectionGreeting::read(&received).map_err(io::Error::other)?
        {
            return Ok((greeting, received.split_off(consumed)));
        }
        if socket.read_buf(&mut received).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        if let Some(foreign) = Foreign::of(&received) {
            return Err(io::Error::other(foreign));
        }
    }
}

/// The exchange of votes with one peer.
struct Talk {
    port: Rc<ElectionPort>,
    peer: ServerId,
    /// False if no `server.N` line names the peer. The exchange then ends with its connection.
    is_listed: bool,
    host: Rc<Host>,
    election_port: u16,
    vote: Votes,
    calls: mpsc::Receiver<Call>,
    /// The last connect error that was logged.
    unreachable: Option<String>,
    /// The delay before the last redial.
    backoff: Duration,
}

type Connection = (TcpStream, Vec<u8>);

impl Talk {
    async fn run(&mut self) {
        let mut connection = None;
        loop {
            connection = match connection {
                Some((socket, received)) => self.converse(socket, received).await,
                None => tokio::select! {
                    call = self.calls.recv() => match call {
                        Some(call) => self.answer(call).await,
                        None => return,
                    },
                    changed = self.vote.changed() => match changed {
                        Ok(()) => self.call().await,
                        Err(_) => return,
                    },
                },
            };
            if connection.is_none() && !self.is_listed {
                return;
            }
        }
    }

    async fn answer(&mut self, call: Call) -> Option<Connection> {
        let Call::Kept(socket, received) = call else { return self.call().await };
        // The name may resolve only now that the peer runs, and may not when it is needed.
        self.host.refresh();
        Some((socket, received))
    }

    /// Calls the member. The connection is kept if this server's id is the greater one; otherwise the member calls back.
    async fn call(&mut self) -> Option<Connection> {
        match self.try_call().await {
            Ok(socket) => {
                if self.unreachable.take().is_some() {
                    tracing::info!(server = self.peer.0, "the member can be reached again");
                }
                (self.port.me > self.peer).then(|| (socket, Vec::new()))
            }
            Err(error) => {
                let why = error.to_string();
                if self.unreachable.as_ref() != Some(&why) {
                    let address = self.host.with_port(self.election_port);
                    tracing::warn!(server = self.peer.0, address, %error, "a member cannot be reached on its election port");
                }
                self.unreachable = Some(why);
                self.tell(Input::Unreachable(self.peer));
                None
            }
        }
    }

    async fn try_call(&self) -> io::Result<TcpStream> {
        let mut socket = self.host.connect(self.election_port).await?;
        let addresses = vec![self.port.own_address.clone()];
        let mut greeting = Vec::new();
        ElectionGreeting { server: self.port.me, addresses }.write(&mut greeting);
        socket.write_all(&greeting).await?;
        Ok(socket)
    }

    fn tell(&self, input: Input<node::Entry>) {
        self.port.hub.tell([Message::News(News::Agreement(input))]);
    }

    /// Says and hears whatever comes. Returns the next connection, if there is one at once.
    async fn converse(&mut self, mut socket: TcpStream, received: Vec<u8>) -> Option<Connection> {
        let begun = Instant::now();
        match self.exchange(&mut socket, received).await {
            Ok(next) => return next,
            Err(error) if error.kind() == io::ErrorKind::Other => {
                tracing::warn!(server = self.peer.0, %error, "what it says about elections cannot be read");
            }
            // It is gone, or has called anew.
            Err(_) => {}
        }
        if !self.is_listed {
            return None;
        }
        self.backoff = match begun.elapsed() < SHORT_LIVED {
            true => (2 * self.backoff).clamp(BACKOFF_MIN, BACKOFF_MAX),
            false if self.port.me < self.peer => BACKOFF_MIN,
            false => Duration::ZERO,
        };
        let is_long = self.backoff > CROSSING;
        if is_long {
            self.tell(Input::Unreachable(self.peer));
        }
        tokio::select! {
            biased;
            Some(call) = self.calls.recv() => return self.answer(call).await,
            Ok(()) = self.vote.changed(), if is_long => {}
            () = sleep(self.backoff) => {}
        }
        // If the peer is gone, this tells the election not to wait for it.
        self.call().await
    }

    async fn exchange(
        &mut self,
        socket: &mut TcpStream,
        mut received: Vec<u8>,
    ) -> io::Result<Option<Connection>> {
        configure(socket)?;
        set_tcp_user_timeout(&*socket, UNANSWERED_MS)?;
        // It may have forgotten what it was told on the last connection.
        self.vote.mark_changed();
        let begun = Instant::now();
        loop {
            self.hear(&mut received)?;
            tokio::select! {
                biased;
                call = self.calls.recv() => match call {
                    Some(call @ Call::Kept(..)) => return Ok(self.answer(call).await),
                    // It has lost its end of this connection, unless it called before that was made.
                    Some(Call::Back) if begun.elapsed() > CROSSING => return Ok(self.call().await),
                    Some(Call::Back) => {}
                    None => return Ok(None),
                },
                changed = self.vote.changed() => {
                    changed.map_err(io::Error::other)?;
                    self.say(socket).await?;
                    if !self.is_listed {
                        sleep(UNLISTED_VOTE_INTERVAL).await;
                    }
                }
                read = socket.read_buf(&mut received) => {
                    if read? == 0 {
                        return Err(io::ErrorKind::UnexpectedEof.into());
                    }
                }
            }
        }
    }

    async fn say(&mut self, socket: &mut TcpStream) -> io::Result<()> {
        let Some(said) = *self.vote.borrow_and_update() else { return Ok(()) };
        let Notification { state, vote, round } = said;
        let notification = ElectionNotification {
            state: state as i32,
            leader: vote.leader,
            zxid: vote.zxid,
            round,
            peer_epoch: vote.epoch,
            config: Some(self.port.config.clone()),
        };
        let mut frame = Vec::new();
        let start = begin_frame(&mut frame);
        notification.write(&mut frame);
        end_frame(&mut frame, start);
        let patience = Duration::from_millis(GREETING_MS);
        timeout(patience, socket.write_all(&frame)).await.map_err(io::Error::other)?
    }

    /// Takes the notifications that have come.
    fn hear(&self, received: &mut Vec<u8>) -> io::Result<()> {
        let mut frames = Frames::new(received, Limits::new(NOTIFICATION_BYTES_MAX, 0));
        let unreadable =
            |error| Foreign::of(received).map_or_else(|| io::Error::other(error), io::Error::other);
        while let Some(payload) = frames.next_frame().map_err(unreadable)? {
            match ElectionNotification::read(payload) {
                Ok(said) => self.tell(Input::Notified(self.peer, notification(&said))),
                Err(error) => {
                    tracing::warn!(server = self.peer.0, %error, "a notification is left out");
                }
            }
        }
        received.drain(..frames.consumed());
        Ok(())
    }
}
