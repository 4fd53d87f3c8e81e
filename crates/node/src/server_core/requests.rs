//! Starts client requests: as a transaction, a forwarded request or a queued read.

use base::mutant;
use wire::{DecodeError, ErrorCode, OpCode, WriteRequest};

use super::{Context, ServerCore};
use crate::client::{
    Admission, ClientInput, ClientRequest, ClientWrite, Connections, KeptWrite, PendingRequest,
    RequestMeta, refused_multi,
};
use crate::intake::{Ready, Refusal, Surroundings, is_read};
use crate::primary::Caller;

fn surroundings<'a>(connections: &'a Connections, cx: &'a mut Context<'_>) -> Surroundings<'a> {
    Surroundings { connections, tree: &cx.replica.tree, sink: cx.sink, now_ms: cx.now.mono_ms }
}

impl ServerCore {
    pub(super) fn handle_client_input(&mut self, cx: &mut Context<'_>, input: ClientInput) {
        match self.intake.offer(input, &mut surroundings(&self.connections, cx)) {
            Some(ready) => self.start(cx, ready),
            None => self.start_ready(cx),
        }
    }

    /// True if [`ServerCore::start_waiting`] may have work after a commit.
    #[must_use]
    pub fn has_waiting(&self) -> bool {
        self.intake.awaits_room()
    }

    /// Starts the waiting inputs for which there is room by now. Call it after
    /// [`ServerCore::apply`].
    pub fn start_waiting(&mut self, cx: &mut Context<'_>) {
        self.intake.reconsider(cx.now.mono_ms);
        self.start_ready(cx);
    }

    /// Sets whether so much waits for this server's disk that writes must wait for it.
    pub fn set_log_behind(&mut self, is_behind: bool) {
        self.intake.is_log_behind = is_behind;
        if let Some(member) = self.replication.member_mut() {
            member.peer.set_log_behind(is_behind);
        }
    }

    fn start_ready(&mut self, cx: &mut Context<'_>) {
        while let Some(ready) = self.intake.take_ready(&mut surroundings(&self.connections, cx)) {
            self.start(cx, ready);
        }
    }

    #[inline]
    fn start(&mut self, cx: &mut Context<'_>, ready: Ready) {
        let cost = ready.bulk_cost;
        if cost == 0 {
            return self.dispatch(cx, ready);
        }

        let is_read = is_read(&ready.input);
        let before = self.connections.bulk_cost();
        self.dispatch(cx, ready);
        let in_flight = self.connections.bulk_cost().saturating_sub(before);
        self.intake.record_bulk(cost, in_flight, is_read, cx.now.mono_ms);
    }

    fn dispatch(&mut self, cx: &mut Context<'_>, Ready { input, refusal, bulk_cost }: Ready) {
        // The connection closes with a dropped request, so that no later one runs without it.
        if refusal == Some(Refusal::Stale) {
            return self.close_connection(cx, input.conn());
        }

        match input {
            ClientInput::Connected { state, identities, handshake } => {
                let read_only = handshake.read_only.map(|_| self.role.is_read_only());
                let conn = state.id;
                self.connections.open(state, identities, read_only);
                self.handle_handshake(cx, conn, &handshake);
            }
            ClientInput::Authenticated { conn, identities } => {
                if let Some((connection, _)) = self.connections.get_mut(conn) {
                    connection.identities = identities;
                    // Nothing is sent, but the task may be paused until the gate opens.
                    connection.append_reply(cx.sink, &mut |_| {});
                }
            }
            ClientInput::Requested { conn, xid, op, body, received_ms, reserved_bytes, .. } => {
                let queued_ms = u32::try_from(cx.now.mono_ms - received_ms).unwrap_or(0);
                let bulk_cost = bulk_cost.try_into().unwrap_or(u16::MAX);
                let meta = RequestMeta {
                    xid,
                    op,
                    bytes: body.len(),
                    bulk_cost,
                    received_ms,
                    queued_ms,
                    reserved_bytes,
                };
                let request = ClientRequest { conn, meta, body };
                self.handle_request(cx, request, refusal);
            }
            ClientInput::Disconnected { conn } => {
                self.remove_connection(cx, conn);
                cx.sink.on_disconnected(conn);
            }
        }
    }

    fn handle_request(
        &mut self,
        cx: &mut Context<'_>,
        request: ClientRequest,
        refusal: Option<Refusal>,
    ) {
        let Some(connection) = self.connections.get(request.conn) else { return };
        let session = connection.session;

        // A closing session's requests are dropped, and its gate stays closed. No later request is
        // answered before the connection closes. A new leader has loaded its sessions from the
        // tree, so only the queue tells of a closeSession that is still held.
        let is_accepted = self.sessions.is_alive(session) && !connection.requests.closes_session();
        mutant!(ClosingSessionCreates, let is_accepted = self.sessions.get(session).is_some());
        if !is_accepted {
            return;
        }

        // A deferred read must not see this write, so it cannot wait for its client any longer.
        let meta = request.meta;
        if meta.op.is_write() && connection.requests.has_ready() {
            self.answer_deferred_reads(cx, request.conn);
        }

        if refusal == Some(Refusal::TooLate) {
            self.reject_request(cx, &request, ErrorCode::ThrottledOp);
        } else if refusal == Some(Refusal::LacksMemory) {
            cx.sink.on_admission(Admission::LacksMemory, 0);
            self.refuse_write(cx, &request, ErrorCode::OperationTimeout);
        } else if let Some(answer) = self.handle_local_request(cx, session, &request) {
            self.queue_answer(cx, &request, answer);
        } else if meta.op == OpCode::Sync && self.replication.member().is_some() {
            // Only a member can lag. On a standalone server, a `sync` is an ordinary read.
            self.start_sync(request);
        } else if meta.op == OpCode::Admin {
            let answer = self.handle_admin_request(cx, &request);
            self.queue_answer(cx, &request, answer);
        } else if meta.op.is_write() {
            self.handle_write(cx, &request);
        } else {
            self.start_read(cx, request);
        }
    }

    #[inline]
    fn handle_write(&mut self, cx: &mut Context<'_>, request: &ClientRequest) {
        let op = request.meta.op;
        match WriteRequest::decode(op, &request.body, self.settings.limits) {
            // As in Java, an undecodable multi consumes a zxid. Other writes do not (C-011).
            Err(error) if op != OpCode::Multi || error == DecodeError::NullAcl => {
                self.reject_request(cx, request, ErrorCode::MarshallingError);
            }
            Ok(write)
                if self.settings.keeper_extensions && self.breaks_keeper_rules(cx, &write) =>
            {
                self.refuse_write(cx, request, ErrorCode::BadArguments);
            }
            write => self.start_write(cx, request, write.as_ref().ok(), None),
        }
    }

    /// Fails a request with an error in the reply's header.
    fn reject_request(&mut self, cx: &mut Context<'_>, request: &ClientRequest, code: ErrorCode) {
        self.queue_answer(cx, request, PendingRequest::Rejected(request.meta, code));
    }

    /// Answers a request without a transaction, after the connection's earlier requests.
    fn queue_answer(
        &mut self,
        cx: &mut Context<'_>,
        request: &ClientRequest,
        answer: PendingRequest,
    ) {
        if request.meta.op.is_write() && matches!(answer, PendingRequest::Rejected(..)) {
            self.report_rejected(cx, request);
        }

        self.connections.enqueue(request.conn, answer);
        self.drain_requests(cx, request.conn);
    }

    /// Fails a write that Java would execute.
    #[cold]
    fn refuse_write(&mut self, cx: &mut Context<'_>, request: &ClientRequest, code: ErrorCode) {
        self.report_rejected(cx, request);
        let pending =
            match refused_multi(request.meta.op, &request.body, self.settings.limits, code) {
                Some(results) => {
                    cx.sink.on_multi_failed(request.conn, code.code());
                    PendingRequest::Answered(request.meta, results.into())
                }
                None => PendingRequest::Rejected(request.meta, code),
            };

        self.connections.enqueue(request.conn, pending);
        self.drain_requests(cx, request.conn);
    }

    fn report_rejected(&self, cx: &mut Context<'_>, request: &ClientRequest) {
        let Some(connection) = self.connections.get(request.conn) else { return };
        let session = connection.session;
        let identities = &connection.identities;

        let RequestMeta { xid, op, .. } = request.meta;
        let write = WriteRequest::decode(op, &request.body, self.settings.limits).ok();
        let request = write.as_ref();
        cx.sink.on_write_rejected(&ClientWrite { session, identities, xid, op, request });
    }

    /// Prepares a write, forwards it to the leader, or holds it until there is one. `kept` is set if
    /// the write has been started before.
    pub(super) fn start_write(
        &mut self,
        cx: &mut Context<'_>,
        request: &ClientRequest,
        write: Option<&WriteRequest<'_>>,
        mut kept: Option<KeptWrite>,
    ) {
        let meta = request.meta;
        if meta.op.is_keeper() {
            self.check_keeper_write(cx, request.conn);
        }

        // A create2 is logged as a create, which ZooKeeper 3.4 can read. The other newer writes
        // have no such form, so they fail while a member runs that version (C-221).
        let may_have_create2 = matches!(meta.op, OpCode::Create2 | OpCode::Multi);
        let plain = write.filter(|_| may_have_create2).and_then(WriteRequest::without_create2);
        let logged = plain.as_ref().or(write);
        let has_member_on_3_4 = self.replication.has_member_on_3_4();
        if has_member_on_3_4 && logged.is_some_and(WriteRequest::is_after_3_4) {
            return self.reject_request(cx, request, ErrorCode::Unimplemented);
        }

        // Invalid UTF-8 grows when it is encoded again, and a leader disconnects a learner whose
        // packet is too long.
        let is_forwarded = self.role.preparer().is_none();
        let replaced = plain.as_ref().filter(|_| is_forwarded).map(|it| request.replaced_by(it));
        let bytes_max = request.body.len().max(self.settings.limits.frame_bytes_max as usize);
        if replaced.as_ref().is_some_and(|it| it.body.len() > bytes_max) {
            return self.refuse_write(cx, request, ErrorCode::BadArguments);
        }

        let Some((connection, totals)) = self.connections.get_mut(request.conn) else { return };
        let session = connection.session;
        if kept.is_none() {
            let RequestMeta { xid, op, .. } = meta;
            let identities = &connection.identities;
            cx.sink.on_write_started(&ClientWrite { session, identities, xid, op, request: write });

            // With fast failover, the next leader may need the write. The reply to one of Keeper's,
            // or to a multi with a create2, is built from the request.
            let has_create2 = plain.is_some() && op == OpCode::Multi;
            if !self.failover.is_off() || op.is_keeper() || has_create2 {
                let identities = identities.clone();
                kept = Some(KeptWrite { body: request.body.clone(), identities, has_create2 });
            }
        }

        // A held close ends with its connection, and a leader expires no session that is closing.
        let may_be_dropped = connection.is_held() && self.role.preparer().is_some();
        if meta.op == OpCode::CloseSession && !may_be_dropped {
            self.sessions.set_closing(session);
        }
        if connection.is_held()
            && let Some(kept) = kept.take()
        {
            connection.requests.push(PendingRequest::Held(meta, kept), totals);
            return;
        }

        // A write that is started again must not gain the rights of a later authentication.
        let identities = kept.as_ref().map_or(&connection.identities, |kept| &kept.identities);
        let Some(preparer) = self.role.preparer_mut() else {
            let identities = identities.clone();
            connection.requests.push(PendingRequest::Forwarded(meta, kept), totals);
            return self.forward(session, identities, replaced.as_ref().unwrap_or(request));
        };

        preparer.limit_entries(&self.settings.rules, has_member_on_3_4);
        if let Some(WriteRequest::Reconfig(reconfig)) = write {
            let identities = &identities.to_vec();
            connection.requests.push(PendingRequest::Write(meta, kept), totals);
            let caller = Caller { session, cxid: meta.xid, identities };
            return self.start_reconfig(cx, caller, reconfig);
        }

        let caller = Caller { session, cxid: meta.xid, identities };
        preparer.prepare_request(&cx.replica.tree, cx.now, caller, logged);
        connection.requests.push(PendingRequest::Write(meta, kept), totals);
        if let Some(path) = preparer.overlay.take_exceeded_quota() {
            cx.sink.on_quota_exceeded(&path);
        }
    }
}
