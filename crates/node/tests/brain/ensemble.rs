//! Servers that agree: three brains, their links, disks and clients in one thread, in any order of events, with crashes.
//!
//! Whatever was acknowledged is there in the end, on every server, and all trees are equal.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use base::{Now, Prng, ServerId, SessionId, Zxid};
use bytes::Bytes;
use node::zab::{
    Ensemble, Epochs, History, Input as Fact, Kept, Notification, Packet, Patience, Quorum, Timing,
};
use node::{
    Append, Brain, Chore, Handshake, Input, Introduction, LocalSessions, Membership, News, Order,
    Replica, Reread, Said, Standing, Ticket,
};
use tree::{ConnId, Options, Tree, Watches};
use wire::{CreateRequest, Limits, LogEntry, OpCode, Packets, PathRequest, Record, ReplyHeader};

use crate::world::{Client, Clients, WALL_START_MS, WatchCell, settings};

type Log = Vec<(Zxid, Bytes)>;

/// What is under way on a link.
enum Carried {
    Said(Vec<u8>),
    State(Zxid, Log),
}

/// What survives a crash.
#[derive(Default)]
struct Disk {
    log: Log,
    epochs: Epochs,
    aside: Log,
}

struct Process {
    brain: Brain,
    replica: Replica<WatchCell>,
    clients: Clients,
    chores: VecDeque<Chore>,
    /// All that the disk will hold once it has done its chores, for whole states to be made of.
    written: Log,
    is_aside: bool,
    wants_state: Option<Ticket>,
    /// The leader to which there is a link.
    leader: Option<ServerId>,
}

fn replay(log: &Log) -> Tree {
    let mut tree = Tree::new(Options::default());
    for (_, entry) in log {
        tree.replay(&LogEntry::decode(entry, Limits::default()).unwrap());
    }
    tree
}

fn entries(append: &Append) -> Log {
    let zxids = append.entries.iter().map(|(zxid, _)| *zxid);
    zxids.zip(append.payloads().map(Bytes::copy_from_slice)).collect()
}

/// A client that creates one node after the other, wherever it finds a server, and asks for a sync now and then.
#[derive(Default)]
struct Writer {
    at: Option<(ServerId, ConnId)>,
    is_connecting: bool,
    session: SessionId,
    seen: Zxid,
    asked: u32,
    /// What it waits for, oldest first: the xid, and the node that it creates.
    waiting: VecDeque<(i32, Option<String>)>,
}

struct World {
    voters: i64,
    prng: Prng,
    now: Now,
    ids: Vec<ServerId>,
    disks: BTreeMap<ServerId, Disk>,
    processes: BTreeMap<ServerId, Process>,
    votes: BTreeMap<(ServerId, ServerId), Notification>,
    links: BTreeMap<(ServerId, ServerId), VecDeque<Carried>>,
    writers: Vec<Writer>,
    connections: u64,
    acknowledged: BTreeSet<String>,
    states: usize,
}

impl Writer {
    /// Its connection is gone, and what became of its requests nobody knows.
    fn leave(&mut self) {
        (self.at, self.is_connecting) = (None, false);
        self.waiting.clear();
    }
}

impl World {
    fn new(seed: u64) -> World {
        let voters = if seed.is_multiple_of(3) { 5 } else { 3 };
        let ids: Vec<ServerId> = (1..=voters + 1).map(ServerId).collect();
        World {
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
            states: 0,
        }
    }

    fn start(&mut self, id: ServerId) {
        let disk = &self.disks[&id];
        let mut tree = replay(&disk.log);
        let kept = disk.log.len().saturating_sub(4);
        let base = kept.checked_sub(1).map_or(Zxid::ZERO, |place| disk.log[place].0);
        let ensemble = Ensemble {
            quorum: Quorum::Majority((1..=self.voters).map(ServerId).collect()),
            observers: [ServerId(self.voters + 1)].into(),
        };
        let timing = Timing {
            tick_ms: 100,
            init_ms: 1000,
            sync_ms: 500,
            rest_ms_max: 100,
            election: Patience { settle_ms: 20, resend_ms_min: 50, resend_ms_max: 400 },
            epoch_txns_max: u32::MAX,
        };
        let kept_most = Kept { count: 4, bytes: 10_000 };
        let membership = Membership {
            is_quarantined: false,
            members: String::new(),
            me: id,
            ensemble,
            timing,
            leader_serves: true,
            local_sessions: LocalSessions::Never,
            shows_after_ms: None,
            epochs: disk.epochs,
            history: History::recovered(
                base,
                disk.log[kept..].iter().cloned(),
                Zxid::ZERO,
                kept_most,
            ),
        };
        let settings = node::Settings { server_id: id.0.to_le_bytes()[0], ..settings() };
        let brain = Brain::member(settings, &mut tree, self.now, membership);
        let process = Process {
            brain,
            replica: Replica { tree, watches: WatchCell(RefCell::new(Watches::new(0))) },
            clients: Clients::default(),
            chores: VecDeque::new(),
            written: disk.log.clone(),
            is_aside: false,
            wants_state: None,
            leader: None,
        };
        self.processes.insert(id, process);
        self.turn(id);
    }

    fn crash(&mut self, id: ServerId) {
        if self.processes.remove(&id).is_none() {
            return;
        }
        self.disks.get_mut(&id).unwrap().aside.clear();
        self.votes.retain(|(from, to), _| *from != id && *to != id);
        self.cut(id);
        for writer in self.writers.iter_mut().filter(|it| it.at.is_some_and(|at| at.0 == id)) {
            writer.leave();
        }
        for other in self.ids.clone() {
            self.tell(other, News::Agreement(Fact::Unreachable(id)));
        }
    }

    /// Ends all links of a server; the others hear of it.
    fn cut(&mut self, id: ServerId) {
        let ends: Vec<_> = self.links.keys().copied().filter(|(a, _)| *a == id).collect();
        for (_, other) in ends {
            self.hang_up(id, other);
        }
    }

    fn hang_up(&mut self, id: ServerId, other: ServerId) {
        self.links.remove(&(id, other));
        if self.links.remove(&(other, id)).is_some() {
            self.tell(other, News::Agreement(Fact::Disconnected(id)));
        }
    }

    fn tell(&mut self, id: ServerId, news: News) {
        let Some(process) = self.processes.get_mut(&id) else { return };
        let Process { brain, replica, clients, .. } = process;
        brain.hear(replica, self.now, news, clients);
        // Sometimes more comes before the server gets on.
        if !self.prng.one_in(3) {
            self.turn(id);
        }
    }

    /// What the hub does after every message.
    fn turn(&mut self, id: ServerId) {
        loop {
            let Some(process) = self.processes.get_mut(&id) else { return };
            let Process { brain, replica, clients, .. } = process;
            if let Some(order) = brain.poll_order(self.now) {
                self.carry_out(id, order);
            } else if brain.has_committed() {
                brain.apply_committed(replica, self.now, clients);
            } else {
                return;
            }
        }
    }

    fn carry_out(&mut self, id: ServerId, order: Order) {
        if let Order::Connect(leader) = order
            && !self.processes.contains_key(&leader)
        {
            return self.tell(id, News::Agreement(Fact::Disconnected(leader)));
        }
        let process = self.processes.get_mut(&id).unwrap();
        match order {
            Order::Notify(to, said) => drop(self.votes.insert((id, to), said)),
            Order::Connect(leader) => {
                process.leader = Some(leader);
                self.links.insert((id, leader), VecDeque::new());
                self.links.insert((leader, id), VecDeque::new());
                self.tell(id, News::Agreement(Fact::Connected(leader)));
            }
            Order::HangUp(on, _) => self.hang_up(id, on),
            Order::Tell(to, said) => {
                let mut bytes = Vec::new();
                said.write(Introduction { server: id, votes: id.0 <= self.voters }, &mut bytes);
                if let Some(link) = self.links.get_mut(&(id, to)) {
                    link.push_back(Carried::Said(bytes));
                }
            }
            Order::SendState { to, view, .. } => {
                let at = view.last_zxid();
                drop(process.replica.tree.end_view(&view));
                let log = process.written.iter().filter(|(zxid, _)| *zxid <= at).cloned().collect();
                if let Some(link) = self.links.get_mut(&(id, to)) {
                    let mut bytes = Vec::new();
                    let me = Introduction { server: id, votes: id.0 <= self.voters };
                    Said::Zab(Packet::Snap(at)).write(me, &mut bytes);
                    link.extend([Carried::Said(bytes), Carried::State(at, log)]);
                }
            }
            Order::TakeState(ticket) => process.wants_state = Some(ticket),
            Order::Disk(chore) => {
                match &chore {
                    Chore::Append(append) => process.written.extend(entries(append)),
                    Chore::Truncate(to, _) => process.written.retain(|(zxid, _)| *zxid <= to.zxid),
                    _ => {}
                }
                process.chores.push_back(chore);
            }
            Order::Look(_) => {
                (process.leader, process.wants_state) = (None, None);
                self.cut(id);
            }
            Order::Serve(..) | Order::Retire(_) => {}
        }
    }

    /// The disk does its next chore.
    fn work(&mut self, id: ServerId) {
        self.turn(id);
        let Some(process) = self.processes.get_mut(&id) else { return };
        let Some(chore) = process.chores.pop_front() else { return };
        let disk = self.disks.get_mut(&id).unwrap();
        match chore {
            Chore::Append(append) => {
                let log = if process.is_aside { &mut disk.aside } else { &mut disk.log };
                log.extend(entries(&append));
                process.brain.persisted(self.now, append.ticket);
                self.turn(id);
            }
            Chore::Truncate(to, reread) => {
                disk.log.retain(|(zxid, _)| *zxid <= to.zxid);
                process.brain.persisted(self.now, to);
                self.turn(id);
                let disk = &self.disks[&id];
                if reread == Reread::Wanted {
                    let tree = Box::new(replay(&disk.log));
                    self.tell(id, News::Reread(tree));
                }
            }
            Chore::SaveAcceptedEpoch(epoch) => {
                disk.epochs.accepted = epoch;
                self.tell(id, News::Agreement(Fact::AcceptedEpochSaved(epoch)));
            }
            Chore::SaveCurrentEpoch(epoch) => {
                disk.epochs.current = epoch;
                self.tell(id, News::Agreement(Fact::CurrentEpochSaved(epoch)));
            }
            Chore::StepAside { is_resync, .. } => {
                // The repair would hide a divergence from the checks at the end.
                assert!(!is_resync, "resynced, although no data was corrupted");
                process.is_aside = true;
            }
            Chore::Reload => {
                let tree = Box::new(replay(&disk.log));
                self.tell(id, News::Reread(tree));
            }
            Chore::Discard(_) => {}
            Chore::Quarantine { .. } => panic!("quarantined, although no quorum has lost data"),
            Chore::Halt => unreachable!("nobody here changes the members"),
            Chore::StepBack => {
                process.is_aside = false;
                disk.aside.clear();
                process.written = disk.log.clone();
            }
            Chore::Adopt(epoch) => {
                process.is_aside = false;
                disk.log = std::mem::take(&mut disk.aside);
                disk.epochs.current = epoch;
                self.tell(id, News::Agreement(Fact::CurrentEpochSaved(epoch)));
            }
        }
    }

    fn deliver(&mut self, from: ServerId, to: ServerId) {
        let is_from_leader =
            self.processes.get(&to).is_some_and(|process| process.leader == Some(from));
        match self.links.get_mut(&(from, to)).and_then(VecDeque::pop_front) {
            None => {}
            Some(Carried::Said(bytes)) => {
                let run = Bytes::from(bytes);
                let packet = Packets::new(&run, Limits::default()).next_packet().unwrap().unwrap();
                let read = if is_from_leader { Said::of_leader } else { Said::of_learner };
                let said = read(&packet).unwrap();
                self.tell(to, News::Said(from, said));
            }
            Some(Carried::State(at, log)) => {
                let process = self.processes.get_mut(&to).unwrap();
                let Some(ticket) = process.wants_state.take() else { return };
                assert_eq!(ticket.zxid, at);
                self.states += 1;
                self.disks.get_mut(&to).unwrap().aside = log.clone();
                process.written = log.clone();
                let tree = Box::new(replay(&log));
                self.tell(to, News::StateTaken(ticket, tree));
            }
        }
    }

    fn pass_time(&mut self, ms: i64) {
        self.now.mono_ms += ms;
        self.now.wall_ms += ms;
        for id in self.ids.clone() {
            let Some(process) = self.processes.get_mut(&id) else { continue };
            let Process { brain, replica, clients, .. } = process;
            if brain.poll_timeout().is_some_and(|due_ms| due_ms <= self.now.mono_ms) {
                brain.tick(replica, self.now, clients);
                self.turn(id);
            }
        }
    }

    // --- clients

    fn act(&mut self, number: usize) {
        let writer = &mut self.writers[number];
        let Some((server, conn)) = writer.at else {
            let server = self.any();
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
        let is_connected = self.hear(number) && !self.writers[number].is_connecting;
        let rest = 4usize.saturating_sub(self.writers[number].waiting.len());
        for _ in 0..self.pick(rest + 1) {
            if is_connected && self.writers[number].at == Some((server, conn)) {
                self.ask(number, server, conn);
            }
        }
    }

    /// Asks for something, and does not wait for what was asked before.
    fn ask(&mut self, number: usize, server: ServerId, conn: ConnId) {
        let is_sync = self.prng.one_in(4);
        let writer = &mut self.writers[number];
        writer.asked += 1;
        let xid = i32::try_from(writer.asked).unwrap();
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

    fn any(&mut self) -> ServerId {
        let place = self.pick(self.ids.len());
        self.ids[place]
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
        let Process { brain, replica, clients, .. } = process;
        brain.handle(replica, self.now, input, clients);
        self.turn(server);
    }

    /// Takes what the client was sent; whether it is still connected.
    fn hear(&mut self, number: usize) -> bool {
        let writer = &mut self.writers[number];
        let Some((server, conn)) = writer.at else { return false };
        let process = self.processes.get_mut(&server).unwrap();
        let client: &mut Client = process.clients.get(conn);
        client.heard_ms = self.now.mono_ms;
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
                // Refused: the session is over.
                writer.session = SessionId::NONE;
            }
            writer.leave();
            self.handle(server, Input::Disconnected { conn });
        }
        is_open
    }

    // --- what happens

    fn step(&mut self, may_crash: bool) {
        let id = self.any();
        match self.prng.below(100) {
            0 if may_crash => self.crash(id),
            1 if may_crash => self.cut(id),
            0..6 if !self.processes.contains_key(&id) => self.start(id),
            6..12 => {
                let ms = i64::try_from(self.prng.below(20)).unwrap();
                self.pass_time(ms);
            }
            12..30 => self.work(id),
            30..50 => {
                let number = self.pick(4);
                self.act(number);
            }
            _ => self.get_on(),
        }
    }

    /// Something that is under way arrives.
    fn get_on(&mut self) {
        let votes = self.votes.keys().map(|(from, to)| (*from, *to, true));
        let links = self.links.iter().filter(|(_, link)| !link.is_empty());
        let links = links.map(|((from, to), _)| (*from, *to, false));
        let all: Vec<_> = votes.chain(links).collect();
        if all.is_empty() {
            return;
        }
        let place = self.pick(all.len());
        match all[place] {
            (from, to, true) => {
                if let Some(said) = self.votes.remove(&(from, to)) {
                    self.tell(to, News::Agreement(Fact::Notified(from, said)));
                }
            }
            (from, to, false) => self.deliver(from, to),
        }
    }

    /// Lets everything arrive that is under way.
    fn settle(&mut self) {
        for _ in 0..2_000 {
            self.get_on();
            self.ids.clone().into_iter().for_each(|id| self.work(id));
            if self.prng.one_in(50) {
                self.pass_time(5);
            }
        }
    }

    fn standing(&self) -> Vec<Standing> {
        self.processes.values().map(|process| process.brain.standing()).collect()
    }
}

#[test]
fn whatever_was_acknowledged_is_on_every_server_in_the_end() {
    let (mut acknowledged, mut states) = (0, 0);
    for seed in 0..60 {
        let mut world = World::new(seed);
        for _ in 0..12_000 {
            world.step(true);
        }
        // Left in peace, all serve again and agree.
        for _ in 0..20_000 {
            world.step(false);
        }
        // Nobody is left without an answer who did not lose its connection.
        for number in 0..4 {
            world.settle();
            world.hear(number);
            let writer = &world.writers[number];
            assert!(writer.waiting.is_empty(), "seed {seed}: client {number} waits for ever");
        }
        let standing = world.standing();
        let is_whole = standing.len() == world.ids.len() && !standing.contains(&Standing::Looking);
        assert!(is_whole, "seed {seed}: {standing:?}");
        let digests: BTreeSet<u64> =
            world.processes.values().map(|process| process.replica.tree.digest()).collect();
        assert_eq!(digests.len(), 1, "seed {seed}: the trees differ");
        for (id, process) in &world.processes {
            for path in &world.acknowledged {
                let is_there = process.replica.tree.node(path).is_some();
                assert!(is_there, "seed {seed}: {path} is missing on {id:?}");
            }
        }
        acknowledged += world.acknowledged.len();
        states += world.states;
    }
    assert!(acknowledged > 5_000 && states > 20, "{acknowledged} writes, {states} states");
}
