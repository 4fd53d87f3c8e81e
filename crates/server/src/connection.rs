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

use crate::connection_handle::ConnectionHandle;
use crate::driver::Driver;
use crate::inbox::Message;
use crate::memory::{InputPermit, MemoryBudget, UNCOUNTED_BYTES};
use crate::metrics::{Counter, Recorder};
use crate::outbox::Flushed;
use crate::status_collector::StatusCollector;

/// How large the buffer is that sockets are read into.
const SCRATCH_BYTES: usize = 64 << 10;

/// Requests of one connection that may be under way at once; beyond, it is not read.
const IN_FLIGHT_MAX: usize = 4096;

/// Reads of one connection that may wait behind its writes: nobody knows how long the replies will
/// be, and all of them come at once.
pub(crate) const QUEUED_READS_MAX: usize = 128;

/// Past this many bytes, what was posted does not wait for others.
const BATCH_BYTES_MAX: usize = 1 << 20;

/// What a connection may cost before the others on its thread get their turn.
const POLL_BUDGET: usize = 512;

/// Bytes, in or out, that cost as much as a request does by itself.
const COST_BYTES: usize = 2 << 10;

/// What a request costs with so many bytes, or a read of the socket.
pub(crate) fn cost(bytes: usize) -> usize {
    1 + bytes / COST_BYTES
}

/// What every connection's task needs.
pub(crate) struct ConnectionContext {
    pub(crate) driver: Arc<Driver>,
    pub(crate) schemes: tree::Authenticator,
    /// See [`crate::config::Access::ensemble_names`].
    pub(crate) ensemble_names: Option<Vec<String>>,
    pub(crate) skip_acl: bool,
    pub(crate) limits: Limits,
    pub(crate) status: StatusCollector,
}

/// What one I/O thread lends to the connections that it runs.
pub(crate) struct WorkerContext {
    /// Where every read of a socket goes first: an idle connection holds no buffer.
    pub(crate) scratch: Vec<u8>,
    /// What the connection whose turn it is may still cost.
    pub(crate) budget: usize,
    /// What the brain is to be told once all have had their turn whose requests came together.
    batch: Vec<Message>,
    batch_bytes: usize,
    /// What has come since this thread last saw to memory.
    unmeasured_bytes: usize,
    /// Wakes the thread's courier.
    flush_waker: Option<Waker>,
    pub(crate) recorder: Recorder,
}

impl WorkerContext {
    pub(crate) fn new(recorder: Recorder) -> WorkerContext {
        WorkerContext {
            scratch: vec![0; SCRATCH_BYTES],
            budget: 0,
            batch: Vec::new(),
            batch_bytes: 0,
            unmeasured_bytes: 0,
            flush_waker: None,
            recorder,
        }
    }

    /// Leaves a message for the courier, who takes all that there are to the brain at once: it
    /// stands in the queue of tasks behind those that were woken before. Much is delivered at once,
    /// for back-pressure to see it.
    pub(crate) fn enqueue(&mut self, driver: &Driver, message: Message) {
        if self.batch.is_empty()
            && let Some(flush_waker) = &self.flush_waker
        {
            flush_waker.wake_by_ref();
        }
        self.batch_bytes += message.load().bytes;
        self.batch.push(message);
        if self.batch_bytes > BATCH_BYTES_MAX {
            self.flush(driver);
        }
    }

    /// Takes all that was posted to the brain.
    pub(crate) fn flush(&mut self, driver: &Driver) {
        if !self.batch.is_empty() {
            self.batch_bytes = 0;
            driver.submit(self.batch.drain(..));
        }
    }

    /// The courier's turn.
    pub(crate) fn poll_flush_task(&mut self, cx: &mut Context<'_>, driver: &Driver) {
        self.flush_waker = Some(cx.waker().clone());
        self.flush(driver);
    }

    fn record_received(&mut self, driver: &Driver, bytes: usize) {
        self.recorder.add(Counter::BytesReceivedCount, bytes as u64);
        self.spend(cost(bytes));
        self.unmeasured_bytes += bytes;
        if self.unmeasured_bytes > MemoryBudget::CHECK_INTERVAL.bytes() {
            self.unmeasured_bytes = 0;
            driver.enforce_memory_limits();
        }
    }

    pub(crate) fn spend(&mut self, cost: usize) {
        self.budget = self.budget.saturating_sub(cost);
    }
}

/// How long the client of a connection that is ending may take nothing of its last replies.
const LINGER_TIMEOUT: Duration = Duration::from_secs(2);

/// So much of a handshake is kept while the rest is awaited; clients send 49 bytes.
const HANDSHAKE_BYTES_MAX: usize = 1 << 10;

/// What a client may not make the server keep.
#[derive(Clone, Copy, Debug, thiserror::Error)]
enum LimitError {
    #[error("no handshake is so long")]
    HandshakeTooLong,
    #[error("a long request has come in part and does not go on, while others wait for the room")]
    RequestStalled,
}

/// How far the connection has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// Nothing has come yet: a handshake, or a four-letter word.
    AwaitingHandshake,
    /// The handshake is with the brain; what the client sends meanwhile stays where it is.
    Connecting,
    /// Requests are taken.
    Serving,
    /// Nothing more is read; the connection ends when all is sent.
    Closing,
}

/// The state of a connection's task.
pub(crate) struct Connection {
    pub(crate) context: Arc<ConnectionContext>,
    pub(crate) client: Arc<ConnectionHandle>,
    socket: OwnedReadHalf,
    pub(crate) stage: Stage,
    /// What has come and was not taken at once: part of a frame, or more than there was room for.
    read_buf: Vec<u8>,
    /// Room for the frame that it begins with, if that is long.
    permit: Option<Box<InputPermit>>,
    /// How much of it has been taken since.
    consumed: usize,
    /// Whether there may be whole frames in it.
    pub(crate) has_more: bool,
    /// Reads handed to the brain since nothing was under way.
    pub(crate) queued_reads: usize,
    pub(crate) identities: Arc<[Id<'static>]>,
    /// Set once the connection is ending and its socket full.
    linger: Option<Pin<Box<Sleep>>>,
}

impl Connection {
    pub(crate) fn new(
        context: Arc<ConnectionContext>,
        client: Arc<ConnectionHandle>,
        socket: OwnedReadHalf,
    ) -> Connection {
        let ip = client.peer.ip().to_string();
        context.driver.submit([Message::Opened(client.clone())]);
        Connection {
            permit: None,
            context,
            client,
            socket,
            stage: Stage::AwaitingHandshake,
            read_buf: Vec::new(),
            consumed: 0,
            has_more: false,
            queued_reads: 0,
            identities: Arc::from([Id::new("ip", ip)]),
            linger: None,
        }
    }

    /// Whether the client has not said yet who it is.
    pub(crate) fn is_awaiting_handshake(&self) -> bool {
        self.stage == Stage::AwaitingHandshake
    }

    /// Drives the connection as far as it goes without waiting; ready once it has ended.
    pub(crate) fn poll(&mut self, cx: &mut Context<'_>, worker: &mut WorkerContext) -> Poll<()> {
        self.client.waker.register(cx.waker());
        self.context.driver.enforce_output_limit();
        worker.budget = POLL_BUDGET;
        while worker.budget > 0 {
            if ready!(self.poll_flush(cx)) == Flushed::Ended {
                return Poll::Ready(());
            }
            if self.stage == Stage::Connecting && self.client.is_established() {
                self.stage = Stage::Serving;
                self.has_more = true;
            }
            if self.check_paused() {
                return Poll::Pending;
            }
            if self.has_more {
                self.process_buffered(worker);
            } else if !ready!(self.poll_read(cx, worker)) {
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
                self.client
                    .last_seen_ms
                    .store(self.context.driver.clock.mono_ms(), Ordering::Relaxed);
                self.linger = None;
            }
            let Some(socket) = outbox.socket() else { return Poll::Ready(Flushed::Ended) };
            if socket.as_ref().poll_write_ready(cx).is_pending() {
                break;
            }
        }
        if outbox.is_open() {
            if outbox.is_full() {
                // It is the client's own doing now.
                self.set_backpressured(false);
                drop(outbox);
                return self.poll_stalled(cx).map(|()| Flushed::Ended);
            }
            return Poll::Ready(Flushed::Blocked);
        }
        // The connection is ending, and its client does not take what is left.
        (self.permit, self.read_buf, self.consumed) = (None, Vec::new(), 0);
        let linger = self.linger.get_or_insert_with(|| Box::pin(sleep(LINGER_TIMEOUT)));
        ready!(linger.as_mut().poll(cx));
        outbox.abort();
        Poll::Ready(Flushed::Ended)
    }

    /// Whether nothing may be taken from the client now; then whoever changes that wakes the task.
    fn check_paused(&self) -> bool {
        if self.can_read() {
            if self.client.is_paused.load(Ordering::Relaxed) {
                self.client.is_paused.store(false, Ordering::SeqCst);
            }
            self.set_backpressured(false);
            return false;
        }
        // Whoever changes that looks at the flag; what changed before it was set is seen now.
        self.client.is_paused.store(true, Ordering::SeqCst);
        self.set_backpressured(
            self.stage == Stage::Serving && !self.client.outbox.lock().is_full(),
        );
        if self.can_read() {
            self.set_backpressured(false);
            return false;
        }
        true
    }

    /// Notes whether the client is kept from being heard. Once it is not, it has all of its time again.
    fn set_backpressured(&self, is_backpressured: bool) {
        let client = &self.client;
        if client.is_backpressured.load(Ordering::Relaxed) != is_backpressured {
            client.last_seen_ms.store(self.context.driver.clock.mono_ms(), Ordering::Relaxed);
            client.is_backpressured.store(is_backpressured, Ordering::Release);
        }
    }

    /// Whether there is room for another request.
    pub(crate) fn can_read(&self) -> bool {
        let is_ready = match self.stage {
            Stage::AwaitingHandshake => true,
            Stage::Serving => self.has_room(),
            Stage::Connecting | Stage::Closing => false,
        };
        is_ready && !self.context.driver.is_overloaded() && !self.client.outbox.lock().is_full()
    }

    fn has_room(&self) -> bool {
        let in_flight = self.client.gate.in_flight();
        in_flight == 0
            || in_flight < IN_FLIGHT_MAX
                && self.queued_reads < QUEUED_READS_MAX
                && self.context.driver.memory.output.has_room_for(self.queued_reads)
                && !self.context.driver.is_over_outstanding_limit()
    }

    /// Reads what has come; ready with false if there will be nothing more.
    fn poll_read(&mut self, cx: &mut Context<'_>, worker: &mut WorkerContext) -> Poll<bool> {
        let read_limit = ready!(self.poll_input_budget(cx));
        let mut buffer = ReadBuf::new(&mut worker.scratch[..read_limit]);
        let Poll::Ready(polled) = Pin::new(&mut self.socket).poll_read(cx, &mut buffer) else {
            return self.poll_stalled(cx).map(|()| false);
        };
        let len = buffer.filled().len();
        if polled.is_err() || len == 0 {
            worker.recorder.add(Counter::ConnectionDropCount, u64::from(polled.is_ok()));
            return Poll::Ready(false);
        }
        self.client.last_seen_ms.store(self.context.driver.clock.mono_ms(), Ordering::Relaxed);
        worker.record_received(&self.context.driver, len);
        if self.read_buf.is_empty() {
            let scratch = std::mem::take(&mut worker.scratch);
            let consumed = self.process(&scratch[..len], worker);
            self.read_buf.extend_from_slice(&scratch[consumed..len]);
            worker.scratch = scratch;
        } else {
            self.read_buf.extend_from_slice(&worker.scratch[..len]);
            self.process_buffered(worker);
        }
        if self.is_awaiting_handshake() && self.read_buf.len() > HANDSHAKE_BYTES_MAX {
            self.close_with_error(&LimitError::HandshakeTooLong);
        }
        Poll::Ready(true)
    }

    /// Lets go of what was taken, and waits for room if the rest is the begin of a long frame. Ready with how many bytes may be read.
    fn poll_input_budget(&mut self, cx: &mut Context<'_>) -> Poll<usize> {
        if self.consumed > 0 {
            self.read_buf = self.read_buf.split_off(std::mem::take(&mut self.consumed));
        }
        let input_budget = &self.context.driver.memory.input;
        if self.read_buf.len() <= UNCOUNTED_BYTES {
            return Poll::Ready(if input_budget.is_full() {
                UNCOUNTED_BYTES
            } else {
                SCRATCH_BYTES
            });
        }
        let len = self.read_buf.first_chunk().map_or(0, |len| u32::from_be_bytes(*len));
        self.context.driver.memory.output.record_length(len as usize);
        let missing = (size_of::<u32>() + len as usize).saturating_sub(self.read_buf.len());
        let is_buffered =
            || ioctl_fionread(self.socket.as_ref()).is_ok_and(|it| it >= missing as u64);
        if self.permit.is_none()
            && (1..=SCRATCH_BYTES).contains(&missing)
            && input_budget.is_full()
            && is_buffered()
        {
            // It is taken in the same breath.
            return Poll::Ready(missing);
        }
        let permit = self.permit.get_or_insert_with(|| Box::new(input_budget.acquire(len)));
        permit.poll_granted(cx, self.read_buf.len()).map(|()| SCRATCH_BYTES)
    }

    /// Nothing can be read, by the client's doing. Ready once it has lost its connection for the room that it keeps from others.
    fn poll_stalled(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Some(permit) = &mut self.permit else { return Poll::Pending };
        ready!(permit.poll_stalled(cx, self.read_buf.len(), &self.context.driver.memory.input));
        self.close_with_error(&LimitError::RequestStalled);
        Poll::Ready(())
    }

    fn process_buffered(&mut self, worker: &mut WorkerContext) {
        let read_buf = std::mem::take(&mut self.read_buf);
        self.consumed += self.process(&read_buf[self.consumed..], worker);
        if self.consumed > 0 && self.permit.take().is_some() {
            // Its room goes with it.
            self.read_buf = read_buf[std::mem::take(&mut self.consumed)..].to_vec();
        } else if self.consumed < read_buf.len() {
            self.read_buf = read_buf;
        } else {
            // The buffer goes back to the allocator.
            self.consumed = 0;
        }
    }

    /// Takes the frames at the front of `bytes`; returns how much that was.
    fn process(&mut self, bytes: &[u8], worker: &mut WorkerContext) -> usize {
        self.has_more = false;
        let mut consumed = 0;
        if self.stage == Stage::AwaitingHandshake {
            consumed += self.process_first_frame(bytes, worker);
        }
        if self.stage == Stage::Serving {
            consumed += self.process_requests(&bytes[consumed..], worker);
        }
        if self.stage == Stage::Closing { bytes.len() } else { consumed }
    }

    /// Nothing more is taken from the client.
    pub(crate) fn close(&mut self) {
        self.stage = Stage::Closing;
        self.client.outbox.lock().close();
    }

    /// Ends the connection because of what the client sent.
    pub(crate) fn close_with_error(&mut self, error: &dyn std::error::Error) {
        let (peer, session) = (self.client.peer, self.client.stats.lock().session);
        tracing::warn!(%peer, %session, %error, "closing the connection");
        self.close();
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.client.set_closed();
        let conn = self.client.id;
        self.context.driver.submit([Message::Input(Input::Disconnected { conn })]);
    }
}
