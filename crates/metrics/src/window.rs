//! Quantiles over a sliding window, as the difference of cumulative histograms. Recorders pay
//! nothing for it.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use super::histogram::{Distribution, Histogram};
use super::names::Summary;
use super::recorder::{Set, Shard};

/// The window is at least this long, and longer by up to one interval.
const WINDOW_MS: i64 = 8 * 60_000;
const CHECKPOINT_INTERVAL_MS: i64 = 2 * 60_000;

/// The histograms of all summaries that have samples, by name and key.
#[derive(Clone, Default)]
pub struct Distributions {
    generation: u64,
    by_name: BTreeMap<(&'static str, String), Distribution>,
}

impl Distributions {
    pub(super) fn of(shards: &[Arc<Shard>], generation: u64) -> Distributions {
        let mut all = Distributions { generation, by_name: BTreeMap::new() };
        for shard in shards.iter().filter(|shard| shard.has_generation(generation)) {
            for summary in Summary::ALL {
                all.add(summary.name(), "", &shard.percentiles[summary.index()]);
            }
            for keyed in shard.keyed().iter() {
                if let (Set::Summary(set), Some(histogram)) = (keyed.set, &keyed.percentiles) {
                    all.add(set.name(), &keyed.key, histogram);
                }
            }
        }
        all
    }

    fn add(&mut self, name: &'static str, key: &str, histogram: &Histogram) {
        if histogram.is_used() {
            let sum = self.by_name.entry((name, key.to_owned()));
            sum.or_insert_with(Distribution::new).add(histogram);
        }
    }

    /// A quantile, in thousandths; `None` without samples.
    pub(super) fn quantile(&self, name: &'static str, key: &str, permille: u16) -> Option<u64> {
        let distribution = self.by_name.get(&(name, key.to_owned()))?;
        (!distribution.is_empty()).then(|| distribution.percentile(permille.into()))
    }
}

/// The histograms at earlier scrapes.
#[derive(Default)]
pub struct QuantileWindow {
    /// The start of the window. `None` is the start of the server, or the last reset.
    baseline: Option<Distributions>,
    /// Later candidates, oldest first.
    checkpoints: VecDeque<(i64, Distributions)>,
}

impl QuantileWindow {
    /// Returns the part of `total` that was recorded within the window.
    pub fn advance(&mut self, mut total: Distributions, now_ms: i64) -> Distributions {
        self.checkpoints.retain(|(_, old)| old.generation == total.generation);
        self.baseline.take_if(|old| old.generation != total.generation);

        while let Some((_, old)) = self.checkpoints.pop_front_if(|it| now_ms - it.0 >= WINDOW_MS) {
            self.baseline = Some(old);
        }
        if self.checkpoints.back().is_none_or(|last| now_ms - last.0 >= CHECKPOINT_INTERVAL_MS) {
            self.checkpoints.push_back((now_ms, total.clone()));
        }

        for (name, old) in self.baseline.iter().flat_map(|old| &old.by_name) {
            if let Some(new) = total.by_name.get_mut(name) {
                new.subtract(old);
            }
        }
        total
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Metrics;

    #[test]
    fn old_samples_leave_the_window() {
        let (metrics, mut window) = (Metrics::new(), QuantileWindow::default());
        let mut median = |minute: i64| {
            window.advance(metrics.distributions(), minute * 60_000).quantile("fsynctime", "", 500)
        };
        assert_eq!(median(0), None);
        (0..10).for_each(|_| metrics.sample(Summary::FsyncTime, 20));
        assert_eq!(median(2), Some(20));
        metrics.sample(Summary::FsyncTime, 3);
        assert_eq!([4, 9, 10, 12].map(&mut median), [Some(20), Some(20), Some(3), None]);
        metrics.reset();
        metrics.sample(Summary::FsyncTime, 3);
        assert_eq!(median(13), Some(3));
    }
}
