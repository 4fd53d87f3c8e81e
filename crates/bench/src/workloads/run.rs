//! Runs a load from start to finish: setup, measurement and cleanup.

use crate::error::BenchError;
use crate::mix::Operation;
use crate::report::Report;
use crate::report::recorder::{PhaseStats, ProgressFn, ProgressUpdate};
use crate::workloads::load::Load;
use crate::workloads::phase::{PhaseConfig, run_phase};
use crate::workloads::subtree::{
    Fill, create_numbered, create_root, fill_tree, find, in_new_subtree, remove, with_leftover_path,
};
use crate::workloads::traffic::{Traffic, TrafficOptions};
use crate::workloads::tree::Tree;

/// Connections, and outstanding requests per connection, for creating a load's keys.
const FILL_CONNECTIONS: usize = 2;
const FILL_OUTSTANDING: usize = 256;

/// Operations that need a directory for new znodes.
const CREATING: [Operation; 5] = [
    Operation::Create,
    Operation::CreateSequential,
    Operation::CreateEphemeral,
    Operation::Delete,
    Operation::Multi,
];

/// Prepares a subtree of `/bench`, measures the load, removes the subtree and returns the report.
///
/// # Errors
/// Returns a [`BenchError`] if any reply is wrong. The subtree then remains on the server.
pub fn run(load: &Load) -> Result<Report, BenchError> {
    run_with_progress(load, &mut |_: &ProgressUpdate| ())
}

/// Like [`run`], with progress updates.
///
/// # Errors
/// See [`run`].
pub fn run_with_progress(load: &Load, on_progress: ProgressFn<'_>) -> Result<Report, BenchError> {
    load.check()?;
    let tree = match &load.at {
        Some(path) => find(&load.target, path, load.keys, !load.unchecked_values)?,
        None => create_tree(load, on_progress)?,
    };
    let root = tree.root.clone();

    let measured = if load.at.is_some() || load.keep {
        with_leftover_path(&root, || measure(load, tree, on_progress))?
    } else {
        let measured = in_new_subtree(&load.target, &root, || measure(load, tree, on_progress))?;
        remove(&load.target, &root, on_progress)?;
        measured
    };
    Ok(Report::new(load.name(), root, measured, &Operation::ALL))
}

fn create_tree(load: &Load, on_progress: ProgressFn<'_>) -> Result<Tree, BenchError> {
    let tree = create_root(&load.target, load.keys)?;
    let fill = Fill {
        target: load.target.clone(),
        keys: load.keys,
        connections: FILL_CONNECTIONS,
        outstanding: FILL_OUTSTANDING,
    };
    in_new_subtree(&load.target, &tree.root, || fill_tree(&fill, &tree, on_progress))?;
    Ok(tree)
}

/// Runs the measured phase, then removes the znodes that it created, even with `keep` or `at`.
fn measure(load: &Load, tree: Tree, on_progress: ProgressFn<'_>) -> Result<PhaseStats, BenchError> {
    let creates = CREATING.into_iter().any(|operation| load.mix.has(operation));
    let new_directory =
        if creates { create_numbered(&load.target, "n", "")? } else { String::new() };
    let options = TrafficOptions {
        mix: load.mix.clone(),
        multi_size: load.multi_size,
        seed: load.seed,
        unchecked_values: load.unchecked_values,
        new_directory: new_directory.clone(),
    };
    let config = PhaseConfig {
        stage: "measuring",
        connections: load.connections,
        outstanding: load.outstanding,
        pace: load.pace,
        limit: load.limit,
        warm_up: load.warm_up,
    };
    let mut traffic = Traffic::new(tree, options, load.connections);
    let measured = run_phase(&load.target, &config, &mut traffic, on_progress);

    if creates && matches!(measured, Ok(_) | Err(BenchError::Interrupted)) {
        remove(&load.target, &new_directory, on_progress)?;
    }
    measured
}
