//! The driver's input queue, and the in-flight totals that backpressure is based on.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use node::{Input, LogPosition, PeerInput, PeerMessage};
use parking_lot::Mutex;

use crate::connection_handle::ConnectionHandle;
use crate::ensemble::Link;

/// An input for the driver.
pub(crate) enum Message {
    /// A client connection was accepted.
    Opened(Arc<ConnectionHandle>),
    /// An input from a client connection.
    Input(Input),
    /// An input from another member, or the result of a member's disk operation.
    Peer(PeerInput),
    /// A learner has connected on this link, and this is its first packet.
    LearnerConnected(Arc<Link>, PeerMessage),
    /// The log is durable up to this position.
    Persisted(LogPosition),
    /// A timer tick.
    Tick {
        /// The monotonic time of submission. The process may pause before the core handles the
        /// tick, and that pause must not expire sessions (C-031).
        mono_ms: i64,
    },
}

impl Message {
    pub(crate) fn load(&self) -> Load {
        match self {
            Message::Input(Input::Requested { body, .. }) => {
                Load { requests: 1, bytes: body.len() }
            }
            Message::Input(_)
            | Message::Peer(_)
            | Message::LearnerConnected(..)
            | Message::Opened(_)
            | Message::Persisted(_)
            | Message::Tick { .. } => Load::default(),
        }
    }
}

/// A number of requests and their total size.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Load {
    pub(crate) requests: usize,
    pub(crate) bytes: usize,
}

impl Load {
    pub(crate) fn add(&mut self, other: Load) {
        self.requests += other.requests;
        self.bytes += other.bytes;
    }
}

/// The messages queued for the core, and the total load of requests from submission to reply.
///
/// Reads that are served directly never pass through the inbox and are not counted.
#[derive(Default)]
pub(crate) struct Inbox {
    waiting: Mutex<Waiting>,
    /// The in-flight totals, readable without the lock. They are written only under the lock, so
    /// that no update is lost or counted twice.
    requests: AtomicUsize,
    bytes: AtomicUsize,
}

#[derive(Default)]
struct Waiting {
    messages: Vec<Message>,
    load: Load,
}

impl Inbox {
    pub(crate) fn put(&self, messages: impl IntoIterator<Item = Message>) {
        let mut waiting = self.waiting.lock();
        let before = waiting.messages.len();
        waiting.messages.extend(messages);
        let mut fresh = Load::default();
        waiting.messages[before..].iter().for_each(|message| fresh.add(message.load()));
        waiting.load.add(fresh);
        fresh.add(self.in_flight());
        self.set(fresh);
    }

    /// Swaps the queued messages with an empty vector and returns their load. That load stays in
    /// flight until the next [`Inbox::update_load`].
    pub(crate) fn take(&self, messages: &mut Vec<Message>) -> Load {
        let mut waiting = self.waiting.lock();
        std::mem::swap(messages, &mut waiting.messages);
        std::mem::take(&mut waiting.load)
    }

    /// Sets the in-flight load to `elsewhere` plus the queued load. Returns the previous total.
    pub(crate) fn update_load(&self, mut elsewhere: Load) -> Load {
        let waiting = self.waiting.lock();
        let before = self.in_flight();
        elsewhere.add(waiting.load);
        self.set(elsewhere);
        before
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.lock().messages.is_empty()
    }

    pub(crate) fn in_flight(&self) -> Load {
        Load {
            requests: self.requests.load(Ordering::SeqCst),
            bytes: self.bytes.load(Ordering::SeqCst),
        }
    }

    fn set(&self, load: Load) {
        self.requests.store(load.requests, Ordering::SeqCst);
        self.bytes.store(load.bytes, Ordering::SeqCst);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use tree::ConnId;
    use wire::OpCode;

    fn request(bytes: usize) -> Message {
        let (conn, op) = (ConnId(1), OpCode::SetData);
        let body = Bytes::from(vec![0; bytes]);
        Message::Input(Input::Requested { conn, xid: 1, op, body, received_ms: 0 })
    }

    #[test]
    fn request_counts_as_in_flight_until_load_is_updated() {
        let inbox = Inbox::default();
        inbox.put([request(10), Message::Tick { mono_ms: 0 }, request(20)]);
        assert_eq!(inbox.in_flight(), Load { requests: 2, bytes: 30 });
        let mut messages = Vec::new();
        assert_eq!(inbox.take(&mut messages), Load { requests: 2, bytes: 30 });
        assert_eq!((messages.len(), inbox.is_empty()), (3, true));
        // A request that arrives meanwhile is counted once.
        inbox.put([request(5)]);
        assert_eq!(inbox.in_flight(), Load { requests: 3, bytes: 35 });
        inbox.update_load(Load { requests: 1, bytes: 20 });
        assert_eq!(inbox.in_flight(), Load { requests: 2, bytes: 25 });
    }
}
