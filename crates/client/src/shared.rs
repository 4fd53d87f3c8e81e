//! State shared by the client's handles and its driver: the session, pending requests and watches.
//!
//! # Invariants
//! - A handle that changes the session wakes the driver, which performs all I/O.
//! - A slot is freed by the later of two events: the request completes, or its future finishes or
//!   is dropped.
//! - Each pending slot with `has_permit` holds exactly one semaphore permit.

use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

use base::Zxid;
use session::{
    Chroot, Effect, Input, Outcome, Reply, Request, RequestId, Session, WatchKind, Watching,
};
use slab::Slab;
use tokio::sync::{Semaphore, watch};
use wire::{AddWatchMode, AddWatchRequest, CheckWatchesRequest, ErrorCode, OpCode, Record};

use crate::address::Server;
use crate::connect_failure::ConnectFailure;
use crate::error::{RequestError, SessionEnd};
use crate::final_close::FinalClose;
use crate::runtime::Runtime;
use crate::security::Security;
use crate::server_list::ServerList;
use crate::status::Status;
use crate::watch::{Unwatched, Watchers};

/// A server's response to a request.
#[derive(Clone, Debug)]
pub(crate) struct Response {
    /// The error code, or 0 on success.
    pub(crate) err: i32,
    pub(crate) zxid: Zxid,
    pub(crate) body: Vec<u8>,
}

/// A connection action that the session requests from the driver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Command {
    Connect(Server),
    Disconnect,
    /// The server's number in the session, and its address.
    Probe(usize, Server),
}

#[derive(Debug)]
enum Stage {
    Waiting(Option<Waker>),
    Done(Outcome),
    /// No future waits for the response.
    Abandoned,
}

#[derive(Debug)]
struct Slot {
    stage: Stage,
    /// The watcher to arm if the request succeeds.
    watcher: Option<usize>,
    has_permit: bool,
}

#[derive(Debug)]
pub(crate) struct Core {
    pub(crate) session: Session,
    pub(crate) servers: ServerList,
    slots: Slab<Slot>,
    pub(crate) watchers: Watchers,
    driver: Option<Waker>,
    /// Why the last connection failed. Cleared when the session connects.
    pub(crate) last_connect_failure: Option<ConnectFailure>,
}

pub(crate) struct Shared {
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) chroot: Chroot,
    pub(crate) security: Security,
    pub(crate) status: watch::Sender<Status>,
    /// Limits the number of requests in flight.
    permits: Semaphore,
    /// The number of all permits.
    pub(crate) requests_max: usize,
    core: Mutex<Core>,
    /// Set if the runtime has shut down during a connection. It is sent with the last handle's drop.
    pub(crate) final_close: Mutex<Option<FinalClose>>,
}

impl Shared {
    pub(crate) fn new(
        runtime: Arc<dyn Runtime>,
        (servers, chroot): (Vec<Server>, Chroot),
        session: Session,
        requests_max: usize,
        security: Security,
    ) -> Shared {
        let core = Core {
            session,
            servers: ServerList::new(servers),
            slots: Slab::new(),
            watchers: Watchers::default(),
            driver: None,
            last_connect_failure: None,
        };
        Shared {
            runtime,
            chroot,
            security,
            status: watch::Sender::new(Status::NEW),
            permits: Semaphore::new(requests_max.min(Semaphore::MAX_PERMITS)),
            requests_max,
            core: Mutex::new(core),
            final_close: Mutex::default(),
        }
    }

    pub(crate) fn now_ms(&self) -> i64 {
        i64::try_from(self.runtime.now().as_millis()).unwrap_or(i64::MAX)
    }

    /// Locks the core. Poisoning is ignored: no holder should panic, and the state stays usable.
    pub(crate) fn core(&self) -> MutexGuard<'_, Core> {
        self.core.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Passes an input to the session without waking the driver. For use by the driver itself.
    pub(crate) fn handle_input(&self, input: Input<'_>) {
        let now_ms = self.now_ms();
        self.core().session.handle(now_ms, input);
    }

    /// Passes an input to the session and wakes the driver.
    pub(crate) fn handle_and_wake(&self, input: Input<'_>) {
        self.handle_input(input);
        unlock_and_wake(self.core());
    }

    /// Replaces the server list, which may move the session.
    pub(crate) fn update_servers(&self, servers: &[Server]) {
        self.update_servers_of(None, servers);
    }

    /// Replaces the server list, unless a later connect string has replaced that of `generation`.
    pub(crate) fn update_servers_of(&self, generation: Option<u64>, servers: &[Server]) {
        let now_ms = self.now_ms();
        let mut core = self.core();
        if generation.is_some_and(|it| it != core.servers.generation()) {
            return;
        }

        let numbers = core.servers.replace(servers);
        core.session.update_servers(now_ms, &numbers);
        unlock_and_wake(core);
    }

    /// Waits for a permit, sends the request, and waits for the response. On success, arms
    /// `watcher`.
    ///
    /// # Errors
    /// Returns an error if no response arrives.
    pub(crate) async fn request(
        &self,
        request: Request,
        watcher: Option<usize>,
    ) -> Result<Response, RequestError> {
        if let Ok(permit) = self.permits.acquire().await {
            permit.forget();
        }
        self.send(request, watcher)?.await
    }

    fn send(
        &self,
        request: Request,
        watcher: Option<usize>,
    ) -> Result<ResponseFuture<'_>, SessionEnd> {
        let now_ms = self.now_ms();
        let mut core = self.core();
        if let Some(end) = core.end() {
            // The driver may have stopped, so the request would never complete.
            self.permits.add_permits(1);
            return Err(end);
        }

        core.remove_unused_watches(now_ms);
        let persistent = match &request.watching {
            Watching::Adds(watch) if watch.kind.is_one_shot() => {
                let kinds = core.watchers.persistent_kinds_at(&watch.path);
                kinds.into_iter().map(|kind| add_watch(&watch.path, kind)).collect()
            }
            Watching::Adds(_) | Watching::Removes(..) | Watching::Unchanged => Vec::new(),
        };

        let key = core.submit(now_ms, request, watcher, true);
        for request in persistent {
            // Before 3.9, a one-shot watch replaces the persistent one, so add that again. Later
            // servers ignore the duplicate.
            core.submit(now_ms, request, None, false);
        }

        unlock_and_wake(core);
        Ok(ResponseFuture { shared: self, key: Some(key) })
    }

    /// Sends requests that set no watch, in order, and waits for all responses. There must be no
    /// more than `requests_max`.
    ///
    /// The lock, the clock, the permits and the wakeups each cost about as much as a read does, so
    /// the requests share them.
    pub(crate) async fn request_all(
        &self,
        requests: Vec<Request>,
    ) -> Vec<Result<Response, RequestError>> {
        let count = u32::try_from(requests.len()).unwrap_or(u32::MAX);
        if let Ok(permits) = self.permits.acquire_many(count).await {
            permits.forget();
        }

        let now_ms = self.now_ms();
        let keys = {
            let mut core = self.core();
            if let Some(end) = core.end() {
                self.permits.add_permits(requests.len());
                return vec![Err(end.into()); requests.len()];
            }

            let keys = requests.into_iter().map(|it| core.submit(now_ms, it, None, true)).collect();
            unlock_and_wake(core);
            keys
        };
        ResponsesFuture { shared: self, keys }.await
    }

    /// Handles due timeouts and drains the session's effects, collecting bytes to send and
    /// commands. Returns the next deadline in milliseconds, or `None` once the session has ended.
    pub(crate) fn poll_session(
        &self,
        driver: &Waker,
        output: &mut Vec<u8>,
        commands: &mut Vec<Command>,
    ) -> Option<i64> {
        let now_ms = self.now_ms();
        let mut woken = Vec::new();
        let mut changes = Vec::new();
        let mut permits = 0;

        let mut core = self.core();
        if core.session.poll_timeout().is_some_and(|due_ms| due_ms <= now_ms) {
            core.session.handle(now_ms, Input::TimePassed);
        }
        core.remove_unused_watches(now_ms);

        while let Some(effect) = core.session.poll_effect() {
            match effect {
                // If the server has been removed since, a `Disconnect` follows.
                Effect::Connect(number) => {
                    commands.extend(core.servers.get(number).map(Command::Connect));
                }
                Effect::Disconnect => commands.push(Command::Disconnect),
                Effect::Probe(number) => {
                    commands.extend(core.servers.get(number).map(|it| Command::Probe(number, it)));
                }
                Effect::Done(id, outcome) => {
                    permits += usize::from(core.complete(id, outcome, &mut woken));
                }
                Effect::Fired(event) => core.watchers.fire(&event, &mut woken),
                Effect::Changed(state) => {
                    core.watchers.handle_state_change(state, &mut woken);
                    if matches!(state, session::State::Connected(_) | session::State::ReadOnly(_)) {
                        core.last_connect_failure = None;
                    }
                    self.status.send_modify(|status| status.change(state));
                    changes.push((*self.status.borrow(), core.describe_connection()));
                }
            }
        }

        self.permits.add_permits(permits);
        if output.is_empty() {
            core.session.swap_output(output);
        } else {
            output.extend_from_slice(&core.session.take_output());
        }

        core.driver = Some(driver.clone());
        let due_ms = core.session.poll_timeout();
        drop(core);

        // A subscriber may block or use the client, so it runs without the lock.
        for (status, connection) in changes {
            status.log(&connection);
        }
        woken.into_iter().for_each(Waker::wake);
        due_ms
    }
}

/// Builds the request that adds a persistent watch.
pub(crate) fn add_watch(path: &str, kind: WatchKind) -> Request {
    let mode = match kind {
        WatchKind::Recursive => AddWatchMode::PersistentRecursive,
        WatchKind::Persistent | WatchKind::Data | WatchKind::Exist | WatchKind::Children => {
            AddWatchMode::Persistent
        }
    };
    let mut body = Vec::new();
    AddWatchRequest { path: path.into(), mode }.write(&mut body);
    let watching = Watching::Adds(session::Watch { kind, path: path.to_owned() });
    Request { op: OpCode::AddWatch, body, watching }
}

fn remove(unwatched: &Unwatched) -> Request {
    let mut body = Vec::new();
    CheckWatchesRequest { path: (&unwatched.path).into(), kind: unwatched.kind }.write(&mut body);
    let watching = Watching::Removes(unwatched.path.clone(), unwatched.kind);
    Request { op: OpCode::RemoveWatches, body, watching }
}

/// Releases the lock and then wakes the driver.
pub(crate) fn unlock_and_wake(mut core: MutexGuard<'_, Core>) {
    let driver = core.driver.take();
    drop(core);
    if let Some(driver) = driver {
        driver.wake();
    }
}

impl Core {
    /// Returns why the session ended, if it has.
    fn end(&self) -> Option<SessionEnd> {
        match self.session.state() {
            session::State::Expired => Some(SessionEnd::Expired),
            session::State::Refused => Some(SessionEnd::AuthFailed),
            session::State::Closed => Some(SessionEnd::Closed),
            session::State::New
            | session::State::Connected(_)
            | session::State::ReadOnly(_)
            | session::State::Suspended
            | session::State::Lost => None,
        }
    }

    /// Returns the connected server, or else the one that failed last with its reason.
    fn describe_connection(&self) -> String {
        let server = self.session.server().and_then(|number| self.servers.get(number));
        match (server, &self.last_connect_failure) {
            (Some(server), _) => server.to_string(),
            (None, Some(failure)) => failure.to_string(),
            (None, None) => "none".to_owned(),
        }
    }

    /// Asks the server to remove watches that have no watcher left.
    fn remove_unused_watches(&mut self, now_ms: i64) {
        while let Some(unwatched) = self.watchers.next_unwatched() {
            self.submit(now_ms, remove(&unwatched), None, false);
        }
    }

    fn submit(
        &mut self,
        now_ms: i64,
        request: Request,
        watcher: Option<usize>,
        has_permit: bool,
    ) -> usize {
        if let Some(watcher) = watcher {
            self.watchers.mark_requested(watcher);
        }
        let stage = if has_permit { Stage::Waiting(None) } else { Stage::Abandoned };
        let key = self.slots.insert(Slot { stage, watcher, has_permit });
        // This cannot fail: the semaphore enforces the limit, and the session has none.
        let taken = self.session.submit(now_ms, RequestId(key as u64), request);
        debug_assert!(taken.is_ok(), "request permit count is inconsistent");
        key
    }

    /// Records the outcome of a request. Returns true if the request held a permit.
    fn complete(&mut self, id: RequestId, outcome: Outcome, woken: &mut Vec<Waker>) -> bool {
        let key = usize::try_from(id.0).unwrap_or(usize::MAX);
        let Some(slot) = self.slots.get_mut(key) else { return false };
        let has_permit = slot.has_permit;

        if let (Some(watcher), Outcome::Answered(reply)) = (slot.watcher, &outcome) {
            let is_absent = reply.err == ErrorCode::NoNode.code();
            if reply.err == 0 || is_absent {
                self.watchers.arm(watcher, is_absent);
            }
        }

        match std::mem::replace(&mut slot.stage, Stage::Done(outcome)) {
            Stage::Waiting(waker) => woken.extend(waker),
            Stage::Abandoned | Stage::Done(_) => {
                self.slots.remove(key);
            }
        }
        has_permit
    }

    /// True if a request has no outcome yet. `waker` is then woken when it has one.
    fn must_wait(&mut self, key: usize, waker: &Waker) -> bool {
        let Some(Slot { stage: Stage::Waiting(waiter), .. }) = self.slots.get_mut(key) else {
            return false;
        };
        *waiter = Some(waker.clone());
        true
    }

    /// Frees the slot of a request that has its outcome.
    fn take_response(&mut self, key: usize) -> Result<Response, RequestError> {
        match self.slots.try_remove(key).map(|slot| slot.stage) {
            Some(Stage::Done(Outcome::Answered(Reply { err, body, zxid }))) => {
                Ok(Response { err, zxid, body })
            }
            Some(Stage::Done(Outcome::ConnectionLost)) => Err(RequestError::ConnectionLost),
            Some(Stage::Done(Outcome::Unreachable)) => Err(RequestError::Unreachable),
            Some(Stage::Done(Outcome::TooLong)) => Err(RequestError::TooLong),
            Some(Stage::Done(Outcome::SessionOver) | Stage::Waiting(_) | Stage::Abandoned)
            | None => Err(self.end().unwrap_or(SessionEnd::Closed).into()),
        }
    }

    /// Gives up on a request, and withdraws it if it is unsent. Returns the permits that this frees.
    fn abandon(&mut self, key: usize) -> usize {
        let was_sent = !self.session.withdraw(RequestId(key as u64));
        match self.slots.get_mut(key) {
            Some(slot) if was_sent && matches!(slot.stage, Stage::Waiting(_)) => {
                // The watcher's key may be reused soon.
                slot.stage = Stage::Abandoned;
                slot.watcher = None;
            }
            _ => drop(self.slots.try_remove(key)),
        }

        // A request that was sent returns its permit when it completes.
        usize::from(!was_sent)
    }
}

/// Resolves to the response to a request. Dropping it withdraws the request if that is unsent.
struct ResponseFuture<'s> {
    shared: &'s Shared,
    /// The request's slot, or `None` after completion.
    key: Option<usize>,
}

impl Future for ResponseFuture<'_> {
    type Output = Result<Response, RequestError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let Some(key) = self.key else { return Poll::Pending };
        let mut core = self.shared.core();
        if core.must_wait(key, cx.waker()) {
            return Poll::Pending;
        }

        self.key = None;
        Poll::Ready(core.take_response(key))
    }
}

impl Drop for ResponseFuture<'_> {
    fn drop(&mut self) {
        if let Some(key) = self.key {
            self.shared.permits.add_permits(self.shared.core().abandon(key));
        }
    }
}

/// Resolves to the responses to several requests. Dropping it withdraws those that are unsent.
struct ResponsesFuture<'s> {
    shared: &'s Shared,
    /// The slots of the requests, in order; none after completion.
    keys: Vec<usize>,
}

impl Future for ResponsesFuture<'_> {
    type Output = Vec<Result<Response, RequestError>>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let mut core = self.shared.core();
        // The last request nearly always completes last, so waiting for it takes one wakeup.
        if self.keys.iter().rev().any(|key| core.must_wait(*key, cx.waker())) {
            return Poll::Pending;
        }
        Poll::Ready(self.keys.drain(..).map(|key| core.take_response(key)).collect())
    }
}

impl Drop for ResponsesFuture<'_> {
    fn drop(&mut self) {
        let mut core = self.shared.core();
        self.shared.permits.add_permits(self.keys.iter().map(|key| core.abandon(*key)).sum());
    }
}
