//! The wrap tokens (RFC 4121, 4.2.6.2) with which both sides agree on "no security layer".

use subtle::ConstantTimeEq;

use super::codec::{KG_USAGE_ACCEPTOR_SEAL, KG_USAGE_INITIATOR_SEAL, Key};
use crate::{Error, Result, bail};

/// The bit for "no security layer" in the first byte of the data (RFC 4752).
pub(crate) const NO_SECURITY_LAYER: u8 = 1;

const SEALED: u8 = 2;

/// The sender of a token. The value is the token's direction flag.
#[derive(Clone, Copy)]
pub(crate) enum Sender {
    Initiator = 0,
    Acceptor = 1,
}

/// One direction of a security context, which carries a single token.
#[derive(Clone)]
pub(crate) struct Channel {
    pub(crate) key: Key,
    pub(crate) sender: Sender,
    pub(crate) sequence: u32,
}

impl Channel {
    /// Returns a token with a checksum and without encryption.
    pub(crate) fn wrap(&self, data: &[u8]) -> Vec<u8> {
        let mut header = [5, 4, self.sender as u8, 0xff, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
        header[12..].copy_from_slice(&self.sequence.to_be_bytes());
        let checksum = self.checksum(header, data);
        header[5] = u8::try_from(checksum.len()).unwrap_or(u8::MAX);
        [&header, data, &checksum].concat()
    }

    /// Verifies a token and returns its data.
    pub(crate) fn verify(&self, token: &[u8]) -> Result<Vec<u8>> {
        let Some((header @ [5, 4, flags, 0xff, ..], body)) = token.split_first_chunk::<16>() else {
            bail!("malformed Kerberos wrap token");
        };
        // The direction keeps a peer from sending our own token back.
        if flags & 1 != self.sender as u8 || header[8..] != u64::from(self.sequence).to_be_bytes() {
            bail!("the Kerberos wrap token has the wrong direction or sequence number");
        }

        let data = match flags & SEALED {
            0 => self.verify_checksum(*header, body),
            _ => self.key.unseal(token),
        };
        data.ok_or_else(|| Error::new("the Kerberos wrap token has a wrong checksum"))
    }

    fn verify_checksum(&self, header: [u8; 16], body: &[u8]) -> Option<Vec<u8>> {
        let field = |at: usize| usize::from(u16::from_be_bytes([header[at], header[at + 1]]));
        let mut data = body.to_vec();
        data.rotate_left(field(6).checked_rem(body.len())?);
        let checksum = data.split_off(body.len().checked_sub(field(4))?);
        bool::from(self.checksum(header, &data).ct_eq(&checksum)).then_some(data)
    }

    /// The checksum covers the data, then the header without its two counts.
    fn checksum(&self, mut header: [u8; 16], data: &[u8]) -> Vec<u8> {
        header[4..8].fill(0);
        let usage = match self.sender {
            Sender::Initiator => KG_USAGE_INITIATOR_SEAL,
            Sender::Acceptor => KG_USAGE_ACCEPTOR_SEAL,
        };
        self.key.checksum(usage, &[data, &header].concat())
    }
}
