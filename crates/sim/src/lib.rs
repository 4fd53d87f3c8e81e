//! A world in one thread: the brain, the storage and the client half of the product itself, with a
//! network, disks and clocks that do what a seed says.
//!
//! [`run`] lives through a [`Plan`] and has the [`checkers`] look at what happened. Equal plans give
//! equal runs, to the last byte: a seed that fails is a test.

mod agenda;
mod alone;
pub mod ask;
pub mod checkers;
mod client;
mod conduct;
mod connections;
mod deliveries;
mod fault;
pub mod history;
mod hunt;
mod library;
mod many;
mod network;
mod plan;
mod process;
mod programs;
mod shape;
mod shrink;
mod trace;
mod user;
mod witness;
mod world;

pub use alone::{ServerAlone, ServerAmong};
pub use client::Client;
pub use conduct::Milestone;
pub use fault::{Ambush, Fault};
pub use hunt::{Catch, haunt, hunt, with_mutant};
pub use many::{Tally, run_many};
pub use network::LinkId;
pub use plan::Plan;
pub use programs::Recipe;
pub use shape::Shape;
pub use shrink::shrink;
pub use trace::Trace;
pub use user::{Happening, User, Wish};
pub use world::{Action, Report, run};
