//! What a member serves and keeps when its leader's zxids do not tell the whole story (C-228).

use std::collections::BTreeSet;
use std::fs;

use anyhow::{Result, ensure};
use harness::client::Session;
use harness::ensemble::{Ensemble, Id};
use harness::{JAVA, Kind, Server, Settings, ours};
use wire::CreateMode;

use crate::ensemble::identity::restores::{create, create_logged, rookeeper};
use crate::ensemble::support::names;

/// More than a member with [`snapshots_only`] keeps in memory.
const WRITES_FOR_SNAPSHOT: usize = 510;

/// What a member logs of a DIFF that it rejects, and how the name of its copy begins.
type Rejection = (&'static str, &'static str);
const MISMATCH: Rejection = ("DIFF does not fit", "replaced.log.");
const UNVERIFIED: Rejection = ("no digest shows that the leader's DIFF", "replaced.routine-1.log.");

fn snapshots_only(settings: Settings) -> Settings {
    settings.property("zookeeper.snapshotSizeFactor=-1")
}

fn write_past_the_history(ensemble: &mut Ensemble, id: Id) -> Result<()> {
    ensemble.wait_for_write(id)?;
    let mut session = Session::open(ensemble.addr(id), 30_000)?;
    (0..WRITES_FOR_SNAPSHOT).try_for_each(|_| session.set_data("/", b"data").map(drop))?;
    session.close()
}

/// The `routine-N` in the names of a member's copies.
pub fn routine_copies(server: &Server) -> Result<BTreeSet<String>> {
    let files = names(&server.files(), "replaced.routine-")?;
    Ok(files.iter().filter_map(|name| name.split('.').nth(1)).map(String::from).collect())
}

/// Checks that a member has raised no alarm, and has no copy of its files that stays for good.
pub fn check_only_routine_copies(server: &Server) -> Result<()> {
    let files = names(&server.files(), "replaced.")?;
    let are_routine = files.iter().all(|name| name.starts_with("replaced.routine-"));
    ensure!(are_routine && routine_copies(server)?.len() <= 2, "{files:?}\n{}", server.log());
    Ok(())
}

/// Stops member 1 and restarts 2, so that 3 leads a new epoch.
fn elect_third(ensemble: &mut Ensemble) -> Result<()> {
    // With the last transaction, the highest id wins.
    ensemble.wait_for_write(3)?;
    ensemble.kill(&[1, 2])?;
    ensemble.wait_until_not_serving(&[3])?;
    ensemble.respawn(&[2])?;
    ensemble.wait_for_mode(3, "leader")
}

#[test]
fn a_diff_across_a_hole_is_not_served() -> Result<()> {
    check_diff_across_hole("/last", "file.encoding=UTF-8", MISMATCH)
}

#[test]
fn a_diff_across_a_hole_is_not_served_beside_a_path_that_is_not_ascii() -> Result<()> {
    check_diff_across_hole("/é", "file.encoding=UTF-8", MISMATCH)
}

/// JDK 17 has this charset with `LANG=C`.
#[test]
fn a_diff_across_a_hole_is_not_served_if_its_digests_have_another_charset() -> Result<()> {
    check_diff_across_hole("/é", "file.encoding=ANSI_X3.4-1968", UNVERIFIED)
}

#[test]
fn a_diff_across_a_hole_is_not_served_if_it_has_no_digests() -> Result<()> {
    check_diff_across_hole("/last", "zookeeper.digest.enabled=false", UNVERIFIED)
}

/// Member 3 runs Java, and leads with a hole in its log. `last` is created just before the hole.
fn check_diff_across_hole(last: &str, property: &str, (line, copy): Rejection) -> Result<()> {
    let kinds = [Kind::rookeeper(), Kind::rookeeper(), JAVA, Kind::rookeeper()];
    let builder = Ensemble::of(&kinds).observers(1).customize(|id, settings| match id {
        // With 0, Java sends a DIFF of any size.
        3 => settings.property("zookeeper.snapshotSizeFactor=0").property(property),
        _ => snapshots_only(settings),
    });
    let mut ensemble = builder.start()?;
    ensemble.kill(&[3])?;
    ensemble.wait_for_write(1)?;
    ensemble[3].restart()?;

    // A last digest that matches would show the member how the leader hashes.
    if (line, copy) == UNVERIFIED {
        elect_third(&mut ensemble)?;
        ensemble.respawn(&[1])?;
    }

    // The session stays open, so that the hole begins right after the logs of both members.
    ensemble.wait_for_write(1)?;
    Session::open(ensemble.addr(1), 600_000)?.create(last, b"", CreateMode::Persistent)?;
    for id in [4, 3] {
        ensemble[id].wait_for_txn(last)?;
    }
    ensemble.kill(&[3])?;

    // This start writes a snapshot, so the next one replays nothing.
    ensemble[4].restart()?;
    ensemble[4].terminate()?;
    create(&mut ensemble, 1, "/in-the-hole")?;
    write_past_the_history(&mut ensemble, 1)?;

    // The snapshot ends with its epoch, so the next zxid in Java's log shows no gap.
    ensemble.kill(&[1, 2])?;
    ensemble.respawn(&[1, 2])?;
    ensemble.wait_until_serving(&[1, 2])?;
    ensemble[3].restart()?;
    elect_third(&mut ensemble)?;

    ensemble[4].restart()?;
    ensure!(ensemble.read(4)?.contains_key("/in-the-hole"), "{}", ensemble.logs());
    let log = ensemble[4].log();
    ensure!(log.contains(line) && !log.contains("digest mismatch"), "{log}");
    ensure!(!names(&ensemble[4].files(), copy)?.is_empty());
    Ok(())
}

#[test]
fn snapshots_from_a_java_leader_leave_two_copies_and_no_alarm() -> Result<()> {
    let kinds = [Kind::rookeeper(), Kind::rookeeper(), JAVA];
    let mut ensemble = Ensemble::of(&kinds).customize(|_, it| snapshots_only(it)).start()?;
    for round in 0..3 {
        create_logged(&mut ensemble, 1, &format!("/round-{round}"))?;
        elect_third(&mut ensemble)?;
        write_past_the_history(&mut ensemble, 3)?;
        ensemble[1].restart()?;
    }

    assert_eq!(Vec::from_iter(routine_copies(&ensemble[1])?), ["routine-1", "routine-3"]);
    ensemble[1].wait_for_log("purged replaced file")?;
    ensure!(!ensemble[1].four_letter("srvrcause")?.contains("Lost:"));
    Ok(())
}

#[test]
fn status_reports_a_write_of_a_reused_epoch_also_after_a_restart() -> Result<()> {
    [Kind::rookeeper(), JAVA].into_iter().try_for_each(check_reused_epoch)
}

/// An operator has the stale member elected by an empty one of this kind.
fn check_reused_epoch(empty: Kind) -> Result<()> {
    let mut ensemble = Ensemble::of(&ours(3)).open_to([&empty]).start()?;
    let [stale, wiped, complete] = ensemble.leader_first()?[..] else { unreachable!() };
    create_logged(&mut ensemble, stale, "/first")?;
    ensemble.kill(&[stale])?;
    create_logged(&mut ensemble, complete, "/acknowledged")?;

    ensemble.kill_all()?;
    fs::remove_dir_all(ensemble[wiped].files())?;
    fs::write(ensemble[stale].data_dir().join("initialize"), "")?;
    ensemble.respawn(&[stale])?;
    ensemble[wiped].restart_as(empty)?;
    write_past_the_history(&mut ensemble, wiped)?;
    for _ in 0..2 {
        ensemble[wiped].restart_as(Kind::rookeeper())?;
        write_past_the_history(&mut ensemble, wiped)?;
    }

    for _ in 0..2 {
        ensemble[complete].restart()?;
        let status = rookeeper(&["status", "--config"], &ensemble[complete])?;
        let text = String::from_utf8_lossy(&status.stdout);
        ensure!(status.status.code() == Some(1) && text.contains("the leader lacks"), "{status:?}");
    }
    Ok(())
}
