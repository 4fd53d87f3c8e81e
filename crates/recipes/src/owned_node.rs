use std::time::Duration;

use rookeeper_client::{Event, EventKind, ReadError, RequestError, State};

use crate::error::Error;
use crate::sessions::SessionHandle;

/// Between two looks at something that cannot be looked at just now.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// An ephemeral znode that stands for something: a place in a line, a member, a claim. What it stands for is lost with it.
#[derive(Clone, Debug)]
pub(crate) struct OwnedNode {
    pub(crate) session: SessionHandle,
    pub(crate) path: String,
}

impl OwnedNode {
    /// Waits until others may have what it stands for: its session was not heard for its whole timeout, or is over, or somebody has deleted it. A server that only reads may be
    /// cut off from those that end sessions: whoever is at one has lost it.
    pub(crate) async fn lost(&self) {
        let mut status = self.session.client.status_watch();
        tokio::select! {
            biased;
            _ = status.wait_for(|now| matches!(now.state, State::Lost | State::ReadOnly)) => {}
            () = self.watch_data(|_| false) => {}
        }
    }

    /// Sees that its session is not lost.
    ///
    /// # Errors
    /// [`Error::Lost`] if it is.
    pub(crate) fn check_session(&self) -> Result<(), Error> {
        let state = self.session.client.status().state;
        match matches!(state, State::Lost | State::ReadOnly) || state.is_terminal() {
            true => Err(Error::Lost { path: self.path.clone() }),
            false => Ok(()),
        }
    }

    /// Waits until its data is as wanted, or it is gone.
    pub(crate) async fn watch_data(&self, mut predicate: impl FnMut(&[u8]) -> bool) {
        let OwnedNode { session, path } = self;
        loop {
            let mut change = match session.with_retry(|| session.client.get_and_watch(path)).await {
                Ok((node, _)) if predicate(&node.data) => return,
                Ok((_, change)) => change,
                Err(ReadError::NoNode | ReadError::Failed(RequestError::SessionOver(_))) => return,
                // Whether the session is lost others look at.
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
