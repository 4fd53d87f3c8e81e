//! The membership as the shell's tasks see it, and the log lines about its changes.

use base::ServerId;
use node::zab::{MemberAddress, Membership, QuorumConfig};

use super::Driver;
use crate::config::Ensemble;

/// A copy of the core's membership, with this server's own addresses.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct MembershipView {
    pub(crate) membership: Membership,
    /// From the last committed configuration that listed this server, or else from the start.
    pub(crate) own: MemberAddress,
}

impl MembershipView {
    /// The membership that the files have at the start.
    pub(crate) fn at_start(ensemble: &Ensemble) -> MembershipView {
        MembershipView { membership: ensemble.membership.clone(), own: ensemble.address.clone() }
    }

    /// The committed configuration, then the pending one.
    pub(crate) fn configs(&self) -> impl Iterator<Item = &QuorumConfig> {
        std::iter::once(&*self.membership.committed).chain(self.membership.pending.as_deref())
    }

    /// The members of both configurations. A server may appear twice.
    pub(crate) fn members(&self) -> impl Iterator<Item = (ServerId, &MemberAddress)> {
        self.configs().flat_map(|config| &config.addresses).map(|(id, address)| (*id, address))
    }

    pub(crate) fn is_listed(&self, server: ServerId) -> bool {
        self.configs().any(|config| config.contains(server))
    }

    pub(crate) fn is_voter(&self, server: ServerId) -> bool {
        self.configs().any(|config| config.is_voter(server))
    }

    /// Takes over the core's new membership, and logs what has changed.
    pub(super) fn update(&mut self, me: ServerId, new: Membership) {
        let old = std::mem::replace(&mut self.membership, new);
        let Membership { committed, pending } = &self.membership;

        if *committed != old.committed {
            let version = committed.version;
            let members = describe_members(committed);
            tracing::info!(myid = me.0, %version, members, "configuration activated");

            match committed.addresses.get(&me) {
                Some(own) => self.own = own.clone(),
                None => tracing::warn!(
                    myid = me.0, %version,
                    "this server is not a member; it serves clients without a vote until it is \
                     added or stopped, and cannot restart from its files before it is added"
                ),
            }
        }

        if *pending != old.pending
            && let Some(config) = pending
        {
            log_pending(me, config);
        }
    }
}

impl Driver {
    /// The line with which an authorized `reconfig` has invited a server that is not a member. This
    /// locks the driver's state.
    pub(crate) fn invited(&self, server: ServerId) -> Option<MemberAddress> {
        self.lock().engine.core.invited(server).cloned()
    }
}

pub(super) fn log_pending(me: ServerId, config: &QuorumConfig) {
    let version = config.version;
    let members = describe_members(config);
    tracing::info!(myid = me.0, %version, members, "configuration pending");
}

/// Logs the further quorum without which there is no leader.
pub(super) fn log_awaited_quorum(me: ServerId, config: &QuorumConfig, from: Option<ServerId>) {
    let members = describe_members(config);
    match from {
        None => tracing::warn!(
            myid = me.0, version = %config.version, members,
            "waiting for a quorum of the pending configuration too; start its members"
        ),
        Some(server) => tracing::warn!(
            myid = me.0,
            server = server.0,
            members,
            "waiting for a quorum of another server's member list too; start those members, or \
             give all servers the same server.N lines"
        ),
    }
}

/// The lines of a configuration without its version, as one line.
fn describe_members(config: &QuorumConfig) -> String {
    let text = config.to_text();
    text.lines().filter(|line| !line.starts_with("version=")).collect::<Vec<_>>().join(" ")
}
