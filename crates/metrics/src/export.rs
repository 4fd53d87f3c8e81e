//! Converts the metrics to families, with the names, types and labels of ZooKeeper's Prometheus
//! provider. They are those of 3.9, also for the counters that 3.10 has added (C-238).

use platform::memory::RssGauge;

use super::decimal::approximate;
use super::family::{Family, Sample};
use super::gauges::{FileDescriptors, GAUGES, GaugeValues, NamespaceQuota};
use super::names::{Counter, CounterSet, Summary, SummarySet};
use super::op_counts::OpCount;
use super::snapshot::{Sampled, Snapshot};
use super::window::Distributions;

impl Snapshot {
    /// The counters and summaries. `recent` has the samples for the quantiles.
    #[must_use]
    pub fn families(&self, recent: &Distributions) -> Vec<Family> {
        let summary = |name, key: &str, sampled: &Sampled, fraction_us: u64| {
            let permilles: &[u16] =
                if sampled.percentiles.is_some() { &[500, 900, 990] } else { &[500] };
            let quantile = |permille: &u16| {
                let value = recent.quantile(name, key, *permille);
                (f64::from(*permille) / 1000.0, value.map_or(f64::NAN, approximate))
            };
            let quantiles = permilles.iter().map(quantile).collect();
            let sum = approximate(sampled.sum) + approximate(fraction_us) / 1000.0;
            Sample::Summary { quantiles, count: sampled.count, sum }
        };

        let counters = Counter::ALL.iter().map(|it| {
            Family::single(it.name(), it.meaning(), Sample::Counter(approximate(self.counter(*it))))
        });
        let op_counts = OpCount::ALL.iter().map(|it| {
            Family::single(
                it.name(),
                it.meaning(),
                Sample::Counter(approximate(self.op_count(*it))),
            )
        });
        let counter_sets = CounterSet::ALL.iter().map(|set| {
            let mut family = Family::new(set.name(), set.meaning());
            for (key, count) in self.counter_set(*set) {
                family.insert(&[("key", key)], Sample::Counter(approximate(*count)));
            }
            family
        });

        let summaries = Summary::ALL.iter().map(|it| {
            let sample = summary(it.name(), "", self.summary(*it), self.fraction_us(*it));
            Family::single(it.name(), it.meaning(), sample)
        });
        let summary_sets = SummarySet::ALL.iter().map(|set| {
            let mut family = Family::new(set.name(), set.meaning());
            for (key, sampled) in self.summary_set(*set) {
                family.insert(&[("key", key)], summary(set.name(), key, sampled, 0));
            }
            family
        });

        counters.chain(op_counts).chain(counter_sets).chain(summaries).chain(summary_sets).collect()
    }

    /// The gauges.
    #[must_use]
    pub fn gauge_families(&self, gauges: &GaugeValues) -> Vec<Family> {
        let unlabeled = GaugeValues { quotas: Vec::new(), ..gauges.clone() }.entries(self.server());
        let unlabeled = unlabeled.into_iter().map(|it| gauge(&it.key, it.value.to_f64()));
        let quotas = NamespaceQuota::GAUGES.iter().map(|(name, read)| {
            let mut family = Family::new(*name, meaning(name));
            for quota in &gauges.quotas {
                let value = super::Value::Integer(read(quota)).to_f64();
                family.insert(&[("key", &quota.namespace)], Sample::Gauge(value));
            }
            family
        });
        unlabeled.chain(quotas).collect()
    }
}

impl GaugeValues {
    /// Returns the families of the certificates that are in use.
    pub fn expiry_families(&self) -> Vec<Family> {
        self.expiry_entries().map(|it| gauge(&it.key, it.value.to_f64())).collect()
    }
}

/// A gauge that [`GAUGES`] describes.
#[must_use]
pub fn gauge(name: &str, value: f64) -> Family {
    Family::single(name, meaning(name), Sample::Gauge(value))
}

fn meaning(gauge: &str) -> &'static str {
    let found = GAUGES.iter().find(|(name, _)| name.trim_start_matches("KEY_") == gauge);
    found.map_or("", |(_, meaning)| meaning)
}

/// The resident memory of the process.
pub fn resident_bytes() -> Option<u64> {
    RssGauge::open().read().map(|it| it.resident_bytes as u64)
}

/// The standard `process_*` metrics. `started_ms` is the start of the process on the wall clock.
#[must_use]
pub fn process_families(started_ms: u64) -> Vec<Family> {
    let cpu = Sample::Counter(platform::process::cpu_time().as_secs_f64());
    let files = FileDescriptors::of_process();
    let started = approximate(started_ms) / 1000.0;
    let gauges = [
        ("process_start_time_seconds", "Start time since the Unix epoch.", Some(started)),
        ("process_open_fds", "Open file descriptors.", Some(approximate(files.open))),
        ("process_max_fds", "Limit on open file descriptors.", Some(approximate(files.max))),
        (
            "process_virtual_memory_bytes",
            "Size of the address space.",
            RssGauge::open().read().map(|it| approximate(it.virtual_bytes as u64)),
        ),
        ("process_resident_memory_bytes", "Resident memory.", resident_bytes().map(approximate)),
    ];

    let gauges = gauges
        .into_iter()
        .filter_map(|(name, help, value)| Some(Family::single(name, help, Sample::Gauge(value?))));
    gauges.chain([Family::single("process_cpu_seconds_total", "CPU time used.", cpu)]).collect()
}
