//! Volumes of another ensemble, cloned volumes and full ones.

use std::process::Command;

use anyhow::{Result, ensure};
use compat::container::Exit;
use compat::container::chart::Manifest;
use compat::wait_until;

use crate::Scenario;
use crate::cluster::{Cluster, DEADLINE};

pub(crate) const SCENARIOS: &[Scenario] = scenarios![
    two_ensembles_never_share_the_service,
    old_volumes_without_an_id_stay_out,
    two_running_ensembles_without_ids_leave_the_service,
    a_clone_becomes_an_ensemble_of_its_own,
    a_pod_purges_its_full_volume,
];

const OLD_IMAGE: &str = "image.tag=0.1.0";

/// Runs a script outside the containers, with the directory of a pod's claim as `$0`.
fn on_volume(cluster: &Cluster<'_>, ordinal: usize, script: &str) -> Result<String> {
    let exit = Exit::of(Command::new("bash").args(["-ec", script]).arg(cluster.volume(ordinal)))?;
    ensure!(exit.code == 0, "{script}: {exit:?}");
    Ok(exit.stdout)
}

fn checksums(cluster: &Cluster<'_>) -> Result<Vec<String>> {
    (1..3)
        .map(|it| on_volume(cluster, it, r#"find "$0" -type f -exec cksum {} + | sort"#))
        .collect()
}

/// Checks that these pods log the problem and are not ready, and that the hook fails with it.
fn expect_problem(
    cluster: &mut Cluster<'_>,
    pods: &[usize],
    values: &[&str],
    text: &str,
) -> Result<()> {
    for &pod in pods {
        wait_until(text, DEADLINE, || Ok(cluster.logs(pod)?.contains(text)))?;
        ensure!(cluster.passes(pod, "livenessProbe")? && !cluster.passes(pod, "readinessProbe")?);
    }
    let manifest = Manifest::render(&[values, &["scaling.timeoutSeconds=1"]].concat())?;
    let failure = cluster.run_job(manifest.hook("post-upgrade")?).err();
    ensure!(format!("{failure:?}").contains(text), "{failure:?}");
    Ok(())
}

fn two_ensembles_never_share_the_service(cluster: &mut Cluster<'_>) -> Result<()> {
    let remedy = "delete the claims of the ensemble that you give up";
    cluster.install(&[])?;
    cluster.admin(&["create", "/first", "value"])?;
    cluster.destroy(0)?;
    cluster.uninstall()?;
    cluster.install(&["replicaCount=1"])?;
    cluster.admin(&["create", "/second", "value"])?;
    let before = checksums(cluster)?;
    cluster.apply(Manifest::render(&[])?)?;
    (1..3).try_for_each(|ordinal| cluster.create(ordinal))?;
    cluster.publish()?;
    expect_problem(cluster, &[1, 2], &[], remedy)?;
    ensure!(cluster.passes(0, "readinessProbe")? && cluster.admin(&["get", "/second"])? == "value");
    ensure!(checksums(cluster)? == before);

    // Pods that start before their names resolve notice it later.
    cluster.uninstall()?;
    for ordinal in 0..3 {
        cluster.create(ordinal)?;
        wait_until("it starts", DEADLINE, || Ok(cluster.logs(ordinal)?.contains("data loaded")))?;
    }
    cluster.publish()?;
    expect_problem(cluster, &[0, 1, 2], &[], remedy)?;

    cluster.destroy(0)?;
    cluster.uninstall()?;
    cluster.upgrade(&[])?;
    ensure!(cluster.admin(&["get", "/first"])? == "value");
    cluster.check_voters(3).map(drop)
}

/// With the image of 0.1.0, replaces the first volume of a running release with that of another
/// ensemble. Then upgrades the image, and scales to three.
fn split_and_upgrade(cluster: &mut Cluster<'_>) -> Result<Vec<String>> {
    cluster.destroy(0)?;
    cluster.uninstall()?;
    cluster.install(&[OLD_IMAGE, "replicaCount=1"])?;
    cluster.upgrade(&["replicaCount=1"])?;
    let before = checksums(cluster)?;
    cluster.apply(Manifest::render(&[])?)?;
    (1..3).try_for_each(|ordinal| cluster.create(ordinal))?;
    cluster.publish()?;
    Ok(before)
}

fn old_volumes_without_an_id_stay_out(cluster: &mut Cluster<'_>) -> Result<()> {
    cluster.install(&[OLD_IMAGE])?;
    let before = split_and_upgrade(cluster)?;
    expect_problem(cluster, &[1, 2], &[], "belongs to another ensemble than")?;
    ensure!(cluster.passes(0, "readinessProbe")? && checksums(cluster)? == before);
    Ok(())
}

/// The configurations have different versions, so the volumes alone prove nothing.
fn two_running_ensembles_without_ids_leave_the_service(cluster: &mut Cluster<'_>) -> Result<()> {
    cluster.install(&[OLD_IMAGE, "replicaCount=1"])?;
    cluster.upgrade(&[OLD_IMAGE])?;
    split_and_upgrade(cluster)?;
    expect_problem(cluster, &[1, 2], &[], "belongs to another ensemble than")
}

fn a_clone_becomes_an_ensemble_of_its_own(cluster: &mut Cluster<'_>) -> Result<()> {
    let staging = "--namespace=staging";
    cluster.install(&[])?;
    ensure!(cluster.exec(0, &["rookeeper", "create", "/where", "production"])?.code == 0);
    let _production = cluster.clone_to_staging()?;
    let before = checksums(cluster)?;
    cluster.apply(Manifest::render(&[staging])?)?;
    (0..3).try_for_each(|ordinal| cluster.create(ordinal))?;
    cluster.publish()?;
    expect_problem(cluster, &[0, 1, 2], &[staging], "upgrade with adoptClonedVolumes=true")?;
    ensure!(checksums(cluster)? == before);

    cluster.upgrade(&[staging, "adoptClonedVolumes=true"])?;
    cluster.check_voters(3)?;
    ensure!(cluster.pods_created == 6 && cluster.admin(&["get", "/where"])? == "production");
    cluster.admin(&["set", "/where", "staging"])?;
    for pod in cluster.others.values() {
        let read = "rookeeper shell sync / >&2; rookeeper get /where";
        ensure!(pod.container.exec(&["sh", "-c", read])?.stdout == "production");
        // A member logs the address of a second server with a member's id.
        let logs = pod.container.logs()?;
        ensure!(!(4..7).any(|host| logs.contains(&format!("10.0.{host}."))), "{logs}");
    }
    Ok(())
}

fn a_pod_purges_its_full_volume(cluster: &mut Cluster<'_>) -> Result<()> {
    on_volume(cluster, 0, r#"mkdir "$0"; mount -t tmpfs -o size=16m tmpfs "$0""#)?;
    let values = "replicaCount=1,config.snapCount=4,config.preAllocSize=64";
    cluster.install(&[values])?;
    cluster.admin(&["create", "/kept"])?;
    // Only the second start has to write its configuration.
    for tick in ["config.tickTime=2000", "config.tickTime=1000"] {
        wait_until("there are snapshots to purge", DEADLINE, || {
            cluster.admin(&["set", "/kept", tick])?;
            Ok(on_volume(cluster, 0, r#"ls "$0"/member/*"#)?.matches("snapshot.").count() > 8)
        })?;
        cluster.delete(0)?;
        on_volume(cluster, 0, r#"! cat /dev/zero >> "$0/filler""#)?;
        cluster.upgrade(&[values, tick])?;
        ensure!(cluster.admin(&["get", "/kept"])? == tick);
        on_volume(cluster, 0, r#"rm "$0/filler""#)?;
    }
    ensure!(cluster.logs(0)?.contains("the volume is full"));
    on_volume(cluster, 0, r#"umount --lazy "$0""#).map(drop)
}
