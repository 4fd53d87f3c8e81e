//! The adapter between the server core and ZAB.
//!
//! # Invariants
//! - ZAB's effects are executed in order. One that needs the replica's write lock becomes an
//!   `ApplyStep`, and all later effects wait for it.
//!   Effects also wait while a committed configuration is stored (`activation.rs`); only
//!   heartbeats overtake them.
//! - Consecutive appends are batched, and flushed before any other disk operation.
//! - A message queued for a link is never sent on the link that replaces it.

mod diff_check;
mod inputs;
mod resync;
mod secret;
mod tree_stage;

use alloc::boxed::Box;
use alloc::collections::{BTreeSet, VecDeque};
use alloc::sync::Arc;
use alloc::vec::Vec;

use base::{Capabilities, Epoch, Now, ServerId, Zxid, mutant};
use tree::Tree;
use zab::{
    ConfigState, InitialState, Input, LogPosition, Membership, Packet, Peer, QuorumConfig,
    ReconfigRules, TreeDigest,
};

use self::diff_check::DiffCheck;
pub(crate) use self::inputs::SessionMessage;
use self::secret::SharedSecret;
pub(crate) use self::secret::is_new_data;
use self::tree_stage::TreeStage;
use super::activation::ActivationGate;
use super::digests::DigestMonitor;
use super::effect::{DiskOp, Effect};
use super::leader_state::{LeaderState, SyncWaiter};
use super::learner_state::LearnerState;
use super::message::{Entry, PeerMessage};
use super::role::Role;
use super::settings::{DurableState, LocalSessions, QuorumSettings};
use super::step::{ApplyStep, RestoreStep, TreeStep};
use crate::primary::{AppendBatch, OpenBatch};

/// The shortest interval between sync heartbeats, in milliseconds.
const SYNC_HEARTBEAT_MS: i64 = 100;

/// An effect of ZAB that waits for its turn.
enum Queued {
    Apply(ApplyStep),
    Send(ServerId, Packet<Entry>),
    Append(LogPosition, Entry),
    Shell(Effect),
    /// Holds back all later effects while the [`ActivationGate`] is closed.
    Gate,
}

impl Queued {
    /// True if this applies or announces the commit of the configuration with this version.
    fn reveals(&self, version: Zxid) -> bool {
        matches!(self, Queued::Apply(ApplyStep::Commit(zxid))
            | Queued::Send(_, Packet::CommitAndActivate(zxid, _) | Packet::InformAndActivate(zxid, ..))
            if *zxid >= version)
    }

    /// True if this belongs to the broadcast phase, in which the order of heartbeats is irrelevant.
    fn is_broadcast(&self) -> bool {
        matches!(
            self,
            Queued::Gate
                | Queued::Append(..)
                | Queued::Shell(Effect::Append(_) | Effect::SendProposals(..))
                | Queued::Apply(ApplyStep::Commit(_) | ApplyStep::Confirmed(_) | ApplyStep::Synced)
                | Queued::Apply(ApplyStep::LeaseReply(_))
                | Queued::Shell(Effect::MembershipChanged(_) | Effect::Notify(..))
                | Queued::Shell(Effect::Disk(DiskOp::SaveMembership(_)))
                | Queued::Send(
                    _,
                    Packet::Proposal(..)
                        | Packet::Ack(_)
                        | Packet::Commit(_)
                        | Packet::Logged(_)
                        | Packet::CommitAndActivate(..)
                        | Packet::Inform(..)
                        | Packet::InformAndActivate(..)
                )
        )
    }
}

fn assert_proposed_as(prepared: Zxid, proposed: Zxid) {
    assert!(proposed == prepared, "transaction prepared as {prepared} but proposed as {proposed}");
}

pub(crate) struct QuorumMember {
    pub(crate) peer: Peer<Entry>,
    queue: VecDeque<Queued>,
    effects: VecDeque<Effect>,
    activation: ActivationGate,
    /// Log entries that have not been passed to the shell yet.
    appends: OpenBatch,
    /// The log generation of `appends`.
    append_generation: u64,
    pub(crate) digests: DigestMonitor,
    secret: SharedSecret,
    /// The tree that the next FOLLOWERINFO or OBSERVERINFO reports.
    reported_tree: Option<TreeDigest>,
    /// True if the log has the digest of that tree.
    is_tree_logged: bool,
    /// The tree from the files or from the last snapshot, if that ends at the start of an epoch.
    first_tree: Option<TreeDigest>,
    /// `None` until the check of the current DIFF has begun.
    diff_check: Option<Box<DiffCheck>>,
    tree_stage: TreeStage,
    /// The number and the size of the transactions that the current synchronization has brought.
    synced_entries: usize,
    synced_bytes: usize,
    /// When the next [`PeerMessage::SyncHeartbeat`] may be sent, on the monotonic clock.
    next_heartbeat_ms: i64,
    /// The start zxid of the serving epoch. Java servers show it to clients as if it were a
    /// transaction.
    pub(crate) epoch_start: Zxid,
    /// What the last leader or observer master of this server announced, and this release knows.
    pub(crate) leader_capabilities: Capabilities,
    /// The listed members whose last notification had the form of ZooKeeper 3.4.
    pub(super) on_3_4: BTreeSet<ServerId>,
    /// What this server announces when it leads.
    pub(crate) own_capabilities: Capabilities,
    pub(crate) leader_serves: bool,
    /// False for `rookeeper.failoverTimeout=0`.
    pub(crate) supports_failover: bool,
    /// `syncLimit`, in milliseconds.
    sync_limit_ms: i64,
    pub(crate) local_sessions: LocalSessions,
    /// `None` if the membership never changes.
    pub(crate) reconfig: Option<ReconfigRules>,
    read_only_after_ms: Option<i64>,
}

impl QuorumMember {
    pub(crate) fn new(settings: QuorumSettings, state: DurableState, now: Now) -> QuorumMember {
        let QuorumSettings { me, ensemble, pending, reconfig, timing, .. } = settings;
        let activation = ActivationGate::new(ensemble.version);
        let config = match reconfig {
            None => ensemble.into(),
            Some(_) => ConfigState::dynamic(Membership {
                committed: Arc::new(ensemble),
                pending: pending.map(Arc::new),
            }),
        };
        let config = if settings.has_oracle { config.with_oracle() } else { config };

        let initial = InitialState {
            epochs: state.epochs,
            history: state.history,
            evidence: state.evidence,
            has_standalone_writes: state.has_standalone_writes,
            is_exempt: state.is_exempt,
            is_quarantined: state.is_quarantined,
            identity: Some((state.identity, state.spare_id)),
            observer_master_seed: settings.observer_master_seed,
        };

        let mut member = QuorumMember {
            peer: Peer::new(me, config, timing, initial, now.mono_ms),
            queue: VecDeque::new(),
            effects: VecDeque::new(),
            activation,
            appends: OpenBatch::default(),
            append_generation: 0,
            digests: DigestMonitor::default(),
            secret: SharedSecret::default(),
            reported_tree: None,
            is_tree_logged: false,
            first_tree: None,
            diff_check: None,
            tree_stage: TreeStage::Loaded,
            synced_entries: 0,
            synced_bytes: 0,
            next_heartbeat_ms: 0,
            epoch_start: Zxid::ZERO,
            leader_capabilities: Capabilities::NONE,
            on_3_4: BTreeSet::new(),
            own_capabilities: Capabilities::SUPPORTED,
            leader_serves: settings.leader_serves,
            supports_failover: timing.failover_ms.is_some(),
            sync_limit_ms: timing.sync_ms,
            local_sessions: settings.local_sessions,
            reconfig,
            read_only_after_ms: settings.read_only_after_ms,
        };

        member.collect_effects(&mut Role::Looking { since_ms: now.mono_ms }, now);
        member
    }

    /// When [`Input::Tick`] is next due, on the monotonic clock.
    pub(crate) fn poll_timeout(&self) -> Option<i64> {
        self.peer.poll_timeout().into_iter().chain(self.activation.deadline_ms()).min()
    }

    /// When read-only mode begins. `None` if the server has no trustworthy tree, or is about to get
    /// another.
    pub(crate) fn read_only_at_ms(&self, role: &Role) -> Option<i64> {
        let Role::Looking { since_ms } = role else { return None };
        let is_eligible = self.peer.is_looking()
            && !self.peer.is_quarantined()
            && !self.peer.is_excluded()
            && self.has_tree()
            && !self.peer.history().is_lost();

        self.read_only_after_ms.filter(|_| is_eligible).map(|after_ms| since_ms + after_ms)
    }

    pub(crate) fn handle_zab_input(&mut self, role: &mut Role, now: Now, input: Input<Entry>) {
        // A FOLLOWERINFO or OBSERVERINFO opens a new link, which replaces the learner's last one.
        if let Input::Received(server, Packet::LearnerInfo { .. }) | Input::Disconnected(server) =
            &input
        {
            self.forget_link(role, *server);
        }

        self.activation.handle_time(now.mono_ms);
        self.peer.handle(now.mono_ms, input);
        self.collect_effects(role, now);

        // Keep the leader from giving up a sync that takes longer than `initLimit`.
        if let Some(leader) = self.peer.syncs_with()
            && now.mono_ms >= self.next_heartbeat_ms
        {
            self.next_heartbeat_ms = now.mono_ms + SYNC_HEARTBEAT_MS;
            self.push_effect(Effect::Send(leader, PeerMessage::SyncHeartbeat));
        }
    }

    /// Drops what is queued for a link that has closed or was replaced. It would otherwise be sent
    /// on the next link.
    fn forget_link(&mut self, role: &mut Role, server: ServerId) {
        if let Some(leader) = role.leader_mut() {
            leader.forget_learner(server);
        } else if let Some(learner) = role.learner_mut() {
            learner.forget_observer(server);
        }

        self.queue.retain(|queued| {
            let (Queued::Apply(ApplyStep::Tree(TreeStep::SendSnapshot(to, ..)))
            | Queued::Send(to, _)
            | Queued::Shell(Effect::SendProposals(to, _))
            | Queued::Shell(Effect::Disconnect(to, _) | Effect::SendLog { to, .. })) = queued
            else {
                return true;
            };
            *to != server
        });
    }

    /// Proposes a prepared batch. If this server no longer leads, the rest is dropped; its clients
    /// are about to be held or disconnected.
    pub(super) fn propose(&mut self, role: &mut Role, now: Now, batch: AppendBatch) {
        if let Some(leader) = role.leader_mut() {
            batch.payloads().for_each(|entry| leader.record_proposal_size(entry.len()));
        }

        let Some(position) = self.peer.propose_batch(batch.slices().map(|(_, entry)| entry)) else {
            return self.propose_singly(role, now, &batch);
        };
        assert_proposed_as(batch.position.zxid, position.zxid);

        let batch = AppendBatch { position, ..batch };
        for to in self.peer.proposal_receivers() {
            self.queue.push_back(Queued::Shell(Effect::SendProposals(to, batch.clone())));
        }
        self.queue.push_back(Queued::Shell(Effect::Append(batch)));
        self.collect_effects(role, now);
    }

    /// Proposes as much of a batch as ZAB takes. The epoch may end within it.
    fn propose_singly(&mut self, role: &mut Role, now: Now, batch: &AppendBatch) {
        for (zxid, entry) in batch.slices() {
            let Some(proposed) = self.peer.propose(now.mono_ms, entry) else { break };
            assert_proposed_as(zxid, proposed);
        }
        self.collect_effects(role, now);
    }

    /// Proposes a prepared change of the configuration, unless this server no longer leads.
    pub(crate) fn propose_reconfig(
        &mut self,
        role: &mut Role,
        now: Now,
        entry: Entry,
        next: QuorumConfig,
    ) {
        self.peer.propose_reconfig(now.mono_ms, entry, next);
        self.collect_effects(role, now);
    }

    /// Writes the committed configuration to `/zookeeper/config`. A configuration can take effect
    /// without its transaction, and a static one ignores the transactions of others.
    pub(crate) fn publish_config(&self, tree: &mut Tree, now: Now) {
        let config = self.peer.config();
        tree.set_config_node(&config.to_text(), config.version, now.wall_ms);
    }

    /// Starts a ping round that confirms leadership, if a `sync` or a lease reply waits for one.
    pub(crate) fn confirm_leadership(&mut self, role: &mut Role, now: Now) {
        let Some(leader) = role.leader_mut() else { return };
        if !leader.needs_ping() {
            return;
        }

        if let Some(ping_seq) = self.peer.confirm_leadership(now.mono_ms) {
            leader.record_ping(ping_seq);
        }
        self.collect_effects(role, now);
    }

    /// Records that this member serves in a new epoch, whose history the tree has.
    pub(crate) fn handle_established(&mut self, tree: &mut Tree, now: Now, epoch: Epoch) {
        assert!(self.has_tree(), "epoch {epoch} is established without a tree");

        self.epoch_start = epoch.start_zxid();
        self.digests.handle_epoch_established();
        self.diff_check = None;
        self.settle_secret();

        // Until now the tree may have had uncommitted transactions, which no snapshot may contain
        // (ZOOKEEPER-1549).
        self.push_disk_op(DiskOp::TreeCommitted(tree.last_zxid()));

        if self.reconfig.is_some() {
            self.publish_config(tree, now);
        }
    }

    pub(crate) fn send_to_leader(&mut self, message: PeerMessage) {
        if let Some(leader) = self.peer.followed_leader() {
            self.push_effect(Effect::Send(leader, message));
        }
    }

    /// True if `server` is a synchronized learner of this one. No other server may forward requests
    /// or report sessions.
    fn is_followed_by(&self, server: ServerId) -> bool {
        self.peer.learners().any(|learner| learner.server == server && learner.is_synced)
    }

    /// Moves ZAB's effects into the queue, and dispatches those that need not wait.
    fn collect_effects(&mut self, role: &mut Role, now: Now) {
        use zab::Effect as Zab;
        while let Some(effect) = self.peer.poll_effect() {
            let queued = match effect {
                // This is a learner's most frequent effect. With an empty queue it overtakes
                // nothing, so it can skip the queue.
                Zab::Append(position, entry) if self.queue.is_empty() => {
                    self.append(position, &entry);
                    continue;
                }

                Zab::Commit(zxid) if self.apply_to_staged(zxid) => continue,
                Zab::Commit(zxid) => Queued::Apply(ApplyStep::Commit(zxid)),
                Zab::SendSnapshot { to, since, comparison, .. } => {
                    Queued::Apply(ApplyStep::Tree(TreeStep::SendSnapshot(to, since, comparison)))
                }
                Zab::Truncate(to) => Queued::Apply(ApplyStep::Tree(TreeStep::Truncate(to))),
                Zab::ReceiveSnapshot(at) => {
                    Queued::Apply(ApplyStep::Tree(TreeStep::ReceiveSnapshot(at)))
                }
                Zab::SaveCurrentEpoch(epoch) => {
                    Queued::Apply(ApplyStep::Tree(TreeStep::SaveCurrentEpoch(epoch)))
                }
                Zab::Confirmed(ping_seq) => Queued::Apply(ApplyStep::Confirmed(ping_seq)),
                Zab::Established(epoch) => Queued::Apply(ApplyStep::Established(epoch)),
                Zab::Looking(cause) => {
                    self.activation.handle_election(cause);
                    Queued::Apply(ApplyStep::Looking(cause))
                }
                Zab::Restore(_) => Queued::Apply(ApplyStep::Restore(RestoreStep::Install)),
                Zab::LoadLiveCopy => Queued::Apply(ApplyStep::Tree(TreeStep::LoadLiveCopy)),
                Zab::RestoreCanceled => Queued::Apply(ApplyStep::Restore(RestoreStep::Cancel)),

                Zab::Send(to, packet @ (Packet::Ping(_) | Packet::Pong(_)))
                    if self.is_at_gate() && self.queue.iter().all(Queued::is_broadcast) =>
                {
                    // A slow disk must not look like a silent peer.
                    self.send_packet(role, to, packet);
                    continue;
                }
                Zab::Send(to, packet) => Queued::Send(to, packet),
                Zab::Append(position, entry) => Queued::Append(position, entry),

                Zab::SendLog { to, since, upto } => {
                    Queued::Shell(Effect::SendLog { to, since, upto })
                }
                Zab::Notify(to, vote) => Queued::Shell(Effect::Notify(to, vote)),
                Zab::Connect(leader) => Queued::Shell(Effect::Connect(leader)),
                Zab::ConnectToMaster(master) => Queued::Shell(Effect::ConnectToMaster(master)),
                Zab::Disconnect(peer, fault) => Queued::Shell(Effect::Disconnect(peer, fault)),
                Zab::SaveMembership(membership) => {
                    self.queue_membership(membership, now);
                    continue;
                }
                Zab::AwaitingQuorum { config, reported_by } => {
                    Queued::Shell(Effect::AwaitingQuorum { config, reported_by })
                }
                Zab::SaveIdentity(stored) => {
                    Queued::Shell(Effect::Disk(DiskOp::SaveIdentity(stored)))
                }
                Zab::ForeignServer(conflict) => Queued::Shell(Effect::ForeignServer(conflict)),
                Zab::ProbeDisk(epoch) => Queued::Shell(Effect::Disk(DiskOp::Probe(epoch))),
                Zab::SaveAcceptedEpoch(epoch) => {
                    Queued::Shell(Effect::Disk(DiskOp::SaveAcceptedEpoch(epoch)))
                }
            };
            self.queue.push_back(queued);
        }

        // A step needs the write lock, so it goes back to the front until `next_step` takes it.
        if !matches!(self.queue.front(), None | Some(Queued::Apply(_)))
            && let Some(step) = self.dispatch_until_step(role)
        {
            self.queue.push_front(Queued::Apply(step));
        }
    }

    /// Queues the save of a membership. A newly committed one goes before the effects that reveal
    /// it, and they wait for it.
    fn queue_membership(&mut self, membership: Membership, now: Now) {
        let version = membership.committed.version;
        let revealed_at = self.find_first_revealing(version);
        let is_activation = self.activation.record_version(version);
        mutant!(ActivationOvertakesSave, let is_activation = false);

        self.queue.push_back(Queued::Shell(Effect::MembershipChanged(membership.clone())));
        let save = Queued::Shell(Effect::Disk(DiskOp::SaveMembership(membership)));
        if is_activation && let Some(index) = revealed_at {
            self.queue.insert(index, Queued::Gate);
            self.queue.insert(index, save);
            self.activation.close(now.mono_ms + self.sync_limit_ms);
        } else {
            self.queue.push_back(save);
        }
    }

    /// The position in the queue at which the commit of this configuration would first show.
    fn find_first_revealing(&self, version: Zxid) -> Option<usize> {
        // Disk operations keep their order, so the save may not go before a queued one.
        let is_disk_op = |queued: &Queued| matches!(queued, Queued::Shell(Effect::Disk(_)));
        let from = self.queue.iter().rposition(is_disk_op).map_or(0, |index| index + 1);
        if let Some(offset) = self.queue.range(from..).position(|queued| queued.reveals(version)) {
            return Some(from + offset);
        }

        // A leader without learners announces nothing, and its commit is the next effect.
        let is_logged = version.counter() > 0 && version <= self.peer.history().committed();
        is_logged.then_some(self.queue.len())
    }

    fn is_at_gate(&self) -> bool {
        matches!(self.queue.front(), Some(Queued::Gate)) && self.activation.is_closed()
    }

    /// Dispatches the queue up to the next step that needs the write lock, and takes that step.
    fn dispatch_until_step(&mut self, role: &mut Role) -> Option<ApplyStep> {
        while !self.is_at_gate() {
            match self.queue.pop_front()? {
                Queued::Gate => {}
                Queued::Apply(step) => return Some(step),
                Queued::Send(to, packet) => self.send_packet(role, to, packet),
                Queued::Append(position, entry) => self.append(position, &entry),
                Queued::Shell(effect) => self.push_effect(effect),
            }
        }
        None
    }

    fn append(&mut self, position: LogPosition, entry: &[u8]) {
        // A batch is reported as durable with one position, so it cannot span two generations.
        if position.generation != self.append_generation {
            self.flush_appends();
            self.append_generation = position.generation;
        }

        self.appends.add(position.zxid, |out| out.extend_from_slice(entry));
    }

    /// Adds to a packet what ZAB does not know, and sends it.
    fn send_packet(&mut self, role: &mut Role, to: ServerId, mut packet: Packet<Entry>) {
        if let Packet::LearnerInfo(info) = &mut packet {
            info.tree = self.reported_tree;
        } else if let Packet::LeaderInfo(_, capabilities) = &mut packet {
            // An observer master prepares nothing, so it announces what its leader can prepare.
            let is_master = self.peer.followed_leader().is_some();
            *capabilities =
                if is_master { self.leader_capabilities } else { self.own_capabilities };
            self.ask_for_secret(to);
        } else if let Packet::NewLeader(..) = packet {
            self.share_secret(to);
        }

        if let Packet::Pong(ping_seq) = packet {
            let touched = role.learner_mut().map(LearnerState::take_touched).unwrap_or_default();
            return self.push_effect(Effect::Send(to, PeerMessage::Pong(ping_seq, touched)));
        }

        if let Packet::Commit(zxid)
        | Packet::Inform(zxid, _)
        | Packet::CommitAndActivate(zxid, _)
        | Packet::InformAndActivate(zxid, ..) = &packet
            && let Some(leader) = role.leader_mut()
        {
            self.answer_syncs_before(leader, to, *zxid);
        }
        self.push_effect(Effect::Send(to, PeerMessage::Zab(packet)));
    }

    /// A commit proves that a quorum still followed after each earlier `sync` arrived. The replies
    /// must come before the COMMIT, to keep the order of the clients' requests.
    fn answer_syncs_before(&mut self, leader: &mut LeaderState, to: ServerId, committed: Zxid) {
        let is_of_learner = |waiter: &SyncWaiter| *waiter == SyncWaiter::Learner(to);
        while let Some((_, after)) = leader.pop_before(committed, is_of_learner) {
            // A cumulative COMMIT may also cover writes that the `sync` must see. The learner
            // ignores this one if it has had it.
            if after.counter() > 0 && leader.cumulative_followers.contains(&to) {
                self.push_effect(Effect::Send(to, PeerMessage::Zab(Packet::Commit(after))));
            }
            self.push_effect(Effect::Send(to, PeerMessage::Synced));
        }
    }

    /// Queues the handling of a leader's reply, so that earlier commits are applied first.
    fn queue_step(&mut self, step: ApplyStep) {
        self.queue.push_back(Queued::Apply(step));
    }

    pub(super) fn has_steps(&self, role: &Role) -> bool {
        let must_leave_read_only = role.is_read_only() && !self.peer.is_looking();
        let has_reloaded = matches!(self.tree_stage, TreeStage::Reloaded { .. });
        let can_dispatch = !self.queue.is_empty() && !self.is_at_gate() && !self.is_reloading();
        must_leave_read_only || has_reloaded || can_dispatch
    }

    pub(super) fn next_step(&mut self, role: &mut Role) -> Option<ApplyStep> {
        let step = self.dispatch_until_step(role)?;
        if !self.is_reloading() {
            return Some(step);
        }

        // The step would run on the empty tree that stands in during a reload.
        self.queue.push_front(Queued::Apply(step));
        None
    }

    pub(super) fn take_entries(&mut self, applied: Zxid, upto: Zxid) -> Vec<Entry> {
        let committed = self.peer.history().between(applied, upto);
        let entries = committed.map(|(_, entry)| entry.clone()).collect();
        self.peer.record_applied(upto, Entry::len);
        entries
    }

    fn flush_appends(&mut self) {
        if let Some(batch) = self.appends.take(self.append_generation) {
            self.effects.push_back(Effect::Append(batch));
        }
    }

    pub(crate) fn push_disk_op(&mut self, op: DiskOp) {
        self.push_effect(Effect::Disk(op));
    }

    pub(crate) fn push_effect(&mut self, effect: Effect) {
        // A disk operation must not overtake earlier appends. For example, `currentEpoch` would be
        // saved before the history that it stands for (ZOOKEEPER-4643).
        if matches!(effect, Effect::Disk(_) | Effect::Append(_)) {
            self.flush_appends();
        }
        if matches!(effect, Effect::Disk(DiskOp::SaveMembership(_))) {
            self.activation.record_queued();
        }

        self.effects.push_back(effect);
    }

    pub(super) fn next_effect(&mut self) -> Option<Effect> {
        if self.effects.is_empty() {
            self.flush_appends();
        }
        self.effects.pop_front()
    }
}

#[cfg(test)]
mod tests {
    use zab::{
        ElectionTimeouts, Epochs, History, LearnerInfo, Notification, Quorum, Retention, State,
        Timing, Vote,
    };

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
            pending: None,
            reconfig: None,
            has_oracle: false,
            observer_master_seed: None,
            timing: Timing {
                failover_ms: None,
                tick_ms,
                init_ms,
                sync_ms,
                backoff_ms_max,
                election,
                epoch_txns_max,
                in_flight_max: 1000,
            },
            leader_serves: true,
            local_sessions: LocalSessions::Disabled,
            read_only_after_ms: None,
        };
        let state = DurableState {
            epochs: Epochs::default(),
            evidence: None,
            has_standalone_writes: false,
            is_exempt: false,
            is_quarantined: false,
            identity: None,
            spare_id: zab::EnsembleId(1),
            history: History::recovered(
                Zxid::ZERO,
                [],
                Zxid::ZERO,
                Retention { count: 1, bytes: 1 },
            ),
        };
        QuorumMember::new(settings, state, NOW)
    }

    /// Handles all inputs in one batch, and returns the packets that the member sends.
    fn sent_packets(
        member: &mut QuorumMember,
        inputs: impl IntoIterator<Item = Input<Entry>>,
    ) -> Vec<Packet<Entry>> {
        let role = &mut Role::Looking { since_ms: 0 };
        inputs.into_iter().for_each(|input| member.handle_zab_input(role, NOW, input));
        while member.next_step(role).is_some() {}
        let message = |effect| {
            if let Effect::Send(_, PeerMessage::Zab(packet)) = effect { Some(packet) } else { None }
        };
        core::iter::from_fn(|| member.next_effect()).filter_map(message).collect()
    }

    #[test]
    fn packets_queued_for_a_closed_link_are_dropped() {
        let (mut member, message) = (one_of_two(), |packet| Input::Received(OTHER, packet));
        let vote = Vote { epoch: Epoch::ZERO, zxid: Zxid::ZERO, leader: ME };
        let discovery = [
            Input::Identified(OTHER, None),
            Input::Notified(OTHER, Notification { state: State::Looking, vote, round: 1 }),
            message(Packet::LearnerInfo(LearnerInfo::follower(Epoch::ZERO))),
            Input::AcceptedEpochSaved(Epoch(1)),
            message(Packet::AckEpoch { current: Some(Epoch::ZERO), last: Zxid::ZERO }),
            Input::CurrentEpochSaved(Epoch(1)),
        ];
        let sent = sent_packets(&mut member, discovery);
        assert!(matches!(sent.last(), Some(Packet::NewLeader(Epoch(1), _))), "{sent:?}");
        let reconnect = [
            Packet::Ack(Epoch(1).start_zxid()),
            Packet::LearnerInfo(LearnerInfo::follower(Epoch(1))),
        ]
        .map(message);
        assert_eq!(
            sent_packets(&mut member, reconnect),
            [Packet::LeaderInfo(Epoch(1), Capabilities::SUPPORTED)]
        );
    }

    #[test]
    fn a_learner_has_the_capabilities_that_it_shares_with_its_leader() {
        let (tree, role) =
            (Tree::new(tree::Options::default()), &mut Role::Looking { since_ms: 0 });
        for (announced, shared) in [(0, Capabilities::NONE), (u64::MAX, Capabilities::SUPPORTED)] {
            let mut member = one_of_two();
            let vote = Vote { epoch: Epoch::ZERO, zxid: Zxid(1), leader: OTHER };
            let elected = Notification { state: State::Looking, vote, round: 1 };
            sent_packets(&mut member, [Input::Notified(OTHER, elected), Input::Connected(OTHER)]);
            let info = PeerMessage::Zab(Packet::LeaderInfo(Epoch(1), Capabilities(announced)));
            member.handle_input(role, &tree, NOW, crate::PeerInput::Message(OTHER, info));
            assert_eq!(member.leader_capabilities, shared);
        }
    }
}
