//! The chart and the image of 0.1.0 beside the current ones.

use anyhow::{Result, ensure};
use compat::container::chart::Manifest;
use compat::container::released_files;

use crate::Scenario;
use crate::cluster::Cluster;
use crate::writer::Writer;

pub(crate) const SCENARIOS: &[Scenario] = scenarios![
    an_upgrade_and_a_rollback_lose_no_write,
    old_and_new_pods_found_one_ensemble,
    the_old_image_scales_and_backs_up
];

fn an_upgrade_and_a_rollback_lose_no_write(cluster: &mut Cluster<'_>) -> Result<()> {
    cluster.deploy(Manifest::render_from(&released_files(), &[])?, "post-install")?;
    let writer = Writer::start(&cluster.endpoints);
    writer.check()?;
    // An old container that restarts during the upgrade gets the new scripts.
    cluster.apply(Manifest::render(&[])?)?;
    cluster.crash(0)?;
    cluster.wait_until_ready(0)?;
    cluster.upgrade(&[])?;
    writer.check()?;
    // The old chart runs the new image too.
    cluster
        .deploy(Manifest::render_from(&released_files(), &["image.tag=new"])?, "post-rollback")?;
    cluster.check_voters(3)?;
    writer.check()
}

fn old_and_new_pods_found_one_ensemble(cluster: &mut Cluster<'_>) -> Result<()> {
    // Two servers have no quorum unless both found.
    for (ordinal, tag) in ["image.tag=0.1.0", "image.tag=new"].into_iter().enumerate() {
        cluster.apply(Manifest::render(&["replicaCount=2", tag])?)?;
        cluster.create(ordinal)?;
    }
    cluster.publish()?;
    (0..2).try_for_each(|ordinal| cluster.wait_until_ready(ordinal))?;
    cluster.check_voters(2).map(drop)
}

fn the_old_image_scales_and_backs_up(cluster: &mut Cluster<'_>) -> Result<()> {
    let claim = cluster.storage.writable("claim", "archives")?;
    let values = "image.tag=0.1.0,backup.enabled=true,backup.claimName=archives";
    cluster.install(&[values, "replicaCount=1"])?;
    for count in [3, 1] {
        cluster.upgrade(&[values, &format!("replicaCount={count}")])?;
        cluster.check_voters(count)?;
    }
    cluster.run_backup()?;
    ensure!(claim.read_dir()?.count() == 1);
    Ok(())
}
