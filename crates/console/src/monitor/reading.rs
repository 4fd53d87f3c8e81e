//! What one member has reported at one time.

use formats::usage::{Timings, Usage};
use ops::members::{Mntr, Srvr};

/// A member. Its id is unknown until the ensemble's member list is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct MemberName {
    pub(crate) id: Option<i64>,
    pub(crate) address: String,
}

#[derive(Clone, Default)]
pub(crate) struct Reading {
    pub(crate) name: MemberName,
    /// If the member has not answered, only the mode is set.
    pub(crate) srvr: Srvr,
    /// From `usage`, or else from `mntr`.
    pub(crate) metrics: Option<Metrics>,
    /// Only Rookeeper reports this.
    pub(crate) usage: Option<Usage>,
    pub(crate) process_bytes: Option<u64>,
    /// True if `mntr` was needed, and is not in the member's whitelist.
    pub(crate) refuses_mntr: bool,
}

/// The figures that both `srvrusage` and `mntr` have. ZooKeeper 3.5 has only the size of the data.
#[derive(Clone, Copy, Default)]
pub(crate) struct Metrics {
    pub(crate) data_bytes: Option<u64>,
    /// A Java member counts it from its last election.
    pub(crate) uptime_ms: Option<u64>,
    pub(crate) looking_count: Option<u64>,
    pub(crate) requests: Option<Timings>,
    pub(crate) fsyncs: Option<Timings>,
}

impl Metrics {
    pub(super) fn of_usage(usage: &Usage) -> Metrics {
        Metrics {
            data_bytes: Some(usage.data_bytes),
            uptime_ms: Some(usage.uptime_ms),
            looking_count: Some(usage.looking_count),
            requests: Some(usage.requests),
            fsyncs: Some(usage.fsyncs),
        }
    }

    pub(super) fn of_mntr(mntr: &Mntr) -> Metrics {
        let timings = |names: &[&str]| {
            names.iter().try_fold(Timings::default(), |total, name| {
                let (count, sum_ms) = mntr.summary(name)?;
                Some(Timings {
                    count: total.count.checked_add(count)?,
                    total_us: total.total_us.checked_add(sum_ms.checked_mul(1000)?)?,
                })
            })
        };

        Metrics {
            data_bytes: mntr.get("zk_approximate_data_size"),
            uptime_ms: mntr.get("zk_uptime"),
            looking_count: mntr.get("zk_looking_count"),
            requests: timings(&["readlatency", "updatelatency"]),
            fsyncs: timings(&["fsynctime"]),
        }
    }
}

impl Reading {
    /// The epoch in which a member serves. A Java follower shows a new one only after its first
    /// transaction, and none before the first of all.
    pub(super) fn epoch(&self) -> Option<u64> {
        let of_zxid = self.srvr.zxid.map(|zxid| zxid >> 32);
        let epoch = self.usage.as_ref().map(|usage| usage.epoch).or(of_zxid)?;
        (self.srvr.mode.is_member() && epoch > 0).then_some(epoch)
    }

    /// True if the uptime has started anew since `before`, which was read `elapsed_ms` earlier.
    pub(super) fn has_new_uptime(&self, before: &Reading, elapsed_ms: i64) -> bool {
        let uptime_ms = |reading: &Reading| i64::try_from(reading.metrics?.uptime_ms?).ok();
        let Some((now_ms, before_ms)) = uptime_ms(self).zip(uptime_ms(before)) else {
            return false;
        };
        now_ms < before_ms.max(elapsed_ms)
    }
}
