//! The workloads, and the choice of the servers that a row runs on.

pub mod etcd;
mod link;
mod report;
mod running;
mod scale;
mod secure_port;
mod tool;
mod warm_up;

mod cloud;
mod console;
mod failover;
mod fixture;
mod footprint;
mod history;
mod isolation;
mod listing;
mod loads;
mod old_tree;
mod overhead;
mod prepared;
mod recipes;
mod reconnect;
mod replication;
mod restarts;
mod session_failover;
pub mod session_group;
mod sessions;
pub mod trials;

use std::path::Path;

use anyhow::{Context, Result};

use self::etcd::EtcdFixture;
use self::fixture::Fixture;
use self::report::load_with_cpu;
pub use self::scale::Scale;
use self::trials::TrialSite;
use crate::record::Measurements;
use crate::row::{Section, Setup, Work};
use crate::subject::Subject;

/// Runs the rows of one setup for one subject.
pub enum Workbench<'a> {
    /// The rows share a running server.
    Shared(Box<Fixture<'a>>),
    /// The rows share a running etcd member.
    SharedEtcd(EtcdFixture, &'a Scale),
    /// Each row starts its own ensemble.
    PerTrial(TrialSite<'a>),
}

impl<'a> Workbench<'a> {
    /// Starts the server that the rows share, if any.
    ///
    /// # Errors
    /// Returns an error if the server does not start serving or the tool fails.
    pub fn set_up(
        setup: &'a Setup,
        subject: Subject,
        scale: &'a Scale,
        folder: &'a Path,
    ) -> Result<Self> {
        if matches!(setup.section, Section::Failover | Section::Cloud) {
            return Ok(Self::PerTrial(TrialSite { setup, subject, scale, folder }));
        }
        if subject == Subject::Etcd {
            let tree = scale.tree(setup.tree.context("the setup has no tree")?);
            return Ok(Self::SharedEtcd(EtcdFixture::set_up(tree, folder)?, scale));
        }
        Ok(Self::Shared(Box::new(Fixture::set_up(setup, subject, scale, folder)?)))
    }

    /// Runs a workload and returns its measurements.
    ///
    /// # Errors
    /// Returns an error if a server or a client fails.
    pub fn work(&mut self, work: &Work) -> Result<Measurements> {
        match (self, work) {
            (Self::Shared(fixture), _) => fixture.work(work),
            (Self::SharedEtcd(etcd, scale), Work::LoadWithCpu(traffic)) => {
                load_with_cpu(scale, |duration| etcd.load(traffic, duration), || etcd.usage())
            }
            (Self::SharedEtcd(..), _) => anyhow::bail!("etcd does not support this workload"),
            (Self::PerTrial(site), Work::Trial(trial)) => {
                let folder = tempfile::tempdir_in(site.folder)?;
                TrialSite { folder: folder.path(), ..*site }.run(*trial)
            }
            (Self::PerTrial(_), _) => anyhow::bail!("this section has only trials"),
        }
    }
}
