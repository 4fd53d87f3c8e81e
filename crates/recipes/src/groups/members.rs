//! Group membership, with optional heartbeats.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::cache::Cache;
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
#[must_use = "dropping the member leaves the group"]
pub struct Member {
    sessions: Sessions,
    id: String,
    node: Arc<PersistentNode>,
    others: Cache,
    _heartbeat: Option<Task>,
}

impl Member {
    /// Joins the group at `path` in the background. `id` must be unique within the group.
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
        let others = Cache::children(sessions, path);
        let id = id.to_owned();
        Member { sessions: sessions.clone(), id, node: node.into(), others, _heartbeat: None }
    }

    /// Sends a heartbeat for a [`Monitor`](crate::Monitor) every `interval`.
    ///
    /// Servers detect a dead session on their own. Heartbeats also show that the process is making
    /// progress.
    pub fn heartbeat(mut self, interval: Duration) -> Member {
        let sessions = self.sessions.clone();
        let node = Arc::downgrade(&self.node);
        self._heartbeat = Some(Task::spawn(&self.sessions, async move {
            while let Some(node) = node.upgrade() {
                node.touch();
                drop(node);
                sessions.current().sleep(interval).await;
            }
        }));
        self
    }

    /// Waits until the other members can see this one.
    ///
    /// # Errors
    /// Returns an error that retrying alone does not cure, such as a missing permission.
    pub async fn joined(&self) -> Result<(), Error> {
        self.node.created().await
    }

    /// Waits for an error that keeps this member out of the group, and that retrying alone does not
    /// cure. The member keeps trying unless the client is closed.
    pub async fn failed(&self) -> Error {
        self.node.failed().await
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
