//! The thread that removes old snapshots and logs.

use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use storage::{DataDirectory, HistoryRetention};
use tokio::sync::watch;

use crate::clock::wall_ms;
use crate::config::{History, ServerConfig};
use crate::runtime::{Stage, closing, single_threaded};

/// With retention, how often the free space is checked between purges.
const SPACE_INTERVAL: Duration = Duration::from_millis(500);

/// The pause in those checks after a purge has failed.
const FAILURE_BACKOFF: Duration = Duration::from_secs(60);

/// Periodically removes old snapshots and logs, if configured. Shutdown does not wait for this
/// thread: it may be reading a large snapshot, and a purge is safe to interrupt.
pub(crate) fn spawn_purge(
    config: &ServerConfig,
    directory: &Arc<DataDirectory>,
    mut stage: watch::Receiver<Stage>,
    skip_first: bool,
) -> std::io::Result<()> {
    let Some(interval) = config.purge.interval else { return Ok(()) };
    let mut purger = Purger {
        directory: directory.clone(),
        retain: config.purge.snap_retain_count as usize,
        history: config.history,
        myid: config.ensemble.as_ref().map(|it| it.my_id),
        interval,
        purged_at: skip_first.then(Instant::now),
        snapshot: (None, 0),
    };

    let runtime = single_threaded()?;
    let purging = async move {
        while tokio::time::timeout(purger.step(), closing(&mut stage)).await.is_err() {}
    };
    let purge = move || runtime.block_on(purging);
    thread::Builder::new().name("purge".into()).spawn(purge).map(drop)
}

struct Purger {
    directory: Arc<DataDirectory>,
    retain: usize,
    history: History,
    myid: Option<i64>,
    interval: Duration,
    purged_at: Option<Instant>,
    /// The zxid and the size in bytes of the newest snapshot.
    snapshot: (Option<base::Zxid>, u64),
}

impl Purger {
    /// Purges if that is due, or if retained files must make room (C-213). Returns the time until
    /// the next step.
    fn step(&mut self) -> Duration {
        let retention = self.history.retention_at(wall_ms());
        let is_due = self.purged_at.is_none_or(|at| at.elapsed() >= self.interval);
        let mut pause = SPACE_INTERVAL;

        if is_due || retention.is_some() && self.is_short_of_space() {
            self.purged_at = Some(Instant::now());
            let myid = self.myid;
            match self.directory.purge_keeping(self.retain, retention) {
                Ok(removed) => removed.iter().for_each(|path| {
                    tracing::info!(path = %path.display(), myid, "purged old file");
                }),
                Err(error) => {
                    tracing::error!(%error, myid, "purge failed; old snapshots and logs remain");
                    pause = FAILURE_BACKOFF;
                }
            }
        }

        if retention.is_some() { pause } else { self.interval }
    }

    fn is_short_of_space(&mut self) -> bool {
        let zxid = self.directory.snapshot_zxid();
        if self.snapshot.0 != zxid
            && let Ok(bytes) = self.directory.snapshot_bytes()
        {
            self.snapshot = (zxid, bytes);
        }
        HistoryRetention::shortage(self.directory.space(), self.snapshot.1) != [0, 0]
    }
}
