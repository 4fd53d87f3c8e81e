//! Recovers the data directory at startup, and reports progress and timing.

use std::time::{Duration, Instant};

use engine::EngineSettings;
use metrics::{Counter, Metrics, Summary};
use storage::{Case, DataDirectory, Origin, Progress, Recovered};

use crate::config::ServerConfig;
use crate::lifecycle::ServerError;
use crate::lifecycle::auth_gaps;
use crate::lifecycle::lone_member::LoneMemberCheck;
use crate::lifecycle::systemd::ServiceManager;

/// Interval between progress reports, in the log and to systemd.
const REPORT_INTERVAL: Duration = Duration::from_secs(2);

/// Times the phases of recovery.
struct Stopwatch {
    started: Instant,
    /// When the snapshot was loaded and log replay started.
    replay_started: Option<Instant>,
    reported: Instant,
    has_progressed: bool,
}

impl Stopwatch {
    fn start() -> Stopwatch {
        let now = Instant::now();
        Stopwatch { started: now, replay_started: None, reported: now, has_progressed: false }
    }

    fn on_progress(&mut self, progress: Progress, systemd: Option<&ServiceManager>) {
        let now = Instant::now();
        let is_due = now.duration_since(self.reported) > REPORT_INTERVAL;
        let is_first = !std::mem::replace(&mut self.has_progressed, true);
        if let Some(systemd) = systemd.filter(|_| is_first || is_due) {
            systemd.report_progress(progress);
        }

        if matches!(progress, Progress::Log { .. }) {
            self.replay_started.get_or_insert(now);
        }

        if is_due {
            self.reported = now;
            match progress {
                Progress::Snapshot { read, of } => {
                    tracing::info!(read_bytes = read, total_bytes = of, "loading snapshot");
                }
                Progress::Log { txns, zxid } => {
                    tracing::info!(txns, %zxid, "replaying transaction log");
                }
                Progress::Saving { written } => {
                    tracing::info!(written_bytes = written, "writing snapshot");
                }
            }
        }
    }
}

/// Recovers the tree.
///
/// # Errors
/// Returns an error if the recovered tree might differ from the acknowledged state.
pub(crate) fn recover(
    config: &ServerConfig,
    settings: &EngineSettings,
    directory: &DataDirectory,
    metrics: &Metrics,
    systemd: Option<&ServiceManager>,
) -> Result<Recovered, ServerError> {
    let lone_member = LoneMemberCheck::begin(config)?;
    let mut stopwatch = Stopwatch::start();
    let recovered =
        engine::recover(directory, settings, &mut |it| stopwatch.on_progress(it, systemd))?;
    check_database(config, &recovered)?;
    lone_member.finish(&recovered.tree)?;

    auth_gaps::find(config, &recovered.tree).iter().for_each(|gap| tracing::warn!("{gap}"));
    if recovered.origin != Origin::Unformatted {
        record_recovery(metrics, &stopwatch, &recovered);
    }
    Ok(recovered)
}

/// Refuses a standalone server without a database, which has no leader to get one from. Java serves
/// here with zxid -1 and names its files after it, which is unusable later (C-013).
pub(super) fn check_database(
    config: &ServerConfig,
    recovered: &Recovered,
) -> Result<(), ServerError> {
    if recovered.origin == Origin::Unformatted && config.ensemble.is_none() {
        let findings: Vec<String> = recovered.findings.iter().map(ToString::to_string).collect();
        return Err(ServerError::Unformatted(findings.join("; ")));
    }
    Ok(())
}

fn record_recovery(metrics: &Metrics, stopwatch: &Stopwatch, recovered: &Recovered) {
    let whole_ms = |took: Duration| u64::try_from(took.as_millis()).unwrap_or(u64::MAX);
    let took = stopwatch.started.elapsed();
    let replay = stopwatch.replay_started.map_or(Duration::ZERO, |begun| begun.elapsed());

    metrics.sample_time(Summary::DbInitTime, took);
    metrics.sample_time(Summary::StartupSnapLoadTime, took.saturating_sub(replay));
    if recovered.origin != Origin::FirstStart {
        metrics.sample(Summary::StartupTxnsLoaded, recovered.replayed_txns);
        metrics.sample_time(Summary::StartupTxnsLoadTime, replay);
    }

    let is_mismatch = |case| matches!(case, Case::LogDigest | Case::SnapshotDigest);
    let mismatches = recovered.findings.iter().filter(|finding| is_mismatch(finding.case));
    metrics.add(Counter::DigestMismatchesCount, mismatches.count() as u64);

    tracing::info!(
        zxid = %recovered.tree.last_zxid(),
        nodes = recovered.tree.node_count(),
        replayed = recovered.replayed_txns,
        took_ms = whole_ms(took),
        "data loaded"
    );
}
