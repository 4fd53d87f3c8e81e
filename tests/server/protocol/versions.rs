//! Versions that come round to -1, which in a request means "any version".

use std::fs;

use harness::client::{Session, reader};
use harness::ensemble::Ensemble;
use harness::fixtures::{Node, Snapshot};
use harness::{JAVA, Kind, Release, Settings};
use wire::{
    Acl, CheckVersionRequest, CreateMode, Perms, SetAclRequest, SetDataRequest, Stat,
    StatPersisted, WriteRequest,
};

use crate::server::known_faults::write;

const JAVA_3_10: Kind = Kind::Java(Release::V3_10);

/// Gives a member the znodes `/single` and `/multi`, with all counters at -2.
fn with_old_znodes(settings: Settings) -> Settings {
    let stat = StatPersisted { version: -2, cversion: -2, aversion: -2, ..Default::default() };
    let node = |path: &str| Node { path: path.into(), data: Some(Vec::new()), acl: -1, stat };
    let mut snapshot = Snapshot::fresh();
    snapshot.nodes.extend(["/single", "/multi"].map(node));

    let files = settings.data_dir.join("version-2");
    fs::create_dir_all(&files).unwrap();
    fs::write(files.join("snapshot.0"), snapshot.encode()).unwrap();
    settings
}

fn set(path: &str, version: i32) -> WriteRequest<'_> {
    WriteRequest::SetData(SetDataRequest { path: path.into(), data: Some(b"new"), version })
}

fn check(path: &str, version: i32) -> WriteRequest<'_> {
    WriteRequest::Check(CheckVersionRequest { path: path.into(), version })
}

/// Writes through `follower`, and checks that both members have `next` as the version after -2.
fn check_next_version(follower: Kind, leader: Kind, next: i32) {
    // Of equal histories, the greater id leads.
    let members = Ensemble::of(&[follower, leader]).customize(|_, it| with_old_znodes(it));
    let mut ensemble = members.start().unwrap();
    assert_eq!(ensemble.leader().unwrap(), 2);
    let mut session = Session::open(ensemble.addr(1), 30_000).unwrap();

    let acl = Some(vec![Acl::world(Perms::ALL)]);
    let set_acl = WriteRequest::SetAcl(SetAclRequest { path: "/single".into(), acl, version: -2 });
    assert_eq!(write(&mut session, &set("/single", -2)), 0);
    let reply = session.write(&set_acl).unwrap().into_body().unwrap();
    let stat: Stat = reader(&reply).read().unwrap();
    assert_eq!((stat.version, stat.aversion), (next, next));

    // No request names a child version, so that counter skips nothing.
    session.create("/single/child", b"", CreateMode::Persistent).unwrap();
    assert_eq!(session.exists("/single", false).unwrap().unwrap().cversion, -3);

    // A later operation of a multi sees the version that an earlier one has left.
    let multi = vec![check("/multi", -2), set("/multi", -2), set("/multi", next)];
    assert_eq!(write(&mut session, &WriteRequest::Multi(multi)), 0);
    assert_eq!(session.exists("/multi", false).unwrap().unwrap().version, next + 1);

    ensemble.assert_same_tree(&[1, 2]).unwrap();
    for id in [1, 2] {
        assert_eq!(ensemble.metric(id, "zk_digest_mismatches_count").unwrap(), 0);
    }

    // The log gives the same versions.
    ensemble.respawn_all().unwrap();
    ensemble.wait_until_ready().unwrap();
    ensemble.assert_same_tree(&[1, 2]).unwrap();
    let mut session = Session::open(ensemble.addr(2), 30_000).unwrap();
    let stat = session.exists("/single", false).unwrap().unwrap();
    assert_eq!((stat.version, stat.aversion), (next, next));
}

#[test]
fn our_leader_skips_the_version_minus_one_for_3_9() {
    check_next_version(JAVA, Kind::rookeeper(), 0);
}

#[test]
fn our_leader_skips_the_version_minus_one_for_3_10() {
    check_next_version(JAVA_3_10, Kind::rookeeper(), 0);
}

#[test]
fn our_follower_takes_the_version_from_3_9() {
    check_next_version(Kind::rookeeper(), JAVA, -1);
}

#[test]
fn our_follower_takes_the_version_from_3_10() {
    check_next_version(Kind::rookeeper(), JAVA_3_10, 0);
}
