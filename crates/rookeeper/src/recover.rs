//! `rookeeper recover`: an operator's decisions about the files of a stopped server.

mod lost_quorum;

use std::error::Error;
use std::process::ExitCode;

use cli::common::server_config::take_config;
use command::{CommandError, CommandResult, outln};
use config::ServerConfig;
use server::{DataDirectory, EnsembleId};
use sha2::{Digest, Sha256};

use crate::owner::become_owner;
use crate::serve::configure_existing;

#[derive(clap::Subcommand)]
pub(crate) enum Command {
    /// Accept logs and snapshots that were restored from an older backup.
    ///
    /// A server refuses to start if transactions that were durable are missing (synced-lost). This
    /// command gives those transactions up. In an ensemble, use it only if no member has
    /// them; to repair one member of a serving ensemble, use `resync`. It also removes the newest
    /// logs if they have no transactions.
    ///
    /// Example: rookeeper recover accept-restored --config conf/zoo.cfg
    AcceptRestored(Configuration),

    /// Make a member take the leader's data at its next start, and end its quarantine.
    ///
    /// The member's logs and snapshots are kept as replaced.*, and it gives up its ensemble id. It
    /// has no vote until it has received a snapshot, so the other members must form a quorum
    /// without it.
    ///
    /// Example: rookeeper recover resync --config conf/zoo.cfg
    Resync(Configuration),

    /// End a member's quarantine and keep its data.
    ///
    /// Use this if the quarantined member has the history that you want. Writes that only the
    /// other members have are lost. Stop all members, run this command, replace the version-2
    /// directories of the others with copies of this member's, and start all members.
    ///
    /// Example: rookeeper recover keep-history --config conf/zoo.cfg
    KeepHistory(Configuration),

    /// Found a new ensemble from this member, after a majority is gone for good.
    ///
    /// Prints which writes may be lost, and changes nothing without --yes. All sessions end, the
    /// old files are kept as replaced.*, and the old members cannot join with their data. Stop all
    /// members first, and apply this on one only.
    ///
    /// Example: rookeeper recover lost-quorum --yes --config conf/zoo.cfg
    LostQuorum {
        #[command(flatten)]
        options: lost_quorum::Options,
        #[command(flatten)]
        configuration: Configuration,
    },

    /// Give a cloned member a new ensemble id, so that it cannot join the original.
    ///
    /// Run this with the same name on every member of the clone, before its first start. The data
    /// stays as it is. The id derives from the name; a name of 16 hex digits is the id itself.
    ///
    /// Example: rookeeper recover new-id staging --config conf/zoo.cfg
    NewId {
        /// A name that no other ensemble has been given.
        #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
        name: String,
        #[command(flatten)]
        configuration: Configuration,
    },
}

#[derive(Clone, clap::Args)]
pub(crate) struct Configuration {
    /// The server's zoo.cfg, which names its directories.
    #[arg(long, value_name = "ZOO.CFG")]
    config: Option<String>,

    /// The zoo.cfg, unless --config names it, and any -Dname=value properties of the server.
    #[arg(
        value_name = "ZOO.CFG",
        required_unless_present = "config",
        trailing_var_arg = true,
        allow_hyphen_values = true
    )]
    words: Vec<String>,
}

impl Configuration {
    fn read(&self) -> CommandResult<ServerConfig> {
        let mut words = self.words.clone();
        if let Some(file) = take_config(self.config.as_deref(), &mut words)? {
            if words.iter().any(|word| !word.starts_with('-')) {
                return Err(CommandError::usage("with --config, name no other zoo.cfg"));
            }
            words.push(file);
        }
        configure_existing(&words)
    }
}

type Outcome = Result<(), Box<dyn Error>>;

pub(crate) fn run(command: &Command) -> CommandResult<ExitCode> {
    let done = match command {
        Command::AcceptRestored(configuration) => run_on(configuration, accept_restored),
        Command::Resync(configuration) => run_on(configuration, resync),
        Command::KeepHistory(configuration) => run_on(configuration, keep_history),
        Command::LostQuorum { options, configuration } => {
            let mut configuration = configuration.clone();
            let options = options.with_trailing(&mut configuration.words);
            run_on(&configuration, |config, it| lost_quorum::run(&options, config, it))
        }
        Command::NewId { name, configuration } => {
            run_on(configuration, |config, directory| new_id(name, config, directory))
        }
    };
    done.map(|()| ExitCode::SUCCESS)
}

fn run_on(
    configuration: &Configuration,
    action: impl FnOnce(&ServerConfig, &DataDirectory) -> Outcome,
) -> CommandResult {
    let config = configuration.read()?;
    let mut options = config.dirs.options();
    options.autocreate = false;
    become_owner(&options)?;

    // Opening takes the lock, so this fails while a server runs.
    let opened = DataDirectory::open(&options).map_err(Into::into);
    opened.and_then(|directory| action(&config, &directory)).map_err(CommandError::new)
}

fn accept_restored(config: &ServerConfig, directory: &DataDirectory) -> Outcome {
    directory.accept_restored_files()?;
    outln!(
        "The next start accepts the files as they are. `rookeeper doctor` shows what they hold."
    );

    if config.ensemble.as_ref().is_some_and(server::has_quorum_without_me) {
        outln!(
            "Warning: this member will vote with older data, which can lose acknowledged writes. \
             If `rookeeper status` shows a leader with the data that you want, run `rookeeper \
             recover resync` before you start it."
        );
    }
    if let Some(reason) = directory.quarantine_reason()? {
        outln!("The server is still quarantined: {reason}. See `rookeeper recover --help`.");
    }
    Ok(())
}

fn resync(config: &ServerConfig, directory: &DataDirectory) -> Outcome {
    let refusal = "cannot resync: no quorum exists without this server; nothing was changed";
    let ensemble = config.ensemble.as_ref().ok_or(refusal)?;

    // `status` and the log advise this command to one of two voters too, so name the other way.
    if !server::has_quorum_without_me(ensemble) {
        let remedy = "to take another member's data, stop both, move this server's version-2 away, \
                      and give it a copy of that member's";
        return Err(format!("{refusal}; {remedy}").into());
    }

    let count = directory.archive_data()?;
    outln!("Renamed {count} files to replaced.*. Start the server; it gets the leader's data.");
    Ok(())
}

fn keep_history(_: &ServerConfig, directory: &DataDirectory) -> Outcome {
    let reason = directory.quarantine_reason()?;
    let reason = reason.ok_or("this server is not quarantined; nothing was changed")?;
    if reason == DataDirectory::RESYNC_INTERRUPTED {
        return Err(format!("{reason}, so the data is incomplete; run it again").into());
    }
    directory.lift_quarantine()?;
    outln!("The quarantine has ended. Give the other members this data before you start them.");
    Ok(())
}

fn new_id(name: &str, config: &ServerConfig, directory: &DataDirectory) -> Outcome {
    if config.ensemble.is_none() {
        return Err("a standalone server has no ensemble id; nothing was changed".into());
    }
    if !directory.has_data_files()? {
        return Err(
            "this member has no data, and takes its leader's id; nothing was changed".into()
        );
    }

    let id = name.parse().unwrap_or_else(|_| {
        let [a, b, c, d, e, f, g, h, ..] = <[u8; 32]>::from(Sha256::digest(name));
        EnsembleId(u64::from_be_bytes([a, b, c, d, e, f, g, h]))
    });
    server::make_clone(directory, id, server::random_secret()?)?;
    outln!("The ensemble id is {id}. Run this with the same name on every member of the clone.");
    Ok(())
}
