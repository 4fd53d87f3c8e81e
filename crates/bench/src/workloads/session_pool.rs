//! A pool of many mostly idle sessions on one event loop.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use hdrhistogram::Histogram;
use mio::{Events, Interest, Poll, Token};

use crate::error::BenchError;
use crate::protocol::connection::{Connection, Message, Reply};
use crate::protocol::decoder::Decoder;
use crate::protocol::target::Target;
use crate::report::recorder::{ProgressFn, ProgressUpdate, in_us, new_histogram};
use crate::workloads::phase::poll;

/// Maximum outstanding requests per session.
const OUTSTANDING: usize = 64;
/// Interval between checks for sessions that need a ping.
const PING_CHECK: Duration = Duration::from_millis(100);
/// Delay between two polls for events. If this process blocked in epoll, nearly every event would
/// wake it, at the expense of the sending server. Real watchers on other machines do not cause that
/// cost.
const ARRIVAL_POLL_INTERVAL: Duration = Duration::from_micros(200);

/// Work that all sessions of a pool perform together.
pub(crate) trait SessionTask {
    /// Queues the next request of session `index`. Returns `false` if there is none.
    fn queue_request(
        &mut self,
        index: usize,
        connection: &mut Connection<u64>,
        since: Instant,
    ) -> bool;

    /// Checks a reply.
    fn handle_reply(&mut self, index: usize, reply: Reply<'_, u64>) -> Result<(), BenchError>;

    /// Handles a watch event received at `now`.
    fn handle_event(
        &mut self,
        _index: usize,
        _event: Decoder<'_>,
        _now: Instant,
    ) -> Result<(), BenchError> {
        Ok(())
    }

    /// True when the task is complete.
    fn is_done(&self) -> bool;
}

/// A task that sends nothing and never completes.
struct IdleTask;

impl SessionTask for IdleTask {
    fn queue_request(&mut self, _: usize, _: &mut Connection<u64>, _: Instant) -> bool {
        false
    }

    fn handle_reply(&mut self, _: usize, _: Reply<'_, u64>) -> Result<(), BenchError> {
        Ok(())
    }

    fn is_done(&self) -> bool {
        false
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    /// Connecting or in the handshake since this time.
    OpenProgress(Instant),
    /// Established. Holds the time of the last send.
    Open(Instant),
    /// Refused or disconnected before the handshake completed.
    Failed,
}

struct PooledSession {
    connection: Connection<u64>,
    state: State,
    handshake_sent: bool,
}

/// Sessions on one event loop. Pings keep them open until they are [closed](Self::close).
pub struct SessionPool {
    poll: Poll,
    events: Events,
    sessions: Vec<PooledSession>,
    next_ping: Instant,
    timeout: Duration,
    interrupted: Arc<AtomicBool>,
}

/// Statistics from opening a pool.
#[derive(Debug)]
pub(crate) struct OpenStats {
    /// Time from the first connect to the last established session.
    pub(crate) elapsed: Duration,
    /// Time from connect to established session, per session.
    pub(crate) latency_us: Histogram<u64>,
    /// Connections that were refused or closed before they had a session.
    pub(crate) refused: u64,
}

impl SessionPool {
    /// Opens `count` sessions, at most `in_flight` at a time.
    pub(crate) fn open(
        target: &Target,
        count: usize,
        in_flight: usize,
        on_progress: ProgressFn<'_>,
    ) -> Result<(Self, OpenStats), BenchError> {
        let started = Instant::now();
        let mut pool = Self {
            poll: Poll::new()?,
            events: Events::with_capacity(4096),
            sessions: Vec::with_capacity(count),
            next_ping: started,
            timeout: target.timeout,
            interrupted: target.interrupted.clone(),
        };

        let opened = OpenStats { elapsed: Duration::ZERO, latency_us: new_histogram(), refused: 0 };
        let mut opening =
            OpenProgress { opened, started, in_flight: 0, reported_secs: 0, count, on_progress };
        let mut last_progress = started;

        while opening.done() < count {
            while opening.in_flight < in_flight && pool.sessions.len() < count {
                opening.in_flight += 1;
                pool.connect(target)?;
            }

            let before = opening.done();
            pool.wait()?;
            let events = std::mem::replace(&mut pool.events, Events::with_capacity(0));
            for event in &events {
                pool.advance(target, event.token().0, &mut opening)?;
            }
            pool.events = events;

            opening.report_progress();
            if opening.done() > before {
                last_progress = Instant::now();
            } else if last_progress.elapsed() > pool.timeout {
                return Err(BenchError::Timeout(pool.timeout));
            }
        }

        Ok((pool, opening.opened))
    }

    /// Returns the number of open sessions.
    #[must_use]
    pub fn len(&self) -> usize {
        self.sessions.iter().filter(|session| matches!(session.state, State::Open(_))).count()
    }

    /// Returns true if no session is open.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Keeps the sessions alive until `stop` returns true. `stop` is called several times per
    /// second.
    ///
    /// # Errors
    /// Returns an error if the server closes a session.
    pub fn hold(&mut self, stop: &mut dyn FnMut() -> bool) -> Result<(), BenchError> {
        while !stop() {
            self.wait()?;
            self.handle_events(&mut IdleTask)?;
        }
        Ok(())
    }

    /// Closes all sessions.
    ///
    /// # Errors
    /// Returns an error if the server does not confirm a close.
    pub fn close(mut self) -> Result<(), BenchError> {
        self.sessions.retain(|session| matches!(session.state, State::Open(_)));
        for (index, session) in self.sessions.iter_mut().enumerate() {
            session.connection.request_close();
            let interest = Interest::READABLE | Interest::WRITABLE;
            // `retain` changed the indices, which serve as tokens.
            self.poll.registry().reregister(session.connection.socket(), Token(index), interest)?;
            session.connection.flush()?;
        }

        let mut last_received = Instant::now();
        let mut left = self.sessions.len();
        while left > 0 {
            poll(&mut self.poll, &mut self.events, PING_CHECK)?;
            for event in &self.events {
                let connection = &mut self.sessions[event.token().0].connection;
                if connection.is_closed() {
                    continue;
                }
                connection.receive_close_reply()?;
                if connection.is_closed() {
                    left -= 1;
                    last_received = Instant::now();
                }
            }

            if last_received.elapsed() > self.timeout {
                return Err(BenchError::Timeout(self.timeout));
            }
        }
        Ok(())
    }

    /// Runs `task` on every session until it is done.
    pub(crate) fn run(&mut self, task: &mut impl SessionTask) -> Result<(), BenchError> {
        for index in 0..self.sessions.len() {
            self.send_requests(index, task)?;
        }

        let mut last_received = Instant::now();
        while !task.is_done() {
            self.wait()?;
            if self.handle_events(task)? {
                last_received = Instant::now();
            } else if last_received.elapsed() > self.timeout {
                return Err(BenchError::Timeout(self.timeout));
            }
        }
        Ok(())
    }

    /// Like [`SessionPool::run`], for a task in which each session only gets one event. Its time is
    /// that at which its socket became readable. No socket is read until all are, because that
    /// would take as much CPU time as the server needs to send the events.
    pub(crate) fn await_events(&mut self, task: &mut impl SessionTask) -> Result<(), BenchError> {
        let mut arrivals = vec![None; self.sessions.len()];
        let mut awaited = self.len();
        let mut last_arrival = Instant::now();

        while awaited > 0 && last_arrival.elapsed() < PING_CHECK {
            std::thread::sleep(ARRIVAL_POLL_INTERVAL);
            poll(&mut self.poll, &mut self.events, PING_CHECK)?;

            let now = Instant::now();
            for event in self.events.iter().filter(|event| event.is_readable()) {
                awaited -= usize::from(arrivals[event.token().0].replace(now).is_none());
                last_arrival = now;
            }
        }

        // The rest is read as usual: after a ping's reply, or if the server has paused.
        for (index, arrival) in arrivals.into_iter().enumerate().filter(|(_, it)| it.is_some()) {
            self.receive(index, arrival, task)?;
        }
        self.run(task)
    }

    fn connect(&mut self, target: &Target) -> Result<(), BenchError> {
        let token = Token(self.sessions.len());
        let mut connection = Connection::connect(target.server(token.0))?;
        let interest = Interest::READABLE | Interest::WRITABLE;
        self.poll.registry().register(connection.socket(), token, interest)?;
        let state = State::OpenProgress(Instant::now());
        self.sessions.push(PooledSession { connection, state, handshake_sent: false });
        Ok(())
    }

    /// Advances the handshake of one session.
    fn advance(
        &mut self,
        target: &Target,
        index: usize,
        opening: &mut OpenProgress<'_>,
    ) -> Result<(), BenchError> {
        let session = &mut self.sessions[index];
        let State::OpenProgress(since) = session.state else {
            // Established sessions are only pinged while the pool opens.
            return self.receive(index, None, &mut IdleTask).map(drop);
        };

        match session.step(target, index) {
            Ok(false) => {}
            Ok(true) => {
                let now = Instant::now();
                session.state = State::Open(now);
                opening.record_established(since, now);
            }
            Err(BenchError::Io(_) | BenchError::Closed { .. } | BenchError::Refused) => {
                session.state = State::Failed;
                self.poll.registry().deregister(session.connection.socket())?;
                opening.record_refused();
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Polls briefly, then pings each session that has been idle for a third of its timeout.
    fn wait(&mut self) -> Result<(), BenchError> {
        if self.interrupted.load(Ordering::Relaxed) {
            return Err(BenchError::Interrupted);
        }

        poll(&mut self.poll, &mut self.events, PING_CHECK)?;
        let now = Instant::now();
        if now < self.next_ping {
            return Ok(());
        }
        self.next_ping = now + PING_CHECK;
        for session in &mut self.sessions {
            let third = session.connection.session_timeout() / 3;
            if matches!(session.state, State::Open(last) if now - last >= third) {
                session.state = State::Open(now);
                session.connection.ping();
                session.connection.flush()?;
            }
        }
        Ok(())
    }

    /// Reads from all ready sockets. Returns true if a reply or watch event arrived.
    fn handle_events(&mut self, task: &mut impl SessionTask) -> Result<bool, BenchError> {
        let events = std::mem::replace(&mut self.events, Events::with_capacity(0));
        let mut received = false;
        for event in &events {
            let index = event.token().0;
            if self.receive(index, None, task)? {
                received = true;
                self.send_requests(index, task)?;
            }
        }
        self.events = events;
        Ok(received)
    }

    /// `arrival` is the time of the input, if that has waited in the socket.
    fn receive(
        &mut self,
        index: usize,
        arrival: Option<Instant>,
        task: &mut impl SessionTask,
    ) -> Result<bool, BenchError> {
        let session = &mut self.sessions[index];
        if !matches!(session.state, State::Open(_)) {
            return Ok(false);
        }
        session.connection.receive()?;
        session.connection.flush()?;

        let mut now = arrival.unwrap_or_else(Instant::now);
        let mut received = false;
        while let Some(message) = session.connection.next_message()? {
            match message {
                Message::Reply(reply) => task.handle_reply(index, reply)?,
                Message::Event(event) => task.handle_event(index, event, now)?,
                // The arrival may be that of this reply, and not of an event after it.
                Message::Pong => {
                    now = Instant::now();
                    continue;
                }
            }
            received = true;
        }
        Ok(received)
    }

    fn send_requests(
        &mut self,
        index: usize,
        task: &mut impl SessionTask,
    ) -> Result<(), BenchError> {
        let session = &mut self.sessions[index];
        if !matches!(session.state, State::Open(_)) {
            return Ok(());
        }
        let now = Instant::now();
        while session.connection.outstanding() < OUTSTANDING
            && task.queue_request(index, &mut session.connection, now)
        {
            session.state = State::Open(now);
        }
        session.connection.flush()
    }
}

impl PooledSession {
    /// Advances the connect and handshake. Returns true once the session is established.
    fn step(&mut self, target: &Target, index: usize) -> Result<bool, BenchError> {
        let socket = self.connection.socket();
        if let Some(error) = socket.take_error()? {
            return Err(error.into());
        }

        if !self.handshake_sent {
            match socket.peer_addr() {
                Err(error) if error.kind() == std::io::ErrorKind::NotConnected => return Ok(false),
                other => other?,
            };
            socket.set_nodelay(true)?;
            self.handshake_sent = true;
            self.connection.queue_handshake(target, index)?;
        }

        self.connection.flush()?;
        self.connection.receive_handshake()
    }
}

/// Counters kept while a pool opens.
struct OpenProgress<'a> {
    opened: OpenStats,
    started: Instant,
    count: usize,
    in_flight: usize,
    reported_secs: u64,
    on_progress: ProgressFn<'a>,
}

impl OpenProgress<'_> {
    fn done(&self) -> usize {
        usize::try_from(self.opened.latency_us.len() + self.opened.refused).unwrap_or(usize::MAX)
    }

    fn record_established(&mut self, since: Instant, now: Instant) {
        self.in_flight -= 1;
        self.opened.latency_us.saturating_record(in_us(now - since));
        self.opened.elapsed = now - self.started;
    }

    fn record_refused(&mut self) {
        self.in_flight -= 1;
        self.opened.refused += 1;
    }

    fn report_progress(&mut self) {
        let elapsed = self.started.elapsed();
        if elapsed.as_secs() > self.reported_secs {
            self.reported_secs = elapsed.as_secs();
            let latency_us = &self.opened.latency_us;
            let progress = Some((self.done() as u64, self.count as u64));
            (self.on_progress)(&ProgressUpdate {
                progress,
                stage: "opening sessions",
                elapsed,
                operations_per_second: latency_us.len() / self.reported_secs,
                p99_us: latency_us.value_at_quantile(0.99),
            });
        }
    }
}
