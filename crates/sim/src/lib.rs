//! Deterministic simulation testing. The real server core, storage and client code run in one
//! thread, on a simulated network, disks and clocks driven by a seed.
//!
//! [`run`] executes a [`Plan`] and passes the history to the [`checkers`]. Equal plans give
//! identical runs, so a failing seed is a reproducible test.

mod batch;
pub mod checkers;
mod client;
mod delivery_checker;
mod event_queue;
mod executor;
mod fault;
mod harness;
pub mod history;
mod mutation;
mod network;
mod online_checker;
pub mod operation;
mod partition;
mod plan;
mod process;
mod programs;
mod protocol_checker;
mod shrink;
mod sim_client;
mod simulation;
mod trace;

pub use batch::{Summary, run_many};
pub use client::Client;
pub use fault::{Fault, TriggeredFault};
pub use harness::{MemberHarness, StandaloneHarness};
pub use mutation::{Detection, find_seed, plan_for_mutant, with_mutant};
pub use network::LinkId;
pub use partition::PartitionShape;
pub use plan::Plan;
pub use programs::Recipe;
pub use protocol_checker::SyncStep;
pub use shrink::shrink;
pub use sim_client::{ClientAction, ClientEvent, SimClient};
pub use simulation::{Action, Report, run};
pub use trace::Trace;
