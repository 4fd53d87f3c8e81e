//! A client's socket on a simulated server.

use std::mem;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use engine::{Inbox, Message, Shared};
use node::{
    ClientConnection, ClientError, ClientInput, ConnectionHost, ConnectionState, DirectReads,
    Input, LimitEvent, LimitHost, LimitTable, Pause, Replica, SaslExchange, Step, WideReplies,
};
use tree::ConnId;
use wire::Id;

use super::sasl::Exchange;
use super::shell::LearnerConnected;
use super::waits::Conditions;

/// The address of every client.
pub(super) const CLIENT_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));

/// The unsent bytes that fill the outbox of a client whose socket takes no more.
const OUTBOX_BYTES_MAX: usize = 256;

/// The server's end of one client connection.
pub(crate) struct Connection {
    pub(super) protocol: ClientConnection,
    pub(crate) state: Arc<ConnectionState>,
    pub(super) has_sasl: bool,
    /// Bytes that have arrived, and that the server has not read yet.
    pub(super) unread: Vec<u8>,
    /// When bytes last arrived, on the server's clock.
    pub(crate) arrived_ms: i64,
    pub(crate) outbox: Outbox,
    /// Since when the connection waits for a full turn.
    pub(super) queued_since_ms: Option<i64>,
}

/// The output for one client.
#[derive(Default)]
pub(crate) struct Outbox {
    pub(crate) bytes: Vec<u8>,
    /// True if the connection closes once its output is sent.
    pub(crate) is_closing: bool,
    /// True while the socket takes no output.
    pub(crate) is_blocked: bool,
    wide_replies: Option<WideReplies>,
}

impl Outbox {
    pub(crate) fn is_full(&self) -> bool {
        self.is_blocked && self.bytes.len() > OUTBOX_BYTES_MAX
    }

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
    pub(super) fn serve(
        &mut self,
        shared: &Shared,
        inbox: &Inbox<LearnerConnected>,
        conditions: &Conditions,
        now_ms: i64,
    ) {
        let host = &mut Host {
            shared,
            inbox,
            conditions,
            unread: &mut self.unread,
            outbox: &mut self.outbox,
            now_ms,
            conn: self.state.id,
            has_sasl: self.has_sasl,
            reply_bytes: 0,
        };

        loop {
            match (conditions.turn_queued_ms, self.queued_since_ms) {
                (Some(_), None) => self.protocol.begin_short_turn(),
                // The budget stays used up.
                (Some(queued_ms), Some(since_ms)) if now_ms < since_ms + queued_ms => {
                    return run_turn(&mut self.protocol, host);
                }
                _ => self.protocol.begin_turn(),
            }
            self.queued_since_ms = None;

            run_turn(&mut self.protocol, host);
            if self.protocol.has_budget() || host.outbox.is_closing {
                return;
            }
            self.queued_since_ms = Some(now_ms);
        }
    }
}

fn run_turn(protocol: &mut ClientConnection, host: &mut Host<'_>) {
    while !host.outbox.is_closing {
        match protocol.poll_step(host).step {
            Step::Wait(_) => return,
            Step::Resume => _ = protocol.resume(host),
            Step::Read => {
                // The simulated requests are small, so each partial one stands for a large one.
                let has_partial = !protocol.compact_input().is_empty();
                if has_partial && host.conditions.lacks_input_memory {
                    protocol.wait(Pause::InputMemory, host);
                    return;
                }
                if host.unread.is_empty() {
                    return protocol.handle_empty_socket();
                }
                protocol.receive(&mem::take(host.unread), host);
            }
        }
    }
}

struct Host<'p> {
    shared: &'p Shared,
    inbox: &'p Inbox<LearnerConnected>,
    conditions: &'p Conditions,
    unread: &'p mut Vec<u8>,
    outbox: &'p mut Outbox,
    now_ms: i64,
    conn: ConnId,
    has_sasl: bool,
    /// The size of the replies to the last direct reads.
    reply_bytes: usize,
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
        let before = self.outbox.bytes.len();
        self.outbox.append(|out| {
            while reads.serve_next(&replica, out).is_some() {}
            if let Some(tail) = reads.into_tail() {
                tail.write(out);
            }
        });
        self.reply_bytes = self.outbox.bytes.len() - before;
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
        self.has_sasl.then(|| Box::new(Exchange::new(self.conn)) as _)
    }

    fn with_replica<R>(&self, work: impl FnOnce(&Replica) -> R) -> R {
        work(&self.shared.replica.read())
    }

    // The simulated replies are too small for reservations to matter.
    fn is_at_share(&self, _reserved_bytes: usize) -> bool {
        self.outbox.is_full()
    }

    fn report_outbox_drained(&mut self) {
        self.inbox.put([Message::Core(Input::OutboxDrained(self.conn))]);
    }

    fn unread_bytes(&self) -> usize {
        self.unread.len()
    }

    fn delay_session_ms(&mut self, identities: &[Id<'static>]) -> Option<i64> {
        let mut table = self.conditions.table.borrow_mut();
        Some(table.schedule_session(CLIENT_ADDRESS, identities, self.now_ms)? - self.now_ms)
    }
}

impl LimitHost for Host<'_> {
    fn limits_version(&self) -> u32 {
        self.conditions.limits_version
    }

    fn with_limits<R>(&self, work: impl FnOnce(&mut LimitTable) -> R) -> R {
        work(&mut self.conditions.table.borrow_mut())
    }

    fn take_reply_bytes(&mut self) -> usize {
        mem::take(&mut self.reply_bytes)
    }

    fn on_limit_event(&mut self, _event: LimitEvent<'_>) {}
}
