//! Applies the faults that make requests wait, and models the sockets of clients that do not read.

use super::{ClientSlot, Simulation};
use crate::model::network::LinkId;
use crate::process::waits::Wait;

/// What the kernel accepts for a client whose process is paused.
const SOCKET_BYTES: usize = 128 << 10;

impl Simulation {
    pub(super) fn begin_wait(&mut self, server: usize, wait: Wait, for_us: u64) {
        self.profile.has_waits = true;

        let until_us = self.now_us + for_us;
        if let Wait::DeafClient { client } = wait {
            let slot = &mut self.clients[client];
            slot.deaf_until_us = slot.deaf_until_us.max(until_us);
        } else {
            self.hosts[server].waits.push((wait, until_us));
        }
    }

    /// Tells a server which waits are in force, and which of its sockets take no output. Each tick
    /// does this, so a wait needs no event for its end.
    pub(super) fn update_waits(&mut self, server: usize) {
        let now_ms = self.now(server).mono_ms;
        let host = &mut self.hosts[server];
        let Some(process) = host.process.as_mut().filter(|_| self.profile.has_waits) else {
            return;
        };

        host.waits.retain(|(_, until_us)| self.now_us < *until_us);
        process.set_waits(host.waits.iter().map(|(wait, _)| *wait));

        for (conn, connection) in &mut process.shell.connections {
            let owner = self.clients.iter().find(|client| client.user.has_link(LinkId(conn.0)));
            let Some(owner) = owner else { continue };
            let outbox = &mut connection.outbox;
            let is_blocked = owner.takes_no_output(self.now_us);
            if outbox.is_blocked && !is_blocked && !outbox.bytes.is_empty() {
                // As in the server, a client that reads again shows that it is alive.
                connection.state.touch(now_ms);
            }
            outbox.is_blocked = is_blocked;
        }
    }

    pub(super) fn check_silence(&mut self, server: usize) {
        let now_ms = self.now(server).mono_ms;
        let Some(checker) = &mut self.checker.silence else { return };
        let Some(process) = &self.hosts[server].process else { return };

        for connection in process.shell.connections.values() {
            let idle_us = now_ms.abs_diff(connection.arrived_ms) * 1000;
            checker.on_activity(connection.state.session(), self.now_us.saturating_sub(idle_us));
        }
        let result = checker.check(&process.replica().tree, self.now_us);
        self.checker.record_result(server, result);
    }
}

impl ClientSlot {
    pub(super) fn takes_no_output(&self, now_us: u64) -> bool {
        now_us < self.deaf_until_us || self.unread_bytes > SOCKET_BYTES
    }
}
