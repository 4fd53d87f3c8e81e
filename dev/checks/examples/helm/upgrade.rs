//! Upgrades that restart the pods, and the one from the chart and the image of 0.4.0.

use anyhow::{Result, ensure};
use harness::container::Image;

use crate::Scenario;
use crate::namespace::{Namespace, expect_failure, output};
use crate::release::WAIT;
use crate::writer::Writer;

pub(crate) const SCENARIOS: &[Scenario] = scenarios![
    the_chart_of_0_4_0_is_upgraded_and_rolled_back,
    a_degraded_ensemble_is_upgraded_only_on_request,
];

fn the_chart_of_0_4_0_is_upgraded_and_rolled_back(namespace: &Namespace) -> Result<()> {
    output(&mut namespace.helm("install", Image::V0_4_0, &[WAIT]))?;
    let version = namespace.check_voters(3)?;
    let mut writer = Writer::start(&namespace.service())?;
    let old = namespace.container_id(0)?;
    namespace.upgrade(&[])?;
    ensure!(namespace.container_id(0)? != old, "pod 0 was not replaced");
    writer.check_sessions(namespace)?;

    // The sessions that begin now have passwords that 0.4.0 would refuse.
    namespace.admin(&["cluster", "passwords", "secret"])?;
    writer.check_sessions(namespace)?;
    writer.stop()?;
    let mut writer = Writer::start(&namespace.service())?;

    namespace.admin(&["cluster", "passwords", "java"])?;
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
