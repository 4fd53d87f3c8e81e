//! Explains early why a client has no session, and why a request has failed.

use std::time::Duration;

use command::CommandError;
use formats::escape::escape_field;
use formats::finding::Kind;
use formats::member_report::Question;
use futures_util::future::join_all;
use ops::ClientSettings;
use ops::members::{Inspector, find_tls_ports};
use rookeeper_client::{Client, ConnectCause, ErrorCode, Server};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::ConnectionOptions;
use crate::common::hints;

/// Delay before the servers are probed. A healthy server grants a session sooner, so it is never
/// probed.
const PROBE_DELAY: Duration = Duration::from_millis(200);

/// How long a server may take to respond before that is reported.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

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
        if settings.local_member(servers).is_some() {
            tokio::time::sleep(RESPONSE_TIMEOUT).await;
            return ConnectProblem::NoSession(
                "no session from this member, which may have no quorum".into(),
            );
        }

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

        if client.last_connect_error().is_some()
            && let Some((count, reason)) = find_tls_ports(servers, settings).await
        {
            return if count + errors.len() < servers.len() {
                ConnectProblem::NoSession(format!("{reason}; the others grant no session"))
            } else {
                ConnectProblem::NeedsTls(reason)
            };
        }

        let names = servers.iter().map(Server::to_string).collect::<Vec<_>>().join(",");
        let reason = match client.last_connect_failure() {
            Some(failure) if servers.len() == 1 && failure.cause == ConnectCause::Tls => {
                return ConnectProblem::Unreachable(failure.message);
            }
            Some(failure) if failure.cause != ConnectCause::Network => failure.message,
            Some(_) => format!("no session from {names}, which may have no quorum"),
            None => format!("no response from {names}"),
        };
        ConnectProblem::NoSession(match hints::values::for_port(servers) {
            Some(hint) => format!("{reason} ({hint})"),
            None => reason,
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

impl ConnectionOptions {
    /// Asks the servers what may be behind this error. The protocol has no code for low memory or
    /// for a client limit.
    pub(crate) async fn find_refusal(&self, code: Option<ErrorCode>) -> Option<String> {
        let may_be_memory = match code? {
            ErrorCode::OperationTimeout => true,
            ErrorCode::NoAuth | ErrorCode::ConnectionLoss => false,
            _ => return None,
        };
        let inspector = Inspector::new(&self.settings, RESPONSE_TIMEOUT / 4);
        let ask = async |server: Server| {
            let report = inspector.find_report(&server, Question::Cause).await?;
            let memory = report.find(Kind::MemoryLow).filter(|_| may_be_memory);
            let cause = memory.or(report.find(Kind::ClientLimited))?;
            Some(format!("server {server}: {}", escape_field(&cause.to_string())))
        };
        join_all(self.servers().ok()?.into_iter().map(ask)).await.into_iter().flatten().next()
    }

    /// Adds the result of [`Self::find_refusal`] to an error.
    pub(crate) async fn explain<T>(
        &self,
        mut result: Result<T, CommandError>,
    ) -> Result<T, CommandError> {
        if let Err(error) = &mut result
            && let Some(cause) = self.find_refusal(error.code).await
        {
            error.text = format!("{}; {cause}", error.text);
        }
        result
    }
}

/// Explains the last reply that exceeded the client's size limit.
pub(crate) fn explain_oversized_reply(client: &Client) -> Option<String> {
    let reply = client.take_oversized_reply()?;
    Some(format!("{reply}; raise it with CLIENT_JVMFLAGS=-Djute.maxbuffer=BYTES"))
}
