//! Signal handling for the whole life of the process.
//!
//! PID 1 ignores every signal that has no handler, so the handlers are installed before the
//! configuration is read, and startup runs on another thread.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use platform::signal::{Listener, Signal};
use tokio::runtime::Runtime;
use tokio::sync::{Notify, oneshot};

use crate::lifecycle::ExitReason;
use crate::runtime::single_threaded;

/// How often a non-blocking standard input is checked for its end.
const INPUT_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Stack size of the startup thread: the usual size for a main thread.
const STACK_BYTES: usize = 8 << 20;

/// The handlers of SIGTERM, SIGINT and SIGHUP, which end the server, and of SIGQUIT, which does
/// not.
pub struct Signals {
    runtime: Runtime,
    terminate: Listener,
    interrupt: Listener,
    hang_up: Listener,
    quit: Listener,
    /// A signal that came late in the start, and ends the next wait.
    deferred: Option<ExitReason>,
    /// Notified at the end of standard input, if that is to end the server.
    input_end: Arc<Notify>,
}

impl Signals {
    /// Installs the handlers.
    ///
    /// # Errors
    /// Returns an error if the runtime or a handler cannot be created.
    pub fn install() -> io::Result<Signals> {
        let runtime = single_threaded()?;
        let context = runtime.enter();
        let terminate = Listener::unless_ignored(Signal::Terminate)?;
        let interrupt = Listener::unless_ignored(Signal::Interrupt)?;
        let hang_up = Listener::unless_ignored(Signal::HangUp)?;
        // Like a JVM, this handles SIGQUIT even in a background job, where the shell ignores it.
        let quit = Listener::new(Signal::Quit)?;
        drop(context);

        Ok(Signals {
            runtime,
            terminate,
            interrupt,
            hang_up,
            quit,
            deferred: None,
            input_end: Arc::default(),
        })
    }

    /// Makes the end of standard input end the server too.
    ///
    /// # Errors
    /// Returns an error if the thread that reads it cannot be spawned.
    pub fn end_with_input(&self) -> io::Result<()> {
        let input_end = self.input_end.clone();
        let read_all = move || {
            // A parent may have made the pipe non-blocking. After any other error, the input will
            // never be closed either.
            while io::copy(&mut io::stdin(), &mut io::sink())
                .is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
            {
                thread::sleep(INPUT_POLL_INTERVAL);
            }
            input_end.notify_one();
        };

        thread::Builder::new().name("stdin".into()).spawn(read_all).map(drop)
    }

    /// Runs `start` on another thread. If a signal ends the server first, the thread is abandoned
    /// and the caller must exit. That is safe, because startup tolerates a crash at any point.
    ///
    /// Once `start` has called its argument, a signal is kept for [`crate::Server::serve`] instead.
    ///
    /// # Errors
    /// Returns an error if the thread cannot be spawned or panics.
    pub fn during_start<T: Send + 'static>(
        &mut self,
        start: impl FnOnce(&dyn Fn()) -> T + Send + 'static,
    ) -> io::Result<Result<T, ExitReason>> {
        let (done, mut result) = oneshot::channel();
        let is_deferring = Arc::new(AtomicBool::new(false));
        let flag = is_deferring.clone();
        let defer_signals = move || flag.store(true, Ordering::SeqCst);

        let thread = thread::Builder::new().name("start".into()).stack_size(STACK_BYTES);
        thread.spawn(move || drop(done.send(start(&defer_signals))))?;

        let log_status = || tracing::info!(mode = "starting", "status");
        let started = match self.wait_for(&mut result, log_status) {
            Ok(started) => started,
            Err(end) if is_deferring.load(Ordering::SeqCst) => {
                self.deferred = Some(end);
                result.blocking_recv()
            }
            Err(end) => return Ok(Err(end)),
        };
        started.map(Ok).map_err(|_| io::Error::other("the start thread panicked"))
    }

    /// Waits for `event`, or for a signal that ends the server. SIGQUIT calls `log_status`.
    pub(crate) fn wait_for<T>(
        &mut self,
        event: impl Future<Output = T>,
        mut log_status: impl FnMut(),
    ) -> Result<T, ExitReason> {
        let Signals { runtime, terminate, interrupt, hang_up, quit, deferred, input_end } = self;
        if let Some(end) = deferred.take() {
            return Err(end);
        }

        runtime.block_on(async {
            let mut event = std::pin::pin!(event);
            loop {
                tokio::select! {
                    () = terminate.recv() => return Err(ExitReason::Terminated),
                    () = interrupt.recv() => return Err(ExitReason::Interrupted),
                    () = hang_up.recv() => return Err(ExitReason::HungUp),
                    () = input_end.notified() => return Err(ExitReason::InputClosed),
                    () = quit.recv() => log_status(),
                    value = &mut event => return Ok(value),
                }
            }
        })
    }
}
