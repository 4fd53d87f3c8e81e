//! Tells an operator who the clients are: the `directory` of sessions, its `listing` for
//! `rookeeper sessions`, and the `log` lines that name a client, also for a `slow` request.

mod directory;
mod listing;
mod log;
mod slow;

pub(crate) use directory::Directory;
pub(crate) use slow::LogTimes;
