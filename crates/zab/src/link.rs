//! What all have in common who learn from a leader: on their way to it, as followers and as observers.

use alloc::collections::VecDeque;

use base::{ServerId, Zxid};

use crate::history::History;
use crate::packet::Packet;
use crate::peer::{Context, Effect};

/// Why a server does not learn from its leader any more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum LeaderLostReason {
    /// Nothing was heard in time.
    Timeout,
    /// The connection ended, or never came about.
    Disconnected,
    /// It wants to lead an epoch that is over.
    OldEpoch(i64),
    /// It takes back so much that nothing is left to go on from: this server turns to it once more, and asks for everything.
    NeedsSnapshot,
    /// This server holds history that the confirmed leader, whose own ends at this zxid, lacks.
    /// It is quarantined: it neither votes nor follows until an operator intervenes.
    Ahead(Zxid),
    /// It has told this server to replace its tree: see [`Input::Resync`](crate::Input::Resync).
    Resync,
    /// The leader's DIFF skips a transaction, as Java's can before 3.9.4 (ZOOKEEPER-4925). The next
    /// attempt asks for a snapshot.
    Gap,
    /// It said what no leader says now.
    ProtocolViolation,
}

/// A server's side of its link to a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct LeaderLink {
    pub(crate) leader: ServerId,
    /// The epoch that it leads; 0 until it has said so.
    pub(crate) epoch: i64,
    /// When it has been silent for too long, in milliseconds.
    pub(crate) due_ms: i64,
}

/// Proposals that a leader waits to have acknowledged, each by itself, in their order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct PendingAcks(VecDeque<Zxid>);

impl PendingAcks {
    pub(crate) fn add(&mut self, proposal: Zxid) {
        self.0.push_back(proposal);
    }

    /// These are part of a history, which is acknowledged as a whole.
    pub(crate) fn drop_upto(&mut self, upto: Zxid) {
        while self.0.pop_front_if(|proposal| *proposal <= upto).is_some() {}
    }

    /// Tells the leader of each one that is `durable`.
    pub(crate) fn send_upto<P>(&mut self, durable: Zxid, to: ServerId, ctx: &mut Context<'_, P>) {
        while let Some(proposal) = self.0.pop_front_if(|proposal| *proposal <= durable) {
            ctx.send(to, Packet::Ack(proposal));
        }
    }
}

/// Logs what a leader proposes, unless it is there already (Zab's paper forgets that it may be).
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

/// Has everything applied up to what a leader has committed.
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
