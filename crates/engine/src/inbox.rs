//! The core's input queue. It keeps the load that backpressure is based on up to date.

use std::sync::Arc;

use node::{Backpressure, Input, Load, PeerInput};
use parking_lot::Mutex;

/// An entry of the inbox.
pub enum Message<E> {
    /// An input for the core.
    Core(Input),
    /// A timer tick.
    Tick {
        /// The monotonic time of submission. The process may pause before the core handles the
        /// tick, and that pause must not expire sessions (C-031).
        mono_ms: i64,
    },
    /// An event for the [`Shell`](crate::Shell), in order with the core's inputs and effects.
    Shell(E),
}

impl<E> Message<E> {
    /// What this message adds to the requests in flight.
    #[must_use]
    pub fn load(&self) -> Load {
        if let Message::Core(Input::Client(input)) = self { input.load() } else { Load::default() }
    }
}

impl<E> From<PeerInput> for Message<E> {
    fn from(input: PeerInput) -> Message<E> {
        Message::Core(Input::Peer(input))
    }
}

/// The messages queued for the core. Backpressure bounds it.
pub struct Inbox<E> {
    /// Also excludes concurrent updates of `backpressure`.
    waiting: Mutex<Waiting<E>>,
    backpressure: Arc<Backpressure>,
}

struct Waiting<E> {
    messages: Vec<Message<E>>,
    load: Load,
    has_tick: bool,
}

impl<E> Inbox<E> {
    /// Creates an empty inbox, which adds its messages to this load.
    #[must_use]
    pub fn new(backpressure: Arc<Backpressure>) -> Inbox<E> {
        let waiting = Waiting { messages: Vec::new(), load: Load::default(), has_tick: false };
        Inbox { waiting: Mutex::new(waiting), backpressure }
    }

    /// Queues messages.
    pub fn put(&self, messages: impl IntoIterator<Item = Message<E>>) {
        let mut waiting = self.waiting.lock();
        let before = waiting.messages.len();
        waiting.messages.extend(messages);

        // The load is updated under the lock, or a concurrent `update_load` could overwrite it.
        let added = waiting.messages[before..].iter().map(Message::load);
        let added = added.fold(Load::default(), |sum, load| sum + load);
        waiting.load = waiting.load + added;
        self.backpressure.set_load(self.backpressure.load() + added);
    }

    /// Queues a tick unless one is waiting, so that the core sees a pause as a single gap between
    /// ticks.
    pub fn put_tick(&self, mono_ms: i64) {
        let mut waiting = self.waiting.lock();
        if !waiting.has_tick {
            waiting.has_tick = true;
            waiting.messages.push(Message::Tick { mono_ms });
        }
    }

    /// True if no message is queued.
    pub fn is_empty(&self) -> bool {
        self.waiting.lock().messages.is_empty()
    }

    /// Swaps the queued messages with an empty vector and returns their load. That load stays in
    /// flight until the next [`Inbox::update_load`].
    pub(crate) fn take(&self, messages: &mut Vec<Message<E>>) -> Load {
        debug_assert!(messages.is_empty(), "messages of the last turn return to the inbox");

        let mut waiting = self.waiting.lock();
        std::mem::swap(messages, &mut waiting.messages);
        waiting.has_tick = false;
        std::mem::take(&mut waiting.load)
    }

    /// Sets the load to `elsewhere` plus the queued load. Returns true if that ends an overload.
    pub(crate) fn update_load(&self, elsewhere: Load) -> bool {
        let waiting = self.waiting.lock();
        let was_overloaded = self.backpressure.is_overloaded();
        self.backpressure.set_load(elsewhere + waiting.load);
        was_overloaded && !self.backpressure.is_overloaded()
    }
}

#[cfg(test)]
mod tests {
    use node::{ClientInput, LoadLimits};
    use tree::ConnId;
    use wire::OpCode;

    use super::*;

    fn request(bytes: usize) -> Message<()> {
        let (conn, op, body) = (ConnId(1), OpCode::SetData, vec![0; bytes].into());
        Message::Core(Input::Client(ClientInput::Requested {
            conn,
            xid: 1,
            op,
            body,
            offset: 0,
            received_ms: 0,
            reserved_bytes: 0,
        }))
    }

    #[test]
    fn request_counts_as_in_flight_until_load_is_updated() {
        let backpressure = Arc::new(Backpressure::new(LoadLimits::UNLIMITED));
        let (inbox, mut messages) = (Inbox::new(backpressure.clone()), Vec::new());
        inbox.put([request(10), request(20)]);
        (0..2).for_each(|mono_ms| inbox.put_tick(mono_ms));
        assert_eq!(inbox.take(&mut messages), Load { requests: 2, bytes: 30 });
        assert_eq!((messages.len(), inbox.is_empty()), (3, true));
        // A request that arrives meanwhile is counted once.
        inbox.put([request(5)]);
        assert_eq!(backpressure.load(), Load { requests: 3, bytes: 35 });
        inbox.update_load(Load { requests: 1, bytes: 20 });
        assert_eq!(backpressure.load(), Load { requests: 2, bytes: 25 });
    }
}
