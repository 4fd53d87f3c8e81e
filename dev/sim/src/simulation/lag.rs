//! What delays a quorum link's packets although both ends are alive: too little bandwidth, a learner
//! under backpressure, and a busy core.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use engine::{BusyDetector, CoreSample};
use node::zab::{Input as ZabInput, KEEPALIVE, Packet};
use node::{PeerInput, PeerMessage};

use super::peers::{Ends, PeerEvent};
use super::{Event, Simulation};
use crate::plan::fault::Fault;
use crate::process::{FAILOVER_MS, PeerLink};

/// The interval between the parts of a packet that arrives slowly.
const PART_US: usize = 50_000;

/// How long after the last delay a member may still serve beyond its lease.
const FALLBACK_US: u64 = 10_000_000;

#[derive(Default)]
pub(super) struct Lag {
    /// By sender and receiver: the bytes per second of each quorum link, and when that limit ends.
    bandwidths: BTreeMap<Ends, (u64, u64)>,
    /// By link and sender: when the last packet arrives, if the link has had a limit.
    last_us: BTreeMap<(u64, usize), u64>,
    /// By learner: the link that it does not read, and what has arrived on it since.
    unread: BTreeMap<usize, (PeerLink, VecDeque<PeerEvent>)>,
    /// The end of the last delay of any kind.
    until_us: Option<u64>,
}

impl Lag {
    pub(super) fn record_delay(&mut self, until_us: u64) {
        self.until_us = self.until_us.max(Some(until_us));
    }

    /// The hosts that receive with a limited bandwidth.
    pub(super) fn limited(&self, now_us: u64) -> BTreeSet<usize> {
        self.bandwidths
            .iter()
            .filter(|(_, limit)| now_us < limit.1)
            .map(|(ends, _)| ends.1)
            .collect()
    }

    /// True if a member has a reason to serve beyond its lease.
    pub(super) fn excuses_fallback(&self, now_us: u64) -> bool {
        self.until_us.is_some_and(|until_us| now_us < until_us + FALLBACK_US)
    }
}

/// The keepalive thread of a process, while its core is busy.
pub(super) struct BusyCore {
    server: usize,
    generation: u64,
    since_ms: i64,
    until_us: u64,
    detector: BusyDetector,
}

impl Simulation {
    /// Limits the quorum links on which `to` receives.
    pub(super) fn limit_bandwidth(&mut self, to: usize, bytes_per_s: u64, for_us: u64) {
        let until_us = self.now_us + for_us;
        self.lag.record_delay(until_us);
        for from in 0..self.hosts.len() {
            self.lag.bandwidths.insert((from, to), (bytes_per_s, until_us));
        }
    }

    /// Returns when an event arrives that would arrive at `at_us` on an unlimited link, and schedules
    /// its parts. The backlog outlives its sender, as it does in the buffers of a real network.
    pub(super) fn transmit_slowly(
        &mut self,
        (from, to): Ends,
        event: &PeerEvent,
        at_us: u64,
    ) -> u64 {
        let Some((&(bytes_per_s, until_us), link)) =
            self.lag.bandwidths.get(&(from, to)).zip(event.link())
        else {
            return at_us;
        };
        let bytes = match event {
            PeerEvent::Message(_, _, message) => {
                let mut bytes = Vec::new();
                message.write(self.id_of(from), &mut bytes);
                bytes.len()
            }
            PeerEvent::Snapshot(_, _, bytes) => bytes.len(),
            _ => 0,
        };
        let last_us = self.lag.last_us.entry((link.number, from)).or_default();
        let start_us = at_us.max(*last_us);
        *last_us = (start_us + bytes as u64 * 1_000_000 / bytes_per_s).min(until_us).max(start_us);
        for part_us in (start_us..*last_us).step_by(PART_US).skip(1) {
            self.queue.schedule(part_us, Event::Peer(to, PeerEvent::Part(from, link).into()));
        }
        *last_us
    }

    /// Holds an event from the leader if the learner's log queue is full, or returns it.
    pub(super) fn read_or_hold(&mut self, server: usize, event: PeerEvent) -> Option<PeerEvent> {
        let process = self.hosts[server].process.as_mut()?;
        let is_from_leader =
            |it: &PeerLink| it.hosts.0 == server && process.shell.links.is_current(it.dialed, it);
        let Some(link) = event.link().filter(is_from_leader) else { return Some(event) };
        match self.lag.unread.get_mut(&server) {
            Some((unread, events)) if *unread == link => events.push_back(event),
            _ if process.is_log_queue_full() => {
                _ = self.lag.unread.insert(server, (link, [event].into()))
            }
            _ => return Some(event),
        }
        process.push_input(PeerInput::Backpressure);
        None
    }

    /// Delivers the held events once the log queue has room.
    pub(super) fn resume_reading(&mut self, server: usize) {
        if self.lag.unread.contains_key(&server)
            && let Some(process) =
                self.hosts[server].process.as_mut().filter(|it| !it.is_log_queue_full())
            && let Some((link, events)) = self.lag.unread.remove(&server)
            && process.shell.links.is_current(link.dialed, &link)
        {
            process.push_input(PeerInput::Zab(ZabInput::Receiving(link.dialed)));
            events.into_iter().for_each(|event| self.deliver(server, event));
        }
        if !self.lag.unread.is_empty() {
            self.lag.record_delay(self.now_us);
        }
    }

    /// Stops all threads of a running process but the one that sends keepalives.
    pub(super) fn occupy_core(&mut self, server: usize, for_us: u64) {
        if self.hosts[server].paused_until_us > self.now_us {
            return;
        }
        self.inject(server, Fault::ServerPause { for_us });
        self.lag.record_delay(self.now_us + for_us);
        self.check_busy_core(Box::new(BusyCore {
            server,
            generation: self.hosts[server].generation,
            since_ms: self.now(server).mono_ms,
            until_us: self.now_us + for_us,
            detector: BusyDetector::new(self.profile.ticks.sync_ms),
        }));
    }

    pub(super) fn check_busy_core(&mut self, mut core: Box<BusyCore>) {
        let (server, now_ms) = (core.server, self.now(core.server).mono_ms);
        let host = &self.hosts[server];
        let is_busy = self.now_us < core.until_us && host.generation == core.generation;
        let Some(process) = host.process.as_ref().filter(|_| is_busy) else { return };
        let sample =
            CoreSample { now_ms, cpu_ms: now_ms, ticked_at_ms: core.since_ms, has_progress: false };
        if core.detector.check(sample, || true) && process.failover_timeout_ms().is_some() {
            for link in Vec::from_iter(process.shell.links.admitted().copied()) {
                let message = match link.hosts.0 == server {
                    true => PeerMessage::Pong(KEEPALIVE, Vec::new()),
                    false => PeerMessage::Zab(Packet::Ping(KEEPALIVE)),
                };
                self.send_to_peer(
                    server,
                    link.peer_of(server),
                    PeerEvent::Message(server, link, message),
                );
            }
        }
        let interval_us = FAILOVER_MS.unsigned_abs() * 1000 / u64::from(BusyDetector::CHECKS);
        self.queue.schedule(self.now_us + interval_us, Event::CheckBusyCore(core));
    }
}
