//! The servers of a session, and changing them while it runs.

use std::collections::BTreeMap;

use formats::connect_string::split_chroot;

use crate::address::{self, AddressError, Server, Source};
use crate::client::Client;
use crate::srv;

/// The addresses behind the session's server numbers. A number is never reused, so a late probe
/// cannot be taken for another server's.
#[derive(Debug)]
pub(crate) struct ServerList {
    by_number: BTreeMap<usize, Server>,
    next_number: usize,
    /// Grows with each connect string, so that the SRV records of an earlier one stop counting.
    generation: u64,
}

impl ServerList {
    /// Without `servers`, the session waits for a server 0 that has no address.
    pub(crate) fn new(servers: Vec<Server>) -> ServerList {
        let next_number = servers.len().max(1);
        ServerList { next_number, by_number: (0..).zip(servers).collect(), generation: 0 }
    }

    pub(crate) fn generation(&self) -> u64 {
        self.generation
    }

    pub(crate) fn next_generation(&mut self) -> u64 {
        self.generation += 1;
        self.generation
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
    /// Returns the servers that the session may connect to. With `dns-srv://` there are none until
    /// the first lookup has succeeded.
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
    /// With `dns-srv://`, the list is replaced in the background, once a lookup has succeeded. The
    /// SRV records of an earlier connect string are no longer followed.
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
        let (source, chroot) = address::parse(servers)?;
        let has_chroot = !split_chroot(servers).1.is_empty();
        if has_chroot && chroot != self.shared().chroot {
            return Err(AddressError::ChrootChanged);
        }

        match source {
            Source::Listed(list) => {
                self.shared().core().servers.next_generation();
                self.shared().update_servers(&list);
            }
            Source::Srv(name) => srv::follow(self, name, None),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remaining_servers_keep_their_numbers() {
        let servers = |text| address::parse_list(text).unwrap();
        let mut list = ServerList::new(servers("a,b,c"));
        assert_eq!(list.replace(&servers("d,b,d")), [1, 3]);
        assert_eq!(list.replace(&servers("a,d")), [3, 4]);
        assert_eq!((list.get(0), list.get(4)), (None, servers("a").pop()));
    }
}
