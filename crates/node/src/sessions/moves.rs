//! The leader's record of sessions that move, and of the fences that their handshakes wait for.
//!
//! A member could resume a session's old connection under the next leader, and repeat its writes.
//! A fence rules that out. It is complete when that member has released the session, or when the
//! transaction that records the move is committed (C-129).
//!
//! A released session needs no fence. The move of one that was not claimed in this epoch is logged,
//! but not awaited: a member closes its connections if it misses an established epoch, or loses a
//! leader that has yet to accept its claims.
//!
//! # Invariant
//! A move completes only after all fences of its session, those of earlier moves too.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use base::{ServerId, SessionId, Zxid};
use wire::{LeaseId, OpCode, TxnHeader};

use super::owners::Holder;

/// The cxid of the transaction that records a session's move to `server`. No client uses it.
pub(crate) fn move_cxid(server: ServerId) -> i32 {
    let [.., low_byte] = server.0.to_be_bytes();
    -512 + i32::from(low_byte)
}

/// True if the transaction records a move. An error transaction changes no tree, and every version
/// of ZooKeeper can replay it.
pub(crate) fn is_move(header: &TxnHeader) -> bool {
    (-512..-256).contains(&header.cxid) && header.op == OpCode::Error.code()
}

/// A handshake that waits for the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Move {
    pub(crate) to: Holder,
    pub(crate) conn: i64,
    /// The last pending transaction of the session's earlier connections.
    pub(crate) after: Zxid,
    /// The leader's last zxid when the session moved.
    pub(crate) since: Zxid,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Moves {
    /// The open fences of each session: the old lease, and the transaction that records the move.
    fences: BTreeMap<SessionId, Vec<(LeaseId, Zxid)>>,
    /// The latest handshake of each session. The connection of an earlier one is revoked.
    waiting: BTreeMap<SessionId, Move>,
}

impl Moves {
    pub(crate) fn is_empty(&self) -> bool {
        self.fences.is_empty() && self.waiting.is_empty()
    }

    pub(crate) fn add_fence(&mut self, session: SessionId, old: LeaseId, logged_at: Zxid) {
        self.fences.entry(session).or_default().push((old, logged_at));
    }

    pub(crate) fn add(&mut self, session: SessionId, handshake: Move) {
        self.waiting.insert(session, handshake);
    }

    /// Records that a member has closed its earlier connections of the session.
    pub(crate) fn record_closed(&mut self, session: SessionId, by: LeaseId) {
        if let Some(fences) = self.fences.get_mut(&session) {
            fences.retain(|(old, _)| !by.continues(*old));
        }
    }

    pub(crate) fn forget_link(&mut self, learner: ServerId) {
        self.waiting.retain(|_, handshake| handshake.to.link != Some(learner));
    }

    /// Removes the moves that are complete, given the last `applied` transaction.
    pub(crate) fn take_completed(&mut self, applied: Zxid) -> Vec<Move> {
        self.fences.retain(|_, fences| fences.iter().any(|(_, logged_at)| *logged_at > applied));

        let completed = self.waiting.extract_if(.., |session, handshake| {
            handshake.after <= applied && !self.fences.contains_key(session)
        });
        completed.map(|(_, handshake)| handshake).collect()
    }
}
