//! One phase of a run: an event loop that drives a workload over several connections, in a closed
//! or open loop.

use std::os::fd::{AsRawFd, OwnedFd};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use mio::unix::SourceFd;
use mio::{Events, Interest, Poll, Token};
use rustix::time::{
    Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec, timerfd_create,
    timerfd_settime,
};

use crate::error::BenchError;
use crate::protocol::connection::{Connection, Message, Reply};
use crate::protocol::decoder::Decoder;
use crate::protocol::frame::EVENT_XID;
use crate::protocol::target::Target;
use crate::report::recorder::{PhaseStats, ProgressFn, Recorder};
use crate::workloads::load::Limit;
use crate::workloads::pace::{Pace, Schedule};

/// Token of the open-loop timer. A connection's token is its index.
const TIMER: Token = Token(usize::MAX);
/// Ping interval in an open loop, whose connections may be idle. Sessions time out after 30
/// seconds.
const PING_INTERVAL: Duration = Duration::from_secs(5);

/// Generates the requests of a phase and checks their replies.
pub(crate) trait Workload {
    /// State kept with each outstanding request.
    type Tag;

    /// Queues the next request. Returns `false` if there is none at the moment.
    fn queue_request(
        &mut self,
        index: usize,
        connection: &mut Connection<Self::Tag>,
        since: Instant,
    ) -> bool;

    /// Checks a reply.
    fn handle_reply(&mut self, index: usize, reply: Reply<'_, Self::Tag>)
    -> Result<(), BenchError>;

    /// Checks a watch event. By default, a workload sets no watches.
    fn handle_event(&mut self, _index: usize, _event: Decoder<'_>) -> Result<(), BenchError> {
        Err(BenchError::UnexpectedReply { found: EVENT_XID })
    }

    /// The index of the histogram that records this request's latency.
    fn kind(&self, _tag: &Self::Tag) -> usize {
        0
    }
}

/// The concurrency, pace and length of a phase.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PhaseConfig {
    /// The stage name in progress updates.
    pub(crate) stage: &'static str,
    pub(crate) connections: usize,
    pub(crate) outstanding: usize,
    pub(crate) pace: Pace,
    pub(crate) limit: Limit,
    pub(crate) warm_up: Duration,
}

impl PhaseConfig {
    /// A closed loop that runs until the workload is exhausted.
    pub(crate) fn unlimited(stage: &'static str, connections: usize, outstanding: usize) -> Self {
        Self {
            stage,
            connections,
            outstanding,
            pace: Pace::Closed,
            limit: Limit::Operations(u64::MAX),
            warm_up: Duration::ZERO,
        }
    }
}

/// Runs `workload` on new sessions until the limit, waits for the last replies, and closes the
/// sessions.
pub(crate) fn run_phase<P: Workload>(
    target: &Target,
    config: &PhaseConfig,
    workload: &mut P,
    on_progress: ProgressFn<'_>,
) -> Result<PhaseStats, BenchError> {
    let mut phase = Phase::open(target, config, workload, on_progress)?;
    phase.start()?;
    phase.drain(&target.interrupted)?;
    phase.close()?;
    if target.interrupted.load(Ordering::Relaxed) {
        return Err(BenchError::Interrupted);
    }

    let missed = phase.missed();
    Ok(phase.recorder.finish(missed))
}

struct Phase<'a, P: Workload> {
    workload: &'a mut P,
    poll: Poll,
    connections: Vec<Connection<P::Tag>>,
    outstanding: usize,
    /// Requests still to send. Set to zero when time is up.
    budget: u64,
    unanswered: usize,
    open_loop: Option<OpenLoop>,
    end: Option<Instant>,
    last_received: Instant,
    timeout: Duration,
    recorder: Recorder<'a>,
}

/// Additional state of an open loop.
struct OpenLoop {
    schedule: Schedule,
    timer: OwnedFd,
    /// The next connection in round-robin order.
    cursor: usize,
    next_ping: Instant,
}

impl<'a, P: Workload> Phase<'a, P> {
    fn open(
        target: &Target,
        config: &PhaseConfig,
        workload: &'a mut P,
        on_progress: ProgressFn<'a>,
    ) -> Result<Self, BenchError> {
        let connections = (0..config.connections)
            .map(|index| Connection::open(target, index)?.into_nonblocking())
            .collect::<Result<Vec<_>, _>>()?;
        let poll = Poll::new()?;

        let now = Instant::now();
        let begin = now + config.warm_up;
        let (budget, end) = match config.limit {
            Limit::Time(time) => (u64::MAX, Some(begin + time)),
            Limit::Operations(count) => (count, None),
        };
        let open_loop = match config.pace {
            Pace::Closed => None,
            Pace::Open { per_second } => Some(OpenLoop::new(&poll, now, per_second)?),
        };

        Ok(Self {
            workload,
            poll,
            connections,
            outstanding: config.outstanding,
            budget,
            unanswered: 0,
            open_loop,
            end,
            last_received: now,
            timeout: target.timeout,
            recorder: Recorder::new(config.stage, begin, end, on_progress).with_budget(budget),
        })
    }

    /// Registers every socket and, in a closed loop, sends the first requests.
    fn start(&mut self) -> Result<(), BenchError> {
        let now = Instant::now();
        for index in 0..self.connections.len() {
            let interest = Interest::READABLE | Interest::WRITABLE;
            let socket = self.connections[index].socket();
            self.poll.registry().register(socket, Token(index), interest)?;
            if self.open_loop.is_none() {
                self.refill(index, now);
                self.connections[index].flush()?;
            }
        }
        Ok(())
    }

    /// Runs until the limit is reached and the last reply has arrived.
    fn drain(&mut self, interrupted: &AtomicBool) -> Result<(), BenchError> {
        let mut events = Events::with_capacity(1024);
        loop {
            // The replies are still awaited, because a create in flight could outlast the cleanup.
            if interrupted.load(Ordering::Relaxed) {
                self.budget = 0;
            }

            if self.open_loop.is_some() {
                self.dispatch(Instant::now())?;
            }
            if self.unanswered == 0 && (self.open_loop.is_none() || self.budget == 0) {
                return Ok(());
            }

            self.wait(&mut events)?;
            for event in &events {
                if event.token() != TIMER {
                    self.handle_replies(event.token().0)?;
                }
            }
        }
    }

    /// Reads one socket's replies. In a closed loop, sends a new request for each.
    fn handle_replies(&mut self, index: usize) -> Result<(), BenchError> {
        self.connections[index].receive()?;
        let now = Instant::now();
        self.recorder.tick(now);

        while let Some(message) = self.connections[index].next_message()? {
            let reply = match message {
                Message::Reply(reply) => reply,
                Message::Pong => continue,
                Message::Event(event) => {
                    self.workload.handle_event(index, event)?;
                    continue;
                }
            };

            self.unanswered -= 1;
            self.last_received = now;
            let kind = self.workload.kind(&reply.tag);
            self.recorder.record(kind, reply.since, now, self.open_loop.is_some());
            self.workload.handle_reply(index, reply)?;
        }

        if self.open_loop.is_none() {
            if self.recorder.is_over(now) {
                self.budget = 0;
            }
            self.refill(index, now);
        }
        self.connections[index].flush()
    }

    fn refill(&mut self, index: usize, now: Instant) {
        let connection = &mut self.connections[index];
        while self.budget > 0
            && connection.outstanding() < self.outstanding
            && self.workload.queue_request(index, connection, now)
        {
            self.budget -= 1;
            self.unanswered += 1;
        }
    }

    /// Sends the open-loop requests that are due, while connections have capacity.
    fn dispatch(&mut self, now: Instant) -> Result<(), BenchError> {
        let Some(open_loop) = &mut self.open_loop else { return Ok(()) };

        let mut touched = Vec::new();
        while self.budget > 0 {
            let has_capacity = self.unanswered < self.connections.len() * self.outstanding;
            if self.end.is_some_and(|end| {
                open_loop.schedule.next_due() >= end || now >= end && !has_capacity
            }) {
                self.budget = 0;
            }
            if !has_capacity || self.budget == 0 {
                break;
            }

            let Some(due) = open_loop.schedule.take(now) else { break };
            while self.connections[open_loop.cursor].outstanding() >= self.outstanding {
                open_loop.cursor = (open_loop.cursor + 1) % self.connections.len();
            }
            let index = open_loop.cursor;
            open_loop.cursor = (index + 1) % self.connections.len();

            if !self.workload.queue_request(index, &mut self.connections[index], due) {
                break;
            }
            self.budget -= 1;
            self.unanswered += 1;
            touched.push(index);
        }

        if now >= open_loop.next_ping {
            open_loop.next_ping = now + PING_INTERVAL;
            touched.extend(0..self.connections.len());
            self.connections.iter_mut().for_each(Connection::ping);
        }

        for index in touched {
            self.connections[index].flush()?;
        }
        Ok(())
    }

    /// Waits for socket events, the end of the current second or the next due request. Fails if no
    /// reply arrives within the timeout.
    fn wait(&mut self, events: &mut Events) -> Result<(), BenchError> {
        let now = Instant::now();
        if let Some(open_loop) = &self.open_loop {
            let has_capacity = self.unanswered < self.connections.len() * self.outstanding;
            open_loop.arm(now, has_capacity && self.budget > 0)?;
        }

        let until_tick = self.recorder.next_tick().saturating_duration_since(now);
        let timeout = if until_tick.is_zero() { self.timeout } else { until_tick };
        poll(&mut self.poll, events, timeout.min(self.timeout))?;

        if events.is_empty() {
            let now = Instant::now();
            self.recorder.tick(now);
            if self.unanswered > 0 && now - self.last_received >= self.timeout {
                return Err(BenchError::Timeout(self.timeout));
            }
        }
        Ok(())
    }

    /// Closes every session, so that none is left for the server to expire.
    fn close(&mut self) -> Result<(), BenchError> {
        for connection in &mut self.connections {
            connection.request_close();
            connection.flush()?;
        }

        let mut events = Events::with_capacity(1024);
        while self.connections.iter().any(|connection| !connection.is_closed()) {
            // A signal also ends the poll without events.
            let since = Instant::now();
            poll(&mut self.poll, &mut events, self.timeout)?;
            if events.is_empty() && since.elapsed() >= self.timeout {
                return Err(BenchError::Timeout(self.timeout));
            }

            for event in events.iter().filter(|event| event.token() != TIMER) {
                let connection = &mut self.connections[event.token().0];
                if !connection.is_closed() {
                    connection.receive_close_reply()?;
                }
            }
        }
        Ok(())
    }

    fn missed(&self) -> u64 {
        match (&self.open_loop, self.end) {
            (Some(open_loop), Some(end)) => open_loop.schedule.missed(end),
            _ => 0,
        }
    }
}

impl OpenLoop {
    fn new(poll: &Poll, now: Instant, per_second: u32) -> std::io::Result<Self> {
        let flags = TimerfdFlags::NONBLOCK | TimerfdFlags::CLOEXEC;
        let timer = timerfd_create(TimerfdClockId::Monotonic, flags)?;
        poll.registry().register(&mut SourceFd(&timer.as_raw_fd()), TIMER, Interest::READABLE)?;
        let schedule = Schedule::new(now, per_second);
        Ok(Self { schedule, timer, cursor: 0, next_ping: now + PING_INTERVAL })
    }

    /// Sets the timer to the next due time. An epoll timeout has only millisecond resolution.
    fn arm(&self, now: Instant, is_needed: bool) -> std::io::Result<()> {
        if !is_needed {
            return Ok(());
        }

        // Zero would disarm the timer.
        let wait =
            (self.schedule.next_due().saturating_duration_since(now)).max(Duration::from_nanos(1));
        let value = Timespec {
            tv_sec: i64::try_from(wait.as_secs()).unwrap_or(i64::MAX),
            tv_nsec: wait.subsec_nanos().into(),
        };
        let once = Itimerspec { it_interval: Timespec { tv_sec: 0, tv_nsec: 0 }, it_value: value };
        timerfd_settime(&self.timer, TimerfdTimerFlags::empty(), &once)?;
        Ok(())
    }
}

/// Waits for events. An interrupted wait returns no events.
pub(crate) fn poll(
    poll: &mut Poll,
    events: &mut Events,
    timeout: Duration,
) -> Result<(), BenchError> {
    match poll.poll(events, Some(timeout)) {
        Err(error) if error.kind() == std::io::ErrorKind::Interrupted => {
            events.clear();
            Ok(())
        }
        other => Ok(other?),
    }
}
