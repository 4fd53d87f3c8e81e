//! Timing helpers for the threads of a trial.

use std::thread::{self, ScopedJoinHandle};
use std::time::{Instant, UNIX_EPOCH};

/// Writes to the trial's log, with the time of day in UTC for comparison with the servers' logs.
pub fn log(event: &str) {
    let now = UNIX_EPOCH.elapsed().unwrap_or_default();
    let (s, ms) = (now.as_secs(), now.subsec_millis());
    eprintln!("{:02}:{:02}:{:02}.{ms:03} {event}", s / 3600 % 24, s / 60 % 60, s % 60);
}

pub fn sleep_until(time: Instant) {
    thread::sleep(time.saturating_duration_since(Instant::now()));
}

/// Waits for a thread's result, and propagates its panic.
pub fn join<T>(thread: ScopedJoinHandle<'_, T>) -> T {
    thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Runs `task` for each position below `count`, all at once.
pub fn at_each_member<T: Send>(
    count: usize,
    task: impl Fn(usize) -> anyhow::Result<T> + Sync,
) -> anyhow::Result<Vec<T>> {
    let task = &task;
    thread::scope(|scope| {
        let threads = Vec::from_iter((0..count).map(|it| scope.spawn(move || task(it))));
        threads.into_iter().map(join).collect()
    })
}
