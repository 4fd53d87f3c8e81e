//! Pipelines jobs that take several requests each, or a request that the client cannot batch.

use command::{CommandError, CommandResult};
use futures_util::stream::{FuturesOrdered, StreamExt};
use tokio::task::JoinSet;

use crate::Progress;
use crate::error::is_connection_error;

/// The maximum number of jobs in flight.
pub(crate) const IN_FLIGHT_MAX: usize = 64;

/// The number of znodes that pass between a command and its task at once.
///
/// Bulk requests are made in a task, which runs on the thread of the client's I/O. The command may
/// run on another, and waking a thread costs more than a request does.
pub(crate) const TASK_ITEMS: usize = 1024;

/// Runs `request` on each item, up to `IN_FLIGHT_MAX` at a time. Returns the results in input
/// order. After a result in which `error_of` finds a connection error, it starts no more requests.
pub(crate) async fn for_each<I, T, F>(
    progress: &mut Progress,
    all: Vec<I>,
    error_of: fn(&T) -> Option<&CommandError>,
    mut request: impl FnMut(I) -> F,
) -> Vec<T>
where
    T: Send + 'static,
    F: Future<Output = T> + Send + 'static,
{
    let mut results = Vec::with_capacity(all.len());
    let mut rest = all.into_iter();

    // Dropping the set cancels the task, so an interrupted command sends nothing more.
    let mut task = JoinSet::new();
    while !rest.as_slice().is_empty() {
        let requests = rest.by_ref().take(TASK_ITEMS).map(&mut request).collect();
        task.spawn(run_pipelined(requests, error_of));
        let joined = task.join_next().await.and_then(Result::ok);
        let (batch, is_disconnected) = joined.expect("the task neither panics nor is canceled");

        progress.advance(batch.len(), 0);
        results.extend(batch);
        if is_disconnected {
            break;
        }
    }
    results
}

/// Runs one batch of [`for_each`]. Also returns whether a request had a connection error.
async fn run_pipelined<T>(
    requests: Vec<impl Future<Output = T>>,
    error_of: fn(&T) -> Option<&CommandError>,
) -> (Vec<T>, bool) {
    let mut results = Vec::with_capacity(requests.len());
    let mut rest = requests.into_iter();
    let mut in_flight: FuturesOrdered<_> = rest.by_ref().take(IN_FLIGHT_MAX).collect();

    let mut is_disconnected = false;
    while let Some(result) = in_flight.next().await {
        is_disconnected |= error_of(&result).is_some_and(|it| is_connection_error(it.code));
        results.push(result);
        if !is_disconnected {
            in_flight.extend(rest.next());
        }
    }
    (results, is_disconnected)
}

/// The `error_of` of [`for_each`] for a request that returns a plain result.
pub(crate) fn error_of<T>(result: &CommandResult<T>) -> Option<&CommandError> {
    result.as_ref().err()
}

#[cfg(test)]
mod tests {
    use rookeeper_client::ErrorCode;

    use super::*;

    #[tokio::test]
    async fn only_a_connection_error_stops_the_requests() {
        let count = 2 * TASK_ITEMS + 1;
        for (code, sent) in [(ErrorCode::ConnectionLoss, IN_FLIGHT_MAX), (ErrorCode::NoAuth, count)]
        {
            let fail =
                |_| async move { CommandError { code: Some(code), ..CommandError::new("") } };
            let mut progress = Progress::new("testing", count);
            let results = for_each(&mut progress, vec![0; count], |it| Some(it), fail).await;
            assert_eq!(results.len(), sent);
        }
    }
}
