//! The first connection of a recipe subcommand.

use std::future::pending;
use std::time::Duration;

use rookeeper_client::{Client, RequestError, State};
use rookeeper_recipes::Sessions;
use tokio::time::{Instant, sleep_until};

use super::context::{DISCONNECT_NOTICE_DELAY, with_notice};
use super::output::report;
use crate::common::connection::{ConnectProblem, ConnectionOptions, TIMEOUT, diagnose_connection};
use crate::common::hints::values::{REJECTED_CREDENTIALS, check_servers};

/// How long a command waits for its first connection, unless it has `--wait`.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);

/// Opens the session. With `is_optional`, returns at once and connects in the background.
pub(super) async fn connect(
    options: &ConnectionOptions,
    wait: Option<Duration>,
    is_optional: bool,
) -> Result<Sessions, String> {
    let started = Instant::now();
    let server = &options.server;
    let invalid = |error| format!("{server}: {error}");
    check_servers(server).map_err(|hint| format!("invalid --server: {hint}"))?;
    let session_timeout = options.timeout.unwrap_or(TIMEOUT);
    let builder = options.settings.connect_to(server).session_timeout(session_timeout);

    // A command that can do without a session must also do without a name server.
    let servers = if is_optional { builder.servers() } else { builder.find_servers() };
    let servers = servers.map_err(invalid)?;

    let wait = wait.map_or(CONNECT_TIMEOUT, |it| it.max(Duration::from_secs(1)));
    let timeout = wait.max(time_to_try_all(servers.len().max(1), session_timeout));
    let sessions = Sessions::start(builder.connect_timeout(timeout)).map_err(invalid)?;

    let client = sessions.client();
    let settings = options.settings.clone();
    let diagnosis = async move { diagnose_connection(&client, &servers, &settings).await };
    if is_optional {
        tokio::spawn(async {
            if let Some(ConnectProblem::NeedsTls(reason)) = diagnosis.await {
                report(&reason);
            }
        });
        return Ok(sessions);
    }

    let refusal = async {
        match diagnosis.await {
            Some(ConnectProblem::NeedsTls(reason)) => reason,
            // No server hangs, so `--wait` needs no extension.
            Some(ConnectProblem::Unreachable(reason)) if wait < timeout => {
                sleep_until(started + wait).await;
                format!("{reason}; check --server or ROOKEEPER_SERVER")
            }
            Some(_) | None => pending().await,
        }
    };
    let client = sessions.client();
    tokio::select! {
        biased;
        connected = wait_until_connected(&client, server, timeout) => connected?,
        reason = refusal => return Err(reason),
    }

    // The first request of the command reports any other error.
    if let Err(error @ RequestError::NoChroot { .. }) = client.check_chroot().await {
        client.close().await;
        return Err(error.to_string());
    }
    Ok(sessions)
}

/// Returns how long the client may need to reach the last of `count` servers. A server that hangs
/// costs its share of the session timeout, and must not make a short `--wait` skip the job.
fn time_to_try_all(count: usize, session_timeout: Duration) -> Duration {
    let count = u32::try_from(count).unwrap_or(u32::MAX);
    let others = session_timeout - session_timeout / count;
    let seconds = others.as_secs().saturating_add(if count > 1 { 2 } else { 1 });
    Duration::from_secs(seconds).min(CONNECT_TIMEOUT)
}

/// Waits for the first connection. A failed attempt is reported at once, with its cause.
async fn wait_until_connected(
    client: &Client,
    server: &str,
    timeout: Duration,
) -> Result<(), String> {
    let cause = || match client.last_connect_error() {
        Some(last_error) => last_error.trim_start_matches(&format!("{server}: ")).to_owned(),
        None => "no answer".to_owned(),
    };
    let seconds = timeout.as_secs_f64();

    let connected = async {
        client.status_watch().wait_for(|it| it.state == State::Connected).await;
        // The first reply shows whether the credentials were accepted.
        client.sync("/").await
    };

    let notice = async {
        // Without an error, the server may only be waiting for its disk.
        if client.last_connect_error().is_none() {
            tokio::time::sleep(DISCONNECT_NOTICE_DELAY).await;
        }
        if client.status().state != State::Connected {
            report(&format!("cannot connect to {server}: {}; trying for {seconds} s", cause()));
        }
    };

    match tokio::time::timeout(timeout, with_notice(connected, notice)).await {
        Ok(_) if client.status().state == State::AuthFailed => Err(client
            .last_connect_error()
            .unwrap_or_else(|| format!("{server}: {REJECTED_CREDENTIALS}"))),
        Ok(Err(error)) if client.status().state.is_terminal() => Err(format!("{server}: {error}")),
        Ok(_) => Ok(()),
        Err(_) => Err(format!(
            "failed to connect to {server} within {seconds} s: {}; \
             check --server or ROOKEEPER_SERVER",
            cause()
        )),
    }
}
