//! Replaces a session that can never resume, because the ensemble has lost its history.
//!
//! A server closes the connection of a client that has seen a newer zxid, without a reason. To that
//! client, a server that returns empty looks like one without a quorum. A second session tells the
//! two apart: the ensemble grants it, and shows how far its history reaches.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use rookeeper_client::{Client, RequestError, State, StatusWatch};

use super::Shared;

/// Starts a task that looks after `client` until its session ends.
pub(super) fn supervise(shared: &Arc<Shared>, client: &Client) {
    // The task has no handle of the client, which would keep the session open.
    client.runtime().spawn(Box::pin(run(Arc::downgrade(shared), client.status_watch())));
}

async fn run(shared: Weak<Shared>, mut status: StatusWatch) {
    while status.wait_for(|status| status.state == State::Lost).await.state == State::Lost {
        tokio::select! {
            biased;
            _ = status.wait_for(|status| status.state != State::Lost) => {}
            _ = replace_when_history_is_lost(&shared) => return,
        }
    }
}

/// Completes once the session is replaced, or with `None` once the `Sessions` are dropped.
async fn replace_when_history_is_lost(shared: &Weak<Shared>) -> Option<()> {
    loop {
        let candidate = shared.upgrade()?.builder.clone().start().ok()?;
        candidate.status_watch().wait_for(|status| status.state == State::Connected).await;

        // The reply to a `sync` has the ensemble's newest zxid.
        match candidate.sync("/").await.map_err(RequestError::from) {
            Ok(()) if try_replace(&shared.upgrade()?, &candidate) => return Some(()),
            // The ensemble will resume the old session, or report that it has expired.
            Ok(()) => {}
            Err(error) if error.is_transient() => {}
            Err(error) => tracing::warn!(%error, "cannot open a new session; retrying"),
        }

        let backoff = candidate.runtime().sleep(candidate.session_timeout());
        drop(candidate);
        backoff.await;
    }
}

/// Makes `candidate` the current session, if the current one is ahead of the ensemble.
fn try_replace(shared: &Arc<Shared>, candidate: &Client) -> bool {
    let mut current = shared.client();
    let seen_zxid = current.last_zxid();
    let ensemble_zxid = candidate.last_zxid();
    if seen_zxid <= ensemble_zxid || !current.abandon() {
        return false;
    }

    supervise(shared, candidate);
    *current = candidate.clone();
    shared.data_losses.fetch_add(1, Ordering::Relaxed);
    drop(current);

    tracing::warn!(
        %seen_zxid,
        %ensemble_zxid,
        "the servers have lost data; continuing in a new session, with lower fencing tokens"
    );
    true
}
