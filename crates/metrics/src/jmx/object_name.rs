//! Patterns of JMX object names, with which a rule file includes and excludes beans.

use wildmatch::WildMatch;

use super::bean::{Bean, DOMAIN};

/// `domain:key=value,...`. The domain and the values may have the wildcards `*` and `?`.
pub(super) struct ObjectName {
    is_own_domain: bool,
    properties: Vec<(String, WildMatch)>,
    /// True if `*` stands among the properties, so that a bean may have more.
    is_open: bool,
}

impl ObjectName {
    pub(super) fn parse(text: &str) -> Result<ObjectName, String> {
        let text = if text.is_empty() { "*:*" } else { text };
        let invalid = || format!("{text:?} is not an object name such as {DOMAIN}:*");
        let (domain, list) = text.split_once(':').ok_or_else(invalid)?;

        // The names of other domains may have a syntax that is not needed here, such as quotes.
        let is_own_domain = WildMatch::new(domain).matches(DOMAIN);
        let mut name = ObjectName { is_own_domain, properties: Vec::new(), is_open: false };
        for property in list.split(',').filter(|_| is_own_domain) {
            match property.split_once('=') {
                Some((key, value)) => name.properties.push((key.into(), WildMatch::new(value))),
                None if property == "*" => name.is_open = true,
                None => return Err(invalid()),
            }
        }
        Ok(name)
    }

    pub(super) fn matches(&self, bean: &Bean) -> bool {
        let has_property = |(key, pattern): &(String, WildMatch)| {
            bean.properties().any(|(own, value)| own == *key && pattern.matches(value))
        };
        self.is_own_domain
            && (self.is_open || self.properties.len() == bean.names.len())
            && self.properties.iter().all(has_property)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_star_among_the_properties_matches_the_beans_below() {
        let bean = Bean::named(&["ReplicatedServer_id1", "replica.2"]);
        for (name, matches) in [
            ("", true),
            ("org.apache.*:*", true),
            ("*:name1=replica.?,name0=Repl*", true),
            ("*:name0=ReplicatedServer_id1,*", true),
            ("*:name0=ReplicatedServer_id1", false),
            ("*:name3=Connections,*", false),
            ("kafka.server:name=\"a,b\"", false),
        ] {
            assert_eq!(ObjectName::parse(name).unwrap().matches(&bean), matches, "{name}");
        }
    }
}
