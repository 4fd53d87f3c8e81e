//! Keeps the directory up to date during a turn, and writes the log lines that name a client
//! (C-197). Text that a client has chosen is logged as a string field, which is escaped.

use base::{SessionId, Zxid};
use node::{ClientInput, ForcedClose, Input, PeerInput, RejectedReconfig};
use tracing::field::display;
use tree::{ConnId, Tree};
use wire::admin::OPERATOR_CXID;
use wire::{ErrorCode, Id, OpCode, TxnHeader};

use super::directory::{LastSeen, address_of};
use crate::driver::shell::DriverShell;
use crate::net::tap::CloseCause;

/// The directory is swept once in so many transactions.
const SWEEP_INTERVAL: i64 = 64;

/// A client that has left this server more than its timeout and this long ago has moved on.
const MOVED_AFTER_MS: i64 = 60_000;

/// The most that is logged of each list of a `reconfig` request.
const LIST_BYTES_MAX: usize = 512;

impl DriverShell<'_> {
    #[inline]
    pub(crate) fn track_clients(&mut self, input: &Input) {
        match input {
            Input::Client(ClientInput::Connected { state, identities, .. }) => {
                self.record_identities(state.id, identities);
            }
            Input::Client(ClientInput::Authenticated { conn, identities }) => {
                self.record_identities(*conn, identities);
                if self.is_traced {
                    self.observe_authenticated(*conn);
                }
            }
            // A local session ends without a transaction.
            Input::Client(ClientInput::Requested { conn, op: OpCode::CloseSession, .. }) => {
                self.track_client_close(*conn);
            }
            Input::Tick if self.is_traced => self.sweep_traces(None),
            Input::Persisted(end) => self.log_times.persisted.record(end.zxid, self.now.mono_ms),
            Input::Peer(PeerInput::Message(from, message)) => {
                self.sessions.handle_message(*from, message, self.now.mono_ms);
            }
            _ => {}
        }
    }

    fn track_client_close(&mut self, conn: ConnId) {
        let Some(client) = self.clients.get(&conn) else { return };
        let session = client.state.session();
        let entry = self.sessions.remove(session);

        if self.is_traced {
            // The request of a client limit looks like the client's own.
            let cause = client.tap.lock().close_cause.take();
            let error = cause.as_ref().and_then(|it| it.error);
            let detail = cause.as_ref().map_or("closed by its client", |it| &it.text);
            self.observe_ended(session, entry.map(|it| it.last_seen()).as_ref(), error, detail);
        }
    }

    fn record_identities(&self, conn: ConnId, identities: &[Id<'_>]) {
        if let Some(client) = self.clients.get(&conn) {
            *client.identities.lock() = self.sessions.describe(identities);
        }
    }

    #[inline]
    pub(crate) fn track_session_ends(&mut self, header: &TxnHeader, tree: &Tree) {
        if header.op == OpCode::CloseSession.code() {
            self.log_session_end(header.session, header.cxid);
        }
        if header.zxid.0 % SWEEP_INTERVAL == 0 {
            self.sessions.sweep(tree, self.now.mono_ms);
        }
    }

    pub(super) fn member_of(&self, seen: &LastSeen) -> Option<i64> {
        seen.member.map(|member| member.0).or(self.driver.myid())
    }

    /// Logs a session that this server expires.
    pub(crate) fn log_expiry(&mut self, session: SessionId, timeout_ms: i32) {
        let now_ms = self.now.mono_ms;
        let seen = self.sessions.remove(session).map(|entry| entry.last_seen());
        let seen = seen.as_ref();
        if self.is_traced {
            self.observe_ended(session, seen, Some(ErrorCode::SessionExpired), "expired");
        }

        tracing::info!(
            %session,
            timeout_ms,
            myid = self.driver.myid(),
            peer = seen.and_then(LastSeen::address).map(display),
            identity = seen.and_then(|seen| seen.identities.joined()),
            member = seen.and_then(|seen| self.member_of(seen)),
            // A learner reports activity some time after it.
            idle_ms = seen.map_or(0, |seen| now_ms - seen.at_ms).max(timeout_ms.into()),
            phrase = format!("Expiring session {session}, timeout of {timeout_ms}ms exceeded"),
            "session expired"
        );
    }

    /// Logs the end of a session whose client was on this server, unless the client has ended it.
    #[cold]
    fn log_session_end(&mut self, session: SessionId, cxid: i32) {
        let Some(entry) = self.sessions.remove(session) else { return };
        let seen = entry.last_seen();
        let idle_ms = self.now.mono_ms - seen.at_ms;
        let timeout_ms = i64::from(seen.timeout_ms);

        if self.is_traced && cxid == OPERATOR_CXID {
            self.observe_ended(session, Some(&seen), None, "closed by an operator");
        } else if self.is_traced && cxid == 0 {
            self.observe_ended(session, Some(&seen), Some(ErrorCode::SessionExpired), "expired");
        }

        let has_moved = seen.member.is_some() || idle_ms > timeout_ms + MOVED_AFTER_MS;
        if has_moved {
            return;
        }
        let event = match cxid {
            OPERATOR_CXID => "session closed by an operator",
            0 => "session expired; its client was on this member",
            _ => return,
        };

        let peer = seen.address().map(display);
        let identity = seen.identities.joined();
        let member = self.driver.myid();
        let idle_ms = idle_ms.max(0);
        tracing::info!(%session, timeout_ms, peer, identity, member, idle_ms, "{event}");
    }

    pub(crate) fn log_forced_close(&mut self, conn: ConnId, close: &ForcedClose<'_>) {
        let session = close.target;
        let by = self.clients.get(&conn).map(|client| display(client.peer));
        let identity = self.sessions.describe(close.identities).joined();

        // Two statements have two rate limits, so refusals cannot push a close out of the log.
        if let Err(error) = close.result {
            let error = error.name();
            tracing::info!(%session, by, identity, error, "refused to close a session");
            return;
        }

        tracing::info!(%session, by, identity, "closing a session for an operator");
        // A local session ends without a transaction, so `track_session_ends` will not see it.
        if close.is_local {
            self.log_session_end(session, OPERATOR_CXID);
        }
    }

    pub(crate) fn log_forced_disconnect(&self, by: ConnId, target: ConnId) {
        let (Some(operator), Some(client)) = (self.clients.get(&by), self.clients.get(&target))
        else {
            return;
        };

        if self.is_traced {
            let cause = CloseCause { error: None, text: "by an operator".into() };
            client.tap.lock().close_cause = Some(cause.into());
        }

        let session = client.state.session();
        let identity = operator.identities.lock().joined();
        tracing::info!(%session, peer = %client.peer, by = %operator.peer, identity, "disconnecting a client for an operator");
    }

    pub(crate) fn log_newer_zxid(&self, conn: ConnId, session: SessionId, seen: Zxid, own: Zxid) {
        tracing::info!(
            peer = self.clients.get(&conn).map(|client| display(client.peer)),
            %session,
            client_zxid = %seen,
            server_zxid = %own,
            phrase = "Refusing session request for client",
            "refusing a client that has seen a newer zxid; if every server refuses it, the data was \
             reset or restored, and the client must be restarted"
        );
    }

    pub(crate) fn log_rejected_reconfig(&self, rejected: &RejectedReconfig<'_>) {
        let RejectedReconfig { session, identities, request, reason } = *rejected;
        let lists = [&request.joining_servers, &request.leaving_servers, &request.new_members];
        let [joining, leaving, members] = lists.map(|list| {
            let list = list.as_deref().filter(|list| !list.is_empty())?;
            Some(&list[..list.floor_char_boundary(LIST_BYTES_MAX)])
        });

        let peer = address_of(identities).map(display);
        let identity = self.sessions.describe(identities).joined();
        tracing::warn!(reason, %session, peer, identity, joining, leaving, members, "reconfig rejected");
    }
}
