//! The configuration that a script gives a server.

use node::LocalSessions;

use crate::model::members::{Member, MemberList, Ports};
use crate::process::{Capacity, Lists, MembershipMode, Profile, Ticks, Topology};
use crate::simulation::peers::id;

/// The configuration files of a host. Servers are named by index, which is their id minus 1, and
/// the address of a member is the host with its index.
#[derive(Clone, Debug)]
pub struct ServerConfig {
    /// The member that `myid` names.
    pub member: usize,
    /// Empty for a standalone server.
    pub voters: Vec<usize>,
    /// The observers.
    pub observers: Vec<usize>,
    /// `reconfigEnabled`.
    pub has_reconfig: bool,
    /// False for `rookeeper.failoverTimeout=0`.
    pub has_failover: bool,
    /// True if followers serve the observers.
    pub has_observer_masters: bool,
    /// True if even a short absence of a learner takes a snapshot.
    pub has_short_history: bool,
    /// True if no DIFF is read from the log on disk.
    pub forces_snapshots: bool,
    /// `forceSync`.
    pub force_sync: bool,
    /// True if the server purges its old files itself.
    pub has_autopurge: bool,
    /// True for `tickTime=2000`, `syncLimit=5` and `initLimit=10`.
    pub has_usual_timing: bool,
    /// True if a few pending requests cause backpressure.
    pub has_small_queues: bool,
    /// `readonlymode.enabled`.
    pub has_read_only_mode: bool,
    /// `rookeeper.keeperExtensions`.
    pub has_keeper: bool,
    /// Whether new sessions are local.
    pub local_sessions: LocalSessions,
    /// The number of zxids in an epoch.
    pub epoch_txns_max: u32,
}

impl ServerConfig {
    /// The `server.N` line of a member.
    #[must_use]
    pub fn line(member: usize, is_observer: bool) -> String {
        Member { ports: Ports::DEFAULT, is_observer }.line(member)
    }

    pub(super) fn members(&self) -> MemberList {
        let member = |server: &usize| {
            let is_observer = self.observers.contains(server);
            (*server, Member { ports: Ports::DEFAULT, is_observer })
        };
        let members = self.voters.iter().chain(&self.observers).map(member).collect();
        MemberList { members, ..MemberList::default() }
    }

    pub(super) fn mode(&self) -> MembershipMode {
        match self.has_reconfig {
            true => MembershipMode::Reconfigured { voters_min: 1 },
            false => MembershipMode::Rewritten,
        }
    }

    pub(super) fn profile(&self) -> Profile {
        let ServerConfig { has_short_history, has_autopurge, has_keeper, .. } = *self;
        let ticks = if self.has_usual_timing { Ticks::USUAL } else { Ticks::SHORT };
        let capacity = if self.has_small_queues { Capacity::Small } else { Capacity::Unlimited };
        Profile {
            capacity,
            has_short_history,
            has_autopurge,
            forces_snapshots: self.forces_snapshots,
            force_sync: self.force_sync,
            ticks,
            has_keeper,
            ..Profile::DEFAULT
        }
    }

    /// The topology, with the `stored` lists in place of the configured one.
    pub(super) fn topology(&self, stored: Option<Lists>) -> Option<Topology> {
        (!self.voters.is_empty()).then(|| Topology {
            me: id(self.member),
            lists: stored.unwrap_or_else(|| Lists { committed: self.members(), pending: None }),
            mode: self.mode(),
            epoch_txns_max: self.epoch_txns_max,
            has_failover: self.has_failover,
            observer_master_seed: self.has_observer_masters.then_some(self.member as u64),
            local_sessions: self.local_sessions,
            has_read_only_mode: self.has_read_only_mode,
            has_short_tails: true,
        })
    }
}
