//! The services that a connection's client limits need.

use metrics::Refusal;
use node::{ConnectionHost, LimitEvent, LimitHost, LimitTable};

use crate::client::host::Host;
use crate::net::client_limits::ClientLimits;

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
                let peer = self.client.peer;
                let session = self.client.state.session();
                tracing::warn!(%peer, %session, rule = %rule.name, "closing the session of a limited client");
            }
        }
    }
}
