//! Ends work in the background when its page no longer wants it.

use std::cell::Cell;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};

/// Work stops this long after its last poll, because a browser can vanish without canceling it.
pub(super) const LEASE: Duration = Duration::from_secs(10);

/// How long a poll waits. This paces the page, whose timers are slow while hidden.
pub(super) const POLL_TIMEOUT: Duration = Duration::from_millis(250);

pub(super) struct Lease {
    pub(super) end: Cell<Instant>,
    canceled: Notify,
}

impl Lease {
    pub(super) fn new() -> Lease {
        Lease { end: Cell::new(Instant::now() + LEASE), canceled: Notify::new() }
    }

    pub(super) fn renew(&self) {
        self.end.set(Instant::now() + LEASE);
    }

    pub(super) fn cancel(&self) {
        self.canceled.notify_one();
    }

    /// Runs `work`, and returns once the lease is canceled or has expired, but not before: the page
    /// has yet to fetch what finished work has left.
    pub(super) async fn run(&self, work: impl Future<Output = ()>) {
        let finish = async {
            work.await;
            std::future::pending::<()>().await;
        };
        let expire = async {
            while Instant::now() < self.end.get() {
                sleep_until(self.end.get()).await;
            }
        };

        // In this order, a canceled cleanup sends no further batch.
        tokio::select! {
            biased;
            () = self.canceled.notified() => {}
            () = expire => {}
            () = finish => {}
        }
    }
}
