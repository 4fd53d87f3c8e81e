//! When to ping, when to abandon a server, and when the session may have expired.

use alloc::collections::{BTreeMap, VecDeque};

use wire::ReplyHeader;

#[derive(Debug, Default)]
pub(super) struct KeepAlive {
    /// The negotiated session timeout.
    pub(super) timeout_ms: i64,
    /// Send time of the newest answered message. The server renewed the session then or later.
    confirmed_ms: i64,
    last_reply_ms: i64,
    last_sent_ms: i64,
    /// Send times of unanswered pings, auth packets and SetWatches requests, by reserved xid.
    unnumbered_ms: BTreeMap<i32, VecDeque<i64>>,
}

impl KeepAlive {
    pub(super) fn new(timeout_ms: i32) -> KeepAlive {
        // Until a server grants the session, its deadline lies in the past.
        let timeout_ms = i64::from(timeout_ms);
        KeepAlive { timeout_ms, confirmed_ms: -timeout_ms, ..KeepAlive::default() }
    }

    /// Records the first message of a connection. Earlier ones will get no reply.
    pub(super) fn record_connect_request(&mut self, now_ms: i64) {
        self.unnumbered_ms.clear();
        self.last_sent_ms = now_ms;
    }

    /// Records the connect response. The deadlines have no meaning before the first one.
    pub(super) fn record_granted(&mut self, now_ms: i64, timeout_ms: i32) {
        self.timeout_ms = timeout_ms.into();
        self.confirmed_ms = self.last_sent_ms;
        self.last_reply_ms = now_ms;
    }

    pub(super) fn record_sent(&mut self, now_ms: i64, xid: i32) {
        if xid < 0 {
            self.unnumbered_ms.entry(xid).or_default().push_back(now_ms);
        }
        self.last_sent_ms = now_ms;
    }

    /// Records a reply. If its request has renewed the session, `sent_ms` is when that was sent.
    pub(super) fn record_reply(&mut self, now_ms: i64, sent_ms: Option<i64>) {
        self.last_reply_ms = now_ms;
        self.confirmed_ms = self.confirmed_ms.max(sent_ms.unwrap_or(i64::MIN));
    }

    /// Takes the send time of the oldest unanswered message with this reserved xid.
    pub(super) fn take_unnumbered(&mut self, xid: i32) -> Option<i64> {
        self.unnumbered_ms.get_mut(&xid)?.pop_front()
    }

    /// Returns when to abandon the server. As in the Java client, that is after two thirds of the
    /// timeout without a reply, which leaves a third to find another. A server that replies slowly
    /// is kept until the session may have expired.
    pub(super) fn read_deadline_ms(&self) -> i64 {
        (self.last_reply_ms + self.timeout_ms * 2 / 3).min(self.session_deadline_ms())
    }

    /// A ping is due when the client is idle, and when replies lag: a server that delays requests
    /// answers it out of order, which confirms the session.
    pub(super) fn ping_due_ms(&self) -> i64 {
        let is_lagging = self.last_reply_ms - self.confirmed_ms > self.timeout_ms / 3
            && self.unnumbered_ms.get(&ReplyHeader::PING_XID).is_none_or(VecDeque::is_empty);
        if is_lagging { self.last_reply_ms } else { self.last_sent_ms + self.timeout_ms / 3 }
    }

    /// Returns the earliest time at which the session can expire: the newest answered message may
    /// be the last that the server received.
    pub(super) fn session_deadline_ms(&self) -> i64 {
        self.confirmed_ms + self.timeout_ms
    }
}
