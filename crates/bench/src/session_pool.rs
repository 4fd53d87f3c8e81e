//! Many sessions at once, each of which does little.

use std::time::{Duration, Instant};

use hdrhistogram::Histogram;
use mio::{Events, Interest, Poll, Token};

use crate::connection::{Connection, Message, Reply};
use crate::decoder::Decoder;
use crate::error::BenchError;
use crate::measure::{ProgressFn, ProgressUpdate, in_us, new_histogram};
use crate::phase::poll;
use crate::target::Target;

/// Requests that one session has outstanding.
const OUTSTANDING: usize = 64;
/// How often it is looked whether a session is to be pinged.
const PING_CHECK: Duration = Duration::from_millis(100);

/// What the sessions of a crowd do together.
pub(crate) trait SessionTask {
    /// Queues the next request of a session; `false` if it has none.
    fn queue_request(
        &mut self,
        index: usize,
        connection: &mut Connection<u64>,
        since: Instant,
    ) -> bool;

    /// Checks a reply.
    fn handle_reply(&mut self, index: usize, reply: Reply<'_, u64>) -> Result<(), BenchError>;

    /// Takes an event that came `now`.
    fn handle_event(
        &mut self,
        _index: usize,
        _event: Decoder<'_>,
        _now: Instant,
    ) -> Result<(), BenchError> {
        Ok(())
    }

    /// Whether all is done.
    fn is_done(&self) -> bool;

    /// How long to rest before looking for messages again.
    fn poll_delay(&self) -> Duration {
        Duration::ZERO
    }
}

/// An errand with nothing to do.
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
    /// Waits for TCP and then for the session; since when.
    OpenProgress(Instant),
    /// Was sent something last.
    Open(Instant),
    /// Refused, or cut off while it opened.
    Failed,
}

struct PooledSession {
    connection: Connection<u64>,
    state: State,
    handshake_sent: bool,
}

/// Sessions on one event loop. They are pinged, and stay open until they are [closed](Self::close).
pub struct SessionPool {
    poll: Poll,
    events: Events,
    sessions: Vec<PooledSession>,
    next_ping: Instant,
    timeout: Duration,
}

/// How the opening of a crowd went.
#[derive(Debug)]
pub(crate) struct OpenStats {
    /// From the first connect to the last session granted.
    pub(crate) elapsed: Duration,
    /// Of each session, from its connect.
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

    /// How many sessions are open.
    #[must_use]
    pub fn len(&self) -> usize {
        self.sessions.iter().filter(|session| matches!(session.state, State::Open(_))).count()
    }

    /// Whether no session is open.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Keeps the sessions alive until `stop` says so; it is asked several times a second.
    ///
    /// # Errors
    /// When the server closes a session.
    pub fn hold(&mut self, stop: &mut dyn FnMut() -> bool) -> Result<(), BenchError> {
        while !stop() {
            self.wait()?;
            self.handle_events(&mut IdleTask)?;
        }
        Ok(())
    }

    /// Ends all sessions.
    ///
    /// # Errors
    /// When the server does not confirm it.
    pub fn close(mut self) -> Result<(), BenchError> {
        self.sessions.retain(|session| matches!(session.state, State::Open(_)));
        for (index, session) in self.sessions.iter_mut().enumerate() {
            session.connection.request_close();
            let interest = Interest::READABLE | Interest::WRITABLE;
            // Indices have moved.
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
                connection.receive()?;
                connection.read_close_reply()?;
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

    /// Lets every session ask what the errand has for it, and goes on until it is done.
    pub(crate) fn run(&mut self, task: &mut impl SessionTask) -> Result<(), BenchError> {
        for index in 0..self.sessions.len() {
            self.send_requests(index, task)?;
        }
        let mut last_received = Instant::now();
        while !task.is_done() {
            if !task.poll_delay().is_zero() {
                std::thread::sleep(task.poll_delay());
            }
            self.wait()?;
            if self.handle_events(task)? {
                last_received = Instant::now();
            } else if last_received.elapsed() > self.timeout {
                return Err(BenchError::Timeout(self.timeout));
            }
        }
        Ok(())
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

    /// One step of a session that opens.
    fn advance(
        &mut self,
        target: &Target,
        index: usize,
        opening: &mut OpenProgress<'_>,
    ) -> Result<(), BenchError> {
        let session = &mut self.sessions[index];
        let State::OpenProgress(since) = session.state else {
            // Open sessions are only pinged meanwhile.
            return self.receive(index, &mut IdleTask).map(drop);
        };
        match session.step(target) {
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

    /// Waits a little; pings whoever has been silent for a third of its session's time.
    fn wait(&mut self) -> Result<(), BenchError> {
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

    /// Reads from all sockets that have something; whether there was anything.
    fn handle_events(&mut self, task: &mut impl SessionTask) -> Result<bool, BenchError> {
        let events = std::mem::replace(&mut self.events, Events::with_capacity(0));
        let mut received = false;
        for event in &events {
            let index = event.token().0;
            if self.receive(index, task)? {
                received = true;
                self.send_requests(index, task)?;
            }
        }
        self.events = events;
        Ok(received)
    }

    fn receive(&mut self, index: usize, task: &mut impl SessionTask) -> Result<bool, BenchError> {
        let session = &mut self.sessions[index];
        if !matches!(session.state, State::Open(_)) {
            return Ok(false);
        }
        session.connection.receive()?;
        session.connection.flush()?;
        let now = Instant::now();
        let mut received = false;
        while let Some(message) = session.connection.next_message()? {
            match message {
                Message::Reply(reply) => task.handle_reply(index, reply)?,
                Message::Event(event) => task.handle_event(index, event, now)?,
                Message::Pong => continue,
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
    /// Goes on with connecting; `true` once the session is granted.
    fn step(&mut self, target: &Target) -> Result<bool, BenchError> {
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
            self.connection.queue_handshake(target);
        }
        self.connection.flush()?;
        self.connection.receive_handshake()
    }
}

/// What is counted while a crowd opens.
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
