//! The task that keeps a session's server list equal to the members in `/zookeeper/config`.
//!
//! # Invariants
//! - The task does not keep the session open, and ends with it.
//! - A session is not moved off its server unless a server of the new list is known to serve.

use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use super::{EnsembleConfig, Member};
use crate::address::Server;
use crate::client::Client;
use crate::operations::Node;
use crate::probe;
use crate::watch::Watch;

/// Bounds of the delay before a list that could not be read or reached is tried again.
const RETRY_DELAY_MIN: Duration = Duration::from_millis(250);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(60);

/// The list that was adopted last, shared by the sessions of one builder.
#[derive(Clone, Default)]
pub(crate) struct LastServers(Arc<Mutex<Vec<Server>>>);

impl LastServers {
    /// Adds the list to the servers of the connect string, since either may be out of date.
    pub(crate) fn add_to(&self, servers: &mut Vec<Server>) {
        for server in self.0.lock().unwrap_or_else(PoisonError::into_inner).iter() {
            if !servers.contains(server) {
                servers.push(server.clone());
            }
        }
    }

    fn set(&self, servers: Vec<Server>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = servers;
    }
}

/// Follows the configuration until the session ends.
pub(crate) async fn run(client: Client, last: LastServers) {
    let mut status = client.status_watch();
    // Kept until the next one is set, so that the watch is not removed from the server in between.
    let mut watch: Option<Watch> = None;
    let mut delay = RETRY_DELAY_MIN;
    loop {
        let before = status.wait_for(|status| status.connections > 0).await;
        if before.state.is_terminal() {
            return;
        }

        let mut is_settled = false;
        match client.config_and_watch().await {
            Ok((node, next)) => {
                watch.replace(next);
                is_settled = adopt(&client, &node, &last).await;
            }
            Err(_) => drop(watch.take()),
        }

        // A configuration that arrives with a new leader fires no watch, so read it after each
        // reconnect too.
        tokio::select! {
            biased;
            _ = status.wait_for(|status| status.connections > before.connections) => {}
            Some(_) = async { watch.as_mut()?.next().await } => {}
            () = client.runtime().sleep(delay), if !is_settled => {}
        }
        delay = if is_settled { RETRY_DELAY_MIN } else { RETRY_DELAY_MAX.min(2 * delay) };
    }
}

/// Adopts the members of `node` if they are usable. Returns false if a later attempt may succeed.
async fn adopt(client: &Client, node: &Node, last: &LastServers) -> bool {
    let Ok(config) = EnsembleConfig::try_from(node) else { return true };
    #[cfg(feature = "tls")]
    let uses_tls = client.shared().security.tls().is_some();
    #[cfg(not(feature = "tls"))]
    let uses_tls = false;
    let Some(servers) = usable_servers(&config, &client.servers(), uses_tls) else { return true };

    // The addresses may be private to the ensemble's network, or be plaintext ports while this
    // client uses TLS.
    let has_own_server = client.connected_server().is_some_and(|own| servers.contains(&own));
    if !has_own_server && !is_any_serving(client, &servers).await {
        return false;
    }

    client.shared().update_servers(&servers);
    last.set(servers);
    true
}

async fn is_any_serving(client: &Client, servers: &[Server]) -> bool {
    for server in servers {
        if probe::is_serving(client.shared(), server).await {
            return true;
        }
    }
    false
}

/// Returns the members' client addresses, if they can replace the `current` list.
///
/// A partial list would put all clients on the few members that have an address. A loopback address
/// names the wrong machine, unless the client already uses one.
fn usable_servers(
    config: &EnsembleConfig,
    current: &[Server],
    uses_tls: bool,
) -> Option<Vec<Server>> {
    let address = |it: &Member| {
        it.secure_client_address().filter(|_| uses_tls).or_else(|| it.client_address())
    };
    let servers: Vec<Server> = config.members.iter().map(address).collect::<Option<_>>()?;
    let is_misleading = servers.iter().any(is_loopback) && !current.iter().any(is_loopback);
    (!servers.is_empty() && !is_misleading).then_some(servers)
}

fn is_loopback(server: &Server) -> bool {
    server.host.eq_ignore_ascii_case("localhost")
        || server.host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::address;

    #[test]
    fn only_a_complete_and_meaningful_list_is_usable() {
        for (config, current, expected) in [
            ("server.1=a:1:2;3\nserver.2=b:1:2:observer;c:4", "a", Some("a:3,c:4")),
            ("", "a", None),
            ("server.1=a:1:2\nserver.2=b:1:2;3", "a", None),
            ("server.1=0.0.0.0:1:2;3\nserver.2=b:1:2;3", "a", None),
            ("server.1=a:1:2;127.0.0.1:3", "a", None),
            ("server.1=a:1:2;127.0.0.1:3", "localhost", Some("127.0.0.1:3")),
        ] {
            let servers = |text| address::parse_list(text).unwrap();
            let usable = usable_servers(&config.parse().unwrap(), &servers(current), false);
            assert_eq!(usable, expected.map(servers), "{config}");
        }
    }

    #[test]
    fn only_a_tls_client_follows_secure_ports() {
        let config = "server.1=a:1:2;3;4\nserver.2=b:1:2;;c:5".parse().unwrap();
        assert_eq!(
            usable_servers(&config, &[], true),
            Some(address::parse_list("a:4,c:5").unwrap())
        );
        assert_eq!(usable_servers(&config, &[], false), None);
    }
}
