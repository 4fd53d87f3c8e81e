//! Builds the reply to one of Keeper's writes from its request and the results of its records.
//!
//! It needs nothing else from the leader, so it is also right for a transaction that the member
//! learns of from the next one.

use alloc::vec::Vec;

use base::Zxid;
use tree::Outcome;
use wire::{
    Limits, MultiHeader, MultiResult, OpCode, Record, ReplyHeader, WriteRequest, write_reply,
};

use crate::client::queue::{PendingRequest, RequestMeta};
use crate::client::reply::{error_of, write_part};
use crate::client::sink::Sink;
use crate::client::table::Connection;

impl Connection {
    /// Answers `write`, which has left the queue.
    #[inline(never)]
    pub(crate) fn reply_as_keeper(
        &self,
        sink: &mut dyn Sink,
        meta: RequestMeta,
        write: Option<PendingRequest>,
        zxid: Zxid,
        outcome: &Outcome<'_>,
    ) {
        let body =
            write.as_ref().and_then(PendingRequest::kept_body).expect("Keeper's writes are kept");
        let request = WriteRequest::decode(meta.op, body, Limits::new(u32::MAX, 0));
        let request = request.expect("the write was decoded before it started");

        let mut err = 0;
        self.append_reply(sink, &mut |out| {
            err = write_outcome(out, meta.xid, zxid, &request, outcome)
        });
        self.complete(sink, meta, zxid, err);
    }
}

/// Appends the reply, and returns the error code in its header.
fn write_outcome(
    out: &mut Vec<u8>,
    xid: i32,
    zxid: Zxid,
    request: &WriteRequest<'_>,
    outcome: &Outcome<'_>,
) -> i32 {
    let records = if let Outcome::Multi(records) = outcome { &records[..] } else { &[] };
    let is_multi = matches!(request, WriteRequest::Multi(_));
    let err = error_of(records.last().filter(|_| !is_multi).unwrap_or(outcome));

    write_reply(out, ReplyHeader { xid, zxid, err }, |out| match (err, is_multi) {
        (0, true) => write_results(out, request.parts(), records),
        (0, false) => write_body(out, request),
        _ => {}
    });
    err
}

fn write_results(out: &mut Vec<u8>, parts: &[WriteRequest<'_>], records: &[Outcome<'_>]) {
    if matches!(records.last(), Some(Outcome::Failed(_))) {
        // Any extra records precede the failed operation, and all results up to it are equal.
        let extra = records.len().saturating_sub(parts.len());
        for record in &records[extra..] {
            write_part(out, record);
        }
        MultiResult::write_end(out);
        return;
    }

    let mut records = records.iter();
    for part in parts {
        // A removeRecursive has any number of records, which end with a check. Others have one.
        let op = part.op();
        let last = records.find(|it| op != OpCode::RemoveRecursive || **it == Outcome::Checked);
        if op.is_keeper() {
            MultiHeader { op: op.code(), done: false, err: 0 }.write(out);
            write_body(out, part);
        } else if let Some(record) = last {
            write_part(out, record);
        }
    }
    MultiResult::write_end(out);
}

fn write_body(out: &mut Vec<u8>, write: &WriteRequest<'_>) {
    if let Some(create) = write.as_create() {
        create.path.write(out);
    }
}
