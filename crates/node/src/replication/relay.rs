//! What an observer master remembers about the requests that it relays to the leader.
//!
//! The leader takes the master for the owner of every session behind it. So the master alone can
//! tell that a session has moved from one of its observers to another, or to the master itself.

use alloc::collections::{BTreeMap, VecDeque};

use base::{ServerId, SessionId};
use wire::{LeaseId, LeaseRequest, SessionTouch};

#[derive(Default)]
pub(crate) struct Relay {
    /// The server, an observer or the master, that a session has last connected to. Only open
    /// sessions that have been on an observer have an entry.
    owners: BTreeMap<SessionId, ServerId>,
    /// The unanswered revalidations, oldest first, each with its observer unless that has left.
    revalidations: VecDeque<(SessionId, Option<ServerId>)>,
    /// The lease of each observer's current link.
    leases: BTreeMap<ServerId, LeaseId>,
}

impl Relay {
    /// Records that a session was created on an observer.
    pub(crate) fn record_created(&mut self, session: SessionId, observer: ServerId) {
        self.owners.insert(session, observer);
    }

    /// Records that a session moves to an observer, which awaits the leader's verdict.
    pub(crate) fn record_revalidation(&mut self, session: SessionId, observer: ServerId) {
        self.owners.insert(session, observer);
        self.revalidations.push_back((session, Some(observer)));
    }

    /// Records an observer's lease request, and removes its claims on sessions that have closed or
    /// have connected elsewhere behind this master.
    pub(crate) fn record_lease_request(
        &mut self,
        observer: ServerId,
        lease: LeaseId,
        request: &mut LeaseRequest,
        is_open: impl Fn(SessionId) -> bool,
    ) {
        self.leases.insert(observer, lease);

        match request {
            LeaseRequest::Renew { resumed, adopted, .. } => {
                let mut has_stayed = |&SessionTouch { session, .. }: &SessionTouch| {
                    is_open(session) && *self.owners.entry(session).or_insert(observer) == observer
                };
                resumed.retain(&mut has_stayed);
                adopted.retain(&mut has_stayed);
            }
            LeaseRequest::Create { touch } | LeaseRequest::Attach { touch, .. } => {
                self.owners.insert(touch.session, observer);
            }
            LeaseRequest::Release { .. } | LeaseRequest::Deadlines { .. } => {}
        }
    }

    /// True if the lease belongs to the current link of one of the observers.
    pub(crate) fn has_lease(&self, lease: LeaseId) -> bool {
        self.leases.get(&lease.server) == Some(&lease)
    }

    /// Records that a session moves to the master itself.
    pub(crate) fn record_reconnect(&mut self, session: SessionId, master: ServerId) {
        self.owners.entry(session).and_modify(|owner| *owner = master);
    }

    pub(crate) fn forget_session(&mut self, session: SessionId) {
        self.owners.remove(&session);
    }

    /// True if the session is known to have left this observer.
    pub(crate) fn has_moved(&self, session: SessionId, observer: ServerId) -> bool {
        self.owners.get(&session).is_some_and(|owner| *owner != observer)
    }

    /// True if the leader's verdict on this session answers an observer, not the master itself.
    pub(crate) fn awaits_verdict(&self, session: SessionId) -> bool {
        self.revalidations.front().is_some_and(|(oldest, _)| *oldest == session)
    }

    /// Completes the oldest revalidation, and returns its observer unless that has left.
    pub(crate) fn take_revalidation(&mut self, is_valid: bool) -> Option<ServerId> {
        let (session, observer) = self.revalidations.pop_front()?;
        if !is_valid {
            self.forget_session(session);
        }
        observer
    }

    pub(crate) fn pending_revalidations(&self) -> usize {
        self.revalidations.len()
    }

    /// Keeps verdicts that are still to come off the observer's next link.
    pub(crate) fn forget_observer(&mut self, observer: ServerId) {
        self.leases.remove(&observer);
        for (_, waiter) in &mut self.revalidations {
            waiter.take_if(|waiter| *waiter == observer);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SESSION: SessionId = SessionId(7);
    const FIRST: ServerId = ServerId(4);
    const SECOND: ServerId = ServerId(5);

    #[test]
    fn verdicts_go_to_their_observers_in_order_and_skip_a_link_that_has_ended() {
        let mut relay = Relay::default();
        for observer in [FIRST, SECOND, FIRST] {
            relay.record_revalidation(SESSION, observer);
        }
        assert!(relay.awaits_verdict(SESSION) && !relay.awaits_verdict(SessionId(8)));
        assert_eq!(relay.take_revalidation(true), Some(FIRST));
        relay.forget_observer(SECOND);
        assert_eq!([true; 2].map(|it| relay.take_revalidation(it)), [None, Some(FIRST)]);
        assert!(relay.has_moved(SESSION, SECOND) && !relay.has_moved(SESSION, FIRST));
    }

    #[test]
    fn only_live_sessions_that_have_been_on_an_observer_take_memory() {
        let mut relay = Relay::default();
        relay.record_reconnect(SessionId(8), ServerId(1));
        relay.record_revalidation(SESSION, FIRST);
        relay.take_revalidation(false);
        assert!(relay.owners.is_empty() && relay.revalidations.is_empty());
    }
}
