//! Upgrades that restart the pods, and the charts and images of earlier releases.

use anyhow::{Result, ensure};
use harness::container::Image;

use crate::Scenario;
use crate::backup::{self, run_backup};
use crate::namespace::{Namespace, expect_failure, output};
use crate::release::WAIT;
use crate::writer::Writer;

pub(crate) const SCENARIOS: &[Scenario] = scenarios![
    the_chart_of_0_3_0_is_upgraded_and_rolled_back,
    the_chart_of_0_2_0_is_upgraded_and_rolled_back,
    the_chart_of_0_1_2_is_upgraded_and_rolled_back,
    the_chart_of_0_1_1_is_upgraded_and_rolled_back,
    a_degraded_ensemble_is_upgraded_only_on_request,
    the_oldest_image_scales_and_backs_up,
];

fn the_chart_of_0_3_0_is_upgraded_and_rolled_back(namespace: &Namespace) -> Result<()> {
    upgrade_and_roll_back(namespace, Image::V0_3_0)
}

fn the_chart_of_0_2_0_is_upgraded_and_rolled_back(namespace: &Namespace) -> Result<()> {
    upgrade_and_roll_back(namespace, Image::V0_2_0)
}

fn the_chart_of_0_1_2_is_upgraded_and_rolled_back(namespace: &Namespace) -> Result<()> {
    upgrade_and_roll_back(namespace, Image::V0_1_2)
}

fn the_chart_of_0_1_1_is_upgraded_and_rolled_back(namespace: &Namespace) -> Result<()> {
    upgrade_and_roll_back(namespace, Image::V0_1_1)
}

fn upgrade_and_roll_back(namespace: &Namespace, release: Image) -> Result<()> {
    output(&mut namespace.helm("install", release, &[WAIT]))?;
    let version = namespace.check_voters(3)?;
    let mut writer = Writer::start(&namespace.service())?;
    let old = namespace.container_id(0)?;
    namespace.upgrade(&[])?;
    ensure!(namespace.container_id(0)? != old, "pod 0 was not replaced");
    writer.check_sessions(namespace)?;
    output(&mut namespace.command("helm", &["rollback", "zk", WAIT, "--timeout=10m"]))?;
    ensure!(namespace.check_voters(3)? == version, "the members changed");
    writer.check_sessions(namespace)
}

fn a_degraded_ensemble_is_upgraded_only_on_request(namespace: &Namespace) -> Result<()> {
    let change = "config.maxClientCnxns=77,config.4lw\\.commands\\.whitelist=srvr\\,mntr\\,conf";
    namespace.install(&[])?;
    let mut writer = Writer::start(&namespace.service())?;
    namespace.break_pod(0)?;
    let healthy =
        || [1, 2].map(|it| namespace.container_id(it)).into_iter().collect::<Result<String>>();
    let before = healthy()?;
    expect_failure(namespace.upgrade_without_waiting(&[change]), "allowDegradedUpgrade=true")?;
    namespace.upgrade_without_waiting(&["clientLimits=# This restarts no pod."])?;
    ensure!(healthy()? == before, "a healthy pod restarted");

    // Helm 4 ends a `--wait` with an error whenever it sees the broken pod in a crash loop.
    namespace.upgrade_without_waiting(&[change, "allowDegradedUpgrade=true"])?;
    namespace.kubectl(&["rollout", "status", "statefulset", "--timeout=10m"])?;
    namespace.wait_for_voters(3)?;
    ensure!(namespace.admin(&["4lw", "conf"])?.matches("maxClientCnxns=77").count() == 3);
    writer.check_writes(namespace)?;

    // Without a quorum no pod is ready, and the budget must not block a drain.
    [1, 2].into_iter().try_for_each(|ordinal| namespace.break_pod(ordinal))?;
    namespace.wait_for_readiness(0, false)?;
    namespace.evict(0)
}

fn the_oldest_image_scales_and_backs_up(namespace: &Namespace) -> Result<()> {
    let image = format!("image.tag={}", Image::V0_1_0.tag());
    namespace.create_claim(backup::CLAIM)?;
    namespace.install(&[&image, backup::VALUES, "replicaCount=1"])?;
    let mut writer = Writer::start(&namespace.service())?;
    for count in [3, 1] {
        namespace.upgrade(&[&image, backup::VALUES, &format!("replicaCount={count}")])?;
        namespace.check_voters(count)?;
        writer.check_writes(namespace)?;
    }
    ensure!(run_backup(namespace)?.len() == 1);
    namespace.upgrade(&["replicaCount=1"])?;
    writer.check_writes(namespace)
}
