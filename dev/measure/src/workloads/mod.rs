//! The workloads, and the choice of the servers that a row runs on.

mod link;
mod report;
pub mod routed;
mod running;
mod scale;
mod secure_port;
mod settle;
mod tool;
mod warm_up;

mod cloud;
mod console;
mod failover;
mod fixture;
mod footprint;
mod grid;
mod history;
mod isolation;
mod listing;
mod prepared;
mod reconnect;
mod replication;
mod restarts;
mod sessions;
mod stale_reads;
mod subtrees;

use std::path::Path;

use anyhow::Result;

use self::fixture::Fixture;
use self::routed::Router;
pub use self::scale::Scale;
pub use self::tool::{RunLength, Tool};
use crate::record::Measurements;
use crate::row::{Row, Setup};
use crate::subject::Subject;

/// Runs the rows of one setup for one subject.
pub enum Workbench<'a> {
    /// This process runs the servers.
    Local(Box<Fixture<'a>>),
    /// Another process runs the servers, in a network of their own.
    Routed(Router),
}

impl<'a> Workbench<'a> {
    /// Starts the servers that the rows share.
    ///
    /// # Errors
    /// Returns an error if the server does not start serving or the tool fails.
    pub fn set_up(
        setup: &'a Setup,
        subject: Subject,
        scale: &'a Scale,
        folder: &'a Path,
    ) -> Result<Self> {
        Ok(if setup.is_routed {
            Self::Routed(Router::start(setup, subject, scale, folder)?)
        } else {
            Self::Local(Box::new(Fixture::set_up(setup, subject, scale, folder)?))
        })
    }

    /// Runs a workload and returns its measurements.
    ///
    /// # Errors
    /// Returns an error if a server or a client fails.
    pub fn work(&mut self, row: &Row) -> Result<Measurements> {
        match self {
            Self::Local(fixture) => fixture.work(&row.work),
            Self::Routed(router) => router.work(row),
        }
    }
}
