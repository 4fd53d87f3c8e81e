//! The requests that a learner forwards to its leader, and their encoding.

use alloc::sync::Arc;
use alloc::vec::Vec;

use base::SessionId;
use bytes::Bytes;
use wire::{DecodeError, Id, Limits, OpCode, PasswordRequest, QuorumPacket, Reader, Record};

/// The only identity of a request that stands in for one of a session that has moved. No auth
/// provider has this scheme.
const MOVED_SCHEME: &str = "rookeeper-moved";

/// A client request that a learner forwards to its leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForwardedRequest {
    /// The client's session.
    pub session: SessionId,
    /// The request's xid.
    pub cxid: i32,
    /// The operation, as the code of an [`OpCode`].
    pub op: i32,
    /// The encoded request body.
    pub body: Bytes,
    /// The client's authenticated identities.
    pub identities: Arc<[Id<'static>]>,
}

impl ForwardedRequest {
    /// Decodes a REQUEST. It shares the identities of the `previous` one if they are equal, as they
    /// are throughout a client's pipeline.
    ///
    /// # Errors
    /// Returns an error if the packet's data is too short.
    pub fn decode(
        packet: &QuorumPacket<'_>,
        previous: Option<&ForwardedRequest>,
    ) -> Result<ForwardedRequest, DecodeError> {
        let received = packet.identities.as_deref().unwrap_or_default();
        let identities = match previous {
            Some(previous) if *previous.identities == *received => previous.identities.clone(),
            _ => received.iter().cloned().map(Id::into_owned).collect(),
        };

        let mut data = Reader::new(packet.data.unwrap_or_default(), Limits::default());
        Ok(ForwardedRequest {
            session: data.read()?,
            cxid: data.read()?,
            op: data.read()?,
            body: Bytes::copy_from_slice(data.rest()),
            identities,
        })
    }

    pub(super) fn write(&self, out: &mut Vec<u8>) {
        QuorumPacket::write_request(out, &self.identities, |data| {
            self.session.write(data);
            self.cxid.write(data);
            self.op.write(data);
            data.extend_from_slice(&self.body);
        });
    }

    /// A stand-in for a write on a connection that its session has left. Any leader turns it into
    /// an error transaction, which the observer needs to finish the request: it deletes the empty
    /// path. A Java leader's error is BADARGUMENTS (C-101).
    pub(crate) fn moved(session: SessionId, cxid: i32) -> ForwardedRequest {
        let op = OpCode::Delete.code();
        let body = Bytes::from_static(&[0; 8]);
        let identities = Arc::from([Id::new(MOVED_SCHEME, "")]);
        ForwardedRequest { session, cxid, op, body, identities }
    }

    /// True if an observer master has found that the session has moved.
    pub(crate) fn is_moved(&self) -> bool {
        matches!(&self.identities[..], [only] if only.scheme() == MOVED_SCHEME)
    }

    /// A createSession request.
    pub(crate) fn new_session(session: SessionId, timeout_ms: i32) -> ForwardedRequest {
        let body = Bytes::copy_from_slice(&timeout_ms.to_be_bytes());
        let op = OpCode::CreateSession.code();
        ForwardedRequest { session, cxid: 0, op, body, identities: Arc::default() }
    }

    /// A request about session passwords, which belongs to no session.
    pub(crate) fn passwords(request: &PasswordRequest) -> ForwardedRequest {
        let mut body = Vec::new();
        request.write(&mut body);
        let (session, op) = (SessionId::NONE, OpCode::Admin.code());
        ForwardedRequest { session, cxid: 0, op, body: body.into(), identities: Arc::default() }
    }

    /// A `sync` that the learner sends on its own behalf.
    pub(crate) fn sync(session: SessionId) -> ForwardedRequest {
        let body = Bytes::from_static(b"\0\0\0\x01/");
        ForwardedRequest {
            session,
            cxid: 0,
            op: OpCode::Sync.code(),
            body,
            identities: Arc::default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_never_gets_the_other_identities_of_its_predecessor() {
        let request_of = |names: &[&'static str]| ForwardedRequest {
            identities: names.iter().map(|name| Id::new("digest", *name)).collect(),
            ..ForwardedRequest::sync(SessionId(1))
        };
        let requests = [&[][..], &["ann"], &["bob"], &["ann", "bob"]].map(request_of);

        for request in &requests {
            let mut bytes = Vec::new();
            request.write(&mut bytes);
            let packet = Reader::new(&bytes, Limits::default()).read().unwrap();

            for previous in &requests {
                assert_eq!(ForwardedRequest::decode(&packet, Some(previous)).unwrap(), *request);
            }
        }
    }
}
