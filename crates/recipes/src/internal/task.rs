//! Background tasks that are canceled when their handle is dropped.

use std::future::Future;
use std::time::Duration;

use rookeeper_client::{Client, Transient};
use tokio::sync::oneshot;

use crate::error::Error;
use crate::internal::failures::Failures;
use crate::sessions::{SessionHandle, Sessions};

/// Backoff after the first failure, and after transient ones.
const BACKOFF_MIN: Duration = Duration::from_secs(1);

/// Maximum backoff after repeated non-transient failures.
const BACKOFF_MAX: Duration = Duration::from_secs(30);

/// A handle to a background task. Dropping it cancels the task.
#[derive(Debug)]
pub(crate) struct Task {
    _owner: oneshot::Sender<()>,
}

impl Task {
    pub(crate) fn spawn(
        sessions: &Sessions,
        work: impl Future<Output = ()> + Send + 'static,
    ) -> Task {
        Task::spawn_on(&sessions.client(), work)
    }

    pub(crate) fn spawn_on(
        client: &Client,
        work: impl Future<Output = ()> + Send + 'static,
    ) -> Task {
        let (owner, gone) = oneshot::channel();
        client.runtime().spawn(Box::pin(async move {
            tokio::select! {
                biased;
                _ = gone => {}
                () = work => {}
            }
        }));
        Task { _owner: owner }
    }

    /// Spawns `work`, and restarts it in each new session and after each failure, until the client
    /// is closed. Errors go to `failures`.
    pub(crate) fn with_each_session<F: Future<Output = Result<(), Error>> + Send>(
        sessions: &Sessions,
        failures: &Failures,
        mut work: impl FnMut(SessionHandle) -> F + Send + 'static,
    ) -> Task {
        let all = sessions.clone();
        let failures = failures.clone();
        Task::spawn(sessions, async move {
            let mut backoff = BACKOFF_MIN;
            loop {
                let session = all.current();
                let start = session.client.runtime().now();
                failures.clear();
                let Err(error) = work(session.clone()).await else { continue };

                failures.report(&error);
                if error.is_final() {
                    return;
                }

                let has_lasted = session.client.runtime().now() - start > BACKOFF_MAX;
                if has_lasted || error.is_transient() {
                    backoff = BACKOFF_MIN;
                }
                session.sleep_in_session(backoff).await;
                backoff = (backoff * 2).min(BACKOFF_MAX);
            }
        })
    }
}
