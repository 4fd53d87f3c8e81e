//! Transactions that can be logged but not read back or applied.

use base::SessionId;
use harness::client::{create_body, encoded};
use harness::fixtures::{self, created, entry, log};
use harness::{Kind, Release, Server};
use wire::{
    Acl, CreateMode, CreateRequest, CreateTtlTxn, ErrorCode, Id, OpCode, Perms, SubTxn, Txn,
    WriteRequest,
};

use crate::server::known_faults::{FIXTURE_SESSION, Fixture, create, error_of, open, write};

/// The longest entry that Java reads by default: twice `jute.maxbuffer`.
const ENTRY_BYTES_MAX: usize = 2 * 0xf_ffff;

/// Java writes all paths into one transaction, which is then too large to read (C-005).
#[test]
fn fault_31b_4306_a_session_may_leave_more_ephemerals_than_a_transaction_holds() {
    const NAME: usize = 1000;
    let fixture = Fixture::new();
    let mut server = fixture.start();
    let mut other = open(&server);
    other.create("/kept", b"data", CreateMode::Persistent).unwrap();
    let mut session = open(&server);
    let count = ENTRY_BYTES_MAX / NAME + 100;
    for chunk in (0..count).collect::<Vec<_>>().chunks(100) {
        for n in chunk {
            let path = format!("/{n:0NAME$}");
            session.queue(OpCode::Create, &create_body(&path, None, CreateMode::Ephemeral));
        }
        session.connection.flush().unwrap();
        for _ in chunk {
            assert_eq!(session.reply().unwrap().header.err, 0);
        }
    }
    assert_eq!(other.children("/", false).unwrap().len(), count + 2);
    session.close().unwrap();
    for kind in [Kind::rookeeper(), Kind::Java(Release::V3_9), Kind::rookeeper()] {
        server.terminate().unwrap();
        server.restart_as(kind).unwrap();
        assert_eq!(open(&server).children("/", false).unwrap(), ["kept", "zookeeper"]);
    }
}

/// ACLs grow during preparation, because `auth` expands to all of the client's identities. So the
/// limit must apply to the transaction's size (C-005).
#[test]
fn fault_33_3496_a_transaction_too_long_to_be_read_is_rejected() {
    const PARTS: usize = 300;
    let fixture = Fixture::new();
    let mut server = fixture.start();
    let mut session = open(&server);
    let name = "n".repeat(ENTRY_BYTES_MAX / PARTS);
    session.auth_digest(&format!("{name}:secret")).unwrap();
    let own = [Acl { perms: Perms::ALL, id: Id::new("auth", "") }];
    let paths: Vec<String> = (0..PARTS).map(|n| format!("/n{n}")).collect();
    let multi = WriteRequest::Multi(paths.iter().map(|path| create(path, &own, 0)).collect());
    let code = write(&mut session, &multi);
    assert_eq!(code, ErrorCode::BadArguments.code());
    // The session survives, nothing was created, and a smaller multi succeeds.
    assert_eq!(session.children("/", false).unwrap(), ["zookeeper"]);
    let half = WriteRequest::Multi(paths[..PARTS / 2].iter().map(|p| create(p, &own, 0)).collect());
    assert_eq!(write(&mut session, &half), 0);
    for kind in [Kind::rookeeper(), Kind::Java(Release::V3_9)] {
        server.terminate().unwrap();
        server.restart_as(kind).unwrap();
        assert_eq!(open(&server).children("/", false).unwrap().len(), PARTS / 2 + 1);
    }
}

/// With a small `jute.maxbuffer`, every logged transaction must still be readable.
#[test]
fn fault_33_3496_the_limit_is_that_of_the_configuration() {
    let fixture = Fixture::new().property("jute.maxbuffer=2000");
    let mut server = fixture.start();
    let mut session = open(&server);
    let name = "n".repeat(900);
    session.auth_digest(&format!("{name}:secret")).unwrap();
    let own = [Acl { perms: Perms::ALL, id: Id::new("auth", "") }];
    let multi = |count: usize| {
        const PATHS: [&str; 6] = ["/a", "/b", "/c", "/d", "/e", "/f"];
        WriteRequest::Multi(PATHS[..count].iter().map(|path| create(path, &own, 0)).collect())
    };
    assert_eq!(write(&mut session, &multi(6)), ErrorCode::BadArguments.code());
    assert_eq!(write(&mut session, &multi(3)), 0);
    server.terminate().unwrap();
    server.restart_as(Kind::Java(Release::V3_9)).unwrap();
    assert_eq!(open(&server).children("/", false).unwrap(), ["a", "b", "c", "zookeeper"]);
}

fn create_ttl(path: &str, flags: i32, ttl_ms: i64) -> WriteRequest<'_> {
    WriteRequest::Create(CreateRequest {
        op: OpCode::CreateTtl,
        path: path.into(),
        data: None,
        acl: Some(vec![Acl::world(Perms::ALL)]),
        flags,
        ttl_ms,
    })
}

/// Java accepts such a request, and every server that applies it then exits, again at each restart
/// (C-004).
#[test]
fn fault_33b_a_ttl_that_no_server_can_apply_is_refused() {
    for extended in [false, true] {
        let fixture =
            Fixture::new().property(&format!("zookeeper.extendedTypesEnabled={extended}"));
        let mut server = fixture.start();
        let mut session = open(&server);
        for flags in 0..=4 {
            for ttl_ms in [-1, i64::MIN, 0, 1000] {
                let code = write(&mut session, &create_ttl("/poison", flags, ttl_ms));
                assert_eq!(code, ErrorCode::BadArguments.code(), "{flags} {ttl_ms}");
            }
        }
        for ttl_ms in [-1, 0, i64::MAX] {
            let code = write(&mut session, &create_ttl("/poison", 5, ttl_ms));
            let expected =
                if extended { ErrorCode::BadArguments } else { ErrorCode::Unimplemented };
            assert_eq!(code, expected.code(), "{ttl_ms}");
        }
        session.create("/after", b"", CreateMode::Persistent).unwrap();
        server.restart().unwrap();
        let names = session.reconnect(server.addr()).unwrap().children("/", false).unwrap();
        assert_eq!(names, ["after", "zookeeper"]);
    }
}

/// Rookeeper starts on a Java log with an invalid TTL transaction, and keeps the entries after it
/// (C-004).
#[test]
fn fault_33b_a_log_of_javas_with_a_poisonous_transaction_is_survived() {
    let poison = |path: &'static str| CreateTtlTxn {
        path: path.into(),
        data: Some(b"x"),
        acl: Some(vec![Acl::world(Perms::ALL)]),
        parent_cversion: 2,
        ttl_ms: -1,
    };
    let mut part = Vec::new();
    Txn::CreateTtl(poison("/poison-2")).write(&mut part);
    let multi = Txn::Multi(vec![SubTxn { op: OpCode::CreateTtl.code(), data: Some(&part) }]);
    let entries = [
        entry(1, FIXTURE_SESSION, Txn::CreateSession(30_000)),
        fixtures::create(2, "/before"),
        entry(3, FIXTURE_SESSION, Txn::CreateTtl(poison("/poison"))),
        entry(4, FIXTURE_SESSION, multi),
        entry(5, SessionId::NONE, Txn::Create(created("/after"))),
    ];
    for extended in [false, true] {
        let fixture = Fixture::new()
            .property(&format!("zookeeper.extendedTypesEnabled={extended}"))
            .initialized();
        fixture.put("log.1", &log(&entries));
        let mut server = fixture.start();
        for _ in 0..2 {
            let mut session = open(&server);
            assert_eq!(session.children("/", false).unwrap(), ["after", "before", "zookeeper"]);
            assert_eq!(error_of(session.get_data("/poison", false)), Some(ErrorCode::NoNode));
            session.create("/goes-on", b"", CreateMode::Ephemeral).unwrap();
            session.close().unwrap();
            server.restart().unwrap();
        }
    }
}

/// The other operations of a failed multi never ran, so their records need not be readable.
#[test]
fn a_failed_multi_is_replayed_without_its_records() {
    let valid = encoded(&created("/never"));
    let error = encoded(&ErrorCode::NoNode.code());
    let part = |op: OpCode, data| SubTxn { op: op.code(), data: Some(data) };
    let parts = vec![
        part(OpCode::Create, &valid[..]),
        part(OpCode::Create2, &valid[..9]),
        part(OpCode::SetData, &[]),
        part(OpCode::Error, &error),
    ];
    let entries = [
        fixtures::create(1, "/before"),
        entry(2, FIXTURE_SESSION, Txn::Multi(parts)),
        fixtures::create(3, "/after"),
    ];

    for kind in [Kind::Java(Release::V3_10), Kind::rookeeper()] {
        let fixture = Fixture::new().initialized();
        fixture.put("log.1", &log(&entries));
        let server = Server::start(kind, &fixture.settings).unwrap();
        assert_eq!(open(&server).children("/", false).unwrap(), ["after", "before", "zookeeper"]);
    }
}

/// An unknown transaction type is not skipped. The start fails and reports its position.
#[test]
fn fault_33b_an_unknown_transaction_stops_the_start_with_file_and_zxid() {
    let fixture = Fixture::new().initialized();
    let mut payload = fixtures::payload(2, FIXTURE_SESSION, Txn::Error(-101));
    payload[31] = 98;
    let mut unknown = Vec::new();
    storage::frame_entry(&payload, &mut unknown);
    fixture.put("log.1", &log(&[fixtures::create(1, "/before"), unknown]));
    let refusal = fixture.start_failure();
    assert_eq!(refusal.code, Some(1));
    let file = fixture.file("log.1").display().to_string();
    for words in [&file, "0x1", "log-undecodable"] {
        assert!(refusal.log.contains(words), "{words:?} is missing:\n{}", refusal.log);
    }
}

/// Validates the invalid TTL tests: Java itself fails on the transaction that Rookeeper rejects.
#[test]
fn fault_33b_java_itself_does_not_start_on_such_a_log() {
    let fixture = Fixture::new().initialized();
    let poison = CreateTtlTxn {
        path: "/poison".into(),
        data: None,
        acl: None,
        parent_cversion: 1,
        ttl_ms: -1,
    };
    fixture.put("log.1", &log(&[entry(1, FIXTURE_SESSION, Txn::CreateTtl(poison))]));
    let refusal =
        Server::start_expecting_failure(&Kind::Java(Release::V3_9), &fixture.settings).unwrap();
    assert!(refusal.log.contains("Exception"), "{}", refusal.log);
}
