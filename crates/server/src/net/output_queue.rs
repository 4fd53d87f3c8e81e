//! The output that precedes a client's current send buffer: full buffers, and large values that it
//! shares with the tree.

use std::collections::{BTreeMap, VecDeque};
use std::io::{self, ErrorKind, IoSlice};

use bytes::{Buf, Bytes};

use crate::net::send_buffer::{SendBuffer, Socket};

/// The most parts in one write to the socket.
const WRITE_PARTS_MAX: usize = 16;

/// An upper estimate of the memory that a reference to a value takes, with the buffer before it.
const REFERENCE_BYTES: usize = 256;

#[derive(Debug)]
enum Part {
    Buffer(SendBuffer),
    Value { unsent: Bytes, place: Place },
}

/// The address and the length of a value. No other value gets them while it is referenced.
type Place = (usize, usize);

impl Part {
    fn unsent(&self) -> &[u8] {
        match self {
            Part::Buffer(buffer) => buffer.unsent(),
            Part::Value { unsent, .. } => unsent,
        }
    }
}

/// The parts, oldest first. None is empty.
#[derive(Debug, Default)]
pub(crate) struct OutputQueue {
    parts: VecDeque<Part>,
    /// The number of references to each value.
    references: BTreeMap<Place, usize>,
    unsent_bytes: usize,
    held_bytes: usize,
}

impl OutputQueue {
    pub(crate) fn unsent_bytes(&self) -> usize {
        self.unsent_bytes
    }

    /// The memory that the parts keep. A value counts once, also while the tree still has it,
    /// because a write may replace it there at any time.
    pub(crate) fn held_bytes(&self) -> usize {
        self.held_bytes
    }

    pub(crate) fn push_buffer(&mut self, mut buffer: SendBuffer) {
        if buffer.len() > 0 {
            buffer.bytes.shrink_to_fit();
            self.unsent_bytes += buffer.len();
            self.held_bytes += buffer.len();
            self.parts.push_back(Part::Buffer(buffer));
        }
    }

    pub(crate) fn push_value(&mut self, value: Bytes) {
        let place = (value.as_ptr().addr(), value.len());
        let references = self.references.entry(place).or_default();
        *references += 1;

        self.unsent_bytes += value.len();
        self.held_bytes += REFERENCE_BYTES + if *references == 1 { value.len() } else { 0 };
        self.parts.push_back(Part::Value { unsent: value, place });
    }

    /// The buffer that is being sent, unless that is a value or the queue is empty.
    pub(crate) fn first_buffer(&mut self) -> Option<&mut SendBuffer> {
        match self.parts.front_mut()? {
            Part::Buffer(buffer) => Some(buffer),
            Part::Value { .. } => None,
        }
    }

    /// Writes the parts and then `last`. Returns true if the socket has accepted everything.
    #[inline]
    pub(crate) fn write_to(
        &mut self,
        socket: &impl Socket,
        last: &mut SendBuffer,
    ) -> io::Result<bool> {
        while !self.parts.is_empty() {
            match self.write_once(socket, last) {
                Ok(0) => return Err(ErrorKind::WriteZero.into()),
                Ok(written) => last.advance(self.advance(written)),
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(false),
                Err(error) => return Err(error),
            }
        }
        last.write_to(socket)
    }

    fn write_once(&self, socket: &impl Socket, last: &SendBuffer) -> io::Result<usize> {
        let mut slices = [IoSlice::new(&[]); WRITE_PARTS_MAX];
        let unsent = self.parts.iter().map(Part::unsent).chain([last.unsent()]);
        for (slice, bytes) in slices.iter_mut().zip(unsent) {
            *slice = IoSlice::new(bytes);
        }
        socket.try_write_vectored(&slices)
    }

    /// Removes this many sent bytes, and returns how many of them lie beyond the last part.
    fn advance(&mut self, mut bytes: usize) -> usize {
        while let Some(first) = self.parts.front_mut() {
            let sent = bytes.min(first.unsent().len());
            bytes -= sent;
            self.unsent_bytes -= sent;

            match first {
                Part::Buffer(buffer) => {
                    buffer.advance(sent);
                    self.held_bytes -= sent;
                }
                Part::Value { unsent, .. } => unsent.advance(sent),
            }
            if !first.unsent().is_empty() {
                return 0;
            }

            if let Some(Part::Value { place, .. }) = self.parts.pop_front() {
                self.release(place);
            }
        }

        // An idle connection holds no allocation.
        *self = OutputQueue::default();
        bytes
    }

    fn release(&mut self, place: Place) {
        self.held_bytes -= REFERENCE_BYTES;

        let references = self.references.get_mut(&place).expect("each value is counted");
        *references -= 1;
        if *references == 0 {
            self.references.remove(&place);
            self.held_bytes -= place.1;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::{Cell, RefCell};
    use std::net::Shutdown;

    use super::*;

    /// Accepts `room` bytes.
    #[derive(Default)]
    struct FakeSocket {
        sent: RefCell<Vec<u8>>,
        room: Cell<usize>,
    }

    impl Socket for FakeSocket {
        fn try_write(&self, bytes: &[u8]) -> io::Result<usize> {
            self.try_write_vectored(&[IoSlice::new(bytes)])
        }

        fn try_write_vectored(&self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
            let bytes = slices.iter().flat_map(|slice| slice.iter().copied());
            let accepted = Vec::from_iter(bytes.take(self.room.get()));
            self.room.set(self.room.get() - accepted.len());
            self.sent.borrow_mut().extend(&accepted);
            if accepted.is_empty() { Err(ErrorKind::WouldBlock.into()) } else { Ok(accepted.len()) }
        }

        fn shutdown(&self, _: Shutdown) {}
    }

    #[test]
    fn parts_keep_their_order_however_the_socket_splits_them() {
        for room in 1..200 {
            let mut queue = OutputQueue::default();
            for _ in 0..WRITE_PARTS_MAX {
                queue.push_buffer(b"head".to_vec().into());
                queue.push_value(Bytes::from_static(b"value"));
            }

            let mut last = SendBuffer::from(b"end".to_vec());
            let socket = FakeSocket::default();
            while !queue.write_to(&socket, &mut last).unwrap() {
                assert_eq!(socket.sent.borrow().len() + queue.unsent_bytes() + last.len(), 147);
                socket.room.set(room);
            }
            assert_eq!(socket.sent.take(), [&b"headvalue".repeat(16)[..], b"end"].concat());
        }
    }

    #[test]
    fn a_value_counts_once_until_its_last_reference_is_sent() {
        let [one, other] = [(); 2].map(|()| Bytes::from(vec![0; 10_000]));
        let mut queue = OutputQueue::default();
        for value in [&one, &other, &one, &other] {
            queue.push_value(value.clone());
        }

        let socket = FakeSocket::default();
        for (sent_bytes, values) in [(0, 2), (29_999, 2), (1, 1), (10_000, 0)] {
            socket.room.set(sent_bytes);
            queue.write_to(&socket, &mut SendBuffer::default()).unwrap();
            assert_eq!(queue.held_bytes() / 10_000, values);
        }
    }
}
