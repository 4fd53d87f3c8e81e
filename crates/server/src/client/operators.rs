//! Accepts the server's own user and root on the local socket of `dataDir` (C-226).
//!
//! They come during an incident, so the limits on connections and sessions do not apply to them.

use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use platform::host::name_of_user;
use platform::local_socket::Listener;
use tokio::sync::{mpsc, watch};

use super::acceptor::{Accepted, ConnectionLimiter};
use crate::net::listener::ACCEPT_RETRY;
use crate::runtime::{Stage, closing};

/// The address of an operator's connection. No TCP client has the port 0.
pub(super) const ADDRESS: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0);

/// These fit within the descriptors that other clients cannot use.
const CONNECTIONS_MAX: u32 = 16;

const USER_LOOKUP_TIMEOUT: Duration = Duration::from_secs(1);

/// Opens the socket, within a runtime. A failure does not stop the server.
pub(crate) fn bind(data_dir: &Path) -> Option<Listener> {
    let warn = |error: &_| tracing::warn!(%error, "cannot open the socket for local operators");
    Listener::bind(data_dir).inspect_err(warn).ok()
}

/// Passes the connections of operators to an I/O thread, until shutdown.
pub(crate) async fn accept(
    listener: Listener,
    worker: mpsc::Sender<Accepted>,
    mut stage: watch::Receiver<Stage>,
) {
    let limiter = ConnectionLimiter::new(0, CONNECTIONS_MAX);
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            () = closing(&mut stage) => return,
        };
        let (socket, peer) = match accepted {
            Ok(accepted) => accepted,
            Err(error) if error.kind() == ErrorKind::PermissionDenied => {
                tracing::warn!(%error, "refused a local user who is no operator");
                continue;
            }
            Err(_) => {
                tokio::time::sleep(ACCEPT_RETRY).await;
                continue;
            }
        };

        if !peer.is_own_user_or_root() {
            tracing::warn!(
                uid = peer.uid,
                pid = peer.pid,
                "refused a local user who is no operator"
            );
            continue;
        }
        let Some(permit) = limiter.try_acquire(ADDRESS.ip()) else {
            tracing::warn!(uid = peer.uid, "too many connections of local operators");
            continue;
        };

        let operator = Some(look_up_user(peer.uid).await);
        let port = Arc::default();
        let accepted = Accepted { socket, peer: ADDRESS, permit, port, secure: None, operator };
        if worker.send(accepted).await.is_err() {
            return;
        }
    }
}

/// The name of a user, or the number if the system's directory service is slow.
async fn look_up_user(uid: u32) -> String {
    let lookup = tokio::task::spawn_blocking(move || name_of_user(uid));
    let name = tokio::time::timeout(USER_LOOKUP_TIMEOUT, lookup).await;
    name.ok().and_then(Result::ok).unwrap_or_else(|| uid.to_string())
}
