//! Deterministic simulation testing. The real server core, storage and client code run in one
//! thread, on a simulated network, disks and clocks driven by a seed.
//!
//! [`run`] executes a [`Plan`] and passes the history to the [`checkers`]. Equal plans give
//! identical runs, so a failing seed is a reproducible test. [`ScriptedCluster`] runs the same
//! simulation by the commands of a script instead.
//!
//! From the bottom up: `model` (time and network), `process` (one server), [`history`], `plan`,
//! [`checkers`], `workload` (clients), `simulation` (the event loop) and `runner` (many runs).

pub mod checkers;
mod harness;
pub mod history;
mod model;
mod plan;
mod process;
mod runner;
mod simulation;
mod workload;

pub use checkers::progress::Observation;
pub use harness::{MemberHarness, StandaloneHarness, create_txn};
pub use history::trace::Trace;
pub use model::members::MemberList;
pub use model::network::LinkId;
pub use model::partition::PartitionShape;
pub use model::sync_step::SyncStep;
pub use plan::change::{Change, ReconfigTrigger};
pub use plan::fault::{Action, Drill, Fault, TriggeredFault};
pub use plan::gray::{GrayFault, Target};
pub use plan::{Failover, Feature, Plan, Recipe};
pub use process::sasl::{SaslPolicy, sasl_response};
pub use process::waits::{Limit, Wait};
pub use process::{MembershipMode, open_directory, volume};
pub use runner::batch::{Summary, run_many};
pub use runner::mutation::{Detection, find_seed, plan_for_mutant, searched_mutants, with_mutant};
pub use runner::shrink::shrink;
pub use simulation::{Block, Report, ScriptedCluster, ServerConfig, run, unchecked_history};
pub use workload::client::Client;
pub use workload::sim_client::{ClientAction, ClientEvent, SimClient};
