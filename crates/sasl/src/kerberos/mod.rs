//! Kerberos 5 as a SASL mechanism (RFC 4752 over RFC 4121), with the encryption types 17 to 20.
//!
//! `kerbcore` supplies the cryptography and the DER. Its higher layers are not used, because in
//! 0.3.0 they do not fit: its unsealed wrap tokens do not follow RFC 4121, its TGS requests lack
//! types 19 and 20, and its acceptor can panic on a malformed time.

pub(crate) mod acceptor;
pub(crate) mod basics;
pub(crate) mod config;
pub(crate) mod initiator;
pub(crate) mod kdc;
pub(crate) mod keytab;
pub(crate) mod replay_cache;
#[cfg(test)]
mod tests;
pub(crate) mod ticket_cache;
pub(crate) mod tickets;
pub(crate) mod transport;
pub(crate) mod wrap;
