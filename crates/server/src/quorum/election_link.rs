//! The exchange of votes with one peer, over one connection at a time.
//!
//! The task of a member lives as long as the member is listed. That of another server ends with its
//! connection. A connection gets here only once its server is admitted.

use std::cell::RefCell;
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use base::{ServerId, Zxid};
use bytes::{Buf, BytesMut};
use engine::{Caller, Contest, Ground};
use node::zab::{IdentityReport, Input, Membership, Notification, State};
use node::{PeerInput, WrongProtocol, decode_notification, encode_notification};
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, sleep_until, timeout};
use wire::{
    ElectionGreeting, ElectionNotification, Frames, Limits, NOTIFICATION_BYTES_MAX, Pass,
    begin_frame, end_frame,
};

use super::auth::{PeerAuth, reject_unexpected_sasl};
use super::directory::{Directory, describe, election_address};
use super::gate::Gate;
use super::rival::{Call, PROBE_TIMEOUT_MS, Rival, identify};
use super::visitor::Visitor;
use crate::config::MultiAddress;
use crate::driver::Driver;
use crate::driver::membership::MembershipView;
use crate::net::dialer::Endpoint;
use crate::net::transport::Transport;

/// Timeout for writing a vote.
pub(super) const WRITE_TIMEOUT: Duration = Duration::from_secs(5);

/// How long sent data may remain unacknowledged before the connection is closed. After a long
/// outage TCP would retransmit only minutes later; a new connection delivers the vote at once.
const TCP_USER_TIMEOUT_MS: u32 = 10_000;

/// A callback request that arrives this soon after a connection was made predates that connection.
const CALLBACK_RACE_WINDOW: Duration = Duration::from_millis(100);

/// How long a server waits for a callback, before it votes on the connection that has requested it.
const CALLBACK_WAIT: Duration = Duration::from_secs(1);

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

type Votes = watch::Receiver<Option<Notification>>;

/// An inbound connection from a peer.
pub(super) enum Inbound {
    /// A connection that is kept: the peer has the greater id, or was a visitor.
    Established(Call),
    /// The peer has the smaller id, and asks this server to connect to it. Includes the addresses
    /// in its greeting.
    CallbackRequest(Caller, Vec<Endpoint>),
}

/// The state that the tasks of all peers share.
pub(super) struct LinkContext {
    pub(super) auth: Rc<PeerAuth>,
    pub(super) driver: Arc<Driver>,
    pub(super) directory: Rc<Directory>,
    pub(super) gate: Rc<Gate>,
    /// Takes the connections to servers that are not admitted.
    pub(super) visitors: mpsc::Sender<Visitor>,
    pub(super) me: ServerId,
    /// `reconfigEnabled`: a member may have moved while this server was away.
    pub(super) is_dynamic: bool,
    pub(super) multi_address: MultiAddress,
}

impl LinkContext {
    /// Records that the ensemble exists, if the vote shows a leader or data.
    pub(super) fn record_ensemble_in(&self, vote: &ElectionNotification) {
        if let Some(links) = &self.driver.links
            && (claims_data(vote) || decode_notification(vote).state != State::Looking)
        {
            links.admission.record_ensemble_seen();
        }
    }

    /// Records that `peer` has voted, or has turned out to be absent.
    fn record_asked(&self, peer: ServerId) {
        if let Some(links) = self.driver.links.as_ref().filter(|_| self.directory.is_listed(peer)) {
            links.admission.record_asked(peer);
        }
    }

    /// A rehearsal turns a refused TLS handshake into a finding.
    fn rehearse_if_refused(&self, error: &io::Error) {
        if let Some(links) =
            self.driver.links.as_ref().filter(|_| error.kind() == io::ErrorKind::InvalidData)
        {
            links.rehearsals.request();
        }
    }
}

/// True if the sender of the vote has data, or may have once it has loaded its files.
pub(super) fn claims_data(vote: &ElectionNotification) -> bool {
    vote.zxid > Zxid::ZERO || report_in(vote).is_some_and(|it| it.has_data || it.is_loading)
}

/// True if the sender runs Apache ZooKeeper or release 0.4.0. A server that is loading its files
/// shows that only with its next vote.
fn is_from_legacy_server(vote: &ElectionNotification) -> bool {
    report_in(vote).is_none_or(|it| !it.knows_secret && !it.is_loading)
}

fn report_in(vote: &ElectionNotification) -> Option<IdentityReport> {
    vote.identity.as_deref()?.parse().ok()
}

/// The last failure of a connection with one peer that was logged. A vote from the peer clears it.
#[derive(Default)]
struct LastFailure(RefCell<Option<String>>);

impl LastFailure {
    fn log(&self, peer: ServerId, error: &io::Error) {
        let event = match error.kind() {
            io::ErrorKind::Other => "malformed election message",
            // With TLS 1.3, the refusal of this server's certificate arrives after the handshake.
            io::ErrorKind::InvalidData => "TLS failed on the election port",
            // The peer is down or has reconnected.
            _ => return,
        };
        let cause = Some(error.to_string());
        if self.0.replace(cause.clone()) != cause {
            tracing::warn!(server = peer.0, %error, "{event}");
        }
    }
}

/// The state of one peer's task.
pub(super) struct ElectionLink {
    context: Rc<LinkContext>,
    peer: ServerId,
    vote: Votes,
    inbound: mpsc::Receiver<Inbound>,
    view: watch::Receiver<MembershipView>,
    /// The addresses in the peer's last callback request.
    claimed: Vec<Endpoint>,
    /// The last connect error that was logged.
    unreachable: Option<String>,
    failure: LastFailure,
    /// The delay before the last redial.
    backoff: Duration,
    /// The server that has opened the last inbound connection that was kept, or that was dialed at
    /// its line.
    caller: Option<Caller>,
    /// Why the server of the current or the last connection is admitted.
    ground: Ground,
    rival: Rival,
}

type Connection = (Transport, BytesMut);

/// Connects to an election port, sends the greeting, and authenticates. Returns the connection and
/// the endpoint that has answered.
pub(super) async fn dial_and_greet(
    directory: &Directory,
    auth: &PeerAuth,
    me: ServerId,
    multi_address: MultiAddress,
    endpoints: &[Endpoint],
) -> io::Result<(Connection, Endpoint)> {
    let (transport, endpoint) = directory.dial(endpoints).await?;
    let addresses = directory.view.borrow().own.peers.iter().map(election_address).collect();
    let greeting = ElectionGreeting { server: me, addresses };
    let mut bytes = Vec::new();
    match multi_address.is_enabled {
        true => greeting.write_v2(&mut bytes),
        false => greeting.write(&mut bytes),
    }
    transport.write_all(bytes).await?;
    let received = auth.initiate(&transport, endpoint.host.name()).await?;
    Ok(((transport, received), endpoint))
}

pub(super) fn frame_notification(
    notification: Notification,
    membership: &Membership,
    identity: Option<&IdentityReport>,
    pass: Option<Pass>,
) -> Vec<u8> {
    let mut frame = Vec::new();
    let start = begin_frame(&mut frame);
    let message = encode_notification(notification, membership, identity);
    ElectionNotification { pass, ..message }.write(&mut frame);
    end_frame(&mut frame, start);
    frame
}

impl ElectionLink {
    pub(super) fn new(
        context: Rc<LinkContext>,
        peer: ServerId,
        vote: Votes,
        inbound: mpsc::Receiver<Inbound>,
    ) -> ElectionLink {
        let view = context.directory.view.clone();
        ElectionLink {
            context,
            peer,
            vote,
            inbound,
            view,
            claimed: Vec::new(),
            unreachable: None,
            failure: LastFailure::default(),
            backoff: Duration::ZERO,
            caller: None,
            ground: Ground::Unchecked,
            rival: Rival::default(),
        }
    }

    pub(super) async fn run(&mut self) {
        let mut connection = None;
        while connection.is_some() || self.is_listed() || !self.inbound.is_empty() {
            connection = match connection {
                Some((transport, received)) => self.run_connection(transport, received).await,
                None => tokio::select! {
                    biased;
                    Some(call) = self.inbound.recv() => self.handle_inbound(call).await,
                    Ok(()) = self.view.changed() => None,
                    Ok(()) = self.vote.changed() => self.connect().await,
                    else => return,
                },
            };
        }
    }

    fn is_listed(&self) -> bool {
        self.context.directory.is_listed(self.peer)
    }

    fn listed_endpoints(&self) -> Vec<Endpoint> {
        self.context.directory.endpoints(self.peer, |peer| peer.election_port)
    }

    /// The election addresses in the peer's committed line, if it has one.
    fn committed_addresses(&self) -> Option<Vec<(String, u16)>> {
        let view = self.view.borrow();
        let peers = &view.membership.committed.addresses.get(&self.peer)?.peers;
        Some(peers.iter().map(|peer| (peer.host.clone(), peer.election_port)).collect())
    }

    async fn handle_inbound(&mut self, call: Inbound) -> Option<Connection> {
        match call {
            Inbound::Established(call) => Some(self.keep(call)),
            Inbound::CallbackRequest(_, claimed) => {
                self.claimed = claimed;
                self.connect().await
            }
        }
    }

    fn keep(&mut self, Call { caller, transport, received, ground }: Call) -> Connection {
        self.caller = Some(caller);
        self.ground = ground;

        // The name may resolve only now that the peer runs, and may fail later, so cache its
        // addresses.
        for endpoint in self.listed_endpoints() {
            endpoint.host.refresh();
        }
        (transport, received)
    }

    /// Keeps a connection that this server has made to an address of the peer's line.
    fn keep_dialed(&mut self, connection: Connection) -> Connection {
        let directory = &self.context.directory;
        let listed = directory.election_addresses(self.peer);
        self.caller = identify(&connection.0, self.peer, listed, directory).ok();
        self.ground = Ground::Address;
        connection
    }

    /// Connects to the peer. The connection is kept if this server has the greater id; otherwise
    /// the peer connects back.
    async fn connect(&mut self) -> Option<Connection> {
        let listed = self.listed_endpoints();
        let mut endpoints = listed.clone();
        if endpoints.is_empty() || self.context.is_dynamic {
            let claimed = std::mem::take(&mut self.claimed).into_iter();
            endpoints.extend(claimed.filter(|it| !endpoints.contains(it)).collect::<Vec<_>>());
        }

        let LinkContext { directory, auth, me, multi_address, .. } = &*self.context;
        match dial_and_greet(directory, auth, *me, *multi_address, &endpoints).await {
            Ok((connection, endpoint)) => {
                if self.unreachable.take().is_some() {
                    tracing::info!(server = self.peer.0, "peer reachable again");
                }

                match (self.context.me > self.peer, listed.contains(&endpoint)) {
                    (true, true) => Some(self.keep_dialed(connection)),
                    (true, false) => self.check_claimed(connection, &endpoint),
                    (false, true) => self.wait_for_callback(connection).await,
                    (false, false) => None,
                }
            }
            Err(error) => {
                self.context.rehearse_if_refused(&error);
                let why = error.to_string();
                if self.unreachable.as_ref() != Some(&why) {
                    let address = describe(&endpoints);
                    let server = self.peer.0;
                    tracing::warn!(
                        server, address, %error,
                        phrase = format!("Cannot open channel to {server} at election address /{address}"),
                        "cannot connect to peer's election port"
                    );
                }

                self.unreachable = Some(why);
                self.report_unreachable();
                None
            }
        }
    }

    /// Returns the peer's callback, or else the connection that has requested it. The peer cannot
    /// call back while this server's name has its old address.
    ///
    /// Java and 0.4.0 close the request. Until then it must stay open, because Java still writes
    /// after the TLS handshake, and would fail on a closed socket before it reads the greeting.
    async fn wait_for_callback(&mut self, request: Connection) -> Option<Connection> {
        let (transport, mut received) = request;
        let deadline = tokio::time::Instant::now() + CALLBACK_WAIT;

        while received.len() < NOTIFICATION_BYTES_MAX as usize {
            tokio::select! {
                biased;
                Some(Inbound::Established(call)) = self.inbound.recv() => return Some(self.keep(call)),
                () = sleep_until(deadline) => break,
                read = transport.read_more(&mut received) => if let Err(error) = read {
                    // A proxy in front of a dead peer closes it too.
                    self.context.record_asked(self.peer);
                    self.failure.log(self.peer, &error);
                    self.context.rehearse_if_refused(&error);
                    return None;
                },
            }
        }

        Some(self.keep_dialed((transport, received)))
    }

    /// Returns a connection to an address that a caller has named, if the server there is admitted
    /// at once. Otherwise that server becomes a visitor, and the peer itself was not reached.
    fn check_claimed(&mut self, connection: Connection, at: &Endpoint) -> Option<Connection> {
        let (transport, received) = connection;
        let LinkContext { directory, gate, visitors, .. } = &*self.context;
        let caller = identify(&transport, self.peer, vec![at.to_string()], directory).ok()?;
        let visitor = Visitor { server: self.peer, caller, transport, received };

        if let Some(ground) = gate.admit_at_once(visitor.claim(None)) {
            return Some(self.keep(visitor.into_call(ground)));
        }

        // If the queue is full, the server asks for another callback.
        let _ = visitors.try_send(visitor);
        self.report_unreachable();
        None
    }

    fn report_unreachable(&self) {
        self.context.record_asked(self.peer);
        self.context.driver.submit([PeerInput::Zab(Input::Unreachable(self.peer)).into()]);
    }

    /// Exchanges votes until the connection ends, then redials with backoff. Returns the next
    /// connection, if there is one.
    async fn run_connection(
        &mut self,
        transport: Transport,
        received: BytesMut,
    ) -> Option<Connection> {
        let started = Instant::now();
        let ended = self.exchange(&transport, received).await;
        let waiting = self.rival.take();
        match ended {
            Ok(next) => return next,
            Err(error) => {
                self.failure.log(self.peer, &error);
                self.context.rehearse_if_refused(&error);
            }
        }

        if let Some(call) = waiting {
            return Some(self.keep(call));
        }
        if !self.is_listed() {
            self.report_unreachable();
            return None;
        }

        self.backoff = match started.elapsed() < SHORT_LIVED {
            true => (2 * self.backoff).clamp(BACKOFF_MIN, BACKOFF_MAX),
            false if self.context.me < self.peer => BACKOFF_MIN,
            false => Duration::ZERO,
        };
        let is_long = self.backoff > CALLBACK_RACE_WINDOW;
        if is_long {
            self.report_unreachable();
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
        transport.set_user_timeout(self.user_timeout_ms())?;
        let mut addresses = self.committed_addresses();

        // Resend the vote: the peer may have restarted or missed it.
        self.vote.mark_changed();
        let started = Instant::now();

        loop {
            self.receive_votes(&mut received)?;
            tokio::select! {
                biased;
                call = self.inbound.recv() => match call {
                    Some(Inbound::Established(call)) => {
                        if let Some(call) = self.contest(call, transport)? {
                            return Ok(Some(self.keep(call)));
                        }
                    }
                    // The peer has lost its end of this connection, unless its request predates the
                    // connection.
                    Some(Inbound::CallbackRequest(caller, _)) if started.elapsed() > CALLBACK_RACE_WINDOW => {
                        return Ok(self.call_back_again(&caller, transport).await);
                    }
                    Some(Inbound::CallbackRequest(..)) => {}
                    None => return Ok(None),
                },
                () = self.rival.expired() => {
                    self.rival.refuse(self.peer, self.caller.as_ref());
                    transport.set_user_timeout(self.user_timeout_ms())?;
                }
                Ok(()) = self.view.changed() => {
                    let old = std::mem::replace(&mut addresses, self.committed_addresses());
                    // Another machine may have taken over the id. The next vote dials it.
                    if old.zip(addresses.as_ref()).is_some_and(|(old, new)| old != *new) {
                        return Ok(None);
                    }
                    transport.set_user_timeout(self.user_timeout_ms())?;
                }
                changed = self.vote.changed() => {
                    changed.map_err(io::Error::other)?;
                    self.send_vote(transport).await?;
                    if !self.is_listed() {
                        sleep(UNLISTED_VOTE_INTERVAL).await;
                    }
                }
                read = transport.read_more(&mut received) => read?,
            }
        }
    }

    /// Returns a call that replaces the current connection at once. Any other is refused, or is held
    /// while that connection is probed.
    fn contest(&mut self, call: Call, current: &Transport) -> io::Result<Option<Call>> {
        // A stranger may have posed as a legacy member that has been upgraded since.
        let is_better_proven = self.ground == Ground::Legacy && call.ground.is_proof();
        let wins = |caller: &Caller| caller.contest(&call.caller) == Contest::Replace;
        if is_better_proven || self.caller.as_ref().is_none_or(wins) {
            return Ok(Some(call));
        }
        if self.rival.hold(call) {
            current.set_user_timeout(PROBE_TIMEOUT_MS)?;
            self.vote.mark_changed();
        }
        Ok(None)
    }

    /// Handles a callback request while there is a connection. Only the listed addresses are dialed,
    /// because the caller may be a second server with the peer's id. If none of them answers, the
    /// caller's next request finds no connection, and its own addresses are dialed too.
    async fn call_back_again(
        &mut self,
        caller: &Caller,
        current: &Transport,
    ) -> Option<Connection> {
        let directory = &self.context.directory;
        let listed = directory.election_addresses(self.peer);
        if let Ok(first) = identify(current, self.peer, listed, directory) {
            self.rival.record_callback(self.peer, &first, caller);
        }
        self.connect().await
    }

    /// A peer with several addresses may be reachable at another one, so it gets less time (C-099).
    fn user_timeout_ms(&self) -> u32 {
        let has_several = self.committed_addresses().is_some_and(|all| all.len() > 1);
        let timeout_ms = self.context.multi_address.check_timeout_ms.filter(|_| has_several);
        timeout_ms.unwrap_or(TCP_USER_TIMEOUT_MS)
    }

    async fn send_vote(&mut self, transport: &Transport) -> io::Result<()> {
        let Some(message) = *self.vote.borrow_and_update() else { return Ok(()) };
        let identity = self.context.driver.links.as_ref().and_then(|it| it.identity.lock().clone());
        let pass = self.ground.is_proof().then(|| self.context.gate.pass_for(self.peer));
        let frame =
            frame_notification(message, &self.view.borrow().membership, identity.as_ref(), pass);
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
                    self.failure.0.take();
                    if let Some(links) = &self.context.driver.links {
                        links.rehearsals.record_vote(self.peer, is_from_legacy_server(&message));
                    }

                    self.context.gate.record_vote(self.peer, &message);
                    self.context.record_ensemble_in(&message);
                    self.context.record_asked(self.peer);

                    let membership = message.config.as_deref().unwrap_or_default();
                    super::invalid_membership::check_text(self.peer, membership);
                    self.context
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
