//! The timer of a connection that must be polled again at a certain time.

use std::pin::{Pin, pin};
use std::task::Context;
use std::time::Duration;

use tokio::time::{Sleep, sleep};

use crate::clock::Clock;

/// The timer with its time on the monotonic clock. Boxed, because most connections have none.
#[derive(Default)]
pub(super) struct WakeTimer(Option<Box<(i64, Pin<Box<Sleep>>)>>);

impl WakeTimer {
    /// Makes the runtime wake the task at `wake_ms` or earlier.
    #[inline]
    pub(super) fn set(&mut self, cx: &mut Context<'_>, wake_ms: Option<i64>, clock: Clock) {
        if let Some(wake_ms) = wake_ms {
            self.schedule(cx, wake_ms, clock);
        } else if self.0.is_some() {
            self.0.take_if(|timer| timer.1.is_elapsed());
        }
    }

    fn schedule(&mut self, cx: &mut Context<'_>, wake_ms: i64, clock: Clock) {
        // An earlier timer is kept: a busy connection asks for a later time at each of its pauses.
        self.0.take_if(|timer| timer.0 > wake_ms || timer.1.is_elapsed());
        let timer = self.0.get_or_insert_with(|| {
            let wait = Duration::from_millis((wake_ms - clock.mono_ms()).try_into().unwrap_or(0));
            Box::new((wake_ms, Box::pin(sleep(wait))))
        });

        // A timer that is already due wakes no task. Yielding does, but lets the runtime poll its
        // sockets first, which a task that wakes itself would delay.
        if timer.1.as_mut().poll(cx).is_ready() {
            let _ = pin!(tokio::task::yield_now()).poll(cx);
        }
    }
}
