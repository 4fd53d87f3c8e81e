//! The client's side of GSSAPI, in Java's form: without an AP-REP. The server's wrap token
//! authenticates it, because only the service can read the new subkey in the authenticator.

use super::acceptor::GSS_CHECKSUM;
use super::basics::{Credential, random_number};
use super::codec::{Authenticator, Checksum, ENCTYPES, EncryptionKey, Key, encode};
use super::wrap::{Channel, NO_SECURITY_LAYER, Sender};
use crate::{Result, bail, random};

/// The GSS-API flags for confidentiality and integrity, without mutual authentication.
const FLAGS: u8 = 0x30;

/// An exchange that waits for the server's wrap token.
pub(crate) struct Exchange {
    client: String,
    from_server: Channel,
}

impl Exchange {
    /// Returns the exchange and its first token.
    pub(crate) fn start(credential: &Credential) -> Result<(Self, Vec<u8>)> {
        let Credential { client, ticket, key, .. } = credential;
        let keyvalue = random::<32>()?[..key.bytes().len()].to_vec();
        let subkey = EncryptionKey { keytype: key.enctype(), keyvalue };

        // The length of the channel bindings, 16 zero bytes for none, and the flags.
        let checksum = [&[16, 0, 0, 0][..], &[0; 16], &[FLAGS, 0, 0, 0]].concat();
        let sequence = random_number()?;
        let from_server = Channel {
            key: Key::from_sent(&subkey, &ENCTYPES)?,
            sender: Sender::Acceptor,
            sequence,
        };

        let authenticator = Authenticator {
            cksum: Some(Checksum { cksumtype: GSS_CHECKSUM, checksum }),
            subkey: Some(subkey),
            seq_number: Some(sequence),
            ..credential.authenticator()
        };

        let exchange = Self { client: client.to_string(), from_server };
        Ok((exchange, encode::request(ticket, key, &authenticator)))
    }

    /// Verifies the server's wrap token, and returns the client's last token.
    pub(crate) fn finish(self, token: &[u8]) -> Result<Vec<u8>> {
        if token.starts_with(b"realm=") {
            bail!("the server uses DIGEST-MD5, and this login Kerberos");
        }
        match self.from_server.verify(token)?[..] {
            [layers, _, _, _] if layers & NO_SECURITY_LAYER != 0 => {}
            _ => bail!("the server requires a security layer; only qop=auth is supported"),
        }
        let to_server = Channel { sender: Sender::Initiator, ..self.from_server };
        Ok(to_server.wrap(&[&[NO_SECURITY_LAYER, 0, 0, 0], self.client.as_bytes()].concat()))
    }
}
