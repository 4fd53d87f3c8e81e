//! Typed metric families with labels: what an exporter renders.
//!
//! ```
//! use metrics::{Family, Sample};
//!
//! let mut lag = Family::new("rookeeper_follower_lag", "Transactions that a follower lacks.");
//! lag.insert(&[("server", "2")], Sample::Gauge(17.0));
//! ```

use std::collections::BTreeMap;

/// The limit on the series of one family. Clients choose znode names, which become labels (C-112).
pub const SERIES_MAX: usize = 1000;

/// The limit on the length of a label's value.
pub const LABEL_BYTES_MAX: usize = 256;

pub(super) type Labels = Vec<(String, String)>;

/// The series that share a name and a type.
#[derive(Clone, Debug, PartialEq)]
pub struct Family {
    pub(super) name: String,
    pub(super) help: String,
    pub(super) series: BTreeMap<Labels, Sample>,
}

/// The value of one series.
#[derive(Clone, Debug, PartialEq)]
pub enum Sample {
    /// A value that only increases.
    Counter(f64),
    /// A value that is read on request.
    Gauge(f64),
    /// A value that may be either.
    Untyped(f64),
    /// Recent quantiles, and totals.
    Summary {
        /// Each quantile, from 0 to 1, with its value; NaN without samples.
        quantiles: Vec<(f64, f64)>,
        /// The number of all samples.
        count: u64,
        /// The sum of all samples.
        sum: f64,
    },
    /// Counts by bucket, and totals.
    Histogram {
        /// Each finite upper bound, ascending, with the number of samples up to it.
        buckets: Vec<(f64, u64)>,
        /// The number of all samples.
        count: u64,
        /// The sum of all samples.
        sum: f64,
    },
}

impl Family {
    /// Creates a family without series, which is not exported.
    #[must_use]
    pub fn new(name: impl Into<String>, help: &str) -> Family {
        Family { name: name.into(), help: help.to_owned(), series: BTreeMap::new() }
    }

    /// Creates a family of one series without labels.
    #[must_use]
    pub fn single(name: impl Into<String>, help: &str, sample: Sample) -> Family {
        let mut family = Family::new(name, help);
        family.insert(&[], sample);
        family
    }

    /// The name of the family.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Sets the value of a series. A series beyond [`SERIES_MAX`], or with a label beyond
    /// [`LABEL_BYTES_MAX`], is left out.
    ///
    /// # Panics
    /// Panics if the family has a sample of another type.
    pub fn insert(&mut self, labels: &[(&str, &str)], sample: Sample) {
        let is_alike = |other| std::mem::discriminant(other) == std::mem::discriminant(&sample);
        assert!(self.series.values().take(1).all(is_alike), "{} mixes types", self.name);
        if self.series.len() < SERIES_MAX && labels.iter().all(|it| it.1.len() <= LABEL_BYTES_MAX) {
            let labels =
                labels.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
            self.series.insert(labels.collect(), sample);
        }
    }
}
