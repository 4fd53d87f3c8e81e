//! What all learners share, whether they are synchronizing, following or observing: the link to the
//! leader, pending acknowledgments, logging, committing and activating configurations.

use alloc::collections::VecDeque;

use base::{Epoch, ServerId, Zxid};

use crate::context::Context;
use crate::contract::{Effect, LeaderLostReason};
use crate::detector::SilenceTimer;
use crate::history::History;
use crate::identity::IdentityReport;
use crate::packet::{FailoverStatus, Packet};

/// A learner's view of its leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct LeaderLink {
    /// The other end of the link: the leader, or an observer master that stands in for it.
    pub(crate) leader: ServerId,
    /// The leader of the ensemble.
    pub(crate) elected: ServerId,
    /// The leader's epoch; 0 until LEADERINFO has arrived.
    pub(crate) epoch: Epoch,
    /// True if this server has connected as an observer.
    pub(crate) is_observer: bool,
    /// True once the leader has sent [`Packet::Identity`].
    pub(crate) knows_ids: bool,
    /// When the leader times out, on the monotonic clock, in milliseconds.
    pub(crate) due_ms: i64,
    /// `None` unless the leader has turned fast failover on.
    pub(crate) silence: Option<SilenceTimer>,
    /// As in [`FailoverStatus::skipped_epochs`].
    pub(crate) skipped_epochs: u8,
}

impl LeaderLink {
    /// Restarts the timeouts of a synchronized learner, after a packet has arrived.
    pub(crate) fn record_packet<P>(&mut self, packet: &Packet<P>, ctx: &Context<'_, P>) {
        self.due_ms = ctx.now_ms + ctx.timing.sync_ms;

        let Some(timer) = &mut self.silence else { return };
        if let Packet::Ping(ping_seq) = packet {
            timer.record_ping(*ping_seq, ctx.now_ms);
        } else {
            timer.record_data(ctx.now_ms);
        }
    }

    /// Adopts the leader's failover timeout. It also tells whether all voters support that.
    pub(crate) fn set_failover<P>(&mut self, status: FailoverStatus, ctx: &mut Context<'_, P>) {
        self.silence = SilenceTimer::start(status, self.leader != self.elected, ctx.now_ms);
        self.skipped_epochs = status.skipped_epochs;

        ctx.detector.timeout.adopt_backoff(status.backoff_ms);
        ctx.detector.support.record_leader(status.timeout_ms > 0, ctx.config);
    }

    pub(crate) fn failover_timeout_ms(&self) -> Option<i64> {
        self.silence.map(SilenceTimer::timeout_ms)
    }

    /// The part of the leader's status that an observer master sends to its observers.
    pub(crate) fn relayed_status(&self) -> FailoverStatus {
        let status = FailoverStatus::with_timeout(self.failover_timeout_ms());
        let is_isolated = self.silence.is_some_and(SilenceTimer::is_isolated);
        FailoverStatus { is_isolated, skipped_epochs: self.skipped_epochs, ..status }
    }

    /// When the link's next timer is due, once the learner is synchronized.
    pub(crate) fn next_timer_ms(&self) -> i64 {
        self.silence.map_or(self.due_ms, |timer| timer.due_ms().min(self.due_ms))
    }
}

/// Proposals that still need an ACK, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct PendingAcks(VecDeque<Zxid>);

impl PendingAcks {
    pub(crate) fn add(&mut self, proposal: Zxid) {
        self.0.push_back(proposal);
    }

    /// Drops the proposals up to `upto`, which the ACK of NEWLEADER covers.
    pub(crate) fn drop_upto(&mut self, upto: Zxid) {
        while self.0.pop_front_if(|proposal| *proposal <= upto).is_some() {}
    }

    /// Acknowledges the proposals that are durable.
    pub(crate) fn send_durable<P: Clone>(
        &mut self,
        link: &LeaderLink,
        history: &History<P>,
        ctx: &mut Context<'_, P>,
    ) {
        let count = self.0.iter().take_while(|proposal| **proposal <= history.persisted()).count();

        // Java counts the ACKs of each proposal. Every leader that knows ids takes the last for all.
        let implied = if link.knows_ids { count.saturating_sub(1) } else { 0 };
        let last = history.last();
        for proposal in self.0.drain(..count).skip(implied) {
            assert!(proposal <= last, "ACK of {proposal}, but the log ends at {last}");
            ctx.send(link.leader, Packet::Ack(proposal));
        }
    }
}

/// Logs a proposal, unless the log already has it (a case that the ZAB paper omits).
pub(crate) fn log_proposal<P: Clone>(
    zxid: Zxid,
    txn: P,
    history: &mut History<P>,
    ctx: &mut Context<'_, P>,
) -> Result<(), LeaderLostReason> {
    if history.contains(zxid) {
        return Ok(());
    }
    if !history.continues_with(zxid) {
        return Err(LeaderLostReason::ProtocolViolation);
    }

    history.push(zxid, txn.clone());
    ctx.effects.push_back(Effect::Append(history.position(zxid), txn));
    Ok(())
}

/// Commits the transactions up to `upto`, and requests that they be applied.
pub(crate) fn commit_upto<P: Clone>(
    upto: Zxid,
    history: &mut History<P>,
    ctx: &mut Context<'_, P>,
) -> Result<(), LeaderLostReason> {
    if upto > history.last() {
        return Err(LeaderLostReason::ProtocolViolation);
    }

    if upto > history.committed() {
        history.commit(upto);
        ctx.effects.push_back(Effect::Commit(upto));
    }
    Ok(())
}

/// Activates the pending configuration if `committed` covers it. `successor` is the leader that a
/// COMMITANDACTIVATE or INFORMANDACTIVATE names.
pub(crate) fn activate_upto<P>(
    committed: Zxid,
    successor: Option<ServerId>,
    link: &LeaderLink,
    ctx: &mut Context<'_, P>,
) -> Result<(), LeaderLostReason> {
    let is_activated = ctx.activate_upto(committed);
    let has_named_leader = successor.is_some() && ctx.config.is_dynamic();
    if !is_activated && !has_named_leader {
        return Ok(());
    }

    check_role(successor.unwrap_or(link.elected), link, ctx)
}

/// Ends the link unless the committed configuration leaves this server's role as it is, and
/// `leader` is the link's leader.
pub(crate) fn check_role<P>(
    leader: ServerId,
    link: &LeaderLink,
    ctx: &Context<'_, P>,
) -> Result<(), LeaderLostReason> {
    let is_same = leader == link.elected && ctx.config.is_observer(ctx.me) == link.is_observer;
    if is_same { Ok(()) } else { Err(LeaderLostReason::Reconfigured(leader)) }
}

/// Ends the link unless this server may follow its leader, whose report is `None` if it knows no ids.
pub(crate) fn check_identity<P: Clone>(
    report: Option<&IdentityReport>,
    link: &LeaderLink,
    history: &History<P>,
    ctx: &mut Context<'_, P>,
) -> Result<(), LeaderLostReason> {
    if ctx.may_follow(report, history.last()) {
        return Ok(());
    }

    ctx.report_foreign(link.leader, report, true);
    Err(LeaderLostReason::ForeignEnsemble)
}

/// Like [`check_identity`], for a leader that has admitted this server. Clients may since have
/// deleted all znodes, so a blank tree is no reason to leave.
pub(crate) fn check_changed_identity<P: Clone>(
    report: &IdentityReport,
    link: &LeaderLink,
    history: &History<P>,
    ctx: &mut Context<'_, P>,
) -> Result<(), LeaderLostReason> {
    check_identity(Some(&IdentityReport { is_blank: false, ..report.clone() }), link, history, ctx)
}

/// Stores the leader's identity.
pub(crate) fn adopt_identity<P: Clone>(
    report: &IdentityReport,
    link: &LeaderLink,
    history: &History<P>,
    ctx: &mut Context<'_, P>,
) -> Result<(), LeaderLostReason> {
    check_changed_identity(report, link, history, ctx)?;
    ctx.change_identity(|state| state.follow(report, history.last()));
    Ok(())
}

/// Ends the link if a change gives this server a vote in an epoch older than its `acceptedEpoch`.
/// Only a server without a vote may take part in such an epoch.
pub(crate) fn check_accepted_epoch<P>(
    link: &LeaderLink,
    ctx: &Context<'_, P>,
) -> Result<(), LeaderLostReason> {
    let is_old = ctx.config.is_dynamic() && ctx.is_voter() && link.epoch < ctx.epochs.accepted();
    if is_old { Err(LeaderLostReason::OldEpoch(link.epoch)) } else { Ok(()) }
}
