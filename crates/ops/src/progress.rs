//! Reports the progress of long operations to an observer.

use std::sync::OnceLock;

/// Receives what is added to the finished items of one operation, and to their total.
type Observer = Box<dyn FnMut(u64, u64) + Send>;

static NEW_OBSERVER: OnceLock<fn(&'static str, u64) -> Observer> = OnceLock::new();

/// The progress of one operation.
pub struct Progress(Option<Observer>);

impl Progress {
    /// Gives each later operation of this process an observer, made from its label and total.
    pub fn observe(new_observer: fn(&'static str, u64) -> Observer) {
        NEW_OBSERVER.get_or_init(|| new_observer);
    }

    /// Starts an operation on `total` items.
    pub fn new(label: &'static str, total: usize) -> Progress {
        Progress(NEW_OBSERVER.get().map(|new_observer| new_observer(label, total as u64)))
    }

    /// For a part of an operation that reports its own progress.
    pub(crate) fn hidden() -> Progress {
        Progress(None)
    }

    /// Counts items that are `done`, and adds those `found` on the way to the total.
    pub(crate) fn advance(&mut self, done: usize, found: usize) {
        if let Some(observer) = &mut self.0 {
            observer(done as u64, found as u64);
        }
    }
}
