//! What a script sees of a server without asking.

use std::fmt;

use base::Epoch;
use node::zab::{ElectionCause, LeaderLostReason, StepDownReason};
use node::{RestoreOutcome, ServerMode};

/// A change in the state of a server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::simulation) enum Notice {
    Serves(ServerMode, Epoch),
    Looks(ElectionCause),
    /// The servers that have a leader are of another ensemble.
    StaysOut,
    /// Fast failover closes a client's connection, for this reason.
    Abandons(&'static str),
    RestoreEnded(RestoreOutcome),
    /// The start has failed, with this recovery label or error.
    Refuses(String),
    Exits,
}

impl Notice {
    /// True if this only reports one more attempt to find a leader. Their number depends on timing.
    pub(super) fn is_retry_after(&self, previous: Option<&Notice>) -> bool {
        use LeaderLostReason::{Disconnected, Silent, Timeout};
        let Notice::Looks(cause) = self else {
            return *self == Notice::StaysOut && previous == Some(self);
        };
        let is_transient = matches!(
            cause,
            ElectionCause::LeaderLost(Disconnected | Silent | Timeout)
                | ElectionCause::SteppedDown(StepDownReason::QuorumLost)
        );
        previous == Some(self) || is_transient && !matches!(previous, Some(Notice::Serves(..)))
    }

    pub(super) fn changes_role(&self) -> bool {
        matches!(self, Notice::Serves(..) | Notice::Looks(_) | Notice::StaysOut | Notice::Exits)
    }
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Notice::Serves(ServerMode::Leading, epoch) => write!(f, "leads epoch {epoch}"),
            Notice::Serves(ServerMode::Following, epoch) => write!(f, "follows in epoch {epoch}"),
            Notice::Serves(ServerMode::Observing, epoch) => write!(f, "observes epoch {epoch}"),
            Notice::Serves(ServerMode::ReadOnly, _) => write!(f, "serves read-only clients"),
            Notice::Serves(mode, _) => write!(f, "is {mode:?}"),
            Notice::Looks(ElectionCause::LeaderLost(why)) => write!(f, "loses its leader: {why:?}"),
            Notice::Looks(ElectionCause::SteppedDown(why)) => write!(f, "steps down: {why:?}"),
            Notice::Looks(cause) => write!(f, "gives up its role: {cause:?}"),
            Notice::Abandons(reason) => write!(f, "closes a connection: {reason}"),
            Notice::RestoreEnded(outcome) => write!(f, "ends its restore: {outcome:?}"),
            Notice::Refuses(why) => write!(f, "refuses to start: {why}"),
            Notice::StaysOut => write!(f, "stays out of another ensemble"),
            Notice::Exits => write!(f, "exits"),
        }
    }
}
