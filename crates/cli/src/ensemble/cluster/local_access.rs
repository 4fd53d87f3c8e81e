//! Lets clients on this machine use the `cluster` commands, for `rookeeper ensemble`.

use std::time::Duration;

use command::CommandResult;

use crate::common::connection::TIMEOUT;
use crate::common::runtime::block_on;

/// Runs [`ops::cluster::allow_local_reconfig`], and blocks until it ends.
///
/// # Errors
/// If `servers` are invalid, reject a request, or have no quorum within `limit`.
pub fn allow_local_reconfig(servers: &str, super_user: &str, limit: Duration) -> CommandResult {
    block_on(ops::cluster::allow_local_reconfig(servers, super_user, TIMEOUT, limit))
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_wait_for_a_quorum_ends() {
        let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let servers = silent.local_addr().unwrap().to_string();
        let result =
            super::allow_local_reconfig(&servers, "a:b", super::Duration::from_millis(100));
        assert!(result.unwrap_err().text.starts_with("no quorum"));
    }
}
