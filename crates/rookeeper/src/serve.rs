//! `rookeeper server`.

mod source;
mod summary;

use std::io::Write;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use cli::common::server_config::{
    config_error, read_command_line, read_config, read_existing_config, take_config, take_option,
};
use command::{CommandError, CommandResult};
use config::{CommandLine, ConfigError, LogFormat, ServerConfig, Severity};
use platform::file::{create_temporary_dir, save};
use platform::process::JpsEntry;
use server::{ExitReason, Server, ServerError, Signals};

use self::source::{Form, Source, with_heap_warning};
use crate::allocator::{purge, with_decay_thread};
use crate::logging::Format;
use crate::{listen, logging, web_console};

/// With this word, `zkServer.sh` asks for an entry in `jps`. It has the form of a JVM's property,
/// so that `ps ax | grep java` finds the server (C-231).
const JPS_SWITCH: &str = "-Dsun.java.command=QuorumPeerMain";

/// The JVM's exit codes after SIGHUP, SIGINT and SIGTERM, which existing scripts expect (C-007).
const EXIT_SIGHUP: u8 = 129;
const EXIT_SIGINT: u8 = 130;
const EXIT_SIGTERM: u8 = 143;

/// The exit code after a failed write to the transaction log (C-012).
const DISK_FAILED: u8 = 10;

/// What takes the place of the keys that the remedies of a failed start name.
const WITHOUT_KEYS: &str =
    "without a zoo.cfg, --port chooses the server's port, and its data is in the current directory";

#[derive(clap::Args)]
#[command(after_help = "Examples:
  rookeeper server
  rookeeper server --port 2182 --listen 0.0.0.0
  rookeeper server conf/zoo.cfg
  rookeeper server --temporary tickTime=200
  rookeeper server -Dzookeeper.4lw.commands.whitelist=ruok,mntr 2181 /var/lib/zookeeper")]
pub(crate) struct Arguments {
    /// The client port of a server without operands [default: 2181].
    #[arg(long)]
    port: Option<String>,

    /// Serve clients on this address besides loopback, without operands. 0.0.0.0 stands for all.
    #[arg(long, value_name = "IP")]
    listen: Option<String>,

    /// The --listen of the `rookeeper ensemble` that runs this server, which has a zoo.cfg.
    #[arg(long, hide = true, value_name = "IP")]
    ensemble_listen: Option<IpAddr>,

    /// A configuration file, in place of the operand.
    #[arg(long, value_name = "ZOO.CFG")]
    config: Option<String>,

    /// Write log lines as JSON objects.
    #[arg(long)]
    log_json: bool,

    /// Write the log to this file. It is rotated when full, and ten files are kept.
    #[arg(long, value_name = "FILE")]
    log_file: Option<PathBuf>,

    /// With a regular --log-file, also write the log to the console.
    #[arg(long, requires = "log_file")]
    log_console: bool,

    /// Create this file once the data is loaded and all ports are open. It lists their addresses.
    #[arg(long, env = "ROOKEEPER_READY_FILE", hide_env_values = true, value_name = "FILE")]
    ready_file: Option<PathBuf>,

    /// Run a server for tests, on a free port of 127.0.0.1 and in a temporary folder.
    ///
    /// It prints its address on standard output once it serves. When its standard input closes, it
    /// removes the folder and exits. TTL znodes are enabled. Its operands are settings of a zoo.cfg,
    /// such as tickTime=200.
    #[arg(long)]
    temporary: bool,

    /// A configuration file, or a port and a data directory, and any properties.
    #[arg(
        value_name = "ZOO.CFG | PORT DATADIR [TICKTIME] [MAXCNXNS]",
        help = "A zoo.cfg file, or: port dataDir [tickTime] [maxClientCnxns]",
        long_help = "A zoo.cfg file, or: port dataDir [tickTime] [maxClientCnxns]\n\n\
            -Dzookeeper.name=value sets a property, as for a Java server; JVM flags are ignored.",
        trailing_var_arg = true,
        allow_hyphen_values = true
    )]
    words: Vec<String>,
}

pub(crate) fn run(arguments: &Arguments) -> CommandResult<ExitCode> {
    // clap leaves options after the first operand in `words`, so extract the switches here.
    let mut words = arguments.words.clone();
    let mut take_switch = |name| words.extract_if(.., |word| word == name).count() > 0;
    let json = take_switch("--log-json") || arguments.log_json;
    let is_temporary = take_switch("--temporary") || arguments.temporary;
    let is_listed_in_jps = take_switch(JPS_SWITCH);
    let file = take_config(arguments.config.as_deref(), &mut words)?;
    let ready_file = take_option("--ready-file", "a path", None, &mut words)?.map(PathBuf::from);
    let port = take_option("--port", "a number", arguments.port.as_deref(), &mut words)?;
    let listen = take_option("--listen", "an address", arguments.listen.as_deref(), &mut words)?;

    // The handlers come first, so that no signal leaves the folder behind.
    let mut signals = Signals::install().map_err(start_error);
    let folder = is_temporary
        .then(|| create_temporary_dir("rookeeper-"))
        .transpose()
        .map_err(|it| CommandError::new(format!("cannot create a temporary folder: {it}")))?;

    // Like a JVM, the server runs without the entry where it cannot be written.
    let _jps_entry = is_listed_in_jps.then(|| JpsEntry::create(&java_command(&words)));

    // The configuration chooses the log's format, so it is read first.
    let temporary_dir = folder.as_ref().map(|folder| folder.path().to_owned());
    let ensemble_listen = arguments.ensemble_listen;
    let source = Source { words, file, port, listen, ensemble_listen, temporary_dir };
    let configure = move || source.read().map_err(|error| config_error(&error));
    let read = |signals: &mut Signals| signals.during_start(move |_| configure());
    let config = match signals.as_mut().map(read) {
        Ok(Ok(Err(end))) => return Ok(exit_code(Ok(end))),
        Ok(Ok(Ok(config))) => config,
        Ok(Err(error)) => Err(start_error(error)),
        Err(error) => Err(CommandError::new(&error.text)),
    };

    let form = config.as_ref().map_or(Form::File, |(_, form)| *form);
    let config = config.map(|(config, _)| config);

    let like_java = config.as_ref().ok().filter(|it| it.log_format == LogFormat::ZooKeeper);
    let format = match like_java {
        _ if json => Format::Json,
        Some(config) => Format::ZooKeeper(config.ensemble.as_ref().map(|it| it.my_id)),
        None => Format::Text,
    };
    if let Err(error) = logging::start(format, arguments.log_file.as_deref(), arguments.log_console)
    {
        let path = arguments.log_file.as_deref().unwrap_or(Path::new("standard error"));
        return Err(CommandError::new(format!("cannot open log file {}: {error}", path.display())));
    }
    if json && like_java.is_some() {
        tracing::warn!("rookeeper.logFormat has no effect with --log-json");
    }

    let is_at_terminal =
        format == Format::Text && arguments.log_file.is_none() && summary::has_reader();
    let ready_file = ready_file.as_deref().or(arguments.ready_file.as_deref());
    let serve = |signals| serve(signals, config?, ready_file, form, is_at_terminal);
    let mut code = exit_code(signals.and_then(serve));

    if let Some(Err(error)) = folder.map(tempfile::TempDir::close) {
        tracing::error!(%error, "cannot remove the temporary folder");
        code = ExitCode::FAILURE;
    }
    logging::finish();
    Ok(code)
}

/// The main class and its arguments, which follow the JVM's flags.
fn java_command(words: &[String]) -> String {
    let flags = words.iter().take_while(|word| word.starts_with('-')).count();
    words[flags..].join(" ")
}

fn start_error(error: impl Into<ServerError>) -> CommandError {
    let error = error.into();
    CommandError::new(&error).with_exit_code(error.exit_code())
}

fn exit_code(end: CommandResult<ExitReason>) -> ExitCode {
    match end {
        Ok(ExitReason::InputClosed) => ExitCode::SUCCESS,
        Ok(ExitReason::Terminated) => ExitCode::from(EXIT_SIGTERM),
        Ok(ExitReason::HungUp) => ExitCode::from(EXIT_SIGHUP),
        Ok(ExitReason::Interrupted) => ExitCode::from(EXIT_SIGINT),
        Ok(ExitReason::UnusableDirectory(error)) => {
            tracing::error!("fatal error; shutting down: {error}");
            ExitCode::from(DISK_FAILED)
        }
        Ok(ExitReason::DiskFailed(error)) => {
            tracing::error!(
                phrase = "Severe unrecoverable error",
                "cannot write the transaction log; shutting down: {error}"
            );
            tracing::error!(
                "no acknowledged write is lost; free space or repair the disk, then restart"
            );
            ExitCode::from(DISK_FAILED)
        }
        Err(CommandError { text, exit_code, .. }) => {
            tracing::error!("cannot start: {}", command::secrets::hide(&text));
            ExitCode::from(exit_code)
        }
    }
}

pub(crate) fn configure(words: &[String]) -> CommandResult<ServerConfig> {
    configure_with(words, read_config)
}

/// Like [`configure`], for a command on an existing server, which may run in another directory.
pub(crate) fn configure_existing(words: &[String]) -> CommandResult<ServerConfig> {
    configure_with(words, read_existing_config)
}

fn configure_with(
    words: &[String],
    read: fn(&CommandLine) -> Result<ServerConfig, ConfigError>,
) -> CommandResult<ServerConfig> {
    let config =
        read_command_line(words).and_then(|line| Ok(with_heap_warning(read(&line)?, &line)));
    config.map_err(|error| config_error(&error))
}

fn serve(
    mut signals: Signals,
    config: ServerConfig,
    ready_file: Option<&Path>,
    form: Form,
    is_at_terminal: bool,
) -> CommandResult<ExitReason> {
    let start = move |defer_signals: &dyn Fn()| start(&config, form, is_at_terminal, defer_signals);
    let started = signals.during_start(start);
    match started.map_err(start_error)? {
        Ok(started) => {
            let (server, addresses) = started?;
            if let Some(path) = ready_file
                && let Err(error) = save(path, 0o666, |mut it| it.write_all(addresses.as_bytes()))
            {
                tracing::warn!(path = %path.display(), %error, "failed to create the ready file");
            }

            if form == Form::Temporary {
                signals.end_with_input().map_err(start_error)?;
                // A parent that does not read the address may use the ready file.
                let _ = writeln!(std::io::stdout(), "{}", server.address());
            }
            Ok(with_decay_thread(logging::report_suppressed, || server.serve(&mut signals)))
        }
        Err(end) => {
            tracing::info!("start interrupted by a signal");
            Ok(end)
        }
    }
}

/// Returns the server, and the text of its ready file.
fn start(
    config: &ServerConfig,
    form: Form,
    is_at_terminal: bool,
    before_serving: &dyn Fn(),
) -> CommandResult<(Server, String)> {
    for notice in &config.notices {
        match notice.severity {
            Severity::Note => tracing::info!("{}", notice.text),
            Severity::Warning => tracing::warn!("{}", notice.text),
        }
    }

    if let Some(notice) = crate::build_profile::unoptimized_notice() {
        tracing::info!("{notice}");
    }

    server::set_memory_purge(purge);
    let server = Server::start(config, before_serving).map_err(|error| {
        let error = start_error(error);
        let names_key = ["clientPort", "dataDir"].iter().any(|key| error.text.contains(key));
        if form == Form::Plain && names_key { error.with_line(WITHOUT_KEYS) } else { error }
    })?;

    let version = server::version::full_version();
    let address = server.address();
    let data_dir = config.dirs.data_dir.display();
    match &config.ensemble {
        None => tracing::info!(
            "Rookeeper {version} serves clients on {address} in standalone mode, data in {data_dir}"
        ),
        Some(ensemble) => tracing::info!(
            "Rookeeper {version} is {}, for clients on {address}, data in {data_dir}",
            ensemble.describe_ids(),
        ),
    }

    if let Some(text) = listen::describe(&config.listen.confined_to).filter(|_| form == Form::Plain)
    {
        tracing::info!("{text}");
    }

    let console = web_console::start_in_server(config, &server);

    // A script that was written for Java passes operands, and may have a terminal of its own.
    if !(is_at_terminal && form == Form::Plain) {
        tracing::info!("Server environment:zookeeper.version={version}");
        logging::ready_lines::log(config, address, server.admin_address());
    }
    if is_at_terminal && matches!(form, Form::Plain | Form::PortAndDirectory) {
        summary::print(address, console, &config.dirs.data_dir);
    }

    let ports = [
        ("client", config.listen.has_plain_port.then_some(address)),
        ("secureClient", server.secure_address()),
        ("admin", server.admin_address()),
        ("metrics", server.metrics_address()),
        ("console", console),
    ];
    let lines = ports.iter().filter_map(|(name, address)| {
        Some(format!("{name}={}\n", web_console::reachable((*address)?)))
    });
    Ok((server, lines.collect()))
}
