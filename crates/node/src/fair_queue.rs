//! Fair queuing by virtual time.
//!
//! The virtual time is the service that each waiting flow would have had by now, if all were served
//! at once. An entry is due when that has grown by its cost, and the earliest one goes first. So a
//! cheap entry passes costly ones, flows that keep returning get equal shares, and none starves.

use alloc::collections::BTreeMap;

/// The position of an entry in a [`FairQueue`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ticket {
    due: u64,
    /// Orders the entries that are due together.
    number: u64,
}

/// A queue with one entry per waiting flow.
#[derive(Debug)]
pub struct FairQueue<T> {
    /// Each entry with its cost.
    entries: BTreeMap<Ticket, (T, u64)>,
    now: u64,
    pushed: u64,
}

impl<T> Default for FairQueue<T> {
    fn default() -> Self {
        FairQueue { entries: BTreeMap::new(), now: 0, pushed: 0 }
    }
}

impl<T> FairQueue<T> {
    /// Adds an entry. A flow that has just been served, and needs more, passes its `previous` ticket.
    pub fn push(&mut self, entry: T, cost: u64, previous: Option<Ticket>) -> Ticket {
        self.pushed += 1;
        let start = previous.map_or(self.now, |previous| previous.due.max(self.now));
        let ticket = Ticket { due: start + cost, number: self.pushed };

        self.entries.insert(ticket, (entry, cost));
        ticket
    }

    /// Removes the entry that is due first.
    pub fn pop(&mut self) -> Option<(Ticket, T)> {
        let flows = self.entries.len() as u64;
        let (ticket, (entry, cost)) = self.entries.pop_first()?;

        // Virtual time never passes a waiting entry, or no later arrival could overtake it.
        self.now = (self.now + cost.div_ceil(flows)).clamp(ticket.due - cost, ticket.due);
        Some((ticket, entry))
    }

    /// True until the entry has been removed.
    #[must_use]
    pub fn contains(&self, ticket: Ticket) -> bool {
        self.entries.contains_key(&ticket)
    }

    /// True if no flow waits.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flows_get_equal_shares_whatever_their_entries_cost() {
        let (mut queue, costs, mut served) = (FairQueue::default(), [64, 900, 5000], [0; 3]);
        for (flow, cost) in costs.into_iter().enumerate() {
            queue.push(flow, cost, None);
        }
        while served[2] < 1_000_000 {
            let (ticket, flow) = queue.pop().unwrap();
            served[flow] += costs[flow];
            queue.push(flow, costs[flow], Some(ticket));
        }
        assert!(served.iter().all(|it| (750_000..1_250_000).contains(it)), "{served:?}");
    }

    #[test]
    fn a_cheap_entry_waits_for_at_most_one_costly_one() {
        let mut queue = FairQueue::default();
        for _ in 0..50 {
            queue.push("costly", 10_000, None);
        }
        for _ in 0..1000 {
            let cheap = queue.push("cheap", 1, None);
            for _ in 0..2 {
                if let Some((ticket, "costly")) = queue.pop() {
                    queue.push("costly", 10_000, Some(ticket));
                }
            }
            assert!(!queue.contains(cheap));
        }
    }

    #[test]
    fn new_cheap_entries_do_not_starve_a_costly_one() {
        let mut queue = FairQueue::default();
        let costly = queue.push((), 1000, None);
        for _ in 0..201 {
            queue.push((), 10, None);
            queue.pop();
        }
        assert!(!queue.contains(costly));
    }
}
