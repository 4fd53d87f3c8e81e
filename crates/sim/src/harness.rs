//! Harnesses that drive a single server synchronously, for the fuzz targets.

use base::{Now, Prng, ServerId};
use node::zab::Input as ZabInput;
use node::{AppendBatch, Effect, PeerInput};
use storage::{Error, FakeDisk, FrozenTree, send_snapshot};
use tree::{ConnId, Tree};

use crate::process::{Capacity, HostEffect, Process, Topology};

const CONN: ConnId = ConnId(1);

/// A standalone server with one client connection that accepts arbitrary bytes.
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
    /// Starts a server on an empty disk and opens a connection to it.
    ///
    /// # Panics
    /// Panics if the server does not start.
    #[must_use]
    pub fn new() -> StandaloneHarness {
        let (mut prng, now) = (Prng::new(1), Now { mono_ms: 0, wall_ms: 1_700_000_000_000 });
        let disk = FakeDisk::new();
        let mut process = Process::start(&disk, now, &mut prng, None, Capacity::Unlimited)
            .expect("an empty disk");
        process.open(CONN, now);
        StandaloneHarness { disk, process, prng, now }
    }

    /// Feeds bytes from the client in two parts, runs the server until it is idle, and returns its
    /// output.
    ///
    /// # Panics
    /// Panics if the in-memory disk fails.
    pub fn receive(&mut self, bytes: &[u8]) -> Vec<u8> {
        self.now.mono_ms += 1;
        self.now.wall_ms += 1;
        let (now, process) = (self.now, &mut self.process);
        let (first, second) = bytes.split_at(self.prng.pick(bytes.len() + 1));
        for part in [first, second] {
            process.receive(CONN, part);
            process.serve_clients(now);
            while process.is_busy() {
                process.step_core(now);
                process.write().and_then(|()| process.fsync(now)).expect("a disk in memory");
                process.apply(now);
                process.serve_clients(now);
            }
        }
        let connection = process.shell.connections.get_mut(&CONN);
        connection.map(|it| std::mem::take(&mut it.outbox.bytes)).unwrap_or_default()
    }

    /// The payloads of the transactions that the server has logged.
    pub fn logged(&self) -> impl Iterator<Item = &[u8]> {
        self.process.shell.logged.iter().flat_map(AppendBatch::payloads)
    }

    /// Asserts that the server restarts with the same tree, regardless of what the client made it
    /// log (known faults 31b and 33b).
    ///
    /// # Panics
    /// Panics if the restart fails or the digests differ.
    pub fn assert_restarts(mut self) {
        let restarted =
            Process::start(&self.disk, self.now, &mut self.prng, None, Capacity::Unlimited);
        let restarted =
            restarted.unwrap_or_else(|error| panic!("it does not start again: {error}"));
        assert_eq!(restarted.replica().tree.digest(), self.process.replica().tree.digest());
    }
}

/// One member of an ensemble of three voters and an observer. The caller plays the other members.
pub struct MemberHarness {
    process: Process,
    prng: Prng,
    now: Now,
    /// True once the server has failed or started a new election.
    has_stopped: bool,
}

impl MemberHarness {
    /// The id of the server under test.
    pub const ME: ServerId = ServerId(2);

    /// Starts a server on an empty disk, in the LOOKING state.
    ///
    /// # Panics
    /// Panics if the server does not start.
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
        let process =
            Process::start(&FakeDisk::new(), now, &mut prng, Some(&topology), Capacity::Unlimited);
        MemberHarness { process: process.expect("an empty disk"), prng, now, has_stopped: false }
    }

    /// Feeds an input from a peer and runs the server until it is idle. Returns false if the server
    /// has failed or started a new election.
    ///
    /// # Panics
    /// Panics if serializing a snapshot into memory fails.
    pub fn receive(&mut self, input: PeerInput) -> bool {
        self.now.mono_ms += 1;
        self.now.wall_ms += 1;
        self.process.push_input(input);
        // A storage error stops the server cleanly, so it is not a finding.
        while !self.has_stopped && self.step().unwrap_or(false) {}
        !self.has_stopped
    }

    /// Runs one step. Returns true if more work is pending.
    fn step(&mut self) -> Result<bool, Error> {
        let (now, process) = (self.now, &mut self.process);
        process.step_core(now);
        self.has_stopped = true;
        process.write()?;
        process.fsync(now)?;
        if process.shell.expected_snapshot.is_some() {
            let mut snapshot = Vec::new();
            let mut tree = Tree::new(tree::Options::default());
            send_snapshot(&mut FrozenTree::new(&mut tree), &mut snapshot).expect("memory takes it");
            process.on_snapshot_received(&snapshot, &mut self.prng)?;
        }
        self.has_stopped = false;
        process.apply(now);
        process.shell.logged.clear();
        while let Some(effect) = process.shell.effects.pop_front() {
            match effect {
                HostEffect::Connect(leader, _) => {
                    process.push_input(PeerInput::Zab(ZabInput::Connected(leader)));
                }
                HostEffect::Core(Effect::StartElection(Some(_))) => self.has_stopped = true,
                _ => {}
            }
        }
        Ok(process.has_input() || process.can_write())
    }
}
