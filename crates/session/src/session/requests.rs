//! The table of pending requests.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use wire::OpCode::{self, GetAcl, GetChildren, GetChildren2, GetData};

use crate::request::{OversizedReply, Request, RequestId, Watching};

/// A request in flight.
#[derive(Debug)]
pub(super) struct Sent {
    pub(super) xid: i32,
    pub(super) op: OpCode,
    /// `None` for the session's own requests.
    pub(super) request_id: Option<RequestId>,
    pub(super) watching: Watching,
    pub(super) sent_ms: i64,
    /// The body of a read, which starts with its path. Kept to name an oversized reply.
    pub(super) read_body: Option<Vec<u8>>,
}

#[derive(Debug, Default)]
pub(super) struct Requests {
    last_xid: i32,
    /// Unsent requests with their deadlines.
    pub(super) waiting: VecDeque<(RequestId, Request, i64)>,
    pub(super) sent: VecDeque<Sent>,
    pub(super) oversized_reply: Option<OversizedReply>,
}

impl Requests {
    pub(super) fn next_xid(&mut self) -> i32 {
        // As in the Java client, xids are positive.
        self.last_xid = self.last_xid.checked_add(1).unwrap_or(1);
        self.last_xid
    }

    /// Records the request that was sent with the last xid.
    pub(super) fn record_sent(&mut self, now_ms: i64, id: Option<RequestId>, request: Request) {
        let xid = self.last_xid;
        let Request { op, body, watching } = request;
        let read_body = matches!(op, GetData | GetChildren | GetChildren2 | GetAcl).then_some(body);
        self.sent.push_back(Sent { xid, op, request_id: id, watching, sent_ms: now_ms, read_body });
    }
}
