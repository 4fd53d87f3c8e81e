use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::{format, vec};

use base::SessionId;
use tree::{Authenticator, ConnId, Rules, SaslScheme, X509Scheme};
use wire::{Frames, Limits, OpCode};

use super::*;
use crate::client::{Backpressure, ConnectionState, DirectReads, LoadLimits, SaslExchange};
use crate::replica::Replica;
use crate::settings::{AuthPolicy, RequestThrottle, SessionLimits, Settings};

/// Challenges an empty token, fails `wrong`, and accepts any other token as a name.
struct Mechanism;

impl SaslExchange for Mechanism {
    fn step(&mut self, token: &[u8]) -> SaslStep {
        match str::from_utf8(token).unwrap() {
            "" => SaslStep::Challenge(b"who".into()),
            "wrong" => SaslStep::Failed("wrong password".into()),
            name => SaslStep::Authenticated { name: name.into(), token: Some(b"ok".into()) },
        }
    }
}

/// Records what the connection does.
#[derive(Default)]
struct Host {
    now_ms: i64,
    has_sasl: bool,
    log: Vec<String>,
}

impl ConnectionHost for Host {
    fn now_ms(&self) -> i64 {
        self.now_ms
    }

    fn append(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        let mut out = Vec::new();
        write(&mut out);
        let payload = Frames::new(&out, Limits::default()).next_frame().unwrap().unwrap();
        let mut input = Reader::new(payload, Limits::default());
        let header: ReplyHeader = input.read().unwrap();
        let token = input.buffer().map(|token| str::from_utf8(token.unwrap_or(b"null")).unwrap());
        self.log.push(format!("{} {}", header.err, token.unwrap_or_default()).trim().into());
    }

    fn serve_reads(&mut self, _: DirectReads<'_, '_>) {
        self.log.push("direct read".into());
    }

    fn submit(&mut self, input: ClientInput) {
        let text = |id: &Id<'_>| format!("{}:{}", id.scheme(), id.name());
        self.log.push(match input {
            ClientInput::Connected { identities, .. }
            | ClientInput::Authenticated { identities, .. } => {
                identities[1..].iter().map(text).collect::<Vec<_>>().join(" ")
            }
            ClientInput::Requested { .. } | ClientInput::Disconnected { .. } => "request".into(),
        });
    }

    fn close(&mut self, _: Option<ClientError<'_>>) {
        self.log.push("close".into());
    }

    fn with_replica<R>(&self, _: impl FnOnce(&Replica) -> R) -> R {
        panic!("no value is long enough to be looked up");
    }

    fn is_at_share(&self, _: usize) -> bool {
        false
    }

    fn begin_sasl(&mut self) -> Option<Box<dyn SaslExchange>> {
        self.has_sasl.then(|| Box::new(Mechanism) as _)
    }
}

struct Client(ClientConnection, Host);

/// A connection with a session whose timeout is two seconds.
pub(crate) fn open_connection() -> ClientConnection {
    Client::open(&[], false).0
}

impl Client {
    fn accept(required: &[&str], allow_sasl_failure: bool) -> Client {
        let schemes = Authenticator {
            sasl: Some(SaslScheme::default()),
            x509: Some(X509Scheme { super_user: Some("CN=root".into()) }),
            sasl_super_users: vec!["admin".into()],
            ..Authenticator::built_in()
        };
        let required_schemes = required.iter().map(ToString::to_string).collect();
        let settings = Settings {
            server_id: 1,
            tick_ms: 1000,
            sessions: SessionLimits { timeout_ms_min: 2000, timeout_ms_max: 2000 },
            rules: Rules { schemes, ..Rules::default() },
            limits: Limits::default(),
            reap_interval_ms: 1,
            reap_per_minute: 1,
            never_used_ms: 0,
            list_bytes_max: 1 << 30,
            list_cache_bytes: 1 << 20,
            reserve_bytes: 1 << 20,
            keeper_extensions: false,
            window: crate::WindowLimits::DEFAULT,
            throttle: RequestThrottle::default(),
            ensemble_names: None,
            auth_policy: AuthPolicy {
                required_schemes,
                allow_sasl_failure,
                ..AuthPolicy::default()
            },
        };
        let backpressure = Arc::new(Backpressure::new(LoadLimits::UNLIMITED));
        backpressure.set_longest_value_bytes(0);
        let state = Arc::new(ConnectionState::new(ConnId(1), backpressure, 0));
        let connection = ClientConnection::new(settings.into(), state, [127, 0, 0, 1].into());
        Client(connection, Host { has_sasl: true, ..Host::default() })
    }

    fn open(required: &[&str], allow_sasl_failure: bool) -> Client {
        let mut client = Client::accept(required, allow_sasl_failure);
        client.connect();
        client
    }

    fn connect(&mut self) -> Vec<String> {
        let log = self.receive(&frame(&[0; 28]));
        self.0.state.establish(SessionId(1), 2000);
        log
    }

    /// Delivers the bytes at once, and then lets the core answer what is in flight.
    fn receive(&mut self, bytes: &[u8]) -> Vec<String> {
        self.0.begin_turn();
        self.0.complete_handshake(&self.1);
        self.0.receive(bytes, &mut self.1);
        (0..self.0.state.gate.in_flight()).for_each(|_| self.0.state.gate.leave());
        core::mem::take(&mut self.1.log)
    }
}

fn frame(payload: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    Some(payload).write(&mut out);
    out
}

fn request(op: i32, body: &[u8]) -> Vec<u8> {
    frame(&[&1_i32.to_be_bytes(), &op.to_be_bytes(), body].concat())
}

fn sasl(token: &str) -> Vec<u8> {
    request(OpCode::Sasl.code(), &frame(token.as_bytes()))
}

fn auth(scheme: &str) -> Vec<u8> {
    request(OpCode::Auth.code(), &[vec![0; 4], frame(scheme.as_bytes()), frame(b"a:b")].concat())
}

fn get() -> Vec<u8> {
    request(OpCode::GetData.code(), &[frame(b"/"), vec![0]].concat())
}

#[test]
fn the_core_gets_the_sasl_identity_before_the_next_request() {
    let mut client = Client::open(&["sasl"], false);
    assert_eq!(client.receive(&sasl("")), ["0 who"]);
    assert_eq!(client.receive(&[sasl("bob"), get()].concat()), ["sasl:bob", "0 ok", "request"]);
    assert_eq!(client.receive(&get()), ["direct read"]);
    assert_eq!(Client::open(&[], false).receive(&sasl("admin")), ["sasl:admin super:", "0 ok"]);
}

#[test]
fn a_failed_exchange_closes_the_connection_unless_that_is_waived() {
    for (required, is_allowed, expected) in [
        (&[][..], false, ["-115 null", "close"]),
        (&[], true, ["0 null", "direct read"]),
        (&["sasl"], false, ["-124 null", "close"]),
        (&["ip", "sasl"], true, ["-124 null", "close"]),
        (&["ip"], false, ["-115 null", "close"]),
    ] {
        let log = Client::open(required, is_allowed).receive(&[sasl("wrong"), get()].concat());
        assert_eq!(log, expected, "{required:?} {is_allowed}");
    }
}

#[test]
fn a_connection_gets_one_sasl_exchange() {
    let mut client = Client::open(&[], false);
    client.receive(&sasl("bob"));
    assert_eq!(client.receive(&sasl("admin")), ["-115 null", "close"]);
    let mut client = Client::open(&[], true);
    client.receive(&sasl("wrong"));
    assert_eq!(client.receive(&sasl("admin")), ["0 null"]);
}

#[test]
fn without_a_sasl_login_an_exchange_authenticates_nobody() {
    let mut client = Client::open(&["sasl"], false);
    client.1.has_sasl = false;
    assert_eq!(client.receive(&[sasl("bob"), get()].concat()), ["0 null", "-124", "close"]);
}

#[test]
fn no_operation_is_served_without_a_required_identity() {
    let exempt = [OpCode::Auth.code(), OpCode::Sasl.code()];
    for op in (-20..120).filter(|op| !exempt.contains(op)) {
        for before in [Vec::new(), sasl(""), auth("digest")] {
            let mut client = Client::open(&["sasl", "x509"], true);
            client.receive(&before);
            let log = client.receive(&[request(op, &[]), sasl("bob"), get()].concat());
            assert_eq!(log, ["-124", "close"], "opcode {op}");
        }
    }
}

#[test]
fn delete_container_closes_the_connection() {
    let delete = request(OpCode::DeleteContainer.code(), &frame(b"/a"));
    assert_eq!(Client::open(&[], false).receive(&[delete, get()].concat()), ["close"]);
}

/// C-087
#[test]
fn a_required_identity_is_due_within_the_session_timeout() {
    for (required, first, is_closed) in [
        (&["sasl"][..], auth("ip"), true),
        (&["sasl"], sasl(""), true),
        (&["sasl"], sasl("bob"), false),
        (&[], auth("ip"), false),
    ] {
        let mut client = Client::open(required, false);
        client.1.now_ms = 500;
        client.receive(&first);
        client.1.now_ms = 2500;
        assert_eq!(client.receive(&auth("ip")).last().unwrap(), "0");
        // Even a part of a packet would keep the session alive.
        client.1.now_ms = 2501;
        assert_eq!(client.receive(&[0]) == ["close"], is_closed, "{required:?}");
        assert_eq!(client.0.state.last_seen_ms(), if is_closed { 2500 } else { 2501 });
    }
}

#[test]
fn any_required_scheme_suffices() {
    let mut client = Client::open(&["sasl", "digest"], false);
    client.receive(&auth("digest"));
    assert_eq!(client.receive(&get()), ["direct read"]);
    assert_eq!(Client::open(&["ip"], false).receive(&get()), ["direct read"]);
}

#[test]
fn a_certificate_authenticates_before_the_connect_request() {
    for (subject, ids) in [("CN=a", "x509:CN=a"), ("CN=root", "super:CN=root x509:CN=root")] {
        let mut client = Client::accept(&["x509"], false);
        client.0.authenticate_certificate(subject).unwrap();
        assert_eq!(client.connect(), [ids]);
        assert_eq!(client.receive(&get()), ["direct read"]);
    }
}

#[test]
fn oversized_names_are_refused() {
    let name = "x".repeat(IDENTITY_BYTES_MAX);
    assert_eq!(Client::accept(&[], false).0.authenticate_certificate(&name), Err(AuthError));
    assert_eq!(Client::open(&[], false).receive(&sasl(&name)), ["-115 null", "close"]);
}
