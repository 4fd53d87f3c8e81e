use std::sync::Arc;

use parking_lot::Mutex;

/// How many buffers are kept at most: as many as connections are busy at a time, not as there are.
const POOLED_MAX: usize = 64;

/// The largest buffer that is kept, in bytes.
const POOLED_BYTES_MAX: usize = 64 << 10;

/// Buffers for replies that somebody has used and emptied. A connection that waits holds none, and
/// most wait for most of their lives; one that is busy finds one here with room for its next batch.
#[derive(Clone, Debug, Default)]
pub(crate) struct BufferPool(Arc<Mutex<Vec<Vec<u8>>>>);

impl BufferPool {
    /// An empty buffer.
    pub(crate) fn take(&self) -> Vec<u8> {
        self.0.lock().pop().unwrap_or_default()
    }

    /// Takes a buffer back; its content is gone.
    pub(crate) fn put(&self, mut buffer: Vec<u8>) {
        buffer.clear();
        if (1..=POOLED_BYTES_MAX).contains(&buffer.capacity()) {
            let mut pooled = self.0.lock();
            if pooled.len() < POOLED_MAX {
                pooled.push(buffer);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reused_buffer_is_empty() {
        let buffers = BufferPool::default();
        buffers.put(b"old".to_vec());
        let again = buffers.take();
        assert!(again.is_empty() && again.capacity() >= 3);
        assert_eq!(buffers.take().capacity(), 0);
    }

    #[test]
    fn pool_limits_count_and_capacity() {
        let buffers = BufferPool::default();
        buffers.put(Vec::with_capacity(POOLED_BYTES_MAX + 1));
        assert!(buffers.0.lock().is_empty());
        (0..2 * POOLED_MAX).for_each(|_| buffers.put(vec![1]));
        assert_eq!(buffers.0.lock().len(), POOLED_MAX);
    }
}
