//! What the templates render, and which values they refuse.

use std::fs;

use anyhow::{Result, ensure};
use compat::workspace;

use crate::chart::{Manifest, items, text};

pub(crate) fn invalid_values_are_refused() -> Result<()> {
    for (value, cause) in [
        ("replicaCount=0", "replicaCount"),
        ("replicas=3", "replicas"),
        ("config.skipACL=yes", "config.skipACL cannot be set"),
        ("config.db\\.autocreate=true", "config.db.autocreate cannot be set"),
        ("config.server\\.9=a:1:2", "config.server.9 cannot be set"),
        ("config.tickTime=1\nskipACL=yes", "tickTime"),
        ("backup.enabled=true", "needs backup.claimName"),
        ("restore.claimName=a,restore.path=b", "replicaCount=1"),
        ("metrics.dashboard.enabled=true", "needs metrics.enabled"),
    ] {
        let error = Manifest::render(&[value]).err().map(|it| it.to_string()).unwrap_or_default();
        ensure!(error.contains(cause), "{value}: {error}");
    }
    Ok(())
}

pub(crate) fn the_rules_select_the_job_of_the_service_monitor() -> Result<()> {
    let manifest = Manifest::render(&[
        "metrics.enabled=true",
        "metrics.serviceMonitor.enabled=true",
        "metrics.prometheusRule.enabled=true",
        "metrics.dashboard.enabled=true",
    ])?;
    let endpoint = &manifest.first("ServiceMonitor")?["spec"]["endpoints"][0];
    let selector = format!("job=\"{}\"", text(&endpoint["relabelings"][0]["replacement"]));
    let rules = items(&manifest.first("PrometheusRule")?["spec"]["groups"][0]["rules"]);
    let read = |name| fs::read_to_string(workspace::root().join("deploy/monitoring").join(name));
    ensure!(rules.len() == read("alerts.yml")?.matches("- alert:").count());
    for expression in rules.iter().map(|rule| text(&rule["expr"])) {
        ensure!(expression.contains(&selector) && !expression.contains("job=~"), "{expression}");
    }
    let dashboard = read("dashboard.json")?;
    ensure!(manifest.all("ConfigMap").any(|it| text(&it["data"]["rookeeper.json"]) == dashboard));
    Ok(())
}
