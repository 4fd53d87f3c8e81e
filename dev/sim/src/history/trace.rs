//! The readable trace of a run, and a hash for checking determinism.

use std::collections::BTreeMap;
use std::fmt;

use crate::history::{SessionEvent, SessionHistory};

/// The number of replies and notifications to print. The cause of a failure is usually near the
/// end.
const CLIENT_LINES_MAX: usize = 60;

/// A readable log of a run, and a hash of its events for comparing runs.
#[derive(Clone, Debug)]
pub struct Trace {
    hash: u64,
    keeps_lines: bool,
    /// The lines, with their times in microseconds.
    lines: Vec<(u64, String)>,
}

impl Trace {
    pub(crate) fn new(keeps_lines: bool) -> Trace {
        Trace { hash: 0xcbf2_9ce4_8422_2325, keeps_lines, lines: Vec::new() }
    }

    /// Adds bytes to the hash.
    pub(crate) fn mix(&mut self, bytes: &[u8]) {
        // FNV-1a over eight bytes at a time. It only needs to distinguish runs.
        for chunk in bytes.chunks(8) {
            let mut word = [0; 8];
            word[..chunk.len()].copy_from_slice(chunk);
            self.hash = (self.hash ^ u64::from_be_bytes(word)).wrapping_mul(0x100_0000_01b3);
            self.hash ^= self.hash >> 29;
        }
    }

    /// Adds a line, if tracing is enabled.
    pub(crate) fn line(&mut self, at_us: u64, line: impl FnOnce() -> String) {
        if self.keeps_lines {
            self.lines.push((at_us, line()));
        }
    }

    /// Merges in all session state changes, and the last replies and notifications.
    pub(crate) fn add_client_events(&mut self, histories: &[SessionHistory]) {
        if !self.keeps_lines {
            return;
        }
        let mut replies = Vec::new();
        for (history, number) in histories.iter().zip(1..) {
            let session = history.session().map_or_else(String::new, |id| format!(" ({id})"));
            let mut pending = BTreeMap::new();
            for (at_us, event) in &history.events {
                let request = match event {
                    SessionEvent::Requested(request_id, operation) => {
                        pending.insert(request_id, operation);
                        continue;
                    }
                    SessionEvent::Completed(request_id, _) => pending.remove(request_id),
                    SessionEvent::WatchFired(_) | SessionEvent::StateChanged(_) => None,
                };
                let request =
                    request.map_or_else(String::new, |operation| format!(" [{operation}]"));
                let lines = if matches!(event, SessionEvent::StateChanged(_)) {
                    &mut self.lines
                } else {
                    &mut replies
                };
                lines.push((*at_us, format!("  client {number}{session} {event}{request}")));
            }
        }
        replies.sort_by_key(|(at_us, _)| *at_us);
        self.lines.extend(replies.split_off(replies.len().saturating_sub(CLIENT_LINES_MAX)));
        self.lines.sort_by_key(|(at_us, _)| *at_us);
    }

    /// The hash, which is equal for identical runs.
    #[must_use]
    pub fn hash(&self) -> u64 {
        self.hash
    }
}

/// Converts microseconds to seconds.
fn seconds(us: u64) -> f64 {
    std::time::Duration::from_micros(us).as_secs_f64()
}

impl fmt::Display for Trace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut lines = self.lines.iter();
        lines.try_for_each(|(at_us, line)| writeln!(f, "{:>12.6} {line}", seconds(*at_us)))
    }
}
