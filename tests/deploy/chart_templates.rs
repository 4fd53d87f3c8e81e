//! What the templates render, and which values they refuse.

use std::fs;

use anyhow::{Result, ensure};
use harness::workspace;
use yaml_rust2::Yaml;

use harness::container::chart::{Manifest, entries, items, text};

#[test]
fn invalid_values_are_refused() -> Result<()> {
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
        ("scaling.before.emptyVolumes={a}", "not in extraVolumes"),
        ("global.imagePullSecrets=a", "imagePullSecrets"),
        ("commonLabels.rookeeper/ensemble=a", "commonLabels cannot set"),
        ("readinessProbe.period=1", "period"),
    ] {
        let error = Manifest::render(&[value]).err().map(|it| it.to_string()).unwrap_or_default();
        ensure!(error.contains(cause), "{value}: {error}");
    }
    Ok(())
}

#[test]
fn the_rules_select_the_job_of_the_service_monitor() -> Result<()> {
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
    let absent = &manifest.first("PrometheusRule")?["spec"]["groups"][1]["rules"][0];
    ensure!(text(&absent["expr"]) == format!("absent(up{{{selector}}})"), "{absent:?}");
    let dashboard = read("dashboard.json")?;
    ensure!(manifest.all("ConfigMap").any(|it| text(&it["data"]["rookeeper.json"]) == dashboard));
    Ok(())
}

/// Returns all label selectors below `value`.
fn selectors(value: &Yaml) -> Vec<&Yaml> {
    let mut found: Vec<_> = items(value).iter().flat_map(selectors).collect();
    for (key, child) in value.as_hash().into_iter().flatten() {
        if matches!(text(key), "selector" | "matchLabels") && child["matchLabels"].is_badvalue() {
            found.push(child);
        } else {
            found.extend(selectors(child));
        }
    }
    found
}

#[test]
fn two_ensembles_of_one_release_select_only_their_own_pods() -> Result<()> {
    let render = |name| {
        Manifest::render(&[name, "metrics.enabled=true,metrics.serviceMonitor.enabled=true"])
    };
    let (own, other) = (render("fullnameOverride=za")?, render("fullnameOverride=zb")?);
    let selects = |selector: &Yaml, manifest: &Manifest| -> Result<bool> {
        let pod = &manifest.servers()?["template"];
        Ok(manifest.all("Service").chain([pod]).any(|object| {
            entries(selector).all(|(key, it)| text(&object["metadata"]["labels"][key]) == it)
        }))
    };
    for kind in ["StatefulSet", "Service", "PodDisruptionBudget", "NetworkPolicy", "ServiceMonitor"]
    {
        let found: Vec<_> = own.all(kind).flat_map(selectors).collect();
        ensure!(!found.is_empty(), "{kind} has no selector");
        for selector in found {
            ensure!(
                selects(selector, &own)? && !selects(selector, &other)?,
                "{kind}: {selector:?}"
            );
        }
    }
    Ok(())
}

#[test]
fn the_secret_is_kept() -> Result<()> {
    let manifest = Manifest::render(&[])?;
    let annotations = &manifest.first("Secret")?["metadata"]["annotations"];
    ensure!(text(&annotations["helm.sh/resource-policy"]) == "keep");
    Ok(())
}

#[test]
fn the_first_hook_needs_no_object_of_the_upgrade() -> Result<()> {
    let values = "serviceAccountName=new,priorityClassName=new,\
        extraEnv[0].name=A,extraEnv[0].valueFrom.secretKeyRef.name=new,\
        extraEnv[1].name=B,extraEnv[1].valueFrom.configMapKeyRef.name=new,\
        extraVolumes[0].name=a,extraVolumes[0].secret.secretName=new,\
        extraVolumes[1].name=b,extraVolumes[1].configMap.name=new,\
        extraVolumes[2].name=c,extraVolumes[2].projected.sources[0].secret.name=new,\
        extraVolumes[3].name=d,extraVolumes[3].persistentVolumeClaim.claimName=new,\
        scaling.before.emptyVolumes={d}";
    let manifest = Manifest::render(&[values])?;
    ensure!(count_required(manifest.hook("pre-upgrade")?) == 0);
    ensure!(count_required(manifest.hook("post-upgrade")?) == 8);
    ensure!(count_required(&manifest.servers()?["template"]) == 8);

    let manifest = Manifest::render(&[values, "scaling.before.serviceAccountName=old"])?;
    ensure!(text(&manifest.hook("pre-upgrade")?["serviceAccountName"]) == "old");
    Ok(())
}

/// Counts the references to objects with the name `new` that are not optional.
fn count_required(value: &Yaml) -> usize {
    if value["optional"].as_bool() == Some(true) {
        return 0;
    }
    let children = value.as_hash().into_iter().flatten().map(|(_, child)| child);
    usize::from(text(value) == "new")
        + children.chain(items(value)).map(count_required).sum::<usize>()
}

#[test]
fn global_values_take_effect() -> Result<()> {
    let values = "global.imageRegistry=mirror.example.com,global.storageClass=fast,\
        global.imagePullSecrets[0]=b,global.imagePullSecrets[1].name=c,\
        image.pullSecrets[0].name=a,image.tag=v1";
    for repository in ["ghcr.io/team/zk", "localhost/team/zk", "registry:5000/team/zk", "team/zk"] {
        let manifest = Manifest::render(&[values, &format!("image.repository={repository}")])?;
        for pod in [&manifest.servers()?["template"]["spec"], manifest.hook("pre-upgrade")?] {
            let image = text(&pod["containers"][0]["image"]);
            ensure!(image == "mirror.example.com/team/zk:v1", "{image}");
            let secrets = items(&pod["imagePullSecrets"]).iter().map(|it| text(&it["name"]));
            ensure!(secrets.eq(["a", "b", "c"]));
        }
        let claim = &manifest.servers()?["volumeClaimTemplates"][0]["spec"];
        ensure!(text(&claim["storageClassName"]) == "fast");
    }
    Ok(())
}

#[test]
fn values_for_openshift_and_meshes_reach_every_pod() -> Result<()> {
    let manifest = Manifest::render(&[
        "--values=deploy/helm/rookeeper/values-openshift.yaml",
        "--values=deploy/helm/rookeeper/values-istio.yaml",
        "backup.enabled=true,backup.claimName=a,jobAnnotations.job=b,jobPodAnnotations.pod=c",
    ])?;
    let mut pods = vec![&manifest.servers()?["template"]];
    for job in manifest.all("Job").chain([&manifest.first("CronJob")?["spec"]["jobTemplate"]]) {
        let pod = &job["spec"]["template"];
        ensure!(text(&job["metadata"]["annotations"]["job"]) == "b");
        ensure!(text(&pod["metadata"]["annotations"]["pod"]) == "c");
        pods.push(pod);
    }
    for context in pods.iter().map(|pod| &pod["spec"]["securityContext"]) {
        ensure!(["runAsUser", "runAsGroup", "fsGroup"].iter().all(|it| context[*it].is_badvalue()));
        ensure!(context["runAsNonRoot"].as_bool() == Some(true));
    }
    Ok(())
}

/// The value of a variable in the first container of a pod's `spec`.
fn variable<'a>(pod: &'a Yaml, name: &str) -> &'a str {
    let found = items(&pod["containers"][0]["env"]).iter().find(|it| text(&it["name"]) == name);
    found.map_or("", |it| text(&it["value"]))
}

#[test]
fn the_revision_changes_exactly_with_the_pod_template() -> Result<()> {
    let base = Manifest::render(&[])?;
    let old = &base.servers()?["template"];
    for (value, restarts) in [
        ("replicaCount=5", false),
        ("clientLimits=a deny", false),
        ("image.tag=other", true),
        ("terminationGracePeriodSeconds=0", true),
    ] {
        let manifest = Manifest::render(&[value])?;
        let new = &manifest.servers()?["template"];
        let announced = variable(manifest.hook("pre-upgrade")?, "CHART_NEW_REVISION");
        ensure!(announced == variable(&new["spec"], "CHART_REVISION"), "{value}");
        ensure!((announced != variable(&old["spec"], "CHART_REVISION")) == restarts, "{value}");
        ensure!((new != old) == restarts, "{value}");
    }
    Ok(())
}

#[test]
fn common_labels_reach_every_object_and_pod_but_no_claim() -> Result<()> {
    let manifest =
        Manifest::render(&["commonLabels.team=a,backup.enabled=true,backup.claimName=b"])?;
    let has_label = |object: &Yaml| text(&object["metadata"]["labels"]["team"]) == "a";
    for kind in ["StatefulSet", "Job", "Pod", "CronJob", "Service", "ConfigMap", "Secret"] {
        ensure!(manifest.first(kind).is_ok() && manifest.all(kind).all(has_label), "{kind}");
    }
    ensure!(has_label(&manifest.servers()?["template"]));
    ensure!(has_label(&manifest.first("Job")?["spec"]["template"]));
    // Kubernetes refuses a change of these.
    ensure!(!has_label(&manifest.servers()?["volumeClaimTemplates"][0]));
    Ok(())
}

#[test]
fn a_name_check_that_the_user_has_chosen_stays() -> Result<()> {
    for (value, is_relaxed) in [
        ("replicaCount=3", true),
        ("config.ssl\\.quorum\\.hostnameVerification=true", false),
        ("extraEnv[0].name=JVMFLAGS,extraEnv[0].value=-Dzookeeper.fips-mode=false", false),
    ] {
        let manifest = Manifest::render(&["tls.quorum.secretName=quorum", value])?;
        let config = variable(&manifest.servers()?["template"]["spec"], "CHART_CONFIG");
        ensure!(config.contains("clientHostnameVerification=false") == is_relaxed, "{value}");
    }
    Ok(())
}

#[test]
fn a_terminating_pod_serves_on_within_its_grace_period() -> Result<()> {
    for (grace, expected) in [("30", "sleep 10"), ("null", "sleep 10"), ("9", "sleep 4"), ("0", "")]
    {
        let value = format!("terminationGracePeriodSeconds={grace}");
        let manifest = Manifest::render(&[value.as_str()])?;
        let server = &manifest.servers()?["template"]["spec"]["containers"][0];
        let command = items(&server["lifecycle"]["preStop"]["exec"]["command"]);
        ensure!(Vec::from_iter(command.iter().map(text)).join(" ") == expected, "{value}");
    }
    Ok(())
}
