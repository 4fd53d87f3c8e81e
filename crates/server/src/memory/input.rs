//! Bounds the memory of partially received large requests. Otherwise 10,000 clients that each
//! withhold a request's last byte would pin 10 GB.
//!
//! The same permits bound the large requests in flight: while those exceed their limit, a complete
//! request's permit is not passed on. So large writers queue in order, and other clients are read.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use node::Backpressure;
use parking_lot::Mutex;
use tokio::sync::{AcquireError, OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, Sleep, sleep};

/// While others wait for a permit, a holder must send this many bytes per interval or is
/// disconnected. Retransmitting a lost packet takes 200 ms.
const MIN_PROGRESS: (usize, Duration) = (32 << 10, Duration::from_millis(400));

/// The memory for partial requests, granted in FIFO order.
#[derive(Debug)]
pub(crate) struct InputBudget {
    free: Arc<Semaphore>,
    bytes_max: u32,
    /// The permits of the requests that were completed during an overload.
    kept: Mutex<Vec<OwnedSemaphorePermit>>,
}

/// A reservation for one whole request, so that a request that has started can always finish.
pub(crate) enum InputPermit {
    Waiting(Pin<Box<dyn Future<Output = Result<OwnedSemaphorePermit, AcquireError>>>>),
    Granted {
        permit: Option<OwnedSemaphorePermit>,
        /// The timer for the next progress check, and the bytes received at the last one.
        check_timer: Pin<Box<Sleep>>,
        last_bytes: usize,
    },
}

impl InputBudget {
    pub(super) fn new(bytes_max: usize) -> InputBudget {
        let free = Arc::new(Semaphore::new(bytes_max));
        InputBudget {
            free,
            kept: Mutex::default(),
            bytes_max: u32::try_from(bytes_max).unwrap_or(u32::MAX),
        }
    }

    /// Queues a reservation for a frame of this length.
    pub(crate) fn acquire(&self, bytes: u32) -> InputPermit {
        InputPermit::Waiting(Box::pin(
            self.free.clone().acquire_many_owned(bytes.min(self.bytes_max)),
        ))
    }

    /// Takes back the permit of a request that has been received whole.
    pub(crate) fn release(&self, permit: InputPermit, backpressure: &Backpressure) {
        // Checked under the lock, so that the end of the overload cannot miss this permit.
        let mut kept = self.kept.lock();
        if let InputPermit::Granted { permit, .. } = permit
            && backpressure.is_overloaded()
        {
            kept.extend(permit);
        }
    }

    /// Frees the permits that an overload has kept. Call it when that ends.
    pub(crate) fn release_kept(&self) {
        self.kept.lock().clear();
    }

    /// The bytes that are reserved.
    pub(crate) fn bytes(&self) -> usize {
        (self.bytes_max as usize).saturating_sub(self.free.available_permits())
    }

    /// True if a connection may be waiting: the semaphore assigns all remaining permits to the
    /// first waiter.
    pub(crate) fn is_full(&self) -> bool {
        self.free.available_permits() == 0
    }
}

impl InputPermit {
    /// Ready once the reservation is granted. `bytes` is the amount received so far.
    pub(crate) fn poll_granted(&mut self, cx: &mut Context<'_>, bytes: usize) -> Poll<()> {
        if let InputPermit::Waiting(acquiring) = self {
            // The semaphore is never closed.
            let permit = ready!(acquiring.as_mut().poll(cx)).ok();
            *self = InputPermit::Granted {
                permit,
                check_timer: Box::pin(sleep(MIN_PROGRESS.1)),
                last_bytes: bytes,
            };
        }
        Poll::Ready(())
    }

    /// Called when no more than `bytes` can be read. Ready once the client is too slow while others
    /// wait.
    pub(crate) fn poll_stalled(
        &mut self,
        cx: &mut Context<'_>,
        bytes: usize,
        budget: &InputBudget,
    ) -> Poll<()> {
        ready!(self.poll_granted(cx, bytes));
        let InputPermit::Granted { check_timer, last_bytes, .. } = self else {
            return Poll::Pending;
        };

        loop {
            ready!(check_timer.as_mut().poll(cx));
            if bytes < *last_bytes + MIN_PROGRESS.0 && budget.is_full() {
                return Poll::Ready(());
            }

            *last_bytes = bytes;
            check_timer.as_mut().reset(Instant::now() + MIN_PROGRESS.1);
        }
    }
}
