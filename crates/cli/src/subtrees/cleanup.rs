//! `rookeeper find --delete`: prints a plan, and applies it.

use std::num::NonZeroU32;

use command::{CommandResult, eprint_line, outln};
use formats::escape::{escape_field, escape_json};
use inspect::history::show_time;
use ops::space::{CLEANUP_RATE, CLEANUP_WARNINGS, Cleanup, CleanupOutcome, CleanupSummary, Group};
use rookeeper_client::Client;
use serde_json::json;

use crate::common::output::show_bytes;
use crate::common::session::Options;

#[derive(clap::Args)]
pub(super) struct DeleteOptions {
    /// Plan to delete the matches below PATH, except ephemerals. A znode with children goes only
    /// with --subtrees. It needs a minimum age.
    #[arg(long)]
    pub(super) delete: bool,

    /// Apply the plan. Without this, nothing is changed.
    #[arg(long, short, requires = "delete")]
    yes: bool,

    /// Also delete the znodes of a known application, such as Kafka or ClickHouse.
    #[arg(long, requires = "delete")]
    force: bool,

    /// Deletes per second.
    #[arg(long, value_name = "N", requires = "delete", default_value_t = CLEANUP_RATE)]
    rate: NonZeroU32,
}

impl DeleteOptions {
    pub(super) async fn run(
        &self,
        client: &Client,
        mut cleanup: Cleanup,
        options: &Options,
        undo_options: &[String],
    ) -> CommandResult {
        cleanup.is_forced = self.force;
        let allowed = cleanup.check_owners();
        let plan = &cleanup.summary;
        if !options.json {
            print_plan(plan);
        }

        let mut undo = None;
        let mut outcome = CleanupOutcome::default();
        let mut applied = Ok(());
        if self.yes && plan.planned > 0 && allowed.is_ok() {
            let command = cleanup.suggest_undo(client).await?.args(undo_options).to_string();
            // This comes first, so that an interrupted cleanup has printed it too.
            print_undo(&command, options);
            undo = Some(command);

            applied = cleanup.apply(client, self.rate, &mut |it| outcome.clone_from(it)).await;
        }

        if options.json {
            let value = json!({
                "plan": plan,
                "warnings": CLEANUP_WARNINGS,
                "applied": self.yes && allowed.is_ok() && applied.is_ok(),
                "outcome": outcome,
                "undo": undo,
            });
            outln!("{}", escape_json(&value.to_string()));
        } else if plan.planned == 0 {
            outln!("Nothing to delete.");
        } else if undo.is_some() {
            let CleanupOutcome { deleted, changed, .. } = outcome;
            outln!("Deleted {deleted} znodes, and skipped {changed} that have changed meanwhile.");
        } else if allowed.is_ok() {
            let seconds = plan.planned.div_ceil(self.rate.get() as usize);
            outln!("Nothing was changed. To apply it, add --yes. That takes about {seconds} s.");
        }

        allowed.map_err(|error| error.advise("--force deletes them anyway"))?;
        applied
            .map_err(|error| error.advise("a new run deletes the rest once that is corrected"))?;
        plan.check_complete()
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
    if plan.subtrees > 0 {
        outln!("They form {} whole subtrees:", plan.subtrees);
    }

    let width = plan.planned.to_string().len();
    for Group { pattern, count, example } in &plan.groups {
        let example = if *count > 1 { format!("  (such as {example})") } else { String::new() };
        outln!("  {count:>width$}  {}{}", escape_field(pattern), escape_field(&example));
    }
    if plan.omitted_groups > 0 {
        outln!("  ... and {} more groups; clean one directory at a time", plan.omitted_groups);
    }
    if plan.groups.len() > 1 {
        outln!("Check the rare groups first: they are the most likely to be in use.");
    }
    for owned in &plan.applications {
        outln!("{} owns {} of them.", owned.name, owned.count);
    }

    let kept = [
        (plan.kept_ephemeral, "that are ephemeral"),
        (plan.kept_with_children, "that have children"),
        (plan.kept_with_data, "subtrees that have data"),
        (plan.kept_too_large, "subtrees that are too large for one atomic request"),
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

fn print_undo(command: &str, options: &Options) {
    let print = if options.json { eprint_line } else { command::print_line };
    print("To bring them back, run this on a member, beside its zoo.cfg, and then add --yes:");
    print(&format!("  {command}"));

    // The command has no credentials, because they are secret, or files of this machine.
    let settings = &options.connection.settings;
    let has_security = settings.security.tls().is_some() || settings.security.sasl().is_some();
    if settings.local.is_none() && (settings.auth.is_some() || has_security) {
        print("On Java, or if you are no local operator, also add your options for TLS and login.");
    }
}
