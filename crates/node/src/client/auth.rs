//! Authentication of a client connection.

use base::Zxid;
use wire::{AuthPacket, DecodeError, ErrorCode, Id, Reader, Record, ReplyHeader, write_reply};

use super::connection::ClientConnection;
use super::host::{ClientError, ClientInput, ConnectionEvent, ConnectionHost};

/// Limits on the number and total size of a connection's identities. They are copied on each
/// authentication, and forwarded to the leader with each write.
const IDENTITIES_MAX: usize = 64;
const IDENTITY_BYTES_MAX: usize = 64 << 10;

impl ClientConnection {
    /// Handles an auth packet. The new identities apply to all later requests of the connection.
    pub(super) fn authenticate(
        &mut self,
        xid: i32,
        mut body: Reader<'_>,
        host: &mut impl ConnectionHost,
    ) -> Result<(), ClientError<'static>> {
        let packet: AuthPacket<'_> = body.read().map_err(ClientError::Malformed)?;
        let scheme = packet.scheme.as_deref().unwrap_or_default();
        if scheme == "ensemble"
            && let Some(names) = &self.settings.ensemble_names
        {
            // This scheme adds no identity. It keeps a client from using the wrong ensemble.
            let expected = packet.auth.unwrap_or_default();
            host.on_event(if names.is_empty() || expected.is_empty() {
                ConnectionEvent::EnsembleNameSkipped
            } else if names.iter().any(|name| name.as_bytes() == expected) {
                ConnectionEvent::EnsembleNameMatched
            } else {
                // As in Java there is no reply: AuthFailed would stop the client from trying others.
                return Err(ClientError::WrongEnsemble);
            });
            reply(xid, 0, host);
            return Ok(());
        }
        let mut identities = self.identities.to_vec();
        let schemes = &self.settings.rules.schemes;
        let error = match schemes.authenticate(scheme, packet.auth, self.peer, &mut identities) {
            Err(error) => ClientError::AuthFailed(scheme, error),
            Ok(()) if exceeds_limits(&identities) => ClientError::TooManyIdentities(scheme),
            Ok(()) => {
                self.identities = identities.into();
                let (conn, identities) = (self.state.id, self.identities.clone());
                self.submit(ClientInput::Authenticated { conn, identities }, host);
                host.on_event(ConnectionEvent::Authenticated(scheme));
                reply(xid, 0, host);
                return Ok(());
            }
        };
        reply(xid, ErrorCode::AuthFailed.code(), host);
        self.close(Some(error), host);
        Ok(())
    }

    /// Replies like a Java server without a SASL login: with no token, so the client continues
    /// unauthenticated.
    pub(super) fn decline_sasl(
        xid: i32,
        mut body: Reader<'_>,
        host: &mut impl ConnectionHost,
    ) -> Result<(), ClientError<'static>> {
        let token = body.buffer().and_then(|token| token.ok_or(DecodeError::Null));
        token.map_err(ClientError::Malformed)?;
        let header = ReplyHeader { xid, zxid: Zxid::ZERO, err: 0 };
        host.append(|out| write_reply(out, header, |out| wire::Buffer::None.write(out)));
        Ok(())
    }
}

fn reply(xid: i32, err: i32, host: &mut impl ConnectionHost) {
    host.append(|out| write_reply(out, ReplyHeader { xid, zxid: Zxid::ZERO, err }, |_| {}));
}

fn exceeds_limits(identities: &[Id<'_>]) -> bool {
    let texts = identities.iter().flat_map(|id| [&id.scheme, &id.id]).flatten();
    let bytes: usize = texts.map(|text| text.len()).sum();
    identities.len() > IDENTITIES_MAX || bytes > IDENTITY_BYTES_MAX
}
