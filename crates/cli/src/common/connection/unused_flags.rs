//! Decides which of the JVM's flags deserve a warning if a client does not use them.
//!
//! The variables also carry settings for logging, for servers and for other programs. A warning
//! about those would appear with every command, and hide the one that matters.

use formats::protection::looks_like_protection;

/// The variable that only clients read, and the one that they share with the server.
pub(super) const CLIENT_VARIABLE: &str = "CLIENT_JVMFLAGS";
pub(super) const SHARED_VARIABLE: &str = "JVMFLAGS";

/// How the keys begin that give a client its identity or its trust, after `zookeeper.`.
const IDENTITY_KEYS: [&str; 5] =
    ["ssl.keyStore", "ssl.client.keyStore", "ssl.trustStore", "sasl.client", "server.principal"];

/// How the keys begin that only the accepting side reads, after `ssl.`.
const SERVER_TLS_KEYS: [&str; 6] = [
    "quorum.",
    "server.",
    "authProvider",
    "clientAuth",
    "clientHostnameVerification",
    "handshakeDetection",
];

/// How the JVM's own keys begin, and those of them that its TLS clients read.
const JVM_KEYS: [&str; 6] = ["java.", "javax.", "jdk.", "sun.", "com.sun.", "https."];
const JVM_TLS_KEYS: [&str; 3] = ["javax.net.ssl.keyStore", "jdk.tls.client.", "com.sun.net.ssl."];

/// True if a client that ignores `key`, from the variable `source`, may lack a protection.
pub(super) fn deserves_warning(key: &str, source: &str, has_tls: bool) -> bool {
    let is_known = || config::table::find_property(key).is_some();

    let Some(name) = key.strip_prefix("zookeeper.") else {
        if begins_with_any(key, &JVM_KEYS) {
            return has_tls && begins_with_any(key, &JVM_TLS_KEYS);
        }
        // The prefix may be missing or misspelled, unless the variable is for all of a host's JVMs.
        let is_for_zookeeper = [CLIENT_VARIABLE, SHARED_VARIABLE].contains(&source);
        return is_for_zookeeper && looks_like_protection(key) && !is_known();
    };

    if begins_with_any(name, &IDENTITY_KEYS) {
        return true;
    }
    match name.strip_prefix("ssl.") {
        Some(_) if !is_known() => true,
        Some(name) => source == CLIENT_VARIABLE && !begins_with_any(name, &SERVER_TLS_KEYS),
        None => looks_like_protection(name) && !is_known(),
    }
}

fn begins_with_any(key: &str, prefixes: &[&str]) -> bool {
    prefixes.iter().any(|prefix| key.starts_with(prefix))
}
