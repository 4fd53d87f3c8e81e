//! Keys whose effect has changed since early 0.1.0. `doctor` lists those in use.

use formats::number::is_true;
use super::origin::Origin;
use super::sasl::PROVIDER_PACKAGE;
use super::server_config::ServerConfig;
use super::settings::{Setting, Settings};
use super::table;

const WAS_IGNORED: &str = "earlier releases ignored it";

const SASL_KEYS: &[&str] = &[
    "SASLAuthenticationProvider.superPassword",
    "allowSaslFailedClients",
    "java.security.krb5.conf",
    "kerberos.removeHostFromPrincipal",
    "kerberos.removeRealmFromPrincipal",
    "requireKerberosConfig",
    "sasl.serverconfig",
    "security.auth_to_local",
];

/// The keys that only `zoo.cfg` can set.
const FILE_KEYS: &[&str] = &[
    "reconfigEnabled",
    "multiAddress.enabled",
    "observerMasterPort",
    "oraclePath",
    "metricsProvider.className",
];

/// Returns one line for each such key that is set.
pub fn upgrade_notes(settings: &Settings, config: &ServerConfig) -> Vec<String> {
    let note = |(name, _): (&str, _)| {
        let setting = settings.property(name)?;
        if is_new_source(&setting.origin) && table::find_property(name).is_some() {
            let Setting { origin, key, .. } = setting;
            return Some(format!("{origin}: {key} is now read from here; {WAS_IGNORED}"));
        }
        let change = describe_change(name.trim_start_matches("zookeeper."), &setting, config)?;
        Some(format!("{}: {} {change}", setting.origin, setting.key))
    };
    let file_note = |setting: Setting| {
        let change = describe_change(&setting.key, &setting, config)?;
        Some(format!("{}: {} {change}", setting.origin, setting.key))
    };
    let in_file = FILE_KEYS.iter().filter_map(|key| settings.in_file(key)).filter_map(file_note);
    settings.properties().iter().filter_map(note).chain(in_file).collect()
}

/// True for the files and variables with JVM options that earlier releases did not read.
fn is_new_source(origin: &Origin) -> bool {
    matches!(
        origin,
        Origin::File(_)
            | Origin::Variable("_JAVA_OPTIONS" | "IBM_JAVA_OPTIONS" | "OPENJ9_JAVA_OPTIONS")
    )
}

fn describe_change(key: &str, setting: &Setting, config: &ServerConfig) -> Option<String> {
    let is_provider = |class: &str| {
        let name = setting.value.trim().strip_prefix(PROVIDER_PACKAGE);
        key.starts_with("authProvider.") && name == Some(class)
    };
    let is_member = config.ensemble.is_some();
    let effect = match key {
        "ensembleAuthName" => "clients that name another ensemble are disconnected",
        _ if is_provider("EnsembleAuthenticationProvider") => "it enables the ensemble scheme",
        _ if is_provider("DigestAuthenticationProvider") => "it enables the digest scheme",
        "client.portUnification" if config.tls.client.as_ref().is_some_and(|it| it.is_unified) => {
            "clientPort also serves TLS"
        }
        "ssl.keyStore.location" if config.tls.client.is_some() => {
            "clients can connect with TLS, and an unusable store stops the start"
        }
        "ssl.quorum.keyStore.location" if config.tls.quorum.is_some() => {
            "members can connect with TLS, and an unusable store stops the start"
        }
        "X509AuthenticationProvider.superUser" if config.tls.client.is_some() => {
            "a client with this certificate passes every ACL check"
        }
        _ if is_provider("X509AuthenticationProvider") => "it enables the x509 scheme",
        _ if is_provider("SASLAuthenticationProvider") => "it enables the sasl scheme",
        "java.security.auth.login.config" => "clients are authenticated by its server section",
        _ if key == "superUser" || key.starts_with("superUser.") => {
            "this SASL user passes every ACL check"
        }
        "audit.enable" if config.audit.is_some() => "each write of a client adds a line to the log",
        "rookeeper.audit.file" if config.audit.is_some() => "audit lines go to this file",
        "letAnySaslUserDoX" => "every SASL user matches this ACL id",
        _ if SASL_KEYS.contains(&key) => "it applies to clients that use SASL",
        "rookeeper.memoryLimit" => "the server keeps within this much memory",
        "rookeeper.consolePort" if config.http.console.is_some() => {
            "the web console opens an HTTP port on loopback"
        }
        "rookeeper.strictMembership" if is_member => "if true, unlisted servers are refused",
        "reconfigEnabled" if is_member && config.features.reconfig => {
            "members can be changed while serving, and the server rewrites zoo.cfg"
        }
        "multiAddress.enabled" if is_member && is_true(&setting.value) => {
            "members listen on and connect to all addresses of a server line"
        }
        "observerMasterPort"
            if config.ensemble.as_ref().is_some_and(|it| it.observer_master_port.is_some()) =>
        {
            "followers listen on this port, and observers connect to them instead of the leader"
        }
        "oraclePath" if is_member => "this file can let one of two voters commit alone",
        _ if key.starts_with("admin.") && config.http.admin.is_some() => {
            "the admin server opens an HTTP port, unless admin.enableServer=false"
        }
        "metricsProvider.className" if config.http.prometheus.is_some() => {
            "the Prometheus endpoint opens an HTTP port"
        }
        "tcpKeepAlive" if is_member => "links between members use keepalive, whatever the value",
        "globalOutstandingLimit" if is_member => {
            let limit = config.limits.global_outstanding_limit;
            return Some(format!("is now divided among the followers: this server allows {limit}"));
        }
        "txnLogSizeLimitInKb" if config.txn_log.size_limit_kb.is_some() => {
            let change = "now also causes snapshots, and a log exceeds it until one is written";
            return Some(format!("{change} (C-130)"));
        }
        _ => return None,
    };
    Some(format!("now takes effect: {effect}; {WAS_IGNORED}"))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use crate::{CommandLine, ServerConfig, SystemEnv};

    /// Reads the configuration of server `id` among four voters and the observer 5.
    fn read_member(id: u8, lines: &str) -> ServerConfig {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("zoo.cfg");
        let voters: String = (1..=4).map(|n| format!("server.{n}=host{n}:2888:3888\n")).collect();
        let text = format!(
            "dataDir={}\nclientPort=2181\ninitLimit=5\nsyncLimit=2\n{voters}\
             server.5=host5:2888:3888:observer\n{lines}",
            folder.path().display()
        );
        std::fs::write(&file, text).unwrap();
        std::fs::write(folder.path().join("myid"), id.to_string()).unwrap();
        let machine = SystemEnv::current().unwrap();
        ServerConfig::from_file(Path::new(&file), &CommandLine::default(), &machine).unwrap()
    }

    #[test]
    fn each_key_with_a_new_effect_is_named() {
        for line in [
            "ensembleAuthName=production",
            "authProvider.1=org.apache.zookeeper.server.auth.EnsembleAuthenticationProvider",
            "authProvider.x=org.apache.zookeeper.server.auth.DigestAuthenticationProvider",
            "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
            "superUser.1=admin",
            "allowSaslFailedClients=true",
            "tcpKeepAlive=true",
            "observerMasterPort=2191",
            "oraclePath=/oracle",
            "admin.serverPort=9090",
            "metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider",
            "reconfigEnabled=true",
            "multiAddress.enabled=true",
            "rookeeper.memoryLimit=1g",
            "rookeeper.consolePort=8180",
            "rookeeper.strictMembership=true",
            "globalOutstandingLimit=900",
            "txnLogSizeLimitInKb=1024",
        ] {
            let (key, _) = line.split_once('=').unwrap();
            let notes = read_member(1, line).upgrade_notes;
            assert!(
                notes.len() == 1 && notes[0].contains(&format!("line 10: {key} ")),
                "{notes:?}"
            );
        }
    }

    #[test]
    fn other_keys_are_not_named() {
        let lines =
            "snapCount=5\nauthProvider.1=org.apache.zookeeper.server.auth.IPAuthenticationProvider";
        assert_eq!(read_member(1, lines).upgrade_notes, [""; 0]);
    }

    #[test]
    fn a_wildcard_in_the_own_line_gets_a_warning_with_reconfig() {
        let warns = |lines| {
            let notices = read_member(6, lines).notices;
            notices.iter().any(|notice| notice.text.contains("quorumListenOnAllIPs"))
        };
        assert!(warns("server.6=0.0.0.0:2888:3888\nreconfigEnabled=true"));
        assert!(!warns("server.6=0.0.0.0:2888:3888"));
        assert!(!warns("server.6=host6:2888:3888;0.0.0.0:2181\nreconfigEnabled=true"));
    }

    /// C-050
    #[test]
    fn a_set_outstanding_limit_is_divided_among_the_followers() {
        let limit = |id, lines| read_member(id, lines).limits.global_outstanding_limit;
        assert_eq!(limit(1, "globalOutstandingLimit=900"), 300);
        assert_eq!(limit(1, "globalOutstandingLimit=2"), 1);
        assert_eq!(limit(5, "globalOutstandingLimit=900"), 900, "observers keep the whole limit");
        assert_eq!(limit(1, ""), 1000, "the default is not divided");
    }
}
