//! A simulated server process: the shell that drives the real core and storage.
//!
//! Each step of the real server's threads is a separate method, so the simulator can interleave
//! them and inject a fault between any two.

mod member;

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use base::{Now, Prng, ServerId, SessionId, Zxid};
use bytes::Bytes;
use node::zab::{Input as ZabInput, Packet};
use node::{
    AppendBatch, DiskOp, Handshake, Input, LogPosition, MemberEffect, PeerInput, PeerMessage,
    ReadContext, ReadResult, Replica, ServerCore, ServerMode, SessionLimits, Settings, is_read,
    read,
};
use storage::{
    Case, DataDirectory, DirectoryOptions, EpochFile, Error, FakeDisk, FrozenTree, LogOptions,
    LogWriter, Origin, RecoveryOptions, SnapshotFile, SnapshotOptions, SnapshotPolicy, Unthrottled,
    frame_entry,
};
use tree::{Authenticator, ConnId, DigestScheme, ExtendedTypes, Rules, View, Watches};
use wire::{
    AuthPacket, ConnectRequest, ErrorCode, Frames, Limits, OpCode, Reader, ReplyHeader,
    RequestHeader, Stat, password_matches, write_reply,
};

use self::member::MemberDisk;
pub(crate) use self::member::Topology;
use crate::connections::{Connections, Stage, WatchCell};
use crate::network::LinkId;

/// Width of an expiry bucket, in milliseconds.
pub(crate) const TICK_MS: i64 = 1000;

/// Interval between scans for expired containers and TTL nodes, in milliseconds.
pub(crate) const REAP_INTERVAL_MS: i64 = 2000;

/// Transactions between snapshots. Low, so that snapshots are frequent.
const SNAP_COUNT: u64 = 400;

/// Log entries that a server retains in memory for learners. Low, so that SNAP syncs happen.
const RETAINED_ENTRIES: usize = 100;

const LOG: LogOptions = LogOptions { preallocate_bytes: 64 << 10, force_sync: true };

/// A running server.
pub(crate) struct Process {
    directory: DataDirectory,
    log: LogWriter,
    policy: SnapshotPolicy,
    /// Transactions and bytes logged since the last snapshot.
    since_snapshot: (u64, u64),
    core: ServerCore,
    pub(crate) replica: Replica<WatchCell>,
    pub(crate) connections: Connections,
    inbox: VecDeque<CoreInput>,
    log_queue: VecDeque<DiskOp>,
    pub(crate) member: MemberDisk,
    /// Effects that the simulation has yet to execute.
    pub(crate) effects: VecDeque<HostEffect>,
    /// Batches queued for the log, which the online checker has yet to see.
    pub(crate) logged: Vec<AppendBatch>,
    /// The position that is written but not fsynced yet.
    syncing: Option<LogPosition>,
    /// The last transaction written.
    written: Zxid,
    /// The last transaction that survives a power cut.
    pub(crate) durable: Zxid,
    /// The view of the tree for the snapshot in progress.
    snapshot: Option<View>,
}

/// An effect of an ensemble member. The simulation executes these in order.
pub(crate) enum HostEffect {
    Core(MemberEffect),
    /// The core is about to process this learner's FOLLOWERINFO or OBSERVERINFO. Later messages to
    /// the learner use the connection on which that arrived.
    Admit(ServerId),
    /// An epoch file is durable.
    EpochSaved(EpochFile, i64),
}

/// An input that is queued for the core.
enum CoreInput {
    Client(Input),
    Peer(PeerInput),
}

fn settings() -> Settings {
    let schemes = Authenticator { digest: Some(DigestScheme::default()) };
    Settings {
        server_id: 1,
        tick_ms: TICK_MS,
        sessions: SessionLimits { timeout_ms_min: 2000, timeout_ms_max: 20_000 },
        rules: Rules { schemes, ..Rules::default() },
        limits: Limits::default(),
        reap_interval_ms: REAP_INTERVAL_MS,
        reap_per_minute: 10_000,
        never_used_ms: 0,
    }
}

/// Opens the data directory of a simulated host.
pub(crate) fn open_directory(disk: &FakeDisk) -> Result<DataDirectory, Error> {
    let options = DirectoryOptions {
        data_dir: "/data".into(),
        data_log_dir: "/data".into(),
        autocreate: true,
    };
    DataDirectory::open_on(Arc::new(disk.clone()), &options)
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
    ) -> Result<Process, Error> {
        let directory = open_directory(disk)?;
        let hash_seed = prng.bits();
        let types = ExtendedTypes { enabled: true, ..ExtendedTypes::default() };
        let tree = tree::Options { hash_seed, types, ..tree::Options::default() };
        let is_member = topology.is_some();
        let entries_kept = if is_member { RETAINED_ENTRIES } else { 0 };
        let options = RecoveryOptions {
            tree,
            is_member,
            tail_entries_max: entries_kept,
            ..RecoveryOptions::default()
        };
        let mut recovered = match directory.recover(&options, &mut |_| {}) {
            Err(Error::Refused(finding)) if topology.is_some() && finding.case.is_loss() => {
                directory.start_empty(options.tree)?
            }
            recovered => recovered?,
        };
        // These findings are tolerated in files written by Java, but are bugs in ours.
        let is_wrong = |case| match case {
            Case::LogDigest | Case::SnapshotDigest | Case::AclLost | Case::TtlOff => true,
            Case::EpochUnreadable => topology.is_some(),
            _ => false,
        };
        if let Some(finding) = recovered.findings.iter().find(|finding| is_wrong(finding.case)) {
            return Err(finding.clone().into());
        }
        let is_quarantined = topology.is_some() && directory.quarantine_reason()?.is_some();
        let core = match topology {
            None => ServerCore::new(settings(), &recovered.tree, now),
            Some(topology) => topology.build_core(&mut recovered, is_quarantined, now),
        };
        let watches = WatchCell(RefCell::new(Watches::new(hash_seed)));
        let last = recovered.tree.last_zxid();
        Ok(Process {
            log: directory.log_writer(LOG).with_last_zxid(last),
            directory,
            policy: SnapshotPolicy::new(Some(SNAP_COUNT), None, prng),
            since_snapshot: (recovered.replayed_txns, recovered.replayed_bytes),
            core,
            replica: Replica { tree: recovered.tree, watches },
            connections: Connections::default(),
            inbox: VecDeque::new(),
            log_queue: VecDeque::new(),
            member: MemberDisk {
                recovery: RecoveryOptions { is_running: true, ..options },
                is_lost: recovered.origin == Origin::Unformatted,
                is_quarantined,
                ..MemberDisk::default()
            },
            effects: VecDeque::new(),
            logged: Vec::new(),
            syncing: None,
            written: last,
            durable: last,
            snapshot: None,
        })
    }

    pub(crate) fn last_zxid(&self) -> Zxid {
        self.replica.tree.last_zxid()
    }

    /// Returns the data and stat of every node, by path.
    pub(crate) fn tree(&self) -> BTreeMap<String, (Vec<u8>, Stat)> {
        let mut found = BTreeMap::new();
        let mut paths = vec![String::from("/")];
        while let Some(path) = paths.pop() {
            let Some(node) = self.replica.tree.node(&path) else { continue };
            let above = path.trim_end_matches('/');
            paths.extend(node.children().map(|name| format!("{above}/{name}")));
            found.insert(path, (node.data().unwrap_or_default().to_vec(), node.stat()));
        }
        found
    }

    // --- connections

    pub(crate) fn open(&mut self, conn: ConnId, link: LinkId, now: Now) {
        self.connections.open(conn, link, now.mono_ms);
    }

    /// Closes a connection. Its entry remains until the core has handled the disconnect, because
    /// the core reads `last_seen_ms`.
    pub(crate) fn close(&mut self, conn: ConnId) {
        if let Some(connection) = self.connections.get(conn)
            && connection.stage != Stage::Closed
        {
            connection.stage = Stage::Closed;
            self.inbox.push_back(CoreInput::Client(Input::Disconnected { conn }));
        }
    }

    /// Handles received bytes, and returns the connection's session if it has one. Reads are
    /// answered at once if the read gate is open.
    pub(crate) fn receive(&mut self, conn: ConnId, bytes: &[u8], now: Now) -> Option<SessionId> {
        let connection = self.connections.get(conn)?;
        connection.last_seen_ms = now.mono_ms;
        connection.input.extend_from_slice(bytes);
        let session = connection.session;
        self.serve(conn, now);
        (session != SessionId::NONE).then_some(session)
    }

    /// Processes the buffered frames, as far as the connection's stage allows.
    pub(crate) fn serve(&mut self, conn: ConnId, now: Now) {
        loop {
            let Some(connection) = self.connections.get(conn) else { return };
            let mut frames = Frames::new(&connection.input, Limits::default());
            let payload = match frames.next_frame() {
                Ok(Some(payload)) => Bytes::copy_from_slice(payload),
                Ok(None) => return,
                Err(_) => {
                    connection.stage = Stage::Closing;
                    return;
                }
            };
            let consumed = frames.consumed();
            match connection.stage {
                Stage::AwaitingHandshake => self.handle_handshake(conn, &payload),
                Stage::Serving => self.handle_request(conn, &payload, now),
                Stage::Connecting | Stage::Closing | Stage::Closed => return,
            }
            if let Some(connection) = self.connections.get(conn) {
                connection.input.drain(..consumed);
            }
        }
    }

    fn handle_handshake(&mut self, conn: ConnId, payload: &Bytes) {
        let Some(connection) = self.connections.get(conn) else { return };
        let Ok(request) = ConnectRequest::decode(payload, Limits::default()) else {
            connection.stage = Stage::Closing;
            return;
        };
        connection.stage = Stage::Connecting;
        connection.gate.enter();
        let handshake = Handshake {
            last_zxid_seen: request.last_zxid_seen,
            timeout_ms: request.timeout_ms,
            session: request.session,
            password_matches: password_matches(request.session, request.password),
            read_only: request.read_only,
        };
        let (gate, identities) = (connection.gate.clone(), connection.identities.clone());
        let connected = Input::Connected { conn, gate, identities, handshake };
        self.inbox.push_back(CoreInput::Client(connected));
    }

    fn handle_request(&mut self, conn: ConnId, payload: &Bytes, now: Now) {
        let Some(connection) = self.connections.get(conn) else { return };
        let mut input = Reader::new(payload, Limits::default());
        let header = input.read::<RequestHeader>().ok();
        let known = header.and_then(|header| {
            let op = OpCode::from_code(header.op).filter(|op| op.is_client_request())?;
            (op != OpCode::Sasl).then_some((header.xid, op))
        });
        let Some((xid, op)) = known else {
            connection.stage = Stage::Closing;
            return;
        };
        if op == OpCode::Auth {
            return self.authenticate(conn, xid, &mut input);
        }
        let body = payload.slice(payload.len() - input.rest().len()..);
        if !is_read(op) || !connection.gate.is_open() {
            connection.gate.enter();
            let received_ms = now.mono_ms;
            let requested = Input::Requested { conn, xid, op, body, received_ms };
            self.inbox.push_back(CoreInput::Client(requested));
            return;
        }
        let settings = settings();
        let context = ReadContext {
            acl_cache: None,
            conn,
            session: connection.session,
            identities: &connection.identities,
            schemes: &settings.rules.schemes,
            skip_acl: false,
            limits: settings.limits,
        };
        let ReadResult { .. } =
            read(&self.replica, &context, xid, op, &body, &mut connection.outbox);
    }

    /// Handles an auth packet, which adds an identity to the connection.
    fn authenticate(&mut self, conn: ConnId, xid: i32, input: &mut Reader<'_>) {
        let Some(connection) = self.connections.get(conn) else { return };
        let schemes = settings().rules.schemes;
        let mut identities = connection.identities.to_vec();
        let is_authenticated = input.read::<AuthPacket<'_>>().is_ok_and(|packet| {
            let scheme = packet.scheme.unwrap_or_default();
            let peer = IpAddr::V4(Ipv4Addr::LOCALHOST);
            schemes.authenticate(&scheme, packet.auth, peer, &mut identities).is_ok()
        });
        let answer = |err| ReplyHeader { xid, zxid: Zxid::ZERO, err };
        if !is_authenticated {
            // Simulated clients have valid credentials. Only the fuzzer gets here.
            return write_reply(
                &mut connection.outbox,
                answer(ErrorCode::AuthFailed.code()),
                |_| {},
            );
        }
        connection.identities = identities.into();
        connection.gate.enter();
        let identified = Input::Authenticated { conn, identities: connection.identities.clone() };
        self.inbox.push_back(CoreInput::Client(identified));
        write_reply(&mut connection.outbox, answer(0), |_| {});
    }

    // --- the core

    /// The server's current mode.
    pub(crate) fn mode(&self) -> ServerMode {
        self.core.mode()
    }

    /// True if the core has queued input or committed transactions to apply.
    pub(crate) fn has_input(&self) -> bool {
        !self.inbox.is_empty() || self.core.has_committed()
    }

    /// Passes the queued input to the core, and queues the prepared transactions for the log.
    pub(crate) fn step_core(&mut self, now: Now) {
        while let Some(queued) = self.inbox.pop_front() {
            let input = match queued {
                CoreInput::Client(input) => input,
                CoreInput::Peer(peer_input) => {
                    self.handle_peer_input(peer_input, now);
                    continue;
                }
            };
            let ended = match &input {
                Input::Disconnected { conn } => Some(*conn),
                _ => None,
            };
            self.core.handle(&self.replica, now, input, &mut self.connections);
            ended.into_iter().for_each(|conn| self.connections.remove(conn));
        }
        self.drain_effects(now);
        if let Some(append) = self.core.poll_append() {
            self.log(append);
        }
    }

    fn handle_peer_input(&mut self, peer_input: PeerInput, now: Now) {
        if let PeerInput::Message(from, PeerMessage::Zab(Packet::LearnerInfo { .. })) = &peer_input
        {
            self.drain_effects(now);
            if self.has_reconnected(*from) {
                return;
            }
            self.effects.push_back(HostEffect::Admit(*from));
        }
        self.core.handle_peer_input(&self.replica, now, peer_input, &mut self.connections);
    }

    /// True if a later reconnect or disconnect of this learner is already in the inbox.
    fn has_reconnected(&self, learner: ServerId) -> bool {
        self.inbox.iter().any(|queued| match queued {
            CoreInput::Peer(PeerInput::Message(
                from,
                PeerMessage::Zab(Packet::LearnerInfo { .. }),
            )) => *from == learner,
            CoreInput::Peer(PeerInput::Zab(ZabInput::Disconnected(from))) => *from == learner,
            CoreInput::Peer(_) | CoreInput::Client(_) => false,
        })
    }

    fn log(&mut self, append: AppendBatch) {
        self.logged.push(append.clone());
        self.log_queue.push_back(DiskOp::Append(append));
    }

    /// Applies the committed transactions and sends their replies.
    pub(crate) fn apply(&mut self, now: Now) {
        while self.core.has_committed() {
            let (seed, last) = (self.replica.tree.options().hash_seed, self.last_zxid());
            let first = self.connections.applied.len();
            self.core.apply_committed(&mut self.replica, now, &mut self.connections);
            if let Some((before, _)) = self.connections.applied.get_mut(first) {
                // The tree may have been replaced, which changes its hash seed.
                *before = (seed == self.replica.tree.options().hash_seed).then_some(last);
            }
            self.drain_effects(now);
        }
    }

    /// Runs the core's timers. Returns true if one was due.
    pub(crate) fn tick(&mut self, now: Now) -> bool {
        let is_due = self.core.poll_timeout().is_some_and(|due_ms| due_ms <= now.mono_ms);
        if is_due {
            self.core.tick(&self.replica, now, &mut self.connections);
            self.drain_effects(now);
        }
        is_due
    }

    // --- the log thread

    /// True if the log thread is idle and has queued work.
    pub(crate) fn can_write(&self) -> bool {
        self.syncing.is_none() && !self.log_queue.is_empty()
    }

    /// True if input, a write or an fsync is pending.
    pub(crate) fn is_busy(&self) -> bool {
        self.has_input() || self.syncing.is_some() || !self.log_queue.is_empty()
    }

    /// True if the next disk operation saves `currentEpoch`.
    pub(crate) fn is_saving_epoch_next(&self) -> bool {
        matches!(
            self.log_queue.front(),
            Some(DiskOp::SaveCurrentEpoch(_) | DiskOp::InstallSnapshot(_))
        )
    }

    /// Runs the next disk operation. Consecutive appends are written together (group commit).
    ///
    /// # Errors
    /// Returns an error if the disk fails. The process then exits.
    pub(crate) fn write(&mut self, now: Now, prng: &mut Prng) -> Result<(), Error> {
        let is_append = |disk_op: &mut DiskOp| matches!(disk_op, DiskOp::Append(_));
        if let Some(disk_op) = self.log_queue.pop_front_if(|disk_op| !is_append(disk_op)) {
            return self.run_disk_op(disk_op, now, prng);
        }
        let mut frames = Vec::new();
        let mut zxids = Vec::new();
        while let Some(DiskOp::Append(append)) = self.log_queue.pop_front_if(is_append) {
            append.payloads().for_each(|payload| frame_entry(payload, &mut frames));
            zxids.extend(append.entries.iter().map(|(zxid, _)| *zxid));
            self.syncing = Some(append.position);
        }
        self.written = zxids.last().copied().unwrap_or(self.written);
        match (&zxids[..], &mut self.member.staged) {
            ([], _) => Ok(()),
            ([first, ..], Some(staged)) => staged.append(*first, &frames),
            ([first, ..], None) => {
                self.since_snapshot.0 += zxids.len() as u64;
                self.since_snapshot.1 += frames.len() as u64;
                self.log.append(*first..=zxids[zxids.len() - 1], &frames)
            }
        }
    }

    /// Fsyncs the written batches, and starts a snapshot if one is due.
    ///
    /// # Errors
    /// See [`Process::write`].
    pub(crate) fn fsync(&mut self, now: Now, prng: &mut Prng) -> Result<(), Error> {
        let Some(position) = self.syncing else { return Ok(()) };
        match &mut self.member.staged {
            Some(staged) => staged.sync()?,
            None => self.log.sync()?,
        }
        self.syncing = None;
        if self.member.staged.is_none() {
            self.durable = self.written;
        }
        self.core.handle_persisted(now, position);
        self.drain_effects(now);
        let is_unloaded = self.last_zxid() == Zxid::ZERO;
        if self.member.staged.is_some() || self.member.has_other_tree || is_unloaded {
            return Ok(());
        }
        if self.policy.is_due(self.since_snapshot.0, self.since_snapshot.1) {
            self.since_snapshot = (0, 0);
            self.policy.randomize_thresholds(prng);
            if self.snapshot.is_none() {
                self.log.roll()?;
                self.snapshot = Some(self.replica.tree.view());
            }
        }
        Ok(())
    }

    /// Fsyncs the durability watermark.
    ///
    /// # Errors
    /// See [`Process::write`].
    pub(crate) fn sync_watermark(&mut self) -> Result<(), Error> {
        self.log.sync_watermark()
    }

    pub(crate) fn has_snapshot(&self) -> bool {
        self.snapshot.is_some()
    }

    /// Writes the snapshot in progress, purges old files, and returns the new file.
    ///
    /// # Errors
    /// Returns an error if the disk fails. The log is still complete, so the process continues.
    pub(crate) fn write_snapshot(&mut self) -> Result<Option<SnapshotFile>, Error> {
        let Some(view) = self.snapshot.take() else { return Ok(None) };
        if !view.is_of(&self.replica.tree) {
            return Ok(None);
        }
        let mut state = FrozenTree::with_view(&mut self.replica.tree, view);
        let options = SnapshotOptions::default();
        let written = self.directory.write_snapshot(&mut state, options, &mut Unthrottled)?;
        drop(state);
        self.directory.purge(3)?;
        Ok(Some(written))
    }
}
