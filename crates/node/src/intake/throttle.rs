//! The counterpart of ZooKeeper's `RequestThrottler`. As in Java, it has one queue for all
//! connections.

use alloc::collections::VecDeque;

use wire::OpCode;

use crate::client::{Admission, ClientInput, ConnectionState, Load};
use crate::settings::RequestThrottle;

#[derive(Debug, Default)]
pub(super) struct Throttle {
    settings: RequestThrottle,
    /// The inputs that wait for `request_throttle_max_requests`, in arrival order.
    waiting: VecDeque<ClientInput>,
    load: Load,
}

/// The inputs of the decision for one request.
#[derive(Clone, Copy, Debug)]
pub(super) struct Candidate {
    pub(super) op: OpCode,
    /// Time since the request was received.
    pub(super) waited_ms: i64,
    pub(super) session_timeout_ms: i32,
    /// True if the request's connection has closed.
    pub(super) is_disconnected: bool,
    /// Requests that the core has accepted and not yet answered.
    pub(super) in_flight: usize,
}

impl Candidate {
    /// Describes a request of this connection.
    pub(super) fn new(state: &ConnectionState, op: OpCode, waited_ms: i64) -> Candidate {
        Candidate {
            op,
            waited_ms,
            session_timeout_ms: state.timeout_ms(),
            is_disconnected: state.is_closed(),
            in_flight: 0,
        }
    }
}

impl Throttle {
    pub(super) fn new(settings: RequestThrottle) -> Throttle {
        Throttle { settings, ..Throttle::default() }
    }

    /// The load of the waiting inputs.
    pub(super) fn load(&self) -> Load {
        self.load
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    pub(super) fn push_back(&mut self, input: ClientInput) {
        self.load = self.load + input.load();
        self.waiting.push_back(input);
    }

    pub(super) fn push_front(&mut self, input: ClientInput) {
        self.load = self.load + input.load();
        self.waiting.push_front(input);
    }

    pub(super) fn pop(&mut self) -> Option<ClientInput> {
        let input = self.waiting.pop_front()?;
        self.load = self.load - input.load();
        Some(input)
    }

    /// True if the number of in-flight requests is limited.
    fn is_limiting(&self) -> bool {
        self.settings.max_requests > 0
    }

    /// True if another request may be in flight.
    fn has_room(&self, in_flight: usize) -> bool {
        !self.is_limiting() || in_flight < self.settings.max_requests as usize
    }

    pub(super) fn decide(&self, candidate: &Candidate) -> Admission {
        let is_stale = self.is_stale(candidate);
        if self.is_limiting() && self.settings.drop_stale && is_stale {
            return Admission::Dropped;
        }
        if !self.has_room(candidate.in_flight) {
            return Admission::Waiting;
        }

        let max_wait_ms = i64::from(self.settings.throttled_op_wait_time_ms);
        let is_late = max_wait_ms > 0 && candidate.waited_ms > max_wait_ms;
        if is_late && may_be_throttled(candidate.op) {
            return Admission::TooLate;
        }

        if is_stale { Admission::AdmittedStale } else { Admission::Admitted }
    }

    /// `closeSession` is never stale: it must take effect even if its client is gone.
    fn is_stale(&self, candidate: &Candidate) -> bool {
        let is_gone = self.settings.stale_connection_check && candidate.is_disconnected;
        let has_timed_out = self.settings.stale_latency_check
            && candidate.waited_ms > i64::from(candidate.session_timeout_ms);
        candidate.op != OpCode::CloseSession && (is_gone || has_timed_out)
    }
}

/// Requests that create, close or keep alive a session are never rejected for being late.
fn may_be_throttled(op: OpCode) -> bool {
    !matches!(op, OpCode::Ping | OpCode::CreateSession | OpCode::CloseSession)
}

#[cfg(test)]
mod tests {
    use super::*;

    const CANDIDATE: Candidate = Candidate {
        op: OpCode::SetData,
        waited_ms: 50,
        session_timeout_ms: 6_000,
        is_disconnected: false,
        in_flight: 10,
    };

    #[track_caller]
    fn check(settings: RequestThrottle, candidate: Candidate, expect: Admission) {
        assert_eq!(Throttle::new(settings).decide(&candidate), expect);
    }

    #[test]
    fn admits_everything_by_default() {
        let settings = RequestThrottle::default();
        check(settings, Candidate { in_flight: 1_000_000, ..CANDIDATE }, Admission::Admitted);
        check(settings, Candidate { waited_ms: 1_000_000, ..CANDIDATE }, Admission::Admitted);
        check(settings, Candidate { is_disconnected: true, ..CANDIDATE }, Admission::AdmittedStale);
    }

    #[test]
    fn requests_wait_while_too_many_are_in_flight() {
        let settings = RequestThrottle { max_requests: 10, ..RequestThrottle::default() };
        check(settings, CANDIDATE, Admission::Waiting);
        check(settings, Candidate { in_flight: 9, ..CANDIDATE }, Admission::Admitted);
    }

    #[test]
    fn drops_stale_requests_when_throttling() {
        let settings = RequestThrottle { max_requests: 10, ..RequestThrottle::default() };
        let orphan = Candidate { is_disconnected: true, ..CANDIDATE };
        check(settings, orphan, Admission::Dropped);
        check(settings, Candidate { op: OpCode::CloseSession, ..orphan }, Admission::Waiting);
        check(RequestThrottle { drop_stale: false, ..settings }, orphan, Admission::Waiting);
        let unchecked = RequestThrottle { stale_connection_check: false, ..settings };
        check(unchecked, orphan, Admission::Waiting);
    }

    #[test]
    fn latency_check_drops_requests_older_than_session_timeout() {
        let old = Candidate { waited_ms: 6_001, in_flight: 0, ..CANDIDATE };
        let settings = RequestThrottle { max_requests: 10, ..RequestThrottle::default() };
        check(settings, old, Admission::Admitted);
        check(RequestThrottle { stale_latency_check: true, ..settings }, old, Admission::Dropped);
    }

    #[test]
    fn rejects_late_requests_except_session_operations() {
        let settings =
            RequestThrottle { throttled_op_wait_time_ms: 40, ..RequestThrottle::default() };
        check(settings, CANDIDATE, Admission::TooLate);
        check(settings, Candidate { waited_ms: 40, ..CANDIDATE }, Admission::Admitted);
        for op in [OpCode::Ping, OpCode::CreateSession, OpCode::CloseSession] {
            check(settings, Candidate { op, ..CANDIDATE }, Admission::Admitted);
        }
    }
}
