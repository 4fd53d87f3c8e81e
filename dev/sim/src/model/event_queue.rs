//! The event queue of the discrete-event simulation.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// A priority queue of events by time. Events with equal times keep their insertion order.
#[derive(Debug)]
pub(crate) struct EventQueue<E> {
    /// Time in microseconds, sequence number, and index into `events`. Events are large, so the
    /// heap does not move them.
    heap: BinaryHeap<Reverse<(u64, u64, usize)>>,
    events: Vec<Option<E>>,
    free: Vec<usize>,
    count: u64,
}

impl<E> EventQueue<E> {
    pub(crate) fn new() -> EventQueue<E> {
        EventQueue { heap: BinaryHeap::new(), events: Vec::new(), free: Vec::new(), count: 0 }
    }

    pub(crate) fn schedule(&mut self, at_us: u64, event: E) {
        let slot = self.free.pop().unwrap_or(self.events.len());
        match self.events.get_mut(slot) {
            Some(free) => *free = Some(event),
            None => self.events.push(Some(event)),
        }
        self.count += 1;
        self.heap.push(Reverse((at_us, self.count, slot)));
    }

    /// Removes the earliest event if it is due by `until_us`.
    pub(crate) fn pop_until(&mut self, until_us: u64) -> Option<(u64, E)> {
        let Reverse((at_us, ..)) = self.heap.peek()?;
        if *at_us <= until_us { self.pop() } else { None }
    }

    /// Removes the earliest event and returns it with its time.
    pub(crate) fn pop(&mut self) -> Option<(u64, E)> {
        let Reverse((at_us, _, slot)) = self.heap.pop()?;
        self.free.push(slot);
        Some((at_us, self.events[slot].take()?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_are_ordered_by_time_then_by_insertion() {
        let mut queue = EventQueue::new();
        for (at_us, event) in [(5, 'c'), (1, 'a'), (5, 'd'), (3, 'b')] {
            queue.schedule(at_us, event);
        }
        let order: Vec<char> = std::iter::from_fn(|| queue.pop()).map(|(_, e)| e).collect();
        assert_eq!(order, ['a', 'b', 'c', 'd']);
    }
}
