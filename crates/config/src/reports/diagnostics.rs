//! Startup diagnostics for unknown, ignored and unsupported keys.

use std::collections::BTreeMap;

use formats::number::{is_boolean, is_true};

use crate::jvm::system::is_jvm_property;
use crate::settings::{BYTE_ORDER_MARK, Settings};
use crate::table::{self, Key, Scope, Support};
use crate::topics::tls;
use crate::{Notice, Origin};

const ENSEMBLE: &str = "it applies only to ensemble members";
const CLIENT: &str = "only clients and tools read it";

/// Returns one notice per reason, listing the affected keys, and one warning per unknown key.
pub fn diagnostics(settings: &Settings, is_member: bool) -> Vec<Notice> {
    let has_overrides = settings.file_entries().any(|it| it.origin == Origin::CommandLine);
    let mut diagnostics = Diagnostics { is_member, has_overrides, ..Diagnostics::default() };
    for setting in settings.file_entries() {
        match table::find(&setting.key) {
            Some(key) if matches!(key.scope, Scope::File(_)) => {
                diagnostics.check_known(key, &setting.key, &setting.value);
            }
            _ => {}
        }
    }

    for (name, property) in settings.properties().iter() {
        let in_file = matches!(property.origin, Origin::Line { .. });
        let written = if in_file { name.strip_prefix("zookeeper.").unwrap_or(name) } else { name };
        match table::find_property(name) {
            Some(key) => {
                diagnostics.check_known(key, written, &property.value);
                if let Some(text) = find_placeholder(key, &property.value) {
                    diagnostics.mistakes.push(property.warning(text));
                }
            }
            None if in_file => diagnostics.warn_unknown_key(written, &property.origin),
            None if is_jvm_property(name) => {}
            None => diagnostics.warn_unknown_property(written, &property.origin),
        }
    }

    diagnostics.into_notices()
}

/// The reason why a known key changes nothing on this server, if that is so.
pub(crate) fn why_without_effect(key: &Key, is_member: bool) -> Option<&'static str> {
    match key.support {
        Support::Implemented => None,
        Support::Ensemble => (!is_member).then_some(ENSEMBLE),
        Support::Client => Some(CLIENT),
        Support::Ignored(reason) | Support::Unsupported(reason) => Some(reason),
    }
}

/// Says what to write in place of an unknown key of `zoo.cfg`.
pub(crate) fn explain_unknown_key(key: &str) -> Option<String> {
    let hint = if key.starts_with(BYTE_ORDER_MARK) {
        "the file begins with a byte order mark; save it without".to_owned()
    } else if key.is_empty() {
        crate::settings::NO_KEY.to_owned()
    } else if key.contains('\0') {
        "the line is in UTF-16, as PowerShell's >> appends it; retype it".to_owned()
    } else if let Some(rest) = key.strip_prefix("zookeeper.") {
        format!("in this file the prefix is left out: write {rest}")
    } else if let Some(id) = misspelled_server_id(key) {
        format!("this line adds no member; write server.{id}, in lower case")
    } else if table::find_property(key).is_some() {
        format!("it works as -D{key} only, not in this file")
    } else {
        format!("did you mean {}?", suggest_key(key)?)
    };
    Some(hint)
}

#[derive(Default)]
struct Diagnostics {
    /// Whether the server is a member of an ensemble.
    is_member: bool,
    /// Whether the keys of `zoo.cfg` are on the command line.
    has_overrides: bool,
    by_reason: BTreeMap<&'static str, Vec<String>>,
    unsupported: BTreeMap<&'static str, Vec<String>>,
    mistakes: Vec<Notice>,
}

impl Diagnostics {
    fn check_known(&mut self, key: &Key, written: &str, value: &str) {
        let Some(reason) = why_without_effect(key, self.is_member) else { return };
        let keys = match key.support {
            Support::Unsupported(_) if !changes_nothing(key, value) => &mut self.unsupported,
            _ => &mut self.by_reason,
        };
        keys.entry(reason).or_default().push(written.to_owned());
    }

    /// ZooKeeper silently turns an unknown key into an unused property. Usually the key is
    /// misspelled.
    fn warn_unknown_key(&mut self, key: &str, origin: &Origin) {
        let hint = explain_unknown_key(key).unwrap_or_else(|| "it is ignored".to_owned());
        self.mistakes.push(Notice::warning(format!("{origin}: {key} is not a known key; {hint}")));
    }

    fn warn_unknown_property(&mut self, name: &str, origin: &Origin) {
        let hint = match name.strip_prefix("zookeeper.").filter(|key| table::find(key).is_some()) {
            Some(key) if self.has_overrides => &format!("write {key}=VALUE, without -D"),
            Some(_) => "it works in zoo.cfg only, without the prefix",
            None => "it is ignored",
        };
        self.mistakes.push(Notice::warning(format!("{origin}: -D{name} has no effect; {hint}")));
    }

    fn into_notices(self) -> Vec<Notice> {
        let grouped = self
            .by_reason
            .into_iter()
            .map(|(reason, keys)| Notice::note(format!("ignored: {} ({reason})", keys.join(", "))));
        let unsupported = self.unsupported.into_iter().map(|(reason, keys)| {
            Notice::warning(format!("not supported, and ignored: {} ({reason})", keys.join(", ")))
        });
        self.mistakes.into_iter().chain(unsupported).chain(grouped).collect()
    }
}

/// Recognizes a superuser that was copied from the manual without filling it in.
fn find_placeholder(key: &Key, value: &str) -> Option<&'static str> {
    let (_, hash) = value.split_once(':').filter(|_| key.name.ends_with("superDigest"))?;
    match hash.trim() {
        "DIGEST" | "PASSWORD" | "hash" => Some(
            "this is the manual's placeholder, so no password matches; write the digest of yours",
        ),
        // The digest of `super:PASSWORD`.
        "UOetC+p+nL8/irik5TzqjyWjAig=" => Some(
            "this is the digest of the manual's placeholder, so anyone can be the superuser; \
             choose a password of your own",
        ),
        _ => None,
    }
}

/// True if the value is a boolean that matches this server's fixed behavior.
fn changes_nothing(key: &Key, value: &str) -> bool {
    is_boolean(value) && is_true(value) == is_true(&key.default_value.to_string())
}

/// The number in a key such as `Server.1`, `server1` or `server_1`.
fn misspelled_server_id(key: &str) -> Option<u64> {
    let key = key.to_ascii_lowercase();
    key.strip_prefix("server")?.trim_start_matches(['s', '.', '_', '-']).parse().ok()
}

/// Returns a known key that differs from `key` only in case or by one edit.
fn suggest_key(key: &str) -> Option<String> {
    let keys =
        table::all().filter(|known| known.scope != Scope::Define && !known.name.ends_with('*'));
    keys.map(|known| known.name.to_owned()).chain(tls::known_keys()).find(|name| {
        name.eq_ignore_ascii_case(key) || (key.len() > 3 && strsim::levenshtein(name, key) == 1)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(text: &str, defined: &[(&str, &str)], expect: &[&str]) {
        let settings = crate::fixtures::settings(text, defined).expect("readable");
        let lines: Vec<String> =
            diagnostics(&settings, false).iter().map(ToString::to_string).collect();
        assert_eq!(lines, expect, "{text}");
    }

    #[test]
    fn keys_of_one_reason_share_a_line() {
        check(
            "dataDir=/d\ninitLimit=5\nclientPort=1\nsyncLimit=2",
            &[],
            &["ignored: initLimit, syncLimit (it applies only to ensemble members)"],
        );
    }

    #[test]
    fn a_key_that_would_change_what_java_does_gets_a_warning() {
        let reason = "(this ensemble feature is not implemented)";
        let warning =
            format!("not supported, and ignored: syncEnabled, forceSnapshotSync {reason}");
        check("syncEnabled=false\nforceSnapshotSync=true", &[], &[&warning]);
        let note = format!("ignored: syncEnabled, forceSnapshotSync {reason}");
        check("syncEnabled=true\nforceSnapshotSync=false", &[], &[&note]);
    }

    #[test]
    fn a_final_ctrl_z_is_named() {
        let warning = format!("zoo.cfg, line 2:  is not a known key; {}", crate::settings::NO_KEY);
        check("tickTime=1\r\n\x1a", &[], &[&warning]);
    }

    #[test]
    fn unknown_keys_get_hints() {
        check(
            "tickTme=1\nticktime=1\nsome.thing=2",
            &[],
            &[
                "zoo.cfg, line 3: some.thing is not a known key; it is ignored",
                "zoo.cfg, line 1: tickTme is not a known key; did you mean tickTime?",
                "zoo.cfg, line 2: ticktime is not a known key; did you mean tickTime?",
            ],
        );
        check(
            "ssl.server.truststore.location=/t",
            &[],
            &[
                "zoo.cfg, line 1: ssl.server.truststore.location is not a known key; did you mean ssl.server.trustStore.location?",
            ],
        );
        check(
            "zookeeper.snapCount=1\njute.maxbuffer=5",
            &[("zookeeper.tickTime", "5"), ("snapCount", "3")],
            &[
                "command line: -DsnapCount has no effect; it is ignored",
                "zoo.cfg, line 2: jute.maxbuffer is not a known key; it works as -Djute.maxbuffer only, not in this file",
                "command line: -Dzookeeper.tickTime has no effect; it works in zoo.cfg only, without the prefix",
                "zoo.cfg, line 1: zookeeper.snapCount is not a known key; in this file the prefix is left out: write snapCount",
            ],
        );
    }
}
