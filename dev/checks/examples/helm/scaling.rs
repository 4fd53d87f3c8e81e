//! Changes of `replicaCount`.

use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use harness::ChildProcess;
use harness::container::Image;
use rustix::process::Signal;
use serde_json::json;

use crate::Scenario;
use crate::claims::data_claim;
use crate::namespace::{Namespace, eventually, expect_failure, expect_text};
use crate::pods::pod;
use crate::release::WAIT;
use crate::writer::Writer;

pub(crate) const SCENARIOS: &[Scenario] = scenarios![
    helm_scales_without_a_lost_write_or_a_restart,
    rendered_manifests_grow_and_shrink,
    a_canceled_upgrade_still_adds_the_voters,
    a_refused_or_late_removal_keeps_no_later_pod_from_its_vote,
];

/// The time in which a pod that serves would have requested its vote.
const VOTE_TIME: Duration = Duration::from_secs(20);

fn helm_scales_without_a_lost_write_or_a_restart(namespace: &Namespace) -> Result<()> {
    namespace.install(&[])?;
    let mut writer = Writer::start(&namespace.service())?;
    let first = namespace.container_id(0)?;
    for count in [5, 1, 3] {
        namespace.upgrade(&[&format!("replicaCount={count}")])?;
        namespace.check_voters(count)?;
        writer.check_writes(namespace)?;
        // A step down has to remove the leader.
        namespace.admin(&["cluster", "transfer-leader", &count.to_string()])?;
    }
    ensure!(namespace.container_id(0)? == first, "pod 0 restarted");
    namespace.on_volume(&data_claim(1), "test -d stale")?;

    namespace.break_pod(0)?;
    let shrink = namespace.upgrade(&["replicaCount=1", "scaling.timeoutSeconds=5"]);
    expect_failure(shrink, "the quorum would be lost")?;
    ensure!(namespace.replicas()? == 3);

    // The volumes outlive the release, and still list three voters.
    namespace.uninstall()?;
    namespace.install(&["replicaCount=2"])?;
    namespace.check_voters(2)?;
    writer.check_pods(namespace)
}

fn apply_count(namespace: &Namespace, count: usize, option: &str) -> Result<()> {
    namespace.set_secret("own", &json!({"password": "secret"}))?;
    namespace.apply_template(&["auth.existingSecret=own", &format!("replicaCount={count}"), option])
}

fn rendered_manifests_grow_and_shrink(namespace: &Namespace) -> Result<()> {
    let apply = |count, option| apply_count(namespace, count, option);
    apply(3, "--skip-tests")?;
    namespace.wait_for_voters(3)?;
    namespace.kubectl(&["wait", "--for=condition=Complete", "--timeout=5m", "jobs", "--all"])?;
    let mut writer = Writer::start(&namespace.service())?;
    // kubectl takes the hooks for ordinary Jobs, and applies the rest.
    expect_failure(apply(5, "--skip-tests"), "field is immutable")?;
    namespace.wait_for_voters(5)?;
    writer.check_sessions(namespace)?;

    namespace.exec(0, &["/chart/scale.sh", "before", "3", "240"])?;
    let version = namespace.check_voters(3)?;
    namespace.restart_container(3)?;
    namespace.delete_pods(&[4])?;
    for ordinal in [3, 4] {
        let local = ["rookeeper", "4lw", "--server=127.0.0.1:2181", "srvr"];
        eventually("a removed pod serves", || {
            expect_text(&namespace.exec(ordinal, &local)?, "Mode")
        })?;
    }
    thread::sleep(VOTE_TIME);
    ensure!(namespace.check_voters(3)? == version, "a removed pod changed the members");
    apply(3, "--no-hooks")?;
    // Until they are gone, these pods may still have the old `replicaCount`.
    namespace.kubectl(&["wait", "--for=delete", "--timeout=5m", &pod(3), &pod(4)])?;
    ensure!(namespace.check_voters(3)? == version, "a removed pod asked during the shrink");
    writer.check_writes(namespace)?;

    // Without the step before it, a shrink costs the quorum.
    apply(1, "--no-hooks")?;
    namespace.wait_for_log(0, "set replicaCount back to 3")?;
    apply(3, "--no-hooks")?;
    namespace.wait_for_voters(3)?;
    writer.check_writes(namespace)
}

fn a_refused_or_late_removal_keeps_no_later_pod_from_its_vote(namespace: &Namespace) -> Result<()> {
    let apply = |count| apply_count(namespace, count, "--no-hooks");
    apply(3)?;
    namespace.wait_for_voters(3)?;
    namespace.break_pod(0)?;
    let shrink = namespace.exec(1, &["/chart/scale.sh", "before", "1", "5"]);
    expect_failure(shrink, "the quorum would be lost")?;
    namespace.delete_pods(&[0])?;
    apply(4)?;
    namespace.wait_for_voters(4)?;

    // The server is removed after its pod, as the log advises.
    apply(3)?;
    for ordinal in 0..3 {
        namespace.wait_for_log(ordinal, "no pod; run `/chart/scale.sh before 3 240`")?;
    }
    namespace.exec(0, &["/chart/scale.sh", "before", "3", "240"])?;
    namespace.check_voters(3)?;
    apply(4)?;
    namespace.wait_for_voters(4).map(drop)
}

fn a_canceled_upgrade_still_adds_the_voters(namespace: &Namespace) -> Result<()> {
    namespace.install(&["replicaCount=1"])?;
    let mut writer = Writer::start(&namespace.service())?;
    let mut upgrade = namespace.helm("upgrade", Image::Current, &["replicaCount=3", WAIT]);
    let helm = ChildProcess::start(&mut upgrade)?;
    namespace.kubectl(&["wait", "--for=create", "--timeout=5m", &pod(2)])?;
    helm.signal(Signal::INT)?;
    let (status, output) = helm.finish()?;
    ensure!(!status.success(), "the upgrade was not canceled: {output}");
    namespace.wait_for_voters(3)?;
    ensure!(namespace.kubectl(&["get", "jobs", "--output=name"])?.is_empty(), "a hook ran");
    namespace.admin(&["status"])?;

    eventually("the budget allows an eviction", || namespace.evict(0))?;
    expect_failure(namespace.evict(1), "disruption budget")?;
    namespace.wait_for_voters(3)?;
    writer.check_sessions(namespace)
}
