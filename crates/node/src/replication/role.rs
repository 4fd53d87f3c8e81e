//! The role in which a server serves clients. Its state ends with the epoch.

use alloc::boxed::Box;

use super::leader_state::LeaderState;
use super::learner_state::LearnerState;
use crate::primary::Preparer;

/// The role in which a server serves clients.
pub(crate) enum Role {
    /// Rejects all clients.
    Looking {
        /// When the server stopped serving, on the monotonic clock.
        since_ms: i64,
    },
    /// Serves read-only clients, after a long time without a leader.
    ReadOnly,
    /// Prepares transactions for its own clients and for the learners'. A standalone server leads a
    /// quorum of one.
    Leading(Box<Preparer>, Box<LeaderState>),
    /// Forwards writes to the leader.
    Learning(LearnerState),
}

impl Role {
    /// Changes the role. Every role begins and ends in LOOKING.
    pub(crate) fn enter(&mut self, next: Role) {
        let is_looking = |role: &Role| matches!(role, Role::Looking { .. });
        assert!(is_looking(self) || is_looking(&next), "a role begins before the last has ended");
        *self = next;
    }

    pub(crate) fn is_read_only(&self) -> bool {
        matches!(self, Role::ReadOnly)
    }

    pub(crate) fn preparer(&self) -> Option<&Preparer> {
        if let Role::Leading(preparer, _) = self { Some(preparer) } else { None }
    }

    pub(crate) fn preparer_mut(&mut self) -> Option<&mut Preparer> {
        if let Role::Leading(preparer, _) = self { Some(preparer) } else { None }
    }

    pub(crate) fn leader_mut(&mut self) -> Option<&mut LeaderState> {
        if let Role::Leading(_, leader) = self { Some(leader) } else { None }
    }

    pub(crate) fn learner_mut(&mut self) -> Option<&mut LearnerState> {
        if let Role::Learning(learner) = self { Some(learner) } else { None }
    }
}
