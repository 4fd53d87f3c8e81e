//! Checks that no two holders of a lock both get answers.
//!
//! A client trusts its session for two thirds of the timeout after its last answer. Its ephemerals
//! go to the next holder when its expiry is committed, so that must not happen earlier, and no
//! answer may follow. Events are not activity: once the connection is closed, the time counts from
//! the last request before an answer. Only fast failover promises this, so only answers under it
//! are recorded.

use std::collections::BTreeMap;

use base::{SessionId, Zxid};
use node::ConnectionState;
use tree::ConnId;

use super::Violation;

/// The last output on a connection.
struct Answer {
    sent_us: u64,
    /// For how long the client had been silent then.
    idle_us: u64,
}

#[derive(Default)]
pub(crate) struct LeaseChecker {
    answers: BTreeMap<SessionId, BTreeMap<ConnId, Answer>>,
    /// The expiries that have been proposed and not yet applied, each with the session's timeout.
    proposed: BTreeMap<Zxid, (SessionId, u64)>,
    /// The transaction that has expired each session.
    expired: BTreeMap<SessionId, Zxid>,
}

impl LeaseChecker {
    /// Checks a server that sends to a session, at `mono_ms` on its own clock.
    pub(crate) fn on_answer(
        &mut self,
        state: &ConnectionState,
        mono_ms: i64,
        now_us: u64,
    ) -> Result<(), Violation> {
        let session = state.session();
        let idle_us = mono_ms.abs_diff(state.last_seen_ms()) * 1000;
        self.answers
            .entry(session)
            .or_default()
            .insert(state.id, Answer { sent_us: now_us, idle_us });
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
    pub(crate) fn on_applied(
        &mut self,
        zxid: Zxid,
        now_us: u64,
        is_open: impl Fn(ConnId) -> bool,
    ) -> Result<(), Violation> {
        let Some((session, timeout_us)) = self.proposed.remove(&zxid) else { return Ok(()) };
        self.expired.insert(session, zxid);
        let answers = self.answers.remove(&session).unwrap_or_default();
        let since_us = answers.iter().map(|(conn, answer)| {
            now_us - answer.sent_us + if is_open(*conn) { 0 } else { answer.idle_us }
        });
        match since_us.min() {
            Some(since_us) if since_us < timeout_us * 2 / 3 => {
                let what = format!("expires {session} only {since_us} us after its last answer");
                Err(Violation::new("lease", what))
            }
            _ => Ok(()),
        }
    }
}
