//! The protocol of a connection that client limits apply to.
//!
//! Its requests wait in a queue until every rule lets them pass. A delayed connection is still
//! read: otherwise its pings would be stuck behind its requests, kazoo's blocking write would time
//! out, and the old requests of a dead client would keep renewing its session.
//!
//! # Invariants
//! - Requests are started or refused in order. Only replies to pings overtake them (C-199).
//! - Starting a delayed request does not renew the session. Only arriving input does, or a probe.
//! - A rate leaves a client without a packet for at most half of its session timeout.
//! - A denied client gets no packet that it has not asked for.
//! - Authentication is never refused, so the superuser can connect from anywhere.

mod exclusion;
mod release;
#[cfg(test)]
mod tests;

use alloc::boxed::Box;
use alloc::vec::Vec;

use wire::{ErrorCode, Frames, OpCode, Reader, ReplyHeader, RequestHeader, write_reply};

use self::release::{Blocked, PAUSE_DIVISOR};
use super::connection::{ClientConnection, Stage};
use super::host::{ClientError, ConnectionEvent, ConnectionHost};
use super::pause::{Pause, Polled};
use super::state::ConnectionState;
use crate::limits::{Binding, Client, HeldRequests, LimitKind, LimitRule, LimitTable};

/// The ping replies in one probe, and the probes in one session timeout. Together they fill a
/// socket's default buffer within half of that time.
const PROBE_REPLIES: usize = 512;
const PROBES_PER_TIMEOUT: i64 = 32;

/// What client limits need from the shell.
pub trait LimitHost: ConnectionHost {
    /// A number that changes whenever the rules do. It is 0 until there is a first rule.
    fn limits_version(&self) -> u32;

    /// Runs `work` under the lock of the table.
    fn with_limits<R>(&self, work: impl FnOnce(&mut LimitTable) -> R) -> R;

    /// Takes the size of the replies of the last call of [`ConnectionHost::serve_reads`].
    fn take_reply_bytes(&mut self) -> usize;

    /// Called for logs and metrics.
    fn on_limit_event(&mut self, event: LimitEvent<'_>);

    /// Called after the reply to a request that these rules have refused.
    fn on_refused<'r>(
        &mut self,
        _refusal: LimitRefusal<'_>,
        _rules: impl Iterator<Item = &'r LimitRule>,
    ) {
    }
}

/// A request that has failed because of a limit.
#[derive(Clone, Copy, Debug)]
pub struct LimitRefusal<'a> {
    /// The operation.
    pub op: OpCode,
    /// The encoded request body.
    pub body: &'a [u8],
    /// The error that the client has got.
    pub code: ErrorCode,
    /// The size of the reply.
    pub reply_bytes: usize,
}

/// What a limit has done to a connection.
#[derive(Clone, Copy, Debug)]
pub enum LimitEvent<'a> {
    /// The client exceeds this limit. Repeated every few seconds while it does.
    Exceeded(&'a LimitRule, LimitKind),
    /// A request has failed because too many wait, or because its session is closing.
    Overflowed,
    /// The client has waited too long for this count of the rule, and is disconnected.
    Disconnected(&'a LimitRule, LimitKind),
    /// This rule has denied the client for one session timeout, and ends its session.
    SessionClosed(&'a LimitRule),
}

/// Whether the rules of a connection are up to date.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Selection {
    /// The handshake is not complete, or the server has no limits file.
    None,
    /// The rules were selected from this version.
    Version(u32),
    /// The client has authenticated since.
    Outdated,
}

/// The state of a connection that has rules, or requests that waited for former ones.
pub(super) struct Limiter {
    bindings: Vec<Binding>,
    held: HeldRequests,
    /// True from a wait for a limit until the queue is empty.
    is_delayed: bool,
    /// The pings in the queue. The answered ones come first.
    answered_pings: usize,
    unanswered_pings: usize,
    /// When the client last got a reply, or a request of it was started.
    last_reply_ms: i64,
    /// The earliest time at which a full queue causes another keep-alive.
    next_keep_alive_ms: i64,
    has_output: bool,
    /// When a probe last renewed the session.
    probed_ms: Option<i64>,
    /// True once `closeSession` is in the queue. The requests before it then wait no longer.
    is_closing: bool,
    /// Since when a count or a denial has kept the client from making any request.
    excluded_since_ms: Option<i64>,
}

impl Limiter {
    fn new(held: HeldRequests, last_reply_ms: i64) -> Limiter {
        Limiter {
            bindings: Vec::new(),
            held,
            is_delayed: false,
            answered_pings: 0,
            unanswered_pings: 0,
            last_reply_ms,
            next_keep_alive_ms: i64::MIN,
            has_output: false,
            probed_ms: None,
            is_closing: false,
            excluded_since_ms: None,
        }
    }

    fn record_reply(&mut self, now_ms: i64) {
        self.last_reply_ms = now_ms;
        self.has_output = true;
    }

    /// Answers the pings of a delayed client, ahead of its other requests.
    fn answer_pings(&mut self, now_ms: i64, host: &mut impl LimitHost) {
        let pings = core::mem::take(&mut self.unanswered_pings);
        let zxid = host.with_replica(|replica| replica.tree.last_zxid());
        let header = ReplyHeader { zxid, ..ReplyHeader::KEEP_ALIVE };
        append_ping_replies(header, pings, host);
        for _ in 0..pings {
            host.on_event(ConnectionEvent::PacketReceived);
        }

        self.answered_pings += pings;
        self.record_reply(now_ms);
    }

    /// Answers the pings of a denied client out of order only before it would give up. Returns when
    /// to call again.
    fn answer_pings_late(
        &mut self,
        timeout_ms: i64,
        now_ms: i64,
        host: &mut impl LimitHost,
    ) -> i64 {
        if now_ms > self.last_reply_ms + timeout_ms / 2 {
            self.answer_pings(now_ms, host);
        }
        self.last_reply_ms + timeout_ms / 2 + 1
    }

    /// Keeps a delayed client connected. One that keeps sending requests sends no pings, so it gets
    /// a reply without one. Returns when the next of those is due.
    fn keep_alive(&mut self, timeout_ms: i64, now_ms: i64, host: &mut impl LimitHost) -> i64 {
        // A ping may be unread, and kazoo accepts no other reply in place of the one to its ping.
        let may_owe_reply = self.held.is_full() && now_ms >= self.next_keep_alive_ms;
        if self.unanswered_pings > 0 {
            self.answer_pings(now_ms, host);
        } else if may_owe_reply || now_ms > self.last_reply_ms + timeout_ms / 2 {
            self.next_keep_alive_ms = now_ms + timeout_ms / PAUSE_DIVISOR;
            host.append(|out| write_reply(out, ReplyHeader::KEEP_ALIVE, |_| {}));
            self.record_reply(now_ms);
        }

        self.last_reply_ms + timeout_ms / 2 + 1
    }

    /// Renews the session of a delayed client that is silent, as the C and Node clients are while
    /// replies arrive. Only a full socket tells a frozen client from them, so it is sent ping
    /// replies in bulk. Returns when to call again.
    fn probe(&mut self, state: &ConnectionState, now_ms: i64, host: &mut impl LimitHost) -> i64 {
        let timeout_ms = i64::from(state.timeout_ms());
        let seen_ms = state.last_seen_ms();
        let interval_ms = timeout_ms / PROBES_PER_TIMEOUT + 1;
        let is_probing = self.probed_ms == Some(seen_ms);
        let due_ms = seen_ms + if is_probing { interval_ms } else { timeout_ms / 2 };
        if now_ms < due_ms {
            return due_ms;
        }

        if !host.is_lagging() {
            append_ping_replies(ReplyHeader::KEEP_ALIVE, PROBE_REPLIES, host);
            state.touch(now_ms);
            self.probed_ms = Some(now_ms);
            self.record_reply(now_ms);
        }
        now_ms + interval_ms
    }

    /// Sends what keeps a delayed client from giving up. Returns when to call again.
    fn keep_connected(
        &mut self,
        state: &ConnectionState,
        now_ms: i64,
        host: &mut impl LimitHost,
    ) -> Option<i64> {
        if !self.is_delayed {
            return None;
        }

        let timeout_ms = i64::from(state.timeout_ms());
        let is_denied = self.bindings.iter().any(Binding::denies_request);
        if !is_denied {
            let probe_ms = self.probe(state, now_ms, host);
            let keep_alive_ms = self.keep_alive(timeout_ms, now_ms, host);
            Some(probe_ms.min(keep_alive_ms))
        } else if self.unanswered_pings > 0 {
            Some(self.answer_pings_late(timeout_ms, now_ms, host))
        } else {
            None
        }
    }

    fn report_excesses(&mut self, now_ms: i64, host: &mut impl LimitHost) {
        for binding in &mut self.bindings {
            if let Some(kind) = binding.take_report(now_ms) {
                host.on_limit_event(LimitEvent::Exceeded(binding.rule(), kind));
            }
        }
    }
}

fn append_ping_replies(header: ReplyHeader, count: usize, host: &mut impl LimitHost) {
    host.append(|out| {
        for _ in 0..count {
            write_reply(out, header, |_| {});
        }
    });
}

impl ClientConnection {
    /// Starts the requests that the limits allow.
    #[inline(never)]
    pub(super) fn apply_limits(&mut self, host: &mut impl LimitHost) -> Polled {
        if self.stage != Stage::Serving {
            if let Some(due) = self.delayed_handshake.take_if(|it| it.0 <= host.now_ms()) {
                self.submit_handshake(due.1, host);
            }

            let pause = self.find_pause(host);
            if self.stage != Stage::Serving {
                return Polled {
                    has_output: self.stage == Stage::Closing,
                    wake_ms: self.delayed_handshake.as_ref().map(|it| it.0),
                    ..self.next_step(pause)
                };
            }
        }

        let version = Selection::Version(host.limits_version());
        if self.selection != version {
            self.select_rules(host);
            self.selection = version;
        }

        let Some(mut limiter) = self.limiter.take() else {
            let pause = self.find_pause(host);
            return self.next_step(pause);
        };
        let status = self.run_limiter(&mut limiter, host);

        let delayed = limiter.held.count().saturating_sub(limiter.answered_pings);
        self.state.set_delayed_requests(delayed);

        // A limiter without rules stays until its queue is empty, or those requests would be lost.
        let is_needed = !limiter.bindings.is_empty() || limiter.held.front().is_some();
        self.limiter = (is_needed && self.stage == Stage::Serving).then_some(limiter);
        status
    }

    /// True if the oldest queued request waits for a limit.
    pub(super) fn is_delayed(&self) -> bool {
        self.limiter.as_ref().is_some_and(|it| it.is_delayed)
    }

    /// True if the queue has requests that wait for the server, and not for a limit.
    pub(super) fn has_unstarted_requests(&self) -> bool {
        self.limiter.as_ref().is_some_and(|it| !it.is_delayed && it.held.front().is_some())
    }

    /// Ends the turn, so that the next request meets the rules of the new identities.
    pub(super) fn invalidate_limits(&mut self) {
        if self.selection != Selection::None {
            self.selection = Selection::Outdated;
            self.budget = 0;
        }
    }

    /// Moves all complete frames to the limiter's queue.
    #[cold]
    pub(super) fn hold_requests(
        &mut self,
        bytes: &[u8],
        frames: &mut Frames<'_>,
    ) -> Result<(), ClientError<'static>> {
        let Some(limiter) = &mut self.limiter else { return Ok(()) };

        let mut count = 0;
        let explain = |error| ClientError::of_frame(error, self.settings.limits);
        while let Some(payload) = frames.next_frame().map_err(explain)? {
            count += 1;
            let header = Reader::new(payload, self.settings.limits).read::<RequestHeader>();
            let op = header.ok().and_then(|it| OpCode::from_code(it.op));
            limiter.unanswered_pings += usize::from(op == Some(OpCode::Ping));
            limiter.is_closing |= op == Some(OpCode::CloseSession);
        }

        limiter.held.push(&bytes[..frames.consumed()], count);
        Ok(())
    }

    #[cold]
    fn select_rules(&mut self, host: &mut impl LimitHost) {
        let now_ms = host.now_ms();
        let session = self.state.session();
        let client = Client { address: self.peer, session, identities: &self.identities };
        let is_reload = matches!(self.selection, Selection::Version(_));

        // A session with ephemerals always gets a slot, or it could not release its locks.
        let has_locks = host.with_replica(|it| it.tree.ephemeral_count_of(session) > 0);
        let is_denial_lifted = host.with_limits(|table| {
            let selected = table.select(&client);
            if selected.is_empty() && self.limiter.is_none() {
                return false;
            }

            let new = || Box::new(Limiter::new(table.new_queue(), self.state.last_seen_ms()));
            let limiter = self.limiter.get_or_insert_with(new);
            // A reload counts the sessions that are being served, and ends none for their number.
            let is_admitted = has_locks || is_reload && limiter.excluded_since_ms.is_none();

            // An unchanged rule keeps its binding, with the counts and the debts in it.
            let mut old = core::mem::take(&mut limiter.bindings);
            for (rule, group) in selected {
                let mut binding = match old.iter().position(|it| it.is_for(&rule, &group)) {
                    Some(index) => old.swap_remove(index),
                    None => Binding::new(table, rule, group, now_ms),
                };
                binding.acquire_slot(table, session, is_admitted);
                limiter.bindings.push(binding);
            }

            is_reload && old.iter().any(|it| it.has_denied)
        });

        if is_denial_lifted {
            // Caches and latches repeat a denied request only after a reconnect.
            self.close(None, host);
        }
    }

    fn run_limiter(&mut self, limiter: &mut Limiter, host: &mut impl LimitHost) -> Polled {
        let now_ms = host.now_ms();
        let excluded_until_ms = self.check_exclusion(limiter, now_ms, host);
        let blocked = self.release_requests(limiter, now_ms, host).err();
        let retry_ms = if let Some(Blocked::Until(at_ms)) = blocked { Some(at_ms) } else { None };
        let stays_delayed = limiter.is_delayed && blocked.is_some();
        limiter.is_delayed = retry_ms.is_some() || stays_delayed;

        let keep_alive_ms = limiter.keep_connected(&self.state, now_ms, host);

        // A large reply is paid off even while no request waits for that.
        let payment_ms = limiter.bindings.iter_mut().filter_map(|it| it.pay(now_ms)).min();
        limiter.report_excesses(now_ms, host);

        // A delayed connection is read on, as long as its queue has room.
        let keeps_reading = limiter.is_delayed && !limiter.held.is_full() && !limiter.is_closing;
        let pause = match blocked {
            None => self.find_pause(host),
            Some(_) if keeps_reading => None,
            Some(Blocked::Until(_)) => Some(Pause::ClientLimit),
            Some(Blocked::Busy) => Some(self.explain_pause(host)),
        };
        let pause = pause.or((self.selection == Selection::Outdated).then_some(Pause::TurnEnded));

        let times = [retry_ms, keep_alive_ms, payment_ms, excluded_until_ms];
        Polled {
            step: self.next_step(pause).step,
            has_output: core::mem::take(&mut limiter.has_output) || self.stage == Stage::Closing,
            has_probed: limiter.probed_ms == Some(now_ms),
            wake_ms: times.into_iter().flatten().min(),
        }
    }
}
