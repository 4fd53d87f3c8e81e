//! Fault injection: applies each `Fault` to the simulation.

use base::Prng;
use node::PeerInput;
use node::zab::Input as ZabInput;
use storage::{FakeDisk, Fault as DiskFault};

use super::host::Host;
use super::{Event, Simulation, Step};
use crate::model::network::End;
use crate::model::partition::PartitionShape;
use crate::model::sync_step::SyncStep;
use crate::plan::change::ReconfigTrigger;
use crate::plan::fault::{Fault, TriggeredFault};
use crate::process::Process;

impl Simulation {
    /// Injects a fault into this server or, if its host is spare, into the next one in use.
    pub(super) fn inject_into_used_host(&mut self, server: usize, fault: Fault) {
        let mut order = (server..self.hosts.len()).chain(0..server);
        let used = order.find(|server| !self.hosts[*server].is_spare);
        self.inject(used.unwrap_or(server), fault);
    }

    pub(super) fn inject(&mut self, server: usize, fault: Fault) {
        self.trace.line(self.now_us, || format!("FAULT at server {server}: {fault}"));
        // Corrupt only one disk at a time, because two servers may hold the only copies of a
        // transaction.
        let are_disks_intact = self.hosts.iter().all(|host| host.disk.is_healthy());
        let host = &mut self.hosts[server];
        host.files.has_disk_fault |=
            matches!(fault, Fault::Io { .. } | Fault::DiskFull { .. } | Fault::TornWrite { .. });
        match fault {
            Fault::Kill => {
                if host.process.is_some() {
                    host.disk.kill();
                    self.stop(server);
                }
            }
            Fault::PowerCut => self.cut_power(server),
            Fault::PowerCutBeforeFsync => host.power_cut_before_fsync = true,
            Fault::PowerCutBeforeEpoch => host.power_cut_before_epoch = true,
            Fault::CloseSession { client } => {
                if self.clients[client].paused_until_us <= self.now_us {
                    self.clients[client].user.close_session(self.now_us);
                    self.drive_client(client);
                }
            }
            Fault::BitRot | Fault::SilentDiskFault(_) if !are_disks_intact => {}
            Fault::BitRot => {
                host.sync_watermark();
                host.disk.flip_random_bit(&mut self.prng);
                self.cut_power(server);
            }
            Fault::SilentDiskFault(silent_fault) => host.disk.inject_silent_fault(silent_fault),
            Fault::Io { after } => host.disk.fail(after, DiskFault::Io),
            Fault::DiskFull { after } => host.disk.fail(after, DiskFault::Full),
            Fault::TornWrite { after } => host.disk.fail(after, DiskFault::Torn),
            Fault::SlowDisk { by_us } => host.slow_disk = (by_us, self.now_us + 3_000_000),
            Fault::DiskStall { for_us } => {
                host.disk_stalled_until_us = host.disk_stalled_until_us.max(self.now_us + for_us);
            }
            Fault::Disconnect { client } => {
                for link in self.clients[client].user.links() {
                    self.cut(link, client, &[End::Client, End::Server]);
                }
            }
            Fault::HalfOpen { client } => {
                for link in self.clients[client].user.links() {
                    self.cut(link, client, &[]);
                }
            }
            Fault::Abandon { client } => self.abandon_links(client),
            Fault::SlowLink { client, by_us } => {
                self.network.slow_down(client, by_us, self.now_us + 3_000_000);
            }
            Fault::Isolation { client, for_us } => {
                self.network.isolate(client, self.now_us + for_us);
                self.clients[client].user.on_unresponsive();
            }
            Fault::ClientPause { client, for_us } => {
                let until_us = self.now_us + for_us;
                let slot = &mut self.clients[client];
                slot.paused_until_us = slot.paused_until_us.max(until_us);
                slot.user.on_pause(slot.paused_until_us);
                slot.user.on_unresponsive();
                self.queue.schedule(until_us, Event::ResumeClient(client));
            }
            Fault::PauseAndDisconnect { client, for_us } => {
                self.inject(server, Fault::ClientPause { client, for_us });
                self.inject(server, Fault::Disconnect { client });
            }
            Fault::Wait { wait, for_us } => self.begin_wait(server, wait, for_us),
            Fault::ClockJump { by_ms } => host.wall_offset_ms += by_ms,
            ensemble_fault => self.inject_ensemble_fault(server, ensemble_fault),
        }
    }

    /// Injects a fault that applies only to ensembles.
    fn inject_ensemble_fault(&mut self, server: usize, fault: Fault) {
        match fault {
            Fault::Partition { shape, for_us } => {
                self.peers.partition(server, shape, self.now_us + for_us)
            }
            Fault::SlowPeer { by_us } => {
                let until_us = self.now_us + 3_000_000;
                self.peers.slow_down(server, by_us, until_us);
                self.lag.record_delay(until_us + by_us);
                self.checker.delays.push((by_us, until_us));
            }
            Fault::Bandwidth { bytes_per_s, for_us } => {
                self.limit_bandwidth(server, bytes_per_s, for_us)
            }
            Fault::Outage { for_us } => self.peers.start_outage(self.now_us + for_us),
            Fault::BusyCore { for_us } => self.occupy_core(server, for_us),
            Fault::Rolling(each_fault) => {
                let pause_us = Fault::DURATION_US_MAX / self.hosts.len() as u64;
                let mut at_us = self.now_us;
                for server in 0..self.hosts.len() {
                    self.queue.schedule(at_us, Event::Fault(server, *each_fault));
                    at_us += pause_us;
                }
            }
            Fault::ServerPause { for_us } => {
                let (host, until_us) = (&mut self.hosts[server], self.now_us + for_us);
                host.paused_until_us = until_us.max(host.paused_until_us);
                self.queue.schedule(until_us, Event::ResumeServer(server));
            }
            Fault::Triggered(trigger) => {
                self.triggered_faults.push((trigger, self.now_us + TriggeredFault::ARMED_US))
            }
            Fault::AtReconfig(trigger) => {
                self.reconfig_triggers.push((trigger, self.now_us + ReconfigTrigger::ARMED_US));
            }
            Fault::AtLeader(fault) => {
                self.inject(self.newest_leader().map_or(server, |(leader, _)| leader), *fault);
            }
            Fault::Sequence([first, second]) => {
                self.inject(server, *first);
                self.queue.schedule(self.now_us + 400_000, Event::Fault(server, *second));
            }
            Fault::Gray { kind, target, for_us } => {
                self.inject_gray_fault(server, kind, target, for_us)
            }
            Fault::Transfer => self.transfer_leadership(server),
            Fault::Drill(drill) => self.start_drill(drill),
            Fault::Reset => self.reset_peers(server),
            Fault::UnnoticedReset { for_us } => {
                let leads = |host: &Host| host.process.is_some() && host.last_committed.is_some();
                let leader = self.hosts.iter().position(leads).unwrap_or(server);
                self.peers.partition(leader, PartitionShape::NoInbound, self.now_us + for_us);
                self.reset_peers(leader);
                // Pause the clients until there is a new leader, or all would move to the old one,
                // which still serves.
                for client in 0..self.clients.len() {
                    self.inject(leader, Fault::ClientPause { client, for_us: 300_000 });
                }
            }
            Fault::Stop => self.request_shutdown(server),
            Fault::Operator(action) => self.operate(server, action),
            Fault::Wipe => self.wipe(server),
            Fault::Blackout => (0..self.hosts.len()).for_each(|server| self.cut_power(server)),
            other => unreachable!("{other} targets a single server"),
        }
    }

    /// The checkers go on as after any other fault, so no acknowledged write may be lost.
    fn wipe(&mut self, server: usize) {
        let mut hosts = self.hosts.iter().enumerate();
        if !hosts.all(|(it, host)| host.files.has_served || host.is_observer(it)) {
            return;
        }

        self.inject(server, Fault::Kill);
        self.trace.line(self.now_us, || format!("server {server} gets an empty disk"));
        self.hosts[server].disk = FakeDisk::new();
        self.hosts[server].files.has_served = false;
        self.checker.protocol.forget_epochs(server);

        // An early return meets the elections and the packets from before the wipe.
        if self.prng.one_in(2) {
            self.queue.schedule(self.now_us + self.prng.below(200_000), Event::Start(server));
        }
    }

    /// Fires a trigger that waits for this packet. The fault lands just before, while or just after
    /// the receiver handles it.
    pub(super) fn fire_trigger(&mut self, sync_step: SyncStep, sender: usize, receiver: usize) {
        self.triggered_faults.retain(|(_, until_us)| self.now_us < *until_us);
        if let Some(entry) =
            self.triggered_faults.iter().position(|(trigger, _)| trigger.at == sync_step)
        {
            let (trigger, _) = self.triggered_faults.remove(entry);
            let target = if trigger.targets_sender { sender } else { receiver };
            self.queue
                .schedule(self.now_us + self.prng.below(500), Event::Fault(target, *trigger.fault));
        }
    }

    /// Requests a graceful shutdown, which is deferred during a pause or a disk stall. If there are
    /// other voters, the server leaves the ensemble first.
    fn request_shutdown(&mut self, server: usize) {
        let host = &mut self.hosts[server];
        let blocked_until_us = host.paused_until_us.max(host.disk_stalled_until_us);
        if blocked_until_us > self.now_us {
            return self.queue.schedule(blocked_until_us, Event::Fault(server, Fault::Stop));
        }
        let voters = host.lists.as_ref().map_or(1, |lists| lists.committed.voters().count());
        match &mut host.process {
            Some(process) if voters > 1 => {
                process.push_input(PeerInput::Zab(ZabInput::Shutdown));
                self.flush_server(server);
            }
            _ => self.shut_down(server),
        }
    }

    /// Disconnects the process from its peers, finishes its pending log writes, and stops it.
    pub(super) fn shut_down(&mut self, server: usize) {
        self.leave_peers(server);
        while self.hosts[server].process.as_ref().is_some_and(Process::is_busy) {
            self.server_step(server, Step::Fsync);
            self.server_step(server, Step::Core);
            if self.hosts[server].process.as_ref().is_some_and(Process::can_write) {
                self.server_step(server, Step::Write);
            }
            self.server_step(server, Step::Apply);
        }
        // A disk error or an armed power cut may have stopped it already.
        if self.hosts[server].process.is_some() {
            // An error only leaves more work for recovery.
            let _ = self.hosts[server].process.as_mut().map(Process::stop_disk);
            self.check_start_snapshot(server, true);
            self.hosts[server].disk.kill();
            self.stop(server);
        }
    }

    pub(super) fn cut_power(&mut self, server: usize) {
        let host = &mut self.hosts[server];
        if host.disk.is_damaged() {
            host.sync_watermark();
        }
        if host.process.is_some() {
            let mut prng = Prng::new(self.prng.bits());
            let loses_all_unsynced = self.prng.one_in(3);
            host.disk.power_cut((!loses_all_unsynced).then_some(&mut prng));
            self.trace.line(self.now_us, || format!("server {server} exits: power is cut"));
            self.stop(server);
        }
    }
}

impl Host {
    /// Fsyncs the watermark before corruption is injected. Without it, recovery cannot distinguish
    /// a corrupt log tail from a torn write.
    fn sync_watermark(&mut self) {
        // An error is harmless, because the process is about to stop.
        let _ = self.process.as_mut().map(|process| process.worker.sync_watermark());
    }
}
