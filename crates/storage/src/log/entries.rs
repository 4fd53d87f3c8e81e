//! Reads log entries in batches on a read-ahead thread.

use super::{LogEntryBytes, LogReader, LogStep};
use crate::error::Error;
use crate::read_ahead::{ReadAhead, read_ahead};

/// Consecutive entries of one log file: their concatenated payloads, and the metadata of each.
#[derive(Default)]
pub(crate) struct EntryBatch {
    payloads: Vec<u8>,
    entries: Vec<ReadEntry>,
}

struct ReadEntry {
    offset: u64,
    len: usize,
    sum: u64,
}

impl EntryBatch {
    /// The batch size in bytes: large enough that the handover between threads is negligible.
    const BYTES_MAX: usize = 256 << 10;

    /// Fills the batch. Returns false if no complete entry follows it.
    fn fill(&mut self, reader: &mut LogReader) -> bool {
        while self.payloads.len() < Self::BYTES_MAX {
            let Ok(LogStep::Entry(entry)) = reader.step() else {
                return false;
            };
            let LogEntryBytes { offset, payload, sum } = entry;
            self.payloads.extend_from_slice(payload);
            self.entries.push(ReadEntry { offset, len: payload.len(), sum });
        }
        true
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = LogEntryBytes<'_>> + Clone {
        let mut rest = self.payloads.as_slice();
        self.entries.iter().map(move |entry| {
            let (payload, tail) = rest.split_at(entry.len);
            rest = tail;
            LogEntryBytes { offset: entry.offset, payload, sum: entry.sum }
        })
    }
}

impl LogReader {
    /// Reads entries on a separate thread and passes them to `consume` in batches. Stops where no
    /// complete entry follows; [`step`](Self::step) then reports why.
    pub(crate) fn read_batches(
        &mut self,
        consume: impl FnMut(&EntryBatch) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let path = self.path().to_owned();
        read_ahead(&path, |ahead| self.send_batches(ahead), consume)
    }

    fn send_batches(&mut self, ahead: &ReadAhead<EntryBatch>) {
        let mut has_more = true;
        while has_more {
            let mut entries = EntryBatch::default();
            has_more = entries.fill(self);
            if ahead.send(entries).is_err() {
                return;
            }
        }
    }
}
