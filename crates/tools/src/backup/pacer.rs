//! Paces a backup or a scan, so that it leaves the CPU and the disk to a server on the same machine.

use std::fs::File;
use std::io::{self, Read, Write};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// The work after which the backup pauses.
const SLICE: Duration = Duration::from_millis(2);

/// The length of a pause, as a multiple of the work before it.
const PAUSE_FACTOR: u32 = 11;

/// Longer work was mostly waiting, for example for a pipe.
const PAUSE_MAX: Duration = Duration::from_millis(100);

/// Lets a backup work for a twelfth of the time, or all of it.
pub(crate) struct Pacer {
    /// When the last pause ended; `None` at full speed.
    resumed: Option<Mutex<Instant>>,
}

impl Pacer {
    pub(crate) fn new(is_paced: bool) -> Pacer {
        Pacer { resumed: is_paced.then(|| Mutex::new(Instant::now())) }
    }

    /// Sleeps if a slice of work is done.
    pub(crate) fn pause(&self) {
        let Some(resumed) = &self.resumed else { return };
        let mut resumed = resumed.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(pause) = pause_after(resumed.elapsed()) {
            std::thread::sleep(pause);
            *resumed = Instant::now();
        }
    }
}

fn pause_after(work: Duration) -> Option<Duration> {
    (work >= SLICE).then(|| (work * PAUSE_FACTOR).min(PAUSE_MAX))
}

/// A reader that pauses, or a file that is fsynced after each write. An fsync of the server's log
/// may wait for all dirty pages of the archive.
pub(crate) struct Paced<'p, T>(pub(crate) T, pub(crate) &'p Pacer);

impl<R: Read> Read for Paced<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.1.pause();
        self.0.read(buffer)
    }
}

impl Write for Paced<'_, &File> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.0.write(bytes)?;
        if self.1.resumed.is_some() {
            self.0.sync_data()?;
        }
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pause_is_proportional_to_the_work_up_to_a_limit() {
        let pauses = [1, 3, 5000].map(|ms| pause_after(Duration::from_millis(ms)));
        assert_eq!(pauses, [None, Some(Duration::from_millis(33)), Some(PAUSE_MAX)]);
    }
}
