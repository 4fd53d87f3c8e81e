//! Ends each TLS record with its frame, as Netty does for Apache ZooKeeper.
//!
//! kazoo and the C client read one frame each time their socket is readable. OpenSSL takes a whole
//! record from the socket, so a second frame in that record would stay unread until more data
//! arrives. A watch event and the reply behind it would then stall the client.

/// The position in a stream of length-prefixed frames.
///
/// The answer to a four-letter word has no frames. Its first letters read as a length of many
/// megabytes, so it passes as one frame.
#[derive(Debug, Default)]
pub(super) struct FrameCursor {
    /// The bytes that remain of the current frame, or 0 between frames.
    bytes_left: usize,
}

impl FrameCursor {
    /// Returns the longest start of `bytes` that lies in one frame and has at most `len_max` bytes,
    /// and moves past it. A frame's length must be in `bytes` whole, as it is in an outbox.
    pub(super) fn take<'b>(&mut self, bytes: &'b [u8], len_max: usize) -> &'b [u8] {
        if self.bytes_left == 0 {
            let len = bytes.first_chunk().map_or(0, |len| u32::from_be_bytes(*len));
            self.bytes_left = (len as usize).saturating_add(size_of::<u32>());
        }

        let len = self.bytes_left.min(bytes.len()).min(len_max);
        self.bytes_left -= len;
        &bytes[..len]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn piece_lengths(mut bytes: &[u8], len_max: usize) -> Vec<usize> {
        let mut cursor = FrameCursor::default();
        let mut lengths = Vec::new();
        while !bytes.is_empty() {
            let len = cursor.take(bytes, len_max).len();
            lengths.push(len);
            bytes = &bytes[len..];
        }
        lengths
    }

    #[test]
    fn no_piece_crosses_the_end_of_a_frame() {
        let frame = |len: u8| [vec![0, 0, 0, len], vec![0; len.into()]].concat();
        let frames = [frame(3), frame(0), frame(21), frame(6), frame(1)].concat();
        assert_eq!(piece_lengths(&frames, 10), [7, 4, 10, 10, 5, 10, 5]);
    }

    #[test]
    fn text_is_split_only_by_size() {
        assert_eq!(piece_lengths(b"imok", 10), [4]);
        assert_eq!(piece_lengths(b"ro", 10), [2]);
        assert_eq!(piece_lengths(b"\n\tSessions with Ephemerals", 10), [10, 10, 6]);
    }
}
