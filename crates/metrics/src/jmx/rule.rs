//! One rule of the JMX exporter, which turns an attribute into a series.
//!
//! A pattern sees a line such as
//! `org.apache.ZooKeeperService<name0=ReplicatedServer_id1, name1=replica.1><>TickTime: 2000`.

use std::collections::BTreeMap;

use formats::yaml::{Map, Node};

use super::bean::{Bean, DOMAIN, Value};
use super::pattern::{Groups, Pattern};
use crate::Sample;

/// The limit on the length of a name, a label or a help text, before and after its expansion.
const TEMPLATE_BYTES_MAX: usize = 4096;

const LABELS_MAX: usize = 64;

/// The types of series that a rule can have.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum SeriesType {
    #[default]
    Untyped,
    Gauge,
    Counter,
}

impl SeriesType {
    pub(super) fn sample(self, value: f64) -> Sample {
        match self {
            SeriesType::Untyped => Sample::Untyped(value),
            SeriesType::Gauge => Sample::Gauge(value),
            SeriesType::Counter => Sample::Counter(value),
        }
    }
}

/// The result of a rule, before the file's options for lower case.
#[derive(Clone)]
pub(super) struct Series {
    pub(super) name: String,
    pub(super) help: String,
    pub(super) labels: BTreeMap<String, String>,
    pub(super) series_type: SeriesType,
    pub(super) value: f64,
    /// The attribute's line up to its last colon, which tells repeated series apart.
    pub(super) origin: String,
}

/// One attribute of a bean.
pub(super) struct Attribute<'a> {
    pub(super) bean: &'a Bean,
    /// The part of the line that names the bean.
    pub(super) prefix: String,
    pub(super) name: &'a str,
    pub(super) value: &'a Value,
}

pub(super) struct Rule {
    pub(super) pattern: Pattern,
    name: Option<String>,
    help: Option<String>,
    labels: Vec<(String, String)>,
    value: Option<String>,
    value_factor: f64,
    series_type: SeriesType,
    uses_snake_case: bool,
    /// Such a rule sees `<cache>` in place of the value.
    is_cached: bool,
}

impl Rule {
    pub(super) fn parse(keys: &Map) -> Result<Rule, String> {
        // The leading part is greedy, which decides what the groups capture.
        let pattern = text(keys, "pattern")?.unwrap_or_default();
        let pattern = Pattern::parse(&format!("^.*(?:{pattern}).*$"))?;

        let series_type = match text(keys, "type")?.map(str::to_ascii_uppercase).as_deref() {
            None | Some("UNTYPED" | "UNKNOWN") => SeriesType::Untyped,
            Some("GAUGE") => SeriesType::Gauge,
            Some("COUNTER") => SeriesType::Counter,
            Some(_) => return Err("type must be GAUGE, COUNTER or UNTYPED".into()),
        };

        let labels = match keys.get("labels") {
            None | Some(Node::Null) => &Map::default(),
            Some(Node::Map(labels)) if labels.keys().len() <= LABELS_MAX => labels,
            Some(_) => return Err(format!("labels must be a mapping of up to {LABELS_MAX} names")),
        };
        let label = |name: &String| Ok((name.clone(), text(labels, name)?.unwrap_or("").into()));

        let factor = text(keys, "valueFactor")?.map_or(Ok(1.0), str::parse);
        Ok(Rule {
            pattern,
            name: text(keys, "name")?.map(String::from),
            help: text(keys, "help")?.map(String::from),
            labels: labels.keys().map(label).collect::<Result<_, String>>()?,
            value: text(keys, "value")?.filter(|it| !it.is_empty()).map(String::from),
            value_factor: factor.map_err(|_| "valueFactor must be a number")?,
            series_type,
            uses_snake_case: switch(keys, "attrNameSnakeCase")?,
            is_cached: switch(keys, "cache")?,
        })
    }

    /// The line that the pattern sees.
    pub(super) fn line(&self, attribute: &Attribute<'_>) -> String {
        let value = if self.is_cached { "<cache>".to_owned() } else { attribute.value.to_string() };
        format!("{}{}: {value}", attribute.prefix, self.name_of(attribute))
    }

    /// The series of an attribute with these groups. Text has none, unless the rule has a value.
    pub(super) fn series(&self, attribute: &Attribute<'_>, groups: &Groups<'_>) -> Option<Series> {
        let expand = |template: &str| expand(template, groups);

        let value = match &self.value {
            Some(template) => expand(template)?.trim().parse::<f64>().ok()? * self.value_factor,
            None => attribute.value.scaled(self.value_factor)?,
        };

        let (name, labels) = if let Some(name) = &self.name {
            let labels =
                self.labels.iter().map(|(key, value)| Some((expand(key)?, expand(value)?)));
            (expand(name)?, labels.collect::<Option<Vec<_>>>()?)
        } else {
            let bean = attribute.bean;
            let labels = bean.properties().skip(1).map(|(key, value)| (key, value.to_owned()));
            let name = format!("{DOMAIN}_{}_{}", bean.names.first()?, self.name_of(attribute));
            (name, labels.collect())
        };

        // The agent allows a colon in the name of a label, but Prometheus refuses such a page.
        let labels = labels.into_iter().filter(|(key, value)| !key.is_empty() && !value.is_empty());
        let labels = labels.map(|(key, value)| (safe_name(&key.replace(':', "_")), value));

        let default_help = || Some(format!("Attribute {} of {DOMAIN}.", attribute.name));
        Some(Series {
            name: Some(safe_name(&name)).filter(|name| !name.is_empty())?,
            help: self.help.as_deref().map_or_else(default_help, expand)?,
            labels: labels.collect(),
            series_type: self.series_type,
            value,
            origin: groups.get(0)?.rsplit_once(':')?.0.to_owned(),
        })
    }

    fn name_of(&self, attribute: &Attribute<'_>) -> String {
        if self.uses_snake_case { snake_case(attribute.name) } else { attribute.name.to_owned() }
    }
}

/// The text of a key, unless it is missing or null.
fn text<'a>(keys: &'a Map, key: &str) -> Result<Option<&'a str>, String> {
    match keys.get(key) {
        None | Some(Node::Null) => Ok(None),
        Some(Node::Text(text)) if text.len() <= TEMPLATE_BYTES_MAX => Ok(Some(text)),
        Some(_) => Err(format!("{key} must be text of up to {TEMPLATE_BYTES_MAX} bytes")),
    }
}

/// A boolean of YAML 1.1, which is false by default.
pub(super) fn switch(keys: &Map, key: &str) -> Result<bool, String> {
    match text(keys, key)?.map(str::to_ascii_lowercase).as_deref() {
        Some("true" | "yes" | "on") => Ok(true),
        None | Some("false" | "no" | "off") => Ok(false),
        Some(_) => Err(format!("{key} must be true or false")),
    }
}

/// Replaces `$1` and `${name}` as Java's `Matcher` does. Returns `None` where that throws.
fn expand(template: &str, groups: &Groups<'_>) -> Option<String> {
    let mut expanded = String::new();
    let mut characters = template.chars().peekable();
    while let Some(character) = characters.next() {
        match character {
            '\\' => expanded.push(characters.next()?),
            '$' if characters.next_if_eq(&'{').is_some() => {
                let name: String = characters.by_ref().take_while(|it| *it != '}').collect();
                expanded += groups.named(&name).unwrap_or_default();
            }
            '$' => {
                // A further digit belongs to the number only if there is such a group.
                let extend = |number: usize, digit: &char| {
                    Some(10 * number + digit.to_digit(10)? as usize)
                        .filter(|it| groups.get(*it).is_some())
                };
                let mut number = extend(0, &characters.next()?)?;
                while let Some(longer) = characters.peek().and_then(|it| extend(number, it)) {
                    number = longer;
                    characters.next();
                }
                expanded += groups.get(number)?;
            }
            _ => expanded.push(character),
        }

        if expanded.len() > TEMPLATE_BYTES_MAX {
            return None;
        }
    }
    Some(expanded)
}

/// Replaces each run of characters that a name cannot have with one underscore.
fn safe_name(text: &str) -> String {
    let mut name = String::new();
    for character in text.chars() {
        if character.is_ascii_alphanumeric() || character == ':' {
            name.push(character);
        } else if !name.ends_with('_') {
            name.push('_');
        }
    }

    if name.starts_with(|first: char| first.is_ascii_digit()) {
        name.insert(0, '_');
    }
    name
}

fn snake_case(attribute: &str) -> String {
    let mut name = String::new();
    let mut follows_lower_case = false;
    for character in attribute.chars() {
        if follows_lower_case && character.is_ascii_uppercase() {
            name.push('_');
        }
        name.push(character.to_ascii_lowercase());
        follows_lower_case = !character.is_ascii_uppercase();
    }
    name
}
