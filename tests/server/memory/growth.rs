//! Memory when the tree shrinks, is replaced, or loses many ephemerals at once.

use harness::client::{Session, create_body, encoded};
use harness::ensemble::Ensemble;
use harness::standalone::{folder, settings, start};
use harness::{Server, Settings, assert_soon, ours};
use procfs::process::Process;
use rustix::process::{Pid, Resource, Rlimit, prlimit};
use wire::{CreateMode, DeleteRequest, OpCode, SetDataRequest};

const LIMIT_BYTES: u64 = 64 << 20;

fn limited(settings: Settings) -> Settings {
    settings.line(format!("rookeeper.memoryLimit={}m", LIMIT_BYTES >> 20))
}

fn open(server: &Server) -> Session {
    Session::open(server.addr(), 30_000).unwrap()
}

/// Sends the requests pipelined, and returns how many of them succeeded.
fn send_all(session: &mut Session, op: OpCode, bodies: impl Iterator<Item = Vec<u8>>) -> usize {
    let bodies: Vec<Vec<u8>> = bodies.collect();
    let mut succeeded = 0;
    for batch in bodies.chunks(500) {
        for body in batch {
            session.queue(op, body);
        }
        session.connection.flush().unwrap();
        succeeded += batch.iter().filter(|_| session.reply().unwrap().header.err == 0).count();
    }
    succeeded
}

fn create_all(
    session: &mut Session,
    numbers: std::ops::Range<usize>,
    data_bytes: usize,
    mode: CreateMode,
) -> usize {
    let data = vec![7; data_bytes];
    let bodies = numbers.map(|number| create_body(&format!("/{number}"), Some(&data), mode));
    send_all(session, OpCode::Create, bodies)
}

fn assert_peak_within_limit(server: &Server) {
    let peak = server.usage().unwrap().peak_bytes;
    // The binary's own pages are resident too, and the kernel can reclaim those.
    let status = Process::new(server.pid().cast_signed()).unwrap().status().unwrap();
    let peak = peak - status.rssfile.unwrap() * 1024;
    assert!(peak < LIMIT_BYTES, "{} MiB at the peak", peak >> 20);
}

/// Fills the memory, and deletes four of every five znodes.
fn check_deleting_ends_the_refusal(data_bytes: usize) {
    let folder = folder();
    let mut server = start(&limited(settings(&folder)));
    let (mut session, mut count) = (open(&server), 0);
    while create_all(&mut session, count..count + 1000, data_bytes, CreateMode::Persistent) > 0 {
        count += 1000;
    }
    let deletes = (0..count)
        .filter(|number| number % 5 != 0)
        .map(|number| encoded(&DeleteRequest { path: format!("/{number}").into(), version: -1 }));
    send_all(&mut session, OpCode::Delete, deletes);
    for _ in ["after the deletes", "after a restart"] {
        let mut session = open(&server);
        assert_soon("a create succeeds", || {
            session.create("/new", b"", CreateMode::PersistentSequential).is_ok()
        });
        assert_eq!(session.get_data("/5", false).unwrap().0, Some(vec![7; data_bytes]));
        server.kill9().unwrap();
        server.restart().unwrap();
    }
}

#[test]
fn deleting_interleaved_small_znodes_ends_the_refusal() {
    check_deleting_ends_the_refusal(200);
}

#[test]
fn deleting_interleaved_large_znodes_ends_the_refusal() {
    check_deleting_ends_the_refusal(1200);
}

/// Reads are served and memory stays bounded during a mass expiry (C-051).
#[test]
fn a_mass_expiry_stays_within_the_limit() {
    const COUNT: usize = 150_000;
    let folder = folder();
    let server = start(&limited(settings(&folder).line("tickTime=500")));
    let mut owner = Session::open(server.addr(), 4000).unwrap();
    assert_eq!(create_all(&mut owner, 0..COUNT, 0, CreateMode::Ephemeral), COUNT);
    drop(owner);
    let (mut reader, mut has_read_meanwhile) = (open(&server), false);
    assert_soon("the ephemerals are gone", || {
        let left = reader.exists("/", false).unwrap().unwrap().num_children - 1;
        has_read_meanwhile |= (1..COUNT).contains(&usize::try_from(left).unwrap());
        left == 0
    });
    assert!(has_read_meanwhile, "no read was answered during the expiry");
    assert_peak_within_limit(&server);
}

#[test]
fn a_member_that_receives_a_snapshot_stays_within_the_limit() {
    let settings =
        |folder: &std::path::Path| limited(Settings::new(folder)).line("snapshotSizeFactor=-1");
    let mut ensemble = Ensemble::of(&ours(3)).settings(settings).start().unwrap();
    let leader = ensemble.leader().unwrap();
    let (mut session, behind) = (open(&ensemble[leader]), ensemble.next(leader));
    assert_eq!(create_all(&mut session, 0..30_000, 1000, CreateMode::Persistent), 30_000);
    ensemble.read(behind).unwrap();
    ensemble[behind].terminate().unwrap();
    assert_eq!(create_all(&mut session, 30_000..31_000, 0, CreateMode::Persistent), 1000);
    ensemble[behind].respawn().unwrap();
    assert!(ensemble.read(behind).unwrap().contains_key("/30999"));
    assert!(ensemble[behind].log().contains("received snapshot from leader"));
    assert_peak_within_limit(&ensemble[behind]);
}

/// The transfer stalls while the znodes that it has yet to send are overwritten.
#[test]
fn a_leader_that_sends_a_snapshot_stays_within_the_limit() {
    let settings =
        |folder: &std::path::Path| limited(Settings::new(folder)).line("snapshotSizeFactor=-1");
    let mut ensemble = Ensemble::of(&ours(3)).settings(settings).proxied().start().unwrap();
    let leader = ensemble.leader().unwrap();
    let (mut session, behind) = (open(&ensemble[leader]), ensemble.next(leader));
    ensemble[behind].kill9().unwrap();
    assert_eq!(create_all(&mut session, 0..30_000, 1000, CreateMode::Persistent), 30_000);
    let proxy = ensemble.proxy.take().unwrap();
    proxy.hold_after(1 << 20, &[(leader, behind)]);
    ensemble[behind].respawn().unwrap();
    assert_soon("the learner connects", || ensemble[leader].metric("zk_learners").unwrap() == 2);
    let sets = (0..30_000).map(|number| {
        let path = format!("/{number}").into();
        encoded(&SetDataRequest { path, data: Some(&[8; 1000]), version: -1 })
    });
    assert_eq!(send_all(&mut session, OpCode::SetData, sets), 30_000);
    assert_peak_within_limit(&ensemble[leader]);
}

/// `ulimit -m` stands for the limit of a container, which takes privileges to change.
#[test]
fn a_limit_that_changes_while_the_server_runs_takes_effect() {
    let server = Server::plain(harness::Kind::rookeeper()).unwrap();
    let mut session = open(&server);
    assert_eq!(create_all(&mut session, 0..600, 100_000, CreateMode::Persistent), 600);

    for (limit_bytes, event, created) in
        [(LIMIT_BYTES, "memory low", 0), (4 * LIMIT_BYTES, "memory recovered", 1)]
    {
        let limit = Rlimit { current: Some(limit_bytes), maximum: None };
        prlimit(Pid::from_raw(server.pid().cast_signed()), Resource::Rss, limit).unwrap();

        server.wait_for_log(event).unwrap();
        let mut session = open(&server);
        assert_eq!(create_all(&mut session, 600..601, 100_000, CreateMode::Persistent), created);
    }
}
