//! Authentication of a client connection: its certificate, auth packets and the SASL exchange.
//!
//! Identities belong to the connection, not to the session, and are only ever added.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use base::{Zxid, mutant};
use tree::AuthError;
use wire::{AuthPacket, DecodeError, ErrorCode, Id, Reader, Record, ReplyHeader, write_reply};

use crate::client::connection::{ClientConnection, SaslStage};
use crate::client::host::{ClientError, ClientInput, ConnectionEvent, ConnectionHost, SaslStep};

/// Limits on the number and total size of a connection's identities. They are copied on each
/// authentication, and forwarded to the leader with each write.
const IDENTITIES_MAX: usize = 64;
const IDENTITY_BYTES_MAX: usize = 64 << 10;

impl ClientConnection {
    /// Adds the identities of the certificate that the TLS handshake has verified. `subject` is in
    /// the form of Java's `X500Principal.getName()`.
    ///
    /// # Errors
    /// Returns [`AuthError`] if the `x509` provider is not registered or the subject is too long.
    /// The shell must then close the connection.
    ///
    /// # Panics
    /// If the connect request has already been processed.
    pub fn authenticate_certificate(&mut self, subject: &str) -> Result<(), AuthError> {
        assert!(self.is_awaiting_handshake(), "a certificate arrives after the connect request");

        let mut identities = self.identities.to_vec();
        self.settings.rules.schemes.add_certificate(subject, &mut identities)?;
        if exceeds_limits(&identities) {
            return Err(AuthError);
        }

        self.set_identities(identities);
        Ok(())
    }

    /// Makes the client a superuser, because the system has named it as this local operator
    /// (C-226).
    ///
    /// # Panics
    /// If the connect request has already been processed.
    pub fn authenticate_operator(&mut self, user: String) {
        assert!(self.is_awaiting_handshake(), "an operator is named after the connect request");

        let added = [Id::new("super", ""), Id::new(crate::LOCAL_SCHEME, user)];
        self.set_identities([&*self.identities, &added].concat());
    }

    /// Handles an auth packet. The new identities apply to all later requests of the connection.
    pub(super) fn authenticate(
        &mut self,
        xid: i32,
        mut body: Reader<'_>,
        host: &mut impl ConnectionHost,
    ) -> Result<(), ClientError<'static>> {
        let packet: AuthPacket<'_> = body.read().map_err(ClientError::Malformed)?;
        let scheme = packet.scheme.as_deref().unwrap_or_default();
        mutant!(
            ClaimedNameTrusted,
            if scheme == "sasl" {
                let name = str::from_utf8(packet.auth.unwrap_or_default()).unwrap_or_default();
                self.accept_sasl(xid, name, None, host);
                return Ok(());
            }
        );

        if scheme == "ensemble"
            && let Some(names) = &self.settings.ensemble_names
        {
            host.on_event(check_ensemble_name(names, packet.auth.unwrap_or_default())?);
            reply(xid, 0, host);
            return Ok(());
        }

        let mut identities = self.identities.to_vec();
        let schemes = &self.settings.rules.schemes;
        let error = match schemes.authenticate(scheme, packet.auth, self.peer, &mut identities) {
            Err(error) => ClientError::AuthFailed(scheme, error),
            Ok(()) if exceeds_limits(&identities) => ClientError::TooManyIdentities(scheme),
            Ok(()) => {
                self.publish_identities(identities, host);
                host.on_event(ConnectionEvent::Authenticated(scheme));
                reply(xid, 0, host);
                return Ok(());
            }
        };

        reply(xid, ErrorCode::AuthFailed.code(), host);
        self.close(Some(error), host);
        Ok(())
    }

    /// Handles a SASL packet: one step of the exchange.
    pub(super) fn exchange_sasl(
        &mut self,
        xid: i32,
        mut body: Reader<'_>,
        host: &mut impl ConnectionHost,
    ) -> Result<(), ClientError<'static>> {
        let token = body.buffer().and_then(|token| token.ok_or(DecodeError::Null));
        let token = token.map_err(ClientError::Malformed)?;

        if self.sasl.is_none() {
            self.sasl = host.begin_sasl().map(|it| Box::new(SaslStage::Exchanging(it)));
        }
        let is_failure_fatal = self.sasl_failure_code().is_some();
        let step = match self.sasl.as_deref_mut() {
            Some(SaslStage::Exchanging(exchange)) => exchange.step(token),
            Some(SaslStage::Finished) if is_failure_fatal => {
                SaslStep::Failed("token after the end of the exchange".into())
            }
            // As in Java, the reply has no token, and the client continues as it is.
            Some(SaslStage::Finished) | None => {
                reply_token(xid, 0, None, host);
                return Ok(());
            }
        };

        match step {
            SaslStep::Challenge(token) => {
                reply_token(xid, 0, Some(&token), host);
                return Ok(());
            }
            SaslStep::Authenticated { name, token } => {
                self.accept_sasl(xid, &name, token.as_deref(), host);
            }
            SaslStep::Failed(reason) => self.fail_sasl(xid, &reason, host),
        }

        self.sasl = Some(Box::new(SaslStage::Finished));
        Ok(())
    }

    fn accept_sasl(
        &mut self,
        xid: i32,
        name: &str,
        token: Option<&[u8]>,
        host: &mut impl ConnectionHost,
    ) {
        let mut identities = self.identities.to_vec();
        self.settings.rules.schemes.add_sasl_user(name, &mut identities);
        if exceeds_limits(&identities) {
            return self.fail_sasl(xid, "too many authenticated identities", host);
        }

        self.publish_identities(identities, host);
        host.on_event(ConnectionEvent::SaslAuthenticated(name));
        reply_token(xid, 0, token, host);
    }

    fn fail_sasl(&mut self, xid: i32, reason: &str, host: &mut impl ConnectionHost) {
        let code = self.sasl_failure_code();
        reply_token(xid, code.map_or(0, ErrorCode::code), None, host);
        match code {
            Some(_) => self.close(Some(ClientError::SaslFailed(reason)), host),
            None => host.on_event(ConnectionEvent::SaslFailureAllowed(reason)),
        }
    }

    /// The error with which a failed exchange closes the connection; `None` if it stays open.
    fn sasl_failure_code(&self) -> Option<ErrorCode> {
        let policy = &self.settings.auth_policy;
        if policy.requires("sasl") {
            return Some(ErrorCode::SessionClosedRequireSaslAuth);
        }
        (!policy.allow_sasl_failure).then_some(ErrorCode::AuthFailed)
    }

    /// Answers a request of a connection that lacks a required identity. Java uses the SASL error
    /// for every scheme.
    #[cold]
    pub(super) fn refuse_unauthenticated(
        xid: i32,
        host: &mut impl ConnectionHost,
    ) -> ClientError<'static> {
        reply(xid, ErrorCode::SessionClosedRequireSaslAuth.code(), host);
        ClientError::AuthRequired
    }

    fn set_identities(&mut self, identities: Vec<Id<'static>>) {
        self.may_request = self.settings.auth_policy.is_satisfied_by(&identities);
        self.identities = identities.into();
        self.invalidate_limits();
    }

    /// Sets the identities here and in the core, which forwards them to the leader with each write.
    fn publish_identities(&mut self, identities: Vec<Id<'static>>, host: &mut impl ConnectionHost) {
        self.set_identities(identities);
        let conn = self.state.id;
        let identities = self.identities.clone();
        self.submit(ClientInput::Authenticated { conn, identities }, host);
    }
}

/// Handles the `ensemble` scheme, which adds no identity. It keeps a client from using the wrong
/// ensemble.
fn check_ensemble_name(
    names: &[String],
    expected: &[u8],
) -> Result<ConnectionEvent<'static>, ClientError<'static>> {
    if names.is_empty() || expected.is_empty() {
        Ok(ConnectionEvent::EnsembleNameSkipped)
    } else if names.iter().any(|name| name.as_bytes() == expected) {
        Ok(ConnectionEvent::EnsembleNameMatched)
    } else {
        // As in Java there is no reply: AuthFailed would stop the client from trying other servers.
        Err(ClientError::WrongEnsemble)
    }
}

fn reply_token(xid: i32, err: i32, token: Option<&[u8]>, host: &mut impl ConnectionHost) {
    let header = ReplyHeader { xid, zxid: Zxid::ZERO, err };
    host.append(|out| write_reply(out, header, |out| token.write(out)));
}

fn reply(xid: i32, err: i32, host: &mut impl ConnectionHost) {
    host.append(|out| write_reply(out, ReplyHeader { xid, zxid: Zxid::ZERO, err }, |_| {}));
}

fn exceeds_limits(identities: &[Id<'_>]) -> bool {
    let texts = identities.iter().flat_map(|id| [&id.scheme, &id.id]).flatten();
    let bytes: usize = texts.map(|text| text.len()).sum();
    identities.len() > IDENTITIES_MAX || bytes > IDENTITY_BYTES_MAX
}

#[cfg(test)]
pub(super) mod tests;
