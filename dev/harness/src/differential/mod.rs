//! Differential testing: sends identical requests to Apache ZooKeeper and Rookeeper and compares
//! all responses.
//!
//! A run is a sequence of [`Step`]s that the [`Generator`] derives from a seed. [`Lockstep`]
//! executes each step on both servers and waits for its effects, so both pass through the same
//! states in the same order. Responses are compared as text ([`transcript`]), after normalizing
//! timestamps, session ids and the order of sets. A failing run is minimized ([`shrink`]).
//! [`Coverage`] counts how often each operation returned each error.

mod client_driver;
pub mod coverage;
pub mod cross_open;
pub mod generator;
pub mod lockstep;
mod model;
pub mod profile;
mod reachable;
mod reads;
pub mod reaping;
mod sampler;
pub mod shrink;
pub mod step;
pub mod transcript;
pub mod tree;
mod writes;

pub use coverage::Coverage;
pub use generator::Generator;
pub use lockstep::{Lockstep, StepResults};
pub use profile::Profile;
pub use step::Step;

use anyhow::{Context as _, Result};
use tempfile::TempDir;

use crate::{Kind, Server};

/// Number of steps after which all connections are drained. Event order does not depend on this: an
/// event is queued on every connection before the write that triggered it is answered.
const DRAIN_EVERY: usize = 16;

/// A fresh reference server and a fresh server under test.
#[derive(Debug)]
pub struct ServerPair {
    /// Apache ZooKeeper.
    pub reference: Server,
    /// The server under test.
    pub candidate: Server,
    /// The drivers of both servers.
    pub lockstep: Lockstep,
    // Declared last, so that the servers are killed before their directories are removed.
    _folder: TempDir,
}

impl ServerPair {
    /// Starts both servers.
    ///
    /// # Errors
    /// Returns an error if either fails to start.
    pub fn start(phase: &Profile) -> Result<ServerPair> {
        let folder = TempDir::new()?;
        // The reference server's responses do not depend on fsync.
        let reference_settings =
            phase.settings(&folder.path().join("reference")).line("forceSync=no");
        let candidate_settings = phase.settings(&folder.path().join("candidate"));
        let kind = Kind::Java(phase.reference);
        let reference = std::thread::spawn(move || Server::start(kind, &reference_settings));
        let candidate = Server::start(Kind::under_test(), &candidate_settings);
        let reference =
            reference.join().ok().context("starting the reference server panicked")??;
        let candidate = candidate?;
        Ok(ServerPair {
            lockstep: Lockstep::new(reference.addr(), candidate.addr()),
            reference,
            candidate,
            _folder: folder,
        })
    }
}

/// The result of a run.
#[derive(Debug)]
pub struct Run {
    /// The operations and results that the run exercised.
    pub coverage: Coverage,
    /// All executed steps.
    pub steps: Vec<Step>,
    /// The responses to the last step, if they differ.
    pub difference: Option<StepResults>,
}

/// Executes random steps until `requests` requests are answered or the servers differ.
///
/// # Errors
/// Returns an error if a server is unreachable.
pub fn run(pair: &mut ServerPair, seed: u64, requests: usize) -> Result<Run> {
    let mut generator = Generator::new(seed);
    let mut run = Run { coverage: Coverage::default(), steps: Vec::new(), difference: None };
    while run.coverage.requests < requests {
        let step = generator.step();
        let drain = (run.steps.len() + 1).is_multiple_of(DRAIN_EVERY)
            || run.coverage.requests + step.requests().len() >= requests;
        let answers = pair
            .lockstep
            .play(&step, drain)
            .with_context(|| format!("at step {}: {step}", run.steps.len()))?;
        run.coverage.count(&step, &answers.reference);
        generator.learn(&step, &answers.reference);
        run.steps.push(step);
        if !answers.agree() {
            run.difference = Some(answers);
            break;
        }
    }
    Ok(run)
}

/// Compares both servers' trees and returns the differences.
///
/// # Errors
/// Returns an error if a tree cannot be read.
pub fn compare_trees(pair: &ServerPair) -> Result<Vec<String>> {
    let reference = tree::read(pair.reference.addr())?;
    let candidate = tree::read(pair.candidate.addr())?;
    let (reference_context, candidate_context) =
        (pair.lockstep.reference.context(), pair.lockstep.candidate.context());
    Ok(tree::differences(
        &reference,
        &candidate,
        |node| reference_context.format_node(node),
        |node| candidate_context.format_node(node),
    ))
}
