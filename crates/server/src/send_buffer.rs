/// What was appended, and how much of it the socket has taken.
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

    /// Lets go of what was sent once it is the larger part: a client that takes replies steadily may
    /// never have taken all. Each byte is moved once at most.
    pub(crate) fn compact(&mut self) {
        if self.sent >= self.len() {
            self.bytes.drain(..std::mem::take(&mut self.sent));
        }
    }

    /// Gives back most of the room that is not used, but for so many bytes: limits go by the length.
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
