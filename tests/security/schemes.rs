//! The `ensemble` scheme.

use harness::client::{Session, encoded};
use harness::standalone::{folder, settings};
use harness::{Kind, Release, Server};
use wire::{AuthPacket, OpCode, RequestHeader};

const PACKAGE: &str = "org.apache.zookeeper.server.auth";

/// Authenticates with the `ensemble` scheme. Returns the reply's error code, or `None` if the
/// server disconnects instead.
fn expect_ensemble(server: &Server, name: &str) -> Option<i32> {
    let mut session = Session::open(server.addr(), 30_000).unwrap();
    let packet =
        AuthPacket { kind: 0, scheme: Some("ensemble".into()), auth: Some(name.as_bytes()) };
    session.connection.queue(RequestHeader { xid: -4, op: OpCode::Auth.code() }, &encoded(&packet));
    session.connection.flush().unwrap();
    session.connection.next_frame().unwrap().map(|frame| frame.header.err)
}

#[test]
fn the_ensemble_scheme_closes_clients_that_expect_another_name() {
    for kind in [Kind::Java(Release::V3_9), Kind::under_test()] {
        let folder = folder();
        let settings = settings(&folder)
            .line(format!("authProvider.1={PACKAGE}.EnsembleAuthenticationProvider"))
            .line("ensembleAuthName=blue, green");
        let server = Server::start(kind.clone(), &settings).unwrap();
        let replies = ["green", "", "red"].map(|name| expect_ensemble(&server, name));
        assert_eq!(replies, [Some(0), Some(0), None], "{kind}");
        for outcome in ["success", "skip", "fail"] {
            let count = server.metric(&format!("zk_ensemble_auth_{outcome}")).unwrap();
            assert_eq!(count, 1, "{kind}: {outcome}");
        }
    }
}
