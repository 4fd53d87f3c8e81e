//! The common runtime of the recipe subcommands: session setup, signal handling and retries.

use std::cell::{Cell, RefCell};
use std::convert::Infallible;
use std::future::{Future, pending};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use command::{CommandError, CommandResult};
use formats::escape::escape_field;
use futures_util::future::join;
use ops::{CLOSE_TIMEOUT, is_connection_error};
use platform::process::{JobSignal, JobSignals, ProcessTree};
use platform::signal::{Signal, terminate_by};
use rookeeper_client::{Client, ErrorCode, RequestError, State};
use rookeeper_recipes::{Error, Sessions};
use tokio::sync::mpsc;

use super::child::{NOT_FOUND, NOT_STARTED};
use super::connect::connect;
use super::output::{report, report_without_blocking};
use super::{Connection, FAILED, Outcome, to_message};
use crate::common::connection::{ConnectionOptions, explain_oversized_reply};
use crate::common::runtime;

/// The initial and the maximum backoff after a failure.
const BACKOFF_RANGE: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(30)];

/// How long the session may be disconnected before that is reported.
pub(super) const DISCONNECT_NOTICE_DELAY: Duration = Duration::from_secs(2);

/// How many signals may wait to be forwarded. Later ones are dropped, as the system would merge them.
const PENDING_SIGNALS_MAX: usize = 64;

/// How long a command waits silently before it reports what it is waiting for.
const NOTICE_DELAY: Duration = Duration::from_millis(500);

/// A subcommand that runs with a session.
pub(super) trait RecipeCommand: Sized {
    fn connection(&self) -> &Connection;

    /// Validates the arguments before connecting.
    fn check(&self) -> Result<(), String> {
        Ok(())
    }

    /// True if the subcommand can start before a server is reachable.
    fn can_start_offline(&self) -> bool {
        false
    }

    /// The value of `--wait`, which also limits the wait for the first connection.
    fn wait(&self) -> Option<Duration> {
        None
    }

    /// True if the arguments name a command to run.
    fn has_child(&self) -> bool {
        false
    }

    async fn execute(&self, context: &CommandContext) -> Outcome;

    fn run(self) -> CommandResult<ExitCode> {
        self.check().map_err(|error| CommandError::usage(escape_field(&error)))?;

        // A supervisor needs one thread, to see signals and exits in order. That is the main
        // thread, because the parent-death signal fires when the spawning thread exits. The other
        // subcommands must keep pinging while a pager holds up their output.
        let runtime =
            if self.has_child() { runtime::event_loop() } else { runtime::background_event_loop() };
        let runtime = runtime.map_err(|error| error.with_exit_code(FAILED))?;

        let has_sigint = Cell::new(false);
        let outcome = runtime.block_on(run_subcommand(&self, &has_sigint));
        // This waits for a child's last output to be written.
        drop(runtime);

        // A job that succeeds has taken Ctrl-C as input, as a pager does, or has finished its work.
        if has_sigint.get() && matches!(outcome, Ok(1..)) {
            terminate_by(Signal::Interrupt);
        }
        outcome.map(ExitCode::from).map_err(|error| CommandError::unavailable(escape_field(&error)))
    }
}

/// The sessions and signal state of a running subcommand.
pub(super) struct CommandContext {
    pub(super) sessions: Sessions,
    /// The connect string, for messages.
    server: String,
    /// Forwards signals to the child command, while one runs.
    child_signals: RefCell<Option<mpsc::Sender<JobSignal>>>,
    /// True after SIGINT or SIGTERM.
    must_stop: Cell<bool>,
    /// True after SIGHUP, which may only make the job reload.
    has_hangup: Cell<bool>,
    pub(super) has_warned_of_overlap: Cell<bool>,
}

/// Connects and runs a subcommand. Closes the session afterward, even after an error or a signal,
/// which releases its ephemeral znodes.
async fn run_subcommand(subcommand: &impl RecipeCommand, has_sigint: &Cell<bool>) -> Outcome {
    let mut signals = JobSignals::listen().map_err(to_message)?;
    let Connection { options: connection, acl } = subcommand.connection();

    let connecting = connect(connection, subcommand.wait(), subcommand.can_start_offline());
    let sessions = tokio::select! {
        sessions = connecting => sessions?,
        code = wait_for_fatal_signal(&mut signals, has_sigint, |_| false) => return Ok(code),
    };
    let context = CommandContext {
        sessions: sessions.with_acl(&ops::acl::parse(acl, report)),
        server: connection.server.clone(),
        child_signals: RefCell::default(),
        must_stop: Cell::default(),
        has_hangup: Cell::default(),
        has_warned_of_overlap: Cell::default(),
    };

    // Signals come first: a child's exit must not be seen before the signal that has caused it.
    let reporter = join(context.report_disconnects(), context.report_refusal(connection));
    let outcome = tokio::select! {
        biased;
        code = wait_for_fatal_signal(&mut signals, has_sigint, |it| context.forward_signal(it)) => Ok(code),
        outcome = subcommand.execute(&context) => outcome,
        (never, ()) = reporter => match never {},
    };
    let outcome = match outcome {
        Ok(code) => Ok(code),
        Err(error) => Err(explain_failure(error, &context.sessions.client(), connection).await),
    };
    // If no server is reachable, the session expires instead.
    let _ = tokio::time::timeout(CLOSE_TIMEOUT, context.sessions.close()).await;
    outcome
}

/// Waits for a signal that `forward` does not take, and returns the exit code for it.
async fn wait_for_fatal_signal(
    signals: &mut JobSignals,
    has_sigint: &Cell<bool>,
    forward: impl Fn(JobSignal) -> bool,
) -> u8 {
    loop {
        let signal = signals.recv().await;
        if signal == JobSignal::Terminating(Signal::Interrupt) {
            has_sigint.set(true);
        }

        match signal {
            signal if forward(signal) => {}
            JobSignal::ChildExited => ProcessTree::reap_leftovers(),
            JobSignal::Suspend => JobSignal::suspend(),
            JobSignal::Terminating(signal) => return signal.exit_code(),
            JobSignal::Other(number) => return 128 + number,
        }
    }
}

async fn explain_failure(error: String, client: &Client, connection: &ConnectionOptions) -> String {
    if let Some(explanation) = explain_oversized_reply(client) {
        return format!("{error}: {explanation}");
    }
    // The error has no code any more. This one has every cause.
    match connection.find_refusal(Some(ErrorCode::OperationTimeout)).await {
        Some(cause) => format!("{error}; {cause}"),
        None => error,
    }
}

/// Awaits `work`, and also runs `notice` if that takes more than a moment.
pub(super) async fn with_notice<T>(
    work: impl Future<Output = T>,
    notice: impl Future<Output = ()>,
) -> T {
    let delayed = async {
        tokio::time::sleep(NOTICE_DELAY).await;
        notice.await;
        pending().await
    };
    tokio::select! {
        biased;
        result = work => result,
        never = delayed => never,
    }
}

impl CommandContext {
    /// Routes signals to the returned receiver until the guard is dropped.
    pub(super) fn forward_signals(&self) -> (mpsc::Receiver<JobSignal>, SignalForwarding<'_>) {
        let (sender, signals) = mpsc::channel(PENDING_SIGNALS_MAX);
        self.child_signals.replace(Some(sender));
        (signals, SignalForwarding(self))
    }

    /// Forwards a signal to the child command. Returns false if none runs, so this process must
    /// exit.
    fn forward_signal(&self, signal: JobSignal) -> bool {
        match signal {
            JobSignal::Terminating(Signal::HangUp) => self.has_hangup.set(true),
            JobSignal::Terminating(_) => self.must_stop.set(true),
            _ => {}
        }

        let child = self.child_signals.borrow();
        // A supervisor reaps by itself, and a flood of exits must not displace another signal.
        if let Some(child) = child.as_ref().filter(|_| signal != JobSignal::ChildExited) {
            let _ = child.try_send(signal);
        }
        child.is_some()
    }

    /// Waits for `awaited` for up to `wait`, or without a limit if that is `None`. With 0, runs
    /// `try_now` instead. Returns `None` on a timeout while connected.
    pub(super) async fn wait_with_timeout<T>(
        &self,
        wait: Option<Duration>,
        awaited: impl Future<Output = Result<T, Error>>,
        try_now: impl Future<Output = Result<Option<T>, Error>>,
    ) -> Result<Option<T>, Error> {
        let wait = match wait {
            None => return awaited.await.map(Some),
            Some(Duration::ZERO) => return try_now.await,
            Some(wait) => wait,
        };
        match tokio::time::timeout(wait, awaited).await {
            Ok(result) => result.map(Some),
            Err(_) if self.sessions.client().status().state == State::Connected => Ok(None),
            // While disconnected, a timeout does not prove that the resource was unavailable.
            Err(_) => {
                Err(Error::Failed { path: self.server.clone(), failure: RequestError::Unreachable })
            }
        }
    }

    /// Recipes retry a refused request silently, so this reports what may hold up the start.
    async fn report_refusal(&self, connection: &ConnectionOptions) {
        tokio::time::sleep(DISCONNECT_NOTICE_DELAY).await;
        let has_child = self.child_signals.borrow().is_some();
        if !has_child
            && let Some(cause) = connection.find_refusal(Some(ErrorCode::OperationTimeout)).await
        {
            report_without_blocking(&cause);
        }
    }

    /// Reports on stderr when the session is disconnected, and when it reconnects.
    async fn report_disconnects(&self) -> Infallible {
        let mut is_told = false;
        loop {
            let mut status = self.sessions.client().status_watch();
            let now = status.wait_for(|it| (it.state == State::Connected) == is_told).await;
            match now.state {
                // Switch to the replacement session, which either exists already or never will.
                State::Expired => tokio::task::yield_now().await,
                state if state.is_terminal() => return pending().await,
                State::Connected => {
                    report_without_blocking(&format!("reconnected to {}", self.server));
                    is_told = false;
                }
                _ => {
                    let reconnected = status.wait_for(|it| it.state == State::Connected);
                    if tokio::time::timeout(DISCONNECT_NOTICE_DELAY, reconnected).await.is_err() {
                        let last_error = self.sessions.client().last_connect_error();
                        let last_error = last_error.unwrap_or_else(|| self.server.clone());
                        report_without_blocking(&format!("no server is reachable; {last_error}"));
                        is_told = true;
                    }
                }
            }
        }
    }

    /// True once a terminating signal has arrived. No new work starts after that.
    pub(super) fn is_interrupted(&self) -> bool {
        self.must_stop.get() || self.has_hangup.get()
    }

    /// Runs `once`. If `is_forever`, repeats it until a signal arrives or it returns
    /// `Iteration::Last`, with exponential backoff after a command has failed.
    pub(super) async fn repeat(
        &self,
        is_forever: bool,
        mut once: impl AsyncFnMut() -> Result<Iteration, String>,
    ) -> Outcome {
        let [mut backoff, backoff_max] = BACKOFF_RANGE;
        loop {
            let started = Instant::now();
            let code = match once().await? {
                Iteration::Last(code) => return Ok(code),
                Iteration::Done(code) if !is_forever || self.is_interrupted() => return Ok(code),
                Iteration::Done(code) => code,
                Iteration::Lost if !is_forever || self.must_stop.get() => return Ok(FAILED),
                // This backoff does not grow, or work would resume late after a long outage.
                Iteration::Lost => {
                    // A job that ran on until the loss has taken any SIGHUP as a reload.
                    self.has_hangup.set(false);
                    tokio::time::sleep(BACKOFF_RANGE[0]).await;
                    continue;
                }
            };

            if code == 0 || started.elapsed() > backoff_max {
                backoff = BACKOFF_RANGE[0];
            }
            if code != 0 {
                tokio::time::sleep(backoff).await;
                backoff = (backoff * 2).min(backoff_max);
            }
        }
    }
}

/// The result of one iteration of a repeating subcommand.
pub(super) enum Iteration {
    /// Finished with this exit code. Another iteration may follow.
    Done(u8),
    /// Finished with this exit code. No iteration follows.
    Last(u8),
    /// The connection, the session or the ownership was lost. Another iteration may follow.
    Lost,
}

impl Iteration {
    /// Classifies a command's exit code. A command that cannot be started is not retried.
    pub(super) fn from_exit_code(code: u8) -> Iteration {
        match code {
            NOT_STARTED | NOT_FOUND => Iteration::Last(code),
            code => Iteration::Done(code),
        }
    }

    /// Classifies a recipe error. A transient one is reported and allows another iteration.
    pub(super) fn failed(error: Error) -> Result<Iteration, String> {
        let is_transient = matches!(error, Error::Lost { .. }) || is_connection_error(error.code());
        if !is_transient {
            return Err(to_message(error));
        }
        report(&error.to_string());
        Ok(Iteration::Lost)
    }
}

/// Stops forwarding signals to the child command when dropped.
pub(super) struct SignalForwarding<'h>(&'h CommandContext);

impl Drop for SignalForwarding<'_> {
    fn drop(&mut self) {
        self.0.child_signals.replace(None);
    }
}
