//! A learner's state on behalf of its clients: pending `sync` requests, session revalidations, and
//! session activity to report.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use base::{ServerId, SessionId, Zxid};
use tree::ConnId;
use wire::SessionTouch;

use super::relay::Relay;

/// A client that reconnects with an existing session. It is served once the leader has validated
/// the session and this server has applied the writes from the client's previous connection.
pub(crate) struct Revalidation {
    pub(crate) conn: ConnId,
    pub(crate) session: SessionId,
    /// The highest zxid that the client has seen.
    pub(crate) last_zxid_seen: Zxid,
    /// Whether the session is alive; `None` until the leader has replied.
    pub(crate) is_valid: Option<bool>,
}

/// The party that waits for the leader's reply to a `sync`.
pub(crate) enum LearnerSyncWaiter {
    Client(ConnId),
    Revalidation(Revalidation),
    /// An observer of this server; `None` if its link has ended.
    Observer(Option<ServerId>),
}

#[derive(Default)]
pub(crate) struct LearnerState {
    /// Oldest first, because the leader replies in order.
    pub(crate) syncs: VecDeque<LearnerSyncWaiter>,
    /// Active sessions to report in the next ping reply.
    pub(crate) touched: Vec<SessionTouch>,
    /// When active sessions were last collected, on the monotonic clock.
    pub(crate) touched_ms: i64,
    pub(crate) relay: Relay,
}

/// The maximum number of sessions in one ping reply. By default, a leader before ZooKeeper 3.5.7
/// rejects larger packets.
const TOUCHED_MAX: usize = 87_000;

impl LearnerState {
    /// True if the next ping reply is full. Collecting more sessions is then postponed.
    pub(crate) fn is_full(&self) -> bool {
        self.touched.len() >= TOUCHED_MAX
    }

    /// Takes the sessions for one ping reply.
    pub(crate) fn take_touched(&mut self) -> Vec<SessionTouch> {
        let rest = self.touched.split_off(self.touched.len().min(TOUCHED_MAX));
        core::mem::replace(&mut self.touched, rest)
    }

    /// Keeps the replies that are still to come off an observer's next link.
    pub(crate) fn forget_observer(&mut self, server: ServerId) {
        self.relay.forget_observer(server);
        // The waiters keep their places, because the leader's replies are matched only by order.
        for waiter in &mut self.syncs {
            if let LearnerSyncWaiter::Observer(observer) = waiter {
                observer.take_if(|observer| *observer == server);
            }
        }
    }

    /// Records the leader's reply to the oldest open revalidation of this session.
    pub(crate) fn record_validity(&mut self, session: SessionId, is_valid: bool) {
        for waiter in &mut self.syncs {
            if let LearnerSyncWaiter::Revalidation(revalidation) = waiter
                && revalidation.session == session
                && revalidation.is_valid.is_none()
            {
                revalidation.is_valid = Some(is_valid);
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::{Limits, Record};

    #[test]
    fn a_full_ping_reply_fits_an_old_leader() {
        let touch = SessionTouch { session: SessionId(1), timeout_ms: 4000 };
        let touched = alloc::vec![touch; TOUCHED_MAX + 1];
        let mut learner = LearnerState { touched, ..LearnerState::default() };

        let mut data = Vec::new();
        learner.take_touched().iter().for_each(|touch| touch.write(&mut data));

        assert!(data.len() <= Limits::default().old_field_bytes_max());
        assert_eq!(learner.take_touched().len(), 1);
    }
}
