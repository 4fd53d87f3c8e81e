//! The backup job, and a restore from its archives.

use std::fs;

use anyhow::{Context, Result, ensure};

use crate::Scenario;
use crate::cluster::{Cluster, DEADLINE, finish};

pub(crate) const SCENARIOS: &[Scenario] =
    scenarios![the_newest_archives_are_kept_and_restore, a_job_waits_until_it_reaches_a_member];

const VALUES: [&str; 4] =
    ["backup.enabled=true", "backup.claimName=archives", "backup.keep=2", "backup.retrySeconds=1"];

fn the_newest_archives_are_kept_and_restore(cluster: &mut Cluster<'_>) -> Result<()> {
    let claim = cluster.storage.writable("claim", "archives")?;
    let list = || -> Result<Vec<String>> {
        let names = fs::read_dir(&claim)?.map(|it| Ok(it?.file_name().display().to_string()));
        let mut names = names.collect::<Result<Vec<_>>>()?;
        names.sort();
        Ok(names)
    };
    let old = ["other-20200101", "zk-rookeeper-20200101", "zk-rookeeper-20200102"]
        .map(|name| format!("{name}T000000Z.tar"));
    old.iter().try_for_each(|name| fs::write(claim.join(name), ""))?;
    let unfinished = claim.join(".zk-rookeeper-unfinished");
    fs::rename(cluster.storage.writable("killed", "job")?, &unfinished)?;
    fs::write(unfinished.join("download"), "")?;
    cluster.install(&VALUES)?;
    cluster.admin(&["create", "/app", "before"])?;
    cluster.delete(0)?;
    cluster.run_backup()?;
    let kept = list()?;
    ensure!(kept.len() == 3 && kept[..2] == [&*old[0], &*old[2]], "{kept:?}");
    cluster.admin(&["set", "/app", "after"])?;

    (1..3).try_for_each(|ordinal| cluster.destroy(ordinal))?;
    ensure!(cluster.run_backup().is_err() && list()? == kept);

    let path = format!("restore.path={}", kept.last().context("no archive")?);
    let restore = ["replicaCount=1", "restore.claimName=archives", &path];
    let refusal = cluster.install(&restore).err();
    ensure!(refusal.is_some() && cluster.logs(0)?.contains("the volume has data"));
    fs::remove_dir_all(cluster.volume(0))?;
    cluster.crash(0)?;
    cluster.roll_out()?;
    ensure!(cluster.admin(&["get", "/app"])? == "before");

    cluster.admin(&["set", "/app", "restored once"])?;
    cluster.crash(0)?;
    cluster.roll_out()?;
    cluster.upgrade(&VALUES)?;
    cluster.check_voters(3)?;
    ensure!(cluster.admin(&["get", "/app"])? == "restored once");
    Ok(())
}

fn a_job_waits_until_it_reaches_a_member(cluster: &mut Cluster<'_>) -> Result<()> {
    let claim = cluster.storage.writable("claim", "archives")?;
    cluster.install(&["replicaCount=1", VALUES[0], VALUES[1]])?;
    cluster.unpublish()?;
    let job = cluster.start_backup()?;
    compat::wait_until("the job retries", DEADLINE, || Ok(job.logs()?.contains("; retrying")))?;
    cluster.publish()?;
    finish(job)?;
    ensure!(fs::read_dir(claim)?.count() == 1);
    Ok(())
}
