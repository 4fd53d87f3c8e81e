//! Kerberos 5 as a SASL mechanism (RFC 4752 over RFC 4121), with the encryption types 17 to 20.

pub(crate) mod acceptor;
pub(crate) mod basics;
pub(crate) mod codec;
pub(crate) mod config;
pub(crate) mod initiator;
pub(crate) mod kdc;
pub(crate) mod keytab;
pub(crate) mod locator;
pub(crate) mod replay_cache;
mod request;
#[cfg(test)]
mod tests;
pub(crate) mod ticket_cache;
pub(crate) mod tickets;
pub(crate) mod transport;
#[cfg(test)]
mod transport_tests;
pub(crate) mod wrap;
