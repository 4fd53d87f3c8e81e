//! Runs three Kafka brokers on three members through a migration from Apache ZooKeeper, a cleanup,
//! an undo, a leader kill, a controller failover and the way back.
//!
//! `cargo run -p checks --example kafka` fetches Kafka and builds the release binary, unless
//! `ROOKEEPER_BIN` names one. With `ROOKEEPER_UNDER_TEST=java`, the members are Apache ZooKeeper's.

mod broker;
mod migration;
mod undo;

use std::collections::BTreeMap;
use std::path::Path;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::client::Session;
use harness::ensemble::{Ensemble, Id};
use harness::{
    ChildProcess, JAVA, Kind, Settings, javac, process, runbook, wait_for, wait_until, workspace,
};
use serde_json::Value;

use crate::broker::{Broker, SESSION_TIMEOUT};

const MEMBERS: usize = 3;
const BROKERS: usize = 3;
const CHROOT: &str = "/kafka";
const DEADLINE: Duration = Duration::from_secs(120);

/// Time after which a session without a connection has expired: its timeout and two ticks.
const EXPIRY: Duration = SESSION_TIMEOUT.saturating_add(Duration::from_secs(4));

/// What Kafka has registered in the ensemble.
#[derive(Debug, PartialEq, Eq)]
struct Registrations {
    /// The session id of each broker, by broker id.
    brokers: BTreeMap<usize, i64>,
    /// The broker id of the controller.
    controller: usize,
    /// The number of controller elections so far.
    controller_epoch: u64,
}

fn main() -> Result<()> {
    process::end_children_on_interrupt()?;
    let class_path = broker::fetch()?;
    workspace::use_release_build()?;
    let folder = tempfile::tempdir()?;
    run(&class_path, folder.path())
        .with_context(|| format!("the test failed; the logs are in {}", folder.keep().display()))
}

fn run(class_path: &str, folder: &Path) -> Result<()> {
    let mut ensemble = Ensemble::of(&[JAVA; MEMBERS])
        .folder(folder)
        .settings(|folder| Settings::new(folder))
        .start()?;
    let zookeeper = ensemble.connect_string() + CHROOT;
    let spawn = |id| Ok((id, Broker::spawn(class_path, folder, id, &zookeeper)?));
    let mut brokers = (1..=BROKERS).map(spawn).collect::<Result<BTreeMap<_, _>>>()?;
    for broker in brokers.values_mut() {
        wait_until("a broker has started", DEADLINE, || broker.has_started())?;
    }
    let addresses: Vec<&str> = brokers.values().map(|broker| broker.address.as_str()).collect();
    let mut java = broker::java(&javac::compile(class_path, &["KafkaLoad"])?, "KafkaLoad", "OFF");
    let mut load = ChildProcess::start(java.arg(addresses.join(",")))?;
    wait_for_progress(&mut load, "all running")?;

    let before = read_registrations(&ensemble)?;
    ensure!(before.brokers.len() == BROKERS, "a broker is not registered: {before:?}");
    migration::migrate(&mut ensemble, &mut load)?;
    clean_up(&ensemble, &mut load)?;
    undo::lose_topic_settings(&ensemble, &mut load)?;
    wait_for_progress(&mut load, "after the undo")?;
    kill_leader(&mut ensemble, &mut load, &before)?;

    drop(brokers.remove(&before.controller));
    println!("killed the controller, broker {}", before.controller);
    wait_for_new_controller(&ensemble, &before)?;
    wait_for_progress(&mut load, "new controller")?;

    // Only this broker's session has a secret password, which Java would refuse.
    let (id, mut broker) = spawn(before.controller)?;
    wait_until("the broker has started again", DEADLINE, || broker.has_started())?;
    brokers.insert(id, broker);
    migration::go_back(&mut ensemble, &mut load)?;

    println!("{}", load.request("finish", "verified")?);
    Ok(())
}

/// Follows the runbook, and then deletes a topic, which hangs without `/admin/delete_topics`.
fn clean_up(ensemble: &Ensemble, load: &mut ChildProcess) -> Result<()> {
    // The runbook needs a local operator.
    if !matches!(ensemble[1].kind(), Kind::Java(_)) {
        runbook::clean_up_beside(&ensemble.folder(1), "Kafka", CHROOT, &format!("{CHROOT}/admin"));
    }
    println!("{}", load.request("delete", "deleted")?);
    wait_for_progress(load, "after the cleanup")
}

/// Kills the leader under load, checks that Kafka's sessions survive, and restarts the member.
fn kill_leader(
    ensemble: &mut Ensemble,
    load: &mut ChildProcess,
    before: &Registrations,
) -> Result<()> {
    let leader = ensemble.leader()?;
    move_session(ensemble, before.brokers[&before.controller], leader)?;
    wait_for_progress(load, "controller connected to the leader")?;
    ensemble[leader].kill9()?;
    println!("killed the leader, server {leader}");
    wait_for_progress(load, "new leader")?;
    expect_same_sessions(ensemble, load, before)?;
    ensemble[leader].respawn()?;
    ensemble.wait_until_ready()
}

fn expect_same_sessions(
    ensemble: &Ensemble,
    load: &mut ChildProcess,
    before: &Registrations,
) -> Result<()> {
    // A lost session shows only once it has expired.
    thread::sleep(EXPIRY);
    wait_for_progress(load, "one session timeout later")?;
    let after = read_registrations(ensemble)?;
    ensure!(after == *before, "Kafka's registrations changed from {before:?} to {after:?}");
    println!(
        "all brokers kept their sessions, and broker {} is still controller",
        after.controller
    );
    Ok(())
}

/// Restarts the followers that `session` connects to until it reaches `leader`. The kill then costs
/// the session both its connection and the leader.
fn move_session(ensemble: &mut Ensemble, session: i64, leader: Id) -> Result<()> {
    // The Java client tries the members in a fixed cyclic order.
    for _ in 0..MEMBERS {
        let member = member_with(ensemble, session)?;
        if member == leader {
            return Ok(());
        }
        ensemble[member].terminate()?;
        member_with(ensemble, session)?;
        ensemble[member].respawn()?;
        ensemble.wait_until_ready()?;
    }
    anyhow::bail!("the controller did not connect to the leader")
}

/// Waits until `session` is connected, and returns its member.
fn member_with(ensemble: &Ensemble, session: i64) -> Result<Id> {
    let field = format!("sid={session:#x},");
    let has_it = |id: &Id| ensemble[*id].four_letter("cons").is_ok_and(|it| it.contains(&field));
    wait_for("the controller is connected", DEADLINE, || {
        Ok(ensemble.ids().into_iter().find(has_it))
    })
}

/// Waits until the killed controller's session has expired and one election has replaced it.
fn wait_for_new_controller(ensemble: &Ensemble, before: &Registrations) -> Result<()> {
    let mut session = Session::open(ensemble.addr(ensemble.leader()?), 30_000)?;
    let old = before.brokers[&before.controller];
    wait_until("another broker is controller", DEADLINE, || {
        let controller = session.exists(&format!("{CHROOT}/controller"), false)?;
        Ok(controller.is_some_and(|stat| stat.ephemeral_owner != old))
    })?;
    session.close()?;
    let after = read_registrations(ensemble)?;
    let mut survivors = before.brokers.clone();
    survivors.remove(&before.controller);
    ensure!(
        after.brokers == survivors && after.controller_epoch == before.controller_epoch + 1,
        "the controller failover changed {before:?} to {after:?}"
    );
    println!("broker {} is the new controller", after.controller);
    Ok(())
}

/// Waits until the load has created more topics, and produced and consumed more messages.
fn wait_for_progress(load: &mut ChildProcess, stage: &str) -> Result<()> {
    println!("{stage}: {}", load.request("progress", "progressed").context(stage.to_owned())?);
    Ok(())
}

fn read_registrations(ensemble: &Ensemble) -> Result<Registrations> {
    let mut session = Session::open(ensemble.addr(ensemble.leader()?), 30_000)?;
    let mut brokers = BTreeMap::new();
    for id in session.children(&format!("{CHROOT}/brokers/ids"), false)? {
        let (_, stat) = session.get_data(&format!("{CHROOT}/brokers/ids/{id}"), false)?;
        brokers.insert(id.parse()?, stat.ephemeral_owner);
    }
    let mut read_json = |name: &str| -> Result<Value> {
        let (data, _) = session.get_data(&format!("{CHROOT}/{name}"), false)?;
        Ok(serde_json::from_slice(&data.unwrap_or_default())?)
    };
    let controller = serde_json::from_value(read_json("controller")?["brokerid"].take())?;
    let controller_epoch = serde_json::from_value(read_json("controller_epoch")?)?;
    session.close()?;
    Ok(Registrations { brokers, controller, controller_epoch })
}
