//! Passes the errors of a recipe's background task to the application.

use rookeeper_client::Transient;
use tokio::sync::watch;

use crate::error::Error;

/// The error that keeps a background task from working, and that retrying alone does not cure.
#[derive(Clone, Debug, Default)]
pub(crate) struct Failures(watch::Sender<Option<Error>>);

impl Failures {
    /// Records the error of an attempt. A transient one is only logged.
    pub(crate) fn report(&self, error: &Error) {
        if error.is_transient() {
            tracing::info!(%error, "recipe interrupted; retrying");
            return;
        }

        // A caller that waits for the error reports it in its own way.
        let is_awaited = self.0.receiver_count() > 0;
        match (is_awaited || error.is_closed(), error.is_final()) {
            (true, _) => tracing::debug!(%error, "recipe failed"),
            (false, true) => tracing::warn!(%error, "recipe failed; giving up"),
            (false, false) => tracing::warn!(%error, "recipe failed; retrying"),
        }
        self.0.send_replace(Some(error.clone()));
    }

    /// Forgets the last error, because another attempt begins.
    pub(crate) fn clear(&self) {
        self.0.send_if_modified(|error| error.take().is_some());
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<Option<Error>> {
        self.0.subscribe()
    }

    /// Waits until an attempt has failed.
    pub(crate) async fn wait(&self) -> Error {
        let mut errors = self.subscribe();
        loop {
            if let Some(error) = errors.borrow_and_update().clone() {
                return error;
            }
            // This cannot fail, because `self` holds the sender.
            let _ = errors.changed().await;
        }
    }

    /// Waits for `success`, unless an attempt fails first. `success` yields `None` if the task of
    /// the recipe at `path` has ended.
    pub(crate) async fn wait_unless<T>(
        &self,
        path: &str,
        success: impl Future<Output = Option<T>>,
    ) -> Result<T, Error> {
        let last_error = || self.0.borrow().clone().unwrap_or_else(|| Error::closed(path));
        tokio::select! {
            biased;
            value = success => value.ok_or_else(last_error),
            error = self.wait() => Err(error),
        }
    }
}
