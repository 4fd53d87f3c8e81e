//! Binds listening sockets, and accepts connections on the election and quorum ports.

use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use tokio::net::{TcpListener, TcpSocket};
use tokio::sync::watch;
use tokio::task::{AbortHandle, spawn_local};
use tokio::time::{sleep, timeout};

use super::tls::peers::PeerTls;
use super::transport::Transport;
use crate::runtime::{Stage, closing};

/// Backoff after a failed accept. The machine has run out of some resource, so only waiting helps.
pub(crate) const ACCEPT_RETRY: Duration = Duration::from_millis(50);

/// How long an inbound peer may take to identify itself.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum pending handshakes per port. Beyond it the oldest is aborted: real members identify
/// themselves immediately.
const PENDING_MAX: usize = 64;

/// Listens on all IPv4 addresses, and on all IPv6 addresses if the machine supports IPv6.
pub(crate) fn listen_everywhere(port: u16, backlog: u32) -> io::Result<TcpListener> {
    match bind_to(SocketAddr::from(([0u16; 8], port)), backlog) {
        Err(error) if error.kind() != ErrorKind::AddrInUse => {
            bind_to(SocketAddr::from(([0u8; 4], port)), backlog)
        }
        bound => bound,
    }
}

pub(crate) fn bind_to(address: SocketAddr, backlog: u32) -> io::Result<TcpListener> {
    let socket = if address.is_ipv6() { TcpSocket::new_v6() } else { TcpSocket::new_v4() }?;
    if address.is_ipv6() {
        // As in Java, accept IPv4 clients regardless of `net.ipv6.bindv6only`.
        rustix::net::sockopt::set_ipv6_v6only(&socket, false)?;
    }
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(backlog)
}

/// Accepts peers until shutdown, and runs `handshake` on each connection in a task of its own. A
/// handshake that succeeds passes the connection on to another task. `port` names the port in logs.
pub(crate) async fn accept_peers<F: Future<Output = io::Result<()>> + 'static>(
    listener: TcpListener,
    port: &'static str,
    mut stage: watch::Receiver<Stage>,
    tls: PeerTls,
    handshake: impl Fn(Transport) -> F + 'static,
) {
    let (handshake, mut pending) = (Rc::new(handshake), VecDeque::<AbortHandle>::new());
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            () = closing(&mut stage) => return,
        };
        let Ok((socket, from)) = accepted else {
            sleep(ACCEPT_RETRY).await;
            continue;
        };
        let (tls, handshake) = (tls.clone(), handshake.clone());
        let admit = async move {
            let transport = tls.accept(super::socket::for_peer(socket)?).await?;
            let result = timeout(HANDSHAKE_TIMEOUT, handshake(transport)).await;
            result.unwrap_or_else(|_| Err(io::Error::other("handshake timed out")))
        };
        let task = spawn_local(async move {
            let result = admit.await;
            // Health probes connect and disconnect constantly, so that is not logged.
            if let Err(error) = result
                && !matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset)
            {
                tracing::warn!(%from, "refused on the {port} port: {error}");
            }
        });
        pending.retain(|task| !task.is_finished());
        pending.push_back(task.abort_handle());
        if pending.len() > PENDING_MAX
            && let Some(oldest) = pending.pop_front()
        {
            oldest.abort();
        }
    }
}
