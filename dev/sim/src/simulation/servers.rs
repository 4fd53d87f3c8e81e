//! Starts and stops the servers, and schedules the steps of their threads.

use base::Zxid;
use storage::Error;

use super::scripted::Notice;
use super::{Event, Simulation, Step};
use crate::model::network::{End, LinkId};
use crate::process::Process;

/// Interval between fsyncs of the durability watermark, in microseconds.
const WATERMARK_INTERVAL_US: u64 = 300_000;

impl Simulation {
    /// Starts a server, unless it runs or the operator keeps it stopped.
    pub(super) fn start(&mut self, server: usize) {
        let host = &self.hosts[server];
        if host.process.is_some()
            || host.is_held_down
            || host.is_spare
            || !self.provide_list(server)
        {
            return;
        }
        self.boot(server);
    }

    pub(super) fn boot(&mut self, server: usize) {
        let now = self.now(server);
        let host = &mut self.hosts[server];
        match Process::start(&host.disk, now, &mut self.prng, host.topology.as_ref(), self.profile)
        {
            Ok(process) => {
                host.generation += 1;
                host.scheduled = [false; Step::COUNT];
                let last = process.last_zxid();
                if last < host.durable {
                    host.files.lost = host.durable;
                }
                host.durable = last;
                host.files.recovered = last;
                host.files.serving_since_us = host.topology.is_none().then_some(self.now_us);
                host.process = Some(process);
                host.lists = host.stored().cloned();
                let own = host.stored().and_then(|lists| lists.line(server));
                host.ports = own.map_or(host.ports, |member| member.ports);
                self.trace.line(self.now_us, || format!("server {server} starts at {last}"));
                let seen = self.newest_seen_zxid();
                self.checker.on_start(last, seen, self.now_us);
                if self.hosts.len() == 1 {
                    self.check_restored_tree(server);
                }
                self.check_has_database(server);
                self.check_started_membership(server);
                self.schedule_step(server, Step::Tick, 1000);
                self.schedule_step(server, Step::SyncWatermark, WATERMARK_INTERVAL_US);
                self.resend_votes(server);
                self.flush_server(server);
            }
            Err(error) => self.on_start_failed(server, &error),
        }
    }

    /// The newest zxid that any client has seen.
    fn newest_seen_zxid(&self) -> Zxid {
        let seen = self.clients.iter().map(|client| client.user.zxid());
        seen.max().unwrap_or(Zxid::ZERO)
    }

    fn on_start_failed(&mut self, server: usize, error: &Error) {
        self.trace.line(self.now_us, || format!("server {server} failed to start: {error}"));
        let why = match error {
            Error::Refused(finding) => finding.case.label().to_owned(),
            other => other.to_string(),
        };
        self.notice(server, Notice::Refuses(why));
        let disk = &self.hosts[server].disk;
        match error {
            // The disk failed during startup, so retry.
            Error::Io { .. } => {
                disk.kill();
                self.queue.schedule(self.now_us + 500_000, Event::Start(server));
            }
            // Simulate an operator who repairs the damaged files from a copy.
            Error::Refused(_) if disk.is_damaged() => {
                disk.repair();
                self.queue.schedule(self.now_us + 500_000, Event::Start(server));
            }
            refused => self.checker.record_violation("start", refused.to_string()),
        }
    }

    /// Removes the process, breaks its connections, and schedules a restart.
    pub(super) fn stop(&mut self, server: usize) {
        self.notice(server, Notice::Exits);
        let host = &mut self.hosts[server];
        (host.process, host.lists, host.led_epoch) = (None, None, None);
        host.generation += 1;
        (host.files.serving_since_us, host.files.has_disk_fault) = (None, false);
        (host.paused_until_us, host.is_excluded) = (0, false);
        host.deferred.clear();
        for (link, client) in self.network.cut_all(server) {
            let at_us = self.now_us + 30 + self.prng.below(2000);
            self.queue.schedule(at_us, Event::Broken { link, client, to: End::Client });
        }
        self.leave_peers(server);
        let at_us = self.now_us + 100_000 + self.prng.below(5_000_000);
        self.queue.schedule(at_us, Event::Start(server));
    }

    pub(super) fn schedule_step(&mut self, server: usize, step: Step, in_us: u64) {
        let host = &mut self.hosts[server];
        if !std::mem::replace(&mut host.scheduled[step as usize], true) {
            self.queue.schedule(self.now_us + in_us, Event::Server(server, host.generation, step));
        }
    }

    pub(super) fn server_step(&mut self, server: usize, step: Step) {
        let now = self.now(server);
        let host = &mut self.hosts[server];
        host.scheduled[step as usize] = false;
        let Some(process) = &mut host.process else { return };
        let mut done = Ok(());
        match step {
            Step::Core => process.step_core(now),
            Step::Apply => process.apply(now),
            Step::Exit => return self.shut_down(server),
            Step::Tick => process.tick(now),
            Step::Write if host.power_cut_before_epoch && process.is_saving_epoch_next() => {
                host.power_cut_before_epoch = false;
                return self.cut_power(server);
            }
            Step::Write => {
                let awaited_replacement = process.worker.awaits_replacement();
                done = process.write();
                if awaited_replacement && !process.worker.awaits_replacement() {
                    // The damaged files were replaced, so the disk counts as intact again.
                    host.disk.repair();
                }
            }
            Step::Fsync => done = process.fsync(now),
            Step::SyncWatermark => done = process.do_idle_work(now),
            Step::Snapshot => match process.write_snapshot() {
                Ok(Some(file)) => {
                    let members = host.lists.as_ref().map(|lists| &lists.committed);
                    self.checker.on_snapshot(&host.disk, &file, host.is_stale, members);
                }
                Ok(None) => {}
                Err(error) => self.trace.line(self.now_us, || format!("snapshot failed: {error}")),
            },
        }
        self.record_saved_membership(server);
        if step == Step::Write {
            self.check_stored_id(server);
        }
        let host = &mut self.hosts[server];
        if step == Step::Write && done.is_ok() && std::mem::take(&mut host.power_cut_before_fsync) {
            return self.cut_power(server);
        }
        if step == Step::Write && host.process.as_ref().is_some_and(|it| it.worker.has_unsynced()) {
            let extra_us = host.fsync_delay_us(self.now_us);
            let stall_us = host.disk_stalled_until_us.saturating_sub(self.now_us);
            let sync_us = 80 + self.prng.below(400) + extra_us + stall_us;
            self.schedule_step(server, Step::Fsync, sync_us);
        }
        if step == Step::Tick {
            self.check_silence(server);
            self.schedule_step(server, Step::Tick, 50_000);
        }
        if step == Step::SyncWatermark {
            self.schedule_step(server, Step::SyncWatermark, WATERMARK_INTERVAL_US);
        }
        if let Err(error) = done {
            self.trace.line(self.now_us, || format!("server {server} exits: {error}"));
            self.hosts[server].disk.kill();
            return self.stop(server);
        }
        self.record_durable(server);
        if step == Step::Apply {
            self.check_committed(server);
        }
        self.flush_server(server);
        self.resume_reading(server);
    }

    /// Executes the server's effects, sends its output, closes finished connections, and schedules
    /// its next steps.
    pub(super) fn flush_server(&mut self, server: usize) {
        self.run_effects(server);
        self.update_waits(server);
        let now = self.now(server);
        let Some(process) = &mut self.hosts[server].process else { return };
        let mut sends = Vec::new();
        let mut ended = Vec::new();
        process.serve_clients(now);
        let has_fallen_back = process.serves_beyond_lease();
        for (conn, connection) in &mut process.shell.connections {
            let state = &connection.state;
            let has_output = !connection.outbox.bytes.is_empty() && !connection.outbox.is_blocked;
            if has_output && state.may_send(|| now.mono_ms) {
                // The output of a closing connection may stem from a fallback that has just ended.
                let is_excused = (has_fallen_back || connection.outbox.is_closing)
                    && self.lag.excuses_fallback(self.now_us);
                if !is_excused && state.lease_until_ms().is_some() {
                    let result = self.checker.leases.on_answer(state, now.mono_ms, self.now_us);
                    self.checker.record_result(server, result);
                }
                sends.push((LinkId(conn.0), std::mem::take(&mut connection.outbox.bytes)));
            }
            if connection.outbox.is_closing {
                ended.push((*conn, LinkId(conn.0)));
            }
        }
        ended.iter().for_each(|(conn, _)| process.close(*conn));
        let (needs_step, writes) = (process.has_input(), process.can_write());
        let (snapshots, is_op_next) = (process.has_snapshot(), writes && process.is_op_next());
        for (link, bytes) in sends {
            if let Some(client) = self.owner(link) {
                self.send(link, client, End::Client, bytes);
            }
        }
        for (_, link) in ended {
            if let Some(client) = self.owner(link) {
                self.close_gracefully(link, client, End::Client);
            }
        }
        if needs_step {
            let in_us = self.prng.below(100);
            self.schedule_step(server, Step::Core, in_us);
            let in_us = self.prng.below(100);
            self.schedule_step(server, Step::Apply, in_us);
        }
        if writes {
            let host = &self.hosts[server];
            let stall_us = host.disk_stalled_until_us.saturating_sub(self.now_us);
            let extra_us = if is_op_next { host.fsync_delay_us(self.now_us) } else { 0 };
            let in_us = self.prng.below(50) + stall_us + extra_us;
            self.schedule_step(server, Step::Write, in_us);
        }
        if snapshots {
            let in_us = self.prng.below(2_000_000);
            self.schedule_step(server, Step::Snapshot, in_us);
        }
    }
}
