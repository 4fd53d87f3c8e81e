//! Sessions while pods are replaced or unreachable.

use std::thread;
use std::time::Duration;

use anyhow::{Context, Result};
use harness::container::node;
use serde_json::json;

use crate::Scenario;
use crate::namespace::{Namespace, expect_text};
use crate::writer::Writer;

pub(crate) const SCENARIOS: &[Scenario] = scenarios![
    sessions_survive_the_deletion_of_all_pods,
    sessions_with_the_advised_names_survive_an_unreachable_pod,
    sessions_survive_a_service_that_drops_a_deleted_pod_late,
];

const OUTAGE: Duration = Duration::from_secs(40);

/// How long the kube-proxy of a busy cluster may need to learn that a pod is terminating.
const PROXY_LAG: Duration = Duration::from_secs(4);

fn sessions_survive_the_deletion_of_all_pods(namespace: &Namespace) -> Result<()> {
    namespace.install(&[])?;
    let version = namespace.check_voters(3)?;
    let mut writer = Writer::start_with(&namespace.service(), 9, &[])?;
    let mut by_name = Writer::start_with(&namespace.pod_names(2181), 9, &[])?;
    namespace.delete_pods(&[0, 1, 2])?;
    expect_text(&namespace.wait_for_voters(3)?, &version)?;
    writer.check_sessions(namespace)?;
    by_name.check_sessions(namespace).context("with the pods' names")
}

fn sessions_with_the_advised_names_survive_an_unreachable_pod(namespace: &Namespace) -> Result<()> {
    let names = namespace.pod_names(2181);
    expect_text(&namespace.install(&[])?, &names)?;
    let mut writer = Writer::start_with(&names, 45, &[])?;
    // The clients' packets vanish as they do for a dead node. A firewall would report an error.
    let neighbor = format!("{} dev cni0", namespace.address(1)?);
    node::run_script(&format!("ip neighbor replace {neighbor} lladdr 02:00:00:00:00:02"))?;
    thread::sleep(OUTAGE);
    node::run_script(&format!("ip neighbor delete {neighbor}"))?;
    writer.check_sessions(namespace)
}

fn sessions_survive_a_service_that_drops_a_deleted_pod_late(namespace: &Namespace) -> Result<()> {
    namespace.install(&[])?;

    // All scenarios share the node's kube-proxy, so the lag is in a Service without a selector.
    namespace.apply(&json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": "late"},
        "spec": {"ports": [{"port": 2181}]},
    }))?;
    route_late_service(namespace, &[0, 1, 2])?;
    let service = namespace.get("service/late", "{.spec.clusterIP}:2181")?;
    let mut writer = Writer::start_with(&service, 60, &[])?;

    thread::scope(|scope| {
        let deletion = scope.spawn(|| namespace.delete_pods(&[2]));
        thread::sleep(PROXY_LAG);
        route_late_service(namespace, &[0, 1])?;
        deletion.join().ok().context("the deletion panicked")?
    })?;

    namespace.wait_for_voters(3)?;
    writer.check_sessions(namespace)
}

fn route_late_service(namespace: &Namespace, ordinals: &[usize]) -> Result<()> {
    let mut endpoints = Vec::new();
    for &ordinal in ordinals {
        endpoints.push(json!({"addresses": [namespace.address(ordinal)?]}));
    }

    namespace.apply(&json!({
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
        "metadata": {"name": "late", "labels": {"kubernetes.io/service-name": "late"}},
        "addressType": "IPv4", "ports": [{"port": 2181}], "endpoints": endpoints,
    }))
}
