//! `rookeeper find --delete`: prints a plan, and applies it.

use std::num::NonZeroU32;

use command::{CommandError, CommandResult, eprint_line, outln};
use formats::escape::{escape_field, escape_json};
use inspect::history::show_time;
use ops::space::{CLEANUP_RATE, CLEANUP_WARNINGS, Cleanup, CleanupOutcome, CleanupSummary};
use rookeeper_client::{Client, Zxid};
use serde_json::json;

use crate::connection::ConnectionOptions;
use crate::direct::Options;
use crate::local::find_development_server;
use crate::output::show_bytes;

#[derive(clap::Args)]
pub(super) struct DeleteOptions {
    /// Plan to delete the matches below PATH, except ephemerals and znodes with children. It needs
    /// a minimum age.
    #[arg(long)]
    pub(super) delete: bool,

    /// Apply the plan. Without this, nothing is changed.
    #[arg(long, short, requires = "delete")]
    yes: bool,

    /// Deletes per second.
    #[arg(long, value_name = "N", requires = "delete", default_value_t = CLEANUP_RATE)]
    rate: NonZeroU32,
}

impl DeleteOptions {
    pub(super) async fn run(
        &self,
        client: &Client,
        cleanup: &Cleanup,
        options: &Options,
        undo_options: &[String],
    ) -> CommandResult {
        let plan = &cleanup.summary;
        if !options.json {
            print_plan(plan);
        }

        let mut undo = None;
        let mut outcome = CleanupOutcome::default();
        let mut applied = Ok(());
        if self.yes && plan.planned > 0 {
            let before = cleanup.undo_point(client).await?;
            let command = undo_command(&plan.path, before, undo_options)?;
            // This comes first, so that an interrupted cleanup has printed it too.
            let print = if options.json { eprint_line } else { command::print_line };
            print(
                "To bring them back, run this on a member, beside its zoo.cfg, and then add --yes:",
            );
            print(&format!("  {command}"));
            undo = Some(command);

            applied = cleanup.apply(client, self.rate, &mut |it| outcome.clone_from(it)).await;
        }

        if options.json {
            let value = json!({
                "plan": plan,
                "warnings": CLEANUP_WARNINGS,
                "applied": self.yes && applied.is_ok(),
                "outcome": outcome,
                "undo": undo,
            });
            outln!("{}", escape_json(&value.to_string()));
        } else if plan.planned == 0 {
            outln!("Nothing to delete.");
        } else if self.yes {
            let CleanupOutcome { deleted, changed, .. } = outcome;
            outln!("Deleted {deleted} znodes, and skipped {changed} that have changed meanwhile.");
        } else {
            let seconds = plan.planned.div_ceil(self.rate.get() as usize);
            outln!("Nothing was changed. To apply it, add --yes. That takes about {seconds} s.");
        }

        applied
            .map_err(|error| error.advise("a new run deletes the rest once that is corrected"))?;
        plan.unreadable.check()
    }
}

fn print_plan(plan: &CleanupSummary) {
    outln!(
        "Delete {} of the {} znodes in {}, unchanged since {}:",
        plan.planned,
        plan.scanned,
        escape_field(&plan.path),
        show_time(plan.cutoff_ms)
    );
    for path in &plan.samples {
        outln!("  {}", escape_field(path));
    }
    if plan.planned > plan.samples.len() {
        outln!("  ... and {} more", plan.planned - plan.samples.len());
    }

    let kept = [
        (plan.kept_ephemeral, "that are ephemeral"),
        (plan.kept_with_children, "that have children"),
        (plan.kept_in_doubt, "whose age is in doubt"),
    ];
    for (count, reason) in kept.into_iter().filter(|(count, _)| *count > 0) {
        outln!("Keep {count} {reason}.");
    }

    if plan.kept_in_doubt > 0 {
        outln!("To settle their age, create or set a znode in the subtree, and wait for that age.");
    }

    if plan.planned > 0 {
        let memory = show_bytes(plan.memory_bytes);
        outln!("This frees about {memory}. Of the znodes to delete, {} have data.", plan.with_data);
        outln!("An old, empty znode can still be:\n  - {}", CLEANUP_WARNINGS.join("\n  - "));
    }
}

/// The options with which `undo` finds the history and these servers. This blocks.
pub(super) fn undo_options(connection: &ConnectionOptions) -> Vec<String> {
    if let Some(member) = &connection.member {
        return vec!["--config".to_owned(), member.file.display().to_string()];
    }

    // The path is relative to the chroot of these servers.
    let mut words = vec!["--server".to_owned(), connection.server.clone()];
    if matches!(find_development_server(connection), Ok(None)) {
        words.extend(["--config", "zoo.cfg"].map(str::to_owned));
    }
    words
}

/// The command that creates the deleted znodes again.
fn undo_command(path: &str, before: Zxid, options: &[String]) -> CommandResult<String> {
    let before = before.to_string();
    let words = ["rookeeper", "undo", path, "--to", &before, "--missing-only"];
    let words = words.into_iter().chain(options.iter().map(String::as_str));
    shlex::try_join(words).map_err(CommandError::new)
}
