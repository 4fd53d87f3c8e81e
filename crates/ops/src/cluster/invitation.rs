//! Asks the leader to let a server sync before it is a member (C-245).

use std::time::Duration;

use rookeeper_client::{Client, ReconfigError};

/// How often an invitation is repeated while its server is waited for. A new leader has none.
pub const INVITATION_INTERVAL: Duration = Duration::from_secs(5);

/// Invites the server with this `server.N` line, if the session may write `/zookeeper/config`.
///
/// The request names a version that cannot match, so no leader changes the members. Apache
/// ZooKeeper and Rookeeper 0.4.0 only reject it, and sync the server without an invitation.
pub async fn invite(client: &Client, line: &str) -> Result<(), ReconfigError> {
    match client.reconfigure().joining(line).version(i64::MAX).await {
        Ok(_) | Err(ReconfigError::BadVersion | ReconfigError::ReconfigInProgress) => Ok(()),
        Err(error) => Err(error),
    }
}
