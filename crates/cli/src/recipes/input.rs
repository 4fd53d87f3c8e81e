//! Reads standard input on a separate thread, so that slow input cannot block session heartbeats.

use std::io::{self, BufRead, Read};
use std::thread;

use tokio::sync::{mpsc, oneshot};

/// The maximum number of lines to read ahead.
const LINES_MAX: usize = 64;

/// Returns the lines of stdin without their newlines.
pub(super) fn lines() -> mpsc::Receiver<io::Result<Vec<u8>>> {
    let (sender, lines) = mpsc::channel(LINES_MAX);
    // The thread is never joined, because a blocking read cannot be canceled.
    thread::spawn(move || {
        for line in io::stdin().lock().split(b'\n') {
            if sender.blocking_send(line).is_err() {
                return;
            }
        }
    });
    lines
}

/// Reads stdin to its end.
pub(super) async fn read_all() -> io::Result<Vec<u8>> {
    let (sender, input) = oneshot::channel();
    thread::spawn(move || {
        let mut bytes = Vec::new();
        let read = io::stdin().lock().read_to_end(&mut bytes);
        // The receiver may have been dropped.
        let _ = sender.send(read.map(|_| bytes));
    });
    input.await.unwrap_or_else(|_| Err(io::ErrorKind::BrokenPipe.into()))
}
