//! A leader election that runs in the background.

use rookeeper_client::{State, Zxid};
use tokio::sync::watch;

use crate::error::Error;
use crate::internal::failures::Failures;
use crate::internal::owned_node::OwnedNode;
use crate::internal::sequence::{Sequence, Source, impl_stream};
use crate::internal::task::Task;
use crate::locks::election::{Candidate, Election};
use crate::locks::mutex::LockGuard;
use crate::sessions::Sessions;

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
/// Compatible with Curator's `LeaderLatch`. A `LeaderSelector` can share its path only with
/// [`latch_layout`](crate::LeaderSelector::latch_layout).
///
/// # Examples
/// ```
#[doc = include_str!("../../examples/recipes/leader_latch.rs")]
/// ```
///
/// # Guarantees
/// The guarantees are those of [`LeaderSelector`](crate::LeaderSelector), except that the caller
/// must stop its own work.
///
/// # Losing leadership
/// Pause leader-only work on [`Role::Suspended`], and stop it on [`Role::Following`]. The latch
/// rejoins the election automatically.
#[derive(Debug)]
#[must_use = "dropping the latch leaves the election"]
pub struct LeaderLatch {
    election: Election,
    role: watch::Receiver<ReportedRole>,
    failures: Failures,
    _task: Task,
}

/// The role that the background task has reported last, with the znode of a leader.
#[derive(Debug)]
struct ReportedRole {
    role: Role,
    node: Option<OwnedNode>,
}

impl ReportedRole {
    const FOLLOWING: ReportedRole = ReportedRole { role: Role::Following, node: None };

    /// Returns the role by the clock. After a pause, the task may not have noticed a loss yet.
    fn current(&self) -> Role {
        match &self.node {
            Some(node) if node.check_session().is_ok() => self.role,
            Some(_) | None => Role::Following,
        }
    }
}

impl LeaderLatch {
    /// Joins the election at `path` as `id`, until the latch is dropped.
    pub fn new(sessions: &Sessions, path: &str, id: &str) -> LeaderLatch {
        LeaderLatch::with_priority(sessions, path, id, 0)
    }

    /// Joins the election at `path` as `id`, with a
    /// [priority](crate::LeaderSelector::priority).
    pub fn with_priority(sessions: &Sessions, path: &str, id: &str, priority: u32) -> LeaderLatch {
        let mut election = Election::new(sessions, path, id);
        election.is_latch = true;
        election.priority = priority;

        let (sender, role) = watch::channel(ReportedRole::FOLLOWING);
        let failures = Failures::default();
        let candidate = election.clone();
        let work = move |_| hold(candidate.clone(), sender.clone());
        let task = Task::with_each_session(sessions, &failures, work);
        LeaderLatch { election, role, failures, _task: task }
    }

    /// Returns the current role.
    #[must_use]
    pub fn role(&self) -> Role {
        self.role.borrow().current()
    }

    /// Returns a stream of the current role, each later one, and the errors that keep this
    /// candidate out of the election. Keep the latch: dropping it leaves the election.
    pub fn roles(&self) -> Roles {
        let mut source = RoleSource { role: self.role.clone(), errors: self.failures.subscribe() };
        source.role.mark_changed();
        source.errors.mark_changed();
        Roles { items: Sequence::new(source) }
    }

    /// Waits for the role to change and returns it. Returns `None` once the client is closed.
    ///
    /// Errors are only logged. [`roles`](Self::roles) reports them too.
    pub async fn changed(&mut self) -> Option<Role> {
        self.role.changed().await.ok()?;
        Some(self.role.borrow_and_update().current())
    }

    /// Waits until this candidate is the leader, and returns its fencing token.
    ///
    /// # Errors
    /// Returns an error that retrying alone does not cure, such as a missing permission. The latch
    /// keeps trying unless the client is closed.
    pub async fn leading(&mut self) -> Result<Zxid, Error> {
        self.failures.wait_unless(&self.election.dir, wait_for_lead(&mut self.role)).await
    }

    /// Returns all candidates, the leader first.
    ///
    /// # Errors
    /// Returns an error if the candidates cannot be read.
    pub async fn candidates(&self) -> Result<Vec<Candidate>, Error> {
        self.election.candidates().await
    }
}

/// Returns the fencing token, or `None` if the latch's task has ended.
async fn wait_for_lead(role: &mut watch::Receiver<ReportedRole>) -> Option<Zxid> {
    loop {
        if let Role::Leading(fencing_token) = role.borrow_and_update().current() {
            return Some(fencing_token);
        }
        role.changed().await.ok()?;
    }
}

/// A stream of a [`LeaderLatch`]'s roles and errors. Short-lived roles may be skipped.
#[derive(Debug)]
#[must_use = "streams do nothing unless polled"]
pub struct Roles {
    items: Sequence<Result<Role, Error>>,
}

impl Roles {
    /// Waits for the next role or error. Returns `None` once the latch is dropped or the client is
    /// closed.
    pub async fn next(&mut self) -> Option<Result<Role, Error>> {
        self.items.next().await
    }
}

impl_stream!(Roles, Result<Role, Error>);

struct RoleSource {
    role: watch::Receiver<ReportedRole>,
    errors: watch::Receiver<Option<Error>>,
}

impl Source for RoleSource {
    type Item = Result<Role, Error>;

    async fn next_item(&mut self) -> Option<Self::Item> {
        loop {
            // A role comes first, so that a leader stops before it looks at an error.
            tokio::select! {
                biased;
                changed = self.role.changed() => match changed {
                    Ok(()) => return Some(Ok(self.role.borrow_and_update().current())),
                    // The task has ended. Its last error is still to be reported.
                    Err(_) if self.errors.has_changed().unwrap_or(false) => {}
                    Err(_) => return None,
                },
                changed = self.errors.changed() => changed.ok()?,
            }

            match self.errors.borrow_and_update().clone() {
                Some(error) if error.is_closed() => return None,
                Some(error) => return Some(Err(error)),
                None => {}
            }
        }
    }
}

/// Acquires leadership and publishes the role until leadership is lost.
async fn hold(leadership: Election, role: watch::Sender<ReportedRole>) -> Result<(), Error> {
    let held = leadership.acquire().await?;
    let _resign = ResignOnDrop(&role);
    let mut status = held.node().owned.session.client.status_watch();
    let follow = async {
        loop {
            let is_connected = status.current().state == State::Connected;
            let fence = held.fencing_token();
            role.send_replace(ReportedRole {
                role: if is_connected { Role::Leading(fence) } else { Role::Suspended(fence) },
                node: Some(held.node().owned.clone()),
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
struct ResignOnDrop<'r>(&'r watch::Sender<ReportedRole>);

impl Drop for ResignOnDrop<'_> {
    fn drop(&mut self) {
        self.0.send_replace(ReportedRole::FOLLOWING);
    }
}
