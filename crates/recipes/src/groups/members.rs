//! Group membership, and failure detection by heartbeats.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use rookeeper_client::BoxFuture;

use crate::cache::{Cache, Change, Changes, Entry};
use crate::error::Error;
use crate::internal::task::Task;
use crate::layout::Layout;
use crate::nodes::persistent::PersistentNode;
use crate::sessions::{Sessions, join, name_of, to_node_name};

/// A member of a group, with a view of the other members.
///
/// Compatible with Curator's `GroupMember` and kazoo's `Party`.
///
/// # Examples
/// ```
#[doc = include_str!("../../examples/recipes/member.rs")]
/// ```
///
/// # Leaving the group
/// Dropping the member leaves the group. If its session expires, the others see it leave, and it
/// rejoins automatically in the next session.
#[derive(Debug)]
pub struct Member {
    sessions: Sessions,
    id: String,
    node: Arc<PersistentNode>,
    others: Cache,
    _heartbeat: Option<Task>,
}

impl Member {
    /// Joins the group at `path` in the background. `id` must be unique within the group.
    #[must_use]
    pub fn join(sessions: &Sessions, path: &str, id: &str, data: &[u8]) -> Member {
        let node = PersistentNode::new(sessions, &join(path, &to_node_name(id)), data);
        Member::join_as(sessions, path, id, node)
    }

    /// Joins the group at `path` and waits until the other members can see this one.
    ///
    /// # Errors
    /// Returns an error if the member's znode cannot be created.
    pub async fn create(
        sessions: &Sessions,
        path: &str,
        id: &str,
        data: &[u8],
    ) -> Result<Member, Error> {
        let node = PersistentNode::create(sessions, &join(path, &to_node_name(id)), data).await?;
        Ok(Member::join_as(sessions, path, id, node))
    }

    /// Joins a group that is shared with clients of another library. Members in kazoo's layout have
    /// an id but no data.
    #[must_use]
    pub fn join_with(sessions: &Sessions, path: &str, id: &str, layout: Layout) -> Member {
        match layout {
            Layout::Curator => Member::join(sessions, path, id, b""),
            Layout::Kazoo => {
                let sessions = &layout.sessions(sessions.clone());
                let runtime = sessions.client().runtime().clone();
                let name = format!("{:016x}{:016x}__party__", runtime.random(), runtime.random());
                let node = PersistentNode::new(sessions, &join(path, &name), id.as_bytes());
                Member::join_as(sessions, path, id, node)
            }
        }
    }

    fn join_as(sessions: &Sessions, path: &str, id: &str, node: PersistentNode) -> Member {
        let (others, id) = (Cache::children(sessions, path), id.to_owned());
        Member { sessions: sessions.clone(), id, node: node.into(), others, _heartbeat: None }
    }

    /// Sends a heartbeat for a [`Monitor`] every `interval`.
    ///
    /// Servers detect a dead session on their own. Heartbeats also show that the process is making
    /// progress.
    #[must_use]
    pub fn heartbeat(mut self, interval: Duration) -> Member {
        let (sessions, node) = (self.sessions.clone(), Arc::downgrade(&self.node));
        self._heartbeat = Some(Task::spawn(&self.sessions, async move {
            while let Some(node) = node.upgrade() {
                node.touch();
                drop(node);
                sessions.current().sleep(interval).await;
            }
        }));
        self
    }

    /// Waits until the other members can see this one. Returns `false` if the client is closed
    /// first.
    pub async fn wait_until_joined(&self) -> bool {
        self.node.wait_until_created().await
    }

    /// Sets this member's data. The write happens in the background.
    pub fn set(&self, data: &[u8]) {
        self.node.set(data);
    }

    /// Returns the data of all members by id, including this one.
    #[must_use]
    pub fn members(&self) -> BTreeMap<String, Vec<u8>> {
        let mut members = BTreeMap::from([(self.id.clone(), self.node.data())]);
        for entry in self.others.entries() {
            if entry.path == self.others.root() || entry.path == self.node.path() {
                continue;
            }
            let name = name_of(&entry.path);
            let (id, data) = match name.ends_with("__party__") {
                true => (String::from_utf8_lossy(&entry.data).into_owned(), Vec::new()),
                false => (name.to_owned(), entry.data.clone()),
            };
            members.insert(id, data);
        }
        members
    }
}

/// A change to a group's members. Each variant contains the member's id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MemberChange {
    /// A member joined, with this data.
    Joined(String, Vec<u8>),
    /// A member's data changed.
    Updated(String, Vec<u8>),
    /// A member left, or its session expired.
    Left(String),
    /// A member's session is alive, but its [heartbeat](Member::heartbeat) is overdue.
    Suspected(String),
    /// A suspected member sent a heartbeat again.
    Recovered(String),
}

/// Watches a group for joins, departures and missed heartbeats.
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
pub struct Monitor {
    sessions: Sessions,
    cache: Cache,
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
    #[must_use]
    pub fn new(sessions: &Sessions, path: &str, suspect_after: Duration) -> Monitor {
        let cache = Cache::children(sessions, path);
        let (changes, sessions) = (cache.changes(), sessions.clone());
        let (member, event) = (BTreeMap::new(), VecDeque::new());
        Monitor { sessions, cache, changes, suspect_after, members: member, pending: event }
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
        let (id, data) = (name_of(&entry.path).to_owned(), entry.data.clone());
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
