//! The task of a client connection: reads frames, serves reads directly from the replica, and
//! submits all other requests to the driver.
//!
//! Backpressure is applied by not reading the socket. Each poll has a cost budget, so that one
//! connection cannot starve the others on its I/O thread.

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

/// Size of the per-thread buffer that sockets are read into.
const SCRATCH_BYTES: usize = 64 << 10;

/// In-flight requests per connection at which its socket is no longer read.
const IN_FLIGHT_MAX: usize = 4096;

/// Maximum reads of one connection that are queued after its writes. Their reply sizes are unknown,
/// and all replies are produced at once.
pub(crate) const QUEUED_READS_MAX: usize = 128;

/// Batch size above which enqueued messages are submitted immediately.
const BATCH_BYTES_MAX: usize = 1 << 20;

/// The cost that a connection may spend in one poll before it yields to others on its thread.
const POLL_BUDGET: usize = 512;

/// Bytes, received or sent, that cost as much as one request.
const COST_BYTES: usize = 2 << 10;

/// The cost of a request or socket read of this size.
pub(crate) fn cost(bytes: usize) -> usize {
    1 + bytes / COST_BYTES
}

/// The settings and services that all connections share.
pub(crate) struct ConnectionContext {
    pub(crate) driver: Arc<Driver>,
    pub(crate) schemes: tree::Authenticator,
    /// See [`crate::config::Access::ensemble_names`].
    pub(crate) ensemble_names: Option<Vec<String>>,
    pub(crate) skip_acl: bool,
    pub(crate) limits: Limits,
    pub(crate) status: StatusCollector,
}

/// Per-I/O-thread state, lent to each connection while it is polled.
pub(crate) struct WorkerContext {
    /// The target of every socket read, so that an idle connection needs no buffer.
    pub(crate) scratch: Vec<u8>,
    /// Remaining cost budget of the connection being polled.
    pub(crate) budget: usize,
    /// Messages to submit to the driver once all ready connections have been polled.
    batch: Vec<Message>,
    batch_bytes: usize,
    /// Bytes received since this thread last enforced the memory limits.
    unmeasured_bytes: usize,
    /// Wakes the thread's flush task.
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

    /// Adds a message to the batch and wakes the flush task. That task runs after the tasks that
    /// are already ready, so it submits their messages together. A large batch is submitted
    /// immediately, so that it counts toward backpressure.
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

    /// Submits the batch to the driver.
    pub(crate) fn flush(&mut self, driver: &Driver) {
        if !self.batch.is_empty() {
            self.batch_bytes = 0;
            driver.submit(self.batch.drain(..));
        }
    }

    /// The body of the flush task.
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

/// How long a closing connection waits for a client that reads none of its last replies.
const LINGER_TIMEOUT: Duration = Duration::from_secs(2);

/// Maximum size of a buffered partial handshake. Clients send 49 bytes.
const HANDSHAKE_BYTES_MAX: usize = 1 << 10;

/// A client has exceeded a limit on buffered input.
#[derive(Clone, Copy, Debug, thiserror::Error)]
enum LimitError {
    #[error("connect request too large")]
    HandshakeTooLong,
    #[error("large request stalled while others wait for buffer space")]
    RequestStalled,
}

/// The lifecycle of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// Waiting for a handshake or a four-letter word.
    AwaitingHandshake,
    /// The core is processing the handshake. Further input is not processed yet.
    Connecting,
    /// Requests are processed.
    Serving,
    /// Nothing more is read. The connection closes once all output is sent.
    Closing,
}

/// The state of a connection's task.
pub(crate) struct Connection {
    pub(crate) context: Arc<ConnectionContext>,
    pub(crate) client: Arc<ConnectionHandle>,
    socket: OwnedReadHalf,
    pub(crate) stage: Stage,
    /// Unprocessed input: a partial frame, or frames deferred by backpressure or the poll budget.
    read_buf: Vec<u8>,
    /// The reservation for the first frame in `read_buf`, if that frame is large.
    permit: Option<Box<InputPermit>>,
    /// Bytes at the front of `read_buf` that have been processed.
    consumed: usize,
    /// True if `read_buf` may contain complete frames.
    pub(crate) has_more: bool,
    /// Reads submitted to the core since the connection last had nothing in flight.
    pub(crate) queued_reads: usize,
    pub(crate) identities: Arc<[Id<'static>]>,
    /// Set once the connection is closing and its socket is full.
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

    pub(crate) fn is_awaiting_handshake(&self) -> bool {
        self.stage == Stage::AwaitingHandshake
    }

    /// Makes all progress that is possible without waiting. Ready once the connection has closed.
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
        // Yield so that the runtime polls for I/O events before this connection runs again.
        let _ = pin!(tokio::task::yield_now()).poll(cx);
        Poll::Pending
    }

    /// Flushes the outbox. Pending while the socket is full and the connection can do nothing else.
    fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<Flushed> {
        let mut outbox = self.client.outbox.lock();
        loop {
            let before = outbox.unsent_bytes();
            let flushed = outbox.flush();
            if flushed != Flushed::Blocked {
                return Poll::Ready(flushed);
            }
            if outbox.unsent_bytes() < before {
                // A client that reads replies is alive, even if its own requests are not being
                // read.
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
                // The client now causes the pause, so its session may expire.
                self.set_backpressured(false);
                drop(outbox);
                return self.poll_stalled(cx).map(|()| Flushed::Ended);
            }
            return Poll::Ready(Flushed::Blocked);
        }
        // The connection is closing, and the client does not read the remaining output.
        (self.permit, self.read_buf, self.consumed) = (None, Vec::new(), 0);
        let linger = self.linger.get_or_insert_with(|| Box::pin(sleep(LINGER_TIMEOUT)));
        ready!(linger.as_mut().poll(cx));
        outbox.abort();
        Poll::Ready(Flushed::Ended)
    }

    /// Returns true if no input may be processed now. The thread that lifts the pause wakes the
    /// task.
    fn check_paused(&self) -> bool {
        if self.can_read() {
            if self.client.is_paused.load(Ordering::Relaxed) {
                self.client.is_paused.store(false, Ordering::SeqCst);
            }
            self.set_backpressured(false);
            return false;
        }
        // Set the flag, then check again: a change made before the flag was set has woken no task.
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

    /// Records whether the server's backpressure keeps the client from being read. Each change
    /// restarts the session timeout.
    fn set_backpressured(&self, is_backpressured: bool) {
        let client = &self.client;
        if client.is_backpressured.load(Ordering::Relaxed) != is_backpressured {
            client.last_seen_ms.store(self.context.driver.clock.mono_ms(), Ordering::Relaxed);
            client.is_backpressured.store(is_backpressured, Ordering::Release);
        }
    }

    /// True if another request may be processed.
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

    /// Reads from the socket and processes the input. Ready with false on EOF, error or eviction.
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

    /// Discards consumed input, and waits for a permit if the rest is the start of a large frame.
    /// Ready with the number of bytes that may be read.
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
            // The frame is completed and processed in this poll, so it needs no permit.
            return Poll::Ready(missing);
        }
        let permit = self.permit.get_or_insert_with(|| Box::new(input_budget.acquire(len)));
        permit.poll_granted(cx, self.read_buf.len()).map(|()| SCRATCH_BYTES)
    }

    /// Called when the client keeps the server from reading. Ready once the connection is closed
    /// for holding an input permit while others wait.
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
            // Free the large buffer together with its permit.
            self.read_buf = read_buf[std::mem::take(&mut self.consumed)..].to_vec();
        } else if self.consumed < read_buf.len() {
            self.read_buf = read_buf;
        } else {
            // Everything is consumed, so the buffer is freed.
            self.consumed = 0;
        }
    }

    /// Processes the frames at the front of `bytes`. Returns the number of bytes consumed.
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

    /// Stops reading, and closes the connection once all output is sent.
    pub(crate) fn close(&mut self) {
        self.stage = Stage::Closing;
        self.client.outbox.lock().close();
    }

    /// Logs an error in the client's input and closes the connection.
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
