//! The requests of a limited connection that have been read and not yet started.

use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Frames are joined up to this size. A connection may always hold as much: it is one socket read.
const CHUNK_BYTES: usize = 64 << 10;

/// What a full queue accepts between two pauses. Linux wakes a blocked sender once a third of its
/// buffer, which has up to 4 MiB by default, is free.
const INTAKE_BYTES: usize = 2 << 20;

/// The memory of all queues. They are full at half of it, since each can then take one more frame.
pub(super) struct HeldBudget {
    bytes: AtomicUsize,
    bytes_max: usize,
}

impl HeldBudget {
    pub(super) fn new(bytes_max: usize) -> HeldBudget {
        HeldBudget { bytes: AtomicUsize::new(0), bytes_max }
    }
}

/// A FIFO queue of whole frames.
pub(crate) struct HeldRequests {
    chunks: VecDeque<Vec<u8>>,
    /// The offset of the first frame in the first chunk.
    start: usize,
    bytes: usize,
    count: usize,
    budget: Arc<HeldBudget>,
    /// When the queue was found full, and the bytes that it has accepted since.
    overflow: Option<(i64, usize)>,
}

impl HeldRequests {
    pub(super) fn new(budget: Arc<HeldBudget>) -> HeldRequests {
        HeldRequests {
            chunks: VecDeque::new(),
            start: 0,
            bytes: 0,
            count: 0,
            budget,
            overflow: None,
        }
    }

    pub(crate) fn count(&self) -> usize {
        self.count
    }

    /// The size of all frames.
    pub(crate) fn frame_bytes(&self) -> usize {
        self.bytes - self.start
    }

    /// Appends `count` frames.
    pub(crate) fn push(&mut self, frames: &[u8], count: usize) {
        self.count += count;
        if frames.is_empty() {
            return;
        }

        match self.chunks.back_mut() {
            Some(last) if last.len() + frames.len() <= CHUNK_BYTES => {
                last.extend_from_slice(frames)
            }
            Some(last) => {
                last.shrink_to_fit();
                self.chunks.push_back(frames.to_vec());
            }
            None => self.chunks.push_back(frames.to_vec()),
        }

        self.bytes += frames.len();
        self.budget.bytes.fetch_add(frames.len(), Relaxed);

        let overflow = self.overflow.map(|(since_ms, bytes)| (since_ms, bytes + frames.len()));
        self.overflow = overflow.filter(|(_, bytes)| *bytes < INTAKE_BYTES);
    }

    /// The oldest frame, with its length prefix.
    pub(crate) fn front(&self) -> Option<&[u8]> {
        let frames = &self.chunks.front()?[self.start..];
        let length = u32::from_be_bytes(*frames.first_chunk()?) as usize;
        frames.get(..size_of::<u32>() + length)
    }

    pub(crate) fn pop(&mut self) {
        self.count = self.count.saturating_sub(1);
        self.start += self.front().map_or(0, <[u8]>::len);

        let Some(chunk) = self.chunks.pop_front_if(|it| it.len() == self.start) else { return };
        self.start = 0;
        self.bytes -= chunk.len();
        self.budget.bytes.fetch_sub(chunk.len(), Relaxed);

        if self.chunks.is_empty() {
            self.chunks.shrink_to(4);
        }
    }

    pub(crate) fn is_full(&self) -> bool {
        let HeldBudget { bytes, bytes_max } = &*self.budget;

        // The queues of other clients must not make one large request fail.
        let is_long = self.bytes > self.chunks.front().map_or(0, Vec::len) + CHUNK_BYTES;
        let shared_max = if is_long { bytes_max / 2 } else { *bytes_max };

        self.bytes > CHUNK_BYTES && (self.bytes > bytes_max / 4 || bytes.load(Relaxed) > shared_max)
    }

    /// If the queue is full, returns from when its oldest requests must make room: after a pause of
    /// `pause_ms` for each [`INTAKE_BYTES`].
    pub(crate) fn check_overflow(&mut self, now_ms: i64, pause_ms: i64) -> Option<i64> {
        if !self.is_full() {
            return None;
        }

        let is_exhausted = self.budget.bytes.load(Relaxed) > self.budget.bytes_max;
        let (since_ms, _) = *self.overflow.get_or_insert((now_ms, 0));
        Some(if is_exhausted { now_ms } else { since_ms + pause_ms })
    }
}

impl Drop for HeldRequests {
    fn drop(&mut self) {
        self.budget.bytes.fetch_sub(self.bytes, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_queues_leave_room_for_one_large_request() {
        let budget = Arc::new(HeldBudget::new(10_000_000));
        let [mut flood, mut other] = [(); 2].map(|()| HeldRequests::new(budget.clone()));
        let frame = [&500_000_u32.to_be_bytes()[..], &alloc::vec![0; 500_000]].concat();
        (0..11).for_each(|_| flood.push(&frame, 1));
        other.push(&frame, 1);
        assert!(flood.is_full() && !other.is_full());
        other.push(&frame, 1);
        assert!(other.is_full());
        flood.pop();
        assert_eq!((flood.count(), other.count()), (10, 2));
    }
}
