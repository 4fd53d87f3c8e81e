//! Checks that no two holders of a lock both get answers.
//!
//! A client trusts its session for two thirds of the timeout after its last answer. Its ephemerals
//! go to the next holder when its expiry is committed, so that must not happen earlier, and no
//! answer may follow. Only fast failover promises this, so only answers under it are recorded.

use std::collections::BTreeMap;

use base::{SessionId, Zxid};

use super::Violation;

#[derive(Default)]
pub(crate) struct LeaseChecker {
    /// When a server last sent something to each session, in microseconds.
    answered_us: BTreeMap<SessionId, u64>,
    /// The expiries that have been proposed and not yet applied, each with the session's timeout.
    proposed: BTreeMap<Zxid, (SessionId, u64)>,
    /// The transaction that has expired each session.
    expired: BTreeMap<SessionId, Zxid>,
}

impl LeaseChecker {
    /// Checks a server that sends to a session.
    pub(crate) fn on_answer(&mut self, session: SessionId, now_us: u64) -> Result<(), Violation> {
        self.answered_us.insert(session, now_us);
        match self.expired.get(&session) {
            Some(zxid) => {
                Err(Violation::new("lease", format!("answers {session}, which expired at {zxid}")))
            }
            None => Ok(()),
        }
    }

    pub(crate) fn on_expiry_proposed(&mut self, zxid: Zxid, session: SessionId, timeout_us: u64) {
        self.proposed.insert(zxid, (session, timeout_us));
    }

    /// Checks a server that applies a transaction.
    pub(crate) fn on_applied(&mut self, zxid: Zxid, now_us: u64) -> Result<(), Violation> {
        let Some((session, timeout_us)) = self.proposed.remove(&zxid) else { return Ok(()) };
        self.expired.insert(session, zxid);
        match self.answered_us.get(&session).map(|answered_us| now_us - answered_us) {
            Some(since_us) if since_us < timeout_us * 2 / 3 => {
                let what = format!("expires {session} only {since_us} us after its last answer");
                Err(Violation::new("lease", what))
            }
            _ => Ok(()),
        }
    }
}
