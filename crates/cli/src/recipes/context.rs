//! The common runtime of the recipe subcommands: session setup, signal handling and retries.

use std::cell::{Cell, RefCell};
use std::future::{Future, pending};
use std::pin::pin;
use std::time::{Duration, Instant};

use futures_util::future::join;
use ops::{CLOSE_TIMEOUT, is_connection_error};
use platform::signal::{Listener, Signal};
use rookeeper_client::{Client, ErrorCode, RequestError, State};
use rookeeper_recipes::{Error, Sessions};
use tokio::sync::mpsc;
use tools::CommandError;

use super::child::{NOT_FOUND, NOT_STARTED};
use super::output::report;
use super::{Connection, FAILED, Outcome, to_message};
use crate::connection::{
    ConnectProblem, ConnectionOptions, TIMEOUT, diagnose_connection, explain_oversized_reply,
};

/// The initial and the maximum backoff after a failure.
const BACKOFF_RANGE: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(30)];

/// How long the session may be disconnected before that is reported.
const DISCONNECT_NOTICE_DELAY: Duration = Duration::from_secs(2);

/// How long a command waits for its first connection, unless it has `--wait`.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);

/// How long a command waits silently before it reports what it is waiting for.
const NOTICE_DELAY: Duration = Duration::from_millis(500);

/// A subcommand that runs with a session.
pub(super) trait RecipeCommand {
    fn connection(&self) -> &Connection;

    /// Validates the arguments before connecting.
    fn check(&self) -> Result<(), String> {
        Ok(())
    }

    /// True if the subcommand can start before a server is reachable.
    fn can_start_offline(&self) -> bool {
        false
    }

    /// Seconds to wait for the first connection, if not the default.
    fn connect_timeout_secs(&self) -> Option<u64> {
        None
    }

    async fn execute(&self, context: &CommandContext) -> Outcome;
}

/// The sessions and signal state of a running subcommand.
pub(super) struct CommandContext {
    pub(super) sessions: Sessions,
    /// The connect string, for messages.
    server: String,
    /// Forwards signals to the child command, while one runs.
    child_signals: RefCell<Option<mpsc::UnboundedSender<Signal>>>,
    is_interrupted: Cell<bool>,
}

/// Connects and runs a subcommand. Closes the session afterward, even after an error or a signal,
/// which releases its ephemeral znodes.
pub(super) async fn run_subcommand(subcommand: &impl RecipeCommand) -> Outcome {
    if let Err(error) = subcommand.check() {
        report(&error);
        return Ok(CommandError::USAGE);
    }
    let mut signals = Signals::listen().map_err(to_message)?;
    let Connection { options: connection, acl } = subcommand.connection();
    let timeout = subcommand
        .connect_timeout_secs()
        .map_or(CONNECT_TIMEOUT, |it| Duration::from_secs(it.max(1)));
    let settings = connection.settings.clone();
    let builder = settings
        .connect_to(&connection.server)
        .session_timeout(connection.timeout.unwrap_or(TIMEOUT))
        .connect_timeout(timeout);
    let invalid = |error| format!("{}: {error}", connection.server);
    let servers = builder.servers().map_err(invalid)?;
    let sessions = Sessions::start(builder).map_err(invalid)?;
    let client = sessions.client();
    let diagnosis = async move { diagnose_connection(&client, &servers, &settings).await };
    if subcommand.can_start_offline() {
        tokio::spawn(async {
            if let Some(ConnectProblem::NeedsTls(reason)) = diagnosis.await {
                report(&reason);
            }
        });
    } else {
        let client = sessions.client();
        tokio::select! {
            connected = wait_until_connected(&client, &connection.server, timeout) => connected?,
            Some(ConnectProblem::NeedsTls(reason)) = diagnosis => return Err(reason),
            signal = signals.next() => return Ok(signal.exit_code()),
        }
    }
    let sessions = sessions.with_acl(&ops::acl::parse(acl, report));
    let server = connection.server.clone();
    let context = CommandContext {
        sessions,
        server,
        child_signals: RefCell::default(),
        is_interrupted: Cell::default(),
    };
    let outcome = {
        let mut work = pin!(subcommand.execute(&context));
        let mut reporter =
            pin!(join(context.report_disconnects(), context.report_refusal(connection)));
        loop {
            tokio::select! {
                biased;
                outcome = &mut work => break outcome,
                _ = &mut reporter => {}
                signal = signals.next() => if !context.forward_signal(signal) {
                    break Ok(signal.exit_code());
                },
            }
        }
    };
    let outcome = match outcome {
        Ok(code) => Ok(code),
        Err(error) => Err(explain_failure(error, &context.sessions.client(), connection).await),
    };
    // If no server is reachable, the session expires instead.
    let _ = tokio::time::timeout(CLOSE_TIMEOUT, context.sessions.close()).await;
    outcome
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

/// Waits for the first connection. A failed attempt is reported at once, with its cause.
async fn wait_until_connected(
    client: &Client,
    server: &str,
    timeout: Duration,
) -> Result<(), String> {
    let cause = || match client.last_connect_error() {
        Some(last_error) => last_error.trim_start_matches(&format!("{server}: ")).to_owned(),
        None => "no answer".to_owned(),
    };
    let seconds = timeout.as_secs();
    let connected = async {
        client.status_watch().wait_for(|it| it.state == State::Connected).await;
        // The first reply shows whether the credentials were accepted.
        client.sync("/").await
    };
    let notice = async {
        // Without an error, the server may only be waiting for its disk.
        if client.last_connect_error().is_none() {
            tokio::time::sleep(DISCONNECT_NOTICE_DELAY).await;
        }
        if client.status().state != State::Connected {
            report(&format!("cannot connect to {server}: {}; trying for {seconds} s", cause()));
        }
    };
    match tokio::time::timeout(timeout, with_notice(connected, notice)).await {
        Ok(_) if client.status().state == State::AuthFailed => {
            Err(client.last_connect_error().unwrap_or_else(|| {
                format!("{server} refused the credentials; check --auth or ROOKEEPER_AUTH")
            }))
        }
        Ok(Err(error)) if client.status().state.is_terminal() => Err(format!("{server}: {error}")),
        Ok(_) => Ok(()),
        Err(_) => Err(format!(
            "failed to connect to {server} within {seconds} s: {}; \
             check --server or ROOKEEPER_SERVER",
            cause()
        )),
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
    pub(super) fn forward_signals(
        &self,
    ) -> (mpsc::UnboundedReceiver<Signal>, SignalForwarding<'_>) {
        let (sender, signals) = mpsc::unbounded_channel();
        self.child_signals.replace(Some(sender));
        (signals, SignalForwarding(self))
    }

    /// Forwards a signal to the child command. Returns false if none runs, so this process must
    /// exit.
    fn forward_signal(&self, signal: Signal) -> bool {
        self.is_interrupted.set(true);
        self.child_signals.borrow().as_ref().is_some_and(|command| command.send(signal).is_ok())
    }

    /// Waits for `awaited` for up to `seconds`, or without a limit if that is `None`. With 0, runs
    /// `try_now` instead. Returns `None` on a timeout while connected.
    pub(super) async fn wait_with_timeout<T>(
        &self,
        seconds: Option<u64>,
        awaited: impl Future<Output = Result<T, Error>>,
        try_now: impl Future<Output = Result<Option<T>, Error>>,
    ) -> Result<Option<T>, Error> {
        let wait = match seconds {
            None => return awaited.await.map(Some),
            Some(0) => return try_now.await,
            Some(seconds) => Duration::from_secs(seconds),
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
            report(&cause);
        }
    }

    /// Reports on stderr when the session is disconnected, and when it reconnects.
    async fn report_disconnects(&self) {
        let mut is_told = false;
        loop {
            let mut status = self.sessions.client().status_watch();
            let now = status.wait_for(|it| (it.state == State::Connected) == is_told).await;
            match now.state {
                // Switch to the replacement session, which either exists already or never will.
                State::Expired => tokio::task::yield_now().await,
                state if state.is_terminal() => return pending().await,
                State::Connected => {
                    report(&format!("reconnected to {}", self.server));
                    is_told = false;
                }
                _ => {
                    let reconnected = status.wait_for(|it| it.state == State::Connected);
                    if tokio::time::timeout(DISCONNECT_NOTICE_DELAY, reconnected).await.is_err() {
                        let last_error = self.sessions.client().last_connect_error();
                        let last_error = last_error.unwrap_or_else(|| self.server.clone());
                        report(&format!("no server is reachable; {last_error}"));
                        is_told = true;
                    }
                }
            }
        }
    }

    /// True once a signal has arrived. No new work starts after that.
    pub(super) fn is_interrupted(&self) -> bool {
        self.is_interrupted.get()
    }

    /// Runs `once`. If `is_forever`, repeats it until a signal arrives or it returns
    /// `Iteration::Last`, with exponential backoff after failures.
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
        Ok(Iteration::Done(FAILED))
    }
}

/// Stops forwarding signals to the child command when dropped.
pub(super) struct SignalForwarding<'h>(&'h CommandContext);

impl Drop for SignalForwarding<'_> {
    fn drop(&mut self) {
        self.0.child_signals.replace(None);
    }
}

/// Listeners for the signals that terminate this process.
struct Signals {
    interrupt: Listener,
    terminate: Listener,
    hang_up: Listener,
}

impl Signals {
    fn listen() -> std::io::Result<Signals> {
        Ok(Signals {
            interrupt: Listener::new(Signal::Interrupt)?,
            terminate: Listener::new(Signal::Terminate)?,
            hang_up: Listener::unless_ignored(Signal::HangUp)?,
        })
    }

    async fn next(&mut self) -> Signal {
        tokio::select! {
            () = self.interrupt.recv() => Signal::Interrupt,
            () = self.terminate.recv() => Signal::Terminate,
            () = self.hang_up.recv() => Signal::HangUp,
        }
    }
}
