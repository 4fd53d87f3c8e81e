//! The server's side of a turn: writes the core's output to outboxes, links and the disk queue.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use base::{Now, ServerId};
use engine::Shell;
use metrics::{Counter, Recorder};
use node::{DiskOp, Effect, Input, PeerInput, PeerMessage, ServerCore, ServerMode, Sink};
use parking_lot::Mutex;
use tree::ConnId;

use super::completions::Completions;
use super::links::PeerLinks;
use super::quorum_metrics::{EffectContext, QuorumMetrics};
use super::sessions::{Directory, LogTimes, Observation, WriterTracker};
use super::state_log::StateLog;
use super::turn_metrics::TurnMetrics;
use crate::audit::Tracker;
use crate::driver::{Driver, Event};
use crate::net::connection_handle::ConnectionHandle;
use crate::net::link::Link;
use crate::trace::Client;

/// The connections by id. Clients cannot choose the ids, so a fixed hash seed is safe.
pub(crate) type Connections = HashMap<ConnId, Arc<ConnectionHandle>, foldhash::fast::FixedState>;

/// Initial capacity of an empty buffer: enough for a short reply or one watch event, which a single
/// change may send to all clients.
const INITIAL_CAPACITY: usize = 128;

/// What the engine sees of the server during one turn.
pub(crate) struct DriverShell<'d> {
    pub(crate) driver: &'d Driver,
    pub(crate) now: Now,
    pub(crate) clients: &'d mut Connections,
    pub(crate) sessions: &'d mut Directory,
    pub(crate) writers: &'d mut WriterTracker,
    pub(crate) log_times: &'d mut LogTimes,
    pub(crate) completions: &'d mut Completions,
    /// The link of the latest forwarded request, which spares the next one the table's lock. Any
    /// other effect or event may replace a link, and so empties this.
    pub(crate) used_link: Option<Arc<Link>>,
    pub(crate) recorder: &'d Recorder,
    pub(crate) quorum_metrics: &'d mut QuorumMetrics,
    pub(crate) turn: TurnMetrics<'d>,
    pub(crate) state_log: &'d mut StateLog,
    pub(crate) audit: Option<&'d Mutex<Tracker>>,
    /// Connections with new output to flush, each listed once.
    pub(crate) dirty: &'d mut Vec<Arc<ConnectionHandle>>,
    /// True while a trace runs.
    pub(crate) is_traced: bool,
    /// What the traces have yet to record. Empty between turns.
    pub(crate) observations: &'d mut Vec<(Client, Observation)>,
}

impl DriverShell<'_> {
    pub(super) fn append_untraced(&mut self, conn: ConnId, write: &mut dyn FnMut(&mut Vec<u8>)) {
        let Some(client) = self.clients.get(&conn) else { return };
        let mut outbox = client.outbox.lock();

        // The response to a handshake has no reply header, so it is appended raw.
        let was_open = if client.state.is_established() {
            outbox.append(self.recorder, |out| {
                if out.is_empty() {
                    out.reserve(INITIAL_CAPACITY);
                }
                write(out);
            })
        } else {
            outbox.append_raw(self.recorder, write)
        };

        if was_open && !std::mem::replace(&mut outbox.is_dirty, true) {
            self.dirty.push(client.clone());
        }
    }

    pub(super) fn append_reads_untraced(
        &mut self,
        conn: ConnId,
        is_forced: bool,
        write: &mut dyn FnMut(&mut Vec<u8>) -> Option<node::ReplyTail>,
    ) -> bool {
        let Some(client) = self.clients.get(&conn) else { return true };
        let mut outbox = client.outbox.lock();

        let was_open = if !outbox.is_at_share(0) {
            outbox.append_within_share(self.recorder, write)
        } else if is_forced {
            outbox.append_reads(self.recorder, write)
        } else {
            return false;
        };

        if was_open && !std::mem::replace(&mut outbox.is_dirty, true) {
            self.dirty.push(client.clone());
        }
        true
    }

    fn send_on_used_link(&mut self, to: ServerId, message: &PeerMessage) {
        let Some(links) = &self.driver.links else { return };
        if self.used_link.as_ref().is_none_or(|link| link.peer != to) {
            self.used_link = links.link_to(to);
        }

        if let Some(link) = &self.used_link {
            link.append(|out| message.write(links.me, out));
        }
    }

    /// Updates the copies of the core's state that tasks read without the driver's lock.
    fn publish_state(&self, effect: &Effect, core: &ServerCore, links: &PeerLinks) {
        if matches!(effect, Effect::StartElection(_) | Effect::StartServing(..)) {
            self.driver.mode.send_replace(core.mode());
            let follows = matches!(effect, Effect::StartServing(ServerMode::Following, _));
            links.followed.send_replace(core.leader().filter(|_| follows));
        }

        if matches!(effect, Effect::Notify(..) | Effect::Disk(DiskOp::SaveIdentity(_))) {
            *links.identity.lock() = core.identity_report();
        } else if let Effect::Disk(DiskOp::SaveSecret(record)) = effect {
            *self.driver.secret.lock() = Some(record.secret);
        }
    }
}

impl Shell for DriverShell<'_> {
    type Event = Event;

    fn handle_event(&mut self, event: Event) -> Option<Input> {
        self.used_link = None;

        match event {
            Event::Opened(client) => {
                // The task may have paused for backpressure that ended before it was registered
                // here.
                client.waker.wake();
                tracing::debug!(peer = %client.peer, "connection accepted");
                self.clients.insert(client.state.id, client);
                None
            }
            Event::LearnerConnected(link, message) => {
                let is_admitted = self.driver.links.as_ref()?.admit(&link);
                is_admitted.then(|| Input::Peer(PeerInput::Message(link.peer, message)))
            }
            Event::Probe(reply) => {
                // The receiver is gone if the server is stopping.
                let _ = reply.send(());
                None
            }
        }
    }

    fn execute(&mut self, effect: Effect, core: &ServerCore) {
        // Most effects of a learner are these, and they concern neither the log nor the metrics.
        if let Effect::Send(to, message @ PeerMessage::Request(_)) = &effect {
            self.send_on_used_link(*to, message);
            return;
        }
        self.used_link = None;

        let driver = self.driver;
        let now_ms = self.now.mono_ms;
        if let Some(links) = &driver.links {
            self.publish_state(&effect, core, links);
            self.state_log.record(&effect, links.me, core, now_ms);
            let cx = EffectContext { now_ms, core, links, recorder: self.recorder };
            self.quorum_metrics.record_effect(&effect, &cx);
        }

        match (effect, &driver.links) {
            (Effect::Append(append), _) => {
                self.log_times.appended.record(append.position.zxid, driver.clock.mono_ms());
                self.recorder.add(Counter::SyncProcessorRequestQueued, append.entries.len() as u64);
                driver.log.update(|queue| queue.push_append(append, now_ms));
            }
            (Effect::Disk(op), _) => driver.log.update(|queue| queue.push_op(op)),
            (Effect::RestoreEnded(outcome), _) => driver.restore.report(outcome),
            // The tree may be large. If no thread starts, it is freed here.
            (Effect::DropTree(tree), _) => drop(std::thread::Builder::new().spawn(|| drop(tree))),
            (effect, Some(links)) => links.execute(effect),
            (_, None) => unreachable!("a standalone server has no peers"),
        }
    }

    fn on_overload_ended(&mut self) {
        self.driver.memory.input.release_kept();
    }

    fn on_input(&mut self, input: &Input) {
        self.turn.record_input(input);
        self.track_clients(input);

        if let Some(links) = &self.driver.links {
            if matches!(input, Input::Tick) {
                self.driver.ticked_at_ms.store(self.now.mono_ms, Ordering::Relaxed);
            }
            self.quorum_metrics.record_input(input, links.me, self.now, self.recorder);
        }
    }
}

impl Sink for DriverShell<'_> {
    fn append(&mut self, conn: ConnId, write: &mut dyn FnMut(&mut Vec<u8>)) {
        if self.is_traced {
            self.append_traced(conn, write);
        } else {
            self.append_untraced(conn, write);
        }
    }

    fn append_reads(
        &mut self,
        conn: ConnId,
        is_forced: bool,
        write: &mut dyn FnMut(&mut Vec<u8>) -> Option<node::ReplyTail>,
    ) -> bool {
        if self.is_traced {
            self.append_reads_traced(conn, is_forced, write)
        } else {
            self.append_reads_untraced(conn, is_forced, write)
        }
    }

    fn on_established(&mut self, conn: ConnId) {
        if let Some(client) = self.clients.get(&conn) {
            let session = client.state.session();
            let timeout_ms = client.state.timeout_ms();
            tracing::debug!(peer = %client.peer, %session, timeout_ms, "session established");

            self.sessions.handle_established(client);
            client.waker.wake();
        }

        if self.is_traced {
            self.observe_established(conn);
        }
    }

    fn flush(&mut self, conn: ConnId) {
        if let Some(client) = self.clients.get(&conn)
            && !std::mem::replace(&mut client.outbox.lock().is_dirty, true)
        {
            self.dirty.push(client.clone());
        }
    }

    fn on_disconnected(&mut self, conn: ConnId) {
        // The completions of a connection that is no longer in `clients` would not be counted.
        self.record_completions();

        if let Some(client) = self.clients.remove(&conn) {
            tracing::debug!(peer = %client.peer, "connection closed");
            if self.is_traced {
                self.observe_disconnected(&client);
            }
            self.writers.handle_disconnected(&client, self.sessions);
            self.sessions.handle_disconnected(&client);
            self.recorder.add(Counter::StaleReplies, client.state.gate.in_flight() as u64);
        }
    }

    fn close(&mut self, conn: ConnId) {
        let Some(client) = self.clients.get(&conn) else { return };
        client.outbox.lock().close();
        self.flush(conn);
    }
}
