//! Watch streams, and the registry that routes server events to them.
//!
//! Several watchers can share one server-side watch, which is removed with the last of them. Each
//! watcher has a bounded queue and receives a `Missed` event if that overflows.

use std::collections::{HashMap, VecDeque};
use std::pin::Pin;
use std::task::{Context, Poll, Waker};

use base::{Zxid, mutant};
use futures_core::Stream;
use session::{State, WatchEvent, WatchKind};
use slab::Slab;
use wire::{EventType, WatchedKind};

use crate::client::Client;
use crate::shared::unlock_and_wake;

/// Capacity of a watcher's queue. On overflow, the queued events are replaced by `Missed`.
const EVENTS_MAX: usize = 65_536;

/// The path under which watchers of all events are registered. No znode has this path.
const ALL_PATHS: &str = "";

/// The type of a watch event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum EventKind {
    /// The znode was created.
    Created,
    /// The znode was deleted.
    Deleted,
    /// The znode's data was set.
    DataChanged,
    /// A child was created or deleted.
    ChildrenChanged,
    /// Events may have been missed, because the client reconnected or the consumer fell behind.
    /// Read the watched znodes again. One-shot watches never report this.
    Missed,
}

/// A change to a watched znode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// The type of change.
    pub kind: EventKind,
    /// The path of the changed znode. For [`EventKind::Missed`], the watched path.
    pub path: String,
    /// The transaction that made the change. `None` with servers before 3.9, and for changes made
    /// while the client was disconnected.
    pub zxid: Option<Zxid>,
}

impl Event {
    fn from_session(event: &WatchEvent) -> Event {
        let kind = match event.kind {
            EventType::NodeCreated => EventKind::Created,
            EventType::NodeDeleted => EventKind::Deleted,
            EventType::NodeDataChanged => EventKind::DataChanged,
            EventType::NodeChildrenChanged => EventKind::ChildrenChanged,
        };
        let zxid = (event.zxid.0 > 0).then_some(event.zxid);
        Event { kind, path: event.path.clone(), zxid }
    }

    fn missed(path: &str) -> Event {
        Event { kind: EventKind::Missed, path: path.to_owned(), zxid: None }
    }
}

/// A [`Stream`] of watch events. Dropping it removes the watch from the server.
#[derive(Debug)]
#[must_use = "dropping the watch removes it"]
pub struct Watch {
    client: Client,
    key: usize,
}

impl Watch {
    /// Creates a watch that receives no events until its request succeeds.
    pub(crate) fn new(client: &Client, path: &str, kind: WatchKind) -> Watch {
        let key = client.shared().core().watchers.add(path, kind);
        Watch { client: client.clone(), key }
    }

    /// Creates a watch that receives all events of the session.
    pub(crate) fn for_all_events(client: &Client) -> Watch {
        let watch = Watch::new(client, ALL_PATHS, WatchKind::Persistent);
        let mut core = client.shared().core();
        let is_over = core.session.state().is_terminal();
        core.watchers.set_state(
            watch.key,
            if is_over { WatcherState::Finished } else { WatcherState::Armed },
        );
        drop(core);
        watch
    }

    pub(crate) fn key(&self) -> usize {
        self.key
    }

    /// Waits for the next event.
    ///
    /// Returns `None` after a one-shot watch has delivered its event, or when the session has
    /// ended.
    pub async fn next(&mut self) -> Option<Event> {
        std::future::poll_fn(|cx| self.poll(cx)).await
    }

    fn poll(&self, cx: &mut Context<'_>) -> Poll<Option<Event>> {
        let shared = self.client.shared();
        let polled = shared.core().watchers.poll(self.key, cx.waker());
        polled.map(|event| {
            event.map(|event| Event {
                path: shared.chroot.to_client(&event.path).to_owned(),
                ..event
            })
        })
    }
}

impl Stream for Watch {
    type Item = Event;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Event>> {
        self.poll(cx)
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        let mut core = self.client.shared().core();
        core.watchers.remove(self.key);
        unlock_and_wake(core);
    }
}

/// A server-side watch that is no longer needed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Unwatched {
    pub(crate) path: String,
    pub(crate) kind: WatchedKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum WatcherState {
    /// The request has not been submitted.
    New,
    /// The request is in flight.
    Requested,
    /// The server has set the watch.
    Armed,
    /// No more events will arrive.
    Finished,
}

#[derive(Debug)]
struct Watcher {
    path: String,
    kind: WatchKind,
    state: WatcherState,
    events: VecDeque<Event>,
    waker: Option<Waker>,
}

/// All watchers, indexed by server path (including the chroot).
#[derive(Debug, Default)]
pub(crate) struct Watchers {
    all: Slab<Watcher>,
    by_path: HashMap<String, Vec<usize>>,
    unwatched: Vec<Unwatched>,
}

impl Watchers {
    fn add(&mut self, path: &str, kind: WatchKind) -> usize {
        let events = VecDeque::new();
        let waker = None;
        let watcher =
            Watcher { path: path.to_owned(), kind, state: WatcherState::New, events, waker };
        let key = self.all.insert(watcher);
        self.by_path.entry(path.to_owned()).or_default().push(key);
        key
    }

    /// Returns the kinds of persistent watch at `path`. Servers before 3.9 replace them with a new
    /// one-shot watch.
    pub(crate) fn persistent_kinds_at(&self, path: &str) -> Vec<WatchKind> {
        let at = self.by_path.get(path).into_iter().flatten().filter_map(|key| self.all.get(*key));
        at.filter(|other| other.is_registered() && !other.kind.is_one_shot())
            .map(|other| other.kind)
            .collect()
    }

    /// Records that the watcher's request was submitted.
    pub(crate) fn mark_requested(&mut self, key: usize) {
        self.set_state(key, WatcherState::Requested);
    }

    /// Records that the server has set the watch. If the znode is absent, only an exists watch is
    /// set.
    pub(crate) fn arm(&mut self, key: usize, is_absent: bool) {
        let waits_for_node = |watcher: &Watcher| watcher.kind == WatchKind::Exist;
        if !is_absent || self.all.get(key).is_some_and(waits_for_node) {
            self.set_state(key, WatcherState::Armed);
        }
    }

    fn set_state(&mut self, key: usize, state: WatcherState) {
        if let Some(watcher) = self.all.get_mut(key) {
            watcher.state = state;
        }
    }

    /// Delivers an event to all matching watchers.
    pub(crate) fn fire(&mut self, event: &WatchEvent, woken: &mut Vec<Waker>) {
        let ends = event.path.match_indices('/').map(|(index, _)| index.max(1));
        let above =
            ends.filter(|end| *end < event.path.len()).map(|end| (&event.path[..end], true));
        for (path, is_above) in above.chain([(event.path.as_str(), false), (ALL_PATHS, false)]) {
            for key in self.by_path.get(path).into_iter().flatten() {
                let Some(watcher) = self.all.get_mut(*key) else { continue };
                if !is_above || watcher.kind == WatchKind::Recursive {
                    watcher.deliver(event, woken);
                }
            }
        }
    }

    /// Finishes all watchers when the session ends, and reports `Missed` after a reconnect.
    pub(crate) fn handle_state_change(&mut self, state: State, woken: &mut Vec<Waker>) {
        let is_reconnected = matches!(state, State::Connected(_) | State::ReadOnly(_));
        mutant!(WatchGapNotReported, let is_reconnected = false);
        for (_, watcher) in &mut self.all {
            if state.is_terminal() {
                watcher.state = WatcherState::Finished;
                woken.extend(watcher.waker.take());
            } else if is_reconnected
                && watcher.state == WatcherState::Armed
                && !watcher.kind.is_one_shot()
            {
                // Servers replay missed changes only for one-shot watches.
                let missed = Event::missed(&watcher.path);
                watcher.push(missed, woken);
            }
        }
    }

    fn poll(&mut self, key: usize, waker: &Waker) -> Poll<Option<Event>> {
        let Some(watcher) = self.all.get_mut(key) else { return Poll::Ready(None) };
        match watcher.events.pop_front() {
            Some(event) => Poll::Ready(Some(event)),
            None if watcher.state == WatcherState::Finished => Poll::Ready(None),
            None => {
                watcher.waker = Some(waker.clone());
                Poll::Pending
            }
        }
    }

    /// Removes a watcher, and schedules removal of the server-side watch if no other needs it.
    fn remove(&mut self, key: usize) {
        let Some(Watcher { path, kind, state, .. }) = self.all.try_remove(key) else { return };
        let Some(others) = self.by_path.get_mut(&path) else { return };
        others.retain(|other| *other != key);

        let registered = others.iter().filter_map(|other| self.all.get(*other));
        let registered: Vec<WatchKind> =
            registered.filter(|other| other.is_registered()).map(|other| other.kind).collect();

        // Servers before 3.9 keep one watch per path, so removing a one-shot watch would also
        // remove a persistent one.
        let is_persistent = |other: &WatchKind| kind.is_one_shot() && !other.is_one_shot();
        let is_last =
            !registered.iter().any(|other| group(*other) == group(kind) || is_persistent(other));
        // Those servers can remove a persistent watch only with the kind `Any`.
        let watched_kind = if registered.is_empty() { WatchedKind::Any } else { group(kind) };

        if others.is_empty() {
            self.by_path.remove(&path);
        }
        if is_last
            && path != ALL_PATHS
            && matches!(state, WatcherState::Requested | WatcherState::Armed)
        {
            self.unwatched.push(Unwatched { path, kind: watched_kind });
        }
    }

    /// Takes the next watch to remove from the server.
    pub(crate) fn next_unwatched(&mut self) -> Option<Unwatched> {
        self.unwatched.pop()
    }
}

impl Watcher {
    /// Returns true if the watch is set on the server or has been requested.
    fn is_registered(&self) -> bool {
        matches!(self.state, WatcherState::Requested | WatcherState::Armed)
    }

    fn deliver(&mut self, event: &WatchEvent, woken: &mut Vec<Waker>) {
        if self.state != WatcherState::Armed || !self.kind.is_triggered_by(event.kind) {
            return;
        }
        self.push(Event::from_session(event), woken);
        if self.kind.is_one_shot() {
            self.state = WatcherState::Finished;
        }
    }

    fn push(&mut self, event: Event, woken: &mut Vec<Waker>) {
        if self.events.len() >= EVENTS_MAX {
            self.events.clear();
            self.events.push_back(Event::missed(&self.path));
        }
        self.events.push_back(event);
        woken.extend(self.waker.take());
    }
}

/// Returns the server-side kind. Watchers of the same kind and path share one watch.
fn group(kind: WatchKind) -> WatchedKind {
    match kind {
        WatchKind::Data | WatchKind::Exist => WatchedKind::Data,
        WatchKind::Children => WatchedKind::Children,
        WatchKind::Persistent => WatchedKind::Persistent,
        WatchKind::Recursive => WatchedKind::PersistentRecursive,
    }
}
