//! A client that moves its session from connection to connection, and authenticates each one
//! differently, or not at all. It knows what each connection has authenticated as, and checks every
//! reply against that:
//!
//! - `enforcement`: a connection that must be refused gets the refusal and nothing else, and its
//!   writes have no effect.
//! - `identity`: `whoAmI` and ACL checks, on the leader too, see exactly the authenticated name.

use std::collections::{BTreeMap, VecDeque};

use base::{Prng, SessionId, Zxid};
use wire::{
    Acl, AuthPacket, ClientInfo, ConnectRequest, ConnectResponse, CreateRequest, ErrorCode, Frames,
    Id, Limits, OpCode, PASSWORD_LEN, Perms, Reader, Record, ReplyHeader, RequestHeader,
    SetDataRequest, WatchRequest, begin_frame, end_frame,
};

use super::sim_client::{ClientAction, ClientEvent, SimClient};
use crate::history::SessionHistory;
use crate::model::network::LinkId;
use crate::plan::TIMEOUT_MS;
use crate::process::sasl::{SUPER_USER, SaslPolicy, USERS, sasl_response};

/// The time after which a connection is given up, in microseconds.
const CONNECTION_US_MAX: u64 = 1_000_000;

/// The znode that only refused connections try to create.
const INTRUDER: &str = "/intruder";

const OK: i32 = 0;
const NO_NODE: i32 = ErrorCode::NoNode.code();
const AUTH_FAILED: i32 = ErrorCode::AuthFailed.code();
const AUTH_REQUIRED: i32 = ErrorCode::SessionClosedRequireSaslAuth.code();

/// How a connection authenticates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Login {
    Valid,
    Skipped,
    /// The challenge gets no response.
    Abandoned,
    /// The response is for another challenge.
    Replayed,
    /// A valid response is followed by the super user's.
    Repeated,
    /// An auth packet claims the super user's name.
    Claimed,
}

/// How the server must treat a connection's next request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Access {
    Anonymous,
    User(&'static str),
    /// The server has to close the connection without reading more.
    Refused,
}

/// The replies that a request may get.
struct Expected {
    op: OpCode,
    access: Access,
    codes: Vec<i32>,
}

struct Connection {
    link: Option<LinkId>,
    login: Login,
    access: Access,
    opened_us: u64,
    /// Requests that are still to be issued, once the login is over.
    requests_left: u64,
    is_established: bool,
    is_challenge_due: bool,
    input: Vec<u8>,
    output: Vec<u8>,
    pending: BTreeMap<i32, Expected>,
}

pub(crate) struct SaslClient {
    number: usize,
    servers: usize,
    policy: SaslPolicy,
    prng: Prng,
    session: (SessionId, [u8; PASSWORD_LEN]),
    xid: i32,
    connection: Option<Connection>,
    connections: u64,
    actions: VecDeque<ClientAction>,
    /// The time of the last reply to an authenticated request.
    served_us: u64,
    checked: usize,
    violation: Option<(&'static str, String)>,
}

impl SaslClient {
    pub(crate) fn new(number: usize, servers: usize, policy: SaslPolicy, seed: u64) -> SaslClient {
        SaslClient {
            number,
            servers,
            policy,
            prng: Prng::new(seed),
            session: (SessionId::NONE, [0; PASSWORD_LEN]),
            xid: 0,
            connection: None,
            connections: 0,
            actions: VecDeque::new(),
            served_us: 0,
            checked: 0,
            violation: None,
        }
    }

    fn connect(&mut self, now_us: u64) {
        use Login::{Abandoned, Claimed, Repeated, Replayed, Skipped, Valid};
        self.connections += 1;
        let others = [Skipped, Abandoned, Replayed, Repeated, Claimed];
        let other = others[self.prng.pick(others.len())];
        self.connection = Some(Connection {
            link: None,
            login: if self.connections.is_multiple_of(2) { Valid } else { other },
            access: Access::Anonymous,
            opened_us: now_us,
            requests_left: 1 + self.prng.below(6),
            is_established: false,
            is_challenge_due: false,
            input: Vec::new(),
            output: Vec::new(),
            pending: BTreeMap::new(),
        });
        self.actions.push_back(ClientAction::Connect(self.prng.pick(self.servers)));
    }

    /// Queues a request that must be answered with one of `codes`, unless it must be refused.
    fn send(&mut self, connection: &mut Connection, op: OpCode, body: &[u8], codes: &[i32]) {
        self.xid += 1;
        let access = connection.access;
        let codes = if access == Access::Refused { Vec::new() } else { codes.to_vec() };
        connection.pending.insert(self.xid, Expected { op, access, codes });
        let start = begin_frame(&mut connection.output);
        RequestHeader { xid: self.xid, op: op.code() }.write(&mut connection.output);
        connection.output.extend_from_slice(body);
        end_frame(&mut connection.output, start);
    }

    fn send_token(&mut self, connection: &mut Connection, token: &[u8], code: i32) {
        self.send(connection, OpCode::Sasl, &encoded(&Some(token)), &[code]);
        if code != OK {
            connection.access = Access::Refused;
        }
    }

    fn begin_login(&mut self, connection: &mut Connection) {
        match connection.login {
            Login::Skipped => {}
            Login::Abandoned => self.send_token(connection, b"", OK),
            Login::Valid | Login::Replayed | Login::Repeated => {
                connection.is_challenge_due = true;
                return self.send_token(connection, b"", OK);
            }
            Login::Claimed => {
                let auth = Some(SUPER_USER.as_bytes());
                let packet = AuthPacket { kind: 0, scheme: Some("sasl".into()), auth };
                self.send(connection, OpCode::Auth, &encoded(&packet), &[AUTH_FAILED]);
                connection.access = Access::Refused;
            }
        }
        self.send_requests(connection);
    }

    fn answer_challenge(&mut self, connection: &mut Connection, challenge: &[u8]) {
        let user = USERS[self.prng.pick(USERS.len())];
        let failure = match self.policy {
            SaslPolicy::Required => AUTH_REQUIRED,
            SaslPolicy::Optional => AUTH_FAILED,
            SaslPolicy::FailureAllowed => OK,
        };
        if connection.login == Login::Replayed {
            self.send_token(connection, &sasl_response(user, b"old"), failure);
        } else {
            self.send_token(connection, &sasl_response(user, challenge), OK);
            connection.access = Access::User(user);
        }
        if connection.login != Login::Valid {
            self.send_token(connection, &sasl_response(SUPER_USER, challenge), failure);
        }
        // These follow the last token without waiting for its reply.
        self.send_requests(connection);
    }

    fn send_requests(&mut self, connection: &mut Connection) {
        let count = self.prng.below(4).min(connection.requests_left);
        connection.requests_left -= count;
        for _ in 0..count {
            let is_unwelcome =
                self.policy == SaslPolicy::Required && connection.access == Access::Anonymous;
            let access = if is_unwelcome { Access::Refused } else { connection.access };
            let (op, body, mut codes) = self.random_request(access);
            if is_unwelcome {
                codes = vec![AUTH_REQUIRED];
            } else {
                codes.extend([ErrorCode::SessionExpired.code(), ErrorCode::SessionMoved.code()]);
            }
            self.send(connection, op, &body, &codes);
            connection.access = access;
        }
    }

    /// Returns a request, and the codes that it can get. Each user's znode is open to that user.
    fn random_request(&mut self, access: Access) -> (OpCode, Vec<u8>, Vec<i32>) {
        let owner = USERS[self.prng.pick(USERS.len())];
        let path = format!("/{owner}").into();
        let is_permitted = [Access::User(owner), Access::User(SUPER_USER)].contains(&access);
        let on_znode = vec![NO_NODE, if is_permitted { OK } else { ErrorCode::NoAuth.code() }];
        let own = || Acl { perms: Perms::ALL, id: Id::new("auth", "") };
        match (self.prng.below(6), access) {
            (0, _) => (OpCode::WhoAmI, Vec::new(), vec![OK]),
            (1, _) => (OpCode::GetData, encoded(&WatchRequest { path, watch: false }), on_znode),
            (2, _) => {
                let request = SetDataRequest { path, data: None, version: -1 };
                (OpCode::SetData, encoded(&request), on_znode)
            }
            (3, _) => {
                let request = WatchRequest { path: INTRUDER.into(), watch: false };
                (OpCode::Exists, encoded(&request), vec![NO_NODE])
            }
            (4, _) => (OpCode::Ping, Vec::new(), vec![OK]),
            (_, Access::User(user)) => {
                let codes = vec![OK, ErrorCode::NodeExists.code()];
                (OpCode::Create, create(&format!("/{user}"), own()), codes)
            }
            (_, Access::Anonymous) => {
                (OpCode::Create, create("/anonymous", own()), vec![ErrorCode::InvalidAcl.code()])
            }
            (_, Access::Refused) => {
                (OpCode::Create, create(INTRUDER, Acl::world(Perms::ALL)), Vec::new())
            }
        }
    }

    fn receive(&mut self, connection: &mut Connection, now_us: u64) -> Option<()> {
        let input = std::mem::take(&mut connection.input);
        let mut frames = Frames::new(&input, Limits::default());
        while let Some(payload) = frames.next_frame().ok()? {
            if connection.is_established {
                self.check_reply(connection, payload, now_us)?;
                continue;
            }
            let response = ConnectResponse::decode(payload, Limits::default()).ok()?;
            self.session = (response.session, response.password);
            if response.session != SessionId::NONE {
                connection.is_established = true;
                self.begin_login(connection);
            }
        }
        connection.input = input[frames.consumed()..].to_vec();
        Some(())
    }

    /// Returns `None` if the reply is malformed or belongs to no request.
    fn check_reply(
        &mut self,
        connection: &mut Connection,
        reply: &[u8],
        now_us: u64,
    ) -> Option<()> {
        let mut body = Reader::new(reply, Limits::default());
        let ReplyHeader { xid, err, .. } = body.read().ok()?;
        // The reply to a ping does not repeat the request's xid.
        let ping = connection.pending.iter().find(|(_, it)| it.op == OpCode::Ping);
        let xid = if xid < 0 { *ping?.0 } else { xid };
        let Expected { op, access, codes } = connection.pending.remove(&xid)?;
        let mut report = |rule, what: String| {
            let (number, login) = (self.number, connection.login);
            let what = format!("client {number}, {access:?} after {login:?}: {op:?} {what}");
            self.violation.get_or_insert((rule, what));
        };
        if !codes.contains(&err) {
            let is_refusal = codes.is_empty() || codes == [AUTH_REQUIRED] || op == OpCode::Exists;
            let rule = if is_refusal { "enforcement" } else { "identity" };
            report(rule, format!("gets {err}, not one of {codes:?}"));
        } else if op == OpCode::WhoAmI && err == OK {
            let found: Vec<ClientInfo<'_>> = body.read().ok()?;
            let found = found.iter().map(|it| format!("{}:{}", it.auth_scheme, it.user));
            let found: Vec<String> = found.filter(|id| !id.starts_with("ip:")).collect();
            if found != identities(access) {
                report("identity", format!("lists {found:?}"));
            }
        } else if std::mem::take(&mut connection.is_challenge_due) {
            self.answer_challenge(connection, body.buffer().ok()??);
        }
        if matches!(access, Access::User(_)) && op != OpCode::Sasl {
            self.served_us = now_us;
        }
        self.checked += 1;
        Some(())
    }
}

impl SimClient for SaslClient {
    fn poll_action(&mut self, _: u64) -> Option<ClientAction> {
        self.actions.pop_front().or_else(|| {
            let connection = self.connection.as_mut().filter(|it| !it.output.is_empty())?;
            Some(ClientAction::Send(connection.link?, std::mem::take(&mut connection.output)))
        })
    }

    fn on_link_assigned(&mut self, link: LinkId) {
        if let Some(connection) = &mut self.connection {
            connection.link = Some(link);
        }
    }

    fn links(&self) -> Vec<LinkId> {
        self.connection.iter().filter_map(|connection| connection.link).collect()
    }

    fn has_link(&self, link: LinkId) -> bool {
        self.connection.as_ref().is_some_and(|connection| connection.link == Some(link))
    }

    fn handle(&mut self, now_us: u64, event: ClientEvent<'_>) {
        let Some(mut connection) = self.connection.take() else { return };
        match event {
            ClientEvent::Connected(_) => {
                let request = ConnectRequest {
                    protocol_version: 0,
                    last_zxid_seen: Zxid::ZERO,
                    timeout_ms: TIMEOUT_MS,
                    session: self.session.0,
                    password: Some(&self.session.1),
                    read_only: None,
                };
                let start = begin_frame(&mut connection.output);
                request.write(&mut connection.output);
                end_frame(&mut connection.output, start);
            }
            ClientEvent::Received(_, bytes) => {
                connection.input.extend_from_slice(bytes);
                if self.receive(&mut connection, now_us).is_none() {
                    let what = format!("client {} gets a reply that cannot be", self.number);
                    self.violation.get_or_insert(("protocol", what));
                }
            }
            ClientEvent::Disconnected(_) => return,
            ClientEvent::TimePassed => {}
        }
        self.connection = Some(connection);
    }

    fn due_us(&self) -> Option<u64> {
        None
    }

    fn zxid(&self) -> Zxid {
        Zxid::ZERO
    }

    fn issue_request(&mut self, now_us: u64) {
        let Some(mut connection) = self.connection.take() else { return self.connect(now_us) };
        let is_done = connection.requests_left == 0 && connection.pending.is_empty();
        if is_done || now_us - connection.opened_us > CONNECTION_US_MAX {
            return self.actions.extend(connection.link.map(ClientAction::Disconnect));
        }
        if connection.is_established && !connection.is_challenge_due {
            self.send_requests(&mut connection);
        }
        self.connection = Some(connection);
    }

    fn close_session(&mut self, _: u64) {}

    fn on_pause(&mut self, _: u64) {}

    fn on_unresponsive(&mut self) {}

    fn take_violation(&mut self) -> Option<(&'static str, String)> {
        self.violation.take()
    }

    fn checked_replies(&self) -> usize {
        self.checked
    }

    fn final_violation(&self, quiet_us: u64, _: u64) -> Option<(&'static str, String)> {
        let what = || format!("client {} is not served in quiet times", self.number);
        // A zxid rollover can leave too little quiet time for a new connection.
        (self.served_us + 3 * CONNECTION_US_MAX < quiet_us).then(|| ("liveness", what()))
    }

    fn take_histories(&mut self) -> Vec<SessionHistory> {
        Vec::new()
    }
}

/// What `whoAmI` must list beside the address.
fn identities(access: Access) -> Vec<String> {
    match access {
        Access::User(SUPER_USER) => vec![format!("sasl:{SUPER_USER}"), "super:".into()],
        Access::User(user) => vec![format!("sasl:{user}")],
        Access::Anonymous | Access::Refused => Vec::new(),
    }
}

fn create(path: &str, entry: Acl<'_>) -> Vec<u8> {
    let (op, acl, mut body) = (OpCode::Create, Some(vec![entry]), Vec::new());
    CreateRequest { op, path: path.into(), data: None, acl, flags: 0, ttl_ms: 0 }.write(&mut body);
    body
}

fn encoded<'a>(record: &impl Record<'a>) -> Vec<u8> {
    let mut bytes = Vec::new();
    record.write(&mut bytes);
    bytes
}
