use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// What is to happen when. Of what is due at one time, the earlier planned comes first.
#[derive(Debug)]
pub(crate) struct Agenda<E> {
    /// Microseconds, the number of the entry, and the place of its event: events are large, and stay where they are.
    planned: BinaryHeap<Reverse<(u64, u64, usize)>>,
    events: Vec<Option<E>>,
    free: Vec<usize>,
    count: u64,
}

impl<E> Agenda<E> {
    pub(crate) fn new() -> Agenda<E> {
        Agenda { planned: BinaryHeap::new(), events: Vec::new(), free: Vec::new(), count: 0 }
    }

    pub(crate) fn plan(&mut self, at_us: u64, event: E) {
        let place = self.free.pop().unwrap_or(self.events.len());
        match self.events.get_mut(place) {
            Some(free) => *free = Some(event),
            None => self.events.push(Some(event)),
        }
        self.count += 1;
        self.planned.push(Reverse((at_us, self.count, place)));
    }

    /// The next event, with its time.
    pub(crate) fn next(&mut self) -> Option<(u64, E)> {
        let Reverse((at_us, _, place)) = self.planned.pop()?;
        self.free.push(place);
        Some((at_us, self.events[place].take()?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_come_in_the_order_of_their_times_and_then_of_planning() {
        let mut agenda = Agenda::new();
        for (at_us, event) in [(5, 'c'), (1, 'a'), (5, 'd'), (3, 'b')] {
            agenda.plan(at_us, event);
        }
        let order: Vec<char> = std::iter::from_fn(|| agenda.next()).map(|(_, e)| e).collect();
        assert_eq!(order, ['a', 'b', 'c', 'd']);
    }
}
