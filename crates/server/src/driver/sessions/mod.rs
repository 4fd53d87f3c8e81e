//! Tells an operator who the clients are: the `directory` of sessions, its `listing` for
//! `rookeeper sessions`, and the `log` lines that name a client, also for a `slow` request.
//! `writers` feeds the record that `rookeeper history` reads, and `trace` the running traces.

mod directory;
mod listing;
mod log;
mod slow;
mod trace;
mod writers;

pub(crate) use directory::Directory;
pub(crate) use slow::LogTimes;
pub(crate) use trace::Observation;
pub(crate) use writers::{WriterQueue, WriterTracker};
