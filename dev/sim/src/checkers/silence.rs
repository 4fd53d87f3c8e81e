//! Checks that no wait keeps the session of a silent client alive.
//!
//! - `silence`: a session ends in bounded time after its client's last bytes have arrived. The run
//!   must have no election, which would restart the timeouts.

use std::collections::BTreeMap;

use base::SessionId;
use tree::Tree;

use super::Violation;
use crate::plan::Plan;
use crate::plan::fault::Fault;
use crate::plan::waits::SILENCE_US_MAX;

pub(crate) struct SilenceChecker {
    has_slow_disk: bool,
    /// When each session's client was last known to run.
    active_us: BTreeMap<SessionId, u64>,
}

impl SilenceChecker {
    pub(crate) fn new(plan: &Plan) -> SilenceChecker {
        SilenceChecker {
            has_slow_disk: plan.faults.iter().any(|it| matches!(it.1, Fault::SlowDisk { .. })),
            active_us: BTreeMap::new(),
        }
    }

    /// A slow disk can take longer than the bound for the writes that a client has really sent.
    /// The bound then counts from the last of them.
    pub(crate) fn on_write(&mut self, session: SessionId, at_us: u64) {
        if self.has_slow_disk {
            self.on_activity(session, at_us);
        }
    }

    pub(crate) fn on_activity(&mut self, session: SessionId, at_us: u64) {
        let known_us = self.active_us.entry(session).or_default();
        *known_us = at_us.max(*known_us);
    }

    pub(crate) fn check(&mut self, tree: &Tree, now_us: u64) -> Result<(), Violation> {
        for (session, _) in tree.sessions() {
            let silent_us = now_us - *self.active_us.entry(session).or_insert(now_us);
            if silent_us > SILENCE_US_MAX {
                let what = format!("has {session}, whose client is silent for {silent_us} us");
                return Err(Violation::new("silence", what));
            }
        }
        Ok(())
    }
}
