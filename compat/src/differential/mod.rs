//! The same requests to Apache ZooKeeper and to ours, and every word of the answers compared.
//!
//! A run is a series of [`Step`]s, drawn from a seed by the [`Generator`]. [`Lockstep`] makes each on both servers and
//! awaits all that it causes, so that both pass through the same states in the same order. What is said is compared as
//! text ([`transcript`]) in which only that is equal that may not differ: times, session ids, the order of sets.
//! A difference is cut down to the steps that it needs ([`shrink`]). How often each operation met each error is
//! counted ([`Coverage`]).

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

use crate::{Kind, Release, Server};

/// After so many steps all connections are drained. Events keep their place among the replies without that: they are
/// queued on every connection before the write that caused them is answered.
const DRAIN_EVERY: usize = 16;

/// The judge and the server under test, both fresh.
#[derive(Debug)]
pub struct ServerPair {
    /// Apache ZooKeeper.
    pub reference: Server,
    /// The server under test.
    pub candidate: Server,
    /// What drives them.
    pub lockstep: Lockstep,
    // Last, so that the servers are gone when their folders go.
    _folder: TempDir,
}

impl ServerPair {
    /// Starts both.
    ///
    /// # Errors
    /// When one does not start.
    pub fn start(phase: &Profile) -> Result<ServerPair> {
        let folder = TempDir::new()?;
        // What the judge says does not hang on its disk.
        let reference_settings = phase.settings(&folder.path().join("judge")).line("forceSync=no");
        let candidate_settings = phase.settings(&folder.path().join("tried"));
        let reference = std::thread::spawn(move || {
            Server::start(Kind::Java(Release::V3_9), &reference_settings)
        });
        let candidate = Server::start(Kind::under_test(), &candidate_settings);
        let reference = reference.join().ok().context("the judge's start panicked")??;
        let candidate = candidate?;
        Ok(ServerPair {
            lockstep: Lockstep::new(reference.addr(), candidate.addr()),
            reference,
            candidate,
            _folder: folder,
        })
    }
}

/// What came of a run.
#[derive(Debug)]
pub struct Run {
    /// What was tried.
    pub coverage: Coverage,
    /// Everything that was done.
    pub steps: Vec<Step>,
    /// Answers to the last step, if they differ.
    pub difference: Option<StepResults>,
}

/// Makes random moves until `requests` requests are answered or the servers differ.
///
/// # Errors
/// When a server cannot be reached.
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

/// Compares the whole trees; what differs is told.
///
/// # Errors
/// When a tree cannot be read.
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
