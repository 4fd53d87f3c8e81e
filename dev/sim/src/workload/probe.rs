//! A client that stays with one server, and reports what that server does for it.
//!
//! Each connection has a new session. A probe speaks the wire protocol itself, because a real
//! session picks its server and its ping interval. It also checks the rule `read-only`: a
//! connection refuses writes if and only if its handshake was read-only, and always answers reads.

use std::collections::VecDeque;

use base::{Prng, SessionId, Zxid};
use wire::{
    ConnectRequest, ConnectResponse, ErrorCode, Frames, Limits, OpCode, Reader, Record,
    ReplyHeader, RequestHeader, begin_frame, end_frame, session_password,
};

use super::sim_client::{ClientAction, ClientEvent, SimClient};
use crate::checkers::progress::Observation;
use crate::history::SessionHistory;
use crate::history::operation::Operation;
use crate::model::network::LinkId;
use crate::plan::{ProbeRole, TIMEOUT_MS};

/// The time between two requests of a writer, and between two connections.
const INTERVAL_US: u64 = 250_000;

/// The session timeouts of the probes that do not write.
const TIMEOUTS_MS: [i32; 4] = [4000, 10_000, 10_000, 30_000];

const EVENT_XID: i32 = -1;
const PING_XID: i32 = -2;

/// One connection, and its session.
#[derive(Default)]
struct Connection {
    link: Option<LinkId>,
    /// `NONE` until the handshake is answered.
    session: SessionId,
    is_read_only: bool,
    timeout_ms: i32,
    /// The time from one request or ping to the next.
    interval_us: u64,
    /// When the probe dies.
    ends_us: Option<u64>,
    sent_us: u64,
    /// The request without a reply. The handshake counts as `CreateSession`.
    pending: Option<OpCode>,
    seen: Zxid,
    unread: Vec<u8>,
}

pub(crate) struct Probe {
    role: ProbeRole,
    server: usize,
    prng: Prng,
    connection: Connection,
    /// When the probe connects, sends, or gives up on its pending request.
    due_us: u64,
    last_xid: i32,
    actions: VecDeque<ClientAction>,
    observations: VecDeque<Observation>,
    violation: Option<String>,
}

impl Probe {
    pub(crate) fn new(role: ProbeRole, server: usize, seed: u64) -> Probe {
        Probe {
            role,
            server,
            prng: Prng::new(seed),
            connection: Connection::default(),
            due_us: 0,
            last_xid: 0,
            actions: VecDeque::new(),
            observations: VecDeque::new(),
            violation: None,
        }
    }

    fn connect(&mut self, now_us: u64) {
        let writes = matches!(self.role, ProbeRole::Writer | ProbeRole::ReadOnly);
        let timeout_ms =
            if writes { TIMEOUT_MS } else { TIMEOUTS_MS[self.prng.pick(TIMEOUTS_MS.len())] };
        // From 10% to 95% of the timeout.
        let ping_us = u64::from(timeout_ms.unsigned_abs()) * (100 + self.prng.below(851));
        let dies = self.role == ProbeRole::Dying;
        self.connection = Connection {
            timeout_ms,
            interval_us: if writes { INTERVAL_US } else { ping_us },
            ends_us: dies.then(|| now_us + 1_000_000 + self.prng.below(8_000_000)),
            ..Connection::default()
        };
        self.await_reply(now_us, OpCode::CreateSession);
        self.actions.push_back(ClientAction::Connect(self.server));
    }

    fn await_reply(&mut self, now_us: u64, op: OpCode) {
        (self.connection.pending, self.connection.sent_us) = (Some(op), now_us);
        self.due_us = now_us + u64::from(self.connection.timeout_ms.unsigned_abs()) * 2000 / 3;
    }

    fn send_frame(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        let mut bytes = Vec::new();
        let start = begin_frame(&mut bytes);
        write(&mut bytes);
        end_frame(&mut bytes, start);
        self.actions.extend(self.connection.link.map(|link| ClientAction::Send(link, bytes)));
    }

    fn send_handshake(&mut self) {
        let password = session_password(SessionId::NONE);
        let request = ConnectRequest {
            protocol_version: 0,
            last_zxid_seen: Zxid::ZERO,
            timeout_ms: self.connection.timeout_ms,
            session: SessionId::NONE,
            password: Some(&password),
            read_only: Some(self.role == ProbeRole::ReadOnly),
        };
        self.send_frame(|out| request.write(out));
    }

    fn send_request(&mut self, now_us: u64, operation: &Operation) {
        self.last_xid += 1;
        let (xid, request) = (self.last_xid, operation.request());
        self.send_frame(|out| {
            RequestHeader { xid, op: request.op.code() }.write(out);
            out.extend_from_slice(&request.body);
        });
        self.await_reply(now_us, request.op);
    }

    fn send_next(&mut self, now_us: u64) {
        let path = "/".into();
        match self.role {
            ProbeRole::ReadOnly if self.prng.one_in(2) => {
                self.send_request(now_us, &Operation::GetData { path, watch: false });
            }
            ProbeRole::Writer | ProbeRole::ReadOnly => {
                let data = format!("probe {}:{}", self.server, self.last_xid);
                self.send_request(now_us, &Operation::SetData { path, data, version: -1 });
            }
            ProbeRole::Watcher | ProbeRole::Dying => {
                let header = RequestHeader { xid: PING_XID, op: OpCode::Ping.code() };
                self.send_frame(|out| header.write(out));
                self.await_reply(now_us, OpCode::Ping);
            }
        }
    }

    /// Gives up the session. Without `closes`, the server is not notified.
    fn disconnect(&mut self, now_us: u64, closes: bool) {
        let link = std::mem::take(&mut self.connection).link;
        self.actions.extend(link.filter(|_| closes).map(ClientAction::Disconnect));
        self.due_us = now_us + INTERVAL_US;
        if self.role == ProbeRole::Watcher {
            self.observations.push_back(Observation::WatchLost);
        }
    }

    fn receive(&mut self, now_us: u64, bytes: &[u8]) {
        let mut unread = std::mem::take(&mut self.connection.unread);
        unread.extend_from_slice(bytes);
        let mut frames = Frames::new(&unread, Limits::default());
        while let Some(payload) = frames.next_frame().expect("a server's frame is valid") {
            match self.connection.session {
                SessionId::NONE => self.read_handshake(now_us, payload),
                _ => self.read_reply(payload),
            }
        }
        self.connection.unread = unread[frames.consumed()..].to_vec();
    }

    fn read_handshake(&mut self, now_us: u64, payload: &[u8]) {
        let ConnectResponse { session, timeout_ms, read_only, .. } =
            ConnectResponse::decode(payload, Limits::default()).expect("a handshake decodes");
        if session == SessionId::NONE {
            return;
        }
        self.connection.session = session;
        self.connection.is_read_only = read_only == Some(true);
        let sent_us = self.connection.sent_us;
        self.observations.push_back(Observation::Connected { session, timeout_ms, sent_us });
        if self.role == ProbeRole::Watcher {
            self.send_request(now_us, &Operation::AddWatch { path: "/".into(), recursive: false });
        } else {
            self.send_next(now_us);
        }
    }

    fn read_reply(&mut self, payload: &[u8]) {
        let ReplyHeader { xid, zxid, err } =
            Reader::new(payload, Limits::default()).read().expect("a reply has a header");
        if xid == EVENT_XID {
            return self.observations.push_back(Observation::Notified(zxid));
        }
        let op = self.connection.pending.take().expect("a reply has a request");
        let Connection { sent_us, interval_us, is_read_only, seen, .. } = self.connection;
        (self.due_us, self.connection.seen) = (sent_us + interval_us, zxid);
        let refusal = ErrorCode::NotReadOnly.code();
        let is_correct = match is_read_only {
            true => zxid >= seen && err == if op.is_write() { refusal } else { 0 },
            false => err != refusal,
        };
        if !is_correct {
            let kind = if is_read_only { "read-only" } else { "writable" };
            self.violation = Some(format!(
                "server {} answers {op:?} on a {kind} connection with {err} at {zxid}, after {seen}",
                self.server
            ));
        }
        self.observations.extend(match (op, err) {
            (OpCode::SetData, 0) => Some(Observation::Written { sent_us, zxid }),
            (OpCode::AddWatch, 0) => Some(Observation::WatchSet(zxid)),
            _ => None,
        });
    }

    fn handle_timeouts(&mut self, now_us: u64) {
        if self.connection.ends_us.is_some_and(|ends_us| ends_us <= now_us) {
            let closes = self.prng.one_in(2);
            self.disconnect(now_us, closes);
        } else if self.due_us <= now_us {
            match self.connection {
                Connection { link: None, .. } => self.connect(now_us),
                Connection { pending: None, .. } => self.send_next(now_us),
                _ => self.disconnect(now_us, true),
            }
        }
    }
}

impl SimClient for Probe {
    fn poll_action(&mut self, _now_us: u64) -> Option<ClientAction> {
        self.actions.pop_front()
    }

    fn on_link_assigned(&mut self, link: LinkId) {
        self.connection.link = Some(link);
    }

    fn links(&self) -> Vec<LinkId> {
        self.connection.link.into_iter().collect()
    }

    fn has_link(&self, link: LinkId) -> bool {
        self.connection.link == Some(link)
    }

    fn handle(&mut self, now_us: u64, event: ClientEvent<'_>) {
        match event {
            ClientEvent::Connected(_) => self.send_handshake(),
            ClientEvent::Received(_, bytes) => self.receive(now_us, bytes),
            ClientEvent::Disconnected(_) => self.disconnect(now_us, false),
            ClientEvent::TimePassed => self.handle_timeouts(now_us),
        }
    }

    fn due_us(&self) -> Option<u64> {
        Some(self.due_us.min(self.connection.ends_us.unwrap_or(u64::MAX)))
    }

    fn zxid(&self) -> Zxid {
        self.connection.seen
    }

    fn take_observation(&mut self) -> Option<(usize, Observation)> {
        Some((self.server, self.observations.pop_front()?))
    }

    fn take_violation(&mut self) -> Option<(&'static str, String)> {
        Some(("read-only", self.violation.take()?))
    }

    fn final_violation(&self, _quiet_us: u64, _before_us: u64) -> Option<(&'static str, String)> {
        let what = format!("server {} is read-only after the faults have stopped", self.server);
        self.connection.is_read_only.then_some(("read-only", what))
    }

    // A probe has its own workload and no history, and no client fault strikes it.

    fn issue_request(&mut self, _now_us: u64) {}

    fn close_session(&mut self, _now_us: u64) {}

    fn on_pause(&mut self, _until_us: u64) {}

    fn on_unresponsive(&mut self) {}

    fn take_histories(&mut self) -> Vec<SessionHistory> {
        Vec::new()
    }
}
