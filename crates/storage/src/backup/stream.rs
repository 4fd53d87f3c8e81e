//! Reads the logs of a backup, which are streams without padding.

use std::io::{self, Read};

use base::Zxid;
use wire::LogEntry;

use super::sequence::Sequence;
use crate::log::{END_OF_ENTRY, LogEntryBytes, MAGIC, PREFIX_LEN, VERSION, checksum};

/// The position in the logs of a backup.
#[derive(Clone, Copy)]
pub struct LogStream {
    sequence: Sequence,
}

impl LogStream {
    /// Starts after the snapshot with this zxid.
    #[must_use]
    pub fn after(snapshot: Zxid) -> LogStream {
        LogStream { sequence: Sequence::after(snapshot) }
    }

    /// The last transaction that was read, or else the snapshot's zxid.
    #[must_use]
    pub fn last(&self) -> Zxid {
        self.sequence.last()
    }

    /// Reads the next log, and passes each new transaction to `visit`.
    ///
    /// # Errors
    /// Returns an error if the stream fails, is damaged, or does not continue the earlier ones.
    pub fn read(
        &mut self,
        input: impl Read,
        visit: &mut dyn FnMut(&LogEntry<'_>),
    ) -> io::Result<()> {
        let mut input = io::BufReader::new(input);
        let mut header = [0; 16];
        input.read_exact(&mut header)?;
        if header[..4] != MAGIC || header[4..8] != VERSION {
            return Err(invalid("it is not a transaction log".into()));
        }

        let mut payload = Vec::new();
        while !io::BufRead::fill_buf(&mut input)?.is_empty() {
            let sum = self.read_payload(&mut input, &mut payload)?;
            let entry = self.sequence.accept(LogEntryBytes { offset: 0, payload: &payload, sum });
            let (entry, is_new) = entry.map_err(|(_, detail)| invalid(detail))?;
            if is_new {
                visit(&entry);
            }
        }
        Ok(())
    }

    /// Replaces `payload` with that of the next entry, and returns its verified checksum.
    fn read_payload(&self, input: &mut impl Read, payload: &mut Vec<u8>) -> io::Result<u64> {
        let mut prefix = [0; PREFIX_LEN];
        input.read_exact(&mut prefix)?;
        let [written @ .., a, b, c, d] = prefix;
        let length = u64::from(u32::from_be_bytes([a, b, c, d]));

        // The length may be damaged, so the buffer grows only as bytes arrive.
        payload.clear();
        let read = input.by_ref().take(length + 1).read_to_end(payload)?;
        let is_whole = read as u64 > length && payload.pop() == Some(END_OF_ENTRY);

        let sum = checksum(payload);
        if !is_whole || sum.to_be_bytes() != written {
            let last = self.sequence.last();
            return Err(invalid(format!("the entry after {last} fails its checksum")));
        }
        Ok(sum)
    }
}

fn invalid(text: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, text)
}
