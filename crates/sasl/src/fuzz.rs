//! Entry points for fuzzing, one per parser. None reads a file or uses the network.

use kerbcore::KerberosKey;
use kerbcore::messages::Ticket;
use kerbcore::types::EncryptedData;

use crate::kerberos::basics::{Credential, ENCTYPES, Principal, key, parse_time};
use crate::kerberos::config::Config;
use crate::kerberos::wrap::{Channel, Sender};
use crate::kerberos::{self as krb, acceptor, initiator, kdc};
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
    let (key, ticket) = (counted(key.key(), 4), counted(&ticket.encode(), 4));
    vec![
        [&[5, 4, 0, 0][..], &name, &name, &name, &[0, 18], &key, &[0; 29], &ticket, &[0; 4]]
            .concat(),
    ]
}

/// Takes the input as each Kerberos message that a peer or a KDC sends, encrypted or not.
pub fn kerberos(bytes: &[u8]) {
    let _ = (acceptor::parse_request(bytes), kdc::parse_reply(bytes), kdc::preauth_enctypes(bytes));
    let _ = kerbcore::acceptor::parse_authenticator(bytes);
    let _ = kerbcore::acceptor::parse_enc_ticket_part(bytes);
    let _ = kerbcore::client::parse_enc_kdc_rep_part(bytes);
    let _ = parse_time(&String::from_utf8_lossy(bytes));
    if let Some(credential) = example_credential() {
        let _ = example_channel(credential).verify(bytes);
    }
}

/// Valid inputs for [`kerberos()`].
pub fn kerberos_examples() -> Vec<Vec<u8>> {
    let Some(credential) = example_credential() else { return Vec::new() };
    let request = initiator::Exchange::start(&credential).map(|(_, token)| token);
    let sealed = kerbcore::gss::wrap(&credential.key, 0, b"data", false, false);
    let others = [sealed, example_channel(credential).wrap(b"data"), b"20260101000000Z".into()];
    request.into_iter().chain(others).collect()
}

fn example_channel(credential: Credential) -> Channel {
    Channel { key: credential.key, sender: Sender::Initiator, sequence: 0 }
}

fn example_credential() -> Option<Credential> {
    let server = Principal::tgs("R", "R");
    let enc_part = EncryptedData { etype: 18, kvno: Some(1), cipher: vec![0; 40] };
    let ticket = Ticket { tkt_vno: 5, realm: "R".into(), sname: server.name(), enc_part };
    let key = key(18, &[0; 32], &ENCTYPES).ok()?;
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
pub(crate) fn keytab_record(owner: &Principal, key: &KerberosKey) -> Vec<u8> {
    let enctype = &key.enctype().to_i32().to_be_bytes()[2..];
    counted(
        &[&encode_principal(owner, 2), &[0; 8][..], &[1], enctype, &counted(key.key(), 2)].concat(),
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
        assert!(acceptor::parse_request(&messages[0]).is_ok());
        for token in &messages[1..3] {
            assert_eq!(
                example_channel(example_credential().unwrap()).verify(token).unwrap(),
                b"data"
            );
        }
    }
}
