//! Shares the time of one I/O thread among its connections.
//!
//! A connection that uses up its turn's budget waits in a fair queue, for a time that grows with the
//! length of that turn. Meanwhile the others get short turns at once.
//!
//! # Invariant
//! Between two polls for I/O, full turns take at most [`ROUND`] and one turn. So light clients,
//! peers and timers wait no longer for a thousand heavy connections than for one.

use std::task::{Context, Poll, Waker};
use std::time::Duration;

use node::{FairQueue, Ticket};

/// The time for full turns between two polls for I/O.
const ROUND: Duration = Duration::from_millis(2);

/// What a connection may do when it is polled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Turn {
    Full,
    Short,
    /// It is queued, and will be woken.
    Wait,
}

#[derive(Default)]
pub(crate) struct Scheduler {
    queue: FairQueue<Waker>,
    /// The time of all turns in this round.
    spent: Duration,
    /// The task that starts the next round, while it has no reason to.
    idle_task: Option<Waker>,
}

impl Scheduler {
    fn is_contended(&self) -> bool {
        self.spent >= ROUND || !self.queue.is_empty()
    }

    /// The turn of a connection, given the ticket with which it has queued.
    pub(crate) fn turn(&self, ticket: Option<Ticket>) -> Turn {
        match ticket {
            Some(ticket) if self.queue.contains(ticket) => Turn::Wait,
            None if self.is_contended() => Turn::Short,
            Some(_) | None => Turn::Full,
        }
    }

    /// Records a turn. If the connection `needs_more`, queues it and returns its new ticket.
    pub(crate) fn end_turn(
        &mut self,
        ticket: Option<Ticket>,
        took: Duration,
        needs_more: Option<&Waker>,
    ) -> Option<Ticket> {
        self.spent += took;
        let cost = || u32::try_from(took.as_nanos()).unwrap_or(u32::MAX).into();
        let next = needs_more.map(|waker| self.queue.push(waker.clone(), cost(), ticket));

        // Queued connections are woken one at a time. If all were woken at once, their turns could
        // run past the end of the round.
        if ticket.is_some() && self.spent < ROUND {
            self.wake_next();
        }

        if self.is_contended()
            && let Some(task) = self.idle_task.take()
        {
            task.wake();
        }
        next
    }

    /// Ready once another round is needed. The caller lets the runtime poll for I/O, and then calls
    /// [`Scheduler::begin_round`].
    pub(crate) fn poll_contended(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if self.is_contended() {
            return Poll::Ready(());
        }

        self.idle_task = Some(cx.waker().clone());
        Poll::Pending
    }

    pub(crate) fn begin_round(&mut self) {
        self.spent = Duration::ZERO;
        self.wake_next();
    }

    fn wake_next(&mut self) {
        if let Some((_, waker)) = self.queue.pop() {
            waker.wake();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn granted(scheduler: &Scheduler, tickets: &[Option<Ticket>]) -> Vec<usize> {
        (0..tickets.len()).filter(|it| scheduler.turn(tickets[*it]) == Turn::Full).collect()
    }

    #[test]
    fn a_round_has_one_long_turn_and_any_number_of_short_ones() {
        let (mut scheduler, more) = (Scheduler::default(), Some(Waker::noop()));
        let mut tickets = [(); 5].map(|()| scheduler.end_turn(None, 3 * ROUND, more));
        for next in (0..5).cycle().take(20) {
            assert!(granted(&scheduler, &tickets).is_empty());
            assert_eq!(scheduler.turn(None), Turn::Short);
            scheduler.begin_round();
            assert_eq!(granted(&scheduler, &tickets), [next]);
            tickets[next] = scheduler.end_turn(tickets[next], 3 * ROUND, more);
        }
    }

    #[test]
    fn a_quick_turn_passes_the_rest_of_the_round_on() {
        let (mut scheduler, more) = (Scheduler::default(), Some(Waker::noop()));
        let tickets = [ROUND, ROUND / 10].map(|took| scheduler.end_turn(None, took, more));
        scheduler.begin_round();
        assert_eq!(granted(&scheduler, &tickets), [1]);
        scheduler.end_turn(tickets[1], ROUND / 10, None);
        assert_eq!([tickets[0], None].map(|it| scheduler.turn(it)), [Turn::Full; 2]);
    }
}
