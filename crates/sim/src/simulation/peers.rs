//! The simulated network between servers: votes, quorum links, snapshot transfer and partitions.
//! Also holds the quorum and agreement checks.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use base::{Prng, ServerId, Zxid};
use bytes::Bytes;
use node::zab::{
    ElectionCause, Input as ZabInput, LeaderLostReason, Notification, Packet, StepDownReason,
};
use node::{MemberEffect, PeerInput, PeerMessage, ServerMode};
use storage::{FrozenTree, send_snapshot};
use tree::View;

use super::{Event, Simulation, Step};
use crate::checkers::Violation;
use crate::partition::PartitionShape;
use crate::process::{HostEffect, Process};
use crate::protocol_checker::SyncStep;

/// Identifies a connection between a learner and its leader.
type PeerLink = u64;

/// A pair of server indices: the sender or owner, and its peer.
type Ends = (usize, usize);

/// A network event that a server receives.
pub(super) enum PeerEvent {
    Vote(usize, Notification),
    Unreachable(usize),
    /// The result of an attempt to connect to a leader. `link` is `None` if it failed.
    ConnectResult {
        leader: usize,
        attempt: u64,
        link: Option<PeerLink>,
    },
    Message(usize, PeerLink, PeerMessage),
    Snapshot(usize, PeerLink, Vec<u8>),
    Closed(usize, PeerLink),
}

/// The connections between servers. Data sent during a partition arrives after it ends.
///
/// Each end tracks its current connection separately, as the real server does.
pub(super) struct Peers {
    prng: Prng,
    count: PeerLink,
    /// The current link, by owner and peer.
    links: BTreeMap<Ends, PeerLink>,
    /// Links of learners whose first packet the core has not processed yet.
    arriving: BTreeMap<Ends, PeerLink>,
    /// By receiver: a snapshot and the events after it, held until the core asks for the snapshot.
    unread: BTreeMap<usize, VecDeque<PeerEvent>>,
    /// The arrival time of the last message, by sender and receiver.
    last_us: BTreeMap<Ends, u64>,
    /// The last vote sent, by sender and receiver.
    votes: BTreeMap<Ends, Notification>,
    /// The number of servers.
    servers: usize,
    /// The end of the partition in microseconds, by sender and receiver.
    blocked_until_us: BTreeMap<Ends, u64>,
    /// By sender: the maximum extra delay and the time at which it ends.
    slow_us: BTreeMap<usize, (u64, u64)>,
    /// The number of each server's latest connection attempt. Results of older attempts are
    /// ignored.
    attempts: BTreeMap<usize, u64>,
}

fn id(server: usize) -> ServerId {
    ServerId(i64::try_from(server).unwrap_or(i64::MAX) + 1)
}

fn number(id: ServerId) -> usize {
    usize::try_from(id.0 - 1).unwrap_or(usize::MAX)
}

impl Peers {
    pub(super) fn new(seed: u64, servers: usize) -> Peers {
        Peers {
            servers,
            slow_us: BTreeMap::new(),
            prng: Prng::new(seed ^ 0x7065_6572),
            count: 0,
            links: BTreeMap::new(),
            arriving: BTreeMap::new(),
            unread: BTreeMap::new(),
            last_us: BTreeMap::new(),
            votes: BTreeMap::new(),
            blocked_until_us: BTreeMap::new(),
            attempts: BTreeMap::new(),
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

    pub(super) fn slow_down(&mut self, server: usize, by_us: u64, until_us: u64) {
        self.slow_us.insert(server, (by_us, until_us));
    }

    /// True if no partition is active.
    pub(super) fn is_fully_connected(&self, now_us: u64) -> bool {
        self.blocked_until_us.values().all(|until_us| *until_us <= now_us)
    }

    /// The time from which `from` can reach `to`.
    fn reachable_at_us(&self, from: usize, to: usize) -> u64 {
        self.blocked_until_us.get(&(from, to)).copied().unwrap_or(0)
    }

    fn arrival_us(&mut self, from: usize, to: usize, now_us: u64) -> u64 {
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

    /// True if `link` is the connection that `server` currently reads from `to`.
    fn is_current_link(&self, server: usize, to: usize, link: PeerLink) -> bool {
        let ends = (server, to);
        self.arriving.get(&ends).or_else(|| self.links.get(&ends)) == Some(&link)
    }
}

impl Simulation {
    fn send_to_peer(&mut self, from: usize, to: usize, event: PeerEvent) {
        if let PeerEvent::Message(_, link, PeerMessage::Zab(packet)) = &event {
            let result = self.checker.protocol.on_packet(*link, packet, self.hosts[from].durable);
            self.checker.record_result(from, result);
        }
        let at_us = self.peers.arrival_us(from, to, self.now_us);
        self.queue.schedule(at_us, Event::Peer(to, event.into()));
    }

    /// Notifies `to` shortly that `server` refuses connections.
    fn schedule_unreachable(&mut self, server: usize, to: usize) {
        let at_us = self.now_us + 200 + self.peers.prng.below(2000);
        self.queue.schedule(at_us, Event::Peer(to, PeerEvent::Unreachable(server).into()));
    }

    pub(super) fn run_effects(&mut self, server: usize) {
        loop {
            let Some(process) = &mut self.hosts[server].process else { return };
            for append in process.logged.drain(..) {
                self.checker.on_append(server, &append, self.now_us);
            }
            for (before, zxid) in process.connections.applied.drain(..) {
                self.checker.on_delivery(server, before, zxid);
            }
            let (mismatch, host_effect) =
                (process.connections.digest_mismatch.take(), process.effects.pop_front());
            if let Some(zxid) = mismatch {
                self.check_may_diverge(server, &format!("differs from its leader at {zxid}"));
            }
            match host_effect {
                Some(HostEffect::Core(effect)) => self.run_effect(server, effect),
                Some(HostEffect::Admit(learner)) => {
                    let ends = (server, number(learner));
                    if let Some(link) = self.peers.arriving.remove(&ends)
                        && let Some(old) = self.peers.links.insert(ends, link)
                    {
                        self.send_to_peer(server, ends.1, PeerEvent::Closed(server, old));
                    }
                }
                Some(HostEffect::EpochSaved(file, epoch)) => {
                    let host = &self.hosts[server];
                    if host.is_voter() {
                        let protocol = &mut self.checker.protocol;
                        let result = protocol.on_epoch_saved(server, (file, epoch), host.durable);
                        self.checker.record_result(server, result);
                    }
                }
                None => break,
            }
        }
        self.drain_unread(server);
    }

    fn run_effect(&mut self, server: usize, effect: MemberEffect) {
        match effect {
            MemberEffect::Notify(to, message) => {
                let to = number(to);
                self.peers.votes.insert((server, to), message);
                match self.hosts[to].process {
                    Some(_) => self.send_to_peer(server, to, PeerEvent::Vote(server, message)),
                    None => self.schedule_unreachable(to, server),
                }
            }
            MemberEffect::Connect(leader) => self.connect(server, number(leader)),
            MemberEffect::Disconnect(on, _) => self.disconnect(server, number(on)),
            MemberEffect::Send(to, message) => {
                let to = number(to);
                if let Some(link) = self.peers.links.get(&(server, to)).copied() {
                    self.send_to_peer(server, to, PeerEvent::Message(server, link, message));
                }
            }
            MemberEffect::SendSnapshot { to, since, view } => {
                self.sync_learner(server, number(to), since, view)
            }
            MemberEffect::StartElection(cause) => {
                match cause {
                    Some(ElectionCause::LeaderLost(LeaderLostReason::Resync)) => {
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
                    let what = format!("server {server} was told what no leader says then");
                    self.checker.record_violation("protocol", what);
                }
                if cause == Some(ElectionCause::SteppedDown(StepDownReason::ZxidRollover)) {
                    self.rollover_us = self.now_us;
                }
                if cause == Some(ElectionCause::Shutdown) {
                    let in_us = self.peers.prng.below(500);
                    self.schedule_step(server, Step::Exit, in_us);
                }
                self.trace.line(self.now_us, || format!("server {server} looks: {cause:?}"));
                *self.peers.attempts.entry(server).or_default() += 1;
                self.peers.unread.remove(&server);
                (0..self.hosts.len()).for_each(|other| self.disconnect(server, other));
            }
            MemberEffect::StartServing(mode, epoch) => {
                self.trace
                    .line(self.now_us, || format!("server {server} serves: {mode:?} {epoch}"));
                self.on_serving(server, mode, epoch.into());
            }
            // The process handles these itself.
            MemberEffect::Disk(_)
            | MemberEffect::ReceiveSnapshot(_)
            | MemberEffect::DropTree(_) => {}
        }
    }

    fn on_serving(&mut self, server: usize, mode: ServerMode, epoch: i64) {
        let Some(last) = self.hosts[server].process.as_ref().map(Process::last_zxid) else {
            return;
        };
        if self.hosts[server].is_quarantined() {
            self.checker
                .record_violation("agreement", format!("server {server} serves in quarantine"));
        }
        if mode == ServerMode::Leading {
            self.checker.on_leader(server, epoch, last, self.now_us);
        } else {
            let result = self.checker.deliveries.on_learner(epoch, last);
            self.checker.record_result(server, result);
        }
    }

    /// Sends a learner the missing transactions from the log, or else a snapshot.
    fn sync_learner(&mut self, server: usize, to: usize, since: Option<Zxid>, view: View) {
        let Some(process) = &mut self.hosts[server].process else { return };
        if !view.is_of(&process.replica.tree) {
            return;
        }
        let at = view.last_zxid();
        let missing = since.and_then(|since| process.logged_since(since, at));
        let mut bytes = Vec::new();
        let mut state = FrozenTree::with_view(&mut process.replica.tree, view);
        let is_sent = missing.is_none() && send_snapshot(&mut state, &mut bytes).is_ok();
        drop(state);
        let Some(link) = self.peers.links.get(&(server, to)).copied() else { return };
        let mut tell = |event| self.send_to_peer(server, to, event);
        let message = |packet| PeerEvent::Message(server, link, PeerMessage::Zab(packet));
        if let Some(missing) = missing {
            let missing = missing.into_iter().map(|(zxid, entry)| (zxid, Bytes::from(entry)));
            Packet::diff_packets(missing, at).map(message).for_each(tell);
        } else if is_sent {
            tell(message(Packet::Snap(at)));
            tell(PeerEvent::Snapshot(server, link, bytes));
            // The transfer occupies the link, which delays later messages.
            *self.peers.last_us.entry((server, to)).or_default() += self.peers.prng.below(20_000);
        }
    }

    fn connect(&mut self, server: usize, leader: usize) {
        let attempt = self.peers.attempts.entry(server).or_default();
        *attempt += 1;
        let attempt = *attempt;
        let free_us = self
            .peers
            .reachable_at_us(server, leader)
            .max(self.peers.reachable_at_us(leader, server));
        let is_there = self.hosts[leader].process.is_some() && free_us <= self.now_us;
        self.peers.count += 1;
        let link = is_there.then_some(self.peers.count);
        let at_us = match link {
            Some(_) => self.peers.arrival_us(leader, server, self.now_us),
            None => self.now_us + 300_000,
        };
        self.queue.schedule(
            at_us,
            Event::Peer(server, PeerEvent::ConnectResult { leader, attempt, link }.into()),
        );
    }

    /// Closes a server's link to a peer, and notifies the peer.
    fn disconnect(&mut self, server: usize, on: usize) {
        if let Some(link) = self.peers.links.remove(&(server, on)) {
            self.send_to_peer(server, on, PeerEvent::Closed(server, link));
        }
    }

    /// Resets all peer connections of a server, and notifies both ends.
    pub(super) fn reset_peers(&mut self, server: usize) {
        let ends = self.peers.links.iter().chain(&self.peers.arriving);
        let mine = ends.filter(|((a, b), _)| *a == server || *b == server);
        let mine: Vec<(Ends, PeerLink)> = mine.map(|(ends, link)| (*ends, *link)).collect();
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
        self.peers.links.retain(|(owner, _), _| *owner != server);
        self.peers.arriving.retain(|(owner, _), _| *owner != server);
        self.peers.unread.remove(&server);
        self.peers.votes.retain(|(from, _), _| *from != server);
        *self.peers.attempts.entry(server).or_default() += 1;
        for other in (0..self.hosts.len()).filter(|other| *other != server) {
            if self.hosts[other].process.is_some() {
                self.schedule_unreachable(server, other);
            }
        }
    }

    /// Resends the peers' current votes to a server that has just started.
    pub(super) fn resend_votes(&mut self, server: usize) {
        let votes = self.peers.votes.iter().filter(|((_, to), _)| *to == server);
        let votes: Vec<(usize, Notification)> =
            votes.map(|((from, _), message)| (*from, *message)).collect();
        for (from, message) in votes {
            self.send_to_peer(from, server, PeerEvent::Vote(from, message));
        }
    }

    /// Delivers a held snapshot and the events after it, once the core asks for the snapshot.
    fn drain_unread(&mut self, server: usize) {
        let process = self.hosts[server].process.as_ref();
        if process.is_some_and(|process| process.member.expected_snapshot.is_some())
            && let Some(unread) = self.peers.unread.remove(&server)
        {
            unread.into_iter().for_each(|event| self.deliver(server, event));
        }
    }

    pub(super) fn deliver(&mut self, server: usize, event: PeerEvent) {
        let Some(process) = &self.hosts[server].process else { return };
        let is_on_link = matches!(
            event,
            PeerEvent::Message(..) | PeerEvent::Snapshot(..) | PeerEvent::Closed(..)
        );
        let is_early =
            matches!(event, PeerEvent::Snapshot(..)) && process.member.expected_snapshot.is_none();
        if is_early || is_on_link && self.peers.unread.contains_key(&server) {
            return self.peers.unread.entry(server).or_default().push_back(event);
        }
        if let PeerEvent::Message(from, _, PeerMessage::Zab(packet)) = &event
            && let Ok(sync_step) = SyncStep::of(packet)
        {
            self.trace
                .line(self.now_us, || format!("  server {server} hears of {from}: {packet:?}"));
            self.fire_trigger(sync_step, *from, server);
        }
        let input = match event {
            PeerEvent::Vote(from, message) => PeerInput::Zab(ZabInput::Notified(id(from), message)),
            PeerEvent::Unreachable(other) if self.hosts[other].process.is_some() => return,
            PeerEvent::Unreachable(other) => PeerInput::Zab(ZabInput::Unreachable(id(other))),
            PeerEvent::ConnectResult { leader, attempt, link } => {
                if self.peers.attempts.get(&server) != Some(&attempt) {
                    return;
                }
                // The leader's process may have stopped since the connection was accepted.
                PeerInput::Zab(match link.filter(|_| self.hosts[leader].process.is_some()) {
                    Some(link) => {
                        self.peers.links.insert((server, leader), link);
                        ZabInput::Connected(id(leader))
                    }
                    None => ZabInput::Disconnected(id(leader)),
                })
            }
            PeerEvent::Message(
                from,
                link,
                message @ PeerMessage::Zab(Packet::LearnerInfo { .. }),
            ) => {
                self.peers.arriving.insert((server, from), link);
                PeerInput::Message(id(from), message)
            }
            PeerEvent::Message(from, link, message)
                if self.peers.is_current_link(server, from, link) =>
            {
                PeerInput::Message(id(from), message)
            }
            PeerEvent::Snapshot(from, link, bytes)
                if self.peers.is_current_link(server, from, link) =>
            {
                return self.deliver_snapshot(server, &bytes);
            }
            PeerEvent::Closed(other, link) if self.peers.is_current_link(server, other, link) => {
                for links in [&mut self.peers.links, &mut self.peers.arriving] {
                    links.retain(|ends, known| *ends != (server, other) || *known != link);
                }
                PeerInput::Zab(ZabInput::Disconnected(id(other)))
            }
            PeerEvent::Message(..) | PeerEvent::Snapshot(..) | PeerEvent::Closed(..) => return,
        };
        if let Some(process) = &mut self.hosts[server].process {
            process.push_input(input);
            self.flush_server(server);
        }
    }

    fn deliver_snapshot(&mut self, server: usize, bytes: &[u8]) {
        let Some(process) = &mut self.hosts[server].process else { return };
        match process.on_snapshot_received(bytes, &mut self.peers.prng) {
            Ok(()) => self.flush_server(server),
            Err(error) => {
                self.trace.line(self.now_us, || format!("server {server} ends: {error}"));
                self.hosts[server].disk.kill();
                self.stop(server);
            }
        }
    }

    /// Records the durable zxid on the host, where it outlives the process.
    pub(super) fn record_durable(&mut self, server: usize) {
        let host = &mut self.hosts[server];
        host.durable = host.process.as_ref().map_or(host.durable, |process| process.durable);
    }

    /// Checks that a transaction is durable on a quorum when the leader applies it. This is checked
    /// only then, because a disk may lose it later.
    pub(super) fn check_committed(&mut self, server: usize) {
        let host = &mut self.hosts[server];
        let leader = host.process.as_ref().filter(|it| it.mode() == ServerMode::Leading);
        let led = leader.map(Process::last_zxid);
        let before = std::mem::replace(&mut host.last_committed, led);
        let Some(committed) = led.filter(|_| led != before) else { return };
        let keeps = |voter: usize| self.hosts[voter].durable >= committed;
        if !self.hosts[server].topology.as_ref().is_some_and(|topology| topology.is_quorum(keeps)) {
            let keep: Vec<usize> = (0..self.hosts.len()).filter(|it| keeps(*it)).collect();
            let what =
                format!("server {server} has committed {committed}, and only {keep:?} have it");
            self.checker.record_violation("quorum", what);
        }
    }

    /// Checks that every member outside quarantine serves at the end, and that digests at equal
    /// zxids match.
    pub(super) fn check_agreement(&self) -> Result<(), Violation> {
        let mut digests: BTreeMap<Zxid, BTreeSet<u64>> = BTreeMap::new();
        let hosts = self.hosts.iter().enumerate();
        for (number, host) in hosts.filter(|(_, host)| !host.is_quarantined()) {
            let mode = host.process.as_ref().map(|process| process.mode());
            if matches!(mode, None | Some(ServerMode::Looking)) {
                let what = format!("server {number} does not serve in quiet times");
                return Err(Violation::new("liveness", what));
            }
            for (zxid, digest) in host.process.iter().flat_map(|it| it.replica.tree.digest_log()) {
                digests.entry(zxid).or_default().insert(digest);
            }
        }
        match digests.into_iter().find(|(_, digests)| digests.len() > 1) {
            Some((zxid, _)) => Err(Violation::new("agreement", format!("trees differ at {zxid}"))),
            None => Ok(()),
        }
    }
}
