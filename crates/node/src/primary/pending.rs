//! Transactions that are prepared and not yet proposed, batched for group commit.

use alloc::vec::Vec;

use base::Zxid;
use bytes::Bytes;
use zab::LogPosition;

/// A batch of entries to append to the log. The shell reports `position` once they are durable.
#[derive(Clone, Debug)]
pub struct AppendBatch {
    /// The log position of the last entry.
    pub position: LogPosition,
    /// The concatenated payloads of the entries.
    pub bytes: Bytes,
    /// Each entry's zxid, and the offset in `bytes` at which its payload ends.
    pub entries: Vec<(Zxid, usize)>,
}

impl AppendBatch {
    /// The entries' payloads, in order.
    pub fn payloads(&self) -> impl Iterator<Item = &[u8]> + Clone {
        let mut start = 0;
        self.entries.iter().map(move |(_, end)| {
            let payload = &self.bytes[start..*end];
            start = *end;
            payload
        })
    }

    /// Removes the first `count` entries, and returns them.
    ///
    /// # Panics
    /// Panics if `count` is 0, or more than the batch has.
    #[must_use]
    pub fn split_to(&mut self, count: usize) -> AppendBatch {
        let entries = Vec::from_iter(self.entries.drain(..count));
        let (zxid, len) = entries[count - 1];
        self.entries.iter_mut().for_each(|(_, end)| *end -= len);

        let position = LogPosition { zxid, ..self.position };
        AppendBatch { position, bytes: self.bytes.split_to(len), entries }
    }

    /// The entries with their zxids, as slices of the batch.
    pub fn slices(&self) -> impl ExactSizeIterator<Item = (Zxid, Bytes)> {
        let mut start = 0;
        self.entries.iter().map(move |(zxid, end)| {
            let payload = self.bytes.slice(start..*end);
            start = *end;
            (*zxid, payload)
        })
    }
}

/// Collects entries for one [`AppendBatch`].
#[derive(Default)]
pub(crate) struct OpenBatch {
    bytes: Vec<u8>,
    entries: Vec<(Zxid, usize)>,
}

impl OpenBatch {
    /// Adds the entry whose payload `write` appends.
    pub(crate) fn add(&mut self, zxid: Zxid, write: impl FnOnce(&mut Vec<u8>)) {
        write(&mut self.bytes);
        self.entries.push((zxid, self.bytes.len()));
    }

    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Takes the entries, unless there are none.
    pub(crate) fn take(&mut self, generation: u64) -> Option<AppendBatch> {
        let (zxid, _) = *self.entries.last()?;
        Some(AppendBatch {
            position: LogPosition { generation, zxid },
            bytes: take_keeping_capacity(&mut self.bytes).into(),
            entries: take_keeping_capacity(&mut self.entries),
        })
    }
}

/// Takes the contents of a buffer, and leaves an empty one with room for as many items.
fn take_keeping_capacity<T>(buffer: &mut Vec<T>) -> Vec<T> {
    let empty = Vec::with_capacity(buffer.len());
    core::mem::replace(buffer, empty)
}
