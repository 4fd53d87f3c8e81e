//! Leader election.
//!
//! Candidates queue as ephemeral sequential znodes, and the first one leads. A candidate that
//! reaches the front while one with a higher priority waits moves to the back.

use std::future::Future;

use crate::error::Error;
use crate::layout::Layout;
use crate::locks::kind::LockKind;
use crate::locks::kind_check::KindCheck;
use crate::locks::mutex::{LockGuard, WaitQueue};
use crate::locks::waiter::{WaiterNode, in_order};
use crate::sessions::{SessionHandle, Sessions, join};

/// The text before the sequence number in the znode names of Curator's `LeaderLatch`.
const LATCH_MARKER: &str = "latch-";

/// One candidate's view of an election.
#[derive(Clone, Debug)]
pub(super) struct Election {
    sessions: Sessions,
    pub(super) dir: String,
    layout: Layout,
    /// If true, the znodes have the names of Curator's `LeaderLatch`, whatever the layout.
    pub(super) is_latch: bool,
    id: String,
    pub(super) priority: u32,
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
    pub(super) fn new(sessions: &Sessions, path: &str, id: &str) -> Election {
        let sessions = sessions.clone();
        let dir = path.to_owned();
        let id = id.to_owned();
        Election { sessions, dir, layout: Layout::default(), is_latch: false, id, priority: 0 }
    }

    fn wait_queue(&self) -> WaitQueue<'_> {
        if !self.is_latch {
            return WaitQueue::of_lock(&self.dir, self.layout);
        }
        let marker = LATCH_MARKER;
        WaitQueue { dir: &self.dir, kind: LockKind::Latch, marker, waits_for: [marker; 2] }
    }

    /// Returns the text before the sequence number in each candidate's znode name.
    fn marker(&self) -> &'static str {
        self.wait_queue().marker
    }

    /// Waits for leadership.
    pub(super) async fn acquire(&self) -> Result<LockGuard, Error> {
        // Curator sorts by the text after the last marker, so it ignores the priority prefix.
        let marker = match self.priority {
            0 => self.marker().to_owned(),
            priority => format!("p{priority}-{}", self.marker()),
        };
        self.sessions
            .run_across_sessions(|session| Box::pin(self.acquire_in(session, &marker)))
            .await
    }

    async fn acquire_in(&self, session: SessionHandle, marker: &str) -> Result<LockGuard, Error> {
        let WaitQueue { dir, kind, waits_for, .. } = self.wait_queue();
        loop {
            // An empty id defaults to the session's name, which is usually the host name.
            let id = if self.id.is_empty() { session.name.as_ref() } else { self.id.as_str() };
            let kind_check = KindCheck::new(dir, kind);
            let node = WaiterNode::create(&session, dir, marker, id.as_bytes(), kind_check).await?;
            match node.wait_until_first(&waits_for).await {
                Err(Error::Lost { .. }) => {}
                Ok(()) if self.is_outranked(&session).await? => drop(node.delete().await?),
                waited => return waited.map(|()| LockGuard::new(node)),
            }
        }
    }

    /// Returns true if a candidate with a higher priority is waiting. This one must then requeue.
    async fn is_outranked(&self, session: &SessionHandle) -> Result<bool, Error> {
        let names = session.children(&self.dir).await?;
        Ok(names.iter().any(|name| priority(name, self.marker()) > self.priority))
    }

    pub(super) async fn candidates(&self) -> Result<Vec<Candidate>, Error> {
        let session = self.sessions.current();
        let mut candidates = Vec::new();
        for waiter in in_order(&session.children(&self.dir).await?, &[self.marker()]) {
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
/// Compatible with Curator's `LeaderSelector`. To share a path with kazoo's `Election`, set the
/// [`layout`](Self::layout); with a `LeaderLatch`, use [`latch_layout`](Self::latch_layout).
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
        LeaderSelector(Election::new(sessions, path, id))
    }

    /// Selects the znode layout, to share the election with clients of another library.
    #[must_use]
    pub fn layout(mut self, layout: Layout) -> LeaderSelector {
        self.0.layout = layout;
        self.0.sessions = layout.sessions(self.0.sessions);
        self
    }

    /// Uses the znode names of a [`LeaderLatch`](crate::LeaderLatch) in place of any
    /// [layout](Self::layout), to share the election with latches in Rust or Curator.
    #[must_use]
    pub fn latch_layout(mut self) -> LeaderSelector {
        self.0.is_latch = true;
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
        let _ = leadership.give_up().await;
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
