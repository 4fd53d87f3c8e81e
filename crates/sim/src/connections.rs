//! The client connections of a simulated server, and the `Sink` through which the core writes to
//! them.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use base::{SessionId, Zxid};
use node::{Completion, ReadGate, Sink, WatchLock};
use tree::{ConnId, Watches};
use wire::{Id, TxnHeader};

use crate::network::LinkId;

/// Single-threaded access to the watch tables.
pub(crate) struct WatchCell(pub(crate) RefCell<Watches>);

impl WatchLock for WatchCell {
    fn with<R>(&self, f: impl FnOnce(&mut Watches) -> R) -> R {
        f(&mut self.0.borrow_mut())
    }

    fn get_mut(&mut self) -> &mut Watches {
        self.0.get_mut()
    }
}

/// The state of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// No connect request has arrived yet.
    AwaitingHandshake,
    /// The core is processing the connect request.
    Connecting,
    /// The connection accepts requests.
    Serving,
    /// The connection closes once its output is sent.
    Closing,
    /// The connection is closed, and is removed once the core knows.
    Closed,
}

/// The server's state for one connection.
pub(crate) struct Connection {
    pub(crate) link: LinkId,
    pub(crate) stage: Stage,
    pub(crate) gate: Arc<ReadGate>,
    pub(crate) identities: Arc<[Id<'static>]>,
    pub(crate) session: SessionId,
    pub(crate) last_seen_ms: i64,
    /// Received bytes that are not parsed yet.
    pub(crate) input: Vec<u8>,
    pub(crate) outbox: Vec<u8>,
}

impl Connection {
    fn new(link: LinkId, now_ms: i64) -> Connection {
        Connection {
            link,
            stage: Stage::AwaitingHandshake,
            gate: Arc::default(),
            identities: Arc::from([Id::new("ip", "10.0.0.1")]),
            session: SessionId::NONE,
            last_seen_ms: now_ms,
            input: Vec::new(),
            outbox: Vec::new(),
        }
    }

    fn is_busy(&self) -> bool {
        !self.input.is_empty() || !self.outbox.is_empty() || self.stage == Stage::Closing
    }
}

/// All client connections of a server.
#[derive(Default)]
pub(crate) struct Connections {
    all: BTreeMap<ConnId, Connection>,
    /// The last transaction whose digest did not match this server's tree.
    pub(crate) digest_mismatch: Option<Zxid>,
    /// The transactions applied since the last check, as (previous zxid if known, zxid).
    pub(crate) applied: Vec<(Option<Zxid>, Zxid)>,
}

impl Connections {
    pub(crate) fn open(&mut self, conn: ConnId, link: LinkId, now_ms: i64) {
        self.all.insert(conn, Connection::new(link, now_ms));
    }

    pub(crate) fn get(&mut self, conn: ConnId) -> Option<&mut Connection> {
        self.all.get_mut(&conn)
    }

    pub(crate) fn remove(&mut self, conn: ConnId) {
        self.all.remove(&conn);
    }

    /// The connections that have pending input or output, or are closing.
    pub(crate) fn busy(&self) -> Vec<ConnId> {
        let busy = self.all.iter().filter(|(_, connection)| connection.is_busy());
        busy.map(|(conn, _)| *conn).collect()
    }

    fn alive(&mut self, conn: ConnId) -> Option<&mut Connection> {
        self.all
            .get_mut(&conn)
            .filter(|connection| !matches!(connection.stage, Stage::Closing | Stage::Closed))
    }
}

impl Sink for Connections {
    fn append(&mut self, conn: ConnId, write: &mut dyn FnMut(&mut Vec<u8>)) {
        if let Some(connection) = self.alive(conn) {
            write(&mut connection.outbox);
        }
    }

    fn on_established(&mut self, conn: ConnId, session: SessionId, _timeout_ms: i32) {
        if let Some(connection) = self.alive(conn) {
            (connection.session, connection.stage) = (session, Stage::Serving);
        }
    }

    fn on_commit(&mut self, header: &TxnHeader) {
        let before = self.applied.last().map(|(_, zxid)| *zxid);
        self.applied.push((before, header.zxid));
    }

    fn on_digest_mismatch(&mut self, zxid: Zxid, _is_first: bool) {
        self.digest_mismatch = Some(zxid);
    }

    fn on_completed(&mut self, _conn: ConnId, _answered: Completion) {}

    fn close(&mut self, conn: ConnId) {
        if let Some(connection) = self.alive(conn) {
            connection.stage = Stage::Closing;
        }
    }

    fn last_seen_ms(&self, conn: ConnId) -> Option<i64> {
        Some(self.all.get(&conn)?.last_seen_ms)
    }
}
