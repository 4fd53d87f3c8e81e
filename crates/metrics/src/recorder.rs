//! The write side of the metrics: one shard per recorder, with a single writer per cell.

use std::cell::RefCell;
use std::collections::HashMap;
use std::sync::atomic::{
    AtomicBool, AtomicU64,
    Ordering::{Acquire, Relaxed, Release},
};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tree::TtlChanges;
use wire::OpCode;

use super::cells::{Cells, bump, zero};
use super::histogram::Histogram;
use super::names::{Counter, CounterSet, Summary, SummarySet};
use super::own_cells::{OwnCells, opcode_slot, whole_us};
use super::own_names::{Operation, Refusal};
use super::registry::Registry;

/// Maximum keys per set and thread. Clients choose znode names, so the number must be bounded.
/// Values under further keys are not recorded.
pub const SET_KEYS_MAX: usize = 1000;

const SETS: usize = SummarySet::ALL.len() + CounterSet::ALL.len();

/// The cells of one recorder. Only that recorder writes them; any snapshot reads them.
///
/// A reset increments the registry's generation. The writer clears its cells when it sees the new
/// generation, and until then snapshots treat them as zero. So no cell ever has two writers.
#[repr(align(128))]
pub(super) struct Shard {
    generation: AtomicU64,
    pub(super) counters: [AtomicU64; Counter::ALL.len()],
    pub(super) summaries: [Cells; Summary::ALL.len()],
    pub(super) percentiles: [Histogram; Summary::ALL.len()],
    /// The microseconds that a summary of whole milliseconds has dropped (C-117).
    pub(super) fractions_us: [AtomicU64; Summary::ALL.len()],
    pub(super) server: ServerCells,
    pub(super) own: OwnCells,
    keyed: Mutex<KeyedSets>,
    /// True if the recorder may still count released keys toward [`SET_KEYS_MAX`].
    has_released: AtomicBool,
}

/// The statistics that `srvr` shows and `mntr` lists among the gauges.
pub(super) struct ServerCells {
    pub(super) packets_received: AtomicU64,
    pub(super) packets_sent: AtomicU64,
    pub(super) request_latency: Cells,
    pub(super) response_bytes: Cells,
    pub(super) last_response_bytes: AtomicU64,
}

/// The keys of each set.
#[derive(Clone, Default)]
pub(super) struct KeyedSets([Keys; SETS]);

impl KeyedSets {
    pub(super) fn iter(&self) -> impl Iterator<Item = &Arc<Keyed>> {
        self.0.iter().flat_map(Keys::values)
    }
}

/// The cells of one key of a set.
pub(super) struct Keyed {
    pub(super) set: Set,
    pub(super) key: Box<str>,
    /// A counter uses the sum only.
    pub(super) cells: Cells,
    pub(super) percentiles: Option<Histogram>,
    /// True once the shard has dropped the key. The recorder must then start it anew.
    is_released: AtomicBool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Set {
    Summary(SummarySet),
    Counter(CounterSet),
}

impl Set {
    /// The sets whose keys are the names of top-level znodes.
    const PER_NAMESPACE: [Set; 3] = [
        Set::Summary(SummarySet::ReadPerNamespace),
        Set::Summary(SummarySet::WritePerNamespace),
        Set::Counter(CounterSet::QuotaExceededErrorPerNamespace),
    ];

    #[inline]
    const fn index(self) -> usize {
        match self {
            Set::Summary(set) => set.index(),
            Set::Counter(set) => SummarySet::ALL.len() + set.index(),
        }
    }

    const fn has_percentiles(self) -> bool {
        matches!(self, Set::Summary(set) if set.has_percentiles())
    }
}

impl Shard {
    pub(super) fn new(generation: u64) -> Self {
        Self {
            generation: AtomicU64::new(generation),
            counters: [const { AtomicU64::new(0) }; _],
            summaries: [const { Cells::new() }; _],
            percentiles: std::array::from_fn(|_| Histogram::new()),
            fractions_us: [const { AtomicU64::new(0) }; _],
            server: ServerCells::new(),
            own: OwnCells::new(),
            keyed: Mutex::default(),
            has_released: AtomicBool::new(false),
        }
    }

    /// True if the shard's values belong to this generation.
    pub(super) fn has_generation(&self, generation: u64) -> bool {
        self.generation.load(Acquire) == generation
    }

    pub(super) fn keyed(&self) -> MutexGuard<'_, KeyedSets> {
        self.keyed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn namespaces(&self) -> Vec<Box<str>> {
        let sets = self.keyed();
        let keyed = Set::PER_NAMESPACE.iter().flat_map(|set| sets.0[set.index()].values());
        keyed.map(|keyed| keyed.key.clone()).collect()
    }

    pub(super) fn release_namespace(&self, namespace: &str) {
        let mut sets = self.keyed();
        for keyed in Set::PER_NAMESPACE
            .iter()
            .filter_map(|set| sets.0[set.index()].remove(namespace.as_bytes()))
        {
            keyed.is_released.store(true, Relaxed);
            self.has_released.store(true, Release);
        }
    }

    #[cold]
    fn clear(&self, generation: u64) {
        self.counters.iter().for_each(zero);
        self.summaries.iter().for_each(Cells::clear);
        self.percentiles.iter().for_each(Histogram::clear);
        self.fractions_us.iter().for_each(zero);
        self.server.clear();
        self.own.clear();
        self.keyed().iter().for_each(|keyed| keyed.clear());
        self.generation.store(generation, Release);
    }
}

impl ServerCells {
    const fn new() -> Self {
        Self {
            packets_received: AtomicU64::new(0),
            packets_sent: AtomicU64::new(0),
            request_latency: Cells::new(),
            response_bytes: Cells::new(),
            last_response_bytes: AtomicU64::new(0),
        }
    }

    fn clear(&self) {
        zero(&self.packets_received);
        zero(&self.packets_sent);
        self.request_latency.clear();
        self.response_bytes.clear();
        zero(&self.last_response_bytes);
    }
}

impl Keyed {
    fn new(set: Set, key: &str) -> Self {
        let percentiles = set.has_percentiles().then(Histogram::new);
        Self { set, key: key.into(), cells: Cells::new(), percentiles, is_released: false.into() }
    }

    #[inline]
    fn is_live(&self) -> bool {
        !self.is_released.load(Relaxed)
    }

    fn clear(&self) {
        self.cells.clear();
        if let Some(percentiles) = &self.percentiles {
            percentiles.clear();
        }
    }
}

/// By bytes, so that a path is checked for UTF-8 only when its key is new.
type Keys = HashMap<Box<[u8]>, Arc<Keyed>, foldhash::fast::RandomState>;

/// One thread's handle for recording metrics. It writes cells that no other thread writes, without
/// locks or atomic additions. Its values remain after it is dropped.
pub struct Recorder {
    registry: Arc<Registry>,
    shard: Arc<Shard>,
    keys: RefCell<[Keys; SETS]>,
    /// The last key of each set. Most servers have one busy namespace, which then needs no lookup.
    last_keys: RefCell<[Option<Arc<Keyed>>; SETS]>,
}

impl Recorder {
    pub(super) fn new(registry: Arc<Registry>) -> Self {
        let shard = registry.take_shard();
        let KeyedSets(keys) = shard.keyed().clone();
        Self {
            registry,
            shard,
            keys: RefCell::new(keys),
            last_keys: RefCell::new([const { None }; _]),
        }
    }

    #[inline]
    pub(super) fn belongs_to(&self, registry: &Arc<Registry>) -> bool {
        Arc::ptr_eq(&self.registry, registry)
    }

    /// Adds `n` to a counter.
    #[inline]
    pub fn add(&self, counter: Counter, n: u64) {
        bump(&self.shard().counters[counter.index()], n);
    }

    /// Records a sample, in the unit of the summary.
    #[inline]
    pub fn sample(&self, summary: Summary, value: u64) {
        let shard = self.shard();
        shard.summaries[summary.index()].record(value);
        shard.percentiles[summary.index()].record(value);
    }

    /// Records `count` equal samples.
    #[inline]
    pub fn sample_many(&self, summary: Summary, value: u64, count: u64) {
        if count > 0 {
            let shard = self.shard();
            shard.summaries[summary.index()].record_many(value, count);
            shard.percentiles[summary.index()].record_many(value, count);
        }
    }

    /// Records a time. Only the exported sum keeps the fraction of a millisecond.
    #[inline]
    pub fn sample_time(&self, summary: Summary, time: Duration) {
        self.sample_times(summary, time, 1);
    }

    /// Records `count` equal times.
    #[inline]
    pub fn sample_times(&self, summary: Summary, time: Duration, count: u64) {
        let us = whole_us(time);
        self.sample_many(summary, us / 1000, count);
        bump(&self.shard().fractions_us[summary.index()], us % 1000 * count);
    }

    /// Records a sample under a key of a set, unless that is not UTF-8.
    #[inline]
    pub fn sample_set(&self, set: SummarySet, key: &(impl AsRef<[u8]> + ?Sized), value: u64) {
        self.with_key(Set::Summary(set), key.as_ref(), |keyed| {
            keyed.cells.record(value);
            if let Some(percentiles) = &keyed.percentiles {
                percentiles.record(value);
            }
        });
    }

    /// Adds `n` to the counter under a key of a set.
    pub fn add_set(&self, set: CounterSet, key: &str, n: u64) {
        self.with_key(Set::Counter(set), key.as_bytes(), |keyed| bump(&keyed.cells.sum, n));
    }

    /// Removes the series of a deleted top-level znode, for all threads (C-112).
    #[cold]
    pub fn release_namespace(&self, namespace: &str) {
        self.registry.release_namespace(namespace);
    }

    /// Counts a packet received from a client.
    #[inline]
    pub fn packet_received(&self) {
        bump(&self.shard().server.packets_received, 1);
    }

    /// Counts a packet sent to a client.
    #[inline]
    pub fn packet_sent(&self) {
        bump(&self.shard().server.packets_sent, 1);
    }

    /// Records the latency of one or more requests. Reads and writes also have separate summaries.
    #[inline]
    pub fn requests_answered(&self, latency_ms: u64, count: u64) {
        self.shard().server.request_latency.record_many(latency_ms, count);
    }

    /// Records reads that were received and answered without waiting.
    #[inline]
    pub fn direct_reads_answered(&self, count: u64) {
        if count > 0 {
            let server = &self.shard().server;
            bump(&server.packets_received, count);
            server.request_latency.record_many(0, count);
            self.sample_many(Summary::ReadLatency, 0, count);
        }
    }

    /// Adds the time of one such read, which stands for `weight` of them.
    #[inline]
    pub fn direct_read_timed(&self, op: OpCode, time: Duration, weight: u64) {
        self.request_timed(op, time, weight);
        self.sample_times(Summary::ReadFinalProcTimeMs, time, weight);
        let fraction_us = &self.shard().fractions_us[Summary::ReadLatency.index()];
        bump(fraction_us, whole_us(time).wrapping_mul(weight));
    }

    /// Counts requests that were executed and answered, by their operation.
    #[inline]
    pub fn count_requests(&self, op: OpCode, count: u64) {
        bump(&self.shard().own.requests[opcode_slot(op)], count);
    }

    /// Counts requests that were answered with an error instead of being executed.
    #[cold]
    pub fn count_rejected_requests(&self, op: OpCode, count: u64) {
        bump(&self.shard().own.rejected[Operation::of(op).index()], count);
    }

    /// Counts the TTL znodes that transactions have created and deleted.
    #[inline]
    pub fn ttl_nodes_changed(&self, changes: TtlChanges) {
        self.add(Counter::TtlNodeCreatedCount, changes.created);
        self.add(Counter::TtlNodeDeletedCount, changes.deleted);
    }

    /// Records the duration of a request that stands for `weight` requests.
    #[inline]
    pub fn request_timed(&self, op: OpCode, time: Duration, weight: u64) {
        self.shard().own.durations[Operation::of(op).index()].record(time, weight);
    }

    /// Counts a reply with this error code.
    #[inline]
    pub fn error_sent(&self, code: i32) {
        if let Some(cell) = self.shard().own.errors.get(code.unsigned_abs() as usize) {
            bump(cell, 1);
        }
    }

    /// Counts a refused connection or request.
    pub fn refused(&self, cause: Refusal) {
        bump(&self.shard().own.refusals[cause.index()], 1);
    }

    /// Counts a reply with a large child list.
    pub fn large_list_sent(&self) {
        bump(&self.shard().own.large_lists, 1);
    }

    /// Records one fsync of the log.
    pub fn log_synced(&self, time: Duration) {
        self.shard().own.fsyncs.record(time, 1);
        self.sample_time(Summary::FsyncTime, time);
        self.sample_time(Summary::SyncProcessorQueueFlushTimeMs, time);
    }

    /// Records the size of an encoded response.
    #[inline]
    pub fn response_encoded(&self, bytes: u64) {
        let server = &self.shard().server;
        server.response_bytes.record(bytes);
        server.last_response_bytes.store(bytes, Relaxed);
    }

    /// Returns this recorder's shard, cleared first if there was a reset.
    #[inline]
    fn shard(&self) -> &Shard {
        let generation = self.registry.generation();
        if self.shard.generation.load(Relaxed) != generation {
            self.shard.clear(generation);
        }
        &self.shard
    }

    #[inline]
    fn with_key(&self, set: Set, key: &[u8], record: impl FnOnce(&Keyed)) {
        // A reset must clear the cells before they get this value.
        let shard = self.shard();

        let last = &mut self.last_keys.borrow_mut()[set.index()];
        if !last.as_ref().is_some_and(|last| last.key.as_bytes() == key && last.is_live()) {
            *last = self.find_or_add_key(shard, set, key);
        }
        if let Some(keyed) = last {
            record(keyed);
        }
    }

    /// Returns `None` if the set cannot take the key.
    fn find_or_add_key(&self, shard: &Shard, set: Set, key: &[u8]) -> Option<Arc<Keyed>> {
        let mut sets = self.keys.borrow_mut();
        if let Some(keyed) = sets[set.index()].get(key).filter(|keyed| keyed.is_live()) {
            return Some(Arc::clone(keyed));
        }

        if sets[set.index()].len() >= SET_KEYS_MAX && shard.has_released.swap(false, Acquire) {
            sets.iter_mut().for_each(|keys| keys.retain(|_, keyed| keyed.is_live()));
        }

        let keys = &mut sets[set.index()];
        if keys.len() >= SET_KEYS_MAX || key.len() > super::LABEL_BYTES_MAX {
            return None;
        }

        let keyed = Arc::new(Keyed::new(set, str::from_utf8(key).ok()?));
        shard.keyed().0[set.index()].insert(key.into(), Arc::clone(&keyed));
        keys.insert(key.into(), Arc::clone(&keyed));
        Some(keyed)
    }
}

impl Drop for Recorder {
    fn drop(&mut self) {
        self.registry.release_shard(Arc::clone(&self.shard));
    }
}
