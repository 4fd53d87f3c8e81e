//! Detects that a learner's leader is silent. It counts heartbeat intervals that this process has
//! lived through, so the learner's own pause is not blamed on the leader.
//!
//! For example, a follower is paused for five seconds. Its timer fires once when it resumes, and the
//! leader's waiting packets reset it long before the seventh interval.

use base::mutant;

use super::{HEARTBEATS, heartbeat_interval_ms};
use crate::packet::{FailoverStatus, KEEPALIVE, PingSeq};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct SilenceTimer {
    timeout_ms: i64,
    due_ms: i64,
    /// True if the other end is an observer master.
    is_master: bool,
    /// As in [`FailoverStatus::is_isolated`].
    is_isolated: bool,
    /// The number of times that the timer has fired since the last sign of life.
    ticks: i64,
    /// The number of times that it has fired since the last ping.
    ticks_since_ping: i64,
    /// True from backpressure until the next packet. The leader's silence then means nothing.
    is_unread: bool,
    /// True from a keepalive until the next numbered ping. The leader then has `syncLimit`.
    is_busy: bool,
    /// True if data has arrived since the timer last fired.
    has_data: bool,
    /// When data or a keepalive has last arrived.
    working_ms: Option<i64>,
}

impl SilenceTimer {
    /// Returns `None` for a timeout of 0, which turns fast failover off.
    pub(crate) fn start(
        status: FailoverStatus,
        is_master: bool,
        now_ms: i64,
    ) -> Option<SilenceTimer> {
        let timeout_ms = status.timeout_ms.into();
        (timeout_ms > 0).then_some(SilenceTimer {
            timeout_ms,
            due_ms: now_ms + heartbeat_interval_ms(timeout_ms),
            is_master,
            is_isolated: status.is_isolated,
            ..SilenceTimer::default()
        })
    }

    pub(crate) fn timeout_ms(self) -> i64 {
        self.timeout_ms
    }

    pub(crate) fn due_ms(self) -> i64 {
        self.due_ms
    }

    pub(crate) fn is_isolated(self) -> bool {
        self.is_isolated
    }

    /// True if the leader hears a quorum and this learner, and has missed no heartbeat.
    pub(crate) fn is_in_contact(self) -> bool {
        !self.is_isolated && self.ticks_since_ping <= 1
    }

    /// See [`Peer::leader_working_ms`](crate::Peer::leader_working_ms).
    pub(crate) fn working_ms(self) -> Option<i64> {
        self.working_ms.filter(|_| !self.is_isolated)
    }

    pub(crate) fn record_ping(&mut self, ping_seq: PingSeq, now_ms: i64) {
        // An observer master does not number its pings.
        self.is_busy = ping_seq == KEEPALIVE && !self.is_master;
        if self.is_busy {
            self.working_ms = Some(now_ms);
        }

        self.ticks_since_ping = 0;
        self.rewind();
    }

    /// Records any other packet, or a part of one.
    pub(crate) fn record_data(&mut self, now_ms: i64) {
        self.has_data = true;
        self.working_ms = Some(now_ms);
        self.rewind();
    }

    /// Records that the leader's packets are not being read.
    pub(crate) fn record_backpressure(&mut self) {
        mutant!(UnreadLeaderSuspected, return);
        self.is_unread = true;
    }

    fn rewind(&mut self) {
        self.is_unread = false;

        // A leader that sends but does not receive must time out too. An observer master's
        // packets still count, because another master would have the same leader.
        if !self.is_isolated || self.is_master {
            self.ticks = 0;
        }
    }

    /// Counts an interval. Returns true if the learner must ping the leader, whose own pings are
    /// unread or wait after data. A learner that receives nothing sends none, so that the leader
    /// does not count on it.
    pub(crate) fn tick(&mut self, now_ms: i64) -> bool {
        self.due_ms = now_ms + heartbeat_interval_ms(self.timeout_ms);
        self.ticks_since_ping += 1;
        let is_ping_late = self.ticks_since_ping > 1;
        let has_data = core::mem::take(&mut self.has_data);

        // The end of a short isolation may wait in the same backlog as the pings. So an isolation
        // counts by the leader's heartbeats, and not by the time that its data takes.
        let is_in_backlog = self.is_isolated && is_ping_late && has_data;
        self.ticks += i64::from(!self.is_busy && !is_in_backlog);

        is_ping_late && (self.is_unread || has_data)
    }

    pub(crate) fn silence_ms(self) -> i64 {
        self.ticks * heartbeat_interval_ms(self.timeout_ms)
    }

    /// True from one interval before a leader's timer expires.
    pub(crate) fn is_about_to_expire(self) -> bool {
        self.exceeds(HEARTBEATS - 1)
    }

    /// True once the leader has been silent for the timeout. An observer master has twice as long,
    /// because it is silent while its own leader is.
    pub(crate) fn has_expired(self) -> bool {
        self.exceeds(if self.is_master { 2 * HEARTBEATS } else { HEARTBEATS })
    }

    fn exceeds(self, ticks: i64) -> bool {
        self.ticks > ticks && !self.is_unread && !self.is_busy
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn start(is_isolated: bool, is_master: bool) -> SilenceTimer {
        let status = FailoverStatus { is_isolated, ..FailoverStatus::with_timeout(Some(600)) };
        SilenceTimer::start(status, is_master, 0).unwrap()
    }

    #[test]
    fn it_expires_after_seven_intervals_without_a_sign_of_life() {
        let nothing: fn(&mut SilenceTimer) = |_| {};
        for (name, before_third_tick, is_isolated, is_master, expected) in [
            ("silence", nothing, false, false, Some(7)),
            ("a ping", |it| it.record_ping(1, 0), false, false, Some(9)),
            ("data", |it| it.record_data(0), false, false, Some(9)),
            ("an isolated leader", |it| it.record_ping(1, 0), true, false, Some(7)),
            ("its backlog", |it| it.record_data(0), true, false, Some(8)),
            ("a busy leader", |it| it.record_ping(KEEPALIVE, 0), true, false, None),
            ("a master", |it| it.record_ping(0, 0), true, true, Some(15)),
            ("backpressure", SilenceTimer::record_backpressure, false, false, None),
        ] {
            let mut timer = start(is_isolated, is_master);
            let expired = (1..20).find(|&tick| {
                if tick == 3 {
                    before_third_tick(&mut timer);
                }
                timer.tick(tick * 5000);
                timer.has_expired()
            });
            assert_eq!(expired, expected, "{name}");
        }
    }

    #[test]
    fn a_learner_pings_only_while_data_delays_the_leaders_pings() {
        let mut timer = start(false, false);
        let pings = [true, true, true, false].map(|has_data| {
            if has_data {
                timer.record_data(0);
            }
            timer.tick(0)
        });
        assert_eq!(pings, [false, true, true, false]);
    }
}
