//! `rookeeper top`: the busiest hosts, sessions and paths, again and again.

use std::cell::Cell;
use std::num::{NonZeroU64, NonZeroUsize};
use std::process::ExitCode;

use command::{CommandError, CommandResult, print_line};
use ops::sessions::{Order, SessionRow, Survey, Surveyor};
use platform::signal::{Listener, Signal};
use serde_json::json;
use tokio::sync::mpsc;

use super::screen::Screen;
use super::selection::Selection;
use super::{
    TIMEOUT_HELP, exit_code, new_surveyor, problem_lines, report_problems, table, to_json,
};
use crate::common::output::CommandOutput;
use crate::common::runtime::run_client;
use crate::common::session::Options;

/// The sessions in one view without a terminal, unless `--limit` is given.
const SESSIONS: usize = 20;
const PATHS: usize = 10;
const HOSTS: usize = 5;

/// Show the busiest hosts, sessions and paths, live.
///
/// It has the permissions and exit codes of `rookeeper sessions`. On a terminal, s changes the
/// order and q quits. A pipe gets one view after the other, with --json one on each line. The
/// filters apply to the sessions, and not to the hosts and paths.
#[derive(clap::Args)]
#[command(mut_arg("timeout", |arg| arg.help(TIMEOUT_HELP)))]
#[command(mut_arg("interval", |arg| arg.default_value("2").help("The time between two views")))]
#[command(mut_arg("limit", |arg| arg.help("Show only the first N sessions [default: 20, or what fits]")))]
#[command(after_help = "Examples:\n  rookeeper top\n  rookeeper top --sort bytes --count 1 --json")]
pub struct Top {
    /// Exit after N views.
    #[arg(long, short = 'n', value_name = "N")]
    count: Option<NonZeroU64>,
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    options: Options,
}

/// What the views share with the keyboard.
struct Live {
    surveyor: Surveyor,
    keys: mpsc::Sender<u8>,
    order: Cell<Order>,
    limit: Option<usize>,
    /// The highest exit code of any view.
    exit_code: Cell<u8>,
}

impl Top {
    pub(in crate::ensemble) fn run(self) -> CommandResult<ExitCode> {
        run_client(self.execute()).map(ExitCode::from)
    }

    async fn execute(mut self) -> CommandResult<u8> {
        let listen = |signal| Listener::new(signal).map_err(CommandError::unavailable);
        let mut interrupt = listen(Signal::Interrupt)?;
        let mut terminate = listen(Signal::Terminate)?;

        let (keys, pressed) = mpsc::channel(1);
        let live = Live {
            surveyor: new_surveyor(&self.options.connection)?,
            keys,
            order: self.selection.sort.into(),
            // The summary covers all sessions, so the limit is applied after it.
            limit: self.selection.limit.take().map(NonZeroUsize::get),
            exit_code: Cell::new(0),
        };

        let result = tokio::select! {
            result = self.show_views(&live) => result,
            () = handle_keys(pressed, &live.order) => Ok(()),
            () = interrupt.recv() => Ok(()),
            () = terminate.recv() => Ok(()),
        };

        live.surveyor.finish().await;
        result.map(|()| live.exit_code.get())
    }

    async fn show_views(&mut self, live: &Live) -> CommandResult {
        let Options { connection, json } = &self.options;
        let only = self.selection.clients.find_session(connection).await?;
        self.selection.clients.check_member(&*live.surveyor.members().await)?;

        let first = live.surveyor.survey(only).await;
        if first.reports == 0 {
            live.exit_code.set(report_problems(&first));
            return Ok(());
        }

        let screen = if *json { None } else { Screen::open(live.keys.clone()) };
        if let Some(screen) = &screen {
            screen.draw(&["measuring...".into()]);
        }

        for _ in 0..self.count.map_or(u64::MAX, NonZeroU64::get) {
            tokio::time::sleep(self.selection.interval).await;
            let mut survey = live.surveyor.survey(only).await;
            self.selection.sort = live.order.get();
            self.selection.apply(&mut survey, only)?;

            live.exit_code.update(|code| code.max(exit_code(&survey)));
            match &screen {
                Some(screen) => draw(screen, survey, live),
                None => print(survey, live, *json),
            }
        }
        Ok(())
    }
}

/// Returns when the user quits.
async fn handle_keys(mut pressed: mpsc::Receiver<u8>, order: &Cell<Order>) {
    while let Some(key) = pressed.recv().await.filter(|key| *key != b'q') {
        if key == b's' {
            let mut rest = Order::ALL.into_iter().skip_while(|it| it.name != order.get().name);
            order.set(rest.nth(1).unwrap_or(Order::ALL[0]));
        }
    }
}

fn draw(screen: &Screen, mut survey: Survey, live: &Live) {
    let mut lines = vec![summary(&survey, live) + " (s: sort, q: quit)"];
    lines.extend(problem_lines(&survey.problems));
    // Each table has an empty line and a header.
    let free = screen.rows().saturating_sub(lines.len() + 6);
    survey.hosts.truncate(HOSTS.min(free / 4));
    let free = free - survey.hosts.len();
    survey.paths.truncate(PATHS.min(free / 3));
    survey.sessions.truncate(live.limit.unwrap_or(free).min(free - survey.paths.len()));
    lines.extend(tables(&survey));
    screen.draw(&lines);
}

fn print(mut survey: Survey, live: &Live, as_json: bool) {
    let summary = summary(&survey, live);
    let total = survey.sessions.len();

    survey.hosts.truncate(HOSTS);
    survey.paths.truncate(PATHS);
    survey.sessions.truncate(live.limit.unwrap_or(SESSIONS));

    if as_json {
        let mut value = to_json(&survey, total);
        value["hosts"] = json!(survey.hosts);
        value["paths"] = json!(survey.paths);
        CommandOutput::json_only(value).print(true);
    } else {
        print_line(&format!("{summary}\n{}\n", tables(&survey).join("\n")));
    }
    report_problems(&survey);
}

fn tables(survey: &Survey) -> Vec<String> {
    let gap = || vec![String::new()];
    let own_paths = survey.sessions.iter().flat_map(table::paths_of).collect();
    let hosts = table::hosts(&survey.hosts);
    let sessions = table::sessions(&survey.sessions);
    [gap(), hosts, gap(), sessions, gap(), table::paths(&survey.paths), own_paths].concat()
}

fn summary(survey: &Survey, live: &Live) -> String {
    let sum = |figure: fn(&SessionRow) -> Option<f64>| {
        // An empty `sum` is negative zero.
        survey.sessions.iter().filter_map(figure).fold(0.0, |sum, it| sum + it)
    };
    format!(
        "sessions: {}  req/s: {}  in/s: {}  out/s: {}  by {}",
        survey.sessions.len(),
        table::rate(sum(|it| it.requests_per_second)),
        table::bytes(sum(|it| it.bytes_in_per_second)),
        table::bytes(sum(|it| it.bytes_out_per_second)),
        live.order.get().name,
    )
}
