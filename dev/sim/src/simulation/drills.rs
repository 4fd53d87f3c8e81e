//! Drills: one fault in a healthy ensemble with fast failover, and a check of what that promises.
//!
//! - A failed leader is replaced within the drill's deadline, and a named successor leads.
//! - A follower that cannot hear the leader causes no election, and keeps following.
//! - No connection closes at a server that the fault has not struck.

use base::Epoch;
use node::PeerInput;
use node::zab::Input as ZabInput;
use tree::ConnId;

use super::peers::id;
use super::{Event, Simulation};
use crate::model::partition::PartitionShape;
use crate::plan::fault::{Drill, Fault};
use crate::process::{Capacity, FAILOVER_MS, Process};

/// The time from the fault to the check. The simulator's timers have a resolution of 50 ms, which
/// stretches each heartbeat.
const DEADLINE_US: u64 = 1_500_000;

/// The state before a drill.
pub(super) struct Baseline {
    drill: Drill,
    started_us: u64,
    leader: (usize, Epoch),
    /// The follower that is struck, or is to lead next.
    follower: usize,
    /// The connections that must stay open, each with its server.
    connections: Vec<(usize, ConnId)>,
}

impl Simulation {
    /// The leader of the newest epoch.
    pub(super) fn newest_leader(&self) -> Option<(usize, Epoch)> {
        let hosts = self.hosts.iter().enumerate();
        hosts.filter_map(|(server, host)| Some((server, host.led_epoch?))).max_by_key(|it| it.1)
    }

    /// The first server after `leader` that may lead.
    fn next_candidate(&self, leader: usize) -> Option<usize> {
        let config = &self.hosts[leader].process.as_ref()?.membership.as_ref()?.committed;
        let mut others = (leader + 1..self.hosts.len()).chain(0..leader);
        others.find(|server| config.quorum.may_lead(id(*server)))
    }

    /// Asks a server to hand its leadership to the next one.
    pub(super) fn transfer_leadership(&mut self, server: usize) {
        if let Some(successor) = self.next_candidate(server)
            && let Some(process) = &mut self.hosts[server].process
        {
            process.push_input(PeerInput::Zab(ZabInput::TransferLeadership(id(successor))));
            self.flush_server(server);
        }
    }

    pub(super) fn start_drill(&mut self, drill: Drill) {
        let is_ready = |process: &Process| process.failover_timeout_ms() == Some(FAILOVER_MS);
        let is_healthy = self.hosts.iter().all(|host| host.process.as_ref().is_some_and(is_ready));
        let Some(leader) = self.newest_leader().filter(|_| is_healthy) else { return };
        let Some(follower) = self.next_candidate(leader.0) else { return };
        let (for_us, shape) = (2 * DEADLINE_US, PartitionShape::Isolated);
        let (target, fault) = match drill {
            Drill::Kill => (leader.0, Fault::Kill),
            Drill::Stop => (leader.0, Fault::Stop),
            Drill::Pause => (leader.0, Fault::ServerPause { for_us }),
            Drill::Isolate => (leader.0, Fault::Partition { shape, for_us }),
            Drill::Transfer => (leader.0, Fault::Transfer),
            Drill::HalfConnectFollower => (
                follower,
                Fault::Partition { shape: PartitionShape::NoInbound, for_us: DEADLINE_US },
            ),
        };
        let connections = self.protected_connections(drill, target);
        let baseline = Baseline { drill, started_us: self.now_us, leader, follower, connections };
        self.queue.schedule(self.now_us + DEADLINE_US, Event::EndDrill(Box::new(baseline)));
        self.inject(target, fault);
    }

    fn protected_connections(&self, drill: Drill, target: usize) -> Vec<(usize, ConnId)> {
        let mut connections = Vec::new();
        // The request throttle closes connections, and so does a snapshot.
        let may_close =
            self.profile.capacity == Capacity::Throttled || self.profile.has_short_history;
        for (server, host) in self.hosts.iter().enumerate() {
            let is_struck =
                server == target && !matches!(drill, Drill::Transfer | Drill::HalfConnectFollower);
            // An observer may have had the target as its master, or may try it next.
            let has_master = host.is_observer(server)
                && host.topology.as_ref().is_some_and(|it| it.observer_master_seed.is_some());
            if !is_struck && !has_master && !may_close {
                let open = host.process.iter().flat_map(|process| &process.shell.connections);
                let established = open.filter(|(_, it)| it.state.is_established());
                connections.extend(established.map(|(conn, _)| (server, *conn)));
            }
        }
        connections
    }

    pub(super) fn end_drill(&mut self, baseline: &Baseline) {
        // A zxid rollover at the same time is a second fault.
        if self.rollover_us + DEADLINE_US > baseline.started_us && self.rollover_us > 0 {
            return;
        }
        let Baseline { drill, leader: (leader, epoch), follower, .. } = *baseline;
        let now = self.newest_leader();
        let process = |server: usize| self.hosts[server].process.as_ref();
        let is_as_promised = match drill {
            Drill::Transfer => now.is_some_and(|(server, _)| server == follower),
            Drill::HalfConnectFollower => {
                now == Some((leader, epoch))
                    && process(follower).and_then(Process::failover_timeout_ms).is_some()
            }
            Drill::Kill | Drill::Stop | Drill::Pause | Drill::Isolate => {
                now.is_some_and(|it| it.1 > epoch)
            }
        };
        let is_closed = |(server, conn): &&(usize, ConnId)| {
            process(*server).is_none_or(|process| !process.shell.connections.contains_key(conn))
        };
        if !is_as_promised {
            let what = format!("after the drill {drill:?} in epoch {epoch}, the leader is {now:?}");
            self.checker.record_violation("failover", what);
        } else if let Some((server, conn)) = baseline.connections.iter().find(is_closed) {
            let what = format!("server {server} has closed {conn:?} during the drill {drill:?}");
            self.checker.record_violation("failover", what);
        }
    }
}
