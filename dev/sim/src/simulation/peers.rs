//! The simulated network between servers: votes, quorum links, snapshot transfer and partitions.
//! Also holds the quorum and agreement checks.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use base::{Epoch, Prng, ServerId, Zxid};
use engine::Attempt;
use node::zab::{
    ElectionCause, Input as ZabInput, LeaderLostReason, Notification, Packet, StepDownReason,
};
use node::{Effect, PeerInput, PeerMessage, ServerMode};
use storage::{EpochFile, LogCursor};
use wire::{ElectionNotification, Limits, Packets};

use super::gates::Gates;
use super::host::Host;
use super::scripted::Notice;
use super::{Event, Simulation, Step};
use crate::checkers::Violation;
use crate::model::jitter::Jitter;
use crate::model::partition::PartitionShape;
use crate::model::sync_step::SyncStep;
use crate::plan::change::ReconfigStep;
use crate::process::{HostEffect, MembershipMode, PeerLink, Process};

/// TCP's first retransmission timeout. It doubles with each retransmission.
const RETRANSMISSION_US: u64 = 204_000;

/// A pair of server indices: the sender or owner, and its peer.
pub(super) type Ends = (usize, usize);

/// A network event that a server receives.
pub(super) enum PeerEvent {
    /// A vote, with its sender and the receiver's process generation when it was sent.
    Vote(usize, u64, Box<ElectionNotification>),
    Unreachable(usize),
    /// The result of an attempt to connect to a leader. `link` is `None` if it failed.
    ConnectResult {
        leader: usize,
        /// The process generation that made the attempt, and its number.
        attempt: (u64, Attempt),
        link: Option<PeerLink>,
    },
    Message(usize, PeerLink, PeerMessage),
    /// A part of the next message has arrived.
    Part(usize, PeerLink),
    Snapshot(usize, PeerLink, Vec<u8>),
    /// Follows a transfer to the learner, whose host returns it, as TCP acknowledges data.
    TransferEnd(usize, PeerLink),
    Closed(usize, PeerLink),
}

impl PeerEvent {
    /// The host from which the event comes.
    pub(super) fn peer(&self) -> usize {
        match self {
            PeerEvent::Vote(host, ..)
            | PeerEvent::Unreachable(host)
            | PeerEvent::ConnectResult { leader: host, .. }
            | PeerEvent::Message(host, ..)
            | PeerEvent::Snapshot(host, ..)
            | PeerEvent::Part(host, _)
            | PeerEvent::TransferEnd(host, _)
            | PeerEvent::Closed(host, _) => *host,
        }
    }

    /// The quorum link that carries the event.
    pub(super) fn link(&self) -> Option<PeerLink> {
        match self {
            PeerEvent::Message(_, link, _)
            | PeerEvent::Part(_, link)
            | PeerEvent::TransferEnd(_, link)
            | PeerEvent::Snapshot(_, link, _)
            | PeerEvent::Closed(_, link) => Some(*link),
            PeerEvent::Vote(..) | PeerEvent::Unreachable(_) | PeerEvent::ConnectResult { .. } => {
                None
            }
        }
    }
}

/// The connections between servers. Data sent during a partition arrives after it ends.
pub(super) struct Peers {
    pub(super) prng: Jitter,
    pub(super) gates: Gates,
    /// By learner and dialed host: the host that the link reaches instead.
    pub(super) forwarders: BTreeMap<Ends, usize>,
    /// By receiver and id: the host whose vote with that id has arrived last. It gets the replies.
    pub(super) last_voters: BTreeMap<(usize, ServerId), usize>,
    /// The number of links so far.
    count: u64,
    /// By receiver: a snapshot and the events after it, held until the core asks for the snapshot.
    unread: BTreeMap<usize, VecDeque<PeerEvent>>,
    /// The arrival time of the last message, by sender and receiver.
    pub(super) last_us: BTreeMap<Ends, u64>,
    /// By link number: where the next transfer from the log starts.
    pub(super) log_cursors: BTreeMap<u64, LogCursor>,
    /// The last vote sent, by sender and receiver.
    pub(super) votes: BTreeMap<Ends, Notification>,
    /// The election connections, with the smaller index first. Empty if the membership is fixed.
    pub(super) election_links: BTreeSet<Ends>,
    /// The number of servers.
    servers: usize,
    /// The end of the partition in microseconds, by sender and receiver.
    blocked_until_us: BTreeMap<Ends, u64>,
    /// The blocked directions that will resume only at a retransmission, until their first packet.
    retransmitting: BTreeSet<Ends>,
    /// By sender: the maximum extra delay and the time at which it ends.
    slow_us: BTreeMap<usize, (u64, u64)>,
}

pub(super) fn id(server: usize) -> ServerId {
    ServerId(i64::try_from(server).unwrap_or(i64::MAX) + 1)
}

pub(super) fn number(id: ServerId) -> usize {
    usize::try_from(id.0 - 1).unwrap_or(usize::MAX)
}

impl Peers {
    pub(super) fn new(seed: u64, servers: usize) -> Peers {
        Peers {
            servers,
            slow_us: BTreeMap::new(),
            retransmitting: BTreeSet::new(),
            prng: Jitter::new(Prng::new(seed ^ 0x7065_6572)),
            gates: Gates::default(),
            forwarders: BTreeMap::new(),
            last_voters: BTreeMap::new(),
            count: 0,
            unread: BTreeMap::new(),
            last_us: BTreeMap::new(),
            log_cursors: BTreeMap::new(),
            votes: BTreeMap::new(),
            election_links: BTreeSet::new(),
            blocked_until_us: BTreeMap::new(),
        }
    }

    pub(super) fn partition(&mut self, target: usize, shape: PartitionShape, until_us: u64) {
        let servers = self.servers;
        for from in 0..servers {
            for to in (0..servers).filter(|to| shape.blocks(from, *to, servers)) {
                let ends = ((target + from) % servers, (target + to) % servers);
                let before_us = self.blocked_until_us.entry(ends).or_default();
                *before_us = until_us.max(*before_us);
            }
        }
    }

    /// Blocks all directions until their first retransmission after `until_us`.
    pub(super) fn start_outage(&mut self, until_us: u64) {
        self.partition(0, PartitionShape::Total, until_us);
        self.retransmitting = self.blocked_until_us.keys().copied().collect();
    }

    pub(super) fn slow_down(&mut self, server: usize, by_us: u64, until_us: u64) {
        self.slow_us.insert(server, (by_us, until_us));
    }

    /// True if no partition is active.
    pub(super) fn is_fully_connected(&self, now_us: u64) -> bool {
        self.gates.are_open() && self.blocked_until_us.values().all(|until_us| *until_us <= now_us)
    }

    /// The directions that a partition blocks.
    pub(super) fn blocked(&self, now_us: u64) -> BTreeSet<Ends> {
        let active = self.blocked_until_us.iter().filter(|(_, until_us)| now_us < **until_us);
        active.map(|(ends, _)| *ends).collect()
    }

    /// The time from which `from` can reach `to`.
    fn reachable_at_us(&self, from: usize, to: usize) -> u64 {
        self.blocked_until_us.get(&(from, to)).copied().unwrap_or(0)
    }

    fn arrival_us(&mut self, from: usize, to: usize, now_us: u64) -> u64 {
        if self.retransmitting.remove(&(from, to)) {
            let until_us = self.blocked_until_us.entry((from, to)).or_default();
            let timeouts = until_us.saturating_sub(now_us).div_ceil(RETRANSMISSION_US);
            *until_us = now_us + ((timeouts + 1).next_power_of_two() - 1) * RETRANSMISSION_US;
        }
        let is_late = self.prng.one_in(50);
        let base_us = 30 + self.prng.below(if is_late { 20_000 } else { 300 });
        let extra_us = match self.slow_us.get(&from) {
            Some((by_us, until_us)) if now_us < *until_us => self.prng.below(*by_us),
            _ => 0,
        };
        let at_us = base_us + extra_us + now_us.max(self.reachable_at_us(from, to));
        let last_us = self.last_us.entry((from, to)).or_default();
        *last_us = at_us.max(*last_us);
        *last_us
    }
}

impl Simulation {
    /// The `myid` of a host. Only that of a clone differs from its address.
    pub(super) fn id_of(&self, host: usize) -> ServerId {
        self.hosts[host].topology.as_ref().map_or(id(host), |topology| topology.me)
    }

    pub(super) fn send_to_peer(&mut self, from: usize, to: usize, event: PeerEvent) {
        if let PeerEvent::Message(_, link, PeerMessage::Zab(packet)) = &event {
            let result =
                self.checker.protocol.on_packet(link.number, packet, self.hosts[from].durable);
            self.checker.record_result(from, result);
        }
        let at_us = self.peers.arrival_us(from, to, self.now_us);
        let at_us = self.transmit_slowly((from, to), &event, at_us);
        self.queue.schedule(at_us, Event::Peer(to, event.into()));
    }

    /// Encodes and decodes a message, as the two ends of a real link do.
    fn transmit(server: ServerId, link: PeerLink, message: &PeerMessage) -> PeerMessage {
        let mut bytes = Vec::new();
        message.write(server, &mut bytes);
        let packet = Packets::new(&bytes, Limits::default()).next_packet().ok().flatten();
        let decode = match link.leader == server {
            true => PeerMessage::decode_from_leader,
            false => PeerMessage::decode_from_learner,
        };
        packet.and_then(|packet| decode(&packet).ok()).expect("a server's own packet decodes")
    }

    /// Notifies `to` shortly that `server` refuses connections.
    pub(super) fn schedule_unreachable(&mut self, server: usize, to: usize) {
        let at_us = self.now_us + 200 + self.peers.prng.below(2000);
        self.queue.schedule(at_us, Event::Peer(to, PeerEvent::Unreachable(server).into()));
    }

    pub(super) fn run_effects(&mut self, server: usize) {
        self.record_empty_voters(server);

        loop {
            let Some(process) = &mut self.hosts[server].process else { return };
            // A new leader proposes its held writes in the step in which it starts to lead.
            let starts_leading = process.shell.effects.iter().any(|effect| {
                matches!(effect, HostEffect::Core(Effect::StartServing(ServerMode::Leading, _)))
            });
            for append in process.shell.logged.extract_if(.., |_| !starts_leading) {
                self.checker.on_append(server, &append, self.now_us);
            }
            let applied = std::mem::take(&mut process.shell.applied);
            let (mismatch, host_effect) =
                (process.shell.digest_mismatch.take(), process.shell.effects.pop_front());
            for (before, zxid) in applied {
                self.check_first_commit(server, zxid);
                self.checker.on_delivery(server, before, zxid);
                self.check_joint_commit(server, zxid);
                let processes = self.hosts.iter().filter_map(|host| host.process.as_ref());
                let is_open = |conn| processes.clone().any(|it| it.is_connection_open(conn));
                let result = self.checker.leases.on_applied(zxid, self.now_us, is_open);
                self.checker.record_result(server, result);
            }
            if let Some(zxid) = mismatch {
                self.check_may_diverge(server, &format!("differs from its leader at {zxid}"));
            }
            match host_effect {
                Some(HostEffect::Core(effect)) => self.run_effect(server, effect),
                Some(HostEffect::Connect(leader, attempt)) => {
                    self.connect(server, number(leader), attempt)
                }
                Some(HostEffect::Send(link, message)) => {
                    let message = Simulation::transmit(self.id_of(server), link, &message);
                    self.send_to_peer(
                        server,
                        link.peer_of(server),
                        PeerEvent::Message(server, link, message),
                    );
                }
                Some(HostEffect::SyncLearner(Some(link), since, comparison, snapshot)) => {
                    self.sync_learner(link, since, comparison, snapshot);
                }
                Some(HostEffect::SendLog(link, since, upto)) => self.send_log(link, since, upto),
                Some(HostEffect::SyncLearner(None, ..)) => {}
                Some(HostEffect::Close(link)) => {
                    self.send_to_peer(
                        server,
                        link.peer_of(server),
                        PeerEvent::Closed(server, link),
                    );
                }
                Some(HostEffect::EpochSaved(file, epoch)) => {
                    self.on_epoch_saved(server, file, epoch.into())
                }
                Some(HostEffect::Abandoned(why)) => self.notice(server, Notice::Abandons(why)),
                None => break,
            }
        }
        self.drain_unread(server);
    }

    fn on_epoch_saved(&mut self, server: usize, file: EpochFile, epoch: i64) {
        if let Some(checker) = &mut self.checker.membership {
            checker.on_epoch_saved(server, epoch, file == EpochFile::Current);
        }
        let host = &self.hosts[server];
        if file == EpochFile::Current {
            self.checker.deliveries.on_current_epoch_saved(server, epoch, host.durable);
        }
        if !host.is_observer(server) {
            let result = self.checker.protocol.on_epoch_saved(server, (file, epoch), host.durable);
            self.checker.record_result(server, result);
        }
    }

    fn run_effect(&mut self, server: usize, effect: Effect) {
        match effect {
            Effect::Notify(to, vote) => self.notify(server, to, vote),
            Effect::DiffRejected(_) => self.check_may_diverge(server, "rejects a DIFF"),
            Effect::RestoreEnded(outcome) => {
                self.notice(server, Notice::RestoreEnded(outcome));
                self.on_restore_ended(server, outcome);
            }
            Effect::ForeignServer(conflict) => {
                self.trace.line(self.now_us, || format!("server {server} sees {conflict:?}"));
                if conflict.is_excluded {
                    self.on_excluded(server);
                }
            }
            Effect::MembershipChanged(membership) => self.on_membership_changed(server, membership),
            Effect::AwaitingQuorum { config, .. } => self.trace.line(self.now_us, || {
                let voters: Vec<usize> = config.quorum.voters().map(number).collect();
                format!("server {server} also awaits a quorum of {voters:?}")
            }),
            Effect::StartElection(cause) => {
                self.hosts[server].led_epoch = None;
                if let Some(cause) = cause {
                    self.notice(server, Notice::Looks(cause));
                }
                match cause {
                    Some(ElectionCause::LeaderLost(
                        LeaderLostReason::Resync | LeaderLostReason::CommitsLost,
                    )) => {
                        self.check_may_diverge(server, "resyncs");
                    }
                    Some(ElectionCause::LeaderLost(LeaderLostReason::Ahead(_))) => {
                        self.check_may_diverge(server, "is quarantined");
                    }
                    _ => {}
                }
                if matches!(
                    cause,
                    Some(ElectionCause::LeaderLost(
                        LeaderLostReason::ProtocolViolation | LeaderLostReason::Gap
                    ))
                ) {
                    let what =
                        format!("server {server} received an unexpected packet from its leader");
                    self.checker.record_violation("protocol", what);
                }
                if cause == Some(ElectionCause::SteppedDown(StepDownReason::ZxidRollover)) {
                    self.rollover_us = self.now_us;
                }
                if cause == Some(ElectionCause::Shutdown) {
                    let in_us = self.peers.prng.below(500);
                    self.schedule_step(server, Step::Exit, in_us);
                } else {
                    self.hosts[server].files.serving_since_us = None;
                }
                self.trace.line(self.now_us, || format!("server {server} is LOOKING: {cause:?}"));
                self.peers.unread.remove(&server);
            }
            Effect::StartServing(mode, epoch) => {
                self.trace
                    .line(self.now_us, || format!("server {server} serves: {mode:?} {epoch}"));
                self.notice(server, Notice::Serves(mode, epoch));
                if mode != ServerMode::ReadOnly {
                    self.on_serving(server, mode, epoch);
                }
            }
            _ => unreachable!("the process executes all other effects itself"),
        }
    }

    fn on_serving(&mut self, server: usize, mode: ServerMode, epoch: Epoch) {
        let Some(last) = self.hosts[server].process.as_ref().map(Process::last_zxid) else {
            return;
        };
        let files = &mut self.hosts[server].files;
        // The leader may have truncated what the server had recovered.
        files.recovered = files.recovered.min(last);
        (files.serving_since_us, files.is_short) = (Some(self.now_us), false);
        files.has_served = true;
        self.check_restored_tree(server);
        self.check_served_tree(server, epoch);
        self.hosts[server].is_excluded = false;
        if self.hosts[server].is_quarantined() {
            self.checker
                .record_violation("agreement", format!("server {server} serves in quarantine"));
        }
        if mode == ServerMode::Leading {
            let host = &mut self.hosts[server];
            host.led_epoch = Some(epoch);
            self.checker.on_leader(server, epoch.into(), last, self.now_us);
            if let Some((checker, lists)) =
                self.checker.membership.as_mut().zip(host.lists.as_ref())
            {
                let result = checker.on_leader(epoch.into(), &lists.committed);
                self.checker.record_result(server, result);
            }
        } else {
            let result = self.checker.deliveries.on_learner(epoch.into(), last);
            self.checker.record_result(server, result);
        }
    }

    fn connect(&mut self, server: usize, dialed: usize, attempt: Attempt) {
        let leader = self.peers.forwarders.get(&(server, dialed)).copied().unwrap_or(dialed);
        let attempt = (self.hosts[server].generation, attempt);
        let free_us = self
            .peers
            .reachable_at_us(server, leader)
            .max(self.peers.reachable_at_us(leader, server));
        let is_there = self.hosts[leader].process.is_some()
            && free_us <= self.now_us
            && !self.peers.gates.is_partitioned(server, leader)
            && self.can_dial(server, leader, |ports| ports.quorum);
        self.peers.count += 1;
        let link = is_there.then_some(PeerLink {
            number: self.peers.count,
            leader: id(leader),
            dialed: id(dialed),
            hosts: (server, leader),
        });
        let at_us = match link {
            Some(_) => self.peers.arrival_us(leader, server, self.now_us),
            None => self.now_us + 300_000,
        };
        self.queue.schedule(
            at_us,
            Event::Peer(server, PeerEvent::ConnectResult { leader: dialed, attempt, link }.into()),
        );
    }

    /// Resets all peer connections of a server, and notifies both ends.
    pub(super) fn reset_peers(&mut self, server: usize) {
        let tables = self
            .hosts
            .iter()
            .enumerate()
            .filter_map(|(owner, host)| Some((owner, &host.process.as_ref()?.shell.links)));
        let ends = tables.flat_map(|(owner, links)| {
            links.iter().map(move |(_, link)| ((owner, link.peer_of(owner)), *link))
        });
        let mine: Vec<(Ends, PeerLink)> =
            ends.filter(|((a, b), _)| *a == server || *b == server).collect();
        for ((owner, other), link) in mine {
            let ended = PeerEvent::Closed(other, link);
            if self.peers.prng.one_in(2) && self.peers.reachable_at_us(other, owner) <= self.now_us
            {
                // The reset overtakes the data in flight, which is lost.
                self.queue.schedule(self.now_us + 30, Event::Peer(owner, ended.into()));
            } else {
                self.send_to_peer(other, owner, ended);
            }
        }
    }

    /// Removes a stopped process from the network, and notifies its peers.
    pub(super) fn leave_peers(&mut self, server: usize) {
        self.reset_peers(server);
        if let Some(process) = &mut self.hosts[server].process {
            process.shell.links.shut_down();
            process.shell.links.take_dropped();
        }
        self.peers.unread.remove(&server);
        self.close_election_links(server);
    }

    /// Delivers a held snapshot and the events after it, once the core asks for the snapshot.
    fn drain_unread(&mut self, server: usize) {
        let process = self.hosts[server].process.as_ref();
        if process.is_some_and(|process| process.shell.expected_snapshot.is_some())
            && let Some(unread) = self.peers.unread.remove(&server)
        {
            unread.into_iter().for_each(|event| self.deliver(server, event));
        }
    }

    pub(super) fn deliver(&mut self, server: usize, event: PeerEvent) {
        let Some(process) = &self.hosts[server].process else { return };
        let is_on_link = event.link().is_some();
        let is_early =
            matches!(event, PeerEvent::Snapshot(..)) && process.shell.expected_snapshot.is_none();
        if is_early || is_on_link && self.peers.unread.contains_key(&server) {
            return self.peers.unread.entry(server).or_default().push_back(event);
        }
        let Some(event) = self.read_or_hold(server, event) else {
            return self.flush_server(server);
        };
        if let PeerEvent::Message(from, _, PeerMessage::Zab(packet)) = &event
            && let Ok(sync_step) = SyncStep::of(packet)
        {
            self.trace.line(self.now_us, || {
                format!("  server {server} receives from {from}: {packet:?}")
            });
            self.fire_trigger(sync_step, *from, server);
            if self.checker.membership.as_ref().is_some_and(|it| !it.active().contains(server)) {
                self.fire_reconfig_triggers(server, ReconfigStep::JoinerSync);
            }
        }
        if let PeerEvent::Vote(from, _, vote) = &event {
            self.trace.line(self.now_us, || {
                let vote = node::decode_notification(vote);
                format!("  server {server} receives from {from}: {vote:?}")
            });
        }
        if let Some(input) = self.translate(server, event)
            && let Some(process) = &mut self.hosts[server].process
        {
            process.push_input(input);
        }
        self.flush_server(server);
    }

    /// Passes an event through the server's link table. Returns the input for its core, if any.
    fn translate(&mut self, server: usize, event: PeerEvent) -> Option<PeerInput> {
        let is_up: Vec<bool> = self.hosts.iter().map(|host| host.process.is_some()).collect();
        let peer = match event.link() {
            Some(link) if link.hosts.0 == server => link.dialed,
            _ => self.id_of(event.peer()),
        };
        let is_linked =
            matches!(event, PeerEvent::Unreachable(it) if self.has_election_link(server, it));
        let host = &mut self.hosts[server];
        let (process, zab) = (host.process.as_mut()?, |input| Some(PeerInput::Zab(input)));
        let links = &mut process.shell.links;
        match event {
            // Without connections, a vote may even reach the next process.
            PeerEvent::Vote(from, generation, vote) => {
                let is_delivered =
                    generation == host.generation || self.mode == MembershipMode::Fixed;
                self.peers.last_voters.insert((server, peer), from);
                is_delivered.then(|| PeerInput::Notified(peer, vote))
            }
            PeerEvent::Unreachable(_) if !is_linked => zab(ZabInput::Unreachable(peer)),
            PeerEvent::ConnectResult { leader, attempt: (generation, attempt), link }
                if generation == host.generation && links.is_current_attempt(attempt) =>
            {
                // The leader's process may have stopped since the connection was accepted.
                let Some(link) = link.filter(|link| is_up[link.hosts.1]) else {
                    return zab(ZabInput::Disconnected(id(leader)));
                };
                process
                    .shell
                    .update_links(|links| links.complete_attempt(attempt, id(leader), link));
                zab(ZabInput::Connected(id(leader)))
            }
            PeerEvent::Message(_, link, first @ PeerMessage::Zab(Packet::LearnerInfo { .. })) => {
                process.accept_learner(peer, link, first);
                None
            }
            PeerEvent::Message(_, link, message) => {
                links.is_current(peer, &link).then(|| PeerInput::Message(peer, message))
            }
            PeerEvent::TransferEnd(from, link) if link.hosts.0 == server => {
                self.send_to_peer(server, from, PeerEvent::TransferEnd(server, link));
                None
            }
            PeerEvent::TransferEnd(_, link) => {
                zab(ZabInput::TransferSent(peer)).filter(|_| links.is_current(peer, &link))
            }
            PeerEvent::Part(_, link) => {
                zab(ZabInput::Receiving(peer)).filter(|_| links.is_current(peer, &link))
            }
            PeerEvent::Snapshot(_, link, bytes) if links.is_current(peer, &link) => {
                self.deliver_snapshot(server, &bytes);
                None
            }
            PeerEvent::Closed(_, link) => links
                .handle_ended(peer, &link)
                .then(|| PeerInput::Zab(ZabInput::Disconnected(peer))),
            PeerEvent::Unreachable(_)
            | PeerEvent::ConnectResult { .. }
            | PeerEvent::Snapshot(..) => None,
        }
    }

    fn deliver_snapshot(&mut self, server: usize, bytes: &[u8]) {
        let Some(process) = &mut self.hosts[server].process else { return };
        if let Err(error) = process.on_snapshot_received(bytes, &mut self.peers.prng) {
            self.trace.line(self.now_us, || format!("server {server} exits: {error}"));
            self.hosts[server].disk.kill();
            self.stop(server);
        }
    }

    /// Records the durable zxid on the host, where it outlives the process.
    pub(super) fn record_durable(&mut self, server: usize) {
        let host = &mut self.hosts[server];
        host.durable =
            host.process.as_ref().map_or(host.durable, |process| process.worker.durable());
    }

    /// Checks that a transaction is durable on a quorum when the leader applies it. This is not
    /// checked later, because a disk may lose it. `check_joint_commit` covers reconfigurations.
    pub(super) fn check_committed(&mut self, server: usize) {
        let host = &mut self.hosts[server];
        let leader = host.process.as_ref().filter(|it| it.mode() == ServerMode::Leading);
        let led = leader.map(Process::last_zxid);
        let before = std::mem::replace(&mut host.last_committed, led);
        if let Some(committed) = led.filter(|_| led != before) {
            self.check_durable_on_quorum(server, server, committed);
        }
    }

    /// Checks the same for a follower that applies a transaction before its leader, on a notice.
    fn check_first_commit(&mut self, server: usize, zxid: Zxid) {
        let mode = self.hosts[server].process.as_ref().map(Process::mode);
        if mode == Some(ServerMode::Following)
            && !self.checker.deliveries.is_delivered(zxid)
            && let Some(leader) = self.checker.deliveries.leader_of(zxid)
        {
            self.check_durable_on_quorum(server, leader, zxid);
        }
    }

    /// The quorum is one of the leader's list. During a rolling restart, a follower has another.
    fn check_durable_on_quorum(&mut self, server: usize, leader: usize, committed: Zxid) {
        let keeps = |voter: usize| {
            let mut hosts = self.hosts.iter().enumerate();
            hosts.any(|(it, host)| {
                let lost = host.files.lost;
                let was_durable = host.durable >= committed
                    || lost >= committed && lost.epoch() == committed.epoch();
                self.id_of(it) == id(voter) && host.foreign.is_none() && was_durable
            })
        };
        let lists = self.hosts[leader].lists.as_ref().filter(|_| !self.mode.is_reconfigured());
        if lists.is_some_and(|lists| !lists.committed.is_quorum(keeps)) {
            let keep: Vec<usize> = (0..self.hosts.len()).filter(|it| keeps(*it)).collect();
            let what = format!(
                "server {server} has committed {committed}, but it is durable only on {keep:?}"
            );
            self.checker.record_violation("quorum", what);
        }
    }

    /// Checks that every member outside quarantine serves at the end, and that digests at equal
    /// zxids match.
    pub(super) fn check_agreement(&self) -> Result<(), Violation> {
        let mut digests: BTreeMap<Zxid, BTreeSet<u64>> = BTreeMap::new();
        let hosts = self.hosts.iter().enumerate();
        let is_out = |host: &Host| {
            host.is_kept_out() || host.is_spare || host.is_held_down || host.foreign.is_some()
        };
        for (number, host) in hosts.filter(|(_, host)| !is_out(host)) {
            let mode = host.process.as_ref().map(|process| process.mode());
            if matches!(mode, None | Some(ServerMode::Looking | ServerMode::ReadOnly)) {
                let what = format!("server {number} does not serve after the faults have stopped");
                return Err(Violation::new("liveness", what));
            }
            let replica = host.process.as_ref().map(Process::replica);
            for (zxid, digest) in replica.iter().flat_map(|it| it.tree.digest_log()) {
                digests.entry(zxid).or_default().insert(digest);
            }
        }
        match digests.into_iter().find(|(_, digests)| digests.len() > 1) {
            Some((zxid, _)) => Err(Violation::new("agreement", format!("trees differ at {zxid}"))),
            None => Ok(()),
        }
    }
}
