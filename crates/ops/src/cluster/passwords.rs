//! Switches between secret session passwords and Java's (C-252). The servers do the work, so the
//! request is only repeated until one reports that it is done.

use std::time::Duration;

use command::{CommandError, CommandResult};
use rookeeper_client::admin::{AdminRequest, SwitchState};
use rookeeper_client::{ErrorCode, RequestError};
use tokio::time::{Instant, sleep, timeout_at};

use super::admin::{Admin, POLL_INTERVAL};

const NO_PERMISSION: &str = "no permission to switch the session passwords; pass --config zoo.cfg \
    on a server, or authenticate as the super user";

const NO_SUPPORT: &str = "this server runs Apache ZooKeeper or an older release, which knows only \
    Java's passwords; ask a member that runs this release";

/// Makes the passwords secret, or Java's. Returns false if they were so already.
///
/// # Errors
/// If the switch is refused, or is not complete within `limit`.
pub async fn switch_passwords(
    admin: &Admin,
    is_secret: bool,
    limit: Duration,
) -> CommandResult<bool> {
    let deadline = Instant::now() + limit;
    let mut has_changed = false;

    loop {
        match timeout_at(deadline, request(admin, is_secret)).await {
            Ok(Ok(state)) if state.is_done => return Ok(has_changed),
            Ok(Ok(state)) => {
                check_members(&state, is_secret)?;
                if !std::mem::replace(&mut has_changed, true) && !is_secret {
                    admin.notify("waiting for each client to reconnect, or its session to end");
                }
            }
            // The switch disconnects this client too.
            Ok(Err(error)) if error.code() == Some(ErrorCode::ConnectionLoss) => {}
            Ok(Err(error)) => return Err(explain(&error)),
            Err(_) => return Err(unfinished(limit, has_changed)),
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// After the `sync`, a switch that an earlier request has begun is committed.
async fn request(admin: &Admin, is_secret: bool) -> Result<SwitchState, RequestError> {
    admin.client().sync("/").await?;
    admin.client().admin(&AdminRequest::SwitchPasswords { is_secret }).await?.read()
}

fn check_members(state: &SwitchState, is_secret: bool) -> CommandResult {
    match state.unsupported.first().filter(|_| is_secret) {
        Some(server) => Err(CommandError::new(format!(
            "server {} runs Apache ZooKeeper or an older release, and could not check secret \
             passwords; replace it first",
            server.0
        ))),
        None => Ok(()),
    }
}

fn explain(error: &RequestError) -> CommandError {
    match error.code() {
        Some(ErrorCode::NoAuth) => CommandError::new(NO_PERMISSION),
        Some(ErrorCode::Unimplemented) => CommandError::new(NO_SUPPORT),
        _ => CommandError::unavailable(format!("the outcome is unknown: {error}")),
    }
}

fn unfinished(limit: Duration, has_begun: bool) -> CommandError {
    let seconds = limit.as_secs_f64();
    if !has_begun {
        return CommandError::unavailable(format!(
            "no answer within {seconds} s; see rookeeper status"
        ));
    }
    CommandError::new(format!(
        "the switch is not complete after {seconds} s; `rookeeper sessions` shows the sessions \
         without a connection, and this command can be repeated"
    ))
}
