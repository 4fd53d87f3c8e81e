//! Java's fuzzy snapshots. Parts of such a snapshot are newer than its zxid, and log replay makes
//! it consistent.

use base::{Prng, SessionId};
use harness::client::Session;
use harness::fixtures::{self, Node, Snapshot};
use harness::workspace;
use storage::{Case, Layout, RealDisk, RecoveryOptions, recover};
use wire::{
    Acl, DeleteRequest, DeleteTxn, OpCode, Perms, SetAclRequest, SetDataRequest, Txn, WriteRequest,
};

use crate::server::disk::txn_history::{History, State};
use crate::server::known_faults::{Fixture, create, digest, open};

const STAYS: SessionId = SessionId(0x0100_0000_0000_0001);
const GOES: SessionId = SessionId(0x0100_0000_0000_0002);

/// Number of random interleavings of a snapshot with transactions.
const TRIALS: u64 = 400;

fn set<'a>(path: &'a str, data: &'a [u8]) -> WriteRequest<'a> {
    WriteRequest::SetData(SetDataRequest { path: path.into(), data: Some(data), version: -1 })
}

fn delete(path: &str) -> WriteRequest<'_> {
    WriteRequest::Delete(DeleteRequest { path: path.into(), version: -1 })
}

fn create2<'a>(path: &'a str, acl: &[Acl<'a>]) -> WriteRequest<'a> {
    match create(path, acl, 0) {
        WriteRequest::Create(create) => {
            WriteRequest::Create(wire::CreateRequest { op: OpCode::Create2, ..create })
        }
        other => other,
    }
}

/// Builds a history with every case that once broke after a fuzzy snapshot: sessions opened and
/// closed during it (ZOOKEEPER-3144), pzxids (ZOOKEEPER-3145), cversions (ZOOKEEPER-3249),
/// partially included multis (ZOOKEEPER-3127), missing ACLs (ZOOKEEPER-3306, ZOOKEEPER-4846), and
/// recreated znodes.
fn history() -> History {
    let mut history = History::new();
    let open = [Acl::world(Perms::ALL)];
    let mine = [digest(Perms::ALL, "me:secret")];
    let shared = [digest(Perms::ALL, "me:secret"), Acl::world(Perms::READ)];
    history.session(STAYS);
    history.write(STAYS, &create("/p", &open, 0));
    history.write(STAYS, &create("/p/x", &open, 0));
    history.write(STAYS, &create("/p/x/c", &mine, 0));
    history.session(GOES);
    history.write(STAYS, &create("/p/stays", &open, 1));
    history.write(GOES, &create("/p/goes", &shared, 1));
    history.write(
        STAYS,
        &WriteRequest::Multi(vec![
            create("/p/y", &mine, 0),
            set("/p", b"within a multi"),
            delete("/p/x/c"),
            create("/p/x/d", &open, 0),
        ]),
    );
    history.write(STAYS, &delete("/p/x/d"));
    history.write(STAYS, &delete("/p/x"));
    history.write(STAYS, &create2("/p/x", &shared));
    history.write(STAYS, &create("/p/x/d", &open, 0));
    history.write(STAYS, &WriteRequest::Multi(vec![set("/p/y", b"undone"), delete("/absent")]));
    history.write(
        STAYS,
        &WriteRequest::SetAcl(SetAclRequest {
            path: "/p/y".into(),
            acl: Some(shared.to_vec()),
            version: -1,
        }),
    );
    history.write(STAYS, &create("/p/q-", &open, 2));
    history.write(GOES, &WriteRequest::CloseSession);
    history.write(STAYS, &create("/p/q-", &open, 2));
    history.write(STAYS, &delete("/p/x/d"));
    history.write(STAYS, &delete("/p/x"));
    history.write(STAYS, &create("/p/x", &mine, 0));
    history.write(STAYS, &set("/p/x", b"the last"));
    // The snapshot may hold this znode with the children of its recreated successor, and no later
    // transaction corrects the counts.
    for path in ["/r", "/r/x", "/r/x/c"] {
        history.write(STAYS, &create(path, &open, 0));
    }
    history.write(STAYS, &delete("/r/x/c"));
    history.write(STAYS, &delete("/r/x"));
    history.write(STAYS, &create2("/r/x", &mine));
    history.write(STAYS, &create("/r/x/d", &open, 0));
    history
}

/// Writes a fuzzy snapshot at `begun` and the log after it, as a server that rolled its log there
/// would.
fn write_files(fixture: &Fixture, history: &History, begun: usize, prng: &mut Prng) {
    let snapshot = history.fuzzy_snapshot(begun, prng);
    fixture.put(&format!("snapshot.{begun:x}"), &snapshot.encode());
    fixture.put(&format!("log.{:x}", begun + 1), &fixtures::log(&history.entries[begun..]));
}

#[test]
fn fault_24_log_replay_completes_a_fuzzy_snapshot() {
    let history = history();
    let seed = workspace::seed().unwrap();
    for trial in 0..TRIALS {
        let fixture = Fixture::new();
        let mut prng = Prng::new(seed.wrapping_add(trial));
        let begun = usize::try_from(prng.below(history.entries.len() as u64)).unwrap();
        write_files(&fixture, &history, begun, &mut prng);
        let data_dir = &fixture.settings.data_dir;
        let layout = Layout::new(data_dir, data_dir);
        let recovered = recover(&RealDisk, &layout, &RecoveryOptions::default(), &mut |_| {});
        let mut recovered =
            recovered.unwrap_or_else(|error| panic!("seed {seed}, {trial}: {error}"));
        let differing = difference(&State::of(&mut recovered.tree), history.end());
        assert!(differing.is_empty(), "seed {seed}, trial {trial}, from {begun}:\n{differing}");
        let findings: Vec<Case> = recovered.warnings().map(|finding| finding.case).collect();
        assert!(findings.is_empty(), "seed {seed}, trial {trial}: false alarms {findings:?}");
    }
}

fn difference(actual: &State, expected: &State) -> String {
    let paths =
        actual.nodes.keys().chain(expected.nodes.keys().filter(|p| !actual.nodes.contains_key(*p)));
    let nodes =
        paths.filter(|path| actual.nodes.get(*path) != expected.nodes.get(*path)).map(|path| {
            format!("{path}: {:?}\n  not {:?}", actual.nodes.get(path), expected.nodes.get(path))
        });
    let sessions = (actual.sessions != expected.sessions)
        .then(|| format!("{:?}\n  not {:?}", actual.sessions, expected.sessions));
    nodes.chain(sessions).collect::<Vec<_>>().join("\n")
}

/// Apache servers lose a znode here since 3.9.4. Replay deletes `/x`, which orphans the child of
/// the recreated `/x`, so the child's create fails.
#[test]
fn fault_24_a_recreated_node_keeps_its_children() {
    let fixture = Fixture::new();
    let mut snapshot = Snapshot::fresh();
    let root = snapshot.nodes[0].clone();
    let overtaken = ["/x", "/x/c"].map(|path| Node { path: path.into(), ..root.clone() });
    snapshot.nodes.extend(overtaken);
    fixture.put("snapshot.1", &snapshot.encode());
    let delete = Txn::Delete(DeleteTxn { path: "/x".into() });
    let entries = [
        fixtures::create(1, "/x"),
        fixtures::entry(2, SessionId::NONE, delete),
        fixtures::create(3, "/x"),
        fixtures::create(4, "/x/c"),
    ];
    fixture.put("log.1", &fixtures::log(&entries));
    assert_eq!(open(&fixture.start()).children("/x", false).unwrap(), ["c"]);
}

/// Checks fuzzy snapshot recovery end to end, through a server process and a client.
#[test]
fn fault_24_3249_sequence_numbers_continue_after_a_fuzzy_snapshot() {
    let history = history();
    let fixture = Fixture::new();
    write_files(&fixture, &history, 3, &mut Prng::new(1));
    let server = fixture.start();
    let mut session = open(&server);
    let names = session.children("/p", false).unwrap();
    assert_eq!(names, ["q-0000000005", "q-0000000006", "stays", "x", "y"]);
    let next = session.create("/p/q-", b"", wire::CreateMode::PersistentSequential).unwrap();
    assert_eq!(next, "/p/q-0000000008");
    let expected = history.end().nodes["/p"].1;
    let stat = session.exists("/p", false).unwrap().unwrap();
    assert_eq!((stat.mzxid, stat.version), (expected.mzxid, expected.version));
    // The surviving session is recovered from the snapshot or the log, so its client can reconnect.
    let back = Session::reconnect_by_id(server.addr(), STAYS).unwrap();
    assert_eq!(back.id, STAYS);
    assert!(Session::reconnect_by_id(server.addr(), GOES).is_err());
}
