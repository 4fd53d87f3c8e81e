//! A simulated server process: it schedules the product's `engine` and `ClientConnection`.
//!
//! Each step of the real server's threads is a separate method, so the simulator can interleave
//! them and inject a fault between any two.

mod connections;
pub(crate) mod sasl;
mod settings;
mod shell;
mod topology;
pub mod volume;
pub(crate) mod waits;

use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Arc;

use base::{Now, Prng, ServerId, SessionId, Zxid};
use engine::{DiskWorker, Engine, Message, Work};
use node::zab::Membership;
use node::{
    ClientConnection, ClientInput, ConnectionState, Input, PeerInput, PeerMessage, Replica,
    ServerMode, Settings,
};
use storage::{
    Case, DataDirectory, DirectoryOptions, Error, FakeDisk, FrozenTree, SnapshotFile,
    SnapshotOptions, Unthrottled,
};
use tree::{ConnId, Tree};
use wire::Stat;

use connections::{CLIENT_ADDRESS, Connection, Outbox};
pub(crate) use settings::{Capacity, Profile, REAP_INTERVAL_MS, Ticks};
pub(crate) use shell::{HostEffect, PeerLink};
use shell::{LearnerConnected, SimShell};
pub use topology::MembershipMode;
pub(crate) use topology::{FAILOVER_MS, Lists, Topology};
use waits::{Conditions, Wait};

/// A running server.
pub(crate) struct Process {
    engine: Engine<LearnerConnected>,
    pub(crate) worker: DiskWorker,
    pub(crate) shell: SimShell,
    /// The membership as the network knows it. `None` for a standalone server.
    pub(crate) membership: Option<Membership>,
    settings: Arc<Settings>,
    conditions: Conditions,
    snapshots_received: u64,
    restores: u32,
    purge_retain: Option<usize>,
}

/// Opens the data directory of a simulated host.
///
/// # Errors
/// Returns an error if the disk fails.
pub fn open_directory(disk: &FakeDisk) -> Result<DataDirectory, Error> {
    let options = DirectoryOptions {
        data_dir: "/data".into(),
        data_log_dir: "/data".into(),
        autocreate: true,
    };
    DataDirectory::open_on(Arc::new(disk.clone()), &options)
}

/// The data and stat of every znode, by path.
pub(crate) fn znodes(tree: &Tree) -> BTreeMap<String, (Vec<u8>, Stat)> {
    let mut found = BTreeMap::new();
    let mut paths = vec![String::from("/")];
    while let Some(path) = paths.pop() {
        let Some(node) = tree.node(&path) else { continue };
        let above = path.trim_end_matches('/');
        paths.extend(node.children().map(|name| format!("{above}/{name}")));
        found.insert(path, (node.data().unwrap_or_default().to_vec(), node.stat()));
    }
    found
}

impl Process {
    /// Starts a server by recovering from the disk.
    ///
    /// # Errors
    /// Returns an error if the disk fails or recovery refuses the files.
    pub(crate) fn start(
        disk: &FakeDisk,
        now: Now,
        prng: &mut Prng,
        topology: Option<&Topology>,
        profile: Profile,
    ) -> Result<Process, Error> {
        let directory = Arc::new(open_directory(disk)?);
        let settings = settings::settings(topology, profile, prng.bits());
        let recovered = engine::recover(&directory, &settings, &mut |_| {})?;
        // These findings are tolerated in files written by Java, but are bugs in ours.
        let is_wrong = |case| match case {
            Case::LogDigest | Case::SnapshotDigest | Case::AclLost | Case::TtlOff => true,
            Case::EpochUnreadable => topology.is_some(),
            _ => false,
        };
        if let Some(finding) = recovered.findings.iter().find(|finding| is_wrong(finding.case)) {
            return Err(finding.clone().into());
        }
        let (engine, worker) = engine::boot(directory, &settings, recovered, now, prng.bits())?;
        let purge_retain = settings.recovery.purge_retain;
        let (shell, settings) = (SimShell::new(engine.shared().clone()), Arc::new(settings.core));
        let membership = topology.map(Topology::membership);
        Ok(Process {
            engine,
            worker,
            shell,
            membership,
            settings,
            conditions: Conditions::new(),
            snapshots_received: 0,
            restores: 0,
            purge_retain,
        })
    }

    pub(crate) fn replica(&self) -> impl Deref<Target = Replica> {
        self.shell.shared.replica.read()
    }

    pub(crate) fn last_zxid(&self) -> Zxid {
        self.replica().tree.last_zxid()
    }

    pub(crate) fn identity_report(&self) -> Option<node::zab::IdentityReport> {
        self.engine.core.identity_report()
    }

    pub(crate) fn mode(&self) -> ServerMode {
        self.engine.core.mode()
    }

    pub(crate) fn failover_timeout_ms(&self) -> Option<i64> {
        self.engine.core.failover_timeout_ms()
    }

    pub(crate) fn has_local_session(&self, session: SessionId) -> bool {
        self.engine.core.local_sessions().session(session).is_some()
    }

    pub(crate) fn is_connection_open(&self, conn: ConnId) -> bool {
        self.shell.connections.get(&conn).is_some_and(|it| !it.outbox.is_closing)
    }

    pub(crate) fn is_holding_clients(&self) -> bool {
        self.engine.core.is_holding_clients()
    }

    pub(crate) fn obstacle(&self) -> Option<node::zab::Obstacle> {
        self.engine.core.obstacle()
    }

    pub(crate) fn may_lack_writes(&self) -> bool {
        self.engine.core.may_lack_writes()
    }

    pub(crate) fn serves_beyond_lease(&self) -> bool {
        self.engine.core.serves_beyond_lease()
    }

    pub(crate) fn is_log_queue_full(&self) -> bool {
        self.shell.shared.is_log_queue_full()
    }

    /// Returns the data and stat of every node, by path.
    pub(crate) fn tree(&self) -> BTreeMap<String, (Vec<u8>, Stat)> {
        znodes(&self.replica().tree)
    }

    // --- the I/O threads

    pub(crate) fn open(&mut self, conn: ConnId, now: Now) {
        let backpressure = self.shell.shared.backpressure.clone();
        let state = Arc::new(ConnectionState::new(conn, backpressure, now.mono_ms));
        let connection = Connection {
            protocol: ClientConnection::new(self.settings.clone(), state.clone(), CLIENT_ADDRESS),
            state,
            has_sasl: self.settings.rules.schemes.sasl.is_some(),
            unread: Vec::new(),
            outbox: Outbox::default(),
            queued_since_ms: None,
            arrived_ms: now.mono_ms,
        };
        self.shell.connections.insert(conn, connection);
    }

    pub(crate) fn close(&mut self, conn: ConnId) {
        if let Some(connection) = self.shell.connections.remove(&conn) {
            if !connection.unread.is_empty() {
                // A real server finds the end of the stream only after this input.
                connection.state.touch(connection.arrived_ms.max(connection.state.last_seen_ms()));
            }
            connection.state.set_closed();
            self.shell
                .inbox
                .put([Message::Core(Input::Client(ClientInput::Disconnected { conn }))]);
        }
    }

    /// Puts bytes into a client's socket, and returns the connection's session if it has one.
    pub(crate) fn receive(&mut self, conn: ConnId, bytes: &[u8], now: Now) -> Option<SessionId> {
        let connection = self.shell.connections.get_mut(&conn)?;
        connection.arrived_ms = now.mono_ms;
        connection.unread.extend_from_slice(bytes);
        Some(connection.state.session()).filter(|session| *session != SessionId::NONE)
    }

    /// Runs the task of each client connection.
    pub(crate) fn serve_clients(&mut self, now: Now) {
        let SimShell { connections, shared, inbox, .. } = &mut self.shell;
        connections
            .values_mut()
            .for_each(|it| it.serve(shared, inbox, &self.conditions, now.mono_ms));
    }

    /// Puts exactly these waits in force.
    pub(crate) fn set_waits(&mut self, waits: impl Iterator<Item = Wait>) {
        self.conditions.set(waits, &self.shell.shared.backpressure);
    }

    pub(crate) fn push_input(&mut self, input: PeerInput) {
        self.shell.inbox.put([input.into()]);
    }

    /// Registers a learner's new link, on which `message` is the first packet.
    pub(crate) fn accept_learner(
        &mut self,
        learner: ServerId,
        link: PeerLink,
        message: PeerMessage,
    ) {
        if self.shell.update_links(|links| links.add_pending(learner, link)) {
            self.shell.inbox.put([Message::Shell(LearnerConnected(learner, link, message))]);
        }
    }

    /// Stages a snapshot received from the leader, and passes its tree to the core.
    ///
    /// # Errors
    /// Returns an error if the snapshot is invalid or the disk fails.
    pub(crate) fn on_snapshot_received(
        &mut self,
        bytes: &[u8],
        prng: &mut Prng,
    ) -> Result<(), Error> {
        let Some(position) = self.shell.expected_snapshot.take() else { return Ok(()) };
        self.snapshots_received += 1;
        let ids = (self.snapshots_received, prng.bits());
        let (tree, _) = self.shell.shared.stage_snapshot(bytes, position, ids, &|| false)?;
        self.push_input(PeerInput::SnapshotReceived(position, tree));
        Ok(())
    }

    /// Begins an online restore, from a snapshot of the tree in the files of `source`. Returns the
    /// zxid that the snapshot gets.
    pub(crate) fn restore(&mut self, source: &FakeDisk, seed: u64) -> Result<Zxid, Error> {
        let ((mut tree, _), upload) = (volume::read_tree(source)?, FakeDisk::new());
        let file = open_directory(&upload)?.write_snapshot(
            &mut FrozenTree::new(&mut tree),
            SnapshotOptions::default(),
            &mut Unthrottled,
        )?;
        let (mut tree, epoch) = self.shell.shared.load_restore(&upload, &file, seed, &|_| true)?;
        let zxid = self.engine.core.restore_zxid(epoch).expect("the snapshot's epoch is in reach");
        self.restores += 1;
        let staged = self.shell.shared.stage_restore(&mut tree, zxid, self.restores)?;
        self.shell.inbox.put([Message::Core(Input::Restore(staged, tree))]);
        Ok(zxid)
    }

    /// Queues a tick, unless it would do nothing.
    pub(crate) fn tick(&mut self, now: Now) {
        let is_due = self.engine.core.poll_timeout().is_some_and(|due_ms| due_ms <= now.mono_ms);
        if is_due {
            self.shell.inbox.put_tick(now.mono_ms);
        }
    }

    // --- the core

    /// True if the core has queued input or committed transactions to apply.
    pub(crate) fn has_input(&self) -> bool {
        !self.shell.inbox.is_empty() || self.engine.core.has_committed()
    }

    /// Runs the half of a turn that holds the replica's read lock.
    pub(crate) fn step_core(&mut self, now: Now) {
        let inbox = self.shell.inbox.clone();
        self.shell.now_ms = now.mono_ms;
        self.engine.handle_inbox(&inbox, now, &mut self.shell);
        self.engine.update_backpressure(&inbox, &mut self.shell);
    }

    /// Runs the half of a turn that holds the replica's write lock.
    pub(crate) fn apply(&mut self, now: Now) {
        let seed = |process: &Process| process.replica().tree.options().hash_seed;
        let (seed_before, last, first) = (seed(self), self.last_zxid(), self.shell.applied.len());
        self.engine.apply(now, &mut self.shell);
        self.engine.update_backpressure(&self.shell.inbox.clone(), &mut self.shell);
        // The tree may have been replaced, which changes its hash seed.
        let last = (seed_before == seed(self)).then_some(last);
        if let Some((before, _)) = self.shell.applied.get_mut(first) {
            *before = last;
        }
    }

    // --- the disk thread

    /// True if the disk thread is idle and has queued work.
    pub(crate) fn can_write(&self) -> bool {
        !self.worker.has_unsynced() && self.shell.shared.disk_queue.lock().peek().is_some()
    }

    /// True if input, a write or an fsync is pending.
    pub(crate) fn is_busy(&self) -> bool {
        self.has_input() || self.worker.has_unsynced() || self.can_write()
    }

    /// True if the next disk work is no append, and so includes its own fsync.
    pub(crate) fn is_op_next(&self) -> bool {
        matches!(self.shell.shared.disk_queue.lock().peek(), Some(Work::Op(_)))
    }

    /// True if the next disk operation saves `currentEpoch`.
    pub(crate) fn is_saving_epoch_next(&self) -> bool {
        let queue = self.shell.shared.disk_queue.lock();
        matches!(queue.peek(), Some(Work::Op(op)) if op.saves_current_epoch())
    }

    /// Starts the next disk work. After an error, here and below, the process exits.
    pub(crate) fn write(&mut self) -> Result<(), Error> {
        let work = self.can_write().then(|| self.shell.shared.disk_queue.lock().take()).flatten();
        work.map_or(Ok(()), |work| self.worker.start(work, &mut self.shell))
    }

    /// Fsyncs the written batches.
    pub(crate) fn fsync(&mut self, now: Now) -> Result<(), Error> {
        self.shell.now_ms = now.mono_ms;
        self.worker.sync()?.map_or(Ok(()), |synced| self.worker.finish(&synced, &mut self.shell))
    }

    /// Fsyncs the watermark, and checks the files.
    pub(crate) fn do_idle_work(&mut self, now: Now) -> Result<(), Error> {
        self.worker.sync_watermark()?;
        self.worker.check_files(now.mono_ms, &mut self.shell)
    }

    /// Closes the log, at the end of a graceful shutdown.
    pub(crate) fn stop_disk(&mut self) -> Result<(), Error> {
        self.shell.shared.disk_queue.lock().close();
        self.worker.stop(&mut self.shell)
    }

    pub(crate) fn has_snapshot(&self) -> bool {
        self.shell.snapshot.is_some()
    }

    /// Writes the snapshot in progress, purges old files, and returns the new file. After an error
    /// the log is still complete, so the process continues.
    pub(crate) fn write_snapshot(&mut self) -> Result<Option<SnapshotFile>, Error> {
        let Some(snapshot) = self.shell.snapshot.take() else { return Ok(None) };
        let written = snapshot.write(&mut Unthrottled)?;
        if let Some(retain) = self.purge_retain {
            self.shell.shared.directory.purge(retain)?;
        }
        Ok(Some(written))
    }
}
