//! Caches where the history starts. Any client may ask for that, and finding it can read a log.

use std::time::{Duration, Instant};

use base::Zxid;
use parking_lot::Mutex;
use storage::{Layout, RealDisk, history_start};

/// A result is reused for this many times as long as it took, which bounds the share of the disk.
const AGE_FACTOR: u32 = 50;
const AGE_MAX: Duration = Duration::from_secs(60);

/// A zxid, and the time of the next transaction; `None` if the files cannot be read.
type Start = Option<(Zxid, Option<i64>)>;

/// The last result, and when it expires.
#[derive(Default)]
pub(crate) struct HistoryStartCache(Mutex<Option<(Start, Instant)>>);

impl HistoryStartCache {
    /// May block on the disk.
    pub(super) fn get(&self, layout: &Layout) -> Start {
        let mut cached = self.0.lock();
        let began = Instant::now();
        if let Some((start, _)) = cached.filter(|(_, expires)| began < *expires) {
            return start;
        }
        let start = history_start(&RealDisk, layout).ok().flatten();
        *cached = Some((start, Instant::now() + (began.elapsed() * AGE_FACTOR).min(AGE_MAX)));
        start
    }
}
