//! `rookeeper 4lw`, and the exchange of a four-letter word with a server.

use std::io;
use std::time::Duration;

use futures_util::future::join_all;
use rookeeper_client::{Client, Security, Server, Transport};
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout_at};
use tools::{eprint_line, print_line};

use super::error::{Error, REJECTED, UNAVAILABLE};
use crate::connection::Credentials;
use crate::output::CommandOutput;
use crate::security::SecurityOptions;
use crate::tls_port::{NEEDS_TLS, is_tls_port};

const WORDS: [&str; 18] = [
    "conf", "cons", "crst", "dirs", "dump", "envi", "gtmk", "hash", "isro", "mntr", "ruok", "srst",
    "srvr", "stat", "stmk", "wchc", "wchp", "wchs",
];

/// The size limit of a response. `dump` and `wchp` grow with the ephemeral znodes and watches.
pub(super) const RESPONSE_BYTES_MAX: u64 = 1 << 30;

/// How long a server may be silent before it is probed for TLS. Java's TLS port does not reject a
/// four-letter word, but waits for more bytes.
const TLS_PROBE_DELAY: Duration = Duration::from_millis(500);

const NOT_SERVING: &str = "This ZooKeeper instance is not currently serving requests";
const TRUNCATED: &str = "The response is truncated at ";
const NOT_ALLOWED: &str = "is not executed because it is not in the whitelist.";

#[derive(clap::Args)]
pub struct FourLetterWord {
    /// The four-letter word to send.
    #[arg(value_parser = WORDS)]
    word: String,

    /// The trace mask that stmk sets.
    #[arg(required_if_eq("word", "stmk"))]
    mask: Option<i64>,

    /// Print one JSON object per server.
    #[arg(long)]
    json: bool,

    /// Servers to query: a:2181,b:2181.
    #[arg(
        long,
        env = "ROOKEEPER_SERVER",
        default_value = "localhost:2181",
        value_name = "SERVERS"
    )]
    server: String,

    /// Seconds to wait for a response.
    #[arg(long, default_value_t = 10, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(1..))]
    timeout: u32,

    /// Accepted with a warning, so that a script can pass the same options to every command.
    #[arg(long, hide = true)]
    auth: Option<Credentials>,

    // Declares the options. The binary loads them into `ClientSettings`.
    #[command(flatten)]
    _security: SecurityOptions,
}

impl FourLetterWord {
    pub(super) async fn run(&self, security: &Security) -> Result<u8, Error> {
        if self.mask.is_some() && self.word != "stmk" {
            return Err(Error::usage(format!("{} takes no argument", self.word)));
        }
        if self.auth.is_some() {
            eprint_line(
                "warning: --auth has no effect, because four-letter words carry no credentials",
            );
        }
        if security.sasl().is_some() {
            eprint_line("warning: SASL has no effect, because four-letter words have no session");
        }
        let servers = Client::connect(&self.server).servers()?;
        let mut request = self.word.clone().into_bytes();
        request.extend(self.mask.iter().flat_map(|mask| mask.to_be_bytes()));
        let timeout = Duration::from_secs(self.timeout.into());
        let responses =
            join_all(servers.iter().map(|server| send(server, &request, timeout, security))).await;
        let mut exit_code = 0;
        for (server, response) in servers.iter().zip(responses) {
            let last_line = response.as_ref().ok().and_then(|text| text.lines().next_back());
            if last_line.is_some_and(|line| line.starts_with(TRUNCATED)) {
                eprint_line(&format!("rookeeper: {server}: the server truncated its response"));
                exit_code = exit_code.max(REJECTED);
            }
            match response {
                Ok(text) if self.json => {
                    CommandOutput::json_only(json!({ "server": server.to_string(), "text": text }))
                        .print(true);
                }
                Ok(text) => {
                    if servers.len() > 1 {
                        print_line(&format!("==> {server} <=="));
                    }
                    print_line(text.strip_suffix('\n').unwrap_or(&text));
                }
                Err(error) => {
                    eprint_line(&format!("rookeeper: {server}: {error}"));
                    let is_unreachable = matches!(error, WordError::Unreachable(_));
                    exit_code = exit_code.max(if is_unreachable { UNAVAILABLE } else { REJECTED });
                }
            }
        }
        Ok(exit_code)
    }
}

/// Why a server gave no result for a four-letter word.
#[derive(Debug)]
pub enum WordError {
    /// The exchange failed, for this reason.
    Unreachable(String),
    /// The server is starting or has no quorum.
    NotServing,
    /// The word is not in the whitelist.
    NotAllowed,
}

impl std::fmt::Display for WordError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            WordError::Unreachable(reason) => reason,
            WordError::NotServing => "the server runs, but is starting or has no quorum",
            WordError::NotAllowed => "the word is not enabled; add it to 4lw.commands.whitelist",
        })
    }
}

/// The value of a `Name: value` line of `srvr`.
pub(super) fn field<'a>(srvr: &'a str, name: &str) -> Option<&'a str> {
    srvr.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
}

/// Sends a four-letter word and returns the whole response.
pub(super) async fn send(
    server: &Server,
    request: &[u8],
    timeout: Duration,
    security: &Security,
) -> Result<String, WordError> {
    send_limited(server, request, timeout, security, RESPONSE_BYTES_MAX).await
}

/// Sends a four-letter word, and fails if the response reaches `bytes_max`.
pub(super) async fn send_limited(
    server: &Server,
    request: &[u8],
    timeout: Duration,
    security: &Security,
    bytes_max: u64,
) -> Result<String, WordError> {
    let exchange = async {
        let mut stream: Box<dyn Transport> = match security.tls() {
            Some(tls) => tls.connect(server).await?,
            None => Box::new(
                TcpStream::connect((base::resolvable_host(&server.host), server.port)).await?,
            ),
        };
        stream.write_all(request).await?;
        stream.flush().await?;
        let mut response = Vec::new();
        stream.take(bytes_max).read_to_end(&mut response).await?;
        io::Result::Ok(response)
    };
    let deadline = Instant::now() + timeout;
    let needs_tls = || async {
        security.tls().is_none() && timeout_at(deadline, is_tls_port(server)).await == Ok(true)
    };
    let response = tokio::select! {
        response = timeout_at(deadline, exchange) => response,
        true = async { sleep(TLS_PROBE_DELAY).await; needs_tls().await } => {
            return Err(WordError::Unreachable(NEEDS_TLS.to_owned()));
        }
    };
    let was_closed = response.as_ref().is_ok_and(|response| match response {
        Ok(bytes) => bytes.is_empty(),
        Err(error) => error.kind() == io::ErrorKind::ConnectionReset,
    });
    if was_closed && needs_tls().await {
        return Err(WordError::Unreachable(NEEDS_TLS.to_owned()));
    }
    let response = response
        .map_err(|_| WordError::Unreachable(format!("no response within {} s", timeout.as_secs())))?
        .map_err(|error| WordError::Unreachable(error.to_string()))?;
    if response.len() as u64 == bytes_max {
        return Err(WordError::Unreachable(format!(
            "the response exceeds {} MiB",
            bytes_max >> 20
        )));
    }
    let text = String::from_utf8_lossy(&response).into_owned();
    match text.trim_end() {
        NOT_SERVING => Err(WordError::NotServing),
        line if line.get(5..) == Some(NOT_ALLOWED) => Err(WordError::NotAllowed),
        // `hash` has no lines until a digest is logged.
        _ if text.is_empty() && request != b"hash" => {
            Err(WordError::Unreachable("the connection was closed without a response".to_owned()))
        }
        _ => Ok(text),
    }
}
