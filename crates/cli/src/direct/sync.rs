//! Asks an ensemble how far it has committed, for `rookeeper backup`.

use rookeeper_client::Zxid;

use super::{Error, close_session, explain_session_error, open_session};
use crate::connection::ConnectionOptions;

/// Returns a committed zxid that is at or after every write acknowledged before the call.
///
/// # Errors
/// Returns the reason if no server grants a session or answers the `sync`.
pub fn synced_zxid(options: &ConnectionOptions) -> Result<Zxid, String> {
    let work = async {
        let client = open_session(options).await?;
        let synced = client.sync("/").await.map(|()| client.last_zxid());
        let failed = |error| Error::unavailable(format!("sync failed: {error}"));
        let synced = synced.map_err(|error| explain_session_error(&client, failed(error)));
        close_session(&client).await;
        synced
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| format!("cannot start the event loop: {error}"))?;
    let result: Result<Zxid, Error> = runtime.block_on(work);
    // A name lookup that timed out must not delay the exit.
    runtime.shutdown_background();
    result.map_err(|error| error.text)
}
