//! TLS from Secrets in cert-manager's layout.

use std::fs;
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use serde_json::json;
use tempfile::TempDir;

use crate::Scenario;
use crate::backup::{self, run_backup};
use crate::namespace::{DEADLINE, Namespace, eventually, expect_text, output};
use crate::writer::Writer;

pub(crate) const SCENARIOS: &[Scenario] = scenarios![
    rolling_restarts_turn_tls_on_and_keep_the_sessions,
    an_ensemble_without_plaintext_grows_and_renews,
    rollouts_with_verified_names_refuse_no_ready_member,
];

const SECRETS: &str = "tls.client.secretName=client,tls.quorum.secretName=quorum";

/// Creates the CA `$0` unless it exists, and a certificate for the name `$1`, as in the manual.
const ISSUE: &str = r#"
    new() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 "$@"; }
    test -e "$0.ca" || new -subj "/CN=$0" -keyout "$0.ca.key" -out "$0.ca"
    new -CA "$0.ca" -CAkey "$0.ca.key" -subj /CN=zk-rookeeper -keyout "$0.key" -out "$0.crt" \
        -addext basicConstraints=CA:FALSE -addext extendedKeyUsage=serverAuth,clientAuth \
        -addext "subjectAltName=DNS:$1"
    cat "$0.key" "$0.crt" > "$0.pem"
"#;

/// Creates or renews a Secret, and returns its certificate.
fn issue(namespace: &Namespace, folder: &Path, secret: &str) -> Result<String> {
    let wildcard = format!("*.{}", namespace.domain());
    output(Command::new("bash").args(["-ec", ISSUE, secret, &wildcard]).current_dir(folder))?;
    let read = |end: &str| fs::read_to_string(folder.join(secret).with_extension(end));
    let files = json!({"tls.key": read("key")?, "tls.crt": read("crt")?, "ca.crt": read("ca")?});
    namespace.set_secret(secret, &files)?;
    Ok(read("crt")?)
}

fn issue_both(namespace: &Namespace) -> Result<TempDir> {
    let folder = tempfile::tempdir()?;
    issue(namespace, folder.path(), "client")?;
    issue(namespace, folder.path(), "quorum")?;
    Ok(folder)
}

fn check_no_warning(namespace: &Namespace) -> Result<()> {
    for ordinal in 0..3 {
        let logs = namespace.logs(ordinal)?;
        ensure!(!logs.contains("names another host"), "{logs}");
    }
    Ok(())
}

fn rolling_restarts_turn_tls_on_and_keep_the_sessions(namespace: &Namespace) -> Result<()> {
    issue_both(namespace)?;
    namespace.install(&[])?;
    let mut writer = Writer::start(&namespace.pod_names(2181))?;
    for mode in ["accept", "prefer", "require"] {
        let mode = format!("tls.quorum.mode={mode}");
        namespace.upgrade(&[SECRETS, "tls.client.allowPlaintext=true", &mode])?;
        namespace.check_voters(3)?;
        writer.check_sessions(namespace)?;
        check_no_warning(namespace)?;
    }
    Ok(())
}

/// A ready pod is behind two Services, so its address has two PTR names.
fn rollouts_with_verified_names_refuse_no_ready_member(namespace: &Namespace) -> Result<()> {
    let values = [
        SECRETS,
        "tls.client.allowPlaintext=true",
        r"config.ssl\.quorum\.hostnameVerification=true",
    ];
    issue_both(namespace)?;
    namespace.install(&values)?;
    let mut writer = Writer::start(&namespace.pod_names(2181))?;

    for rollout in 1..=6 {
        let change = format!("config.maxClientCnxns={}", 100 + rollout);
        namespace.upgrade(&[&values[..], &[&change]].concat())?;
        namespace.check_voters(3)?;
        writer.check_sessions(namespace)?;

        // A new pod is refused until DNS has its address. Only then does the refusal list a name.
        for ordinal in 0..3 {
            let logs = namespace.logs(ordinal)?;
            let names_a_pod = |line: &str| {
                line.split_once("not for ").is_some_and(|(_, tried)| tried.contains(".svc."))
            };
            ensure!(!logs.lines().any(names_a_pod), "rollout {rollout}: {logs}");
        }
    }
    Ok(())
}

fn an_ensemble_without_plaintext_grows_and_renews(namespace: &Namespace) -> Result<()> {
    let folder = issue_both(namespace)?;
    namespace.create_claim(backup::CLAIM)?;
    namespace.install(&[SECRETS, backup::VALUES, "replicaCount=1"])?;
    let options = [
        "client.secure=true".into(),
        "clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty".into(),
        format!("ssl.keyStore.location={}/client.pem", folder.path().display()),
        format!("ssl.trustStore.location={}/client.ca", folder.path().display()),
        "ssl.trustStore.type=PEM".into(),
        // The writer checks each pod by its address. The chart's commands verify the names.
        "ssl.hostnameVerification=false".into(),
    ];
    let options = options.map(|option: String| format!("-Dzookeeper.{option}"));
    let mut writer =
        Writer::start_with(&namespace.service().replace(":2181", ":2281"), 3, &options)?;
    namespace.upgrade(&[SECRETS, backup::VALUES])?;
    namespace.check_voters(3)?;
    let plaintext = format!("{}:2181", namespace.address(0)?).parse()?;
    ensure!(TcpStream::connect_timeout(&plaintext, DEADLINE).is_err(), "port 2181 is open");
    ensure!(run_backup(namespace)?.len() == 1);
    check_no_warning(namespace)?;

    for (secret, port) in [("client", 2281), ("quorum", 3888)] {
        let renewed = issue(namespace, folder.path(), secret)?;
        let show =
            format!("openssl s_client -connect 127.0.0.1:{port} -cert /tmp/{secret}.pem | cat");
        eventually("the certificate is renewed", || {
            expect_text(&namespace.exec(0, &["bash", "-c", &show])?, &renewed)
        })?;
    }
    writer.check_sessions(namespace)
}
