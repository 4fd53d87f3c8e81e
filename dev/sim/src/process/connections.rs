//! A client's socket on a simulated server.

use std::mem;
use std::sync::Arc;

use engine::{Inbox, Message, Shared};
use node::{
    ClientConnection, ClientError, ClientInput, ConnectionHost, ConnectionState, DirectReads,
    Input, SaslExchange, WideReplies,
};
use tree::ConnId;

use super::sasl::Exchange;
use super::shell::LearnerConnected;

/// The server's end of one client connection.
pub(crate) struct Connection {
    pub(super) protocol: ClientConnection,
    pub(crate) state: Arc<ConnectionState>,
    pub(super) has_sasl: bool,
    /// Bytes that have arrived, and that the server has not read yet.
    pub(super) unread: Vec<u8>,
    pub(crate) outbox: Outbox,
}

/// The output for one client.
#[derive(Default)]
pub(crate) struct Outbox {
    pub(crate) bytes: Vec<u8>,
    /// True if the connection closes once its output is sent.
    pub(crate) is_closing: bool,
    wide_replies: Option<WideReplies>,
}

impl Outbox {
    pub(super) fn append(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        let start = self.bytes.len();
        self.append_raw(write);
        if let Some(wide_replies) = &mut self.wide_replies {
            wide_replies.widen(&mut self.bytes, start);
        }
    }

    /// Appends output without a reply header.
    pub(super) fn append_raw(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        if !self.is_closing {
            write(&mut self.bytes);
        }
    }
}

impl Connection {
    /// Runs the connection's task until it has to wait.
    pub(super) fn serve(&mut self, shared: &Shared, inbox: &Inbox<LearnerConnected>, now_ms: i64) {
        let sasl_conn = self.has_sasl.then_some(self.state.id);
        let host = &mut Host { shared, inbox, outbox: &mut self.outbox, now_ms, sasl_conn };
        while !host.outbox.is_closing && !self.protocol.check_paused(host) {
            self.protocol.begin_turn();
            if self.protocol.has_backlog() {
                self.protocol.resume(host);
            } else if self.unread.is_empty() {
                return;
            } else {
                self.protocol.compact_input();
                self.protocol.receive(&mem::take(&mut self.unread), host);
            }
        }
    }
}

struct Host<'p> {
    shared: &'p Shared,
    inbox: &'p Inbox<LearnerConnected>,
    outbox: &'p mut Outbox,
    now_ms: i64,
    /// The connection, if the server has a SASL login.
    sasl_conn: Option<ConnId>,
}

impl ConnectionHost for Host<'_> {
    fn now_ms(&self) -> i64 {
        self.now_ms
    }

    fn append(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        self.outbox.append(write);
    }

    fn serve_reads(&mut self, mut reads: DirectReads<'_, '_>) {
        let replica = self.shared.replica.read();
        self.outbox.append(|out| while reads.serve_next(&replica, out).is_some() {});
    }

    fn expect_wide_xids(&mut self, xids: &[i64]) {
        self.outbox.wide_replies.get_or_insert_default().expect(xids);
    }

    fn submit(&mut self, input: ClientInput) {
        self.inbox.put([Message::Core(Input::Client(input))]);
    }

    fn close(&mut self, _error: Option<ClientError<'_>>) {
        self.outbox.is_closing = true;
    }

    fn begin_sasl(&mut self) -> Option<Box<dyn SaslExchange>> {
        Some(Box::new(Exchange::new(self.sasl_conn?)))
    }

    /// The simulated network takes any amount at once.
    fn is_outbox_full(&self) -> bool {
        false
    }
}
