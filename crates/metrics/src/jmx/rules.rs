//! The JMX exporter's rule file: which beans count, and which rule names each attribute.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::time::Instant;

use formats::text::{check_no_ctrl_z, decode_lossy};
use formats::yaml::{Map, Node};

use super::bean::{Bean, DOMAIN};
use super::object_name::ObjectName;
use super::page::{Page, Repeated};
use super::pattern::TooSlow;
use super::rule::{Attribute, Rule, Series, switch};
use super::yaml;
use crate::Family;

const FILE_BYTES_MAX: u64 = 1 << 20;

/// The most rules, and the most object names of one list. Each is tried on every scrape.
const ITEMS_MAX: usize = 1000;

/// The keys of a list of beans, each with its older name.
const INCLUDED: [&str; 2] = ["includeObjectNames", "whitelistObjectNames"];
const EXCLUDED: [&str; 2] = ["excludeObjectNames", "blacklistObjectNames"];

const EXCLUDED_ATTRIBUTES: &str = "excludeObjectNameAttributes";
const LOWER_CASE_NAMES: &str = "lowercaseOutputName";
const LOWER_CASE_LABELS: &str = "lowercaseOutputLabelNames";

/// A rule file of the JMX exporter.
pub struct JmxRules {
    rules: Vec<Rule>,
    /// `None` includes all beans.
    included: Option<Vec<ObjectName>>,
    excluded: Vec<ObjectName>,
    excluded_attributes: Vec<(ObjectName, BTreeSet<String>)>,
    has_lower_case_names: bool,
    has_lower_case_labels: bool,
    ignored_keys: Vec<String>,
}

impl JmxRules {
    /// Reads a rule file.
    ///
    /// # Errors
    /// Returns the reason why the port cannot be served with this file.
    pub fn load(path: &Path) -> Result<JmxRules, String> {
        let bytes = read(path).map_err(|error| format!("cannot read the file: {error}"))?;
        // The parser's own error would blame a line that looks right.
        let ctrl_z = || check_no_ctrl_z(decode_lossy(&bytes).trim_end()).err();
        JmxRules::parse(&bytes).map_err(|error| ctrl_z().unwrap_or(error))
    }

    pub(super) fn parse(bytes: &[u8]) -> Result<JmxRules, String> {
        let keys = yaml::parse(bytes)?;
        if keys.get("httpServer").is_some() {
            return Err("httpServer may demand TLS or a password, which this port cannot have; \
                        remove that key, or use the Prometheus endpoint with HTTPS"
                .into());
        }

        let parse_rule = |(index, node): (usize, &Node)| {
            let Node::Map(keys) = node else {
                return Err(format!("rule {} must have keys such as pattern", index + 1));
            };
            Rule::parse(keys).map_err(|error| format!("rule {}: {error}", index + 1))
        };
        let rules = match list(&keys, "rules")? {
            Some(nodes) => nodes.iter().enumerate().map(parse_rule).collect::<Result<_, _>>()?,
            None => vec![Rule::parse(&Map::default())?],
        };

        let used = ["rules", EXCLUDED_ATTRIBUTES, LOWER_CASE_NAMES, LOWER_CASE_LABELS];
        let used = [&used[..], &INCLUDED, &EXCLUDED].concat();
        Ok(JmxRules {
            rules,
            included: object_names(&keys, INCLUDED)?,
            excluded: object_names(&keys, EXCLUDED)?.unwrap_or_default(),
            excluded_attributes: excluded_attributes(&keys)?,
            has_lower_case_names: switch(&keys, LOWER_CASE_NAMES)?,
            has_lower_case_labels: switch(&keys, LOWER_CASE_LABELS)?,
            ignored_keys: keys
                .keys()
                .filter(|key| !used.contains(&key.as_str()))
                .cloned()
                .collect(),
        })
    }

    /// The number of rules. A file without any has the one that exports everything.
    #[must_use]
    pub fn count(&self) -> usize {
        self.rules.len()
    }

    /// Names the first keys of the file that have no effect, if there are any.
    #[must_use]
    pub fn warning(&self) -> Option<String> {
        let keys = self.ignored_keys.iter().take(10).map(|key| format!("{key:.40}"));
        let keys = keys.collect::<Vec<_>>().join(", ");
        (!keys.is_empty()).then(|| format!("these keys have no effect: {keys}"))
    }

    /// Adds the series of the beans to `families`, whose names no rule can take.
    ///
    /// # Errors
    /// Fails if the rules have not finished by the deadline.
    pub fn apply(
        &self,
        beans: &[Bean],
        mut families: Vec<Family>,
        repeated: Repeated,
        deadline: Instant,
    ) -> Result<Vec<Family>, TooSlow> {
        let beans = beans.iter().filter(|bean| self.includes(bean));
        let attributes = Vec::from_iter(beans.flat_map(|bean| self.attributes(bean)));

        let mut page = Page::default();
        for series in self.series(&attributes, deadline)? {
            page.add(self.apply_case(series));
        }

        let mut added = page.into_families(repeated);
        added.retain(|new| families.iter().all(|family| family.name() != new.name()));
        families.extend(added);
        Ok(families)
    }

    fn includes(&self, bean: &Bean) -> bool {
        let is_among = |names: &Vec<ObjectName>| names.iter().any(|name| name.matches(bean));
        self.included.as_ref().is_none_or(is_among) && !is_among(&self.excluded)
    }

    /// The attributes of a bean that are not excluded.
    fn attributes<'a>(&self, bean: &'a Bean) -> Vec<Attribute<'a>> {
        let properties = Vec::from_iter(bean.properties().map(|(key, it)| format!("{key}={it}")));
        let prefix = format!("{DOMAIN}<{}><>", properties.join(", "));

        let excluded = self.excluded_attributes.iter().filter(|(name, _)| name.matches(bean));
        let excluded = Vec::from_iter(excluded.map(|(_, attributes)| attributes));

        bean.attributes
            .iter()
            .filter(|(name, _)| !excluded.iter().any(|attributes| attributes.contains(*name)))
            .map(|(name, value)| Attribute { bean, prefix: prefix.clone(), name, value })
            .collect()
    }

    /// The series of the attributes, in their order. The first rule that matches decides, even if
    /// it gives no series. The rules take turns, so that only one is compiled at a time.
    fn series(
        &self,
        attributes: &[Attribute<'_>],
        deadline: Instant,
    ) -> Result<Vec<Series>, TooSlow> {
        let mut decided = BTreeMap::new();
        for rule in &self.rules {
            if decided.len() == attributes.len() {
                break;
            }

            let matcher = rule.pattern.compile()?;
            for (index, attribute) in attributes.iter().enumerate() {
                if Instant::now() >= deadline {
                    return Err(TooSlow);
                }

                if let Entry::Vacant(entry) = decided.entry(index)
                    && let Some(groups) = matcher.match_whole(&rule.line(attribute))?
                {
                    entry.insert(rule.series(attribute, &groups));
                }
            }
        }
        Ok(decided.into_values().flatten().collect())
    }

    fn apply_case(&self, mut series: Series) -> Series {
        if self.has_lower_case_names {
            series.name.make_ascii_lowercase();
        }
        if self.has_lower_case_labels {
            let labels = series.labels.into_iter();
            series.labels = labels.map(|(key, value)| (key.to_ascii_lowercase(), value)).collect();
        }
        series
    }
}

/// Reads a regular file of bounded size. Opening anything else, such as a FIFO, could block.
fn read(path: &Path) -> io::Result<Vec<u8>> {
    if !path.metadata()?.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }

    let mut bytes = Vec::new();
    if File::open(path)?.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)? as u64 > FILE_BYTES_MAX {
        return Err(io::Error::other("it is larger than 1 MiB"));
    }
    Ok(bytes)
}

fn list<'a>(keys: &'a Map, key: &str) -> Result<Option<&'a [Node]>, String> {
    match keys.get(key) {
        None => Ok(None),
        Some(Node::List(items)) if items.len() <= ITEMS_MAX => Ok(Some(items)),
        Some(_) => Err(format!("{key} must be a list of up to {ITEMS_MAX} items")),
    }
}

fn texts(keys: &Map, key: &str) -> Result<Option<Vec<String>>, String> {
    let text = |node: &Node| match node {
        Node::Text(text) => Ok(text.clone()),
        _ => Err(format!("each item of {key} must be text; put it in quotes")),
    };
    list(keys, key)?.map(|nodes| nodes.iter().map(text).collect()).transpose()
}

fn object_names(keys: &Map, [key, older]: [&str; 2]) -> Result<Option<Vec<ObjectName>>, String> {
    let names = texts(keys, if keys.get(key).is_some() { key } else { older })?;
    names.map(|names| names.iter().map(|name| ObjectName::parse(name)).collect()).transpose()
}

fn excluded_attributes(keys: &Map) -> Result<Vec<(ObjectName, BTreeSet<String>)>, String> {
    let beans = match keys.get(EXCLUDED_ATTRIBUTES) {
        None => return Ok(Vec::new()),
        Some(Node::Map(beans)) if beans.keys().len() <= ITEMS_MAX => beans,
        Some(_) => return Err(format!("{EXCLUDED_ATTRIBUTES} must map object names to lists")),
    };

    let entry = |name: &String| {
        Ok((ObjectName::parse(name)?, texts(beans, name)?.into_iter().flatten().collect()))
    };
    beans.keys().map(entry).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::render_text;

    /// The samples that a file gives for one bean.
    fn samples(file: &str) -> Vec<String> {
        let mut bean = Bean::named(&["ReplicatedServer_id1", "replica.2"]);
        bean.add("TickTime", 2000_i64);
        bean.add("Leader", true);
        bean.add("State", "leading");

        let rules = JmxRules::parse(file.as_bytes()).unwrap();
        let deadline = Instant::now() + std::time::Duration::from_secs(600);
        let page = render_text(
            &rules.apply(&[bean], Vec::new(), Repeated::KeepFirst, deadline).unwrap(),
            &[],
        );
        page.lines().filter(|line| !line.starts_with('#')).map(String::from).collect()
    }

    #[test]
    fn an_empty_file_exports_every_number() {
        let name = "org_apache_ZooKeeperService_ReplicatedServer_id1";
        let expected = [
            format!("{name}_Leader{{name1=\"replica.2\"}} 1"),
            format!("{name}_TickTime{{name1=\"replica.2\"}} 2000"),
        ];
        assert_eq!(samples("# nothing\n"), expected);
    }

    #[test]
    fn rules_stop_at_their_deadline() {
        let mut bean = Bean::named(&["a"]);
        bean.add("Leader", true);
        let rules = JmxRules::parse(b"").unwrap();
        assert!(rules.apply(&[bean], Vec::new(), Repeated::KeepEach, Instant::now()).is_err());
    }

    #[test]
    fn rules_follow_javas_syntax() {
        for (rule, expected) in [
            (r"{pattern: '\>\<\>(Tick)Time', name: 1-$12}", &["_1_Tick2 2000"][..]),
            (
                r"{pattern: '(?<s>State): (\w+)', name: '${s}', value: 3, labels: {'a:b': $2, c: ''}}",
                &["State{a_b=\"leading\"} 3"],
            ),
            (
                "{pattern: '>(tick_time)', attrNameSnakeCase: yes, name: $1, valueFactor: 0.001}",
                &["tick_time 2"],
            ),
            ("{pattern: 'TickTime', name: a, type: COUNTER}", &["a 2000", "a_total 2000"]),
            ("{pattern: '.*', name: a}", &["a 2000"]),
            (r"{pattern: 'TickTime: \d', name: a, cache: true}", &[]),
            ("{pattern: 'TickTime', name: $1}", &[]),
            ("{<<: {pattern: Leader, name: a}, name: b, name: c}", &["c 1"]),
        ] {
            assert_eq!(samples(&format!("rules:\n- {rule}")), expected, "{rule}");
        }
    }

    #[test]
    fn excluded_beans_and_attributes_have_no_series() {
        for (file, count) in [
            ("blacklistObjectNames: ['*:name1=replica.*,*']", 0),
            ("whitelistObjectNames: ['kafka.server:*']", 0),
            ("includeObjectNames: ['*:*']\nwhitelistObjectNames: []", 2),
            ("excludeObjectNameAttributes: {'*:*': [Leader]}", 1),
        ] {
            assert_eq!(samples(file).len(), count, "{file}");
        }
    }

    #[test]
    fn a_file_that_cannot_be_served_names_the_cause() {
        let doubling = (0..40).map(|n| format!("k{}: &a{0} [*a{n}, *a{n}]\n", n + 1));
        for (file, cause) in [
            ("\u{feff}httpServer:\n  ssl: {}".to_owned(), "httpServer"),
            ("# a comment\u{2028}httpServer: {}".to_owned(), "httpServer"),
            ("rules: []\n\0\nhttpServer: {}".to_owned(), "line 2 has a NUL"),
            (format!("rules: [{{pattern: '{}'}}]", "(a)".repeat(33)), "more than 32 groups"),
            ("<<: {httpServer: {}}".to_owned(), "httpServer"),
            ("rules: []\n---\nhttpServer: {}".to_owned(), "one document"),
            ("rules: [{}, {pattern: '(?a)'}]".to_owned(), "rule 2: the pattern"),
            ("rules: [{pattern: '(a{999}){999}'}]".to_owned(), "size limit"),
            ("rules:\n- a\n b: c".to_owned(), "line 3"),
            (format!("a: {}", "[".repeat(100) + &"]".repeat(100)), "too deeply"),
            (format!("k: &a0 x\n{}", doubling.collect::<String>()), "too many values"),
        ] {
            let error = JmxRules::parse(file.as_bytes()).err().expect(&file);
            assert!(error.contains(cause), "{file}: {error}");
        }
    }
}
