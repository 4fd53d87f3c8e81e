//! The variables of the official image and of Bitnami's, and the values that they take.

use crate::Result;

/// The image that has a variable.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Owner {
    Both,
    Official,
    Bitnami,
}

/// The type of a value. A message may quote a value only if it is not `Text` or `List`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Text,
    List,
    Path,
    Number,
    Port,
    Switch,
    Choice(&'static [&'static str]),
}

pub(super) const LOG_LEVEL: Kind =
    Kind::Choice(&["all", "trace", "debug", "info", "warn", "error", "fatal", "off"]);

/// Every deployment of Bitnami's image has one of these, because it does not start otherwise.
pub(super) const SECURITY_SWITCHES: [&str; 6] = [
    "ALLOW_ANONYMOUS_LOGIN",
    "ALLOW_EMPTY_PASSWORD",
    "ZOO_ENABLE_AUTH",
    "ZOO_ENABLE_QUORUM_AUTH",
    "ZOO_TLS_CLIENT_ENABLE",
    "ZOO_TLS_QUORUM_ENABLE",
];

pub(super) fn find(name: &str) -> Option<(Owner, Kind)> {
    use Kind::{Choice, List, Number, Path, Port, Switch, Text};
    use Owner::{Bitnami, Both, Official};
    match name {
        "JVMFLAGS" => return Some((Both, List)),
        "ROOKEEPER_IMAGE_DEFAULTS" => {
            return Some((Both, Choice(&["official", "bitnami", "confluent"])));
        }
        _ if SECURITY_SWITCHES.contains(&name) => return Some((Bitnami, Switch)),
        _ => {}
    }

    Some(match name.strip_prefix("ZOO_")? {
        "CONF_DIR" | "DATA_DIR" | "DATA_LOG_DIR" | "LOG_DIR" => (Both, Path),
        "TICK_TIME" | "INIT_LIMIT" | "SYNC_LIMIT" | "MAX_CLIENT_CNXNS" => (Both, Number),
        "SERVERS" | "4LW_COMMANDS_WHITELIST" => (Both, List),
        "MY_ID" | "AUTOPURGE_PURGEINTERVAL" | "AUTOPURGE_SNAPRETAINCOUNT" => (Official, Number),
        "STANDALONE_ENABLED" | "ADMINSERVER_ENABLED" => (Official, Switch),
        "CFG_EXTRA" => (Official, List),
        "SERVER_ID" | "MAX_SESSION_TIMEOUT" | "MAX_CNXNS" | "PRE_ALLOC_SIZE" => (Bitnami, Number),
        "SNAPCOUNT" | "AUTOPURGE_INTERVAL" | "AUTOPURGE_RETAIN_COUNT" => (Bitnami, Number),
        "HC_TIMEOUT" => (Bitnami, Number),
        "PORT_NUMBER" | "ADMIN_SERVER_PORT_NUMBER" => (Bitnami, Port),
        "TLS_PORT_NUMBER" | "PROMETHEUS_METRICS_PORT_NUMBER" => (Bitnami, Port),
        "RECONFIG_ENABLED" | "LISTEN_ALLIPS_ENABLED" | "FIPS_MODE" => (Bitnami, Switch),
        "ENABLE_ADMIN_SERVER" | "ENABLE_PROMETHEUS_METRICS" => (Bitnami, Switch),
        "PEER_TYPE" => (Bitnami, Choice(&["participant", "observer"])),
        "LOG_LEVEL" => (Bitnami, LOG_LEVEL),
        "ADMIN_SERVER_ADDRESS" | "HEAP_SIZE" => (Bitnami, Text),
        "SERVER_USERS" | "SERVER_PASSWORDS" | "CLIENT_USER" | "CLIENT_PASSWORD" => (Bitnami, Text),
        "QUORUM_SERVER_USERS" | "QUORUM_SERVER_PASSWORDS" => (Bitnami, Text),
        "QUORUM_LEARNER_USER" | "QUORUM_LEARNER_PASSWORD" => (Bitnami, Text),
        // The last is the chart's spelling of the second.
        "TLS_CLIENT_AUTH" | "TLS_QUORUM_AUTH" | "TLS_QUORUM_CLIENT_AUTH" => {
            (Bitnami, Choice(&["none", "want", "need"]))
        }
        name if name.strip_prefix("CFG_").is_some_and(is_key) => (Bitnami, Text),
        name => match name.split('_').collect::<Vec<_>>()[..] {
            ["TLS", "CLIENT" | "QUORUM", "KEYSTORE" | "TRUSTSTORE", part] => match part {
                "FILE" | "PASSWORD" => (Bitnami, Text),
                "TYPE" => (Bitnami, Choice(&["jks", "pkcs12", "pem"])),
                _ => return None,
            },
            _ => return None,
        },
    })
}

/// True for a variable of Bitnami's that cannot be about security or the role of a member.
pub(super) fn is_bitnami_tuning(name: &str) -> bool {
    const PARTS: [&str; 9] =
        ["ALLOW_", "AUTH", "TLS", "FIPS", "USER", "PASSWORD", "CFG_", "PEER_TYPE", "ADDRESS"];
    find(name).is_some_and(|(owner, _)| owner == Owner::Bitnami)
        && !PARTS.iter().any(|part| name.contains(part))
}

/// True if the text needs no quotes or escapes as a key of `zoo.cfg` or a JAAS file.
pub(super) fn is_key(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || "_.-".contains(c))
}

/// Parses decimal digits, without a sign.
pub(super) fn parse_digits(text: &str) -> Option<i64> {
    text.parse().ok().filter(|_| text.bytes().all(|byte| byte.is_ascii_digit()))
}

impl Kind {
    /// Validates the value of the variable `name`, and returns its standard spelling.
    pub(super) fn normalize(self, name: &str, value: &str) -> Result<String> {
        let value = match self {
            Kind::List => value.replace(['\t', '\r', '\n'], " "),
            _ => value.into(),
        };
        if value.contains(|c: char| c.is_ascii_control()) {
            return Err(format!("{name} has a line break or another control character"));
        }

        let invalid = |wanted: &str| Err(format!("{name}={value}: write {wanted}"));
        let lower = value.to_ascii_lowercase();
        let number = if value == "-1" { Some(-1) } else { parse_digits(&value) };
        match (self, number) {
            (Kind::Text | Kind::List, _) => Ok(value),
            (Kind::Path, _) if value.starts_with('/') => Ok(normalize_path(&value)),
            (Kind::Path, _) => invalid("an absolute path"),
            (Kind::Number | Kind::Port, None) => invalid("a whole number"),
            (Kind::Number, Some(it)) | (Kind::Port, Some(it @ 1..=65535)) => Ok(it.to_string()),
            (Kind::Port, _) => invalid("a port from 1 to 65535"),
            (Kind::Switch, _) => match lower.as_str() {
                "yes" | "true" | "1" => Ok("true".into()),
                "no" | "false" | "0" => Ok("false".into()),
                _ => invalid("yes, no, true or false"),
            },
            (Kind::Choice(choices), _) if choices.contains(&lower.as_str()) => Ok(lower),
            (Kind::Choice(choices), _) => invalid(&format!("one of {}", choices.join(", "))),
        }
    }
}

fn normalize_path(path: &str) -> String {
    let mut parts = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()),
            _ => parts.push(part),
        }
    }
    format!("/{}", parts.join("/"))
}
