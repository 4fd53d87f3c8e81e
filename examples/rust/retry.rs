//! Repeats work that a fault has interrupted.

use rookeeper_client::Retry;
use rookeeper_recipes::{Error, Sessions};

/// Calls `attempt` again after a lost connection, an expired session or a lost lock, up to five
/// times. An interrupted attempt may have taken effect, so it must be safe to repeat.
pub async fn retry<T: Send, A: Future<Output = Result<T, Error>> + Send>(
    sessions: &Sessions,
    attempt: impl FnMut() -> A + Send,
) -> Result<T, Error> {
    Retry::exponential().max_retries(5).run(&sessions.client(), attempt).await
}
