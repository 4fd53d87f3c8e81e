//! Failure detection for a group, by sessions and heartbeats.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use rookeeper_client::BoxFuture;

use crate::cache::{Cache, Change, Changes, Entry};
use crate::error::Error;
use crate::internal::sequence::{Sequence, Source, impl_stream};
use crate::sessions::{Sessions, name_of};

/// A change to a group's members. Each variant contains the member's id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MemberChange {
    /// A member joined, with this data.
    Joined(String, Vec<u8>),
    /// A member's data changed.
    Updated(String, Vec<u8>),
    /// A member left, or its session expired.
    Left(String),
    /// A member's session is alive, but its [heartbeat](crate::Member::heartbeat) is overdue.
    Suspected(String),
    /// A suspected member sent a heartbeat again.
    Recovered(String),
}

/// A stream of a group's joins, departures and missed heartbeats.
///
/// # Examples
/// ```
#[doc = include_str!("../../examples/recipes/monitor.rs")]
/// ```
///
/// # Timing
/// Silence is measured on the monitor's own clock, from the moment it saw the last heartbeat, so
/// clock skew has no effect. No member becomes suspected while the monitor is disconnected.
#[derive(Debug)]
#[must_use = "dropping the monitor stops it"]
pub struct Monitor {
    cache: Arc<Cache>,
    items: Sequence<MemberChange>,
}

struct Detector {
    sessions: Sessions,
    cache: Arc<Cache>,
    changes: Changes,
    suspect_after: Duration,
    members: BTreeMap<String, MemberState>,
    pending: VecDeque<MemberChange>,
}

#[derive(Debug)]
struct MemberState {
    /// The member's znode at its last heartbeat.
    entry: Arc<Entry>,
    at: Duration,
    is_suspected: bool,
    /// False from a cache restart until the member is reported again.
    is_present: bool,
}

impl Monitor {
    /// Watches the group at `path`, and suspects members that are silent for `suspect_after`.
    pub fn new(sessions: &Sessions, path: &str, suspect_after: Duration) -> Monitor {
        let cache = Arc::new(Cache::children(sessions, path));
        let detector = Detector {
            sessions: sessions.clone(),
            cache: cache.clone(),
            changes: cache.changes(),
            suspect_after,
            members: BTreeMap::new(),
            pending: VecDeque::new(),
        };
        Monitor { cache, items: Sequence::new(detector) }
    }

    /// Waits until the initial members are loaded.
    ///
    /// # Errors
    /// Returns an error if they cannot be read. Loading is retried unless the client is closed.
    pub async fn wait_until_complete(&self) -> Result<(), Error> {
        self.cache.wait_until_complete().await
    }

    /// Waits for the next change. Returns `None` once the client is closed.
    pub async fn next(&mut self) -> Option<MemberChange> {
        self.items.next().await
    }
}

impl_stream!(Monitor, MemberChange);

impl Source for Detector {
    type Item = MemberChange;

    async fn next_item(&mut self) -> Option<MemberChange> {
        loop {
            if let Some(event) = self.pending.pop_front() {
                return Some(event);
            }

            let runtime = self.sessions.client().runtime().clone();
            let now = runtime.now();
            let trusted = self.members.values().filter(|member| !member.is_suspected);
            let due = trusted.map(|member| member.at + self.suspect_after).min();
            let timer: BoxFuture<'static, ()> = match due {
                Some(due) => runtime.sleep(due.saturating_sub(now)),
                None => Box::pin(std::future::pending()),
            };

            tokio::select! {
                biased;
                change = self.changes.next() => self.handle_change(change?, runtime.now()),
                () = timer => self.suspect(runtime.now()),
            }
        }
    }
}

impl Detector {
    fn handle_change(&mut self, change: Change, now: Duration) {
        match change {
            Change::Added(entry) | Change::Updated { new: entry, .. } => {
                if entry.path != self.cache.root() {
                    self.handle_entry(entry, now);
                }
            }
            Change::Removed(entry) => self.leave(name_of(&entry.path)),
            Change::Restarted => {
                self.members.values_mut().for_each(|member| member.is_present = false);
            }
            Change::Complete => {
                let gone = self.members.iter().filter(|(_, member)| !member.is_present);
                let gone: Vec<String> = gone.map(|(id, _)| id.clone()).collect();
                gone.iter().for_each(|id| self.leave(id));
            }
        }
    }

    fn leave(&mut self, id: &str) {
        if self.members.remove(id).is_some() {
            self.pending.push_back(MemberChange::Left(id.to_owned()));
        }
    }

    /// Handles an added or updated member znode. A new `mzxid` counts as a heartbeat.
    fn handle_entry(&mut self, entry: Arc<Entry>, now: Duration) {
        let id = name_of(&entry.path).to_owned();
        let data = entry.data.clone();
        let Some(member) = self.members.get_mut(&id) else {
            let member = MemberState { entry, at: now, is_suspected: false, is_present: true };
            self.members.insert(id.clone(), member);
            return self.pending.push_back(MemberChange::Joined(id, data));
        };

        member.is_present = true;
        let before = std::mem::replace(&mut member.entry, entry);
        if before.stat.mzxid == member.entry.stat.mzxid {
            return;
        }

        member.at = now;
        if std::mem::take(&mut member.is_suspected) {
            self.pending.push_back(MemberChange::Recovered(id.clone()));
        }
        if before.data != data {
            self.pending.push_back(MemberChange::Updated(id, data));
        }
    }

    fn suspect(&mut self, now: Duration) {
        let is_current = self.cache.is_current();
        for (id, member) in &mut self.members {
            if !is_current {
                // Heartbeats cannot arrive while the cache is not current.
                member.at = now;
            } else if !member.is_suspected && member.at + self.suspect_after <= now {
                member.is_suspected = true;
                self.pending.push_back(MemberChange::Suspected(id.clone()));
            }
        }
    }
}
