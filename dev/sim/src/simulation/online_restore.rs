//! Online restores, and the rule `restore`.
//!
//! - A restored tree has the backup's persistent znodes, and no session or ephemeral.
//! - A restore that is reported as done is served, and a canceled one never is.
//! - Once a restore is served, no server goes back to the history before it.

use std::collections::BTreeMap;

use base::Zxid;
use node::{RestoreOutcome, ServerMode};
use wire::Stat;

use super::Simulation;
use crate::process::{Process, volume, znodes};

/// The data and version of each znode outside `/zookeeper`.
type Content = BTreeMap<String, (Vec<u8>, i32)>;

fn content(znodes: BTreeMap<String, (Vec<u8>, Stat)>) -> Content {
    let own = znodes.into_iter().filter(|(path, _)| !path.starts_with("/zookeeper"));
    own.map(|(path, (data, stat))| (path, (data, stat.version))).collect()
}

/// A restore that the operator has requested.
pub(super) struct OnlineRestore {
    /// The server and its process generation.
    process: (usize, u64),
    zxid: Zxid,
    content: Content,
    outcome: Option<RestoreOutcome>,
    is_served: bool,
}

impl Simulation {
    fn pending_restore(&mut self, server: usize) -> Option<&mut OnlineRestore> {
        let process = (server, self.hosts[server].generation);
        self.online_restores.iter_mut().find(|it| it.process == process && it.outcome.is_none())
    }

    /// True if a restore may have reached a disk without a quorum. After a restart, that member
    /// cannot tell it from an acknowledged one.
    pub(super) fn has_interrupted_restore(&self) -> bool {
        let mut outcomes = self.online_restores.iter().map(|it| it.outcome);
        outcomes.any(|it| matches!(it, None | Some(RestoreOutcome::Unknown)))
    }

    /// Requests a restore, unless the admin server would refuse it.
    pub(super) fn restore_online(&mut self, server: usize) {
        use ServerMode::{Following, Leading, Standalone};
        let is_idle = self.pending_restore(server).is_none();
        let host = &mut self.hosts[server];
        let is_ready =
            is_idle && host.paused_until_us.max(host.disk_stalled_until_us) <= self.now_us;
        let accepts =
            |it: &&mut Process| is_ready && matches!(it.mode(), Standalone | Leading | Following);
        // The backup may be of damaged files, and a disk fault may strike the staging.
        if let Some(process) = host.process.as_mut().filter(accepts)
            && let Some(backup) = &host.backup
            && let Ok((tree, _)) = volume::read_tree(backup)
            && let Ok(zxid) = process.restore(backup, self.prng.bits())
        {
            let mut persistent = znodes(&tree);
            persistent.retain(|_, (_, stat)| stat.ephemeral_owner == 0);
            self.trace.line(self.now_us, || format!("server {server} stages a restore at {zxid}"));
            self.online_restores.push(OnlineRestore {
                process: (server, host.generation),
                zxid,
                content: content(persistent),
                outcome: None,
                is_served: false,
            });
            self.flush_server(server);
        }
    }

    pub(super) fn on_restore_ended(&mut self, server: usize, outcome: RestoreOutcome) {
        self.trace.line(self.now_us, || format!("server {server} ends its restore: {outcome:?}"));
        if outcome == RestoreOutcome::Restored {
            self.check_restored_tree(server);
        }
        let Some(restore) = self.pending_restore(server) else { return };
        restore.outcome = Some(outcome);
        let untrue =
            if restore.is_served { RestoreOutcome::Canceled } else { RestoreOutcome::Restored };
        if outcome == untrue {
            let what = format!("server {server} wrongly reports its restore as {outcome:?}");
            self.checker.record_violation("restore", what);
        }
    }

    /// Checks the tree with which a server begins to serve.
    pub(super) fn check_restored_tree(&mut self, server: usize) {
        let Some(process) = &self.hosts[server].process else { return };
        let (last, restores) = (process.last_zxid(), &mut self.online_restores);
        // In an ensemble, the delivery checker finds a leader that lacks a restore.
        if self.hosts.len() == 1 && restores.iter().any(|it| it.is_served && it.zxid > last) {
            let what = format!("the server goes back to {last}, before a restore");
            return self.checker.record_violation("restore", what);
        }
        // The zxid of a failed restore may go to a transaction, or to another restore.
        if restores.iter().all(|it| it.zxid != last) || self.checker.is_logged(last) {
            return;
        }
        let served = content(process.tree());
        let has_sessions = process.replica().tree.sessions().next().is_some();
        let mut is_expected = false;
        for restore in restores.iter_mut().filter(|it| it.zxid == last && it.content == served) {
            restore.is_served = true;
            is_expected |= restore.outcome != Some(RestoreOutcome::Canceled);
        }
        if has_sessions || !is_expected {
            let what = format!("server {server} serves a wrong or canceled restore at {last}");
            self.checker.record_violation("restore", what);
        }
        self.checker.is_restored = true;
        self.checker.deliveries.on_restored(last);
    }

    /// Checks that each restore has ended, or its process has.
    pub(super) fn check_restores_ended(&mut self) {
        if let Some(server) = (0..self.hosts.len()).find(|it| self.pending_restore(*it).is_some()) {
            let what = format!("server {server} has not ended its restore");
            self.checker.record_violation("restore", what);
        }
    }
}
