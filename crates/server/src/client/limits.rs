//! The services that a connection's client limits need.

use metrics::Refusal;
use node::{ConnectionHost, LimitEvent, LimitHost, LimitRefusal, LimitRule, LimitTable};
use wire::ErrorCode;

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
                self.trace_excess(rule, kind);
            }
            LimitEvent::Overflowed => self.worker.recorder.refused(Refusal::LimitQueue),
            LimitEvent::Disconnected(rule, kind) => {
                let describe = || format!("{}; client limit {}", kind.name(), rule.name);
                self.trace_close(ErrorCode::ConnectionLoss, describe);
            }
            LimitEvent::SessionClosed(rule) => {
                let peer = self.client.peer;
                let session = self.client.state.session();
                tracing::warn!(%peer, %session, rule = %rule.name, "closing the session of a limited client");
                let describe = || format!("closed by the client limit {}", rule.name);
                self.trace_close(ErrorCode::SessionExpired, describe);
            }
        }
    }

    fn on_refused<'r>(
        &mut self,
        refusal: LimitRefusal<'_>,
        rules: impl Iterator<Item = &'r LimitRule>,
    ) {
        // The outbox counts only the errors in the headers of replies.
        if refusal.op.is_multi() {
            self.client.outbox.lock().errors.add(refusal.code.code());
        }
        self.trace_refusal(refusal, rules);
    }
}
