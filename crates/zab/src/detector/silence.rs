//! Detects that a learner's leader is silent. It counts heartbeat intervals that this process has
//! lived through, so the learner's own pause is not blamed on the leader.
//!
//! For example, a follower is paused for five seconds. Its timer fires once when it resumes, and the
//! leader's waiting packets reset it long before the seventh interval.

use super::{HEARTBEATS, heartbeat_interval_ms};
use crate::packet::FailoverStatus;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct SilenceTimer {
    timeout_ms: i64,
    due_ms: i64,
    /// The number of times that the timer has fired since the leader's last packet.
    ticks: i64,
    /// True from backpressure until the next packet. The leader's silence then means nothing.
    is_unread: bool,
    /// True if part of a packet has arrived since the timer last fired.
    is_receiving: bool,
    /// True while the leader reports that it hears no quorum.
    is_isolated: bool,
}

impl SilenceTimer {
    /// Returns `None` for a timeout of 0, which turns fast failover off.
    pub(crate) fn start(status: FailoverStatus, now_ms: i64) -> Option<SilenceTimer> {
        let timeout_ms = status.timeout_ms.into();
        (timeout_ms > 0).then_some(SilenceTimer {
            timeout_ms,
            due_ms: now_ms + heartbeat_interval_ms(timeout_ms),
            ticks: 0,
            is_unread: false,
            is_receiving: false,
            is_isolated: status.is_isolated,
        })
    }

    pub(crate) fn timeout_ms(self) -> i64 {
        self.timeout_ms
    }

    pub(crate) fn due_ms(self) -> i64 {
        self.due_ms
    }

    pub(crate) fn record_packet(&mut self) {
        self.rewind_to(0);
    }

    /// Records that a long packet is arriving, which delays the heartbeats after it.
    pub(crate) fn record_receiving(&mut self) {
        // The next tick still asks for a ping, because the leader's are not being answered.
        self.rewind_to(1);
        self.is_receiving = true;
    }

    /// Records that the leader's packets are not being read.
    pub(crate) fn record_backpressure(&mut self) {
        self.is_unread = true;
    }

    fn rewind_to(&mut self, ticks: i64) {
        self.is_unread = false;
        if !self.is_isolated {
            self.ticks = self.ticks.min(ticks);
        }
    }

    /// Counts an interval. Returns true if the learner must ping the leader, whose own pings are
    /// unread or delayed. A learner that receives nothing sends none, so that it is not counted on.
    pub(crate) fn tick(&mut self, now_ms: i64) -> bool {
        self.due_ms = now_ms + heartbeat_interval_ms(self.timeout_ms);
        self.ticks += 1;
        let is_receiving = core::mem::take(&mut self.is_receiving);
        self.ticks > 1 && (self.is_unread || is_receiving)
    }

    pub(crate) fn silence_ms(self) -> i64 {
        self.ticks * heartbeat_interval_ms(self.timeout_ms)
    }

    /// True from one interval before the timer expires.
    pub(crate) fn is_about_to_expire(self) -> bool {
        self.exceeds(HEARTBEATS - 1)
    }

    /// True once the leader has been silent for the whole timeout.
    pub(crate) fn has_expired(self) -> bool {
        self.exceeds(HEARTBEATS)
    }

    /// True after twice the timeout. An observer master is silent while its own leader is.
    pub(crate) fn has_master_expired(self) -> bool {
        self.exceeds(2 * HEARTBEATS)
    }

    fn exceeds(self, ticks: i64) -> bool {
        self.ticks > ticks && !self.is_unread
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_expires_after_seven_intervals_without_a_sign_of_life() {
        let nothing: fn(&mut SilenceTimer) = |_| {};
        for (name, event, is_isolated, expected) in [
            ("silence", nothing, false, Some(7)),
            ("packets", SilenceTimer::record_packet, false, None),
            ("an isolated leader", SilenceTimer::record_packet, true, Some(7)),
            ("a long packet", SilenceTimer::record_receiving, false, None),
            ("backpressure", SilenceTimer::record_backpressure, false, None),
        ] {
            let status = FailoverStatus { is_isolated, ..FailoverStatus::with_timeout(Some(600)) };
            let mut timer = SilenceTimer::start(status, 0).unwrap();
            let expired = (1..20).find(|tick| {
                event(&mut timer);
                timer.tick(tick * 5000);
                timer.has_expired()
            });
            assert_eq!(expired, expected, "{name}");
        }
    }
}
