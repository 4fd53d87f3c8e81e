//! `rookeeper recover lost-quorum`: prints what a new ensemble would lose, and founds it (C-214).

use std::error::Error;

use command::{dates, outln};
use config::{Ensemble, ServerConfig, running};
use formats::escape::escape_field;
use server::{DataDirectory, Survivor};

use crate::doctor::with_progress;

#[derive(clap::Args)]
pub(crate) struct Options {
    /// Apply the plan.
    #[arg(long)]
    yes: bool,
    /// Do not check that the election ports of the other members are closed.
    ///
    /// Use this if a proxy accepts connections for machines that are gone.
    #[arg(long)]
    no_probe: bool,
}

impl Options {
    /// Adds the options that follow the configuration file, and removes them from its `words`.
    pub(super) fn with_trailing(&self, words: &mut Vec<String>) -> Options {
        let mut take = |name: &str| words.extract_if(.., |word| word == name).count() > 0;
        Options { yes: take("--yes") || self.yes, no_probe: take("--no-probe") || self.no_probe }
    }
}

pub(super) fn run(
    options: &Options,
    config: &ServerConfig,
    directory: &DataDirectory,
) -> Result<(), Box<dyn Error>> {
    let ensemble = config.ensemble.as_ref().ok_or(
        "a standalone server has no quorum; a single member needs standaloneEnabled=false; \
         nothing was changed",
    )?;

    let survivor = with_progress(|progress| Survivor::inspect(config, progress))?;
    print_plan(&survivor, ensemble);
    check_members(options, ensemble).map_err(|error| format!("{error}; nothing was changed"))?;
    if !options.yes {
        outln!("\nNothing was changed. Run this again with --yes, on one member only.");
        return Ok(());
    }

    let id = with_progress(|it| survivor.found_ensemble(config, directory, it))
        .map_err(|error| format!("{error}; run this command again before you start the server"))?;
    outln!(
        "\nThe new ensemble has the id {id}. Start this member first. Then start the replacements, \
         without data:\nonly as many as a quorum needs, and the rest once it serves.\n\
         With db.autocreate=false, those first ones need an empty file `initialize` in dataDir.\n\
         Keep the old members off: a majority of them would serve the old data as a second ensemble."
    );
    Ok(())
}

fn check_members(options: &Options, ensemble: &Ensemble) -> Result<(), Box<dyn Error>> {
    if !ensemble.listed_membership().committed.is_voter(ensemble.me()) {
        return Err("an observer cannot lead; make this server a participant first".into());
    }
    if options.no_probe {
        return Ok(());
    }

    let running = running::find_members(ensemble);
    if running.is_empty() {
        return Ok(());
    }
    let running = running.join(", ");
    Err(format!("still running: {running}; if no quorum can return, stop all members first").into())
}

fn print_plan(survivor: &Survivor, ensemble: &Ensemble) {
    let Survivor { zxid, current_epoch, new_epoch, sessions, ephemerals, .. } = survivor;
    let time = survivor.time_ms.map(|ms| format!(", of {}", dates::plain(ms))).unwrap_or_default();
    outln!(
        "Server {} is in epoch {current_epoch}. Its last transaction is {zxid}{time}.",
        ensemble.my_id
    );
    survivor.warnings.iter().for_each(|line| outln!("  ! {}", escape_field(line)));
    if ensemble.listed_membership().pending.is_some() {
        outln!("  ! a reconfiguration is pending; an election needs its quorum too");
    }

    outln!("\nmay be lost");
    outln!("  every write after {zxid}: the others could acknowledge writes without this member");

    outln!("\nplan");
    outln!("  keep every write up to {zxid}, even if its client got no reply");
    outln!("  end {sessions} sessions, and delete their {ephemerals} ephemeral znodes");
    outln!(
        "  continue in epoch {new_epoch} with a new ensemble id, which keeps the old members out"
    );
    let voters = ensemble.listed_membership().committed.quorum.voters().map(|id| id.0.to_string());
    outln!("  have the voters {}, as in the configuration", voters.collect::<Vec<_>>().join(", "));
    outln!("  keep the present snapshots and logs as replaced.*");
}
