//! `rookeeper console`, and the console of `rookeeper server` and `rookeeper ensemble`.

mod ensembles;

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use command::{CommandError, CommandResult, eprint_line, outln};
use config::ServerConfig;
use console::{Console, DEFAULT_PORT, Ensemble, HostFiles, HostStatus, Options, StartError};
use inspect::history::{Directory, Server};
use server::{StatusReader, memory_limit_bytes};
use storage::DirectoryOptions;

use self::ensembles::EnsembleOptions;

const TOKEN: &str = "ROOKEEPER_CONSOLE_TOKEN";
const TOKEN_LENGTH_MIN: usize = 16;
const KEY_STORE_PASSWORD: &str = "ROOKEEPER_HTTPS_KEY_STORE_PASSWORD";

#[derive(clap::Args)]
#[command(after_help = "Examples:
  rookeeper console --server zk1:2181,zk2:2181,zk3:2181
  rookeeper console --config conf/zoo.cfg
  rookeeper console --ensemble test=zk9:2181 --ensemble 'prod=zk1:2281,zk2:2281 --tls --read-only'
  rookeeper console --read-only --listen 0.0.0.0:8443 --allow-host zk.example --https zk.pem

If other machines can reach the console, or it has --config, a key store or SASL credentials, it
requires an access token. That is random and part of the printed address, unless
ROOKEEPER_CONSOLE_TOKEN is set.")]
pub(crate) struct Arguments {
    #[command(flatten)]
    shared: EnsembleOptions,

    /// A named ensemble, in place of --server. Can be repeated. Its own --admin-url, --read-only,
    /// TLS and SASL options follow the servers, in the same argument.
    #[arg(long, value_name = "NAME=SERVERS")]
    ensemble: Vec<String>,

    /// The address to serve on. Port 0 lets the system choose.
    #[arg(long, value_name = "IP:PORT", default_value_t = SocketAddr::from((Ipv4Addr::LOCALHOST, DEFAULT_PORT)))]
    listen: SocketAddr,

    /// A host name under which browsers reach the console, besides localhost. Can be repeated.
    #[arg(long, value_name = "NAME", value_parser = parse_host)]
    allow_host: Vec<String>,

    /// Serve HTTPS with this key and certificate, as PEM, JKS or PKCS12. A password is read from
    /// ROOKEEPER_HTTPS_KEY_STORE_PASSWORD.
    #[arg(long, value_name = "FILE")]
    https: Option<PathBuf>,
}

fn parse_host(name: &str) -> Result<String, &'static str> {
    console::is_host_name(name)
        .then(|| name.to_owned())
        .ok_or("expected a host name, without a scheme or port")
}

pub(crate) fn run(arguments: Arguments) -> CommandResult<ExitCode> {
    let ensembles = ensembles::load(arguments.shared, &arguments.ensemble);
    let options = Options {
        ensembles: ensembles.map_err(CommandError::usage)?,
        listen: arguments.listen,
        allowed_hosts: arguments.allow_host,
        token: read_token().map_err(CommandError::usage)?,
        https: arguments.https.map(load_https).transpose().map_err(CommandError::usage)?,
        has_own_servers: false,
        memory_bytes: memory_limit_bytes() / 2,
        available_memory: |bytes| bytes,
    };

    let is_exposed = !options.listen.ip().is_loopback() && options.https.is_none();
    let console = Console::bind(options).map_err(|error| match error {
        StartError::Servers(_) => CommandError::usage(error),
        StartError::Listen(..) => {
            CommandError::new(error).advise("choose another address with --listen")
        }
        StartError::System(_) => CommandError::new(error),
    })?;

    if is_exposed {
        eprint_line("warning: passwords and data cross the network unencrypted; use --https");
    }
    outln!("console is at {}", console.url());
    console.serve().map_err(CommandError::new)?;
    Ok(ExitCode::SUCCESS)
}

fn read_token() -> Result<Option<String>, String> {
    let Some(token) = std::env::var_os(TOKEN) else { return Ok(None) };
    let token = token.to_string_lossy().into_owned();
    if token.len() < TOKEN_LENGTH_MIN || !token.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(format!("{TOKEN} needs {TOKEN_LENGTH_MIN} or more visible ASCII characters"));
    }
    Ok(Some(token))
}

fn load_https(key_store: PathBuf) -> Result<tls::Context, String> {
    let settings = tls::Settings::parse(tls::Purpose::ClientPort, &|key| match key {
        "ssl.keyStore.location" => Some(key_store.to_string_lossy().into_owned()),
        "ssl.keyStore.password" => std::env::var(KEY_STORE_PASSWORD).ok(),
        "ssl.clientAuth" => Some("none".to_owned()),
        _ => None,
    });
    settings.and_then(tls::Context::load).map_err(|error| format!("--https: {error}"))
}

/// The address at which a local program reaches a listener.
pub(crate) fn reachable(mut address: SocketAddr) -> SocketAddr {
    if address.ip().is_unspecified() {
        address.set_ip(Ipv4Addr::LOCALHOST.into());
    }
    address
}

fn local_admin_port(address: SocketAddr) -> Option<Server> {
    Some(Server {
        url: format!("http://{}", reachable(address)).parse().ok()?,
        authorization: "ip".to_owned(),
        secure: Arc::new(|socket| Ok(Box::new(socket))),
    })
}

/// The files of a developer's server as a source of history. `member` is its client address, unless
/// it is standalone.
pub(crate) fn history_files(dirs: DirectoryOptions, member: Option<String>) -> Directory {
    let sync = member.map(|it| {
        cli::data::sync_server(None, cli::common::connection::ConnectionOptions::for_server(it))
    });
    Directory { dirs, is_member: Some(sync.is_some()), is_log_dir_named: true, sync }
}

/// Opens the port of a console that runs beside its servers.
fn bind_embedded(options: Options) -> Result<Console, String> {
    // A template that has no value for the variable leaves it empty.
    let is_empty = std::env::var_os(TOKEN).is_some_and(|token| token.is_empty());
    let token = if is_empty { None } else { read_token()? };
    if token.is_none() && !options.allowed_hosts.is_empty() {
        // A random token would have to be logged.
        return Err(format!("rookeeper.consoleAllowHosts needs an access token in {TOKEN}"));
    }
    Console::bind(Options { token, ..options }).map_err(|error| error.to_string())
}

/// The server in this process, as its console reads it.
struct Host(StatusReader);

impl HostStatus for Host {
    fn usage(&self) -> Option<String> {
        self.0.usage()
    }

    fn membership(&self) -> Option<(i64, String)> {
        self.0.membership()
    }
}

/// How a console reaches the server in its process.
fn describe_host(config: &ServerConfig, server: &server::Server) -> Ensemble {
    let console = config.http.console.as_ref();
    let is_development =
        config.access.trusts_loopback() && console.is_some_and(|it| it.is_for_development);
    let files = history_files(config.dirs.options(), None);

    // A tab has no certificate, so a superuser of the scheme `x509` does not count.
    let access = &config.access;
    let has_superuser = access.super_digest.is_some() || !access.sasl.super_users.is_empty();
    let directory = Directory { is_member: Some(config.ensemble.is_some()), ..files.clone() };

    Ensemble {
        servers: reachable(server.address()).to_string(),
        directories: Vec::from_iter(is_development.then_some(files)),
        host_status: Some(Box::new(Host(server.status_reader()))),
        host_files: Some(HostFiles { directory, has_superuser }),
        is_local_only: is_development && config.listen.is_on_loopback(),
        is_read_only: console.is_some_and(|it| it.is_read_only),
        ..Ensemble::default()
    }
}

/// Starts the console of a server that has one. It is on loopback only (C-124). Returns its
/// address; a failure does not stop the server.
pub(crate) fn start_in_server(
    config: &ServerConfig,
    server: &server::Server,
) -> Option<SocketAddr> {
    let settings = config.http.console.as_ref()?;
    let ensemble = describe_host(config, server);

    let options = Options::on_loopback(settings.port, ensemble, memory_limit_bytes() / 4);
    match bind_embedded(Options {
        allowed_hosts: settings.allowed_hosts.clone(),
        has_own_servers: true,
        available_memory: server::available_memory,
        ..options
    }) {
        Ok(console) => {
            tracing::info!("console is at {}", console.url());
            let address = console.address().ok();
            console.spawn(|error| tracing::warn!(%error, "failed to start the console"));
            address
        }
        Err(error) => {
            tracing::warn!(%error, "failed to start the console; check the rookeeper.console* keys");
            None
        }
    }
}

/// Starts the console of `rookeeper ensemble`. It runs in the supervisor, so it outlives any member.
/// Returns its address.
pub(crate) fn start_for_ensemble(
    port: u16,
    servers: String,
    admins: Vec<SocketAddr>,
    directories: Vec<Directory>,
    has_java_member: bool,
    is_local_only: bool,
) -> Option<SocketAddr> {
    let admin_ports = admins.into_iter().filter_map(local_admin_port).collect();
    let report: fn(&io::Error) = |error| eprint_line(&format!("no console: {error}"));
    let ensemble =
        Ensemble { servers, admin_ports, directories, is_local_only, ..Ensemble::default() };
    let options = Options::on_loopback(port, ensemble, memory_limit_bytes() / 4);
    match bind_embedded(Options { has_own_servers: !has_java_member, ..options }) {
        Ok(console) => {
            outln!("console is at {}", console.url());
            let address = console.address().ok();
            console.spawn(report);
            address
        }
        Err(error) => {
            report(&io::Error::other(error));
            None
        }
    }
}
