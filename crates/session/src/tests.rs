//! Tests of the session state machine against a scripted server.

use std::vec;
use std::vec::Vec;

use wire::{ConnectRequest, ConnectResponse, Limits, session_password, write_reply};

use super::*;
use base::{SessionId, Zxid};
use wire::{
    ErrorCode, EventType, Frames, OpCode, Reader, Record, ReplyHeader, RequestHeader, WatcherEvent,
    begin_frame, end_frame,
};

const ID: SessionId = SessionId(0x1_0000);

/// A session whose server is played by the test.
struct Fixture {
    now_ms: i64,
    session: Session,
}

impl Fixture {
    fn settings(servers: usize) -> Settings {
        Settings {
            servers,
            timeout_ms: 3000,
            requests_max: 4,
            connect_timeout_ms: 20_000,
            may_be_read_only: true,
            limits: Limits::default(),
        }
    }

    fn new(servers: usize) -> Fixture {
        Fixture { now_ms: 0, session: Session::new(Fixture::settings(servers), 1, 0) }
    }

    /// Returns a fixture with an established session.
    fn connected() -> Fixture {
        let mut fixture = Fixture::new(1);
        fixture.connect();
        assert_eq!(fixture.effects(), [Effect::Changed(State::Connected(ID))]);
        fixture
    }

    fn effects(&mut self) -> Vec<Effect> {
        std::iter::from_fn(|| self.session.poll_effect()).collect()
    }

    fn handle(&mut self, input: Input<'_>) {
        self.session.handle(self.now_ms, input);
    }

    /// Advances the clock to the session's next deadline.
    fn wait(&mut self) {
        self.now_ms = self.session.poll_timeout().unwrap();
        self.handle(Input::TimePassed);
    }

    fn connect(&mut self) -> (SessionId, Zxid) {
        assert_eq!(self.effects(), [Effect::Connect(0)]);
        self.handle(Input::Connected);
        let payload = self.frames().remove(0);
        let request = ConnectRequest::decode(&payload, Limits::default()).unwrap();
        let asked = (request.session, request.last_zxid_seen);
        self.grant(ID, 3000);
        asked
    }

    fn grant(&mut self, session: SessionId, timeout_ms: i32) {
        self.grant_as(session, timeout_ms, false);
    }

    fn grant_as(&mut self, session: SessionId, timeout_ms: i32, is_read_only: bool) {
        let response = ConnectResponse {
            protocol_version: 0,
            timeout_ms,
            session,
            password: session_password(session),
            read_only: Some(is_read_only),
        };
        let mut bytes = Vec::new();
        let start = begin_frame(&mut bytes);
        response.write(&mut bytes);
        end_frame(&mut bytes, start);
        self.handle(Input::Received(&bytes));
    }

    fn frames(&mut self) -> Vec<Vec<u8>> {
        let bytes = self.session.take_output();
        let mut frames = Frames::new(&bytes, Limits::default());
        std::iter::from_fn(|| frames.next_frame().unwrap().map(<[u8]>::to_vec)).collect()
    }

    /// Returns the xid and operation of each sent request.
    fn sent(&mut self) -> Vec<(i32, OpCode)> {
        let header = |payload: &Vec<u8>| {
            let header: RequestHeader = Reader::new(payload, Limits::default()).read().unwrap();
            (header.xid, OpCode::from_code(header.op).unwrap())
        };
        self.frames().iter().map(header).collect()
    }

    fn submit(&mut self, id: u64, op: OpCode, watching: Watching) -> Result<(), Full> {
        let request = Request { op, body: vec![], watching };
        self.session.submit(self.now_ms, RequestId(id), request)
    }

    fn reply(&mut self, xid: i32, zxid: i64, err: i32) {
        let mut bytes = Vec::new();
        write_reply(&mut bytes, ReplyHeader { xid, zxid: Zxid(zxid), err }, |_| {});
        self.handle(Input::Received(&bytes));
    }
}

fn answered(zxid: i64, err: i32) -> Outcome {
    Outcome::Answered(Reply { zxid: Zxid(zxid), err, body: vec![] })
}

fn data_watch(path: &str) -> Watching {
    Watching::Adds(Watch { kind: WatchKind::Data, path: path.into() })
}

#[test]
fn requests_wait_for_the_session_and_are_answered_in_order() {
    let mut fixture = Fixture::new(1);
    fixture.submit(1, OpCode::GetData, Watching::Unchanged).unwrap();
    fixture.submit(2, OpCode::Delete, Watching::Unchanged).unwrap();
    assert_eq!(fixture.connect(), (SessionId::NONE, Zxid::ZERO));
    assert_eq!(fixture.sent(), [(1, OpCode::GetData), (2, OpCode::Delete)]);
    fixture.reply(1, 5, 0);
    fixture.reply(2, 6, -101);
    let done =
        [Effect::Done(RequestId(1), answered(5, 0)), Effect::Done(RequestId(2), answered(6, -101))];
    assert_eq!(fixture.effects()[1..], done);
}

#[test]
fn a_disconnected_session_is_lost_at_its_deadline() {
    let mut fixture = Fixture::connected();
    fixture.handle(Input::Disconnected);
    let deadline_ms = fixture.session.deadline_ms();

    for (now_ms, state) in [(deadline_ms - 1, State::Suspended), (deadline_ms, State::Lost)] {
        fixture.now_ms = now_ms;
        fixture.handle(Input::TimePassed);
        assert_eq!(fixture.session.state(), state);
    }
}

#[test]
fn only_a_lost_session_can_be_abandoned() {
    assert_eq!(Fixture::new(1).session.deadline_ms(), 0);

    let mut fixture = Fixture::connected();
    fixture.handle(Input::Disconnected);
    assert!(!fixture.session.abandon());

    while fixture.session.state() != State::Lost {
        fixture.wait();
    }
    assert_eq!(fixture.session.deadline_ms(), fixture.now_ms);
    assert!(fixture.session.abandon());
    assert_eq!(fixture.session.state(), State::Expired);
}

#[test]
fn connection_loss_fails_only_sent_requests() {
    let mut fixture = Fixture::connected();
    fixture.submit(1, OpCode::SetData, Watching::Unchanged).unwrap();
    fixture.reply(1, 9, 0);
    fixture.submit(2, OpCode::SetData, Watching::Unchanged).unwrap();
    fixture.handle(Input::Disconnected);
    fixture.submit(3, OpCode::SetData, Watching::Unchanged).unwrap();
    assert_eq!(
        fixture.effects(),
        [
            Effect::Done(RequestId(1), answered(9, 0)),
            Effect::Done(RequestId(2), Outcome::ConnectionLost),
            Effect::Changed(State::Suspended),
        ]
    );
    fixture.wait();
    // The client resumes the same session, with last seen zxid 9.
    assert_eq!(fixture.connect(), (ID, Zxid(9)));
    assert_eq!(fixture.sent(), [(3, OpCode::SetData)]);
}

#[test]
fn out_of_order_reply_closes_connection() {
    let mut fixture = Fixture::connected();
    fixture.submit(1, OpCode::SetData, Watching::Unchanged).unwrap();
    fixture.reply(2, 1, 0);
    let effects = fixture.effects();
    assert_eq!(effects[0], Effect::Disconnect);
    assert!(effects.contains(&Effect::Done(RequestId(1), Outcome::ConnectionLost)));
}

#[test]
fn watches_are_restored_before_requests() {
    let mut fixture = Fixture::connected();
    fixture.submit(1, OpCode::GetData, data_watch("/a")).unwrap();
    fixture.submit(2, OpCode::Exists, data_watch("/b")).unwrap();
    fixture.submit(3, OpCode::GetData, data_watch("/c")).unwrap();
    let _ = fixture.sent();
    fixture.reply(1, 4, 0);
    fixture.reply(2, 4, ErrorCode::NoNode.code());
    fixture.reply(3, 4, ErrorCode::NoNode.code());
    let mut event = Vec::new();
    WatcherEvent::new(EventType::NodeCreated, "/b").write_framed(Zxid(5), &mut event);
    fixture.handle(Input::Received(&event));
    let fired = WatchEvent { kind: EventType::NodeCreated, path: "/b".into(), zxid: Zxid(5) };
    assert_eq!(fixture.effects().pop(), Some(Effect::Fired(fired)));
    fixture.handle(Input::Disconnected);
    fixture.submit(4, OpCode::Sync, Watching::Unchanged).unwrap();
    let _ = fixture.effects();
    fixture.wait();
    fixture.connect();
    let frames = fixture.frames();
    let mut input = Reader::new(&frames[0], Limits::default());
    assert_eq!(input.read(), Ok(RequestHeader { xid: -8, op: OpCode::SetWatches.code() }));
    // SetWatches carries the zxid of the last reply, and only /a.
    let mut expected = Vec::new();
    Zxid(4).write(&mut expected);
    vec![wire::Text::Borrowed("/a")].write(&mut expected);
    (0..2).for_each(|_| Vec::<wire::Text<'_>>::new().write(&mut expected));
    assert_eq!(input.rest(), expected);
    assert_eq!(frames.len(), 2);
}

#[test]
fn credentials_are_resent_first_on_reconnect() {
    let mut fixture = Fixture::connected();
    fixture.session.authenticate(0, "digest", b"user:password");
    fixture.submit(1, OpCode::GetData, data_watch("/a")).unwrap();
    assert_eq!(fixture.sent(), [(ReplyHeader::AUTH_XID, OpCode::Auth), (1, OpCode::GetData)]);
    fixture.reply(ReplyHeader::AUTH_XID, 0, 0);
    fixture.reply(1, 5, 0);
    fixture.handle(Input::Disconnected);
    fixture.effects();
    fixture.wait();
    fixture.connect();
    let again = [ReplyHeader::AUTH_XID, ReplyHeader::SET_WATCHES_XID];
    assert_eq!(fixture.sent().iter().map(|(xid, _)| *xid).collect::<Vec<_>>(), again);
    fixture.effects();
    fixture.reply(ReplyHeader::AUTH_XID, 0, ErrorCode::AuthFailed.code());
    assert_eq!(fixture.session.state(), State::Refused);
}

#[test]
fn idle_session_pings_and_silent_server_times_out() {
    let mut fixture = Fixture::connected();
    fixture.wait();
    assert_eq!((fixture.now_ms, fixture.sent()), (1000, vec![(-2, OpCode::Ping)]));
    fixture.wait();
    assert_eq!(fixture.now_ms, 2000);
    assert_eq!(fixture.effects(), [Effect::Disconnect, Effect::Changed(State::Suspended)]);
    let lost = loop {
        fixture.wait();
        if fixture.effects().contains(&Effect::Changed(State::Lost)) {
            break fixture.now_ms;
        }
    };
    assert_eq!(lost, 3000);
}

#[test]
fn a_busy_client_pings_when_a_limit_delays_its_replies() {
    for (xid, zxid) in [(1, 5), (ReplyHeader::PING_XID, -1)] {
        let mut fixture = Fixture::connected();
        for (id, now_ms) in [(1, 0), (2, 700), (3, 1400)] {
            fixture.now_ms = now_ms;
            fixture.submit(id, OpCode::GetData, data_watch("/a")).unwrap();
        }
        fixture.sent();
        fixture.reply(xid, zxid, 0);
        fixture.wait();
        assert_eq!((fixture.now_ms, fixture.sent()), (1400, vec![(-2, OpCode::Ping)]));
        assert!(!fixture.effects().contains(&Effect::Disconnect));
    }
}

/// Events do not prove that the server receives from the client, which is what renews the session.
#[test]
fn watch_events_do_not_extend_read_deadline() {
    let mut fixture = Fixture::connected();
    let mut event = Vec::new();
    WatcherEvent::new(EventType::NodeCreated, "/a").write_framed(Zxid(5), &mut event);
    fixture.wait();
    while fixture.now_ms < 1900 {
        fixture.now_ms += 300;
        fixture.handle(Input::Received(&event));
    }
    fixture.wait();
    assert!(fixture.now_ms == 2000 && fixture.effects().contains(&Effect::Disconnect));
}

/// The server is alive but overloaded: it answers requests that were sent long ago.
#[test]
fn slow_server_is_kept_until_session_deadline() {
    let mut fixture = Fixture::connected();
    (1..=3).for_each(|id| fixture.submit(id, OpCode::GetData, Watching::Unchanged).unwrap());
    fixture.now_ms = 1900;
    fixture.reply(1, 5, 0);
    fixture.now_ms = 2900;
    fixture.handle(Input::TimePassed);
    assert_eq!(fixture.effects(), [Effect::Done(RequestId(1), answered(5, 0))]);
    fixture.reply(2, 5, 0);
    fixture.effects();
    fixture.now_ms = 3000;
    fixture.handle(Input::TimePassed);
    assert_eq!(fixture.effects()[0], Effect::Disconnect);
}

#[test]
fn rejected_set_watches_closes_connection() {
    let mut fixture = Fixture::connected();
    fixture.reply(ReplyHeader::SET_WATCHES_XID, 5, ErrorCode::ThrottledOp.code());
    assert_eq!(fixture.effects(), [Effect::Disconnect, Effect::Changed(State::Suspended)]);
}

#[test]
fn rejected_session_expires() {
    let mut fixture = Fixture::connected();
    fixture.handle(Input::Disconnected);
    fixture.submit(1, OpCode::Sync, Watching::Unchanged).unwrap();
    fixture.wait();
    let _ = fixture.effects();
    fixture.handle(Input::Connected);
    fixture.grant(SessionId::NONE, 0);
    let done = Effect::Done(RequestId(1), Outcome::SessionOver);
    assert_eq!(fixture.effects(), [Effect::Disconnect, done, Effect::Changed(State::Expired)]);
    assert_eq!(fixture.session.poll_timeout(), None);
    fixture.submit(2, OpCode::Sync, Watching::Unchanged).unwrap();
    assert_eq!(fixture.effects(), [Effect::Done(RequestId(2), Outcome::SessionOver)]);
}

#[test]
fn close_waits_for_pending_replies() {
    let mut fixture = Fixture::connected();
    fixture.submit(1, OpCode::SetData, Watching::Unchanged).unwrap();
    fixture.handle(Input::Closed);
    assert_eq!(fixture.sent(), [(1, OpCode::SetData), (2, OpCode::CloseSession)]);
    fixture.reply(1, 7, 0);
    fixture.reply(2, 8, 0);
    let effects = [
        Effect::Done(RequestId(1), answered(7, 0)),
        Effect::Disconnect,
        Effect::Changed(State::Closed),
    ];
    assert_eq!(fixture.effects(), effects);
}

#[test]
fn requests_over_the_limit_are_rejected() {
    let mut fixture = Fixture::connected();
    (0..4).for_each(|n| fixture.submit(n, OpCode::Sync, Watching::Unchanged).unwrap());
    assert_eq!(fixture.submit(4, OpCode::Sync, Watching::Unchanged), Err(Full));
    fixture.reply(1, 1, 0);
    fixture.submit(4, OpCode::Sync, Watching::Unchanged).unwrap();
}

/// Random bytes in small chunks cause no panic, and the request gets exactly one outcome.
#[test]
fn garbage_only_closes_the_connection() {
    let mut prng = base::Prng::new(3);
    for _ in 0..2000 {
        let mut fixture = Fixture::connected();
        fixture.submit(1, OpCode::GetData, data_watch("/a")).unwrap();
        let len = 1 + prng.below(40);
        let mut bytes: Vec<u8> = (0..len).map(|_| prng.bits().to_be_bytes()[0] % 3).collect();
        if prng.one_in(2) {
            let length = u32::try_from(bytes.len()).unwrap().to_be_bytes();
            bytes.splice(..0, length);
        }
        bytes.chunks(7).for_each(|piece| fixture.handle(Input::Received(piece)));
        fixture.handle(Input::Disconnected);
        let done = fixture.effects();
        let done = done.iter().filter(|effect| matches!(effect, Effect::Done(..)));
        assert_eq!(done.count(), 1, "{bytes:?}");
    }
}

#[test]
fn unsent_request_times_out_as_unreachable() {
    let mut fixture = Fixture::new(1);
    fixture.submit(1, OpCode::Delete, Watching::Unchanged).unwrap();
    fixture.submit(2, OpCode::Delete, Watching::Unchanged).unwrap();
    assert!(fixture.session.withdraw(RequestId(2)) && !fixture.session.withdraw(RequestId(2)));
    let mut effects = Vec::new();
    while fixture.now_ms < 20_000 {
        fixture.wait();
        effects.extend(fixture.effects());
    }
    let done: Vec<Effect> =
        effects.into_iter().filter(|effect| matches!(effect, Effect::Done(..))).collect();
    assert_eq!(done, [Effect::Done(RequestId(1), Outcome::Unreachable)]);
}

/// A read-only server's session is local to it, so the client requests a new one elsewhere.
#[test]
fn read_only_session_moves_to_writable_server() {
    let mut fixture = Fixture::new(2);
    let connects = |effects: Vec<Effect>| {
        let [Effect::Connect(server)] = effects[..] else { panic!("{effects:?}") };
        server
    };
    let first = connects(fixture.effects());
    fixture.handle(Input::Connected);
    let _ = fixture.frames();
    fixture.grant_as(ID, 3000, true);
    assert_eq!(fixture.effects(), [Effect::Changed(State::ReadOnly(ID))]);
    fixture.wait();
    let [Effect::Probe(_)] = fixture.effects()[..] else { panic!("expected a probe") };
    fixture.handle(Input::Writable(1 - first));
    assert_eq!(fixture.effects(), [Effect::Disconnect, Effect::Changed(State::Suspended)]);
    fixture.wait();
    assert_eq!(connects(fixture.effects()), 1 - first);
    fixture.handle(Input::Connected);
    let request = fixture.frames().remove(0);
    let request = ConnectRequest::decode(&request, Limits::default()).unwrap();
    assert_eq!((request.session, request.read_only), (SessionId::NONE, Some(true)));
    let other = SessionId(7);
    fixture.grant(other, 3000);
    assert_eq!(fixture.effects(), [Effect::Changed(State::Connected(other))]);
}

#[test]
fn auth_replies_keep_connection_alive() {
    let mut fixture = Fixture::connected();
    for _ in 0..20 {
        fixture.now_ms += 900;
        fixture.session.authenticate(fixture.now_ms, "digest", b"user:password");
        fixture.reply(ReplyHeader::AUTH_XID, 0, 0);
        fixture.handle(Input::TimePassed);
        assert_eq!(fixture.effects(), []);
    }
}

/// Connection attempts use the negotiated timeout, which may be shorter than the requested one.
#[test]
fn session_timeout_is_divided_among_servers() {
    let mut fixture = Fixture::new(3);
    fixture.effects();
    fixture.wait();
    assert_eq!(fixture.now_ms, 1000);
    fixture.effects();
    fixture.wait();
    fixture.effects();
    fixture.handle(Input::Connected);
    fixture.grant(ID, 1500);
    fixture.handle(Input::Disconnected);
    fixture.wait();
    let start_ms = fixture.now_ms;
    fixture.effects();
    fixture.wait();
    assert_eq!(fixture.now_ms - start_ms, 500);
}

#[test]
fn connect_timeout_is_divided_among_servers() {
    let settings =
        Settings { timeout_ms: 60_000, connect_timeout_ms: 6000, ..Fixture::settings(2) };
    let mut fixture = Fixture { now_ms: 0, session: Session::new(settings, 1, 0) };
    fixture.wait();
    assert_eq!(fixture.now_ms, 3000);
    // A server that accepts the connection gets longer for the handshake.
    fixture.wait();
    fixture.handle(Input::Connected);
    assert_eq!(fixture.session.poll_timeout(), Some(fixture.now_ms + 5000));
}

#[test]
fn sasl_precedes_everything_on_each_connection() {
    let mut fixture = Fixture::new(1);
    fixture.session.require_sasl();
    fixture.session.authenticate(0, "digest", b"a:b");
    fixture.submit(1, OpCode::GetData, data_watch("/a")).unwrap();
    for (xid, last) in [(1, OpCode::GetData), (3, OpCode::SetWatches)] {
        fixture.connect();
        assert_eq!(fixture.session.poll_sasl(), Some(SaslEvent::Started));
        fixture.session.answer_sasl(fixture.now_ms, Some(b"first"));
        assert_eq!((fixture.sent(), fixture.effects()), (vec![(xid, OpCode::Sasl)], vec![]));
        let (mut bytes, header) = (Vec::new(), ReplyHeader { xid, zxid: Zxid::ZERO, err: 0 });
        write_reply(&mut bytes, header, |body| Some(&b"last"[..]).write(body));
        fixture.handle(Input::Received(&bytes));
        assert_eq!(fixture.session.poll_sasl(), Some(SaslEvent::Token(b"last".into())));
        fixture.session.answer_sasl(fixture.now_ms, None);
        assert_eq!(fixture.effects(), [Effect::Changed(State::Connected(ID))]);
        assert_eq!(fixture.sent().iter().map(|it| it.1).collect::<Vec<_>>(), [OpCode::Auth, last]);
        if last == OpCode::GetData {
            fixture.reply(2, 5, 0);
        }
        fixture.handle(Input::Disconnected);
        fixture.effects();
        fixture.wait();
    }
    // A server that does not answer the exchange is abandoned.
    fixture.connect();
    fixture.wait();
    assert!(fixture.effects().contains(&Effect::Disconnect));
    assert_eq!(fixture.session.poll_sasl(), None);
}

/// Returns a session on server 0 that has request 1 in flight and request 2 held back by a move to
/// server 1.
fn moving() -> Fixture {
    let mut fixture = Fixture::connected();
    fixture.submit(1, OpCode::Delete, Watching::Unchanged).unwrap();
    fixture.session.update_servers(0, &[1]);
    fixture.submit(2, OpCode::Create, Watching::Unchanged).unwrap();
    assert_eq!((fixture.sent(), fixture.effects()), (vec![(1, OpCode::Delete)], vec![]));
    fixture
}

#[test]
fn move_waits_for_replies_and_keeps_the_session() {
    let mut fixture = moving();
    fixture.reply(1, 7, 0);
    fixture.wait();
    assert_eq!(
        fixture.effects(),
        [
            Effect::Done(RequestId(1), answered(7, 0)),
            Effect::Disconnect,
            Effect::Changed(State::Suspended),
            Effect::Connect(1)
        ]
    );
    fixture.handle(Input::Connected);
    let payload = fixture.frames().remove(0);
    assert_eq!(ConnectRequest::decode(&payload, Limits::default()).unwrap().session, ID);
    fixture.grant(ID, 3000);
    assert_eq!((fixture.sent(), fixture.session.server()), (vec![(2, OpCode::Create)], Some(1)));
}

#[test]
fn move_gives_up_on_a_silent_server() {
    let mut fixture = moving();
    fixture.wait();
    assert_eq!(fixture.now_ms, 1000);
    assert!(fixture.effects().contains(&Effect::Done(RequestId(1), Outcome::ConnectionLost)));
}

#[test]
fn move_is_canceled_if_the_server_returns_to_the_list() {
    let mut fixture = moving();
    fixture.session.update_servers(0, &[0]);
    assert_eq!((fixture.sent(), fixture.effects()), (vec![(2, OpCode::Create)], vec![]));
}

#[test]
fn close_during_a_move_sends_the_held_requests_first() {
    let mut fixture = moving();
    fixture.handle(Input::Closed);
    assert_eq!(fixture.sent(), [(2, OpCode::Create), (3, OpCode::CloseSession)]);
}

#[test]
fn empty_or_unchanged_server_list_keeps_the_connection() {
    let mut fixture = Fixture::connected();
    fixture.session.update_servers(0, &[]);
    fixture.session.update_servers(0, &[0]);
    assert_eq!((fixture.effects(), fixture.session.server()), (vec![], Some(0)));
}

#[test]
fn session_uses_only_listed_servers_whenever_the_list_changes() {
    for seed in 0..300 {
        let mut prng = base::Prng::new(seed);
        let session = Session::new(Fixture::settings(3), seed, 0);
        let (mut fixture, mut list) = (Fixture { now_ms: 0, session }, vec![0, 1, 2]);
        fixture.effects();
        for _ in 0..60 {
            match prng.pick(5) {
                0 => {
                    let bits = 1 + prng.pick(63);
                    list = (0..6).filter(|server| bits >> server & 1 == 1).collect();
                    fixture.session.update_servers(fixture.now_ms, &list);
                }
                1 => fixture.handle(Input::Connected),
                2 => fixture.grant(ID, 3000),
                3 => fixture.handle(Input::Disconnected),
                _ => fixture.wait(),
            }
            let is_listed = |server: usize| list.contains(&server);
            assert!(fixture.session.server().is_none_or(is_listed), "seed {seed}");
            let strays = |it: &Effect| matches!(it, Effect::Connect(to) if !is_listed(*to));
            assert!(!fixture.effects().iter().any(strays), "seed {seed}");
        }
    }
}

/// Submits a read, a create2 and a delete, and returns when the create2 is in flight.
fn start_trial() -> Fixture {
    let mut fixture = Fixture::connected();
    fixture.session.adapt_to_old_servers();
    fixture.submit(1, OpCode::GetData, Watching::Unchanged).unwrap();
    let create = Request { op: OpCode::Create2, body: vec![0; 16], watching: Watching::Unchanged };
    fixture.session.submit(0, RequestId(2), create).unwrap();
    fixture.submit(3, OpCode::Delete, Watching::Unchanged).unwrap();
    assert_eq!(fixture.sent(), [(1, OpCode::GetData)]);
    fixture.reply(1, 5, 0);
    assert_eq!(fixture.sent(), [(2, OpCode::Create2)]);
    fixture.effects();
    fixture
}

#[test]
fn requests_keep_their_order_on_a_server_without_create2() {
    let mut fixture = start_trial();
    fixture.reply(2, -1, ErrorCode::Unimplemented.code());
    assert_eq!(fixture.effects(), [Effect::Disconnect, Effect::Changed(State::Suspended)]);
    fixture.wait();
    fixture.connect();
    fixture.submit(4, OpCode::AddWatch, Watching::Unchanged).unwrap();
    assert_eq!(fixture.sent(), [(3, OpCode::Create), (4, OpCode::Delete)]);
    let refused = Effect::Done(RequestId(4), answered(5, ErrorCode::Unimplemented.code()));
    assert_eq!(fixture.effects().pop(), Some(refused));
}

#[test]
fn requests_are_pipelined_after_one_trial() {
    let mut fixture = start_trial();
    fixture.reply(2, 6, ErrorCode::NodeExists.code());
    fixture.submit(4, OpCode::AddWatch, Watching::Unchanged).unwrap();
    assert_eq!(fixture.sent(), [(3, OpCode::Delete), (4, OpCode::AddWatch)]);
}
