//! The servers of a session, and changing them while it runs.

use std::collections::BTreeMap;

use crate::address::{self, AddressError, Server};
use crate::client::Client;

/// The addresses behind the session's server numbers. A number is never reused, so a late probe
/// cannot be taken for another server's.
#[derive(Debug)]
pub(crate) struct ServerList {
    by_number: BTreeMap<usize, Server>,
    next_number: usize,
}

impl ServerList {
    pub(crate) fn new(servers: Vec<Server>) -> ServerList {
        ServerList { next_number: servers.len(), by_number: (0..).zip(servers).collect() }
    }

    pub(crate) fn get(&self, number: usize) -> Option<Server> {
        self.by_number.get(&number).cloned()
    }

    /// Replaces the servers and returns their numbers. A server that stays keeps its number.
    pub(crate) fn replace(&mut self, servers: &[Server]) -> Vec<usize> {
        assert!(!servers.is_empty(), "a session needs a server");
        self.by_number.retain(|_, server| servers.contains(server));
        for server in servers {
            if !self.by_number.values().any(|known| known == server) {
                self.by_number.insert(self.next_number, server.clone());
                self.next_number += 1;
            }
        }
        self.by_number.keys().copied().collect()
    }
}

impl Client {
    /// Returns the servers that the session may connect to.
    #[must_use]
    pub fn servers(&self) -> Vec<Server> {
        self.shared().core().servers.by_number.values().cloned().collect()
    }

    /// Returns the server that the session is connected to.
    #[must_use]
    pub fn connected_server(&self) -> Option<Server> {
        let core = self.shared().core();
        core.servers.get(core.session.server()?)
    }

    /// Replaces the server list with the connect string `servers`, like `updateServerList` in the
    /// Java client.
    ///
    /// The session moves if its server is not in the new list. If the list grows, it moves to a new
    /// server with the probability that evens out the load: from three servers to five, two fifths
    /// of all clients move. Servers are compared as written, without a name lookup.
    ///
    /// A move keeps the session and its watches, and is reported as a brief
    /// [`State::Suspended`](crate::State::Suspended). It waits up to a second for the replies in
    /// flight, and later requests go to the new server.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: rookeeper_client::Client) -> Result<(), rookeeper_client::AddressError> {
    /// client.update_servers("b:2181,c:2181,d:2181")?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// Returns an error, and keeps the list, if the connect string is invalid or names another
    /// chroot. It need not repeat the session's chroot.
    pub fn update_servers(&self, servers: &str) -> Result<(), AddressError> {
        let (list, chroot) = address::parse(servers)?;
        if servers.contains('/') && chroot != self.shared().chroot {
            return Err(AddressError::ChrootChanged);
        }
        self.shared().update_servers(&list);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remaining_servers_keep_their_numbers() {
        let servers = |text| address::parse(text).unwrap().0;
        let mut list = ServerList::new(servers("a,b,c"));
        assert_eq!(list.replace(&servers("d,b,d")), [1, 3]);
        assert_eq!(list.replace(&servers("a,d")), [3, 4]);
        assert_eq!((list.get(0), list.get(4)), (None, servers("a").pop()));
    }
}
