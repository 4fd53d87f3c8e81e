//! Clean-up jobs and restart loops, and what they rely on.
//!
//! - The newest three logs and snapshots always hold everything (rule `cleanup`).
//! - After a start, the newest snapshot holds all that was written before it. A clean stop waits
//!   for that snapshot (rule `backup`).
//! - No member reports lost writes, unless a disk was wiped, damaged or restored, or an empty
//!   voter has decided an election (rule `alarm`).

use base::Zxid;
use storage::{FakeDisk, FileName};

use super::{Event, Simulation};
use crate::checkers::Violation;
use crate::plan::fault::Fault;
use crate::process::Process;
use crate::process::volume::{self, name_of};

/// The time within which a serving server writes the snapshot of its start, in microseconds.
const START_SNAPSHOT_US: u64 = 5_000_000;

/// What the checks of a host's files must know about its current process.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct FileState {
    /// The zxid that the snapshot of this start must reach.
    pub(super) recovered: Zxid,
    /// When the server began to serve in its current role.
    pub(super) serving_since_us: Option<u64>,
    /// True once the server has served with these files.
    pub(super) has_served: bool,
    /// True if a disk call may have failed, which excuses a missing snapshot.
    pub(super) has_disk_fault: bool,
    /// True from the start on a short copy until the leader's snapshot has replaced it.
    pub(super) is_short: bool,
    /// The durable end of the log before a start that found less. Its ACK may still be in flight.
    pub(super) lost: Zxid,
}

/// The last zxid and the digest of the tree in these files.
fn recover(disk: &FakeDisk) -> Result<(Zxid, u64), String> {
    let (tree, _) = volume::read_tree(disk).map_err(|error| error.to_string())?;
    Ok((tree.last_zxid(), tree.digest()))
}

impl Simulation {
    /// Runs the job on a host, whether its server runs or not.
    pub(super) fn clean_up(&mut self, server: usize) {
        let disk = &self.hosts[server].disk;
        let (before, removed) = (volume::copy(disk), volume::clean_up(disk, 3));
        let names: Vec<&str> = removed.iter().map(|path| name_of(path)).collect();
        if names.is_empty() {
            return;
        }
        self.trace.line(self.now_us, || format!("  server {server} loses {}", names.join(" ")));
        // Recovery from a damaged snapshot needs older files, as it does in Java.
        if disk.is_damaged() {
            return;
        }
        if let (Ok(before), after) = (recover(&before), recover(disk))
            && after != Ok(before)
        {
            let what =
                format!("server {server} had {before:?}, and has {after:?} without {names:?}");
            self.checker.record_violation("cleanup", what);
        }
    }

    /// Checks that a member starts without a database only if a fault has taken its data. The
    /// leader's snapshot would otherwise hide the loss. Operators remove data in scripts and
    /// restores.
    pub(super) fn check_has_database(&mut self, server: usize) {
        let host = &self.hosts[server];
        let has_cause = host.disk.is_damaged() || host.files.is_short;
        let is_operated = self.notices.is_some() || self.checker.is_restored;
        if host.process.as_ref().is_some_and(|it| it.worker.awaits_replacement())
            && !(has_cause || is_operated)
        {
            self.checker.record_violation("start", format!("server {server} has lost its data"));
        }
    }

    /// Notes whether a leader was elected by members without data. It records a fork before it
    /// serves, so the alarm can also follow an epoch in which it never does.
    pub(super) fn record_empty_voters(&mut self, server: usize) {
        let process = self.hosts[server].process.as_ref();
        self.has_needed_empty_voter |= process.is_some_and(Process::may_lack_writes);
    }

    /// True if writes may have been lost, as far as the servers can tell.
    pub(super) fn is_alarm_expected(&self) -> bool {
        let has_restore = self.checker.is_restored || self.has_interrupted_restore();
        self.loses_data || has_restore || self.has_needed_empty_voter
    }

    /// Checks that no member with an intact disk makes `rookeeper status` report lost writes. That
    /// alarm outlasts restarts, so one look at the end finds it.
    pub(super) fn check_no_alarm(&self) -> Result<(), Violation> {
        if self.is_alarm_expected() {
            return Ok(());
        }

        for (server, host) in self.hosts.iter().enumerate() {
            // Such a member takes an ordinary uncommitted tail for more than can be in flight.
            if host.topology.as_ref().is_some_and(|it| it.has_short_tails) {
                continue;
            }

            let kept = host.process.as_ref().and_then(|it| *it.shell.shared.kept_history.lock());
            if let Some(after) = kept.and_then(|it| it.lost_after) {
                let what = format!("server {server} reports lost writes after {after}");
                return Err(Violation::new("alarm", what));
            }
        }
        Ok(())
    }

    /// Stops a server, and starts it sooner than other faults do.
    pub(super) fn restart(&mut self, server: usize, down_us: u64, is_killed: bool) {
        self.inject(server, if is_killed { Fault::Kill } else { Fault::Stop });
        self.queue.schedule(self.now_us + down_us, Event::Start(server));
    }

    /// Checks the snapshot of a start: after a clean stop, or once the server has had time for it.
    pub(super) fn check_start_snapshot(&mut self, server: usize, has_stopped: bool) {
        let host = &self.hosts[server];
        let FileState { recovered, serving_since_us, has_disk_fault, .. } = host.files;
        let is_due = |since_us| has_stopped || since_us + START_SNAPSHOT_US < self.now_us;
        if !serving_since_us.is_some_and(is_due) || has_disk_fault || !host.disk.is_healthy() {
            return;
        }
        let paths = host.disk.paths();
        let names = paths.iter().filter_map(|path| FileName::parse(name_of(path)));
        let snapshots = names.filter(|name| matches!(name, FileName::Snapshot(..)));
        let newest = snapshots.map(FileName::zxid).max().unwrap_or(Zxid::ZERO);
        if newest < recovered {
            let what = format!(
                "server {server} started at {recovered}, but its newest snapshot is {newest}"
            );
            self.checker.record_violation("backup", what);
        }
    }
}
