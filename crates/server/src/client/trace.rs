//! Passes what happens on a connection's own task to the running traces.

use std::time::Instant;

use node::{ClientInput, ConnectionHost, LimitKind, LimitRefusal, LimitRule};
use tree::Tree;
use wire::{ErrorCode, OpCode, ReplyHeader};

use crate::client::host::Host;
use crate::net::tap::{CloseCause, PendingRequest, Reply};
use crate::trace::{Client, Exchange, Notice, Traces};

/// False for pings and for an operator's requests. The close of a session has a line of its own.
fn is_shown(op: OpCode) -> bool {
    !matches!(op, OpCode::Ping | OpCode::Admin | OpCode::CloseSession)
}

/// Records the reads of one batch that bypass the core.
pub(super) struct TracedReads<'t> {
    pub(super) traces: &'t Traces,
    pub(super) client: Client,
    pub(super) received: Instant,
}

impl TracedReads<'_> {
    /// `output` is what the read has appended.
    #[cold]
    pub(super) fn record(&self, tree: &Tree, op: OpCode, body: &[u8], output: &[u8]) {
        if is_shown(op)
            && let Some(reply) = Reply::of_last_frame(op, output, self.received)
        {
            let exchange = Exchange { op, body, reply: &reply, limits: &[] };
            self.traces.record_request(tree, &self.client, &exchange);
        }
    }
}

impl Host<'_> {
    fn traces(&self) -> &Traces {
        &self.context.driver.traces
    }

    /// Looks at an input on its way to the core. The identities are kept without a trace too,
    /// because one may start later.
    #[inline]
    pub(super) fn tap_input(&self, input: &ClientInput) {
        if !matches!(input, ClientInput::Requested { .. }) || self.traces().is_active() {
            self.update_tap(input);
        }
    }

    #[cold]
    fn update_tap(&self, input: &ClientInput) {
        let mut tap = self.client.tap.lock();
        match input {
            ClientInput::Connected { identities, handshake, .. } => {
                tap.identities = identities.clone();
                tap.resumed = handshake.session;
            }
            ClientInput::Authenticated { identities, .. } => tap.identities = identities.clone(),
            // A reply with the xid of events would never be paired, and block those after it.
            &ClientInput::Requested { xid, op, ref body, .. }
                if is_shown(op) && xid != ReplyHeader::NOTIFICATION_XID =>
            {
                let received = self.worker.received.get();
                let identities = tap.identities.clone();
                let request = PendingRequest { xid, op, body: body.clone(), received, identities };
                tap.pending.push_back(request);
            }
            ClientInput::Requested { .. } | ClientInput::Disconnected { .. } => {}
        }
    }

    /// Notes why the server ends this connection, for the line that the core's turn writes.
    pub(super) fn trace_close(&self, error: ErrorCode, describe: impl FnOnce() -> String) {
        if self.traces().is_active() {
            let cause = CloseCause { error: Some(error), text: describe() };
            self.client.tap.lock().close_cause = Some(cause.into());
        }
    }

    pub(super) fn trace_excess(&self, rule: &LimitRule, limit: LimitKind) {
        // A rule that only reports does nothing to the client.
        if self.traces().is_active() && !rule.is_report_only {
            let client = Client::of(self.client);
            let notice = Notice::Exceeded(rule.clone().into(), limit);
            self.with_replica(|it| self.traces().record_notice(&it.tree, &client, &notice));
        }
    }

    pub(super) fn trace_refusal<'r>(
        &self,
        LimitRefusal { op, body, code, reply_bytes }: LimitRefusal<'_>,
        rules: impl Iterator<Item = &'r LimitRule>,
    ) {
        if !self.traces().is_active() || !is_shown(op) {
            return;
        }

        let limits = &Vec::from_iter(rules.map(|rule| rule.name.as_str()));
        let reply = &Reply { error: code.code(), bytes: reply_bytes, ..Reply::default() };
        let client = Client::of(self.client);
        let exchange = Exchange { op, body, reply, limits };
        self.with_replica(|it| self.traces().record_request(&it.tree, &client, &exchange));
    }
}
