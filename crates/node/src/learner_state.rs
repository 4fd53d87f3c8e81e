//! What a learner has asked its leader for, on behalf of its clients.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use base::{SessionId, Zxid};
use tree::ConnId;
use wire::SessionTouch;

/// A client that comes with a session which it has already. It is served once its leader knows that session, and this server
/// has applied whatever was asked for through the client's last connection.
pub(crate) struct Revalidation {
    pub(crate) conn: ConnId,
    pub(crate) session: SessionId,
    pub(crate) timeout_ms: i32,
    /// The newest state that the client has seen.
    pub(crate) last_zxid_seen: Zxid,
    /// What the leader says of the session.
    pub(crate) is_valid: Option<bool>,
}

/// Who waits for an answer to a sync.
pub(crate) enum LearnerSyncWaiter {
    Client(ConnId),
    Revalidation(Revalidation),
}

#[derive(Default)]
pub(crate) struct LearnerState {
    /// Oldest first: the leader answers in order.
    pub(crate) syncs: VecDeque<LearnerSyncWaiter>,
    /// Sessions that were heard of, for the next answer to the leader.
    pub(crate) touched: Vec<SessionTouch>,
    /// When the last was prepared.
    pub(crate) touched_ms: i64,
}

/// How many sessions one answer names: leaders take no longer ones.
const TOUCHED_MAX: usize = 170_000;

impl LearnerState {
    /// Whether the next answer has no room for more: who was heard of since is looked for later.
    pub(crate) fn is_full(&self) -> bool {
        self.touched.len() >= TOUCHED_MAX
    }

    /// Sessions that the leader is to be told of now.
    pub(crate) fn take_touched(&mut self) -> Vec<SessionTouch> {
        let rest = self.touched.split_off(self.touched.len().min(TOUCHED_MAX));
        core::mem::replace(&mut self.touched, rest)
    }

    /// The leader says whether a session is alive. It answers in order, too.
    pub(crate) fn record_validity(&mut self, session: SessionId, is_valid: bool) {
        let open = self.syncs.iter_mut().find_map(|waiter| match waiter {
            LearnerSyncWaiter::Revalidation(revalidation)
                if revalidation.session == session && revalidation.is_valid.is_none() =>
            {
                Some(revalidation)
            }
            LearnerSyncWaiter::Revalidation(_) | LearnerSyncWaiter::Client(_) => None,
        });
        if let Some(revalidation) = open {
            revalidation.is_valid = Some(is_valid);
        }
    }
}
