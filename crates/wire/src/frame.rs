//! Framing: each message is a 4-byte big-endian length followed by its payload.

use alloc::vec::Vec;

use crate::jute::Limits;
use crate::op::OpCode;

/// A frame's length is negative or above the limit. The receiver closes the connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("frame of {length} bytes: the limit is {limit} (jute.maxbuffer)")]
pub struct FrameError {
    /// The length that the peer announced.
    pub length: i32,
    /// The maximum length accepted.
    pub limit: u32,
}

/// Splits received bytes into frames, without copying.
#[derive(Clone, Debug)]
pub struct Frames<'a> {
    bytes: &'a [u8],
    consumed: usize,
    limit: u32,
    multi_limit: u32,
    multi_read_limit: u32,
}

impl<'a> Frames<'a> {
    /// Creates a reader of the frames in `bytes` that enforces the frame size limit.
    #[must_use]
    pub fn new(bytes: &'a [u8], limits: Limits) -> Frames<'a> {
        Frames {
            bytes,
            consumed: 0,
            limit: limits.frame_bytes_max,
            multi_limit: 0,
            multi_read_limit: 0,
        }
    }

    /// Accepts multi and multiRead requests up to these sizes, even beyond the limit of other
    /// frames.
    #[must_use]
    pub fn with_multi_limits(self, multi_limit: u32, multi_read_limit: u32) -> Frames<'a> {
        Frames { multi_limit, multi_read_limit, ..self }
    }

    /// Passes over bytes that the caller has processed itself.
    pub fn skip(&mut self, bytes: usize) {
        self.consumed = self.bytes.len().min(self.consumed + bytes);
    }

    /// The total size of the frames returned so far, including their length prefixes.
    #[must_use]
    pub fn consumed(&self) -> usize {
        self.consumed
    }

    /// Returns the next frame's payload, or `None` if the frame is incomplete.
    ///
    /// # Errors
    /// Returns an error if the announced length is negative or above the limit.
    pub fn next_frame(&mut self) -> Result<Option<&'a [u8]>, FrameError> {
        let Some((head, rest)) = self.bytes[self.consumed..].split_first_chunk::<4>() else {
            return Ok(None);
        };

        let length = i32::from_be_bytes(*head);
        let len = length.cast_unsigned();
        if length < 0 || len > self.limit {
            // The opcode follows the xid, and may have yet to arrive.
            let extended =
                [(OpCode::Multi, self.multi_limit), (OpCode::MultiRead, self.multi_read_limit)];
            let applies =
                |op: OpCode| rest.get(4..8).is_none_or(|it| it == op.code().to_be_bytes());
            let limit = extended
                .iter()
                .filter(|it| applies(it.0))
                .fold(self.limit, |max, it| max.max(it.1));
            if length < 0 || len > limit {
                return Err(FrameError { length, limit });
            }
        }

        let Some(payload) = rest.get(..len as usize) else {
            return Ok(None);
        };
        self.consumed += 4 + payload.len();
        Ok(Some(payload))
    }

    /// The number of bytes that the incomplete frame still needs, or 0 if its length is not known
    /// yet. Lets a receiver reserve space once for a large frame.
    #[must_use]
    pub fn missing(&self) -> usize {
        let rest = &self.bytes[self.consumed..];
        rest.first_chunk::<4>().map_or(0, |head| {
            let len = u32::from_be_bytes(*head).min(self.limit) as usize;
            (4 + len).saturating_sub(rest.len())
        })
    }
}

/// Starts a frame at the end of `out`. After appending the payload, pass the result to
/// [`end_frame`].
pub fn begin_frame(out: &mut Vec<u8>) -> usize {
    let start = out.len();
    out.extend_from_slice(&[0; 4]);
    start
}

/// Writes the length of the frame that begins at `start`.
///
/// # Panics
/// Panics if the payload is 2 GiB or larger. Callers must not build such a message.
pub fn end_frame(out: &mut [u8], start: usize) {
    let payload = out.len() - start - 4;
    let length = i32::try_from(payload).expect("a frame never exceeds 2 GiB");
    out[start..start + 4].copy_from_slice(&length.to_be_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_are_returned_once_complete() {
        let bytes = [0, 0, 0, 1, 7, 0, 0, 0, 0, 0, 0, 0, 9, 1];
        let mut frames = Frames::new(&bytes, Limits::default());
        assert_eq!(frames.next_frame(), Ok(Some(&[7][..])));
        assert_eq!(frames.next_frame(), Ok(Some(&[][..])));
        assert_eq!(frames.next_frame(), Ok(None));
        assert_eq!((frames.consumed(), frames.missing()), (9, 8));
    }

    #[test]
    fn a_length_above_the_limit_is_an_error() {
        for bytes in [[0, 0x10, 0, 0], [0xff, 0xff, 0xff, 0xff]] {
            assert!(Frames::new(&bytes, Limits::default()).next_frame().is_err());
        }
        let at_the_limit = [0, 0x0f, 0xff, 0xff];
        assert_eq!(Frames::new(&at_the_limit, Limits::default()).next_frame(), Ok(None));
    }
}
