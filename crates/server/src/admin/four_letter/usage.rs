//! The reply to `srvrusage`, from which the console draws its charts and a member's page. It reads
//! no disk, so a server whose disk stalls still answers.

use formats::member_report::MemberReport;
use formats::usage::{DiskUsage, Timings, Usage};
use metrics::{Counter, Snapshot, Summary, resident_bytes};
use storage::DiskSpace;

use super::{NOT_SERVING, answer, srvr};
use crate::admin::status::StatusCollector;

/// Returns the reply to `srvr`, followed by the usage. A server without a quorum has one too.
pub(crate) fn answer_usage(status: &StatusCollector) -> String {
    let state = match status.mode() {
        Some(mode) => answer(usize::MAX, |out| srvr(out, &status.server(mode))),
        None => NOT_SERVING.to_owned(),
    };
    let report = MemberReport { usage: Some(measure(status)), ..MemberReport::default() };
    format!("{state}{report}")
}

fn measure(status: &StatusCollector) -> Usage {
    let driver = &*status.driver;
    let metrics = driver.metrics.snapshot();
    let certificates = status.certificate_gauges();

    let disk = |it: DiskSpace| DiskUsage { free_bytes: it.free_bytes, total_bytes: it.total_bytes };
    let [data_disk, log_disk] = status.health.disk_space().map(|space| space.map(disk));

    let (epoch, data_bytes, role_since_ms) = {
        let state = driver.lock();
        let replica = driver.shared.replica.read();
        let epoch = state.engine.core.visible_zxid(&replica.tree).epoch();
        (epoch, replica.tree.data_size(), state.state_log.since_ms())
    };

    let limit_bytes = Some(driver.memory.limit_bytes()).filter(|bytes| *bytes != usize::MAX);
    Usage {
        uptime_ms: u64::try_from(driver.clock.mono_ms()).unwrap_or(0),
        role_ms: role_since_ms.and_then(|it| u64::try_from(driver.clock.mono_ms() - it).ok()),
        epoch: epoch.0.into(),
        looking_count: metrics.counter(Counter::LookingCount),
        requests: sum_timings(&metrics, &[Summary::ReadLatency, Summary::UpdateLatency]),
        fsyncs: sum_timings(&metrics, &[Summary::FsyncTime]),
        resident_bytes: resident_bytes(),
        used_bytes: driver.memory.used_bytes().map(|bytes| bytes as u64),
        limit_bytes: limit_bytes.map(|bytes| bytes as u64),
        data_bytes: data_bytes as u64,
        data_disk,
        log_disk,
        client_expiry_seconds: certificates.client_port_cert_expiry_seconds,
        quorum_expiry_seconds: certificates.quorum_cert_expiry_seconds,
    }
}

/// Unlike the sums of `mntr`, these keep the fractions of a millisecond.
fn sum_timings(metrics: &Snapshot, summaries: &[Summary]) -> Timings {
    let mut timings = Timings::default();
    for summary in summaries {
        let sampled = metrics.summary(*summary);
        let total_us = sampled.sum.wrapping_mul(1000).wrapping_add(metrics.fraction_us(*summary));

        timings.count = timings.count.wrapping_add(sampled.count);
        timings.total_us = timings.total_us.wrapping_add(total_us);
    }
    timings
}
