//! Fuzz targets for the client protocol.

use base::{SessionId, Zxid};
use sim::{SaslPolicy, StandaloneHarness, sasl_response};
use wire::{
    Acl, CheckVersionRequest, ConnectRequest, CreateRequest, DeleteRequest, Frames, Id, Limits,
    OpCode, PathRequest, Perms, Record, SetDataRequest, WatchRequest, WriteRequest,
};

/// The SASL challenge on the harness's connection.
const CHALLENGE: &[u8] = b"1";

/// The opcodes that clients may send. The first byte of an input is an index into this list.
fn ops() -> Vec<OpCode> {
    OpCode::ALL.iter().filter(|op| op.is_client_request()).copied().collect()
}

/// Sends the input as a connect request.
pub(crate) fn connect(bytes: &[u8]) {
    let mut server = StandaloneHarness::new();
    server.receive(&framed(bytes));
}

pub(crate) fn connects() -> Vec<Vec<u8>> {
    let request = ConnectRequest {
        protocol_version: 0,
        last_zxid_seen: Zxid::ZERO,
        timeout_ms: 6000,
        session: SessionId::NONE,
        password: Some(&[0; 16]),
        read_only: Some(false),
    };
    let mut bytes = Vec::new();
    request.write(&mut bytes);
    vec![bytes]
}

/// Sends the input as a raw stream after a valid handshake, then restarts the server. A server that
/// requires SASL gets the stream too, and must log only the session unless a password is in it.
pub(crate) fn frames(bytes: &[u8]) {
    let mut frames = Frames::new(bytes, Limits::default());
    while let Ok(Some(_)) = frames.next_frame() {}
    let mut server = connected();
    server.receive(bytes);
    server.assert_restarts();
    let mut server = StandaloneHarness::with_policy(SaslPolicy::Required);
    server.receive(&framed(&connects().concat()));
    server.receive(bytes);
    let password = sasl_response("", CHALLENGE);
    let has_password = bytes.windows(password.len()).any(|window| window == password);
    assert!(has_password || server.logged().count() == 1, "an unauthenticated write is logged");
}

pub(crate) fn streams() -> Vec<Vec<u8>> {
    let stream = |logins: &[Vec<u8>]| {
        logins.iter().chain(&requests()).flat_map(|request| as_frame(1, request)).collect()
    };
    vec![stream(&[]), stream(&[sasl_request(), sasl_request()])]
}

/// Sends the input twice as a request (an opcode index, then the body), and then a read.
pub(crate) fn request(bytes: &[u8]) {
    let mut server = connected();
    let [read, ..] = &requests()[..] else { return };
    for (xid, request) in (1..).zip([bytes, bytes, read]) {
        server.receive(&as_frame(xid, request));
    }
}

pub(crate) fn request_examples() -> Vec<Vec<u8>> {
    [requests(), vec![sasl_request()]].concat()
}

/// Sent twice, this completes a SASL exchange.
fn sasl_request() -> Vec<u8> {
    of(OpCode::Sasl, &|out| Some(&sasl_response("alice", CHALLENGE)[..]).write(out))
}

fn of(op: OpCode, body: &dyn Fn(&mut Vec<u8>)) -> Vec<u8> {
    let number = ops().iter().position(|other| *other == op).unwrap_or(0);
    let mut bytes = vec![u8::try_from(number).unwrap_or(0)];
    body(&mut bytes);
    bytes
}

pub(crate) fn requests() -> Vec<Vec<u8>> {
    let path = || "/a".into();
    let ids = [("world", "anyone"), ("sasl", "a/b@R"), ("x509", r#"CN=a\,+O="b",2.5=#0500"#)];
    let acl =
        Some(ids.map(|(scheme, id)| Acl { perms: Perms::ALL, id: Id::new(scheme, id) }).to_vec());
    let data = Some(&b"data"[..]);
    let create = |op, flags, ttl_ms| {
        let acl = acl.clone();
        WriteRequest::Create(CreateRequest { op, path: path(), data, acl, flags, ttl_ms })
    };
    let writes = [
        create(OpCode::Create, 0, 0),
        create(OpCode::Create2, 3, 0),
        create(OpCode::CreateContainer, 4, 0),
        create(OpCode::CreateTtl, 5, 1000),
        WriteRequest::SetData(SetDataRequest { path: path(), data, version: -1 }),
        WriteRequest::Check(CheckVersionRequest { path: path(), version: 0 }),
        WriteRequest::Delete(DeleteRequest { path: path(), version: -1 }),
    ];
    let multi = WriteRequest::Multi([0, 1, 5, 4].map(|index| writes[index].clone()).to_vec());
    let reads = [OpCode::GetData, OpCode::Exists, OpCode::GetChildren2, OpCode::GetChildren];
    let reads = reads.map(|op| {
        of(op, &|out: &mut Vec<u8>| WatchRequest { path: path(), watch: true }.write(out))
    });
    let others = [OpCode::Sync, OpCode::GetAcl, OpCode::GetEphemerals, OpCode::WhoAmI];
    let others =
        others.map(|op| of(op, &|out: &mut Vec<u8>| PathRequest { path: path() }.write(out)));
    let writes = writes.iter().chain([&multi]);
    let writes = writes.map(|write| of(write.op(), &|out: &mut Vec<u8>| write.write(out)));
    reads.into_iter().chain(others).chain(writes).collect()
}

/// The transactions that a server logs for a session that sends all example requests and closes.
pub(crate) fn transactions() -> Vec<Vec<u8>> {
    let mut server = connected();
    let delete = requests().into_iter().rev().nth(1).unwrap_or_default();
    for request in requests() {
        server.receive(&as_frame(1, &request));
        server.receive(&as_frame(1, &delete));
    }
    server.receive(&streams()[0]);
    server.receive(&framed(&[1, OpCode::CloseSession.code()].map(i32::to_be_bytes).concat()));
    server.logged().map(<[u8]>::to_vec).collect()
}

fn connected() -> StandaloneHarness {
    let mut server = StandaloneHarness::new();
    server.receive(&framed(&connects().concat()));
    server
}

pub(crate) fn framed(payload: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::new();
    let start = wire::begin_frame(&mut bytes);
    bytes.extend_from_slice(payload);
    wire::end_frame(&mut bytes, start);
    bytes
}

fn as_frame(xid: i32, request: &[u8]) -> Vec<u8> {
    let (op, body) = request.split_first().unwrap_or((&0, &[]));
    let ops = ops();
    let op = ops[usize::from(*op) % ops.len()].code();
    framed(&[&xid.to_be_bytes()[..], &op.to_be_bytes(), body].concat())
}
