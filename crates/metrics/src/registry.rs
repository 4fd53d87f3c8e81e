//! The registry, which owns the shards of all recorders.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::atomic::{
    AtomicU64,
    Ordering::{Relaxed, Release},
};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::family::Family;
use super::names::{Counter, CounterSet, Summary, SummarySet};
use super::own_cells::OwnCells;
use super::own_names::Refusal;
use super::recorder::{Recorder, Shard};
use super::snapshot::Snapshot;
use super::window::Distributions;

/// A handle to a server's metrics registry; cheap to clone.
///
/// Any thread may record metrics. Each writes its own cells, and a [`Snapshot`] sums them. A hot
/// loop should hold its own [`Recorder`], which avoids the thread-local lookup.
#[derive(Clone, Default)]
pub struct Metrics(Arc<Registry>);

#[derive(Default)]
pub(super) struct Registry {
    generation: AtomicU64,
    shards: Mutex<Shards>,
}

#[derive(Default)]
struct Shards {
    all: Vec<Arc<Shard>>,
    /// Shards of dropped recorders, available for reuse.
    free: Vec<Arc<Shard>>,
}

thread_local! {
    /// The recorder that this thread used last.
    static LOCAL: RefCell<Option<Recorder>> = const { RefCell::new(None) };
}

impl Metrics {
    /// Creates an empty registry.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates a recorder for one thread. The registry keeps one shard of up to 400 KiB for each
    /// recorder that was alive at the same time, so create them per thread, not per connection.
    #[must_use]
    pub fn recorder(&self) -> Recorder {
        Recorder::new(Arc::clone(&self.0))
    }

    /// Adds `n` to a counter.
    #[inline]
    pub fn add(&self, counter: Counter, n: u64) {
        self.local(|recorder| recorder.add(counter, n));
    }

    /// Records a sample, in the unit of the summary.
    #[inline]
    pub fn sample(&self, summary: Summary, value: u64) {
        self.local(|recorder| recorder.sample(summary, value));
    }

    /// Records a time.
    pub fn sample_time(&self, summary: Summary, time: Duration) {
        self.local(|recorder| recorder.sample_time(summary, time));
    }

    /// Counts a refused connection or request.
    pub fn refused(&self, cause: Refusal) {
        self.local(|recorder| recorder.refused(cause));
    }

    /// Records a sample under a key of a set.
    pub fn sample_set(&self, set: SummarySet, key: &str, value: u64) {
        self.local(|recorder| recorder.sample_set(set, key, value));
    }

    /// Adds `n` to the counter under a key of a set.
    pub fn add_set(&self, set: CounterSet, key: &str, n: u64) {
        self.local(|recorder| recorder.add_set(set, key, n));
    }

    /// Calls `record` with the thread's recorder, so that several updates need one lookup. Within
    /// `record` the recording methods of [`Metrics`] do nothing.
    #[inline]
    pub fn local(&self, record: impl FnOnce(&Recorder)) {
        // An exiting thread has no thread-local storage, and records nothing.
        let _ = LOCAL.try_with(|local| {
            let Ok(mut local) = local.try_borrow_mut() else {
                return;
            };
            match &*local {
                Some(recorder) if recorder.belongs_to(&self.0) => record(recorder),
                _ => record(local.insert(self.recorder())),
            }
        });
    }

    /// Returns the sums over all threads since the last reset, without blocking them.
    #[must_use]
    pub fn snapshot(&self) -> Snapshot {
        let generation = self.0.generation();
        let shards = self.0.shards().all.clone();
        Snapshot::of(&shards, generation)
    }

    /// Returns the histograms of the summaries, summed over all threads since the last reset.
    #[must_use]
    pub fn distributions(&self) -> Distributions {
        let shards = self.0.shards().all.clone();
        Distributions::of(&shards, self.0.generation())
    }

    /// Returns Rookeeper's own counters and histograms, summed over all threads since the last
    /// reset.
    #[must_use]
    pub fn own_families(&self) -> Vec<Family> {
        let shards = self.0.shards().all.clone();
        let generation = self.0.generation();
        let live = shards.iter().filter(|shard| shard.has_generation(generation));
        OwnCells::families(&live.map(|shard| &shard.own).collect::<Vec<_>>())
    }

    /// Removes the series of the namespaces that do not `exist`.
    pub fn retain_namespaces(&self, exists: impl Fn(&str) -> bool) {
        let shards = self.0.shards().all.clone();
        let known: BTreeSet<_> = shards.iter().flat_map(|shard| shard.namespaces()).collect();
        known.iter().filter(|it| !exists(it)).for_each(|it| self.0.release_namespace(it));
    }

    /// Resets all values to zero, for `srst`. The keys of sets remain.
    pub fn reset(&self) {
        self.0.generation.fetch_add(1, Release);
    }
}

impl Registry {
    #[inline]
    pub(super) fn generation(&self) -> u64 {
        self.generation.load(Relaxed)
    }

    pub(super) fn take_shard(&self) -> Arc<Shard> {
        let mut shards = self.shards();
        if let Some(shard) = shards.free.pop() {
            return shard;
        }
        let shard = Arc::new(Shard::new(self.generation()));
        shards.all.push(Arc::clone(&shard));
        shard
    }

    pub(super) fn release_shard(&self, shard: Arc<Shard>) {
        self.shards().free.push(shard);
    }

    pub(super) fn release_namespace(&self, namespace: &str) {
        self.shards().all.iter().for_each(|shard| shard.release_namespace(namespace));
    }

    fn shards(&self) -> MutexGuard<'_, Shards> {
        self.shards.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
