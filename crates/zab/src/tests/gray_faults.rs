//! The faults of a [`Cluster`] that close no link: silent servers, stalled disks and clocks that
//! drift.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::vec::Vec;

use base::ServerId;

use super::cluster::{Action, Cluster, Frame};
use crate::Input;

/// How far a clock runs ahead at once: past the failover timeout, and twice a disk's.
const LEAP_MS: i64 = 1000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum GrayFault {
    /// All messages from and to the server are delayed. As a leader, it sees no link close.
    Silence,
    /// The disk completes nothing, and the log queue is full.
    Stall,
    /// The server's clock gains this many milliseconds on all others, and its timers fire.
    Drift(i64),
    /// The leader hands over to the server.
    Transfer,
    /// The server's silence and stall end.
    Heal,
}

#[derive(Clone, Debug, Default, Hash)]
pub(super) struct GrayState {
    pub(super) silent: BTreeSet<ServerId>,
    stalled: BTreeSet<ServerId>,
    gains_ms: BTreeMap<ServerId, i64>,
    /// What a learner has sent to a silent leader before it closed the link.
    pub(super) unread: BTreeMap<(ServerId, ServerId), VecDeque<Frame>>,
}

impl GrayState {
    pub(super) fn gain_ms(&self, id: ServerId) -> i64 {
        self.gains_ms.get(&id).copied().unwrap_or(0)
    }

    pub(super) fn is_delayed(&self, action: Action) -> bool {
        match action {
            Action::Write(id) => self.stalled.contains(&id),
            Action::Deliver(from, to) | Action::Notify(from, to) => {
                self.silent.contains(&from) || self.silent.contains(&to)
            }
            _ => false,
        }
    }

    /// The actions that end the current faults.
    pub(super) fn repairs(&self) -> Vec<Action> {
        self.silent.union(&self.stalled).map(|id| Action::Gray(*id, GrayFault::Heal)).collect()
    }
}

impl GrayFault {
    pub(super) const LEAP: GrayFault = GrayFault::Drift(LEAP_MS);

    pub(super) const ALL: [GrayFault; 4] =
        [GrayFault::Silence, GrayFault::Stall, GrayFault::LEAP, GrayFault::Transfer];
}

impl Cluster {
    pub(super) fn clock_ms(&self, id: ServerId) -> i64 {
        self.now_ms + self.gray.gain_ms(id)
    }

    pub(super) fn inject(&mut self, id: ServerId, fault: GrayFault) {
        match fault {
            GrayFault::Silence => drop(self.gray.silent.insert(id)),
            GrayFault::Stall => drop(self.gray.stalled.insert(id)),
            GrayFault::Drift(by_ms) => self.advance_clock(id, by_ms),
            GrayFault::Transfer => {
                if let Some(leader) = self.leaders.values().last() {
                    self.handle(*leader, Input::TransferLeadership(id));
                }
            }
            GrayFault::Heal => self.heal(id),
        }
    }

    fn advance_clock(&mut self, id: ServerId, by_ms: i64) {
        let end_ms = self.clock_ms(id) + by_ms;
        while self.clock_ms(id) < end_ms {
            let due_ms = self.servers[&id].peer.as_ref().and_then(|peer| peer.poll_timeout());
            let next_ms = due_ms.unwrap_or(end_ms).clamp(self.clock_ms(id) + 1, end_ms);
            self.gray.gains_ms.insert(id, next_ms - self.now_ms);
            let was_idle = !self.can_write(id);
            self.handle(id, Input::Tick);
            // A healthy, idle disk completes a probe before the next timer.
            if was_idle && self.can_write(id) {
                self.act(Action::Write(id));
            }
        }
        if self.gray.stalled.contains(&id) {
            self.handle(id, Input::LogQueueFull);
        }
    }

    fn can_write(&self, id: ServerId) -> bool {
        self.in_flight().contains(&Action::Write(id))
    }

    fn heal(&mut self, id: ServerId) {
        self.gray.stalled.remove(&id);
        self.gray.silent.remove(&id);
        while let Some((&(learner, _), frames)) =
            self.gray.unread.iter_mut().find(|((_, leader), _)| *leader == id)
        {
            if let Some(frame) = frames.pop_front() {
                self.receive(learner, id, frame);
            } else {
                self.gray.unread.remove(&(learner, id));
                self.handle(id, Input::Disconnected(learner));
            }
        }
    }
}
