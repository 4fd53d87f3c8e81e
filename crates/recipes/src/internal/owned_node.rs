//! Loss detection for the ephemeral znodes that represent locks, memberships and claims.

use std::convert::Infallible;
use std::future::poll_fn;
use std::task::Poll;
use std::time::Duration;

use rookeeper_client::{Event, EventKind, ReadError, RequestError, State};

use crate::error::Error;
use crate::sessions::SessionHandle;

/// Delay after a failed read.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// More than the three pings per session timeout, so that an idle client sends none of those.
const SYNCS_PER_TIMEOUT: u32 = 4;

/// An ephemeral znode that represents a queue position, membership or claim, which is lost with it.
#[derive(Clone, Debug)]
pub(crate) struct OwnedNode {
    pub(crate) session: SessionHandle,
    pub(crate) path: String,
}

impl OwnedNode {
    /// Waits until the session is lost or ended, or the znode is deleted. A read-only connection
    /// counts as lost, because the quorum may expire the session without that server knowing.
    ///
    /// Each poll checks the clock, because after a pause this task may run before the client's.
    pub(crate) async fn lost(&self) {
        let mut status = self.session.client.status_watch();
        let has_lapsed = poll_fn(|_| match self.check_session() {
            Ok(()) => Poll::Pending,
            Err(_) => Poll::Ready(()),
        });

        tokio::select! {
            biased;
            () = has_lapsed => {}
            _ = status.wait_for(|now| matches!(now.state, State::Lost | State::ReadOnly)) => {}
            () = self.watch_data(|_| false) => {}
            never = self.sync_regularly() => match never {},
        }
    }

    /// A member that is cut off from its leader still answers pings, which would move the session's
    /// deadline although the leader hears nothing. It answers no `sync`, nor any request after one.
    async fn sync_regularly(&self) -> Infallible {
        let client = &self.session.client;
        loop {
            self.session.sleep(client.session_timeout() / SYNCS_PER_TIMEOUT).await;
            // Only the time of the reply matters, and the client has recorded it.
            let _ = client.sync("/").await;
        }
    }

    /// Checks that the session is not lost.
    ///
    /// # Errors
    /// Returns [`Error::Lost`] if it is lost, ended or read-only, or may have expired by the clock.
    pub(crate) fn check_session(&self) -> Result<(), Error> {
        let client = &self.session.client;
        let state = client.status().state;
        let is_over = matches!(state, State::Lost | State::ReadOnly) || state.is_terminal();
        match is_over || client.time_until_expiry().is_zero() {
            true => Err(Error::Lost { path: self.path.clone() }),
            false => Ok(()),
        }
    }

    /// Waits until the znode's data satisfies `predicate`, or the znode is gone.
    pub(crate) async fn watch_data(&self, mut predicate: impl FnMut(&[u8]) -> bool) {
        let OwnedNode { session, path } = self;
        loop {
            let mut change = match session.with_retry(|| session.client.get_and_watch(path)).await {
                Ok((node, _)) if predicate(&node.data) => return,
                Ok((_, change)) => change,
                Err(ReadError::NoNode | ReadError::Failed(RequestError::SessionOver(_))) => return,
                // Session loss is detected elsewhere.
                Err(_) => {
                    session.sleep(RETRY_DELAY).await;
                    continue;
                }
            };
            if let Some(Event { kind: EventKind::Deleted, .. }) = change.next().await {
                return;
            }
        }
    }
}

/// Returns true if `owner` is a session id, and not zero or a container or TTL marker.
pub(crate) fn is_ephemeral(owner: i64) -> bool {
    owner != 0 && owner != i64::MIN && owner >> 56 != -1
}
