//! Parses `rookeeper.limitsFile`: one rule per line, split into words as a shell does.

use std::net::IpAddr;
use std::num::NonZeroU64;

use base::SessionId;
use ipnet::IpNet;
pub use node::LimitRule;
use node::LimitScope;

use crate::topics::limits::parse_size;

/// Each limit is a series of one metric. An exemption counts as one.
const LIMITS_MAX: usize = 1000;

const NAME_BYTES_MAX: usize = 64;

/// The length of a word that an error repeats.
const SHOWN_CHARS_MAX: usize = 80;

const FLAGS: [&str; 3] = ["deny", "exempt", "reportOnly"];

const SCOPES: [(&str, LimitScope); 4] = [
    ("rule", LimitScope::Rule),
    ("address", LimitScope::Address),
    ("identity", LimitScope::Identity),
    ("session", LimitScope::Session),
];

const UNKNOWN_WORD: &str = "write identity=, address=, sessionId=, path=, per=, \
    requestsPerSecond=, bytesPerSecond=, watches=, ephemerals=, sessions=, deny, exempt or \
    reportOnly, without spaces around =";

/// Parses the content of a limits file.
///
/// # Errors
/// Names the first bad line, and its remedy.
pub fn parse(bytes: &[u8]) -> Result<Vec<LimitRule>, String> {
    let text = formats::text::decode_text(bytes)?.replace("\r\n", "\n");

    let mut rules = Vec::<LimitRule>::new();
    let mut limits = 0;
    for (number, line) in (1..).zip(text.split(['\n', '\r'])) {
        let at_line = |error: String| format!("line {number}: {error}");
        let Some(rule) = parse_line(line).map_err(at_line)? else { continue };
        if rules.iter().any(|other| other.name == rule.name) {
            return Err(at_line(format!("another rule is already named {}", rule.name)));
        }

        limits += rule.kinds().count().max(1);
        if limits > LIMITS_MAX {
            return Err(at_line(format!("a file may have at most {LIMITS_MAX} limits")));
        }

        rules.push(rule);
    }
    Ok(rules)
}

/// Parses a file that is to take the place of `previous` rules.
///
/// # Errors
/// Fails like [`parse`], and for the empty file that a failed write leaves.
pub fn parse_replacement(bytes: &[u8], previous: usize) -> Result<Vec<LimitRule>, String> {
    if bytes.is_empty() && previous > 0 {
        return Err("the file is empty; to remove all rules, leave a comment in it".into());
    }
    parse(bytes)
}

/// Returns the file with `words` as the rule `name`, or without that rule. Other lines stay.
///
/// # Errors
/// Returns an error if the result is invalid, or if there is no rule to remove.
pub fn edit(bytes: &[u8], name: &str, words: Option<&[String]>) -> Result<String, String> {
    let mut rule = words.map(|words| join_words(name, words)).transpose()?;
    let old = formats::text::decode_text(bytes)?;

    let mut new = String::new();
    let mut is_found = false;
    for line in old.replace("\r\n", "\n").split_terminator(['\n', '\r']) {
        // The line may be invalid, and is then replaced or removed all the same.
        let first = line.split_whitespace().next().map(|it| it.trim_matches(['"', '\'']));
        if first == Some(name) {
            is_found = true;
            new.extend(rule.take());
        } else {
            new.extend([line, "\n"]);
        }
    }

    if words.is_none() && !is_found {
        return Err(format!("no rule is named {}", show(name)));
    }

    new.extend(rule);
    if new.is_empty() {
        new += "# client limits\n";
    }
    parse(new.as_bytes()).map(|_| new)
}

fn join_words(name: &str, words: &[String]) -> Result<String, String> {
    let mut quoted = Vec::new();
    for word in std::iter::once(name).chain(words.iter().map(String::as_str)) {
        let is_plain = !word.is_empty()
            && !word.contains(|it: char| it.is_whitespace() || "\"'#\\".contains(it));
        quoted.push(if is_plain {
            word.into()
        } else {
            shlex::try_quote(word).map_err(|it| it.to_string())?
        });
    }

    let line = quoted.join(" ") + "\n";
    parse_line(&line).map(|_| line)
}

/// Describes a rule in the words of the file, with control characters escaped.
#[must_use]
pub fn format_rule(rule: &LimitRule) -> String {
    let mut words = vec![rule.name.clone()];
    words
        .extend(rule.identities.iter().map(|(scheme, name)| format!("identity={scheme}:{name:?}")));
    words.extend(rule.addresses.iter().map(|range| format!("address={}", range.trunc())));
    words.extend(rule.session_ids.iter().map(|id| format!("sessionId={id}")));
    words.extend(rule.paths.iter().map(|path| format!("path={path:?}")));

    let scope = SCOPES.iter().find(|it| it.1 == rule.scope && it.1 != LimitScope::default());
    words.extend(scope.map(|(name, _)| format!("per={name}")));
    words.extend(rule.requests_per_second.map(|rate| format!("requestsPerSecond={rate}")));
    words.extend(rule.bytes_per_second.map(|rate| format!("bytesPerSecond={rate}")));
    words.extend(rule.watches.map(|count| format!("watches={count}")));
    words.extend(rule.ephemerals.map(|count| format!("ephemerals={count}")));
    words.extend(rule.sessions.map(|count| format!("sessions={count}")));

    let flags = FLAGS.into_iter().zip([rule.denies, rule.exempts, rule.is_report_only]);
    words.extend(flags.filter(|(_, is_set)| *is_set).map(|(flag, _)| flag.into()));
    words.join(" ")
}

/// The value of `per=` for this rule.
#[must_use]
pub fn scope_name(rule: &LimitRule) -> &'static str {
    SCOPES.iter().find(|it| it.1 == rule.scope).map_or("", |it| it.0)
}

/// Says which clients and paths a rule selects, with control characters escaped.
#[must_use]
pub fn describe_selection(rule: &LimitRule) -> String {
    let identities = rule.identities.iter().map(|(scheme, name)| format!("{scheme}:{name:?}"));
    let selectors: [(&str, Vec<String>); 3] = [
        ("identity", identities.collect()),
        ("address", rule.addresses.iter().map(ToString::to_string).collect()),
        ("session", rule.session_ids.iter().map(ToString::to_string).collect()),
    ];
    let used = selectors.iter().filter(|(_, values)| !values.is_empty());
    let used = Vec::from_iter(used.map(|(kind, values)| format!("{kind} {}", values.join(" or "))));

    let paths = Vec::from_iter(rule.paths.iter().map(|path| format!("{path:?}"))).join(" or ");
    let place = if paths.is_empty() { paths } else { format!(", in {paths}") };
    if used.is_empty() {
        format!("ALL clients{place}; to select fewer, add address=, identity= or sessionId=")
    } else {
        format!("the clients with {}{place}", used.join(" and "))
    }
}

fn parse_line(line: &str) -> Result<Option<LimitRule>, String> {
    // Text from a web page has no-break spaces.
    let line = line.replace('\u{a0}', " ");
    let words =
        shlex::split(line.trim()).ok_or("a quote is not closed, or the line ends with \\")?;
    let Some((name, words)) = words.split_first() else { return Ok(None) };

    if name.parse::<IpAddr>().is_ok() && !words.iter().any(|word| word.starts_with("address=")) {
        return Err(format!("{name} is only the rule's name; add address={name}"));
    }

    let typed = line.split(" #").next().unwrap_or_default();
    let escapes_letter =
        typed.split('\\').skip(1).any(|rest| rest.starts_with(char::is_alphanumeric));
    if escapes_letter && !words.iter().any(|word| word.contains('\\')) {
        return Err("put a name with \\ in single quotes".into());
    }

    let is_plain = name.chars().all(|it| it.is_alphanumeric() || "-_.".contains(it));
    if !is_plain || !(1..=NAME_BYTES_MAX).contains(&name.len()) || FLAGS.contains(&name.as_str()) {
        return Err(format!(
            "{}: start the rule with a name of your choice, of up to {NAME_BYTES_MAX} letters, \
             digits, -, _ and .",
            show(name)
        ));
    }

    let mut rule = LimitRule { name: name.clone(), ..LimitRule::default() };
    let mut scope = None;
    for word in words {
        parse_word(word, &mut rule, &mut scope)
            .map_err(|error| format!("{}: {error}", show(word)))?;
    }
    rule.scope = scope.unwrap_or_default();

    find_conflict(&rule, scope).map_or(Ok(Some(rule)), |conflict| Err(conflict.into()))
}

/// Quotes a word for an error, without a password or hash after a digest user's name.
fn show(word: &str) -> String {
    let secret = word.match_indices(':').nth(1).filter(|_| word.to_lowercase().contains("digest"));
    let word = secret.map_or(word, |(at, _)| &word[..=at]);
    format!("{:?}", word.chars().take(SHOWN_CHARS_MAX).collect::<String>())
}

fn parse_word(
    word: &str,
    rule: &mut LimitRule,
    scope: &mut Option<LimitScope>,
) -> Result<(), &'static str> {
    let count = |text: &str| text.parse().or(Err("write a whole number, 0 or more"));
    check_characters(word)?;
    match word.split_once('=') {
        None if word == "deny" => rule.denies = true,
        None if word == "exempt" => rule.exempts = true,
        None if word == "reportOnly" => rule.is_report_only = true,
        Some(("identity", text)) => rule.identities.push(parse_identity(text)?),
        Some(("address", text)) => rule.addresses.push(parse_range(text)?),
        Some(("sessionId", text)) => rule.session_ids.push(parse_session(text)?),
        Some(("path", text)) => rule.paths.push(parse_subtree(text)?),
        Some(("per", text)) => set_once(scope, parse_scope(text)?)?,
        Some(("requestsPerSecond", text)) => {
            let rate = text.parse().or(Err("write a whole number above 0, or use deny"))?;
            set_once(&mut rule.requests_per_second, rate)?;
        }
        Some(("bytesPerSecond", text)) => {
            let rate = parse_size(text).and_then(|bytes| NonZeroU64::new(bytes as u64));
            let rate = rate.ok_or("write a size above 0, such as 5000, 64k or 2m")?;
            set_once(&mut rule.bytes_per_second, rate)?;
        }
        Some(("watches", text)) => set_once(&mut rule.watches, count(text)?)?,
        Some(("ephemerals", text)) => set_once(&mut rule.ephemerals, count(text)?)?,
        Some(("sessions", text)) => set_once(&mut rule.sessions, count(text)?)?,
        _ => return Err(UNKNOWN_WORD),
    }
    Ok(())
}

/// Finds what an editor, a template or a missing space has left in a word. A name or a path with it
/// would silently match nothing.
fn check_characters(word: &str) -> Result<(), &'static str> {
    let is_invisible = |it: char| {
        it.is_control()
            || it.is_whitespace() && it != ' '
            || matches!(it, '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}')
    };
    let value = word.split_once('=').map_or("", |(_, value)| value);
    let has_any = |texts: &[&str]| texts.iter().any(|text| value.contains(text));

    let keys = [
        "identity=",
        "address=",
        "sessionId=",
        "path=",
        "PerSecond=",
        "watches=",
        "ephemerals=",
        "sessions=",
        ",deny",
        ",exempt",
        ",reportOnly",
    ];

    let mistakes = [
        (value.contains(['“', '”', '‘', '’', '„', '`']), "use straight quotes"),
        (value.contains(is_invisible), "remove the invisible character"),
        (
            value.ends_with([',', ';', '#', ' ']) || has_any(&keys),
            "separate words with spaces alone",
        ),
        (has_any(&["${", ":$", "{{", ":<", "/<"]), "variables and placeholders are not replaced"),
    ];
    mistakes.into_iter().find(|it| it.0).map_or(Ok(()), |it| Err(it.1))
}

fn set_once<T>(field: &mut Option<T>, value: T) -> Result<(), &'static str> {
    field.replace(value).map_or(Ok(()), |_| Err("the rule sets this twice"))
}

fn parse_identity(text: &str) -> Result<(String, String), &'static str> {
    match text.split_once(':') {
        Some(("digest" | "sasl", name)) if name.contains([',', ';', '|', '，']) => {
            Err("repeat identity= for each identity")
        }
        Some(("digest", name)) if name.contains([':', '#']) || name.starts_with(' ') => {
            Err("write only the user's name")
        }
        Some(("digest" | "sasl", name)) if name.contains('*') && name != "*" => {
            Err("* stands only for a whole name")
        }
        Some(("x509", name)) if name != "*" && !may_be_subject(name) => {
            Err("write the whole subject, such as \"CN=app,O=Acme\"")
        }
        // A certificate may be for a name like *.example.org.
        Some(("x509", name)) if name != "*" && name.replace("=*.", "").contains('*') => {
            Err("* stands only for a whole name")
        }
        Some(("x509", name)) if name.replace("\\,", "").contains(", ") || name.contains(" =") => {
            Err("write the subject as `rookeeper sessions` shows it, without spaces around , and =")
        }
        Some((scheme @ ("digest" | "sasl" | "x509"), name)) if !name.is_empty() => {
            Ok((scheme.into(), name.into()))
        }
        _ => Err("write digest:USER, sasl:NAME or x509:SUBJECT; select an address with address="),
    }
}

/// False for a bare word, OpenSSL's form, a list, and a first attribute in lower case.
fn may_be_subject(name: &str) -> bool {
    let is_attribute = |(key, _): (&str, &str)| {
        key.chars().all(|it| it.is_ascii_uppercase() || it.is_ascii_digit() || it == '.')
    };
    name.split_once('=').map_or(name.contains([':', '.', '@']), is_attribute)
        && !name.contains("x509:")
}

fn parse_range(text: &str) -> Result<IpNet, &'static str> {
    let range = text.parse().ok().or_else(|| text.parse::<IpAddr>().ok().map(IpNet::from));
    let range =
        range.ok_or("write one IP address without a port, or a range such as 10.1.0.0/16")?;

    if range != range.trunc() {
        return Err("write the first address of the range, or one address without /");
    }
    if range.addr().is_unspecified() && range.prefix_len() == range.max_prefix_len() {
        return Err("no client has this address; add /0 for all addresses");
    }

    // Clients never have an IPv4-mapped address.
    let is_canonical = range.addr().to_canonical() == range.addr();
    is_canonical.then_some(range).ok_or("write the IPv4 address without ::ffff:")
}

fn parse_session(text: &str) -> Result<SessionId, &'static str> {
    let id = text.strip_prefix("0x").and_then(|digits| u64::from_str_radix(digits, 16).ok());
    id.filter(|id| *id != 0)
        .map(|id| SessionId(id.cast_signed()))
        .ok_or("write a hexadecimal id, such as 0x100a3f20001")
}

fn parse_subtree(text: &str) -> Result<String, &'static str> {
    let path = text.strip_suffix('/').filter(|path| path.len() > 1).unwrap_or(text);
    let is_valid = LimitRule::is_valid_path(path)
        && !path.contains('*')
        && ![",/", ";/", " /", "|/"].iter().any(|it| path.contains(it));
    is_valid.then(|| path.into()).ok_or("write the root of one subtree, such as /app, without *")
}

fn parse_scope(text: &str) -> Result<LimitScope, &'static str> {
    let scope = SCOPES.into_iter().find_map(|(name, scope)| (name == text).then_some(scope));
    scope.ok_or("write rule, address, identity or session")
}

/// Finds a word that would have no effect, or not the expected one.
fn find_conflict(rule: &LimitRule, scope: Option<LimitScope>) -> Option<&'static str> {
    let selects_all =
        rule.identities.is_empty() && rule.addresses.is_empty() && rule.session_ids.is_empty();
    let limits = rule.kinds().count();
    let has_path = !rule.paths.is_empty();
    let is_shared =
        rule.requests_per_second.or(rule.bytes_per_second).is_some() || rule.sessions.is_some();
    let is_per_session = scope == Some(LimitScope::Session);

    let conflicts = [
        (
            rule.exempts && (selects_all || limits > 0 || has_path || rule.is_report_only),
            "exempt needs identity=, address= or sessionId=, and takes no other word",
        ),
        (
            !rule.exempts && limits == 0,
            "the rule has no limit; add one such as requestsPerSecond=100",
        ),
        (
            !rule.exempts && rule.identities.iter().any(|it| it.1 == "super"),
            "no rule applies to the superuser",
        ),
        (rule.denies && limits > 1, "deny takes no other limit"),
        (
            rule.denies && selects_all && !has_path,
            "deny needs identity=, address=, sessionId= or path=",
        ),
        (
            rule.sessions.is_some() && (has_path || is_per_session),
            "sessions= cannot be combined with path= or per=session; give it a rule of its own",
        ),
        (
            scope.is_some() && !is_per_session && !is_shared,
            "per= applies to rates and sessions=; watches and ephemerals are counted per session",
        ),
        (
            scope == Some(LimitScope::Identity) && rule.identities.is_empty(),
            "per=identity needs a selector such as identity=sasl:*",
        ),
    ];
    conflicts.into_iter().find_map(|(applies, text)| applies.then_some(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_way_to_save_a_file_gives_the_same_rules() {
        let text = "# it's a comment\na identity=\"x509:CN=A B\" address=::1 path=/a/ bytesPerSecond=2k # b\n";
        let rule = LimitRule {
            name: "a".into(),
            identities: vec![("x509".into(), "CN=A B".into())],
            addresses: vec!["::1/128".parse().unwrap()],
            paths: vec!["/a".into()],
            bytes_per_second: NonZeroU64::new(2048),
            ..LimitRule::default()
        };
        for bytes in [
            text.trim().into(),
            format_rule(&rule).into_bytes(),
            format!("\u{feff}{}", text.replace('\n', "\r\n")).into_bytes(),
            text.replace('\n', "\r").replace(" path", "\tpath").into_bytes(),
            format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
        ] {
            assert_eq!(parse(&bytes), Ok(vec![rule.clone()]));
        }
    }

    #[test]
    fn a_bad_rule_names_its_line_and_the_remedy() {
        for (line, remedy) in [
            ("a watches=2", "already named a"),
            ("deny address=::1", "a name of your choice"),
            ("b deny", "deny needs"),
            ("b address=::1", "has no limit"),
            ("b requestsPer", "requestsPerSecond="),
            ("b requestsPerSecond=0", "above 0"),
            ("b watches=1 watches=2", "twice"),
            ("b watches=1 per=address", "counted per session"),
            ("b sessions=1 path=/a", "a rule of its own"),
            ("b deny address=10.0.0.1:2181", "without a port"),
            ("b deny address=10.0.0.0/33", "a range such as"),
            ("b deny address=10.0.0.7/8", "the first address"),
            ("b deny address=0.0.0.0", "add /0"),
            ("10.0.0.7 requestsPerSecond=1", "add address="),
            ("b deny identity=digest:ann,bob", "repeat identity="),
            ("b deny identity=digest:super", "superuser"),
            ("b deny identity=digest:$USER", "not replaced"),
            ("b deny identity=sasl:‘bob’", "straight quotes"),
            ("b deny identity=sasl:bob\u{200b}", "invisible"),
            ("b deny identity=x509:CN=app*", "a whole name"),
            ("b deny identity='x509:CN=a, O=b'", "without spaces"),
            ("b deny identity=x509:app", "whole subject"),
            ("b deny identity=x509:/CN=a/O=b", "whole subject"),
            ("b deny identity=sasl:DOM\\bob", "single quotes"),
            ("b deny identity=digest:bob#old", "only the user's name"),
            ("b deny path=/a,reportOnly", "spaces alone"),
            ("b path=/a, deny", "spaces alone"),
            ("b watches=1 path=/a,ephemerals=1", "spaces alone"),
            ("b deny path=/a/*", "one subtree"),
            ("b deny identity='x509:CN", "not closed"),
            ("b deny identity=digest:bob:secret", "\"identity=digest:bob:\": write only"),
        ] {
            let error = parse(format!("a watches=1\r\n\r\n{line}").as_bytes()).unwrap_err();
            assert!(error.starts_with("line 3: ") && error.contains(remedy), "{line}: {error}");
        }
        let many: String = (0..=LIMITS_MAX).map(|n| format!("r{n} watches=1\n")).collect();
        assert!(parse(many.as_bytes()).unwrap_err().starts_with("line 1001: "));
    }
}
