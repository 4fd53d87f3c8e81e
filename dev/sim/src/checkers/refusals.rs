//! Recognizes the replies to requests that a member has refused by itself.
//!
//! - `refusal`: a write that is refused is not executed.

use std::collections::{BTreeMap, HashMap};

use session::{Outcome, Reply};
use wire::{ErrorCode, Limits, MultiResult, Reader, read_results};

use super::Violation;
use crate::history::operation::Operation;
use crate::history::{History, SessionEvent};

/// True if the reply says that the request was not executed, so that it may have no transaction.
pub(super) fn is_refusal(history: &History, operation: &Operation, reply: &Reply) -> bool {
    let is_refused_with = |code: ErrorCode| match operation {
        Operation::Multi(_) | Operation::MultiRead(_) if reply.err == 0 => {
            let results = read_results(&mut Reader::new(&reply.body, Limits::default()));
            let is_refused = |result: &MultiResult<'_>| *result == MultiResult::Error(code.code());
            results.is_ok_and(|all| !all.is_empty() && all.iter().all(is_refused))
        }
        _ => reply.err == code.code(),
    };

    // A client cannot tell the `NoAuth` of a limit from that of an ACL.
    let codes = [ErrorCode::OperationTimeout, ErrorCode::NoAuth];
    reply.err == ErrorCode::EphemeralOnLocalSession.code()
        || history.has_refusals && codes.into_iter().any(is_refused_with)
}

/// `written` has the zxid of each value in the log.
pub(super) fn check(history: &History, written: &HashMap<&[u8], i64>) -> Result<(), Violation> {
    for session in &history.sessions {
        let mut pending = BTreeMap::new();
        for (_, event) in &session.events {
            match event {
                SessionEvent::Requested(request_id, operation) => {
                    pending.insert(request_id, operation);
                }
                SessionEvent::Completed(request_id, Outcome::Answered(reply)) => {
                    let operation = pending.remove(request_id);
                    if let Some(operation) = operation.filter(|it| is_refusal(history, it, reply))
                        && let Some(zxid) =
                            operation.data().and_then(|it| written.get(it.as_bytes()))
                    {
                        let what = format!("{operation} is refused, but applied at {zxid:#x}");
                        return Err(Violation::new("refusal", what));
                    }
                }
                _ => {}
            }
        }
    }
    Ok(())
}
