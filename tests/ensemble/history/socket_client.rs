//! Runs a simulator client on a real socket with a real clock.

use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use session::Outcome;
use sim::history::{SessionEvent, SessionHistory};
use sim::{Client, ClientAction, ClientEvent, LinkId, SimClient};

use crate::ensemble::history::ANSWERS;

/// Requests that each client keeps in flight.
const DEPTH: usize = 64;

/// Read timeout, after which the client checks its timers.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// A client has only one connection at a time.
const LINK: LinkId = LinkId(1);

/// State shared by all clients.
pub(crate) struct Workload {
    pub(crate) servers: Vec<SocketAddr>,
    /// True if a server is Apache ZooKeeper.
    pub(crate) has_java: bool,
    pub(crate) begun: Instant,
    /// The pause before each request, once the replies that the test waits for have arrived.
    pub(crate) pace: Duration,
    /// Number of answered requests. `interrupted` counts those that were sent and will never be
    /// answered.
    pub(crate) answered: AtomicUsize,
    pub(crate) interrupted: AtomicUsize,
    /// One bit for each client that has received a reply since the last reset.
    pub(crate) served: AtomicUsize,
    pub(crate) stop: AtomicBool,
}

pub(crate) struct SocketClient<'v> {
    workload: &'v Workload,
    number: usize,
    client: Client,
    socket: Option<TcpStream>,
    /// Number of entries of the current session's history that have been counted. `in_flight` is
    /// the number of those still unanswered.
    counted: usize,
    in_flight: usize,
}

impl<'v> SocketClient<'v> {
    pub(crate) fn new(workload: &'v Workload, number: usize, seed: u64) -> SocketClient<'v> {
        let client = Client::new(number, workload.servers.len(), seed, 0);
        let client = if workload.has_java { client.for_java() } else { client };
        SocketClient { workload, number, client, socket: None, counted: 0, in_flight: 0 }
    }

    /// Sends random requests until the workload stops. Returns the client's session histories.
    pub(crate) fn run(mut self) -> Vec<SessionHistory> {
        let mut buffer = vec![0; 64 << 10];
        while !self.workload.stop.load(Ordering::Relaxed) {
            // Slow down while other clients wait for a server, because the whole history must be
            // stored and checked.
            let is_full_speed = self.workload.answered.load(Ordering::Relaxed) < 2 * ANSWERS;
            if !is_full_speed {
                std::thread::sleep(self.workload.pace);
            }
            for _ in self.in_flight..if is_full_speed { DEPTH } else { 1 } {
                self.client.issue_request(self.now_us());
            }
            self.handle_event(ClientEvent::TimePassed);
            match self.socket.as_mut().map(|socket| socket.read(&mut buffer)) {
                // The session is backing off between connection attempts.
                None => std::thread::sleep(POLL_INTERVAL),
                Some(Ok(len @ 1..)) => {
                    self.handle_event(ClientEvent::Received(LINK, &buffer[..len]))
                }
                Some(Err(error)) if error.kind() == ErrorKind::WouldBlock => {}
                Some(_) => {
                    self.socket = None;
                    self.handle_event(ClientEvent::Disconnected(LINK));
                }
            }
        }
        let violation = self.client.final_violation(u64::MAX, 0);
        assert_eq!(violation.filter(|(rule, _)| *rule == "protocol"), None);
        self.client.take_histories()
    }

    fn now_us(&self) -> u64 {
        u64::try_from(self.workload.begun.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    /// Passes an event to the client and executes the resulting actions.
    fn handle_event(&mut self, event: ClientEvent<'_>) {
        self.client.handle(self.now_us(), event);
        while let Some(action) = self.client.poll_action(self.now_us()) {
            match action {
                ClientAction::Connect(server) => self.connect(server),
                ClientAction::Disconnect(_) => self.socket = None,
                // The next read detects a failed write.
                ClientAction::Send(_, bytes) => {
                    drop(self.socket.as_mut().map(|it| it.write_all(&bytes)))
                }
            }
        }
        self.count();
    }

    fn connect(&mut self, server: usize) {
        let socket = TcpStream::connect(self.workload.servers[server]).and_then(|socket| {
            socket.set_nodelay(true)?;
            socket.set_read_timeout(Some(POLL_INTERVAL))?;
            Ok(socket)
        });
        let outcome =
            if socket.is_ok() { ClientEvent::Connected } else { ClientEvent::Disconnected };
        self.socket = socket.ok();
        self.client.on_link_assigned(LINK);
        self.client.handle(self.now_us(), outcome(LINK));
    }

    fn count(&mut self) {
        let facts = &self.client.history().events;
        if facts.len() < self.counted {
            // The client has started a new session.
            (self.counted, self.in_flight) = (0, 0);
        }
        for (_, fact) in &facts[self.counted..] {
            self.in_flight += usize::from(matches!(fact, SessionEvent::Requested(..)));
            let SessionEvent::Completed(_, outcome) = fact else { continue };
            self.in_flight -= 1;
            if matches!(outcome, Outcome::Answered(_)) {
                self.workload.answered.fetch_add(1, Ordering::Relaxed);
                self.workload.served.fetch_or(1 << self.number, Ordering::Relaxed);
            } else {
                self.workload.interrupted.fetch_add(1, Ordering::Relaxed);
            }
        }
        self.counted = facts.len();
    }
}
