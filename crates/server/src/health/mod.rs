//! The checks that predict whether the next election, restart or write will work.
//!
//! Each check is written once. `doctor` runs it on the files, and a running server keeps one list
//! of findings, which its log, its report in `srvr` and the gauge `rookeeper_finding` all show.
//!
//! # Invariant
//! Reading the findings does no I/O. Checks that may block run on the monitor's thread, or in a
//! lane.
//!
//! # Modules
//! - `certificates`, `disk`, `counters`: the checks that `doctor` shares.
//! - `state`: what the core and the other threads already know, as findings.
//! - `peers`: what the rehearsals with the other voters have shown.
//! - `monitor`: the thread that repeats the checks, and logs each change.

pub mod certificates;
pub(crate) mod counters;
pub(crate) mod disk;
mod monitor;
mod peers;
mod state;

use std::sync::Arc;

use formats::finding::{Finding, Kind};
use node::Visibility;
use parking_lot::Mutex;
use storage::DiskSpace;

use self::disk::{DiskCheck, TreeSize};
use self::peers::OwnTrust;
use crate::clock::wall_ms;
use crate::config::ServerConfig;
use crate::driver::Driver;
use crate::net::services::Services;

pub(crate) use self::monitor::spawn_monitor;

/// The findings of a running server.
pub(crate) struct Health {
    driver: Arc<Driver>,
    services: Arc<Services>,
    disk: DiskCheck,
    /// What the last [`Health::check_files`] has found.
    of_files: Mutex<Vec<Finding>>,
    /// The space on the disks of the snapshots and of the log, as that check has found it.
    disk_space: Mutex<[Option<DiskSpace>; 2]>,
    /// The findings as the log has them. It is locked for a whole round of checks.
    logged: Mutex<Vec<Finding>>,
    own_trust: Mutex<OwnTrust>,
}

impl Health {
    pub(crate) fn new(config: &ServerConfig, driver: Arc<Driver>, services: Arc<Services>) -> Self {
        Health {
            own_trust: Mutex::new(OwnTrust::new(&services.tls.peers)),
            driver,
            services,
            disk: DiskCheck::new(config),
            of_files: Mutex::default(),
            disk_space: Mutex::default(),
            logged: Mutex::default(),
        }
    }

    /// The findings, for the report and the metrics, which need no login.
    pub(crate) fn findings(&self) -> Vec<Finding> {
        self.collect(Some(Visibility::new(&self.services.settings, &[])))
    }

    /// The space on the disks of the snapshots and of the log, at the last check.
    pub(crate) fn disk_space(&self) -> [Option<DiskSpace>; 2] {
        *self.disk_space.lock()
    }

    fn collect(&self, visibility: Option<Visibility<'_>>) -> Vec<Finding> {
        let mut findings = state::check(&self.driver, &self.services);
        findings.extend(self.of_files.lock().iter().cloned());
        findings.extend(counters::check(&self.driver.shared.replica.read().tree, visibility));

        if let Some(links) = &self.driver.links {
            findings.extend(peers::check(links, &self.services.tls.peers, &self.own_trust.lock()));
        }
        findings.sort_by_key(|finding| finding.severity);
        findings
    }

    /// Reloads the stores that have changed, and then repeats the checks. This may block.
    pub(crate) fn reload_and_check(&self) {
        self.services.tls.reloaded().for_each(|endpoint| endpoint.reload());
        self.check();
    }

    /// Repeats the checks, and logs what has changed.
    fn check(&self) {
        crate::memory::refresh_limit();

        let mut logged = self.logged.lock();
        self.check_files();

        let findings = self.collect(None);
        monitor::log_changes(&logged, &findings);
        *logged = findings;
    }

    fn check_files(&self) {
        let shared = &self.driver.shared;
        let tree = TreeSize::of(&shared.replica.read().tree);
        let was_low = self.of_files.lock().iter().any(|finding| finding.is(Kind::DiskLow));
        let mut findings = self.disk.check_space(&shared.directory, tree, was_low);
        findings.extend(self.disk.check_permissions());

        let disk_space = shared.directory.space();
        *self.disk_space.lock() = disk_space;

        let contexts = self.services.tls.endpoints().map(|endpoint| &endpoint.context);
        findings.extend(certificates::check_all(contexts, wall_ms() / 1000));

        self.own_trust.lock().update(&self.services.tls.peers);
        *self.of_files.lock() = findings;
    }
}
