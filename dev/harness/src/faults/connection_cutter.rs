//! A client transport that cuts the connection after a given number of bytes.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use rookeeper_client::{BoxFuture, Runtime, Server, Tokio, Transport};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use wire::{ConnectResponse, Frames, Limits, OpCode, RequestHeader};

use crate::processes::client::{Session, reader};

/// Bytes that may still pass in each direction. `usize::MAX` means unlimited.
#[derive(Debug)]
struct Budget {
    written: AtomicUsize,
    read: AtomicUsize,
}

/// Cuts a client's current connection. Later connections are unaffected.
#[derive(Clone, Debug, Default)]
pub struct ConnectionCutter {
    network: Arc<Tokio>,
    current_budget: Arc<Mutex<Option<Arc<Budget>>>>,
    is_blocked: Arc<AtomicBool>,
    pending_kill: Arc<Mutex<Option<SessionKiller>>>,
    /// The first bytes that the client has read, which have its first session's password.
    first_reply: Arc<Mutex<Vec<u8>>>,
}

/// The server on which to close the client's first session, just before the client sends a request
/// with this opcode.
pub type SessionKiller = (SocketAddr, OpCode);

/// The length of a connect response, with its frame.
const HANDSHAKE_BYTES: usize = 41;

/// The point at which a connection is cut.
#[derive(Clone, Copy, Debug)]
pub enum Cut {
    /// After the client has written this many more bytes.
    Written(usize),
    /// After the client has read this many more bytes.
    Read(usize),
}

impl ConnectionCutter {
    /// Cancels a pending cut. A connection that is already cut stays cut.
    pub fn disarm(&self) {
        let current_budget = self.current_budget();
        for left in current_budget.iter().flat_map(|budget| [&budget.written, &budget.read]) {
            // Zero means that the connection is already cut.
            let _ = left.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |count| {
                (count > 0).then_some(usize::MAX)
            });
        }
    }

    fn current_budget(&self) -> MutexGuard<'_, Option<Arc<Budget>>> {
        self.current_budget.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// If `is_blocked`, cuts the current connection and makes new ones fail until unblocked.
    pub fn set_blocked(&self, is_blocked: bool) {
        self.is_blocked.store(is_blocked, Ordering::Relaxed);
        if is_blocked {
            self.cut(Cut::Read(0));
        }
    }

    /// Arranges for a session to be closed just before a given request is sent.
    pub fn kill_session_on(&self, doom: SessionKiller) {
        *self.pending_kill.lock().unwrap_or_else(PoisonError::into_inner) = Some(doom);
    }

    fn kill_session_if_due(&self, written: &[u8]) -> anyhow::Result<()> {
        let is_due = |(.., op): &mut SessionKiller| {
            let mut frames = Frames::new(written, Limits::default());
            let mut headers = std::iter::from_fn(|| reader(frames.next_frame().ok()??).read().ok());
            headers.any(|header: RequestHeader| header.op == op.code())
        };
        let due = self.pending_kill.lock().unwrap_or_else(PoisonError::into_inner).take_if(is_due);
        let Some((server, _)) = due else { return Ok(()) };

        let reply = self.first_reply.lock().unwrap_or_else(PoisonError::into_inner);
        let body = reply.get(4..).unwrap_or_default();
        Session::end(server, &ConnectResponse::decode(body, Limits::default())?)
    }

    fn record_read(&self, bytes: &[u8]) {
        let mut reply = self.first_reply.lock().unwrap_or_else(PoisonError::into_inner);
        let room = HANDSHAKE_BYTES - reply.len();
        reply.extend(bytes.iter().take(room));
    }

    /// Arms a cut on the current connection.
    pub fn cut(&self, cut: Cut) {
        let current_budget = self.current_budget();
        let Some(budget) = &*current_budget else { return };
        match cut {
            Cut::Written(count) => budget.written.store(count, Ordering::Relaxed),
            Cut::Read(count) => budget.read.store(count, Ordering::Relaxed),
        }
    }
}

impl Runtime for ConnectionCutter {
    fn connect(&self, server: &Server) -> BoxFuture<'static, io::Result<Box<dyn Transport>>> {
        let (connecting, cutter) = (self.network.connect(server), self.clone());
        Box::pin(async move {
            if cutter.is_blocked.load(Ordering::Relaxed) {
                return Err(io::ErrorKind::NetworkUnreachable.into());
            }
            let transport = connecting.await?;
            let whole = || AtomicUsize::new(usize::MAX);
            let budget = Arc::new(Budget { written: whole(), read: whole() });
            *cutter.current_budget() = Some(budget.clone());
            Ok(Box::new(CuttableTransport { transport, budget, cutter }) as Box<dyn Transport>)
        })
    }

    fn now(&self) -> Duration {
        self.network.now()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        self.network.sleep(duration)
    }

    fn spawn(&self, task: BoxFuture<'static, ()>) {
        self.network.spawn(task);
    }

    fn random(&self) -> u64 {
        self.network.random()
    }
}

struct CuttableTransport {
    cutter: ConnectionCutter,
    transport: Box<dyn Transport>,
    budget: Arc<Budget>,
}

impl CuttableTransport {
    fn is_broken(&self) -> bool {
        let Budget { written, read } = &*self.budget;
        written.load(Ordering::Relaxed) == 0 || read.load(Ordering::Relaxed) == 0
    }
}

fn spend(budget: &AtomicUsize, count: usize) {
    // A cut may have been armed while these bytes passed.
    let _ = budget.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |left| {
        (left != usize::MAX).then(|| left.saturating_sub(count))
    });
}

impl AsyncRead for CuttableTransport {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.is_broken() {
            return Poll::Ready(Ok(()));
        }
        let most = self.budget.read.load(Ordering::Relaxed).min(buffer.remaining());
        let mut part = ReadBuf::new(buffer.initialize_unfilled_to(most));
        let polled = Pin::new(&mut self.transport).poll_read(cx, &mut part);
        let count = part.filled().len();
        self.cutter.record_read(part.filled());
        buffer.advance(count);
        spend(&self.budget.read, count);
        polled
    }
}

impl AsyncWrite for CuttableTransport {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.is_broken() {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }
        self.cutter.kill_session_if_due(bytes).map_err(io::Error::other)?;
        let most = self.budget.written.load(Ordering::Relaxed).min(bytes.len());
        let polled = Pin::new(&mut self.transport).poll_write(cx, &bytes[..most]);
        if let Poll::Ready(Ok(count)) = polled {
            spend(&self.budget.written, count);
        }
        polled
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.transport).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.transport).poll_shutdown(cx)
    }
}
