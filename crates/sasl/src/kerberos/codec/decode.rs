//! Decodes what a peer, a KDC or a ticket cache supplies.

use kerbcore::acceptor::{parse_ap_req, parse_authenticator, parse_enc_ticket_part};
use kerbcore::client::{PA_ETYPE_INFO2, parse_etype_info2, verify_kdc_rep};
use kerbcore::der::{self, Der, DerError, TAG_SEQUENCE};
use kerbcore::gss::{TOK_ID_AP_REQ, parse_initial_context_token};
use kerbcore::types::PaData;

use super::integers::{KEY_VERSION, to_unsigned};
use super::{ApReq, Authenticator, EncKdcRepPart, EncTicketPart, KdcRep, KrbError, Ticket};
use crate::{Error, Result, bail};

fn malformed(what: &'static str) -> impl Fn(DerError) -> Error {
    move |error| Error::new(format!("malformed Kerberos {what} ({error})"))
}

/// Makes the key version of the ticket in field number `field` unsigned.
fn with_unsigned_ticket(message: &[u8], field: u8) -> Vec<u8> {
    to_unsigned(message, &[&[field][..], &KEY_VERSION].concat())
}

/// Decodes a client's first token.
pub(crate) fn request(token: &[u8]) -> Result<ApReq> {
    match parse_initial_context_token(token) {
        Ok((TOK_ID_AP_REQ, request)) => {
            parse_ap_req(&with_unsigned_ticket(&request, 3)).map_err(malformed("AP-REQ"))
        }
        _ if token.is_empty() => bail!("the peer uses DIGEST-MD5, and this server Kerberos"),
        _ => bail!("the first token is not a Kerberos AP-REQ"),
    }
}

pub(crate) fn ticket(bytes: &[u8]) -> Result<Ticket> {
    Ticket::decode(&to_unsigned(bytes, &KEY_VERSION)).map_err(malformed("ticket"))
}

/// Decodes the decrypted part of a ticket.
pub(crate) fn ticket_part(plain: &[u8]) -> Result<EncTicketPart> {
    parse_enc_ticket_part(plain).map_err(malformed("ticket"))
}

pub(crate) fn authenticator(plain: &[u8]) -> Result<Authenticator> {
    const SEQUENCE_NUMBER: [u8; 1] = [7];
    parse_authenticator(&to_unsigned(plain, &SEQUENCE_NUMBER)).map_err(malformed("authenticator"))
}

pub(crate) fn kdc_reply(reply: &[u8]) -> Result<KdcRep> {
    const OWN_KEY_VERSION: [u8; 2] = [6, 1];
    let reply = to_unsigned(&with_unsigned_ticket(reply, 5), &OWN_KEY_VERSION);
    KdcRep::decode(&reply).map_err(malformed("KDC reply"))
}

/// Decodes the decrypted part of a KDC's reply, which must carry the request's nonce.
pub(crate) fn kdc_reply_part(plain: &[u8], nonce: u32) -> Result<EncKdcRepPart> {
    verify_kdc_rep(plain, nonce).map_err(malformed("KDC reply"))
}

/// Returns `None` if the reply is not an error.
pub(crate) fn kdc_error(reply: &[u8]) -> Option<KrbError> {
    KrbError::decode(reply).ok()
}

/// The encryption types that a KDC offers for pre-authentication.
pub(crate) fn preauth_enctypes(method_data: &[u8]) -> Option<Vec<i32>> {
    let mut methods = Der::new(der::one_or(method_data, TAG_SEQUENCE).ok()?);
    loop {
        let method = der::encode_sequence(methods.expect(TAG_SEQUENCE).ok()?);
        let method = PaData::decode(&method).ok()?;
        if method.padata_type == PA_ETYPE_INFO2 {
            let entries = parse_etype_info2(&method.padata_value).ok()?;
            return Some(entries.iter().map(|entry| entry.etype).collect());
        }
    }
}
