//! Bounds the inbound peer connections that have not identified themselves yet.

use std::collections::VecDeque;
use std::io;

use tokio::task::{AbortHandle, JoinHandle};

/// Maximum pending handshakes per port.
const PENDING_MAX: usize = 64;

/// The most recent handshake tasks of a port. Beyond the limit the oldest is aborted: real members
/// identify themselves immediately.
#[derive(Default)]
pub(super) struct PendingHandshakes(VecDeque<AbortHandle>);

impl PendingHandshakes {
    /// Adds the handshake task of a new connection.
    pub(super) fn push(&mut self, handshake: &JoinHandle<()>) {
        self.0.push_back(handshake.abort_handle());
        if self.0.len() > PENDING_MAX
            && let Some(oldest) = self.0.pop_front()
        {
            // This does nothing if the handshake has completed.
            oldest.abort();
        }
    }
}

/// True if a handshake failed because the peer disconnected. Health probes do that constantly, so
/// it is not logged.
pub(super) fn is_disconnect(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset)
}
