//! The progress of a benchmark run.

use std::io::IsTerminal;
use std::time::{Duration, Instant};

use bench::ProgressUpdate;

/// The interval between progress lines if stderr is not a terminal.
const LINE_INTERVAL: Duration = Duration::from_secs(5);

/// Progress on stderr: a bar on a terminal, and otherwise a line every five seconds.
pub(crate) struct Progress {
    is_terminal: bool,
    /// The current stage and its bar.
    bar: Option<(&'static str, command::Progress)>,
    last_line: Instant,
}

impl Progress {
    pub(crate) fn new() -> Self {
        Self { is_terminal: std::io::stderr().is_terminal(), bar: None, last_line: Instant::now() }
    }

    pub(crate) fn update(&mut self, sample: &ProgressUpdate) {
        let line = format!(
            "{}: {} s, {} ops/s, p99 {} us",
            sample.stage,
            sample.elapsed.as_secs(),
            sample.operations_per_second,
            sample.p99_us
        );

        if self.is_terminal {
            self.bar.take_if(|(stage, _)| *stage != sample.stage);
            let (_, bar) = self.bar.get_or_insert_with(|| match sample.progress {
                Some((_, total)) => {
                    (sample.stage, command::Progress::items("", total).without_delay())
                }
                None => (sample.stage, command::Progress::message()),
            });
            bar.set_label(line);
            bar.set_position(sample.progress.map_or(0, |(done, _)| done));
        } else if self.last_line.elapsed() >= LINE_INTERVAL {
            command::eprint_line(&line);
            self.last_line = Instant::now();
        }
    }

    /// Erases the bar before the result is printed.
    pub(crate) fn end(&mut self) {
        self.bar = None;
    }
}
