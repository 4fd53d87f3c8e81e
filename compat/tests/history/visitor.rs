//! One of the simulator's clients, on a real socket and by a real clock.

use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use session::Outcome;
use sim::history::{Fact, Life};
use sim::{Client, Happening, LinkId, User, Wish};

use crate::ANSWERS;

/// Requests that each keeps under way.
const DEPTH: usize = 64;

/// How long it listens before it looks at its clock.
const GLANCE: Duration = Duration::from_millis(2);

/// It has one at a time.
const LINK: LinkId = LinkId(1);

/// What all of them share.
pub(crate) struct Visit {
    pub(crate) servers: Vec<SocketAddr>,
    pub(crate) begun: Instant,
    /// Requests that were answered, and those that were sent and never will be.
    pub(crate) answered: AtomicUsize,
    pub(crate) cut_off: AtomicUsize,
    /// Who was answered since somebody last asked that, a bit each.
    pub(crate) served: AtomicUsize,
    pub(crate) is_over: AtomicBool,
}

pub(crate) struct Visitor<'v> {
    visit: &'v Visit,
    number: usize,
    client: Client,
    socket: Option<TcpStream>,
    /// How many facts of its present life are counted, and how many requests they leave under way.
    counted: usize,
    under_way: usize,
}

impl<'v> Visitor<'v> {
    pub(crate) fn new(visit: &'v Visit, number: usize, seed: u64) -> Visitor<'v> {
        let client = Client::new(number, visit.servers.len(), seed, 0);
        Visitor { visit, number, client, socket: None, counted: 0, under_way: 0 }
    }

    /// Asks for anything until the visit is over; what it has seen.
    pub(crate) fn live(mut self) -> Vec<Life> {
        let mut buffer = vec![0; 64 << 10];
        while !self.visit.is_over.load(Ordering::Relaxed) {
            // While others wait for a server it goes slowly: all that it sees has to be kept and judged.
            let is_rush = self.visit.answered.load(Ordering::Relaxed) < 2 * ANSWERS;
            if !is_rush {
                std::thread::sleep(GLANCE);
            }
            for _ in self.under_way..if is_rush { DEPTH } else { 1 } {
                self.client.ask(self.now_us());
            }
            self.tell(Happening::TimePassed);
            match self.socket.as_mut().map(|socket| socket.read(&mut buffer)) {
                // The session rests between its attempts.
                None => std::thread::sleep(GLANCE),
                Some(Ok(len @ 1..)) => self.tell(Happening::Received(LINK, &buffer[..len])),
                Some(Err(error)) if error.kind() == ErrorKind::WouldBlock => {}
                Some(_) => {
                    self.socket = None;
                    self.tell(Happening::Disconnected(LINK));
                }
            }
        }
        let complaint = self.client.complaint(u64::MAX, 0);
        assert_eq!(complaint.filter(|(rule, _)| *rule == "protocol"), None);
        self.client.take_lives()
    }

    fn now_us(&self) -> u64 {
        u64::try_from(self.visit.begun.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    /// Tells the client, and does what it wants then.
    fn tell(&mut self, happening: Happening<'_>) {
        self.client.handle(self.now_us(), happening);
        while let Some(wish) = self.client.next_wish(self.now_us()) {
            match wish {
                Wish::Connect(server) => self.connect(server),
                Wish::Disconnect(_) => self.socket = None,
                // The next read finds out if this has failed.
                Wish::Send(_, bytes) => drop(self.socket.as_mut().map(|it| it.write_all(&bytes))),
            }
        }
        self.count();
    }

    fn connect(&mut self, server: usize) {
        let socket = TcpStream::connect(self.visit.servers[server]).and_then(|socket| {
            socket.set_nodelay(true)?;
            socket.set_read_timeout(Some(GLANCE))?;
            Ok(socket)
        });
        let outcome = if socket.is_ok() { Happening::Connected } else { Happening::Disconnected };
        self.socket = socket.ok();
        self.client.connects(LINK);
        self.client.handle(self.now_us(), outcome(LINK));
    }

    fn count(&mut self) {
        let facts = &self.client.life().facts;
        if facts.len() < self.counted {
            // It has another session.
            (self.counted, self.under_way) = (0, 0);
        }
        for (_, fact) in &facts[self.counted..] {
            self.under_way += usize::from(matches!(fact, Fact::Asked(..)));
            let Fact::Done(_, outcome) = fact else { continue };
            self.under_way -= 1;
            if matches!(outcome, Outcome::Answered(_)) {
                self.visit.answered.fetch_add(1, Ordering::Relaxed);
                self.visit.served.fetch_or(1 << self.number, Ordering::Relaxed);
            } else {
                self.visit.cut_off.fetch_add(1, Ordering::Relaxed);
            }
        }
        self.counted = facts.len();
    }
}
