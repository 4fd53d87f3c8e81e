//! The inputs that wait for room in the [`Window`](super::Window).
//!
//! # Invariants
//! - Once an input of a connection is deferred, its later ones are too, so they keep their order.
//! - Such a connection is not read, which bounds its queue.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use tree::ConnId;

use super::FairQueue;
use crate::client::{ClientInput, Decision, Load};

/// An admitted input.
pub(crate) struct Deferred {
    pub(crate) input: ClientInput,
    pub(crate) decision: Decision,
    pub(crate) cost: usize,
}

impl Deferred {
    pub(crate) fn bytes(&self) -> usize {
        size_of::<Deferred>() + self.input.load().bytes
    }
}

pub(crate) struct DeferredInputs {
    /// The cost of a connection's inputs that start together.
    quantum: usize,
    by_connection: BTreeMap<ConnId, VecDeque<Deferred>>,
    order: FairQueue<ConnId>,
    load: Load,
}

impl DeferredInputs {
    pub(crate) fn new(quantum: usize) -> DeferredInputs {
        let (by_connection, order, load) = Default::default();
        DeferredInputs { quantum, by_connection, order, load }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.by_connection.is_empty()
    }

    pub(crate) fn contains(&self, conn: ConnId) -> bool {
        !self.is_empty() && self.by_connection.contains_key(&conn)
    }

    /// The number of inputs, and their memory.
    pub(crate) fn load(&self) -> Load {
        self.load
    }

    pub(crate) fn push(&mut self, conn: ConnId, deferred: Deferred) {
        self.load = self.load + Load { requests: 1, bytes: deferred.bytes() };
        let queue = self.by_connection.entry(conn).or_default();
        if queue.is_empty() {
            self.order.push(conn, deferred.cost.max(self.quantum) as u64, None);
        }
        queue.push_back(deferred);
    }

    /// Removes a quantum, or one larger input, of the connection whose turn it is.
    pub(crate) fn pop(&mut self) -> Option<(ConnId, Vec<Deferred>)> {
        let (ticket, conn) = self.order.pop()?;
        let queue = self.by_connection.get_mut(&conn).expect("a queued connection has inputs");
        let mut cost = 0;
        let fitting = queue.iter().take_while(|next| {
            cost += next.cost;
            cost <= self.quantum
        });
        let inputs: Vec<Deferred> = queue.drain(..fitting.count().max(1)).collect();
        self.load.requests -= inputs.len();
        self.load.bytes -= inputs.iter().map(Deferred::bytes).sum::<usize>();
        if let Some(next) = queue.front() {
            self.order.push(conn, next.cost.max(self.quantum) as u64, Some(ticket));
        } else {
            self.by_connection.remove(&conn);
        }
        Some((conn, inputs))
    }
}
