//! Queries one server, with a four-letter word or a short session.

use std::cell::Cell;
use std::io;
use std::time::Duration;

use formats::member_report::{MemberReport, Question};
use rookeeper_client::{AddressError, Client, Server, Transport};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout_at};

use super::tls_port::{NEEDS_TLS, is_tls_port};
use super::{Mntr, Mode, Srvr};
use crate::{ClientSettings, close_session};

/// The size limit of a response. `dump` and `wchp` grow with the ephemeral znodes and watches.
const RESPONSE_BYTES_MAX: u64 = 1 << 30;

/// How long a server may be silent before it is probed for TLS. Java's TLS port does not reject a
/// four-letter word, but waits for more bytes.
const TLS_PROBE_DELAY: Duration = Duration::from_millis(500);

const NOT_SERVING: &str = "This ZooKeeper instance is not currently serving requests";
const NOT_ALLOWED: &str = "is not executed because it is not in the whitelist.";

/// Why a server gave no result for a four-letter word.
#[derive(Debug)]
pub enum WordError {
    /// The server accepts no connection.
    Unreachable(String),
    /// It has accepted the connection, and not answered in time. It may be slow, or paused.
    Silent(String),
    /// Something listens, but the exchange has failed. That shows nothing about the server.
    Unanswered(String),
    /// The port serves only TLS, and this client has none.
    NeedsTls,
    /// The server is starting or has no quorum.
    NotServing,
    /// The word is not in the whitelist.
    NotAllowed,
}

impl std::fmt::Display for WordError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            WordError::Unreachable(reason)
            | WordError::Silent(reason)
            | WordError::Unanswered(reason) => reason,
            WordError::NeedsTls => NEEDS_TLS,
            WordError::NotServing => "the server runs, but is starting or has no quorum",
            WordError::NotAllowed => {
                "the word is not enabled; add it to 4lw.commands.whitelist in zoo.cfg, or start \
                 the server with -Dzookeeper.4lw.commands.whitelist=WORD,..."
            }
        })
    }
}

impl WordError {
    /// What a failed `srvr` shows about its server.
    #[must_use]
    pub fn mode(&self) -> Mode {
        match self {
            WordError::Unreachable(_) => Mode::Down,
            WordError::NotServing => Mode::NotServing,
            WordError::Silent(_)
            | WordError::Unanswered(_)
            | WordError::NeedsTls
            | WordError::NotAllowed => Mode::Unknown,
        }
    }
}

impl From<io::Error> for WordError {
    fn from(error: io::Error) -> WordError {
        use io::ErrorKind::{BrokenPipe, ConnectionReset, InvalidData, Other, UnexpectedEof};

        // A failed TLS handshake has the last two kinds.
        match error.kind() {
            BrokenPipe | ConnectionReset | UnexpectedEof | InvalidData | Other => {
                WordError::Unanswered(error.to_string())
            }
            _ => WordError::Unreachable(error.to_string()),
        }
    }
}

/// A server's answer to a [`Question`].
#[expect(clippy::large_enum_variant, reason = "it is unpacked at once")]
pub enum Answer {
    /// Its reply to `srvr`, and what it has added. Apache ZooKeeper adds nothing.
    Report(Srvr, MemberReport),
    /// The server is not Rookeeper, or does not whitelist the word.
    NotOffered,
}

impl Answer {
    /// Reads the reply to a question. Fails if that is incomplete.
    pub fn parse(reply: &str) -> Result<Answer, WordError> {
        let mut srvr = Srvr::parse(reply);
        if reply.starts_with(NOT_SERVING) {
            srvr.mode = Mode::NotServing;
        } else if srvr.mode == Mode::Unknown || !reply.ends_with('\n') {
            return Err(WordError::Unanswered("the response is incomplete".to_owned()));
        } else if !srvr.is_rookeeper() {
            return Ok(Answer::NotOffered);
        }
        Ok(Answer::Report(srvr, MemberReport::parse(reply)))
    }
}

/// How to query servers.
#[derive(Clone)]
pub struct Inspector {
    /// TLS, SASL, and the credentials with which `/zookeeper/config` is read.
    pub settings: ClientSettings,
    /// How long one server may take for one request.
    pub timeout: Duration,
    /// The size limit of the response to a four-letter word.
    pub response_bytes_max: u64,
    /// True if the tree is known to have paths whose digest depends on the JVM (C-222).
    pub ignores_java_digests: bool,
}

impl Inspector {
    /// An inspector with the default size limit.
    pub fn new(settings: &ClientSettings, timeout: Duration) -> Inspector {
        Inspector {
            settings: settings.clone(),
            timeout,
            response_bytes_max: RESPONSE_BYTES_MAX,
            ignores_java_digests: false,
        }
    }

    /// Sends `srvr`, which every server allows.
    pub async fn srvr(&self, server: &Server) -> Result<Srvr, WordError> {
        Ok(Srvr::parse(&self.send(server, b"srvr").await?))
    }

    /// Asks for a part of a member's report. Java may reset the connection, for its unread bytes.
    pub async fn ask(&self, server: &Server, question: Question) -> Result<Answer, WordError> {
        match self.send(server, question.request()).await {
            Ok(reply) => Answer::parse(&reply),
            Err(WordError::NotServing) => Answer::parse(NOT_SERVING),
            Err(WordError::NotAllowed) => Ok(Answer::NotOffered),
            Err(error) => Err(error),
        }
    }

    /// Like [`ask`](Self::ask), for a detail on which no verdict depends.
    pub async fn find_report(&self, server: &Server, question: Question) -> Option<MemberReport> {
        match self.ask(server, question).await {
            Ok(Answer::Report(_, report)) => Some(report),
            Ok(Answer::NotOffered) | Err(_) => None,
        }
    }

    /// Sends `mntr`.
    pub async fn mntr(&self, server: &Server) -> Result<Mntr, WordError> {
        self.send(server, b"mntr").await.map(Mntr)
    }

    /// Runs `work` in a new session on `server`, and closes the session.
    pub async fn in_session<T>(
        &self,
        server: &Server,
        work: impl AsyncFnOnce(&Client) -> T,
    ) -> Result<T, AddressError> {
        let connect = self.settings.connect_to(&server.to_string());
        let client = connect.session_timeout(self.timeout).connect_timeout(self.timeout).start()?;
        let result = work(&client).await;
        close_session(&client).await;
        Ok(result)
    }

    /// Sends a four-letter word and returns the whole response.
    pub async fn send(&self, server: &Server, request: &[u8]) -> Result<String, WordError> {
        let security = &self.settings.security;
        let timeout = self.timeout;
        let bytes_max = self.response_bytes_max;
        let local = self.settings.local_member(std::slice::from_ref(server));

        let is_connected = Cell::new(false);
        let exchange = async {
            let mut stream: Box<dyn Transport> = match (local, security.tls()) {
                (Some(member), _) => member.connect().await?,
                (None, Some(tls)) => tls.connect(server).await?,
                (None, None) => Box::new(
                    TcpStream::connect((base::resolvable_host(&server.host), server.port)).await?,
                ),
            };

            is_connected.set(true);
            stream.write_all(request).await?;
            stream.flush().await?;
            let mut response = Vec::new();
            stream.take(bytes_max).read_to_end(&mut response).await?;
            io::Result::Ok(response)
        };

        let deadline = Instant::now() + timeout;
        let needs_tls = || async {
            local.is_none()
                && security.tls().is_none()
                && timeout_at(deadline, is_tls_port(server)).await == Ok(true)
        };
        let response = tokio::select! {
            response = timeout_at(deadline, exchange) => response,
            true = async { sleep(TLS_PROBE_DELAY).await; needs_tls().await } => {
                return Err(WordError::NeedsTls);
            }
        };

        let was_closed = response.as_ref().is_ok_and(|response| match response {
            Ok(bytes) => bytes.is_empty(),
            Err(error) => error.kind() == io::ErrorKind::ConnectionReset,
        });
        if was_closed && needs_tls().await {
            return Err(WordError::NeedsTls);
        }

        let late = if is_connected.get() { WordError::Silent } else { WordError::Unreachable };
        let seconds = timeout.as_secs_f64();
        let response = response.map_err(|_| late(format!("no response within {seconds} s")))??;
        if response.len() as u64 == bytes_max {
            let mebibytes = bytes_max >> 20;
            return Err(WordError::Unanswered(format!("the response exceeds {mebibytes} MiB")));
        }

        let text = String::from_utf8_lossy(&response).into_owned();
        match text.trim_end() {
            NOT_SERVING => Err(WordError::NotServing),
            line if line.get(5..) == Some(NOT_ALLOWED) => Err(WordError::NotAllowed),
            // `hash` has no lines until a digest is logged.
            _ if text.is_empty() && request != b"hash" => Err(WordError::Unanswered(
                "the connection was closed without a response".to_owned(),
            )),
            _ => Ok(text),
        }
    }
}
