//! Binds listening sockets, and accepts connections on the election and quorum ports.

use std::cmp::Reverse;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::rc::Rc;
use std::time::Duration;

pub(crate) use platform::socket::listen as bind_to;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::{AbortHandle, spawn_local};
use tokio::time::{sleep, timeout};

use super::log_limits::{HandshakeFailures, LogLimiter};
use super::tls::peers::PeerTls;
use super::transport::Transport;
use crate::runtime::{Stage, closing};

/// Backoff after a failed accept. The machine has run out of some resource, so only waiting helps.
pub(crate) const ACCEPT_RETRY: Duration = Duration::from_millis(50);

/// How long an inbound peer may take to identify itself.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum tasks per port. Beyond it the address with the most loses its oldest, so a
/// host that floods the port aborts only its own.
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

/// Accepts peers until shutdown, and runs `handshake` on each connection in a task of its own. A
/// handshake that succeeds passes the connection on to another task. `port` names the port in logs.
pub(crate) async fn accept_peers<F: Future<Output = io::Result<()>> + 'static>(
    listener: TcpListener,
    port: &'static str,
    mut stage: watch::Receiver<Stage>,
    tls: PeerTls,
    handshake: impl Fn(Transport) -> F + 'static,
) {
    let handshake = Rc::new(handshake);
    let failures = Rc::new(HandshakeFailures::default());
    let mut pending = ConnectionTasks::default();
    let mut flood = LogLimiter::default();

    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            () = closing(&mut stage) => return,
        };
        let Ok((socket, from)) = accepted else {
            sleep(ACCEPT_RETRY).await;
            continue;
        };

        let from = SocketAddr::new(from.ip().to_canonical(), from.port());
        let tls = tls.clone();
        let handshake = handshake.clone();
        let failures = failures.clone();
        let admit = async move {
            let transport = tls.accept(super::socket::for_peer(socket)?).await?;
            let result = timeout(HANDSHAKE_TIMEOUT, handshake(transport)).await;
            result.unwrap_or_else(|_| Err(io::Error::other("handshake timed out")))
        };

        let task = spawn_local(async move {
            let Err(error) = admit.await else { return failures.record_success(from.ip()) };
            // Health probes connect and disconnect constantly, so that is not logged.
            if !matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset)
                && failures.should_log(from.ip(), &error.to_string())
            {
                tracing::warn!(%from, "refused on the {port} port: {error}");
            }
        });

        if let Some(from) = pending.add(from.ip(), task.abort_handle())
            && flood.should_log()
        {
            tracing::warn!(
                %from,
                "too many handshakes on the {port} port; closing those of the address with the most"
            );
        }
    }
}

/// The tasks of one port, oldest first: its handshakes, or its HTTP connections.
#[derive(Default)]
pub(crate) struct ConnectionTasks(Vec<(IpAddr, AbortHandle)>);

impl ConnectionTasks {
    /// Adds a task. If there are too many, aborts one and returns its address.
    pub(crate) fn add(&mut self, from: IpAddr, task: AbortHandle) -> Option<IpAddr> {
        self.0.retain(|(_, task)| !task.is_finished());
        self.0.push((from, task));
        if self.0.len() <= PENDING_MAX {
            return None;
        }
        let count = |address| self.0.iter().filter(|(from, _)| *from == address).count();
        let index = (0..self.0.len()).min_by_key(|&index| Reverse(count(self.0[index].0)))?;
        let (from, task) = self.0.remove(index);
        task.abort();
        Some(from)
    }
}

/// macOS has only one loopback address.
#[cfg(test)]
#[cfg(not(target_os = "macos"))]
mod tests {
    use bytes::BytesMut;
    use tokio::net::TcpSocket;
    use tokio::task::LocalSet;

    use super::*;

    #[tokio::test]
    async fn idle_connections_from_one_address_abort_no_handshake_of_another() {
        let listener = bind_to(([127, 0, 0, 1], 0).into(), 1024).unwrap();
        let (address, (_serving, stage)) =
            (listener.local_addr().unwrap(), watch::channel(Stage::Serving));
        let connect = async |from: [u8; 4]| {
            let socket = TcpSocket::new_v4().unwrap();
            socket.bind((from, 0).into()).unwrap();
            Transport::Plain(socket.connect(address).await.unwrap())
        };
        let echo = |transport: Transport| async move {
            let mut received = BytesMut::new();
            transport.read_more(&mut received).await?;
            transport.write_all(received.into()).await
        };
        let is_answered = async |transport: &Transport| {
            transport.write_all(vec![1]).await.is_ok()
                && transport.read_more(&mut BytesMut::new()).await.is_ok()
        };
        let test = async {
            spawn_local(accept_peers(listener, "test", stage, PeerTls::default(), echo));
            let (member, mut idle) = (connect([127, 0, 0, 1]).await, Vec::new());
            for _ in 0..=PENDING_MAX {
                idle.push(connect([127, 0, 0, 2]).await);
            }
            assert!(is_answered(&idle[PENDING_MAX]).await);
            assert!(is_answered(&member).await);
            assert!(!is_answered(&idle[0]).await, "the number of handshakes has no bound");
        };
        LocalSet::new().run_until(test).await;
    }
}
