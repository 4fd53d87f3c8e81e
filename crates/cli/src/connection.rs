//! The connection options that commands share, and the early report of unreachable servers.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use futures_util::future::join_all;
use rookeeper_client::{Client, ClientBuilder, ConnectCause, Server};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::security::{ClientSettings, SecurityOptions};
use crate::tls_port::find_tls_ports;

/// Delay before the servers are probed. A healthy server grants a session sooner, so it is never
/// probed.
const PROBE_DELAY: Duration = Duration::from_millis(200);

/// How long a server may take to respond before that is reported.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The servers and credentials of a command.
#[derive(Clone, Debug, clap::Args)]
#[command(next_help_heading = "Connection")]
pub struct ConnectionOptions {
    /// Servers, and an optional chroot: a:2181,b:2181/app.
    #[arg(
        long,
        env = "ROOKEEPER_SERVER",
        default_value = "localhost:2181",
        value_name = "SERVERS"
    )]
    pub server: String,

    /// Credentials, such as digest:user:password.
    #[arg(long, env = "ROOKEEPER_AUTH", hide_env_values = true, value_name = "SCHEME:ID")]
    pub auth: Option<Credentials>,

    /// Session timeout in seconds [default: 10; in the shell 30].
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) timeout: Option<u32>,

    // Declares the options. The binary loads them into `ClientSettings`.
    #[command(flatten)]
    _security: SecurityOptions,

    /// TLS, SASL and the size limit of a reply.
    #[arg(skip)]
    pub settings: ClientSettings,
}

impl ConnectionOptions {
    pub(crate) fn timeout_or(&self, default: Duration) -> Duration {
        self.timeout.map_or(default, |seconds| Duration::from_secs(seconds.into()))
    }

    /// Prepares a session with `servers`, using these credentials and settings.
    pub(crate) fn connect_to(&self, servers: &str) -> ClientBuilder {
        let mut connect = self.settings.connect_to(servers);
        if let Some(Credentials { scheme, id }) = &self.auth {
            connect = connect.credentials(scheme, id.as_bytes());
        }
        connect
    }
}

/// The value of `--auth`.
#[derive(Clone)]
pub struct Credentials {
    /// The authentication scheme, such as `digest`.
    pub scheme: String,
    /// What the scheme takes, such as `user:password`.
    pub id: String,
}

impl FromStr for Credentials {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parts = text.split_once(':');
        let (scheme, id) = parts.ok_or("expected SCHEME:ID, such as digest:user:password")?;
        Ok(Credentials { scheme: scheme.to_owned(), id: id.to_owned() })
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials").field("scheme", &self.scheme).finish_non_exhaustive()
    }
}

/// Why a client has no session yet.
pub(crate) enum ConnectProblem {
    /// No server accepts a connection, or TLS fails with the only one.
    Unreachable(String),
    /// A server does not respond, or accepts connections but grants no session, as during an
    /// election.
    NoSession(String),
    /// The client has no TLS, and every server that accepts a connection expects it.
    NeedsTls(String),
}

impl ConnectProblem {
    pub(crate) fn reason(&self) -> &str {
        let (Self::Unreachable(reason) | Self::NoSession(reason) | Self::NeedsTls(reason)) = self;
        reason
    }
}

/// Waits for the client's first session, but returns early with the reason if there is none.
pub(crate) async fn diagnose_connection(
    client: &Client,
    servers: &[Server],
    settings: &ClientSettings,
) -> Option<ConnectProblem> {
    let diagnosis = async {
        tokio::time::sleep(PROBE_DELAY).await;
        let errors = join_all(servers.iter().map(connect_error)).await;
        let errors: Vec<String> = errors.into_iter().flatten().collect();
        if errors.len() == servers.len() {
            return ConnectProblem::Unreachable(format!("cannot connect to {}", errors.join("; ")));
        }
        for _ in 0..RESPONSE_TIMEOUT.as_millis() / PROBE_DELAY.as_millis() {
            if client.last_connect_error().is_none() {
                tokio::time::sleep(PROBE_DELAY).await;
            }
        }
        if settings.security.tls().is_none()
            && client.last_connect_error().is_some()
            && let Some((count, reason)) = find_tls_ports(servers).await
        {
            return if count + errors.len() < servers.len() {
                ConnectProblem::NoSession(format!("{reason}; the others grant no session"))
            } else {
                ConnectProblem::NeedsTls(reason)
            };
        }
        let names = servers.iter().map(Server::to_string).collect::<Vec<_>>().join(",");
        ConnectProblem::NoSession(match client.last_connect_failure() {
            Some(failure) if servers.len() == 1 && failure.cause == ConnectCause::Tls => {
                return ConnectProblem::Unreachable(failure.message);
            }
            Some(failure) if failure.cause != ConnectCause::Network => failure.message,
            Some(_) => format!("no session from {names}, which may have no quorum"),
            None => format!("no response from {names}"),
        })
    };
    let mut status = client.status_watch();
    tokio::select! {
        biased;
        _ = status.wait_for(|status| status.connections > 0) => None,
        obstacle = diagnosis => Some(obstacle),
    }
}

/// Returns the error of a TCP connection to `server`. A slow server has none.
async fn connect_error(server: &Server) -> Option<String> {
    let connecting = TcpStream::connect((base::resolvable_host(&server.host), server.port));
    let error = timeout(RESPONSE_TIMEOUT, connecting).await.ok()?.err()?;
    Some(format!("{server}: {error}"))
}

/// Explains the last reply that exceeded the client's size limit.
pub(crate) fn explain_oversized_reply(client: &Client) -> Option<String> {
    let reply = client.take_oversized_reply()?;
    Some(format!("{reply}; raise it with CLIENT_JVMFLAGS=-Djute.maxbuffer=BYTES"))
}
