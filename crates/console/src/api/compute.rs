//! Runs long computations beside the console's only thread, which keeps the sessions alive.

use tokio::sync::{Semaphore, oneshot};

use super::take_turn;
use crate::error::ApiError;

/// One computation runs at a time. It keeps its turn when its request is canceled.
static TURN: Semaphore = Semaphore::const_new(1);

pub(super) async fn on_thread<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, ApiError> {
    let turn = take_turn(&TURN).await?;
    let (sender, receiver) = oneshot::channel();
    let spawned = std::thread::Builder::new().name("console-work".into()).spawn(move || {
        let _ = sender.send(work());
        drop(turn);
    });
    spawned.map_err(|error| ApiError::new("Busy", format!("cannot start a thread: {error}")))?;
    receiver.await.map_err(|_| ApiError::new("Failed", "the computation ended without a result"))
}
