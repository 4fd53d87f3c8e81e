//! The benchmark of watch registration.

use std::time::{Duration, Instant};

use crate::error::BenchError;
use crate::protocol::connection::{Connection, Reply};
use crate::protocol::encoder::text;
use crate::protocol::frame::{code, opcode};
use crate::protocol::target::Target;
use crate::report::recorder::ProgressFn;
use crate::workloads::session_pool::{SessionPool, SessionTask};
use crate::workloads::sessions::{Sessions, open_sessions};
use crate::workloads::subtree::{Fill, create_root, fill_tree, find, in_new_subtree, remove};
use crate::workloads::tree::{Keys, Tree};

/// Parameters for registering and holding many watches.
#[derive(Debug, Clone)]
pub struct Watches {
    /// The servers to connect to.
    pub target: Target,
    /// Number of watched paths.
    pub count: u32,
    /// An existing tree from a fill, with at least `count` keys. With `None`, a tree is created and
    /// later removed.
    pub at: Option<String>,
    /// How the watches are distributed.
    pub distribution: WatchDistribution,
    /// Sessions that hold the watches.
    pub sessions: usize,
}

/// How watches are distributed over paths and sessions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WatchDistribution {
    /// Existing znodes, each watched by every session.
    Shared,
    /// Existing znodes, each watched by one session.
    Spread,
    /// Nonexistent paths, each watched by one session.
    Missing,
}

/// The result of registering watches.
#[derive(Debug, Clone)]
pub struct WatchesReport {
    /// The name in reports, such as `watches shared`.
    pub name: String,
    /// Watches registered.
    pub watches: u64,
    /// Sessions that hold the watches.
    pub sessions: u64,
    /// Duration of the registration.
    pub elapsed: Duration,
    /// The root of the watched subtree.
    pub path: String,
}

impl WatchesReport {
    /// Formats the report as one line.
    #[must_use]
    pub fn table(&self) -> String {
        let Self { name, watches, sessions, elapsed, path } = self;
        let elapsed = elapsed.as_secs_f64();
        format!(
            "{name}: {watches} registered by {sessions} sessions in {elapsed:.3} s below {path}\n"
        )
    }

    /// Returns the report as a JSON object.
    #[must_use]
    pub fn json(&self) -> serde_json::Value {
        serde_json::json!({
            "name": self.name,
            "watches": self.watches,
            "sessions": self.sessions,
            "elapsed_s": self.elapsed.as_secs_f64(),
            "path": self.path,
        })
    }
}

/// Registered watches; they last until they are released.
pub struct RegisteredWatches {
    /// The sessions that hold the watches.
    pub pool: SessionPool,
    /// Statistics of the registration.
    pub report: WatchesReport,
    /// True if the tree was created for these watches.
    owns_tree: bool,
    target: Target,
}

impl RegisteredWatches {
    /// Closes the sessions, and removes the subtree if it was created for them.
    ///
    /// # Errors
    /// Returns an error if the server does not confirm a close or a delete.
    pub fn release(self, on_progress: ProgressFn<'_>) -> Result<(), BenchError> {
        self.pool.close()?;
        if self.owns_tree { remove(&self.target, &self.report.path, on_progress) } else { Ok(()) }
    }
}

/// Opens the sessions and registers the watches.
///
/// # Errors
/// Returns an error if any reply is wrong. The subtree then remains on the server.
pub fn register_watches(
    watches: &Watches,
    on_progress: ProgressFn<'_>,
) -> Result<RegisteredWatches, BenchError> {
    if watches.count == 0 || watches.sessions == 0 {
        return Err(BenchError::InvalidLoad("watches and sessions must not be zero"));
    }

    let made = if watches.distribution == WatchDistribution::Missing { 1 } else { watches.count };
    let keys = Keys { count: made, value_bytes: Some(0), ..Keys::default() };
    let target = watches.target.clone();
    if let Some(path) = &watches.at {
        let tree = find(&target, path, keys, true)?;
        return register(watches, tree, on_progress);
    }

    let tree = create_root(&target, keys)?;
    let root = tree.root.clone();
    in_new_subtree(&watches.target, &root, || {
        let fill = Fill { target, keys, connections: 2, outstanding: 256 };
        fill_tree(&fill, &tree, on_progress)?;
        register(watches, tree, on_progress)
    })
}

fn register(
    watches: &Watches,
    tree: Tree,
    on_progress: ProgressFn<'_>,
) -> Result<RegisteredWatches, BenchError> {
    let target = watches.target.clone();
    let sessions = Sessions { target, count: watches.sessions, in_flight: None };
    let (mut pool, opened) = open_sessions(&sessions, on_progress)?;
    if opened.refused > 0 {
        return Err(BenchError::Refused);
    }

    let distribution = match watches.distribution {
        WatchDistribution::Shared => "shared",
        WatchDistribution::Spread => "spread",
        WatchDistribution::Missing => "on missing paths",
    };
    let name = format!("watches {distribution}");
    let path = tree.root.clone();

    let started = Instant::now();
    let mut task = RegisterTask::new(watches, tree);
    pool.run(&mut task)?;

    let report = WatchesReport {
        name,
        watches: task.answered,
        sessions: opened.sessions,
        elapsed: started.elapsed(),
        path,
    };
    let made = watches.at.is_none();
    Ok(RegisteredWatches { pool, report, owns_tree: made, target: watches.target.clone() })
}

/// Registers a watch on every `step`th path from each session.
struct RegisterTask {
    tree: Tree,
    distribution: WatchDistribution,
    paths: u64,
    /// Distance between two consecutive paths of a session.
    step: u64,
    watches: u64,
    answered: u64,
    /// The next path of each session.
    next: Vec<u64>,
}

impl RegisterTask {
    fn new(watches: &Watches, tree: Tree) -> Self {
        let distribution = watches.distribution;
        let paths = u64::from(watches.count);
        let sessions = u64::try_from(watches.sessions).unwrap_or(u64::MAX);
        let (step, total, next) = match distribution {
            WatchDistribution::Shared => {
                (1, paths.saturating_mul(sessions), vec![0; watches.sessions])
            }
            WatchDistribution::Spread | WatchDistribution::Missing => {
                (sessions, paths, (0..sessions).collect())
            }
        };
        Self { tree, distribution, paths, step, watches: total, answered: 0, next }
    }
}

impl SessionTask for RegisterTask {
    fn queue_request(
        &mut self,
        index: usize,
        connection: &mut Connection<u64>,
        since: Instant,
    ) -> bool {
        let number = self.next[index];
        if number >= self.paths {
            return false;
        }
        self.next[index] += self.step;

        let tree = &self.tree;
        let key = u32::try_from(number).unwrap_or(u32::MAX);
        match self.distribution {
            WatchDistribution::Shared | WatchDistribution::Spread => {
                connection.request(opcode::GET, number, since, |e| {
                    e.read(|out| tree.append_path(out, key), true);
                })
            }
            WatchDistribution::Missing => {
                let path = format!("{}/missing-{key:08}", tree.root);
                connection.request(opcode::EXISTS, number, since, |e| e.read(text(&path), true));
            }
        }
        true
    }

    fn handle_reply(&mut self, _: usize, reply: Reply<'_, u64>) -> Result<(), BenchError> {
        if self.distribution != WatchDistribution::Missing || reply.code != code::NO_NODE {
            reply.check_ok("watch")?;
        }
        self.answered += 1;
        Ok(())
    }

    fn is_done(&self) -> bool {
        self.answered == self.watches
    }
}
