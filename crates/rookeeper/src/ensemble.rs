//! `rookeeper ensemble`: runs several servers on one machine, for experiments and tests.
//!
//! - `layout`, `ports`, `config_file`, `temporary_folder`: what the members get.
//! - `member`, `supervisor`, `start_order`, `startup`: their processes, from start to end.
//! - `control`, `actions`, `survey`: the user's commands, and the wait for their effect.

mod actions;
mod config_file;
mod control;
mod layout;
mod member;
mod output;
mod ports;
mod start_order;
mod startup;
mod supervisor;
mod survey;
mod temporary_folder;

use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use command::{CommandError, CommandResult, eprint_line, outln};

use control::Control;
use layout::{Layout, Settings};
use ports::Ports;
use startup::Startup;
use supervisor::Supervisor;
use temporary_folder::TemporaryFolder;

use crate::listen;

#[derive(clap::Args)]
#[command(after_help = "Examples:
  rookeeper ensemble
  rookeeper ensemble --servers 5 --observers 1 --port 12181 --dir /tmp/trial
  rookeeper ensemble --temporary tickTime=200

While it runs, type `kill 2`, `stop 2`, `start 2`, `restart 2`, `pause 2` or `resume 2`, with an id
or with `leader`. `leader` alone waits for a leader. Each gets one reply when it has taken effect.
From another terminal:
  echo pause leader > rookeeper-ensemble/control
  rookeeper cluster transfer-leader")]
pub(crate) struct Arguments {
    /// Number of voting servers.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=100))]
    servers: u16,

    /// Number of observers, which follow without a vote.
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(u16).range(..=100))]
    observers: u16,

    /// Client port of the first server; the others use the following ports. With 0, all get free
    /// ports [default: 2181].
    #[arg(long, value_parser = clap::value_parser!(u16).range(..=60000))]
    port: Option<u16>,

    /// Serve clients on this address besides loopback. 0.0.0.0 stands for all.
    #[arg(long, value_name = "IP", value_parser = listen::parse)]
    listen: Option<IpAddr>,

    /// Directory for configuration and data. Existing data is reused.
    #[arg(long, value_name = "DIR", default_value = "rookeeper-ensemble")]
    dir: PathBuf,

    /// Run the last voter on the Apache ZooKeeper that is unpacked in DIR.
    #[arg(long, value_name = "DIR")]
    java: Option<PathBuf>,

    /// Create this file once the servers serve. It lists their addresses.
    #[arg(long, env = member::READY_FILE_VARIABLE, hide_env_values = true, value_name = "FILE")]
    ready_file: Option<PathBuf>,

    /// Run an ensemble for tests, on free ports of 127.0.0.1 and in a temporary folder.
    ///
    /// It prints its connect string on standard output once all servers serve, and then only the
    /// replies to commands. When its standard input closes, it ends the servers, removes the folder
    /// and exits, with 1 if a command has failed. TTL znodes are enabled.
    #[arg(long, conflicts_with_all = ["listen", "dir"])]
    temporary: bool,

    /// Be the process that creates and removes the folder of a temporary ensemble.
    #[arg(long, hide = true)]
    hold_folder: bool,

    /// Settings of a zoo.cfg for all servers, such as tickTime=200.
    #[arg(value_name = "KEY=VALUE")]
    settings: Vec<String>,
}

impl Arguments {
    fn listen_ip(&self) -> IpAddr {
        self.listen.unwrap_or(listen::LOOPBACK)
    }

    fn is_java(&self, id: u16) -> bool {
        self.java.is_some() && id == self.servers
    }

    /// The client port of server 1, or 0 for free ports.
    fn first_port(&self) -> u16 {
        self.port.unwrap_or(if self.temporary { 0 } else { config::USUAL_PORT })
    }

    fn check(&self) -> Result<(), &'static str> {
        let ip = self.listen_ip();
        if self.java.is_some() && ip != listen::LOOPBACK && !ip.is_unspecified() {
            return Err(
                "a Java server listens on one address or on all; with --java, write --listen 0.0.0.0",
            );
        }
        if self.temporary && self.first_port() != 0 {
            return Err("--temporary chooses free ports, and takes no --port but 0");
        }
        if self.settings.first().is_some_and(|word| !word.contains('=')) {
            return Err(
                "an operand is a setting, such as tickTime=200; for the number of servers, write \
                 `--servers N`; commands such as `pause 2` go to the input of a running ensemble",
            );
        }
        Ok(())
    }
}

pub(crate) fn run(arguments: &Arguments) -> CommandResult<ExitCode> {
    if arguments.hold_folder {
        return temporary_folder::hold().map(|()| ExitCode::SUCCESS).map_err(CommandError::new);
    }

    arguments.check().map_err(CommandError::usage)?;
    let settings = Settings::read(arguments)?;

    remove_ready_file(arguments);
    let outcome = match arguments.temporary {
        true => run_temporary(arguments, &settings),
        false => start_and_supervise(arguments, &settings, &arguments.dir, None),
    };
    remove_ready_file(arguments);
    outcome.map(|()| ExitCode::SUCCESS).map_err(CommandError::new)
}

/// A script that waits for the file must not find the ports of another run.
fn remove_ready_file(arguments: &Arguments) {
    // The path may name a pipe or a device, which is not ours.
    if let Some(path) = &arguments.ready_file
        && path.symlink_metadata().is_ok_and(|it| it.is_file())
        && let Err(error) = std::fs::remove_file(path)
    {
        eprint_line(&format!("cannot remove {}: {error}", path.display()));
    }
}

fn run_temporary(arguments: &Arguments, settings: &Settings) -> io::Result<()> {
    output::keep_stdout_for_replies();

    let folder = TemporaryFolder::create()?;
    let outcome = start_and_supervise(arguments, settings, folder.path(), Some(&folder));
    let removal = folder.remove();
    outcome.and(removal)
}

fn start_and_supervise(
    arguments: &Arguments,
    settings: &Settings,
    dir: &Path,
    folder: Option<&TemporaryFolder>,
) -> io::Result<()> {
    // A taken port is reported before any file is written.
    let ports = Ports::choose(arguments)?;
    let delayed = delayed_voters(dir, arguments.servers)?;

    let layout = Layout { arguments, settings, ports: &ports, dir };
    let members = layout.create_members(folder)?;
    let control = Control::open(&dir.join("control"), arguments.temporary)?;

    let mut addresses = format!("client={}\n", ports.connect_string());
    addresses.extend(control.pipe().map(|pipe| format!("control={}\n", pipe.display())));
    if !arguments.temporary {
        outln!("clients connect to {}; Ctrl-C stops all servers", ports.connect_string());
        addresses.extend(layout.start_console().map(|address| format!("console={address}\n")));
        if let Some(text) = listen::describe(&listen::addresses(arguments.listen_ip())) {
            outln!("{text}");
        }
        outln!("{}", control::USAGE);
    }

    let startup = Startup {
        servers: members.iter().map(|member| member.address).collect(),
        connect_string: ports.connect_string(),
        super_user: settings.super_user.clone(),
        ready_file: arguments.ready_file.clone().map(|path| (path, addresses)),
        is_temporary: arguments.temporary,
    };
    Supervisor::new(members, control, startup, dir).run(&delayed)
}

/// Returns the voters that must wait for a quorum of those that the last run ended with.
fn delayed_voters(dir: &Path, servers: u16) -> io::Result<Vec<u16>> {
    let Some(voters) = start_order::last_voters(dir) else { return Ok(Vec::new()) };
    let delayed = start_order::delayed_voters(&voters, servers)?;
    if !start_order::keeps_all_writes(&voters, servers) {
        eprint_line(&format!(
            "warning: the last run ended with the voters {voters:?}; writes that the remaining \
             ones have missed may be lost; use `rookeeper cluster remove` to shrink safely"
        ));
    }
    Ok(delayed)
}
