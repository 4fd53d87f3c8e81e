//! Ends a connection or a session that a limit keeps from making any request.

use bytes::Bytes;
use wire::OpCode;

use super::{LimitEvent, LimitHost, Limiter};
use crate::client::connection::{ClientConnection, Stage};
use crate::client::host::ClientInput;
use crate::client::queue::RequestMeta;
use crate::limits::LimitKind;

/// The longest wait for a count, unless half of the session timeout is shorter.
const COUNT_WAIT_MS_MAX: i64 = 5000;

impl ClientConnection {
    /// Disconnects a client that has waited for a count: that is the one failure that all recipes
    /// recover from. Closes the session of a denied one, which could not release its locks. Returns
    /// when either is due.
    pub(super) fn check_exclusion(
        &mut self,
        limiter: &mut Limiter,
        now_ms: i64,
        host: &mut impl LimitHost,
    ) -> Option<i64> {
        for binding in limiter.bindings.iter_mut().filter(|it| it.lacks_slot()) {
            host.with_limits(|table| binding.acquire_slot(table, self.state.session(), false));
        }

        // A denial takes precedence over a count. Without either, the time of exclusion is reset.
        let since_ms = limiter.excluded_since_ms.take().unwrap_or(now_ms);
        let exclusions = limiter.bindings.iter_mut().filter_map(|it| Some((it.exclusion()?, it)));
        let (kind, binding) = exclusions.max_by_key(|(kind, _)| *kind == LimitKind::Deny)?;

        let timeout_ms = i64::from(self.state.timeout_ms());
        let is_denied = kind == LimitKind::Deny;
        let wait_ms = if is_denied { timeout_ms } else { COUNT_WAIT_MS_MAX.min(timeout_ms / 2) };
        let until_ms = since_ms + wait_ms;
        if now_ms < until_ms {
            limiter.excluded_since_ms = Some(since_ms);
            return Some(until_ms);
        }

        binding.record(kind);
        if is_denied {
            host.on_limit_event(LimitEvent::SessionClosed(binding.rule()));
            self.evict_session(now_ms, host);
        } else {
            host.on_limit_event(LimitEvent::Disconnected(binding.rule(), kind));
            self.close(None, host);
        }
        None
    }

    /// Submits a closeSession in the client's name. The client gets no reply to it.
    fn evict_session(&mut self, now_ms: i64, host: &mut impl LimitHost) {
        self.stage = Stage::Closing;
        self.state.set_evicted();

        let close = ClientInput::Requested {
            conn: self.state.id,
            xid: RequestMeta::UNREQUESTED_XID,
            op: OpCode::CloseSession,
            body: Bytes::new(),
            offset: self.state.received_bytes(),
            received_ms: now_ms,
            reserved_bytes: 0,
        };
        self.submit(close, host);
    }
}
