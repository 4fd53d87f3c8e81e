//! Checks session passwords, and switches between secret ones and Java's (C-252).
//!
//! A client takes the password of each handshake. So a return to Java's passwords disconnects each
//! client that holds a secret one, and ends once each marked session has come back or has ended.
//!
//! # Invariant
//! A live session is never reported as expired for a password that a server may have handed out.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use base::{ServerId, SessionId};
use tree::{ConnId, Tree};
use wire::admin::SwitchState;
use wire::{
    ErrorCode, PASSWORD_LEN, PasswordCheck, PasswordRequest, Passwords, Secret, SecretRecord,
    session_password,
};

use super::{Context, ServerCore};
use crate::client::{GivenPassword, Handshake};
use crate::primary::Caller;
use crate::replication::{
    ForwardedRequest, PeerMessage, QuorumMember, Replication, Role, is_new_data,
};

/// The time between two looks at the connections during a return, in milliseconds.
const SCAN_INTERVAL_MS: i64 = 500;

/// The most sessions in one report, which must fit the smallest `jute.maxbuffer`.
const REPORTED_MAX: usize = 100;

/// The progress of a return to Java's passwords on this server.
#[derive(Default)]
pub(super) struct PasswordReturn {
    scan_at_ms: i64,
    /// True if the last scan has spared a local session, which may yet become global.
    has_spared: bool,
}

impl ServerCore {
    /// Gives a new core its `stored` secret, and a random key for data that has none. Without this,
    /// it knows only Java's passwords.
    pub fn load_secret(&mut self, tree: &Tree, stored: Option<SecretRecord>, spare: Secret) {
        match &mut self.replication {
            Replication::Quorum(member) => member.load_secret(stored, spare),
            Replication::Standalone(log) if stored.is_some() => log.secret = stored,
            Replication::Standalone(_) => {
                let is_new = is_new_data(tree.last_zxid());
                let passwords = if is_new { Passwords::FIRST_SECRET } else { Passwords::Java };
                self.replication.store_secret(SecretRecord { secret: spare, passwords });
            }
        }
    }

    /// The secret, once this server has one.
    #[must_use]
    pub fn secret(&self) -> Option<&SecretRecord> {
        self.replication.secret()
    }

    /// The running members, and this server's learners, that cannot check secret passwords.
    #[must_use]
    pub fn servers_without_secret(&self) -> BTreeSet<ServerId> {
        self.replication.member().map(QuorumMember::servers_without_secret).unwrap_or_default()
    }

    pub(super) fn passwords(&self) -> Passwords {
        self.secret().map_or(Passwords::Java, |record| record.passwords)
    }

    pub(super) fn check_password(&self, handshake: &Handshake) -> PasswordCheck {
        PasswordCheck::of(handshake.session, handshake.password, self.secret())
    }

    /// The password for a connection's handshake, which the connection records.
    pub(super) fn give_password(&mut self, conn: ConnId) -> Option<[u8; PASSWORD_LEN]> {
        let (connection, _) = self.connections.get_mut(conn)?;
        let (session, record) = (connection.session, self.replication.secret());

        connection.password = match record.is_some_and(|it| it.passwords.protects(session)) {
            true => GivenPassword::Secret,
            false => GivenPassword::Java { after_bytes: connection.state.received_bytes() },
        };
        Some(record.map_or_else(|| session_password(session), |record| record.password(session)))
    }

    /// Handles an operator's request, and returns the state before it.
    pub(super) fn switch_passwords(&mut self, cx: &Context<'_>, is_secret: bool) -> SwitchState {
        let is_done = match self.passwords() {
            Passwords::Secret { .. } => is_secret,
            Passwords::Java => !is_secret,
            Passwords::Returning => false,
        };

        self.submit_password_request(cx, PasswordRequest::Switch { is_secret });
        SwitchState { is_done, unsupported: self.servers_without_secret().into_iter().collect() }
    }

    fn submit_password_request(&mut self, cx: &Context<'_>, request: PasswordRequest) {
        if self.role.preparer().is_some() {
            self.handle_password_request(cx, request);
        } else if self.replication.member().is_some_and(QuorumMember::has_secret_from_leader) {
            self.send_to_leader(PeerMessage::Request(ForwardedRequest::passwords(&request)));
        }
    }

    /// Handles a request on the primary.
    pub(super) fn handle_password_request(&mut self, cx: &Context<'_>, request: PasswordRequest) {
        let tree = &cx.replica.tree;
        let is_secret_now = matches!(self.passwords(), Passwords::Secret { .. });

        match request {
            PasswordRequest::Switch { is_secret } if is_secret == is_secret_now => {}
            PasswordRequest::Switch { is_secret: false } => {
                self.change_passwords(cx, Passwords::Returning);
            }
            PasswordRequest::Switch { is_secret: true } => {
                if self.servers_without_secret().is_empty()
                    && let Some(next) = Passwords::secret_beside(tree.sessions().map(|it| it.0))
                {
                    self.change_passwords(cx, next);
                }
            }
            PasswordRequest::Returned { sessions } => {
                if let Some(leader) = self.role.leader_mut() {
                    leader.returned.extend(sessions.into_iter().filter(|it| tree.has_session(*it)));
                }
            }
        }
    }

    fn change_passwords(&mut self, cx: &Context<'_>, passwords: Passwords) {
        let Some(&record) = self.secret() else { return };
        let Role::Leading(preparer, leader) = &mut self.role else { return };

        leader.returned.clear();
        self.password_return.scan_at_ms = cx.now.mono_ms + SCAN_INTERVAL_MS;

        // Beside Java, a stranger may have obtained the old key, and no session depends on it.
        let member = self.replication.member().filter(|_| record.passwords == Passwords::Java);
        let secret = member.and_then(QuorumMember::new_secret).unwrap_or(record.secret);
        self.replication.store_secret(SecretRecord { secret, passwords });

        // Members store the record before this transaction. So once that is committed, every later
        // leader has the record.
        preparer.prepare_error(cx.now, Caller::server(SessionId::NONE), ErrorCode::AuthFailed);
    }

    /// When [`ServerCore::return_passwords`] next has work, on the monotonic clock.
    pub(super) fn password_scan_at_ms(&self) -> Option<i64> {
        let is_needed = match self.passwords() {
            Passwords::Returning => true,
            Passwords::Java => self.password_return.has_spared,
            Passwords::Secret { .. } => false,
        };
        let has_leader = matches!(self.role, Role::Leading(..) | Role::Learning(_));
        (is_needed && has_leader).then_some(self.password_return.scan_at_ms)
    }

    /// Takes the next step of a return to Java's passwords. Each scan reports all clients that hold
    /// those, so a new leader needs nothing from the last one.
    pub(super) fn return_passwords(&mut self, cx: &mut Context<'_>) {
        if self.password_scan_at_ms().is_none_or(|at_ms| cx.now.mono_ms < at_ms) {
            return;
        }
        self.password_return.scan_at_ms = cx.now.mono_ms + SCAN_INTERVAL_MS;

        self.disconnect_secret_holders(cx);
        if self.passwords() != Passwords::Returning {
            return;
        }

        let holders = self.connections.iter().filter(|it| it.holds_javas_password());
        let returned: Vec<SessionId> =
            holders.map(|it| it.session).filter(|it| Passwords::is_marked(*it)).collect();
        for sessions in returned.chunks(REPORTED_MAX) {
            self.submit_password_request(
                cx,
                PasswordRequest::Returned { sessions: sessions.into() },
            );
        }

        let mut marked = cx.replica.tree.sessions().filter(|it| Passwords::is_marked(it.0));
        if let Some(leader) = self.role.leader_mut()
            && marked.all(|(session, _)| leader.returned.contains(&session))
        {
            self.change_passwords(cx, Passwords::Java);
        }
    }

    /// A local session is spared: it would end if its client chose another server, and for that
    /// reason it never needs Java's password.
    fn disconnect_secret_holders(&mut self, cx: &mut Context<'_>) {
        let holders = self.connections.iter().filter(|it| it.password == GivenPassword::Secret);
        let (local, global): (Vec<_>, Vec<_>) = holders
            .map(|connection| (connection.state.id, connection.session))
            .partition(|(_, session)| self.sessions.is_local(*session));

        self.password_return.has_spared = !local.is_empty();
        for (conn, _) in global {
            self.close_connection(cx, conn);
        }
    }
}
