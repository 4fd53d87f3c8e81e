//! Kerberos messages and cryptography. This is the only module that uses `kerbcore`, a young library
//! that reads a client's bytes before the client is authenticated.
//!
//! Foreign bytes reach the library only through [`Key`] and the functions of [`decode`], and [`fuzz`]
//! has an entry for each. Its higher layers are not used, because in 0.3.0 they do not fit: its
//! unsealed wrap tokens do not follow RFC 4121, its TGS requests lack types 19 and 20, and its
//! acceptor can panic on a malformed time.

pub(crate) mod decode;
pub(crate) mod encode;
pub(crate) mod fuzz;
mod integers;
mod key;
#[cfg(test)]
mod tests;

// Plain records and the constants of RFC 4120 and RFC 4121.
pub(crate) use kerbcore::acceptor::{ApReq, Authenticator, EncTicketPart, KU_TICKET};
pub(crate) use kerbcore::client::{
    AP_OPTS_MUTUAL_REQUIRED, EncKdcRepPart, KDC_OPT_RENEW, KU_AP_REQ_AUTH, KU_AS_REP_ENC_PART,
    KU_TGS_REP_ENC_PART, NT_PRINCIPAL, NT_SRV_INST,
};
pub(crate) use kerbcore::messages::{KdcRep, KdcReq, KdcReqBody, KrbError, Ticket};
pub(crate) use kerbcore::types::{Checksum, EncryptionKey, KerberosTime, PrincipalName};
pub(crate) use kerbcore::{KG_USAGE_ACCEPTOR_SEAL, KG_USAGE_INITIATOR_SEAL};

pub(crate) use self::key::{ENCTYPES, Key, check_enctype};
