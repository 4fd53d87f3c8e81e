//! A simulation without a plan: a script starts the servers, injects the faults and lets time pass.
//!
//! The servers, the network and the online checkers are those of the random runs. All latencies are
//! fixed, no server restarts by itself, and a fault lasts until the script ends it.

mod config;
mod notice;

use std::collections::BTreeMap;

use base::Prng;
use node::PeerInput;
use node::zab::Input as ZabInput;
use storage::{Error, FakeDisk};
use tree::Tree;

pub use self::config::ServerConfig;
pub(super) use self::notice::Notice;
use super::gates::Block;
use super::host::Host;
use super::peers::{PeerEvent, id};
use super::{ClientSlot, Event, Simulation, Step};
use crate::checkers::Violation;
use crate::checkers::online::OnlineChecker;
use crate::plan::fault::Fault;
use crate::process::Process;
use crate::workload::sim_client::SimClient;

/// Hosts, named by index, that do only what they are told. Methods panic if a host is not in the
/// state that they need. A server logs within a `tracing` span `host{number=INDEX + 1}`.
pub struct ScriptedCluster {
    simulation: Simulation,
    /// The hosts whose disk hangs, each with the steps that wait for it.
    hung_disks: BTreeMap<usize, Vec<Event>>,
    /// The last reported role of each host.
    roles: BTreeMap<usize, Notice>,
    is_checked: bool,
}

fn span(host: usize) -> tracing::span::EnteredSpan {
    tracing::error_span!("host", number = host + 1).entered()
}

impl ScriptedCluster {
    /// The number of hosts.
    pub const HOSTS: usize = 9;

    /// Creates empty hosts. The checkers expect the ensemble or standalone server of `first`.
    #[must_use]
    pub fn new(first: &ServerConfig) -> ScriptedCluster {
        let hosts = (0..Self::HOSTS).map(|_| Host::new(None, 0, false)).collect();
        let mut simulation =
            Simulation::idle(1, hosts, first.mode(), first.members(), first.profile());
        simulation.hosts.iter_mut().for_each(|host| host.is_held_down = true);
        (simulation.prng.is_fixed, simulation.peers.prng.is_fixed) = (true, true);
        simulation.notices = Some(Vec::new());
        if first.voters.is_empty() {
            simulation.checker = OnlineChecker::new(1);
        } else if first.has_reconfig {
            simulation.checker = OnlineChecker::with_reconfig(Self::HOSTS, first.members());
        }
        simulation.checker.ticks = first.profile().ticks;
        let (hung_disks, roles) = Default::default();
        ScriptedCluster { simulation, hung_disks, roles, is_checked: true }
    }

    /// Lets time pass.
    pub fn run_for(&mut self, duration_us: u64) {
        let until_us = self.simulation.now_us + duration_us;
        while let Some((at_us, event)) = self.simulation.queue.pop_until(until_us) {
            self.simulation.now_us = at_us;
            match event {
                Event::Peer(to, event) => {
                    if let Some(event) = self.simulation.peers.gates.admit(to, *event) {
                        self.receive(to, event);
                    }
                }
                Event::Server(host, _, step) if step.uses_disk() => {
                    match self.hung_disks.get_mut(&host) {
                        Some(waiting) => waiting.push(event),
                        None => self.handle(event),
                    }
                }
                event => self.handle(event),
            }
        }
        self.simulation.now_us = until_us;
    }

    fn handle(&mut self, event: Event) {
        let _span = self.simulation.server_of(&event).map(span);
        self.simulation.handle(event);
    }

    fn receive(&mut self, to: usize, event: PeerEvent) {
        self.handle(Event::Peer(to, Box::new(event)));
    }

    fn process(&mut self, host: usize) -> &mut Process {
        let process = self.simulation.hosts[host].process.as_mut();
        process.unwrap_or_else(|| panic!("server {} is not running", host + 1))
    }

    // --- servers

    /// Starts a server. With `keeps_lists`, the member lists that the host has stored stay.
    pub fn start(&mut self, host: usize, config: &ServerConfig, keeps_lists: bool) {
        assert!(!self.is_running(host), "server {} is running", host + 1);
        let (_span, simulation) = (span(host), &mut self.simulation);
        let stored = simulation.hosts[host].stored().filter(|_| keeps_lists).cloned();
        simulation.hosts[host].topology = config.topology(stored);
        simulation.profile = config.profile();
        simulation.boot(host);
    }

    /// Gives the host `to` the member lists that `from` has stored.
    pub fn copy_lists(&mut self, from: usize, to: usize) {
        self.simulation.hosts[to].topology = self.simulation.hosts[from].topology.clone();
    }

    /// Injects a fault of the random runs into a running server. A reset loses the held messages.
    pub fn inject(&mut self, host: usize, fault: Fault) {
        let _span = span(host);
        self.process(host);
        if fault == Fault::Reset {
            self.simulation.peers.gates.lose_messages(host);
        }
        self.simulation.inject(host, fault);
    }

    /// Cuts the power. What was not fsynced is lost, or with a seed partly kept.
    pub fn cut_power(&mut self, host: usize, seed: Option<u64>) {
        self.process(host);
        self.simulation.hosts[host].disk.power_cut(seed.map(Prng::new).as_mut());
        self.simulation.stop(host);
    }

    /// Pauses a process until [`resume`](Self::resume).
    pub fn pause(&mut self, host: usize) {
        self.process(host);
        self.simulation.hosts[host].paused_until_us = u64::MAX;
    }

    /// Ends the pause of a process, and the hang or the slowness of its disk.
    pub fn resume(&mut self, host: usize) {
        let _span = span(host);
        self.simulation.hosts[host].paused_until_us = 0;
        self.simulation.hosts[host].slow_disk = (0, 0);
        self.simulation.resume_server(host);
        for event in self.hung_disks.remove(&host).unwrap_or_default() {
            self.simulation.handle(event);
        }
    }

    /// Asks a leader to hand over to the member `successor`.
    pub fn transfer_leadership(&mut self, host: usize, successor: usize) {
        self.process(host).push_input(PeerInput::Zab(ZabInput::TransferLeadership(id(successor))));
        self.simulation.flush_server(host);
    }

    /// Restores the tree in the files of `source`, as the admin server's `restore` does.
    ///
    /// # Errors
    /// Returns an error if the source cannot be read, or the disk fails.
    pub fn restore_online(&mut self, host: usize, source: &FakeDisk) -> Result<(), Error> {
        let seed = self.simulation.prng.bits();
        self.process(host).restore(source, seed)?;
        self.simulation.flush_server(host);
        Ok(())
    }

    // --- disks

    /// The disk of a host.
    #[must_use]
    pub fn disk(&self, host: usize) -> &FakeDisk {
        &self.simulation.hosts[host].disk
    }

    /// Gives a stopped server another disk.
    pub fn replace_disk(&mut self, host: usize, disk: FakeDisk) {
        assert!(!self.is_running(host), "server {} is running", host + 1);
        self.simulation.hosts[host].disk = disk;
    }

    /// Makes a disk do nothing until [`resume`](Self::resume), except on request.
    pub fn hang_disk(&mut self, host: usize) {
        self.hung_disks.entry(host).or_default();
    }

    /// Makes each fsync slower until [`resume`](Self::resume).
    pub fn slow_down_disk(&mut self, host: usize, by_us: u64) {
        self.simulation.hosts[host].slow_disk = (by_us, u64::MAX);
    }

    /// Lets a hung disk start its next work: a write without its fsync, or a whole other operation.
    pub fn write(&mut self, host: usize) {
        let _span = span(host);
        assert!(self.process(host).can_write(), "server {} has nothing to write", host + 1);
        self.simulation.server_step(host, Step::Write);
    }

    /// Lets a hung disk complete up to `count` of the units of work that wait for it.
    pub fn persist(&mut self, host: usize, count: usize) {
        let _span = span(host);
        let has_work = |process: &Process| process.can_write() || process.worker.has_unsynced();
        assert!(has_work(self.process(host)), "server {} has nothing to persist", host + 1);
        for _ in 0..count {
            if !self.simulation.hosts[host].process.as_ref().is_some_and(has_work) {
                break;
            }
            self.simulation.server_step(host, Step::Write);
            self.simulation.server_step(host, Step::Fsync);
        }
    }

    /// Takes a snapshot, and waits for it.
    ///
    /// # Errors
    /// Returns an error if the disk fails.
    pub fn snapshot(&mut self, host: usize) -> Result<(), Error> {
        let _span = span(host);
        self.simulation.server_step(host, Step::Snapshot);
        let process = self.process(host);
        process.worker.snapshot_now(&mut process.shell)?;
        self.simulation.server_step(host, Step::Snapshot);
        Ok(())
    }

    // --- the network between servers

    /// Blocks one direction between two hosts.
    pub fn block(&mut self, from: usize, to: usize, block: Block) {
        self.simulation.peers.gates.close((from, to), block);
    }

    /// Makes the quorum links that `host` dials to `dialed` end at `reached`, as a port forwarder
    /// does.
    pub fn forward(&mut self, host: usize, dialed: usize, reached: usize) {
        self.simulation.peers.forwarders.insert((host, dialed), reached);
    }

    /// Ends a block, and delivers what it has held.
    pub fn heal(&mut self, from: usize, to: usize) {
        for event in self.simulation.peers.gates.open((from, to)) {
            self.receive(to, event);
        }
    }

    /// Delivers the held messages up to the first one of the kind `last`, or all. Returns their
    /// number.
    pub fn deliver(&mut self, from: usize, to: usize, last: Option<&str>) -> usize {
        let events = self.simulation.peers.gates.take((from, to), last);
        let count = events.len();
        for event in events {
            self.receive(to, event);
        }
        count
    }

    // --- clients

    /// Adds a client. Its actions are executed by [`drive_clients`](Self::drive_clients).
    pub fn add_client(&mut self, client: Box<dyn SimClient>) {
        self.simulation.clients.push(ClientSlot::new(client));
    }

    /// Executes the pending actions of all clients.
    pub fn drive_clients(&mut self) {
        (0..self.simulation.clients.len()).for_each(|client| self.simulation.drive_client(client));
    }

    // --- observations

    /// True if the host has a server process.
    #[must_use]
    pub fn is_running(&self, host: usize) -> bool {
        self.simulation.hosts[host].process.is_some()
    }

    /// Describes the state of a running server.
    pub fn status(&mut self, host: usize) -> String {
        let is_quarantined = self.simulation.hosts[host].is_quarantined();
        let process = self.process(host);
        let mut parts = vec![format!("{:?}", process.mode())];
        parts.extend(process.failover_timeout_ms().map(|ms| format!("failover after {ms} ms")));
        parts.extend(process.is_holding_clients().then(|| "holds its clients".into()));
        parts.extend(is_quarantined.then(|| "quarantined".into()));
        parts.join(", ")
    }

    /// The copies that a running server names to `rookeeper status`.
    pub fn kept_history(&mut self, host: usize) -> Option<storage::ReplacedFiles> {
        *self.process(host).shell.shared.kept_history.lock()
    }

    /// What keeps a running server from serving.
    pub fn obstacle(&mut self, host: usize) -> Option<node::zab::Obstacle> {
        self.process(host).obstacle()
    }

    /// The ids of the voters and of the observers in a host's stored list.
    #[must_use]
    pub fn members(&self, host: usize) -> (Vec<usize>, Vec<usize>) {
        let host = &self.simulation.hosts[host];
        let members = host.stored().into_iter().flat_map(|lists| lists.committed.members.keys());
        members.map(|member| member + 1).partition(|id| !host.is_observer(id - 1))
    }

    /// Reads the tree of a running server.
    pub fn with_tree<R>(&mut self, host: usize, read: impl FnOnce(&Tree) -> R) -> R {
        read(&self.process(host).replica().tree)
    }

    /// Takes the changes of the servers since the last call, by host and then by time.
    pub fn take_notices(&mut self) -> Vec<String> {
        let mut notices = self.simulation.notices.replace(Vec::new()).unwrap_or_default();
        notices.sort_by_key(|(host, _)| *host);
        notices.retain(|(host, notice)| {
            let is_new = !notice.is_retry_after(self.roles.get(host));
            if is_new && notice.changes_role() {
                self.roles.insert(*host, notice.clone());
            }
            is_new
        });
        notices.iter().map(|(host, notice)| format!("{} {notice}", host + 1)).collect()
    }

    /// The first violation that the online checkers have found.
    #[must_use]
    pub fn violation(&self) -> Option<&Violation> {
        self.simulation.checker.violation.as_ref().filter(|_| self.is_checked)
    }

    /// The result of the reaper's check, which a random run makes at its end.
    #[must_use]
    pub fn reaper_violation(&self) -> Option<Violation> {
        let (server, process) = self.simulation.primary()?;
        let now = self.simulation.now(server);
        self.simulation.checker.check_reaped(&process.replica().tree, now).err()
    }

    /// True if a random run would accept a report of lost writes after these events.
    #[must_use]
    pub fn is_alarm_expected(&self) -> bool {
        self.simulation.is_alarm_expected()
    }

    /// Turns the online checkers off. They know one history, so a script that creates a second one
    /// must state its expectations itself.
    pub fn stop_checking(&mut self) {
        self.is_checked = false;
        self.simulation.checker.membership = None;
    }
}
