//! The warnings about a child list that a Java client may soon be unable to read, or that is refused.

use std::net::SocketAddr;
use std::sync::{Arc, Weak};

use base::SessionId;
use metrics::Recorder;
use node::ListMonitor;

use crate::client::connection::ConnectionContext;
use crate::net::log_limits::shorten_path;

/// The minimum time between two lines. A directory stays large for days, and clients poll it.
const INTERVAL_MS: i64 = 60_000;

/// Counts and logs the large lists of one connection.
#[derive(Debug)]
pub(super) struct LargeListLog {
    /// Weak, because the context's driver owns the connection's state.
    context: Weak<ConnectionContext>,
    peer: SocketAddr,
}

impl LargeListLog {
    pub(super) fn new(context: &Arc<ConnectionContext>, peer: SocketAddr) -> LargeListLog {
        LargeListLog { context: Arc::downgrade(context), peer }
    }
}

impl ListMonitor for LargeListLog {
    fn on_large_list(&self, session: SessionId, path: &str, bytes: usize) {
        let Some(context) = self.context.upgrade() else { return };
        context.driver.metrics.local(Recorder::large_list_sent);

        let limiter = &context.services.large_lists;
        if !limiter.should_log(context.driver.clock.mono_ms(), INTERVAL_MS) {
            return;
        }

        let path = shorten_path(path.as_bytes());
        tracing::warn!(
            peer = %self.peer,
            %session,
            path = &*path,
            bytes,
            skipped = limiter.take_skipped(),
            "large child list; Java clients fail at 1 MiB unless they raise jute.maxbuffer"
        );
    }

    fn on_refused_list(&self, session: SessionId, path: &str, bytes_max: usize) {
        let Some(context) = self.context.upgrade() else { return };
        let limiter = &context.services.refused_lists;
        if !limiter.should_log(context.driver.clock.mono_ms(), INTERVAL_MS) {
            return;
        }

        let path = shorten_path(path.as_bytes());
        tracing::warn!(
            peer = %self.peer,
            %session,
            path = &*path,
            bytes_max,
            skipped = limiter.take_skipped(),
            "refused a list that is too long for the memory limit; `rookeeper du` and `rookeeper \
             find` with --config can do without it"
        );
    }
}
