//! What goes wrong.

use base::Prng;
use node::News;
use node::zab::Input as Fact;
use storage::Fault as DiskFault;

use super::site::Site;
use super::{Event, Step, World};
use crate::conduct::Milestone;
use crate::fault::{Ambush, Fault};
use crate::network::End;
use crate::process::Process;
use crate::shape::Shape;

impl World {
    pub(super) fn meet(&mut self, server: usize, fault: Fault) {
        self.trace.line(self.now_us, || format!("FAULT at server {server}: {fault}"));
        // Of two servers that lose what they knew each may be the only one who knew it.
        let are_honest = self.sites.iter().all(|site| site.disk.is_honest());
        let site = &mut self.sites[server];
        match fault {
            Fault::Kill => {
                if site.process.is_some() {
                    site.disk.kill();
                    self.stop(server);
                }
            }
            Fault::PowerCut => self.cut_power(server),
            Fault::PowerCutInSync => site.cuts_in_sync = true,
            Fault::PowerCutBeforeEpoch => site.cuts_before_epoch = true,
            Fault::Leave { client } => {
                if self.clients[client].asleep_until_us <= self.now_us {
                    self.clients[client].user.leave(self.now_us);
                    self.attend(client);
                }
            }
            Fault::BitRot | Fault::Lie(_) if !are_honest => {}
            Fault::BitRot => {
                site.settle();
                site.disk.rot(&mut self.prng);
                self.cut_power(server);
            }
            Fault::Lie(lie) => site.disk.lie(lie),
            Fault::Io { after } => site.disk.fail(after, DiskFault::Io),
            Fault::Full { after } => site.disk.fail(after, DiskFault::Full),
            Fault::Torn { after } => site.disk.fail(after, DiskFault::Torn),
            Fault::SlowDisk { by_us } => site.slow_disk = (by_us, self.now_us + 3_000_000),
            Fault::DiskStands { for_us } => {
                site.disk_stands_until_us = site.disk_stands_until_us.max(self.now_us + for_us);
            }
            Fault::Cut { client } => {
                for link in self.clients[client].user.links() {
                    self.cut(link, client, &[End::Client, End::Server]);
                }
            }
            Fault::HalfOpen { client } => {
                for link in self.clients[client].user.links() {
                    self.cut(link, client, &[]);
                }
            }
            Fault::SlowLink { client, by_us } => {
                self.network.slow_down(client, by_us, self.now_us + 3_000_000);
            }
            Fault::Isolation { client, for_us } => {
                self.network.isolate(client, self.now_us + for_us);
                self.clients[client].user.fall_silent();
            }
            Fault::Pause { client, for_us } => {
                let until_us = self.now_us + for_us;
                let seat = &mut self.clients[client];
                seat.asleep_until_us = seat.asleep_until_us.max(until_us);
                seat.user.fall_asleep(seat.asleep_until_us);
                seat.user.fall_silent();
                self.agenda.plan(until_us, Event::Wake(client));
            }
            Fault::Absence { client, for_us } => {
                self.meet(server, Fault::Pause { client, for_us });
                self.meet(server, Fault::Cut { client });
            }
            Fault::ClockJump { by_ms } => site.wall_offset_ms += by_ms,
            between => self.meet_between(server, between),
        }
    }

    /// What goes wrong between servers.
    fn meet_between(&mut self, server: usize, fault: Fault) {
        match fault {
            Fault::Partition { shape, for_us } => {
                self.peers.part(server, shape, self.now_us + for_us)
            }
            Fault::SlowPeer { by_us } => {
                let until_us = self.now_us + 3_000_000;
                self.peers.slow_down(server, by_us, until_us);
                self.witness.delays.push((by_us, until_us));
            }
            Fault::Rolling(blow) => {
                let pause_us = Fault::BETWEEN_US_MAX / self.sites.len() as u64;
                let mut at_us = self.now_us;
                for server in 0..self.sites.len() {
                    self.agenda.plan(at_us, Event::Fault(server, *blow));
                    at_us += pause_us;
                }
            }
            Fault::Standstill { for_us } => {
                let (site, until_us) = (&mut self.sites[server], self.now_us + for_us);
                site.stands_until_us = until_us.max(site.stands_until_us);
                self.agenda.plan(until_us, Event::Resume(server));
            }
            Fault::Ambush(ambush) => {
                self.ambushes.push((ambush, self.now_us + Ambush::PATIENCE_US))
            }
            Fault::Reset => self.reset_peers(server),
            Fault::UnnoticedReset { for_us } => {
                let leads = |site: &Site| site.process.is_some() && site.led.is_some();
                let leader = self.sites.iter().position(leads).unwrap_or(server);
                self.peers.part(leader, Shape::Deaf, self.now_us + for_us);
                self.reset_peers(leader);
                // Until there is a successor: else all would gather at the one server that serves.
                for client in 0..self.clients.len() {
                    self.meet(leader, Fault::Pause { client, for_us: 300_000 });
                }
            }
            Fault::Stop => self.dismiss(server),
            Fault::Operator(action) => self.operate(server, action),
            Fault::Blackout => (0..self.sites.len()).for_each(|server| self.cut_power(server)),
            other => unreachable!("{other} happens to one server"),
        }
    }

    /// A word has arrived that an ambush may wait for: that strikes before, while or just after something is done about it.
    pub(super) fn spring_ambush(&mut self, word: Milestone, speaker: usize, hearer: usize) {
        self.ambushes.retain(|(_, until_us)| self.now_us < *until_us);
        if let Some(place) = self.ambushes.iter().position(|(ambush, _)| ambush.at == word) {
            let (ambush, _) = self.ambushes.remove(place);
            let struck = if ambush.strikes_speaker { speaker } else { hearer };
            self.agenda
                .plan(self.now_us + self.prng.below(500), Event::Fault(struck, *ambush.blow));
        }
    }

    /// The process is told to end. One that stands still, or whose disk does, hears of it later. If there are other voters it takes its
    /// leave of them first.
    fn dismiss(&mut self, server: usize) {
        let site = &mut self.sites[server];
        let stands_until_us = site.stands_until_us.max(site.disk_stands_until_us);
        if stands_until_us > self.now_us {
            return self.agenda.plan(stands_until_us, Event::Fault(server, Fault::Stop));
        }
        match &mut site.process {
            Some(process) if site.place.as_ref().is_some_and(|place| place.voters > 1) => {
                process.hear(News::Agreement(Fact::Dismissed));
                self.after_server(server);
            }
            _ => self.end(server),
        }
    }

    /// The others are to do without the process from now on. What is on its way to the log is written before it ends.
    pub(super) fn end(&mut self, server: usize) {
        self.leave_peers(server);
        while self.sites[server].process.as_ref().is_some_and(Process::is_busy) {
            self.server_step(server, Step::Sync);
            self.server_step(server, Step::Think);
            if self.sites[server].process.as_ref().is_some_and(Process::may_write) {
                self.server_step(server, Step::Write);
            }
            self.server_step(server, Step::Apply);
        }
        // Its disk may have ended it, or the power that was to go then.
        if self.sites[server].process.is_some() {
            self.sites[server].settle();
            self.sites[server].disk.kill();
            self.stop(server);
        }
    }

    pub(super) fn cut_power(&mut self, server: usize) {
        let site = &mut self.sites[server];
        if site.disk.is_damaged() {
            site.settle();
        }
        if site.process.is_some() {
            let mut prng = Prng::new(self.prng.bits());
            let is_harsh = self.prng.one_in(3);
            site.disk.power_cut((!is_harsh).then_some(&mut prng));
            self.trace.line(self.now_us, || format!("server {server} ends: power is cut"));
            self.stop(server);
        }
    }
}

impl Site {
    /// Damage to what was written last is told from a write that was cut short only once it is durable how
    /// much is durable: that much luck a server needs.
    fn settle(&mut self) {
        // If the disk fails now, the power cut comes to the same.
        let _ = self.process.as_mut().map(Process::settle);
    }
}
