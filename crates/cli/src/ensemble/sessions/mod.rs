//! `rookeeper sessions` with `close` and `disconnect`, `rookeeper top` and `rookeeper trace`.

mod client_filter;
mod screen;
mod selection;
mod table;
mod top;
mod trace;
mod trace_line;

use std::process::ExitCode;

use command::{CommandError, CommandResult, eprint_line};
use formats::escape::escape_field;
use ops::sessions::{Problem, SessionRow, Survey, Surveyor, parse_session_id};
use rookeeper_client::{ErrorCode, SessionId};
use serde_json::{Value, json};

use self::selection::Selection;
use crate::common::output::CommandOutput;
use crate::common::runtime::run_client;
use crate::common::session::Options;
use crate::common::surveyor::{SUPERUSER_ADVICE, new_surveyor};

pub(super) use self::top::Top;
pub(super) use self::trace::Trace;

const TIMEOUT_HELP: &str = "Seconds to wait for each server [default: 5]";

/// List the sessions of all members, or close or disconnect one.
///
/// It needs --config on a member, the superuser, or local servers without a configuration file.
/// The exit code is 1 if the list is not complete, as with a member that is down or runs Apache
/// ZooKeeper, and 125 if no server responds.
#[derive(clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
#[command(mut_arg("timeout", |arg| arg.help(TIMEOUT_HELP)))]
#[command(
    after_help = "Examples:\n  rookeeper sessions --sort watches --limit 10\n  rookeeper sessions --owner-of /locks/nightly\n  rookeeper sessions close 0x100004f2a3c0001 --auth digest:super:PASSWORD"
)]
pub struct Sessions {
    #[command(subcommand)]
    action: Option<Action>,
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    options: Options,
}

#[derive(clap::Subcommand)]
enum Action {
    /// End a session, which deletes its ephemeral znodes and frees its locks.
    ///
    /// Its client sees the session as expired, and may open a new one. The exit code is 0 once the
    /// session has ended, 1 if it does not exist or the request is refused, and 125 if no server
    /// responds or the outcome is unknown.
    #[command(
        after_help = "Example:\n  rookeeper sessions close 0x100004f2a3c0001 --auth digest:super:PASSWORD"
    )]
    Close(Target),

    /// Drop a session's connection, and keep the session.
    ///
    /// Its client sees a lost connection, and keeps its ephemeral znodes if it connects again in
    /// time. The exit code is 0 once the connection is closed, 1 if there is none or the request is
    /// refused, and 125 if no server responds.
    #[command(after_help = "Example:\n  rookeeper sessions disconnect 0x100004f2a3c0001")]
    Disconnect(Target),
}

#[derive(clap::Args)]
#[command(mut_arg("timeout", |arg| arg.help(TIMEOUT_HELP)))]
struct Target {
    /// The session id, in hexadecimal with 0x, or in decimal.
    #[arg(value_parser = parse_session_id, allow_negative_numbers = true)]
    id: SessionId,
    #[command(flatten)]
    options: Options,
}

impl Sessions {
    pub(super) fn run(self) -> CommandResult<ExitCode> {
        run_client(self.execute()).map(ExitCode::from)
    }

    async fn execute(self) -> CommandResult<u8> {
        let Sessions { action, selection, options } = self;
        match action {
            Some(Action::Close(target)) => return target.close().await,
            Some(Action::Disconnect(target)) => return target.disconnect().await,
            None => {}
        }

        let only = selection.clients.find_session(&options.connection).await?;
        let surveyor = new_surveyor(&options.connection)?;
        selection.clients.check_member(&*surveyor.members().await)?;

        let mut survey = surveyor.survey(only).await;
        if survey.reports > 0 {
            tokio::time::sleep(selection.interval).await;
            survey = surveyor.survey(only).await;
        }
        surveyor.finish().await;

        let total = selection.apply(&mut survey, only)?;
        if options.json {
            CommandOutput::json_only(to_json(&survey, total)).print(true);
        } else if survey.reports > 0 || total > 0 {
            let mut lines = table::sessions(&survey.sessions);
            lines.extend(survey.sessions.iter().flat_map(table::paths_of));
            command::print_line(&lines.join("\n"));
        }
        Ok(report_problems(&survey))
    }
}

impl Target {
    async fn close(self) -> CommandResult<u8> {
        let (row, name) = self.apply(async |surveyor| surveyor.close(self.id).await).await?;
        let ephemerals = row.ephemerals.unwrap_or(0);
        let line = format!("closed {name}; ephemeral znodes deleted: {ephemerals}");
        CommandOutput::new(line, json!({ "closed": row })).print(self.options.json);
        Ok(0)
    }

    async fn disconnect(self) -> CommandResult<u8> {
        let (row, name) = self.apply(async |surveyor| surveyor.disconnect(self.id).await).await?;
        let line = format!("disconnected {name}");
        CommandOutput::new(line, json!({ "disconnected": row })).print(self.options.json);
        Ok(0)
    }

    /// Returns the session as it was before the action, and the words that name it.
    async fn apply(
        &self,
        action: impl AsyncFnOnce(&Surveyor) -> CommandResult<SessionRow>,
    ) -> CommandResult<(SessionRow, String)> {
        let surveyor = new_surveyor(&self.options.connection)?;
        let result = action(&surveyor).await;
        surveyor.finish().await;

        let row = result.map_err(|error| match error.code {
            Some(ErrorCode::NoAuth) => error.advise(SUPERUSER_ADVICE),
            _ => error,
        })?;

        let client = row.address.as_ref().map(|it| format!(" of {it}")).unwrap_or_default();
        let name = format!("session {}{client}", row.id);
        Ok((row, name))
    }
}

fn to_json(survey: &Survey, total: usize) -> Value {
    let Survey { problems, sessions, .. } = survey;
    json!({ "complete": problems.is_empty(), "problems": problems, "total": total, "sessions": sessions })
}

fn problem_lines(problems: &[Problem]) -> impl Iterator<Item = String> {
    let advice = problems.iter().any(|it| it.denied).then(|| SUPERUSER_ADVICE.to_owned());
    problems.iter().map(|it| escape_field(&it.to_string()).into_owned()).chain(advice)
}

fn print_problems(problems: &[Problem]) {
    problem_lines(problems).for_each(|line| eprint_line(&format!("rookeeper: {line}")));
}

/// Prints what is missing, and returns the exit code.
fn report_problems(survey: &Survey) -> u8 {
    print_problems(&survey.problems);
    exit_code(survey)
}

fn exit_code(survey: &Survey) -> u8 {
    if survey.is_reachable {
        u8::from(!survey.problems.is_empty())
    } else {
        CommandError::UNAVAILABLE
    }
}
