//! Room for long requests while they come in. Ten thousand who send all of one but its last byte would have ten gigabytes.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::sync::{AcquireError, OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, Sleep, sleep};

/// While others wait for room, who has some sends so many bytes in this time, or loses it. A lost packet takes 200 ms.
const MIN_PROGRESS: (usize, Duration) = (32 << 10, Duration::from_millis(400));

/// The room, which is given in the order of asking.
#[derive(Debug)]
pub(crate) struct InputBudget {
    free: Arc<Semaphore>,
    bytes_max: u32,
}

/// Room for the whole of one request: whoever has begun can finish.
pub(crate) enum InputPermit {
    Waiting(Pin<Box<dyn Future<Output = Result<OwnedSemaphorePermit, AcquireError>>>>),
    Granted {
        _permit: Option<OwnedSemaphorePermit>,
        /// When it is looked next how far the request has come, and how far it had the last time.
        check_timer: Pin<Box<Sleep>>,
        last_bytes: usize,
    },
}

impl InputBudget {
    pub(super) fn new(bytes_max: usize) -> InputBudget {
        let free = Arc::new(Semaphore::new(bytes_max));
        InputBudget { free, bytes_max: u32::try_from(bytes_max).unwrap_or(u32::MAX) }
    }

    /// For a frame of this length.
    pub(crate) fn acquire(&self, bytes: u32) -> InputPermit {
        InputPermit::Waiting(Box::pin(
            self.free.clone().acquire_many_owned(bytes.min(self.bytes_max)),
        ))
    }

    /// Whether anybody may be waiting: the first who does is given all that is left.
    pub(crate) fn is_full(&self) -> bool {
        self.free.available_permits() == 0
    }
}

impl InputPermit {
    /// So many bytes have come.
    pub(crate) fn poll_granted(&mut self, cx: &mut Context<'_>, bytes: usize) -> Poll<()> {
        if let InputPermit::Waiting(acquiring) = self {
            // Nobody closes it.
            let _permit = ready!(acquiring.as_mut().poll(cx)).ok();
            *self = InputPermit::Granted {
                _permit,
                check_timer: Box::pin(sleep(MIN_PROGRESS.1)),
                last_bytes: bytes,
            };
        }
        Poll::Ready(())
    }

    /// So many bytes have come, and no more can be read. Ready once the client keeps others waiting.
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
