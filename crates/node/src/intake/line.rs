//! One queue for each connection with waiting inputs. This is the only code that keeps their order.
//!
//! The front of a line has passed the memory check, and waits for its share of the window. The rest
//! waits for that check.
//!
//! # Invariants
//! - Inputs leave a line only at its front, so a connection's inputs start in order.
//! - A connection whose inputs wait for their share is not read, which bounds that part.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use tree::ConnId;

use super::Refusal;
use crate::client::{ClientInput, Load};
use crate::fair_queue::FairQueue;

/// An input that has passed the request throttle.
pub(super) struct Waiting {
    pub(super) input: ClientInput,
    pub(super) refusal: Option<Refusal>,
    /// In small writes; 0 unless it is a request.
    pub(super) cost: usize,
}

impl Waiting {
    fn load(&self) -> Load {
        Load { requests: 1, bytes: size_of::<Waiting>() + self.input.load().bytes }
    }
}

#[derive(Default)]
struct Line {
    inputs: VecDeque<Waiting>,
    /// How many inputs at the front have passed the memory check.
    checked: usize,
}

#[derive(Default)]
pub(super) struct Lines {
    /// The cost of a connection's inputs that start together.
    quantum: usize,
    by_connection: BTreeMap<ConnId, Line>,
    /// The connections with checked inputs.
    order: FairQueue<ConnId>,
    checked_load: Load,
    unchecked_load: Load,
}

impl Lines {
    pub(super) fn new(quantum: usize) -> Lines {
        Lines { quantum, ..Lines::default() }
    }

    /// The number and the memory of the inputs that wait for their share.
    pub(super) fn checked_load(&self) -> Load {
        self.checked_load
    }

    /// The number and the memory of the inputs that wait for the memory check.
    pub(super) fn unchecked_load(&self) -> Load {
        self.unchecked_load
    }

    /// True if any input waits for its share.
    pub(super) fn has_checked(&self) -> bool {
        self.checked_load.requests > 0
    }

    /// True if an input of this connection waits for its share.
    pub(super) fn awaits_share(&self, conn: ConnId) -> bool {
        self.has_checked() && self.by_connection.get(&conn).is_some_and(|line| line.checked > 0)
    }

    /// The connections with an input that waits for the memory check.
    pub(super) fn with_unchecked(&self) -> impl Iterator<Item = ConnId> {
        let lines = self.by_connection.iter();
        lines.filter(|(_, line)| line.checked < line.inputs.len()).map(|(conn, _)| *conn)
    }

    /// Appends an input. Returns true if it is the next of its line to be checked.
    pub(super) fn push_unchecked(&mut self, waiting: Waiting) -> bool {
        self.unchecked_load = self.unchecked_load + waiting.load();

        let line = self.by_connection.entry(waiting.input.conn()).or_default();
        line.inputs.push_back(waiting);
        line.inputs.len() == line.checked + 1
    }

    pub(super) fn first_unchecked(&self, conn: ConnId) -> Option<&Waiting> {
        let line = self.by_connection.get(&conn)?;
        line.inputs.get(line.checked)
    }

    /// Removes the first unchecked input. If the line has checked ones, the caller must pass it to
    /// [`Lines::push_checked`].
    pub(super) fn take_unchecked(&mut self, conn: ConnId) -> Option<Waiting> {
        let line = self.by_connection.get_mut(&conn)?;
        let waiting = line.inputs.remove(line.checked)?;
        if line.inputs.is_empty() {
            self.by_connection.remove(&conn);
        }

        self.unchecked_load = self.unchecked_load - waiting.load();
        Some(waiting)
    }

    /// Adds an input after the other checked ones of its line.
    pub(super) fn push_checked(&mut self, waiting: Waiting) {
        self.checked_load = self.checked_load + waiting.load();

        let conn = waiting.input.conn();
        let line = self.by_connection.entry(conn).or_default();
        if line.checked == 0 {
            self.order.push(conn, waiting.cost.max(self.quantum) as u64, None);
        }
        line.inputs.insert(line.checked, waiting);
        line.checked += 1;
    }

    /// Removes a quantum, or one larger input, of the connection whose turn it is.
    pub(super) fn take_share(&mut self) -> Option<(ConnId, Vec<Waiting>)> {
        let (ticket, conn) = self.order.pop()?;
        let line = self.by_connection.get_mut(&conn).expect("a queued connection has inputs");
        debug_assert!(line.checked > 0, "a connection has a turn without a checked input");

        // At least one input starts, or one that costs more than a quantum would wait forever.
        let mut cost = 0;
        let fitting = line.inputs.iter().take(line.checked).take_while(|next| {
            cost += next.cost;
            cost <= self.quantum
        });
        let count = fitting.count().max(1);

        let share: Vec<Waiting> = line.inputs.drain(..count).collect();
        line.checked -= count;
        for waiting in &share {
            self.checked_load = self.checked_load - waiting.load();
        }

        match line.inputs.front() {
            Some(next) if line.checked > 0 => {
                self.order.push(conn, next.cost.max(self.quantum) as u64, Some(ticket));
            }
            Some(_) => {}
            None => {
                self.by_connection.remove(&conn);
            }
        }
        Some((conn, share))
    }
}
