//! The client that a line is about.

use std::cell::OnceCell;
use std::net::IpAddr;
use std::sync::Arc;

use base::SessionId;
use node::Settings;
use wire::Id;

use crate::net::connection_handle::ConnectionHandle;
use crate::net::identities::Identities;

/// A session, with what is known of its client.
pub(crate) struct Client {
    pub(crate) session: SessionId,
    pub(super) ip: Option<IpAddr>,
    pub(super) port: Option<u16>,
    /// The identities with their hashes, for ACLs. Empty for a client without a connection.
    pub(super) identities: Arc<[Id<'static>]>,
    /// Built only for a line or a filter that needs them.
    names: OnceCell<Identities>,
}

impl Client {
    /// The client of a connection, as it is now.
    pub(crate) fn of(connection: &ConnectionHandle) -> Client {
        let identities = connection.tap.lock().identities.clone();
        Client::with_identities(connection, identities)
    }

    pub(crate) fn with_identities(
        connection: &ConnectionHandle,
        identities: Arc<[Id<'static>]>,
    ) -> Client {
        Client {
            session: connection.state.session(),
            ip: Some(connection.peer.ip()),
            port: Some(connection.peer.port()),
            identities,
            names: OnceCell::new(),
        }
    }

    /// A client that may have no connection to this server.
    pub(crate) fn remembered(
        session: SessionId,
        ip: Option<IpAddr>,
        port: Option<u16>,
        names: Identities,
    ) -> Client {
        Client { session, ip, port, identities: Arc::default(), names: names.into() }
    }

    pub(super) fn names(&self, settings: &Settings) -> &Identities {
        self.names.get_or_init(|| Identities::new(&settings.rules.schemes, &self.identities))
    }
}
