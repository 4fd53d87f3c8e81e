//! Changes of `replicaCount`.

use anyhow::{Result, ensure};

use crate::Scenario;
use crate::cluster::{Cluster, DEADLINE};
use crate::writer::Writer;
use compat::container::chart::Manifest;

pub(crate) const SCENARIOS: &[Scenario] = scenarios![
    scaling_loses_no_write_and_restarts_no_pod,
    a_removed_pod_that_restarts_stays_removed,
    scaling_down_is_refused_if_it_would_lose_the_quorum,
    an_installation_on_old_volumes_gets_its_own_voters,
    a_scale_down_without_hooks_can_be_taken_back,
];

fn scaling_loses_no_write_and_restarts_no_pod(cluster: &mut Cluster<'_>) -> Result<()> {
    cluster.install(&[])?;
    let writer = Writer::start(&cluster.endpoints);
    for (count, pods_created) in [(5, 5), (3, 5), (1, 5), (5, 9), (3, 9)] {
        cluster.upgrade(&[&format!("replicaCount={count}")])?;
        cluster.check_voters(count)?;
        writer.check()?;
        ensure!(cluster.pods_created == pods_created);
        // The next step down has to remove the leader.
        cluster.admin(&["cluster", "transfer-leader", &count.to_string()])?;
    }
    ensure!(cluster.volume(1).join("stale").exists());
    Ok(())
}

fn a_removed_pod_that_restarts_stays_removed(cluster: &mut Cluster<'_>) -> Result<()> {
    cluster.install(&[])?;
    let writer = Writer::start(&cluster.endpoints);
    cluster.run_job(Manifest::render(&["replicaCount=1"])?.hook("pre-upgrade")?)?;
    let version = cluster.check_voters(1)?;
    cluster.crash(2)?;
    cluster.roll_out()?;
    ensure!(cluster.check_voters(1)? == version);

    // Without server 1, the removed servers must not form a quorum.
    (0..3).try_for_each(|ordinal| cluster.delete(ordinal))?;
    (1..3).try_for_each(|ordinal| cluster.create(ordinal))?;
    cluster.publish()?;
    for ordinal in 1..3 {
        compat::wait_until("a removed server looks for a leader", DEADLINE, || {
            Ok(cluster.logs(ordinal)?.contains("data loaded"))
        })?;
    }
    let read = cluster.exec(1, &["/chart/admin.sh", "shell", "get", "/"])?;
    ensure!(read.code != 0 && read.stderr.contains("ConnectionLoss"), "{read:?}");

    // The upgrade was interrupted after its first hook, and is now taken back.
    cluster.upgrade(&[])?;
    cluster.check_voters(3)?;
    writer.check()
}

fn scaling_down_is_refused_if_it_would_lose_the_quorum(cluster: &mut Cluster<'_>) -> Result<()> {
    cluster.install(&[])?;
    let version = cluster.check_voters(3)?;
    cluster.delete(0)?;
    let refusal = cluster.upgrade(&["replicaCount=1", "scaling.timeoutSeconds=1"]).err();
    ensure!(format!("{refusal:?}").contains("the quorum would be lost"), "{refusal:?}");
    cluster.roll_out()?;
    ensure!(cluster.check_voters(3)? == version);

    // A member that is down can be removed, and returns with files that still list it.
    cluster.delete(2)?;
    cluster.upgrade(&["replicaCount=1"])?;
    cluster.check_voters(1)?;
    cluster.upgrade(&[])?;
    cluster.check_voters(3).map(drop)
}

fn a_scale_down_without_hooks_can_be_taken_back(cluster: &mut Cluster<'_>) -> Result<()> {
    cluster.install(&[])?;
    let writer = Writer::start(&cluster.endpoints);
    writer.check()?;
    cluster.apply(Manifest::render(&["replicaCount=1"])?)?;
    (1..3).try_for_each(|ordinal| cluster.delete(ordinal))?;
    compat::wait_until("the quorum is lost", DEADLINE, || {
        Ok(!cluster.passes(0, "readinessProbe")?)
    })?;
    cluster.upgrade(&[])?;
    cluster.upgrade(&["replicaCount=1"])?;
    cluster.check_voters(1)?;
    writer.check()
}

fn an_installation_on_old_volumes_gets_its_own_voters(cluster: &mut Cluster<'_>) -> Result<()> {
    cluster.install(&["replicaCount=1"])?;
    cluster.admin(&["create", "/kept", "value"])?;
    for count in [5, 3] {
        cluster.uninstall()?;
        cluster.install(&[&format!("replicaCount={count}")])?;
        cluster.check_voters(count)?;
        ensure!(cluster.admin(&["get", "/kept"])? == "value");
    }
    Ok(())
}
