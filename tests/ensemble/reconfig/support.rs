//! Fixtures and assertions that the scenarios share.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use harness::client::Session;
use harness::ensemble::{Change, Config, Ensemble, Id, TIMEOUT};
use harness::network::Network;
use harness::{Kind, Settings, wait_until};
use rustix::process::Signal;
use wire::{CreateMode, ErrorCode, OpCode};

/// The file of a pending configuration.
pub const NEXT: &str = "zoo.cfg.dynamic.next";

/// Starts three voters of the kind under test. Server 3 leads.
pub fn three() -> Result<Ensemble> {
    let kind = Kind::under_test();
    three_of([&kind; 3], |_, settings| settings)
}

/// Starts three voters. Server 3 leads, because it wins the election before server 1 starts.
pub fn three_of(
    kinds: [&Kind; 3],
    customize: impl Fn(Id, Settings) -> Settings,
) -> Result<Ensemble> {
    let mut ensemble = Ensemble::dynamic(&[]).customize(customize).open_to(kinds).start()?;
    let lines = ensemble.voters(&[1, 2, 3]);
    start_three(&mut ensemble, kinds, |_| lines.clone())?;
    Ok(ensemble)
}

/// Starts servers 1 to 3, each with its own `lines`, so that server 3 leads.
pub fn start_three(
    ensemble: &mut Ensemble,
    kinds: [&Kind; 3],
    lines: impl Fn(Id) -> Vec<String>,
) -> Result<()> {
    ensemble.launch(3, kinds[2], &lines(3))?;
    ensemble.launch(2, kinds[1], &lines(2))?;
    ensemble.wait_for_mode(3, "leader")?;
    ensemble.launch(1, kinds[0], &lines(1))?;
    ensemble.wait_until_serving(&[1, 2, 3])
}

/// Turns reconfiguration off.
pub fn disabled(_: Id, settings: Settings) -> Settings {
    settings.line("reconfigEnabled=false")
}

/// Creates a znode through each server, and returns the paths.
pub fn write_through(ensemble: &Ensemble, ids: &[Id]) -> Result<Vec<String>> {
    let write = |id: &Id| {
        let path = format!("/through-{id}-");
        let created = ensemble.session(*id)?.create(&path, b"", CreateMode::PersistentSequential);
        created.with_context(|| format!("a write through server {id}"))
    };
    ids.iter().map(write).collect()
}

/// Checks that each server has all of `paths`.
pub fn assert_present(ensemble: &Ensemble, ids: &[Id], paths: &[String]) -> Result<()> {
    for id in ids {
        let mut session = ensemble.session(*id)?;
        for path in paths {
            ensure!(session.exists(path, false)?.is_some(), "server {id} has lost {path}");
        }
    }
    Ok(())
}

/// Waits until the servers have activated `config`, and checks that they share one history.
pub fn assert_settled(ensemble: &Ensemble, ids: &[Id], config: &Config) -> Result<()> {
    ensemble.wait_until_active(ids, config)?;
    assert_present(ensemble, ids, &write_through(ensemble, ids)?)
}

/// Returns the error code with which a server refused a request.
pub fn refusal<T>(outcome: Result<T>) -> Option<ErrorCode> {
    outcome.err()?.downcast().ok()
}

/// Returns the epoch of the next write through a server.
pub fn epoch(ensemble: &Ensemble, id: Id) -> Result<i64> {
    Ok(ensemble.session(id)?.ping()?.header.zxid.0 >> 32)
}

/// Pauses `paused`, whose acknowledgments the change needs, and sends it to the leader. Returns the
/// session that waits for the reply, once `witnesses` have written their pending configuration.
pub fn leave_pending(
    ensemble: &mut Ensemble,
    change: &Change,
    paused: &[Id],
    witnesses: &[Id],
) -> Result<Session> {
    let mut session = ensemble.session(ensemble.leader()?)?;
    signal(ensemble, paused, Signal::STOP)?;
    session.queue(OpCode::Reconfig, &change.body());
    session.connection.flush()?;
    wait_until("the change is pending", TIMEOUT, || {
        Ok(witnesses.iter().all(|id| ensemble.folder(*id).join(NEXT).exists()))
    })?;
    Ok(session)
}

/// Sends a signal to servers.
pub fn signal(ensemble: &mut Ensemble, ids: &[Id], signal: Signal) -> Result<()> {
    ids.iter().try_for_each(|id| ensemble[*id].signal(signal))
}

/// Runs the test in a network that has only the loopback device, so that no name lookup or
/// connection attempt leaves it.
pub fn isolated(test: impl FnOnce() -> Result<()>) -> Result<()> {
    Network::run_isolated(0, |_| {
        ensure!(Command::new("ip").args(["link", "set", "lo", "up"]).status()?.success());
        test()
    })
}
