//! Keys whose effect has changed since early 0.1.0. `doctor` lists those in use.

use crate::key::{Key, Release, Scope, Support, Upgrade, takes_effect};
use crate::settings::{Setting, Settings};
use crate::topics::{admin, membership::RECONFIG};
use crate::{Origin, ServerConfig, table};

/// The text of a change, and the last release without it.
type Change = (String, Release);

/// Returns one line for each such key that is set.
pub fn upgrade_notes(settings: &Settings, config: &ServerConfig) -> Vec<String> {
    let properties = settings.properties().iter().filter_map(|(name, setting)| {
        let setting = setting.clone();
        let key = table::find_property(name);
        let change = if is_new_source(&setting.origin) && key.is_some() {
            ("is now read from here".to_owned(), Release::V0_1_0)
        } else if name.starts_with(admin::PREFIX) && config.http.admin.is_some() {
            let effect = "the admin server opens an HTTP port, unless admin.enableServer=false";
            (takes_effect(effect), Release::Early0_1_0)
        } else {
            describe_change(key?, &setting, config)?
        };
        Some((change, setting))
    });

    let in_file = table::all().filter_map(|key| {
        let setting = settings.in_file(key.name).filter(|_| matches!(key.scope, Scope::File(_)))?;
        Some((describe_change(key, &setting, config)?, setting))
    });

    let note = |((change, release), Setting { origin, key, .. }): (Change, Setting)| {
        format!("{origin}: {key} {change} (if you upgrade from {})", release.describe())
    };
    let later = [dropped_ports(settings, config), admin_login(settings, config)];
    properties.chain(in_file).chain(later.into_iter().flatten()).map(note).collect()
}

/// The second change of `reconfigEnabled`, whose key describes the first.
fn dropped_ports(settings: &Settings, config: &ServerConfig) -> Option<(Change, Setting)> {
    let is_used = config.ensemble.is_some() && config.features.reconfig;
    let setting = settings.in_file(RECONFIG.name).filter(|_| is_used)?;

    let text = "now lets a reconfig to ;;PORT end plaintext at once, even if TLS cannot start; a \
                client port that a line drops closes with its connections";
    Some(((text.to_owned(), Release::V0_3_0), setting))
}

/// The second change of `admin.needClientAuth`, after that of all `admin.*` keys.
fn admin_login(settings: &Settings, config: &ServerConfig) -> Option<(Change, Setting)> {
    let setting =
        settings.find(&admin::CLIENT_AUTH).filter(|_| config.tls.admin_login.is_some())?;

    let text = "now gives an x509 login only to a certificate that the clients' trust store \
                accepts too, as Java does";
    Some(((text.to_owned(), Release::V0_3_0), setting))
}

/// True for the files and variables with JVM options that 0.1.0 did not read.
fn is_new_source(origin: &Origin) -> bool {
    matches!(
        origin,
        Origin::File(_)
            | Origin::Variable("_JAVA_OPTIONS" | "IBM_JAVA_OPTIONS" | "OPENJ9_JAVA_OPTIONS")
    )
}

fn describe_change(key: &Key, setting: &Setting, config: &ServerConfig) -> Option<Change> {
    let is_used = key.support != Support::Ensemble || config.ensemble.is_some();
    let text = match key.upgrade.filter(|_| is_used)? {
        Upgrade::NewEffect(effect, applies) => applies(config).then(|| takes_effect(effect)),
        Upgrade::Changed(describe) => describe(setting, config),
    };
    Some((text?, key.changed_after))
}

#[cfg(test)]
mod tests {
    /// Reads the configuration of server `id` among four voters and the observer 5.
    fn read_member(id: u8, lines: &str) -> crate::ServerConfig {
        let voters: String = (1..=4).map(|n| format!("server.{n}=host{n}:2888:3888\n")).collect();
        let text = format!(
            "dataDir=/data\nclientPort=2181\ninitLimit=5\nsyncLimit=2\n{voters}\
             server.5=host5:2888:3888:observer\n{lines}"
        );
        crate::fixtures::config(id, &text, "").unwrap()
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
            "4lw.commands.whitelist=ruok",
            "observerMasterPort=2191",
            "oraclePath=/oracle",
            "admin.serverPort=9090",
            "metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider",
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
    fn a_note_names_the_releases_that_it_concerns() {
        for (line, releases) in [
            ("oraclePath=/oracle", "early 0.1.0"),
            ("admin.serverPort=9090", "early 0.1.0"),
            ("txnLogSizeLimitInKb=1024", "0.1.0"),
            ("multiRead.maxOps=5", "0.1.1 or earlier"),
        ] {
            let notes = read_member(1, line).upgrade_notes;
            assert!(notes[0].ends_with(&format!("upgrade from {releases})")), "{notes:?}");
        }
    }

    /// C-240
    #[test]
    fn both_changes_of_reconfiguration_are_named() {
        let notes = read_member(1, "reconfigEnabled=true").upgrade_notes;
        assert_eq!(notes.len(), 2, "{notes:?}");
        assert!(notes[0].contains("line 10: reconfigEnabled now takes effect"), "{notes:?}");
        assert!(notes[1].contains("line 10: reconfigEnabled now lets a reconfig to ;;PORT"));
        assert!(notes[1].ends_with("upgrade from 0.3.0 or earlier)"), "{notes:?}");

        assert_eq!(read_member(1, "reconfigEnabled=false").upgrade_notes, [""; 0]);
    }

    #[test]
    fn a_reaping_rate_is_named_only_above_the_old_bound() {
        let notes = |rate: u32| {
            let flag = format!("-Dznode.container.maxPerMinute={rate}");
            let text = "dataDir=/data\nclientPort=2181";
            crate::fixtures::config(1, text, &flag).unwrap().upgrade_notes
        };

        assert_eq!(notes(60_000), [""; 0]);
        assert!(notes(60_001)[0].ends_with("upgrade from 0.1.2 or earlier)"));
    }

    #[test]
    fn other_keys_are_not_named() {
        let lines =
            "snapCount=5\nauthProvider.1=org.apache.zookeeper.server.auth.IPAuthenticationProvider";
        assert_eq!(read_member(1, lines).upgrade_notes, [""; 0]);
        let misplaced = "zookeeper.superUser=a\njava.security.auth.login.config=/jaas";
        assert_eq!(read_member(1, misplaced).upgrade_notes, [""; 0]);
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
