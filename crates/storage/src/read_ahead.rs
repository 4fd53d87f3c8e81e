//! Read-ahead: one thread reads and verifies a file while the calling thread builds the tree from
//! it.

use std::panic::resume_unwind;
use std::path::Path;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;

use crate::error::Error;

/// The maximum number of parts that wait for the consumer.
const READ_AHEAD_MAX: usize = 4;

/// The reader thread's end of the read-ahead channel.
///
/// Parts are deliberately not reused. The tree grows into the memory of consumed parts, so page
/// faults fall on the reader thread, which has time to spare.
pub(crate) struct ReadAhead<P> {
    parts: SyncSender<P>,
}

/// The consumer has stopped receiving.
#[derive(Debug)]
pub(crate) struct ReceiverGone;

impl<P> ReadAhead<P> {
    /// Sends a part to the consumer. Blocks while the channel is full.
    pub(crate) fn send(&self, part: P) -> Result<(), ReceiverGone> {
        self.parts.send(part).map_err(|_| ReceiverGone)
    }
}

/// Runs `read`, which reads the file at `path`, on its own thread, and passes the parts that it
/// sends to `consume`, in order. Returns the result of `read`, or the first error of `consume`.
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

        // The loop owns the receiver, so an error drops it. The scope would otherwise wait forever
        // for a reader that is blocked on the full channel.
        for part in receiver {
            consume(&part)?;
        }
        Ok(reader.join().unwrap_or_else(|panic| resume_unwind(panic)))
    })
}
