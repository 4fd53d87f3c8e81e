//! A connection's own task: reads frames, answers reads beside the writer, hands on the rest.

use std::future::Future;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use node::Input;
use rustix::io::ioctl_fionread;
use tokio::io::{AsyncRead, ReadBuf};
use tokio::net::tcp::OwnedReadHalf;
use tokio::time::{Sleep, sleep};
use wire::{Id, Limits};

use crate::client::Client;
use crate::hub::Hub;
use crate::inbox::Message;
use crate::memory::{Claim, Part, USUAL_BYTES};
use crate::metrics::{Counter, Recorder};
use crate::outbox::Flushed;
use crate::words_desk::WordsDesk;

/// How large the buffer is that sockets are read into.
const SCRATCH_BYTES: usize = 64 << 10;

/// Requests of one connection that may be under way at once; beyond, it is not read.
const UNDER_WAY_MAX: usize = 4096;

/// Reads of one connection that may wait behind its writes: nobody knows how long the replies will
/// be, and all of them come at once.
pub(crate) const READS_BEHIND_MAX: usize = 128;

/// Past this many bytes, what was posted does not wait for others.
const POSTED_BYTES_MAX: usize = 1 << 20;

/// What a connection may cost before the others on its thread get their turn.
const TURN_COST_MAX: usize = 512;

/// Bytes, in or out, that cost as much as a request does by itself.
const COST_BYTES: usize = 2 << 10;

/// What a request costs with so many bytes, or a read of the socket.
pub(crate) fn cost(bytes: usize) -> usize {
    1 + bytes / COST_BYTES
}

/// What every connection's task needs.
pub(crate) struct Service {
    pub(crate) hub: Arc<Hub>,
    pub(crate) schemes: tree::Authenticator,
    /// See [`crate::config::Access::ensemble_names`].
    pub(crate) ensemble_names: Option<Vec<String>>,
    pub(crate) skip_acl: bool,
    pub(crate) limits: Limits,
    pub(crate) words: WordsDesk,
}

/// What one I/O thread lends to the connections that it runs.
pub(crate) struct Desk {
    /// Where every read of a socket goes first: an idle connection holds no buffer.
    pub(crate) scratch: Vec<u8>,
    /// What the connection whose turn it is may still cost.
    pub(crate) left: usize,
    /// What the brain is to be told once all have had their turn whose requests came together.
    outgoing: Vec<Message>,
    outgoing_bytes: usize,
    /// What has come since this thread last saw to memory.
    unmeasured_bytes: usize,
    /// Wakes the thread's courier.
    courier: Option<Waker>,
    pub(crate) recorder: Recorder,
}

impl Desk {
    pub(crate) fn new(recorder: Recorder) -> Desk {
        Desk {
            scratch: vec![0; SCRATCH_BYTES],
            left: 0,
            outgoing: Vec::new(),
            outgoing_bytes: 0,
            unmeasured_bytes: 0,
            courier: None,
            recorder,
        }
    }

    /// Leaves a message for the courier, who takes all that there are to the brain at once: it
    /// stands in the queue of tasks behind those that were woken before. Much is delivered at once,
    /// for back-pressure to see it.
    pub(crate) fn post(&mut self, hub: &Hub, message: Message) {
        if self.outgoing.is_empty()
            && let Some(courier) = &self.courier
        {
            courier.wake_by_ref();
        }
        self.outgoing_bytes += message.load().bytes;
        self.outgoing.push(message);
        if self.outgoing_bytes > POSTED_BYTES_MAX {
            self.deliver(hub);
        }
    }

    /// Takes all that was posted to the brain.
    pub(crate) fn deliver(&mut self, hub: &Hub) {
        if !self.outgoing.is_empty() {
            self.outgoing_bytes = 0;
            hub.tell(self.outgoing.drain(..));
        }
    }

    /// The courier's turn.
    pub(crate) fn poll_courier(&mut self, cx: &mut Context<'_>, hub: &Hub) {
        self.courier = Some(cx.waker().clone());
        self.deliver(hub);
    }

    fn note_received(&mut self, hub: &Hub, bytes: usize) {
        self.recorder.add(Counter::BytesReceivedCount, bytes as u64);
        self.spend(cost(bytes));
        self.unmeasured_bytes += bytes;
        if self.unmeasured_bytes > Part::UNMEASURED.bytes() {
            self.unmeasured_bytes = 0;
            hub.see_to_memory();
        }
    }

    pub(crate) fn spend(&mut self, cost: usize) {
        self.left = self.left.saturating_sub(cost);
    }
}

/// How long the client of a connection that is ending may take nothing of its last replies.
const FAREWELL: Duration = Duration::from_secs(2);

/// So much of a handshake is kept while the rest is awaited; clients send 49 bytes.
const HANDSHAKE_BYTES_MAX: usize = 1 << 10;

/// What a client may not make the server keep.
#[derive(Clone, Copy, Debug, thiserror::Error)]
enum Excess {
    #[error("no handshake is so long")]
    Handshake,
    #[error("a long request has come in part and does not go on, while others wait for the room")]
    Unfinished,
}

/// How far the connection has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// Nothing has come yet: a handshake, or a four-letter word.
    Fresh,
    /// The handshake is with the brain; what the client sends meanwhile stays where it is.
    Connecting,
    /// Requests are taken.
    Serving,
    /// Nothing more is read; the connection ends when all is sent.
    Ending,
}

/// The state of a connection's task.
pub(crate) struct Connection {
    pub(crate) service: Arc<Service>,
    pub(crate) client: Arc<Client>,
    socket: OwnedReadHalf,
    pub(crate) stage: Stage,
    /// What has come and was not taken at once: part of a frame, or more than there was room for.
    kept: Vec<u8>,
    /// Room for the frame that it begins with, if that is long.
    claim: Option<Box<Claim>>,
    /// How much of it has been taken since.
    taken: usize,
    /// Whether there may be whole frames in it.
    pub(crate) has_more: bool,
    /// Reads handed to the brain since nothing was under way.
    pub(crate) reads_behind: usize,
    pub(crate) identities: Arc<[Id<'static>]>,
    /// Set once the connection is ending and its socket full.
    farewell: Option<Pin<Box<Sleep>>>,
}

impl Connection {
    pub(crate) fn new(
        service: Arc<Service>,
        client: Arc<Client>,
        socket: OwnedReadHalf,
    ) -> Connection {
        let ip = client.peer.ip().to_string();
        service.hub.tell([Message::Opened(client.clone())]);
        Connection {
            claim: None,
            service,
            client,
            socket,
            stage: Stage::Fresh,
            kept: Vec::new(),
            taken: 0,
            has_more: false,
            reads_behind: 0,
            identities: Arc::from([Id::new("ip", ip)]),
            farewell: None,
        }
    }

    /// Whether the client has not said yet who it is.
    pub(crate) fn is_fresh(&self) -> bool {
        self.stage == Stage::Fresh
    }

    /// Drives the connection as far as it goes without waiting; ready once it has ended.
    pub(crate) fn poll(&mut self, cx: &mut Context<'_>, desk: &mut Desk) -> Poll<()> {
        self.client.waker.register(cx.waker());
        self.service.hub.see_to_arrears();
        desk.left = TURN_COST_MAX;
        while desk.left > 0 {
            if ready!(self.poll_flush(cx)) == Flushed::Ended {
                return Poll::Ready(());
            }
            if self.stage == Stage::Connecting && self.client.is_established() {
                self.stage = Stage::Serving;
                self.has_more = true;
            }
            if self.is_held_up() {
                return Poll::Pending;
            }
            if self.has_more {
                self.take_kept(desk);
            } else if !ready!(self.poll_read(cx, desk)) {
                return Poll::Ready(());
            }
        }
        if ready!(self.poll_flush(cx)) == Flushed::Ended {
            return Poll::Ready(());
        }
        // Sockets are looked at before the connection goes on: nobody waits behind it for long.
        let _ = pin!(tokio::task::yield_now()).poll(cx);
        Poll::Pending
    }

    /// Sends what is there; pending while the socket is full and nothing else can be done.
    fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<Flushed> {
        let mut outbox = self.client.outbox.lock();
        loop {
            let before = outbox.unsent_bytes();
            let flushed = outbox.flush();
            if flushed != Flushed::Blocked {
                return Poll::Ready(flushed);
            }
            if outbox.unsent_bytes() < before {
                // Who takes replies is there, though what it says may have to wait.
                self.client.heard_ms.store(self.service.hub.clock.mono_ms(), Ordering::Relaxed);
                self.farewell = None;
            }
            let Some(socket) = outbox.socket() else { return Poll::Ready(Flushed::Ended) };
            if socket.as_ref().poll_write_ready(cx).is_pending() {
                break;
            }
        }
        if outbox.is_open() {
            if outbox.is_full() {
                // It is the client's own doing now.
                self.hold_back(false);
                drop(outbox);
                return self.poll_stalled(cx).map(|()| Flushed::Ended);
            }
            return Poll::Ready(Flushed::Blocked);
        }
        // The connection is ending, and its client does not take what is left.
        (self.claim, self.kept, self.taken) = (None, Vec::new(), 0);
        let farewell = self.farewell.get_or_insert_with(|| Box::pin(sleep(FAREWELL)));
        ready!(farewell.as_mut().poll(cx));
        outbox.abort();
        Poll::Ready(Flushed::Ended)
    }

    /// Whether nothing may be taken from the client now; then whoever changes that wakes the task.
    fn is_held_up(&self) -> bool {
        if self.may_take() {
            if self.client.is_paused.load(Ordering::Relaxed) {
                self.client.is_paused.store(false, Ordering::SeqCst);
            }
            self.hold_back(false);
            return false;
        }
        // Whoever changes that looks at the flag; what changed before it was set is seen now.
        self.client.is_paused.store(true, Ordering::SeqCst);
        self.hold_back(self.stage == Stage::Serving && !self.client.outbox.lock().is_full());
        if self.may_take() {
            self.hold_back(false);
            return false;
        }
        true
    }

    /// Notes whether the client is kept from being heard. Once it is not, it has all of its time again.
    fn hold_back(&self, is_held_back: bool) {
        let client = &self.client;
        if client.is_held_back.load(Ordering::Relaxed) != is_held_back {
            client.heard_ms.store(self.service.hub.clock.mono_ms(), Ordering::Relaxed);
            client.is_held_back.store(is_held_back, Ordering::Release);
        }
    }

    /// Whether there is room for another request.
    pub(crate) fn may_take(&self) -> bool {
        let is_ready = match self.stage {
            Stage::Fresh => true,
            Stage::Serving => self.has_room(),
            Stage::Connecting | Stage::Ending => false,
        };
        is_ready && !self.service.hub.is_overloaded() && !self.client.outbox.lock().is_full()
    }

    fn has_room(&self) -> bool {
        let under_way = self.client.gate.under_way();
        under_way == 0
            || under_way < UNDER_WAY_MAX
                && self.reads_behind < READS_BEHIND_MAX
                && self.service.hub.memory.arrears.has_room_for(self.reads_behind)
                && !self.service.hub.is_crowded()
    }

    /// Reads what has come; ready with false if there will be nothing more.
    fn poll_read(&mut self, cx: &mut Context<'_>, desk: &mut Desk) -> Poll<bool> {
        let room = ready!(self.poll_room(cx));
        let mut buffer = ReadBuf::new(&mut desk.scratch[..room]);
        let Poll::Ready(polled) = Pin::new(&mut self.socket).poll_read(cx, &mut buffer) else {
            return self.poll_stalled(cx).map(|()| false);
        };
        let len = buffer.filled().len();
        if polled.is_err() || len == 0 {
            desk.recorder.add(Counter::ConnectionDropCount, u64::from(polled.is_ok()));
            return Poll::Ready(false);
        }
        self.client.heard_ms.store(self.service.hub.clock.mono_ms(), Ordering::Relaxed);
        desk.note_received(&self.service.hub, len);
        if self.kept.is_empty() {
            let scratch = std::mem::take(&mut desk.scratch);
            let taken = self.take(&scratch[..len], desk);
            self.kept.extend_from_slice(&scratch[taken..len]);
            desk.scratch = scratch;
        } else {
            self.kept.extend_from_slice(&desk.scratch[..len]);
            self.take_kept(desk);
        }
        if self.is_fresh() && self.kept.len() > HANDSHAKE_BYTES_MAX {
            self.refuse(&Excess::Handshake);
        }
        Poll::Ready(true)
    }

    /// Lets go of what was taken, and waits for room if the rest is the begin of a long frame. Ready with how many bytes may be read.
    fn poll_room(&mut self, cx: &mut Context<'_>) -> Poll<usize> {
        if self.taken > 0 {
            self.kept = self.kept.split_off(std::mem::take(&mut self.taken));
        }
        let intake = &self.service.hub.memory.intake;
        if self.kept.len() <= USUAL_BYTES {
            return Poll::Ready(if intake.is_full() { USUAL_BYTES } else { SCRATCH_BYTES });
        }
        let len = self.kept.first_chunk().map_or(0, |len| u32::from_be_bytes(*len));
        self.service.hub.memory.arrears.note_length(len as usize);
        let missing = (size_of::<u32>() + len as usize).saturating_sub(self.kept.len());
        let is_there = || ioctl_fionread(self.socket.as_ref()).is_ok_and(|it| it >= missing as u64);
        if self.claim.is_none()
            && (1..=SCRATCH_BYTES).contains(&missing)
            && intake.is_full()
            && is_there()
        {
            // It is taken in the same breath.
            return Poll::Ready(missing);
        }
        let claim = self.claim.get_or_insert_with(|| Box::new(intake.claim(len)));
        claim.poll_granted(cx, self.kept.len()).map(|()| SCRATCH_BYTES)
    }

    /// Nothing can be read, by the client's doing. Ready once it has lost its connection for the room that it keeps from others.
    fn poll_stalled(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Some(claim) = &mut self.claim else { return Poll::Pending };
        ready!(claim.poll_stalled(cx, self.kept.len(), &self.service.hub.memory.intake));
        self.refuse(&Excess::Unfinished);
        Poll::Ready(())
    }

    fn take_kept(&mut self, desk: &mut Desk) {
        let kept = std::mem::take(&mut self.kept);
        self.taken += self.take(&kept[self.taken..], desk);
        if self.taken > 0 && self.claim.take().is_some() {
            // Its room goes with it.
            self.kept = kept[std::mem::take(&mut self.taken)..].to_vec();
        } else if self.taken < kept.len() {
            self.kept = kept;
        } else {
            // The buffer goes back to the allocator.
            self.taken = 0;
        }
    }

    /// Takes the frames at the front of `bytes`; returns how much that was.
    fn take(&mut self, bytes: &[u8], desk: &mut Desk) -> usize {
        self.has_more = false;
        let mut taken = 0;
        if self.stage == Stage::Fresh {
            taken += self.greet(bytes, desk);
        }
        if self.stage == Stage::Serving {
            taken += self.serve(&bytes[taken..], desk);
        }
        if self.stage == Stage::Ending { bytes.len() } else { taken }
    }

    /// Nothing more is taken from the client.
    pub(crate) fn end(&mut self) {
        self.stage = Stage::Ending;
        self.client.outbox.lock().close();
    }

    /// Ends the connection because of what the client sent.
    pub(crate) fn refuse(&mut self, error: &dyn std::error::Error) {
        let (peer, session) = (self.client.peer, self.client.stats.lock().session);
        tracing::warn!(%peer, %session, %error, "closing the connection");
        self.end();
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.client.set_gone();
        let conn = self.client.id;
        self.service.hub.tell([Message::Input(Input::Disconnected { conn })]);
    }
}
