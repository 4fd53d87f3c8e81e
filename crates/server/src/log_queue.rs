use std::collections::VecDeque;
use std::pin::pin;
use std::time::{Duration, Instant};

use node::{Append, Chore};
use parking_lot::{Condvar, Mutex};
use tokio::sync::Notify;

use crate::gathering;
use crate::memory::Part;

/// So many bytes are written at once, and one group more: whoever waits for the first of a long backlog is not to wait for the last.
const TOGETHER_BYTES: usize = 8 << 20;

/// Groups on their way to the log. Bounded by back-pressure: nothing is read, neither from clients nor from other servers, while too
/// many bytes are under way.
#[derive(Debug, Default)]
pub(crate) struct LogQueue {
    state: Mutex<State>,
    changed: Condvar,
    /// Rung when the disk keeps up again.
    has_room: Notify,
    /// Something is durable.
    has_written: Condvar,
}

/// A group that waits for its turn at the log.
#[derive(Debug)]
pub(crate) struct Group {
    pub(crate) append: Append,
    pub(crate) since: Instant,
}

/// What the log's thread does next.
pub(crate) enum Work {
    /// Writes all of these at once.
    Groups(VecDeque<Group>),
    /// Something else, for a member of an ensemble.
    Chore(Chore),
}

#[derive(Debug, Default)]
struct State {
    groups: VecDeque<Group>,
    /// What is to be done behind them: chores, and the groups behind those.
    behind: VecDeque<(Chore, Instant)>,
    is_closed: bool,
    /// Whether the log thread waits for groups.
    is_idle: bool,
    /// Bytes that wait, and those that are being written.
    waiting: usize,
    under_way: usize,
    /// Groups that were ever pushed, taken and written.
    pushed: u64,
    taken: u64,
    written: u64,
    /// Transactions that were pushed since the last were written.
    came: u64,
}

impl LogQueue {
    pub(crate) fn push(&self, chore: Chore) {
        let since = Instant::now();
        let mut state = self.state.lock();
        // Nobody is told that it was done, so nobody relies on it.
        if state.is_closed {
            return;
        }
        if let Chore::Append(append) = &chore {
            state.waiting += append.bytes.len();
            state.pushed += 1;
            state.came += append.entries.len() as u64;
        }
        match chore {
            Chore::Append(append) if state.behind.is_empty() => {
                state.groups.push_back(Group { append, since });
            }
            chore => state.behind.push_back((chore, since)),
        }
        self.changed.notify_one();
    }

    /// Whether nothing waits to be written.
    pub(crate) fn is_empty(&self) -> bool {
        self.state.lock().has_no_work()
    }

    /// Whether anything but groups waits.
    pub(crate) fn has_chores(&self) -> bool {
        self.state.lock().behind.iter().any(|(chore, _)| !matches!(chore, Chore::Append(_)))
    }

    /// Whether the log thread has nothing to do.
    pub(crate) fn is_idle(&self) -> bool {
        let state = self.state.lock();
        state.is_idle && state.has_no_work()
    }

    /// Bytes that are not durable yet.
    pub(crate) fn bytes(&self) -> usize {
        self.state.lock().bytes()
    }

    /// True if the disk keeps up.
    pub(crate) fn has_room(&self) -> bool {
        self.bytes() <= Part::CROWDED.bytes()
    }

    /// Waits until the disk keeps up.
    pub(crate) async fn room(&self) {
        loop {
            let mut rung = pin!(self.has_room.notified());
            // From now on no ringing is missed.
            rung.as_mut().enable();
            if self.has_room() {
                return;
            }
            rung.await;
        }
    }

    /// Whether no more groups are taken in: the server ends.
    pub(crate) fn is_closed(&self) -> bool {
        self.state.lock().is_closed
    }

    /// No more groups are taken in; those there are will still be written.
    pub(crate) fn close(&self) {
        self.state.lock().is_closed = true;
        self.changed.notify_one();
    }

    /// Waits for groups and takes all there are; none once the queue is closed and empty.
    pub(crate) fn take(&self) -> Option<Work> {
        let mut state = self.state.lock();
        state.is_idle = true;
        self.changed.wait_while(&mut state, State::has_nothing);
        state.taken()
    }

    /// The same, but it waits no longer than so.
    pub(crate) fn take_within(&self, patience: Duration) -> Option<Work> {
        let mut state = self.state.lock();
        state.is_idle = true;
        self.changed.wait_while_for(&mut state, State::has_nothing, patience);
        state.taken()
    }

    /// Waits until so many transactions have come since the last were written, though no longer than so, and not if there is something
    /// else to do. Returns how many have.
    pub(crate) fn gather(&self, wanted: u64, patience: Duration) -> u64 {
        let mut state = self.state.lock();
        let waits = |it: &mut State| {
            it.came < wanted
                && it.waiting <= gathering::BYTES_MAX
                && it.behind.is_empty()
                && !it.is_closed
        };
        self.changed.wait_while_for(&mut state, waits, patience);
        state.came
    }

    /// Waits until all that was pushed so far is durable, though no longer than so.
    pub(crate) fn wait_until_written(&self, patience: Duration) {
        let mut state = self.state.lock();
        let upto = state.pushed;
        self.has_written.wait_while_for(&mut state, |state| state.written < upto, patience);
    }

    /// What was taken is durable. To be said before anybody hears of it: who waits for room looks then.
    pub(crate) fn written(&self) {
        let mut state = self.state.lock();
        let was_behind = state.bytes() > Part::CROWDED.bytes();
        (state.under_way, state.came) = (0, 0);
        state.written = state.taken;
        self.has_written.notify_all();
        if was_behind && state.bytes() <= Part::CROWDED.bytes() {
            self.has_room.notify_waiters();
        }
    }
}

impl State {
    fn has_nothing(&mut self) -> bool {
        self.has_no_work() && !self.is_closed
    }

    fn bytes(&self) -> usize {
        self.waiting + self.under_way
    }

    fn has_no_work(&self) -> bool {
        self.groups.is_empty() && self.behind.is_empty()
    }

    fn taken(&mut self) -> Option<Work> {
        self.is_idle = false;
        if self.groups.is_empty() {
            let (chore, since) = self.behind.pop_front()?;
            let Chore::Append(append) = chore else { return Some(Work::Chore(chore)) };
            self.groups.push_back(Group { append, since });
        }
        let groups = self.next_groups();
        // Groups behind a chore that is done come next as if there had been none.
        while let Some((Chore::Append(_), _)) = self.behind.front() {
            if let Some((Chore::Append(append), since)) = self.behind.pop_front() {
                self.groups.push_back(Group { append, since });
            }
        }
        Some(Work::Groups(groups))
    }

    /// All groups that wait, or as many as are written at once.
    fn next_groups(&mut self) -> VecDeque<Group> {
        let together = self.groups.iter().scan(0, |before, group| {
            let fits = *before < TOGETHER_BYTES;
            *before += group.append.bytes.len();
            fits.then_some(*before)
        });
        let (count, bytes) = together.enumerate().last().map_or((0, 0), |(at, sum)| (at + 1, sum));
        self.waiting -= bytes;
        self.under_way = bytes;
        self.taken += count as u64;
        let rest = self.groups.split_off(count);
        std::mem::replace(&mut self.groups, rest)
    }
}

#[cfg(test)]
mod tests {
    use base::Zxid;
    use node::Ticket;

    use super::*;

    fn append(number: i64, bytes: usize) -> Chore {
        let (zxid, bytes) = (Zxid(number), vec![0; bytes]);
        let entries = vec![(zxid, bytes.len())];
        Chore::Append(Append {
            ticket: Ticket { generation: 0, zxid },
            bytes: bytes.into(),
            entries,
        })
    }

    fn take(queue: &LogQueue) -> Option<Vec<i64>> {
        match queue.take() {
            Some(Work::Groups(groups)) => {
                Some(groups.iter().map(|group| group.append.ticket.zxid.0).collect())
            }
            Some(Work::Chore(_)) | None => None,
        }
    }

    #[test]
    fn a_long_backlog_is_written_in_parts_and_in_order() {
        let queue = LogQueue::default();
        (1..=5).for_each(|number| queue.push(append(number, TOGETHER_BYTES / 2)));
        queue.push(Chore::SaveCurrentEpoch(1));
        queue.push(append(6, 1));
        assert_eq!(take(&queue), Some(vec![1, 2]));
        assert_eq!(take(&queue), Some(vec![3, 4]));
        assert_eq!(take(&queue), Some(vec![5]));
        assert!(queue.has_chores());
        assert!(matches!(queue.take(), Some(Work::Chore(Chore::SaveCurrentEpoch(1)))));
        assert!(!queue.has_chores());
        assert_eq!(take(&queue), Some(vec![6]));
        queue.written();
        assert_eq!(queue.bytes(), 0);
    }

    #[test]
    fn only_who_comes_behind_a_sync_counts_as_come_back() {
        let queue = LogQueue::default();
        queue.push(append(1, 1));
        assert_eq!(take(&queue), Some(vec![1]));
        queue.push(append(2, 1));
        queue.written();
        assert_eq!(queue.gather(1, Duration::ZERO), 0);
        queue.push(append(3, 1));
        assert_eq!(queue.gather(1, Duration::MAX), 1);
        queue.close();
        assert_eq!(queue.gather(2, Duration::MAX), 1);
        assert_eq!(take(&queue), Some(vec![2, 3]));
    }

    #[tokio::test]
    async fn whoever_waits_for_room_goes_on_as_soon_as_there_is_some() {
        let queue = LogQueue::default();
        queue.push(append(1, Part::CROWDED.bytes() + 1));
        let take_and_write = async {
            assert_eq!(take(&queue), Some(vec![1]));
            queue.written();
        };
        tokio::join!(queue.room(), take_and_write);
    }
}
