use std::time::{Duration, Instant};

use crate::connection::{Connection, Reply};
use crate::encoder::text;
use crate::error::BenchError;
use crate::frame::{code, opcode};
use crate::measure::ProgressFn;
use crate::session_pool::{SessionPool, SessionTask};
use crate::sessions::{Sessions, open_sessions};
use crate::subtree::{Fill, create_root, fill_tree, find, remove, with_leftover_path};
use crate::target::Target;
use crate::tree::{Keys, Tree};

/// Watches to be registered and kept.
#[derive(Debug, Clone)]
pub struct Watches {
    /// Whom they go to.
    pub target: Target,
    /// Paths that are watched.
    pub count: u32,
    /// A tree that a fill left, with as many znodes at least; else one is made, and removed.
    pub at: Option<String>,
    /// Where they are.
    pub distribution: WatchDistribution,
    /// Sessions that hold the watches.
    pub sessions: usize,
}

/// What is watched.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WatchDistribution {
    /// Znodes that are created first and hold nothing, each watched by every session.
    Shared,
    /// Such znodes, each watched by one session.
    Spread,
    /// Paths at which there is nothing, each watched by one session.
    Missing,
}

/// How the registration went.
#[derive(Debug, Clone)]
pub struct WatchesReport {
    /// `watches shared`.
    pub name: String,
    /// Watches registered.
    pub watches: u64,
    /// Sessions that hold them.
    pub sessions: u64,
    /// Time that the registration took.
    pub elapsed: Duration,
    /// The subtree.
    pub path: String,
}

impl WatchesReport {
    /// A line.
    #[must_use]
    pub fn table(&self) -> String {
        let Self { name, watches, sessions, elapsed, path } = self;
        let elapsed = elapsed.as_secs_f64();
        format!(
            "{name}: {watches} registered by {sessions} sessions in {elapsed:.3} s below {path}\n"
        )
    }

    /// One JSON object.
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
    /// The sessions that hold them.
    pub pool: SessionPool,
    /// How it went.
    pub report: WatchesReport,
    /// Whether the tree was made for this.
    owns_tree: bool,
    target: Target,
}

impl RegisteredWatches {
    /// Ends the sessions, and removes the subtree if it was made for them.
    ///
    /// # Errors
    /// When the server does not confirm it.
    pub fn release(self, on_progress: ProgressFn<'_>) -> Result<(), BenchError> {
        self.pool.close()?;
        if self.owns_tree { remove(&self.target, &self.report.path, on_progress) } else { Ok(()) }
    }
}

/// Opens the sessions and registers the watches.
///
/// # Errors
/// Anything wrong in any reply; the subtree is then left behind.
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
    with_leftover_path(&root, || {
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

/// Each session takes every so-manyth path, or all of them.
struct RegisterTask {
    tree: Tree,
    distribution: WatchDistribution,
    paths: u64,
    /// From a path of a session to its next.
    step: u64,
    watches: u64,
    answered: u64,
    /// The next path of each session.
    next: Vec<u64>,
}

impl RegisterTask {
    fn new(watches: &Watches, tree: Tree) -> Self {
        let (distribution, paths) = (watches.distribution, u64::from(watches.count));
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
        let (tree, key) = (&self.tree, u32::try_from(number).unwrap_or(u32::MAX));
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
