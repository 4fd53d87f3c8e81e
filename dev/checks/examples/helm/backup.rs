//! The backup job, and restores from its archives and from Apache ZooKeeper's files.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use harness::container::node;
use harness::{JAVA, Server, Settings};

use crate::Scenario;
use crate::claims::data_claim;
use crate::namespace::{Namespace, eventually, output};
use crate::writer::Writer;

pub(crate) const SCENARIOS: &[Scenario] =
    scenarios![the_newest_archives_are_kept_and_restore, the_volume_of_bitnamis_chart_restores];

pub(crate) const CLAIM: &str = "archives";

pub(crate) const VALUES: &str = "backup.enabled=true,backup.claimName=archives,backup.keep=2";

/// Runs the backup job once, and returns the sorted names of the claim's files.
pub(crate) fn run_backup(namespace: &Namespace) -> Result<Vec<String>> {
    namespace.kubectl(&["create", "job", "--from=cronjob/zk-rookeeper-backup", "backup-now"])?;
    eventually("the backup is complete", || {
        let succeeded = namespace.get("job/backup-now", "{.status.succeeded}")?;
        ensure!(succeeded == "1", "the job has not succeeded");
        Ok(())
    })?;
    Ok(namespace.on_volume(CLAIM, "LC_ALL=C ls -A")?.lines().map(String::from).collect())
}

/// Restores into one pod, and scales to three, as the manual describes.
pub(crate) fn restore(namespace: &Namespace, claim: &str, path: &str) -> Result<()> {
    namespace
        .install(&[&format!("replicaCount=1,restore.claimName={claim},restore.path={path}")])?;
    namespace.upgrade(&[])?;
    namespace.check_voters(3).map(drop)
}

fn the_newest_archives_are_kept_and_restore(namespace: &Namespace) -> Result<()> {
    let old = ["other-20200101", "zk-rookeeper-20200101", "zk-rookeeper-20200102"]
        .map(|name| format!("{name}T000000Z.tar"));
    namespace.create_claim(CLAIM)?;
    namespace
        .on_volume(CLAIM, &format!("touch {}; mkdir .zk-rookeeper-unfinished", old.join(" ")))?;
    namespace.install(&[VALUES])?;
    let mut writer = Writer::start(&namespace.service())?;
    namespace.break_pod(0)?;
    writer.stop()?;
    let kept = run_backup(namespace)?;
    ensure!(kept.len() == 3 && kept[..2] == [&*old[0], &*old[2]], "{kept:?}");

    namespace.uninstall()?;
    (0..3).try_for_each(|ordinal| namespace.delete_claim(&data_claim(ordinal)))?;
    restore(namespace, CLAIM, kept.last().context("no archive")?)?;
    writer.check_pods(namespace)
}

/// Bitnami's chart keeps Apache ZooKeeper's `dataDir` in `data`, as uid 1001.
fn the_volume_of_bitnamis_chart_restores(namespace: &Namespace) -> Result<()> {
    let (claim, folder) = ("data-zookeeper-0", tempfile::tempdir()?);
    let mut java = Server::start(JAVA, &Settings::new(folder.path()))?;
    let mut writer = Writer::start_with(&java.addr().to_string(), 9, &[])?;
    writer.stop()?;
    java.terminate()?;
    let copy = node::state().join("opt/java-data");
    output(Command::new("cp").args(["-r", "--no-preserve=mode"]).arg(java.data_dir()).arg(copy))?;
    namespace.create_claim(claim)?;
    namespace.on_volume(claim, "cp -r /opt/java-data data; chown -R 1001:1001 .")?;

    restore(namespace, claim, "data")?;
    (0..3).try_for_each(|it| writer.check_server(&format!("{}:2181", namespace.address(it)?)))
}
