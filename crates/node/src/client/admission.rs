//! Request throttling, the counterpart of ZooKeeper's `RequestThrottler`: decides whether a request
//! is admitted, held, dropped or rejected.

use alloc::collections::VecDeque;

use wire::OpCode;

use super::backpressure::Load;
use super::host::ClientInput;
use super::state::ConnectionState;
use crate::settings::RequestThrottle;

/// Decides what happens to a request just before the core would handle it.
#[derive(Debug, Default)]
pub(crate) struct Admission {
    settings: RequestThrottle,
    /// Inputs held by `request_throttle_max_requests`, in arrival order.
    held: VecDeque<ClientInput>,
    held_load: Load,
}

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
}

/// What happens to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision {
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
    /// Fail an admitted write after all, because memory is low.
    LacksMemory,
}

impl Candidate {
    /// Describes a request of this connection.
    pub(crate) fn new(state: &ConnectionState, op: OpCode) -> Candidate {
        let (session_timeout_ms, is_disconnected) = (state.timeout_ms(), state.is_closed());
        Candidate { op, waited_ms: 0, session_timeout_ms, is_disconnected, in_flight: 0 }
    }
}

impl Admission {
    pub(crate) fn new(settings: RequestThrottle) -> Admission {
        Admission { settings, ..Admission::default() }
    }

    /// The load of the held inputs.
    pub(crate) fn held_load(&self) -> Load {
        self.held_load
    }

    pub(crate) fn has_held(&self) -> bool {
        !self.held.is_empty()
    }

    /// Holds an input after all others.
    pub(crate) fn hold_last(&mut self, input: ClientInput) {
        self.held_load = self.held_load + input.load();
        self.held.push_back(input);
    }

    /// Puts back the input that [`Admission::take_held`] has returned.
    pub(crate) fn hold_first(&mut self, input: ClientInput) {
        self.hold_last(input);
        self.held.rotate_right(1);
    }

    pub(crate) fn take_held(&mut self) -> Option<ClientInput> {
        let input = self.held.pop_front()?;
        self.held_load.requests -= input.load().requests;
        self.held_load.bytes -= input.load().bytes;
        Some(input)
    }

    /// True if the number of in-flight requests is limited.
    fn may_hold(&self) -> bool {
        self.settings.max_requests > 0
    }

    /// True if another request may be in flight.
    fn has_room(&self, in_flight: usize) -> bool {
        !self.may_hold() || in_flight < self.settings.max_requests as usize
    }

    pub(crate) fn decide(&self, candidate: &Candidate) -> Decision {
        let is_stale = self.is_stale(candidate);
        if self.may_hold() && self.settings.drop_stale && is_stale {
            return Decision::Drop;
        }
        if !self.has_room(candidate.in_flight) {
            return Decision::Hold;
        }
        let max_wait_ms = i64::from(self.settings.throttled_op_wait_time_ms);
        let is_late = max_wait_ms > 0 && candidate.waited_ms > max_wait_ms;
        if is_late && may_be_throttled(candidate.op) {
            return Decision::Reject;
        }
        if is_stale { Decision::AdmitStale } else { Decision::Admit }
    }

    /// `closeSession` is never stale: it must take effect even if its client is gone.
    fn is_stale(&self, candidate: &Candidate) -> bool {
        let too_late = || candidate.waited_ms > i64::from(candidate.session_timeout_ms);
        candidate.op != OpCode::CloseSession
            && (self.settings.stale_connection_check && candidate.is_disconnected
                || self.settings.stale_latency_check && too_late())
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
