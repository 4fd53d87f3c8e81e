//! `rookeeper bench`.

mod application;
mod load;
mod output;
mod sessions;

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bench::{
    Application, BenchError, NullServer, NullSettings, ServerSecurity, Target, parse_servers,
};
use cli::common::connection::ConnectionOptions;
use cli::common::{duration, hints};
use command::{CommandError, CommandResult, eprint_line, outln};
use formats::connect_string::{SRV_PREFIX, split_chroot};
use platform::signal::DeferredTermination;
use rookeeper_client::Client;

use self::output::Progress;

#[derive(clap::Subcommand)]
pub(crate) enum Command {
    /// Send a mix of requests and report throughput and latencies.
    #[command(after_help = "Example:\n  rookeeper bench load -c 32 -p 16 --mix get=90,set=10")]
    Load(load::Load),
    /// Create a tree of znodes as fast as possible, and keep it for later runs.
    #[command(after_help = "Example:\n  rookeeper bench fill --keys 100000")]
    Fill(load::Fill),
    /// Delete a subtree.
    #[command(after_help = "Example:\n  rookeeper bench clear /bench")]
    Clear(load::Clear),
    /// Imitate Kafka: versioned sets, reads and watches of partition states.
    #[command(after_help = "Example:\n  rookeeper bench kafka --partitions 10000")]
    Kafka {
        /// Number of partitions, in topics of ten.
        #[arg(long, default_value_t = 100_000)]
        partitions: u32,
        #[command(flatten)]
        options: application::Options,
    },
    /// Imitate ClickHouse: the multis and child lists of inserts into replicated tables.
    #[command(after_help = "Example:\n  rookeeper bench clickhouse --parts 1000")]
    Clickhouse {
        /// Number of parts, blocks and log entries in each connection's table.
        #[arg(long, default_value_t = 2000)]
        parts: u32,
        #[command(flatten)]
        options: application::Options,
    },
    /// Change a znode that many sessions watch, and report the notification latency.
    #[command(after_help = "Example:\n  rookeeper bench fan-out --watchers 1000")]
    FanOut(sessions::FanOut),
    /// Open sessions as fast as possible.
    #[command(after_help = "Example:\n  rookeeper bench sessions --count 1000")]
    Sessions(sessions::Sessions),
    /// Register watches as fast as possible.
    #[command(after_help = "Example:\n  rookeeper bench watches --count 10000")]
    Watches(sessions::Watches),
    /// Run a stateless stub server, to measure the upper bound for a real one.
    ///
    /// It decodes requests, answers reads with a constant, and appends each write to a file and
    /// fsyncs it before replying.
    #[command(after_help = "Example:\n  rookeeper bench null --port 2190 --dir /tmp")]
    Null(Null),
}

#[derive(Clone, clap::Args)]
#[command(mut_arg("server", |arg| {
    arg.help("Servers: a:2181,b:2181. Connections are distributed round-robin")
}))]
#[command(mut_arg(cli::common::local::MEMBER_ID, |arg| {
    arg.help("The server on this machine that has this zoo.cfg, measured on its client port")
}))]
#[command(mut_arg("timeout", |arg| {
    let arg = arg.help("Seconds to wait for a response before the run fails");
    arg.default_value("10").value_parser(duration::parse)
}))]
pub(crate) struct Servers {
    #[command(flatten)]
    connection: ConnectionOptions,
}

/// Replaces a `dns-srv://` name with its servers, which stay the same for the whole run.
fn list_srv_targets(text: &str) -> CommandResult<String> {
    let (servers, chroot) = split_chroot(text);
    if !servers.trim_start().starts_with(SRV_PREFIX) {
        return Ok(text.to_owned());
    }

    let targets = ConnectionOptions::for_server(servers.to_owned()).servers()?;
    Ok(Vec::from_iter(targets.iter().map(ToString::to_string)).join(",") + chroot)
}

impl Servers {
    /// Runs a benchmark against these servers.
    fn run(&self, benchmark: impl FnOnce(Target) -> Result<(), BenchError>) -> CommandResult {
        let ConnectionOptions { server, timeout, settings, .. } = &self.connection;
        hints::values::check_servers(server).map_err(CommandError::usage)?;
        let server = &list_srv_targets(server)?;
        let servers = parse_servers(server).map_err(CommandError::usage)?;
        let credentials = settings.auth.clone().map(|auth| (auth.scheme, auth.id));
        if settings.reply_bytes_max.is_some() {
            eprint_line("warning: jute.maxbuffer has no effect on bench");
        }

        let names = Client::connect(server).servers().map_err(CommandError::usage)?;
        let security = names.iter().zip(&servers).map(|(name, address)| ServerSecurity {
            tls: settings
                .security
                .tls()
                .map(|tls| (tls.context(), name.host.trim_end_matches('.').into())),
            sasl: settings.security.sasl().map(|it| it.login_for(&name.host, Some(address.ip()))),
        });
        let security = security.collect();
        let timeout = timeout.expect("it has a default");

        let interrupted = Arc::new(AtomicBool::new(false));
        let flag = Arc::clone(&interrupted);
        let _termination = DeferredTermination::install(move || {
            flag.store(true, Ordering::Relaxed);
        })
        .map_err(CommandError::new)?;

        let result = benchmark(Target {
            servers,
            timeout,
            credentials,
            security,
            interrupted: interrupted.clone(),
        });
        // The signal ends the process before the caller could say what is left behind.
        if let Err(error) = &result
            && interrupted.load(Ordering::Relaxed)
        {
            eprint_line(&format!("\n{error}"));
        }

        result.map_err(|error| {
            let is_closed = matches!(error, BenchError::Io(_) | BenchError::Closed { .. });
            let tls_ports = is_closed.then(|| self.connection.explain_tls_ports()).flatten();
            CommandError::new(tls_ports.unwrap_or_else(|| error.to_string()))
        })
    }
}

#[derive(clap::Args)]
pub(crate) struct Null {
    /// Port to listen on; 0 lets the system choose.
    #[arg(long, default_value_t = 2181)]
    port: u16,
    /// Directory of the file that writes are appended to.
    #[arg(long)]
    dir: PathBuf,
    /// Size in bytes of the value that reads return.
    #[arg(long, default_value_t = 100)]
    value_bytes: usize,
}

pub(crate) fn run(command: Command) -> CommandResult<ExitCode> {
    if let Some(notice) = crate::build_profile::unoptimized_notice() {
        command::eprint_line(&format!("note: {notice}"));
    }

    let progress = &mut Progress::new();
    let done = match command {
        Command::Load(it) => it.servers.clone().run(|target| load::load(it, target, progress)),
        Command::Fill(it) => it.servers.run(|target| load::fill(&it, target, progress)),
        Command::Clear(it) => it.servers.run(|target| load::clear(&it, &target, progress)),
        Command::Kafka { partitions, options } => options.servers.run(|target| {
            application::run(Application::Kafka { partitions }, &options, target, progress)
        }),
        Command::Clickhouse { parts, options } => options.servers.run(|target| {
            application::run(Application::ClickHouse { parts }, &options, target, progress)
        }),
        Command::FanOut(it) => it.servers.run(|target| sessions::fan_out(&it, target, progress)),
        Command::Sessions(it) => it.servers.run(|target| sessions::sessions(&it, target, progress)),
        Command::Watches(it) => it.servers.run(|target| sessions::watches(&it, target, progress)),
        Command::Null(arguments) => null(arguments).map_err(CommandError::new),
    };
    progress.end();
    done.map(|()| ExitCode::SUCCESS)
}

fn null(arguments: Null) -> Result<(), BenchError> {
    let mut server = NullServer::bind(&NullSettings {
        address: SocketAddr::from((Ipv4Addr::LOCALHOST, arguments.port)),
        dir: arguments.dir,
        value_bytes: arguments.value_bytes,
    })?;
    outln!("listening on {}", server.address()?);
    server.serve()
}
