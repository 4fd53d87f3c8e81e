//! Runs the steps of a pattern by memoized backtracking: a fork that has failed at a position is
//! not tried there again, so nested repetitions take no exponential time.

use super::char_set::is_word;
use super::{Isolated, SLOTS, Step, TooSlow};

/// The limit on the steps that one match executes. It ends the searches that cannot be memoized.
const WORK_MAX: usize = 4 << 20;

type Slots = [Option<usize>; SLOTS];

/// A step, and a position in the line.
#[derive(Clone, Copy)]
struct Thread {
    step: usize,
    at: usize,
}

impl Thread {
    fn jump(self, offset: isize) -> Thread {
        Thread { step: self.step.wrapping_add_signed(offset), at: self.at }
    }

    fn advance_to(self, at: usize) -> Thread {
        Thread { step: self.step + 1, at }
    }
}

/// What backtracking does next.
enum Frame {
    Try(Thread),
    /// Gives a slot its earlier value.
    Restore(usize, Option<usize>),
    /// Records that both branches of a fork have failed.
    Failed(Thread),
}

pub(super) struct Matcher<'a> {
    steps: &'a [Step],
    line: &'a [u8],
    slots: Slots,
    stack: Vec<Frame>,
    /// By step and position. `None` with a backreference, whose result depends on the captures too.
    has_failed: Option<Vec<bool>>,
    work: usize,
}

impl<'a> Matcher<'a> {
    pub(super) fn new(steps: &'a [Step], line: &'a [u8]) -> Matcher<'a> {
        let has_backreference = steps.iter().any(|step| matches!(step, Step::Backreference { .. }));
        let has_failed = (!has_backreference).then(|| vec![false; steps.len() * (line.len() + 1)]);
        Matcher { steps, line, slots: [None; SLOTS], stack: Vec::new(), has_failed, work: 0 }
    }

    /// Returns the slots of the first match in Java's order of preference.
    pub(super) fn find_slots(mut self) -> Result<Option<Slots>, TooSlow> {
        Ok(self.search(Thread { step: 0, at: 0 }, None)?.map(|_| self.slots))
    }

    /// Returns the position at which a thread reaches `Accept`. If there is an `end`, only that
    /// position counts.
    fn search(&mut self, start: Thread, end: Option<usize>) -> Result<Option<usize>, TooSlow> {
        let base = self.stack.len();
        self.stack.push(Frame::Try(start));

        while self.stack.len() > base
            && let Some(frame) = self.stack.pop()
        {
            match frame {
                Frame::Restore(slot, value) => self.slots[slot] = value,
                // The fork could still lead to another end.
                Frame::Failed(_) if end.is_some() => {}
                Frame::Failed(fork) => {
                    if let Some(has_failed) = self.memo_of(fork) {
                        *has_failed = true;
                    }
                }
                Frame::Try(thread) => {
                    if let Some(at) =
                        self.run(thread)?.filter(|at| end.is_none_or(|end| end == *at))
                    {
                        self.drop_alternatives(base);
                        return Ok(Some(at));
                    }
                }
            }
        }
        Ok(None)
    }

    /// Keeps only the frames that undo captures, for the case that the enclosing search backtracks.
    fn drop_alternatives(&mut self, base: usize) {
        let frames = self.stack.split_off(base);
        self.stack.extend(frames.into_iter().filter(|frame| matches!(frame, Frame::Restore(..))));
    }

    /// Runs a thread until it fails or is accepted.
    fn run(&mut self, mut thread: Thread) -> Result<Option<usize>, TooSlow> {
        while !matches!(self.steps[thread.step], Step::Accept) {
            self.work += 1;
            if self.work > WORK_MAX {
                return Err(TooSlow);
            }

            let Some(next) = self.execute(thread)? else { return Ok(None) };
            thread = next;
        }
        Ok(Some(thread.at))
    }

    /// Executes one step. Returns where the thread goes on, unless it fails.
    fn execute(&mut self, thread: Thread) -> Result<Option<Thread>, TooSlow> {
        let at = thread.at;
        let next = thread.jump(1);

        let step = self.steps[thread.step];
        Ok(match step {
            Step::Char(set) => {
                let is_member = self.line.get(at).is_some_and(|byte| set.contains(*byte));
                is_member.then_some(thread.advance_to(at + 1))
            }
            Step::Fork(..) if self.memo_of(thread).is_some_and(|has_failed| *has_failed) => None,
            Step::Fork(first, second) => {
                self.stack.extend([Frame::Failed(thread), Frame::Try(thread.jump(second))]);
                Some(thread.jump(first))
            }
            Step::Jump(offset) => Some(thread.jump(offset)),
            Step::Save(slot) => {
                self.stack.push(Frame::Restore(slot, self.slots[slot].replace(at)));
                Some(next)
            }
            Step::ExitIfEmpty { slot, exit } => {
                Some(if self.slots[slot] == Some(at) { thread.jump(exit) } else { next })
            }
            Step::Start => (at == 0).then_some(next),
            Step::End => (at == self.line.len()).then_some(next),
            Step::WordBoundary(is_expected) => {
                (self.is_boundary(at) == is_expected).then_some(next)
            }
            Step::Backreference { group, ignores_case } => {
                self.find_repeated(group, ignores_case, at).map(|end| thread.advance_to(end))
            }
            Step::Isolated { kind, len } => {
                self.search_isolated(kind, next)?.map(|at| Thread { step: next.step + len, at })
            }
            Step::Accept => unreachable!("an accepted thread has ended"),
        })
    }

    /// Returns the position after an atomic group or a lookaround that holds.
    fn search_isolated(&mut self, kind: Isolated, body: Thread) -> Result<Option<usize>, TooSlow> {
        let holds = match kind {
            Isolated::Atomic => return self.search(body, None),
            Isolated::Ahead(is_expected) => self.search(body, None)?.is_some() == is_expected,
            Isolated::Behind(is_expected) => self.is_behind(body)? == is_expected,
        };
        Ok(holds.then_some(body.at))
    }

    /// True if the body matches some text that ends at its position. The shortest is tried first.
    fn is_behind(&mut self, body: Thread) -> Result<bool, TooSlow> {
        for at in (0..=body.at).rev() {
            self.work += 1;
            if self.search(Thread { at, ..body }, Some(body.at))?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the end of a group's text, if that text is at `at` again.
    fn find_repeated(&self, group: usize, ignores_case: bool, at: usize) -> Option<usize> {
        let captured = self.line.get(self.slots[2 * group]?..self.slots[2 * group + 1]?)?;
        let end = at + captured.len();
        let here = self.line.get(at..end)?;
        (here == captured || ignores_case && here.eq_ignore_ascii_case(captured)).then_some(end)
    }

    fn is_boundary(&self, at: usize) -> bool {
        self.line[..at].last().is_some_and(is_word) != self.line.get(at).is_some_and(is_word)
    }

    fn memo_of(&mut self, fork: Thread) -> Option<&mut bool> {
        self.has_failed.as_mut()?.get_mut(fork.step * (self.line.len() + 1) + fork.at)
    }
}
