//! Standard input, read apart from everything else: whoever types slowly must not keep a session from being heard.

use std::io::{self, BufRead, Read};
use std::thread;

use tokio::sync::{mpsc, oneshot};

/// Lines that are read ahead.
const LINES_MAX: usize = 64;

/// Each line, without its end.
pub(super) fn lines() -> mpsc::Receiver<io::Result<Vec<u8>>> {
    let (sender, lines) = mpsc::channel(LINES_MAX);
    // It ends with the program: nothing else ends a read.
    thread::spawn(move || {
        for line in io::stdin().lock().split(b'\n') {
            if sender.blocking_send(line).is_err() {
                return;
            }
        }
    });
    lines
}

/// All of it.
pub(super) async fn read_all() -> io::Result<Vec<u8>> {
    let (sender, input) = oneshot::channel();
    thread::spawn(move || {
        let mut bytes = Vec::new();
        let read = io::stdin().lock().read_to_end(&mut bytes);
        // Nobody may wait any more.
        let _ = sender.send(read.map(|_| bytes));
    });
    input.await.unwrap_or_else(|_| Err(io::ErrorKind::BrokenPipe.into()))
}
