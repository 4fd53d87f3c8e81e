//! What an operator does to an ensemble: backup, restore, wipe, and the return of stale members.
//!
//! A restore or wipe of a majority forks the history on purpose. The checkers then start over with
//! the restored quorum's history, and a stale member must adopt it or stay out.

use super::{Event, Simulation};
use crate::checkers::online::OnlineChecker;
use crate::model::ms;
use crate::plan::RETURN_US_MAX;
use crate::plan::fault::{Action, Fault};
use crate::process::open_directory;
use crate::process::volume::copy;
use crate::workload::client::Client;

/// The shortest time until the stale members return. By then the restored members have a leader.
const RETURN_US_MIN: u64 = 9_000_000;

impl Simulation {
    pub(super) fn operate(&mut self, server: usize, action: Action) {
        match action {
            Action::Backup => {
                self.hosts.iter_mut().for_each(|host| host.backup = Some(copy(&host.disk)));
            }
            Action::Restore => self.restore(server),
            Action::RestoreOnline => self.restore_online(server),
            Action::ReturnStale => {
                for server in 0..self.hosts.len() {
                    self.hosts[server].is_held_down = false;
                    self.queue
                        .schedule(self.now_us + self.prng.below(500_000), Event::Start(server));
                }
            }
            Action::Resync => (0..self.hosts.len()).for_each(|server| self.resync(server)),
            Action::Reconfigure(change) => self.prepare_change(change),
            Action::Grow { server, down_us, is_killed } => self.grow(server, down_us, is_killed),
            Action::CleanUp => (0..self.hosts.len()).for_each(|server| self.clean_up(server)),
            Action::Restart { server, down_us, is_killed } => {
                for server in server.map_or(0..self.hosts.len(), |it| it..it + 1) {
                    self.restart(server, down_us, is_killed);
                }
            }
            Action::CopyLive { seed, is_started } => self.begin_live_copy(server, seed, is_started),
            Action::BackupOne { server } => {
                self.hosts[server].backup = Some(copy(&self.hosts[server].disk));
            }
            Action::RestoreEach => self.restore_each(),
            Action::HoldDown { server } => {
                self.inject(server, Fault::Kill);
                self.hosts[server].is_held_down = true;
            }
            Action::MountForeign { server, seed } => self.mount_foreign(server, seed),
            Action::RemoveId { server } => self.remove_id(server),
            Action::StartClone { server } => self.start_clone(server),
            Action::StopClone => self.stop_clone(),
            Action::MountOwn { server } => self.mount_own(server),
        }
    }

    /// Restores a majority of the voters. `first` selects which ones.
    fn restore(&mut self, first: usize) {
        let voters = self.initial_members.voters().count();
        for server in 0..self.hosts.len() {
            self.inject(server, Fault::Kill);
            let host = &mut self.hosts[server];
            (host.power_cut_before_fsync, host.power_cut_before_epoch) = (false, false);
            host.disk.kill();
            host.is_stale = host.is_observer(server) || (server + first) % voters > voters / 2;
            host.is_held_down = host.is_stale;
            if !host.is_stale {
                host.disk = host.backup.take().unwrap_or_default();
            }
        }
        self.begin_new_history();
        let at_us = self.now_us + RETURN_US_MIN + self.prng.below(RETURN_US_MAX - RETURN_US_MIN);
        self.queue.schedule(at_us, Event::Fault(first, Fault::Operator(Action::ReturnStale)));
    }

    /// Replaces the clients and the online checkers, after a restore.
    pub(super) fn begin_new_history(&mut self) {
        // Servers refuse the old clients, which have seen newer zxids.
        let (servers, now_ms) = (self.hosts.len(), ms(self.now_us));
        for number in 0..self.clients.len() {
            let client = Client::new(number, servers, self.prng.bits(), now_ms);
            self.clients[number].user = Box::new(client);
            self.queue.schedule(self.now_us + 1000, Event::Timer(number));
        }
        let old = std::mem::replace(&mut self.checker, OnlineChecker::after_restore(servers));
        self.checker.ids = old.ids;
        self.checker.ids.restart();
    }

    fn resync(&mut self, server: usize) {
        if !self.hosts[server].is_kept_out() {
            return;
        }
        self.inject(server, Fault::Kill);
        let host = &mut self.hosts[server];
        host.is_stale = false;
        if let Err(error) = open_directory(&host.disk).and_then(|it| it.archive_data()) {
            self.checker.record_violation("start", error.to_string());
        }
    }

    /// Only a stale member may differ from its leader, resync or be kept out.
    pub(super) fn check_may_diverge(&mut self, server: usize, what: &str) {
        if !self.hosts[server].is_stale {
            self.checker.record_violation("agreement", format!("server {server} {what}"));
        }
    }
}
