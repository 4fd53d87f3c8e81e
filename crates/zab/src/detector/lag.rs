//! Detects that a learner lags. It would need too long to join another leader, so its leader should
//! be replaced no sooner than in ZooKeeper.
//!
//! For example, an observer is 15 s behind, and the leader pauses for a second. After an election,
//! the observer would serve nothing until it had caught up, and its sessions would expire.

use super::HEARTBEATS;
use crate::packet::PingSeq;

/// A learner lags if it is heard for three timeouts, and yet has not answered a ping.
const TICKS_MAX: i64 = 3 * HEARTBEATS;

/// A leader's record of one learner.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct LagWatch {
    /// The ping whose round trip is being measured, and the heartbeats since it was sent.
    ping: PingSeq,
    ticks: i64,
    /// The previous round trip, in heartbeats.
    previous_ticks: i64,
}

impl LagWatch {
    /// Counts a heartbeat. `acked` is the last ping that the learner has answered, or `None` if the
    /// learner is not heard. Returns true if it lags.
    pub(crate) fn tick(&mut self, acked: Option<PingSeq>, last_ping: PingSeq) -> bool {
        self.ticks += 1;
        if acked.is_none_or(|acked| acked >= self.ping) {
            let previous_ticks = if acked.is_some() { self.ticks } else { 0 };
            *self = LagWatch { ping: last_ping, ticks: 0, previous_ticks };
        }

        self.ticks.max(self.previous_ticks) > TICKS_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_learner_lags_for_as_long_as_it_is_heard_and_answers_late() {
        let (mut watch, mut pings) = (LagWatch::default(), 100..);
        for (delay, expected) in
            [(Some(18), false), (Some(19), true), (Some(1), false), (Some(50), true), (None, false)]
        {
            let tick = |ping| watch.tick(delay.map(|delay| ping - delay), ping);
            let verdicts: alloc::vec::Vec<_> = pings.by_ref().take(100).map(tick).collect();
            assert_eq!(verdicts[40..], [expected; 60], "{delay:?}");
        }
    }
}
