//! Progress bars for long operations.

use std::borrow::Cow;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

/// Work that ends sooner shows no bar.
const DELAY: Duration = Duration::from_secs(1);

/// A progress bar on stderr. It is drawn only on a terminal, and erased when it is dropped.
pub struct Progress {
    bar: ProgressBar,
    is_shown: bool,
}

impl Progress {
    /// A bar that counts items.
    #[must_use]
    pub fn items(label: &'static str, total: u64) -> Progress {
        Progress::new(label, total, "{msg} [{wide_bar}] {human_pos}/{human_len}, {eta} left")
    }

    /// A bar that counts bytes.
    #[must_use]
    pub fn bytes(label: &'static str, total: u64) -> Progress {
        Progress::new(label, total, "{msg} [{wide_bar}] {bytes}/{total_bytes}, {eta} left")
    }

    /// A count of bytes, for a stream of unknown length.
    #[must_use]
    pub fn stream(label: &'static str) -> Progress {
        Progress::new(label, 0, "{msg} {bytes}")
    }

    /// A line of text, for work without a known total. It is shown without a delay.
    #[must_use]
    pub fn message() -> Progress {
        Progress::new("", 0, "{wide_msg}").without_delay()
    }

    fn new(label: &'static str, total: u64, template: &str) -> Progress {
        let style = ProgressStyle::with_template(template).expect("the templates are constants");
        let bar = ProgressBar::with_draw_target(Some(total), ProgressDrawTarget::hidden());
        let bar = bar.with_style(style.progress_chars("=> ")).with_message(label);
        Progress { bar, is_shown: false }
    }

    /// Shows the bar from its first update.
    #[must_use]
    pub fn without_delay(mut self) -> Progress {
        self.show();
        self
    }

    /// Sets how much is done.
    pub fn set_position(&mut self, done: u64) {
        if !self.is_shown && self.bar.elapsed() >= DELAY {
            self.show();
        }
        self.bar.set_position(done);
    }

    /// Adds to how much is done.
    pub fn advance(&mut self, count: u64) {
        self.set_position(self.bar.position() + count);
    }

    /// Returns a function that advances the bar, for code that knows no terminal.
    #[must_use]
    pub fn into_callback(mut self) -> Box<dyn FnMut(u64) + Send> {
        Box::new(move |count| self.advance(count))
    }

    /// Adds to the total, for work that is discovered on the way.
    pub fn extend(&mut self, count: u64) {
        self.bar.inc_length(count);
    }

    /// Erases the bar while `print` runs.
    pub fn suspend(&self, print: impl FnOnce()) {
        self.bar.suspend(print);
    }

    /// Replaces the total.
    pub fn set_total(&mut self, total: u64) {
        self.bar.set_length(total);
    }

    /// Replaces the text before the bar.
    pub fn set_label(&mut self, label: impl Into<Cow<'static, str>>) {
        self.bar.set_message(label);
    }

    fn show(&mut self) {
        self.is_shown = true;
        if !crate::terminal::is_stderr_plain() {
            self.bar.set_draw_target(ProgressDrawTarget::stderr());
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}
