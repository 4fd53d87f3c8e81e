//! Leader election.
//!
//! Candidates queue as ephemeral sequential znodes, and the first one leads. A candidate that
//! reaches the front while one with a higher priority waits moves to the back.

use std::future::Future;

use rookeeper_client::{State, Zxid};
use tokio::sync::watch;

use crate::error::Error;
use crate::internal::task::Task;
use crate::layout::Layout;
use crate::locks::mutex::LockGuard;
use crate::locks::waiter::{WaiterNode, in_order};
use crate::sessions::{SessionHandle, Sessions, join};

/// One candidate's view of an election.
#[derive(Clone, Debug)]
struct Election {
    sessions: Sessions,
    dir: String,
    /// The text before the sequence number in each candidate's znode name.
    marker: &'static str,
    id: String,
    priority: u32,
}

/// A participant in an election.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Candidate {
    /// The candidate's id.
    pub id: String,
    /// The path of the candidate's znode.
    pub path: String,
    /// Whether the candidate is the leader.
    pub leads: bool,
}

impl Election {
    fn new(sessions: &Sessions, path: &str, id: &str, marker: &'static str) -> Election {
        let (sessions, dir, id) = (sessions.clone(), path.to_owned(), id.to_owned());
        Election { sessions, dir, marker, id, priority: 0 }
    }

    /// Waits for leadership.
    async fn acquire(&self) -> Result<LockGuard, Error> {
        // Curator sorts by the text after the last marker, so it ignores the priority prefix.
        let marker = match self.priority {
            0 => self.marker.to_owned(),
            priority => format!("p{priority}-{}", self.marker),
        };
        self.sessions
            .run_across_sessions(|session| Box::pin(self.acquire_in(session, &marker)))
            .await
    }

    async fn acquire_in(&self, session: SessionHandle, marker: &str) -> Result<LockGuard, Error> {
        loop {
            // An empty id defaults to the session's name, which is usually the host name.
            let id = if self.id.is_empty() { session.name.as_ref() } else { self.id.as_str() };
            let node = WaiterNode::create(&session, &self.dir, marker, id.as_bytes()).await?;
            match node.wait_until_first(&[self.marker]).await {
                Err(Error::Lost { .. }) => {}
                Ok(()) if self.is_outranked(&session).await? => node.delete().await?,
                waited => return waited.map(|()| LockGuard::new(node)),
            }
        }
    }

    /// Returns true if a candidate with a higher priority is waiting. This one must then requeue.
    async fn is_outranked(&self, session: &SessionHandle) -> Result<bool, Error> {
        let names = session.children(&self.dir).await?;
        Ok(names.iter().any(|name| priority(name, self.marker) > self.priority))
    }

    async fn candidates(&self) -> Result<Vec<Candidate>, Error> {
        let session = self.sessions.current();
        let mut candidates = Vec::new();
        for waiter in in_order(&session.children(&self.dir).await?, &[self.marker]) {
            let path = join(&self.dir, &waiter.name);
            // The znode may have been deleted since the listing.
            if let Some(node) = session.get(&path).await? {
                let id = String::from_utf8_lossy(&node.data).into_owned();
                candidates.push(Candidate { id, path, leads: candidates.is_empty() });
            }
        }
        Ok(candidates)
    }
}

/// Parses the priority before the marker in a candidate's name. The default is 0.
fn priority(name: &str, marker: &str) -> u32 {
    let before = name.rsplit_once(marker).map_or("", |(before, _)| before);
    let last = before.strip_suffix('-').and_then(|before| before.rsplit('-').next());
    last.and_then(|last| last.strip_prefix('p')?.parse().ok()).unwrap_or(0)
}

/// A leader election that runs a task while this process is the leader.
///
/// Compatible with Curator's `LeaderSelector` and kazoo's `Election`.
///
/// # Examples
/// ```
#[doc = include_str!("../../examples/recipes/leader_selector.rs")]
/// ```
///
/// # Guarantees
/// The leader's task is paused while the session is disconnected, and dropped as soon as another
/// candidate may lead ([`LockGuard::run`]). Code cannot be stopped between await points, so pass
/// [`LockGuard::fencing_token`] to external resources. It increases with each leader, which lets
/// them reject earlier ones.
///
/// # Losing leadership
/// [`lead`](LeaderSelector::lead) returns [`Error::Lost`]. Call it again to rejoin the election.
#[derive(Clone, Debug)]
pub struct LeaderSelector(Election);

impl LeaderSelector {
    /// Returns a candidate named `id` for the election at `path`.
    #[must_use]
    pub fn new(sessions: &Sessions, path: &str, id: &str) -> LeaderSelector {
        LeaderSelector(Election::new(sessions, path, id, Layout::Curator.lock()))
    }

    /// Selects the znode layout, to share the election with clients of another library.
    #[must_use]
    pub fn layout(mut self, layout: Layout) -> LeaderSelector {
        self.0.marker = layout.lock();
        self.0.sessions = layout.sessions(self.0.sessions);
        self
    }

    /// Sets the candidate's priority. The default is 0.
    ///
    /// When leadership becomes free, higher priorities go first. A current leader is never
    /// preempted. Clients of other libraries ignore priorities and lead in arrival order.
    #[must_use]
    pub fn priority(mut self, priority: u32) -> LeaderSelector {
        self.0.priority = priority;
        self
    }

    /// Waits for leadership, runs `work`, and then resigns. Call it again to rejoin the election.
    ///
    /// # Errors
    /// Returns [`Error::Lost`] if leadership was lost before `work` finished, or another error if
    /// it could not be acquired.
    pub async fn lead<T, F: Future<Output = T>>(
        &self,
        work: impl FnOnce(LockGuard) -> F,
    ) -> Result<T, Error> {
        let leadership = self.acquire().await?;
        let done = leadership.run(work(leadership.clone())).await?;
        // The work has succeeded, and leadership is released at the latest with the session.
        let _ = leadership.release().await;
        Ok(done)
    }

    /// Waits for leadership and returns its guard. The caller must watch for its
    /// [loss](LockGuard::lost).
    ///
    /// # Errors
    /// Returns [`Error::Failed`] if no server is reachable within the retry period, or the server
    /// rejects a request, for example because of an ACL.
    pub async fn acquire(&self) -> Result<LockGuard, Error> {
        self.0.acquire().await
    }

    /// Returns all candidates, the leader first.
    ///
    /// # Errors
    /// Returns an error if the candidates cannot be read.
    pub async fn candidates(&self) -> Result<Vec<Candidate>, Error> {
        self.0.candidates().await
    }
}

/// A candidate's role in an election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// This candidate is not the leader.
    Following,
    /// This candidate is the leader. The fencing token is greater than that of all earlier leaders.
    Leading(Zxid),
    /// This candidate was the leader, but is disconnected. Another may take over soon, so
    /// leader-only work must pause.
    Suspended(Zxid),
}

impl Role {
    /// Returns `true` if this candidate is the leader and is connected.
    #[must_use]
    pub fn is_leader(self) -> bool {
        matches!(self, Role::Leading(_))
    }
}

/// A leader election that runs in the background and reports this candidate's role.
///
/// Compatible with Curator's `LeaderLatch`.
///
/// # Examples
/// ```
#[doc = include_str!("../../examples/recipes/leader_latch.rs")]
/// ```
///
/// # Guarantees
/// The guarantees are those of [`LeaderSelector`], except that the caller must stop its own work.
///
/// # Losing leadership
/// Pause leader-only work on [`Role::Suspended`], and stop it on [`Role::Following`]. The latch
/// rejoins the election automatically.
#[derive(Debug)]
pub struct LeaderLatch {
    election: Election,
    role: watch::Receiver<Role>,
    _task: Task,
}

impl LeaderLatch {
    /// Joins the election at `path` as `id`, until the latch is dropped.
    #[must_use]
    pub fn new(sessions: &Sessions, path: &str, id: &str) -> LeaderLatch {
        LeaderLatch::with_priority(sessions, path, id, 0)
    }

    /// Joins the election at `path` as `id`, with a [priority](LeaderSelector::priority).
    #[must_use]
    pub fn with_priority(sessions: &Sessions, path: &str, id: &str, priority: u32) -> LeaderLatch {
        let leadership = Election { priority, ..Election::new(sessions, path, id, "latch-") };
        let (role, receiver) = watch::channel(Role::Following);
        let candidate = leadership.clone();
        let task =
            Task::with_each_session(sessions, move |_| hold(candidate.clone(), role.clone()));
        LeaderLatch { election: leadership, role: receiver, _task: task }
    }

    /// Returns the current role.
    #[must_use]
    pub fn role(&self) -> Role {
        *self.role.borrow()
    }

    /// Waits for the role to change and returns it. Returns `None` once the client is closed.
    pub async fn changed(&mut self) -> Option<Role> {
        self.role.changed().await.ok()?;
        Some(*self.role.borrow_and_update())
    }

    /// Waits until this candidate is the leader. Returns `false` if the client is closed first.
    pub async fn wait_until_leading(&mut self) -> bool {
        self.role.wait_for(|role| role.is_leader()).await.is_ok()
    }

    /// Returns all candidates, the leader first.
    ///
    /// # Errors
    /// Returns an error if the candidates cannot be read.
    pub async fn candidates(&self) -> Result<Vec<Candidate>, Error> {
        self.election.candidates().await
    }
}

/// Acquires leadership and publishes the role until leadership is lost.
async fn hold(leadership: Election, role: watch::Sender<Role>) -> Result<(), Error> {
    let held = leadership.acquire().await?;
    let _resign = ResignOnDrop(&role);
    let mut status = held.node().owned.session.client.status_watch();
    let follow = async {
        loop {
            let is_connected = status.current().state == State::Connected;
            let fence = held.fencing_token();
            role.send_replace(if is_connected {
                Role::Leading(fence)
            } else {
                Role::Suspended(fence)
            });
            let changed = status.wait_for(|now| (now.state == State::Connected) != is_connected);
            // The status of an ended session never changes again.
            if changed.await.state.is_terminal() {
                return;
            }
        }
    };
    wait_until_lost(&held, follow).await;
    Ok(())
}

async fn wait_until_lost(held: &LockGuard, follow: impl Future<Output = ()>) {
    tokio::select! {
        biased;
        () = held.lost() => {}
        () = follow => {}
    }
}

/// Sets the role to `Following` when dropped.
struct ResignOnDrop<'r>(&'r watch::Sender<Role>);

impl Drop for ResignOnDrop<'_> {
    fn drop(&mut self) {
        self.0.send_replace(Role::Following);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_priority_before_marker() {
        let uuid = "_c_11111111-2222-3333-4444-555555555555";
        for (name, expected) in [
            (format!("{uuid}-latch-0000000001"), 0),
            (format!("{uuid}-p12-latch-0000000001"), 12),
            ("latch-0000000001".to_owned(), 0),
            ("something else".to_owned(), 0),
        ] {
            assert_eq!(priority(&name, "latch-"), expected, "{name}");
        }
    }
}
