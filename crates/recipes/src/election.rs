//! Electing one who does what only one may do.

use std::future::Future;

use rookeeper_client::{State, Zxid};
use tokio::sync::watch;

use crate::error::Error;
use crate::layout::Layout;
use crate::lock::LockGuard;
use crate::sessions::{SessionHandle, Sessions, join};
use crate::task::Task;
use crate::waiter::{WaiterNode, in_order};

/// An office that one has at a time, and who stands for it.
#[derive(Clone, Debug)]
struct Election {
    sessions: Sessions,
    dir: String,
    /// What stands before the numbers of all candidates.
    marker: &'static str,
    id: String,
    priority: u32,
}

/// Somebody who stands for an office.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Candidate {
    /// What it calls itself.
    pub id: String,
    /// Its znode.
    pub path: String,
    /// Whether it has the office.
    pub leads: bool,
}

impl Election {
    fn new(sessions: &Sessions, path: &str, id: &str, marker: &'static str) -> Election {
        let (sessions, dir, id) = (sessions.clone(), path.to_owned(), id.to_owned());
        Election { sessions, dir, marker, id, priority: 0 }
    }

    /// Waits for the office.
    async fn acquire(&self) -> Result<LockGuard, Error> {
        // Java sorts by what follows the last word: this does not disturb it.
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
            // Without a name of its own it is called what its machine is.
            let id = if self.id.is_empty() { session.name.as_ref() } else { self.id.as_str() };
            let node = WaiterNode::create(&session, &self.dir, marker, id.as_bytes()).await?;
            match node.wait_until_first(&[self.marker]).await {
                Err(Error::Lost { .. }) => {}
                Ok(()) if self.is_outranked(&session).await? => node.delete().await?,
                waited => return waited.map(|()| LockGuard::new(node)),
            }
        }
    }

    /// Whether somebody waits whose priority is higher: then this one goes to the end of the line.
    async fn is_outranked(&self, session: &SessionHandle) -> Result<bool, Error> {
        let names = session.children(&self.dir).await?;
        Ok(names.iter().any(|name| priority(name, self.marker) > self.priority))
    }

    async fn candidates(&self) -> Result<Vec<Candidate>, Error> {
        let session = self.sessions.current();
        let mut candidates = Vec::new();
        for waiter in in_order(&session.children(&self.dir).await?, &[self.marker]) {
            let path = join(&self.dir, &waiter.name);
            // One may have gone since.
            if let Some(node) = session.get(&path).await? {
                let id = String::from_utf8_lossy(&node.data).into_owned();
                candidates.push(Candidate { id, path, leads: candidates.is_empty() });
            }
        }
        Ok(candidates)
    }
}

/// What stands before the word in a candidate's name; 0 if nothing does.
fn priority(name: &str, marker: &str) -> u32 {
    let before = name.rsplit_once(marker).map_or("", |(before, _)| before);
    let last = before.strip_suffix('-').and_then(|before| before.rsplit('-').next());
    last.and_then(|last| last.strip_prefix('p')?.parse().ok()).unwrap_or(0)
}

/// Has one of many do something, and another when that one is gone. Curator calls it `LeaderSelector`, kazoo `Election`.
///
/// ```
#[doc = include_str!("../examples/recipes/leader_selector.rs")]
/// ```
///
/// # What it guarantees
/// What a leader does stands still while its session has no server, and is dropped as soon as another may lead ([`Held::run`]). Code that does not
/// await anything meanwhile cannot be stopped: [`Held::fence`] is greater for each later leader, and lets others refuse the earlier ones.
///
/// # When the office is lost
/// [`lead`](LeaderSelector::lead) says [`Error::Lost`]. To stand again, call it again.
#[derive(Clone, Debug)]
pub struct LeaderSelector(Election);

impl LeaderSelector {
    /// The office at this path, and what this candidate calls itself.
    #[must_use]
    pub fn new(sessions: &Sessions, path: &str, id: &str) -> LeaderSelector {
        LeaderSelector(Election::new(sessions, path, id, Layout::Curator.lock()))
    }

    /// Shares it with programs on another library.
    #[must_use]
    pub fn layout(mut self, layout: Layout) -> LeaderSelector {
        self.0.marker = layout.lock();
        self.0.sessions = layout.sessions(self.0.sessions);
        self
    }

    /// Whoever has a higher one goes first when the office is free; 0 if this is not said. Nobody who leads has to go. Programs on other
    /// libraries take their turns in the order in which they came.
    #[must_use]
    pub fn priority(mut self, priority: u32) -> LeaderSelector {
        self.0.priority = priority;
        self
    }

    /// Waits for the office, does something as its holder, and gives it back. To stand again, call it again.
    ///
    /// # Errors
    /// [`Error::Lost`] if the office was lost before the work was done.
    pub async fn lead<T, F: Future<Output = T>>(
        &self,
        work: impl FnOnce(LockGuard) -> F,
    ) -> Result<T, Error> {
        let leadership = self.acquire().await?;
        let done = leadership.run(work(leadership.clone())).await?;
        // It will be free at the latest with the session; what was done is done.
        let _ = leadership.release().await;
        Ok(done)
    }

    /// Waits for the office, and leaves it to its holder to look whether it is [lost](Held::lost).
    ///
    /// # Errors
    /// When no server is to be found for a while, or something is forbidden.
    pub async fn acquire(&self) -> Result<LockGuard, Error> {
        self.0.acquire().await
    }

    /// All who stand for it, the leader first.
    ///
    /// # Errors
    /// When they cannot be listed.
    pub async fn candidates(&self) -> Result<Vec<Candidate>, Error> {
        self.0.candidates().await
    }
}

/// Whether a candidate leads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Somebody else does, or nobody.
    Following,
    /// It does. The number is greater than that of all who led before.
    Leading(Zxid),
    /// It did when its session was last heard, and that has no server now. Others may lead soon: whatever they must not do at the same time has to
    /// rest.
    Suspended(Zxid),
}

impl Role {
    /// Whether it leads, and knows it.
    #[must_use]
    pub fn is_leader(self) -> bool {
        matches!(self, Role::Leading(_))
    }
}

/// Stands for an office in the background, and tells whether it has it. Curator calls it `LeaderLatch`.
///
/// ```
#[doc = include_str!("../examples/recipes/leader_latch.rs")]
/// ```
///
/// It guarantees what [`LeaderSelector`] does, but leaves it to its user to stop.
///
/// # When the office is lost
/// At [`Role::Suspended`] all that only a leader may do has to rest, at [`Role::Following`] it is over. It stands again by itself.
#[derive(Debug)]
pub struct LeaderLatch {
    election: Election,
    role: watch::Receiver<Role>,
    _task: Task,
}

impl LeaderLatch {
    /// Stands for the office at this path, until it is dropped.
    #[must_use]
    pub fn new(sessions: &Sessions, path: &str, id: &str) -> LeaderLatch {
        LeaderLatch::with_priority(sessions, path, id, 0)
    }

    /// The same with a [priority](LeaderSelector::priority).
    #[must_use]
    pub fn with_priority(sessions: &Sessions, path: &str, id: &str, priority: u32) -> LeaderLatch {
        let leadership = Election { priority, ..Election::new(sessions, path, id, "latch-") };
        let (role, receiver) = watch::channel(Role::Following);
        let candidate = leadership.clone();
        let task =
            Task::with_each_session(sessions, move |_| hold(candidate.clone(), role.clone()));
        LeaderLatch { election: leadership, role: receiver, _task: task }
    }

    /// Whether it leads now.
    #[must_use]
    pub fn role(&self) -> Role {
        *self.role.borrow()
    }

    /// Waits until that is otherwise than when it was told last; none once the client is closed.
    pub async fn changed(&mut self) -> Option<Role> {
        self.role.changed().await.ok()?;
        Some(*self.role.borrow_and_update())
    }

    /// Waits until it leads. False if it never will: the client is closed.
    pub async fn wait_until_leading(&mut self) -> bool {
        self.role.wait_for(|role| role.is_leader()).await.is_ok()
    }

    /// All who stand for it, the leader first.
    ///
    /// # Errors
    /// When they cannot be listed.
    pub async fn candidates(&self) -> Result<Vec<Candidate>, Error> {
        self.election.candidates().await
    }
}

/// Waits for an office, and has it until it is lost.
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
            // Once the session is over there is nothing to wait for.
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

/// Says that somebody leads no more, however it comes.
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
