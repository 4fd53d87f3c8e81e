//! A pool of reply buffers.

use std::sync::Arc;

use parking_lot::Mutex;

/// Maximum number of pooled buffers. Only connections that are busy at the same time need one.
const POOLED_MAX: usize = 64;

/// Capacity above which a buffer is freed instead of pooled.
const POOLED_BYTES_MAX: usize = 64 << 10;

/// Empty reply buffers for reuse. Idle connections, which are the majority, hold no buffer; a busy
/// connection takes one that is already large enough for its next batch.
#[derive(Clone, Debug, Default)]
pub(crate) struct BufferPool(Arc<Mutex<Vec<Vec<u8>>>>);

impl BufferPool {
    /// Returns an empty buffer.
    pub(crate) fn take(&self) -> Vec<u8> {
        self.0.lock().pop().unwrap_or_default()
    }

    /// Clears a buffer and returns it to the pool.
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
