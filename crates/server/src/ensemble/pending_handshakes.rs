use std::collections::VecDeque;
use std::io;

use tokio::task::{AbortHandle, JoinHandle};

/// How many there may be on one port.
const PENDING_MAX: usize = 64;

/// Callers that have not said yet who they are. When there are too many, the one who has been silent for longest has to go: members
/// say it at once.
#[derive(Default)]
pub(super) struct PendingHandshakes(VecDeque<AbortHandle>);

impl PendingHandshakes {
    /// Lets in another, whom this task greets.
    pub(super) fn push(&mut self, handshake: &JoinHandle<()>) {
        self.0.push_back(handshake.abort_handle());
        if self.0.len() > PENDING_MAX
            && let Some(oldest) = self.0.pop_front()
        {
            // If it has said who it is, this does nothing.
            oldest.abort();
        }
    }
}

/// Whether a greeting has failed because the caller has hung up, as probes do all day long: that is not worth a line.
pub(super) fn is_disconnect(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset)
}
