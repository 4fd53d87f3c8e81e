//! Checks the kind of each session.
//!
//! - `local`: a session that cannot be upgraded is never logged. Exactly its requests that would
//!   create an ephemeral are refused.
//! - `read-only`: a client gets no read-only session unless it accepts one, which only probes do.

use std::collections::BTreeSet;

use session::{Outcome, Reply, State};
use wire::{CreateMode, ErrorCode, LogEntry, Txn};

use super::Violation;
use crate::history::operation::Operation;
use crate::history::{History, SessionEvent};

fn is_refusal(reply: &Reply) -> bool {
    reply.err == ErrorCode::EphemeralOnLocalSession.code()
}

fn creates_ephemeral(operation: &Operation) -> bool {
    match operation {
        Operation::Create { mode, .. } => {
            matches!(mode, CreateMode::Ephemeral | CreateMode::EphemeralSequential)
        }
        Operation::Multi(parts) => parts.iter().any(creates_ephemeral),
        _ => false,
    }
}

pub(super) fn check(history: &History, log: &[LogEntry<'_>]) -> Result<(), Violation> {
    if history.has_only_local_sessions
        && let Some(entry) = log.iter().find(|entry| matches!(entry.txn, Txn::CreateSession(_)))
    {
        let what = format!("{} is logged at {}", entry.header.session, entry.header.zxid);
        return Err(Violation::new("local", what));
    }
    for session in &history.sessions {
        let mut forbidden = BTreeSet::new();
        for (_, event) in &session.events {
            match event {
                SessionEvent::Requested(request_id, operation)
                    if history.has_only_local_sessions && creates_ephemeral(operation) =>
                {
                    forbidden.insert(request_id);
                }
                SessionEvent::Completed(request_id, Outcome::Answered(reply))
                    if forbidden.contains(request_id) != is_refusal(reply) =>
                {
                    return Err(Violation::new("local", format!("{request_id:?} got {reply:?}")));
                }
                SessionEvent::StateChanged(State::ReadOnly(id)) => {
                    return Err(Violation::new("read-only", format!("{id} is read-only unasked")));
                }
                _ => {}
            }
        }
    }
    Ok(())
}
