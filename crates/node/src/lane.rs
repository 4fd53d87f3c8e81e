//! The requests of a connection that have no answer yet.

use alloc::collections::VecDeque;

use bytes::Bytes;
use tree::ConnId;
use wire::{ErrorCode, OpCode};

/// What of a request its answer needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Ask {
    pub(crate) xid: i32,
    pub(crate) op: OpCode,
    /// Length of its body in bytes.
    pub(crate) bytes: usize,
    pub(crate) received_ms: i64,
}

/// A request, and whose it is.
pub(crate) struct Asked {
    pub(crate) conn: ConnId,
    pub(crate) ask: Ask,
    pub(crate) body: Bytes,
}

/// A request that waits for its turn among those of its connection.
pub(crate) enum Queued {
    /// A transaction under way; its commit ends the wait.
    Write(Ask),
    /// The same, and a leader elsewhere makes the transaction.
    Passed(Ask),
    /// A sync that the leader has not answered.
    Sync(Ask, Bytes),
    /// A read behind them.
    Read(Ask, Bytes),
    /// A request that is not carried out; it leaves no transaction (C-011).
    Refused(Ask, ErrorCode),
    /// The end of a session that only this server knows of.
    Leave(Ask),
}

impl Queued {
    fn held_bytes(&self) -> usize {
        match self {
            Queued::Read(_, body) | Queued::Sync(_, body) => body.len(),
            Queued::Passed(ask) => ask.bytes,
            Queued::Write(_) | Queued::Refused(..) | Queued::Leave(_) => 0,
        }
    }
}

/// The size of all lanes together: what the brain has been asked and has not answered.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Backlog {
    pub(crate) requests: usize,
    /// What those among them hold that are no transactions yet.
    pub(crate) bytes: usize,
}

/// Unanswered requests of one connection, in the order in which they came. The first is always one that
/// others decide on: what stands behind it is answered as soon as it is.
#[derive(Default)]
pub(crate) struct Lane(VecDeque<Queued>);

impl Lane {
    pub(crate) fn push(&mut self, queued: Queued, backlog: &mut Backlog) {
        backlog.requests += 1;
        backlog.bytes += queued.held_bytes();
        self.0.push_back(queued);
    }

    pub(crate) fn pop(&mut self, backlog: &mut Backlog) -> Option<Queued> {
        let queued = self.0.pop_front()?;
        backlog.requests -= 1;
        backlog.bytes -= queued.held_bytes();
        Some(queued)
    }

    /// The next that is answered from this server's own state, if it is its turn.
    pub(crate) fn pop_answerable(&mut self, backlog: &mut Backlog) -> Option<Queued> {
        if self.has_answerable() { self.pop(backlog) } else { None }
    }

    pub(crate) fn has_answerable(&self) -> bool {
        self.answerable_reads().next().is_some()
    }

    /// The write whose turn it is.
    pub(crate) fn next_write(&self) -> Option<&Ask> {
        match self.0.front()? {
            Queued::Write(ask) | Queued::Passed(ask) => Some(ask),
            Queued::Sync(..) | Queued::Read(..) | Queued::Refused(..) | Queued::Leave(_) => None,
        }
    }

    /// The oldest sync is answered: from now on it is a read like any other.
    pub(crate) fn note_synced(&mut self) {
        let is_sync = |queued: &&mut Queued| matches!(queued, Queued::Sync(..));
        if let Some(queued) = self.0.iter_mut().find(is_sync)
            && let Queued::Sync(ask, body) = queued
        {
            *queued = Queued::Read(*ask, body.clone());
        }
    }

    /// The bodies of the reads that are answered next.
    pub(crate) fn answerable_reads(&self) -> impl Iterator<Item = &[u8]> {
        self.0.iter().map_while(|queued| match queued {
            Queued::Write(_) | Queued::Passed(_) | Queued::Sync(..) => None,
            Queued::Read(_, body) => Some(&body[..]),
            Queued::Refused(..) | Queued::Leave(_) => Some(&[][..]),
        })
    }

    /// The connection has ended: nobody waits any more.
    pub(crate) fn clear(&mut self, backlog: &mut Backlog) {
        while self.pop(backlog).is_some() {}
    }
}
