//! Adapts requests to ZooKeeper 3.4.
//!
//! No handshake tells the version. A server answers an unknown operation out of order, and closes
//! the connection. So the first request of a connection that 3.4 lacks is a *trial*.
//!
//! # Invariant
//! A trial is the only request in flight, so it can be repeated without overtaking another.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use wire::{ErrorCode, Limits, OpCode, ReplyHeader, WriteRequest};

use super::Session;
use crate::effect::Effect;
use crate::request::{Outcome, Reply, Request, RequestId};

/// What is known about the versions of the servers.
#[derive(Debug, Default)]
pub(super) struct Versions {
    is_enabled: bool,
    /// The servers that run ZooKeeper 3.4.
    old: BTreeSet<usize>,
    /// True once a trial has succeeded on this connection.
    is_recent: bool,
    trial: Option<Request>,
}

impl Versions {
    pub(super) fn forget_connection(&mut self) {
        self.is_recent = false;
        self.trial = None;
    }
}

fn decode(request: &Request) -> Option<WriteRequest<'_>> {
    WriteRequest::decode(request.op, &request.body, Limits::new(u32::MAX, 0)).ok()
}

fn is_after_3_4(request: &Request) -> bool {
    request.op.is_after_3_4()
        || request.op == OpCode::Multi && decode(request).is_some_and(|it| it.is_after_3_4())
}

impl Session {
    /// Sends a create in place of each create2 to ZooKeeper 3.4, whose reply then has no stat, and
    /// refuses what else that version lacks.
    pub fn adapt_to_old_servers(&mut self) {
        self.versions.is_enabled = true;
    }

    /// Sends the waiting requests, as far as no trial holds them back. A close waits for nothing.
    pub(super) fn send_waiting(&mut self, now_ms: i64) {
        while let Some((_, next, _)) = self.requests.waiting.front() {
            let versions = &mut self.versions;
            let is_newer = versions.is_enabled && !versions.is_recent && is_after_3_4(next);
            let is_lacking = is_newer && versions.old.contains(&self.conn.server);
            if (versions.trial.is_some() || is_newer && !is_lacking) && !self.is_closing {
                if !self.requests.sent.is_empty() {
                    return;
                }
                versions.trial = Some(next.clone());
            }

            let Some((id, request, _)) = self.requests.waiting.pop_front() else { return };
            match is_lacking {
                true => self.send_to_old_server(now_ms, id, request),
                false => self.send_request(now_ms, Some(id), request),
            }
        }
    }

    fn send_to_old_server(&mut self, now_ms: i64, id: RequestId, request: Request) {
        let plain = decode(&request).and_then(|write| write.without_create2());
        let mut body = Vec::new();
        if let Some(plain) = plain.filter(|plain| !plain.is_after_3_4()) {
            plain.write(&mut body);
            let watching = request.watching.clone();
            return self.send_request(now_ms, Some(id), Request { op: plain.op(), body, watching });
        }
        // The server keeps such a watch until it fires, and its event is dropped.
        self.forget_removed(&request.watching);
        let reply = Reply { zxid: self.zxid, err: ErrorCode::Unimplemented.code(), body };
        self.effects.push_back(Effect::Done(id, Outcome::Answered(reply)));
    }

    /// Handles the reply to a trial that has failed. Returns false for any other reply.
    pub(super) fn end_trial(&mut self, now_ms: i64, id: RequestId, header: ReplyHeader) -> bool {
        let Some(request) = self.versions.trial.take() else { return false };

        // A refusal of a known operation has a zxid.
        let is_unknown = header.err == ErrorCode::Unimplemented.code() && header.zxid.0 < 0;
        let is_undecodable =
            request.op == OpCode::Multi && header.err == ErrorCode::MarshallingError.code();
        if !is_unknown && !is_undecodable {
            self.versions.is_recent = true;
            return false;
        }

        // The operations from createTTL on may also be unknown to later versions.
        if request.op.code() < OpCode::CreateTtl.code() {
            self.versions.old.insert(self.conn.server);
            let until_ms = now_ms.saturating_add(self.settings.connect_timeout_ms);
            self.requests.waiting.push_front((id, request, until_ms));
        } else {
            let reply = Reply { zxid: header.zxid, err: header.err, body: Vec::new() };
            self.effects.push_back(Effect::Done(id, Outcome::Answered(reply)));
        }

        if is_unknown {
            self.servers.prefer(self.conn.server);
            self.disconnect(now_ms);
        }
        true
    }
}
