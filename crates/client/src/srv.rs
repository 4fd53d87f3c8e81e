//! The servers of a `dns-srv://` connect string, and the task that keeps them current.
//!
//! # Invariants
//! - The task does not keep the session open, and ends with it.
//! - A failed or empty lookup leaves the list as it is.
//! - As in Java, a refresh never moves a connected session. Records come and go with the readiness
//!   of a pod, and a connection that works is the better evidence.

use std::collections::HashSet;
use std::future::pending;
use std::time::Duration;

use platform::dns::{self, Scope};

use crate::address::{AddressError, Server};
use crate::client::Client;
use crate::connect_failure::{ConnectCause, ConnectFailure};
use crate::runtime::unblock;
use crate::status::State;

/// The default time between lookups, as in Java.
pub(crate) const REFRESH_INTERVAL: Duration = Duration::from_secs(60);

/// Bounds of the delay before a failed first lookup is repeated.
const RETRY_DELAY_MIN: Duration = Duration::from_millis(250);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(4);

/// Returns at least one server, and none twice. This blocks.
pub(crate) fn look_up_blocking(name: &str) -> Result<Vec<Server>, AddressError> {
    let targets = dns::services(name, Scope::SearchDomains);
    let targets = targets.map_err(|error| lookup_error(name, &error))?;

    let mut seen = HashSet::new();
    let servers = targets.into_iter().map(|(host, port)| Server { host, port });
    let servers: Vec<Server> = servers.filter(|server| seen.insert(server.clone())).collect();
    if servers.is_empty() { Err(AddressError::NoSrvRecords(name.to_owned())) } else { Ok(servers) }
}

/// Runs [`look_up_blocking`] on a thread of its own.
pub(crate) async fn look_up(name: &str) -> Result<Vec<Server>, AddressError> {
    let owned = name.to_owned();
    unblock(move || look_up_blocking(&owned)).await.map_err(|error| lookup_error(name, &error))?
}

pub(crate) fn lookup_error(name: &str, reason: &dyn ToString) -> AddressError {
    AddressError::SrvLookup { name: name.to_owned(), reason: reason.to_string() }
}

/// Gives the session the servers of `name`, from now until it ends or gets another connect string.
/// `known` is the result of an earlier lookup, if the session has started with that.
pub(crate) fn follow(client: &Client, name: String, known: Option<Vec<Server>>) {
    let generation = client.shared().core().servers.next_generation();
    let follower = Follower { client: client.unowned(), name, generation };

    client.runtime().spawn(Box::pin(async move {
        let mut status = follower.client.status_watch();
        tokio::select! {
            biased;
            _ = status.wait_for(|status| status.state.is_terminal()) => {}
            _ = follower.run(known) => {}
        }
    }));
}

struct Follower {
    client: Client,
    name: String,
    /// The generation of the connect string that has `name`.
    generation: u64,
}

impl Follower {
    /// Returns when there is nothing more to follow.
    async fn run(&self, known: Option<Vec<Server>>) -> Option<()> {
        let mut in_use = match known {
            Some(servers) => servers,
            None => self.adopt_first().await?,
        };

        let interval = self.client.shared().security.dns.srv_refresh_interval();
        if interval.is_zero() {
            return None;
        }

        let mut latest = in_use.clone();
        let mut status = self.client.status_watch();
        while self.is_current() {
            let adopt_when_disconnected = async {
                if HashSet::<&Server>::from_iter(&latest) != HashSet::from_iter(&in_use) {
                    status.wait_for(|status| status.state != State::Connected).await;
                    self.adopt(&latest);
                    in_use.clone_from(&latest);
                }
                pending().await
            };
            let refresh = async {
                self.client.runtime().sleep(interval).await;
                look_up(&self.name).await
            };

            let found = tokio::select! {
                biased;
                never = adopt_when_disconnected => never,
                found = refresh => found,
            };
            match found {
                Ok(servers) => latest = servers,
                Err(error) => tracing::warn!(%error, "SRV refresh failed; the server list stays"),
            }
        }
        None
    }

    /// Repeats the lookup until it succeeds, whatever the refresh interval is.
    async fn adopt_first(&self) -> Option<Vec<Server>> {
        let mut delay = RETRY_DELAY_MIN;
        while self.is_current() {
            let error = match look_up(&self.name).await {
                Ok(servers) => {
                    self.client.shared().core().last_connect_failure = None;
                    self.adopt(&servers);
                    return Some(servers);
                }
                Err(error) => error,
            };

            tracing::info!(%error, "SRV lookup failed; retrying");
            let failure = ConnectFailure::new(ConnectCause::Network, error.to_string());
            self.client.shared().core().last_connect_failure = Some(failure);

            self.client.runtime().sleep(delay).await;
            delay = RETRY_DELAY_MAX.min(2 * delay);
        }
        None
    }

    fn adopt(&self, servers: &[Server]) {
        self.client.shared().update_servers_of(Some(self.generation), servers);
    }

    fn is_current(&self) -> bool {
        self.client.shared().core().servers.generation() == self.generation
    }
}
