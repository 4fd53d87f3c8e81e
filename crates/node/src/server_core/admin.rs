//! An operator's requests to list, trace and close sessions (C-195), and to switch their
//! passwords.
//!
//! # Invariants
//! - Only the identities of the connection decide about access. `skipACL` grants nothing.
//! - Peers see nothing but an ordinary closeSession, so the leader can be a Java server (C-196).

use alloc::vec::Vec;

use base::SessionId;
use bytes::Bytes;
use tree::ConnId;
use wire::admin::{AdminRequest, OPERATOR_CXID};
use wire::{DecodeError, ErrorCode, OpCode, Reader, Record};

use super::{Context, ServerCore};
use crate::client::{ClientRequest, ForcedClose, PendingRequest, Query};
use crate::primary::Caller;
use crate::replication::{ForwardedRequest, PeerMessage, Role};
use crate::settings::SessionAccess;
use crate::visibility::Visibility;

impl ServerCore {
    /// Executes the request at once. Its reply waits for those of earlier requests.
    #[cold]
    pub(super) fn handle_admin_request(
        &mut self,
        cx: &mut Context<'_>,
        request: &ClientRequest,
    ) -> PendingRequest {
        match self.answer_admin_request(cx, request) {
            Ok(body) => PendingRequest::Answered(request.meta, body.into()),
            Err(code) => PendingRequest::Rejected(request.meta, code),
        }
    }

    fn answer_admin_request(
        &mut self,
        cx: &mut Context<'_>,
        request: &ClientRequest,
    ) -> Result<Vec<u8>, ErrorCode> {
        let connection = self.connections.get(request.conn).ok_or(ErrorCode::ConnectionLoss)?;
        let session = connection.session;
        let identities = &connection.identities.clone();
        let access = self.settings.auth_policy.session_access(identities);

        let target = match Reader::new(&request.body, self.settings.limits).read() {
            // A close passes even without access, so that its refusal is reported below.
            Ok(AdminRequest::CloseSession { session }) => session,
            Ok(AdminRequest::SwitchPasswords { is_secret }) if access == SessionAccess::Close => {
                let mut body = Vec::new();
                self.switch_passwords(cx, is_secret).write(&mut body);
                return Ok(body);
            }
            Ok(AdminRequest::DisconnectSession { session }) if access == SessionAccess::Close => {
                return self.force_disconnect(cx, request.conn, session).map(|()| Vec::new());
            }
            Ok(AdminRequest::SwitchPasswords { .. } | AdminRequest::DisconnectSession { .. }) => {
                return Err(ErrorCode::NoAuth);
            }
            _ if access == SessionAccess::None => return Err(ErrorCode::NoAuth),
            Ok(request) => {
                let visibility = Visibility::new(&self.settings, identities);
                let query = Query { request: &request, session, identities, visibility };
                return cx.sink.answer_query(query, cx.replica, self.sessions.local());
            }
            Err(DecodeError::Unknown { .. }) => return Err(ErrorCode::Unimplemented),
            Err(_) => return Err(ErrorCode::MarshallingError),
        };

        let is_local = self.sessions.is_local(target);
        let result = match access {
            SessionAccess::None | SessionAccess::List => Err(ErrorCode::NoAuth),
            SessionAccess::Close if target == session => Err(ErrorCode::BadArguments),
            SessionAccess::Close => self.force_close(cx, target),
        };

        let close = ForcedClose { session, identities, target, is_local, result };
        cx.sink.on_forced_close(request.conn, &close);
        result.map(|()| Vec::new())
    }

    /// Closes the connection of a session, which its client can then resume.
    fn force_disconnect(
        &mut self,
        cx: &mut Context<'_>,
        by: ConnId,
        session: SessionId,
    ) -> Result<(), ErrorCode> {
        let target = self.connections.serving(session).ok_or(ErrorCode::NoNode)?;
        if target == by {
            return Err(ErrorCode::BadArguments);
        }

        cx.sink.on_forced_disconnect(by, target);
        self.close_connection(cx, target);
        Ok(())
    }

    fn force_close(&mut self, cx: &mut Context<'_>, session: SessionId) -> Result<(), ErrorCode> {
        match self.role {
            _ if self.sessions.is_local(session) => {
                self.close_connection_of(cx, session);
                self.sessions.remove(session);
            }
            Role::Looking { .. } => return Err(ErrorCode::OperationTimeout),
            _ if !cx.replica.tree.has_session(session) => return Err(ErrorCode::NoNode),
            Role::ReadOnly => return Err(ErrorCode::NotReadOnly),
            Role::Leading(..) => self.prepare_forced_close(cx, session),
            Role::Learning(_) => self.send_to_leader(PeerMessage::Request(ForwardedRequest {
                session,
                cxid: OPERATOR_CXID,
                op: OpCode::CloseSession.code(),
                body: Bytes::new(),
                identities: [].into(),
            })),
        }
        Ok(())
    }

    /// Ends a session on the primary as an expiry does. Its connection closes first: the requests
    /// of a closing session are dropped, so it must not be held for another leader.
    pub(super) fn prepare_forced_close(&mut self, cx: &mut Context<'_>, session: SessionId) {
        if self.role.preparer().is_none() || !self.sessions.can_move(session) {
            return;
        }

        self.close_connection_of(cx, session);
        self.sessions.set_closing(session);
        if let Some(preparer) = self.role.preparer_mut() {
            let caller = Caller { cxid: OPERATOR_CXID, ..Caller::server(session) };
            preparer.close_session(&cx.replica.tree, cx.now, caller);
        }

        self.revoke(session);
    }
}
