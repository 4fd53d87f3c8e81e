//! Starts a light request at once, and bulk requests in fair order, while their window has room.
//! While memory is low, inputs first pass its guard.

use base::mutant;
use tree::{ConnId, Tree};
use wire::path;

use super::{Context, ServerCore};
use crate::client::{ClientInput, Decision};
use crate::fairness::Deferred;

impl ServerCore {
    /// Starts or defers an admitted input. `cost` is 0 unless it is a request, and `queued` counts
    /// its connection's requests in flight.
    #[inline]
    pub(super) fn schedule(
        &mut self,
        cx: &mut Context<'_>,
        input: ClientInput,
        decision: Decision,
        (cost, queued): (usize, usize),
    ) {
        let shortage = self.shortage.as_mut();
        mutant!(ReadPassesWaitingWrite, let shortage = shortage.filter(|_| !matches!(input, ClientInput::Requested { op, .. } if !op.is_write())));
        let Some(shortage) = shortage else {
            return self.start_or_defer(cx, input, decision, (cost, queued));
        };
        let conn = input.conn();
        if shortage.push(Deferred { input, decision, cost }) {
            self.release_waiting(cx, conn);
        }
    }

    /// Goes on with the inputs of a connection that need not wait for memory.
    #[cold]
    fn release_waiting(&mut self, cx: &mut Context<'_>, conn: ConnId) {
        while let Some(shortage) = &mut self.shortage {
            let connection = self.connections.get(conn);
            let queued = connection.map_or(0, |it| it.requests.len());
            let status =
                (connection.map(|it| &*it.state), queued == 0 && !self.deferred.contains(conn));
            let Some(next) = shortage.pop(conn, status, &cx.replica.tree, cx.now.mono_ms) else {
                break;
            };
            self.start_or_defer(cx, next.input, next.decision, (next.cost, queued));
        }
    }

    #[inline]
    fn start_or_defer(
        &mut self,
        cx: &mut Context<'_>,
        input: ClientInput,
        decision: Decision,
        (cost, queued): (usize, usize),
    ) {
        let conn = input.conn();
        if cost * (queued + 1) <= self.settings.window.light && !self.deferred.contains(conn) {
            return self.start(cx, input, decision, 0);
        }
        let next = Deferred { input, decision, cost };
        if self.deferred.is_empty() && self.update_window(cx.now.mono_ms) {
            return self.start_bulk(cx, next);
        }
        if let Some(connection) = self.connections.get(conn) {
            connection.state.set_deferred(true);
        }
        self.deferred.push(conn, next);
        self.scheduled_at_ms = cx.now.mono_ms;
    }

    /// Starts the deferred inputs for which there is room by now.
    pub(super) fn start_deferred(&mut self, cx: &mut Context<'_>) {
        if let Some(shortage) = &mut self.shortage {
            for conn in shortage.take_due(cx.now.mono_ms) {
                self.release_waiting(cx, conn);
            }
            self.shortage.take_if(|it| it.has_ended());
        }
        self.scheduled_at_ms = cx.now.mono_ms;
        while !self.deferred.is_empty()
            && self.update_window(cx.now.mono_ms)
            && let Some((conn, inputs)) = self.deferred.pop()
        {
            for chunk in inputs.chunks(Tree::PREFETCH_MAX) {
                cx.replica.tree.prefetch(chunk.iter().filter_map(leading_path));
            }
            inputs.into_iter().for_each(|next| self.start_bulk(cx, next));
            if !self.deferred.contains(conn)
                && let Some(connection) = self.connections.get(conn)
            {
                connection.state.set_deferred(false);
                // A flush wakes the connection's task.
                cx.sink.flush(conn);
            }
        }
    }

    /// When deferred inputs need a tick, because no commit may come to start them.
    pub(super) fn deferred_timeout(&self) -> Option<i64> {
        let next_ms = self.scheduled_at_ms + 1;
        let has_room = || self.connections.bulk_cost() == 0 || !self.window.is_full();
        (!self.deferred.is_empty() && has_room()).then_some(next_ms)
    }

    /// Returns true if a bulk request may start.
    pub(super) fn update_window(&mut self, now_ms: i64) -> bool {
        self.window.update(self.connections.bulk_cost(), now_ms);
        self.window.has_room(now_ms)
    }

    fn start_bulk(&mut self, cx: &mut Context<'_>, Deferred { input, decision, cost }: Deferred) {
        let is_read = matches!(input, ClientInput::Requested { op, .. } if !op.is_write());
        let before = self.connections.bulk_cost();
        self.start(cx, input, decision, cost.try_into().unwrap_or(u16::MAX));
        match self.connections.bulk_cost().saturating_sub(before) {
            0 => self.window.record_answered(cost, cx.now.mono_ms),
            added => {
                self.window.record_started(added, cx.now.mono_ms);
                if is_read {
                    // All reads that wait for one commit are answered under the write lock, and
                    // their replies pile up in memory. So long ones start at half the rate.
                    self.window.record_answered(2 * (added - 1), cx.now.mono_ms);
                }
            }
        }
    }
}

fn leading_path(deferred: &Deferred) -> Option<&[u8]> {
    let ClientInput::Requested { body, .. } = &deferred.input else { return None };
    path::leading(body)
}
