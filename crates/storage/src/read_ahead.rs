//! Reading ahead: one thread reads and checks a file while another makes a tree of what it holds.

use std::panic::resume_unwind;
use std::path::Path;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;

use crate::error::Error;

/// How many parts are read ahead of what is taken.
const READ_AHEAD_MAX: usize = 4;

/// Where a reading thread passes on what it read.
///
/// Parts are not used twice, on purpose: the tree grows into the memory of those that were taken, so it is the reading thread, which has
/// the time, that waits for the system to find new pages.
pub(crate) struct ReadAhead<P> {
    parts: SyncSender<P>,
}

/// Nobody takes parts any more.
#[derive(Debug)]
pub(crate) struct ReceiverGone;

impl<P> ReadAhead<P> {
    /// Waits while too much is ahead already.
    pub(crate) fn send(&self, part: P) -> Result<(), ReceiverGone> {
        self.parts.send(part).map_err(|_| ReceiverGone)
    }
}

/// Runs `read`, which reads the file at `path`, in a thread of its own, and gives `take` what it passes on, in order.
/// Returns what `read` does, or the first error of `take`.
pub(crate) fn read_ahead<P: Send, R: Send>(
    path: &Path,
    read: impl FnOnce(&ReadAhead<P>) -> R + Send,
    mut consume: impl FnMut(&P) -> Result<(), Error>,
) -> Result<R, Error> {
    let (parts, receiver) = sync_channel(READ_AHEAD_MAX);
    thread::scope(|scope| {
        let reading = move || read(&ReadAhead { parts });
        let reader = thread::Builder::new().name("reader".into()).spawn_scoped(scope, reading);
        let reader = reader.map_err(Error::io("start a thread to read", path))?;
        for part in receiver {
            consume(&part)?;
        }
        Ok(reader.join().unwrap_or_else(|panic| resume_unwind(panic)))
    })
}
