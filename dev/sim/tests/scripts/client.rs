//! One connection of a script's client. Like a real client, it pings after a third of its timeout
//! and gives up after two thirds. It never reconnects by itself.

use std::cell::RefCell;
use std::collections::{HashMap, VecDeque};
use std::rc::Rc;

use base::{SessionId, Zxid};
use rookeeper_scripts::command::{self, Words};
use rookeeper_scripts::reply;
use sim::history::SessionHistory;
use sim::{ClientAction, ClientEvent, LinkId, ServerConfig, SimClient};
use wire::{
    AuthPacket, ConnectRequest, ConnectResponse, Frames, Limits, OpCode, Reader, ReconfigRequest,
    Record, ReplyHeader, RequestHeader, Text, begin_frame, end_frame, session_password,
};

use crate::syntax;

/// The default session timeout.
const TIMEOUT_MS: i32 = 6000;

const PING_XID: i32 = -2;
const AUTH_XID: i32 = -4;
const REPLY_HEADER_BYTES: usize = 16;

/// The name of the client that has created each session.
pub type SessionNames = Rc<RefCell<HashMap<SessionId, String>>>;

#[derive(Default)]
struct State {
    name: String,
    names: SessionNames,
    link: Option<LinkId>,
    is_open: bool,
    /// True once the handshake is answered.
    has_session: bool,
    /// True if the client neither pings nor gives up.
    is_idle: bool,
    session: SessionId,
    seen: Zxid,
    timeout_us: u64,
    /// The ping interval, if it is not a third of the timeout.
    ping_us: Option<u64>,
    sent_us: u64,
    heard_us: u64,
    last_xid: i32,
    unanswered_pings: usize,
    /// The requests without a reply, oldest first.
    waiting: VecDeque<(i32, OpCode)>,
    actions: VecDeque<ClientAction>,
    unsent: Vec<u8>,
    unread: Vec<u8>,
    output: Vec<String>,
}

/// A handle that the script and the simulation share.
#[derive(Clone)]
pub struct ScriptClient(Rc<RefCell<State>>);

impl ScriptClient {
    /// Begins to connect. `resumed` is a client whose session this one takes over.
    pub fn connect(
        name: &str,
        names: &SessionNames,
        words: &[&str],
        resumed: Option<&ScriptClient>,
    ) -> ScriptClient {
        syntax::check_options(&words[1..], &["session", "timeout", "ping", "seen", "readOnly"]);
        let args = Words::new(words);
        let (session, seen) = resumed.map_or((SessionId::NONE, Zxid::ZERO), |client| {
            let state = client.0.borrow();
            (state.session, state.seen)
        });
        let timeout_ms = args.number("timeout").unwrap_or(TIMEOUT_MS);
        let mut state = State {
            name: name.into(),
            names: names.clone(),
            session,
            seen: args.number("seen").map_or(seen, Zxid),
            ping_us: args.number("ping").map(|ms: u64| ms * 1000),
            actions: [ClientAction::Connect(syntax::host(words[0]))].into(),
            ..State::default()
        };
        let password = session_password(session);
        let request = ConnectRequest {
            protocol_version: 0,
            last_zxid_seen: state.seen,
            timeout_ms,
            session,
            password: Some(&password),
            read_only: Some(args.has("readOnly")),
        };
        state.send_frame(|out| request.write(out));
        ScriptClient(Rc::new(RefCell::new(state)))
    }

    /// Runs a command other than `connect`.
    pub fn act(&self, words: &[&str]) {
        let (state, args) = (&mut *self.0.borrow_mut(), Words::new(&words[1..]));
        assert!(state.link.is_some(), "{} is not connected", state.name);
        let mut body = Vec::new();
        match words[0] {
            "disconnect" => state.disconnect(),
            "abandon" => state.link = None,
            "idle" => state.is_idle = true,
            "auth" => {
                let (scheme, auth) = (Some(args.at(0).into()), Some(args.at(1).as_bytes()));
                AuthPacket { kind: 0, scheme, auth }.write(&mut body);
                state.send(AUTH_XID, OpCode::Auth, &body);
            }
            "reconfig" => {
                reconfig(&words[1..]).write(&mut body);
                state.request(OpCode::Reconfig, &body);
            }
            word => {
                let op = command::op(word);
                state.request(op, &command::body(op, &words[1..]));
            }
        }
    }

    /// Closes the connection, if there is one.
    pub fn disconnect(&self) {
        self.0.borrow_mut().disconnect();
    }

    /// Takes what has happened to the client since the last call.
    pub fn take_output(&self) -> Vec<String> {
        let state = &mut *self.0.borrow_mut();
        state.output.drain(..).map(|line| format!("{} {line}", state.name)).collect()
    }
}

fn reconfig(words: &[&str]) -> ReconfigRequest<'static> {
    syntax::check_options(words, &["add", "observers", "remove"]);
    let hosts = |key| Words::new(words).value(key).map(syntax::hosts).unwrap_or_default();
    let lines = |key, is_observer| {
        hosts(key).into_iter().map(move |member| ServerConfig::line(member, is_observer))
    };
    let join = |all: Vec<String>| (!all.is_empty()).then(|| Text::from(all.join(",")));
    ReconfigRequest {
        joining_servers: join(lines("add", false).chain(lines("observers", true)).collect()),
        leaving_servers: join(hosts("remove").iter().map(|it| (it + 1).to_string()).collect()),
        new_members: None,
        config_id: -1,
    }
}

impl State {
    fn send_frame(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        let start = begin_frame(&mut self.unsent);
        write(&mut self.unsent);
        end_frame(&mut self.unsent, start);
    }

    fn send(&mut self, xid: i32, op: OpCode, body: &[u8]) {
        self.send_frame(|out| {
            RequestHeader { xid, op: op.code() }.write(out);
            out.extend_from_slice(body);
        });
    }

    fn request(&mut self, op: OpCode, body: &[u8]) {
        self.last_xid += 1;
        self.waiting.push_back((self.last_xid, op));
        self.send(self.last_xid, op, body);
    }

    fn disconnect(&mut self) {
        self.actions.extend(self.link.take().map(ClientAction::Disconnect));
    }

    fn receive(&mut self, bytes: &[u8]) {
        let mut unread = std::mem::take(&mut self.unread);
        unread.extend_from_slice(bytes);
        let mut frames = Frames::new(&unread, Limits::default());
        while let Some(payload) = frames.next_frame().unwrap() {
            let line = match self.has_session {
                true => self.read_reply(payload),
                false => Some(self.read_handshake(payload)),
            };
            self.output.extend(line.map(|line| format!("< {line}")));
        }
        self.unread = unread[frames.consumed()..].to_vec();
    }

    fn session_name(&self, id: i64) -> String {
        self.names.borrow().get(&SessionId(id)).cloned().unwrap_or_else(|| format!("{id:#x}"))
    }

    fn read_handshake(&mut self, payload: &[u8]) -> String {
        let response = ConnectResponse::decode(payload, Limits::default()).unwrap();
        if response.session != SessionId::NONE {
            (self.has_session, self.session) = (true, response.session);
            self.timeout_us = u64::try_from(response.timeout_ms).unwrap() * 1000;
            self.names.borrow_mut().entry(response.session).or_insert_with(|| self.name.clone());
        }
        reply::handshake(payload, &|id| self.session_name(id))
    }

    fn read_reply(&mut self, payload: &[u8]) -> Option<String> {
        if let Some(event) = reply::event(payload) {
            return Some(event);
        }
        let header: ReplyHeader = Reader::new(payload, Limits::default()).read().unwrap();
        if header.xid == PING_XID && header != ReplyHeader::KEEP_ALIVE {
            let pings = self.unanswered_pings.checked_sub(1);
            self.unanswered_pings = pings.expect("a ping's reply has a ping");
        }
        if [PING_XID, AUTH_XID].contains(&header.xid) {
            return (header.err != 0).then(|| reply::error(header.err).into());
        }
        self.seen = self.seen.max(header.zxid);
        let (xid, op) = self.waiting.pop_front().expect("a reply has a request");
        assert_eq!(header.xid, xid, "{} is answered out of order", self.name);
        // The command `members` shows a configuration.
        let shown = if op == OpCode::Reconfig { &payload[..REPLY_HEADER_BYTES] } else { payload };
        // Times are not printed, because they depend on the number of packets before them.
        let style = reply::Style { name: &|id| self.session_name(id), time: |_| 0 };
        Some(reply::reply(shown, op, style))
    }

    /// When the client pings, and when it gives up.
    fn deadlines_us(&self) -> Option<(u64, u64)> {
        let third_us = self.timeout_us / 3;
        let ping_us = self.ping_us.unwrap_or(third_us);
        (self.link.is_some() && self.has_session && !self.is_idle)
            .then_some((self.sent_us + ping_us, self.heard_us + ping_us.max(third_us) + third_us))
    }
}

impl SimClient for ScriptClient {
    fn poll_action(&mut self, now_us: u64) -> Option<ClientAction> {
        let state = &mut *self.0.borrow_mut();
        state.actions.pop_front().or_else(|| {
            let link = state.link.filter(|_| state.is_open && !state.unsent.is_empty())?;
            state.sent_us = now_us;
            Some(ClientAction::Send(link, std::mem::take(&mut state.unsent)))
        })
    }

    fn on_link_assigned(&mut self, link: LinkId) {
        self.0.borrow_mut().link = Some(link);
    }

    fn links(&self) -> Vec<LinkId> {
        self.0.borrow().link.into_iter().collect()
    }

    fn has_link(&self, link: LinkId) -> bool {
        self.0.borrow().link == Some(link)
    }

    fn handle(&mut self, now_us: u64, event: ClientEvent<'_>) {
        let state = &mut *self.0.borrow_mut();
        match event {
            ClientEvent::Connected(_) => state.is_open = true,
            ClientEvent::Received(_, bytes) => {
                state.heard_us = now_us;
                state.receive(bytes);
            }
            ClientEvent::Disconnected(_) => {
                state.link = None;
                state.output.push("is disconnected".into());
            }
            ClientEvent::TimePassed => match state.deadlines_us() {
                Some((_, give_up_us)) if give_up_us <= now_us => {
                    state.disconnect();
                    state.output.push("gives up on its silent server".into());
                }
                Some((ping_us, _)) if ping_us <= now_us => {
                    state.unanswered_pings += 1;
                    state.send(PING_XID, OpCode::Ping, &[]);
                }
                _ => {}
            },
        }
    }

    fn due_us(&self) -> Option<u64> {
        self.0.borrow().deadlines_us().map(|(ping_us, give_up_us)| ping_us.min(give_up_us))
    }

    fn zxid(&self) -> Zxid {
        self.0.borrow().seen
    }

    // The rest concerns only the workload and the final checks of a random run.

    fn issue_request(&mut self, _now_us: u64) {}

    fn close_session(&mut self, _now_us: u64) {}

    fn on_pause(&mut self, _until_us: u64) {}

    fn on_unresponsive(&mut self) {}

    fn final_violation(&self, _quiet_us: u64, _before_us: u64) -> Option<(&'static str, String)> {
        None
    }

    fn take_histories(&mut self) -> Vec<SessionHistory> {
        Vec::new()
    }
}
