//! Takes requests from a limited connection's queue, and starts or refuses them.

use core::cell::LazyCell;

use base::mutant;
use wire::{ErrorCode, Limits, OpCode, Reader, ReplyHeader, RequestHeader, write_reply};

use super::{LimitEvent, LimitHost, LimitRefusal, Limiter};
use crate::client::connection::{ClientConnection, Stage};
use crate::client::direct_reads::cost;
use crate::client::host::ConnectionEvent;
use crate::client::keeper::KeeperState;
use crate::client::read::is_read;
use crate::client::refused_multi;
use crate::limits::{Binding, LimitRule, Request};

/// A full queue stops the reading for this fraction of the session timeout. kazoo gives up a write
/// after the timeout divided by the number of servers.
pub(super) const PAUSE_DIVISOR: i64 = 16;

/// Why the oldest request cannot be started.
#[derive(Clone, Copy, Debug)]
pub(super) enum Blocked {
    /// A limit delays it until this time at least.
    Until(i64),
    /// The turn is over, or the connection is woken when its requests in flight allow more.
    Busy,
}

/// A request with a valid header.
#[derive(Clone, Copy)]
struct Head<'a> {
    xid: i32,
    op: OpCode,
    body: &'a [u8],
    frame_bytes: usize,
}

impl<'a> Head<'a> {
    fn parse(frame: &'a [u8], keeper: &KeeperState, limits: Limits) -> Option<Head<'a>> {
        let mut input = Reader::new(&frame[size_of::<u32>()..], limits);
        let RequestHeader { xid, op } = input.read().ok()?;
        let op = keeper.resolve(op, input.rest(), limits)?;
        Some(Head { xid, op, body: input.rest(), frame_bytes: frame.len() })
    }

    fn is_exempt(&self) -> bool {
        matches!(self.op, OpCode::Ping | OpCode::Auth | OpCode::Sasl | OpCode::CloseSession)
    }

    /// Most clients ignore an error in the reply to this, and would wait for events forever. So
    /// only a rate applies to it.
    fn restores_watches(&self) -> bool {
        matches!(self.op, OpCode::SetWatches | OpCode::SetWatches2)
    }
}

impl Limiter {
    /// Removes the oldest request, which has been started or refused.
    fn finish_request(&mut self, is_ping: bool, reply_bytes: usize, now_ms: i64) {
        for binding in &mut self.bindings {
            binding.finish(reply_bytes, now_ms);
        }
        if self.excluded_since_ms.is_some()
            && self.bindings.iter().all(|binding| binding.exclusion().is_none())
        {
            self.excluded_since_ms = None;
        }

        self.unanswered_pings -= usize::from(is_ping);
        self.held.pop();
        self.record_reply(now_ms);
    }
}

impl ClientConnection {
    /// Handles the queued requests, until one must wait.
    pub(super) fn release_requests(
        &mut self,
        limiter: &mut Limiter,
        now_ms: i64,
        host: &mut impl LimitHost,
    ) -> Result<(), Blocked> {
        let pause_ms = i64::from(self.state.timeout_ms()) / PAUSE_DIVISOR;
        while self.stage == Stage::Serving {
            let overflow_ms = limiter.held.check_overflow(now_ms, pause_ms);
            let overflow_ms = if limiter.is_closing { Some(now_ms) } else { overflow_ms };
            let Some(frame) = limiter.held.front() else { break };
            if !self.has_budget() || self.state.gate.pause_unless(|| self.can_read(host)) {
                return Err(Blocked::Busy);
            }

            let head = Head::parse(frame, &self.state.keeper, self.settings.limits);
            let is_ping = head.is_some_and(|head| head.op == OpCode::Ping);
            if is_ping && limiter.answered_pings > 0 {
                // This ping was answered out of order, and must not get a second reply.
                limiter.answered_pings -= 1;
                self.spend(cost(frame.len()));
                limiter.held.pop();
                continue;
            }

            let bindings = &mut limiter.bindings[..];
            let is_refused = match head.filter(|head| self.may_request && !head.is_exempt()) {
                Some(head) => self.enforce(bindings, head, overflow_ms, now_ms, host)?,
                None => false,
            };

            // The C client closes its socket at the next reply, so its close must start in this
            // turn.
            if is_refused && !limiter.is_closing {
                self.spend(cost(frame.len()));
            }

            // The size of any earlier replies is discarded, so that this request pays only its own.
            host.take_reply_bytes();
            let later_bytes = limiter.held.frame_bytes() - frame.len() + self.unprocessed_bytes();
            if is_refused || self.start_frame(frame, later_bytes, host) {
                limiter.finish_request(is_ping, host.take_reply_bytes(), now_ms);
            }
        }
        Ok(())
    }

    /// Processes a frame as on any connection. Returns false if it must wait for another turn.
    fn start_frame(&mut self, frame: &[u8], later_bytes: usize, host: &mut impl LimitHost) -> bool {
        let mut frames = self.frames(frame);
        let had_backlog = self.has_backlog;
        if let Err(error) = self.process_requests(frame, later_bytes, &mut frames, host) {
            self.close(Some(error), host);
        }

        // The frame is not in the input buffer, and a backlog would keep the socket from being read.
        self.has_backlog = had_backlog;
        frames.consumed() > 0
    }

    /// Applies the rules to a request. Returns true if it has been refused. From `overflow_ms` on,
    /// it may not wait for a limit.
    fn enforce(
        &mut self,
        bindings: &mut [Binding],
        head: Head<'_>,
        overflow_ms: Option<i64>,
        now_ms: i64,
        host: &mut impl LimitHost,
    ) -> Result<bool, Blocked> {
        let overflow_ms = overflow_ms.unwrap_or(i64::MAX);
        match self.wait_for_limits(bindings, head, now_ms, host) {
            Err(Blocked::Until(at_ms)) if now_ms < overflow_ms => {
                return Err(Blocked::Until(at_ms.min(overflow_ms)));
            }
            Err(Blocked::Until(_)) => {
                if head.restores_watches() {
                    // The client sends them again on its next connection.
                    self.close(None, host);
                } else {
                    let limiting =
                        bindings.iter().filter(|it| it.is_enforced() && it.covers_request());
                    self.refuse(
                        head,
                        ErrorCode::OperationTimeout,
                        limiting.map(Binding::rule),
                        host,
                    )?;
                }
                for binding in bindings {
                    binding.cancel();
                }
                host.on_limit_event(LimitEvent::Overflowed);
                return Ok(true);
            }
            result => result?,
        }

        let is_denied = !head.restores_watches() && bindings.iter_mut().any(Binding::check_denial);
        if is_denied {
            let denying = bindings.iter().filter(|it| it.denies_request());
            self.refuse(head, ErrorCode::NoAuth, denying.map(Binding::rule), host)?;
        }
        Ok(is_denied)
    }

    /// Succeeds once the request is paid for, and exceeds no count.
    fn wait_for_limits(
        &mut self,
        bindings: &mut [Binding],
        head: Head<'_>,
        now_ms: i64,
        host: &impl LimitHost,
    ) -> Result<(), Blocked> {
        let limits = self.settings.limits;
        let request = LazyCell::new(|| Request::decode(head.op, head.body, limits));
        for binding in bindings.iter_mut().filter(|it| !it.is_charged()) {
            binding.charge(&request, head.frame_bytes);
        }

        let covering = bindings.iter_mut().filter(|it| it.covers_request());
        if let Some(at_ms) = covering.filter_map(|it| it.pay(now_ms)).min() {
            return Err(Blocked::Until(at_ms));
        }
        if head.restores_watches() {
            return Ok(());
        }

        for binding in &mut *bindings {
            if binding.meters_reply() && is_read(head.op) {
                // Only a direct read shows the size of its reply.
                self.wait_for_replies()?;
            }

            let Some(due_ms) = binding.recount_due_ms() else { continue };
            let is_due = now_ms >= due_ms;
            if binding.is_enforced() {
                if !is_due {
                    return Err(Blocked::Until(due_ms));
                }
                // The replica's count lacks what the requests in flight will add.
                self.wait_for_replies()?;
            } else if !is_due {
                continue;
            }

            let request = &*request;
            let owner = (self.state.id, self.state.session());
            host.with_replica(|replica| binding.recount(request, replica, owner, now_ms));
        }

        let retry_ms = bindings.iter_mut().filter_map(|it| it.check_wait(now_ms)).max();
        retry_ms.map_or(Ok(()), |at_ms| Err(Blocked::Until(at_ms)))
    }

    fn wait_for_replies(&self) -> Result<(), Blocked> {
        let gate = &self.state.gate;
        if gate.pause_unless(|| gate.is_open()) { Err(Blocked::Busy) } else { Ok(()) }
    }

    /// Answers with an error, after all earlier requests.
    fn refuse<'r>(
        &self,
        head: Head<'_>,
        code: ErrorCode,
        rules: impl Iterator<Item = &'r LimitRule>,
        host: &mut impl LimitHost,
    ) -> Result<(), Blocked> {
        // The refusal bypasses the core's queue, so it would overtake the replies in flight.
        let waited = self.wait_for_replies();
        mutant!(RefusalOvertakesReplies, let waited = Ok(()));
        waited?;

        host.on_event(ConnectionEvent::PacketReceived);
        let results = refused_multi(head.op, head.body, self.settings.limits, code);
        let zxid = host.with_replica(|replica| replica.tree.last_zxid());
        let header = ReplyHeader {
            xid: head.xid,
            zxid,
            err: if results.is_some() { 0 } else { code.code() },
        };

        let mut reply_bytes = 0;
        host.append(|out| {
            let start = out.len();
            write_reply(out, header, |out| out.extend(results.unwrap_or_default()));
            reply_bytes = out.len() - start;
        });
        host.on_refused(LimitRefusal { op: head.op, body: head.body, code, reply_bytes }, rules);
        Ok(())
    }
}
