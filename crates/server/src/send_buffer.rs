//! The send buffer of client connections and peer links.

/// Buffered output, and how much of it has been written to the socket.
#[derive(Debug, Default)]
pub(crate) struct SendBuffer {
    pub(crate) bytes: Vec<u8>,
    pub(crate) sent: usize,
}

impl SendBuffer {
    pub(crate) fn len(&self) -> usize {
        self.bytes.len() - self.sent
    }

    pub(crate) fn unsent(&self) -> &[u8] {
        &self.bytes[self.sent..]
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
