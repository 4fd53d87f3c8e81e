//! The first start, restarts and lost volumes.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use crate::Scenario;
use crate::cluster::{Cluster, DEADLINE, host_name};
use crate::writer::Writer;
use compat::container::chart::Manifest;

pub(crate) const SCENARIOS: &[Scenario] = scenarios![
    pods_start_before_their_names_resolve,
    restarts_keep_the_members_and_the_data,
    a_pod_is_not_ready_while_its_old_address_may_be_cached,
    client_limits_apply_without_a_restart,
    a_pod_that_lost_its_volume_does_not_vote,
    an_empty_majority_founds_no_second_ensemble,
    any_uid_runs_with_sasl_metrics_and_its_own_password,
];

/// Checks that a pod without data keeps waiting: it is alive, and starts no server.
fn check_waits(cluster: &Cluster<'_>, ordinal: usize) -> Result<()> {
    cluster.wait_for_log(ordinal, "founding no ensemble", 2)?;
    ensure!(!cluster.logs(ordinal)?.contains("data loaded"));
    ensure!(cluster.passes(ordinal, "startupProbe")? && cluster.passes(ordinal, "livenessProbe")?);
    ensure!(!cluster.passes(ordinal, "readinessProbe")?);
    Ok(())
}

fn pods_start_before_their_names_resolve(cluster: &mut Cluster<'_>) -> Result<()> {
    let manifest = Manifest::render(&[])?;
    // Argo CD runs this hook before anything is installed.
    cluster.run_job(manifest.hook("pre-upgrade")?)?;
    cluster.apply(manifest)?;
    (0..3).try_for_each(|ordinal| cluster.create(ordinal))?;
    (0..3).try_for_each(|ordinal| check_waits(cluster, ordinal))?;
    cluster.delete(1)?;
    cluster.roll_out()?;
    cluster.check_voters(3)?;

    let anonymous = cluster.exec(0, &["rookeeper", "cluster", "remove", "3"])?;
    ensure!(anonymous.stderr.contains("no permission"), "{}", anonymous.stderr);
    Ok(())
}

fn restarts_keep_the_members_and_the_data(cluster: &mut Cluster<'_>) -> Result<()> {
    cluster.install(&[])?;
    let (version, writer) = (cluster.check_voters(3)?, Writer::start(&cluster.endpoints));
    writer.check()?;

    cluster.upgrade(&["config.maxClientCnxns=77", "config.4lw\\.commands\\.whitelist=conf"])?;
    ensure!(cluster.admin(&["4lw", "conf"])?.matches("maxClientCnxns=77").count() == 3);
    writer.check()?;

    cluster.crash(1)?;
    cluster.roll_out()?;
    writer.check()?;

    (0..3).try_for_each(|ordinal| cluster.delete(ordinal))?;
    (0..3).try_for_each(|ordinal| cluster.create(ordinal))?;
    compat::wait_until("a server runs without a quorum", DEADLINE, || {
        Ok(cluster.logs(0)?.contains("data loaded"))
    })?;
    ensure!(cluster.passes(0, "livenessProbe")? && !cluster.passes(0, "readinessProbe")?);
    // An upgrade must get past its first hook without a quorum.
    cluster.run_job(Manifest::render(&[])?.hook("pre-upgrade")?)?;
    cluster.roll_out()?;
    writer.check()?;
    ensure!(cluster.check_voters(3)? == version);
    Ok(())
}

fn a_pod_is_not_ready_while_its_old_address_may_be_cached(cluster: &mut Cluster<'_>) -> Result<()> {
    let cache_time = Duration::from_secs(2);
    cluster.install(&[&format!("dnsCacheSeconds={}", cache_time.as_secs())])?;
    // The server with the highest id connects to the others, so it serves without a record.
    cluster.replace_with_stale_record(2)?;
    compat::wait_until("the new pod serves", DEADLINE, || {
        Ok(cluster.exec(2, &["rookeeper", "4lw", "--server=127.0.0.1:2181", "srvr"])?.code == 0)
    })?;
    ensure!(!cluster.passes(2, "readinessProbe")?);
    thread::sleep(cache_time);
    ensure!(!cluster.passes(2, "readinessProbe")?);

    let published = Instant::now();
    cluster.publish()?;
    cluster.wait_until_ready(2)?;
    ensure!(published.elapsed() >= cache_time);

    // An outage of DNS takes no pod out of the service.
    cluster.unpublish()?;
    ensure!(cluster.passes(2, "readinessProbe")?);
    Ok(())
}

fn client_limits_apply_without_a_restart(cluster: &mut Cluster<'_>) -> Result<()> {
    cluster.install(&["replicaCount=1"])?;
    for (rules, is_served) in
        [("clientLimits=# Nobody.\nall path=/ deny", false), ("clientLimits=", true)]
    {
        cluster.upgrade(&["replicaCount=1", rules])?;
        compat::wait_until(rules, DEADLINE, || {
            Ok((cluster.exec(0, &["rookeeper", "ls", "/"])?.code == 0) == is_served)
        })?;
    }
    ensure!(cluster.pods_created == 1);
    Ok(())
}

fn a_pod_that_lost_its_volume_does_not_vote(cluster: &mut Cluster<'_>) -> Result<()> {
    cluster.install(&[])?;
    // Pod 2 misses the writes, so with an empty pod 0 it would be a quorum that lacks them.
    cluster.delete(2)?;
    let writer = Writer::start(&cluster.endpoints);
    writer.check()?;
    cluster.delete(1)?;
    cluster.destroy(0)?;
    cluster.create(0)?;
    cluster.create(2)?;
    cluster.publish()?;
    check_waits(cluster, 0)?;
    ensure!(!cluster.passes(2, "readinessProbe")?);

    cluster.roll_out()?;
    writer.check()?;
    cluster.check_voters(3).map(drop)
}

fn an_empty_majority_founds_no_second_ensemble(cluster: &mut Cluster<'_>) -> Result<()> {
    cluster.install(&[])?;
    cluster.admin(&["create", "/kept", "value"])?;
    ensure!(cluster.exec(2, &["rookeeper", "shell", "sync", "/"])?.code == 0);
    cluster.delete(2)?;
    (0..2).try_for_each(|ordinal| cluster.destroy(ordinal))?;
    (0..2).try_for_each(|ordinal| cluster.create(ordinal))?;
    cluster.publish()?;
    (0..2).try_for_each(|ordinal| check_waits(cluster, ordinal))?;
    cluster.create(2)?;
    cluster.publish()?;
    (0..2).try_for_each(|ordinal| check_waits(cluster, ordinal))?;

    // The way out is a restore from the survivor's claim.
    (0..3).try_for_each(|ordinal| cluster.delete(ordinal))?;
    let survivor = "restore.claimName=data-zk-rookeeper-2";
    cluster.install(&["replicaCount=1", survivor, "restore.path=member"])?;
    ensure!(cluster.admin(&["get", "/kept"])? == "value");
    cluster.upgrade(&[])?;
    cluster.check_voters(3).map(drop)
}

fn any_uid_runs_with_sasl_metrics_and_its_own_password(cluster: &mut Cluster<'_>) -> Result<()> {
    let module = "org.apache.zookeeper.server.auth.DigestLoginModule required";
    let jaas = format!(
        r#"Server {{ {module} user_app="pw"; }}; Client {{ {module} username="app" password="pw"; }};"#
    );
    let files = [("password", "a $b:\\c'\n".into()), ("jaas.conf", jaas.into_bytes())];
    let values = "auth.existingSecret=own,metrics.enabled=true,\
        podSecurityContext.runAsUser=12345,podSecurityContext.runAsGroup=0,\
        config.ssl\\.keyStore\\.password=a$$b$(POD_NAME)$,\
        config.sessionRequireClientSASLAuth=true,\
        config.authProvider\\.sasl=org.apache.zookeeper.server.auth.SASLAuthenticationProvider,\
        extraVolumes[0].name=jaas,extraVolumes[0].secret.secretName=own,\
        extraVolumeMounts[0].name=jaas,extraVolumeMounts[0].mountPath=/jaas,\
        extraEnv[0].name=JVMFLAGS,\
        extraEnv[0].value=-Djava.security.auth.login.config=/jaas/jaas.conf";
    // Argo CD runs this hook before it creates the application's Secrets.
    cluster.run_job(Manifest::render(&[values])?.hook("pre-upgrade")?)?;
    cluster.storage.project("secret", "own", &files)?;
    cluster.install(&[values, "replicaCount=1"])?;
    let config = cluster.exec(0, &["printenv", "CHART_CONFIG"])?.stdout;
    ensure!(config.contains("password=a$$b$(POD_NAME)$\n"), "{config}");
    cluster.upgrade(&[values])?;
    cluster.check_voters(3)?;
    let anonymous = cluster.exec(0, &["env", "JVMFLAGS=", "rookeeper", "ls", "/"])?;
    ensure!(anonymous.stderr.contains("failed to authenticate"), "{anonymous:?}");
    let metrics = cluster.exec(0, &["curl", &format!("{}:7000/metrics", host_name(1))])?;
    ensure!(metrics.stdout.contains("rookeeper_server_state"), "{metrics:?}");
    Ok(())
}
