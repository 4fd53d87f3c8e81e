//! Reads the terminal. Waiting for Enter stands for the real work of a program.

use std::sync::LazyLock;
use std::{io, thread};

use tokio::sync::{Mutex, mpsc};

/// The lines of standard input. All reads share one thread, so a canceled read loses no line.
static LINES: LazyLock<Mutex<mpsc::Receiver<String>>> = LazyLock::new(|| {
    // Tokio waits for its own blocking threads at exit, so a pending read would block the exit.
    let (sender, receiver) = mpsc::channel(1);
    thread::spawn(move || {
        io::stdin().lines().map_while(Result::ok).try_for_each(|line| sender.blocking_send(line))
    });
    Mutex::new(receiver)
});

/// Returns the next line of standard input, or `None` at its end.
pub async fn read_line() -> Option<String> {
    LINES.lock().await.recv().await
}

/// Waits until the user presses Enter or the input ends.
pub async fn wait_for_enter() {
    println!("Press Enter to continue.");
    read_line().await;
}
