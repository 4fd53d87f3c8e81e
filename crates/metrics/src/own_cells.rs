//! One thread's cells of Rookeeper's own counters and histograms, and their export.

use std::sync::atomic::AtomicU64;
use std::time::Duration;

use wire::{ErrorCode, OpCode};

use super::cells::{bump, read, zero};
use super::decimal::approximate;
use super::family::{Family, Sample};
use super::own_names::{Operation, OwnMetric, Refusal};

/// The upper bounds of the buckets, in microseconds.
const BOUNDS_US: [u64; 19] = [
    10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000,
    500_000, 1_000_000, 2_500_000, 5_000_000, 10_000_000,
];

/// ZooKeeper's error codes are negative, and above the negative of this.
const ERROR_CODES: usize = 128;

const OPCODE_SLOTS: usize = 1024;

/// Opcodes differ in their low bits, so counting a request needs no lookup.
#[inline]
pub(super) const fn opcode_slot(op: OpCode) -> usize {
    op.code().cast_unsigned() as usize % OPCODE_SLOTS
}

/// Rounds to the nearest microsecond, because a read can take less than one.
#[inline]
pub(super) fn whole_us(time: Duration) -> u64 {
    let us = (time.subsec_nanos() + 500) / 1000;
    time.as_secs().saturating_mul(1_000_000).saturating_add(us.into())
}

/// A histogram of times, with fixed bounds so that Prometheus can add those of several servers.
pub(super) struct Buckets {
    /// The last bucket has no bound.
    counts: [AtomicU64; BOUNDS_US.len() + 1],
    sum_us: AtomicU64,
}

impl Buckets {
    const fn new() -> Buckets {
        Buckets { counts: [const { AtomicU64::new(0) }; _], sum_us: AtomicU64::new(0) }
    }

    #[inline]
    pub(super) fn record(&self, time: Duration, count: u64) {
        let us = whole_us(time);
        bump(&self.counts[BOUNDS_US.partition_point(|bound| *bound < us)], count);
        bump(&self.sum_us, us.wrapping_mul(count));
    }

    fn clear(&self) {
        self.counts.iter().chain([&self.sum_us]).for_each(zero);
    }
}

pub(super) struct OwnCells {
    /// The executed requests. They are apart from the rejected ones because a difference of two
    /// cells, which are read at different moments, could decrease.
    pub(super) requests: [AtomicU64; OPCODE_SLOTS],
    pub(super) rejected: [AtomicU64; Operation::ALL.len()],
    pub(super) durations: [Buckets; Operation::ALL.len()],
    /// Indexed by the absolute value of the code.
    pub(super) errors: [AtomicU64; ERROR_CODES],
    pub(super) refusals: [AtomicU64; Refusal::ALL.len()],
    pub(super) large_lists: AtomicU64,
    pub(super) fsyncs: Buckets,
}

impl OwnCells {
    pub(super) const fn new() -> OwnCells {
        OwnCells {
            requests: [const { AtomicU64::new(0) }; _],
            rejected: [const { AtomicU64::new(0) }; _],
            durations: [const { Buckets::new() }; _],
            errors: [const { AtomicU64::new(0) }; _],
            refusals: [const { AtomicU64::new(0) }; _],
            large_lists: AtomicU64::new(0),
            fsyncs: Buckets::new(),
        }
    }

    pub(super) fn clear(&self) {
        self.requests.iter().chain(&self.errors).chain(&self.refusals).for_each(zero);
        self.rejected.iter().for_each(zero);
        zero(&self.large_lists);
        self.durations.iter().chain([&self.fsyncs]).for_each(Buckets::clear);
    }

    /// Sums the cells of all threads. Every series exists from the start, because `rate` misses the
    /// first value of a new one.
    pub(super) fn families(all: &[&OwnCells]) -> Vec<Family> {
        let requests = Operation::ALL.iter().map(|group| {
            let ops = OpCode::ALL.iter().filter(|op| Operation::of(**op) == *group);
            let executed: u64 = ops.map(|op| total(all, |it| &it.requests[opcode_slot(*op)])).sum();
            let rejected = total(all, |it| &it.rejected[group.index()]);
            ([group.name().into()], Sample::Counter(approximate(executed + rejected)))
        });
        let durations = Operation::ALL
            .iter()
            .map(|op| ([op.name().into()], histogram(all, |it| &it.durations[op.index()])));

        let errors = (1..ERROR_CODES).filter_map(|index| {
            let error = ErrorCode::from_code(-i32::try_from(index).ok()?)?;
            // The variant's name is part of the client's public API, so it never changes.
            Some(([error.word().into()], counter(all, |it| &it.errors[index])))
        });
        let refusals = Refusal::ALL
            .iter()
            .map(|cause| ([cause.name().into()], counter(all, |it| &it.refusals[cause.index()])));

        vec![
            OwnMetric::Requests.family(requests),
            OwnMetric::RequestDuration.family(durations),
            OwnMetric::RequestErrors.family(errors),
            OwnMetric::Refusals.family(refusals),
            OwnMetric::LargeChildLists.family([([], counter(all, |it| &it.large_lists))]),
            OwnMetric::FsyncDuration.family([([], histogram(all, |it| &it.fsyncs))]),
        ]
    }
}

fn total(all: &[&OwnCells], cell: impl Fn(&OwnCells) -> &AtomicU64) -> u64 {
    all.iter().fold(0, |sum, cells| sum.wrapping_add(read(cell(cells))))
}

fn counter(all: &[&OwnCells], cell: impl Fn(&OwnCells) -> &AtomicU64) -> Sample {
    Sample::Counter(approximate(total(all, cell)))
}

fn histogram(all: &[&OwnCells], of: impl Fn(&OwnCells) -> &Buckets) -> Sample {
    let mut buckets = Vec::new();
    let mut count = 0_u64;
    for index in 0..=BOUNDS_US.len() {
        count = count.wrapping_add(total(all, |it| &of(it).counts[index]));
        buckets.extend(BOUNDS_US.get(index).map(|bound| (approximate(*bound) / 1e6, count)));
    }
    Sample::Histogram { buckets, count, sum: approximate(total(all, |it| &of(it).sum_us)) / 1e6 }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::{Metrics, render_text};

    #[test]
    fn each_opcode_has_its_own_slot() {
        let slots: BTreeSet<_> = OpCode::ALL.iter().map(|op| opcode_slot(*op)).collect();
        assert_eq!(slots.len(), OpCode::ALL.len());
    }

    #[test]
    fn threads_are_summed_and_a_reset_clears_them() {
        let metrics = Metrics::new();
        let (one, other) = (metrics.recorder(), metrics.recorder());
        one.request_timed(OpCode::Create2, Duration::from_micros(250), 3);
        other.request_timed(OpCode::Create, Duration::from_micros(251), 1);
        other.request_timed(OpCode::Create, Duration::from_secs(11), 1);
        [ErrorCode::ThrottledOp.code(), i32::MIN].into_iter().for_each(|it| one.error_sent(it));
        let page = || render_text(&metrics.own_families(), &[]);
        for line in [
            "_bucket{op=\"create\",le=\"0.0001\"} 0\n",
            "_bucket{op=\"create\",le=\"0.00025\"} 3\n",
            "_bucket{op=\"create\",le=\"10\"} 4\n",
            "_bucket{op=\"create\",le=\"+Inf\"} 5\n",
            "_sum{op=\"create\"} 11.001001\n",
            "{error=\"ThrottledOp\"} 1\n",
        ] {
            assert!(page().contains(line), "{line}");
        }
        metrics.reset();
        [&one, &other].iter().for_each(|it| it.packet_sent());
        assert!(page().lines().all(|line| line.starts_with('#') || line.ends_with(" 0")));
    }
}
