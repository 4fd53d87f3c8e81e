//! Every key that a ZooKeeper server knows. `docs/reference/configuration.md` is generated from it.

pub use crate::key::{Key, Kind, Scope, Support};
pub use crate::topics::TOPICS;
use crate::topics::inactive::INACTIVE;

/// Returns all known keys.
pub fn all() -> impl Iterator<Item = &'static Key> {
    TOPICS.iter().flat_map(|(_, keys)| *keys).chain(INACTIVE)
}

/// Looks up a key by its name in `zoo.cfg`.
#[must_use]
pub fn find(name: &str) -> Option<&'static Key> {
    find_where(name, |key| key.scope != Scope::Define)
}

/// Looks up a key by the full name of a system property (`zookeeper.snapCount`, `jute.maxbuffer`).
#[must_use]
pub fn find_property(full_name: &str) -> Option<&'static Key> {
    find_where(full_name, |key| key.scope == Scope::Define).or_else(|| {
        let name = full_name.strip_prefix("zookeeper.")?;
        find_where(name, |key| key.scope == Scope::Property)
    })
}

fn find_where(name: &str, filter: impl Fn(&Key) -> bool) -> Option<&'static Key> {
    let exact = all().find(|key| key.name == name && filter(key));
    let patterns = all().filter(|key| key.matches_pattern(name) && filter(key));
    exact.or_else(|| patterns.max_by_key(|key| key.name.len()))
}

#[cfg(test)]
mod tests {
    use super::Support::{Ensemble, Implemented};
    use super::*;
    use crate::{ServerConfig, fixtures};

    #[test]
    fn documented_defaults_are_the_real_ones() {
        // With two voters, `globalOutstandingLimit` is divided by one.
        const ENSEMBLE: &str = "initLimit=5\nsyncLimit=2\nserver.1=a:1:2\nserver.2=b:1:2";
        const PROMETHEUS: &str = "metricsProvider.className=\
            org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider";
        let read = |lines: &str, flags: &str| {
            let text = format!("dataDir=/data\nclientPort=2181\n{lines}");
            let mut config = fixtures::config(1, &text, flags).unwrap();
            config.http.admin.iter_mut().for_each(|admin| admin.disclosed = Default::default());
            ServerConfig { newer_defaults: Vec::new(), ..config }
        };
        for key @ Key { name, scope, support, .. } in all() {
            let base = match support {
                _ if name.ends_with("_session_weight") => "connection_throttle_weight_enabled=true",
                Implemented if name.starts_with("admin.") || name.contains("restore") => {
                    "admin.enableServer=true"
                }
                Implemented if name.starts_with("metricsProvider.") => PROMETHEUS,
                Implemented => "",
                Ensemble if *name == "localSessionsUpgradingEnabled" => {
                    &format!("{ENSEMBLE}\nlocalSessionsEnabled=true")
                }
                Ensemble => ENSEMBLE,
                _ => continue,
            };
            let default = key.describe_default();
            let Some(value) = default.split('`').nth(1) else { continue };
            let explicit = match scope {
                Scope::Define => read(base, &format!("-D{name}={value}")),
                _ => read(&format!("{base}\n{name}={value}"), ""),
            };
            assert_eq!(explicit, read(base, ""), "{name}={value}");
        }
    }

    #[test]
    fn keys_are_unique() {
        for (index, key) in all().enumerate() {
            let duplicate = all()
                .skip(index + 1)
                .find(|other| other.name == key.name && other.scope == key.scope);
            assert_eq!(duplicate.map(|key| key.name), None);
        }
    }

    #[test]
    fn exact_name_takes_precedence_over_pattern() {
        assert_eq!(
            find("metricsProvider.className").map(|key| key.name),
            Some("metricsProvider.className")
        );
        assert_eq!(find("metricsProvider.other").map(|key| key.name), Some("metricsProvider.*"));
        assert_eq!(find("ssl.quorum.keyStore.password").map(|key| key.name), Some("ssl.*"));
        assert_eq!(find("ticktime").map(|key| key.name), None);
    }

    #[test]
    fn a_property_is_found_by_its_full_name() {
        assert_eq!(find_property("zookeeper.snapCount").map(|key| key.name), Some("snapCount"));
        assert_eq!(find_property("jute.maxbuffer").map(|key| key.name), Some("jute.maxbuffer"));
        assert_eq!(find_property("snapCount").map(|key| key.name), None);
        assert_eq!(find_property("zookeeper.tickTime").map(|key| key.name), None);
        assert_eq!(find("jute.maxbuffer").map(|key| key.name), None);
    }
}
