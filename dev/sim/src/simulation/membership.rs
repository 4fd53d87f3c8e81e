//! Follows each server's membership in memory and on disk, for the network, the checkers and the
//! triggered faults.

use base::Zxid;
use node::ServerMode;
use node::zab::Membership;

use super::{Event, Simulation};
use crate::checkers::Violation;
use crate::history::operation::CONFIG_PATH;
use crate::model::members::MemberList;
use crate::plan::change::ReconfigStep;
use crate::process::Lists;

/// `syncLimit` by the fastest clock, in microseconds.
const SAVE_WAIT_US: u64 = 2_990_000;

impl Simulation {
    /// Handles a change in a server's core. A server that is no longer listed keeps its ports.
    pub(super) fn on_membership_changed(&mut self, server: usize, membership: Membership) {
        let (host, new) = (&mut self.hosts[server], Lists::of(&membership));
        let (Some(process), Some(old)) = (&mut host.process, host.lists.replace(new.clone()))
        else {
            return;
        };
        process.membership = Some(membership);
        host.ports = new.committed.members.get(&server).map_or(host.ports, |it| it.ports);
        self.trace.line(self.now_us, || format!("server {server} has {new}"));
        let Some(checker) = &mut self.checker.membership else {
            let what = format!("server {server} takes {new} although reconfig is disabled");
            return self.checker.record_violation("configuration", what);
        };
        let result = checker.on_changed(server, &old, &new);
        self.checker.record_result(server, result);
        self.fire_on_change(
            server,
            (&old, &new),
            ReconfigStep::Activated,
            ReconfigStep::PendingSeen,
        );
    }

    /// Checks the membership that a server has read from its files.
    pub(super) fn check_started_membership(&mut self, server: usize) {
        if let (Some(checker), Some(lists)) =
            (&mut self.checker.membership, &self.hosts[server].lists)
        {
            let result = checker.on_started(server, lists);
            self.checker.record_result(server, result);
        }
    }

    /// Keeps the membership that a server has saved on its host, where it outlives the process.
    pub(super) fn record_saved_membership(&mut self, server: usize) {
        let host = &mut self.hosts[server];
        let saved = host.process.as_mut().and_then(|it| it.shell.saved_membership.take());
        let (Some(saved), Some(topology)) = (saved, &mut host.topology) else { return };
        let new = Lists::of(&saved);
        let old = std::mem::replace(&mut topology.lists, new.clone());
        self.trace.line(self.now_us, || format!("  server {server} saves {new}"));
        if let Some(checker) = &mut self.checker.membership {
            checker.on_saved(server, &new);
        }
        let steps = (ReconfigStep::ActivationSaved, ReconfigStep::PendingSaved);
        self.fire_on_change(server, (&old, &new), steps.0, steps.1);
    }

    fn fire_on_change(
        &mut self,
        server: usize,
        (old, new): (&Lists, &Lists),
        if_committed: ReconfigStep,
        if_pending: ReconfigStep,
    ) {
        if old.committed.version != new.committed.version {
            self.fire_reconfig_triggers(server, if_committed);
        } else if new.pending.is_some() {
            self.fire_reconfig_triggers(server, if_pending);
        }
    }

    /// Fires the triggers that wait for this step.
    pub(super) fn fire_reconfig_triggers(&mut self, server: usize, step: ReconfigStep) {
        self.reconfig_triggers.retain(|(it, until_us)| it.strikes > 0 && self.now_us < *until_us);
        for (trigger, _) in self.reconfig_triggers.iter_mut().filter(|(it, _)| it.at == step) {
            if trigger.skips > 0 {
                trigger.skips -= 1;
            } else {
                trigger.strikes -= 1;
                let fault = Event::Fault(server, *trigger.fault);
                self.queue.schedule(self.now_us + trigger.delay_us, fault);
            }
        }
    }

    /// Checks the quorums of a transaction that a server applies, if it has proposed it as the
    /// current leader. A disk may lose the transaction later.
    pub(super) fn check_joint_commit(&mut self, server: usize, zxid: Zxid) {
        let Some(checker) = &self.checker.membership else { return };
        if self.hosts[server].led_epoch == Some(zxid.epoch()) {
            let durable = (0..self.hosts.len()).filter(|it| self.hosts[*it].durable >= zxid);
            let result = checker.on_commit(zxid, &durable.collect::<Vec<_>>());
            self.checker.record_result(server, result);
            self.check_saved_before_applied(server, zxid);
        }
    }

    /// Checks that a leader has stored a change before it applies it, and so before any client is
    /// answered. It need not wait if it loses its role, or for longer than `syncLimit`.
    fn check_saved_before_applied(&mut self, server: usize, zxid: Zxid) {
        let Some(proposed_us) = self.checker.reconfigs_proposed_us.get(&zxid) else { return };
        let host = &self.hosts[server];
        if self.now_us < proposed_us + SAVE_WAIT_US
            && host.process.as_ref().is_some_and(|it| it.mode() == ServerMode::Leading)
            && host.stored().is_some_and(|stored| stored.committed.version < zxid)
        {
            let what = format!("server {server} applies the change {zxid} before it has stored it");
            self.checker.record_violation("stored", what);
        }
    }

    /// Checks that each running server ends with the active configuration in its core, its files
    /// and its tree, and in the role that this gives it.
    pub(super) fn check_memberships_converged(&self) -> Result<(), Violation> {
        let Some(checker) = &self.checker.membership else { return Ok(()) };
        let (active, hosts) = (checker.active(), self.hosts.iter().enumerate());
        let expected = Lists { committed: active.clone(), pending: None };
        for (server, host) in hosts {
            let Some(process) = &host.process else { continue };
            let replica = process.replica();
            let node = replica.tree.node(CONFIG_PATH);
            let published = node.and_then(|node| MemberList::parse(node.data()?));
            let is_observer = active.contains(server) && !active.is_voter(server);
            let has_role = match process.mode() {
                ServerMode::Leading => active.is_voter(server),
                mode => is_observer == (mode == ServerMode::Observing),
            };
            let found = [
                (host.lists.as_ref() == Some(&expected), "membership"),
                (host.stored() == Some(&expected), "files"),
                (published.as_ref() == Some(active), CONFIG_PATH),
                (has_role, "role"),
            ];
            if let Some((_, part)) = found.iter().find(|(matches, _)| !matches) {
                let what = format!("server {server} ends at odds with {active}, in its {part}");
                return Err(Violation::new("convergence", what));
            }
        }
        Ok(())
    }
}
