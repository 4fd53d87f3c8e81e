//! Signal handling for the whole life of the process.
//!
//! PID 1 ignores every signal that has no handler, so the handlers are installed before the
//! configuration is read, and startup runs on another thread.

use std::io;
use std::thread;

use tokio::runtime::Runtime;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::oneshot;

use crate::lifecycle::ExitReason;
use crate::runtime::single_threaded;

/// Stack size of the startup thread: the usual size for a main thread.
const STACK_BYTES: usize = 8 << 20;

/// The handlers of SIGTERM, SIGINT and SIGHUP, which end the server, and of SIGQUIT, which does
/// not.
pub struct Signals {
    runtime: Runtime,
    terminate: ExitSignal,
    interrupt: ExitSignal,
    hang_up: ExitSignal,
    quit: Signal,
}

impl Signals {
    /// Installs the handlers.
    ///
    /// # Errors
    /// Returns an error if the runtime or a handler cannot be created.
    pub fn install() -> io::Result<Signals> {
        let runtime = single_threaded()?;
        let context = runtime.enter();
        let terminate = ExitSignal::new(SignalKind::terminate())?;
        let interrupt = ExitSignal::new(SignalKind::interrupt())?;
        let hang_up = ExitSignal::new(SignalKind::hangup())?;
        // Like a JVM, this handles SIGQUIT even in a background job, where the shell ignores it.
        let quit = signal(SignalKind::quit())?;
        drop(context);
        Ok(Signals { runtime, terminate, interrupt, hang_up, quit })
    }

    /// Runs `start` on another thread. If a signal ends the server first, the thread is abandoned
    /// and the caller must exit. That is safe, because startup tolerates a crash at any point.
    ///
    /// # Errors
    /// Returns an error if the thread cannot be spawned or panics.
    pub fn during_start<T: Send + 'static>(
        &mut self,
        start: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<Result<T, ExitReason>> {
        let (done, result) = oneshot::channel();
        let thread = thread::Builder::new().name("start".into()).stack_size(STACK_BYTES);
        thread.spawn(move || drop(done.send(start())))?;
        match self.wait_for(result, || tracing::info!(mode = "starting", "status")) {
            Ok(result) => result.map(Ok).map_err(|_| io::Error::other("the start thread panicked")),
            Err(end) => Ok(Err(end)),
        }
    }

    /// Waits for `event`, or for a signal that ends the server. SIGQUIT calls `log_status`.
    pub(crate) fn wait_for<T>(
        &mut self,
        event: impl Future<Output = T>,
        mut log_status: impl FnMut(),
    ) -> Result<T, ExitReason> {
        let Signals { runtime, terminate, interrupt, hang_up, quit } = self;
        runtime.block_on(async {
            let mut event = std::pin::pin!(event);
            loop {
                tokio::select! {
                    () = terminate.recv() => return Err(ExitReason::Terminated),
                    () = interrupt.recv() => return Err(ExitReason::Interrupted),
                    () = hang_up.recv() => return Err(ExitReason::HungUp),
                    Some(()) = quit.recv() => log_status(),
                    value = &mut event => return Ok(value),
                }
            }
        })
    }
}

/// A signal that ends the server, unless it was ignored when the process started (`nohup`).
struct ExitSignal(Option<Signal>);

impl ExitSignal {
    fn new(kind: SignalKind) -> io::Result<ExitSignal> {
        Ok(ExitSignal(if is_not_ignored(kind.as_raw_value()) { Some(signal(kind)?) } else { None }))
    }

    async fn recv(&mut self) {
        match &mut self.0 {
            Some(signal) => drop(signal.recv().await),
            None => std::future::pending().await,
        }
    }
}

/// Returns true unless the process ignores the signal, as it does SIGHUP under `nohup`.
#[must_use]
pub fn is_not_ignored(signal: i32) -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    !is_ignored(&status, signal)
}

/// True if the signal is in the `SigIgn` mask of `/proc/self/status`.
fn is_ignored(status: &str, number: i32) -> bool {
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let ignored = ignored.and_then(|set| u64::from_str_radix(set.trim(), 16).ok()).unwrap_or(0);
    let bit = u32::try_from(number - 1).ok().and_then(|bit| 1u64.checked_shl(bit));
    bit.is_some_and(|bit| ignored & bit != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ignored_signals_are_read_from_the_set() {
        let status = "Name:\tx\nSigBlk:\tffffffffffffffff\nSigIgn:\t0000000000001001\n";
        let ignored: Vec<i32> = (1..=64).filter(|number| is_ignored(status, *number)).collect();
        assert_eq!(ignored, [1, 13]);
        assert!(!is_ignored("", 1));
    }
}
