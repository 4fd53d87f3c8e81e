//! The progress of a benchmark run.

use std::io::IsTerminal;
use std::time::{Duration, Instant};

use bench::Moment;

/// The interval between progress lines if stderr is not a terminal.
const LINE_INTERVAL: Duration = Duration::from_secs(5);

/// Progress on stderr: a bar on a terminal, and otherwise a line every five seconds.
pub(crate) struct Progress {
    is_terminal: bool,
    /// The current stage and its bar.
    bar: Option<(&'static str, tools::Progress)>,
    last_line: Instant,
}

impl Progress {
    pub(crate) fn new() -> Self {
        Self { is_terminal: std::io::stderr().is_terminal(), bar: None, last_line: Instant::now() }
    }

    pub(crate) fn tell(&mut self, moment: &Moment) {
        let line = format!(
            "{}: {} s, {} ops/s, p99 {} us",
            moment.stage,
            moment.elapsed.as_secs(),
            moment.operations_per_second,
            moment.p99_us
        );
        if self.is_terminal {
            self.bar.take_if(|(stage, _)| *stage != moment.stage);
            let (_, bar) = self.bar.get_or_insert_with(|| match moment.progress {
                Some((_, total)) => {
                    (moment.stage, tools::Progress::items("", total).without_delay())
                }
                None => (moment.stage, tools::Progress::message()),
            });
            bar.set_label(line);
            bar.reach(moment.progress.map_or(0, |(done, _)| done));
        } else if self.last_line.elapsed() >= LINE_INTERVAL {
            tools::complain(&line);
            self.last_line = Instant::now();
        }
    }

    /// Erases the bar before the result is printed.
    pub(crate) fn end(&mut self) {
        self.bar = None;
    }
}
