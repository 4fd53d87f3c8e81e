//! Asks an ensemble how far it has committed, for `rookeeper backup`.

use std::panic::resume_unwind;
use std::thread;

use command::{CommandError, CommandResult};
use inspect::backup::archive::{Members, Synced};
use ops::close_session;
use rookeeper_client::Client;
use tokio::sync::oneshot;

use super::session::{explain_session_error, open_session};
use crate::common::connection::ConnectionOptions;
use crate::common::runtime;

/// Calls `work` with a committed zxid that is at or after every write acknowledged before the call.
/// The session stays open meanwhile, so that the server's snapshot or log shows it.
///
/// # Errors
/// Returns the reason if no server grants a session or answers the `sync`.
pub(crate) fn while_synced<T: Send>(
    options: &ConnectionOptions,
    work: impl FnOnce(Synced) -> T + Send,
) -> CommandResult<T> {
    thread::scope(|scope| {
        runtime::block_on(async {
            let client = open_session(options).await?;
            let (is_working, has_ended) = oneshot::channel::<()>();
            let worker = sync(&client, options).await.map(|synced| {
                scope.spawn(move || {
                    let _is_working = is_working;
                    work(synced)
                })
            });

            // This thread sends the session's pings until the sender is dropped.
            let _ = has_ended.await;
            close_session(&client).await;
            Ok(worker?.join().unwrap_or_else(|panic| resume_unwind(panic)))
        })
    })
}

async fn sync(client: &Client, options: &ConnectionOptions) -> CommandResult<Synced> {
    let failed = |error| CommandError::unavailable(format!("sync failed: {error}"));
    client.sync("/").await.map_err(|error| explain_session_error(client, failed(error)))?;
    let zxid = client.last_zxid();
    let session = client.status().session;
    let config = client.config().await.ok();
    let members = config.map(|node| Members::parse(&String::from_utf8_lossy(&node.data)));
    Ok(Synced { server: options.server.clone(), zxid, session, members })
}
