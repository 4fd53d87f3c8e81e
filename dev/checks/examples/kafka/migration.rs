//! Moves the ensemble from Apache ZooKeeper to Rookeeper and back, as the manual describes it.

use anyhow::{Result, ensure};
use harness::ensemble::Ensemble;
use harness::{ChildProcess, JAVA, Kind, Runner};

use crate::{expect_same_sessions, read_registrations, wait_for_progress};

pub fn migrate(ensemble: &mut Ensemble, load: &mut ChildProcess) -> Result<()> {
    replace_members(ensemble, load, &Kind::under_test())?;
    switch_passwords(ensemble, "secret")
}

pub fn go_back(ensemble: &mut Ensemble, load: &mut ChildProcess) -> Result<()> {
    switch_passwords(ensemble, "java")?;
    replace_members(ensemble, load, &JAVA)
}

/// Restarts each member as `kind`, the leader last. So each broker has to resume its session.
fn replace_members(ensemble: &mut Ensemble, load: &mut ChildProcess, kind: &Kind) -> Result<()> {
    let before = read_registrations(ensemble)?;

    for member in ensemble.leader_first()?.into_iter().rev() {
        ensemble[member].terminate()?;
        ensemble[member].restart_as(kind.clone())?;
        ensemble.wait_until_ready()?;
        wait_for_progress(load, &format!("server {member} runs {kind}"))?;
    }

    expect_same_sessions(ensemble, load, &before)
}

fn switch_passwords(ensemble: &Ensemble, kind: &str) -> Result<()> {
    if matches!(ensemble[1].kind(), Kind::Java(_)) {
        return Ok(());
    }

    let mut command = Runner::rookeeper();
    command.current_dir(ensemble.folder(1));
    let output = command.args(["cluster", "passwords", kind, "--config", "zoo.cfg"]).output()?;
    ensure!(output.status.success(), "{output:?}");
    print!("{}", String::from_utf8(output.stdout)?);
    Ok(())
}
