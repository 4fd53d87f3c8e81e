//! Creates, finds and removes the subtrees that benchmarks use.

use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::error::BenchError;
use crate::mix::Operation;
use crate::protocol::blocking_session::BlockingSession;
use crate::protocol::connection::{Connection, Reply};
use crate::protocol::encoder::{CreateMode, text};
use crate::protocol::frame::opcode;
use crate::protocol::target::Target;
use crate::report::Report;
use crate::report::recorder::{PhaseStats, ProgressFn};
use crate::workloads::clear::clear;
use crate::workloads::load::{Limit, check_concurrency, check_keys};
use crate::workloads::pace::Pace;
use crate::workloads::phase::{PhaseConfig, Workload, run_phase};
use crate::workloads::tree::{Keys, Tree};

/// The parent of every run's subtree.
pub(crate) const ROOT: &str = "/bench";
/// Outstanding requests while directories are created. One connection is used, so that parents
/// precede their children.
const DIRECTORIES_OUTSTANDING: usize = 256;

/// Parameters for creating and keeping a tree, which is the benchmark of `create`.
#[derive(Debug, Clone)]
pub struct Fill {
    /// The servers to connect to.
    pub target: Target,
    /// The znodes to create.
    pub keys: Keys,
    /// Sessions, each on its own connection.
    pub connections: usize,
    /// Requests that each connection keeps outstanding.
    pub outstanding: usize,
}

/// Creates a tree as fast as possible and keeps it. The report holds its path. Directories are
/// created first and are not measured.
///
/// # Errors
/// Returns a [`BenchError`] if any reply is wrong. The znodes created so far remain.
pub fn fill(fill: &Fill, on_progress: ProgressFn<'_>) -> Result<Report, BenchError> {
    check_concurrency(fill.connections, fill.outstanding)?;
    check_keys(&fill.keys)?;
    let name = format!(
        "create {} {} {}x{}",
        fill.keys.count, fill.keys.shape, fill.connections, fill.outstanding
    );
    let tree = create_root(&fill.target, fill.keys)?;
    let measured =
        in_new_subtree(&fill.target, &tree.root, || fill_tree(fill, &tree, on_progress))?;
    Ok(Report::new(name, tree.root, measured, &[Operation::Create]))
}

/// Creates the root as a sequential znode, so that concurrent runs do not collide.
pub(crate) fn create_root(target: &Target, keys: Keys) -> Result<Tree, BenchError> {
    let description = keys.to_string();
    let root = create_numbered(target, "r", &description)?;
    Ok(Tree::new(root, keys))
}

/// Creates a sequential znode below [`ROOT`].
pub(crate) fn create_numbered(
    target: &Target,
    name: &str,
    value: &str,
) -> Result<String, BenchError> {
    let mut session = BlockingSession::open(target)?;
    session.ensure(ROOT)?;
    let path =
        session.create(&format!("{ROOT}/{name}"), value, CreateMode::PersistentSequential)?;
    session.close()?;
    Ok(path)
}

/// Returns the tree that a fill left at `path`. Unless `has_data` is set, a root without a
/// description is assumed to match `keys`.
pub(crate) fn find(
    target: &Target,
    path: &str,
    keys: Keys,
    has_data: bool,
) -> Result<Tree, BenchError> {
    let mut session = BlockingSession::open(target)?;
    let description = session.get(path)?;
    session.close()?;
    match Keys::read(&description) {
        Some(found) => Ok(Tree::inherit(path.to_owned(), found)),
        None if has_data => Err(BenchError::NotFilled(path.to_owned())),
        None => Ok(Tree::inherit(path.to_owned(), keys)),
    }
}

/// Creates all directories, then all keys.
pub(crate) fn fill_tree(
    fill: &Fill,
    tree: &Tree,
    on_progress: ProgressFn<'_>,
) -> Result<PhaseStats, BenchError> {
    if tree.directories().len() > 1 {
        let config = PhaseConfig::unlimited("creating directories", 1, DIRECTORIES_OUTSTANDING);
        run_phase(&fill.target, &config, &mut CreateDirectories { tree, next: 1 }, on_progress)?;
    }

    let config = PhaseConfig {
        stage: "filling",
        connections: fill.connections,
        outstanding: fill.outstanding,
        pace: Pace::Closed,
        limit: Limit::Operations(tree.keys.count.into()),
        warm_up: Duration::ZERO,
    };
    run_phase(&fill.target, &config, &mut CreateKeys { tree, next: 0 }, on_progress)
}

/// Removes a subtree, and also [`ROOT`] if no other run uses it.
pub(crate) fn remove(
    target: &Target,
    path: &str,
    on_progress: ProgressFn<'_>,
) -> Result<(), BenchError> {
    // An interruption must not stop the cleanup.
    let target = &Target { interrupted: Arc::default(), ..target.clone() };
    clear(target, path, on_progress)?;

    let mut session = BlockingSession::open(target)?;
    session.delete(ROOT)?;
    session.close()
}

/// Runs `work` in a subtree that this run has created. An interruption removes the subtree. Any
/// other error leaves it, because it may show what the server did wrong.
pub(crate) fn in_new_subtree<R>(
    target: &Target,
    path: &str,
    work: impl FnOnce() -> Result<R, BenchError>,
) -> Result<R, BenchError> {
    let result = work();
    if matches!(result, Err(BenchError::Interrupted)) {
        with_leftover_path(path, || remove(target, path, &mut |_| ()))?;
        return result;
    }
    with_leftover_path(path, || result)
}

/// Runs `work`, and adds to its error that `path` remains on the server.
pub(crate) fn with_leftover_path<R>(
    path: &str,
    work: impl FnOnce() -> Result<R, BenchError>,
) -> Result<R, BenchError> {
    work().map_err(|cause| BenchError::Abandoned { path: path.to_owned(), cause: Box::new(cause) })
}

struct CreateDirectories<'a> {
    tree: &'a Tree,
    next: usize,
}

impl Workload for CreateDirectories<'_> {
    type Tag = ();

    fn queue_request(&mut self, _: usize, connection: &mut Connection<()>, since: Instant) -> bool {
        let Some(directory) = self.tree.directories().get(self.next) else { return false };
        self.next += 1;
        let path = directory.path.trim_end_matches('/');
        connection.request(opcode::CREATE, (), since, |e| {
            e.create(text(path), text(""), CreateMode::Persistent);
        });
        true
    }

    fn handle_reply(&mut self, _: usize, reply: Reply<'_, ()>) -> Result<(), BenchError> {
        reply.check_ok("create")
    }
}

struct CreateKeys<'a> {
    tree: &'a Tree,
    next: u32,
}

impl Workload for CreateKeys<'_> {
    type Tag = ();

    fn queue_request(&mut self, _: usize, connection: &mut Connection<()>, since: Instant) -> bool {
        let tree = self.tree;
        let key = self.next;
        if key >= tree.keys.count {
            return false;
        }
        self.next += 1;

        connection.request(opcode::CREATE, (), since, |e| {
            e.create(
                |out| tree.append_path(out, key),
                |out| tree.append_first_value(out, key),
                CreateMode::Persistent,
            );
        });
        true
    }

    fn handle_reply(&mut self, _: usize, mut reply: Reply<'_, ()>) -> Result<(), BenchError> {
        reply.check_ok("create")?;
        reply.body.buffer()?;
        reply.body.end()
    }
}
