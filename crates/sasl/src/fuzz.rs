//! Entry points for fuzzing, one per parser. None reads a file or uses the network.

use crate::names::NameMapping;
use crate::{Jaas, Service};

/// Parses the input as a JAAS file.
pub fn jaas(bytes: &[u8]) {
    let _ = Jaas::parse(&String::from_utf8_lossy(bytes), &|name| (name == "set").then(String::new));
}

/// Takes the input as each of the three DIGEST-MD5 messages.
pub fn digest(bytes: &[u8]) {
    let users = [("bob".into(), "password".into())].into();
    let _ = crate::digest::verify(Service::Client, "nonce", &users, bytes);
    let _ = crate::digest::respond(Service::Client, ("bob", "password"), "cnonce", bytes);
    let _ = crate::digest::verify_rspauth("0", bytes);
}

/// Takes the first line as a name, and the rest as `auth_to_local` rules.
pub fn auth_to_local(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let (name, rules) = text.split_once('\n').unwrap_or((&text, "DEFAULT"));
    if let Ok(mapping) = NameMapping::new(&|_| Some(rules.into()), Some("R")) {
        mapping.id(name);
    }
}
