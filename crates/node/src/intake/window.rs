//! The limit on the cost of bulk requests in flight. Transactions commit in order, so a light
//! client's write waits for all of them.
//!
//! As in delay-based congestion control, the window is what completes in [`ROUND_TRIPS`] unloaded
//! round trips and [`QUEUE_MS`]. It grows on slow disks and long links, where more must be in flight
//! for the same throughput, and it does not grow with a queue.
//!
//! All reads that wait for one commit are answered together, under the write lock. So bulk reads
//! also start at a limited rate, however large the window is.
//!
//! A request that fills the window alone occupies the core for long. The next one would keep the
//! light writes that have waited for it from being answered, so it starts after a short pause.

use crate::settings::WindowLimits;

/// The queuing delay that the window aims at.
const QUEUE_MS: u64 = 4;

/// Under group commit, a write without any queue takes two: it waits for the running fsync, and
/// then for its own. The third leaves the window room to grow.
const ROUND_TRIPS: u64 = 3;

/// The unloaded round trip is measured again once the window has been full for this many of them,
/// but within this range. That leaves the pipeline almost idle for two round trips, which a short
/// burst must not pay.
const PROBE_ROUND_TRIPS: u64 = 100;
const PROBE_INTERVAL_MS: (u64, u64) = (1000, 10_000);

/// A low estimate of the cost that an ensemble processes per millisecond. It keeps a long request's
/// own processing out of the round trip, and sizes the window for a new round trip.
const COST_PER_MS: u64 = 100;

/// A new round trip sizes the window to at most this many smallest windows. A long link may also be
/// thin, and then needs seconds for each megabyte.
const JUMP_WINDOWS_MAX: u64 = 5;

/// The pause for light writes is one part in this many of the long request's latency, within this
/// range.
const PAUSE_DIVISOR: i64 = 8;
const PAUSE_MS: (i64, i64) = (1, 4);

#[derive(Debug)]
pub(super) struct Window {
    min: u64,
    size: u64,
    /// The cost of all requests so far, and of those that have completed.
    started: u64,
    completed: u64,
    /// The cost of the reads that take the core's time from `answered_ms` on. It falls by the
    /// smallest window in each millisecond.
    answered: u64,
    answered_ms: i64,
    /// No bulk request starts before this time.
    paused_until_ms: i64,
    timed: Option<TimedRequest>,
    /// The least latency of a write since the last probe, or since the start.
    round_trip_ms: Option<u64>,
    probe: Probe,
}

/// The measurement of the unloaded round trip.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Probe {
    /// It is due once the window has been full for this many more milliseconds.
    Waiting(u64),
    /// The requests in flight complete first.
    Draining,
    /// The timed request runs alone.
    Timing,
}

/// The one request whose latency is being measured.
#[derive(Clone, Copy, Debug)]
struct TimedRequest {
    cost: u64,
    is_read: bool,
    started_at_ms: i64,
    /// The window's counters just before the request.
    started: u64,
    completed: u64,
    /// True if the window has been full since it started.
    was_full: bool,
    /// True if a light write has started since.
    has_delayed_write: bool,
}

impl Window {
    pub(super) fn new(limits: WindowLimits) -> Window {
        let min = limits.bulk_min as u64;
        Window {
            min,
            size: min,
            started: 0,
            completed: 0,
            answered: 0,
            answered_ms: 0,
            paused_until_ms: 0,
            timed: None,
            round_trip_ms: None,
            probe: Probe::Waiting(PROBE_INTERVAL_MS.0),
        }
    }

    fn in_flight(&self) -> u64 {
        self.started - self.completed
    }

    /// True if a request of any cost may start.
    pub(super) fn has_room(&self, now_ms: i64) -> bool {
        !self.is_full() && self.answered_at(now_ms) < self.min && now_ms >= self.paused_until_ms
    }

    /// True if only the completion of a request in flight can make room.
    pub(super) fn is_full(&self) -> bool {
        match self.probe {
            Probe::Waiting(_) => self.in_flight() >= self.size,
            Probe::Draining | Probe::Timing => self.in_flight() > 0,
        }
    }

    fn answered_at(&self, now_ms: i64) -> u64 {
        let elapsed_ms = u64::try_from(now_ms - self.answered_ms).unwrap_or(0);
        self.answered.saturating_sub(self.min.saturating_mul(elapsed_ms))
    }

    /// Records a request that is now in flight.
    pub(super) fn record_started(&mut self, cost: usize, is_read: bool, now_ms: i64) {
        let cost = cost as u64;
        let is_full = self.in_flight() + cost >= self.size;
        self.probe = match self.probe {
            Probe::Waiting(0) if is_full => Probe::Draining,
            Probe::Draining if self.in_flight() == 0 => Probe::Timing,
            Probe::Waiting(_) | Probe::Draining | Probe::Timing => self.probe,
        };

        let timed = self.timed.get_or_insert(TimedRequest {
            cost,
            is_read,
            started_at_ms: now_ms,
            started: self.started,
            completed: self.completed,
            was_full: false,
            has_delayed_write: false,
        });
        timed.was_full |= is_full;
        self.started += cost;
    }

    /// Records the start of a write that takes no room.
    pub(super) fn record_light_write(&mut self) {
        if let Some(timed) = &mut self.timed {
            timed.has_delayed_write = true;
        }
    }

    /// Records the cost of replies that the core writes, at once or after a commit.
    pub(super) fn record_answered(&mut self, cost: usize, now_ms: i64) {
        self.answered = self.answered_at(now_ms) + cost as u64;
        self.answered_ms = self.answered_ms.max(now_ms);
    }

    /// Records the cost that is still in flight. Resizes the window once per round trip.
    pub(super) fn update(&mut self, in_flight: usize, now_ms: i64) {
        self.completed = self.started.saturating_sub(in_flight as u64).max(self.completed);
        let Some(timed) = self.timed.take_if(|it| it.started + it.cost <= self.completed) else {
            return;
        };

        let elapsed_ms = now_ms - timed.started_at_ms;
        if timed.has_delayed_write && timed.cost >= self.size {
            let (min_ms, max_ms) = PAUSE_MS;
            self.paused_until_ms = now_ms + (elapsed_ms / PAUSE_DIVISOR).clamp(min_ms, max_ms);
        }

        let latency_ms = elapsed_ms.max(1).unsigned_abs();
        if let Probe::Waiting(left_ms) = &mut self.probe
            && timed.was_full
        {
            *left_ms = left_ms.saturating_sub(latency_ms);
        }

        // A read waits only for the rest of an earlier write's round trip. In a probe, that write
        // has just started.
        let before_ms = self.round_trip_ms.unwrap_or(0);
        if !timed.is_read || self.probe == Probe::Timing {
            self.record_round_trip(latency_ms.saturating_sub(timed.cost / COST_PER_MS));
        }
        self.resize(self.completed - timed.completed, latency_ms);

        // A longer pipeline holds more. Growing into it would take many of its long round trips.
        let added_ms = self.round_trip_ms.unwrap_or(0).saturating_sub(before_ms);
        self.size = self.size.max((added_ms * COST_PER_MS).min(JUMP_WINDOWS_MAX * self.min));
    }

    /// Only a probe can raise the round trip, because any other sample may include queuing.
    fn record_round_trip(&mut self, sample_ms: u64) {
        if self.probe == Probe::Timing {
            let (min_ms, max_ms) = PROBE_INTERVAL_MS;
            self.probe = Probe::Waiting((PROBE_ROUND_TRIPS * sample_ms).clamp(min_ms, max_ms));
            self.round_trip_ms = None;
        }
        self.round_trip_ms = Some(self.round_trip_ms.map_or(sample_ms, |ms| ms.min(sample_ms)));
    }

    /// Sizes the window from the cost that has `completed` in `latency_ms`, up to twice that cost.
    fn resize(&mut self, completed: u64, latency_ms: u64) {
        let round_trip_ms = self.round_trip_ms.map_or(latency_ms, |ms| ms.min(latency_ms));
        let target_ms = ROUND_TRIPS * round_trip_ms + QUEUE_MS;
        let size = completed * target_ms.min(2 * latency_ms) / latency_ms;

        // Without a queue, little may have completed only because little was asked.
        self.size = size.max(if latency_ms > target_ms { self.min } else { self.size });
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::VecDeque;

    use super::*;

    /// Saturates a pipeline that processes 100 units per millisecond, and adds a delay. Returns its
    /// utilization in percent and its mean latency, in the second of two minutes.
    fn saturate(cost: usize, delay_ms: impl Fn(i64) -> i64) -> (usize, i64) {
        let (mut window, mut in_flight) = (Window::new(WindowLimits::DEFAULT), VecDeque::new());
        let (mut busy_until_ms, mut count, mut total_ms) = (0, 0, 0);
        for now_ms in 0..120_000 {
            while in_flight.pop_front_if(|done_ms| *done_ms <= now_ms).is_some() {}
            window.update(in_flight.len() * cost, now_ms);
            while window.has_room(now_ms) {
                window.record_started(cost, false, now_ms);
                busy_until_ms = now_ms.max(busy_until_ms) + i64::try_from(cost / 100).unwrap();
                let done_ms = busy_until_ms + delay_ms(now_ms);
                in_flight.push_back(done_ms);
                if now_ms >= 60_000 {
                    (count, total_ms) = (count + 1, total_ms + done_ms - now_ms);
                }
            }
        }
        (count * cost / 60_000, total_ms / i64::try_from(count).unwrap())
    }

    /// A log that writes 400 units per millisecond. Each fsync covers all requests that have
    /// started before it.
    struct GroupCommit {
        window: Window,
        cost: usize,
        /// When each request has arrived: those that wait for the window, for the next fsync, and
        /// for the current one.
        waiting: VecDeque<i64>,
        started: VecDeque<i64>,
        syncing: VecDeque<i64>,
        synced_at_ms: i64,
    }

    impl GroupCommit {
        fn new(limits: WindowLimits, cost: usize) -> GroupCommit {
            GroupCommit {
                window: Window::new(limits),
                cost,
                waiting: VecDeque::new(),
                started: VecDeque::new(),
                syncing: VecDeque::new(),
                synced_at_ms: 0,
            }
        }

        /// Runs for a millisecond, and returns the latencies of the requests that complete.
        fn step(&mut self, now_ms: i64, fsync_ms: i64) -> VecDeque<i64> {
            let mut completed = VecDeque::new();
            if now_ms >= self.synced_at_ms {
                completed.extend(self.syncing.drain(..).map(|arrived_ms| now_ms - arrived_ms));
                self.syncing.append(&mut self.started);

                let write_ms = i64::try_from(self.syncing.len() * self.cost / 400).unwrap();
                let busy_ms = if self.syncing.is_empty() { 0 } else { write_ms + fsync_ms };
                self.synced_at_ms = now_ms + busy_ms;
            }

            self.window.update((self.started.len() + self.syncing.len()) * self.cost, now_ms);
            while self.window.has_room(now_ms)
                && let Some(arrived_ms) = self.waiting.pop_front()
            {
                self.window.record_started(self.cost, false, now_ms);
                self.started.push_back(arrived_ms);
            }
            completed
        }
    }

    /// Limits that no request reaches, as in Java.
    const OPEN: WindowLimits = WindowLimits { light: 64, bulk_min: 1 << 30 };

    #[test]
    fn a_deep_pipeline_keeps_its_throughput_under_group_commit() {
        for fsync_ms in [10, 30, 100] {
            let [limited, open] = [WindowLimits::DEFAULT, OPEN].map(|limits| {
                let mut log = GroupCommit::new(limits, 10);
                let mut count = 0;
                for now_ms in 0..10_000 {
                    // The clients keep 400 requests in flight, and send at most 100 at once.
                    let in_flight = log.waiting.len() + log.started.len() + log.syncing.len();
                    log.waiting.extend(core::iter::repeat_n(now_ms, (400 - in_flight).min(100)));
                    count += log.step(now_ms, fsync_ms).len();
                }
                count
            });
            assert!(100 * limited >= 90 * open, "{limited} of {open} with {fsync_ms} ms");
        }
    }

    #[test]
    fn a_sudden_stream_of_large_writes_waits_only_for_slow_commits() {
        let [limited_ms, open_ms] = [WindowLimits::DEFAULT, OPEN].map(|limits| {
            let mut log = GroupCommit::new(limits, 100);
            let mut total_ms = 0;
            for now_ms in 0..60_000 {
                log.waiting.extend((now_ms < 5000 && now_ms % 25 == 0).then_some(now_ms));
                total_ms += log.step(now_ms, 300).iter().sum::<i64>();
            }
            total_ms / 200
        });
        assert!(90 * limited_ms <= 100 * open_ms, "{limited_ms} ms instead of {open_ms}");
    }

    /// A backlog on the link delays every other write, and the ACKs that keep the quorum.
    #[test]
    fn a_deep_pipeline_builds_no_long_backlog_on_a_thin_link() {
        for (cost, transfer_ms, delay_ms) in [(100, 80, 150), (1000, 200, 40)] {
            let mut window = Window::new(WindowLimits::DEFAULT);
            let mut in_flight = VecDeque::new();
            let mut busy_until_ms = 0;
            for now_ms in 0..60_000 {
                in_flight.pop_front_if(|done_ms| *done_ms <= now_ms);
                window.update(in_flight.len() * cost, now_ms);

                while window.has_room(now_ms) {
                    window.record_started(cost, false, now_ms);
                    busy_until_ms = now_ms.max(busy_until_ms) + transfer_ms;
                    in_flight.push_back(busy_until_ms + delay_ms);
                }
                assert!(busy_until_ms - now_ms < 2500, "{} at {now_ms} ms", in_flight.len());
            }
        }
    }

    #[test]
    fn a_fast_pipeline_is_busy_with_a_short_queue() {
        let (percent, latency_ms) = saturate(100, |_| 1);
        assert!(percent >= 95 && latency_ms <= 10, "{percent}% at {latency_ms} ms");
    }

    #[test]
    fn long_requests_run_one_at_a_time() {
        assert_eq!(saturate(5000, |_| 1), (98, 51));
    }

    #[test]
    fn only_a_long_request_that_has_delayed_a_light_write_is_followed_by_a_pause() {
        for (cost, has_light_write, pause_ms) in [(5000, true, 3), (5000, false, 0), (100, true, 0)]
        {
            let mut window = Window::new(WindowLimits::DEFAULT);
            window.record_started(cost, false, 0);
            if has_light_write {
                window.record_light_write();
            }
            window.update(0, 24);

            assert_eq!((24..).find(|now_ms| window.has_room(*now_ms)), Some(24 + pause_ms));
        }
    }

    #[test]
    fn the_window_follows_a_round_trip_that_changes() {
        for cost in [100, 900] {
            let (percent, latency_ms) = saturate(cost, |ms| if ms < 30_000 { 1 } else { 100 });
            assert!(percent >= 95 && latency_ms <= 320, "{percent}% at {latency_ms} ms");
            let (_, latency_ms) = saturate(cost, |ms| if ms < 30_000 { 100 } else { 1 });
            assert!(latency_ms <= 10, "{latency_ms} ms");
        }
    }

    #[test]
    fn bursts_on_a_long_link_never_wait_for_a_probe() {
        let mut window = Window::new(WindowLimits::DEFAULT);
        for start_ms in [0, 60_000, 120_000] {
            // The burst fills the window, and one completion must make room for the next request.
            let mut count = 0;
            while window.has_room(start_ms) {
                window.record_started(100, false, start_ms);
                count += 1;
            }
            window.update((count - 2) * 100, start_ms + 80);
            assert!(window.has_room(start_ms + 80), "the burst at {start_ms} ms waits");
            window.update(0, start_ms + 80);
        }
    }

    #[test]
    fn a_read_behind_an_old_write_does_not_shorten_the_round_trip() {
        let mut window = Window::new(WindowLimits::DEFAULT);
        window.record_started(1, false, 0);
        window.record_started(511, false, 0);
        window.update(511, 80);

        // This read waited for room, and its write commits with the next fsync.
        window.record_started(1, true, 80);
        window.update(0, 82);

        window.record_started(900, false, 1000);
        window.update(0, 1080);
        window.record_started(900, false, 2000);
        assert!(window.has_room(2000), "the window is {}", window.size);
    }

    #[test]
    fn reads_that_are_answered_at_once_close_the_window_for_a_millisecond() {
        let mut window = Window::new(WindowLimits::DEFAULT);
        window.record_answered(1000, 7);
        assert!(!window.has_room(7) && window.has_room(8));
    }
}
