//! Session creation, expiry and reconnection.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use base::{SessionId, Zxid};
use harness::client::{
    Connection, NEW_SESSION, Session, connect_request, create_body, encoded, event, watch_body,
};
use harness::standalone::{folder, settings, start};
use harness::{Server, Settings, assert_soon};
use rustix::process::Signal;
use wire::{
    ConnectRequest, CreateMode, EventType, OpCode, PASSWORD_LEN, ReplyHeader, RequestHeader,
    SetWatchesRequest,
};

/// Allows short session timeouts.
fn quick(settings: Settings) -> Settings {
    settings.line("tickTime=100").line("minSessionTimeout=200").line("maxSessionTimeout=30000")
}

fn reconnect_fails(server: SocketAddr, session: &Session) -> bool {
    let mut connection = Connection::open(server).unwrap();
    let asked = connect_request(session.id, &session.password);
    let response = connection.handshake(&asked).unwrap().expect("an answer");
    let invalid = response.timeout_ms == 0 && response.session == SessionId::NONE;
    assert!(!invalid || connection.drain_to_end().unwrap().is_empty());
    assert!(!invalid || response.password == [0; PASSWORD_LEN]);
    invalid
}

#[test]
fn a_silent_session_expires_with_its_nodes_and_its_connection() {
    let folder = folder();
    let server = start(&quick(settings(&folder)));
    let mut watcher = Session::open(server.addr(), 30_000).unwrap();
    let mut silent = Session::open(server.addr(), 3000).unwrap();
    let last_seen = Instant::now();
    silent.create("/mine", b"", CreateMode::Ephemeral).unwrap();
    assert!(watcher.exists("/mine", true).unwrap().is_some());
    let frame = watcher.connection.next_frame().unwrap().unwrap();
    assert!(last_seen.elapsed() >= Duration::from_millis(silent.timeout_ms.unsigned_abs().into()));
    let deleted = event(&frame).unwrap();
    assert_eq!((deleted.event_type, &*deleted.path), (EventType::NodeDeleted as i32, "/mine"));
    assert!(silent.connection.drain_to_end().unwrap().is_empty());
    assert!(reconnect_fails(server.addr(), &silent));
    assert_eq!(watcher.exists("/mine", false).unwrap(), None);
}

/// After a pause of its process or machine, the server reads pending pings before it expires
/// sessions (C-031).
#[test]
fn server_pause_expires_no_session() {
    let folder = folder();
    let mut server = start(&quick(settings(&folder)));
    let mut session = Session::open(server.addr(), 1000).unwrap();
    session.create("/mine", b"", CreateMode::Ephemeral).unwrap();
    server.signal(Signal::STOP).unwrap();
    let ping = RequestHeader { xid: ReplyHeader::PING_XID, op: OpCode::Ping.code() };
    for _ in 0..20 {
        session.connection.queue(ping, &[]);
        session.connection.flush().unwrap();
        std::thread::sleep(Duration::from_millis(100));
    }
    server.signal(Signal::CONT).unwrap();
    for _ in 0..20 {
        assert_eq!(session.connection.next_frame().unwrap().unwrap().header.xid, ping.xid);
    }
    assert!(session.exists("/mine", false).unwrap().is_some());
    assert_soon("the pause is logged", || server.log().contains("ms late"));
}

/// Backpressure renews a session. Once all replies are sent, the idle session must expire normally.
#[test]
fn idle_session_expires_after_backpressure_ends() {
    let folder = folder();
    let server = start(&quick(settings(&folder)));
    let mut silent = Session::open(server.addr(), 4000).unwrap();
    silent.create("/mine", b"", CreateMode::Ephemeral).unwrap();
    for n in 0..5000 {
        silent.queue(OpCode::Create, &create_body(&format!("/n{n}"), None, CreateMode::Persistent));
    }
    silent.connection.flush().unwrap();
    for _ in 0..5000 {
        silent.reply().unwrap();
    }
    let mut other = Session::open(server.addr(), 40_000).unwrap();
    assert_soon("the ephemeral is deleted", || other.exists("/mine", false).unwrap().is_none());
    drop(silent);
}

#[test]
fn a_closed_connection_does_not_end_the_session() {
    let folder = folder();
    let server = start(&settings(&folder));
    let mut first = Session::open(server.addr(), 30_000).unwrap();
    first.create("/mine", b"", CreateMode::Ephemeral).unwrap();
    let mut other = Session::open(server.addr(), 30_000).unwrap();
    let renewed = {
        let Session { connection, .. } = &mut first;
        *connection = Connection::open(server.addr()).unwrap();
        assert!(other.exists("/mine", false).unwrap().is_some());
        first.reconnect(server.addr()).unwrap()
    };
    assert_eq!((renewed.id, renewed.password), (first.id, first.password));
    assert!(other.exists("/mine", false).unwrap().is_some());
    renewed.close().unwrap();
    assert_eq!(other.exists("/mine", false).unwrap(), None);
}

#[test]
fn a_session_taken_over_leaves_its_old_connection_and_watches_behind() {
    let folder = folder();
    let server = start(&settings(&folder));
    let mut old = Session::open(server.addr(), 30_000).unwrap();
    old.create("/mine", b"", CreateMode::Ephemeral).unwrap();
    old.get_data("/mine", true).unwrap();
    let mut new = old.reconnect(server.addr()).unwrap();
    assert!(
        old.connection.drain_to_end().unwrap().is_empty(),
        "the old connection closes without a reply"
    );
    new.set_data("/mine", b"x").unwrap();
    new.ping().unwrap();
    assert!(new.events.is_empty(), "the watch ends with its connection");
    // setWatches triggers the missed events.
    let mut body = Vec::new();
    let missed = SetWatchesRequest {
        relative_zxid: old.last_zxid,
        data: vec!["/mine".into()],
        ..SetWatchesRequest::default()
    };
    missed.write(OpCode::SetWatches, &mut body);
    let header = RequestHeader { xid: ReplyHeader::SET_WATCHES_XID, op: OpCode::SetWatches.code() };
    new.connection.queue(header, &body);
    new.connection.flush().unwrap();
    assert_eq!(new.reply().unwrap().header.xid, ReplyHeader::SET_WATCHES_XID);
    let changed = new.events.pop_front().expect("an event before the reply");
    assert_eq!(event(&changed).unwrap().event_type, EventType::NodeDataChanged as i32);
}

#[test]
fn a_closed_session_cannot_be_renewed() {
    let folder = folder();
    let server = start(&settings(&folder));
    let session = Session::open(server.addr(), 30_000).unwrap();
    let (id, password) = (session.id, session.password);
    session.close().unwrap();
    let mut connection = Connection::open(server.addr()).unwrap();
    let response = connection.handshake(&connect_request(id, &password)).unwrap().unwrap();
    assert_eq!((response.timeout_ms, response.session), (0, SessionId::NONE));
}

/// A client that has seen a later zxid must connect to a server that has it too.
#[test]
fn client_with_a_later_zxid_is_rejected() {
    let folder = folder();
    let server = start(&settings(&folder));
    let ahead = ConnectRequest { last_zxid_seen: Zxid(1_000_000), ..NEW_SESSION };
    let mut connection = Connection::open(server.addr()).unwrap();
    assert_eq!(connection.handshake(&ahead).unwrap(), None);
}

#[test]
fn timeouts_are_negotiated_within_the_limits() {
    let folder = folder();
    let server = start(&settings(&folder).line("tickTime=2000"));
    for (asked, given) in [(1, 4_000), (10_000, 10_000), (i32::MAX, 40_000), (-5, 4_000)] {
        assert_eq!(Session::open(server.addr(), asked).unwrap().timeout_ms, given, "{asked}");
    }
}

/// Clients up to 3.3 omit the read-only byte, and the response must omit it too.
#[test]
fn an_old_client_neither_sends_nor_gets_the_read_only_byte() {
    let folder = folder();
    let server = start(&settings(&folder));
    let old = ConnectRequest { read_only: None, ..NEW_SESSION };
    assert_eq!(encoded_len(&old), 44);
    let mut connection = Connection::open(server.addr()).unwrap();
    let response = connection.handshake(&old).unwrap().unwrap();
    assert_eq!((response.timeout_ms, response.read_only), (30_000, None));
    let renewed =
        ConnectRequest { read_only: None, ..connect_request(response.session, &response.password) };
    let mut connection = Connection::open(server.addr()).unwrap();
    let again = connection.handshake(&renewed).unwrap().unwrap();
    assert_eq!((again.session, again.read_only), (response.session, None));
    let wrong =
        ConnectRequest { read_only: None, ..connect_request(response.session, &[1; PASSWORD_LEN]) };
    let mut connection = Connection::open(server.addr()).unwrap();
    let invalid = connection.handshake(&wrong).unwrap().unwrap();
    assert_eq!((invalid.timeout_ms, invalid.read_only), (0, None));
}

fn encoded_len(request: &ConnectRequest<'_>) -> usize {
    let mut out = Vec::new();
    request.write(&mut out);
    out.len()
}

/// Real clients pipeline requests after the handshake without waiting for its response.
#[test]
fn requests_pipelined_after_the_handshake_are_answered_in_order() {
    let folder = folder();
    let server = start(&settings(&folder));
    let mut connection = Connection::open(server.addr()).unwrap();
    let mut body = Vec::new();
    SetWatchesRequest { exist: vec!["/a".into()], ..SetWatchesRequest::default() }
        .write(OpCode::SetWatches, &mut body);
    let auth = encoded(&wire::AuthPacket {
        kind: 0,
        scheme: Some("digest".into()),
        auth: Some(b"user:secret"),
    });
    let mut bytes = Vec::new();
    let start = wire::begin_frame(&mut bytes);
    NEW_SESSION.write(&mut bytes);
    wire::end_frame(&mut bytes, start);
    for (xid, op, body) in [
        (ReplyHeader::AUTH_XID, OpCode::Auth, auth),
        (ReplyHeader::SET_WATCHES_XID, OpCode::SetWatches, body),
        (1, OpCode::Create, create_body("/a", Some(b"x"), CreateMode::Persistent)),
        (2, OpCode::GetData, watch_body("/a", false)),
        (ReplyHeader::PING_XID, OpCode::Ping, Vec::new()),
        (3, OpCode::WhoAmI, Vec::new()),
    ] {
        let start = wire::begin_frame(&mut bytes);
        wire::Record::write(&RequestHeader { xid, op: op.code() }, &mut bytes);
        bytes.extend_from_slice(&body);
        wire::end_frame(&mut bytes, start);
    }
    // Split inside a frame, so that a partial frame is buffered while the handshake completes.
    let cut = bytes.len() - 30;
    connection.queue_bytes(&bytes[..cut]);
    connection.flush().unwrap();
    connection.queue_bytes(&bytes[cut..]);
    connection.flush().unwrap();
    let greeting = connection.next_payload().unwrap().unwrap();
    assert_eq!(greeting.len(), 37);
    let frames: Vec<_> = (0..7).map(|_| connection.next_frame().unwrap().unwrap()).collect();
    let xids: Vec<i32> = frames.iter().map(|frame| frame.header.xid).collect();
    assert_eq!(xids, [-4, -8, -1, 1, 2, -2, 3]);
    assert!(frames.iter().all(|frame| frame.header.err == 0));
    assert_eq!(event(&frames[2]).unwrap().event_type, EventType::NodeCreated as i32);
    assert!(String::from_utf8_lossy(&frames[6].body).contains("user"));
}

/// The server core must match each new session to the connection that requested it.
#[test]
fn sessions_opened_at_once_are_all_different() {
    let folder = folder();
    let server = start(&settings(&folder));
    let ids = open_at_once(&server, 60);
    let mut sorted = ids.clone();
    sorted.sort_unstable();
    sorted.dedup();
    assert_eq!(sorted.len(), ids.len());
}

fn open_at_once(server: &Server, count: usize) -> Vec<SessionId> {
    let address = server.addr();
    let open = || Session::open(address, 30_000).unwrap().id;
    std::thread::scope(|scope| {
        let threads: Vec<_> = (0..count).map(|_| scope.spawn(open)).collect();
        threads.into_iter().map(|thread| thread.join().unwrap()).collect()
    })
}
