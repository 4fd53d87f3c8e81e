//! Applies the connection options to a server's admin port.

use std::io;
use std::net::TcpStream;
use std::sync::Arc;

use inspect::Result;
use inspect::admin_port::{AdminUrl, Stream};
use inspect::history::Server;
use tls::rustls::StreamOwned;

use crate::common::connection::ConnectionOptions;

/// An admin port, with the credentials and the TLS settings of `connection`.
pub fn admin_port<const HAS_AUTH: bool>(
    url: &AdminUrl,
    connection: &ConnectionOptions<HAS_AUTH>,
) -> Result<Server> {
    let security = connection.settings.security.clone();
    let host = url.host.clone();
    if url.is_https != security.tls().is_some() {
        return Err("an https URL needs --tls or --trust-store, and they need one".into());
    }

    let secure = move |socket: TcpStream| -> io::Result<Box<dyn Stream>> {
        let Some(tls) = security.tls() else { return Ok(Box::new(socket)) };
        let connection = tls.context().connect(&host, socket.peer_addr()?.ip());
        Ok(Box::new(StreamOwned::new(connection.map_err(io::Error::other)?, socket)))
    };

    // Without --auth, the caller's certificate or address is its identity.
    let fallback = if url.is_https { "x509" } else { "ip" };
    let auth = connection.settings.auth.as_ref();
    let authorization =
        auth.map_or_else(|| fallback.into(), |it| format!("{} {}", it.scheme, it.id));
    Ok(Server { url: url.clone(), authorization, secure: Arc::new(secure) })
}
