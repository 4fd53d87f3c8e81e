//! The terminal of `rookeeper top`.

use std::io::{self, IsTerminal, Read};

use rustix::process::getpgrp;
use rustix::termios::{self, LocalModes, OptionalActions, Termios};
use tokio::sync::mpsc;
use tools::write_output;

/// The height of a terminal that reports none.
const DEFAULT_ROWS: usize = 24;

/// A terminal that is redrawn in place. Dropping it restores line editing.
pub(super) struct Screen {
    saved: Option<Termios>,
}

impl Screen {
    /// Returns `None` unless stdout is a terminal. Each key that is pressed is sent to `keys`.
    pub(super) fn open(keys: mpsc::Sender<u8>) -> Option<Screen> {
        if !io::stdout().is_terminal() || std::env::var_os("TERM").is_some_and(|it| it == "dumb") {
            return None;
        }
        let saved = read_single_keys();
        if saved.is_some() {
            std::thread::spawn(move || {
                let mut pressed = io::stdin().lock().bytes().map_while(Result::ok);
                pressed.try_for_each(|key| keys.blocking_send(key))
            });
        }
        write_output(b"\x1b[H\x1b[2J");
        Some(Screen { saved })
    }

    /// The lines that fit above the cursor's.
    pub(super) fn rows(&self) -> usize {
        let rows = termios::tcgetwinsize(io::stdout()).map_or(0, |size| size.ws_row.into());
        (if rows == 0 { DEFAULT_ROWS } else { rows }) - 1
    }

    /// Replaces the content. The terminal cuts long lines, because it knows their width.
    pub(super) fn draw(&self, lines: &[String]) {
        let lines = lines.iter().take(self.rows());
        let text: String = lines.flat_map(|line| ["\x1b[2K", line, "\n"]).collect();
        write_output(format!("\x1b[H\x1b[?7l{text}\x1b[J\x1b[?7h").as_bytes());
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        if let Some(saved) = &self.saved {
            // It fails only if the terminal is gone.
            let _ = termios::tcsetattr(io::stdin(), OptionalActions::Now, saved);
        }
    }
}

/// Turns line editing off, and returns the settings before. That would stop a background job.
fn read_single_keys() -> Option<Termios> {
    termios::tcgetpgrp(io::stdin()).ok().filter(|group| *group == getpgrp())?;
    let saved = termios::tcgetattr(io::stdin()).ok()?;
    let mut single = saved.clone();
    single.local_modes -= LocalModes::ICANON | LocalModes::ECHO;
    termios::tcsetattr(io::stdin(), OptionalActions::Now, &single).ok().map(|()| saved)
}
