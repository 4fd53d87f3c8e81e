//! The end of a reply with a large value, which an outbox can send without copying it.

use alloc::vec::Vec;

use bytes::Bytes;
use tree::NodeRef;
use wire::{Record, ReplyHeader, Stat};

/// A smaller value is copied, which costs less than a TLS record and a write of its own.
const VALUE_BYTES_MIN: usize = 64 << 10;

/// The wire size of a reply header and the length of a value.
const HEAD_BYTES: usize = 20;

/// The wire size of a stat.
pub(super) const STAT_BYTES: usize = 68;

/// What must follow the bytes that a getData has appended, before any other output.
#[derive(Debug)]
pub struct ReplyTail {
    /// The znode's data, shared with the tree.
    pub value: Bytes,
    /// The znode's stat, which ends the reply.
    pub stat: Stat,
}

impl ReplyTail {
    /// Appends a reply up to the znode's data, if that is large.
    #[inline]
    pub(super) fn begin(
        header: ReplyHeader,
        node: NodeRef<'_>,
        out: &mut Vec<u8>,
    ) -> Option<ReplyTail> {
        let len = node.data().map(<[u8]>::len).filter(|len| *len >= VALUE_BYTES_MIN)?;
        let value = node.shared_data()?;
        let value_len = i32::try_from(len).ok()?;
        let frame_len = i32::try_from(HEAD_BYTES + len + STAT_BYTES);

        frame_len.ok()?.write(out);
        header.write(out);
        value_len.write(out);
        Some(ReplyTail { value, stat: node.stat() })
    }

    /// The number of bytes that complete the reply.
    #[must_use]
    pub fn wire_bytes(&self) -> usize {
        self.value.len() + STAT_BYTES
    }

    /// Completes the reply with a copy of the value.
    pub fn write(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.value);
        self.stat.write(out);
    }
}
