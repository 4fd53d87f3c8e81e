//! Lost volumes, those of another ensemble, cloned volumes and full ones.

use anyhow::{Result, ensure};
use harness::container::{Image, node};

use crate::Scenario;
use crate::backup::restore;
use crate::claims::data_claim;
use crate::namespace::{Namespace, eventually, expect_failure, expect_text, output};
use crate::writer::Writer;

pub(crate) const SCENARIOS: &[Scenario] = scenarios![
    pods_that_lost_their_volumes_found_no_second_ensemble,
    two_ensembles_never_share_the_service,
    a_clone_becomes_an_ensemble_of_its_own,
    a_pod_purges_its_full_volume,
];

/// Lets a hook that cannot succeed fail soon.
const SHORT_HOOKS: &str = "scaling.timeoutSeconds=20";

fn checksums(namespace: &Namespace) -> Result<Vec<String>> {
    let script = "find . -type f -exec cksum {} + | sort";
    (1..3).map(|ordinal| namespace.on_volume(&data_claim(ordinal), script)).collect()
}

/// Checks that these pods log a problem and are not ready.
fn expect_problem(namespace: &Namespace, ordinals: &[usize], text: &str) -> Result<()> {
    for &ordinal in ordinals {
        namespace.wait_for_log(ordinal, text)?;
        namespace.wait_for_readiness(ordinal, false)?;
    }
    Ok(())
}

fn pods_that_lost_their_volumes_found_no_second_ensemble(namespace: &Namespace) -> Result<()> {
    namespace.install(&[])?;
    // Pod 2 misses the writes, so with an empty pod 0 it would be a quorum that lacks them.
    namespace.break_pod(2)?;
    let mut writer = Writer::start(&namespace.service())?;
    writer.stop()?;
    namespace.break_pod(1)?;
    namespace.replace_volume(0)?;
    namespace.delete_pods(&[2])?;
    namespace.wait_for_log(2, "data loaded")?;
    expect_problem(namespace, &[0], "founding no ensemble")?;
    ensure!(!namespace.logs(0)?.contains("data loaded") && !namespace.is_ready(2)?);
    namespace.delete_pods(&[1])?;
    namespace.wait_for_voters(3)?;
    writer.check_pods(namespace)?;

    // After the loss of a majority, the way out is a restore from the remaining volume.
    namespace.uninstall()?;
    (0..2).try_for_each(|ordinal| namespace.delete_claim(&data_claim(ordinal)))?;
    output(&mut namespace.helm("install", Image::Current, &["--no-hooks"]))?;
    namespace.wait_for_log(2, "data loaded")?;
    expect_problem(namespace, &[0, 1], "founding no ensemble")?;
    namespace.uninstall()?;
    restore(namespace, &data_claim(2), "member")?;
    writer.check_pods(namespace)
}

fn two_ensembles_never_share_the_service(namespace: &Namespace) -> Result<()> {
    let remedy = "delete the claims of the ensemble that you give up";
    namespace.install(&[])?;
    let mut first = Writer::start(&namespace.service())?;
    first.stop()?;
    namespace.uninstall()?;
    namespace.delete_claim(&data_claim(0))?;
    namespace.install(&["replicaCount=1"])?;
    namespace.admin(&["create", "/second", "value"])?;
    let before = checksums(namespace)?;
    ensure!(namespace.upgrade_without_waiting(&[SHORT_HOOKS]).is_err(), "the upgrade succeeded");
    expect_problem(namespace, &[1, 2], remedy)?;
    expect_text(&namespace.exec(0, &["rookeeper", "get", "/second"])?, "value")?;
    ensure!(checksums(namespace)? == before, "the other ensemble's files changed");

    namespace.uninstall()?;
    namespace.delete_claim(&data_claim(0))?;
    namespace.install(&[])?;
    namespace.wait_for_voters(3)?;
    first.check_pods(namespace)
}

fn a_clone_becomes_an_ensemble_of_its_own(original: &Namespace) -> Result<()> {
    original.install(&[])?;
    original.admin(&["create", "/where", "original"])?;
    let mut writer = Writer::start(&original.service())?;
    Namespace::run(&format!("{}-clone", original.name), |clone| {
        for claim in (0..3).map(data_claim) {
            clone.create_claim(&claim)?;
            clone.on_volume(&claim, &format!("cp -a {}/. .", original.volume(&claim)?))?;
        }
        let (before, remedy) = (checksums(clone)?, "upgrade with adoptClonedVolumes=true");
        output(&mut clone.helm("install", Image::Current, &["--no-hooks"]))?;
        expect_problem(clone, &[0, 1, 2], remedy)?;
        expect_failure(clone.upgrade_without_waiting(&[SHORT_HOOKS]), remedy)?;
        ensure!(checksums(clone)? == before, "the copies changed");

        clone.upgrade(&["adoptClonedVolumes=true"])?;
        clone.wait_for_voters(3)?;
        expect_text(&clone.admin(&["get", "/where"])?, "original")?;
        clone.admin(&["set", "/where", "clone"]).map(drop)
    })?;
    writer.check_sessions(original)?;
    expect_text(&original.admin(&["get", "/where"])?, "original")
}

fn a_pod_purges_its_full_volume(namespace: &Namespace) -> Result<()> {
    let (claim, values) =
        (data_claim(0), "replicaCount=1,config.snapCount=4,config.preAllocSize=64");
    namespace.create_claim(&claim)?;
    node::run_script(&format!("mount -t tmpfs -o size=32m tmpfs {}", namespace.volume(&claim)?))?;
    namespace.install(&[values])?;
    let mut writer = Writer::start(&namespace.service())?;
    eventually("there are snapshots to purge", || {
        ensure!(namespace.on_volume(&claim, "ls member/*")?.matches("snapshot.").count() > 8);
        Ok(())
    })?;
    writer.stop()?;
    namespace.uninstall()?;
    namespace.on_volume(&claim, "! cat /dev/zero > filler")?;
    // With another value, the pod has to write its configuration.
    namespace.install(&[values, "config.tickTime=1000"])?;
    expect_text(&namespace.logs(0)?, "the volume is full")?;
    writer.check_pods(namespace)
}
