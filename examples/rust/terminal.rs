//! Reads the terminal. Waiting for Enter stands for the real work of a program.

use std::{io, thread};

use tokio::sync::oneshot;

/// Returns the next line of standard input, or `None` at its end.
pub async fn read_line() -> Option<String> {
    // Tokio waits for its own blocking threads at exit, so a pending read would block the exit.
    let (sender, receiver) = oneshot::channel();
    thread::spawn(move || sender.send(io::stdin().lines().next()));

    receiver.await.ok()??.ok()
}

/// Waits until the user presses Enter or the input ends.
pub async fn wait_for_enter() {
    println!("Press Enter to continue.");
    read_line().await;
}
