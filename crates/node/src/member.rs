//! The adapter between the server core and ZAB, with the inputs and effects that it exchanges with
//! the shell.
//!
//! # Invariants
//! - ZAB's effects are executed in order. One that needs the replica's write lock becomes an
//!   `ApplyStep`, and all later effects wait for it.
//! - Consecutive appends are batched, and flushed before any other disk operation.
//! - A message queued for a link is never sent on the link that replaces it.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

use base::{Epoch, Now, ServerId, Zxid};
use tree::{Tree, View};
use zab::{
    Effect, ElectionCause, Epochs, History, Input, LogPosition, Notification, Packet, Peer,
    PeerFault, PingSeq, QuorumConfig, Timing,
};

use crate::digests::DigestMonitor;
use crate::leader_state::{LeaderState, SyncWaiter};
use crate::learner_state::LearnerState;
use crate::message::{Entry, PeerMessage};
use crate::pending::AppendBatch;

/// The shortest interval between sync heartbeats, in milliseconds.
const SYNC_HEARTBEAT_MS: i64 = 100;

/// The configuration and recovered state with which an ensemble member starts.
#[derive(Clone, Debug)]
pub struct QuorumSettings {
    /// This server's id (`myid`).
    pub me: ServerId,
    /// The ensemble's membership. The core's [`Peer`] takes ownership of it.
    pub ensemble: QuorumConfig,
    /// The protocol's timeouts.
    pub timing: Timing,
    /// Whether this server accepts clients while it leads (`leaderServes`).
    pub leader_serves: bool,
    /// Whether new sessions are local.
    pub local_sessions: LocalSessions,
    /// Time without a leader after which the server enters read-only mode, in milliseconds. `None`
    /// disables read-only mode (`readonlymode.enabled`).
    pub read_only_after_ms: Option<i64>,
    /// The contents of the epoch files.
    pub epochs: Epochs,
    /// True if an earlier run has recorded a [quarantine](DiskOp::Quarantine).
    pub is_quarantined: bool,
    /// The tail of the log from which the tree was recovered.
    pub history: History<Entry>,
}

/// Whether a new session is local: known only to the server that the client connected to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LocalSessions {
    /// All sessions are global.
    #[default]
    Disabled,
    /// Sessions stay local, and cannot create ephemeral nodes (`localSessionsEnabled`).
    Enabled,
    /// A session becomes global when it creates an ephemeral node
    /// (`localSessionsUpgradingEnabled`).
    Upgradable,
}

/// An input from another server or from the disk.
pub enum PeerInput {
    /// An input that concerns only ZAB.
    Zab(Input<Entry>),
    /// A message has arrived on a quorum link.
    Message(ServerId, PeerMessage),
    /// The snapshot that [`MemberEffect::ReceiveSnapshot`] asked for has arrived, and is staged
    /// durably.
    SnapshotReceived(LogPosition, Box<Tree>),
    /// The tree has been reloaded from disk ([`Reload::Required`]).
    Reloaded(Box<Tree>),
    /// The link to the leader is not being read, because the disk is behind.
    Backpressure,
}

/// The mode of a server, as `srvr` reports it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServerMode {
    /// The server is not part of an ensemble.
    Standalone,
    /// The server has no leader, and rejects clients.
    Looking,
    /// The server has no leader, and serves read-only clients.
    ReadOnly,
    /// The server is the leader.
    Leading,
    /// The server follows a leader, and votes.
    Following,
    /// The server follows a leader, and does not vote.
    Observing,
}

/// Leader statistics for monitoring.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LeaderStats {
    /// The number of connected learners.
    pub learners: usize,
    /// The number of voters that are synchronized with the leader.
    pub synced_followers: usize,
    /// The number of unanswered `sync` requests.
    pub pending_syncs: usize,
    /// When leadership began, on the monotonic clock, in milliseconds.
    pub since_ms: i64,
    /// The last, minimum and maximum proposal size in bytes; `None` before the first proposal.
    pub proposal_bytes: Option<[usize; 3]>,
}

/// An action for the shell. Effects for the same link, or for the disk, must be executed in order.
pub enum MemberEffect {
    /// Sends this server's vote. Only the latest notification matters, and the shell resends it on
    /// a new connection.
    Notify(ServerId, Notification),
    /// Opens a link to a leader.
    Connect(ServerId),
    /// Closes a link, with the peer's fault if there is one.
    Disconnect(ServerId, Option<PeerFault>),
    /// Sends a message on a link.
    Send(ServerId, PeerMessage),
    /// Brings a learner up to `view`: with a snapshot, or with a DIFF if the log on disk still has
    /// the missing transactions.
    SendSnapshot {
        /// The learner.
        to: ServerId,
        /// The learner's last zxid, if its log may be a prefix of this server's.
        since: Option<Zxid>,
        /// A point-in-time view of the tree.
        view: View,
    },
    /// Receives a snapshot from the leader. Nothing else is read from the link until that is
    /// reported.
    ReceiveSnapshot(LogPosition),
    /// Runs a disk operation.
    Disk(DiskOp),
    /// Closes all links and abandons any snapshot transfer, because an election starts. Carries the
    /// cause if the server had a role.
    StartElection(Option<ElectionCause>),
    /// Announces that this server now serves clients in this mode and epoch.
    StartServing(ServerMode, Epoch),
    /// Frees a tree that is no longer needed, off the request path.
    DropTree(Box<Tree>),
}

/// An operation for the disk thread, which executes them in order.
#[derive(Clone, Debug)]
pub enum DiskOp {
    /// Appends to the log, and reports the position once it is durable.
    Append(AppendBatch),
    /// Removes the log entries after a position, and reports it like an append. If a reload is
    /// required, also rebuilds the tree from the remaining files and reports that.
    Truncate(LogPosition, Reload),
    /// Rebuilds the tree from disk, and reports it with [`PeerInput::Reloaded`]. The tree was freed
    /// for a snapshot that did not arrive.
    Reload,
    /// Makes `acceptedEpoch` durable, and reports it.
    SaveAcceptedEpoch(Epoch),
    /// Makes `currentEpoch` durable, and reports it.
    SaveCurrentEpoch(Epoch),
    /// Directs further appends to a log that continues the staged snapshot. The current files stay
    /// in place.
    UseStaged {
        /// The position of the staged snapshot.
        snapshot: LogPosition,
        /// The last zxid of this server's previous tree.
        own: Zxid,
        /// True if the previous tree had the wrong digest. Its files are then kept.
        is_resync: bool,
    },
    /// Deletes a staged snapshot that is no longer needed.
    DiscardStaged(LogPosition),
    /// Drops the staged snapshot and its log. Appends go to the previous log again.
    AbortStaged,
    /// Replaces the current files with the staged ones, atomically with saving `currentEpoch`, and
    /// reports it.
    InstallSnapshot(Epoch),
    /// Stops the server, because the ensemble's member list differs from its own. Two servers with
    /// the old list could form a separate quorum.
    Halt,
    /// Records durably that this server is ahead of its ensemble and must stay out of it.
    Quarantine {
        /// This server's last zxid.
        own: Zxid,
        /// Where the leader's history ended.
        leader: Zxid,
    },
}

/// Whether the tree must be reloaded from disk after a truncation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reload {
    /// The tree contains truncated transactions.
    Required,
    /// The tree contains no truncated transaction.
    NotRequired,
}

/// The role in which a member serves clients.
#[derive(Default)]
pub(crate) enum Role {
    /// Rejects all clients.
    #[default]
    Looking,
    /// Serves read-only clients, after a long time without a leader.
    ReadOnly,
    /// Prepares transactions for its own clients and for the learners'.
    Leading(LeaderState),
    /// Forwards writes to the leader.
    Learning(LearnerState),
}

/// An effect that needs the replica's write lock, or (`Other`) one that waits for its turn after
/// such an effect.
pub(crate) enum ApplyStep {
    Commit(Zxid),
    SendSnapshot(ServerId, Option<Zxid>),
    Truncate(LogPosition),
    ReceiveSnapshot(LogPosition),
    SaveCurrentEpoch(Epoch),
    Confirmed(PingSeq),
    /// The leader has answered the oldest pending `sync`.
    Synced,
    Established(Epoch),
    Looking(Option<ElectionCause>),
    Other(Effect<Entry>),
}

pub(crate) struct QuorumMember {
    pub(crate) peer: Peer<Entry>,
    pub(crate) role: Role,
    steps: VecDeque<ApplyStep>,
    effects: VecDeque<MemberEffect>,
    append_buffer: AppendBuffer,
    pub(crate) digests: DigestMonitor,
    /// The tree of a received snapshot, until it is installed together with its epoch.
    pub(crate) staged_tree: Option<Box<Tree>>,
    /// A reload of the tree. No apply step runs until it completes.
    pub(crate) reload: Option<ReloadState>,
    /// The last zxid of the tree, while that is freed to make room for its replacement.
    pub(crate) unloaded: Option<Zxid>,
    /// When the next [`PeerMessage::SyncHeartbeat`] may be sent, on the monotonic clock.
    next_heartbeat_ms: i64,
    /// Bytes proposed and not yet applied.
    pub(crate) proposed_bytes: usize,
    /// The start zxid of the serving epoch. Java servers show it to clients as if it were a
    /// transaction.
    pub(crate) epoch_start: Zxid,
    pub(crate) leader_serves: bool,
    pub(crate) local_sessions: LocalSessions,
    read_only_after_ms: Option<i64>,
    /// When the server stopped serving, on the monotonic clock.
    pub(crate) looking_since_ms: i64,
}

pub(crate) enum ReloadState {
    InProgress,
    Done(Box<Tree>),
}

/// Log entries that have not been passed to the disk thread yet.
#[derive(Default)]
struct AppendBuffer {
    generation: u64,
    bytes: Vec<u8>,
    entries: Vec<(Zxid, usize)>,
}

impl QuorumMember {
    pub(crate) fn new(settings: QuorumSettings, now: Now) -> QuorumMember {
        let QuorumSettings { me, ensemble, timing, epochs, history, .. } = settings;
        let mut member = QuorumMember {
            peer: Peer::new(me, ensemble, timing, epochs, history, now.mono_ms),
            role: Role::Looking,
            steps: VecDeque::new(),
            effects: VecDeque::new(),
            append_buffer: AppendBuffer::default(),
            digests: DigestMonitor::default(),
            staged_tree: None,
            reload: None,
            unloaded: None,
            next_heartbeat_ms: 0,
            proposed_bytes: 0,
            epoch_start: Zxid::ZERO,
            leader_serves: settings.leader_serves,
            local_sessions: settings.local_sessions,
            read_only_after_ms: settings.read_only_after_ms,
            looking_since_ms: now.mono_ms,
        };
        if settings.is_quarantined {
            member.peer.restore_quarantine(now.mono_ms);
        }
        member.collect_effects();
        member
    }

    pub(crate) fn mode(&self) -> ServerMode {
        match self.role {
            Role::Looking => ServerMode::Looking,
            Role::ReadOnly => ServerMode::ReadOnly,
            Role::Leading(_) => ServerMode::Leading,
            Role::Learning(_) if self.peer.is_voter() => ServerMode::Following,
            Role::Learning(_) => ServerMode::Observing,
        }
    }

    /// When read-only mode begins. `None` if the server has no trustworthy tree, or is about to get
    /// another.
    pub(crate) fn read_only_at_ms(&self) -> Option<i64> {
        let is_eligible = matches!(self.role, Role::Looking)
            && self.peer.is_looking()
            && !self.peer.is_quarantined()
            && self.unloaded.is_none()
            && !self.peer.history().is_lost();
        self.read_only_after_ms
            .filter(|_| is_eligible)
            .map(|after_ms| self.looking_since_ms + after_ms)
    }

    /// True if the server is in read-only mode although a leader has been elected.
    fn must_leave_read_only(&self) -> bool {
        matches!(self.role, Role::ReadOnly) && !self.peer.is_looking()
    }

    pub(crate) fn handle_zab_input(&mut self, now: Now, input: Input<Entry>) {
        if let Input::Received(server, Packet::LearnerInfo { .. }) | Input::Disconnected(server) =
            &input
        {
            self.forget_link(*server);
        }
        self.peer.handle(now.mono_ms, input);
        self.collect_effects();
        self.send_sync_heartbeat(now);
    }

    /// Keeps the leader from giving up a sync that takes longer than `initLimit`.
    fn send_sync_heartbeat(&mut self, now: Now) {
        if let Some(leader) = self.peer.syncs_with()
            && now.mono_ms >= self.next_heartbeat_ms
        {
            self.next_heartbeat_ms = now.mono_ms + SYNC_HEARTBEAT_MS;
            self.push_effect(MemberEffect::Send(leader, PeerMessage::SyncHeartbeat));
        }
    }

    /// Drops what is queued for a link that has closed or was replaced. It would otherwise be sent
    /// on the next link.
    fn forget_link(&mut self, server: ServerId) {
        if let Role::Leading(leader_state) = &mut self.role {
            leader_state.forget_learner(server);
        }
        self.steps.retain(|step| {
            !matches!(step, ApplyStep::SendSnapshot(to, _) | ApplyStep::Other(Effect::Send(to, _) | Effect::Disconnect(to, _)) if *to == server)
        });
    }

    /// Proposes a prepared batch. If this server no longer leads, the rest is dropped; its clients
    /// are about to be disconnected.
    pub(crate) fn propose(&mut self, now: Now, batch: &AppendBatch) {
        let mut start = 0;
        for (zxid, end) in &batch.entries {
            let entry = batch.bytes.slice(start..*end);
            self.record_proposal_size(end - start);
            start = *end;
            let Some(proposed) = self.peer.propose(now.mono_ms, entry) else { break };
            assert!(proposed == *zxid, "transaction prepared as {zxid} but proposed as {proposed}");
        }
        self.proposed_bytes += start;
        self.collect_effects();
    }

    fn record_proposal_size(&mut self, bytes: usize) {
        if let Role::Leading(leader_state) = &mut self.role {
            let [_, min, max] = leader_state.proposal_bytes.unwrap_or([bytes; 3]);
            leader_state.proposal_bytes = Some([bytes, min.min(bytes), max.max(bytes)]);
        }
    }

    /// Leader statistics; `None` unless this server leads.
    pub(crate) fn leader_stats(&self) -> Option<LeaderStats> {
        let Role::Leading(leader_state) = &self.role else { return None };
        let mut leadership = LeaderStats {
            pending_syncs: leader_state.pending_syncs(),
            since_ms: leader_state.since_ms,
            proposal_bytes: leader_state.proposal_bytes,
            ..LeaderStats::default()
        };
        for (learner, is_synced) in self.peer.learners() {
            leadership.learners += 1;
            let votes = self.peer.config().is_voter(learner);
            leadership.synced_followers += usize::from(is_synced && votes);
        }
        Some(leadership)
    }

    /// Starts a ping round that confirms leadership, and returns its sequence number.
    pub(crate) fn confirm_leadership(&mut self, now: Now) -> Option<PingSeq> {
        let ping_seq = self.peer.confirm_leadership(now.mono_ms);
        self.collect_effects();
        ping_seq
    }

    /// Moves ZAB's effects into the step queue, and dispatches those that need not wait.
    fn collect_effects(&mut self) {
        while let Some(effect) = self.peer.poll_effect() {
            self.steps.push_back(match effect {
                Effect::Commit(zxid) => ApplyStep::Commit(zxid),
                Effect::SendSnapshot { to, since, .. } => ApplyStep::SendSnapshot(to, since),
                Effect::Truncate(to) => ApplyStep::Truncate(to),
                Effect::ReceiveSnapshot(position) => ApplyStep::ReceiveSnapshot(position),
                Effect::SaveCurrentEpoch(epoch) => ApplyStep::SaveCurrentEpoch(epoch),
                Effect::Confirmed(ping_seq) => ApplyStep::Confirmed(ping_seq),
                Effect::Established(epoch) => ApplyStep::Established(epoch),
                Effect::Looking(reason) => ApplyStep::Looking(reason),
                other @ (Effect::Notify(..)
                | Effect::Connect(_)
                | Effect::Send(..)
                | Effect::Disconnect(..)
                | Effect::Append(..)
                | Effect::SaveAcceptedEpoch(_)) => ApplyStep::Other(other),
            });
        }
        self.dispatch_ready();
    }

    /// Dispatches the leading steps that do not need the write lock.
    fn dispatch_ready(&mut self) {
        let is_other = |step: &mut ApplyStep| matches!(step, ApplyStep::Other(_));
        while let Some(ApplyStep::Other(effect)) = self.steps.pop_front_if(is_other) {
            self.dispatch(effect);
        }
    }

    /// Queues the leader's reply to the oldest `sync`, so that earlier commits are applied first.
    pub(crate) fn queue_sync_reply(&mut self) {
        self.steps.push_back(ApplyStep::Synced);
    }

    /// True if a step is ready to run under the write lock.
    pub(crate) fn has_steps(&self) -> bool {
        if self.must_leave_read_only() {
            return true;
        }
        match self.reload {
            Some(ReloadState::InProgress) => false,
            Some(ReloadState::Done(_)) => true,
            None => !self.steps.is_empty(),
        }
    }

    /// The next step to run under the write lock.
    pub(crate) fn next_step(&mut self) -> Option<ApplyStep> {
        self.dispatch_ready();
        if self.reload.is_some() { None } else { self.steps.pop_front() }
    }

    /// Translates a ZAB effect that does not touch the tree into an effect for the shell.
    fn dispatch(&mut self, effect: Effect<Entry>) {
        let order = match effect {
            Effect::Notify(to, message) => MemberEffect::Notify(to, message),
            Effect::Connect(leader) => MemberEffect::Connect(leader),
            Effect::Send(to, Packet::Pong(ping_seq)) => {
                let touched = match &mut self.role {
                    Role::Learning(learner_state) => learner_state.take_touched(),
                    Role::Looking | Role::ReadOnly | Role::Leading(_) => Vec::new(),
                };
                MemberEffect::Send(to, PeerMessage::Pong(ping_seq, touched))
            }
            Effect::Send(to, packet) => {
                if let Packet::Commit(zxid) | Packet::Inform(zxid, _) = &packet {
                    self.complete_learner_syncs(to, *zxid);
                }
                MemberEffect::Send(to, PeerMessage::Zab(packet))
            }
            Effect::Disconnect(on, reason) => MemberEffect::Disconnect(on, reason),
            Effect::Append(position, entry) => return self.buffer_append(position, &entry),
            Effect::SaveAcceptedEpoch(epoch) => {
                return self.push_disk_op(DiskOp::SaveAcceptedEpoch(epoch));
            }
            Effect::SendSnapshot { .. }
            | Effect::Truncate(_)
            | Effect::ReceiveSnapshot(_)
            | Effect::SaveCurrentEpoch(_)
            | Effect::Commit(_)
            | Effect::Confirmed(_)
            | Effect::Established(_)
            | Effect::Looking(_) => return,
        };
        self.effects.push_back(order);
    }

    /// Answers a learner's `sync` requests that precede a committed transaction. That commit proves
    /// that a quorum still followed after the `sync` arrived. The reply must come before the
    /// COMMIT, to keep the order of the clients' requests.
    fn complete_learner_syncs(&mut self, learner: ServerId, committed: Zxid) {
        let Role::Leading(leader_state) = &mut self.role else { return };
        while leader_state
            .pop_before(committed, |waiter| *waiter == SyncWaiter::Learner(learner))
            .is_some()
        {
            self.effects.push_back(MemberEffect::Send(learner, PeerMessage::Synced));
        }
    }

    fn buffer_append(&mut self, position: LogPosition, entry: &Entry) {
        if position.generation != self.append_buffer.generation {
            self.flush_appends();
            self.append_buffer.generation = position.generation;
        }
        self.append_buffer.bytes.extend_from_slice(entry);
        self.append_buffer.entries.push((position.zxid, self.append_buffer.bytes.len()));
    }

    fn flush_appends(&mut self) {
        let AppendBuffer { generation, bytes, entries } = &mut self.append_buffer;
        if let Some((zxid, _)) = entries.last() {
            let position = LogPosition { generation: *generation, zxid: *zxid };
            let bytes = core::mem::take(bytes).into();
            let append = AppendBatch { position, bytes, entries: core::mem::take(entries) };
            self.effects.push_back(MemberEffect::Disk(DiskOp::Append(append)));
        }
    }

    pub(crate) fn push_disk_op(&mut self, op: DiskOp) {
        self.flush_appends();
        self.effects.push_back(MemberEffect::Disk(op));
    }

    pub(crate) fn push_effect(&mut self, order: MemberEffect) {
        self.effects.push_back(order);
    }

    pub(crate) fn next_effect(&mut self) -> Option<MemberEffect> {
        if self.effects.is_empty() {
            self.flush_appends();
        }
        self.effects.pop_front()
    }
}

#[cfg(test)]
mod tests {
    use zab::{ElectionTimeouts, Quorum, Retention, State, Vote};

    use super::*;

    const NOW: Now = Now { mono_ms: 0, wall_ms: 0 };
    const ME: ServerId = ServerId(2);
    const OTHER: ServerId = ServerId(1);

    fn one_of_two() -> QuorumMember {
        let (quorum, election) =
            (Quorum::Majority([ME, OTHER].into()), ElectionTimeouts::default());
        let (tick_ms, init_ms, sync_ms, backoff_ms_max, epoch_txns_max) = (1, 10, 5, 1, 9);
        let settings = QuorumSettings {
            me: ME,
            ensemble: QuorumConfig::new(quorum, [].into()),
            timing: Timing { tick_ms, init_ms, sync_ms, backoff_ms_max, election, epoch_txns_max },
            leader_serves: true,
            local_sessions: LocalSessions::Disabled,
            read_only_after_ms: None,
            epochs: Epochs::default(),
            is_quarantined: false,
            history: History::recovered(
                Zxid::ZERO,
                [],
                Zxid::ZERO,
                Retention { count: 1, bytes: 1 },
            ),
        };
        QuorumMember::new(settings, NOW)
    }

    /// Handles all inputs in one batch, and returns the packets that the member sends.
    fn sent_packets(
        member: &mut QuorumMember,
        inputs: impl IntoIterator<Item = Input<Entry>>,
    ) -> Vec<Packet<Entry>> {
        inputs.into_iter().for_each(|input| member.handle_zab_input(NOW, input));
        while member.next_step().is_some() {}
        let message = |order| {
            if let MemberEffect::Send(_, PeerMessage::Zab(packet)) = order {
                Some(packet)
            } else {
                None
            }
        };
        core::iter::from_fn(|| member.next_effect()).filter_map(message).collect()
    }

    #[test]
    fn packets_queued_for_a_closed_link_are_dropped() {
        let (mut member, message) = (one_of_two(), |packet| Input::Received(OTHER, packet));
        let vote = Vote { epoch: Epoch::ZERO, zxid: Zxid::ZERO, leader: ME };
        let discovery = [
            Input::Notified(OTHER, Notification { state: State::Looking, vote, round: 1 }),
            message(Packet::LearnerInfo { accepted: Epoch::ZERO }),
            Input::AcceptedEpochSaved(Epoch(1)),
            message(Packet::AckEpoch { current: Some(Epoch::ZERO), last: Zxid::ZERO }),
            Input::CurrentEpochSaved(Epoch(1)),
        ];
        assert_eq!(sent_packets(&mut member, discovery).last(), Some(&Packet::NewLeader(Epoch(1))));
        let reconnect =
            [Packet::Ack(Epoch(1).start_zxid()), Packet::LearnerInfo { accepted: Epoch(1) }]
                .map(message);
        assert_eq!(sent_packets(&mut member, reconnect), [Packet::LeaderInfo(Epoch(1))]);
    }
}
