//! The paths that a cache has yet to read again.
//!
//! A watch holds few events, and its overflow forces a cache to reread its whole tree. A separate
//! task therefore drains the watch while the cache reads, and keeps each path once.

use std::collections::HashSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures_util::StreamExt;
use rookeeper_client::{Client, Event, EventKind};
use tokio::sync::Notify;

use crate::cache::reader::Events;
use crate::internal::task::Task;

/// Limit for distinct pending paths. Beyond it, the cache rereads everything.
const PATHS_MAX: usize = 1 << 20;

/// What a cache has to read next.
pub(crate) enum Stale {
    /// These paths, in the order of their first events.
    Paths(Vec<String>),
    /// Events were missed.
    Everything,
}

pub(crate) struct Backlog {
    shared: Arc<Shared>,
    _collector: Task,
}

#[derive(Default)]
struct Shared {
    pending: Mutex<Pending>,
    changed: Notify,
}

#[derive(Default)]
struct Pending {
    in_order: Vec<String>,
    known: HashSet<String>,
    has_missed: bool,
    has_ended: bool,
}

impl Backlog {
    /// Starts collecting the events whose path `is_wanted`.
    pub(crate) fn collect(
        client: &Client,
        mut events: Events,
        is_wanted: impl Fn(&str) -> bool + Send + 'static,
    ) -> Backlog {
        let shared = Arc::new(Shared::default());
        let collected = shared.clone();
        let collector = Task::spawn_on(client, async move {
            while let Some(event) = events.next().await {
                if event.kind == EventKind::Missed || is_wanted(&event.path) {
                    collected.pending().add(event);
                    collected.changed.notify_one();
                }
            }

            collected.pending().has_ended = true;
            collected.changed.notify_one();
        });
        Backlog { shared, _collector: collector }
    }

    /// Waits for changes and takes all of them. Returns `None` when the session has ended.
    pub(crate) async fn next(&self) -> Option<Stale> {
        loop {
            let Pending { in_order, has_missed, has_ended, .. } = self.shared.pending().take();
            if has_missed {
                return Some(Stale::Everything);
            }
            if !in_order.is_empty() {
                return Some(Stale::Paths(in_order));
            }
            if has_ended {
                return None;
            }
            self.shared.changed.notified().await;
        }
    }
}

impl Shared {
    fn pending(&self) -> MutexGuard<'_, Pending> {
        self.pending.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Pending {
    fn add(&mut self, event: Event) {
        if event.kind == EventKind::Missed || self.in_order.len() >= PATHS_MAX {
            *self = Pending { has_missed: true, ..Pending::default() };
        } else if !self.has_missed && self.known.insert(event.path.clone()) {
            self.in_order.push(event.path);
        }
    }

    fn take(&mut self) -> Pending {
        std::mem::replace(self, Pending { has_ended: self.has_ended, ..Pending::default() })
    }
}
