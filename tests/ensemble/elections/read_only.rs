//! A member without a leader.

use std::net::SocketAddr;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use base::{SessionId, Zxid};
use harness::client::{Connection, Session, connect_request, encoded};
use harness::ensemble::{Ensemble, TIMEOUT};
use harness::load;
use harness::{Server, ours, wait_until};
use wire::{
    ConnectRequest, ConnectResponse, CreateMode, DeleteRequest, ErrorCode, OpCode, PathRequest,
    session_password,
};

/// With `readonlymode.enabled`, a server without a leader serves read-only clients.
#[test]
fn read_only_mode_serves_reads_without_a_leader() -> Result<()> {
    let read_only_settings =
        |folder: &Path| load::settings(folder).property("readonlymode.enabled=true");
    let mut ensemble = Ensemble::of(&ours(3)).settings(read_only_settings).start()?;
    let alone = ensemble.addr(1);
    Session::open(alone, 30_000)?.create("/a", b"1", CreateMode::Persistent)?;
    ensemble.kill(&[2, 3])?;
    wait_for_four_letter_reply(&ensemble[1], "isro", "ro")?;
    let mut reader = Session::open_read_only(alone, 30_000)?;
    ensure!(reader.is_read_only);
    ensure!(reader.get_data("/a", false)?.0 == Some(b"1".to_vec()));
    for (op, body) in [
        (OpCode::Delete, encoded(&DeleteRequest { path: "/a".into(), version: -1 })),
        (OpCode::Sync, encoded(&PathRequest { path: "/a".into() })),
    ] {
        let refused = reader.call(op, &body)?.header.err;
        ensure!(refused == ErrorCode::NotReadOnly.code(), "{op:?} returned {refused}");
    }
    ensure!(Session::open(alone, 30_000).is_err(), "a read-write client was served");
    let renewed = reader.reconnect(alone);
    ensure!(renewed.is_err(), "a read-write client resumed a session");
    ensure!(
        reconnect_unknown_session(alone, Zxid::ZERO)?.is_some(),
        "an expired session was not reported"
    );
    ensure!(
        reconnect_unknown_session(alone, Zxid(i64::MAX))?.is_none(),
        "a possibly live session was reported as expired"
    );
    ensemble.respawn(&[2, 3])?;
    wait_for_four_letter_reply(&ensemble[1], "isro", "rw")?;
    let mut writer = Session::open_read_only(alone, 30_000)?;
    ensure!(!writer.is_read_only);
    writer.delete("/a")
}

/// Returns the response to a read-only client whose session is unknown to the server.
fn reconnect_unknown_session(
    address: SocketAddr,
    last_zxid_seen: Zxid,
) -> Result<Option<ConnectResponse>> {
    let session = SessionId(0x0200_0000_0000_0001);
    let password = session_password(session);
    Connection::open(address)?.handshake(&ConnectRequest {
        last_zxid_seen,
        read_only: Some(true),
        ..connect_request(session, &password)
    })
}

fn wait_for_four_letter_reply(server: &Server, word: &str, answer: &str) -> Result<()> {
    let what = format!("{word} returns {answer}");
    wait_until(&what, TIMEOUT, || Ok(server.four_letter(word)? == answer))
        .with_context(|| server.log_tail())
}
