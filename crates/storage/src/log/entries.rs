use super::{LogEntryBytes, LogReader, LogStep};
use crate::error::Error;
use crate::read_ahead::{ReadAhead, read_ahead};

/// Some entries that follow each other in a file: their payloads one behind the other, and what of them is whose.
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
    /// Enough that passing them on costs nothing beside reading them, in bytes.
    const BYTES_MAX: usize = 256 << 10;

    /// Reads some; false if no whole one follows them.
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
    /// Reads entries in a thread of its own and gives them to `take`, up to where there is no whole one: what is there,
    /// [`step`](Self::step) tells.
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
