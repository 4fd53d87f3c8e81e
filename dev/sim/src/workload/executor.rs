//! A deterministic async runtime for the client library: simulated sockets, timers, tasks and
//! randomness.
//!
//! # Invariants
//! - Tasks run one at a time, and ready tasks run in the order of their ids. Wake order is ignored,
//!   because it depends on randomness inside other libraries.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Wake, Waker};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use base::Prng;
use rookeeper_client::{BoxFuture, Runtime, Server, Transport};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::model::network::LinkId;
use crate::workload::sim_client::ClientAction;

/// The executor and simulated environment of one client program.
pub(crate) struct Executor {
    state: Mutex<State>,
    ready: Arc<ReadyQueue>,
}

struct State {
    now_us: u64,
    /// The wall-clock time at the start of the run, in milliseconds since the Unix epoch.
    wall_start_ms: u64,
    prng: Prng,
    /// The sockets that the library has opened, by id.
    sockets: BTreeMap<u64, Socket>,
    /// Pending timers, keyed by deadline and then by creation order.
    timers: BTreeMap<(u64, u64), Waker>,
    tasks: BTreeMap<u64, Option<BoxFuture<'static, ()>>>,
    /// The last id given to a socket, timer or task.
    count: u64,
    /// True once new tasks are dropped instead of spawned.
    is_shut_down: bool,
}

/// The client side of a simulated connection.
#[derive(Default)]
struct Socket {
    server: usize,
    link: Option<LinkId>,
    is_open: bool,
    /// True if the connection was refused or lost.
    is_broken: bool,
    /// True if the library has dropped the stream.
    is_dropped: bool,
    incoming: Vec<u8>,
    outgoing: Vec<u8>,
    waker: Option<Waker>,
}

#[derive(Default)]
struct ReadyQueue(Mutex<BTreeSet<u64>>);

impl ReadyQueue {
    fn tasks(&self) -> MutexGuard<'_, BTreeSet<u64>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

struct TaskWaker {
    task: u64,
    ready: Arc<ReadyQueue>,
}

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        self.ready.tasks().insert(self.task);
    }
}

impl Executor {
    pub(crate) fn new(seed: u64, wall_start_ms: u64) -> Executor {
        let state = State {
            now_us: 0,
            wall_start_ms,
            prng: Prng::new(seed),
            sockets: BTreeMap::new(),
            timers: BTreeMap::new(),
            tasks: BTreeMap::new(),
            count: 0,
            is_shut_down: false,
        };
        Executor { state: Mutex::new(state), ready: Arc::default() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Advances the clock, and runs tasks until none is ready.
    pub(crate) fn run(&self, now_us: u64) {
        let mut state = self.state();
        state.now_us = now_us;
        let later = state.timers.split_off(&(now_us + 1, 0));
        let expired = std::mem::replace(&mut state.timers, later);
        drop(state);
        expired.into_values().for_each(Waker::wake);
        loop {
            let next = self.ready.tasks().pop_first();
            let Some(number) = next else { return };
            let task = self.state().tasks.get_mut(&number).and_then(Option::take);
            let Some(mut task) = task else { continue };
            let waker =
                Waker::from(Arc::new(TaskWaker { task: number, ready: self.ready.clone() }));
            if task.as_mut().poll(&mut Context::from_waker(&waker)).is_pending() {
                self.state().tasks.insert(number, Some(task));
            } else {
                self.state().tasks.remove(&number);
                // Drop the task outside the lock, because its destructors may call the executor.
                drop(task);
            }
        }
    }

    /// Drops all tasks, which breaks the reference cycle between them and the executor.
    pub(crate) fn shut_down(&self) {
        let mut state = self.state();
        state.is_shut_down = true;
        let tasks = std::mem::take(&mut state.tasks);
        drop(state);
        drop(tasks);
    }

    /// The deadline of the next timer.
    pub(crate) fn due_us(&self) -> Option<u64> {
        self.state().timers.keys().next().map(|(due_us, _)| *due_us)
    }

    /// Returns the next network action that the library requests.
    pub(crate) fn poll_action(&self) -> Option<ClientAction> {
        let mut state = self.state();
        state.sockets.retain(|_, socket| !(socket.is_dropped && socket.link.is_none()));
        for socket in state.sockets.values_mut() {
            match socket.link {
                None if !socket.is_broken => return Some(ClientAction::Connect(socket.server)),
                Some(link) if !socket.outgoing.is_empty() => {
                    return Some(ClientAction::Send(link, std::mem::take(&mut socket.outgoing)));
                }
                Some(link) if socket.is_dropped => {
                    socket.link = None;
                    return Some(ClientAction::Disconnect(link));
                }
                None | Some(_) => {}
            }
        }
        None
    }

    pub(crate) fn on_link_assigned(&self, link: LinkId) {
        let mut state = self.state();
        let wanted = state.sockets.values_mut().find(|it| it.link.is_none() && !it.is_broken);
        if let Some(socket) = wanted {
            socket.link = Some(link);
        }
    }

    pub(crate) fn links(&self) -> Vec<LinkId> {
        self.state().sockets.values().filter_map(|socket| socket.link).collect()
    }

    /// Applies an event to the socket of `link`, and wakes its task.
    pub(crate) fn on_socket_event(&self, link: LinkId, change: SocketEvent<'_>) {
        let mut state = self.state();
        let Some(socket) = state.sockets.values_mut().find(|it| it.link == Some(link)) else {
            return;
        };
        match change {
            SocketEvent::Opened => socket.is_open = true,
            SocketEvent::Received(bytes) => socket.incoming.extend(bytes),
            SocketEvent::Broken => (socket.is_broken, socket.link) = (true, None),
        }
        let waker = socket.waker.take();
        drop(state);
        if let Some(waker) = waker {
            waker.wake();
        }
    }
}

/// A network event on a socket.
pub(crate) enum SocketEvent<'a> {
    Opened,
    Received(&'a [u8]),
    Broken,
}

/// The `Runtime` through which a program uses its executor.
#[derive(Clone)]
pub(crate) struct Handle(pub(crate) Arc<Executor>);

impl Runtime for Handle {
    /// The host name is the server's index.
    fn connect(&self, server: &Server) -> BoxFuture<'static, io::Result<Box<dyn Transport>>> {
        let server = server.host.parse().unwrap_or(0);
        let mut state = self.0.state();
        state.count += 1;
        let number = state.count;
        state.sockets.insert(number, Socket { server, ..Socket::default() });
        drop(state);
        let end = SimStream { executor: self.0.clone(), number };
        Box::pin(async move {
            std::future::poll_fn(|cx| end.poll_open(cx)).await?;
            Ok(Box::new(end) as Box<dyn Transport>)
        })
    }

    fn now(&self) -> Duration {
        Duration::from_micros(self.0.state().now_us)
    }

    fn time_of_day(&self) -> SystemTime {
        let state = self.0.state();
        UNIX_EPOCH
            + Duration::from_millis(state.wall_start_ms)
            + Duration::from_micros(state.now_us)
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        let mut state = self.0.state();
        state.count += 1;
        let for_us = u64::try_from(duration.as_micros()).unwrap_or(u64::MAX);
        let key = (state.now_us.saturating_add(for_us), state.count);
        drop(state);
        Box::pin(Sleep { executor: self.0.clone(), key })
    }

    fn spawn(&self, task: BoxFuture<'static, ()>) {
        let mut state = self.0.state();
        if state.is_shut_down {
            drop(state);
            return drop(task);
        }
        state.count += 1;
        let number = state.count;
        state.tasks.insert(number, Some(task));
        drop(state);
        self.0.ready.tasks().insert(number);
    }

    fn random(&self) -> u64 {
        self.0.state().prng.bits()
    }
}

struct Sleep {
    executor: Arc<Executor>,
    key: (u64, u64),
}

impl Future for Sleep {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let mut state = self.executor.state();
        if state.now_us >= self.key.0 {
            return Poll::Ready(());
        }
        state.timers.insert(self.key, cx.waker().clone());
        Poll::Pending
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        let slept = self.executor.state().timers.remove(&self.key);
        drop(slept);
    }
}

/// The stream that the library reads and writes.
struct SimStream {
    executor: Arc<Executor>,
    number: u64,
}

impl SimStream {
    fn with<T>(&self, access: impl FnOnce(&mut Socket) -> T) -> io::Result<T> {
        let mut state = self.executor.state();
        let socket = state.sockets.get_mut(&self.number);
        Ok(access(socket.ok_or(io::ErrorKind::NotConnected)?))
    }

    fn poll_open(&self, cx: &Context<'_>) -> Poll<io::Result<()>> {
        let result = self.with(|socket| {
            if socket.is_broken {
                return Poll::Ready(Err(io::ErrorKind::ConnectionRefused.into()));
            }
            if socket.is_open {
                return Poll::Ready(Ok(()));
            }
            socket.waker = Some(cx.waker().clone());
            Poll::Pending
        });
        result.unwrap_or_else(|error| Poll::Ready(Err(error)))
    }
}

impl AsyncRead for SimStream {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = self.with(|socket| {
            let count = socket.incoming.len().min(buffer.remaining());
            buffer.put_slice(&socket.incoming[..count]);
            socket.incoming.drain(..count);
            if count == 0 && !socket.is_broken {
                socket.waker = Some(cx.waker().clone());
                return Poll::Pending;
            }
            Poll::Ready(Ok(()))
        });
        read.unwrap_or_else(|error| Poll::Ready(Err(error)))
    }
}

impl AsyncWrite for SimStream {
    fn poll_write(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = self.with(|socket| {
            if socket.is_broken {
                return Err(io::ErrorKind::BrokenPipe.into());
            }
            socket.outgoing.extend(bytes);
            Ok(bytes.len())
        });
        Poll::Ready(written.and_then(|written| written))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

impl Drop for SimStream {
    fn drop(&mut self) {
        let _ = self.with(|socket| socket.is_dropped = true);
    }
}
