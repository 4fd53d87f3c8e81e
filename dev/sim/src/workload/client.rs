//! A simulated client that issues random operations on the real session state machine, and records
//! its history for the checkers.

use std::collections::BTreeSet;

use base::{Prng, Zxid};
use session::{Effect, Input, RequestId, Session, Settings, State};
use wire::{Limits, Record, RequestHeader, begin_frame, end_frame};

use crate::history::keeper::KeeperOperation;
use crate::history::operation::{Operation, USER_CREDENTIALS};
use crate::history::reconfig::OPERATOR_CREDENTIALS;
use crate::history::{SessionEvent, SessionHistory};
use crate::model::ms;
use crate::model::network::LinkId;
use crate::plan::TIMEOUT_MS;
use crate::workload::sim_client::{ClientAction, ClientEvent, SimClient};

/// One client never writes, and another is so idle that pings keep its session alive. The server's
/// core sees no traffic from either.
const READ_ONLY_CLIENT: usize = 2;
const IDLE_CLIENT: usize = 5;

/// A client that issues random operations. When its session ends, it opens a new one.
pub struct Client {
    number: usize,
    /// The number of servers.
    servers: usize,
    /// The `digest` credentials, if the client authenticates.
    credentials: Option<&'static str>,
    session: Session,
    link: Option<LinkId>,
    prng: Prng,
    is_for_java: bool,
    uses_keeper: bool,
    request_count: u64,
    /// A request to send after closeSession, which a well-behaved client would not do.
    after_close: Vec<u8>,
    /// Connections that earlier sessions dropped because of a protocol violation.
    protocol_errors: usize,
    losses: ConnectionLosses,
    /// The history of the current session.
    history: SessionHistory,
    past_sessions: Vec<SessionHistory>,
}

/// Tracks a session's connection losses for the liveness check.
#[derive(Default)]
struct ConnectionLosses {
    /// True while a handshake is unanswered.
    is_handshaking: bool,
    /// True if a handshake was abandoned since the last loss. It may still reach its server, which
    /// then owns the session. The newer connection is then closed at its first write, however late
    /// that is (Java: `SessionMovedException`).
    has_abandoned_handshake: bool,
    /// The time of the last loss that an abandoned handshake does not explain.
    last_us: Option<u64>,
}

impl ConnectionLosses {
    fn record(&mut self, effect: &Effect, now_us: u64) {
        match effect {
            Effect::Connect(_) => self.is_handshaking = true,
            Effect::Changed(State::Connected(_)) => self.is_handshaking = false,
            Effect::Disconnect => self.has_abandoned_handshake |= self.is_handshaking,
            Effect::Changed(State::Suspended) if self.has_abandoned_handshake => {
                self.has_abandoned_handshake = false
            }
            Effect::Changed(State::Suspended) => self.last_us = Some(now_us),
            Effect::Changed(_) | Effect::Probe(_) | Effect::Done(..) | Effect::Fired(_) => {}
        }
    }
}

impl Client {
    /// Creates client `number` for an ensemble of `servers` servers.
    #[must_use]
    pub fn new(number: usize, servers: usize, seed: u64, now_ms: i64) -> Client {
        let credentials = (number % 2 == 1).then_some(USER_CREDENTIALS);
        Client::with_credentials(number, servers, credentials, seed, now_ms)
    }

    /// Leaves out setACL and `sync`, for which the checkers expect more than Apache ZooKeeper does.
    /// Java uses the old ACL while a setACL is in flight (C-027), and its leader can answer a
    /// `sync` ahead of its commits.
    #[must_use]
    pub fn for_java(self) -> Client {
        Client { is_for_java: true, ..self }
    }

    /// Sets whether half of the operations are ClickHouse Keeper's.
    pub(crate) fn with_keeper(self, uses_keeper: bool) -> Client {
        Client { uses_keeper, ..self }
    }

    /// Creates a client of the super user, which by itself only reads the configuration.
    pub(crate) fn operator(number: usize, servers: usize, seed: u64) -> Client {
        Client::with_credentials(number, servers, Some(OPERATOR_CREDENTIALS), seed, 0)
    }

    fn with_credentials(
        number: usize,
        servers: usize,
        credentials: Option<&'static str>,
        seed: u64,
        now_ms: i64,
    ) -> Client {
        let mut prng = Prng::new(seed);
        let is_authenticated = credentials == Some(USER_CREDENTIALS);
        Client {
            number,
            credentials,
            session: session(servers, credentials, &mut prng, now_ms),
            servers,
            link: None,
            prng,
            is_for_java: false,
            uses_keeper: false,
            request_count: 0,
            after_close: Vec::new(),
            protocol_errors: 0,
            losses: ConnectionLosses::default(),
            history: SessionHistory { is_authenticated, ..SessionHistory::default() },
            past_sessions: Vec::new(),
        }
    }

    /// The history of the current session.
    #[must_use]
    pub fn history(&self) -> &SessionHistory {
        &self.history
    }

    /// A value for the next request that no other request has. A quota znode accepts it too.
    fn next_name(&self) -> String {
        format!("{}={}", self.number, self.request_count + 1)
    }

    fn is_connected(&self) -> bool {
        matches!(self.session.state(), State::Connected(_))
    }

    /// True if a request issued before `before_us` has not completed.
    fn has_pending_before(&self, before_us: u64) -> bool {
        let mut waiting = BTreeSet::new();
        for (at_us, observed) in &self.history.events {
            match observed {
                SessionEvent::Requested(request_id, _) if *at_us < before_us => {
                    waiting.insert(*request_id)
                }
                SessionEvent::Completed(request_id, _) => waiting.remove(request_id),
                SessionEvent::Requested(..)
                | SessionEvent::WatchFired(_)
                | SessionEvent::StateChanged(_) => false,
            };
        }
        !waiting.is_empty()
    }
}

impl SimClient for Client {
    /// Also records the session's events in the history.
    fn poll_action(&mut self, now_us: u64) -> Option<ClientAction> {
        while let Some(effect) = self.session.poll_effect() {
            self.losses.record(&effect, now_us);
            let observed = match effect {
                Effect::Connect(server) => return Some(ClientAction::Connect(server)),
                Effect::Disconnect => match self.link.take() {
                    Some(link) => return Some(ClientAction::Disconnect(link)),
                    None => continue,
                },
                // This client accepts no read-only session.
                Effect::Probe(_) => continue,
                Effect::Done(request_id, outcome) => SessionEvent::Completed(request_id, outcome),
                Effect::Fired(event) => SessionEvent::WatchFired(event),
                Effect::Changed(state) => SessionEvent::StateChanged(state),
            };
            self.history.events.push((now_us, observed));
        }
        let mut output = self.session.take_output();
        output.append(&mut self.after_close);
        if let Some(link) = self.link.filter(|_| !output.is_empty()) {
            return Some(ClientAction::Send(link, output));
        }
        if self.session.state().is_terminal() {
            let is_authenticated = self.history.is_authenticated;
            let next = SessionHistory { is_authenticated, ..SessionHistory::default() };
            self.past_sessions.push(std::mem::replace(&mut self.history, next));
            self.losses = ConnectionLosses::default();
            self.protocol_errors += self.session.protocol_errors();
            self.session = session(self.servers, self.credentials, &mut self.prng, ms(now_us));
            return self.poll_action(now_us);
        }
        None
    }

    fn on_link_assigned(&mut self, link: LinkId) {
        self.link = Some(link);
    }

    fn links(&self) -> Vec<LinkId> {
        self.link.into_iter().collect()
    }

    fn has_link(&self, link: LinkId) -> bool {
        self.link == Some(link)
    }

    fn handle(&mut self, now_us: u64, event: ClientEvent<'_>) {
        let input = match event {
            ClientEvent::Connected(_) => Input::Connected,
            ClientEvent::Received(_, bytes) => Input::Received(bytes),
            ClientEvent::Disconnected(_) => {
                self.link = None;
                Input::Disconnected
            }
            ClientEvent::TimePassed => Input::TimePassed,
        };
        self.session.handle(ms(now_us), input);
    }

    fn due_us(&self) -> Option<u64> {
        Some(u64::try_from(self.session.poll_timeout()?).unwrap_or(0) * 1000)
    }

    fn zxid(&self) -> Zxid {
        self.session.zxid()
    }

    /// Issues a random operation, unless the session's queue is full.
    fn issue_request(&mut self, now_us: u64) {
        if self.credentials == Some(OPERATOR_CREDENTIALS) {
            if self.prng.one_in(4) {
                self.submit(now_us, Operation::GetConfig);
            }
            return;
        }
        if self.number == IDLE_CLIENT && !self.prng.one_in(32) {
            self.request_count += 1;
            return;
        }
        let name = self.next_name();
        let mut operation = match self.uses_keeper && self.prng.one_in(2) {
            true => KeeperOperation::random(&mut self.prng, &name),
            false => Operation::random(&mut self.prng, &name),
        };
        while (self.number == READ_ONLY_CLIENT && operation.is_write())
            || (self.is_for_java && matches!(operation, Operation::SetAcl { .. } | Operation::Sync))
        {
            operation = Operation::random(&mut self.prng, &name);
        }
        self.submit(now_us, operation);
    }

    fn submit(&mut self, now_us: u64, operation: Operation) {
        self.request_count += 1;
        let request_id = RequestId(self.request_count);
        if self.session.submit(ms(now_us), request_id, operation.request()).is_ok() {
            self.history.events.push((now_us, SessionEvent::Requested(request_id, operation)));
        }
    }

    /// Sends a write, closes the session, and sends another write after the close.
    fn close_session(&mut self, now_us: u64) {
        if !self.is_connected() {
            return;
        }
        let name = self.next_name();
        self.submit(now_us, Operation::final_ephemeral(&name));
        self.session.handle(ms(now_us), Input::Closed);
        let late = Operation::final_ephemeral(&format!("{name} late")).request();
        let start = begin_frame(&mut self.after_close);
        RequestHeader { xid: i32::MAX, op: late.op.code() }.write(&mut self.after_close);
        self.after_close.extend(late.body);
        end_frame(&mut self.after_close, start);
    }

    fn on_pause(&mut self, _: u64) {}

    fn on_unresponsive(&mut self) {}

    fn final_violation(
        &self,
        quiet_us: u64,
        issued_before_us: u64,
    ) -> Option<(&'static str, String)> {
        let violation = |rule, what: &str| Some((rule, format!("client {} {what}", self.number)));
        if self.protocol_errors + self.session.protocol_errors() > 0 {
            return violation("protocol", "saw a protocol violation");
        }
        if !self.is_connected() || self.losses.last_us >= Some(quiet_us) {
            return violation("liveness", "is disconnected after the faults have stopped");
        }
        if self.has_pending_before(issued_before_us) {
            return violation("liveness", "still waits for a reply after the faults have stopped");
        }
        None
    }

    fn take_histories(&mut self) -> Vec<SessionHistory> {
        let mut histories = std::mem::take(&mut self.past_sessions);
        histories.push(std::mem::take(&mut self.history));
        histories
    }
}

fn session(servers: usize, credentials: Option<&str>, prng: &mut Prng, now_ms: i64) -> Session {
    let settings = Settings {
        servers,
        timeout_ms: TIMEOUT_MS,
        requests_max: 64,
        // No connect timeout: the simulation's liveness check catches a client that is stuck.
        connect_timeout_ms: i64::MAX,
        may_be_read_only: false,
        limits: Limits::default(),
    };
    let mut session = Session::new(settings, prng.bits(), now_ms);
    if let Some(credentials) = credentials {
        session.authenticate(now_ms, "digest", credentials.as_bytes());
    }
    session
}
