//! Finds the keys that this server does not know, and that look like a protection.
//!
//! A later ZooKeeper may honor such a key, so `doctor` cannot say that it carries over.

use std::fmt;

use formats::protection::looks_like_protection;

use crate::settings::{Setting, Settings};
use crate::topics::inactive::OTHER_METRICS_KEYS;
use crate::{Origin, table};

/// An unknown key that looks like a protection. Its value is left out, since it may be a secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnknownProtection {
    /// The key as the user wrote it.
    pub key: String,
    origin: Origin,
}

impl fmt::Display for UnknownProtection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}: {} looks like a protection, but is unknown and has no effect here; correct or \
             remove it, and if your ZooKeeper honors it, do not replace that server",
            self.origin, self.key
        )
    }
}

pub(crate) fn unknown_protections(settings: &Settings) -> Vec<UnknownProtection> {
    let of_metrics = settings.file_entries().filter(|setting| {
        table::find(&setting.key).is_some_and(|key| key.name == OTHER_METRICS_KEYS.name)
    });

    // ZooKeeper reads no other property. A known key in the wrong place has no effect in Java either.
    let properties = settings.properties().iter().filter_map(|(name, setting)| {
        let key = name.strip_prefix("zookeeper.")?;
        (table::find_property(name).is_none() && table::find(key).is_none())
            .then(|| setting.clone())
    });

    let protections = of_metrics.chain(properties).filter(|it| looks_like_protection(&it.key));
    protections.map(|Setting { key, origin, .. }| UnknownProtection { key, origin }).collect()
}

#[cfg(test)]
mod tests {
    use crate::fixtures;

    fn count(lines: &str, flags: &str) -> usize {
        let text = format!("dataDir=/data\nclientPort=2181\n{lines}");
        let found = fixtures::config(1, &text, flags).unwrap().unknown_protections;
        assert!(!format!("{found:?}").contains("s3cret"), "{found:?}");
        found.len()
    }

    #[test]
    fn no_pattern_of_the_table_hides_an_unknown_protection() {
        for key in [
            "ssl.pinnedKeys",
            "ssl.quorum.server.keyStore.location",
            "ssl.server.trustStore.provider",
            "ssl.keystore.location",
            "admin.requireAuth",
            "audit.readsToo",
            "enforce.everything",
            "quorum.auth.kerberos.armor",
        ] {
            assert_eq!(count(&format!("{key}=s3cret"), ""), 1, "{key}");
            assert_eq!(count("", &format!("-Dzookeeper.{key}=s3cret")), 1, "{key}");
        }
        for key in ["auth.token", "ssl.pinnedKeys", "ssl.server.trustStore.location"] {
            assert_eq!(count(&format!("metricsProvider.{key}=s3cret"), ""), 1, "{key}");
        }
    }

    #[test]
    fn a_key_that_no_zookeeper_reads_is_checked_and_gets_a_warning() {
        let lines = "requireClientAuthScheme=sasl\njaasLoginRenew=3600000";
        assert_eq!(count(lines, ""), 0);

        let notices = fixtures::with_jaas(lines, None).unwrap().notices;
        assert!(notices[0].text.contains("=sasl: this requires nothing"), "{notices:?}");
    }

    #[test]
    fn other_keys_are_no_such_point() {
        let lines = "some.thing=1\nssl.client.keyStore.location=/k\nssl.sslProvider=JDK\n\
                     metricsProvider.ssl.keyStore.location=/k\nmetricsProvider.other=1";
        let flags = "-Dzookeeper.sslQuorum=true -Dhadoop.security.logger=INFO \
                     -Dcom.sun.management.jmxremote.ssl=false";
        assert_eq!(count(lines, flags), 0);
    }
}
