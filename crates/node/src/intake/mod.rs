//! Every input that has reached the core and has not started (`docs/internals/requests.md`).
//!
//! An input passes three checks in turn: Java's request `throttle`, the guard of low `memory`, and
//! the fair `window`. The last two only judge, while the input stays in its connection's `line`.
//! [`Intake`] decides what starts next, and the core starts it.

mod line;
mod memory;
mod throttle;
mod window;

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec;

use base::{SessionId, mutant};
use tree::{Change, ConnId, Tree};
use wire::{Limits, OpCode, path};

use self::line::{Lines, Waiting};
use self::memory::{Front, Shortage, Verdict};
use self::throttle::{Candidate, Throttle};
use self::window::Window;
use crate::client::{Admission, ClientInput, ConnectionState, Connections, Load, Sink};
use crate::settings::Settings;

/// An input that the core must handle now.
pub(crate) struct Ready {
    pub(crate) input: ClientInput,
    pub(crate) refusal: Option<Refusal>,
    /// Its cost if it takes room in the window, or else 0.
    pub(crate) bulk_cost: usize,
}

/// Why an input is not executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// Its client is gone, or has given up.
    Stale,
    /// It has waited longer than `throttled_op_wait_time`.
    TooLate,
    LacksMemory,
}

/// What the decisions depend on, lent for one call.
pub(crate) struct Surroundings<'a> {
    pub(crate) connections: &'a Connections,
    pub(crate) tree: &'a Tree,
    pub(crate) sink: &'a mut dyn Sink,
    pub(crate) now_ms: i64,
}

/// How far [`Intake::take_ready`] has got since [`Intake::reconsider`]. The checks go last to first,
/// so that the inputs that have waited longest take the room.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Sweep {
    Memory,
    Window,
    Throttle,
    Done,
}

pub(crate) struct Intake {
    throttle: Throttle,
    lines: Lines,
    /// Present while memory is low, and until the inputs that waited for it have gone.
    shortage: Option<Box<Shortage>>,
    /// The connections whose next inputs are due for the memory check.
    due: VecDeque<ConnId>,
    window: Window,
    /// The inputs that have been given their share, and are being started.
    share: Option<(ConnId, vec::IntoIter<Waiting>)>,
    /// When the window was last considered, on the monotonic clock.
    scheduled_at_ms: i64,
    sweep: Sweep,
    /// True while too much waits for this server's own disk. The followers can commit without it,
    /// so the window alone would not bound that.
    pub(crate) is_log_behind: bool,
    light_cost: usize,
    limits: Limits,
    reserve_bytes: usize,
}

impl Intake {
    pub(crate) fn new(settings: &Settings, now_ms: i64) -> Intake {
        Intake {
            throttle: Throttle::new(settings.throttle),
            lines: Lines::new(settings.window.light),
            shortage: None,
            due: VecDeque::new(),
            window: Window::new(settings.window),
            share: None,
            scheduled_at_ms: now_ms,
            sweep: Sweep::Done,
            is_log_behind: false,
            light_cost: settings.window.light,
            limits: settings.limits,
            reserve_bytes: settings.reserve_bytes,
        }
    }

    /// Takes a new input, and returns it if it need not wait. Otherwise the caller must drain
    /// [`Intake::take_ready`].
    #[inline]
    pub(crate) fn offer(&mut self, input: ClientInput, at: &mut Surroundings<'_>) -> Option<Ready> {
        // A new input must not overtake those that wait, which may be of its own connection.
        let result =
            if self.throttle.is_empty() { self.pass_throttle(input, at) } else { Err(input) };

        match result {
            Ok(ready) => ready,
            Err(input) => {
                if input.load().requests > 0 {
                    at.sink.on_admission(Admission::Waiting, 0);
                }
                self.throttle.push_back(input);
                None
            }
        }
    }

    /// Has [`Intake::take_ready`] consider all waiting inputs again.
    pub(crate) fn reconsider(&mut self, now_ms: i64) {
        if self.shortage.as_mut().is_some_and(|shortage| shortage.take_due(now_ms)) {
            self.due.extend(self.lines.with_unchecked());
        }
        if self.shortage.is_some() || self.awaits_room() {
            self.sweep = Sweep::Memory;
        }
    }

    /// Returns the next input that may start. The caller must start it before the next call.
    pub(crate) fn take_ready(&mut self, at: &mut Surroundings<'_>) -> Option<Ready> {
        loop {
            if !self.due.is_empty()
                && let Some(ready) = self.check_due(at)
            {
                return Some(ready);
            }

            match self.sweep {
                Sweep::Memory => {
                    // Without the shortage, new inputs would skip the memory check and overtake
                    // those that still wait for it.
                    let is_drained = self.lines.unchecked_load().requests == 0;
                    self.shortage.take_if(|shortage| is_drained && shortage.is_over());

                    self.scheduled_at_ms = at.now_ms;
                    self.sweep = Sweep::Window;
                }
                Sweep::Window => match self.take_from_share(at) {
                    Some(ready) => return Some(ready),
                    None => self.sweep = Sweep::Throttle,
                },
                Sweep::Throttle => match self.throttle.pop().map(|it| self.pass_throttle(it, at)) {
                    Some(Ok(Some(ready))) => return Some(ready),
                    Some(Ok(None)) => {}
                    Some(Err(input)) => {
                        self.throttle.push_front(input);
                        self.sweep = Sweep::Done;
                    }
                    None => self.sweep = Sweep::Done,
                },
                Sweep::Done => return None,
            }
        }
    }

    /// Returns the input as an error if the throttle has no room for it.
    #[inline(always)]
    fn pass_throttle(
        &mut self,
        input: ClientInput,
        at: &mut Surroundings<'_>,
    ) -> Result<Option<Ready>, ClientInput> {
        let (mut candidate, cost, queued) = match &input {
            ClientInput::Requested { conn, op, body, offset, received_ms, .. } => {
                // The core has closed the connection. Its gate stays closed, so that no later read
                // overtakes the dropped request.
                let Some(connection) = at.connections.get(*conn) else { return Ok(None) };

                self.begin_shortage_if_needed(&connection.state, *offset);

                let candidate = Candidate::new(&connection.state, *op, at.now_ms - received_ms);
                let cost = connection.output.estimate(at.tree, *op, body);
                (candidate, cost, connection.requests.len())
            }
            ClientInput::Connected { state, .. } => {
                (Candidate::new(state, OpCode::CreateSession, 0), 0, 0)
            }
            ClientInput::Authenticated { .. } | ClientInput::Disconnected { .. } => {
                return Ok(self.pass_memory(Waiting { input, refusal: None, cost: 0 }, 0, at));
            }
        };

        candidate.in_flight = at.connections.queued().requests + self.lines.checked_load().requests;
        let admission = self.throttle.decide(&candidate);
        if admission == Admission::Waiting {
            return Err(input);
        }
        at.sink.on_admission(admission, candidate.waited_ms);

        if admission == Admission::Dropped {
            return Ok(Some(Ready { input, refusal: Some(Refusal::Stale), bulk_cost: 0 }));
        }
        let refusal = (admission == Admission::TooLate).then_some(Refusal::TooLate);
        Ok(self.pass_memory(Waiting { input, refusal, cost }, queued, at))
    }

    /// Turns the memory check on, if the connection's request at this offset needs it.
    #[inline(always)]
    fn begin_shortage_if_needed(&mut self, state: &ConnectionState, offset: u64) {
        let backpressure = &state.backpressure;
        let needs_check = backpressure.is_memory_short() || state.is_behind_refusal(offset);
        if needs_check && self.shortage.is_none() {
            let shortage = Shortage::new(backpressure.clone(), self.limits, self.reserve_bytes);
            self.shortage = Some(Box::new(shortage));
        }
    }

    /// `queued` counts the connection's requests that have started and are unanswered.
    #[inline(always)]
    fn pass_memory(
        &mut self,
        waiting: Waiting,
        queued: usize,
        at: &Surroundings<'_>,
    ) -> Option<Ready> {
        // During a shortage reads join the line too, or they would overtake a waiting write.
        let shortage = self.shortage.as_ref();
        mutant!(ReadPassesWaitingWrite, let shortage = shortage.filter(|_| !is_read(&waiting.input)));
        let Some(shortage) = shortage else { return self.pass_window(waiting, queued, at) };

        // Beyond the bound, the write at the front of the line fails to make room.
        let conn = waiting.input.conn();
        let is_next = self.lines.push_unchecked(waiting);
        if is_next || self.lines.unchecked_load().bytes > shortage.waiting_bytes_max {
            self.due.push_back(conn);
        }
        None
    }

    /// Moves the inputs of the due connections on, until one may start or all must wait.
    #[cold]
    fn check_due(&mut self, at: &Surroundings<'_>) -> Option<Ready> {
        while let Some(&conn) = self.due.front() {
            let queued = at.connections.get(conn).map_or(0, |it| it.requests.len());
            let Some(waiting) = self.take_unless_waiting(conn, queued, at) else {
                self.due.pop_front();
                continue;
            };
            if let Some(ready) = self.pass_window(waiting, queued, at) {
                return Some(ready);
            }
        }
        None
    }

    /// Removes the connection's first unchecked input, unless it must wait for memory.
    fn take_unless_waiting(
        &mut self,
        conn: ConnId,
        queued: usize,
        at: &Surroundings<'_>,
    ) -> Option<Waiting> {
        let input = &self.lines.first_unchecked(conn)?.input;
        let verdict = match (&mut self.shortage, at.connections.get(conn)) {
            (Some(shortage), Some(connection)) => {
                let front = Front {
                    input,
                    state: &connection.state,
                    is_idle: queued == 0 && !self.lines.awaits_share(conn),
                    waiting_bytes: self.lines.unchecked_load().bytes,
                };
                shortage.judge(&front, at.tree, at.now_ms)
            }
            _ => Verdict::Pass,
        };
        if verdict == Verdict::Wait {
            return None;
        }

        let mut waiting = self.lines.take_unchecked(conn)?;
        if verdict == Verdict::Refuse {
            waiting.refusal = Some(Refusal::LacksMemory);
        }
        Some(waiting)
    }

    /// Lets a light input start at once, and a bulk one if none waits and the window has room.
    #[inline(always)]
    fn pass_window(
        &mut self,
        waiting: Waiting,
        queued: usize,
        at: &Surroundings<'_>,
    ) -> Option<Ready> {
        let conn = waiting.input.conn();
        let awaits_log = self.is_log_behind && waiting.cost > 0 && !is_read(&waiting.input);
        let is_light = waiting.cost * (queued + 1) <= self.light_cost && !awaits_log;

        // A light input still waits for the earlier inputs of its own connection.
        if is_light && !self.lines.awaits_share(conn) {
            if !is_read(&waiting.input) {
                self.window.record_light_write();
            }
            return Some(Ready { input: waiting.input, refusal: waiting.refusal, bulk_cost: 0 });
        }

        if !self.lines.has_checked() && self.update_window(at.connections, at.now_ms) {
            return Some(as_bulk(waiting));
        }

        if let Some(connection) = at.connections.get(conn) {
            connection.state.set_awaiting_share(true);
        }
        self.lines.push_checked(waiting);
        self.scheduled_at_ms = at.now_ms;
        None
    }

    /// Returns the next input of the current share, or of the next one if the window has room.
    fn take_from_share(&mut self, at: &mut Surroundings<'_>) -> Option<Ready> {
        loop {
            if let Some(waiting) = self.share.as_mut().and_then(|(_, inputs)| inputs.next()) {
                return Some(as_bulk(waiting));
            }

            self.finish_share(at);
            if !self.lines.has_checked() || !self.update_window(at.connections, at.now_ms) {
                return None;
            }

            let (conn, inputs) = self.lines.take_share()?;
            for chunk in inputs.chunks(Tree::PREFETCH_MAX) {
                at.tree.prefetch(chunk.iter().filter_map(leading_path));
            }
            self.share = Some((conn, inputs.into_iter()));
        }
    }

    /// Ends the current share. Its connection is read again, unless it waits for another one.
    fn finish_share(&mut self, at: &mut Surroundings<'_>) {
        if let Some((conn, _)) = self.share.take()
            && !self.lines.awaits_share(conn)
            && let Some(connection) = at.connections.get(conn)
        {
            connection.state.set_awaiting_share(false);
            // A flush wakes the connection's task.
            at.sink.flush(conn);
        }
    }

    /// Returns true if a bulk request may start.
    pub(crate) fn update_window(&mut self, connections: &Connections, now_ms: i64) -> bool {
        self.window.update(connections.bulk_cost(), now_ms);
        self.window.has_room(now_ms) && !self.is_log_behind
    }

    /// Records the start of a bulk request, of whose cost `in_flight` is still unanswered.
    pub(crate) fn record_bulk(
        &mut self,
        cost: usize,
        in_flight: usize,
        is_read: bool,
        now_ms: i64,
    ) {
        if in_flight == 0 {
            return self.window.record_answered(cost, now_ms);
        }

        self.window.record_started(in_flight, is_read, now_ms);
        if is_read {
            // All reads that wait for one commit are answered under the write lock, and their
            // replies pile up in memory. So long ones start at half the rate.
            self.window.record_answered(2 * (in_flight - 1), now_ms);
        }
    }

    /// Accounts for a change by a transaction of this session.
    #[inline]
    pub(crate) fn record_change(&mut self, session: SessionId, change: &Change<'_>) {
        if let Some(shortage) = &mut self.shortage {
            shortage.reserve.record(session, change);
        }
    }

    pub(crate) fn remove_session(&mut self, session: SessionId) {
        if let Some(shortage) = &mut self.shortage {
            shortage.reserve.remove_session(session);
        }
    }

    /// True if inputs wait for room that a commit makes.
    pub(crate) fn awaits_room(&self) -> bool {
        !self.throttle.is_empty() || self.lines.has_checked()
    }

    /// What the waiting inputs add to the load that causes backpressure. The number of those that
    /// wait for their share must not pause other clients, and those that wait for memory have their
    /// own bound.
    pub(crate) fn load(&self) -> Load {
        self.throttle.load() + Load { requests: 0, bytes: self.lines.checked_load().bytes }
    }

    /// The number of waiting inputs that [`Intake::load`] leaves out.
    pub(crate) fn count_beyond_load(&self) -> usize {
        self.lines.checked_load().requests + self.lines.unchecked_load().requests
    }

    /// When the waiting inputs need a tick, because no commit may come to start them.
    pub(crate) fn poll_timeout(&self, connections: &Connections) -> Option<i64> {
        let has_room = || connections.bulk_cost() == 0 || !self.window.is_full();
        let window_ms =
            (self.lines.has_checked() && has_room()).then_some(self.scheduled_at_ms + 1);

        let shortage = self.shortage.as_ref().filter(|_| self.lines.unchecked_load().requests > 0);
        window_ms.into_iter().chain(shortage.map(|it| it.next_check_ms)).min()
    }
}

pub(crate) fn is_read(input: &ClientInput) -> bool {
    matches!(input, ClientInput::Requested { op, .. } if !op.is_write())
}

fn as_bulk(waiting: Waiting) -> Ready {
    Ready { input: waiting.input, refusal: waiting.refusal, bulk_cost: waiting.cost }
}

fn leading_path(waiting: &Waiting) -> Option<&[u8]> {
    let ClientInput::Requested { body, .. } = &waiting.input else { return None };
    path::leading(body)
}
