//! Harnesses that drive a single server synchronously, for fuzz targets and directed tests.

use base::{Now, Prng, ServerId, SessionId, Zxid};
use node::zab::Input as ZabInput;
use node::{AppendBatch, Effect, LocalSessions, PeerInput};
use storage::{Error, FakeDisk, FrozenTree, send_snapshot};
use tree::{ConnId, Tree};
use wire::{CreateTxn, LogEntry, Txn, TxnHeader};

use crate::model::members::MemberList;
use crate::process::sasl::SaslPolicy;
use crate::process::{HostEffect, Lists, MembershipMode, Process, Profile, Topology};

const CONN: ConnId = ConnId(1);

const START: Now = Now { mono_ms: 0, wall_ms: 1_700_000_000_000 };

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
    #[must_use]
    pub fn new() -> StandaloneHarness {
        StandaloneHarness::with_policy(SaslPolicy::Optional)
    }

    /// Starts a server that treats unauthenticated clients by `policy`, and opens a connection.
    #[must_use]
    pub fn with_policy(policy: SaslPolicy) -> StandaloneHarness {
        let (disk, now, mut prng) = (FakeDisk::new(), START, Prng::new(1));
        let mut process = start(&disk, now, &mut prng, None, policy);
        process.open(CONN, now);
        StandaloneHarness { disk, process, prng, now }
    }

    /// Starts a server with ClickHouse Keeper's extensions, and opens a connection.
    ///
    /// # Panics
    /// Panics if the in-memory disk fails.
    #[must_use]
    pub fn with_keeper_extensions() -> StandaloneHarness {
        let (disk, now, mut prng) = (FakeDisk::new(), START, Prng::new(1));
        let profile = Profile { has_keeper: true, ..Profile::DEFAULT };
        let mut process =
            Process::start(&disk, now, &mut prng, None, profile).expect("a disk in memory");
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
            process.receive(CONN, part, now);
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
        let restarted = start(&self.disk, self.now, &mut self.prng, None, SaslPolicy::Optional);
        assert_eq!(restarted.replica().tree.digest(), self.process.replica().tree.digest());
    }
}

/// One member of an ensemble of three voters and an observer. The caller plays the other members.
pub struct MemberHarness {
    /// True if a SNAP is followed by the snapshot of an empty tree, false if by nothing.
    pub delivers_snapshots: bool,
    disk: FakeDisk,
    mode: MembershipMode,
    process: Process,
    prng: Prng,
    now: Now,
    /// True after a storage error, which stops the server.
    has_failed: bool,
}

impl MemberHarness {
    /// The id of the server under test.
    pub const ME: ServerId = ServerId(2);

    /// Starts a server on an empty disk, in the LOOKING state.
    #[must_use]
    pub fn start() -> MemberHarness {
        MemberHarness::start_on(FakeDisk::new(), MembershipMode::Fixed)
    }

    /// Starts a server with `reconfigEnabled`. Server N is `hostN:2888:3888`. A restart forgets the
    /// changes of membership.
    #[must_use]
    pub fn start_reconfigurable() -> MemberHarness {
        MemberHarness::start_on(FakeDisk::new(), MembershipMode::Reconfigured { voters_min: 1 })
    }

    /// Kills the server and starts it again from its disk. Panics if it does not start.
    #[must_use]
    pub fn restart(self) -> MemberHarness {
        drop(self.process);
        MemberHarness::start_on(self.disk, self.mode)
    }

    fn start_on(disk: FakeDisk, mode: MembershipMode) -> MemberHarness {
        let lists = Lists { committed: MemberList::new(3, 1, &[]), pending: None };
        let topology = Topology {
            me: MemberHarness::ME,
            lists,
            mode,
            epoch_txns_max: u32::MAX,
            has_failover: false,
            observer_master_seed: None,
            local_sessions: LocalSessions::Disabled,
            has_read_only_mode: false,
            has_short_tails: true,
        };
        let mut prng = Prng::new(1);
        let process = start(&disk, START, &mut prng, Some(&topology), SaslPolicy::Optional);
        MemberHarness {
            delivers_snapshots: true,
            disk,
            mode,
            process,
            prng,
            now: START,
            has_failed: false,
        }
    }

    /// True if the server's tree has this znode.
    #[must_use]
    pub fn has_znode(&self, path: &str) -> bool {
        self.process.replica().tree.node(path).is_some()
    }

    /// Advances the clock, and fires the timeouts that are due.
    pub fn wait(&mut self, ms: i64) {
        self.now.mono_ms += ms;
        self.receive(PeerInput::Zab(ZabInput::Tick));
    }

    /// Feeds an input from a peer and runs the server until it is idle. Returns false if the server
    /// has failed, or if the input has started a new election.
    pub fn receive(&mut self, input: PeerInput) -> bool {
        self.now.mono_ms += 1;
        self.now.wall_ms += 1;
        self.process.push_input(input);
        let mut keeps_role = true;
        while !self.has_failed && self.process.is_busy() {
            // A storage error stops the server cleanly, so it is not a finding.
            self.has_failed = self.step().is_err();
            while let Some(effect) = self.process.shell.effects.pop_front() {
                match effect {
                    HostEffect::Connect(leader, _) => {
                        self.process.push_input(PeerInput::Zab(ZabInput::Connected(leader)));
                    }
                    HostEffect::Core(Effect::StartElection(Some(_))) => keeps_role = false,
                    _ => {}
                }
            }
        }
        keeps_role && !self.has_failed
    }

    /// Runs one step of each thread.
    fn step(&mut self) -> Result<(), Error> {
        let (now, process) = (self.now, &mut self.process);
        process.step_core(now);
        process.write()?;
        process.fsync(now)?;
        process.apply(now);
        process.shell.logged.clear();
        if self.delivers_snapshots && process.shell.expected_snapshot.is_some() {
            let mut snapshot = Vec::new();
            let mut tree = Tree::new(tree::Options::default());
            send_snapshot(&mut FrozenTree::new(&mut tree), &mut snapshot)
                .expect("a write to a Vec");
            process.on_snapshot_received(&snapshot, &mut self.prng)?;
        }
        Ok(())
    }
}

fn start(
    disk: &FakeDisk,
    now: Now,
    prng: &mut Prng,
    topology: Option<&Topology>,
    policy: SaslPolicy,
) -> Process {
    let profile = Profile { sasl: Some(policy), ..Profile::DEFAULT };
    Process::start(disk, now, prng, topology, profile)
        .unwrap_or_else(|error| panic!("the server failed to start: {error}"))
}

/// An encoded transaction that creates a znode.
#[must_use]
pub fn create_txn(zxid: Zxid, path: &str) -> Vec<u8> {
    let txn = Txn::Create(CreateTxn {
        path: path.into(),
        data: Some(b"data"),
        acl: None,
        ephemeral: false,
        parent_cversion: 1,
    });
    let op = txn.op().code();
    let header = TxnHeader { session: SessionId(1), cxid: 1, zxid, time_ms: 5, op };
    let mut bytes = Vec::new();
    LogEntry { header, txn, digest: None }.write(&mut bytes);
    bytes
}
