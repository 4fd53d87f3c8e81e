//! Opens and closes the session of a command.

use command::{CommandError, CommandResult, eprint_line};
use rookeeper_client::{Client, State, validate_path};

use super::connection::{
    ConnectProblem, ConnectionOptions, TIMEOUT, diagnose_connection, explain_oversized_reply,
};

// The options of every command that uses a session. A doc comment would become its help.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// Print the result as JSON.
    #[arg(long)]
    pub(crate) json: bool,

    #[command(flatten, next_help_heading = "Connection")]
    pub(crate) connection: ConnectionOptions,
}

/// Replaces the error of a request with its cause, if that lies in the session.
pub(crate) fn explain_session_error(client: &Client, error: CommandError) -> CommandError {
    if client.status().state == State::AuthFailed {
        let cause = client.last_connect_error();
        return CommandError::new(
            cause.as_deref().unwrap_or("the server rejected the credentials"),
        );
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
        let seconds = timeout.as_secs();
        let cause = client.last_connect_error().map(|it| format!("; {it}")).unwrap_or_default();
        CommandError::unavailable(format!(
            "no session from {} within {seconds} s{cause}",
            options.server
        ))
    })??;
    Ok(client)
}

pub(crate) fn parse_path(text: &str) -> Result<String, String> {
    validate_path(text).map(|()| text.to_owned()).map_err(|error| error.to_string())
}
