//! Entry points for fuzzing, one per parser. None reads a file or uses the network.

use crate::kerberos::basics::{Credential, Principal, parse_time};
pub use crate::kerberos::codec::fuzz::{
    authenticator, authenticator_examples, cipher, cipher_examples, kdc_error, kdc_error_examples,
    kdc_reply, kdc_reply_examples, ticket, ticket_examples,
};
use crate::kerberos::codec::fuzz::{example_keys, example_ticket, seal};
use crate::kerberos::codec::{Key, decode, encode};
use crate::kerberos::config::Config;
use crate::kerberos::wrap::{Channel, Sender};
use crate::kerberos::{self as krb, initiator};
use crate::names::NameMapping;
use crate::{Jaas, Service};

/// Parses the input as a JAAS file.
pub fn jaas(bytes: &[u8]) {
    let _ = Jaas::parse(bytes, &|name| (name == "set").then(String::new));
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

/// Parses the input as a krb5.conf, without following includes.
pub fn krb5_conf(bytes: &[u8]) {
    let mut config = Config::default();
    let _ = config.parse(&String::from_utf8_lossy(bytes), |_, _| Ok(()));
    let _ = (config.kdcs("R"), config.realm_of_host("a.test"));
    let _ = (config.clock_skew_seconds(), config.enctypes("permitted_enctypes"));
}

/// Parses the input as a keytab.
pub fn keytab(bytes: &[u8]) {
    krb::keytab::parse(bytes, &Principal::tgs("R", "R"));
}

/// A valid input for [`keytab()`], with a deleted entry.
pub fn keytab_examples() -> Vec<Vec<u8>> {
    let file =
        |it: Credential| [vec![5, 2, 255, 255, 255, 255, 0], keytab_record(&it.server, &it.key)];
    example_credential().map(|credential| file(credential).concat()).into_iter().collect()
}

/// Parses the input as a ticket cache.
pub fn ticket_cache(bytes: &[u8]) {
    krb::ticket_cache::parse(bytes);
}

/// A valid input for [`ticket_cache`].
pub fn ticket_cache_examples() -> Vec<Vec<u8>> {
    let Some(Credential { server, ticket, key, .. }) = example_credential() else {
        return Vec::new();
    };
    let name = [vec![0; 4], encode_principal(&server, 4)].concat();
    let key = counted(key.bytes(), 4);
    let ticket = counted(&encode::ticket(&ticket), 4);
    vec![
        [&[5, 4, 0, 0][..], &name, &name, &name, &[0, 18], &key, &[0; 29], &ticket, &[0; 4]]
            .concat(),
    ]
}

/// Takes the input as a client's first token, as a time and as a wrap token.
pub fn kerberos(bytes: &[u8]) {
    let _ = decode::request(bytes);
    let _ = parse_time(&String::from_utf8_lossy(bytes));
    if let Some(credential) = example_credential() {
        let _ = example_channel(credential).verify(bytes);
    }
}

/// Valid inputs for [`kerberos()`].
pub fn kerberos_examples() -> Vec<Vec<u8>> {
    let Some(credential) = example_credential() else { return Vec::new() };
    let request = initiator::Exchange::start(&credential).map(|(_, token)| token);
    let sealed = seal(&credential.key, b"data");
    let others = [sealed, example_channel(credential).wrap(b"data"), b"20260101000000Z".into()];
    request.into_iter().chain(others).collect()
}

fn example_channel(credential: Credential) -> Channel {
    Channel { key: credential.key, sender: Sender::Initiator, sequence: 0 }
}

fn example_credential() -> Option<Credential> {
    let server = Principal::tgs("R", "R");
    let ticket = example_ticket();
    let key = example_keys().next()?;
    Some(Credential {
        client: server.clone(),
        server,
        ticket,
        key,
        start: 0,
        end: 0,
        renew_until: 0,
    })
}

/// Encodes an entry of a keytab, with key version 1.
pub(crate) fn keytab_record(owner: &Principal, key: &Key) -> Vec<u8> {
    let enctype = &key.enctype().to_be_bytes()[2..];
    counted(
        &[&encode_principal(owner, 2), &[0; 8][..], &[1], enctype, &counted(key.bytes(), 2)]
            .concat(),
        4,
    )
}

fn encode_principal(principal: &Principal, width: usize) -> Vec<u8> {
    let parts = [&principal.realm].into_iter().chain(&principal.components);
    let parts = parts.flat_map(|part| counted(part.as_bytes(), width));
    number(principal.components.len(), width).into_iter().chain(parts).collect()
}

fn counted(bytes: &[u8], width: usize) -> Vec<u8> {
    [&number(bytes.len(), width), bytes].concat()
}

fn number(value: usize, width: usize) -> Vec<u8> {
    (value as u64).to_be_bytes()[8 - width..].into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_examples_are_valid() {
        let entries = krb::keytab::parse(&keytab_examples()[0], &Principal::tgs("R", "R"));
        assert_eq!(entries.unwrap().len(), 1);
        assert!(krb::ticket_cache::parse(&ticket_cache_examples()[0]).is_some());
        let messages = kerberos_examples();
        assert!(decode::request(&messages[0]).is_ok());
        for token in &messages[1..3] {
            assert_eq!(
                example_channel(example_credential().unwrap()).verify(token).unwrap(),
                b"data"
            );
        }
    }
}
