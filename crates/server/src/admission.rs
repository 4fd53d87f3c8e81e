use wire::OpCode;

use crate::config::RequestThrottle;

/// Decides what becomes of a request when its turn at the brain has come.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Admission(RequestThrottle);

/// What is known of a request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Candidate {
    pub(crate) op: OpCode,
    /// Since it came, in milliseconds.
    pub(crate) waited_ms: i64,
    /// Of its session, in milliseconds.
    pub(crate) session_timeout_ms: i32,
    /// Whether its connection has ended.
    pub(crate) is_disconnected: bool,
    /// Requests that the brain owes answers to.
    pub(crate) in_flight: usize,
    /// Whether it would take memory that is not there.
    pub(crate) lacks_memory: bool,
}

/// What becomes of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Decision {
    /// It is carried out.
    Admit,
    /// It is carried out although nobody may wait for it any more.
    AdmitStale,
    /// It waits until others are done.
    Hold,
    /// It is dropped, and its connection ends, lest what follows is carried out without it.
    Drop,
    /// It is answered with ZooKeeper's throttling error.
    Reject,
}

impl Admission {
    pub(crate) fn new(settings: RequestThrottle) -> Admission {
        Admission(settings)
    }

    /// Whether requests may have to wait for others.
    pub(crate) fn may_hold(&self) -> bool {
        self.0.max_requests > 0
    }

    /// Whether there is room for another request.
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

    /// The end of a session outlives whoever asked for it.
    fn is_stale(&self, candidate: &Candidate) -> bool {
        let too_late = || candidate.waited_ms > i64::from(candidate.session_timeout_ms);
        candidate.op != OpCode::CloseSession
            && (self.0.stale_connection_check && candidate.is_disconnected
                || self.0.stale_latency_check && too_late())
    }
}

/// What sessions live by is never refused.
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
