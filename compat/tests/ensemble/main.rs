//! Servers that are killed under load, the leader, followers, or all at once: nothing that was acknowledged is lost, and all hold the
//! same in the end.

mod outages;
mod reading;
mod sessions;
mod trial;

use std::fs;
use std::io::{Read, Write};
use std::iter;
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use base::{Prng, SessionId, Zxid};
use compat::client::{Connection, Session, encoded};
use compat::ensemble::Ensemble;
use compat::load::{self, End, Load};
use compat::network::Network;
use compat::strangers::intrude;
use compat::{Kind, Release, Server};
use rustix::process::Signal;
use tempfile::TempDir;
use wire::{
    ConnectRequest, ConnectResponse, CreateMode, DeleteRequest, ErrorCode, LearnerInfo, OpCode,
    PacketKind, PathRequest, QuorumPacket, session_password,
};
use xtask::workspace;

/// Kills in the gate. `ROOKEEPER_KILLS` asks for more.
const KILLS: usize = 12;

/// Apache's servers take seconds to start.
const KILLS_BESIDE_JAVA: usize = 6;

const WORKERS: u64 = 8;

/// Writes that are acknowledged before somebody is killed.
const ACKNOWLEDGED: usize = 1000;

fn ours(count: usize) -> Vec<Kind> {
    vec![Kind::under_test(); count]
}

#[test]
fn what_was_acknowledged_survives_whoever_is_killed() -> Result<()> {
    survive_on_hosts("what_was_acknowledged_survives_whoever_is_killed", &ours(3))
}

#[test]
fn what_was_acknowledged_survives_whoever_is_killed_of_five() -> Result<()> {
    survive_on_hosts("what_was_acknowledged_survives_whoever_is_killed_of_five", &ours(5))
}

fn survive_on_hosts(test: &str, kinds: &[Kind]) -> Result<()> {
    Network::around(test, kinds.len(), |network| {
        let folder = tempfile::tempdir()?;
        survive(
            Ensemble::start_on(network, kinds, folder.path(), load::settings)?,
            kinds,
            kills(KILLS)?,
        )
    })
}

fn kills(usually: usize) -> Result<usize> {
    Ok(std::env::var("ROOKEEPER_KILLS").map_or(Ok(usually), |given| given.parse())?)
}

/// One of Apache's among them: it follows, leads, and dies like the others.
#[test]
fn what_was_acknowledged_survives_beside_an_apache_zookeeper() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let kinds = [Kind::rookeeper(), Kind::Java(Release::V3_9), Kind::rookeeper()];
    survive(Ensemble::start(&kinds, folder.path())?, &kinds, kills(KILLS_BESIDE_JAVA)?)
}

/// Kills under load, so often: the leader, followers, or all. But for the last, no more than a majority can do without.
fn survive(mut ensemble: Ensemble, kinds: &[Kind], kills: usize) -> Result<()> {
    let seed = workspace::seed()?;
    let (mut prng, count) = (Prng::new(seed), kinds.len());
    let mut any = |count: usize| usize::try_from(prng.below(count as u64)).unwrap_or(0);
    // Where the clients are.
    let mut at = any(count);
    let mut load = Load::begin(ensemble.addr(at), WORKERS, seed)?.led_by(kinds);
    let (begun, mut acknowledged, mut outstanding) = (Instant::now(), 0, 0);
    for kill in 0..kills {
        let leader = ensemble.leader()?;
        let address = ensemble.addr(at);
        let goal = ACKNOWLEDGED + any(1000);
        let others = (0..count).filter(|member| *member != leader && *member != at);
        let victims: Vec<usize> = match kill % 4 {
            0 | 1 => iter::once(leader).chain(others).take((count - 1) / 2).collect(),
            2 => others.take((count - 1) / 2).collect(),
            _ => (0..count).collect(),
        };
        // Who has another server, and that its leader, notices nothing.
        let how = if victims.contains(&leader) { End::Cut } else { End::Answered };
        let servers = &mut ensemble.servers;
        let burst = load.burst(address, goal, how, || {
            victims.iter().try_for_each(|victim| servers[*victim].kill9())
        });
        let burst = burst.with_context(|| {
            format!("seed {seed}, kill {kill}: {victims:?} of leader {leader}\n{}", ensemble.logs())
        })?;
        victims.iter().try_for_each(|victim| ensemble.servers[*victim].begin_again())?;
        if how == End::Answered {
            // They come back under load.
            load.burst(address, goal, how, || Ok(())).with_context(|| ensemble.logs())?;
        }
        ensemble.wait_until_serving()?;
        ensemble
            .see_that_all_agree(&mut load)
            .with_context(|| format!("seed {seed}, kill {kill}"))?;
        if how == End::Cut {
            at = any(count);
            load.resume(ensemble.addr(at))
                .with_context(|| format!("seed {seed}, kill {kill}\n{}", ensemble.logs()))?;
        }
        acknowledged += burst.acknowledged;
        outstanding += burst.outstanding;
    }
    let lists = (0..count).map(|at| {
        let mut session = Session::open(ensemble.addr(at), 30_000)?;
        Ok(session.get_data("/zookeeper/config", false)?.0.unwrap_or_default())
    });
    let lists: Vec<Vec<u8>> = lists.collect::<Result<_>>()?;
    let first = format!("server.1={}:", ensemble.addr(0).ip());
    ensure!(lists[0].starts_with(first.as_bytes()), "{lists:?}");
    ensure!(lists.iter().all(|list| *list == lists[0]), "each has other members: {lists:?}");
    println!(
        "{kills} kills in {} s: {acknowledged} writes acknowledged, {outstanding} cut off",
        begun.elapsed().as_secs(),
    );
    Ok(())
}

/// Only the leader knows what was acknowledged elsewhere: a follower does not answer a sync by itself.
#[test]
fn a_sync_waits_for_the_leader() -> Result<()> {
    a_sync_waits(1, &[0])
}

/// Others may have chosen another meanwhile, and written.
#[test]
fn a_sync_waits_until_a_majority_has_confirmed_the_leader() -> Result<()> {
    a_sync_waits(0, &[1, 2])
}

/// Members are counted from the leader.
fn a_sync_waits(at: usize, for_whom: &[usize]) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut ensemble = Ensemble::start(&ours(3), folder.path())?;
    let leader = ensemble.leader()?;
    let address = ensemble.addr((leader + at) % 3);
    let (mut reader, mut other) =
        (Session::open(address, 30_000)?, Session::open(address, 30_000)?);
    let mut signal = |signal| {
        for_whom.iter().try_for_each(|it| ensemble.servers[(leader + it) % 3].signal(signal))
    };
    signal(Signal::STOP)?;
    reader.queue(OpCode::Sync, &encoded(&PathRequest { path: "/".into() }));
    reader.connection.flush()?;
    other.ping()?;
    reader.connection.set_patience(Duration::from_millis(100))?;
    let answer = reader.connection.next_frame();
    ensure!(answer.is_err(), "{answer:?} while they stand still");
    signal(Signal::CONT)?;
    reader.connection.set_patience(Duration::from_secs(30))?;
    reader.reply()?.into_body()?;
    Ok(())
}

/// If it may (`readonlymode.enabled`), a server without a leader shows what it has to those who only read.
#[test]
fn who_only_reads_is_served_without_a_leader() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let may_show = |folder: &Path| load::settings(folder).property("readonlymode.enabled=true");
    let mut ensemble = Ensemble::start_with(&ours(3), folder.path(), may_show)?;
    let alone = ensemble.addr(0);
    Session::open(alone, 30_000)?.create("/a", b"1", CreateMode::Persistent)?;
    ensemble.servers[1..].iter_mut().try_for_each(Server::kill9)?;
    await_word(&ensemble.servers[0], "isro", "ro")?;
    let mut reader = Session::open_to_read(alone, 30_000)?;
    ensure!(reader.is_read_only);
    ensure!(reader.get_data("/a", false)?.0 == Some(b"1".to_vec()));
    for (op, body) in [
        (OpCode::Delete, encoded(&DeleteRequest { path: "/a".into(), version: -1 })),
        (OpCode::Sync, encoded(&PathRequest { path: "/a".into() })),
    ] {
        let refused = reader.call(op, &body)?.header.err;
        ensure!(refused == ErrorCode::NotReadOnly.code(), "{op:?} is answered {refused}");
    }
    ensure!(Session::open(alone, 30_000).is_err(), "who wants to write is served");
    let renewed = reader.renew(alone);
    ensure!(renewed.is_err(), "who wants to write by now is served");
    ensure!(unheard_of(alone, Zxid::ZERO)?.is_some(), "whose session is gone is left waiting");
    ensure!(unheard_of(alone, Zxid(i64::MAX))?.is_none(), "a living session is said to be over");
    ensemble.servers[1..].iter_mut().try_for_each(Server::begin_again)?;
    await_word(&ensemble.servers[0], "isro", "rw")?;
    let mut writer = Session::open_to_read(alone, 30_000)?;
    ensure!(!writer.is_read_only);
    writer.delete("/a")
}

/// What is said to a reader whose session this server has not heard of, and who has seen so much.
fn unheard_of(address: SocketAddr, last_zxid_seen: Zxid) -> Result<Option<ConnectResponse>> {
    let session = SessionId(0x0200_0000_0000_0001);
    let password = session_password(session);
    Connection::open(address)?.handshake(&ConnectRequest {
        protocol_version: 0,
        last_zxid_seen,
        timeout_ms: 30_000,
        session,
        password: Some(&password),
        read_only: Some(true),
    })
}

fn await_word(server: &Server, word: &str, answer: &str) -> Result<()> {
    let end = Instant::now() + Duration::from_secs(60);
    while server.word(word)? != answer {
        ensure!(Instant::now() < end, "{word} is not answered {answer}\n{}", server.log_tail());
        thread::sleep(Duration::from_millis(10));
    }
    Ok(())
}

/// Whoever leads next goes on with the tree that it has, however large that is: nothing is written down first.
#[test]
fn an_election_takes_no_snapshot() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut ensemble = Ensemble::start(&ours(3), folder.path())?;
    Session::open(ensemble.addr(0), 30_000)?.create("/n", b"", CreateMode::Persistent)?;
    let old = ensemble.leader()?;
    let others = [(old + 1) % 3, (old + 2) % 3];
    let folders = others.map(|other| ensemble.servers[other].data_dir().join("version-2"));
    let snapshots =
        || folders.iter().map(|files| names(files, "snapshot.")).collect::<Result<Vec<_>>>();
    let before = snapshots()?;
    ensemble.servers[old].kill9()?;
    let new = ensemble.leader()?;
    Session::open(ensemble.addr(new), 30_000)?.set_data("/n", b"more")?;
    ensure!(snapshots()? == before, "{before:?} were there, and now {:?}", snapshots()?);
    Ok(())
}

/// Garbage, silence and other protocols at both ports for members, somebody who is none, and a server that is too old.
#[test]
fn strangers_at_the_ports_of_members_change_nothing() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let ensemble = Ensemble::start(&ours(3), folder.path())?;
    let leader = ensemble.leader()?;
    let looks = || ensemble.servers[leader].log().matches("looking for a leader").count();
    let before = looks();
    let mut load = Load::begin(ensemble.addr(leader), WORKERS, workspace::seed()?)?;
    let mut strangers = Vec::new();
    load.burst(ensemble.addr(leader), ACKNOWLEDGED, End::Answered, || {
        for address in (0..3).flat_map(|member| ensemble.peer_addrs(member)) {
            strangers.extend((0..200).map(|n| intrude(address, n)).collect::<Result<Vec<_>, _>>()?);
        }
        let [quorum_port, _] = ensemble.peer_addrs(leader);
        let stranger =
            [9_i64.to_be_bytes().as_slice(), &LearnerInfo::PROTOCOL.to_be_bytes()].concat();
        for (info, refused) in [
            (stranger.as_slice(), "there is no line server.9 here"),
            (&1_i64.to_be_bytes(), "it is a ZooKeeper before 3.4"),
        ] {
            let kind = PacketKind::FollowerInfo as i32;
            let packet = QuorumPacket { kind, zxid: Zxid(0), data: Some(info), identities: None };
            let mut socket = TcpStream::connect(quorum_port)?;
            socket.write_all(&encoded(&packet))?;
            ensure!(socket.read(&mut [0])? == 0, "it is let in");
            let said = ensemble.servers[leader].log();
            ensure!(said.contains(refused), "{said}");
        }
        Ok(())
    })?;
    load.burst(ensemble.addr(leader), ACKNOWLEDGED, End::Answered, || Ok(()))?;
    ensure!(ensemble.leader()? == leader, "another leads");
    ensure!(looks() == before, "it has given way");
    Ok(())
}

/// A new disk, say.
#[test]
fn a_server_without_its_data_gets_everything_from_the_leader() -> Result<()> {
    heals(|files| Ok(fs::remove_dir_all(files)?)).map(drop)
}

/// It says so, has no say before it is whole again, and keeps what was damaged.
#[test]
fn a_server_whose_log_is_damaged_gets_everything_from_the_leader() -> Result<()> {
    let folder = heals(|files| {
        let logs = names(files, "log.")?;
        let newest = files.join(logs.last().context("there is no log")?);
        let mut bytes = fs::read(&newest)?;
        // In the first entry, behind the file's header.
        bytes[60] ^= 1;
        Ok(fs::write(newest, bytes)?)
    })?;
    let kept =
        (1..=3).map(|n| names(&folder.path().join(format!("{n}/data/version-2")), "replaced.log."));
    let kept = kept.collect::<Result<Vec<_>>>()?.concat();
    ensure!(kept.len() == 1, "{kept:?}");
    Ok(())
}

/// A server that has run alone comes to an ensemble that has begun without it, as with Java: but what it had is still there.
#[test]
fn a_server_that_was_alone_keeps_what_it_had() -> Result<()> {
    let alone = tempfile::tempdir()?;
    let server = Server::start(Kind::under_test(), &load::settings(alone.path()))?;
    Session::open(server.addr(), 30_000)?.create("/mine", b"1", CreateMode::Persistent)?;
    let written = server.data_dir().join("version-2");
    drop(server);
    let log = names(&written, "log.")?.pop().context("it has logged nothing")?;
    let folder = heals(|files| {
        fs::remove_dir_all(files)?;
        fs::create_dir(files)?;
        for name in names(&written, "log.")?.into_iter().chain(names(&written, "snapshot.")?) {
            fs::copy(written.join(&name), files.join(&name))?;
        }
        Ok(())
    })?;
    let kept = |n| folder.path().join(format!("{n}/data/version-2/replaced.{log}"));
    let kept = (1..=3).map(kept).find(|path| path.exists()).context("its log is gone")?;
    ensure!(fs::read(kept)?.windows(5).any(|bytes| bytes == b"/mine"));
    Ok(())
}

/// The files whose names begin so, in the order of their zxids.
fn names(files: &Path, prefix: &str) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(files)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        names.extend(name.starts_with(prefix).then_some(name));
    }
    names.sort_by_key(|name| (name.len(), name.clone()));
    Ok(names)
}

/// Something happens to the files of a server that is down, and it comes back. Returns the folder with all that is there then.
fn heals(harm: impl Fn(&Path) -> Result<()>) -> Result<TempDir> {
    let seed = workspace::seed()?;
    let folder = tempfile::tempdir()?;
    let mut ensemble = Ensemble::start(&ours(3), folder.path())?;
    let leader = ensemble.leader()?;
    let mut load = Load::begin(ensemble.addr(leader), WORKERS, seed)?;
    let lost = (leader + 1) % 3;
    // It has heard of what was written, so there is a log.
    ensemble.read(lost)?;
    ensemble.servers[lost].kill9()?;
    load.burst(ensemble.addr(leader), 3000, End::Answered, || Ok(()))?;
    harm(&ensemble.servers[lost].data_dir().join("version-2"))?;
    ensemble.servers[lost].begin_again()?;
    ensemble.wait_until_serving()?;
    ensemble.see_that_all_agree(&mut load)?;
    let said = ensemble.servers[lost].log();
    ensure!(said.contains("whole state was taken"), "{said}");
    // It holds all that durably, and does without others' help the next time.
    ensemble.servers.iter_mut().try_for_each(Server::kill9)?;
    ensemble.servers.iter_mut().try_for_each(Server::begin_again)?;
    ensemble.wait_until_serving()?;
    ensemble.see_that_all_agree(&mut load)?;
    Ok(folder)
}
