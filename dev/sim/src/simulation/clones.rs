//! A second server with a member's `myid`, as on a cloned volume.
//!
//! While the member answers, the clone never serves, and no other server loses its role (rule
//! `clone`). No other fault may strike meanwhile: a clone that takes the place of a failed member
//! has forgotten what that member has acknowledged.

use std::net::Ipv4Addr;

use engine::{Caller, Contest};

use super::Simulation;
use super::peers::{PeerEvent, id};
use crate::plan::fault::Fault;
use crate::process::volume;

impl Simulation {
    /// Starts the last host, which is spare, with the files and the `myid` of a member.
    pub(super) fn start_clone(&mut self, original: usize) {
        let clone = self.hosts.len() - 1;
        let is_serving = |host: usize| self.hosts[host].files.serving_since_us.is_some();
        if (0..clone).all(is_serving) {
            self.hosts[clone].disk = volume::copy(&self.hosts[original].disk);
            self.hosts[clone].topology = self.hosts[original].topology.clone();
            self.clone = Some((clone, self.now_us));
            self.boot(clone);
        }
    }

    /// Checks that the clone has disturbed no server, and stops it.
    pub(super) fn stop_clone(&mut self) {
        let Some((clone, started_us)) = self.clone.take() else { return };
        let has_kept_role = |host: &usize| {
            self.hosts[*host].files.serving_since_us.is_some_and(|it| it <= started_us)
        };
        if let Some(host) = (0..clone).find(|host| !has_kept_role(host)) {
            let what = format!("server {host} has lost its role while a clone was running");
            self.checker.record_violation("clone", what);
        }
        self.inject(clone, Fault::Kill);
    }

    /// Decides whether `to` takes a new election connection from `from`, as the server's shell does
    /// with the product's rule. Closes the connection that the new one replaces.
    pub(super) fn admit_caller(&mut self, from: usize, to: usize) -> bool {
        let is_rival = |host: &usize| {
            ![from, to].contains(host)
                && self.id_of(*host) == self.id_of(from)
                && self.has_election_link(*host, to)
        };
        let Some(current) = (0..self.hosts.len()).find(is_rival) else { return true };
        // The kernel of a paused process still acknowledges the probe.
        let answers = !self.peers.gates.is_partitioned(current, to);
        if answers && self.caller(current).contest(&self.caller(from)) == Contest::ProbeFirst {
            return false;
        }
        self.peers.election_links.remove(&(current.min(to), current.max(to)));
        self.send_to_peer(to, current, PeerEvent::Unreachable(to));
        true
    }

    /// A clone has the configuration of its original, and so names the original's address.
    fn caller(&self, host: usize) -> Caller {
        let me = self.id_of(host);
        Caller {
            source: Ipv4Addr::new(10, 0, 1, id(host).0.to_le_bytes()[0]).into(),
            addresses: vec![format!("host{}:{}", me.0, self.hosts[host].ports.election)],
            names_listed_address: true,
            has_listed_source: me == id(host),
        }
    }
}
