//! The terminal of `rookeeper top`.

use std::io::{self, IsTerminal, Read};

use command::write_output;
use platform::terminal::{self, SingleKeys};
use tokio::sync::mpsc;

/// The height of a terminal that reports none.
const DEFAULT_ROWS: usize = 24;

/// A terminal that is redrawn in place. Dropping it restores line editing.
pub(super) struct Screen {
    _single_keys: Option<SingleKeys>,
}

impl Screen {
    /// Returns `None` unless stdout is a terminal. Each key that is pressed is sent to `keys`.
    pub(super) fn open(keys: mpsc::Sender<u8>) -> Option<Screen> {
        if !io::stdout().is_terminal() || std::env::var_os("TERM").is_some_and(|it| it == "dumb") {
            return None;
        }

        let single_keys = SingleKeys::enable();
        if single_keys.is_some() {
            std::thread::spawn(move || {
                let mut pressed = io::stdin().lock().bytes().map_while(Result::ok);
                pressed.try_for_each(|key| keys.blocking_send(key))
            });
        }

        write_output(b"\x1b[H\x1b[2J");
        Some(Screen { _single_keys: single_keys })
    }

    /// The lines that fit above the cursor's.
    pub(super) fn rows(&self) -> usize {
        terminal::rows().unwrap_or(DEFAULT_ROWS) - 1
    }

    /// Replaces the content. The terminal cuts long lines, because it knows their width.
    pub(super) fn draw(&self, lines: &[String]) {
        let lines = lines.iter().take(self.rows());
        let text: String = lines.flat_map(|line| ["\x1b[2K", line, "\n"]).collect();
        write_output(format!("\x1b[H\x1b[?7l{text}\x1b[J\x1b[?7h").as_bytes());
    }
}
