//! The leader's side of ZAB, from its election until it steps down.
//!
//! 1. *Discovery*: once a quorum has connected, the leader picks an epoch higher than any that they
//!    have accepted.
//! 2. *Epoch acknowledgment*: a quorum accepts the new epoch, and none of its members has a newer
//!    history than the leader.
//! 3. *Synchronization*: a quorum makes the leader's history durable, which commits all of it.
//! 4. *Broadcast*: a proposal is committed, in order, once a quorum has logged it.
//! 5. *Hand-over*, before a planned step-down: the leader stops proposing, and steps down once its
//!    proposals are committed. So the successor has its whole log, and pending writes get their
//!    replies.
//!
//! # Invariants
//! - The leader announces an epoch only after its own `acceptedEpoch` is durable.
//! - A voter that was sent NEWLEADER is sent every later proposal, in order.
//! - The leader counts toward a quorum like any other voter: only for what it has made durable.

use alloc::collections::{BTreeMap, BTreeSet};

use base::{Epoch, Mutant, ServerId, Zxid, is_planted};

use crate::ahead::{AheadLearners, Rejection, is_ahead};
use crate::history::{History, SyncMode};
use crate::packet::{Packet, PingSeq};
use crate::peer::{Context, Effect, ElectionCause, Epochs, PeerFault, Timing};
use crate::vote::Vote;

/// A learner cannot plausibly be further ahead, because each accepted epoch needed a quorum.
/// Trusting such a claim could exhaust the epochs.
const EPOCHS_AHEAD_MAX: u32 = 1 << 16;

/// The longest that a hand-over blocks new writes, in milliseconds, unless a tick is shorter. A
/// healthy quorum needs less.
const HAND_OVER_MS: i64 = 50;

/// The leader's progress through the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Phase {
    /// Waiting for FOLLOWERINFO from a quorum.
    AwaitingLearners,
    /// Making its own `acceptedEpoch` durable.
    SavingAcceptedEpoch,
    /// Waiting for ACKEPOCH from a quorum.
    AwaitingEpochAcks,
    /// Making its own `currentEpoch` durable.
    SavingCurrentEpoch,
    /// Waiting for a quorum to acknowledge NEWLEADER.
    Synchronizing,
    Leading,
}

/// The leader's record of one learner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct LearnerProgress {
    /// The learner's `acceptedEpoch` when it connected.
    accepted: Epoch,
    /// The last zxid from the learner's ACKEPOCH; `None` before that.
    last: Option<Zxid>,
    /// True if the learner's zxids come from its own standalone run.
    was_standalone: bool,
    /// The commit point up to which the learner was synchronized. Once set, the learner is sent all
    /// later transactions.
    sent_upto: Option<Zxid>,
    /// The highest zxid that the learner has acknowledged; `None` until it acknowledges NEWLEADER.
    acked: Option<Zxid>,
    /// The highest proposal acknowledged before NEWLEADER, as Java servers before 3.9.3 do.
    early_ack: Zxid,
    /// The acknowledgment that the leader has waited for longest.
    oldest_unacked: Unacked,
    /// Set while the learner reads the backlog that built up during its snapshot transfer, and so
    /// cannot acknowledge in time. It has caught up once it answers this ping by the next tick.
    catch_up_ping: Option<PingSeq>,
    /// The last ping that the learner has answered.
    acked_ping: PingSeq,
    last_seen_ms: i64,
}

/// The state of an elected leader.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Leader {
    me: ServerId,
    phase: Phase,
    /// The epoch to lead. Until that is chosen, this server's `acceptedEpoch`.
    epoch: Epoch,
    learners: BTreeMap<ServerId, LearnerProgress>,
    ahead: AheadLearners,
    /// The voters that have accepted the epoch. An entry stays even if the link is lost.
    epoch_acks: BTreeSet<ServerId>,
    /// The servers known to share this leader's epoch-0 history, if it has one.
    joined: BTreeSet<ServerId>,
    /// This server's `currentEpoch` when it was elected.
    previous_epoch: Epoch,
    /// The last zxid of the history with which the epoch starts.
    initial: Zxid,
    /// The last ping sent. `confirmed` is the last that a quorum has answered.
    last_ping: PingSeq,
    confirmed: PingSeq,
    /// The write to its own log that the leader has waited for longest.
    oldest_unacked: Unacked,
    /// The cause of the hand-over, if one is in progress.
    handing_over: Option<ElectionCause>,
    /// The deadline of the current phase or, while leading, of the hand-over.
    phase_deadline_ms: i64,
    /// When the next tick is due.
    due_ms: i64,
}

/// A zxid that a server has yet to make durable, and when the wait began, in milliseconds.
type Unacked = Option<(Zxid, i64)>;

/// Updates the wait for a server whose log is durable up to `held`. The timer restarts whenever the
/// server reaches the awaited zxid.
fn first_unacked(before: Unacked, held: Zxid, last: Zxid, now_ms: i64) -> Unacked {
    match before {
        _ if held >= last => None,
        Some((first_unacked, since_ms)) if held < first_unacked => Some((first_unacked, since_ms)),
        _ => Some((last, now_ms)),
    }
}

fn is_overdue<P>(unacked: Unacked, ctx: &Context<'_, P>) -> bool {
    unacked.is_some_and(|(_, since_ms)| ctx.now_ms - since_ms > ctx.timing.sync_ms)
}

/// Why a leader steps down, or fails to establish its epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum StepDownReason {
    /// No quorum joined in time, or the quorum stopped responding.
    QuorumLost,
    /// This voter has a newer history than the leader.
    LogBehind(ServerId),
    /// A voter has accepted a newer epoch without taking part in it. It can follow no older one,
    /// so a new epoch is needed. (Java's leaders stay, and leave that voter out.)
    HigherEpoch(ServerId),
    /// The epoch has run out of zxids.
    ZxidRollover,
    /// The elected server has no database.
    NoDatabase,
    /// The leader's disk has stalled, either during discovery or while the others form a quorum
    /// without it.
    DiskStalled,
}

impl Leader {
    pub(crate) fn new(me: ServerId, epochs: Epochs, initial: Zxid, due_ms: i64) -> Leader {
        Leader {
            me,
            phase: Phase::AwaitingLearners,
            epoch: epochs.accepted,
            learners: BTreeMap::new(),
            ahead: AheadLearners::default(),
            epoch_acks: BTreeSet::from([me]),
            joined: BTreeSet::new(),
            previous_epoch: epochs.current,
            initial,
            last_ping: 0,
            confirmed: 0,
            oldest_unacked: None,
            handing_over: None,
            phase_deadline_ms: due_ms,
            due_ms,
        }
    }

    pub(crate) fn is_leading(&self) -> bool {
        self.phase == Phase::Leading
    }

    pub(crate) fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// The connected learners, each with whether it has acknowledged NEWLEADER.
    pub(crate) fn learners(&self) -> impl Iterator<Item = (ServerId, bool)> {
        self.learners.iter().map(|(server, learner)| (*server, learner.acked.is_some()))
    }

    pub(crate) fn due_ms(&self) -> i64 {
        self.handing_over.map_or(self.due_ms, |_| self.due_ms.min(self.phase_deadline_ms))
    }

    /// The start zxid of the epoch. An ACK of this zxid acknowledges NEWLEADER.
    fn epoch_start(&self) -> Zxid {
        self.epoch.start_zxid()
    }

    fn enter(&mut self, phase: Phase, ctx: &Context<'_, impl Sized>) {
        self.phase = phase;
        self.phase_deadline_ms = ctx.now_ms + ctx.timing.init_ms;
        self.due_ms = self.phase_deadline_ms;
    }

    /// Schedules the next tick, half a `tickTime` from now.
    fn schedule_tick(&mut self, ctx: &Context<'_, impl Sized>) {
        self.due_ms = ctx.now_ms + ctx.timing.tick_ms / 2;
    }

    // --- packets from learners

    pub(crate) fn receive<P: Clone>(
        &mut self,
        from: ServerId,
        packet: Packet<P>,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), StepDownReason> {
        self.record_activity(from, ctx.now_ms);
        match packet {
            Packet::LearnerInfo { accepted } => {
                self.handle_learner_info(from, accepted, history, ctx)?
            }
            Packet::AckEpoch { current, last } => {
                self.handle_ack_epoch(from, current, last, history, ctx)?;
            }
            Packet::Ack(zxid) => self.handle_ack(from, zxid, history, ctx),
            Packet::Pong(ping_seq) => self.handle_pong(from, ping_seq, ctx),
            // Only a leader sends these.
            Packet::LeaderInfo(_)
            | Packet::Diff(_)
            | Packet::Trunc(_)
            | Packet::Snap(_)
            | Packet::Proposal(..)
            | Packet::Commit(_)
            | Packet::Inform(..)
            | Packet::NewLeader(_)
            | Packet::UpToDate
            | Packet::Rejected(_)
            | Packet::Ping(_) => self.drop_learner(from, PeerFault::UnexpectedPacket, ctx),
        }
        Ok(())
    }

    /// Records that the learner is alive.
    pub(crate) fn record_activity(&mut self, server: ServerId, now_ms: i64) {
        if let Some(learner) = self.learners.get_mut(&server) {
            learner.last_seen_ms = now_ms;
        }
    }

    /// Records that a learner's synchronization has advanced. Extends the phase deadline if a
    /// quorum is synchronized or still making progress.
    pub(crate) fn handle_sync_progress<P>(&mut self, server: ServerId, ctx: &mut Context<'_, P>) {
        self.record_activity(server, ctx.now_ms);
        let seen_since_ms = ctx.now_ms - ctx.timing.init_ms;
        let is_progressing = |server| match self.learners.get(&server) {
            Some(learner) => learner.acked.is_some() || learner.last_seen_ms >= seen_since_ms,
            None => server == self.me,
        };
        if self.phase == Phase::Synchronizing && ctx.ensemble.quorum.is_met(is_progressing) {
            self.phase_deadline_ms = ctx.now_ms + ctx.timing.init_ms;
        }
    }

    fn handle_learner_info<P: Clone>(
        &mut self,
        from: ServerId,
        accepted: Epoch,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), StepDownReason> {
        if from == self.me {
            self.drop_learner(from, PeerFault::DuplicateId, ctx);
            return Ok(());
        }
        if accepted >= Epoch(self.epoch.0.saturating_add(EPOCHS_AHEAD_MAX)).min(Epoch::MAX) {
            self.drop_learner(from, PeerFault::ImplausibleEpoch, ctx);
            return Ok(());
        }
        self.ahead.release(from);
        let vote = self.ahead.take_vote(from);
        if self.is_leading() && accepted > self.epoch && ctx.ensemble.quorum.is_voter(from) {
            let end = self.end(history);
            match vote {
                Some(_) if is_planted(Mutant::AheadMemberDeposes) => {
                    return Err(StepDownReason::HigherEpoch(from));
                }
                Some(vote) if is_ahead(vote.epoch, vote.zxid, end) => {
                    self.reject(from, end, true, ctx);
                }
                Some(_) => return Err(StepDownReason::HigherEpoch(from)),
                // The voter will look for a leader again, and send its vote.
                None => {
                    ctx.disconnect(from, None);
                    self.remove_learner(from);
                }
            }
            return Ok(());
        }
        let learner = LearnerProgress {
            accepted,
            last: None,
            was_standalone: false,
            sent_upto: None,
            acked: None,
            early_ack: Zxid::ZERO,
            oldest_unacked: None,
            catch_up_ping: None,
            acked_ping: 0,
            last_seen_ms: ctx.now_ms,
        };
        self.learners.insert(from, learner);
        match self.phase {
            Phase::AwaitingLearners => self.choose_epoch(ctx),
            _ if accepted > self.epoch && ctx.ensemble.quorum.is_voter(from) => {
                return Err(StepDownReason::HigherEpoch(from));
            }
            Phase::SavingAcceptedEpoch => {}
            Phase::AwaitingEpochAcks
            | Phase::SavingCurrentEpoch
            | Phase::Synchronizing
            | Phase::Leading => {
                ctx.send(from, Packet::LeaderInfo(self.epoch));
            }
        }
        Ok(())
    }

    /// The last zxid, or the start of the epoch if that has no transaction yet.
    fn end<P: Clone>(&self, history: &History<P>) -> Zxid {
        history.last().max(self.epoch_start())
    }

    /// Records the vote of a looking voter, or forgets it if the voter is unreachable.
    pub(crate) fn record_vote(&mut self, voter: ServerId, vote: Option<Vote>) {
        match vote {
            Some(vote) => self.ahead.record_vote(voter, vote),
            None => drop(self.ahead.take_vote(voter)),
        }
    }

    /// Rejects a learner that is ahead, as soon as a quorum has confirmed this leader.
    fn reject<P>(
        &mut self,
        learner: ServerId,
        end: Zxid,
        awaits_epoch: bool,
        ctx: &mut Context<'_, P>,
    ) {
        self.remove_learner(learner);
        self.ahead.hold(learner, Rejection { ping_seq: self.last_ping + 1, end, awaits_epoch });
        self.confirm_leadership(ctx);
    }

    /// Once a quorum has connected, picks an epoch higher than any that its members have accepted.
    pub(crate) fn choose_epoch<P>(&mut self, ctx: &mut Context<'_, P>) {
        let is_present = |server| server == self.me || self.learners.contains_key(&server);
        if self.phase == Phase::AwaitingLearners && ctx.ensemble.quorum.is_met(is_present) {
            let promised = self.learners.values().map(|learner| learner.accepted);
            let highest = promised.fold(self.epoch, Epoch::max);
            self.epoch = highest.next();
            base::mutant!(EpochUsedAgain, self.epoch = highest);
            if is_planted(Mutant::OldEpochJoined) {
                self.epoch = self.initial.epoch().next();
            }
            self.enter(Phase::SavingAcceptedEpoch, ctx);
            ctx.save_accepted_epoch(self.epoch);
        }
    }

    /// Sends LEADERINFO, now that the leader's own `acceptedEpoch` is durable.
    pub(crate) fn handle_accepted_epoch_saved<P>(
        &mut self,
        epoch: Epoch,
        ctx: &mut Context<'_, P>,
    ) {
        if self.phase == Phase::SavingAcceptedEpoch && epoch == self.epoch {
            self.enter(Phase::AwaitingEpochAcks, ctx);
            for server in self.learners.keys() {
                ctx.send(*server, Packet::LeaderInfo(epoch));
            }
            self.check_epoch_quorum(ctx);
        }
    }

    fn handle_ack_epoch<P: Clone>(
        &mut self,
        from: ServerId,
        current: Option<Epoch>,
        last: Zxid,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), StepDownReason> {
        let end = self.end(history);
        if self.is_leading() && last > end && self.learners.contains_key(&from) {
            self.reject(from, end, false, ctx);
            return Ok(());
        }
        let Some(learner) = self.learners.get_mut(&from) else { return Ok(()) };
        learner.last = Some(last);
        if last.epoch().0 == 0 && last > Zxid::ZERO {
            // Only the same `currentEpoch` proves a shared history: a leader saves its epoch before
            // any learner joins, and another epoch may have had another history.
            if current.is_some_and(|epoch| epoch > Epoch::ZERO && epoch == self.previous_epoch) {
                self.joined.insert(from);
            }
            learner.was_standalone = !self.joined.contains(&from);
        }
        let quorum = &ctx.ensemble.quorum;
        if self.phase <= Phase::AwaitingEpochAcks && quorum.is_voter(from) {
            let mine = (ctx.epochs.current, self.initial);
            match current {
                // A voter without a database may have lost committed transactions, so it does not
                // count.
                _ if last == Zxid::NONE => {}
                // The voter is eligible and has a newer history.
                Some(epoch) if (epoch, last) > mine && quorum.may_lead(from) => {
                    return Err(StepDownReason::LogBehind(from));
                }
                Some(_) => drop(self.epoch_acks.insert(from)),
                // The voter may have accepted this epoch from another leader, so a new epoch is
                // needed.
                None if !self.epoch_acks.contains(&from) => {
                    return Err(StepDownReason::HigherEpoch(from));
                }
                None => {}
            }
        }
        match self.phase {
            Phase::AwaitingLearners | Phase::SavingAcceptedEpoch => {
                self.drop_learner(from, PeerFault::UnexpectedPacket, ctx)
            }
            Phase::AwaitingEpochAcks => self.check_epoch_quorum(ctx),
            Phase::SavingCurrentEpoch => {}
            Phase::Synchronizing | Phase::Leading => self.sync_learner(from, history, ctx),
        }
        Ok(())
    }

    fn check_epoch_quorum<P>(&mut self, ctx: &mut Context<'_, P>) {
        if ctx.ensemble.quorum.is_met(|server| self.epoch_acks.contains(&server)) {
            self.enter(Phase::SavingCurrentEpoch, ctx);
            ctx.save_current_epoch(self.epoch);
        }
    }

    /// Starts synchronizing learners, now that the leader's `currentEpoch` is durable.
    pub(crate) fn handle_current_epoch_saved<P: Clone>(
        &mut self,
        epoch: Epoch,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        if self.phase == Phase::SavingCurrentEpoch && epoch == self.epoch {
            self.enter(Phase::Synchronizing, ctx);
            self.schedule_tick(ctx);
            let servers: alloc::vec::Vec<ServerId> = self.learners.keys().copied().collect();
            servers.into_iter().for_each(|server| self.sync_learner(server, history, ctx));
            self.try_establish(history, ctx);
        }
    }

    /// Sends DIFF, TRUNC or SNAP, the missing transactions and NEWLEADER. The learner then gets all
    /// later transactions.
    fn sync_learner<P: Clone>(
        &mut self,
        server: ServerId,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        let Some(learner) = self.learners.get_mut(&server) else { return };
        let Some(last) = learner.last.filter(|_| learner.sent_upto.is_none()) else { return };
        // Before the epoch is established, its whole initial history is sent as committed.
        let to_commit =
            if self.phase == Phase::Leading { history.committed() } else { self.initial };
        learner.sent_upto = Some(to_commit);
        // Epoch-0 zxids come from standalone runs, so equal zxids do not imply equal history.
        let mode = if learner.was_standalone {
            SyncMode::Snap
        } else {
            history.sync_mode(last, to_commit)
        };
        let from = match mode {
            SyncMode::Diff(from) => {
                ctx.send(server, Packet::Diff(to_commit));
                from
            }
            SyncMode::Trunc(to) => {
                ctx.send(
                    server,
                    match is_planted(Mutant::TailNotTakenBack) {
                        true => Packet::Diff(to_commit),
                        false => Packet::Trunc(to),
                    },
                );
                to
            }
            SyncMode::Snap => {
                learner.catch_up_ping = Some(PingSeq::MAX);
                let at = history.applied();
                let since = history.may_have_logged(last).then_some(last);
                ctx.effects.push_back(Effect::SendSnapshot { to: server, at, since });
                if is_planted(Mutant::StateGetsNoRest) { history.last() } else { at }
            }
        };
        let votes = ctx.ensemble.quorum.is_voter(server);
        let hole = usize::from(is_planted(Mutant::HoleInDifference));
        for (zxid, txn) in history.after(from).skip(hole) {
            if *zxid <= to_commit {
                ctx.send(server, Packet::Proposal(*zxid, txn.clone()));
                ctx.send(server, Packet::Commit(*zxid));
            } else if votes {
                ctx.send(server, Packet::Proposal(*zxid, txn.clone()));
            }
        }
        ctx.send(server, Packet::NewLeader(self.epoch));
    }

    fn handle_ack<P: Clone>(
        &mut self,
        from: ServerId,
        zxid: Zxid,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        let (begin, is_leading) = (self.epoch_start(), self.is_leading());
        let Some(learner) =
            self.learners.get_mut(&from).filter(|learner| learner.sent_upto.is_some())
        else {
            return self.drop_learner(from, PeerFault::UnexpectedPacket, ctx);
        };
        let is_first = learner.acked.is_none();
        if is_first && zxid != begin {
            learner.early_ack = learner.early_ack.max(zxid);
            return;
        }
        if self.initial.epoch().0 == 0 && self.initial > Zxid::ZERO {
            self.joined.insert(from);
        }
        // The ACK of NEWLEADER covers everything sent as committed, which gets no ACK of its own.
        learner.acked = learner.acked.max(Some(zxid.max(learner.early_ack))).max(learner.sent_upto);
        if is_first && (is_leading || is_planted(Mutant::EpochNotAwaited)) {
            ctx.send(from, Packet::UpToDate);
            self.catch_up_on_commits(from, history.committed(), ctx);
        }
        self.advance_commit(history, ctx);
    }

    /// Sends the commits that were withheld during synchronization. Java followers before 3.9.3
    /// crash on a COMMIT between NEWLEADER and UPTODATE (ZOOKEEPER-4394).
    fn catch_up_on_commits<P>(&self, voter: ServerId, committed: Zxid, ctx: &mut Context<'_, P>) {
        let sent_upto = self.learners.get(&voter).and_then(|learner| learner.sent_upto);
        let Some(sent_upto) = sent_upto.filter(|_| ctx.ensemble.quorum.is_voter(voter)) else {
            return;
        };
        let mut next = sent_upto.max(self.epoch_start()).next();
        while next <= committed {
            ctx.send(voter, Packet::Commit(next));
            next = next.next();
        }
    }

    // --- commits

    /// Checks for a new quorum after the leader or a learner has made more of the log durable.
    pub(crate) fn advance_commit<P: Clone>(
        &mut self,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        match self.phase {
            Phase::Synchronizing => self.try_establish(history, ctx),
            Phase::Leading => self.commit_acked(history, ctx),
            Phase::AwaitingLearners
            | Phase::SavingAcceptedEpoch
            | Phase::AwaitingEpochAcks
            | Phase::SavingCurrentEpoch => {}
        }
    }

    /// Establishes the epoch once a quorum has the initial history, which commits all of it.
    fn try_establish<P: Clone>(&mut self, history: &mut History<P>, ctx: &mut Context<'_, P>) {
        let holds = |server| match self.learners.get(&server) {
            Some(learner) => learner.acked.is_some(),
            None => server == self.me && history.persisted() >= self.initial,
        };
        if !ctx.ensemble.quorum.is_met(holds) {
            return;
        }
        self.phase = Phase::Leading;
        self.schedule_tick(ctx);
        history.commit(self.initial);
        ctx.effects.push_back(Effect::Commit(self.initial));
        ctx.effects.push_back(Effect::Established(self.epoch));
        for (server, learner) in &mut self.learners {
            if learner.acked.is_some() {
                // Restart the timeout: the learner may have been idle while it waited for the
                // quorum.
                learner.last_seen_ms = ctx.now_ms;
                ctx.send(*server, Packet::UpToDate);
            }
        }
    }

    /// Commits the proposals that a quorum has logged. Each gets its own COMMIT or INFORM.
    fn commit_acked<P: Clone>(&mut self, history: &mut History<P>, ctx: &mut Context<'_, P>) {
        let holds = |server, zxid| match self.learners.get(&server) {
            Some(learner) => {
                learner.acked >= Some(zxid)
                    || is_planted(Mutant::AnyAckCounts) && learner.acked.is_some()
            }
            None => {
                let has_logged =
                    history.persisted() >= zxid || is_planted(Mutant::LeaderCountsEarly);
                server == self.me && has_logged
            }
        };
        let is_met = |zxid| {
            ctx.ensemble.quorum.is_met(|server| holds(server, zxid))
                || is_planted(Mutant::LeaderCommitsAlone) && history.persisted() >= zxid
        };
        let to_commit: alloc::vec::Vec<(Zxid, P)> = history
            .after(history.committed())
            .take_while(|(zxid, _)| is_met(*zxid))
            .cloned()
            .collect();
        for (zxid, txn) in to_commit {
            history.commit(zxid);
            for (server, learner) in self.learners.iter().filter(|(_, it)| it.sent_upto.is_some()) {
                match ctx.ensemble.quorum.is_voter(*server) {
                    true if learner.acked.is_some() => ctx.send(*server, Packet::Commit(zxid)),
                    true => {}
                    false => ctx.send(*server, Packet::Inform(zxid, txn.clone())),
                }
            }
            ctx.effects.push_back(Effect::Commit(zxid));
        }
    }

    /// Proposes a transaction, and returns its zxid. Returns `None` during a hand-over.
    pub(crate) fn propose<P: Clone>(
        &mut self,
        txn: P,
        history: &mut History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Option<Zxid> {
        let last = self.end(history);
        let mut zxid = last.next();
        if last.counter() >= ctx.timing.epoch_txns_max {
            match is_planted(Mutant::CounterRunsOver) {
                true => zxid = self.epoch.next().start_zxid().next(),
                false => self.hand_over(
                    ElectionCause::SteppedDown(StepDownReason::ZxidRollover),
                    ctx.now_ms,
                    ctx.timing,
                ),
            }
        }
        if self.handing_over.is_some() {
            return None;
        }
        history.push(zxid, txn.clone());
        ctx.effects.push_back(Effect::Append(history.position(zxid), txn.clone()));
        for (server, _) in self.learners.iter().filter(|(_, learner)| learner.sent_upto.is_some()) {
            if ctx.ensemble.quorum.is_voter(*server) {
                ctx.send(*server, Packet::Proposal(zxid, txn.clone()));
            }
        }
        Some(zxid)
    }

    /// Starts a hand-over, unless one is in progress.
    pub(crate) fn hand_over(&mut self, reason: ElectionCause, now_ms: i64, timing: &Timing) {
        if self.handing_over.is_none() {
            self.handing_over = Some(reason);
            self.phase_deadline_ms = now_ms + HAND_OVER_MS.min(timing.tick_ms);
        }
    }

    /// Returns the cause of the hand-over once all proposals are committed or its deadline has
    /// passed.
    pub(crate) fn finished_hand_over<P: Clone>(
        &self,
        history: &History<P>,
        now_ms: i64,
    ) -> Option<ElectionCause> {
        self.handing_over
            .filter(|_| history.committed() >= history.last() || now_ms >= self.phase_deadline_ms)
    }

    // --- confirmation of leadership

    /// Starts a ping round (as in Raft's ReadIndex), and returns its sequence number.
    pub(crate) fn confirm_leadership<P>(&mut self, ctx: &mut Context<'_, P>) -> PingSeq {
        self.last_ping += 1;
        self.send_pings(ctx);
        // The leader alone may be a quorum.
        self.check_ping_quorum(ctx);
        self.last_ping
    }

    fn send_pings<P>(&self, ctx: &mut Context<'_, P>) {
        for (server, _) in self.learners.iter().filter(|(_, learner)| learner.sent_upto.is_some()) {
            ctx.send(*server, Packet::Ping(self.last_ping));
        }
    }

    fn handle_pong<P>(&mut self, from: ServerId, ping_seq: PingSeq, ctx: &mut Context<'_, P>) {
        if let Some(learner) = self.learners.get_mut(&from) {
            // A reply cannot confirm a ping that has not been sent.
            learner.acked_ping = learner.acked_ping.max(ping_seq.min(self.last_ping));
            self.check_ping_quorum(ctx);
        }
    }

    /// Confirms the highest ping that a quorum has answered. A learner that answers a ping still
    /// followed this leader when the ping was sent.
    fn check_ping_quorum<P>(&mut self, ctx: &mut Context<'_, P>) {
        let answered = |server| match self.learners.get(&server) {
            Some(learner) => learner.acked_ping,
            None if server == self.me => self.last_ping,
            None => 0,
        };
        let is_met = |ping_seq: &PingSeq| {
            ctx.ensemble.quorum.is_met(|server| answered(server) >= *ping_seq)
                || is_planted(Mutant::SyncUnconfirmed)
        };
        let ping_seqs =
            self.learners.values().map(|learner| learner.acked_ping).chain([self.last_ping]);
        let confirmed = ping_seqs.filter(is_met).max().unwrap_or(0);
        if confirmed > self.confirmed {
            self.confirmed = confirmed;
            ctx.effects.push_back(Effect::Confirmed(confirmed));
            for (learner, rejection) in self.ahead.take_confirmed(confirmed) {
                ctx.send(learner, Packet::Rejected(rejection.end));
                if rejection.awaits_epoch {
                    // A Java server sees only this, logs that the epoch is too old, and leaves.
                    ctx.send(learner, Packet::LeaderInfo(self.epoch));
                }
            }
        }
    }

    // --- timeouts and disconnects

    pub(crate) fn remove_learner(&mut self, server: ServerId) {
        self.learners.remove(&server);
        self.ahead.release(server);
    }

    fn drop_learner<P>(&mut self, server: ServerId, reason: PeerFault, ctx: &mut Context<'_, P>) {
        ctx.disconnect(server, Some(reason));
        self.remove_learner(server);
    }

    /// Runs the timers. While leading, pings the learners and checks the quorum; before that,
    /// enforces the phase deadline.
    pub(crate) fn tick<P: Clone>(
        &mut self,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) -> Result<(), StepDownReason> {
        if ctx.now_ms < self.due_ms {
            return Ok(());
        }
        let seen_since_ms = ctx.now_ms - ctx.timing.sync_ms;
        let is_present = |server| match self.learners.get(&server) {
            Some(learner) => learner.acked.is_some() && learner.last_seen_ms >= seen_since_ms,
            None => server == self.me,
        };
        let stays = self.is_leading() && is_planted(Mutant::LeaderStaysAlone);
        match self.phase {
            Phase::Synchronizing if ctx.now_ms < self.phase_deadline_ms => {
                // Keep learners that are already synchronized from timing out.
                self.schedule_tick(ctx);
                self.send_pings(ctx);
                return Ok(());
            }
            // These phases wait only for the local disk.
            Phase::SavingAcceptedEpoch | Phase::SavingCurrentEpoch => {
                return Err(StepDownReason::DiskStalled);
            }
            Phase::AwaitingLearners
            | Phase::AwaitingEpochAcks
            | Phase::Synchronizing
            | Phase::Leading => {}
        }
        if !self.is_leading() || !ctx.ensemble.quorum.is_met(is_present) && !stays {
            return Err(StepDownReason::QuorumLost);
        }
        self.oldest_unacked =
            first_unacked(self.oldest_unacked, history.persisted(), history.last(), ctx.now_ms);
        let has_quorum_without_me =
            || ctx.ensemble.quorum.is_met(|it| it != self.me && is_present(it));
        if is_overdue(self.oldest_unacked, ctx) && has_quorum_without_me() {
            return Err(StepDownReason::DiskStalled);
        }
        self.schedule_tick(ctx);
        self.track_catch_up();
        self.drop_unresponsive(history.last(), ctx);
        self.send_pings(ctx);
        Ok(())
    }

    /// Gives the next ping a new number if a learner is still reading its backlog.
    fn track_catch_up(&mut self) {
        let next_ping = self.last_ping + 1;
        for learner in self.learners.values_mut() {
            let is_behind = learner.catch_up_ping.is_some_and(|ping| learner.acked_ping < ping);
            learner.catch_up_ping = is_behind.then_some(next_ping);
            if is_behind {
                self.last_ping = next_ping;
            }
        }
    }

    /// Disconnects learners that have timed out, and voters that respond but acknowledge nothing. A
    /// new connection may help, and it tells them that they lag.
    fn drop_unresponsive<P>(&mut self, last: Zxid, ctx: &mut Context<'_, P>) {
        let (now_ms, timing) = (ctx.now_ms, ctx.timing);
        let mut stuck = alloc::vec::Vec::new();
        for (server, learner) in &mut self.learners {
            let timeout_ms = if learner.acked.is_some() { timing.sync_ms } else { timing.init_ms };
            learner.oldest_unacked = learner
                .acked
                .filter(|_| learner.catch_up_ping.is_none())
                .and_then(|acked| first_unacked(learner.oldest_unacked, acked, last, now_ms));
            let is_stuck =
                is_overdue(learner.oldest_unacked, ctx) && ctx.ensemble.quorum.is_voter(*server);
            if now_ms - learner.last_seen_ms > timeout_ms {
                stuck.push((*server, PeerFault::Timeout));
            } else if is_stuck {
                stuck.push((*server, PeerFault::NotAcking));
            }
        }
        stuck.into_iter().for_each(|(server, reason)| self.drop_learner(server, reason, ctx));
    }
}
