use std::future::Future;
use std::time::Duration;

use rookeeper_client::Client;
use tokio::sync::oneshot;

use crate::error::Error;
use crate::sessions::{Access, Sessions};

/// After the first failure.
const PAUSE: Duration = Duration::from_secs(1);

/// After many in a row, for a reason that does not pass by itself.
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// Something that goes on in the background until this is dropped.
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

    /// Something that is begun anew with each session, and whenever it has failed, until the client is closed.
    pub(crate) fn with_each_session<F: Future<Output = Result<(), Error>> + Send>(
        sessions: &Sessions,
        mut work: impl FnMut(Access) -> F + Send + 'static,
    ) -> Task {
        let all = sessions.clone();
        Task::spawn(sessions, async move {
            let mut pause = PAUSE;
            loop {
                let access = all.access();
                let begun = access.client.runtime().now();
                let error = match work(access.clone()).await {
                    Err(error) if error.is_final() => return,
                    Err(error) if !error.has_expired() => error,
                    Ok(()) | Err(_) => continue,
                };
                let has_lasted = access.client.runtime().now() - begun > PAUSE_MAX;
                if has_lasted || error.is_transient() {
                    pause = PAUSE;
                }
                access.rest(pause).await;
                pause = (pause * 2).min(PAUSE_MAX);
            }
        })
    }
}
