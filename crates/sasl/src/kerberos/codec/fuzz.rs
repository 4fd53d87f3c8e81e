//! A fuzz entry and valid examples for each way in which foreign bytes reach the library. Decrypted
//! parts are passed as they are, because a fuzzer cannot encrypt.

use kerbcore::client::PA_ETYPE_INFO2;
use kerbcore::der::{encode_general_string, encode_integer, encode_sequence, explicit};
use kerbcore::types::{EncryptedData, PaData, encode_realm};

use super::encode::{message, no_flags};
use super::integers::to_signed;
use super::{
    Authenticator, Checksum, ENCTYPES, KerberosTime, Key, KrbError, PrincipalName, Ticket, decode,
    encode,
};

/// Takes the input as a ticket, which must survive its own encoding, and as its decrypted part.
pub fn ticket(bytes: &[u8]) {
    if let Ok(ticket) = decode::ticket(bytes) {
        assert_eq!(decode::ticket(&encode::ticket(&ticket)), Ok(ticket));
    }
    let _ = decode::ticket_part(bytes);
}

/// Valid inputs for [`ticket`].
pub fn ticket_examples() -> Vec<Vec<u8>> {
    let parts = example_keys().map(|key| ticket_part(&example_name(), &key, [0, 60]));
    [encode::ticket(&example_ticket())].into_iter().chain(parts).collect()
}

/// Takes the input as a decrypted authenticator, and answers it.
pub fn authenticator(bytes: &[u8]) {
    let Ok(received) = decode::authenticator(bytes) else { return };
    let subkey = received.subkey.as_ref().and_then(|key| Key::from_sent(key, &ENCTYPES).ok());
    if let Some(key) = subkey.or_else(|| example_keys().next()) {
        encode::reply(&key, &received, 1);
    }
}

/// Valid inputs for [`authenticator`], with a negative sequence number.
pub fn authenticator_examples() -> Vec<Vec<u8>> {
    let example = |key: Key| Authenticator {
        authenticator_vno: 5,
        crealm: "R".into(),
        cname: example_name(),
        cksum: Some(Checksum { cksumtype: 0x8003, checksum: vec![0; 24] }),
        cusec: 1,
        ctime: encode::time(0),
        subkey: Some(key.to_sent()),
        seq_number: Some(u32::MAX),
    };
    example_keys().map(|key| to_signed(&encode::authenticator(&example(key)), &[7])).collect()
}

/// Takes the input as a KDC's reply, and as its decrypted part.
pub fn kdc_reply(bytes: &[u8]) {
    let _ = (decode::kdc_reply(bytes), decode::kdc_reply_part(bytes, 1));
}

/// Valid inputs for [`kdc_reply`].
pub fn kdc_reply_examples() -> Vec<Vec<u8>> {
    let reply = [
        (0, encode_integer(5)),
        (1, encode_integer(11)),
        (2, example_methods()),
        (3, encode_realm("R")),
        (4, example_name().encode()),
        (5, encode::ticket(&example_ticket())),
        (6, to_signed(&example_ticket().enc_part.encode(), &[1])),
    ];

    let part = |key: Key| {
        [
            (0, key.to_sent().encode()),
            (1, encode_sequence(&[])),
            (2, encode_integer(1)),
            (4, no_flags()),
            (5, time(0)),
            (7, time(60)),
            (9, encode_realm("R")),
            (10, example_name().encode()),
        ]
    };

    let parts = example_keys().map(|key| message(25, &part(key)));
    [message(11, &reply)].into_iter().chain(parts).collect()
}

/// Takes the input as a KDC's error, and as the pre-authentication methods in one.
pub fn kdc_error(bytes: &[u8]) {
    let _ = (decode::kdc_error(bytes), decode::preauth_enctypes(bytes));
}

/// Valid inputs for [`kdc_error`].
pub fn kdc_error_examples() -> Vec<Vec<u8>> {
    let error = KrbError {
        stime: KerberosTime(encode::time(0)),
        susec: 0,
        error_code: 25,
        realm: "R".into(),
        sname: example_name(),
        e_text: Some("text".into()),
        e_data: Some(example_methods()),
    };
    vec![error.encode(), example_methods()]
}

/// The first byte selects an encryption type. The rest is taken as a ciphertext, as a sealed token,
/// and as the plaintext of both.
pub fn cipher(bytes: &[u8]) {
    let Some((&choice, bytes)) = bytes.split_first() else { return };
    let Some(key) = example_keys().nth(choice.into()) else { return };
    let _ = (key.decrypt(2, bytes), key.unseal(bytes), key.checksum(2, bytes));
    // A client has the session key, so it can put any content and header into a token.
    let usage = super::KG_USAGE_INITIATOR_SEAL;
    let sealed = key.encrypt(usage, bytes).cipher;
    assert_eq!(key.decrypt(usage, &sealed).as_deref(), Some(bytes));
    if let Some(header) = bytes.first_chunk::<16>() {
        key.unseal(&[header, &sealed[..]].concat());
    }
}

/// Valid inputs for [`cipher`].
pub fn cipher_examples() -> Vec<Vec<u8>> {
    (0..)
        .zip(example_keys())
        .map(|(choice, key)| [vec![choice], seal(&key, b"data")].concat())
        .collect()
}

/// An initiator's encrypted wrap token with the sequence number 0.
pub(crate) fn seal(key: &Key, data: &[u8]) -> Vec<u8> {
    kerbcore::gss::wrap(&key.0, 0, data, false, false)
}

/// The part of a ticket that a KDC of the realm `R` would encrypt.
pub(crate) fn ticket_part(client: &PrincipalName, key: &Key, [start, end]: [u64; 2]) -> Vec<u8> {
    let fields = [
        (0, no_flags()),
        (1, key.to_sent().encode()),
        (2, encode_realm("R")),
        (3, client.encode()),
        (4, encode_sequence(&[])),
        (5, time(start)),
        (7, time(end)),
    ];
    message(3, &fields)
}

/// A ticket-granting ticket with the key version of a read-only domain controller.
pub(crate) fn example_ticket() -> Ticket {
    let enc_part = EncryptedData { etype: 18, kvno: Some(0x9c40_0001), cipher: vec![0; 40] };
    Ticket { tkt_vno: 5, realm: "R".into(), sname: example_name(), enc_part }
}

/// One key of each encryption type.
pub(crate) fn example_keys() -> impl Iterator<Item = Key> {
    let sized = ENCTYPES.into_iter().zip([32, 16, 32, 16]);
    sized.flat_map(|(enctype, length)| Key::new(enctype, &[1; 32][..length], &ENCTYPES))
}

fn example_name() -> PrincipalName {
    PrincipalName { name_type: 2, name_string: vec!["krbtgt".into(), "R".into()] }
}

fn example_methods() -> Vec<u8> {
    let entry = [explicit(0, &encode_integer(18)), explicit(1, &encode_general_string("salt"))];
    let padata_value = encode_sequence(&encode_sequence(&entry.concat()));
    encode_sequence(&PaData { padata_type: PA_ETYPE_INFO2, padata_value }.encode())
}

fn time(seconds: u64) -> Vec<u8> {
    KerberosTime(encode::time(seconds)).encode()
}
