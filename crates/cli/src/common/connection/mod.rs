//! The connection options of all client commands.

mod diagnosis;
mod properties;
mod security;
mod unused_flags;

use std::time::Duration;

use clap::builder::{PathBufValueParser, TypedValueParser};
use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Args, Command, FromArgMatches, ValueHint, arg, value_parser};
use command::{CommandError, CommandResult, eprint_line};
use formats::connect_string::split_chroot;
use ops::members::{Inspector, find_tls_ports};
use ops::{ClientSettings, Credentials};
use rookeeper_client::{Client, Server};

use crate::common::local::{MEMBER_ID, MemberConfig};
use crate::common::{duration, hints, runtime};
use security::SecurityOptions;

pub(crate) use diagnosis::{ConnectProblem, diagnose_connection, explain_oversized_reply};
pub(crate) use properties::jvm_property;
pub(crate) use properties::jvm_variable;
pub use security::HEADING as SECURITY_HEADING;

const HEADING: &str = "Connection";

/// The default of `--timeout` in most commands.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(10);

/// `--server` or `--config`, the options for TLS and SASL, and optionally `--auth` and `--timeout`.
/// Parsing them loads the files that they name. A command changes help texts and defaults with
/// `mut_arg`.
#[derive(Clone, Debug)]
pub struct ConnectionOptions<const HAS_AUTH_AND_TIMEOUT: bool = true> {
    /// The connect string.
    pub server: String,
    /// Where `server` comes from.
    pub server_source: ValueSource,
    /// The value of `--timeout`, whose meaning depends on the command.
    pub timeout: Option<Duration>,
    /// What the other options and the Java client's properties specify.
    pub settings: ClientSettings,
    /// The value of `--config`. `server` and `settings` then lead to that server.
    pub member: Option<MemberConfig>,
}

impl<const HAS_AUTH_AND_TIMEOUT: bool> ConnectionOptions<HAS_AUTH_AND_TIMEOUT> {
    /// True if `--server` itself names the servers, and not its variable.
    #[must_use]
    pub fn has_server_option(&self) -> bool {
        self.server_source == ValueSource::CommandLine
    }

    /// True if `--server` or its variable is set.
    #[must_use]
    pub fn is_server_named(&self) -> bool {
        self.server_source != ValueSource::DefaultValue
    }

    /// Replaces the servers with the one that `--config` names.
    fn use_member(&mut self, member: &MemberConfig) -> Result<(), clap::Error> {
        let local = member.local_member(self.settings.security.tls().is_some());
        let has_chroot = !matches!(split_chroot(&self.server).1, "" | "/");

        if self.has_server_option() {
            let conflict = "--config and --server exclude each other";
            return Err(clap::Error::raw(ErrorKind::ArgumentConflict, conflict));
        }
        if has_chroot {
            eprint_line("note: with --config, the chroot of ROOKEEPER_SERVER does not apply");
        }

        self.server = local.address.to_string();
        self.server_source = ValueSource::DefaultValue;
        self.settings.local = Some(local);
        self.member = Some(member.clone());
        Ok(())
    }
}

impl ConnectionOptions {
    /// The options of `--server` alone.
    #[must_use]
    pub fn for_server(server: String) -> ConnectionOptions {
        ConnectionOptions {
            server,
            server_source: ValueSource::CommandLine,
            timeout: None,
            settings: ClientSettings::default(),
            member: None,
        }
    }

    /// The option that makes a suggested command reach the same servers and paths. Credentials
    /// are left out, because they are secret.
    pub(crate) fn to_words(&self) -> [String; 2] {
        let Some(member) = &self.member else { return ["--server".into(), self.server.clone()] };

        // A relative path with directories would not work beside the file.
        let has_directories = member.file.components().count() > 1;
        let file = match std::path::absolute(&member.file) {
            Ok(absolute) if has_directories => absolute,
            _ => member.file.clone(),
        };
        ["--config".into(), file.display().to_string()]
    }

    /// The addresses that the connect string stands for. There is at least one. With `dns-srv://`
    /// this blocks.
    pub fn servers(&self) -> CommandResult<Vec<Server>> {
        check_servers(&self.server)
            .map_err(|error| CommandError::usage(format!("invalid --server: {error}")))?;
        Client::connect(&self.server).find_servers().map_err(CommandError::unavailable)
    }

    pub(crate) fn inspector(&self, default_timeout: Duration) -> Inspector {
        Inspector::new(&self.settings, self.timeout.unwrap_or(default_timeout))
    }

    /// Names the TLS ports to which these options send plaintext, if there are any. This blocks.
    pub fn explain_tls_ports(&self) -> Option<String> {
        let find = async { Ok(find_tls_ports(&self.servers()?, &self.settings).await) };
        runtime::block_on(find).ok()?.map(|(_, message)| message)
    }
}

/// Checks a connect string without a name server.
///
/// # Errors
/// Returns what is wrong with it.
pub fn check_servers(text: &str) -> Result<(), String> {
    hints::values::check_servers(text)?;
    Client::connect(text).servers().map(drop).map_err(|error| error.to_string())
}

/// This option has no variable, because it makes the caller the superuser.
fn member_option() -> Arg {
    Arg::new(MEMBER_ID)
        .long("config")
        .value_name("ZOO.CFG")
        .value_hint(ValueHint::FilePath)
        .value_parser(PathBufValueParser::new().try_map(MemberConfig::read))
        .help("The server on this machine that has this zoo.cfg. Its user and root are superusers")
}

impl<const HAS_AUTH_AND_TIMEOUT: bool> Args for ConnectionOptions<HAS_AUTH_AND_TIMEOUT> {
    fn augment_args(command: Command) -> Command {
        let server = arg!(--server <SERVERS> "Servers, and an optional chroot: a:2181,b:2181/app");
        let server = server.env("ROOKEEPER_SERVER").hide_env_values(true);
        let mut command = command.arg(server.default_value("localhost:2181").help_heading(HEADING));

        // A command that reads the files has its own `--config`, because its server may be stopped.
        if !command.get_arguments().any(|it| it.get_long() == Some("config")) {
            command = command.arg(member_option().help_heading(HEADING));
        }

        if HAS_AUTH_AND_TIMEOUT {
            let auth = arg!(--auth <"SCHEME:ID"> "Credentials, such as digest:user:password")
                .env("ROOKEEPER_AUTH")
                .hide_env_values(true)
                .value_parser(value_parser!(Credentials));
            let timeout = arg!(--timeout <SECONDS>)
                .help("Session timeout in seconds [default: 10; in the shell 30]")
                .value_parser(duration::parse_positive);
            command = command.args([auth, timeout].map(|it| it.help_heading(HEADING)));
        }
        SecurityOptions::augment_args(command)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl<const HAS_AUTH_AND_TIMEOUT: bool> FromArgMatches for ConnectionOptions<HAS_AUTH_AND_TIMEOUT> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let optional = HAS_AUTH_AND_TIMEOUT.then_some(matches);
        let auth = optional.and_then(|it| it.get_one("auth")).cloned();
        let settings = properties::load(&SecurityOptions::from_arg_matches(matches)?, auth);
        let mut options = ConnectionOptions {
            server: matches.get_one::<String>("server").expect("it has a default").clone(),
            server_source: matches.value_source("server").unwrap_or(ValueSource::DefaultValue),
            timeout: optional.and_then(|it| it.get_one("timeout")).copied(),
            settings: settings.map_err(|error| clap::Error::raw(ErrorKind::InvalidValue, error))?,
            member: None,
        };

        if let Some(member) = MemberConfig::from_matches(matches) {
            options.use_member(member)?;
        }
        Ok(options)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|updated| *self = updated)
    }
}
