//! The operator who changes the membership: starts joiners, sends `reconfig` requests, stops the
//! servers that were removed, and gives a new list to those that cannot start or find the others.
//!
//! The operator reads all hosts' files, and keeps the rules without which no ensemble is safe:
//! - A host forgets its configuration only when no other host still counts it as a voter.
//! - If a disk may lose data, each configuration tolerates the loss of one server.

use base::{Prng, Zxid};
use node::ServerMode;

use super::host::Host;
use super::{Event, STOP_FAULTS_US, Simulation};
use crate::history::operation::Operation;
use crate::history::reconfig::{Edit, Reconfig};
use crate::model::members::{Member, MemberList};
use crate::plan::change::Change;
use crate::plan::fault::Fault;
use crate::plan::membership::GROWTH;
use crate::process::Lists;

/// The number of sessions from which the operator sends requests. They are the last clients.
pub(super) const OPERATOR_SESSIONS: usize = 2;

/// The interval at which the operator looks at the servers, in microseconds.
pub(super) const INSPECTION_US: u64 = 500_000;

/// The number of inspections for which a server must be stranded before it gets a new list.
const STRANDED_INSPECTIONS: u32 = 8;

/// The longest time for which a server runs without being a member, in microseconds.
const LINGER_US_MAX: u64 = 20_000_000;

impl Simulation {
    /// The newest committed configuration in any host's files.
    pub(super) fn newest_stored(&self) -> MemberList {
        let stored = self.hosts.iter().filter_map(Host::stored).map(|lists| &lists.committed);
        let newest = stored.filter(|list| list.version > Zxid::ZERO).max_by_key(|it| it.version);
        newest.unwrap_or(&self.initial_members).clone()
    }

    /// Starts the joiners of a change, and schedules its request.
    pub(super) fn prepare_change(&mut self, change: Change) {
        let (mut prng, old) = (Prng::new(change.seed), self.newest_stored());
        let spares = (0..self.hosts.len()).filter(|server| !old.contains(*server));
        let spares = spares.map(|server| (server, self.hosts[server].ports)).collect();
        let new = change.target(&old, self.primary().map(|(leader, _)| leader), spares, &mut prng);
        if new.members.is_empty() || self.loses_data && !new.tolerates_one_loss() {
            return;
        }
        // Two changes that are planned for the same time are also sent at nearly the same time.
        let mut in_us = Prng::new(self.now_us).below(2_000_000) + prng.below(500);
        for server in new.members.keys().filter(|server| !old.contains(**server)) {
            // A member may be added before it runs.
            if !prng.one_in(8) {
                self.activate_host(*server);
            }
            if !prng.one_in(8) {
                in_us = in_us.max(500_000 + prng.below(500));
            }
        }
        // An incremental change of a hierarchical configuration is refused.
        let is_bulk = prng.one_in(3) == old.weights.is_empty() || !new.weights.is_empty();
        let edit = if is_bulk { Edit::Bulk(new) } else { Edit::between(&old, &new) };
        // Without the condition, an edit may apply to another configuration than `old`.
        let if_version = (self.loses_data || prng.one_in(3)).then_some(old.version);
        let is_authorized = !prng.one_in(20);
        let client = match is_authorized {
            true => self.clients.len() - 1 - prng.pick(OPERATOR_SESSIONS),
            false => 0,
        };
        let request = Box::new(Reconfig { edit, if_version, is_authorized });
        self.queue.schedule(self.now_us + in_us, Event::Reconfig(client, request));
    }

    pub(super) fn send_reconfig(&mut self, client: usize, request: Reconfig) {
        self.trace.line(self.now_us, || format!("the operator requests: {request}"));
        self.clients[client].user.submit(self.now_us, Operation::Reconfig(request));
        self.drive_client(client);
    }

    /// Keeps a host running for a while, and starts it if it is spare.
    fn activate_host(&mut self, server: usize) {
        let host = &mut self.hosts[server];
        host.needed_until_us = self.now_us + 3_000_000 + self.prng.below(LINGER_US_MAX);
        if std::mem::take(&mut host.is_spare) {
            self.start(server);
        }
    }

    /// Starts the servers that the ensemble needs, and stops the others after a while.
    pub(super) fn inspect(&mut self) {
        self.queue.schedule(self.now_us + INSPECTION_US, Event::Inspect);
        let newest = self.newest_stored();
        let settled = Lists { committed: newest.clone(), pending: None };
        let is_settled = self.primary().is_some_and(|(leader, _)| {
            let host = &self.hosts[leader];
            host.stored() == Some(&settled) && host.lists.as_ref() == Some(&settled)
        });
        for server in 0..self.hosts.len() {
            let mut pending = self.hosts.iter().filter_map(|host| host.stored()?.pending.as_ref());
            let is_awaited = pending.any(|it| it.version > newest.version && it.contains(server));
            let host = &self.hosts[server];
            if newest.contains(server) || is_awaited && !is_settled {
                self.activate_host(server);
            } else if is_settled
                && !host.is_spare
                && host.needed_until_us < self.now_us
                && self.now_us + STOP_FAULTS_US < self.end_us
            {
                self.trace.line(self.now_us, || format!("the operator retires server {server}"));
                self.stop_for_new_list(server);
                self.hosts[server].is_spare = true;
            }
            let is_stranded = self.is_stranded(server, newest.version);
            let host = &mut self.hosts[server];
            host.stranded_inspections = if is_stranded { host.stranded_inspections + 1 } else { 0 };
            if host.stranded_inspections >= STRANDED_INSPECTIONS {
                self.trace.line(self.now_us, || format!("server {server} is stranded"));
                self.stop_for_new_list(server);
            }
            if self.hosts[server].needs_list {
                self.start(server);
            }
        }
    }

    fn stop_for_new_list(&mut self, server: usize) {
        self.inject(server, Fault::Kill);
        self.hosts[server].needs_list = true;
    }

    /// True if a server has missed a change, and knows the address of no voter that has a newer
    /// list (ZOOKEEPER-2865). A removed server that has restarted does not count: it cannot start.
    fn is_stranded(&self, server: usize, newest: Zxid) -> bool {
        let host = &self.hosts[server];
        let (Some(process), Some(lists)) = (&host.process, &host.lists) else { return false };
        let version = lists.committed.version;
        let knows_better = |voter: usize| {
            let other = &self.hosts[voter];
            !other.needs_list
                && other.stored().is_some_and(|stored| stored.committed.version > version)
                && self.can_dial(server, voter, |ports| ports.election)
        };
        process.mode() == ServerMode::Looking
            && version < newest
            && !lists.both().flat_map(MemberList::voters).any(knows_better)
    }

    /// Gives a host a list with which it can start: a copy of the newest one if that names it, and
    /// else a joiner's. Returns false if the host must wait.
    pub(super) fn provide_list(&mut self, server: usize) -> bool {
        let host = &mut self.hosts[server];
        host.needs_list |= host.stored().is_some_and(|lists| lists.line(server).is_none());
        if !host.needs_list {
            return true;
        }
        let mut list = self.newest_stored();
        let newest = list.version;
        if !list.contains(server) {
            let others = self.hosts.iter().filter(|other| !other.needs_list);
            let mut lists = others.flat_map(|it| it.stored().into_iter().chain(&it.lists));
            if lists.any(|lists| lists.committed.is_voter(server)) {
                return false;
            }
            let is_observer = !list.weights.is_empty() || self.prng.one_in(3);
            list.members.insert(server, Member { ports: self.hosts[server].ports, is_observer });
            list.version = Zxid::ZERO;
        }
        self.trace.line(self.now_us, || format!("the operator gives server {server} {list}"));
        let host = &mut self.hosts[server];
        host.needs_list = false;
        if let Some(topology) = &mut host.topology {
            let pending = topology.lists.pending.take().filter(|it| it.version > newest);
            topology.lists = Lists { committed: list, pending };
        }
        true
    }

    /// Takes one step of a growth by rolling restart: stops a server, and starts it with the longer
    /// list.
    pub(super) fn grow(&mut self, server: usize, down_us: u64, is_killed: bool) {
        self.inject(server, if is_killed { Fault::Kill } else { Fault::Stop });
        let host = &mut self.hosts[server];
        if let Some(topology) = &mut host.topology {
            topology.lists.committed = MemberList::new(GROWTH.1, 0, &[]);
        }
        host.is_spare = false;
        self.queue.schedule(self.now_us + down_us, Event::Start(server));
    }
}
