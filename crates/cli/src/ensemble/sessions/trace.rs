//! `rookeeper trace`: what the clients do, as it happens.

use std::num::NonZeroUsize;
use std::process::ExitCode;
use std::time::Duration;

use command::{CommandError, CommandResult, eprint_line, print_line};
use formats::connect_string::split_chroot;
use formats::escape::escape_json;
use ops::sessions::{Surveyor, TraceBatch, TraceFilter, TraceRow};
use platform::signal::{Listener, Signal};
use tokio::sync::oneshot;

use super::client_filter::ClientFilter;
use super::{TIMEOUT_HELP, new_surveyor, print_problems, trace_line};
use crate::common::duration;
use crate::common::runtime::run_client;
use crate::common::session::{Options, parse_path};
use crate::common::surveyor::TIMEOUT;

/// After a signal, the last lines may take `--timeout`, and then the sessions are closed.
const EXIT_GRACE: Duration = Duration::from_secs(1);

/// Print the requests, watches and sessions of all clients, live.
///
/// A refusal names the missing permission and the ACL, or the client limit. Values, passwords and
/// hashes are never printed, and no client waits for a trace. It has the permissions of `rookeeper
/// sessions`, and runs until it is interrupted. The exit code is 1 if a member was not traced or
/// lines were lost, and 125 if no server responds.
#[derive(clap::Args)]
#[command(mut_arg("timeout", |arg| arg.help(TIMEOUT_HELP)))]
#[command(mut_arg("id", |arg| arg.help("Only this session")))]
#[command(mut_arg("json", |arg| arg.help("Print each line as JSON")))]
#[command(
    after_help = "Examples:\n  rookeeper trace --errors\n  rookeeper trace --path /app --identity digest:billing\n  rookeeper trace --slower-than 50ms --json --config zoo.cfg"
)]
pub struct Trace {
    /// Only this znode and its descendants.
    #[arg(long, value_parser = parse_path)]
    path: Option<String>,

    /// Only failed requests, withheld events, expiries and the like.
    #[arg(long)]
    errors: bool,

    /// Only requests that take at least this long in the server, such as 50ms.
    #[arg(long, value_name = "SECONDS", value_parser = duration::parse_positive)]
    slower_than: Option<Duration>,

    /// Exit after N lines.
    #[arg(long, value_name = "N")]
    limit: Option<NonZeroUsize>,

    #[command(flatten)]
    clients: ClientFilter,
    #[command(flatten)]
    options: Options,
}

/// Prints the batches, and remembers whether anything was missing.
struct Printer {
    as_json: bool,
    lines_left: usize,
    is_complete: bool,
}

impl Printer {
    fn print(&mut self, TraceBatch { mut rows, problems, recoveries }: TraceBatch) {
        rows.truncate(self.lines_left);
        self.lines_left -= rows.len();
        if !rows.is_empty() {
            print_line(&Vec::from_iter(rows.iter().map(|row| self.format(row))).join("\n"));
        }

        self.is_complete &= problems.is_empty();
        print_problems(&problems);
        print_problems(&recoveries);
    }

    fn format(&self, row: &TraceRow) -> String {
        if self.as_json {
            escape_json(&serde_json::to_string(row).expect("a row has only text and numbers"))
        } else {
            trace_line::format(row)
        }
    }
}

impl Trace {
    pub(in crate::ensemble) fn run(self) -> CommandResult<ExitCode> {
        run_client(self.execute()).map(ExitCode::from)
    }

    async fn execute(self) -> CommandResult<u8> {
        let surveyor = new_surveyor(&self.options.connection)?;
        let result = self.follow(&surveyor).await;
        surveyor.finish().await;
        result
    }

    async fn follow(&self, surveyor: &Surveyor) -> CommandResult<u8> {
        self.clients.check_member(&*surveyor.members().await)?;
        let filter = self.to_filter(surveyor).await?;
        let mut trace = surveyor.trace(filter, self.clients.member).await;

        let lines_left = self.limit.map_or(usize::MAX, NonZeroUsize::get);
        let mut printer = Printer { as_json: self.options.json, lines_left, is_complete: true };
        printer.print(trace.take());

        // Until here, a signal ends the command as it ends any other.
        let timeout = self.options.connection.timeout.unwrap_or(TIMEOUT);
        let mut stopped = listen_for_stop(timeout + EXIT_GRACE)?;

        match trace.coverage() {
            (_, 0) => return Err(CommandError::new("no server has the id that --member names")),
            (0, _) if trace.is_refused() => return Ok(1),
            (0, _) => return Ok(CommandError::UNAVAILABLE),
            (1, 1) => eprint_line("rookeeper: tracing 1 server"),
            (traced, all) if traced == all => {
                eprint_line(&format!("rookeeper: tracing {all} servers"))
            }
            (traced, all) => eprint_line(&format!("rookeeper: tracing {traced} of {all} servers")),
        }

        while printer.lines_left > 0 {
            tokio::select! {
                batch = trace.next() => printer.print(batch),
                _ = &mut stopped => break,
            }
        }

        // A script that acts and then stops the trace expects the lines of what it has done.
        if printer.lines_left > 0 {
            printer.print(trace.finish().await);
        }
        Ok(u8::from(!printer.is_complete))
    }

    async fn to_filter(&self, surveyor: &Surveyor) -> CommandResult<TraceFilter> {
        let connection = &self.options.connection;
        let only = self.clients.find_session(connection).await?;
        if let Some(id) = only {
            let survey = surveyor.survey(only).await;
            if survey.sessions.is_empty() && survey.problems.is_empty() {
                return Err(CommandError::new(format!("session {id} does not exist")));
            }
        }

        // The servers know nothing of a chroot.
        let chroot = split_chroot(&connection.server).1.trim_end_matches('/');
        let path = self.path.as_ref().map(|path| format!("{chroot}{path}"));
        let latency_min = self.slower_than.unwrap_or_default();

        Ok(TraceFilter {
            path: path.unwrap_or_default(),
            only_errors: self.errors,
            latency_min_us: latency_min.as_micros().try_into().unwrap_or(i64::MAX),
            ..self.clients.to_trace_filter(only)
        })
    }
}

/// Reports SIGINT or SIGTERM. The command cannot react while its reader blocks the output, so
/// another thread ends the process after `deadline`.
fn listen_for_stop(deadline: Duration) -> CommandResult<oneshot::Receiver<()>> {
    let listen = |signal| Listener::new(signal).map_err(CommandError::unavailable);
    let mut interrupt = listen(Signal::Interrupt)?;
    let mut terminate = listen(Signal::Terminate)?;

    let (stop, stopped) = oneshot::channel();
    tokio::spawn(async move {
        tokio::select! {
            () = interrupt.recv() => {}
            () = terminate.recv() => {}
        }

        // The receiver is gone if the command is ending anyway.
        let _ = stop.send(());
        tokio::time::sleep(deadline).await;
        std::process::exit(1);
    });
    Ok(stopped)
}
