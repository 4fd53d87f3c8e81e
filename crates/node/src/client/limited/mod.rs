//! The protocol of a connection that client limits apply to.
//!
//! Its requests wait in a queue until every rule lets them pass. A delayed connection is still
//! read: otherwise its pings would be stuck behind its requests, kazoo's blocking write would time
//! out, and the old requests of a dead client would keep renewing its session.
//!
//! # Invariants
//! - Requests are started or refused in order. Only replies to pings overtake them (C-199).
//! - Starting a delayed request does not renew the session. Only arriving input does.
//! - A rate leaves a client without a packet for at most half of its session timeout.
//! - Authentication is never refused, so the superuser can connect from anywhere.

mod release;
#[cfg(test)]
mod tests;

use alloc::boxed::Box;
use alloc::vec::Vec;

use bytes::Bytes;
use wire::{Frames, OpCode, Reader, ReplyHeader, RequestHeader, write_reply};

use self::release::{Blocked, PAUSE_DIVISOR};
use super::connection::{ClientConnection, Stage};
use super::host::{ClientError, ClientInput, ConnectionEvent, ConnectionHost};
use crate::limits::{Binding, Client, HeldRequests, LimitKind, LimitRule, LimitTable};
use crate::replica::Replica;

/// What client limits need from the shell.
pub trait LimitHost: ConnectionHost {
    /// A number that changes whenever the rules do.
    fn limits_version(&self) -> u32;

    /// Runs `work` under the lock of the table.
    fn with_limits<R>(&self, work: impl FnOnce(&mut LimitTable) -> R) -> R;

    /// Runs `work` under the replica's read lock.
    fn with_replica<R>(&self, work: impl FnOnce(&Replica) -> R) -> R;

    /// Takes the size of the replies of the last call of [`ConnectionHost::serve_reads`].
    fn take_reply_bytes(&mut self) -> usize;

    /// Called for logs and metrics.
    fn on_limit_event(&mut self, event: LimitEvent<'_>);
}

/// What a limit has done to a connection.
#[derive(Clone, Copy, Debug)]
pub enum LimitEvent<'a> {
    /// The client exceeds this limit. Repeated every few seconds while it does.
    Exceeded(&'a LimitRule, LimitKind),
    /// A request has failed because too many wait for a rate.
    Overflowed,
    /// This rule ends the session, for this reason.
    SessionClosed(&'a LimitRule, &'static str),
}

/// The result of [`ClientConnection::apply_limits`].
#[derive(Clone, Copy, Debug, Default)]
pub struct LimitStatus {
    /// True if no input may be processed now.
    pub is_paused: bool,
    /// True if the outbox must be flushed.
    pub has_output: bool,
    /// When to call again at the latest, on the monotonic clock.
    pub wake_ms: Option<i64>,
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
    /// True from a wait for a rate until the queue is empty.
    is_delayed: bool,
    /// The pings in the queue. The answered ones come first.
    answered_pings: usize,
    unanswered_pings: usize,
    /// When the client last got a reply, or a request of it was started.
    last_reply_ms: i64,
    /// The earliest time at which a full queue causes another keep-alive.
    next_keep_alive_ms: i64,
    has_output: bool,
    /// When the session ends, if a rule still refuses all of its requests.
    excluded_until_ms: Option<i64>,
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
            excluded_until_ms: None,
        }
    }

    fn record_reply(&mut self, now_ms: i64) {
        (self.last_reply_ms, self.has_output) = (now_ms, true);
    }

    /// Answers the pings of a delayed client. A client that keeps sending requests sends no pings,
    /// so it gets a reply without one. Returns when the next of those is due.
    fn keep_alive(&mut self, timeout_ms: i64, now_ms: i64, host: &mut impl LimitHost) -> i64 {
        let pings = core::mem::take(&mut self.unanswered_pings);
        // A ping may be unread, and kazoo accepts no other reply in place of the one to its ping.
        let may_owe_reply = self.held.is_full() && now_ms >= self.next_keep_alive_ms;
        if pings > 0 {
            let zxid = host.with_replica(|replica| replica.tree.last_zxid());
            let header = ReplyHeader { zxid, ..ReplyHeader::KEEP_ALIVE };
            host.append(|out| (0..pings).for_each(|_| write_reply(out, header, |_| {})));
            (0..pings).for_each(|_| host.on_event(ConnectionEvent::PacketReceived));
            self.answered_pings += pings;
            self.record_reply(now_ms);
        } else if may_owe_reply || now_ms > self.last_reply_ms + timeout_ms / 2 {
            self.next_keep_alive_ms = now_ms + timeout_ms / PAUSE_DIVISOR;
            host.append(|out| write_reply(out, ReplyHeader::KEEP_ALIVE, |_| {}));
            self.record_reply(now_ms);
        }
        self.last_reply_ms + timeout_ms / 2 + 1
    }
}

impl ClientConnection {
    /// Starts the requests that the limits allow. A server with a limits file calls this in place
    /// of [`check_paused`](Self::check_paused), and again after a call that spends the budget.
    pub fn apply_limits(&mut self, host: &mut impl LimitHost) -> LimitStatus {
        if self.stage != Stage::Serving {
            let is_paused = self.check_paused(host);
            if self.stage != Stage::Serving {
                return LimitStatus { is_paused, ..LimitStatus::default() };
            }
        }
        let version = Selection::Version(host.limits_version());
        if self.selection != version {
            self.select_rules(host);
            self.selection = version;
        }
        let Some(mut limiter) = self.limiter.take() else {
            return LimitStatus { is_paused: self.check_paused(host), ..LimitStatus::default() };
        };
        let status = self.run_limiter(&mut limiter, host);
        self.state
            .set_delayed_requests(limiter.held.count().saturating_sub(limiter.answered_pings));
        let is_needed = !limiter.bindings.is_empty() || limiter.held.front().is_some();
        self.limiter = (is_needed && self.stage == Stage::Serving).then_some(limiter);
        status
    }

    /// True while requests wait because of a limit. That they do says nothing about the client's
    /// being alive.
    #[must_use]
    pub fn is_delayed(&self) -> bool {
        self.limiter.as_ref().is_some_and(|limiter| limiter.is_delayed)
    }

    /// Ends the turn, so that the next request meets the rules of the new identities.
    pub(super) fn invalidate_limits(&mut self) {
        if self.selection != Selection::None {
            (self.selection, self.budget) = (Selection::Outdated, 0);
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
            limiter.unanswered_pings +=
                usize::from(header.is_ok_and(|it| it.op == OpCode::Ping.code()));
        }
        limiter.held.push(&bytes[..frames.consumed()], count);
        Ok(())
    }

    #[cold]
    fn select_rules(&mut self, host: &impl LimitHost) {
        let (now_ms, session) = (host.now_ms(), self.state.session());
        let client = Client { address: self.peer, session, identities: &self.identities };
        host.with_limits(|table| {
            let selected = table.select(&client);
            if selected.is_empty() && self.limiter.is_none() {
                return;
            }
            let new = || Box::new(Limiter::new(table.new_queue(), self.state.last_seen_ms(now_ms)));
            let limiter = self.limiter.get_or_insert_with(new);
            // A reload counts the sessions that are being served, and ends none for their number.
            let is_admitted = matches!(self.selection, Selection::Version(_))
                && limiter.excluded_until_ms.is_none();
            let mut old = core::mem::take(&mut limiter.bindings);
            for (rule, group) in selected {
                let mut binding = match old.iter().position(|it| it.is_for(&rule, &group)) {
                    Some(index) => old.swap_remove(index),
                    None => Binding::new(table, rule, group, now_ms),
                };
                binding.acquire_slot(table, session, is_admitted);
                limiter.bindings.push(binding);
            }
        });
    }

    fn run_limiter(&mut self, limiter: &mut Limiter, host: &mut impl LimitHost) -> LimitStatus {
        let (now_ms, timeout_ms) = (host.now_ms(), self.state.timeout_ms().into());
        self.check_exclusion(limiter, now_ms, host);
        let blocked = self.release_requests(limiter, now_ms, host).err();
        let retry_ms = if let Some(Blocked::Until(at_ms)) = blocked { Some(at_ms) } else { None };
        limiter.is_delayed = retry_ms.is_some() || limiter.is_delayed && blocked.is_some();
        let keep_alive_ms =
            limiter.is_delayed.then(|| limiter.keep_alive(timeout_ms, now_ms, host));
        // A large reply is paid off even while no request waits for that.
        let payment_ms = limiter.bindings.iter_mut().filter_map(|it| it.pay(now_ms)).min();
        for binding in &mut limiter.bindings {
            if let Some(kind) = binding.take_report(now_ms) {
                host.on_limit_event(LimitEvent::Exceeded(binding.rule(), kind));
            }
        }
        let is_paused = if blocked.is_none() {
            self.check_paused(host)
        } else {
            let is_paused = !limiter.is_delayed || limiter.held.is_full();
            let is_backpressured = is_paused && retry_ms.is_none() && !host.is_outbox_full();
            self.state.set_backpressured(is_backpressured, || now_ms);
            is_paused
        };
        let times = [retry_ms, keep_alive_ms, payment_ms, limiter.excluded_until_ms];
        LimitStatus {
            is_paused: is_paused || self.selection == Selection::Outdated,
            has_output: core::mem::take(&mut limiter.has_output),
            wake_ms: times.into_iter().flatten().min(),
        }
    }

    /// Ends a session whose requests have all been refused for one timeout. Its client could not
    /// release its locks.
    fn check_exclusion(&mut self, limiter: &mut Limiter, now_ms: i64, host: &mut impl LimitHost) {
        for binding in limiter.bindings.iter_mut().filter(|it| it.lacks_slot()) {
            host.with_limits(|table| binding.acquire_slot(table, self.state.session(), false));
        }
        let excluded = limiter.bindings.iter_mut().find_map(|it| Some((it.exclusion()?, it)));
        let first_ms = now_ms + i64::from(self.state.timeout_ms());
        let until_ms = limiter.excluded_until_ms.take().unwrap_or(first_ms);
        let Some((kind, binding)) = excluded else { return };
        if now_ms < until_ms {
            limiter.excluded_until_ms = Some(until_ms);
        } else {
            binding.record(kind);
            self.close_session(binding.rule(), "refused for one session timeout", host);
        }
    }

    fn close_session(&mut self, rule: &LimitRule, reason: &'static str, host: &mut impl LimitHost) {
        host.on_limit_event(LimitEvent::SessionClosed(rule, reason));
        self.stage = Stage::Closing;
        // Clients fail on a reply that they do not expect, unless it has the xid of a ping.
        let (conn, xid, op) = (self.state.id, ReplyHeader::PING_XID, OpCode::CloseSession);
        let (body, received_ms) = (Bytes::new(), host.now_ms());
        self.submit(ClientInput::Requested { conn, xid, op, body, received_ms }, host);
    }
}
