//! Passes what happens in the core's turn to the running traces.
//!
//! A line may need the tree, which most hooks do not have. So the turn keeps what it has observed
//! until the tree is about to change, or until it ends.

use base::SessionId;
use node::{Query, Replica, WithheldEvent};
use tree::{ConnId, Tree};
use wire::ErrorCode;
use wire::trace::{SESSION_ENDED, TraceFilter};

use super::directory::LastSeen;
use crate::driver::shell::DriverShell;
use crate::net::connection_handle::ConnectionHandle;
use crate::net::tap::{CloseCause, Output, PendingRequest, Reply};
use crate::trace::{Client, Exchange, Notice};

/// Something that the traces have yet to record.
pub(crate) enum Observation {
    Answer(PendingRequest, Reply),
    Notice(Notice),
}

impl DriverShell<'_> {
    pub(super) fn start_trace(
        &mut self,
        query: Query<'_>,
        filter: &TraceFilter,
    ) -> Result<(), ErrorCode> {
        // A connection's task may have added a request just as the last trace ended.
        if !self.is_traced {
            self.forget_pending_requests();
        }

        let started =
            self.driver.traces.start(query, filter, self.clients.keys().copied(), self.now.mono_ms);
        self.is_traced = self.driver.traces.is_active();
        started?;

        let identity = self.sessions.describe(query.identities).joined();
        tracing::info!(session = %query.session, identity, "tracing clients for an operator");
        Ok(())
    }

    pub(super) fn poll_trace(
        &mut self,
        owner: SessionId,
        cursor: i64,
        replica: &Replica,
    ) -> Result<Vec<u8>, ErrorCode> {
        self.record_observations(&replica.tree);

        let view = self.driver.links.as_ref().map(|links| links.view());
        let members = view.iter().flat_map(|view| view.members()).map(|(id, _)| id).collect();
        let find_client = |conn| self.clients.get(&conn).map(|it| Client::of(it));
        self.driver.traces.poll((owner, cursor), replica, members, find_client, self.now.mono_ms)
    }

    /// Ends the trace of the session `ended`, and those that have lapsed.
    #[cold]
    pub(super) fn sweep_traces(&mut self, ended: Option<SessionId>) {
        self.driver.traces.sweep(ended, self.now.mono_ms);
        self.is_traced = self.driver.traces.is_active();
        if !self.is_traced {
            self.forget_pending_requests();
        }
    }

    fn forget_pending_requests(&self) {
        for client in self.clients.values() {
            client.tap.lock().pending = Default::default();
        }
    }

    /// Records what was observed since the tree last changed.
    #[cold]
    pub(crate) fn record_observations(&mut self, tree: &Tree) {
        let traces = &self.driver.traces;
        for (client, observation) in self.observations.drain(..) {
            match observation {
                Observation::Notice(notice) => traces.record_notice(tree, &client, &notice),
                Observation::Answer(PendingRequest { op, body, .. }, reply) => {
                    let exchange = Exchange { op, body: &body, reply: &reply, limits: &[] };
                    traces.record_request(tree, &client, &exchange);
                }
            }
        }
    }

    /// Like `Sink::append`, and observes the output.
    #[cold]
    pub(crate) fn append_traced(&mut self, conn: ConnId, write: &mut dyn FnMut(&mut Vec<u8>)) {
        let Some(client) = self.clients.get(&conn).cloned() else { return };

        // The response to a handshake has no reply header.
        let is_established = client.state.is_established();
        let mut outputs = Vec::new();
        self.append_untraced(conn, &mut |out| {
            let start = out.len();
            write(out);
            if is_established {
                outputs.extend(client.tap.lock().read(&out[start..]));
            }
        });
        self.observe_outputs(&client, outputs);
    }

    /// Like `Sink::append_reads`, and observes the replies.
    #[cold]
    pub(crate) fn append_reads_traced(
        &mut self,
        conn: ConnId,
        is_forced: bool,
        write: &mut dyn FnMut(&mut Vec<u8>) -> Option<node::ReplyTail>,
    ) -> bool {
        let Some(client) = self.clients.get(&conn).cloned() else { return true };

        // The events of a setWatches are recorded with its request, as on the fast path.
        let is_reply = |output: &Output| matches!(output, Output::Reply(..));
        let mut outputs = Vec::new();
        let has_room = self.append_reads_untraced(conn, is_forced, &mut |out| {
            let start = out.len();
            let tail = write(out);
            outputs.extend(client.tap.lock().read(&out[start..]).filter(is_reply));
            tail
        });

        self.observe_outputs(&client, outputs);
        has_room
    }

    fn observe_outputs(&mut self, client: &ConnectionHandle, outputs: Vec<Output>) {
        for output in outputs {
            match output {
                Output::Event(event, path) => {
                    self.observe(Client::of(client), Notice::Fired(event, path));
                }
                Output::Reply(request, reply) => {
                    let client = Client::with_identities(client, request.identities.clone());
                    self.observations.push((client, Observation::Answer(request, reply)));
                }
            }
        }
    }

    fn observe(&mut self, client: Client, notice: Notice) {
        self.observations.push((client, Observation::Notice(notice)));
    }

    #[cold]
    pub(crate) fn observe_withheld(&mut self, conn: ConnId, withheld: WithheldEvent<'_>) {
        let WithheldEvent { event, path, acl } = withheld;
        if let Some(client) = self.clients.get(&conn) {
            self.observe(Client::of(client), Notice::Withheld(event, path.into(), acl.clone()));
        }
    }

    #[cold]
    pub(crate) fn observe_established(&mut self, conn: ConnId) {
        let Some(client) = self.clients.get(&conn) else { return };
        let is_new = client.tap.lock().resumed == SessionId::NONE;

        let step = if is_new { "opened" } else { "resumed" };
        let detail = Some(format!("timeout {} ms", client.state.timeout_ms()));
        self.observe(Client::of(client), Notice::Session { step, error: None, detail });
    }

    #[cold]
    pub(super) fn observe_authenticated(&mut self, conn: ConnId) {
        if let Some(client) = self.clients.get(&conn) {
            let notice = Notice::Session { step: "authenticated", error: None, detail: None };
            self.observe(Client::of(client), notice);
        }
    }

    /// Observes the end of a connection. Call it before the directory learns of that.
    #[cold]
    pub(crate) fn observe_disconnected(&mut self, connection: &ConnectionHandle) {
        let mut client = Client::of(connection);
        let tap = std::mem::take(&mut *connection.tap.lock());

        // The client does not learn whether these were executed.
        let unanswered = tap.pending.into_iter().map(|request| {
            let error = ErrorCode::ConnectionLoss.code();
            let reply = Reply { error, latency: request.received.elapsed(), ..Reply::default() };
            Output::Reply(request, reply)
        });
        self.observe_outputs(connection, unanswered.collect());

        let lost =
            |text: &str| CloseCause { error: Some(ErrorCode::ConnectionLoss), text: text.into() };
        let cause = if let Some(cause) = tap.close_cause {
            Some(*cause)
        } else if connection.outbox.lock().is_evicted {
            Some(lost("the client does not read its replies"))
        } else if !connection.state.is_established() && tap.resumed != SessionId::NONE {
            client.session = tap.resumed;
            Some(lost("the session was not resumed"))
        } else {
            None
        };

        // A four-letter word has no session, and one that has ended needs no further line.
        if cause.is_some() || self.sessions.get(client.session).is_some() {
            let error = cause.as_ref().and_then(|it| it.error);
            let detail = cause.map(|it| it.text);
            self.observe(client, Notice::Session { step: "disconnected", error, detail });
        }
    }

    /// Observes the end of a session, whose own trace ends with it.
    #[cold]
    pub(super) fn observe_ended(
        &mut self,
        session: SessionId,
        seen: Option<&LastSeen>,
        error: Option<ErrorCode>,
        detail: &str,
    ) {
        let client = seen.cloned().unwrap_or_default().into_client(session);
        let notice = Notice::Session { step: SESSION_ENDED, error, detail: Some(detail.into()) };
        self.observe(client, notice);
        self.sweep_traces(Some(session));
    }
}
