//! `rookeeper history`. Stdout carries only the result.

mod arguments;
mod listing;
mod source;
mod state;
mod undo_hints;

use command::{CommandError, CommandResult, Progress, eprint_line};
use inspect::history::{Depth, Listing, Moment, Selection, Source, zone_name};
use ops::subtree::Counters;

use crate::common::session::parse_path;

pub(super) use arguments::Arguments;
pub use source::sync_server;
pub(crate) use source::{Opened, SourceOptions};

// A doc comment would replace the help of the subcommand.
#[derive(clap::Args)]
struct Question {
    /// The znode, which need not exist any more.
    #[arg(value_parser = parse_path)]
    path: String,

    /// Include all descendants.
    #[arg(short, long, short_alias = 'R')]
    recursive: bool,

    /// List only the changes from this zxid, time or age on: 0x30000002a, "2026-03-01 14:30", 10m.
    #[arg(long, value_name = "MOMENT", allow_hyphen_values = true)]
    since: Option<Moment>,

    /// Show how each change altered the data or the ACL.
    #[arg(long)]
    diff: bool,

    /// Print the data at this zxid, time or age; with --recursive, an export of the subtree.
    #[arg(long, value_name = "MOMENT", allow_hyphen_values = true, conflicts_with_all = ["since", "diff"])]
    at: Option<Moment>,

    /// Keep all sequence counters in the export.
    #[arg(long, requires_all = ["at", "recursive"], conflicts_with_all = ["since", "diff"])]
    counters: bool,

    /// Print JSON. A listing has one line for each change.
    #[arg(long)]
    json: bool,
}

impl Question {
    /// Prints the answer. The `others` are only asked for their records of clients.
    /// `undo_options` end each `rookeeper undo` command that a listing suggests.
    ///
    /// # Errors
    /// Returns an error if a source fails, or does not cover all that is asked.
    fn answer(
        &self,
        source: &Source,
        others: Vec<Source>,
        undo_options: &[String],
    ) -> CommandResult {
        let depth = if self.recursive { Depth::Subtree } else { Depth::Node };
        let selection = Selection { path: self.path.clone(), depth };
        let Some(moment) = self.at else {
            let listing = Listing { selection, since: self.since, has_values: self.diff };
            return listing::print(source, others, &listing, self.json, undo_options);
        };

        let state = source.state_at(&selection, moment, &mut progress_bar());
        let state = state.map_err(CommandError::new)?;
        warn(&state.notes);

        let asked = match moment {
            Moment::Zxid(_) => String::new(),
            Moment::Time(_) => format!(" at {moment},"),
        };
        eprint_line(&format!("the state{asked} after {}; time zone {}", state.at, zone_name()));

        let counters = if self.counters { Counters::All } else { Counters::Sequential };
        match state.znodes.get(&self.path) {
            None => Err(CommandError::new(format!("{} did not exist at {moment}", self.path))),
            Some(_) if self.recursive => state::print_export(&self.path, state, counters),
            Some(znode) => {
                state::print_znode(&self.path, znode, state.at, self.json);
                Ok(())
            }
        }
    }
}

fn warn(warnings: &[String]) {
    for warning in warnings {
        eprint_line(&format!("warning: {warning}"));
    }
}

/// Returns a `progress` function that draws a bar until it is dropped.
pub(crate) fn progress_bar() -> impl FnMut(u64, u64) {
    let mut bar = Progress::bytes("scanning", 0);
    move |done, total| {
        bar.set_total(total);
        bar.set_position(done);
    }
}
