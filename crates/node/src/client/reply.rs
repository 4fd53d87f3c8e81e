//! Encodes the outcomes of transactions as client replies.

use alloc::vec::Vec;

use base::Zxid;
use tree::Outcome;
use wire::{
    DataResponse, ErrorCode, Limits, MultiResult, OpCode, Record, ReplyHeader, WriteRequest,
    write_reply,
};

use super::PendingRequest;

/// The body of the reply to a multi that is not executed; `None` for any other request. Clients
/// expect a result for each operation, and no error in the header.
pub(crate) fn refused_multi(
    op: OpCode,
    body: &[u8],
    limits: Limits,
    code: ErrorCode,
) -> Option<Vec<u8>> {
    if !op.is_multi() {
        return None;
    }
    let multi = WriteRequest::decode(op, body, limits).ok()?;

    let mut results = Vec::new();
    for _ in multi.parts() {
        MultiResult::Error(code.code()).write(&mut results);
    }
    MultiResult::write_end(&mut results);
    Some(results)
}

/// The error code of a write that had this outcome.
pub(crate) fn error_of(outcome: &Outcome<'_>) -> i32 {
    match outcome {
        Outcome::Failed(code) => *code,
        Outcome::Created { .. }
        | Outcome::Deleted
        | Outcome::Set(_)
        | Outcome::Configured(..)
        | Outcome::Checked
        | Outcome::Session
        | Outcome::Multi(_) => 0,
    }
}

/// The error code of the operation that has made a multi fail. Those before it have the code 0.
#[inline]
pub(crate) fn multi_error_of(outcome: &Outcome<'_>) -> Option<i32> {
    let Outcome::Multi(parts) = outcome else { return None };
    let Some(Outcome::Failed(_)) = parts.last() else { return None };
    parts.iter().map(error_of).find(|code| *code != 0)
}

impl PendingRequest {
    /// Makes the outcome of each create2 in this write carry its stat, although it was logged as a
    /// create (C-221).
    pub(crate) fn restore_stats(&self, outcome: &mut Outcome<'_>) {
        let (PendingRequest::Write(meta, kept) | PendingRequest::Forwarded(meta, kept)) = self
        else {
            return;
        };

        let restore = |op: OpCode, outcome: &mut Outcome<'_>| {
            if let (OpCode::Create2, Outcome::Created { plain, .. }) = (op, outcome) {
                *plain = false;
            }
        };
        restore(meta.op, outcome);

        if let Outcome::Multi(outcomes) = outcome
            && let Some(kept) = kept.as_ref().filter(|kept| kept.has_create2)
            && let Ok(multi) = WriteRequest::decode(meta.op, &kept.body, Limits::new(u32::MAX, 0))
        {
            for (part, outcome) in multi.parts().iter().zip(outcomes) {
                restore(part.op(), outcome);
            }
        }
    }
}

/// Appends the reply to a write that had this outcome.
pub(crate) fn write_outcome(out: &mut Vec<u8>, xid: i32, zxid: Zxid, outcome: &Outcome<'_>) {
    let err = error_of(outcome);
    write_reply(out, ReplyHeader { xid, zxid, err }, |out| match outcome {
        Outcome::Created { path, stat, plain } => {
            path.write(out);
            if !plain {
                stat.write(out);
            }
        }
        Outcome::Set(stat) => stat.write(out),
        Outcome::Configured(data, stat) => DataResponse { data: *data, stat: *stat }.write(out),
        Outcome::Multi(parts) => {
            for part in parts {
                write_part(out, part);
            }
            MultiResult::write_end(out);
        }
        Outcome::Deleted | Outcome::Checked | Outcome::Session | Outcome::Failed(_) => {}
    });
}

pub(super) fn write_part(out: &mut Vec<u8>, part: &Outcome<'_>) {
    match part {
        Outcome::Created { path, plain: true, .. } => MultiResult::Create(path.clone()).write(out),
        Outcome::Created { path, stat, .. } => {
            MultiResult::Create2(path.clone(), *stat).write(out);
        }
        Outcome::Deleted => MultiResult::Delete.write(out),
        Outcome::Set(stat) => MultiResult::SetData(*stat).write(out),
        Outcome::Checked => MultiResult::Check.write(out),
        Outcome::Failed(code) => MultiResult::Error(*code).write(out),
        // These cannot be part of a multi.
        Outcome::Session | Outcome::Configured(..) | Outcome::Multi(_) => {}
    }
}
