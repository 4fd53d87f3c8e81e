//! Runs an ensemble of server cores with their links, disks and clients in one thread, with random
//! scheduling and crashes.
//!
//! At the end, every acknowledged write must be on every server, and all trees must be equal.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use base::{Now, Prng, ServerId, SessionId, Zxid};
use bytes::Bytes;
use node::zab::{
    ElectionTimeouts, Epochs, History, Input as ZabInput, Notification, Packet, Quorum,
    QuorumConfig, Retention, Timing,
};
use node::{
    AppendBatch, DiskOp, Handshake, Input, LocalSessions, LogPosition, MemberEffect, PeerIdentity,
    PeerInput, PeerMessage, QuorumSettings, Reload, Replica, ServerCore, ServerMode,
};
use tree::{ConnId, Options, Tree, Watches};
use wire::{CreateRequest, Limits, LogEntry, OpCode, Packets, PathRequest, Record, ReplyHeader};

use crate::world::{Client, Clients, WALL_START_MS, WatchCell, settings};

type Log = Vec<(Zxid, Bytes)>;

/// Data in flight on a link.
enum Frame {
    Message(Vec<u8>),
    Snapshot(Zxid, Log),
}

/// The state that survives a crash.
#[derive(Default)]
struct Disk {
    log: Log,
    epochs: Epochs,
    staged: Log,
}

struct Process {
    server_core: ServerCore,
    replica: Replica<WatchCell>,
    clients: Clients,
    disk_ops: VecDeque<DiskOp>,
    /// The log including queued disk operations. Snapshots are built from it.
    written: Log,
    is_staging: bool,
    awaited_snapshot: Option<LogPosition>,
    /// The leader that this server is connected to.
    leader: Option<ServerId>,
}

fn replay(log: &Log) -> Tree {
    let mut tree = Tree::new(Options::default());
    for (_, entry) in log {
        tree.replay(&LogEntry::decode(entry, Limits::default()).unwrap());
    }
    tree
}

fn entries(append: &AppendBatch) -> Log {
    let zxids = append.entries.iter().map(|(zxid, _)| *zxid);
    zxids.zip(append.payloads().map(Bytes::copy_from_slice)).collect()
}

/// A client that creates nodes through any server, and sometimes sends a `sync`.
#[derive(Default)]
struct Writer {
    at: Option<(ServerId, ConnId)>,
    is_connecting: bool,
    session: SessionId,
    seen: Zxid,
    sent: u32,
    /// Pending requests, oldest first: the xid, and the path for a create.
    waiting: VecDeque<(i32, Option<String>)>,
}

struct Cluster {
    voters: i64,
    prng: Prng,
    now: Now,
    ids: Vec<ServerId>,
    disks: BTreeMap<ServerId, Disk>,
    processes: BTreeMap<ServerId, Process>,
    votes: BTreeMap<(ServerId, ServerId), Notification>,
    links: BTreeMap<(ServerId, ServerId), VecDeque<Frame>>,
    writers: Vec<Writer>,
    connections: u64,
    acknowledged: BTreeSet<String>,
    snapshots: usize,
}

impl Writer {
    /// Drops the connection. The outcome of pending requests is unknown.
    fn disconnect(&mut self) {
        (self.at, self.is_connecting) = (None, false);
        self.waiting.clear();
    }
}

impl Cluster {
    fn new(seed: u64) -> Cluster {
        let voters = if seed.is_multiple_of(3) { 5 } else { 3 };
        let ids: Vec<ServerId> = (1..=voters + 1).map(ServerId).collect();
        Cluster {
            voters,
            prng: Prng::new(seed),
            now: Now { mono_ms: 0, wall_ms: WALL_START_MS },
            disks: ids.iter().map(|id| (*id, Disk::default())).collect(),
            ids,
            processes: BTreeMap::new(),
            votes: BTreeMap::new(),
            links: BTreeMap::new(),
            writers: (0..4).map(|_| Writer::default()).collect(),
            connections: 0,
            acknowledged: BTreeSet::new(),
            snapshots: 0,
        }
    }

    fn start(&mut self, id: ServerId) {
        let disk = &self.disks[&id];
        let mut tree = replay(&disk.log);
        let kept = disk.log.len().saturating_sub(4);
        let base = kept.checked_sub(1).map_or(Zxid::ZERO, |index| disk.log[index].0);
        let ensemble = QuorumConfig::new(
            Quorum::Majority((1..=self.voters).map(ServerId).collect()),
            [ServerId(self.voters + 1)].into(),
        );
        let timing = Timing {
            tick_ms: 100,
            init_ms: 1000,
            sync_ms: 500,
            backoff_ms_max: 100,
            election: ElectionTimeouts { settle_ms: 20, resend_ms_min: 50, resend_ms_max: 400 },
            epoch_txns_max: u32::MAX,
        };
        let retention = Retention { count: 4, bytes: 10_000 };
        let quorum_settings = QuorumSettings {
            is_quarantined: false,
            me: id,
            ensemble,
            timing,
            leader_serves: true,
            local_sessions: LocalSessions::Disabled,
            read_only_after_ms: None,
            epochs: disk.epochs,
            history: History::recovered(
                base,
                disk.log[kept..].iter().cloned(),
                Zxid::ZERO,
                retention,
            ),
        };
        let settings = node::Settings { server_id: id.0.to_le_bytes()[0], ..settings() };
        let server_core = ServerCore::member(settings, &mut tree, self.now, quorum_settings);
        let process = Process {
            server_core,
            replica: Replica { tree, watches: WatchCell(RefCell::new(Watches::new(0))) },
            clients: Clients::default(),
            disk_ops: VecDeque::new(),
            written: disk.log.clone(),
            is_staging: false,
            awaited_snapshot: None,
            leader: None,
        };
        self.processes.insert(id, process);
        self.drain_effects(id);
    }

    fn crash(&mut self, id: ServerId) {
        if self.processes.remove(&id).is_none() {
            return;
        }
        self.disks.get_mut(&id).unwrap().staged.clear();
        self.votes.retain(|(from, to), _| *from != id && *to != id);
        self.cut_links(id);
        for writer in self.writers.iter_mut().filter(|it| it.at.is_some_and(|at| at.0 == id)) {
            writer.disconnect();
        }
        for other in self.ids.clone() {
            self.handle_peer_input(other, PeerInput::Zab(ZabInput::Unreachable(id)));
        }
    }

    /// Closes all links of a server, and notifies its peers.
    fn cut_links(&mut self, id: ServerId) {
        let ends: Vec<_> = self.links.keys().copied().filter(|(a, _)| *a == id).collect();
        for (_, other) in ends {
            self.disconnect(id, other);
        }
    }

    fn disconnect(&mut self, id: ServerId, other: ServerId) {
        self.links.remove(&(id, other));
        if self.links.remove(&(other, id)).is_some() {
            self.handle_peer_input(other, PeerInput::Zab(ZabInput::Disconnected(id)));
        }
    }

    fn handle_peer_input(&mut self, id: ServerId, peer_input: PeerInput) {
        let Some(process) = self.processes.get_mut(&id) else { return };
        let Process { server_core, replica, clients, .. } = process;
        server_core.handle_peer_input(replica, self.now, peer_input, clients);
        // Sometimes let several inputs accumulate before effects are drained.
        if !self.prng.one_in(3) {
            self.drain_effects(id);
        }
    }

    /// Executes effects and applies commits, as the server's driver does after each input.
    fn drain_effects(&mut self, id: ServerId) {
        loop {
            let Some(process) = self.processes.get_mut(&id) else { return };
            let Process { server_core, replica, clients, .. } = process;
            if let Some(effect) = server_core.poll_effect(self.now) {
                self.execute(id, effect);
            } else if server_core.has_committed() {
                server_core.apply_committed(replica, self.now, clients);
            } else {
                return;
            }
        }
    }

    fn execute(&mut self, id: ServerId, effect: MemberEffect) {
        if let MemberEffect::Connect(leader) = effect
            && !self.processes.contains_key(&leader)
        {
            return self.handle_peer_input(id, PeerInput::Zab(ZabInput::Disconnected(leader)));
        }
        let process = self.processes.get_mut(&id).unwrap();
        match effect {
            MemberEffect::Notify(to, message) => drop(self.votes.insert((id, to), message)),
            MemberEffect::Connect(leader) => {
                process.leader = Some(leader);
                self.links.insert((id, leader), VecDeque::new());
                self.links.insert((leader, id), VecDeque::new());
                self.handle_peer_input(id, PeerInput::Zab(ZabInput::Connected(leader)));
            }
            MemberEffect::Disconnect(on, _) => self.disconnect(id, on),
            MemberEffect::Send(to, message) => {
                let mut bytes = Vec::new();
                message.write(
                    PeerIdentity {
                        server: id,
                        votes: id.0 <= self.voters,
                        config_version: Zxid::ZERO,
                    },
                    &mut bytes,
                );
                if let Some(link) = self.links.get_mut(&(id, to)) {
                    link.push_back(Frame::Message(bytes));
                }
            }
            MemberEffect::SendSnapshot { to, view, .. } => {
                let at = view.last_zxid();
                drop(process.replica.tree.end_view(&view));
                let log = process.written.iter().filter(|(zxid, _)| *zxid <= at).cloned().collect();
                if let Some(link) = self.links.get_mut(&(id, to)) {
                    let mut bytes = Vec::new();
                    let me = PeerIdentity {
                        server: id,
                        votes: id.0 <= self.voters,
                        config_version: Zxid::ZERO,
                    };
                    PeerMessage::Zab(Packet::Snap(at)).write(me, &mut bytes);
                    link.extend([Frame::Message(bytes), Frame::Snapshot(at, log)]);
                }
            }
            MemberEffect::ReceiveSnapshot(position) => process.awaited_snapshot = Some(position),
            MemberEffect::Disk(disk_op) => {
                match &disk_op {
                    DiskOp::Append(append) => process.written.extend(entries(append)),
                    DiskOp::Truncate(to, _) => process.written.retain(|(zxid, _)| *zxid <= to.zxid),
                    _ => {}
                }
                process.disk_ops.push_back(disk_op);
            }
            MemberEffect::StartElection(_) => {
                (process.leader, process.awaited_snapshot) = (None, None);
                self.cut_links(id);
            }
            MemberEffect::StartServing(..) | MemberEffect::DropTree(_) => {}
        }
    }

    /// Executes the next disk operation.
    fn run_disk_op(&mut self, id: ServerId) {
        self.drain_effects(id);
        let Some(process) = self.processes.get_mut(&id) else { return };
        let Some(disk_op) = process.disk_ops.pop_front() else { return };
        let disk = self.disks.get_mut(&id).unwrap();
        match disk_op {
            DiskOp::Append(append) => {
                let log = if process.is_staging { &mut disk.staged } else { &mut disk.log };
                log.extend(entries(&append));
                process.server_core.handle_persisted(self.now, append.position);
                self.drain_effects(id);
            }
            DiskOp::Truncate(to, reload) => {
                disk.log.retain(|(zxid, _)| *zxid <= to.zxid);
                process.server_core.handle_persisted(self.now, to);
                self.drain_effects(id);
                let disk = &self.disks[&id];
                if reload == Reload::Required {
                    let tree = Box::new(replay(&disk.log));
                    self.handle_peer_input(id, PeerInput::Reloaded(tree));
                }
            }
            DiskOp::SaveAcceptedEpoch(epoch) => {
                disk.epochs.accepted = epoch;
                self.handle_peer_input(id, PeerInput::Zab(ZabInput::AcceptedEpochSaved(epoch)));
            }
            DiskOp::SaveCurrentEpoch(epoch) => {
                disk.epochs.current = epoch;
                self.handle_peer_input(id, PeerInput::Zab(ZabInput::CurrentEpochSaved(epoch)));
            }
            DiskOp::UseStaged { is_resync, .. } => {
                // The repair would hide a divergence from the checks at the end.
                assert!(!is_resync, "resynced, although no data was corrupted");
                process.is_staging = true;
            }
            DiskOp::Reload => {
                let tree = Box::new(replay(&disk.log));
                self.handle_peer_input(id, PeerInput::Reloaded(tree));
            }
            DiskOp::DiscardStaged(_) => {}
            DiskOp::Quarantine { .. } => panic!("quarantined, although no quorum has lost data"),
            DiskOp::Halt => unreachable!("nobody here changes the members"),
            DiskOp::AbortStaged => {
                process.is_staging = false;
                disk.staged.clear();
                process.written = disk.log.clone();
            }
            DiskOp::InstallSnapshot(epoch) => {
                process.is_staging = false;
                disk.log = std::mem::take(&mut disk.staged);
                disk.epochs.current = epoch;
                self.handle_peer_input(id, PeerInput::Zab(ZabInput::CurrentEpochSaved(epoch)));
            }
        }
    }

    fn deliver(&mut self, from: ServerId, to: ServerId) {
        let is_from_leader =
            self.processes.get(&to).is_some_and(|process| process.leader == Some(from));
        match self.links.get_mut(&(from, to)).and_then(VecDeque::pop_front) {
            None => {}
            Some(Frame::Message(bytes)) => {
                let run = Bytes::from(bytes);
                let packet = Packets::new(&run, Limits::default()).next_packet().unwrap().unwrap();
                let read = if is_from_leader {
                    PeerMessage::decode_from_leader
                } else {
                    PeerMessage::decode_from_learner
                };
                let message = read(&packet).unwrap();
                self.handle_peer_input(to, PeerInput::Message(from, message));
            }
            Some(Frame::Snapshot(at, log)) => {
                let process = self.processes.get_mut(&to).unwrap();
                let Some(position) = process.awaited_snapshot.take() else { return };
                assert_eq!(position.zxid, at);
                self.snapshots += 1;
                self.disks.get_mut(&to).unwrap().staged = log.clone();
                process.written = log.clone();
                let tree = Box::new(replay(&log));
                self.handle_peer_input(to, PeerInput::SnapshotReceived(position, tree));
            }
        }
    }

    fn pass_time(&mut self, ms: i64) {
        self.now.mono_ms += ms;
        self.now.wall_ms += ms;
        for id in self.ids.clone() {
            let Some(process) = self.processes.get_mut(&id) else { continue };
            let Process { server_core, replica, clients, .. } = process;
            if server_core.poll_timeout().is_some_and(|due_ms| due_ms <= self.now.mono_ms) {
                server_core.tick(replica, self.now, clients);
                self.drain_effects(id);
            }
        }
    }

    // --- clients

    fn step_client(&mut self, number: usize) {
        let writer = &mut self.writers[number];
        let Some((server, conn)) = writer.at else {
            let server = self.any_server();
            let Some(process) = self.processes.get_mut(&server) else { return };
            self.connections += 1;
            let conn = ConnId(self.connections);
            let writer = &mut self.writers[number];
            (writer.at, writer.is_connecting) = (Some((server, conn)), true);
            let client = process.clients.connect(conn, self.now);
            let handshake = Handshake {
                last_zxid_seen: writer.seen,
                timeout_ms: 4000,
                session: writer.session,
                password_matches: true,
                read_only: Some(false),
            };
            let (gate, identities) = (client.gate.clone(), client.identities.clone());
            self.handle(server, Input::Connected { conn, gate, identities, handshake });
            return;
        };
        let is_connected = self.read_replies(number) && !self.writers[number].is_connecting;
        let rest = 4usize.saturating_sub(self.writers[number].waiting.len());
        for _ in 0..self.pick(rest + 1) {
            if is_connected && self.writers[number].at == Some((server, conn)) {
                self.send_request(number, server, conn);
            }
        }
    }

    /// Sends a request without waiting for earlier replies.
    fn send_request(&mut self, number: usize, server: ServerId, conn: ConnId) {
        let is_sync = self.prng.one_in(4);
        let writer = &mut self.writers[number];
        writer.sent += 1;
        let xid = i32::try_from(writer.sent).unwrap();
        let path = format!("/{number}-{xid}");
        writer.waiting.push_back((xid, (!is_sync).then(|| path.clone())));
        let mut body = Vec::new();
        if is_sync {
            PathRequest { path: "/".into() }.write(&mut body);
            return self.request(server, conn, xid, OpCode::Sync, body);
        }
        let (op, acl) = (OpCode::Create, Some(vec![wire::Acl::world(wire::Perms::ALL)]));
        let create =
            CreateRequest { op, path: path.into(), data: Some(b""), acl, flags: 0, ttl_ms: 0 };
        create.write(&mut body);
        self.request(server, conn, xid, op, body);
    }

    fn any_server(&mut self) -> ServerId {
        let index = self.pick(self.ids.len());
        self.ids[index]
    }

    fn pick(&mut self, count: usize) -> usize {
        self.prng.pick(count)
    }

    fn request(&mut self, server: ServerId, conn: ConnId, xid: i32, op: OpCode, body: Vec<u8>) {
        let process = self.processes.get_mut(&server).unwrap();
        process.clients.get(conn).gate.enter();
        let (body, received_ms) = (body.into(), self.now.mono_ms);
        self.handle(server, Input::Requested { conn, xid, op, body, received_ms });
    }

    fn handle(&mut self, server: ServerId, input: Input) {
        let Some(process) = self.processes.get_mut(&server) else { return };
        let Process { server_core, replica, clients, .. } = process;
        server_core.handle(replica, self.now, input, clients);
        self.drain_effects(server);
    }

    /// Checks the client's replies. Returns true if it is still connected.
    fn read_replies(&mut self, number: usize) -> bool {
        let writer = &mut self.writers[number];
        let Some((server, conn)) = writer.at else { return false };
        let process = self.processes.get_mut(&server).unwrap();
        let client: &mut Client = process.clients.get(conn);
        client.last_seen_ms = self.now.mono_ms;
        let (is_open, session) = (client.is_open, client.session);
        for payload in client.sent() {
            if std::mem::take(&mut writer.is_connecting) {
                writer.session = session;
                continue;
            }
            let header: ReplyHeader =
                wire::Reader::new(&payload, Limits::default()).read().unwrap();
            let (xid, path) = writer.waiting.pop_front().unwrap();
            assert_eq!(header.xid, xid, "client {number} is answered out of order");
            assert!(header.zxid >= writer.seen, "time goes backwards for client {number}");
            writer.seen = header.zxid;
            if let Some(path) = path.filter(|_| header.err == 0) {
                assert!(process.replica.tree.node(&path).is_some());
                self.acknowledged.insert(path);
            }
        }
        if !is_open {
            if session == SessionId::NONE {
                // The session was rejected as expired.
                writer.session = SessionId::NONE;
            }
            writer.disconnect();
            self.handle(server, Input::Disconnected { conn });
        }
        is_open
    }

    // --- scheduling

    fn step(&mut self, may_crash: bool) {
        let id = self.any_server();
        match self.prng.below(100) {
            0 if may_crash => self.crash(id),
            1 if may_crash => self.cut_links(id),
            0..6 if !self.processes.contains_key(&id) => self.start(id),
            6..12 => {
                let ms = i64::try_from(self.prng.below(20)).unwrap();
                self.pass_time(ms);
            }
            12..30 => self.run_disk_op(id),
            30..50 => {
                let number = self.pick(4);
                self.step_client(number);
            }
            _ => self.deliver_any(),
        }
    }

    /// Delivers one random in-flight vote or message.
    fn deliver_any(&mut self) {
        let votes = self.votes.keys().map(|(from, to)| (*from, *to, true));
        let links = self.links.iter().filter(|(_, link)| !link.is_empty());
        let links = links.map(|((from, to), _)| (*from, *to, false));
        let all: Vec<_> = votes.chain(links).collect();
        if all.is_empty() {
            return;
        }
        let index = self.pick(all.len());
        match all[index] {
            (from, to, true) => {
                if let Some(message) = self.votes.remove(&(from, to)) {
                    self.handle_peer_input(to, PeerInput::Zab(ZabInput::Notified(from, message)));
                }
            }
            (from, to, false) => self.deliver(from, to),
        }
    }

    /// Runs until in-flight messages and disk operations have drained.
    fn settle(&mut self) {
        for _ in 0..2_000 {
            self.deliver_any();
            self.ids.clone().into_iter().for_each(|id| self.run_disk_op(id));
            if self.prng.one_in(50) {
                self.pass_time(5);
            }
        }
    }

    fn modes(&self) -> Vec<ServerMode> {
        self.processes.values().map(|process| process.server_core.mode()).collect()
    }
}

#[test]
fn acknowledged_writes_reach_every_server() {
    let (mut acknowledged, mut snapshots) = (0, 0);
    for seed in 0..60 {
        let mut cluster = Cluster::new(seed);
        for _ in 0..12_000 {
            cluster.step(true);
        }
        // Without faults, all servers must recover and converge.
        for _ in 0..20_000 {
            cluster.step(false);
        }
        // Every client that kept its connection must get all its replies.
        for number in 0..4 {
            cluster.settle();
            cluster.read_replies(number);
            let writer = &cluster.writers[number];
            assert!(writer.waiting.is_empty(), "seed {seed}: client {number} waits for ever");
        }
        let standing = cluster.modes();
        let all_serve =
            standing.len() == cluster.ids.len() && !standing.contains(&ServerMode::Looking);
        assert!(all_serve, "seed {seed}: {standing:?}");
        let digests: BTreeSet<u64> =
            cluster.processes.values().map(|process| process.replica.tree.digest()).collect();
        assert_eq!(digests.len(), 1, "seed {seed}: the trees differ");
        for (id, process) in &cluster.processes {
            for path in &cluster.acknowledged {
                let exists = process.replica.tree.node(path).is_some();
                assert!(exists, "seed {seed}: {path} is missing on {id:?}");
            }
        }
        acknowledged += cluster.acknowledged.len();
        snapshots += cluster.snapshots;
    }
    assert!(acknowledged > 5_000 && snapshots > 20, "{acknowledged} writes, {snapshots} states");
}
