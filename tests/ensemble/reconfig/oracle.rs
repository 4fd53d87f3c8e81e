//! Two voters with an oracle (`oraclePath`), which lets one of them continue alone.

use std::fs;
use std::process::Command;

use anyhow::{Result, ensure};
use harness::ensemble::{Change, Ensemble, Id, TIMEOUT};
use harness::{JAVA, Kind, Settings, ours, wait_until};
use rustix::process::Signal;
use wire::CreateMode;

use crate::ensemble::identity::restores::{copy_data, rookeeper};

/// The roles after the first election.
const FOLLOWER: Id = 1;
const LEADER: Id = 2;

/// Starts voters whose oracle files do not exist yet.
fn start(kinds: &[Kind]) -> Result<Ensemble> {
    let customize = |_, settings: Settings| {
        let line = format!("oraclePath={}", settings.folder.join("oracle").display());
        // Java's pause between two attempts to be elected doubles up to this.
        settings.line(line).property("zookeeper.fastleader.maxNotificationInterval=800")
    };
    Ensemble::dynamic(kinds).customize(customize).start()
}

/// Replaces a server's oracle file atomically.
fn set_oracle(ensemble: &Ensemble, id: Id, answer: &str) -> Result<()> {
    let folder = ensemble.folder(id);
    fs::write(folder.join("oracle.tmp"), answer)?;
    Ok(fs::rename(folder.join("oracle.tmp"), folder.join("oracle"))?)
}

fn create(ensemble: &Ensemble, id: Id, path: &str) -> Result<()> {
    ensemble.session(id)?.create(path, b"", CreateMode::Persistent).map(drop)
}

fn names(ensemble: &Ensemble, id: Id) -> Result<Vec<String>> {
    let mut names = ensemble.session(id)?.children("/", false)?;
    names.retain(|name| name != "zookeeper");
    names.sort();
    Ok(names)
}

fn wait_until_looking(ensemble: &Ensemble, id: Id) -> Result<()> {
    wait_until(&format!("server {id} stops serving"), TIMEOUT, || Ok(ensemble.mode(id).is_none()))
}

/// Each voter in turn continues alone, and the other one rejoins it.
fn either_voter_continues_alone(follower: Kind, leader: Kind) -> Result<()> {
    let mut ensemble = start(&[follower, leader])?;
    assert_eq!(ensemble.leader()?, LEADER);
    set_oracle(&ensemble, FOLLOWER, "0\n")?;
    set_oracle(&ensemble, LEADER, "1\n")?;
    create(&ensemble, FOLLOWER, "/a")?;
    ensemble.kill(&[FOLLOWER])?;
    create(&ensemble, LEADER, "/b")?;
    ensemble.respawn(&[FOLLOWER])?;
    ensemble.wait_for_mode(FOLLOWER, "follower")?;
    set_oracle(&ensemble, LEADER, "0\n")?;
    create(&ensemble, FOLLOWER, "/c")?;

    ensemble.kill(&[LEADER])?;
    wait_until_looking(&ensemble, FOLLOWER)?;
    set_oracle(&ensemble, FOLLOWER, "1\n")?;
    create(&ensemble, FOLLOWER, "/d")?;
    ensemble.respawn(&[LEADER])?;
    ensemble.wait_for_mode(LEADER, "follower")?;
    assert_eq!(names(&ensemble, LEADER)?, ["a", "b", "c", "d"]);
    Ok(())
}

#[test]
fn the_authorized_voter_continues_alone() -> Result<()> {
    either_voter_continues_alone(Kind::under_test(), Kind::under_test())
}

#[test]
fn the_authorized_voter_continues_alone_beside_a_java_leader() -> Result<()> {
    either_voter_continues_alone(Kind::under_test(), JAVA)
}

#[test]
fn the_authorized_voter_continues_alone_beside_a_java_follower() -> Result<()> {
    either_voter_continues_alone(JAVA, Kind::under_test())
}

#[test]
fn a_write_in_flight_commits_when_the_follower_dies() -> Result<()> {
    let mut ensemble = start(&ours(2))?;
    set_oracle(&ensemble, LEADER, "1")?;
    if let Kind::Rookeeper(_) = Kind::under_test() {
        ensemble[LEADER].wait_for_log("oracle authorizes this server")?;
    }
    let mut session = ensemble.session(LEADER)?;
    ensemble[FOLLOWER].signal(Signal::STOP)?;
    let body = harness::client::create_body("/pending", None, CreateMode::Persistent);
    session.queue(wire::OpCode::Create, &body);
    session.connection.flush()?;
    ensemble.kill(&[FOLLOWER])?;
    session.reply()?.into_body()?;
    session.sync("/")
}

#[test]
fn a_missing_or_unreadable_file_withdraws_the_authorization() -> Result<()> {
    let mut ensemble = start(&ours(2))?;
    let path = ensemble.folder(LEADER).join("oracle");
    ensemble.kill(&[FOLLOWER])?;
    wait_until_looking(&ensemble, LEADER)?;
    set_oracle(&ensemble, LEADER, "1")?;
    create(&ensemble, LEADER, "/a")?;
    fs::remove_file(&path)?;
    wait_until_looking(&ensemble, LEADER)?;
    set_oracle(&ensemble, LEADER, "1")?;
    create(&ensemble, LEADER, "/b")?;
    // Only the first byte counts.
    set_oracle(&ensemble, LEADER, " 1")?;
    wait_until_looking(&ensemble, LEADER)
}

/// A Java server would hang in the read (C-102).
#[test]
fn a_read_that_hangs_withdraws_the_authorization() -> Result<()> {
    let mut ensemble = start(&[Kind::rookeeper(), Kind::rookeeper()])?;
    set_oracle(&ensemble, LEADER, "1")?;
    ensemble.kill(&[FOLLOWER])?;
    create(&ensemble, LEADER, "/alone")?;
    let folder = ensemble.folder(LEADER);
    ensure!(Command::new("mkfifo").arg(folder.join("pipe")).status()?.success(), "mkfifo failed");
    fs::rename(folder.join("pipe"), folder.join("oracle"))?;
    wait_until_looking(&ensemble, LEADER)?;
    ensemble[LEADER].wait_for_log("cannot read the oracle file")?;
    // The blocked thread does not keep the process alive.
    ensemble[LEADER].terminate().map(drop)
}

#[test]
fn the_oracle_counts_whenever_there_are_two_voters() -> Result<()> {
    let ours = Kind::rookeeper();
    let mut ensemble = start(&[ours.clone(), ours.clone()])?;
    set_oracle(&ensemble, LEADER, "1")?;
    ensemble.kill(&[FOLLOWER])?;
    // The survivor replaces the dead voter, and later survives that one too.
    ensemble.session(LEADER)?;
    ensemble.join(&[3], &ours)?;
    ensemble.reconfig(LEADER, &Change::add(&[ensemble.voter(3)]).and_remove(&[FOLLOWER]))?;
    ensemble.kill(&[3])?;
    create(&ensemble, LEADER, "/alone")?;

    ensemble.join(&[4], &ours)?;
    ensemble.reconfig(LEADER, &Change::add(&[ensemble.voter(4)]))?;
    ensemble.kill(&[4])?;
    wait_until_looking(&ensemble, LEADER)
}

/// Both voters commit alone, in epochs that a Java server would number alike (C-103).
#[test]
fn authorizing_a_voter_that_is_behind_loses_writes_but_leaves_one_history() -> Result<()> {
    let mut ensemble = start(&[Kind::rookeeper(), Kind::rookeeper()])?;
    create(&ensemble, FOLLOWER, "/shared")?;
    ensemble.kill(&[FOLLOWER, LEADER])?;
    for (id, path) in [(LEADER, "/by-2"), (FOLLOWER, "/by-1")] {
        set_oracle(&ensemble, id, "1")?;
        ensemble.respawn(&[id])?;
        create(&ensemble, id, path)?;
        ensemble.kill(&[id])?;
        set_oracle(&ensemble, id, "0")?;
    }
    ensemble.respawn(&[FOLLOWER, LEADER])?;
    let expected = [format!("by-{}", ensemble.leader()?), "shared".to_owned()];
    assert_eq!(names(&ensemble, FOLLOWER)?, expected);
    assert_eq!(names(&ensemble, LEADER)?, expected);
    Ok(())
}

/// `status` advises `resync` here, which one of two voters cannot do.
#[test]
fn a_refused_resync_names_steps_that_end_the_quarantine() -> Result<()> {
    let mut ensemble = start(&[Kind::rookeeper(), Kind::rookeeper()])?;
    create(&ensemble, FOLLOWER, "/shared")?;
    ensemble.kill(&[FOLLOWER, LEADER])?;

    // Each start is a new epoch, so the follower ends up ahead of the leader's next one.
    for (id, path) in [(LEADER, "/kept"), (FOLLOWER, "/a"), (FOLLOWER, "/b"), (FOLLOWER, "/c")] {
        set_oracle(&ensemble, id, "1")?;
        ensemble.respawn(&[id])?;
        create(&ensemble, id, path)?;
        ensemble.kill(&[id])?;
        set_oracle(&ensemble, id, "0")?;
    }

    set_oracle(&ensemble, LEADER, "1")?;
    ensemble.respawn(&[LEADER])?;
    ensemble.wait_for_mode(LEADER, "leader")?;
    ensemble.respawn(&[FOLLOWER])?;
    ensemble[FOLLOWER].wait_for_log("`rookeeper recover resync zoo.cfg`")?;
    ensemble.kill(&[FOLLOWER])?;

    let refused = rookeeper(&["recover", "resync"], &ensemble[FOLLOWER])?;
    let printed = String::from_utf8(refused.stderr)?;
    assert_eq!(refused.status.code(), Some(1), "{printed}");
    assert!(printed.contains("stop both, move this server's version-2 away"), "{printed}");

    ensemble.kill(&[LEADER])?;
    copy_data(&ensemble[LEADER].files(), &ensemble[FOLLOWER].files())?;
    set_oracle(&ensemble, LEADER, "0")?;
    ensemble.respawn(&[FOLLOWER, LEADER])?;
    assert_eq!(names(&ensemble, FOLLOWER)?, ["kept", "shared"]);
    assert_eq!(names(&ensemble, LEADER)?, ["kept", "shared"]);
    Ok(())
}
