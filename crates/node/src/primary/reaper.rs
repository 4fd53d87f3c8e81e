//! Deletion of empty containers and expired TTL nodes (Java's `ContainerManager`).

use alloc::collections::VecDeque;
use alloc::string::String;

use base::Now;
use tree::{Overlay, PathCursor, Tree};

use crate::settings::Settings;

const NS_PER_MS: i64 = 1_000_000;

/// Scans for expired containers and TTL nodes at an interval, and deletes them at a limited rate.
/// A scan reads one slice at a time, and the next once the candidates of that one are deleted.
pub(crate) struct Reaper {
    interval_ms: i64,
    /// The time between two deletions. At a high rate, it is far less than a millisecond.
    gap_ns: i64,
    never_used_ms: i64,
    /// Candidates from the last slice that are not deleted yet.
    due: VecDeque<String>,
    /// The position of the scan in progress.
    cursor: Option<PathCursor>,
    next_scan_ms: i64,
    /// The next deletion is due at this millisecond, and this many nanoseconds.
    next_reap_ms: i64,
    next_reap_ns: i64,
}

impl Reaper {
    pub(crate) fn new(settings: &Settings, now: Now) -> Reaper {
        let interval_ms = settings.reap_interval_ms.max(1);
        Reaper {
            interval_ms,
            gap_ns: 60_000 * NS_PER_MS / settings.reap_per_minute.max(1),
            never_used_ms: settings.never_used_ms,
            due: VecDeque::new(),
            cursor: None,
            next_scan_ms: now.mono_ms + interval_ms,
            next_reap_ms: now.mono_ms,
            next_reap_ns: 0,
        }
    }

    /// When the next scan or deletion is due, on the monotonic clock.
    pub(crate) fn deadline(&self) -> i64 {
        let is_idle = self.due.is_empty() && self.cursor.is_none();
        if is_idle { self.next_scan_ms } else { self.next_reap_ms }
    }

    /// Reads the next slice, if that is due.
    pub(crate) fn scan_slice(&mut self, tree: &Tree, now: Now) {
        if !self.due.is_empty() || now.mono_ms < self.deadline() {
            return;
        }

        if self.cursor.is_none() {
            self.next_scan_ms = now.mono_ms + self.interval_ms;
        }
        self.next_reap_ms = now.mono_ms;
        self.next_reap_ns = 0;

        let cursor = self.cursor.get_or_insert_default();
        self.due = tree.next_reap_candidates(cursor, now.wall_ms, self.never_used_ms).into();
        self.cursor.take_if(|cursor| cursor.is_done());
    }

    /// The next node to delete, if a deletion is due.
    pub(crate) fn next(&mut self, tree: &Tree, overlay: &Overlay, now: Now) -> Option<String> {
        if now.mono_ms < self.next_reap_ms {
            return None;
        }

        // With a long queue the scan may be stale. Check again: the node may be back in use
        // (C-023), possibly by a pending transaction.
        let due = |path: &String| {
            !overlay.is_changing(path)
                && tree.is_reap_candidate(path, now.wall_ms, self.never_used_ms)
        };
        let path = core::iter::from_fn(|| self.due.pop_front()).find(due)?;

        self.next_reap_ns += self.gap_ns;
        self.next_reap_ms += self.next_reap_ns / NS_PER_MS;
        self.next_reap_ns %= NS_PER_MS;
        Some(path)
    }
}
