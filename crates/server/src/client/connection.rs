//! The task of a client connection: moves bytes between the socket and the `ClientConnection`, which
//! has the protocol.
//!
//! Backpressure is applied by not reading the socket.

use std::cell::Cell;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, Waker, ready};
use std::time::{Duration, Instant};

use metrics::{Counter, Recorder, Refusal, Sampler};
use node::{ClientConnection, ClientInput, Input, Pause, Step, Ticket};
use tokio::time::{Sleep, sleep};

use crate::admin::status::StatusCollector;
use crate::client::host::Host;
use crate::client::scheduler::{Scheduler, Turn};
use crate::client::timer::WakeTimer;
use crate::driver::{Driver, Event, Message};
use crate::memory::{InputPermit, MemoryBudget, UNCOUNTED_BYTES};
use crate::net::connection_handle::ConnectionHandle;
use crate::net::outbox::Flushed;
use crate::net::services::Services;
use crate::net::throttle::ConnectKind;
use crate::net::transport::Transport;
use crate::runtime::random_seed;

/// Size of the per-thread buffer that sockets are read into.
const SCRATCH_BYTES: usize = 64 << 10;

/// Batch size above which enqueued messages are submitted immediately.
const BATCH_BYTES_MAX: usize = 1 << 20;

/// The settings and services that all connections share.
pub(crate) struct ConnectionContext {
    pub(crate) driver: Arc<Driver>,
    pub(crate) services: Arc<Services>,
    /// The kind of session that a new client gets on this server.
    pub(crate) new_session: ConnectKind,
    pub(crate) settings: Arc<node::Settings>,
    /// The credentials with which clients are authenticated, if SASL is on.
    pub(crate) sasl: Option<sasl::ServerLogin>,
    pub(crate) status: Arc<StatusCollector>,
}

/// Per-I/O-thread state, lent to each connection while it is polled.
pub(crate) struct WorkerContext {
    /// The target of every socket read, so that an idle connection needs no buffer.
    scratch: Vec<u8>,
    /// Messages to submit to the driver once all ready connections have been polled.
    batch: Vec<Message>,
    batch_bytes: usize,
    /// Bytes received since this thread last enforced the memory limits.
    unmeasured_bytes: usize,
    /// Wakes the thread's flush task.
    flush_waker: Option<Waker>,
    pub(super) scheduler: Scheduler,
    pub(crate) recorder: Recorder,
    pub(crate) sampler: Sampler,
    /// The size of the replies to the last direct reads, for client limits.
    pub(super) reply_bytes: usize,
    /// The last clock reading of a connection: when the requests in hand were received.
    pub(crate) received: Cell<Instant>,
}

impl WorkerContext {
    pub(crate) fn new(recorder: Recorder) -> WorkerContext {
        WorkerContext {
            scratch: vec![0; SCRATCH_BYTES],
            batch: Vec::new(),
            batch_bytes: 0,
            unmeasured_bytes: 0,
            flush_waker: None,
            scheduler: Scheduler::default(),
            recorder,
            sampler: Sampler::new(random_seed()),
            reply_bytes: 0,
            received: Cell::new(Instant::now()),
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

        self.unmeasured_bytes += bytes;
        if self.unmeasured_bytes > MemoryBudget::CHECK_INTERVAL.bytes() {
            self.unmeasured_bytes = 0;
            driver.enforce_memory_limits();
        }
    }
}

/// How long a closing connection waits for a client that reads none of its last replies.
const LINGER_TIMEOUT: Duration = Duration::from_secs(2);

/// The state of a connection's task.
pub(crate) struct Connection {
    pub(crate) context: Arc<ConnectionContext>,
    client: Arc<ConnectionHandle>,
    transport: Arc<Transport>,
    pub(crate) protocol: ClientConnection,
    /// The reservation for the first buffered frame, if that frame is large.
    permit: Option<Box<InputPermit>>,
    /// Set while the connection waits for a full turn.
    ticket: Option<Ticket>,
    /// True while the task waits for the socket to accept more.
    is_blocked: bool,
    /// Set once the connection is closing and its socket is full.
    linger: Option<Pin<Box<Sleep>>>,
    timer: WakeTimer,
}

impl Connection {
    pub(crate) fn new(
        context: Arc<ConnectionContext>,
        client: Arc<ConnectionHandle>,
        transport: Arc<Transport>,
    ) -> Connection {
        // The driver must know the connection before its first input, or it would drop the reply.
        context.driver.submit([Message::Shell(Event::Opened(client.clone()))]);

        let protocol =
            ClientConnection::new(context.settings.clone(), client.state.clone(), client.peer.ip());
        Connection {
            context,
            client,
            transport,
            protocol,
            permit: None,
            ticket: None,
            is_blocked: false,
            linger: None,
            timer: WakeTimer::default(),
        }
    }

    /// Makes all progress that is possible without waiting. Ready once the connection has closed.
    pub(crate) fn poll(&mut self, cx: &mut Context<'_>, worker: &mut WorkerContext) -> Poll<()> {
        // The waker is registered before any state is read, so that no wake-up is lost in between.
        self.client.waker.register(cx.waker());
        self.context.driver.enforce_output_limit();

        match worker.scheduler.turn(self.ticket) {
            Turn::Full => self.protocol.begin_turn(),
            Turn::Short => self.protocol.begin_short_turn(),
            // The budget is still used up, so this only sends.
            Turn::Wait => return self.poll_turn(cx, worker),
        }

        let started = Instant::now();
        let ended = self.poll_turn(cx, worker);

        let needs_more = ended.is_pending() && !self.protocol.has_budget();
        let waker = needs_more.then_some(cx.waker());
        self.ticket = worker.scheduler.end_turn(self.ticket, started.elapsed(), waker);
        ended
    }

    fn poll_turn(&mut self, cx: &mut Context<'_>, worker: &mut WorkerContext) -> Poll<()> {
        while ready!(self.poll_flush(cx, worker)) != Flushed::Ended {
            let has_progress = match self.poll_step(cx, worker) {
                Step::Wait(_) => return Poll::Pending,
                Step::Resume => {
                    let host = &mut Host { context: &self.context, client: &self.client, worker };
                    self.protocol.resume(host)
                }
                Step::Read => match ready!(self.poll_read(cx, worker)) {
                    Some(has_progress) => has_progress,
                    None => break,
                },
            };

            if has_progress && let Some(permit) = self.permit.take() {
                // Free the large buffer together with its permit.
                self.protocol.compact_input();
                let driver = &self.context.driver;
                driver.memory.input.release(*permit, &driver.shared.backpressure);
            }
        }
        Poll::Ready(())
    }

    /// Asks the protocol for its next step, and does what else it needs.
    #[inline]
    fn poll_step(&mut self, cx: &mut Context<'_>, worker: &mut WorkerContext) -> Step {
        let host = &mut Host { context: &self.context, client: &self.client, worker };
        let polled = self.protocol.poll_step(host);

        if polled.has_probed {
            // A client gives up a silent connection after the same time.
            let timeout_ms = self.client.state.timeout_ms().unsigned_abs() / 3 * 2;
            // Without this, the probes end once the client lags.
            let _ = self.transport.set_user_timeout(timeout_ms);
        }
        if polled.has_output {
            self.client.flush();
        }
        self.timer.set(cx, polled.wake_ms, self.context.driver.clock);
        polled.step
    }

    /// Flushes the outbox. Pending while the socket is full and the connection can do nothing else.
    fn poll_flush(&mut self, cx: &mut Context<'_>, worker: &mut WorkerContext) -> Poll<Flushed> {
        let mut outbox = self.client.outbox.lock();
        let clock = self.context.driver.clock;
        if self.is_blocked && self.transport.poll_write_ready(cx).is_ready() {
            // The client has read. That must renew its lease, or nothing more could be sent.
            self.is_blocked = false;
            self.client.state.touch(clock.mono_ms());
        }

        loop {
            let before = outbox.unsent_bytes();
            let flushed = self.client.flush_outbox(&mut outbox);
            if flushed != Flushed::Blocked {
                return Poll::Ready(flushed);
            }

            if outbox.unsent_bytes() < before {
                // A client that reads replies is alive, even if its own requests are not being
                // read.
                self.client.state.touch(clock.mono_ms());
                self.linger = None;
            }
            if self.transport.poll_write_ready(cx).is_pending() {
                self.is_blocked = true;
                break;
            }
        }

        if outbox.is_open() {
            if outbox.is_at_share(0) {
                drop(outbox);
                self.wait(Pause::OutboxFull, cx, worker);
                return self.poll_stalled(cx).map(|()| Flushed::Ended);
            }
            return Poll::Ready(Flushed::Blocked);
        }

        // The connection is closing, and the client does not read the remaining output.
        self.permit = None;
        self.protocol.discard_input();

        let linger = self.linger.get_or_insert_with(|| Box::pin(sleep(LINGER_TIMEOUT)));
        ready!(linger.as_mut().poll(cx));
        outbox.abort();
        Poll::Ready(Flushed::Ended)
    }

    /// Begins or continues a pause that the shell has found by itself. The socket stays readable,
    /// so only the timer wakes the task to look for new input.
    #[cold]
    fn wait(&mut self, pause: Pause, cx: &mut Context<'_>, worker: &mut WorkerContext) {
        let host = &Host { context: &self.context, client: &self.client, worker };
        let wake_ms = self.protocol.wait(pause, host);
        self.timer.set(cx, wake_ms, self.context.driver.clock);
    }

    /// Reads from the socket and passes the bytes to [`ClientConnection::receive`]. Ready with its
    /// result, or with `None` on EOF, error or eviction.
    fn poll_read(
        &mut self,
        cx: &mut Context<'_>,
        worker: &mut WorkerContext,
    ) -> Poll<Option<bool>> {
        let Poll::Ready(read_limit) = self.poll_input_budget(cx) else {
            self.wait(Pause::InputMemory, cx, worker);
            return Poll::Pending;
        };

        let Poll::Ready(polled) = self.transport.poll_read(cx, &mut worker.scratch[..read_limit])
        else {
            self.protocol.handle_empty_socket();
            return self.poll_stalled(cx).map(|()| None);
        };
        let Ok(len @ 1..) = polled else {
            worker.recorder.add(Counter::ConnectionDropCount, u64::from(polled.is_ok()));
            return Poll::Ready(None);
        };
        worker.record_received(&self.context.driver, len);

        // The host borrows the whole worker, so the buffer leaves the worker for this call.
        let scratch = std::mem::take(&mut worker.scratch);
        let host = &mut Host { context: &self.context, client: &self.client, worker };
        let has_progress = self.protocol.receive(&scratch[..len], host);
        worker.scratch = scratch;

        if self.has_unaffordable_input() {
            tracing::warn!(peer = %self.client.peer, "closing client with buffered requests; memory is low");
            worker.recorder.refused(Refusal::Memory);
            return Poll::Ready(None);
        }
        Poll::Ready(Some(has_progress))
    }

    /// True if the connection holds input without a permit while memory is low. No budget counts
    /// such input, and thousands of connections can hold some.
    fn has_unaffordable_input(&self) -> bool {
        self.protocol.buffered_bytes() > 0
            && self.permit.is_none()
            && self.context.driver.memory.has_excess_connections.load(Ordering::Relaxed)
    }

    /// Waits for a permit if the buffered input is the start of a large frame. Ready with the number
    /// of bytes that may be read.
    fn poll_input_budget(&mut self, cx: &mut Context<'_>) -> Poll<usize> {
        let partial = self.protocol.compact_input();
        let memory = &self.context.driver.memory;

        // A request that fits one read would otherwise get past the permits, on every connection.
        let is_overloaded = self.context.driver.shared.backpressure.is_overloaded();
        if partial.len() <= UNCOUNTED_BYTES {
            let is_scarce = is_overloaded || memory.input.is_full();
            return Poll::Ready(if is_scarce { UNCOUNTED_BYTES } else { SCRATCH_BYTES });
        }

        let len = partial.first_chunk().map_or(0, |len| u32::from_be_bytes(*len));
        let missing = (size_of::<u32>() + len as usize).saturating_sub(partial.len());

        if self.permit.is_none()
            && !is_overloaded
            && (1..=SCRATCH_BYTES).contains(&missing)
            && memory.input.is_full()
            && self.transport.bytes_available() >= missing as u64
        {
            // The frame is completed and processed in this poll, so it needs no permit.
            return Poll::Ready(missing);
        }

        let permit = self.permit.get_or_insert_with(|| Box::new(memory.input.acquire(len)));
        permit.poll_granted(cx, partial.len()).map(|()| SCRATCH_BYTES)
    }

    /// Called when the client keeps the server from reading. Ready once the connection must close
    /// for holding an input permit while others wait.
    fn poll_stalled(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Some(permit) = &mut self.permit else { return Poll::Pending };
        let input_budget = &self.context.driver.memory.input;
        ready!(permit.poll_stalled(cx, self.protocol.buffered_bytes(), input_budget));

        let peer = self.client.peer;
        let session = self.client.state.session();
        let error = "large request stalled while others wait for buffer space";
        tracing::warn!(%peer, %session, %error, "closing the connection");
        self.context.driver.metrics.refused(Refusal::LargeRequest);
        Poll::Ready(())
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.client.state.set_closed();

        let mut outbox = self.client.outbox.lock();
        if outbox.is_evicted {
            self.context.driver.metrics.refused(Refusal::SlowClient);
        }
        outbox.abort();
        drop(outbox);

        // Submitting may run a turn on this thread, which locks outboxes, so none may be held here.
        let disconnected = ClientInput::Disconnected { conn: self.client.state.id };
        self.context.driver.submit([Message::Core(Input::Client(disconnected))]);
    }
}
