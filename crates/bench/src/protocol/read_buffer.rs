//! A socket read buffer that yields complete frames.

use std::io::{self, Read};

use crate::error::BenchError;
use crate::protocol::frame::{FRAME_HEADER_BYTES, first_frame};

/// Largest read size, which busy sockets use.
pub(crate) const READ_BYTES_MAX: usize = 64 * 1024;

/// Received bytes and the offset up to which they are consumed. For a frame longer than one read,
/// the buffer grows only as bytes arrive.
pub(crate) struct ReadBuffer {
    bytes: Vec<u8>,
    filled: usize,
    consumed: usize,
    read_bytes: usize,
}

impl ReadBuffer {
    /// Starts with reads of about `read_bytes`. The size doubles when a read fills the buffer.
    pub(crate) fn new(read_bytes: usize) -> Self {
        Self { bytes: Vec::new(), filled: 0, consumed: 0, read_bytes }
    }

    /// Reads until the socket is drained. Returns `false` at the end of the stream.
    pub(crate) fn fill(&mut self, socket: &mut impl Read) -> io::Result<bool> {
        loop {
            self.reserve();
            match socket.read(&mut self.bytes[self.filled..]) {
                Ok(0) => return Ok(false),
                Ok(count) => self.filled += count,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(true),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) => return Err(error),
            }

            // A short read drained the socket, and epoll reports later data, so no second call is
            // needed to see `WouldBlock`.
            if self.filled < self.bytes.len() {
                return Ok(true);
            }
            self.read_bytes = (self.read_bytes * 2).min(READ_BYTES_MAX);
        }
    }

    #[inline]
    pub(crate) fn next_frame(&mut self) -> Result<Option<&[u8]>, BenchError> {
        let unread = &self.bytes[self.consumed..self.filled];
        let frame = first_frame(unread)?;
        self.consumed += frame.map_or(0, |payload| FRAME_HEADER_BYTES + payload.len());
        Ok(frame)
    }

    /// Returns the unread bytes, and marks them as consumed.
    pub(crate) fn take_all(&mut self) -> &[u8] {
        &self.bytes[std::mem::replace(&mut self.consumed, self.filled)..self.filled]
    }

    fn reserve(&mut self) {
        self.bytes.copy_within(self.consumed..self.filled, 0);
        self.filled -= self.consumed;
        self.consumed = 0;
        if self.bytes.len() - self.filled < self.read_bytes / 2 {
            // Grow geometrically, so that a long frame is not copied on every read.
            let more = self.read_bytes.max(self.filled);
            self.bytes.resize(self.filled + more, 0);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;

    const READ_BYTES: usize = 1024;

    /// Returns one chunk per read, then `WouldBlock`.
    struct Chunks(VecDeque<Vec<u8>>);

    impl Read for Chunks {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            let chunk = self.0.pop_front().ok_or(io::ErrorKind::WouldBlock)?;
            buffer[..chunk.len()].copy_from_slice(&chunk);
            Ok(chunk.len())
        }
    }

    #[test]
    fn reassembles_frames_split_at_any_offset() {
        let stream = [&[0, 0, 0, 3][..], b"one", &[0, 0, 0, 0], &[0, 0, 0, 5], b"three"].concat();
        for cut in 0..=stream.len() {
            let (head, tail) = stream.split_at(cut);
            let mut input = ReadBuffer::new(READ_BYTES);
            let mut frames = Vec::new();
            for chunk in [head, tail].into_iter().filter(|chunk| !chunk.is_empty()) {
                assert!(input.fill(&mut Chunks([chunk.to_vec()].into())).unwrap());
                while let Some(frame) = input.next_frame().unwrap() {
                    frames.push(frame.to_vec());
                }
            }
            assert_eq!(frames, [&b"one"[..], b"", b"three"], "cut at {cut}");
        }
    }

    #[test]
    fn a_frame_longer_than_one_read_grows_the_buffer() {
        let body = vec![7; 30 * READ_BYTES];
        let stream = [&u32::try_from(body.len()).unwrap().to_be_bytes()[..], &body].concat();
        let mut input = ReadBuffer::new(READ_BYTES);
        for chunk in stream.chunks(READ_BYTES / 3) {
            assert!(input.next_frame().unwrap().is_none());
            assert!(input.fill(&mut Chunks([chunk.to_vec()].into())).unwrap());
        }
        assert_eq!(input.next_frame().unwrap(), Some(&body[..]));
    }

    #[test]
    fn reports_end_of_stream() {
        assert!(!ReadBuffer::new(READ_BYTES).fill(&mut io::empty()).unwrap());
    }
}
