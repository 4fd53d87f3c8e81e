//! A simulated ensemble as a value, with its possible actions and their results. It records all
//! committed transactions, and `checks` asserts that no server contradicts them.

mod checks;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::vec::Vec;

use base::{Epoch, ServerId, Zxid};

use self::checks::assert_no_protocol_violation;
use super::fingerprint::Fingerprinted;
use super::gray_faults::{GrayFault, GrayState};
use crate::*;

/// A sequence of transactions.
pub(super) type Log = Vec<(Zxid, u32)>;

/// The transaction that stands for a restored snapshot.
pub(super) const RESTORED: u32 = u32::MAX - 1;

/// A queued disk operation. They run in order, and a crash drops those still queued.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum DiskOp {
    Append(LogPosition, u32),
    Truncate(LogPosition),
    Accepted(Epoch),
    Current(Epoch),
    /// Stages a snapshot. It and later appends stay staged until they are installed with their
    /// epoch.
    Stage(LogPosition, Log),
    AppendStaged(LogPosition, u32),
    InstallSnapshot(Epoch),
    Membership(Membership),
    Identity(Option<StoredIdentity>),
}

impl DiskOp {
    fn is_staged(&self) -> bool {
        matches!(self, DiskOp::Stage(..) | DiskOp::AppendStaged(..))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Frame {
    Packet(Packet<u32>),
    Snapshot(Zxid, Log),
    /// Ends a transfer. Its arrival is reported to the sender.
    TransferEnd,
}

/// One server: its disk, and its volatile state while it runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Server {
    /// The durable log.
    log: Log,
    /// True if the disk has lost the log. This survives restarts.
    pub(super) is_lost: bool,
    /// Durable, like the log.
    pub(super) is_quarantined: bool,
    /// The durable membership, if it is not the cluster's static one.
    pub(super) config: Option<ConfigState>,
    /// Durable.
    pub(super) identity: Option<StoredIdentity>,
    /// False if the server starts as one that knows no ensemble ids, like a Java server.
    pub(super) knows_ids: bool,
    staged: Log,
    pub(super) epochs: Epochs,
    pub(super) peer: Option<Peer<u32>>,
    disk_ops: VecDeque<DiskOp>,
    /// The log, including entries that are not durable yet.
    written: Log,
    /// The applied transactions.
    pub(super) state: Log,
    awaited_snapshot: Option<LogPosition>,
    /// The values of `written` and `state` to restore if the staged snapshot is not installed.
    replaced: Option<(Log, Log)>,
    /// The leader that this server is connected to.
    link: Option<ServerId>,
    /// The last ping that this leader has sent before a later epoch was established.
    timely_ping: PingSeq,
    /// The learners that could forward a `sync` to this leader after a later epoch was established.
    late_learners: BTreeSet<ServerId>,
    /// The last epoch whose acceptance has counted, and for which leader. This survives restarts.
    counted: Option<(Epoch, ServerId)>,
}

impl Server {
    /// Models a restore as one more transaction, after all that the log has.
    fn stage_restore(&mut self, at: LogPosition) {
        self.replaced = Some((self.written.clone(), self.state.clone()));
        self.written.push((at.zxid, RESTORED));
        self.state = self.written.clone();
        self.disk_ops.push_back(DiskOp::Stage(at, self.written.clone()));
    }
}

/// An event that the simulation can run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// A server that is down starts.
    Start(ServerId),
    /// A server crashes, and loses all that is not durable.
    Crash(ServerId),
    /// A server crashes, and its disk has lost the log.
    Damage(ServerId),
    /// A server's links to its leader or its learners break.
    CutLinks(ServerId),
    /// A disk executes its next operation.
    Write(ServerId),
    /// The next packet arrives.
    Deliver(ServerId, ServerId),
    /// A notification arrives.
    Notify(ServerId, ServerId),
    /// A notification is lost.
    LoseVote(ServerId, ServerId),
    /// A server gets a tick.
    PassTime(ServerId),
    /// A server proposes a transaction, if it leads.
    Propose(ServerId),
    Gray(ServerId, GrayFault),
}

#[derive(Clone, Debug, Hash)]
pub(super) struct Cluster {
    pub(super) now_ms: i64,
    timing: Timing,
    ensemble: QuorumConfig,
    pub(super) servers: BTreeMap<ServerId, Fingerprinted<Server>>,
    /// Notifications in flight. Only the latest per pair of servers is kept.
    notified: BTreeMap<(ServerId, ServerId), Notification>,
    /// The latest notification from each running server, which is resent when its receiver starts.
    last_sent: BTreeMap<(ServerId, ServerId), Notification>,
    /// The in-flight data between each learner and its leader, per direction.
    links: BTreeMap<(ServerId, ServerId), VecDeque<Frame>>,
    /// Every transaction committed on any server, in order.
    pub(super) committed: Log,
    /// The leader of each epoch.
    pub(super) leaders: BTreeMap<Epoch, ServerId>,
    proposed: u32,
    /// The number of starts of servers that know ensemble ids.
    starts: u64,
    /// The configuration in each transaction that has one.
    pub(super) changes: BTreeMap<Zxid, Arc<QuorumConfig>>,
    /// True if an operator has put old data on a quorum.
    pub(super) was_restored: bool,
    /// The seed of the observers' choice, if followers serve them.
    pub(super) observer_masters: Option<u64>,
    pub(super) has_oracle: bool,
    /// True if no disk is lost and the voters stay, so that each commit stays on a quorum of disks.
    pub(super) keeps_quorum_of_copies: bool,
    pub(super) gray: GrayState,
    /// Why roles have ended, until a test takes the list.
    pub(super) causes: Vec<ElectionCause>,
}

/// The data for a learner that lags beyond the retained history: sometimes a DIFF from the log on
/// disk, otherwise a snapshot.
fn sync_frames(mut state: Log, at: Zxid, since: Option<Zxid>) -> Vec<Frame> {
    let since = since.filter(|since| since.0 % 2 == 0);
    match since.and_then(|since| state.iter().position(|(zxid, _)| *zxid == since)) {
        Some(index) => [Frame::Packet(Packet::Diff(at))]
            .into_iter()
            .chain(log_frames(state.split_off(index + 1)))
            .collect(),
        None => Vec::from([
            Frame::Packet(Packet::Snap(at)),
            Frame::Snapshot(at, state),
            Frame::TransferEnd,
        ]),
    }
}

fn log_frames(log: Log) -> impl Iterator<Item = Frame> {
    let packets = log.into_iter().flat_map(|(zxid, txn)| Packet::committed(zxid, txn));
    packets.map(Frame::Packet).chain([Frame::TransferEnd])
}

fn truncate(log: &mut Log, to: Zxid) {
    log.retain(|(zxid, _)| *zxid <= to);
}

impl Cluster {
    /// Creates servers that have never been started.
    pub(super) fn new(voters: i64, observers: i64, timing: Timing) -> Cluster {
        let ensemble = QuorumConfig::new(
            Quorum::Majority((1..=voters).map(ServerId).collect()),
            (voters + 1..=voters + observers).map(ServerId).collect(),
        );
        let servers = (1..=voters + observers).map(|id| (ServerId(id), Fingerprinted::default()));
        Cluster {
            now_ms: 0,
            timing,
            ensemble,
            servers: servers.collect(),
            notified: BTreeMap::new(),
            last_sent: BTreeMap::new(),
            links: BTreeMap::new(),
            committed: Vec::new(),
            leaders: BTreeMap::new(),
            proposed: 0,
            starts: 0,
            changes: BTreeMap::new(),
            was_restored: false,
            observer_masters: None,
            has_oracle: false,
            keeps_quorum_of_copies: false,
            gray: GrayState::default(),
            causes: Vec::new(),
        }
    }

    /// Sets the `currentEpoch` and the log of a stopped server. Epoch-0 transactions differ between
    /// servers.
    pub(super) fn set_disk(&mut self, id: i64, current: u32, log: &[(i64, i64)]) {
        let server = self.servers.get_mut(&ServerId(id)).unwrap();
        server.counted = None;
        server.epochs = Epochs { accepted: Epoch(current), current: Epoch(current) };
        let zxids = log.iter().map(|(epoch, counter)| Zxid(epoch << 32 | counter));
        let own = 1000 * u32::try_from(id).unwrap();
        let txn = |zxid: Zxid| zxid.counter() + if zxid.epoch().0 == 0 { own } else { 0 };
        server.log = zxids.map(|zxid| (zxid, txn(zxid))).collect();
    }

    /// A server that is down has accepted this epoch, without taking part in it.
    pub(super) fn accept(&mut self, id: i64, epoch: u32) {
        self.servers.get_mut(&ServerId(id)).unwrap().epochs.accepted = Epoch(epoch);
    }

    /// What a stopped server has on disk, apart from its membership.
    pub(super) fn files(&self, id: i64) -> (Log, Epochs, Option<StoredIdentity>) {
        let server = &self.servers[&ServerId(id)];
        (server.log.clone(), server.epochs, server.identity)
    }

    /// A server's durable log.
    pub(super) fn logged(&self, id: ServerId) -> Log {
        self.servers[&id].log.clone()
    }

    /// The sender and receiver of a snapshot that is next on its link, if any.
    pub(super) fn snapshot_in_flight(&self) -> Option<(ServerId, ServerId)> {
        let is_next = |link: &VecDeque<Frame>| matches!(link.front(), Some(Frame::Snapshot(..)));
        self.links.iter().find(|(_, link)| is_next(link)).map(|(ends, _)| *ends)
    }

    /// The packet that is next on a link, if any.
    pub(super) fn next_packet(&self, from: ServerId, to: ServerId) -> Option<Packet<u32>> {
        let Frame::Packet(packet) = self.links.get(&(from, to))?.front()? else { return None };
        Some(packet.clone())
    }

    /// The in-flight events that can run next.
    pub(super) fn in_flight(&self) -> Vec<Action> {
        let has_disk_ops =
            |(_, server): &(&ServerId, &Fingerprinted<Server>)| !server.disk_ops.is_empty();
        let writes = self.servers.iter().filter(has_disk_ops).map(|(id, _)| Action::Write(*id));
        let notified = self.notified.keys().map(|(from, to)| Action::Notify(*from, *to));
        // After a snapshot, the link is not read until the snapshot is staged.
        let takes = |op: &DiskOp| matches!(op, DiskOp::Stage(..));
        let reads = |to: &ServerId| !self.servers[to].disk_ops.iter().any(takes);
        let links = self.links.iter().filter(|((_, to), link)| !link.is_empty() && reads(to));
        let packets = links.map(|((from, to), _)| Action::Deliver(*from, *to));
        writes.chain(notified).chain(packets).filter(|it| !self.gray.is_delayed(*it)).collect()
    }

    /// The optional events: faults, ticks and proposals.
    pub(super) fn possible_faults(&self) -> Vec<Action> {
        let mut all: Vec<Action> =
            self.notified.keys().map(|(from, to)| Action::LoseVote(*from, *to)).collect();
        for (&id, server) in &self.servers {
            let Some(peer) = &server.peer else { continue };
            all.extend([Action::Crash(id), Action::PassTime(id)]);
            all.extend(GrayFault::ALL.map(|fault| Action::Gray(id, fault)));
            all.extend(
                self.links.keys().any(|(from, _)| *from == id).then_some(Action::CutLinks(id)),
            );
            all.extend(peer.leading_epoch().map(|_| Action::Propose(id)));
        }
        all
    }

    pub(super) fn act(&mut self, action: Action) {
        match action {
            Action::Start(id) => self.start(id),
            Action::Crash(id) => self.crash(id),
            Action::Damage(id) => {
                self.crash(id);
                let server = &mut **self.servers.get_mut(&id).unwrap();
                (server.log, server.is_lost) = (Log::new(), true);
            }
            Action::CutLinks(id) => self.cut_links(id),
            Action::Write(id) => self.write(id),
            Action::Deliver(from, to) => self.deliver(from, to),
            Action::Notify(from, to) => self.notify(from, to),
            Action::LoseVote(from, to) => drop(self.notified.remove(&(from, to))),
            Action::PassTime(id) => self.handle(id, Input::Tick),
            Action::Propose(id) => self.propose(id),
            Action::Gray(id, fault) => self.inject(id, fault),
        }
        self.check_forwarded_syncs();
        self.check_copies();
    }

    // --- starts, crashes and links

    fn start(&mut self, id: ServerId) {
        let (ensemble, now_ms, timing) = (self.ensemble.clone(), self.clock_ms(id), self.timing);
        let Some(server) = self.servers.get_mut(&id).filter(|server| server.peer.is_none()) else {
            return;
        };
        (server.written, server.state) = (server.log.clone(), server.log.clone());
        // The last few entries are retained for learners.
        let kept = server.log.len().saturating_sub(5);
        let base = kept.checked_sub(1).map_or(Zxid::ZERO, |index| server.log[index].0);
        let limits = Retention { count: 5, bytes: 100 };
        let entries = server.log[kept..].iter().copied();
        let history = match server.is_lost {
            true => History::lost(limits),
            false => History::recovered(base, entries, Zxid::ZERO, limits),
        };
        let config = server.config.clone().unwrap_or_else(|| ensemble.into());
        let config = if self.has_oracle { config.with_oracle() } else { config };
        if server.knows_ids {
            self.starts += 1;
        }
        let initial = InitialState {
            epochs: server.epochs,
            history,
            evidence: None,
            has_standalone_writes: false,
            is_exempt: false,
            is_quarantined: server.is_quarantined,
            identity: server.knows_ids.then(|| (server.identity, EnsembleId(self.starts))),
            observer_master_seed: self.observer_masters.map(|seed| seed + id.0.cast_unsigned()),
        };
        server.peer = Some(Peer::new(id, config, timing, initial, now_ms));
        self.notified.extend(self.last_sent.iter().filter(|((_, to), _)| *to == id));
        self.drain_effects(id);
    }

    fn crash(&mut self, id: ServerId) {
        let Some(server) = self.servers.get_mut(&id).filter(|server| server.peer.is_some()) else {
            return;
        };
        let (log, epochs) = (std::mem::take(&mut server.log), server.epochs);
        let Server { link, is_lost, is_quarantined, knows_ids, counted, .. } = **server;
        let (config, identity) = (server.config.take(), server.identity.take());
        **server = Server {
            log,
            config,
            is_lost,
            is_quarantined,
            epochs,
            link,
            identity,
            knows_ids,
            counted,
            ..Server::default()
        };
        self.notified.retain(|(from, to), _| *from != id && *to != id);
        self.last_sent.retain(|(from, _), _| *from != id);
        self.cut_links(id);
        self.gray.unread.retain(|(_, leader), _| *leader != id);
        for other in self.servers.keys().copied().collect::<Vec<_>>() {
            self.handle(other, Input::Unreachable(id));
        }
    }

    /// Closes all links of a server from its side.
    fn end_links(&mut self, id: ServerId) {
        for other in self.servers.keys().copied().collect::<Vec<_>>() {
            self.cut_link(id, other, Some(id));
            self.cut_link(other, id, Some(id));
        }
    }

    fn cut_links(&mut self, id: ServerId) {
        let links =
            self.servers.iter().filter_map(|(learner, server)| Some((*learner, server.link?)));
        let ends: Vec<(ServerId, ServerId)> =
            links.filter(|(learner, leader)| *learner == id || *leader == id).collect();
        ends.into_iter().for_each(|(learner, leader)| self.cut_link(learner, leader, None));
    }

    /// Closes a link. The server that closed it is not notified.
    fn cut_link(&mut self, learner: ServerId, leader: ServerId, by: Option<ServerId>) {
        if by == Some(leader) {
            self.gray.unread.remove(&(learner, leader));
        }
        let Some(server) =
            self.servers.get_mut(&learner).filter(|server| server.link == Some(leader))
        else {
            return;
        };
        server.link = None;
        let sent = self.links.remove(&(learner, leader)).unwrap_or_default();
        let unread = self.links.remove(&(leader, learner)).unwrap_or_default();
        if by == Some(learner) && self.gray.silent.contains(&leader) {
            self.gray.unread.insert((learner, leader), sent);
            return;
        }
        // A leader flushes the link that names its successor.
        let names_successor = |frame: &Frame| matches!(frame, Frame::Packet(Packet::CommitAndActivate(_, next)) if *next != leader);
        if by == Some(leader) && unread.iter().any(names_successor) {
            let packets = unread.into_iter().take_while(|it| matches!(it, Frame::Packet(_)));
            for frame in packets {
                // A learner that has dialed again reads nothing more from the old link.
                if self.servers[&learner].link.is_none() {
                    self.receive(leader, learner, frame);
                }
            }
        }
        for (end, other) in [(learner, leader), (leader, learner)] {
            if by != Some(end) {
                self.handle(end, Input::Disconnected(other));
            }
        }
    }

    // --- effects of peers

    pub(super) fn handle(&mut self, id: ServerId, input: Input<u32>) {
        let now_ms = self.clock_ms(id);
        if let Some(peer) = self.servers.get_mut(&id).and_then(|server| server.peer.as_mut()) {
            peer.handle(now_ms, input);
            self.drain_effects(id);
        }
    }

    fn drain_effects(&mut self, id: ServerId) {
        loop {
            let server = &mut **self.servers.get_mut(&id).unwrap();
            let Some(effect) = server.peer.as_mut().and_then(Peer::poll_effect) else { return };
            match effect {
                Effect::Notify(to, notification) => {
                    self.notified.insert((id, to), notification);
                    self.last_sent.insert((id, to), notification);
                }
                Effect::Connect(leader) => self.connect(id, leader),
                Effect::ConnectToMaster(master) => self.connect_to_master(id, master),
                Effect::Send(to, packet) => {
                    server.check(&packet);
                    server.check_acceptance(id, to, &packet);
                    self.record_ping(id, &packet);
                    self.send(id, to, Frame::Packet(packet));
                }
                Effect::SendSnapshot { to, at, since, .. } => {
                    let mut state = server.state.clone();
                    assert!(state.last().is_none_or(|(last, _)| *last <= at), "{at}: {state:?}");
                    truncate(&mut state, at);
                    sync_frames(state, at, since)
                        .into_iter()
                        .for_each(|sent| self.send(id, to, sent));
                }
                Effect::SendLog { to, since, upto } => {
                    let mut log = server.written.clone();
                    log.retain(|(zxid, _)| since < *zxid && *zxid <= upto);
                    log_frames(log).for_each(|sent| self.send(id, to, sent));
                }
                Effect::Disconnect(on, _) => {
                    self.cut_link(id, on, Some(id));
                    self.cut_link(on, id, Some(id));
                }
                Effect::Append(position, txn) => {
                    server.written.push((position.zxid, txn));
                    server.disk_ops.push_back(match server.replaced {
                        Some(_) => DiskOp::AppendStaged(position, txn),
                        None => DiskOp::Append(position, txn),
                    });
                }
                Effect::Truncate(to) => {
                    truncate(&mut server.written, to.zxid);
                    truncate(&mut server.state, to.zxid);
                    server.disk_ops.push_back(DiskOp::Truncate(to));
                }
                Effect::ReceiveSnapshot(state) => server.awaited_snapshot = Some(state),
                Effect::Restore(at) => server.stage_restore(at),
                Effect::RestoreCanceled | Effect::LoadLiveCopy => {}
                Effect::SaveAcceptedEpoch(epoch) | Effect::ProbeDisk(epoch) => {
                    server.disk_ops.push_back(DiskOp::Accepted(epoch))
                }
                Effect::SaveCurrentEpoch(epoch) => {
                    server.disk_ops.push_back(match server.replaced.take() {
                        Some(_) => DiskOp::InstallSnapshot(epoch),
                        None => DiskOp::Current(epoch),
                    });
                }
                Effect::Commit(upto) => self.commit(id, upto),
                Effect::Confirmed(ping_seq) => self.check_confirmation(id, ping_seq),
                Effect::AwaitingQuorum { .. } | Effect::ForeignServer(_) => {}
                Effect::SaveIdentity(next) => server.disk_ops.push_back(DiskOp::Identity(next)),
                Effect::SaveMembership(next) => server.disk_ops.push_back(DiskOp::Membership(next)),
                Effect::Established(epoch) => self.established(id, epoch),
                Effect::Looking(cause) => self.end_role(id, cause),
            }
        }
    }

    fn end_role(&mut self, id: ServerId, cause: Option<ElectionCause>) {
        assert_no_protocol_violation(id, cause);
        let server = &mut **self.servers.get_mut(&id).unwrap();
        if let Some(ElectionCause::LeaderLost(LeaderLostReason::Ahead(_))) = cause {
            assert!(self.was_restored, "{id:?} is quarantined, but no data was lost");
            server.is_quarantined = true;
        }
        if cause == Some(ElectionCause::LeaderLost(LeaderLostReason::CommitsLost)) {
            assert!(self.was_restored || self.has_oracle, "the leader of {id:?} lacks commits");
        }
        self.causes.extend(cause);
        (server.awaited_snapshot, server.timely_ping) = (None, 0);
        server.late_learners.clear();
        if let Some((written, state)) = server.replaced.take() {
            (server.written, server.state) = (written, state);
            server.disk_ops.retain(|op| !op.is_staged());
        }
        self.end_links(id);
    }

    fn connect_to_master(&mut self, id: ServerId, master: ServerId) {
        match self.servers[&master].peer.as_ref().is_some_and(Peer::is_observer_master) {
            true => self.connect(id, master),
            false => self.handle(id, Input::Disconnected(master)),
        }
    }

    fn connect(&mut self, id: ServerId, leader: ServerId) {
        if self.servers[&leader].peer.is_none() {
            return self.handle(id, Input::Disconnected(leader));
        }
        self.servers.get_mut(&id).unwrap().link = Some(leader);
        self.gray.unread.remove(&(id, leader));
        self.gray.unread.remove(&(leader, id));
        self.links.insert((id, leader), VecDeque::new());
        self.links.insert((leader, id), VecDeque::new());
        self.handle(id, Input::Connected(leader));
    }

    fn send(&mut self, from: ServerId, to: ServerId, frame: Frame) {
        if let Some(link) = self.links.get_mut(&(from, to)) {
            link.push_back(frame);
        }
    }

    fn commit(&mut self, id: ServerId, upto: Zxid) {
        let server = &mut **self.servers.get_mut(&id).unwrap();
        server.peer.as_mut().unwrap().record_applied(upto, |_| 1);
        let rest = server.written.iter().skip(server.state.len());
        let applied: Log = rest.take_while(|(zxid, _)| *zxid <= upto).copied().collect();
        server.state.extend(applied);
        self.check_commit(id, upto);
    }

    // --- in-flight events

    fn write(&mut self, id: ServerId) {
        let server = &mut **self.servers.get_mut(&id).unwrap();
        let Some(op) = server.disk_ops.pop_front() else { return };
        let done = match op {
            DiskOp::Append(position, txn) => {
                server.log.push((position.zxid, txn));
                Input::Persisted(position)
            }
            DiskOp::Truncate(to) => {
                truncate(&mut server.log, to.zxid);
                Input::Persisted(to)
            }
            DiskOp::Stage(state, log) => {
                server.staged = log;
                Input::SnapshotReceived(state)
            }
            DiskOp::AppendStaged(position, txn) => {
                server.staged.push((position.zxid, txn));
                Input::Persisted(position)
            }
            DiskOp::InstallSnapshot(epoch) => {
                (server.log, server.is_lost) = (std::mem::take(&mut server.staged), false);
                server.epochs.current = epoch;
                Input::CurrentEpochSaved(epoch)
            }
            DiskOp::Membership(next) => return server.config = Some(ConfigState::dynamic(next)),
            DiskOp::Identity(next) => {
                server.identity = next;
                Input::IdentitySaved(server.identity.as_ref().map(|stored| stored.identity.id))
            }
            DiskOp::Accepted(epoch) => {
                assert!(epoch >= server.epochs.accepted, "{id:?} lowers its acceptedEpoch");
                server.epochs.accepted = epoch;
                Input::AcceptedEpochSaved(epoch)
            }
            DiskOp::Current(epoch) => {
                server.epochs.current = epoch;
                Input::CurrentEpochSaved(epoch)
            }
        };
        self.handle(id, done);
    }

    fn notify(&mut self, from: ServerId, to: ServerId) {
        let Some(notification) = self.notified.remove(&(from, to)) else { return };
        let sender = &self.servers[&from];
        let input = match sender.config.as_ref().and(sender.peer.as_ref()) {
            Some(peer) => Input::NotifiedWithConfig(from, notification, peer.membership().clone()),
            None => Input::Notified(from, notification),
        };
        let report = sender.peer.as_ref().and_then(Peer::identity_report);
        self.handle(to, Input::Identified(from, report.map(Arc::new)));
        self.handle(to, input);
    }

    fn deliver(&mut self, from: ServerId, to: ServerId) {
        if let Some(frame) = self.links.get_mut(&(from, to)).and_then(VecDeque::pop_front) {
            self.receive(from, to, frame);
        }
    }

    pub(super) fn receive(&mut self, from: ServerId, to: ServerId, frame: Frame) {
        match frame {
            Frame::Packet(packet) => {
                if let Packet::Proposal(zxid, _)
                | Packet::Inform(zxid, _)
                | Packet::InformAndActivate(zxid, ..) = &packet
                    && let Some(next) = self.changes.get(zxid)
                {
                    self.handle(to, Input::ReconfigProposed(from, next.clone()));
                }
                let is_full =
                    matches!(packet, Packet::Commit(zxid) | Packet::Diff(zxid) if zxid.0 % 2 == 0);
                self.handle(to, Input::Received(from, packet));
                if is_full {
                    self.handle(to, Input::HistoryFull);
                }
            }
            Frame::TransferEnd => self.handle(from, Input::TransferSent(to)),
            Frame::Snapshot(at, log) => {
                let server = self.servers.get_mut(&to).unwrap();
                if let Some(state) = server.awaited_snapshot.take_if(|state| state.zxid == at) {
                    let written = std::mem::replace(&mut server.written, log.clone());
                    let before = std::mem::replace(&mut server.state, log.clone());
                    server.replaced = Some((written, before));
                    server.disk_ops.push_back(DiskOp::Stage(state, log));
                }
            }
        }
    }

    /// Asks a server for a change of the configuration.
    pub(super) fn reconfigure(
        &mut self,
        id: ServerId,
        change: &ConfigChange<'_>,
    ) -> Result<(), ReconfigError> {
        let peer = self.servers.get_mut(&id).and_then(|server| server.peer.as_mut());
        let peer = peer.ok_or(ReconfigError::NoQuorum)?;
        let rules = ReconfigRules { voters_min: 1, allows_multi_address: false };
        let next = peer.check_reconfig(change, rules)?;
        if peer.propose_reconfig(self.now_ms, u32::MAX, next.clone()).is_some() {
            self.changes.insert(next.version, Arc::new(next));
        }
        self.drain_effects(id);
        Ok(())
    }

    fn propose(&mut self, id: ServerId) {
        let now_ms = self.clock_ms(id);
        if let Some(peer) = self.servers.get_mut(&id).and_then(|server| server.peer.as_mut()) {
            self.proposed += u32::from(peer.propose(now_ms, self.proposed).is_some());
            self.drain_effects(id);
        }
    }
}
