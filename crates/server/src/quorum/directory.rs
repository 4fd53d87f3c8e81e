//! Finds the other members in the current membership, and connects to them.
//!
//! Addresses are read at each dial, so a reconfiguration needs no other step to take effect.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;
use std::time::Duration;

use base::ServerId;
use node::zab::PeerAddress;
use tokio::sync::watch;

use crate::driver::membership::MembershipView;
use crate::net::dialer::{Endpoint, Host, connect_to_any_host};
use crate::net::tls::peers::PeerTls;
use crate::net::transport::Transport;

/// The members' hosts, each with its last known addresses.
pub(super) struct Directory {
    pub(super) view: watch::Receiver<MembershipView>,
    hosts: RefCell<BTreeMap<String, Rc<Host>>>,
    connect_timeout: Duration,
    pub(super) tls: PeerTls,
}

impl Directory {
    pub(super) fn new(
        view: watch::Receiver<MembershipView>,
        connect_timeout: Duration,
        tls: PeerTls,
    ) -> Directory {
        Directory { view, hosts: RefCell::default(), connect_timeout, tls }
    }

    /// True if the committed or the pending configuration has the server.
    pub(super) fn is_listed(&self, server: ServerId) -> bool {
        self.view.borrow().is_listed(server)
    }

    /// Forgets the hosts that have left, and starts a lookup of each new one.
    pub(super) fn update_hosts(&self) {
        let view = self.view.borrow().clone();
        let mut old = self.hosts.take();
        let mut hosts = self.hosts.borrow_mut();
        for name in view.members().flat_map(|(_, it)| &it.peers).map(|peer| &peer.host) {
            hosts.entry(name.clone()).or_insert_with(|| {
                old.remove(name).unwrap_or_else(|| {
                    let host = Host::new(name, self.connect_timeout);
                    host.refresh();
                    host
                })
            });
        }
    }

    pub(super) fn endpoint(&self, name: &str, port: u16) -> Endpoint {
        let known = self.hosts.borrow().get(name).cloned();
        Endpoint { host: known.unwrap_or_else(|| Host::new(name, self.connect_timeout)), port }
    }

    /// A server's endpoints for the port that `port` selects: those of the committed configuration,
    /// then those of the pending one.
    pub(super) fn endpoints(
        &self,
        server: ServerId,
        port: impl Fn(&PeerAddress) -> u16,
    ) -> Vec<Endpoint> {
        let view = self.view.borrow();
        let mut endpoints = Vec::new();
        for peer in view.members().filter(|(id, _)| *id == server).flat_map(|(_, it)| &it.peers) {
            let endpoint = self.endpoint(&peer.host, port(peer));
            if !endpoints.contains(&endpoint) {
                endpoints.push(endpoint);
            }
        }
        endpoints
    }

    /// A server's election addresses, as it writes them in its greeting.
    pub(super) fn election_addresses(&self, server: ServerId) -> Vec<String> {
        let view = self.view.borrow();
        let peers = view.members().filter(|(id, _)| *id == server).flat_map(|(_, it)| &it.peers);
        peers.map(election_address).collect()
    }

    /// Connects to the first endpoint that answers.
    pub(super) async fn dial(&self, endpoints: &[Endpoint]) -> io::Result<(Transport, Endpoint)> {
        connect_to_any_host(endpoints, &self.tls).await
    }
}

/// An election address as a greeting has it.
pub(super) fn election_address(peer: &PeerAddress) -> String {
    format!("{}:{}", peer.host, peer.election_port)
}

/// Formats endpoints for the log.
pub(super) fn describe(endpoints: &[Endpoint]) -> String {
    endpoints.iter().map(ToString::to_string).collect::<Vec<_>>().join("|")
}
