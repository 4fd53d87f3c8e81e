//! Members that lack more transactions than fit in memory.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use harness::client::Session;
use harness::ensemble::{Ensemble, Id};
use harness::{Kind, Release, Settings, ours};
use wire::CreateMode;

const LIMIT_MIB: u64 = 96;
const VALUE_BYTES: usize = 200_000;

/// The tree exceeds what the sockets buffer.
const ZNODES: usize = 120;

/// Starts an ensemble with a tree, and stops a follower. Returns the leader and that follower.
fn with_stopped_follower() -> Result<(Ensemble, (Id, Id), Session)> {
    let settings = |folder: &Path| {
        Settings::new(folder)
            .line(format!("rookeeper.memoryLimit={LIMIT_MIB}m"))
            .line("initLimit=600")
    };
    let mut ensemble =
        Ensemble::of(&ours(3)).settings(settings).proxied().open_to([&harness::JAVA]).start()?;
    let leader = ensemble.leader()?;
    let (member, mut session) =
        (ensemble.next(leader), Session::open(ensemble.addr(leader), 60_000)?);
    for number in 0..ZNODES {
        session.create(&format!("/{number}"), &vec![0; VALUE_BYTES], CreateMode::Persistent)?;
    }
    ensemble.wait_for_write(member)?;
    ensemble[member].terminate()?;
    Ok((ensemble, (leader, member), session))
}

fn write(session: &mut Session, count: usize) -> Result<()> {
    (0..count).try_for_each(|_| session.set_data("/0", &vec![1; VALUE_BYTES]).map(drop))
}

#[test]
fn a_diff_may_exceed_the_leaders_history_budget() -> Result<()> {
    let (mut ensemble, (leader, member), mut session) = with_stopped_follower()?;
    write(&mut session, ZNODES * 2 / 3)?;
    ensemble[member].restart()?;
    ensure!(!ensemble[member].log().contains("received snapshot"), "{}", ensemble.logs());
    ensemble.assert_same_tree(&[leader, member])
}

#[test]
fn a_new_member_joins_although_its_backlog_exceeds_the_memory_limit() -> Result<()> {
    join_with_backlog(Kind::under_test())?
        .servers
        .values()
        .try_for_each(|it| it.check_peak(LIMIT_MIB))
}

#[test]
fn a_new_apache_member_gets_its_backlog_from_the_log() -> Result<()> {
    join_with_backlog(Kind::Java(Release::V3_9)).map(drop)
}

fn join_with_backlog(kind: Kind) -> Result<Ensemble> {
    let (mut ensemble, link @ (leader, member), mut session) = with_stopped_follower()?;
    fs::remove_dir_all(ensemble[member].files())?;
    ensemble.proxy.as_ref().context("no proxy")?.hold_after(VALUE_BYTES, &[link]);
    let settings = Settings {
        port: Some(ensemble.addr(member).port()),
        ..ensemble[member].settings().clone()
    };
    ensemble[member] = harness::Server::spawn(kind, &settings)?;
    ensemble[leader].wait_for_log("SNAP")?;
    write(&mut session, 5 * ZNODES)?;
    ensemble.proxy.as_ref().context("no proxy")?.hold(&[]);
    ensemble.wait_until_serving(&[member])?;
    let log = ensemble[leader].log();
    ensure!(log.contains("sent backlog") && !log.contains("learner sync failed"), "{log}");
    ensemble.assert_same_tree(&[leader, member])?;
    Ok(ensemble)
}
