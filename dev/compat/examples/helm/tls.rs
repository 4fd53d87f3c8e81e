//! TLS from secrets in cert-manager's layout.

use std::fs;
use std::net::TcpStream;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use compat::{process, wait_until, workspace};

use crate::Scenario;
use crate::cluster::{Cluster, DEADLINE, host_name};
use crate::writer::Writer;

pub(crate) const SCENARIOS: &[Scenario] = scenarios![
    an_ensemble_without_plaintext_scales_and_renews,
    tls_is_turned_on_in_a_running_ensemble,
];

const SECRETS: [&str; 2] = ["tls.client.secretName=client", "tls.quorum.secretName=quorum"];
const BACKUP: [&str; 2] = ["backup.enabled=true", "backup.claimName=archives"];

/// Creates or renews a secret. Each has a CA of its own, and a wildcard for the members' names.
fn issue(cluster: &Cluster<'_>, secret: &str) -> Result<()> {
    let dir = cluster.storage.path("issuer", secret);
    let names = format!("zk-rookeeper,{}", host_name(0).replace("zk-rookeeper-0", "*"));
    let mut certs = Command::new(workspace::binary());
    process::run_quiet(certs.args(["certs", "--member", &names, "--dir"]).arg(&dir), DEADLINE)?;
    let file = dir.join("member-zk-rookeeper.pem");
    let pem = fs::read_to_string(&file)?;
    fs::remove_file(file)?;
    let (key, chain) = pem.split_at(pem.find("-----BEGIN CERTIFICATE").context("no chain")?);
    let ca = fs::read(dir.join("ca.pem"))?;
    let files = [("tls.key", key.into()), ("tls.crt", chain.into()), ("ca.crt", ca)];
    cluster.storage.project("secret", secret, &files)
}

fn prepare(cluster: &Cluster<'_>) -> Result<()> {
    cluster.storage.writable("claim", "archives")?;
    issue(cluster, "client")?;
    issue(cluster, "quorum")
}

/// True if a port of pod 0 shows the current certificate of `secret`.
fn shows_certificate(cluster: &Cluster<'_>, port: u16, secret: &str) -> Result<bool> {
    let script = format!(
        "openssl s_client -connect 127.0.0.1:{port} -cert /tmp/{secret}.pem </dev/null \
         | openssl x509 | cmp - <(openssl x509 -in /tls/{secret}/tls.crt)"
    );
    Ok(cluster.exec(0, &["bash", "-c", &script])?.code == 0)
}

fn an_ensemble_without_plaintext_scales_and_renews(cluster: &mut Cluster<'_>) -> Result<()> {
    prepare(cluster)?;
    let values = [SECRETS, BACKUP].concat();
    cluster.install(&values)?;
    cluster.check_voters(3)?;
    ensure!(cluster.endpoints.get().iter().all(|it| TcpStream::connect(it).is_err()));
    cluster.run_backup()?;

    for (secret, port) in [("client", 2281), ("quorum", 3888)] {
        ensure!(shows_certificate(cluster, port, secret)?);
        issue(cluster, secret)?;
        wait_until("it is renewed", DEADLINE, || shows_certificate(cluster, port, secret))?;
    }
    for count in [5, 3] {
        cluster.upgrade(&[&values[..], &[&format!("replicaCount={count}")]].concat())?;
        cluster.check_voters(count)?;
    }
    Ok(())
}

fn tls_is_turned_on_in_a_running_ensemble(cluster: &mut Cluster<'_>) -> Result<()> {
    prepare(cluster)?;
    cluster.install(&[])?;
    let writer = Writer::start(&cluster.endpoints);
    let both = "tls.client.allowPlaintext=true";
    cluster.upgrade(&[SECRETS[0], both, BACKUP[0], BACKUP[1]])?;
    cluster.run_backup()?;
    for mode in ["accept", "prefer", "require"] {
        cluster.upgrade(&[SECRETS[0], SECRETS[1], both, &format!("tls.quorum.mode={mode}")])?;
        writer.check()?;
    }
    cluster.upgrade(&SECRETS)?;
    cluster.check_voters(3).map(drop)
}
