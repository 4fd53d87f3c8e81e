//! Turns an authenticated name into the id of the `sasl` scheme: `auth_to_local`, then the host and
//! the realm, unless they are removed.

use regex_lite::{Regex, RegexBuilder};

use crate::{Error, Properties, Result};

const RULES: &str = "zookeeper.security.auth_to_local";

/// The largest compiled pattern.
const REGEX_BYTES_MAX: usize = 128 << 10;

/// The settings that map names to ids.
pub(crate) struct NameMapping {
    rules: Vec<Rule>,
    default_realm: Option<String>,
    removes_host: bool,
    removes_realm: bool,
}

enum Rule {
    /// `DEFAULT`: the first component of a name in the default realm.
    Default,
    /// `RULE:[components:format](filter)s/from/to/g`.
    Format { components: usize, format: String, filter: Option<Regex>, edit: Option<Edit> },
}

struct Edit {
    from: Regex,
    to: String,
    /// The number of replacements, or 0 for all.
    limit: usize,
}

impl NameMapping {
    pub(crate) fn new(properties: Properties<'_>, default_realm: Option<&str>) -> Result<Self> {
        let text = properties(RULES).unwrap_or_else(|| "DEFAULT".into());
        let mut rest = text.trim();
        let mut rules = Vec::new();
        while !rest.is_empty() {
            let (rule, after) = Rule::parse(rest)
                .ok_or_else(|| Error::new(format!("{RULES} has an invalid rule: {rest}")))?;
            rules.push(rule);
            rest = after.trim_start();
        }

        let is_set = |name| properties(name).as_deref() == Some("true");
        Ok(Self {
            rules,
            default_realm: default_realm.map(String::from),
            removes_host: is_set("zookeeper.kerberos.removeHostFromPrincipal"),
            removes_realm: is_set("zookeeper.kerberos.removeRealmFromPrincipal"),
        })
    }

    /// Returns the id of `name`. If no rule applies, that is the whole name.
    pub(crate) fn id(&self, name: &str) -> String {
        self.map(name).unwrap_or_else(|| name.into())
    }

    fn map(&self, name: &str) -> Option<String> {
        let (first, host, realm) = split(name)?;
        let parts: Vec<&str> = [realm, first].into_iter().chain(host).collect();
        let default_realm = self.default_realm.as_deref();
        let mut id = self.rules.iter().find_map(|rule| rule.apply(&parts, default_realm))?;
        if id.contains(['/', '@']) {
            return None;
        }

        if let Some(host) = host.filter(|_| !self.removes_host) {
            id.extend(["/", host]);
        }
        if !self.removes_realm {
            id.extend(["@", realm]);
        }
        Some(id)
    }
}

/// Splits `first@REALM` or `first/host@REALM`.
pub(crate) fn split(name: &str) -> Option<(&str, Option<&str>, &str)> {
    let (name, realm) = name.split_once('@')?;
    let (first, host) = name.split_once('/').map_or((name, None), |(a, b)| (a, Some(b)));
    // A backslash escapes a separator that is part of a component.
    let is_simple = !name.contains('\\')
        && !realm.contains(['/', '@'])
        && !host.is_some_and(|host| host.contains('/'));
    is_simple.then_some((first, host, realm))
}

impl Rule {
    /// Parses the rule at the start of `text`, and returns the rest.
    fn parse(text: &str) -> Option<(Self, &str)> {
        if let Some(rest) = text.strip_prefix("DEFAULT") {
            return Some((Self::Default, rest));
        }

        let (components, rest) = text.strip_prefix("RULE:[")?.split_once(':')?;
        let (format, mut rest) = rest.split_once(']')?;

        let mut filter = None;
        let mut edit = None;
        if let Some(after) = rest.strip_prefix('(') {
            let pattern;
            (pattern, rest) = after.split_once(')')?;
            filter = Some(regex(&format!("^(?:{})$", expand_quotes(pattern)))?);
        }
        if let Some(after) = rest.strip_prefix("s/") {
            let (from, after) = after.split_once('/')?;
            let (to, after) = after.split_once('/')?;
            let limit = usize::from(!after.starts_with('g'));
            rest = after.strip_prefix('g').unwrap_or(after);
            edit = Some(Edit { from: regex(&expand_quotes(from))?, to: replacement(to)?, limit });
        }

        let components = components.parse().ok()?;
        // An invalid reference would otherwise disable the rule silently.
        if components <= 2 {
            substitute(format, &[""; 3][..=components])?;
        }
        Some((Self::Format { components, format: format.into(), filter, edit }, rest))
    }

    /// Returns the short name if the rule applies. `parts` has the realm, then the components.
    fn apply(&self, parts: &[&str], default_realm: Option<&str>) -> Option<String> {
        let Self::Format { components, format, filter, edit } = self else {
            return (default_realm == Some(parts[0])).then(|| parts[1].into());
        };
        let text = substitute(format, parts).filter(|_| *components == parts.len() - 1)?;
        if filter.as_ref().is_some_and(|filter| !filter.is_match(&text)) {
            return None;
        }
        Some(match edit {
            Some(edit) => edit.from.replacen(&text, edit.limit, edit.to.as_str()).into(),
            None => text,
        })
    }
}

fn regex(pattern: &str) -> Option<Regex> {
    RegexBuilder::new(pattern).size_limit(REGEX_BYTES_MAX).build().ok()
}

/// Escapes the literal text that Java's syntax encloses in `\Q` and `\E`.
fn expand_quotes(mut java: &str) -> String {
    let mut pattern = String::new();
    while let Some((before, after)) = java.split_once('\\') {
        pattern += before;
        if let Some(quoted) = after.strip_prefix('Q') {
            let literal;
            (literal, java) = quoted.split_once("\\E").unwrap_or((quoted, ""));
            pattern += &regex_lite::escape(literal);
        } else {
            let mut chars = after.chars();
            pattern.push('\\');
            pattern.extend(chars.next());
            java = chars.as_str();
        }
    }
    pattern + java
}

/// Replaces each `$n` in `format` by `parts[n]`.
fn substitute(format: &str, parts: &[&str]) -> Option<String> {
    let mut pieces = format.split('$');
    let mut text = String::from(pieces.next()?);
    for piece in pieces {
        let rest = piece.trim_start_matches(|c: char| c.is_ascii_digit());
        let index: usize = piece.strip_suffix(rest)?.parse().ok()?;
        text.extend([*parts.get(index)?, rest]);
    }
    Some(text)
}

/// Translates a replacement from Java's syntax, where `$1x` is group 1 and `\$` a dollar sign.
fn replacement(java: &str) -> Option<String> {
    let mut chars = java.chars();
    let mut translated = String::new();
    while let Some(c) = chars.next() {
        match c {
            '$' => translated += &format!("${{{}}}", chars.next()?.to_digit(10)?),
            '\\' => translated += &chars.next()?.to_string().replace('$', "$$"),
            c => translated.push(c),
        }
    }
    Some(translated)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mapping(rules: &str, removed: &str) -> Result<NameMapping> {
        let properties = |name: &str| match name {
            RULES => Some(rules.into()),
            _ => removed.split(' ').any(|part| name.contains(part)).then(|| "true".into()),
        };
        NameMapping::new(&properties, Some("R"))
    }

    #[test]
    fn names_map_to_javas_ids() {
        let hdfs = "RULE:[2:$1@$0](nn@.*)s/.*/hdfs/ DEFAULT";
        let quoted = r"RULE:[1:$1@$0](.*@\QA.B\E$)s/@\QA.B//";
        for (rules, removed, name, id) in [
            (quoted, "Realm", "bob@A.B", "bob"),
            (quoted, "Realm", "bob@AxB", "bob@AxB"),
            ("DEFAULT", "-", "kafka/b1@R", "kafka/b1@R"),
            ("DEFAULT", "Host", "kafka/b1@R", "kafka@R"),
            ("DEFAULT", "Realm", "kafka/b1@R", "kafka/b1"),
            ("DEFAULT", "Host Realm", "kafka/b1@R", "kafka"),
            ("DEFAULT", "Host Realm", "kafka/b1@OTHER", "kafka/b1@OTHER"),
            ("DEFAULT", "Host Realm", "a/b/c@R", "a/b/c@R"),
            ("DEFAULT", "Host Realm", "bob/x", "bob/x"),
            (hdfs, "-", "nn/h@R", "hdfs/h@R"),
            (hdfs, "Host Realm", "nn/h@OTHER", "hdfs"),
            (hdfs, "Host Realm", "snn/h@R", "snn"),
            (hdfs, "Host Realm", "nn@R", "nn"),
            ("RULE:[1:$1@$0] DEFAULT", "Realm", "a@R", "a@R"),
            ("RULE:[1:$1]s/(a)/$1x/", "Realm", "aa@R", "axa"),
            ("RULE:[1:$1]s/a/\\$/g", "Realm", "aa@R", "$$"),
        ] {
            assert_eq!(mapping(rules, removed).unwrap().id(name), id, "{rules} {name}");
        }
    }

    #[test]
    fn invalid_rules_are_rejected() {
        for rules in ["default", "RULE:[1:$1]/L", "RULE:[1:$2]", "RULE:[x:$1]", "RULE:[1:$1]([)"] {
            assert!(mapping(rules, "-").is_err(), "{rules}");
        }
    }
}
