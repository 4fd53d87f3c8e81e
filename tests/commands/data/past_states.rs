//! A seeded property test of `rookeeper history`: after random writes, snapshots, kills and
//! elections, the state at each zxid is the one that a client saw then (C-207).

use std::collections::BTreeMap;

use anyhow::{Error, Result, bail, ensure};
use base::{Prng, Zxid};
use harness::client::{Frame, Session, encoded, reader, watch_body};
use harness::ensemble::Ensemble;
use harness::{JAVA, Kind, Server, ours, workspace};
use inspect::history::{Depth, Directory, Listing, Moment, Operation, Selection, Source};
use storage::{DirectoryOptions, RealDisk, Seen};
use wire::{
    Acl, AclResponse, CreateMode, CreateRequest, DeleteRequest, Id, OpCode, PathRequest, Perms,
    SetAclRequest, SetDataRequest, Stat, WriteRequest,
};

/// `/hh` is outside of the subtree `/h`.
const PATHS: [&str; 7] = ["/h", "/h/a", "/h/a/a", "/h/a/b", "/h/ab", "/h/ab/a", "/hh"];
const ROUNDS: usize = 3;
/// Rounds are added until Java has written a fuzzy snapshot.
const ROUNDS_MAX: usize = 20;
const BURSTS_PER_ROUND: usize = 8;
const WRITES_PER_BURST: usize = 10;
const TIMEOUT_MS: i32 = 40_000;

type Znodes = BTreeMap<String, (Option<Vec<u8>>, Vec<Acl<'static>>, Stat)>;

#[test]
fn rookeeper_members() -> Result<()> {
    check(&ours(3), &[])
}

#[test]
fn a_java_member_with_fuzzy_snapshots() -> Result<()> {
    check(&[JAVA, Kind::rookeeper(), Kind::rookeeper()], &[])
}

#[test]
fn a_java_member_without_digests_and_paths_of_closed_sessions() -> Result<()> {
    let properties = ["zookeeper.digest.enabled=false", "zookeeper.closeSessionTxn.enabled=false"];
    check(&[JAVA, Kind::rookeeper(), Kind::rookeeper()], &properties)
}

fn check(kinds: &[Kind], properties: &[&str]) -> Result<()> {
    let mut rng = Prng::new(workspace::seed()?);
    let builder = Ensemble::of(kinds).default_history().customize(|_, settings| {
        let settings = settings.line("snapCount=30").line("preAllocSize=64").line("forceSync=no");
        properties.iter().fold(settings, |settings, it| settings.property(*it))
    });
    let (mut ensemble, mut seen) = (builder.start()?, BTreeMap::new());
    let is_java = matches!(kinds[0], Kind::Java(_));
    if is_java {
        slow_snapshots_down(&ensemble[1])?;
    }
    for round in 1.. {
        write_randomly(&ensemble[1], &mut rng, &mut seen)?;
        if round >= ROUNDS && (!is_java || has_fuzzy_snapshot(&ensemble[1])?) {
            break;
        }
        ensure!(round < ROUNDS_MAX, "Java wrote no fuzzy snapshot");
        // A member that lags may get a snapshot, and then lacks a part of the history.
        wait_for_logs(&ensemble, &format!("/round-{round}"))?;
        let victim = if round % 2 == 1 { ensemble.leader()? } else { 1 };
        ensemble.kill(&[victim])?;
        ensemble.wait_until_serving(&ensemble.ids_from(victim)[1..])?;
        ensemble.respawn(&[victim])?;
        ensemble.wait_until_ready()?;
    }
    wait_for_logs(&ensemble, "/last-write")?;
    println!("comparing {} states", seen.len());
    for id in if is_java { 1..=1 } else { 1..=3 } {
        compare(&ensemble[id], &seen)?;
    }
    Ok(())
}

fn wait_for_logs(ensemble: &Ensemble, marker: &str) -> Result<()> {
    Session::open(ensemble.addr(1), TIMEOUT_MS)?.create(marker, b"", CreateMode::Persistent)?;
    (1..=3).try_for_each(|id| ensemble[id].wait_for_txn(marker))
}

fn create(path: String, data: Option<&[u8]>, mode: CreateMode) -> WriteRequest<'_> {
    let (acl, flags) = (Some(vec![Acl::world(Perms::ALL)]), mode as i32);
    WriteRequest::Create(CreateRequest {
        op: OpCode::Create,
        path: path.into(),
        data,
        acl,
        flags,
        ttl_ms: 0,
    })
}

/// Java writes `/a` before `/h`, which changes meanwhile.
fn slow_snapshots_down(server: &Server) -> Result<()> {
    let mut session = Session::open(server.addr(), TIMEOUT_MS)?;
    session.create("/a", b"", CreateMode::Persistent)?;
    let creates = (0..2000).map(|n| create(format!("/a/{n}"), None, CreateMode::Persistent));
    session.write(&WriteRequest::Multi(creates.collect()))?.into_body()?;
    session.close()
}

fn has_fuzzy_snapshot(server: &Server) -> Result<bool> {
    let mut is_fuzzy = false;
    for file in storage::valid_snapshots(&RealDisk, &server.files(), usize::MAX)? {
        let mut input = std::fs::File::open(&file.path)?;
        storage::verify_snapshot_stream(&mut input, &file, &mut |_| {}, &mut |seen| {
            if let Seen::Node { path, stat, .. } = seen {
                is_fuzzy |= PATHS.contains(&path) && stat.mzxid.max(stat.pzxid) > file.zxid;
            }
        })?;
    }
    Ok(is_fuzzy)
}

/// A write that usually fits `znodes`, and sometimes fails.
fn random_write(rng: &mut Prng, znodes: &Znodes, is_in_multi: bool) -> WriteRequest<'static> {
    let path = pick(rng, &PATHS);
    let data = pick(rng, &[None, Some(&b""[..]), Some(b"one"), Some(b"two"), Some(b"\xff\0")]);
    match rng.below(8) {
        0 if !is_in_multi => {
            WriteRequest::Multi((0..2).map(|_| random_write(rng, znodes, true)).collect())
        }
        1 if path != "/h" => create(path.into(), data, CreateMode::Ephemeral),
        _ if !znodes.contains_key(path) => create(path.into(), data, CreateMode::Persistent),
        2 | 3 if !is_in_multi => {
            let id = Id::new("ip", format!("10.0.0.{}", rng.below(256)));
            let acl = Some(vec![Acl::world(Perms::ALL), Acl { perms: Perms::READ, id }]);
            WriteRequest::SetAcl(SetAclRequest { path: path.into(), acl, version: -1 })
        }
        4 | 5 => WriteRequest::Delete(DeleteRequest { path: path.into(), version: -1 }),
        _ => WriteRequest::SetData(SetDataRequest { path: path.into(), data, version: -1 }),
    }
}

fn pick<T: Copy>(rng: &mut Prng, all: &[T]) -> T {
    all[rng.pick(all.len())]
}

/// Pipelines the writes, so that some are applied while a snapshot is written. A session's reads
/// keep their place between its writes.
fn write_randomly(
    server: &Server,
    rng: &mut Prng,
    seen: &mut BTreeMap<Zxid, Znodes>,
) -> Result<()> {
    let mut session = Session::open(server.addr(), TIMEOUT_MS)?;
    for _ in 0..BURSTS_PER_ROUND {
        if rng.one_in(2) {
            session.close()?;
            session = Session::open(server.addr(), TIMEOUT_MS)?;
        }
        queue_reads(&mut session);
        let znodes = receive_reads(&mut session)?;
        for _ in 0..WRITES_PER_BURST {
            let (write, mut body) = (random_write(rng, &znodes, false), Vec::new());
            write.write(&mut body);
            session.queue(write.op(), &body);
            queue_reads(&mut session);
        }
        seen.insert(session.last_zxid, znodes);
        session.connection.flush()?;
        for _ in 0..WRITES_PER_BURST {
            seen.insert(session.reply()?.header.zxid, receive_reads(&mut session)?);
        }
    }
    session.close()
}

fn selected_paths() -> impl Iterator<Item = &'static str> {
    PATHS.into_iter().filter(|path| *path != "/hh")
}

fn queue_reads(session: &mut Session) {
    for path in selected_paths() {
        session.queue(OpCode::GetAcl, &encoded(&PathRequest { path: path.into() }));
        session.queue(OpCode::GetData, &watch_body(path, false));
    }
}

fn receive_reads(session: &mut Session) -> Result<Znodes> {
    session.connection.flush()?;
    let mut znodes = Znodes::new();
    for path in selected_paths() {
        let replies = [session.reply()?, session.reply()?];
        let [Ok(acl), Ok(data)] = replies.map(Frame::into_body) else { continue };
        let AclResponse { acl, stat } = reader(&acl).read()?;
        let acl = acl.into_iter().map(Acl::into_owned).collect();
        znodes.insert(path.to_owned(), (reader(&data).buffer()?.map(Vec::from), acl, stat));
    }
    Ok(znodes)
}

/// Compares each state, and the data that the listed changes add up to.
fn compare(server: &Server, seen: &BTreeMap<Zxid, Znodes>) -> Result<()> {
    let data_dir = server.data_dir().to_owned();
    let dirs = DirectoryOptions { data_log_dir: data_dir.clone(), data_dir, autocreate: false };
    let source =
        Source::Directory(Directory { dirs, is_member: None, is_log_dir_named: true, sync: None });
    let selection = Selection { path: "/h".into(), depth: Depth::Subtree };
    let (listing, mut changes) = (Listing { selection, since: None, has_values: true }, Vec::new());
    let listed = source.changes(&listing, &mut |_, _| {}, &mut |change| {
        changes.push(change);
        Ok(())
    });
    listed.map_err(Error::msg)?;
    let mut changes = changes.into_iter().filter(|it| it.operation != Operation::SetAcl).peekable();
    let mut summed = BTreeMap::new();
    for (&zxid, expected) in seen {
        let state = source.state_at(&listing.selection, Moment::Zxid(zxid), &mut |_, _| {});
        let znodes = state.map_err(Error::msg)?.znodes;
        ensure!(znodes.keys().eq(expected.keys()), "{zxid}: {znodes:?}, not {expected:?}");
        for ((path, it), expected @ (.., stat)) in znodes.into_iter().zip(expected.values()) {
            let stat =
                it.stat.shown(it.owner().client_visible(), stat.data_length, stat.num_children);
            let found = (it.data, it.acl.to_vec(), stat);
            ensure!(found == *expected, "{path} at {zxid}: {found:?}, not {expected:?}");
        }
        while let Some(change) = changes.next_if(|it| it.zxid <= zxid) {
            if summed.remove(&change.path) != change.before.clone().and_then(|it| it.data) {
                bail!("wrong old value in {change:?}");
            }
            summed.extend(change.after.and_then(|it| Some((change.path, it.data?))));
        }
        let data = expected.iter().map(|(path, it)| (path, &it.0));
        ensure!(summed.iter().map(|(path, it)| (path, &it.0)).eq(data), "{zxid}: {summed:?}");
    }
    Ok(())
}
