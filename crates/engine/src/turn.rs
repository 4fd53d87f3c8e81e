//! One turn of the core: it handles the inbox as one batch, proposes, applies what is committed,
//! and updates backpressure.
//!
//! The shell calls [`Engine::handle_inbox`], which takes the replica's read lock, and then
//! [`Engine::apply`], which takes its write lock. Other threads may run in between.

use std::sync::Arc;

use base::Now;
use node::{ClientInput, Context, Effect, Input, Load, PeerInput, ServerCore, Sink, zab};
use tree::Tree;
use wire::path;

use crate::inbox::{Inbox, Message};
use crate::shared::Shared;

/// Number of prepared transactions that are passed to an idle disk early, so that the disk works
/// while the rest of the batch is prepared.
const EARLY_APPEND_TXNS: usize = 64;

/// What a turn needs from the server or the simulator.
pub trait Shell: Sink {
    /// The shell's own messages in the inbox.
    type Event;

    /// Handles such a message, after all earlier effects have been executed. It may become an input.
    fn handle_event(&mut self, event: Self::Event) -> Option<Input>;

    /// Executes an effect of the core.
    fn execute(&mut self, effect: Effect, core: &ServerCore);

    /// Called when the bytes in flight have fallen to their hard limit.
    fn on_overload_ended(&mut self) {}

    /// Called before the core handles an input, for metrics.
    fn on_input(&mut self, _input: &Input) {}
}

/// The core of a server, and the state of its turns.
pub struct Engine<E> {
    /// The request processor.
    pub core: ServerCore,
    shared: Arc<Shared>,
    /// The spare vector that is swapped with the inbox's for each batch.
    messages: Vec<Message<E>>,
}

impl<E> Engine<E> {
    pub(crate) fn new(core: ServerCore, shared: Arc<Shared>) -> Engine<E> {
        Engine { core, shared, messages: Vec::new() }
    }

    /// The state that this engine shares with the other steps of the server.
    #[must_use]
    pub fn shared(&self) -> &Arc<Shared> {
        &self.shared
    }

    /// Passes the queued messages to the core, and executes its effects. Returns their load.
    pub fn handle_inbox(
        &mut self,
        inbox: &Inbox<E>,
        now: Now,
        shell: &mut impl Shell<Event = E>,
    ) -> Load {
        let core = &mut self.core;
        let shared = &*self.shared;
        let load = inbox.take(&mut self.messages);

        let replica = shared.replica.read();
        if shared.directory.take_progress() {
            let progress = Input::Peer(PeerInput::Zab(zab::Input::DiskProgress));
            core.handle(&mut Context { replica: &replica, now, sink: shell }, progress);
        }

        let mut rest = self.messages.drain(..);
        for index in 0.. {
            if index % Tree::PREFETCH_MAX == 0 {
                prefetch(&replica.tree, rest.as_slice());
            }
            if core.prepared() >= EARLY_APPEND_TXNS && is_disk_idle(shared) {
                flush(core, now, shell);
            }

            let (input, now) = match rest.next() {
                Some(Message::Core(input)) => (input, now),
                Some(Message::Tick { mono_ms }) => {
                    let now = Now { mono_ms, ..now };
                    if shared.is_log_queue_full() {
                        let full = Input::Peer(PeerInput::Zab(zab::Input::LogQueueFull));
                        core.handle(&mut Context { replica: &replica, now, sink: shell }, full);
                    }
                    (Input::Tick, now)
                }
                Some(Message::Shell(event)) => {
                    // The event may admit a new link, which must not get the previous link's
                    // packets.
                    flush(core, now, shell);
                    let Some(input) = shell.handle_event(event) else { continue };
                    (input, now)
                }
                None => break,
            };

            shell.on_input(&input);
            core.handle(&mut Context { replica: &replica, now, sink: shell }, input);
        }

        drop(replica);
        flush(core, now, shell);
        load
    }

    /// Applies the committed transactions, and executes the effects of that.
    pub fn apply(&mut self, now: Now, shell: &mut impl Shell<Event = E>) {
        while self.core.has_committed() {
            let mut replica = self.shared.replica.write();
            self.core.apply(&mut Context { replica: &mut replica, now, sink: shell });
            drop(replica);

            if self.core.has_waiting() {
                let replica = self.shared.replica.read();
                self.core.start_waiting(&mut Context { replica: &replica, now, sink: shell });
            }

            flush(&mut self.core, now, shell);
        }
    }

    /// Ends a turn: publishes the load.
    pub fn update_backpressure(&mut self, inbox: &Inbox<E>, shell: &mut impl Shell<Event = E>) {
        self.shared.backpressure.set_waiting(self.core.waiting());

        let longest_value_bytes = self.shared.replica.read().tree.longest_value_bytes();
        self.shared.backpressure.set_longest_value_bytes(longest_value_bytes);

        let unsynced_bytes = self.shared.disk_queue.lock().bytes();
        self.core.set_log_behind(self.shared.backpressure.is_overloaded_by(unsynced_bytes));

        // A transaction can commit before this server has logged it, so the disk queue can grow
        // while the core has little in flight.
        let load = self.core.load();
        let bytes = load.bytes.max(unsynced_bytes);
        if inbox.update_load(Load { bytes, ..load }) {
            shell.on_overload_ended();
        }
    }
}

/// Proposes the prepared transactions, and executes all effects.
fn flush(core: &mut ServerCore, now: Now, shell: &mut impl Shell) {
    core.propose(now);
    while let Some(effect) = core.poll_effect() {
        shell.execute(effect, core);
    }
}

fn is_disk_idle(shared: &Shared) -> bool {
    let queue = shared.disk_queue.lock();
    queue.is_worker_waiting && queue.peek().is_none()
}

/// Prefetches the znodes of the next writes. Reads queued after them run later and are skipped.
fn prefetch<E>(tree: &Tree, messages: &[Message<E>]) {
    tree.prefetch(messages.iter().take(Tree::PREFETCH_MAX).filter_map(|message| {
        let Message::Core(Input::Client(ClientInput::Requested { op, body, .. })) = message else {
            return None;
        };
        path::leading(body).filter(|_| op.is_write())
    }));
}
