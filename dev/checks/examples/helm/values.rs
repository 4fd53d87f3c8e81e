//! Values that add to the pods, and the commands that an operator runs in them.

use std::fs;

use anyhow::{Context, Result, ensure};
use serde_json::json;

use crate::Scenario;
use crate::claims::data_claim;
use crate::namespace::{Namespace, eventually, expect_failure, expect_text, output};
use crate::pods::pod;
use crate::writer::Writer;

pub(crate) const SCENARIOS: &[Scenario] = scenarios![
    incident_commands_work_with_sidecars_and_a_log_volume,
    client_limits_are_checked_and_apply_without_a_restart,
    any_uid_runs_with_sasl_metrics_and_its_own_password,
];

const SESSION_COMMANDS: [&str; 2] = ["sessions", "top --count 1"];

/// The writer runs on the node.
const WRITER_ADDRESS: &str = "10.244.0.1:";

/// Runs a command of `rookeeper` in pod 0, with the server's `zoo.cfg`.
fn run_with_config(namespace: &Namespace, line: &str) -> Result<String> {
    let line = format!("rookeeper {line} --config /data/member/zoo.cfg");
    namespace.exec(0, &line.split(' ').collect::<Vec<_>>())
}

fn run_helm_test(namespace: &Namespace) -> Result<String> {
    output(&mut namespace.command("helm", &["test", "zk", "--logs"]))
}

fn incident_commands_work_with_sidecars_and_a_log_volume(namespace: &Namespace) -> Result<()> {
    let container = |name: &str, script: &str| {
        json!([{
            "name": name, "image": "localhost/rookeeper:local", "command": ["bash", "-c", script],
            "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
            "volumeMounts": [{"name": "tmp", "mountPath": "/tmp"}],
        }])
    };
    let values = json!({
        "initContainers": container("init", "echo prepared > /tmp/note"),
        "sidecars": container("sidecar", "cat /tmp/note; trap exit TERM; sleep infinity & wait"),
        "commonLabels": {"team": "storage"},
        "livenessProbe": {"periodSeconds": 17},
        "terminationGracePeriodSeconds": 45,
        "persistence": {"dataLog": {"enabled": true}},
    });
    namespace.install(&[&format!("--set-json={values}")])?;
    let mut writer = Writer::start(&namespace.service())?;
    let template = "{.metadata.labels.team} {.spec.terminationGracePeriodSeconds} \
        {.spec.containers[0].livenessProbe.periodSeconds}";
    expect_text(&namespace.get(&pod(0), template)?, "storage 45 17")?;
    expect_text(&namespace.kubectl(&["logs", &pod(0), "--container=sidecar"])?, "prepared")?;
    expect_text(&namespace.on_volume("datalog-zk-rookeeper-0", "ls member/version-2")?, "log.")?;
    ensure!(namespace.on_volume(&data_claim(0), "find . -name 'log.*'")?.is_empty());
    expect_text(&run_helm_test(namespace)?, "leader")?;
    check_incident_commands(namespace)?;

    namespace.break_pod(2)?;
    expect_failure(run_helm_test(namespace), "Failed")?;
    namespace.delete_pods(&[2])?;
    namespace.wait_for_voters(3)?;
    writer.check_writes(namespace)?;
    // A local operator covers one member, and is told which others are missing.
    SESSION_COMMANDS.iter().try_for_each(|line| {
        expect_failure(run_with_config(namespace, line), "its clients are missing")
    })
}

fn check_incident_commands(namespace: &Namespace) -> Result<()> {
    let run = |line: &str| run_with_config(namespace, line);
    namespace.exec(0, &["rookeeper", "create", "/app", "good"])?;
    namespace.exec(0, &["rookeeper", "set", "/app", "bad"])?;
    expect_text(&run("history /app --diff")?, "good")?;
    let stat = namespace.exec(0, &["rookeeper", "stat", "/app"])?;
    let zxid = stat.lines().find_map(|line| line.strip_prefix("mZxid = "));
    run(&format!("undo /app --yes --before {}", zxid.context("no mZxid")?))?;
    expect_text(&namespace.admin(&["get", "/app"])?, "good")?;
    for command in SESSION_COMMANDS {
        expect_text(&namespace.admin(&command.split(' ').collect::<Vec<_>>())?, WRITER_ADDRESS)?;
    }
    run("limits set incident path=/app deny")?;
    expect_text(&run("limits")?, "incident")?;
    ensure!(namespace.exec(0, &["rookeeper", "get", "/app"]).is_err(), "the rule has no effect");
    run("limits remove incident")?;
    namespace.exec(0, &["rookeeper", "get", "/app"]).map(drop)
}

fn client_limits_are_checked_and_apply_without_a_restart(namespace: &Namespace) -> Result<()> {
    let upgrade = |rules: &str| namespace.upgrade(&["replicaCount=1", rules]);
    namespace.install(&["replicaCount=1"])?;
    namespace.admin(&["create", "/app"])?;
    let mut writer = Writer::start(&namespace.service())?;
    let server = namespace.container_id(0)?;
    expect_failure(upgrade("clientLimits=# A typo.\napp path=/app denny"), "clientLimits: line 2")?;
    ensure!(!namespace.get("configmap/zk-rookeeper", "{.data}")?.contains("denny"));
    for (rules, is_served) in [("clientLimits=app path=/app deny", false), ("clientLimits=", true)]
    {
        upgrade(rules)?;
        eventually(rules, || {
            let read = namespace.exec(0, &["rookeeper", "get", "/app"]);
            ensure!(read.is_ok() == is_served, "{read:?}");
            Ok(())
        })?;
    }
    ensure!(namespace.container_id(0)? == server, "the server restarted");
    writer.check_sessions(namespace)
}

fn any_uid_runs_with_sasl_metrics_and_its_own_password(namespace: &Namespace) -> Result<()> {
    let module = "org.apache.zookeeper.server.auth.DigestLoginModule required";
    let jaas = format!(
        r#"Server {{ {module} user_app="pw"; }}; Client {{ {module} username="app" password="pw"; }};"#
    );
    let values = "auth.existingSecret=own,metrics.enabled=true,\
        podSecurityContext.runAsUser=12345,podSecurityContext.runAsGroup=0,\
        config.ssl\\.keyStore\\.password=a$$b$(POD_NAME)$,\
        config.sessionRequireClientSASLAuth=true,\
        config.authProvider\\.sasl=org.apache.zookeeper.server.auth.SASLAuthenticationProvider,\
        extraVolumes[0].name=jaas,extraVolumes[0].secret.secretName=own,\
        extraVolumeMounts[0].name=jaas,extraVolumeMounts[0].mountPath=/jaas,\
        extraEnv[0].name=JVMFLAGS,\
        extraEnv[0].value=-Djava.security.auth.login.config=/jaas/jaas.conf";
    namespace.set_secret("own", &json!({"password": "a $b:\\c'\n", "jaas.conf": jaas}))?;
    namespace.install(&[values, "replicaCount=1"])?;
    expect_text(&namespace.exec(0, &["printenv", "CHART_CONFIG"])?, "password=a$$b$(POD_NAME)$\n")?;
    let file = tempfile::NamedTempFile::new()?;
    fs::write(&file, jaas)?;
    let option = format!("-Djava.security.auth.login.config={}", file.path().display());
    let mut writer = Writer::start_with(&namespace.service(), 3, &[option])?;
    namespace.upgrade(&[values])?;
    namespace.check_voters(3)?;
    let anonymous = namespace.exec(0, &["env", "JVMFLAGS=", "rookeeper", "ls", "/"]);
    expect_failure(anonymous, "failed to authenticate")?;
    let url = format!("{}:7000/metrics", namespace.address(1)?);
    expect_text(&namespace.exec(0, &["curl", &url])?, "rookeeper_server_state")?;
    writer.check_sessions(namespace)
}
