//! The send buffer of client connections and peer links.

use std::io::{self, ErrorKind, IoSlice};
use std::net::Shutdown;

/// The sending side of a connection: a `Transport`, or a fake in tests.
pub(crate) trait Socket {
    /// Writes without blocking. After `WouldBlock`, the next write must start with the same bytes.
    fn try_write(&self, bytes: &[u8]) -> io::Result<usize>;

    /// Like [`Socket::try_write`], for several slices of which the first is not empty.
    fn try_write_vectored(&self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        self.try_write(&slices[0])
    }

    /// Ends the stream after the bytes written so far.
    fn shutdown(&self, how: Shutdown);
}

/// Buffered output, and how much of it has been written to the socket.
#[derive(Debug, Default)]
pub(crate) struct SendBuffer {
    pub(crate) bytes: Vec<u8>,
    sent: usize,
}

impl From<Vec<u8>> for SendBuffer {
    fn from(bytes: Vec<u8>) -> SendBuffer {
        SendBuffer { bytes, sent: 0 }
    }
}

impl SendBuffer {
    pub(crate) fn len(&self) -> usize {
        self.bytes.len() - self.sent
    }

    pub(crate) fn unsent(&self) -> &[u8] {
        &self.bytes[self.sent..]
    }

    /// Records that this many more bytes are sent.
    pub(crate) fn advance(&mut self, bytes: usize) {
        self.sent += bytes;
    }

    /// Writes as much as the socket accepts. Returns true if that was everything.
    pub(crate) fn write_to(&mut self, socket: &impl Socket) -> io::Result<bool> {
        while self.len() > 0 {
            match socket.try_write(self.unsent()) {
                Ok(0) => return Err(ErrorKind::WriteZero.into()),
                Ok(written) => self.sent += written,
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(false),
                Err(error) => return Err(error),
            }
        }
        Ok(true)
    }

    /// Discards the sent prefix once it is at least half of the buffer, because a client that reads
    /// steadily may never drain it. The cost is amortized to one move per byte.
    pub(crate) fn compact(&mut self) {
        if self.sent >= self.len() {
            self.bytes.drain(..std::mem::take(&mut self.sent));
        }
    }

    /// Frees most unused capacity beyond `spare_bytes`, because the memory limits count only the
    /// length.
    pub(crate) fn shrink(&mut self, spare_bytes: usize) {
        self.bytes.shrink_to(4 * self.bytes.len() + spare_bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buffer_stays_small_for_slightly_lagging_client() {
        let mut unsent = SendBuffer::default();
        unsent.bytes.extend([0; 100]);
        for round in 1..1000u16 {
            unsent.bytes.extend(round.to_be_bytes().repeat(50));
            unsent.sent += 100;
            unsent.compact();
            assert!(unsent.len() == 100 && unsent.bytes.len() <= 200);
            assert_eq!(unsent.unsent(), round.to_be_bytes().repeat(50));
        }
    }
}
