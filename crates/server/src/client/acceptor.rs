//! Accepts client connections, enforces the connection limits, and distributes the connections
//! round-robin over the I/O threads.

use std::cell::RefCell;
use std::collections::HashMap;
use std::future::{Future, poll_fn};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::Poll;
use std::time::Duration;

use metrics::{Counter, Metrics, Refusal};
use node::ConnectionState;
use parking_lot::Mutex;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tree::ConnId;

use crate::client::connection::{Connection, ConnectionContext, WorkerContext};
use crate::client::large_lists::LargeListLog;
use crate::client::port_state::PortState;
use crate::client::secure::SecurePort;
use crate::client::startup_port::Waiting;
use crate::config::Listen;
use crate::driver::Driver;
use crate::memory::{guaranteed_connections, headroom};
use crate::net::buffer_pool::BufferPool;
use crate::net::connection_handle::ConnectionHandle;
use crate::net::listener::ACCEPT_RETRY;
use crate::net::log_limits::LogLimiter;
use crate::net::outbox::Outbox;
use crate::net::socket;
use crate::net::transport::Transport;
use crate::runtime::{Stage, closing};

/// File descriptors that clients cannot use up, so that the server can always write its log
/// (C-030).
const RESERVED_FDS: u64 = 64;

/// Memory that stays free for each connection, because the next one may double their hash tables.
const TABLE_GROWTH_BYTES: usize = 256;

/// True if keeping this socket leaves enough file descriptors for the server. The kernel assigns
/// the lowest free descriptor, so its number indicates how many are open.
pub(crate) fn has_fd_headroom(socket: &tokio::net::TcpStream) -> bool {
    let Some(limit) = platform::process::open_files_max() else { return true };
    let number = platform::socket::descriptor_number(socket).unwrap_or(0);
    number < limit - RESERVED_FDS.min(limit / 4)
}

/// An accepted connection on its way to an I/O thread.
pub(crate) struct Accepted {
    pub(super) socket: TcpStream,
    pub(super) peer: SocketAddr,
    pub(super) permit: ConnectionPermit,
    pub(super) port: Arc<PortState>,
    pub(super) secure: Option<Arc<SecurePort>>,
    /// The user's name, if the socket is that of a local operator.
    pub(super) operator: Option<String>,
}

/// A bound port for clients.
pub(crate) struct ClientPort {
    pub(crate) listener: TcpListener,
    /// The connections that arrived during startup.
    pub(crate) waiting: Vec<Waiting>,
    /// `None` if the port serves only plaintext.
    pub(crate) secure: Option<Arc<SecurePort>>,
}

impl ClientPort {
    /// True for `secureClientPort`, and false for `clientPort`, even if that serves TLS too.
    pub(crate) fn is_secure_only(&self) -> bool {
        self.secure.as_ref().is_some_and(|it| !it.is_unified)
    }
}

/// Enforces `maxClientCnxns` (per address) and `maxCnxns` (total). A limit of 0 means unlimited.
#[derive(Debug)]
pub(crate) struct ConnectionLimiter {
    per_ip_max: u32,
    total_max: u32,
    counts: Mutex<ConnectionCounts>,
}

#[derive(Debug, Default)]
struct ConnectionCounts {
    by_ip: HashMap<IpAddr, u32>,
    total: u32,
}

/// Counts one connection against the limits until it is dropped.
#[derive(Debug)]
pub(crate) struct ConnectionPermit {
    limiter: Arc<ConnectionLimiter>,
    ip: IpAddr,
}

impl ConnectionLimiter {
    pub(crate) fn new(per_ip_max: u32, total_max: u32) -> Arc<ConnectionLimiter> {
        Arc::new(ConnectionLimiter { per_ip_max, total_max, counts: Mutex::default() })
    }

    /// True if the memory limit leaves room for another connection.
    fn has_memory(&self) -> bool {
        let total = self.counts.lock().total as usize;
        total < guaranteed_connections() || headroom::has_room(total * TABLE_GROWTH_BYTES)
    }

    /// Java's words for a refusal, which alerts match (C-224).
    fn describe_refusal(&self, ip: IpAddr) -> String {
        if self.total_max > 0 && self.counts.lock().total >= self.total_max {
            format!("Too many connections max allowed = {}", self.total_max)
        } else {
            format!("Too many connections from /{ip} - max is {}", self.per_ip_max)
        }
    }

    pub(super) fn try_acquire(
        self: &Arc<ConnectionLimiter>,
        ip: IpAddr,
    ) -> Option<ConnectionPermit> {
        let mut counts = self.counts.lock();
        let ConnectionCounts { by_ip, total } = &mut *counts;

        let ip_count = by_ip.get(&ip).copied().unwrap_or(0);
        let is_full = |count: u32, max: u32| max > 0 && count >= max;
        if is_full(ip_count, self.per_ip_max) || is_full(*total, self.total_max) {
            return None;
        }

        by_ip.insert(ip, ip_count + 1);
        *total += 1;
        Some(ConnectionPermit { limiter: self.clone(), ip })
    }
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        let mut counts = self.limiter.counts.lock();
        counts.total -= 1;

        if let Some(ip_count) = counts.by_ip.get_mut(&self.ip) {
            *ip_count -= 1;
            if *ip_count == 0 {
                counts.by_ip.remove(&self.ip);
            }
        }
    }
}

/// Admits the connections that waited during startup, then accepts new ones until shutdown.
pub(crate) async fn accept(
    ClientPort { listener, waiting, secure }: ClientPort,
    port: Arc<PortState>,
    limiter: Arc<ConnectionLimiter>,
    context: Arc<ConnectionContext>,
    workers: Vec<mpsc::Sender<Accepted>>,
    mut stage: watch::Receiver<Stage>,
) {
    let mut workers = workers.iter().cycle();
    let mut waiting = waiting.into_iter();
    let metrics = context.driver.metrics.clone();
    let mut failure_log = LogLimiter::default();
    let mut fd_log = LogLimiter::default();

    loop {
        let accepted = match waiting.next() {
            Some(waiting) => Ok(waiting),
            None => tokio::select! {
                accepted = listener.accept() => accepted,
                () = closing(&mut stage) => return,
            },
        };
        let (socket, peer) = match accepted {
            Ok(accepted) => accepted,
            Err(error) => {
                if failure_log.should_log() {
                    tracing::error!(%error, "cannot accept clients");
                }
                tokio::time::sleep(ACCEPT_RETRY).await;
                continue;
            }
        };

        let Some(permit) = admit(&socket, peer, &limiter, &metrics, &mut fd_log) else { continue };
        let (Ok(socket), Some(worker)) = (socket.into_std(), workers.next()) else { continue };

        let peer = SocketAddr::new(permit.ip, peer.port());
        let port = port.clone();
        let secure = secure.clone();
        let accepted = Accepted { socket, peer, permit, port, secure, operator: None };
        if worker.send(accepted).await.is_err() {
            return;
        }
    }
}

/// Checks the limits on files, memory and connections. A refusal is counted and logged here.
fn admit(
    socket: &tokio::net::TcpStream,
    peer: SocketAddr,
    limiter: &Arc<ConnectionLimiter>,
    metrics: &Metrics,
    fd_log: &mut LogLimiter,
) -> Option<ConnectionPermit> {
    let count_refusal = |refusal: Refusal| {
        metrics.add(Counter::ConnectionRejected, 1);
        metrics.refused(refusal);
    };

    if !has_fd_headroom(socket) {
        count_refusal(Refusal::FileLimit);
        if fd_log.should_log() {
            tracing::error!(%peer, "too many open files to accept clients; raise ulimit -n");
        }
        return None;
    }

    if !limiter.has_memory() {
        count_refusal(Refusal::Memory);
        tracing::warn!(%peer, "too many connections for the memory limit");
        return None;
    }

    // A dual-stack socket shows an IPv4 client as `::ffff:a.b.c.d`, which no `ip` ACL would match.
    // So the permit, and with it the connection, gets the canonical address.
    let peer = SocketAddr::new(peer.ip().to_canonical(), peer.port());
    let permit = limiter.try_acquire(peer.ip());
    if permit.is_none() {
        count_refusal(Refusal::ConnectionLimit);
        let phrase = limiter.describe_refusal(peer.ip());
        tracing::warn!(
            %peer, phrase,
            "too many connections: maxClientCnxns or maxCnxns is reached"
        );
    }
    permit
}

/// The connection id counter that all I/O threads share.
#[derive(Debug, Default)]
pub(crate) struct ConnIds(AtomicU64);

/// Main task of an I/O thread: spawns a task for each connection from the acceptor, until the
/// channel closes.
pub(crate) async fn serve_clients(
    context: Arc<ConnectionContext>,
    ids: Arc<ConnIds>,
    listen: Listen,
    mut incoming: mpsc::Receiver<Accepted>,
) {
    let worker = Rc::new(RefCell::new(WorkerContext::new(context.driver.metrics.recorder())));
    spawn_flush_task(worker.clone(), context.driver.clone());
    tokio::task::spawn_local(run_rounds(worker.clone()));

    // One pool per thread, so that the hot path does not move cache lines between cores.
    let buffers = BufferPool::default();
    let handshake_timeout = Duration::from_millis(listen.sessionless_cnxn_timeout_ms.into());
    let services = context.services.clone();
    let metrics = context.driver.metrics.clone();
    let start = Rc::new(move |transport, peer, permit, port, operator| {
        let conn = ConnId(ids.0.fetch_add(1, Ordering::Relaxed));
        let connection = init_connection(&context, conn, transport, peer, operator, &buffers);
        if let Some((connection, client)) = connection {
            let admission = Admission { permit, port, client };
            let task = serve(Box::new(connection), worker.clone(), handshake_timeout, admission);
            tokio::task::spawn_local(task);
        }
    });

    while let Some(accepted) = incoming.recv().await {
        let Accepted { socket, peer, permit, port, secure, operator } = accepted;
        let socket = match operator {
            Some(_) => tokio::net::TcpStream::from_std(socket),
            None => socket::for_client(socket, listen.tcp_keep_alive),
        };

        match (socket, secure) {
            (Ok(socket), None) => start(Transport::Plain(socket), peer, permit, port, operator),
            (Ok(socket), Some(secure)) => {
                // A task of its own, so that the connection's task keeps no space for a handshake.
                let start = start.clone();
                let services = services.clone();
                let metrics = metrics.clone();
                tokio::task::spawn_local(async move {
                    let handshake = secure.establish(socket, peer, &services, &metrics);
                    let established = tokio::select! {
                        established = handshake => established,
                        () = port.wait_until_dropped() => None,
                    };
                    if let Some(transport) = established {
                        start(transport, peer, permit, port, None);
                    }
                });
            }
            (Err(error), _) => tracing::debug!(%peer, %error, "client already disconnected"),
        }
    }
}

/// Starts the task that submits the thread's batch of messages whenever it is woken.
fn spawn_flush_task(worker: Rc<RefCell<WorkerContext>>, driver: Arc<Driver>) {
    tokio::task::spawn_local(poll_fn(move |cx| {
        worker.borrow_mut().poll_flush_task(cx, &driver);
        Poll::<()>::Pending
    }));
}

/// Starts each round of the thread's scheduler, after the tasks that new I/O has woken.
async fn run_rounds(worker: Rc<RefCell<WorkerContext>>) {
    loop {
        poll_fn(|cx| worker.borrow_mut().scheduler.poll_contended(cx)).await;
        tokio::task::yield_now().await;
        worker.borrow_mut().scheduler.begin_round();
    }
}

/// Returns `None` if the client's certificate yields no identity.
fn init_connection(
    context: &Arc<ConnectionContext>,
    conn: ConnId,
    transport: Transport,
    peer: SocketAddr,
    operator: Option<String>,
    buffers: &BufferPool,
) -> Option<(Connection, Arc<ConnectionHandle>)> {
    let transport = Arc::new(transport);
    let driver = &context.driver;

    let tls = &context.services.tls;
    if tls.client.get().is_some() && transport.tls().is_none() && operator.is_none() {
        let is_local = peer.ip().is_loopback();
        let count = if is_local { &tls.plain_local } else { &tls.plain_remote };
        count.fetch_add(1, Ordering::Relaxed);
    }

    let subject = transport.tls().and_then(|stream| stream.peer_subject());
    let mut outbox = Outbox::new(transport.clone(), &driver.memory.output, buffers);
    if context.settings.keeper_extensions {
        outbox.budget.allow_long_reply();
    }

    let state = new_state(context, conn, peer);
    let client = Arc::new(ConnectionHandle::new(state, peer, outbox, driver.clock));
    let mut connection = Connection::new(context.clone(), client.clone(), transport);

    if let Some(user) = operator {
        connection.protocol.authenticate_operator(user);
    }
    if let Some(subject) = subject
        && let Err(error) = connection.protocol.authenticate_certificate(&subject)
    {
        context.services.auth_failed.fetch_add(1, Ordering::Relaxed);
        driver.metrics.refused(Refusal::Authentication);
        tracing::warn!(%peer, scheme = "x509", %error, "closing the connection");
        return None;
    }

    Some((connection, client))
}

/// The state that a connection shares with the core, with the server's hooks for large replies.
fn new_state(context: &Arc<ConnectionContext>, conn: ConnId, peer: SocketAddr) -> ConnectionState {
    let driver = &context.driver;
    let mut state =
        ConnectionState::new(conn, driver.shared.backpressure.clone(), driver.clock.mono_ms());

    state.reserve_reply = headroom::reserve_reply;
    state.list_monitor = Some(Box::new(LargeListLog::new(context, peer)));
    state.report_long_read = |session, bytes_max| {
        tracing::warn!(
            %session,
            bytes_max,
            "refused a Keeper read of too many bytes or znodes; lower ClickHouse's max_block_size"
        );
    };
    state
}

/// Ties a connection to the limits, and to the port that has accepted it.
struct Admission {
    permit: ConnectionPermit,
    port: Arc<PortState>,
    client: Arc<ConnectionHandle>,
}

/// The connection is boxed, because a future stores its arguments twice.
async fn serve(
    mut connection: Box<Connection>,
    worker: Rc<RefCell<WorkerContext>>,
    handshake_timeout: Duration,
    admission: Admission,
) {
    let driver = connection.context.driver.clone();

    // The timer is dropped after the handshake, so that idle connections hold none.
    let mut handshake_timer = Some(Box::pin(tokio::time::sleep(handshake_timeout)));
    poll_fn(|cx| {
        let was_dropped = admission.port.is_dropped();
        if was_dropped {
            admission.client.outbox.lock().close();
        }

        let mut worker = worker.borrow_mut();
        let ended = connection.poll(cx, &mut worker);

        // A drop just before the poll has registered the waker would have woken no task.
        if !was_dropped && admission.port.is_dropped() {
            cx.waker().wake_by_ref();
        }

        if ended.is_ready() || !connection.protocol.is_awaiting_handshake() {
            handshake_timer = None;
            return ended;
        }

        if let Some(timer) = &mut handshake_timer
            && timer.as_mut().poll(cx).is_ready()
        {
            worker.recorder.add(Counter::SessionlessConnectionsExpired, 1);
            worker.recorder.refused(Refusal::HandshakeTimeout);
            return Poll::Ready(());
        }
        Poll::Pending
    })
    .await;

    // The core must see the connection's requests before its disconnect.
    worker.borrow_mut().flush(&driver);
    drop(connection);
    drop(admission.permit);
}
