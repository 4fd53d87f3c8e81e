//! The simulator's side of the core's turn and of the disk worker's steps. It queues what must go to
//! the network or to the checkers.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use base::{Epoch, ServerId, Zxid};
use engine::{Attempt, DiskHost, Inbox, LinkTable, LiveSnapshot, Message, Shared, Shell};
use node::zab::{Membership, Packet};
use node::{
    AppendBatch, DiskEvent, Effect, Input, LogPosition, Monitor, PeerInput, PeerMessage,
    ServerCore, Sink,
};
use storage::{EpochFile, SnapshotFile, Unthrottled};
use tree::ConnId;
use wire::TxnHeader;

use super::connections::Connection;

/// Identifies a connection between a learner and its leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PeerLink {
    pub(crate) number: u64,
    pub(crate) leader: ServerId,
    /// The member that the learner has dialed. Behind a port forwarder, it is not `leader`.
    pub(crate) dialed: ServerId,
    /// The hosts of the learner and of the leader. An id does not identify a host: a clone has the
    /// id of its original.
    pub(crate) hosts: (usize, usize),
}

impl PeerLink {
    /// The host at the other end.
    pub(crate) fn peer_of(self, host: usize) -> usize {
        if self.hosts.0 == host { self.hosts.1 } else { self.hosts.0 }
    }
}

/// A learner has connected on this link, and this is its first packet.
pub(crate) struct LearnerConnected(
    pub(super) ServerId,
    pub(super) PeerLink,
    pub(super) PeerMessage,
);

/// What a process does to the world outside it. The simulation executes these in order.
pub(crate) enum HostEffect {
    Connect(ServerId, Attempt),
    Send(PeerLink, PeerMessage),
    /// Brings a learner, whose log may end at the zxid, up to the snapshot.
    SyncLearner(Option<PeerLink>, Option<Zxid>, Option<Box<node::zab::Comparison>>, LiveSnapshot),
    /// Sends a learner the log after the first zxid, up to the second.
    SendLog(PeerLink, Zxid, Zxid),
    Close(PeerLink),
    /// An effect that needs no link.
    Core(Effect),
    /// An epoch file is durable.
    EpochSaved(EpochFile, Epoch),
    /// Fast failover closes a client's connection, for this reason.
    Abandoned(&'static str),
}

/// The state of a process outside the engine.
pub(crate) struct SimShell {
    pub(crate) shared: Arc<Shared>,
    pub(super) inbox: Arc<Inbox<LearnerConnected>>,
    pub(super) now_ms: i64,
    pub(crate) connections: BTreeMap<ConnId, Connection>,
    pub(crate) links: LinkTable<PeerLink>,
    pub(crate) effects: VecDeque<HostEffect>,
    /// The position of the snapshot that the core waits to receive.
    pub(crate) expected_snapshot: Option<LogPosition>,
    /// The snapshot in progress.
    pub(super) snapshot: Option<LiveSnapshot>,
    /// Batches queued for the log, which the online checker has yet to see.
    pub(crate) logged: Vec<AppendBatch>,
    /// The transactions applied since the last check, as (previous zxid if known, zxid).
    pub(crate) applied: Vec<(Option<Zxid>, Zxid)>,
    /// The last transaction whose digest did not match this server's tree.
    pub(crate) digest_mismatch: Option<Zxid>,
    /// The membership that the last disk operation has made durable.
    pub(crate) saved_membership: Option<Membership>,
}

impl SimShell {
    pub(super) fn new(shared: Arc<Shared>) -> SimShell {
        SimShell {
            inbox: Arc::new(Inbox::new(shared.backpressure.clone())),
            shared,
            now_ms: 0,
            connections: BTreeMap::new(),
            links: LinkTable::default(),
            effects: VecDeque::new(),
            expected_snapshot: None,
            snapshot: None,
            logged: Vec::new(),
            applied: Vec::new(),
            digest_mismatch: None,
            saved_membership: None,
        }
    }

    /// Changes the link table, and closes the links that have left it.
    pub(crate) fn update_links<R>(
        &mut self,
        change: impl FnOnce(&mut LinkTable<PeerLink>) -> R,
    ) -> R {
        let result = change(&mut self.links);
        let dropped = self.links.take_dropped().into_iter();
        self.effects.extend(dropped.map(|(_, link)| HostEffect::Close(link)));
        result
    }
}

impl Shell for SimShell {
    type Event = LearnerConnected;

    fn handle_event(
        &mut self,
        LearnerConnected(learner, link, message): LearnerConnected,
    ) -> Option<Input> {
        let is_admitted = self.update_links(|links| links.admit(learner, &link));
        is_admitted.then(|| Input::Peer(PeerInput::Message(learner, message)))
    }

    fn execute(&mut self, effect: Effect, _core: &ServerCore) {
        match effect {
            Effect::Append(append) => {
                self.logged.push(append.clone());
                self.shared.disk_queue.lock().push_append(append, self.now_ms);
            }
            Effect::Disk(op) => self.shared.disk_queue.lock().push_op(op),
            Effect::Connect(leader) | Effect::ConnectToMaster(leader) => {
                self.effects.push_back(HostEffect::Connect(leader, self.links.begin_attempt()));
            }
            Effect::Disconnect(peer, _) => _ = self.update_links(|links| links.disconnect(peer)),
            Effect::Send(to, message) => {
                self.effects
                    .extend(self.links.get(to).map(|link| HostEffect::Send(*link, message)));
            }
            Effect::SendProposals(to, batch) => {
                for (zxid, entry) in batch.slices() {
                    let proposal = PeerMessage::Zab(Packet::Proposal(zxid, entry));
                    self.effects
                        .extend(self.links.get(to).map(|link| HostEffect::Send(*link, proposal)));
                }
            }
            Effect::SendSnapshot { to, since, comparison, view, .. } => {
                let (snapshot, link) = (LiveSnapshot::new(&self.shared, *view), self.links.get(to));
                self.effects.push_back(HostEffect::SyncLearner(
                    link.copied(),
                    since,
                    comparison,
                    snapshot,
                ));
            }
            Effect::SendLog { to, since, upto } => {
                self.effects
                    .extend(self.links.get(to).map(|link| HostEffect::SendLog(*link, since, upto)));
            }
            Effect::ReceiveSnapshot(position) => self.expected_snapshot = Some(position),
            Effect::StartElection(_) => {
                self.expected_snapshot = None;
                self.effects.push_back(HostEffect::Core(effect));
                self.update_links(LinkTable::disconnect_all);
            }
            Effect::Notify(..)
            | Effect::StartServing(..)
            | Effect::MembershipChanged(_)
            | Effect::ForeignServer(_)
            | Effect::DiffRejected(_)
            | Effect::DiffUnverified(_)
            | Effect::RestoreEnded(_)
            | Effect::AwaitingQuorum { .. } => self.effects.push_back(HostEffect::Core(effect)),
            Effect::DropTree(_) => {}
        }
    }
}

impl Sink for SimShell {
    fn append(&mut self, conn: ConnId, write: &mut dyn FnMut(&mut Vec<u8>)) {
        if let Some(connection) = self.connections.get_mut(&conn) {
            match connection.state.is_established() {
                true => connection.outbox.append(write),
                false => connection.outbox.append_raw(write),
            }
        }
    }

    fn append_reads(
        &mut self,
        conn: ConnId,
        is_forced: bool,
        write: &mut dyn FnMut(&mut Vec<u8>) -> Option<node::ReplyTail>,
    ) -> bool {
        if !is_forced && self.connections.get(&conn).is_some_and(|it| it.outbox.is_full()) {
            return false;
        }
        self.append(conn, &mut |out| {
            if let Some(tail) = write(out) {
                tail.write(out);
            }
        });
        true
    }

    fn close(&mut self, conn: ConnId) {
        if let Some(connection) = self.connections.get_mut(&conn) {
            connection.outbox.is_closing = true;
        }
    }

    // The simulation polls and removes connections by itself.
    fn flush(&mut self, _conn: ConnId) {}
    fn on_established(&mut self, _conn: ConnId) {}
    fn on_disconnected(&mut self, _conn: ConnId) {}
}

impl Monitor for SimShell {
    fn on_abandoned(&mut self, _conn: ConnId, reason: &'static str) {
        self.effects.push_back(HostEffect::Abandoned(reason));
    }

    fn on_commit(&mut self, header: &TxnHeader) {
        let before = self.applied.last().map(|(_, zxid)| *zxid);
        self.applied.push((before, header.zxid));
    }

    fn on_digest_mismatch(&mut self, zxid: Zxid, _is_first: bool) {
        self.digest_mismatch = Some(zxid);
    }
}

impl DiskHost for SimShell {
    fn now_ms(&self) -> i64 {
        self.now_ms
    }

    fn report_persisted(&mut self, position: LogPosition) {
        self.inbox.put([Message::Core(Input::Persisted(position))]);
    }

    fn report(&mut self, event: DiskEvent) {
        self.effects.extend(match event {
            DiskEvent::AcceptedEpochSaved(epoch) => {
                Some(HostEffect::EpochSaved(EpochFile::Accepted, epoch))
            }
            DiskEvent::CurrentEpochSaved(epoch) => {
                Some(HostEffect::EpochSaved(EpochFile::Current, epoch))
            }
            _ => None,
        });
        self.inbox.put([Message::Core(Input::Disk(event))]);
    }

    fn save_membership(&mut self, membership: &Membership) -> Result<(), storage::Error> {
        self.saved_membership = Some(membership.clone());
        Ok(())
    }

    fn spawn_snapshot(&mut self, snapshot: LiveSnapshot) {
        self.snapshot = Some(snapshot);
    }

    fn is_snapshot_running(&self) -> bool {
        self.snapshot.is_some()
    }

    fn join_snapshot(&mut self) -> Option<SnapshotFile> {
        self.snapshot.take()?.write(&mut Unthrottled).ok()
    }
}
