//! The learners that a server feeds: their progress (as in Raft's progress tracker), their
//! synchronization, the fan-out of proposals, commits and pings, and their timeouts.
//!
//! A [`LearnerSet`] counts no quorum and knows nothing of its owner's role or phase. The owner
//! passes in its history, epoch and commit point.
//!
//! # Invariants
//! - A learner is sent its history once per link. From then on a follower is sent every proposal,
//!   and an observer every commit, in order.
//! - A follower is sent no COMMIT between NEWLEADER and UPTODATE. Java followers before 3.9.3 crash on
//!   one (ZOOKEEPER-4394).
//! - A learner's acknowledged zxid and ping only rise.

mod catch_up;

use alloc::collections::{BTreeMap, BTreeSet, vec_deque};
use alloc::sync::Arc;
use alloc::vec::Vec;

use base::{Capabilities, Epoch, ServerId, Zxid};

use self::catch_up::Transfer;
use crate::context::Context;
use crate::contract::PeerFault;
use crate::detector::{LagWatch, is_learner_unheard};
use crate::identity::{Identity, IdentityReport};
use crate::packet::{
    FailoverStatus, KEEPALIVE, LearnerInfo, Packet, PingSeq, TreeCheck, TreeDigest,
};
use crate::timing::LeaseSettings;

/// The connected learners.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct LearnerSet {
    learners: BTreeMap<ServerId, LearnerProgress>,
    /// The changes of the configuration whose COMMITANDACTIVATE is withheld from a follower until
    /// UPTODATE.
    withheld_activations: BTreeSet<(ServerId, Zxid)>,
    /// The number of the last ping sent.
    last_ping: PingSeq,
    /// True while a learner lags. A keepalive then follows each ping.
    has_lag: bool,
    /// The last report of each learner that knows ensemble ids.
    reports: BTreeMap<ServerId, Arc<IdentityReport>>,
    /// The identity that was last sent to all learners.
    announced: Option<Identity>,
    /// True once this server has taken a learner's id. An equal id then shows no common history.
    has_inherited_id: bool,
}

/// A connected learner, for monitoring.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LearnerStatus {
    /// The learner's id.
    pub server: ServerId,
    /// True if it has connected as an observer.
    pub is_observer: bool,
    /// True once it has acknowledged NEWLEADER.
    pub is_synced: bool,
    /// True if it has connected with a tree of this server's history.
    pub has_matching_tree: bool,
    /// True once it has been sent its history, and so gets all that follows.
    pub has_history: bool,
    /// See [`IdentityReport::knows_secret`].
    pub knows_secret: bool,
    /// Its settings, if they differ from this server's.
    pub other_lease_settings: Option<LeaseSettings>,
}

/// When and how a learner is sent each transaction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Feed {
    /// PROPOSAL at once, and COMMIT later.
    #[default]
    Proposals,
    /// PROPOSAL only once it is committed, for a follower that a static list gives no vote. It so
    /// never has a newer history than the voters, which could not elect it.
    Commits,
    /// INFORM, for an observer.
    Informs,
}

/// The record of one learner, for the life of its link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct LearnerProgress {
    accepted: Epoch,
    feed: Feed,
    /// The last zxid from the learner's ACKEPOCH; `None` before that.
    last: Option<Zxid>,
    /// True if the learner's zxids name other transactions than this server's: they come from its
    /// own standalone run or from data with another id, or its tree has diverged.
    has_other_history: bool,
    /// Set if the learner's log goes beyond this zxid, at which a fork may separate it from this
    /// one.
    split_after: Option<Zxid>,
    /// The tree that the learner has reported.
    tree: Option<TreeDigest>,
    /// True if the learner's digest has shown its tree to be a state of this server's history.
    has_matching_tree: bool,
    /// The last transfer, until the learner is sent the rest of its history.
    transfer: Option<Transfer>,
    /// The commit point up to which the learner was synchronized. Once set, the learner is sent all
    /// later transactions.
    sent_upto: Option<Zxid>,
    /// The highest zxid that the learner has acknowledged; `None` until it acknowledges NEWLEADER.
    acked: Option<Zxid>,
    /// The highest proposal acknowledged before NEWLEADER, as Java servers before 3.9.3 do.
    early_ack: Zxid,
    ack_timer: AckTimer,
    /// Set while the learner reads the backlog that built up during its snapshot transfer, and so
    /// cannot acknowledge in time. It has caught up once it answers this ping by the next tick.
    catch_up_ping: Option<PingSeq>,
    acked_ping: PingSeq,
    lag: LagWatch,
    last_seen_ms: i64,
    supports_failover: bool,
    takes_notices: bool,
    /// As in [`LearnerStatus`].
    other_lease_settings: Option<LeaseSettings>,
    /// True if the learner is empty, and must not get the history in parts.
    is_wiped: bool,
    /// The failover status that the learner has been sent.
    failover: FailoverStatus,
}

/// What an ACK acknowledges.
pub(crate) enum AckKind {
    /// Nothing: the sender has not been sent a history.
    Unexpected,
    /// A proposal, which counts only once the learner has acknowledged NEWLEADER.
    Early,
    NewLeader,
    Proposal,
}

/// How far a server's log was durable when it last advanced, and when that was. `None` while it
/// lacks nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct AckTimer(Option<(Zxid, i64)>);

impl AckTimer {
    /// Updates the wait for a log that is durable up to `durable`, and should be up to `last`. Any
    /// progress restarts the timer, because a slow link may need long for a burst of proposals.
    fn update(&mut self, durable: Zxid, last: Zxid, now_ms: i64) {
        if durable >= last {
            self.0 = None;
        } else if self.0.is_none_or(|(before, _)| durable > before) {
            self.0 = Some((durable, now_ms));
        }
    }

    /// True if the wait has exceeded `syncLimit`.
    fn is_overdue<P>(self, ctx: &Context<'_, P>) -> bool {
        self.0.is_some_and(|(_, since_ms)| ctx.now_ms - since_ms > ctx.timing.sync_ms)
    }
}

impl LearnerProgress {
    /// The learner's `acceptedEpoch` when it connected.
    pub(crate) fn accepted(&self) -> Epoch {
        self.accepted
    }

    pub(crate) fn is_observer(&self) -> bool {
        self.feed == Feed::Informs
    }

    /// True if the learner is synchronized, and acknowledges proposals before they are committed.
    pub(crate) fn can_ack(&self) -> bool {
        self.is_synced() && self.feed == Feed::Proposals
    }

    /// True if the learner is a synchronized follower that commits on [`Packet::Logged`].
    pub(crate) fn takes_notices(&self) -> bool {
        self.takes_notices && self.can_ack()
    }

    /// The last zxid from the learner's ACKEPOCH; `None` before that.
    pub(crate) fn last(&self) -> Option<Zxid> {
        self.last
    }

    /// True once the learner has acknowledged NEWLEADER.
    pub(crate) fn is_synced(&self) -> bool {
        self.acked.is_some()
    }

    /// True if the learner's log is durable up to `zxid`.
    pub(crate) fn has_acked(&self, zxid: Zxid) -> bool {
        self.acked >= Some(zxid)
    }

    /// The highest zxid that the learner has acknowledged.
    pub(crate) fn acked(&self) -> Option<Zxid> {
        self.acked
    }

    pub(crate) fn supports_failover(&self) -> bool {
        self.supports_failover
    }

    /// The last ping that the learner has answered.
    pub(crate) fn acked_ping(&self) -> PingSeq {
        self.acked_ping
    }

    pub(crate) fn was_seen_since(&self, since_ms: i64) -> bool {
        self.last_seen_ms >= since_ms
    }

    /// The packet that announces a commit; `None` if that must wait until UPTODATE.
    fn announce_commit<P: Clone>(
        &self,
        zxid: Zxid,
        txn: &P,
        successor: Option<ServerId>,
    ) -> Option<Packet<P>> {
        if !self.is_observer() {
            return self.is_synced().then(|| commit_packet(zxid, successor));
        }

        Some(match successor {
            None => Packet::Inform(zxid, txn.clone()),
            Some(leader) => Packet::InformAndActivate(zxid, leader, txn.clone()),
        })
    }

    /// The reason to disconnect this learner, if one of its timers has expired.
    fn find_fault<P>(&self, server: ServerId, ctx: &Context<'_, P>) -> Option<PeerFault> {
        let timeout_ms = if self.is_synced() { ctx.timing.sync_ms } else { ctx.timing.init_ms };
        if !self.was_seen_since(ctx.now_ms - timeout_ms) {
            return Some(PeerFault::Timeout);
        }

        let must_ack = !self.is_observer() && ctx.config.is_voter(server);
        (must_ack && self.ack_timer.is_overdue(ctx)).then_some(PeerFault::NotAcking)
    }
}

fn commit_packet<P>(zxid: Zxid, successor: Option<ServerId>) -> Packet<P> {
    successor.map_or(Packet::Commit(zxid), |leader| Packet::CommitAndActivate(zxid, leader))
}

impl LearnerSet {
    /// Adds a learner that has connected, in place of its record from an earlier link.
    pub(crate) fn insert<P>(&mut self, server: ServerId, info: &LearnerInfo, ctx: &Context<'_, P>) {
        self.remove(server);

        let feed = if info.is_observer {
            Feed::Informs
        } else if ctx.config.is_dynamic() || ctx.config.is_voter(server) {
            Feed::Proposals
        } else {
            Feed::Commits
        };

        // Under different ids, equal zxids prove nothing. Only a matching digest allows a DIFF.
        let has_other_id = |report: &Arc<IdentityReport>| {
            ctx.identity.is_some() && report.has_data && report.id() != ctx.ensemble_id()
        };
        let has_other_history = match info.check {
            TreeCheck::Matches => false,
            TreeCheck::Unknown => info.identity.as_ref().is_some_and(has_other_id),
            TreeCheck::Differs | TreeCheck::Suspect => true,
        };

        // The leader protects a lease for as long as its own settings say, not the learner's.
        let own_settings = ctx.identity.as_ref().and_then(|state| state.lease_settings);
        let settings = info.identity.as_ref().and_then(|report| report.lease_settings);
        let other_lease_settings = settings.filter(|_| settings != own_settings);

        let learner = LearnerProgress {
            accepted: info.accepted,
            feed,
            has_other_history,
            tree: info.tree,
            has_matching_tree: info.check == TreeCheck::Matches,
            last_seen_ms: ctx.now_ms,
            supports_failover: info.supports_failover && other_lease_settings.is_none(),
            takes_notices: info.takes_notices,
            other_lease_settings,
            ..Default::default()
        };
        self.learners.insert(server, learner);

        if ctx.identity.is_some()
            && let Some(report) = &info.identity
        {
            self.reports.insert(server, report.clone());
        }
    }

    pub(crate) fn remove(&mut self, server: ServerId) {
        self.learners.remove(&server);
        self.reports.remove(&server);
        self.withheld_activations.retain(|(learner, _)| *learner != server);
    }

    pub(crate) fn contains(&self, server: ServerId) -> bool {
        self.learners.contains_key(&server)
    }

    /// The learners, in order of id.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (ServerId, &LearnerProgress)> {
        self.learners.iter().map(|(server, learner)| (*server, learner))
    }

    pub(crate) fn statuses(&self) -> impl Iterator<Item = LearnerStatus> {
        self.iter().map(|(server, learner)| LearnerStatus {
            server,
            is_observer: learner.is_observer(),
            is_synced: learner.is_synced(),
            has_matching_tree: learner.has_matching_tree,
            has_history: learner.sent_upto.is_some(),
            knows_secret: self.report(server).is_some_and(|report| report.knows_secret),
            other_lease_settings: learner.other_lease_settings,
        })
    }

    /// Returns a test of whether a server is a learner that meets the condition.
    pub(crate) fn select(
        &self,
        condition: impl Fn(&LearnerProgress) -> bool,
    ) -> impl Fn(ServerId) -> bool {
        move |server| self.learners.get(&server).is_some_and(&condition)
    }

    /// Records that the learner is alive.
    pub(crate) fn record_activity(&mut self, server: ServerId, now_ms: i64) {
        if let Some(learner) = self.learners.get_mut(&server) {
            learner.last_seen_ms = now_ms;
        }
    }

    // --- the ensemble's identity

    /// Decides whether a server that has connected belongs to the ensemble. One that does not is
    /// told so, and closes the link.
    pub(crate) fn check_identity<P>(
        &mut self,
        server: ServerId,
        info: &LearnerInfo,
        ctx: &mut Context<'_, P>,
    ) -> bool {
        let report = info.identity.as_deref();
        if ctx.may_lead(report, Zxid::ZERO) {
            return true;
        }

        self.remove(server);
        ctx.report_foreign(server, report, false);
        ctx.send(server, Packet::Identity(Arc::new(ctx.leader_report())));
        false
    }

    /// The learner's last report, if it knows ensemble ids.
    pub(crate) fn report(&self, server: ServerId) -> Option<&IdentityReport> {
        self.reports.get(&server).map(Arc::as_ref)
    }

    /// The report of a synchronized learner, which is durable there.
    pub(crate) fn synced_report(&self, server: ServerId) -> Option<&IdentityReport> {
        self.report(server).filter(|_| self.select(LearnerProgress::is_synced)(server))
    }

    /// Records a report that a learner has stored.
    pub(crate) fn record_report<P>(
        &mut self,
        server: ServerId,
        report: Arc<IdentityReport>,
        ctx: &mut Context<'_, P>,
    ) {
        if let Some(known) = self.reports.get_mut(&server) {
            ctx.change_identity(|state| state.merge(&report));
            *known = report;
            self.announce_identity(ctx);
        }
    }

    /// Sends the identity to a learner that is about to get the ensemble's data. `shared` is as in
    /// [`IdentityReport::shared`].
    fn enroll<P>(&mut self, server: ServerId, shared: Option<Zxid>, ctx: &mut Context<'_, P>) {
        let id_before = ctx.ensemble_id();
        ctx.change_identity(|state| match self.report(server) {
            Some(report) => state.inherit(report),
            None => state.end_clone(),
        });
        self.has_inherited_id |= ctx.ensemble_id() != id_before;
        self.announce_identity(ctx);

        if self.reports.contains_key(&server) {
            let report = IdentityReport { shared, ..ctx.leader_report() };
            ctx.send(server, Packet::Identity(Arc::new(report)));
        }
    }

    /// Sends the identity to the learners that get this server's data, if it has changed.
    pub(crate) fn announce_identity<P>(&mut self, ctx: &mut Context<'_, P>) {
        let own = ctx.identity.as_ref().and_then(|state| state.own());
        if own == self.announced {
            return;
        }
        self.announced = own;

        for (server, learner) in self.iter() {
            let is_enrolled = learner.sent_upto.is_some() || learner.transfer.is_some();
            if is_enrolled {
                self.send_identity(server, ctx);
            }
        }
    }

    pub(super) fn send_identity<P>(&self, server: ServerId, ctx: &mut Context<'_, P>) {
        if self.reports.contains_key(&server) {
            ctx.send(server, Packet::Identity(Arc::new(ctx.leader_report())));
        }
    }

    // --- synchronization

    /// Sends LEADERINFO, after the identity by which the learner decides whether to accept it.
    pub(crate) fn send_leader_info<P>(
        &self,
        server: ServerId,
        epoch: Epoch,
        ctx: &mut Context<'_, P>,
    ) {
        self.send_identity(server, ctx);
        ctx.send(server, Packet::LeaderInfo(epoch, Capabilities::NONE));
    }

    /// Records the end of a learner's log, from its ACKEPOCH.
    pub(crate) fn record_position(
        &mut self,
        server: ServerId,
        last: Zxid,
        was_standalone: bool,
        epoch: Epoch,
    ) {
        let Some(learner) = self.learners.get_mut(&server) else { return };

        // This server's data had another id or none before, so the equal id of a learner from an
        // earlier epoch shows no common history.
        let is_from_before_id = self.has_inherited_id
            && self.reports.contains_key(&server)
            && last > Zxid::ZERO
            && last.epoch() < epoch;

        learner.last = Some(last);
        learner.has_other_history |=
            was_standalone || is_from_before_id && !learner.has_matching_tree;
    }

    /// Has a learner get a snapshot in place of a DIFF with commits.
    pub(crate) fn record_wiped(&mut self, server: ServerId) {
        if let Some(learner) = self.learners.get_mut(&server) {
            learner.is_wiped = true;
        }
    }

    /// Records an ACK. The start zxid of `epoch` acknowledges NEWLEADER.
    pub(crate) fn record_ack(&mut self, server: ServerId, zxid: Zxid, epoch: Epoch) -> AckKind {
        let Some(learner) = self.learners.get_mut(&server).filter(|it| it.sent_upto.is_some())
        else {
            return AckKind::Unexpected;
        };

        if learner.is_synced() {
            learner.acked = learner.acked.max(Some(zxid));
            AckKind::Proposal
        } else if zxid == epoch.start_zxid() {
            // This ACK covers everything sent as committed, which gets no ACK of its own.
            learner.acked = learner.sent_upto.max(Some(zxid.max(learner.early_ack)));
            AckKind::NewLeader
        } else {
            // Java before 3.9.3 acknowledges proposals before NEWLEADER, so this is no fault.
            learner.early_ack = learner.early_ack.max(zxid);
            AckKind::Early
        }
    }

    /// Sends UPTODATE to the learners that have waited for the epoch to be established, and
    /// restarts their timeouts, because they may have been idle meanwhile.
    pub(crate) fn activate_synced<P>(&mut self, ctx: &mut Context<'_, P>) {
        for (server, learner) in self.learners.iter_mut().filter(|(_, it)| it.is_synced()) {
            learner.last_seen_ms = ctx.now_ms;
            ctx.send(*server, Packet::UpToDate);
        }
    }

    /// Sends UPTODATE to a learner that joins an established epoch, and then the commits that were
    /// withheld during its synchronization.
    pub(crate) fn activate<P>(
        &mut self,
        server: ServerId,
        epoch: Epoch,
        committed: Zxid,
        ctx: &mut Context<'_, P>,
    ) {
        let synced = self.learners.get(&server).filter(|learner| learner.is_synced());
        let sent_upto = synced.and_then(|learner| learner.sent_upto);
        let sent_upto = sent_upto.expect("UPTODATE follows the ACK of NEWLEADER");
        ctx.send(server, Packet::UpToDate);

        // An observer's INFORMs were not withheld.
        if synced.is_some_and(LearnerProgress::is_observer) {
            return;
        }

        // Each proposal gets its own COMMIT, because a Java follower exits at one that skips any.
        let mut next = sent_upto.max(epoch.start_zxid()).next();
        while next <= committed {
            let successor = self.withheld_activations.remove(&(server, next)).then_some(ctx.me);
            ctx.send(server, commit_packet(next, successor));
            next = next.next();
        }
    }

    // --- broadcast

    /// The learners that have been sent their history, and so receive all that follows.
    fn receivers(&self) -> impl Iterator<Item = (ServerId, &LearnerProgress)> {
        self.iter().filter(|(_, learner)| learner.sent_upto.is_some())
    }

    /// Sends PROPOSAL to the followers that may have to acknowledge it.
    pub(crate) fn send_proposal<P: Clone>(&self, zxid: Zxid, txn: &P, ctx: &mut Context<'_, P>) {
        for server in self.proposal_receivers() {
            ctx.send(server, Packet::Proposal(zxid, txn.clone()));
        }
    }

    /// The learners that get each transaction when it is proposed.
    pub(crate) fn proposal_receivers(&self) -> impl Iterator<Item = ServerId> {
        let fed = self.receivers().filter(|(_, learner)| learner.feed == Feed::Proposals);
        fed.map(|(server, _)| server)
    }

    /// True if one COMMIT tells the learner of all earlier ones. That holds for every server that
    /// knows ids, while a Java follower exits at a COMMIT that skips a proposal.
    pub(crate) fn takes_cumulative_commits(&self, server: ServerId) -> bool {
        self.reports.contains_key(&server) && self.select(LearnerProgress::can_ack)(server)
    }

    /// Sends COMMIT to the synchronized followers, and INFORM to the observers. `change` names the
    /// entry that changes the configuration, if any, and the leader of the new one.
    pub(crate) fn send_commits<P: Clone>(
        &mut self,
        entries: &vec_deque::Iter<'_, (Zxid, P)>,
        change: Option<(Zxid, ServerId)>,
        ctx: &mut Context<'_, P>,
    ) {
        for (&server, learner) in self.learners.iter().filter(|(_, it)| it.sent_upto.is_some()) {
            let is_cumulative = change.is_none() && self.takes_cumulative_commits(server);
            let implied = if is_cumulative { entries.len().saturating_sub(1) } else { 0 };

            // A returning follower's history can pass the commit point. Java exits at a COMMIT of
            // a transaction that it has already applied.
            let unsent = entries.clone().skip(implied);
            for &(zxid, ref txn) in unsent.filter(|(zxid, _)| Some(*zxid) > learner.sent_upto) {
                if learner.feed == Feed::Commits {
                    ctx.send(server, Packet::Proposal(zxid, txn.clone()));
                }

                let successor = change.filter(|(at, _)| *at == zxid).map(|(_, leader)| leader);
                if let Some(packet) = learner.announce_commit(zxid, txn, successor) {
                    ctx.send(server, packet);
                } else if successor.is_some() {
                    self.withheld_activations.insert((server, zxid));
                }
            }
        }
    }

    // --- pings and timeouts

    pub(crate) fn last_ping(&self) -> PingSeq {
        self.last_ping
    }

    /// Sends a ping with a new number, and returns the number.
    pub(crate) fn start_ping_round<P>(&mut self, ctx: &mut Context<'_, P>) -> PingSeq {
        self.last_ping += 1;
        self.send_pings(ctx);
        self.last_ping
    }

    /// Sends a heartbeat, which repeats the last number.
    pub(crate) fn send_pings<P>(&self, ctx: &mut Context<'_, P>) {
        for (server, learner) in self.receivers() {
            ctx.send(server, Packet::Ping(self.last_ping));
            if self.has_lag && learner.failover.timeout_ms > 0 {
                ctx.send(server, Packet::Ping(KEEPALIVE));
            }
        }
    }

    /// Counts a heartbeat, and finds out whether a learner lags.
    pub(crate) fn watch_lag(&mut self) {
        self.has_lag = false;
        for learner in self.learners.values_mut() {
            let is_heard = learner.failover.timeout_ms > 0 && !learner.failover.is_isolated;
            self.has_lag |=
                learner.lag.tick(is_heard.then_some(learner.acked_ping), self.last_ping);
        }
    }

    /// Sends the failover status to each synchronized learner that supports it and has another.
    pub(crate) fn announce_failover<P>(
        &mut self,
        status: FailoverStatus,
        ctx: &mut Context<'_, P>,
    ) {
        for (server, learner) in &mut self.learners {
            let is_unheard =
                is_learner_unheard(ctx.now_ms - learner.last_seen_ms, status, ctx.timing);
            let status = FailoverStatus { is_isolated: status.is_isolated || is_unheard, ..status };

            if learner.supports_failover && learner.is_synced() && learner.failover != status {
                learner.failover = status;
                ctx.send(*server, Packet::Failover(status));
            }
        }
    }

    pub(crate) fn record_pong(&mut self, server: ServerId, ping_seq: PingSeq) {
        if let Some(learner) = self.learners.get_mut(&server) {
            // A reply cannot confirm a ping that has not been sent.
            learner.acked_ping = learner.acked_ping.max(ping_seq.min(self.last_ping));
        }
    }

    /// Runs the learners' timers, once per tick and before its pings. Returns the learners to
    /// disconnect: those that have timed out, and voters that respond but acknowledge no more of
    /// the log, which ends at `last`. A new connection may help, and it tells them that they lag.
    pub(crate) fn check_timeouts<P>(
        &mut self,
        last: Zxid,
        ctx: &Context<'_, P>,
    ) -> Vec<(ServerId, PeerFault)> {
        let next_ping = self.last_ping + 1;
        let mut faults = Vec::new();
        for (server, learner) in &mut self.learners {
            // While a learner reads its backlog, each tick's ping gets a new number.
            let is_behind = learner.catch_up_ping.is_some_and(|ping| learner.acked_ping < ping);
            learner.catch_up_ping = is_behind.then_some(next_ping);
            if is_behind {
                self.last_ping = next_ping;
            } else if let Some(acked) = learner.acked {
                learner.ack_timer.update(acked, last, ctx.now_ms);
            }

            if let Some(fault) = learner.find_fault(*server, ctx) {
                faults.push((*server, fault));
            }
        }
        faults
    }
}
