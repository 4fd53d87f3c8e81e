//! Request throttling, the counterpart of ZooKeeper's `RequestThrottler`: decides whether a request
//! is admitted, held, dropped or rejected.

use wire::OpCode;

use crate::config::RequestThrottle;

/// Decides what happens to a request just before the core would handle it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Admission(RequestThrottle);

/// The inputs of the decision for one request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Candidate {
    pub(crate) op: OpCode,
    /// Time since the request was received.
    pub(crate) waited_ms: i64,
    pub(crate) session_timeout_ms: i32,
    /// True if the request's connection has closed.
    pub(crate) is_disconnected: bool,
    /// Requests that the core has accepted and not yet answered.
    pub(crate) in_flight: usize,
    /// True if memory is low and the request may grow the tree.
    pub(crate) lacks_memory: bool,
}

/// What happens to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Decision {
    /// Process the request.
    Admit,
    /// Process the request, although its client may no longer be waiting.
    AdmitStale,
    /// Queue the request until others complete.
    Hold,
    /// Drop the request and close its connection, so that later requests cannot run without it.
    Drop,
    /// Reply with ZooKeeper's throttling error.
    Reject,
}

impl Admission {
    pub(crate) fn new(settings: RequestThrottle) -> Admission {
        Admission(settings)
    }

    /// True if the number of in-flight requests is limited.
    pub(crate) fn may_hold(&self) -> bool {
        self.0.max_requests > 0
    }

    /// True if another request may be in flight.
    pub(crate) fn has_room(&self, in_flight: usize) -> bool {
        !self.may_hold() || in_flight < self.0.max_requests as usize
    }

    pub(crate) fn decide(&self, candidate: &Candidate) -> Decision {
        let is_stale = self.is_stale(candidate);
        if self.may_hold() && self.0.drop_stale && is_stale {
            return Decision::Drop;
        }
        if !self.has_room(candidate.in_flight) {
            return Decision::Hold;
        }
        let max_wait_ms = i64::from(self.0.throttled_op_wait_time_ms);
        let is_late = max_wait_ms > 0 && candidate.waited_ms > max_wait_ms;
        if candidate.lacks_memory || is_late && may_be_throttled(candidate.op) {
            return Decision::Reject;
        }
        if is_stale { Decision::AdmitStale } else { Decision::Admit }
    }

    /// `closeSession` is never stale: it must take effect even if its client is gone.
    fn is_stale(&self, candidate: &Candidate) -> bool {
        let too_late = || candidate.waited_ms > i64::from(candidate.session_timeout_ms);
        candidate.op != OpCode::CloseSession
            && (self.0.stale_connection_check && candidate.is_disconnected
                || self.0.stale_latency_check && too_late())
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
        lacks_memory: false,
    };

    #[track_caller]
    fn check(settings: RequestThrottle, candidate: Candidate, expect: Decision) {
        assert_eq!(Admission::new(settings).decide(&candidate), expect);
    }

    #[test]
    fn admits_everything_by_default() {
        let settings = RequestThrottle::default();
        check(settings, Candidate { in_flight: 1_000_000, ..CANDIDATE }, Decision::Admit);
        check(settings, Candidate { waited_ms: 1_000_000, ..CANDIDATE }, Decision::Admit);
        check(settings, Candidate { is_disconnected: true, ..CANDIDATE }, Decision::AdmitStale);
    }

    #[test]
    fn holds_requests_while_too_many_are_in_flight() {
        let settings = RequestThrottle { max_requests: 10, ..RequestThrottle::default() };
        check(settings, CANDIDATE, Decision::Hold);
        check(settings, Candidate { in_flight: 9, ..CANDIDATE }, Decision::Admit);
    }

    #[test]
    fn drops_stale_requests_when_throttling() {
        let settings = RequestThrottle { max_requests: 10, ..RequestThrottle::default() };
        let orphan = Candidate { is_disconnected: true, ..CANDIDATE };
        check(settings, orphan, Decision::Drop);
        check(settings, Candidate { op: OpCode::CloseSession, ..orphan }, Decision::Hold);
        check(RequestThrottle { drop_stale: false, ..settings }, orphan, Decision::Hold);
        let unchecked = RequestThrottle { stale_connection_check: false, ..settings };
        check(unchecked, orphan, Decision::Hold);
    }

    #[test]
    fn latency_check_drops_requests_older_than_session_timeout() {
        let old = Candidate { waited_ms: 6_001, in_flight: 0, ..CANDIDATE };
        let settings = RequestThrottle { max_requests: 10, ..RequestThrottle::default() };
        check(settings, old, Decision::Admit);
        check(RequestThrottle { stale_latency_check: true, ..settings }, old, Decision::Drop);
    }

    #[test]
    fn rejects_late_requests_except_session_operations() {
        let settings =
            RequestThrottle { throttled_op_wait_time_ms: 40, ..RequestThrottle::default() };
        check(settings, CANDIDATE, Decision::Reject);
        check(settings, Candidate { waited_ms: 40, ..CANDIDATE }, Decision::Admit);
        for op in [OpCode::Ping, OpCode::CreateSession, OpCode::CloseSession] {
            check(settings, Candidate { op, ..CANDIDATE }, Decision::Admit);
        }
    }
}
