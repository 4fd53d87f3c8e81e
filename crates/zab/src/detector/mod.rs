//! The failure detector of fast failover. It notices a silent leader by frequent heartbeats,
//! instead of after `syncLimit`. `docs/internals/failover.md` has an overview.
//!
//! # Invariant
//! Each part receives observations and returns verdicts. It has no access to the epochs, the
//! history or the effect queue, so a wrong verdict ends a role too early or too late, and costs
//! only time.

mod disk;
mod heartbeat;
mod join;
mod lag;
mod pre_votes;
mod silence;
mod stall;
mod support;
mod timeout;

use base::ServerId;

use self::disk::DiskMonitor;
pub(crate) use self::heartbeat::{Heartbeat, is_learner_unheard};
pub(crate) use self::join::JoinVerdict;
use self::join::JoinWatch;
pub(crate) use self::lag::LagWatch;
use self::pre_votes::PreVotes;
pub(crate) use self::pre_votes::Stance;
pub(crate) use self::silence::SilenceTimer;
use self::stall::StallPolicy;
pub(crate) use self::stall::stall_threshold_ms;
use self::support::Support;
use self::timeout::AdaptiveTimeout;

/// The number of heartbeat intervals in the failover timeout.
const HEARTBEATS: i64 = 6;

fn heartbeat_interval_ms(timeout_ms: i64) -> i64 {
    (timeout_ms / HEARTBEATS).max(1)
}

/// The parts that outlast a role. A leader also has a [`Heartbeat`], and a learner a
/// [`SilenceTimer`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Detector {
    pub(crate) support: Support,
    pub(crate) timeout: AdaptiveTimeout,
    pub(crate) pre_votes: PreVotes,
    pub(crate) join: JoinWatch,
    pub(crate) stall: StallPolicy,
    pub(crate) disk: DiskMonitor,
}

impl Detector {
    /// Records the end of a role that had this failover timeout.
    pub(crate) fn end_role(&mut self, timeout_ms: Option<i64>, had_leader: bool, now_ms: i64) {
        self.pre_votes = PreVotes::default();
        self.timeout.end_role(timeout_ms, had_leader);
        if had_leader {
            self.stall.record_served();
            self.join.record_served(now_ms);
        }
    }

    /// Forgets what a server that is now unreachable has reported.
    pub(crate) fn forget(&mut self, server: ServerId) {
        self.pre_votes.forget(server);
        self.stall.forget(server);
    }

    /// When the next timer of these parts is due.
    pub(crate) fn due_ms(&self) -> Option<i64> {
        self.disk.due_ms().into_iter().chain(self.join.due_ms()).min()
    }
}
