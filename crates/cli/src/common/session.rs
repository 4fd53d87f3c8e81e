//! Opens and closes the session of a command.

use std::time::Duration;

use command::{Color, CommandError, CommandResult, eprint_colored, eprint_line};
use ops::{ClientSettings, close_session};
use rookeeper_client::{Client, ClientBuilder, State, validate_path};

use super::connection::{
    ConnectProblem, ConnectionOptions, TIMEOUT, diagnose_connection, explain_oversized_reply,
};
use super::hints::values::{self, REJECTED_CREDENTIALS};
use super::runtime::run_client;

/// The defaults of a client that keeps trying: its session timeout, as in `zkCli.sh`, and how long
/// a request waits for a connection.
pub(crate) const SESSION_TIMEOUT: Duration = Duration::from_secs(30);
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

// The options of every command that uses a session. A doc comment would become its help.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// Print the result as JSON.
    #[arg(long)]
    pub(crate) json: bool,

    #[command(flatten)]
    pub(crate) connection: ConnectionOptions,
}

/// Runs `work` with a session that keeps pinging while the output blocks, and closes the session.
///
/// # Errors
/// Returns that of `work`, or the reason why there is no session.
pub fn with_session<T>(
    connection: &ConnectionOptions,
    work: impl AsyncFnOnce(&Client) -> CommandResult<T>,
) -> CommandResult<T> {
    run_client(async {
        let client = open_session(connection).await?;

        let result = work(&client).await.map_err(|error| explain_session_error(&client, error));
        close_session(&client).await;
        connection.explain(result).await
    })
}

/// Starts a client, and reports at once why it has no session, followed by `after_report`. The
/// client keeps trying, since a server may be starting.
pub(crate) fn start_client(
    connect: ClientBuilder,
    settings: ClientSettings,
    after_report: impl FnOnce() + Send + 'static,
) -> CommandResult<Client> {
    let servers = connect.find_servers().map_err(CommandError::new)?;
    let client = connect.start().map_err(CommandError::new)?;

    let watched = client.clone();
    tokio::spawn(async move {
        if let Some(problem) = diagnose_connection(&watched, &servers, &settings).await {
            eprint_colored(Color::Yellow, &format!("{}; retrying", problem.reason()));
            after_report();
        }
    });
    Ok(client)
}

/// Replaces the error of a request with its cause, if that lies in the session.
pub(crate) fn explain_session_error(client: &Client, error: CommandError) -> CommandError {
    if client.status().state == State::AuthFailed {
        let cause = client.last_connect_error();
        return CommandError::new(cause.as_deref().unwrap_or(REJECTED_CREDENTIALS));
    }
    explain_oversized_reply(client).map_or(error, CommandError::unavailable)
}

/// Fails at once if no server accepts a connection. Otherwise waits, since an election may be
/// running.
pub(crate) async fn open_session(options: &ConnectionOptions) -> CommandResult<Client> {
    let timeout = options.timeout.unwrap_or(TIMEOUT);
    let servers = options.servers()?;
    let connect = options.settings.connect_to(&options.server).session_timeout(timeout);
    let client = connect.connect_timeout(timeout).start().map_err(CommandError::usage)?;

    let opening = async {
        match diagnose_connection(&client, &servers, &options.settings).await {
            Some(ConnectProblem::Unreachable(reason) | ConnectProblem::NeedsTls(reason)) => {
                return Err(CommandError::unavailable(reason));
            }
            Some(ConnectProblem::NoSession(reason)) => {
                eprint_line(&format!("rookeeper: {reason}; retrying"))
            }
            None => {}
        }
        client.status_watch().wait_for(|status| status.connections > 0).await;
        Ok(())
    };

    tokio::time::timeout(timeout, opening).await.map_err(|_| {
        let seconds = timeout.as_secs_f64();
        let cause = client.last_connect_error().map(|it| format!("; {it}")).unwrap_or_default();
        CommandError::unavailable(format!(
            "no session from {} within {seconds} s{cause}",
            options.server
        ))
    })??;
    Ok(client)
}

/// Parses the path of a znode. The error says what to type.
pub fn parse_path(text: &str) -> Result<String, String> {
    match (validate_path(text), values::for_path(text)) {
        (Ok(()), _) => Ok(text.to_owned()),
        (Err(error), Some(hint)) => Err(format!("{error}; {hint}")),
        (Err(error), None) => Err(error.to_string()),
    }
}
