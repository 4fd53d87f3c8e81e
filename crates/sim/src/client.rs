use std::collections::BTreeSet;

use base::{Prng, Zxid};
use session::{Effect, Input, Session, Settings, State, Ticket};
use wire::{Limits, Record, RequestHeader, begin_frame, end_frame};

use crate::ask::{Ask, FRIENDS_PROOF};
use crate::history::{Fact, Life};
use crate::network::LinkId;
use crate::user::{Happening, User, Wish};

/// The session timeout that clients ask for, in milliseconds.
pub(crate) const TIMEOUT_MS: i32 = 6000;

/// The client that writes nothing, and the one that says so little that its session lives on pings: a server's brain hears of neither.
const READER: usize = 2;
const IDLER: usize = 5;

/// A user with a session, and with another when that is over. It asks for anything.
pub struct Client {
    number: usize,
    /// How many servers there are.
    servers: usize,
    session: Session,
    link: Option<LinkId>,
    prng: Prng,
    asked: u64,
    /// What follows the session's end, which no client in order sends.
    late: Vec<u8>,
    /// Connections of the sessions before that were given up.
    distrusted: usize,
    losses: Losses,
    /// The session as it goes on, and those before it.
    life: Life,
    past: Vec<Life>,
}

/// Connections that a session has lost.
#[derive(Default)]
struct Losses {
    /// Whether a handshake is unanswered.
    is_greeting: bool,
    /// Whether one was given up since the last loss. It may still reach its server, which then has the session: the connection that was
    /// made meanwhile ends with its first write, however late that comes (Java: `SessionMovedException`).
    has_stray: bool,
    /// When the last was lost without such a reason.
    last_us: Option<u64>,
}

impl Losses {
    fn note(&mut self, effect: &Effect, now_us: u64) {
        match effect {
            Effect::Connect(_) => self.is_greeting = true,
            Effect::Changed(State::Connected(_)) => self.is_greeting = false,
            Effect::Disconnect => self.has_stray |= self.is_greeting,
            Effect::Changed(State::Suspended) if self.has_stray => self.has_stray = false,
            Effect::Changed(State::Suspended) => self.last_us = Some(now_us),
            Effect::Changed(_) | Effect::Probe(_) | Effect::Done(..) | Effect::Fired(_) => {}
        }
    }
}

impl Client {
    /// The user of this number, among so many servers.
    #[must_use]
    pub fn new(number: usize, servers: usize, seed: u64, now_ms: i64) -> Client {
        let mut prng = Prng::new(seed);
        let is_friend = number % 2 == 1;
        Client {
            number,
            session: session(servers, is_friend, &mut prng, now_ms),
            servers,
            link: None,
            prng,
            asked: 0,
            late: Vec::new(),
            distrusted: 0,
            losses: Losses::default(),
            life: Life { is_friend, ..Life::default() },
            past: Vec::new(),
        }
    }

    /// What it has done and seen in its present session.
    #[must_use]
    pub fn life(&self) -> &Life {
        &self.life
    }

    fn put(&mut self, now_us: u64, ask: Ask) {
        let ticket = Ticket(self.asked);
        if self.session.ask(ms(now_us), ticket, ask.request()).is_ok() {
            self.life.facts.push((now_us, Fact::Asked(ticket, ask)));
        }
    }

    fn is_connected(&self) -> bool {
        matches!(self.session.state(), State::Connected(_))
    }

    /// Whether a request of before then has no outcome.
    fn waits_since(&self, before_us: u64) -> bool {
        let mut waiting = BTreeSet::new();
        for (at_us, fact) in &self.life.facts {
            match fact {
                Fact::Asked(ticket, _) if *at_us < before_us => waiting.insert(*ticket),
                Fact::Done(ticket, _) => waiting.remove(ticket),
                Fact::Asked(..) | Fact::Fired(_) | Fact::Changed(_) => false,
            };
        }
        !waiting.is_empty()
    }
}

impl User for Client {
    /// What the session tells becomes history.
    fn next_wish(&mut self, now_us: u64) -> Option<Wish> {
        while let Some(effect) = self.session.poll_effect() {
            self.losses.note(&effect, now_us);
            let fact = match effect {
                Effect::Connect(server) => return Some(Wish::Connect(server)),
                Effect::Disconnect => match self.link.take() {
                    Some(link) => return Some(Wish::Disconnect(link)),
                    None => continue,
                },
                // No server here serves without a leader.
                Effect::Probe(_) => continue,
                Effect::Done(ticket, outcome) => Fact::Done(ticket, outcome),
                Effect::Fired(event) => Fact::Fired(event),
                Effect::Changed(state) => Fact::Changed(state),
            };
            self.life.facts.push((now_us, fact));
        }
        let mut output = self.session.take_output();
        output.append(&mut self.late);
        if let Some(link) = self.link.filter(|_| !output.is_empty()) {
            return Some(Wish::Send(link, output));
        }
        if self.session.state().is_over() {
            let is_friend = self.life.is_friend;
            let next = Life { is_friend, ..Life::default() };
            self.past.push(std::mem::replace(&mut self.life, next));
            self.losses = Losses::default();
            self.distrusted += self.session.distrusted();
            self.session = session(self.servers, is_friend, &mut self.prng, ms(now_us));
            return self.next_wish(now_us);
        }
        None
    }

    fn connects(&mut self, link: LinkId) {
        self.link = Some(link);
    }

    fn links(&self) -> Vec<LinkId> {
        self.link.into_iter().collect()
    }

    fn has(&self, link: LinkId) -> bool {
        self.link == Some(link)
    }

    fn handle(&mut self, now_us: u64, happening: Happening<'_>) {
        let input = match happening {
            Happening::Connected(_) => Input::Connected,
            Happening::Received(_, bytes) => Input::Received(bytes),
            Happening::Disconnected(_) => {
                self.link = None;
                Input::Disconnected
            }
            Happening::TimePassed => Input::TimePassed,
        };
        self.session.handle(ms(now_us), input);
    }

    fn due_us(&self) -> Option<u64> {
        Some(u64::try_from(self.session.poll_timeout()?).unwrap_or(0) * 1000)
    }

    fn zxid(&self) -> Zxid {
        self.session.zxid()
    }

    /// Asks for anything, if there is room.
    fn ask(&mut self, now_us: u64) {
        self.asked += 1;
        if self.number == IDLER && !self.prng.one_in(32) {
            return;
        }
        let name = format!("{}:{}", self.number, self.asked);
        let mut ask = Ask::draw(&mut self.prng, &name);
        while self.number == READER && ask.is_write() {
            ask = Ask::draw(&mut self.prng, &name);
        }
        self.put(now_us, ask);
    }

    /// Ends the session right behind a write, and asks for another in spite of that.
    fn leave(&mut self, now_us: u64) {
        if !self.is_connected() {
            return;
        }
        self.asked += 1;
        let name = format!("{}:{}", self.number, self.asked);
        self.put(now_us, Ask::last_words(&name));
        self.session.handle(ms(now_us), Input::Closed);
        let late = Ask::last_words(&format!("{name} late")).request();
        let start = begin_frame(&mut self.late);
        RequestHeader { xid: i32::MAX, op: late.op.code() }.write(&mut self.late);
        self.late.extend(late.body);
        end_frame(&mut self.late, start);
    }

    fn fall_asleep(&mut self, _: u64) {}

    fn fall_silent(&mut self) {}

    fn complaint(&self, quiet_us: u64, patience_us: u64) -> Option<(&'static str, String)> {
        let told = |rule, what: &str| Some((rule, format!("client {} {what}", self.number)));
        if self.distrusted + self.session.distrusted() > 0 {
            return told("protocol", "was told what cannot be");
        }
        if !self.is_connected() || self.losses.last_us >= Some(quiet_us) {
            return told("liveness", "is without a server in quiet times");
        }
        if self.waits_since(patience_us) {
            return told("liveness", "waits for an answer in quiet times");
        }
        None
    }

    fn take_lives(&mut self) -> Vec<Life> {
        let mut lives = std::mem::take(&mut self.past);
        lives.push(std::mem::take(&mut self.life));
        lives
    }
}

fn session(servers: usize, is_friend: bool, prng: &mut Prng, now_ms: i64) -> Session {
    let settings = Settings {
        servers,
        timeout_ms: TIMEOUT_MS,
        requests_max: 64,
        // The world itself ends what cannot go on.
        patience_ms: i64::MAX,
        may_be_read_only: false,
        limits: Limits::default(),
    };
    let mut session = Session::new(settings, prng.bits(), now_ms);
    if is_friend {
        session.identify(now_ms, "digest", FRIENDS_PROOF.as_bytes());
    }
    session
}

/// Microseconds as milliseconds.
pub(crate) fn ms(us: u64) -> i64 {
    i64::try_from(us / 1000).unwrap_or(i64::MAX)
}
