//! The client's interface to the network, clock, executor and randomness. A simulation replaces all
//! four.

use std::future::Future;
use std::hash::{BuildHasher, Hasher, RandomState};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::{LazyLock, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::task::{JoinSet, spawn_blocking};

use crate::address::Server;

/// A boxed future that is `Send`.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// A byte stream to a server, such as a TCP socket or a TLS stream.
pub trait Transport: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Transport for T {}

/// A connection, and the address of its peer if that is known.
type PeerConnection = (Box<dyn Transport>, Option<IpAddr>);

/// The source of a client's connections, time, tasks and randomness.
pub trait Runtime: Send + Sync + 'static {
    /// Opens a connection to `server`.
    fn connect(&self, server: &Server) -> BoxFuture<'static, io::Result<Box<dyn Transport>>>;

    /// Opens a connection like [`connect`](Self::connect), and also returns the address that was
    /// reached, if it is known. Kerberos uses it to find the server's canonical name, and TLS to
    /// check certificates with `zookeeper.fips-mode=false`.
    fn connect_with_peer(&self, server: &Server) -> BoxFuture<'static, io::Result<PeerConnection>> {
        let connecting = self.connect(server);
        Box::pin(async move { Ok((connecting.await?, None)) })
    }

    /// Returns the monotonic time since an arbitrary, fixed instant.
    fn now(&self) -> Duration;

    /// Returns the wall-clock time, for timestamps that are compared across machines.
    fn time_of_day(&self) -> SystemTime {
        SystemTime::now()
    }

    /// Returns a future that completes after `duration`.
    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()>;

    /// Runs `task` in the background.
    fn spawn(&self, task: BoxFuture<'static, ()>);

    /// Returns a random number.
    fn random(&self) -> u64;
}

/// The default runtime: TCP, the system clock and Tokio tasks.
///
/// Tasks are spawned on the caller's Tokio runtime. On a thread without one, they go to the runtime
/// that was used last, so that values dropped there are still cleaned up.
#[derive(Debug, Default)]
pub struct Tokio {
    last: Mutex<Option<Handle>>,
    /// True if the addresses of a name are tried in the resolver's order, and not from a random one.
    keeps_address_order: bool,
}

impl Tokio {
    pub(crate) fn new(keeps_address_order: bool) -> Tokio {
        Tokio { last: Mutex::default(), keeps_address_order }
    }
}

impl Runtime for Tokio {
    fn connect(&self, server: &Server) -> BoxFuture<'static, io::Result<Box<dyn Transport>>> {
        let connecting = self.connect_with_peer(server);
        Box::pin(async move { Ok(connecting.await?.0) })
    }

    fn connect_with_peer(&self, server: &Server) -> BoxFuture<'static, io::Result<PeerConnection>> {
        let Server { host, port } = server.clone();
        let random = usize::try_from(self.random() >> 32).unwrap_or(0);
        let first = if self.keeps_address_order { 0 } else { random };
        Box::pin(async move {
            let mut addresses = resolve(base::resolvable_host(&host), port).await?;
            order_addresses(&mut addresses, first);
            let socket = connect_to_any(addresses).await?;
            socket.set_nodelay(true)?;
            let peer = socket.peer_addr()?.ip();
            Ok((Box::new(socket) as Box<dyn Transport>, Some(peer)))
        })
    }

    fn now(&self) -> Duration {
        static START: LazyLock<Instant> = LazyLock::new(Instant::now);
        START.elapsed()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        // The timer must be created inside the runtime that polls it.
        Box::pin(async move { tokio::time::sleep(duration).await })
    }

    fn spawn(&self, task: BoxFuture<'static, ()>) {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        if let Ok(current) = Handle::try_current() {
            *last = Some(current);
        }
        let runtime = last.clone();
        // Unlock first: a runtime that is shutting down drops the task at once, and its destructors
        // may call `spawn` again.
        drop(last);

        // The task is detached. If there has never been a runtime, it is dropped.
        if let Some(runtime) = runtime {
            drop(runtime.spawn(task));
        }
    }

    fn random(&self) -> u64 {
        // Each `RandomState` has different random keys.
        RandomState::new().build_hasher().finish()
    }
}

/// Runs `work` on a new thread, which works with any [`Runtime`].
pub(crate) async fn unblock<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    let (sender, receiver) = tokio::sync::oneshot::channel();
    let thread = std::thread::Builder::new().name("zk-handshake".to_owned());
    thread.spawn(move || drop(sender.send(work())))?;
    receiver.await.map_err(io::Error::other)
}

/// A lookup goes on if its connection attempt times out, and its answer then serves the next one.
async fn resolve(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    if let Ok(address) = host.parse() {
        return Ok(vec![SocketAddr::new(address, port)]);
    }
    let host = host.to_owned();
    spawn_blocking(move || platform::dns::addresses(&host, port)).await?
}

/// Puts IPv4 first, as Java does and as `ip` ACLs expect. Within the first family, `random` spreads
/// clients over the servers that share one name.
fn order_addresses(addresses: &mut [SocketAddr], random: usize) {
    addresses.sort_by_key(SocketAddr::is_ipv6);
    if let Some(family) = addresses.chunk_by_mut(|a, b| a.is_ipv6() == b.is_ipv6()).next() {
        family.rotate_left(random % family.len());
    }
}

/// Delay before the next address is tried in parallel with a pending attempt.
const ATTEMPT_DELAY: Duration = Duration::from_millis(200);

/// Returns the first connection that succeeds (Happy Eyeballs, RFC 8305). The caller sets the
/// deadline.
async fn connect_to_any(addresses: Vec<SocketAddr>) -> io::Result<TcpStream> {
    let mut untried = addresses.into_iter();
    let mut attempts = JoinSet::new();
    let mut error =
        io::Error::new(io::ErrorKind::NotFound, "the host name did not resolve to any address");

    loop {
        if let Some(address) = untried.next() {
            attempts.spawn(TcpStream::connect(address));
        }
        tokio::select! {
            ended = attempts.join_next() => match ended.transpose()? {
                Some(Ok(socket)) => return Ok(socket),
                Some(Err(last)) => error = last,
                None => return Err(error),
            },
            () = tokio::time::sleep(ATTEMPT_DELAY), if untried.len() > 0 => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn an_address_that_drops_packets_does_not_hide_the_next() {
        use tokio::net::{TcpListener, TcpSocket};
        use tokio::time::timeout;

        // On Linux, a port whose accept queue is full drops packets.
        let silent = TcpSocket::new_v4().unwrap();
        silent.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let silent = silent.listen(0).unwrap();
        let open = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addresses = vec![silent.local_addr().unwrap(), open.local_addr().unwrap()];
        let mut queued = Vec::new();
        while let Ok(socket) = timeout(ATTEMPT_DELAY, TcpStream::connect(addresses[0])).await {
            queued.push(socket.unwrap());
        }
        let socket = timeout(Duration::from_secs(30), connect_to_any(addresses.clone())).await;
        assert_eq!(socket.unwrap().unwrap().peer_addr().unwrap(), addresses[1]);
    }

    #[test]
    fn each_ipv4_address_comes_first_in_turn() {
        let first_port = |random| {
            let mut all = ["[::1]:1", "127.0.0.1:2", "127.0.0.2:3"].map(|it| it.parse().unwrap());
            order_addresses(&mut all, random);
            all[0].port()
        };
        assert_eq!([0, 1, 2, 3].map(first_port), [2, 3, 2, 3]);
    }
}
