//! `rookeeper undo`: prints a plan, and applies it.

use ops::undo::{Action, Chroot, Past, Plan, Row, UndoOptions};
use rookeeper_client::Client;
use serde_json::json;
use tools::history::{Moment, Source, progress_bar};
use tools::{
    ClosedOutput, CommandError, CommandResult, eprint_line, escape_field, escape_json,
    on_closed_output, outln,
};

use super::{close_session, explain_session_error, open_session, parse_path, report};
use crate::connection::ConnectionOptions;

/// What to undo.
#[derive(clap::Args)]
pub struct Undo {
    /// The root of the subtree.
    #[arg(value_parser = parse_path)]
    path: String,

    /// The moment to return to: a zxid, whose change is included, a time, or an age such as 10m.
    #[arg(long, value_name = "MOMENT", allow_hyphen_values = true)]
    to: Moment,

    /// Also delete the znodes that did not exist then, except ephemerals and their ancestors.
    #[arg(long)]
    prune: bool,

    /// Raise no sequence counter.
    #[arg(long)]
    no_counters: bool,

    /// Apply the plan. Without this, nothing is changed.
    #[arg(long, short)]
    yes: bool,

    /// Print the plan and the outcome as JSON.
    #[arg(long)]
    json: bool,
}

impl Undo {
    /// Runs the command and returns its exit code.
    #[must_use]
    pub fn run(&self, source: &Source, connection: &ConnectionOptions) -> u8 {
        on_closed_output(ClosedOutput::Fail);
        crate::output::show_progress();
        self.try_run(source, connection).map_or_else(|error| report(&error), |()| 0)
    }

    fn try_run(&self, source: &Source, connection: &ConnectionOptions) -> CommandResult {
        connection.servers()?;
        let chroot = Chroot::of(&connection.server);
        let past = Past::read(source, chroot, &self.path, self.to, usize::MAX, &mut progress_bar());
        let past = past.map_err(CommandError::new)?;
        crate::block_on(async {
            let client = open_session(connection).await?;
            let result = self.undo(&client, past, connection).await;
            let result = result.map_err(|error| explain_session_error(&client, error));
            close_session(&client).await;
            connection.explain(result).await
        })
    }

    async fn undo(
        &self,
        client: &Client,
        past: Past,
        connection: &ConnectionOptions,
    ) -> CommandResult {
        let options = UndoOptions {
            prunes: self.prune,
            raises_counters: !self.no_counters,
            request_bytes_max: connection.settings.reply_bytes_max,
        };
        let plan = Plan::new(client, past, options).await?;
        if !self.json {
            self.print(&plan, &connection.server);
        }
        plan.notes.iter().for_each(|note| eprint_line(&format!("note: {}", escape_field(note))));
        let requests = plan.requests();
        let applied = if self.yes { plan.apply(client).await } else { Ok(()) };
        if self.json {
            let outcome = json!({
                "path": self.path,
                "to": plan.to,
                "before": plan.before.to_string(),
                "plan": plan.rows,
                "requests": requests,
                "summary": plan.summary(),
                "applied": self.yes && applied.is_ok(),
            });
            outln!("{}", escape_json(&outcome.to_string()));
        } else if self.yes && requests > 0 && applied.is_ok() {
            outln!("Applied.");
        }
        applied.and_then(|()| plan.check_complete())
    }

    fn print(&self, plan: &Plan, servers: &str) {
        outln!("Undo {} on {servers} to {}:", escape_field(&self.path), plan.to);
        for Row { action, path, detail, .. } in &plan.rows {
            let action: &str = (*action).into();
            outln!("  {action:<8} {}  ({})", escape_field(path), escape_field(detail));
        }
        outln!("{}", plan.summary());
        if !self.prune && plan.rows.iter().any(|row| row.action == Action::Keep) {
            outln!("--prune deletes the newer znodes.");
        }
        match (plan.requests(), self.yes) {
            (0, _) => {}
            (_, true) => outln!("To revert this undo, use --to {} --prune.", plan.before),
            (_, false) => {
                outln!("Nothing was changed. To apply it, use --to {} --yes.", plan.to.zxid)
            }
        }
    }
}
