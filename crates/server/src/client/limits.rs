//! Runs a connection's client limits: the timer of its delays, and the services that they need.

use std::pin::{Pin, pin};
use std::task::Context;
use std::time::Duration;

use node::{ClientConnection, ConnectionHost, LimitEvent, LimitHost, LimitTable, Replica};
use tokio::time::{Sleep, sleep};

use crate::client::host::Host;
use crate::metrics::Refusal;
use crate::net::client_limits::ClientLimits;
use crate::net::transport::Transport;

/// The timer of a connection that waits for a limit, with its time on the monotonic clock.
#[derive(Default)]
pub(super) struct LimitTimer(Option<Box<(i64, Pin<Box<Sleep>>)>>);

impl LimitTimer {
    /// Starts the requests that the limits allow, and has the task woken when there may be more.
    /// Returns true if the connection is paused.
    #[inline(never)]
    pub(super) fn apply_limits(
        &mut self,
        cx: &mut Context<'_>,
        protocol: &mut ClientConnection,
        host: &mut Host<'_>,
        transport: &Transport,
    ) -> bool {
        let status = protocol.apply_limits(host);
        if status.has_probed {
            // A client gives up a silent connection after the same time.
            let timeout_ms = host.client.state.timeout_ms().unsigned_abs() / 3 * 2;
            // Without this, the probes end when the outbox is full.
            let _ = transport.set_user_timeout(timeout_ms);
        }
        if status.has_output {
            host.client.flush();
        }
        self.0.take_if(|timer| Some(timer.0) != status.wake_ms);
        let is_due = status.wake_ms.is_some_and(|wake_ms| {
            let wait = || Duration::from_millis((wake_ms - host.now_ms()).try_into().unwrap_or(0));
            let timer = self.0.get_or_insert_with(|| Box::new((wake_ms, Box::pin(sleep(wait())))));
            timer.1.as_mut().poll(cx).is_ready()
        });
        if is_due {
            let _ = pin!(tokio::task::yield_now()).poll(cx);
        }
        status.is_paused
    }
}

impl Host<'_> {
    fn limits(&self) -> &ClientLimits {
        &self.context.services.limits
    }
}

impl LimitHost for Host<'_> {
    fn limits_version(&self) -> u32 {
        self.limits().version()
    }

    fn with_limits<R>(&self, work: impl FnOnce(&mut LimitTable) -> R) -> R {
        work(&mut self.limits().table.lock())
    }

    fn with_replica<R>(&self, work: impl FnOnce(&Replica) -> R) -> R {
        work(&self.context.driver.shared.replica.read())
    }

    fn take_reply_bytes(&mut self) -> usize {
        std::mem::take(&mut self.worker.reply_bytes)
    }

    fn on_limit_event(&mut self, event: LimitEvent<'_>) {
        match event {
            LimitEvent::Exceeded(rule, kind) => {
                self.limits().record_exceeded(self.client, rule, kind, self.now_ms());
            }
            LimitEvent::Overflowed => self.worker.recorder.refused(Refusal::LimitQueue),
            LimitEvent::SessionClosed(rule) => {
                let (peer, session) = (self.client.peer, self.client.state.session());
                tracing::warn!(%peer, %session, rule = %rule.name, "closing the session of a limited client");
            }
        }
    }
}
