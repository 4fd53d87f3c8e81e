//! Checks bounded liveness while faults last, from what the probes of each server observe.
//!
//! - `late-write`: each healthy, connected quorum takes writes. If it includes the leader, each of
//!   its members does. If a second fault begins before the ensemble has recovered from the first,
//!   it has ZooKeeper's timeouts for that.
//! - `late-event`: such a member notifies its watcher of each write that it has acknowledged.
//! - `late-expiry`: a silent client's session ends within its timeout and two ticks. Elections do
//!   not extend that, and an *outage* does so by a bounded time. An outage is a stopped server, or
//!   faults without a break for longer than `SHORT_FAULT_US`.

use std::collections::BTreeMap;

use base::{SessionId, Zxid};

use super::Violation;
use crate::model::health::Health;
use crate::model::members::MemberList;
use crate::process::Ticks;

/// The longest time without a write, counted from the last one or from the last change of health.
const WRITE_GAP_US: u64 = 3_000_000;

/// The most that the failure detector's backoff may add to its timeout.
const BACKOFF_US_MAX: u64 = 2_400_000;

/// The longest time from the reply to a write until its event.
const EVENT_DELAY_US: u64 = 500_000;

const SHORT_FAULT_US: u64 = 2_200_000;

/// What a probe has seen of its server.
#[derive(Clone, Copy, Debug)]
pub enum Observation {
    /// A new session is established.
    Connected {
        /// The session's id.
        session: SessionId,
        /// The negotiated timeout.
        timeout_ms: i32,
        /// When the probe began to connect.
        sent_us: u64,
    },
    /// A write to the root has succeeded.
    Written {
        /// When it was sent.
        sent_us: u64,
        /// Its transaction.
        zxid: Zxid,
    },
    /// The root is watched from this zxid on.
    WatchSet(Zxid),
    /// The watch has fired for this transaction.
    Notified(Zxid),
    /// The watcher's connection has ended.
    WatchLost,
}

#[derive(Clone, Debug)]
struct Watch {
    since_us: u64,
    notified: Zxid,
    /// The acknowledged writes whose event is missing, each with the time of its reply.
    missing: BTreeMap<Zxid, u64>,
}

/// What the probes of one server have seen.
#[derive(Clone, Debug, Default)]
struct Service {
    /// When the last successful write was sent, and when it was answered.
    sent_us: u64,
    written_us: u64,
    watch: Option<Watch>,
}

#[derive(Clone, Copy, Debug)]
struct ProbeSession {
    server: usize,
    timeout_us: u64,
    /// When the handshake began, and when it was answered.
    sent_us: u64,
    connected_us: u64,
    /// When its server last read from it.
    heard_us: u64,
}

pub(crate) struct ProgressChecker {
    members: MemberList,
    ticks: Ticks,
    has_observer_masters: bool,
    health: Health,
    quorums: Vec<Vec<usize>>,
    changed_us: u64,
    /// The largest backoff of any failure detector since then.
    backoff_us: u64,
    /// True from a fault that interrupts the recovery from another, until the next write.
    is_double_fault: bool,
    /// When that write was answered, or when the leader last needed a slow member.
    excused_us: u64,
    /// When there was last no fault.
    faultless_us: u64,
    is_outage: bool,
    /// The last election or change of health in an outage.
    disrupted_us: Option<u64>,
    /// The leader of the newest epoch, and when it was established.
    leader: Option<(usize, u64)>,
    services: Vec<Service>,
    sessions: BTreeMap<SessionId, ProbeSession>,
}

impl ProgressChecker {
    pub(crate) fn new(members: MemberList, ticks: Ticks, has_observer_masters: bool) -> Self {
        ProgressChecker {
            ticks,
            has_observer_masters,
            health: Health::default(),
            quorums: Health::default().quorums(&members),
            changed_us: 0,
            backoff_us: 0,
            is_double_fault: false,
            excused_us: 0,
            faultless_us: 0,
            is_outage: false,
            disrupted_us: None,
            leader: None,
            services: vec![Service::default(); members.members.len()],
            sessions: BTreeMap::new(),
            members,
        }
    }

    pub(crate) fn on_leader(&mut self, server: usize, now_us: u64) {
        self.leader = Some((server, now_us));
    }

    pub(crate) fn on_contact(&mut self, session: SessionId, now_us: u64) {
        self.sessions.entry(session).and_modify(|it| it.heard_us = now_us);
    }

    pub(crate) fn on_health(&mut self, health: Health, backoff_us: u64, now_us: u64) {
        if health != self.health {
            let has_recovered = self.services.iter().any(|it| it.sent_us > self.changed_us);
            self.is_double_fault |= health.has_faults() && !has_recovered;
            self.quorums = health.quorums(&self.members);
            (self.health, self.changed_us, self.backoff_us) = (health, now_us, 0);
        }
        self.backoff_us = backoff_us.clamp(self.backoff_us, BACKOFF_US_MAX);
        self.is_outage |=
            !self.health.stopped.is_empty() || now_us > self.faultless_us + SHORT_FAULT_US;
        if self.is_outage {
            self.disrupted_us = Some(self.changed_us.max(self.leader.map_or(0, |it| it.1)));
        }
        if !self.health.has_faults() {
            self.faultless_us = now_us;
            // The election that ends an outage belongs to it.
            self.is_outage &= now_us < self.changed_us + WRITE_GAP_US;
        }
    }

    pub(crate) fn observe(
        &mut self,
        server: usize,
        observation: Observation,
        now_us: u64,
    ) -> Result<(), Violation> {
        let service = &mut self.services[server];
        match observation {
            Observation::Connected { session, timeout_ms, sent_us } => {
                let timeout_us = u64::from(timeout_ms.unsigned_abs()) * 1000;
                let new = ProbeSession {
                    server,
                    timeout_us,
                    sent_us,
                    connected_us: now_us,
                    heard_us: now_us,
                };
                self.sessions.insert(session, new);
            }
            Observation::Written { sent_us, zxid } => {
                (service.sent_us, service.written_us) = (sent_us, now_us);
                if self.is_double_fault && sent_us > self.changed_us {
                    (self.is_double_fault, self.excused_us) = (false, now_us);
                }
                if let Some(watch) = service.watch.as_mut().filter(|it| it.notified < zxid) {
                    watch.missing.insert(zxid, now_us);
                }
            }
            Observation::WatchSet(notified) => {
                service.watch =
                    Some(Watch { since_us: now_us, notified, missing: BTreeMap::new() });
            }
            Observation::Notified(zxid) => {
                let watch = service.watch.as_mut().expect("an event follows its watch");
                watch.notified = zxid;
                watch.missing.remove(&zxid);
            }
            Observation::WatchLost => {
                let is_undisturbed = |watch: Watch| {
                    !self.health.has_faults() && watch.since_us > self.changed_us + WRITE_GAP_US
                };
                if service.watch.take().is_some_and(is_undisturbed) {
                    let what = "has lost its watcher without a fault".into();
                    return Err(Violation::new("late-event", what));
                }
            }
        }
        Ok(())
    }

    /// Checks all deadlines. `has_session` looks into the tree of a server.
    pub(crate) fn check(
        &mut self,
        now_us: u64,
        has_session: impl Fn(usize, SessionId) -> bool,
    ) -> Result<(), Violation> {
        if self.needs_slow_member() {
            self.excused_us = now_us;
        }
        self.check_writes(now_us)?;
        self.check_events(now_us)?;
        self.check_expiry(now_us, has_session)
    }

    /// True if the server is in a healthy, connected quorum with the leader. An observer's master
    /// may be any member, so all of them must be healthy.
    fn must_serve(&self, server: usize) -> bool {
        let Some((leader, since_us)) = self.leader else { return false };
        // As in ZooKeeper, a member joins a leader only if a quorum of the others reports it.
        let has_joined =
            |it: usize| it == leader || self.services[it].sent_us > since_us.max(self.changed_us);
        let admits = |quorum: &[usize]| {
            has_joined(server)
                || self.members.is_quorum(|it| has_joined(it) && quorum.contains(&it))
        };
        let has_master = self.has_observer_masters && !self.members.is_voter(server);
        !(has_master && self.health.has_faults())
            && self
                .quorums
                .iter()
                .any(|it| it.contains(&server) && it.contains(&leader) && admits(it))
    }

    /// As in ZooKeeper, a leader stays although its quorum needs a slow link or a slow disk. Its
    /// own disk counts only while the detector has backed off.
    fn needs_slow_member(&self) -> bool {
        let Health { lagging, bad_disks, .. } = &self.health;
        self.leader.is_some_and(|(leader, _)| {
            !self.must_serve(leader)
                && (!lagging.is_empty()
                    || bad_disks.iter().any(|it| *it != leader || self.backoff_us > 0))
        })
    }

    fn check_writes(&self, now_us: u64) -> Result<(), Violation> {
        // An isolated leader is detected after nine heartbeats, which is 1.5 timeouts.
        let detection_us =
            if self.is_double_fault { us(self.ticks.init_ms) } else { self.backoff_us * 3 / 2 };
        let (gap_us, from_us) = (WRITE_GAP_US + detection_us, self.changed_us.max(self.excused_us));
        let is_old = |at_us: u64| at_us.max(from_us) + gap_us < now_us;
        let is_late = |server: &usize| is_old(self.services[*server].written_us);
        let is_settled = self.leader.is_some_and(|(_, since_us)| is_old(since_us));
        let mut late = (0..self.services.len()).filter(is_late);
        let who = if let Some(quorum) = self.quorums.iter().find(|it| it.iter().all(is_late)) {
            format!("the quorum {quorum:?}")
        } else if let Some(server) = late.find(|it| is_settled && self.must_serve(*it)) {
            format!("server {server}")
        } else {
            return Ok(());
        };
        let what = format!("{who} has taken no write for {gap_us} us, in {:?}", self.health);
        Err(Violation::new("late-write", what))
    }

    fn check_events(&self, now_us: u64) -> Result<(), Violation> {
        for (server, service) in self.services.iter().enumerate() {
            if let Some(watch) = &service.watch
                && let Some((zxid, at_us)) = watch.missing.first_key_value()
                && self.changed_us.max(*at_us) + EVENT_DELAY_US < now_us
                && self.must_serve(server)
            {
                let what =
                    format!("server {server} answered {zxid} at {at_us} us, and has sent no event");
                return Err(Violation::new("late-event", what));
            }
        }
        Ok(())
    }

    fn expiry_deadline_us(&self, session: &ProbeSession) -> u64 {
        let is_affected =
            |at_us: &u64| session.sent_us <= *at_us || !self.must_serve(session.server);
        let from_us = match self.disrupted_us.filter(is_affected) {
            Some(at_us) => at_us.max(session.heard_us) + us(self.ticks.sync_ms),
            None => session.heard_us,
        };
        from_us + session.timeout_us + 2 * us(self.ticks.tick_ms)
    }

    /// An expiry is late once the leader has committed a write that was sent after its deadline. A
    /// fault that has just begun may become an outage, and a member that returns must rejoin first.
    fn check_expiry(
        &mut self,
        now_us: u64,
        has_session: impl Fn(usize, SessionId) -> bool,
    ) -> Result<(), Violation> {
        let Some((leader, _)) = self.leader else { return Ok(()) };
        let sent_us = self.services[leader].sent_us;
        if sent_us <= self.changed_us + SHORT_FAULT_US {
            return Ok(());
        }
        self.sessions.retain(|id, it| it.connected_us > sent_us || has_session(leader, *id));
        match self.sessions.iter().find(|(_, it)| self.expiry_deadline_us(it) < sent_us) {
            Some((id, session)) => {
                let what = format!("{id} has not expired at {now_us} us: {session:?}");
                Err(Violation::new("late-expiry", what))
            }
            None => Ok(()),
        }
    }
}

fn us(ms: i64) -> u64 {
    ms.unsigned_abs() * 1000
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_fault_gets_init_limit_only_if_it_interrupts_the_recovery() {
        for (written_us, deadline_us) in [(1_500_000, 5_000_000), (500_000, 25_000_000)] {
            let mut checker = ProgressChecker::new(MemberList::new(5, 0, &[]), Ticks::USUAL, false);
            checker.services[0].sent_us = written_us;
            checker.on_health(Health { paused: [4].into(), ..Health::default() }, 0, 1_000_000);
            checker.on_health(Health { paused: [3, 4].into(), ..Health::default() }, 0, 2_000_000);
            assert!(checker.check_writes(deadline_us).is_ok());
            assert!(checker.check_writes(deadline_us + 1).is_err());
        }
    }

    #[test]
    fn the_successor_of_a_leader_that_needed_a_hung_disk_has_time_for_its_first_write() {
        let mut checker = ProgressChecker::new(MemberList::new(5, 0, &[]), Ticks::USUAL, false);
        checker.on_leader(3, 0);
        checker.services[0].sent_us = 1;
        let (bad_disks, blocked) = ([4].into(), [(0, 3), (1, 3)].into());
        checker.on_health(Health { bad_disks, blocked, ..Health::default() }, 0, 1_000_000);
        assert!(checker.check(11_000_000, |_, _| true).is_ok());
        checker.on_leader(2, 11_050_000);
        assert!(checker.check(11_100_000, |_, _| true).is_ok());
        assert!(checker.check(14_100_000, |_, _| true).is_err());
    }

    /// A leader that was cut off answers the handshake from old ACKs, just before it steps down.
    #[test]
    fn an_outage_extends_a_session_whose_handshake_began_in_it() {
        for (sent_us, deadline_us) in [(6_000_000, 31_013_000), (7_001_000, 21_013_000)] {
            let mut checker = ProgressChecker::new(MemberList::new(3, 0, &[]), Ticks::USUAL, false);
            checker.on_leader(1, 3_000_000);
            checker.on_health(Health { paused: [2].into(), ..Health::default() }, 0, 3_000_000);
            checker.on_health(Health::default(), 0, 7_000_000);
            checker.services[0].sent_us = 7_000_500;
            let session = SessionId(1);
            let connected = Observation::Connected { session, timeout_ms: 10_000, sent_us };
            assert!(checker.observe(2, connected, 7_013_000).is_ok());
            assert_eq!(checker.expiry_deadline_us(&checker.sessions[&session]), deadline_us);
        }
    }
}
