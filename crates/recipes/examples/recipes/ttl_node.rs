use std::time::Duration;

use rookeeper_recipes::{Error, Sessions, TtlNode};

/// Keeps a znode that survives a restart of this process and expires after it stops. Requires
/// `extendedTypesEnabled=true` on the servers.
pub async fn run(sessions: Sessions) -> Result<(), Error> {
    let lease = TtlNode::new(&sessions, "/leases/7", b"mine", Duration::from_secs(60));
    lease.created().await
}
