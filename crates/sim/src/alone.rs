use base::{Now, Prng, ServerId};
use node::zab::Input as Fact;
use node::{Append, News, Order};
use storage::{AtRest, Error, FakeDisk, send_state};
use tree::{ConnId, Tree};

use crate::network::LinkId;
use crate::process::{Deed, Place, Process};

const CONN: ConnId = ConnId(1);

/// A server with a single client, whose bytes are anybody's.
pub struct ServerAlone {
    disk: FakeDisk,
    process: Process,
    prng: Prng,
    now: Now,
}

impl Default for ServerAlone {
    fn default() -> ServerAlone {
        ServerAlone::new()
    }
}

impl ServerAlone {
    /// A fresh server, and a connection to it.
    ///
    /// # Panics
    /// If it does not start.
    #[must_use]
    pub fn new() -> ServerAlone {
        let (mut prng, now) = (Prng::new(1), Now { mono_ms: 0, wall_ms: 1_700_000_000_000 });
        let disk = FakeDisk::new();
        let mut process = Process::start(&disk, now, &mut prng, None).expect("an empty disk");
        process.open(CONN, LinkId(1), now);
        ServerAlone { disk, process, prng, now }
    }

    /// The client says this; returns what it is told, once the server has nothing left to do.
    ///
    /// # Panics
    /// If the disk in memory fails.
    pub fn hear(&mut self, bytes: &[u8]) -> Vec<u8> {
        self.now.mono_ms += 1;
        self.now.wall_ms += 1;
        let (now, process) = (self.now, &mut self.process);
        process.receive(CONN, bytes, now);
        loop {
            process.think(now);
            if process.may_write() {
                process.write(now, &mut self.prng).expect("a disk in memory");
                process.sync(now, &mut self.prng).expect("a disk in memory");
            }
            process.apply(now);
            process.serve(CONN, now);
            if !process.has_news() && !process.may_write() {
                break;
            }
        }
        process.connections.get(CONN).map(|it| std::mem::take(&mut it.outbox)).unwrap_or_default()
    }

    /// The transactions that it has logged.
    pub fn logged(&self) -> impl Iterator<Item = &[u8]> {
        self.process.logged.iter().flat_map(Append::payloads)
    }

    /// Whatever a client has made it log, it starts again, and with the same tree (known faults 31b and 33b).
    ///
    /// # Panics
    /// If it does not.
    pub fn start_again(mut self) {
        let again = Process::start(&self.disk, self.now, &mut self.prng, None);
        let again = again.unwrap_or_else(|error| panic!("it does not start again: {error}"));
        assert_eq!(again.replica.tree.digest(), self.process.replica.tree.digest());
    }
}

/// A member of an ensemble of three voters and an observer, whose others are anybody.
pub struct ServerAmong {
    process: Process,
    prng: Prng,
    now: Now,
    /// Whether it still listens to them.
    is_over: bool,
}

impl ServerAmong {
    /// Which of them it is.
    pub const ME: ServerId = ServerId(2);

    /// A fresh server that looks for a leader.
    ///
    /// # Panics
    /// If it does not start.
    #[must_use]
    pub fn start() -> ServerAmong {
        let (mut prng, now) = (Prng::new(1), Now { mono_ms: 0, wall_ms: 1_700_000_000_000 });
        let place = Place {
            me: ServerAmong::ME,
            voters: 3,
            observers: 1,
            epoch_txns_max: u32::MAX,
            groups: &[],
        };
        let process = Process::start(&FakeDisk::new(), now, &mut prng, Some(&place));
        ServerAmong { process: process.expect("an empty disk"), prng, now, is_over: false }
    }

    /// Another server says this, and it does all that comes of it. Whether it listens to more: it may have ended, or look for another leader.
    ///
    /// # Panics
    /// If memory does not take a state.
    pub fn hear(&mut self, news: News) -> bool {
        self.now.mono_ms += 1;
        self.now.wall_ms += 1;
        self.process.hear(news);
        // What its disk refuses ends a server with a word.
        while !self.is_over && self.step().unwrap_or(false) {}
        !self.is_over
    }

    /// Whether there is more to be done.
    fn step(&mut self) -> Result<bool, Error> {
        let (now, process) = (self.now, &mut self.process);
        process.think(now);
        self.is_over = true;
        if process.may_write() {
            process.write(now, &mut self.prng)?;
            process.sync(now, &mut self.prng)?;
        }
        if process.member.wants.is_some() {
            let mut state = Vec::new();
            let mut tree = Tree::new(tree::Options::default());
            send_state(&mut AtRest::new(&mut tree), &mut state).expect("memory takes it");
            process.take_state(&state, &mut self.prng)?;
        }
        self.is_over = false;
        process.apply(now);
        process.logged.clear();
        while let Some(deed) = process.deeds.pop_front() {
            match deed {
                Deed::Order(Order::Connect(leader)) => {
                    process.hear(News::Agreement(Fact::Connected(leader)));
                }
                Deed::Order(Order::SendState { view, .. }) if view.is_of(&process.replica.tree) => {
                    drop(AtRest::since(&mut process.replica.tree, view));
                }
                Deed::Order(Order::Look(Some(_))) => self.is_over = true,
                _ => {}
            }
        }
        Ok(process.has_news() || process.may_write())
    }
}
