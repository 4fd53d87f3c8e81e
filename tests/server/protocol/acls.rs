//! ACL faults: wrong reference counts, lost ACLs and leaked password hashes.

use base::SessionId;
use harness::fixtures::{Node, Snapshot, created, entry, log};
use wire::{Acl, CreateMode, CreateTxn, ErrorCode, Perms, SetAclRequest, Txn, WriteRequest};

use crate::server::known_faults::{Fixture, acl_of, create, digest, open, write};

/// The digest id of `user:secret`. Clients without ADMIN permission see `MASKED` instead.
const USER: &str = "user:5w9W4eL3797Y4Wq8AcKUPPk8ha4=";
const MASKED: &str = "user:x";

/// Znodes with equal ACLs share one entry, which must exist as long as any of them does.
#[test]
fn fault_28_3306_shared_lists_stay_as_long_as_they_are_used() {
    let fixture = Fixture::new().property("zookeeper.snapCount=20");
    let mut server = fixture.start();
    let mut session = open(&server);
    session.auth_digest("user:secret").unwrap();
    let shared = [digest(Perms::ALL, USER), Acl::world(Perms::READ)];
    let own = [digest(Perms::ALL, USER)];
    let set_acl = |path: &'static str, acl: &[Acl<'static>]| {
        WriteRequest::SetAcl(SetAclRequest {
            path: path.into(),
            acl: Some(acl.to_vec()),
            version: -1,
        })
    };
    assert_eq!(write(&mut session, &create("/first", &shared, 0)), 0);
    // Every snapshot contains these znodes, and no later log entry restores their ACL.
    for path in ["/twin", "/untouched"] {
        assert_eq!(write(&mut session, &create(path, &[Acl::world(Perms::READ)], 0)), 0);
    }
    for round in 0..30 {
        let path = format!("/n{round}");
        assert_eq!(write(&mut session, &create(&path, &shared, 0)), 0);
        assert_eq!(write(&mut session, &set_acl("/first", &own)), 0);
        assert_eq!(write(&mut session, &set_acl("/first", &shared)), 0);
        assert_eq!(write(&mut session, &create(&path, &shared, 0)), ErrorCode::NodeExists.code());
        session.delete(&path).unwrap();
        if round % 10 == 9 {
            server.restart().unwrap();
            session = session.reconnect(server.addr()).unwrap();
            session.auth_digest("user:secret").unwrap();
        }
    }
    session.delete("/twin").unwrap();
    assert_eq!(acl_of(&mut session, "/untouched").unwrap(), ["1 world:anyone"]);
    let expected = [format!("31 digest:{USER}"), "1 world:anyone".to_owned()];
    assert_eq!(acl_of(&mut session, "/first").unwrap(), expected);
    let mut anonymous = open(&server);
    assert!(anonymous.get_data("/first", false).is_ok());
    assert!(anonymous.set_data("/first", b"x").is_err());
}

/// Returns a fresh tree plus one znode whose ACL id is missing from the snapshot.
fn snapshot_without_list() -> Snapshot {
    let mut snapshot = Snapshot::fresh();
    let root = snapshot.nodes[0].clone();
    snapshot.nodes.push(Node { path: "/kept".into(), acl: 7, ..root });
    snapshot
}

/// ZOOKEEPER-4846, ZOOKEEPER-4689: Java serializes ACLs before znodes, so a znode created in
/// between refers to a missing ACL. The log after the snapshot contains it.
#[test]
fn fault_28_4846_a_list_that_a_snapshot_lacks_comes_from_the_log() {
    let fixture = Fixture::new();
    let kept = CreateTxn { acl: Some(vec![digest(Perms::ALL, USER)]), ..created("/kept") };
    fixture.put("snapshot.1", &snapshot_without_list().encode());
    fixture.put("log.2", &log(&[entry(2, SessionId::NONE, Txn::Create(kept))]));
    let server = fixture.start();
    let mut session = open(&server);
    assert_eq!(acl_of(&mut session, "/kept"), Err(ErrorCode::NoAuth.code()));
    session.auth_digest("user:secret").unwrap();
    assert_eq!(acl_of(&mut session, "/kept").unwrap(), [format!("31 digest:{USER}")]);
    let log = server.log();
    let mut warnings = log.lines().filter(|line| line.contains("WARN"));
    assert!(warnings.all(|line| line.contains("session-passwords")), "{log}");
}

/// If no file has the ACL, only the superuser can access the znode, and the server logs this
/// (C-024).
#[test]
fn fault_28_4846_a_node_whose_list_is_lost_is_closed_to_all() {
    let superuser =
        "zookeeper.DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=";
    let fixture = Fixture::new().property(superuser);
    fixture.put("snapshot.1", &snapshot_without_list().encode());
    let mut server = fixture.start();
    for _ in 0..2 {
        let log = server.log();
        assert!(log.contains("acl-lost") && log.contains("/kept"), "{log}");
        let mut session = open(&server);
        session.auth_digest("user:secret").unwrap();
        assert_eq!(acl_of(&mut session, "/kept"), Err(ErrorCode::NoAuth.code()));
        assert!(session.set_data("/kept", b"x").is_err());
        session.create("/other", b"", CreateMode::Ephemeral).unwrap();
        session.close().unwrap();
        server.restart().unwrap();
    }
    let mut superuser = open(&server);
    superuser.auth_digest("super:test").unwrap();
    superuser.set_data("/kept", b"x").unwrap();
}

/// CVE-2019-0201: getACL revealed password hashes to any reader, or to every client.
#[test]
fn cve_2019_0201_hashes_are_shown_to_administrators_alone() {
    let fixture = Fixture::new();
    let server = fixture.start();
    let mut owner = open(&server);
    owner.auth_digest("user:secret").unwrap();
    for (path, everybody) in [("/none", 0), ("/read", Perms::READ), ("/admin", Perms::ADMIN)] {
        let acl = [digest(Perms::ALL, USER), Acl::world(everybody)];
        assert_eq!(write(&mut owner, &create(path, &acl, 0)), 0);
    }
    let mut anonymous = open(&server);
    let first_entry = |session: &mut _, path| acl_of(session, path).map(|acl| acl[0].clone());
    assert_eq!(first_entry(&mut anonymous, "/none"), Err(ErrorCode::NoAuth.code()));
    assert_eq!(first_entry(&mut anonymous, "/read"), Ok(format!("31 digest:{MASKED}")));
    assert_eq!(first_entry(&mut anonymous, "/admin"), Ok(format!("31 digest:{USER}")));
    for path in ["/none", "/read", "/admin"] {
        assert_eq!(first_entry(&mut owner, path), Ok(format!("31 digest:{USER}")));
    }
}
