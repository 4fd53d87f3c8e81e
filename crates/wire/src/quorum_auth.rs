//! The packets of SASL between servers, on the election and quorum ports (`QuorumAuthPacket`).

use alloc::vec::Vec;

use crate::jute::{Buffer, DecodeError, Limits, Reader, Record};

const MAGIC: i64 = 0x5f24_3501_3501_edcc;

/// The maximum length of a token, in bytes.
const TOKEN_BYTES_MAX: u32 = 64 << 10;

/// The state of the exchange. The connecting server always sends `InProgress`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QuorumAuthStatus {
    /// Another packet is expected.
    InProgress = 0,
    /// The connecting server has authenticated.
    Success = 1,
    /// The connecting server is refused.
    Error = -1,
}

/// One step of the exchange. It has no length prefix.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct QuorumAuthPacket<'a> {
    /// The state of the exchange.
    pub status: QuorumAuthStatus,
    /// The mechanism's token.
    pub token: Buffer<'a>,
}

impl<'a> QuorumAuthPacket<'a> {
    /// Whether `bytes` begin with such a packet. Returns `None` if they are too short to tell.
    #[must_use]
    pub fn is_next(bytes: &[u8]) -> Option<bool> {
        bytes.first_chunk().map(|first| i64::from_be_bytes(*first) == MAGIC)
    }

    /// Appends the packet to `out`.
    pub fn write(&self, out: &mut Vec<u8>) {
        MAGIC.write(out);
        (self.status as i32).write(out);
        self.token.write(out);
    }

    /// Reads a packet from the front of `bytes`, and returns it with its length. Returns `None` if
    /// it is incomplete.
    ///
    /// # Errors
    /// Returns an error if the magic number, the status or the token's length is invalid.
    pub fn read(bytes: &'a [u8]) -> Result<Option<(Self, usize)>, DecodeError> {
        let mut input = Reader::new(bytes, Limits::new(TOKEN_BYTES_MAX, 0));
        match Self::read_whole(&mut input) {
            Ok(packet) => Ok(Some((packet, bytes.len() - input.rest().len()))),
            Err(DecodeError::Truncated { .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn read_whole(input: &mut Reader<'a>) -> Result<Self, DecodeError> {
        let magic: i64 = input.read()?;
        if magic != MAGIC {
            let value = i32::try_from(magic >> 32).unwrap_or_default();
            return Err(DecodeError::Unknown { what: "SASL packet's magic number", value });
        }

        let status = match input.read::<i32>()? {
            0 => QuorumAuthStatus::InProgress,
            1 => QuorumAuthStatus::Success,
            -1 => QuorumAuthStatus::Error,
            value => return Err(DecodeError::Unknown { what: "SASL status", value }),
        };
        Ok(Self { status, token: input.buffer()? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SUCCESS: &[u8] = b"\x5f\x24\x35\x01\x35\x01\xed\xcc\0\0\0\x01\xff\xff\xff\xff";

    #[test]
    fn a_packet_has_javas_bytes() {
        let (packet, mut out) =
            (QuorumAuthPacket { status: QuorumAuthStatus::Success, token: None }, Vec::new());
        packet.write(&mut out);
        assert_eq!(out, SUCCESS);
        assert!(QuorumAuthPacket::read(SUCCESS) == Ok(Some((packet, 16))));
        assert!(QuorumAuthPacket::read(&SUCCESS[..15]) == Ok(None));
    }

    #[test]
    fn an_oversized_token_is_rejected_before_it_arrives() {
        assert!(QuorumAuthPacket::read(&[&SUCCESS[..12], &[0, 2, 0, 0]].concat()).is_err());
    }
}
