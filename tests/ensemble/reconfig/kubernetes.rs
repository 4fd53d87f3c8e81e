//! Scaling by the steps of Pravega's Kubernetes operator for ZooKeeper.

use std::fs;

use anyhow::{Context, Result};
use harness::client::Session;
use harness::ensemble::{Change, Ensemble, Id, TIMEOUT};
use harness::{Kind, wait_until};

use crate::ensemble::reconfig::support::{assert_present, assert_settled, write_through};

/// The operator's first dynamic file, in `dataDir`.
const DYNAMIC_FILE: &str = "data/zoo.cfg.dynamic";

/// Sends a change as the operator's tool does: without credentials, and without closing its session.
fn run_tool(ensemble: &Ensemble, through: Id, change: &Change) -> Result<Vec<String>> {
    Ok(change.send(&mut Session::open(ensemble.addr(through), 30_000)?)?.0.lines())
}

fn last_line_of_zoo_cfg(ensemble: &Ensemble, id: Id) -> Result<String> {
    let text = fs::read_to_string(ensemble.folder(id).join("zoo.cfg"))?;
    Ok(text.lines().last().context("zoo.cfg is empty")?.to_owned())
}

/// A pod registers itself before its server runs.
fn start_pod(ensemble: &mut Ensemble, id: Id) -> Result<()> {
    let lines = match id {
        1 => ensemble.voters(&[1]),
        _ => run_tool(ensemble, 1, &Change::add(&[ensemble.observer(id)]))?,
    };
    ensemble.configure_dynamic(id, DYNAMIC_FILE, &lines)?;
    ensemble.spawn(id, &Kind::under_test())?;
    ensemble.wait_until_serving(&[id])
}

/// The readiness probe promotes an observer. Returns true if the pod is a voter.
fn probe(ensemble: &mut Ensemble, id: Id) -> Result<bool> {
    assert_eq!(ensemble[id].four_letter("ruok")?, "imok");
    if ensemble.stored_config(id)?.voters().contains(&id) {
        return Ok(true);
    }
    run_tool(ensemble, 1, &Change::remove(&[id]))?;
    // The probe sleeps for a second here. A test cannot rely on that on a busy machine.
    ensemble.wait_for_mode(id, "follower")?;
    run_tool(ensemble, 1, &Change::add(&[ensemble.voter(id)]))?;
    wait_until("the dynamic file shows the vote", TIMEOUT, || {
        Ok(ensemble.stored_config(id)?.voters().contains(&id))
    })?;
    Ok(false)
}

#[test]
fn the_operator_scales_up_restarts_pods_and_scales_down() -> Result<()> {
    Ensemble::on_hosts(|network| {
        let pods = Ensemble::dynamic(&[]).network(network);
        scale(pods.customize(|_, settings| settings.line("skipACL=yes")).start()?)
    })
}

fn scale(mut ensemble: Ensemble) -> Result<()> {
    let mut written = Vec::new();
    for id in 1..=3 {
        start_pod(&mut ensemble, id)?;
        assert_eq!(probe(&mut ensemble, id)?, id == 1);
        assert!(probe(&mut ensemble, id)?);
        written.extend(write_through(&ensemble, &[id])?);
    }
    let config = ensemble.config(1)?;
    assert_eq!(config.lines(), ensemble.voters(&[1, 2, 3]));
    // The leader restarts last, so that a pod that is scaled down leads afterwards.
    for id in [3, 2, 1] {
        ensemble.wait_until_active(&[1, 2, 3], &config)?;
        ensemble.kill(&[id])?;
        ensemble.configure(id, &[last_line_of_zoo_cfg(&ensemble, id)?])?;
        if id == 1 {
            ensemble.leader()?;
        }
        ensemble.respawn(&[id])?;
        ensemble.wait_until_serving(&[1, 2, 3])?;
        assert!(probe(&mut ensemble, id)?);
    }
    for id in [3, 2] {
        let config = ensemble.reconfig_with_handover(1, &Change::remove(&[id]))?;
        ensemble[id].terminate()?;
        assert_settled(&ensemble, &config.ids(), &config)?;
    }
    assert_eq!(ensemble.config(1)?.ids(), [1]);
    assert_present(&ensemble, &[1], &written)
}
