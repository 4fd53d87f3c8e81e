//! This server's part in an ensemble: what it agrees on with the others, and what is to be done for that.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::string::String;
use alloc::vec::Vec;

use base::{Now, ServerId, Zxid};
use tree::{Tree, View};
use zab::{
    Effect, ElectionCause, Epochs, History, Input, LogPosition, Notification, Packet, Peer,
    PeerFault, PingSeq, QuorumConfig, Timing,
};

use crate::digests::DigestMonitor;
use crate::leader_state::{LeaderState, SyncWaiter};
use crate::learner_state::LearnerState;
use crate::message::{Entry, PeerIdentity, PeerMessage};
use crate::pending::AppendBatch;

/// The shortest interval between sync heartbeats, in milliseconds.
const SYNC_HEARTBEAT_MS: i64 = 100;

/// What a member of an ensemble is told at its birth.
#[derive(Clone, Debug)]
pub struct QuorumSettings {
    /// Its id (`myid`).
    pub me: ServerId,
    /// All members.
    pub ensemble: QuorumConfig,
    /// How long things may take.
    pub timing: Timing,
    /// Whether clients are served by this server while it leads (`leaderServes`).
    pub leader_serves: bool,
    /// Who knows of new sessions.
    pub local_sessions: LocalSessions,
    /// After how long without a leader this server shows its state to clients that only read, in milliseconds; none is never
    /// (`readonlymode.enabled`).
    pub read_only_after_ms: Option<i64>,
    /// The list of members for clients to read (`/zookeeper/config`).
    pub members: String,
    /// What its epoch files say.
    pub epochs: Epochs,
    /// True if an earlier run has recorded a [quarantine](Chore::Quarantine).
    pub is_quarantined: bool,
    /// The log that its tree was made from.
    pub history: History<Entry>,
}

/// Whether a new session is known to nobody but the server that its client has come to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LocalSessions {
    /// All servers know it.
    #[default]
    Disabled,
    /// It is, for good, and owns no nodes (`localSessionsEnabled`).
    Enabled,
    /// It is until it creates an ephemeral node (`localSessionsUpgradingEnabled`).
    Upgradable,
}

/// What a member hears of others and of its disk.
pub enum PeerInput {
    /// Something that the agreement alone is about.
    Zab(Input<Entry>),
    /// Something was said on a link.
    Message(ServerId, PeerMessage),
    /// The whole state has come that [`Order::TakeState`] asked for. It lies durably beside the other files.
    SnapshotReceived(LogPosition, Box<Tree>),
    /// The tree is made again from the files ([`Reread::Wanted`]).
    Reloaded(Box<Tree>),
    /// The link to the leader is not being read, because the disk is behind.
    Backpressure,
}

/// What a server is among others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServerMode {
    /// There are no others.
    Standalone,
    /// It has no leader, and serves nobody.
    Looking,
    /// It has no leader, and serves those who only want to read.
    ReadOnly,
    /// It leads.
    Leading,
    /// It follows, and votes.
    Following,
    /// It follows, and has no vote.
    Observing,
}

/// What a leader is asked by operators.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LeaderStats {
    /// Servers that learn from it.
    pub learners: usize,
    /// Voters among them that hold the history.
    pub synced_followers: usize,
    /// Syncs that are not answered yet.
    pub pending_syncs: usize,
    /// Since when it leads, on the monotonic clock, in milliseconds.
    pub since_ms: i64,
    /// Bytes of its proposals: the last, the least and the greatest; none before the first.
    pub proposal_bytes: Option<[usize; 3]>,
}

/// What the shell is to do for a member. All that is for one link, or for the disk, is to be done in its order.
pub enum MemberEffect {
    /// Tells a server how this one votes. Only the last such word counts, and that is said again on a new connection.
    Notify(ServerId, Notification),
    /// Opens a link to a leader.
    Connect(ServerId),
    /// Ends a link, because of this if the other side is to blame.
    Disconnect(ServerId, Option<PeerFault>),
    /// Says something on a link.
    Send(ServerId, PeerMessage),
    /// Brings a learner up to what is in view: with the whole state, or with what it lacks since a transaction, if the log still has that.
    SendSnapshot {
        /// Whom.
        to: ServerId,
        /// That transaction, if the learner's log may be the begin of this server's.
        since: Option<Zxid>,
        /// The state.
        view: View,
    },
    /// Reads a whole state from the link to the leader, and nothing else before that is reported.
    ReceiveSnapshot(LogPosition),
    /// Has the disk do something.
    Disk(DiskOp),
    /// Ends all links, and drops a state that is being taken: this server looks for a leader, for this reason if it had one.
    StartElection(Option<ElectionCause>),
    /// Tells the operator that this server serves from now on, in this epoch.
    StartServing(ServerMode, i64),
    /// Drops a tree that is not needed any more, where nobody waits.
    DropTree(Box<Tree>),
}

/// What a member's disk does, one thing after the other.
#[derive(Clone, Debug)]
pub enum DiskOp {
    /// Adds to the log; to be reported.
    Append(AppendBatch),
    /// Cuts the log behind a transaction; to be reported as an append is. If the tree has more it is to be made again from what is
    /// left, and to be reported, too.
    Truncate(LogPosition, Reload),
    /// Builds the tree from the files again, and reports it with [`News::Reread`]. It was freed
    /// for a snapshot that did not arrive.
    Reload,
    /// Keeps `acceptedEpoch`; to be reported.
    SaveAcceptedEpoch(i64),
    /// Keeps `currentEpoch`; to be reported.
    SaveCurrentEpoch(i64),
    /// From now on the log continues this state, which was taken and lies beside the files that are there.
    UseStaged {
        /// The state.
        snapshot: LogPosition,
        /// The last transaction of the state that this server has had so far.
        own: Zxid,
        /// True if that state had the wrong digest. Its files are then kept.
        is_resync: bool,
    },
    /// A state that was taken is of no use any more.
    DiscardStaged(LogPosition),
    /// What lies aside is dropped: the log goes on where it was.
    AbortStaged,
    /// Puts what lies aside in the place of all else, in one moment with `currentEpoch`; to be reported.
    InstallSnapshot(i64),
    /// Ends the server: its ensemble has other members than it knows. Two who go by the old list could make a quorum of their own.
    Halt,
    /// Records durably that this server is ahead of its ensemble and must stay out of it.
    Quarantine {
        /// This server's last zxid.
        own: Zxid,
        /// Where the leader's history ended.
        leader: Zxid,
    },
}

/// Whether a tree is to be made again from the files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reload {
    /// It is.
    Required,
    /// The one there is does not know what was cut off.
    NotRequired,
}

/// What a member serves as.
#[derive(Default)]
pub(crate) enum Role {
    /// Nobody is served.
    #[default]
    Looking,
    /// There was no leader for long, and whoever only reads is shown what is there.
    ReadOnly,
    /// It decides, for others as well.
    Leading(LeaderState),
    /// It passes on what clients want.
    Learning(LearnerState),
}

/// What concerns the state, and therefore waits for the exclusive section. What was asked for behind it waits, too.
pub(crate) enum ApplyStep {
    Commit(Zxid),
    SendSnapshot(ServerId, Option<Zxid>),
    Truncate(LogPosition),
    ReceiveSnapshot(LogPosition),
    SaveCurrentEpoch(i64),
    Confirmed(PingSeq),
    /// The leader has answered the oldest sync.
    Synced,
    Established(i64),
    Looking(Option<ElectionCause>),
    Other(Effect<Entry>),
}

pub(crate) struct QuorumMember {
    pub(crate) me: PeerIdentity,
    pub(crate) peer: Peer<Entry>,
    pub(crate) role: Role,
    steps: VecDeque<ApplyStep>,
    effects: VecDeque<MemberEffect>,
    append_buffer: AppendBuffer,
    pub(crate) digests: DigestMonitor,
    /// A state that has come from a leader, until this server takes part in its epoch.
    pub(crate) staged_tree: Option<Box<Tree>>,
    /// A tree that is being made again; nothing is done to the state before it is there.
    pub(crate) reload: Option<ReloadState>,
    /// The last zxid of the tree, while that is freed to make room for its replacement.
    pub(crate) unloaded: Option<Zxid>,
    /// When the next [`Said::SyncHeartbeat`] may be sent, on the monotonic clock.
    next_heartbeat_ms: i64,
    /// Bytes that were proposed and are not applied.
    pub(crate) proposed_bytes: usize,
    /// The begin of the epoch in which it serves. Java's servers tell clients of it as of a transaction.
    pub(crate) epoch_start: Zxid,
    pub(crate) leader_serves: bool,
    pub(crate) local_sessions: LocalSessions,
    read_only_after_ms: Option<i64>,
    pub(crate) members: String,
    /// Since when nobody is served, on the monotonic clock.
    pub(crate) looking_since_ms: i64,
}

pub(crate) enum ReloadState {
    InProgress,
    Done(Box<Tree>),
}

/// Entries for the log that have not been ordered yet.
#[derive(Default)]
struct AppendBuffer {
    generation: u64,
    bytes: Vec<u8>,
    entries: Vec<(Zxid, usize)>,
}

impl QuorumMember {
    pub(crate) fn new(settings: QuorumSettings, now: Now) -> QuorumMember {
        let QuorumSettings { me, ensemble, timing, epochs, history, .. } = settings;
        let votes = ensemble.quorum.is_voter(me);
        let mut member = QuorumMember {
            me: PeerIdentity { server: me, votes },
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
            members: settings.members,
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
            Role::Learning(_) if self.me.votes => ServerMode::Following,
            Role::Learning(_) => ServerMode::Observing,
        }
    }

    /// When it begins to show its state; never if it has none that can be trusted, or is about to get another.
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

    /// Whether it shows its state although there is a leader to be: that is over.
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

    /// A link has ended, or another has taken its place: what was meant for it would go out on the next.
    fn forget_link(&mut self, server: ServerId) {
        if let Role::Leading(leader_state) = &mut self.role {
            leader_state.forget_learner(server);
        }
        self.steps.retain(|step| {
            !matches!(step, ApplyStep::SendSnapshot(to, _) | ApplyStep::Other(Effect::Send(to, _) | Effect::Disconnect(to, _)) if *to == server)
        });
    }

    /// Proposes what was prepared. If this server does not lead any more, nobody hears of it: its clients are cut off.
    pub(crate) fn propose(&mut self, now: Now, batch: &AppendBatch) {
        let mut start = 0;
        for (zxid, end) in &batch.entries {
            let entry = batch.bytes.slice(start..*end);
            self.record_proposal_size(end - start);
            start = *end;
            let Some(proposed) = self.peer.propose(now.mono_ms, entry) else { break };
            assert!(proposed == *zxid, "prepared as {zxid}, and proposed as {proposed}");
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

    /// What operators ask of a leader.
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
            let votes = self.peer.ensemble().quorum.is_voter(learner);
            leadership.synced_followers += usize::from(is_synced && votes);
        }
        Some(leadership)
    }

    /// Asks whether this server still leads.
    pub(crate) fn confirm_leadership(&mut self, now: Now) -> Option<PingSeq> {
        let ping_seq = self.peer.confirm_leadership(now.mono_ms);
        self.collect_effects();
        ping_seq
    }

    /// Takes over what the agreement asks for.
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

    /// Passes on what waits for nothing.
    fn dispatch_ready(&mut self) {
        let is_other = |step: &mut ApplyStep| matches!(step, ApplyStep::Other(_));
        while let Some(ApplyStep::Other(effect)) = self.steps.pop_front_if(is_other) {
            self.dispatch(effect);
        }
    }

    /// The leader has answered the oldest sync. Whatever it committed before is applied first.
    pub(crate) fn queue_sync_reply(&mut self) {
        self.steps.push_back(ApplyStep::Synced);
    }

    /// Whether something is to be done to the state.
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

    /// What is to be done to the state next.
    pub(crate) fn next_step(&mut self) -> Option<ApplyStep> {
        self.dispatch_ready();
        if self.reload.is_some() { None } else { self.steps.pop_front() }
    }

    /// Has the shell do what does not concern the state.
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

    /// A transaction that was proposed after a learner had asked for a sync is decided: a quorum has followed since. The learner must
    /// hear of the sync first, which stands before that transaction among its clients' requests.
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
            ensemble: QuorumConfig { quorum, observers: [].into() },
            timing: Timing { tick_ms, init_ms, sync_ms, backoff_ms_max, election, epoch_txns_max },
            leader_serves: true,
            local_sessions: LocalSessions::Disabled,
            read_only_after_ms: None,
            members: String::new(),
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

    /// What it says when it hears all of this in one turn.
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
        let vote = Vote { epoch: 0, zxid: Zxid::ZERO, leader: ME };
        let discovery = [
            Input::Notified(OTHER, Notification { state: State::Looking, vote, round: 1 }),
            message(Packet::LearnerInfo { accepted: 0 }),
            Input::AcceptedEpochSaved(1),
            message(Packet::AckEpoch { current: Some(0), last: Zxid::ZERO }),
            Input::CurrentEpochSaved(1),
        ];
        assert_eq!(sent_packets(&mut member, discovery).last(), Some(&Packet::NewLeader(1)));
        let reconnect =
            [Packet::Ack(Zxid(1 << 32)), Packet::LearnerInfo { accepted: 1 }].map(message);
        assert_eq!(sent_packets(&mut member, reconnect), [Packet::LeaderInfo(1)]);
    }
}
