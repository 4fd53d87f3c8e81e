//! Encodes the messages that a client or a server sends.

use kerbcore::acceptor::build_ap_rep;
use kerbcore::client::{
    KU_AS_REQ_PA_ENC_TS, KU_TGS_REQ_AUTH, KU_TGS_REQ_AUTH_CKSUM, PA_TGS_REQ, encode_pa_enc_ts_enc,
    pa_enc_timestamp, unix_to_kerberos_time,
};
use kerbcore::der::{self, TAG_BIT_STRING, encode_integer};
use kerbcore::gss::{TOK_ID_AP_REP, TOK_ID_AP_REQ, initial_context_token};
use kerbcore::types::{PaData, encode_realm};

use super::integers::{KEY_VERSION, to_signed};
use super::{
    Authenticator, Checksum, EncryptionKey, KU_AP_REQ_AUTH, KdcReq, KdcReqBody, KerberosTime, Key,
    Ticket,
};

/// Formats Unix seconds as `YYYYMMDDHHMMSSZ`.
pub(crate) fn time(seconds: u64) -> String {
    unix_to_kerberos_time(seconds)
}

/// Encodes `[APPLICATION tag] SEQUENCE` of fields with their context tags.
pub(super) fn message(tag: u8, fields: &[(u8, Vec<u8>)]) -> Vec<u8> {
    let fields: Vec<u8> =
        fields.iter().flat_map(|(tag, field)| der::explicit(*tag, field)).collect();
    der::application(tag, &der::encode_sequence(&fields))
}

pub(super) fn no_flags() -> Vec<u8> {
    der::tlv(TAG_BIT_STRING, &[0; 5])
}

pub(crate) fn ticket(ticket: &Ticket) -> Vec<u8> {
    to_signed(&ticket.encode(), &KEY_VERSION)
}

pub(super) fn authenticator(sent: &Authenticator) -> Vec<u8> {
    let fields = [
        Some(encode_integer(sent.authenticator_vno.into())),
        Some(encode_realm(&sent.crealm)),
        Some(sent.cname.encode()),
        sent.cksum.as_ref().map(Checksum::encode),
        Some(encode_integer(sent.cusec.into())),
        Some(KerberosTime(sent.ctime.clone()).encode()),
        sent.subkey.as_ref().map(EncryptionKey::encode),
        sent.seq_number.map(|number| encode_integer(number.into())),
    ];
    let fields = (0..).zip(fields).filter_map(|(tag, field)| Some((tag, field?)));
    message(2, &fields.collect::<Vec<_>>())
}

fn ap_req(presented: &Ticket, key: &Key, usage: u32, sent: &Authenticator) -> Vec<u8> {
    let fields = [
        (0, encode_integer(5)),
        (1, encode_integer(14)),
        (2, no_flags()),
        (3, ticket(presented)),
        (4, key.encrypt(usage, &authenticator(sent)).encode()),
    ];
    message(14, &fields)
}

/// A client's first token. `key` is the ticket's session key.
pub(crate) fn request(ticket: &Ticket, key: &Key, sent: &Authenticator) -> Vec<u8> {
    initial_context_token(TOK_ID_AP_REQ, &ap_req(ticket, key, KU_AP_REQ_AUTH, sent))
}

/// The token with which a server answers a request for mutual authentication.
pub(crate) fn reply(key: &Key, received: &Authenticator, sequence: u32) -> Vec<u8> {
    initial_context_token(TOK_ID_AP_REP, &build_ap_rep(&key.0, received, None, Some(sequence)))
}

pub(crate) fn kdc_request(request: &KdcReq) -> Vec<u8> {
    request.encode()
}

/// The pre-authentication of a login: the time, encrypted with a long-term key.
pub(crate) fn timestamp_preauth(key: &Key, (time, micros): (String, i32)) -> PaData {
    pa_enc_timestamp(&key.encrypt(KU_AS_REQ_PA_ENC_TS, &encode_pa_enc_ts_enc(&time, micros)))
}

/// The pre-authentication that presents a ticket-granting ticket and signs the request's body.
pub(crate) fn ticket_preauth(
    tgt: &Ticket,
    key: &Key,
    sent: Authenticator,
    body: &KdcReqBody,
) -> PaData {
    // The checksum types of RFC 8009 have the numbers of their encryption types.
    let cksumtype = key.0.enctype().authenticator_cksumtype().unwrap_or(key.enctype());
    let checksum = key.checksum(KU_TGS_REQ_AUTH_CKSUM, &body.encode());
    let sent = Authenticator { cksum: Some(Checksum { cksumtype, checksum }), ..sent };
    PaData { padata_type: PA_TGS_REQ, padata_value: ap_req(tgt, key, KU_TGS_REQ_AUTH, &sent) }
}
