//! Opens connections to other members.
//!
//! A name is looked up again for each connection, because a member may have moved. If the lookup
//! fails or is slow, the last good addresses are used. All addresses are tried, in the manner of
//! Happy Eyeballs (RFC 8305), so that one which drops packets does not hide the others.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::net::{IpAddr, SocketAddr};
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;
use std::{fmt, io};

use tokio::net::{TcpStream, lookup_host};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::tls::peers::PeerTls;
use super::transport::Transport;

/// How long a connection attempt waits for a lookup if addresses are already known.
const LOOKUP_GRACE: Duration = Duration::from_millis(50);

/// Delay before the next address is tried in parallel.
const ATTEMPT_DELAY: Duration = Duration::from_millis(200);

/// Strips the brackets and a needless scope from an IPv6 address, as the resolver requires.
pub(crate) fn unbracketed(host: &str) -> &str {
    base::resolvable_host(host)
}

/// True for `0.0.0.0` and `[::]`, which name no machine.
pub(crate) fn is_wildcard(host: &str) -> bool {
    unbracketed(host).parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified())
}

/// A member's host name, with its last known addresses.
pub(crate) struct Host {
    name: String,
    connect_timeout: Duration,
    /// In the order in which to try them. The ports are not set.
    addresses: RefCell<Vec<SocketAddr>>,
    /// The error of the last lookup, if it failed.
    lookup_error: RefCell<Option<String>>,
    /// At most one lookup runs, because each occupies a thread until the resolver gives up.
    is_looking_up: Cell<bool>,
    lookup_ended: Notify,
}

impl Host {
    pub(crate) fn new(name: &str, connect_timeout: Duration) -> Rc<Host> {
        Rc::new(Host {
            name: name.to_owned(),
            connect_timeout,
            addresses: RefCell::default(),
            lookup_error: RefCell::default(),
            is_looking_up: Cell::new(false),
            lookup_ended: Notify::new(),
        })
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// True if the last lookup has found this address.
    pub(crate) fn resolves_to(&self, ip: IpAddr) -> bool {
        self.addresses.borrow().iter().any(|address| address.ip().to_canonical() == ip)
    }

    /// Starts a lookup in the background. Returns false if one is already running.
    pub(crate) fn refresh(self: &Rc<Host>) -> bool {
        if self.is_looking_up.replace(true) {
            return false;
        }
        let host = self.clone();
        tokio::task::spawn_local(async move {
            let found = lookup_host((unbracketed(&host.name), 0)).await;
            host.record_lookup(found.map(Iterator::collect));
            host.is_looking_up.set(false);
            host.lookup_ended.notify_waiters();
        });
        true
    }

    fn record_lookup(&self, found: io::Result<Vec<SocketAddr>>) {
        let mut known = self.addresses.borrow_mut();
        match found {
            Ok(mut addresses) if !addresses.is_empty() => {
                // The last good address comes first, then IPv4, where members prefer to listen.
                addresses
                    .sort_by_key(|address| (known.first() != Some(address), address.is_ipv6()));
                *known = addresses;
                self.lookup_error.take();
            }
            found => {
                let error = found.err().map_or_else(|| "no address".into(), |it| it.to_string());
                if self.lookup_error.replace(Some(error.clone())).is_none() && !known.is_empty() {
                    tracing::warn!(
                        host = self.name,
                        error,
                        "name lookup failed; using the last known addresses"
                    );
                }
            }
        }
    }

    /// Connects to a port of this host.
    pub(crate) async fn connect(
        self: &Rc<Host>,
        port: u16,
        tls: &PeerTls,
    ) -> io::Result<Transport> {
        let lookup_ended = self.lookup_ended.notified();
        let is_new_lookup = self.refresh();
        let is_unknown = self.addresses.borrow().is_empty();
        if is_unknown || is_new_lookup {
            let limit = if is_unknown { self.connect_timeout } else { LOOKUP_GRACE };
            // After a timeout too, the addresses known by then are tried.
            let _ = timeout(limit, lookup_ended).await;
        }

        let addresses = self.addresses.borrow().clone();
        if addresses.is_empty() {
            let error = self.lookup_error.borrow().clone();
            return Err(io::Error::other(
                error.unwrap_or_else(|| "the name lookup timed out".into()),
            ));
        }

        let (socket, address) = connect_to_any(addresses, port, self.connect_timeout).await?;
        self.addresses.borrow_mut().sort_by_key(|known| *known != address);
        tls.connect(super::socket::for_peer(socket)?, unbracketed(&self.name)).await
    }
}

/// A port of a host.
#[derive(Clone)]
pub(crate) struct Endpoint {
    pub(crate) host: Rc<Host>,
    pub(crate) port: u16,
}

impl PartialEq for Endpoint {
    fn eq(&self, other: &Endpoint) -> bool {
        (self.host.name(), self.port) == (other.host.name(), other.port)
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.host.name, self.port)
    }
}

/// Looks up the hosts of these endpoints side by side, and waits for all. The caller limits the
/// time.
pub(crate) async fn look_up_again(endpoints: &[Endpoint]) {
    for endpoint in endpoints {
        endpoint.host.refresh();
    }

    for Endpoint { host, .. } in endpoints {
        if host.is_looking_up.get() {
            host.lookup_ended.notified().await;
        }
    }
}

/// The first connection to one of a member's endpoints that succeeds, and that endpoint. Unlike in
/// Java, no ICMP probe chooses it (C-099).
pub(crate) async fn connect_to_any_host(
    endpoints: &[Endpoint],
    tls: &PeerTls,
) -> io::Result<(Transport, Endpoint)> {
    first_success(endpoints.iter().cloned().map(|endpoint| {
        let tls = tls.clone();
        async move { Ok((endpoint.host.connect(endpoint.port, &tls).await?, endpoint)) }
    }))
    .await
}

/// The first connection that succeeds, and its address as given. Each attempt has its own timeout.
async fn connect_to_any(
    addresses: Vec<SocketAddr>,
    port: u16,
    limit: Duration,
) -> io::Result<(TcpStream, SocketAddr)> {
    first_success(addresses.into_iter().map(|address| async move {
        let mut target = address;
        target.set_port(port);
        let timed_out = |_| io::Error::new(io::ErrorKind::TimedOut, "connect timed out");
        Ok((timeout(limit, TcpStream::connect(target)).await.map_err(timed_out)??, address))
    }))
    .await
}

/// Starts each attempt once an earlier one has failed or `ATTEMPT_DELAY` has passed. Returns the
/// first success, or else the first error.
async fn first_success<T, F: Future<Output = io::Result<T>>>(
    mut untried: impl ExactSizeIterator<Item = F>,
) -> io::Result<T> {
    let mut attempts = Vec::new();
    let mut first_error = None;
    loop {
        attempts.extend(untried.next().map(Box::pin));
        if attempts.is_empty() {
            return Err(first_error.unwrap_or_else(|| io::Error::other("no address is known")));
        }

        let any_ended = poll_fn(|cx| {
            let ended = attempts.iter_mut().enumerate().find_map(|(index, attempt)| {
                let Poll::Ready(result) = attempt.as_mut().poll(cx) else { return None };
                Some((index, result))
            });
            ended.map_or(Poll::Pending, Poll::Ready)
        });
        tokio::select! {
            (index, result) = any_ended => match result {
                Ok(connected) => return Ok(connected),
                Err(error) => {
                    first_error.get_or_insert(error);
                    drop(attempts.remove(index));
                }
            },
            () = sleep(ATTEMPT_DELAY), if untried.len() > 0 => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use tokio::net::TcpListener;
    use tokio::task::LocalSet;

    use super::*;

    const LONG: Duration = Duration::from_secs(3600);

    /// On Linux, a port whose accept queue is full drops packets, like a machine that is down.
    #[cfg(target_os = "linux")]
    async fn black_hole() -> (TcpListener, Vec<TcpStream>) {
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
        let (listener, mut queued) = (socket.listen(0).unwrap(), Vec::new());
        let address = listener.local_addr().unwrap();
        let limit = Duration::from_millis(100);
        while let Ok((socket, _)) = connect_to_any(vec![address], address.port(), limit).await {
            queued.push(socket);
            assert!(queued.len() < 10, "the queue is never full");
        }
        (listener, queued)
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn an_address_that_drops_packets_does_not_hide_the_next() {
        let (silent, _queued) = black_hole().await;
        let silent = silent.local_addr().unwrap();
        let other = TcpListener::bind(("127.0.0.2", silent.port())).await.unwrap();
        let addresses = vec![silent, other.local_addr().unwrap()];
        let connecting = connect_to_any(addresses.clone(), silent.port(), LONG);
        let (_, used) = timeout(Duration::from_secs(30), connecting).await.unwrap().unwrap();
        assert_eq!(used, addresses[1]);
    }

    /// C-099
    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn a_member_is_reached_at_its_only_working_endpoint() {
        let (silent, _queued) = black_hole().await;
        let port = silent.local_addr().unwrap().port();
        let _working = TcpListener::bind(("127.0.0.3", port)).await.unwrap();
        let endpoints = ["127.0.0.1", "127.0.0.2", "127.0.0.3"]
            .map(|name| Endpoint { host: Host::new(name, LONG), port });
        let tls = PeerTls::default();
        let connecting = timeout(Duration::from_secs(30), connect_to_any_host(&endpoints, &tls));
        let (_, used) = LocalSet::new().run_until(connecting).await.unwrap().unwrap();
        assert_eq!(used.host.name(), "127.0.0.3");
    }

    #[tokio::test]
    async fn a_lookup_that_fails_or_hangs_keeps_the_last_addresses() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let (host, port) = (Host::new("127.0.0.1", LONG), listener.local_addr().unwrap().port());
        let test = async {
            assert!(host.connect(port, &PeerTls::default()).await.unwrap().has_keepalive());
            host.record_lookup(Err(io::ErrorKind::NotFound.into()));
            host.is_looking_up.set(true);
            timeout(Duration::from_secs(30), host.connect(port, &PeerTls::default()))
                .await
                .unwrap()
                .unwrap();
        };
        LocalSet::new().run_until(test).await;
    }
}
