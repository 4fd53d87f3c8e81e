//! The event loops in which commands run.

use command::{ClosedOutput, CommandError, CommandResult, on_closed_output};

pub(crate) fn event_loop() -> CommandResult<tokio::runtime::Runtime> {
    let failed = |error| CommandError::unavailable(format!("cannot start the event loop: {error}"));
    tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(failed)
}

/// An event loop on a thread of its own. Its sessions keep pinging while the command computes, or
/// waits for its input or output.
pub(crate) fn background_event_loop() -> CommandResult<tokio::runtime::Runtime> {
    let failed = |error| CommandError::new(format!("cannot spawn a thread: {error}"));
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
        .map_err(failed)
}

/// Runs `work` in an event loop on this thread.
pub fn block_on<T>(work: impl Future<Output = CommandResult<T>>) -> CommandResult<T> {
    run_to_end(event_loop()?, work)
}

/// Runs the work of a command that talks to servers and prints a result.
pub(crate) fn run_client<T>(work: impl Future<Output = CommandResult<T>>) -> CommandResult<T> {
    on_closed_output(ClosedOutput::Fail);
    super::output::show_progress();
    run_to_end(background_event_loop()?, work)
}

/// Runs `work`, and then ends the event loop.
fn run_to_end<T>(runtime: tokio::runtime::Runtime, work: impl Future<Output = T>) -> T {
    let result = runtime.block_on(work);
    // A name lookup that timed out must not delay the exit.
    runtime.shutdown_background();
    result
}
