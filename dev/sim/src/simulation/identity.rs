//! Members whose data is not the ensemble's.
//!
//! - After each member is restored from its own backup, none serves a tree that differs from the
//!   leader's (rule `divergence`), and each tree that loses is kept on disk (rule `kept`).
//! - A member with the volume of another ensemble never serves, and changes no data (rule
//!   `foreign`). The other checkers show that the ensemble does not take its history.
//! - A member that has merely lost its id rejoins (rule `liveness`).

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use base::{Epoch, Zxid};
use storage::{ENSEMBLE_FILE, FakeDisk, FileName};

use super::scripted::Notice;
use super::{Event, STOP_FAULTS_US, Simulation};
use crate::checkers::Violation;
use crate::checkers::ids;
use crate::plan::Plan;
use crate::plan::fault::{Action, Fault};
use crate::process::open_directory;
use crate::process::volume::{self, name_of};

/// The interval at which a foreign volume waits for the ensemble's id, in microseconds.
const RETRY_US: u64 = 1_000_000;

/// The trees of the members after a restore from separate backups.
#[derive(Default)]
pub(super) struct SeparateRestores {
    /// The digest of each host's restored tree.
    restored: Vec<u64>,
    /// The last zxid and the digest with which each epoch has begun.
    epochs: BTreeMap<Epoch, (Zxid, u64)>,
}

/// The state of a host that has a foreign volume.
pub(super) struct Foreign {
    own_disk: FakeDisk,
    /// The data on the foreign volume when it was mounted.
    data: BTreeMap<PathBuf, Vec<u8>>,
}

/// The logs, the snapshots, the epochs and the id.
fn data_files(disk: &FakeDisk) -> BTreeMap<PathBuf, Vec<u8>> {
    let is_data = |name: &str| {
        FileName::parse(name).is_some() || name.ends_with("Epoch") || name == ENSEMBLE_FILE
    };
    let paths = disk.paths().into_iter().filter(|path| is_data(name_of(path)));
    paths.filter_map(|path| Some((path.clone(), disk.content(&path)?))).collect()
}

fn id_path() -> PathBuf {
    Path::new("/data/version-2").join(ENSEMBLE_FILE)
}

/// The text of the id file, or an empty one.
fn stored_id(disk: &FakeDisk) -> String {
    String::from_utf8_lossy(&disk.content(&id_path()).unwrap_or_default()).into_owned()
}

impl Simulation {
    /// Checks the id that a server may have stored in its last disk step.
    pub(super) fn check_stored_id(&mut self, server: usize) {
        let host = &self.hosts[server];
        let text = stored_id(&host.disk);
        self.checker.ids.record(server, &text);
        let is_own = host.foreign.is_none() && !host.is_stale && !host.disk.is_damaged();
        if let Some(lists) = host.lists.as_ref().filter(|_| is_own) {
            let result = self.checker.ids.check(&text, lists);
            self.checker.record_result(server, result);
        }
    }

    /// Kills one server or all, and removes their ids. One server keeps its id if no other voter
    /// has it: the ensemble would get a new one, and keep out the hosts that are not in it then.
    pub(super) fn remove_id(&mut self, server: Option<usize>) {
        if let Some(server) = server {
            let has_id = |voter: usize| {
                // A member without transactions takes any id.
                let host = &self.hosts[voter];
                host.durable > Zxid::ZERO
                    && ids::value(&stored_id(&host.disk), "committed") == Some("true")
            };
            if !self.newest_stored().voters().any(|voter| voter != server && has_id(voter)) {
                return;
            }
        }
        for server in server.map_or(0..self.hosts.len(), |it| it..it + 1) {
            self.inject(server, Fault::Kill);
            let disk = &self.hosts[server].disk;
            // A disk fault that is still pending must not strike the operator.
            disk.kill();
            open_directory(disk)
                .and_then(|it| it.save_ensemble_file(None))
                .expect("a working disk");
        }
        if server.is_none() {
            self.checker.ids.restart();
        }
    }

    /// Handles a server that stays out, because those with a leader are of another ensemble.
    pub(super) fn on_excluded(&mut self, server: usize) {
        self.notice(server, Notice::StaysOut);
        self.hosts[server].is_excluded = true;
        if self.hosts[server].foreign.is_none() {
            self.check_may_diverge(server, "stays out of its ensemble");
        }
    }

    /// True if all other members have an id that keeps a foreign volume out.
    fn can_tell_foreign(&self, server: usize) -> bool {
        let others = self.hosts.iter().enumerate().filter(|(other, _)| *other != server);
        others.map(|(_, host)| (stored_id(&host.disk), host.durable)).all(|(text, durable)| {
            ids::value(&text, "committed") == Some("true") && durable > Zxid::ZERO
        })
    }

    /// Stops all servers, restores each from its own backup, and starts them in random order.
    pub(super) fn restore_each(&mut self) {
        let restore = |backup: &Option<FakeDisk>| {
            let disk = volume::restore(backup.as_ref()?).ok()?;
            let (tree, epoch) = volume::read_tree(&disk).ok()?;
            Some((disk, tree.digest(), epoch))
        };
        let all: Option<Vec<_>> = self.hosts.iter().map(|host| restore(&host.backup)).collect();
        // A member with a later epoch is quarantined instead, as after the restore of a majority.
        let Some(all) = all.filter(|all| all.iter().all(|it| it.2 == all[0].2)) else { return };
        let mut restores = SeparateRestores::default();
        for (server, (disk, digest, _)) in all.into_iter().enumerate() {
            self.inject(server, Fault::Kill);
            self.hosts[server].disk = disk;
            restores.restored.push(digest);
        }
        self.separate_restores = Some(restores);
        self.begin_new_history();
    }

    /// Checks the tree with which a member begins to serve. The transactions after the start of an
    /// epoch carry digests themselves.
    pub(super) fn check_served_tree(&mut self, server: usize, epoch: Epoch) {
        let host = &self.hosts[server];
        if host.foreign.is_some() {
            let what = format!("server {server} serves with the volume of another ensemble");
            return self.checker.record_violation("foreign", what);
        }
        if self.clone.is_some_and(|(clone, _)| clone == server) {
            let what = format!("server {server} serves beside its original");
            return self.checker.record_violation("clone", what);
        }
        let Some((restores, process)) = self.separate_restores.as_mut().zip(host.process.as_ref())
        else {
            return;
        };
        let own = (process.last_zxid(), process.replica().tree.digest());
        let first = *restores.epochs.entry(epoch).or_insert(own);
        if own.0 == first.0 && own.1 != first.1 {
            let what = format!("server {server} serves another tree than its peers at {}", own.0);
            self.checker.record_violation("divergence", what);
        }
    }

    /// Checks that each member whose restored tree has lost still has it.
    pub(super) fn check_trees_kept(&self) -> Result<(), Violation> {
        let Some(SeparateRestores { restored, epochs }) = &self.separate_restores else {
            return Ok(());
        };
        let winner = epochs.values().next().map(|(_, digest)| digest);
        for (server, digest) in restored.iter().enumerate().filter(|it| Some(it.1) != winner) {
            let kept = volume::read_tree(&volume::replaced_files(&self.hosts[server].disk));
            if !kept.is_ok_and(|(tree, _)| tree.digest() == *digest) {
                let what = format!("server {server} has not kept the tree of its own backup");
                return Err(Violation::new("kept", what));
            }
        }
        Ok(())
    }

    /// Restarts a server with a foreign volume, once the ensemble has an id and data.
    pub(super) fn mount_foreign(&mut self, server: usize, seed: u64) {
        if self.now_us + STOP_FAULTS_US > self.end_us {
            return;
        }
        if !self.can_tell_foreign(server) {
            let again = Fault::Operator(Action::MountForeign { server, seed });
            return self.queue.schedule(self.now_us + RETRY_US, Event::Fault(server, again));
        }
        let mut other = Simulation::new(&Plan::for_foreign_volume(seed));
        other.run_to_end();
        other.shut_down(0);
        let disk = other.hosts[0].disk.clone();
        self.inject(server, Fault::Kill);
        let (host, data) = (&mut self.hosts[server], data_files(&disk));
        host.foreign = Some(Foreign { own_disk: std::mem::replace(&mut host.disk, disk), data });
        host.is_held_down = false;
        self.start(server);
    }

    /// Restarts a server with its own volume.
    pub(super) fn mount_own(&mut self, server: usize) {
        if let Err(Violation { rule, what }) = self.check_foreign_unchanged() {
            self.checker.record_violation(rule, what);
        }
        if let Some(foreign) = self.hosts[server].foreign.take() {
            self.inject(server, Fault::Kill);
            self.hosts[server].disk = foreign.own_disk;
        }
    }

    pub(super) fn check_foreign_unchanged(&self) -> Result<(), Violation> {
        for (server, host) in self.hosts.iter().enumerate() {
            let Some(Foreign { data: before, .. }) = &host.foreign else { continue };
            let after = data_files(&host.disk);
            let mut paths = before.keys().chain(after.keys());
            if let Some(path) = paths.find(|path| before.get(*path) != after.get(*path)) {
                let what =
                    format!("server {server} has changed {} of another ensemble", name_of(path));
                return Err(Violation::new("foreign", what));
            }
        }
        Ok(())
    }
}
