use base::{Now, Prng, ServerId};
use node::zab::Input as ZabInput;
use node::{AppendBatch, MemberEffect, PeerInput};
use storage::{Error, FakeDisk, FrozenTree, send_snapshot};
use tree::{ConnId, Tree};

use crate::network::LinkId;
use crate::process::{HostEffect, Process, Topology};

const CONN: ConnId = ConnId(1);

/// A server with a single client, whose bytes are anybody's.
pub struct StandaloneHarness {
    disk: FakeDisk,
    process: Process,
    prng: Prng,
    now: Now,
}

impl Default for StandaloneHarness {
    fn default() -> StandaloneHarness {
        StandaloneHarness::new()
    }
}

impl StandaloneHarness {
    /// A fresh server, and a connection to it.
    ///
    /// # Panics
    /// If it does not start.
    #[must_use]
    pub fn new() -> StandaloneHarness {
        let (mut prng, now) = (Prng::new(1), Now { mono_ms: 0, wall_ms: 1_700_000_000_000 });
        let disk = FakeDisk::new();
        let mut process = Process::start(&disk, now, &mut prng, None).expect("an empty disk");
        process.open(CONN, LinkId(1), now);
        StandaloneHarness { disk, process, prng, now }
    }

    /// The client says this; returns what it is told, once the server has nothing left to do.
    ///
    /// # Panics
    /// If the disk in memory fails.
    pub fn receive(&mut self, bytes: &[u8]) -> Vec<u8> {
        self.now.mono_ms += 1;
        self.now.wall_ms += 1;
        let (now, process) = (self.now, &mut self.process);
        process.receive(CONN, bytes, now);
        loop {
            process.step_core(now);
            if process.can_write() {
                process.write(now, &mut self.prng).expect("a disk in memory");
                process.fsync(now, &mut self.prng).expect("a disk in memory");
            }
            process.apply(now);
            process.serve(CONN, now);
            if !process.has_input() && !process.can_write() {
                break;
            }
        }
        process.connections.get(CONN).map(|it| std::mem::take(&mut it.outbox)).unwrap_or_default()
    }

    /// The transactions that it has logged.
    pub fn logged(&self) -> impl Iterator<Item = &[u8]> {
        self.process.logged.iter().flat_map(AppendBatch::payloads)
    }

    /// Whatever a client has made it log, it starts again, and with the same tree (known faults 31b and 33b).
    ///
    /// # Panics
    /// If it does not.
    pub fn assert_restarts(mut self) {
        let restarted = Process::start(&self.disk, self.now, &mut self.prng, None);
        let restarted =
            restarted.unwrap_or_else(|error| panic!("it does not start again: {error}"));
        assert_eq!(restarted.replica.tree.digest(), self.process.replica.tree.digest());
    }
}

/// A member of an ensemble of three voters and an observer, whose others are anybody.
pub struct MemberHarness {
    process: Process,
    prng: Prng,
    now: Now,
    /// Whether it still listens to them.
    has_stopped: bool,
}

impl MemberHarness {
    /// Which of them it is.
    pub const ME: ServerId = ServerId(2);

    /// A fresh server that looks for a leader.
    ///
    /// # Panics
    /// If it does not start.
    #[must_use]
    pub fn start() -> MemberHarness {
        let (mut prng, now) = (Prng::new(1), Now { mono_ms: 0, wall_ms: 1_700_000_000_000 });
        let topology = Topology {
            me: MemberHarness::ME,
            voters: 3,
            observers: 1,
            epoch_txns_max: u32::MAX,
            groups: &[],
        };
        let process = Process::start(&FakeDisk::new(), now, &mut prng, Some(&topology));
        MemberHarness { process: process.expect("an empty disk"), prng, now, has_stopped: false }
    }

    /// Another server says this, and it does all that comes of it. Whether it listens to more: it may have ended, or look for another leader.
    ///
    /// # Panics
    /// If memory does not take a state.
    pub fn receive(&mut self, input: PeerInput) -> bool {
        self.now.mono_ms += 1;
        self.now.wall_ms += 1;
        self.process.push_input(input);
        // What its disk refuses ends a server with a word.
        while !self.has_stopped && self.step().unwrap_or(false) {}
        !self.has_stopped
    }

    /// Whether there is more to be done.
    fn step(&mut self) -> Result<bool, Error> {
        let (now, process) = (self.now, &mut self.process);
        process.step_core(now);
        self.has_stopped = true;
        if process.can_write() {
            process.write(now, &mut self.prng)?;
            process.fsync(now, &mut self.prng)?;
        }
        if process.member.expected_snapshot.is_some() {
            let mut snapshot = Vec::new();
            let mut tree = Tree::new(tree::Options::default());
            send_snapshot(&mut FrozenTree::new(&mut tree), &mut snapshot).expect("memory takes it");
            process.on_snapshot_received(&snapshot, &mut self.prng)?;
        }
        self.has_stopped = false;
        process.apply(now);
        process.logged.clear();
        while let Some(effect) = process.effects.pop_front() {
            match effect {
                HostEffect::Core(MemberEffect::Connect(leader)) => {
                    process.push_input(PeerInput::Zab(ZabInput::Connected(leader)));
                }
                HostEffect::Core(MemberEffect::SendSnapshot { view, .. })
                    if view.is_of(&process.replica.tree) =>
                {
                    drop(FrozenTree::with_view(&mut process.replica.tree, view));
                }
                HostEffect::Core(MemberEffect::StartElection(Some(_))) => self.has_stopped = true,
                _ => {}
            }
        }
        Ok(process.has_input() || process.can_write())
    }
}
